//! Projects of several files. The expected values are those of `docker compose config`.

use std::fs;
use std::path::PathBuf;

use netsplit_format::diagnostic::plain;
use tempfile::TempDir;

use super::*;
use crate::container::service::{Condition, signal_number};
use crate::text::joined;

/// A project in a folder `shop`.
struct Folder(TempDir);

impl Folder {
    fn with(files: &[(&str, &str)]) -> Folder {
        let folder = Folder(tempfile::tempdir().unwrap());
        for (name, text) in files {
            let path = folder.path(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        folder
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0
            .path()
            .canonicalize()
            .unwrap()
            .join("shop")
            .join(name)
    }

    fn select(&self, selection: Selection) -> Result<Project, ScenarioError> {
        Project::read(selection, None, |why| panic!("{why}"))
    }

    fn read(&self) -> Project {
        (self.select((&self.path("compose.yaml")).into()))
            .unwrap_or_else(|error| panic!("{}", plain(&error)))
    }

    fn refusal(&self) -> String {
        let project = self.select((&self.path("compose.yaml")).into());
        let error = project
            .and_then(|project| project.image(&project.services[0]))
            .err()
            .unwrap();
        let place = plain(&error).replace(
            |letter: char| letter.is_whitespace() || "|│".contains(letter),
            "",
        );
        let place = place
            .split_once("/shop/")
            .map(|(_, rest)| rest.split(':').next().unwrap().to_owned());
        format!(
            "{}:{} {}",
            place.unwrap_or_default(),
            error.line(),
            error.without_place()
        )
    }
}

fn variables(service: &Service) -> String {
    joined(
        service
            .environment
            .iter()
            .map(|(name, value)| format!("{name}={value}")),
        " ",
    )
}

fn names(project: &Project) -> String {
    joined(project.services.iter().map(|service| &service.name), " ")
}

/// The merged value of a key of a service, as JSON.
fn key(project: &Project, service: &str, key: &str) -> String {
    serde_json::to_string(&project.file.top["services"][service][key]).unwrap()
}

#[test]
fn override_file_is_merged_by_the_rules_of_each_key() {
    let first = "services:\n  db: {image: db}\n  api:\n    image: one\n    command: [a, b]\n    entrypoint: e\n    user: u\n    \
        environment: [A=1, B=1, C=1]\n    env_file: one.env\n    volumes: ['./a:/a', './b:/b']\n    depends_on: [db]\n    profiles: []\n    \
        healthcheck: {test: [CMD, a], retries: 5}\n    tmpfs: /run\n    dns: [a]\n  gone: {image: x}";
    let second = "services:\n  cache: {image: x}\n  gone: !reset\n  api:\n    image: two\n    command: [c]\n    entrypoint:\n    user:\n    \
        environment: {B: 2, C: !reset null}\n    env_file: [two.env]\n    volumes: [{type: bind, source: ./c, target: /a}]\n    \
        depends_on: {cache: {condition: service_healthy}}\n    healthcheck: {test: [CMD, b]}\n    tmpfs: /t\n    dns: !override [b]";
    let folder = Folder::with(&[
        ("compose.yaml", first),
        ("docker-compose.override.yml", second),
        ("one.env", "D=1\nE=1"),
        ("two.env", "E=2"),
    ]);
    let project = folder.read();
    let api = &project.services[1];
    assert_eq!(
        (&*names(&project), &*variables(api)),
        ("db api cache", "A=1 B=2 D=1 E=2")
    );
    assert_eq!(
        (&*api.image, api.user.as_deref(), &api.entrypoint),
        ("two", Some("u"), &None)
    );
    assert_eq!(
        api.depends_on,
        [
            ("db".into(), Condition::Started),
            ("cache".into(), Condition::Healthy)
        ]
    );
    assert_eq!(
        ["command", "volumes", "healthcheck", "tmpfs", "dns"]
            .map(|name| key(&project, "api", name)),
        [
            r#"["c"]"#,
            r#"[{"type":"bind","source":"./c","target":"/a"},"./b:/b"]"#,
            r#"{"retries":5,"test":["CMD","b"]}"#,
            r#"["/run","/t"]"#,
            r#"["b"]"#
        ]
    );
}

#[test]
fn files_are_chosen_as_compose_chooses_them() {
    let service = |name| format!("services: {{{name}: {{image: x}}}}");
    let folder = Folder::with(&[
        (
            "compose.yaml",
            &(service("a") + "\n---\n" + &service("b") + "\n---\n"),
        ),
        ("compose.override.yaml", &service("c")),
        ("docker-compose.yml", &service("d")),
        ("list.env", "COMPOSE_FILE=compose.yaml:docker-compose.yml"),
    ]);
    for (files, is_complete, env_files, expected) in [
        (&["compose.yaml"][..], false, &[][..], "a b c"),
        (&["compose.yaml"], true, &[], "a b"),
        (&["docker-compose.yml"], false, &[], "d"),
        (&["docker-compose.yml", "compose.yaml"], true, &[], "d a b"),
        (&["compose.yaml"], false, &["list.env"], "a b d"),
        (&["compose.override.yaml"], false, &["list.env"], "c"),
    ] {
        let paths = |names: &[&str]| names.iter().map(|name| folder.path(name)).collect();
        let selection = Selection {
            files: paths(files),
            is_complete,
            env_files: paths(env_files),
            profiles: Vec::new(),
        };
        assert_eq!(names(&folder.select(selection).unwrap()), expected);
    }
}

#[test]
fn included_and_extended_files_have_their_own_paths_and_variables() {
    let main = "include:\n  - db/compose.yaml\n  - {path: [../mq/a.yaml, ../mq/b.yaml], env_file: mq.env, project_directory: ./data}\n\
        services:\n  api: {extends: {file: base/api.yaml, service: api}, env_file: own.env}\n  db: {user: u}";
    let database = "include: [../../common/log.yaml]\nname: other\nsecrets: {key: {file: key.txt}}\nservices:\n  \
        db: {image: 'db:$TAG', environment: [PASSED, 'TOP=$TOP'], volumes: ['./init:/init', /cache]}";
    let folder = Folder::with(&[
        ("compose.yaml", main),
        (".env", "TOP=top"),
        ("own.env", "B=own"),
        ("db/compose.yaml", database),
        ("db/.env", "TAG=17\nTOP=inner\nPASSED=yes"),
        (
            "../common/log.yaml",
            "services: {log: {image: 'log:$TAG', volumes: ['.:/here']}}",
        ),
        (
            "../mq/a.yaml",
            "include: [../../common/log.yaml]\nservices: {mq: {image: mq, volumes: ['./q:/q']}}",
        ),
        ("../mq/b.yaml", "services: {mq: {image: 'mq:$TAG'}}"),
        ("mq.env", "TAG=17"),
        (
            "base/api.yaml",
            "services: {api: {extends: {file: ../root.yaml, service: root}, env_file: api.env}}",
        ),
        ("base/api.env", "A=base\nB=base"),
        (
            "root.yaml",
            "services: {root: {build: ., volumes: ['./src:/src']}}",
        ),
    ]);
    let project = folder.read();
    let shown = project.services.iter().map(|service| {
        format!(
            "{} {} {}",
            service.image,
            key(&project, &service.name, "volumes"),
            variables(service)
        )
    });
    assert_eq!(
        Vec::from_iter(shown),
        [
            r#"shop-api ["./src:/src"] A=base B=own"#,
            r#"db:17 ["./db/init:/init","/cache"] PASSED=yes TOP=top"#,
            r#"log:17 ["./../common:/here"] "#,
            r#"mq:17 ["./data/q:/q"] "#
        ]
    );
    assert_eq!(project.file.top["secrets"]["key"]["file"], "./db/key.txt");
    let inputs = project
        .inputs()
        .into_keys()
        .filter(|(kind, _)| *kind != inputs::InputKind::Mount);
    assert_eq!(
        joined(inputs.map(|(_, name)| name), " "),
        "./../common/log.yaml ./../mq/a.yaml ./../mq/b.yaml ./base/api.yaml ./compose.yaml ./db/compose.yaml ./root.yaml \
        PASSED TAG TOP ./base/api.env ./db/.env ./mq.env ./own.env"
    );
}

#[test]
fn error_names_the_file_and_the_line_that_are_wrong() {
    let base = "x-a: &a\n  restart: sometimes\nservices:\n  anchored: {image: x, <<: *a}\n  listed:\n    image: x\n    env_file:\n      - absent.env";
    for (main, other, expected) in [
        (
            "services: {a: {extends: {file: b.yaml, service: anchored}}}",
            base,
            "b.yaml:2 invalid value of `services.a.restart`",
        ),
        (
            "services: {a: {extends: {file: b.yaml, service: listed}, env_file: b.yaml}}",
            base,
            "b.yaml:8 invalid value of `services.a.env_file`",
        ),
        (
            "include: [b.yaml]",
            "services:\n  a:\n    image: x\n    comand: y",
            "b.yaml:4 `comand` is not a key of a service; did you mean `command`?",
        ),
        (
            "include: [b.yaml]",
            "services:\n  a:\n    image: ${NETSPLIT_UNSET:?}",
            "b.yaml:3 invalid value of `services.a.image`",
        ),
        (
            "include: [b.yaml]",
            "\ninclude: [compose.yaml]",
            "compose.yaml:1 invalid value of `include`; these files include each other",
        ),
        (
            "include:\n  - b.yaml\n  - absent.yaml",
            "",
            "compose.yaml:3 invalid value of `include`",
        ),
        (
            "include: ['oci://registry/a']",
            "",
            "compose.yaml:1 invalid value of `include`; netsplit downloads nothing",
        ),
        (
            "services:\n  a: {extends: a}",
            "",
            "compose.yaml:2 invalid value of `services.a.extends`; these services extend each other",
        ),
        (
            "services:\n  a:\n    image: x\n    image: y",
            "",
            "compose.yaml:4 invalid YAML; this key occurs twice",
        ),
        (
            "services:\n  a:\n    image: x\n    post_start:\n      - command: a\n      - user: b",
            "",
            "compose.yaml:6 invalid value of `services.a.post_start`",
        ),
    ] {
        let refusal = Folder::with(&[("compose.yaml", main), ("b.yaml", other)]).refusal();
        assert!(refusal.starts_with(expected), "{refusal}");
    }
}

#[test]
fn values_are_those_that_compose_gives_a_container() {
    let compose = "services:\n  \
        a: {image: x, environment: {A: 0755, B: '0755', C: 1_000, D: 089, E: 1234567.5, F: 2024-02-01, G: !!str 012, H: yes}}\n  \
        b: {image: x, env_file: [{path: raw.env, format: raw}, {path: absent.env, required: $NO}]}\n  \
        c: {image: x, env_file: own.env, environment: [NETSPLIT_UNSET, 'P=$COMPOSE_PROJECT_NAME']}\n  \
        d: {image: x, user: $NETSPLIT_UNSET, mem_limit: 1.5g, stop_signal: SIGRTMIN+3, healthcheck: {test: a, disable: $YES}, pid: host}";
    let project = Folder::with(&[
        ("compose.yaml", compose),
        (".env", "YES=true\nNO=false"),
        ("raw.env", "# c\nC=\"a$b\" #d"),
        ("own.env", "NETSPLIT_UNSET=1\nQ=in $P"),
    ])
    .read();
    assert_eq!(
        Vec::from_iter(project.services[..3].iter().map(variables)),
        [
            "A=493 B=0755 C=1000 D=89 E=1.2345675e+06 F=2024-02-01 00:00:00 +0000 UTC G=012 H=yes",
            "C=\"a$b\" #d",
            "P=shop Q=in shop"
        ]
    );
    let last = &project.services[3];
    assert_eq!(
        (&last.user, last.memory_limit, last.stop_signal),
        (&None, Some(3 << 29), Some(37))
    );
    assert_eq!(
        (&last.health, &last.unsimulated),
        (&Some(Vec::new()), &vec!["pid".to_owned()])
    );
    assert_eq!(
        ["sigpwr", "RTMAX-1", "RTMIN-1", "0"].map(signal_number),
        [Some(30), Some(63), None, None]
    );
}

#[test]
fn service_runs_by_its_profile_or_since_another_needs_it() {
    let compose = "services:\n  api: {image: x, depends_on: {trace: {required: false}}}\n  trace: {image: x, profiles: [debug]}\n  \
        seed: {image: x, profiles: [data]}\n  lint: {image: x, profiles: [test]}\n  test: {image: x, profiles: [test], depends_on: [seed], network_mode: 'service:vpn'}\n  \
        vpn: {image: x, profiles: [test]}";
    let folder = Folder::with(&[("compose.yaml", compose)]);
    for (profile, wanted, expected) in [
        (None, None, "api; trace seed lint test vpn"),
        (Some("debug"), None, "api trace; seed lint test vpn"),
        (None, Some("test"), "api seed test vpn; trace lint"),
    ] {
        let profiles = Vec::from_iter(profile.map(str::to_owned));
        let selection = Selection {
            profiles,
            ..(&folder.path("compose.yaml")).into()
        };
        let project = Project::read(selection, wanted, |why| panic!("{why}")).unwrap();
        assert_eq!(
            format!("{}; {}", names(&project), project.inactive.join(" ")),
            expected
        );
    }
}

#[test]
fn each_item_of_pre_start_is_a_job_before_its_service() {
    let compose = "services:\n  db: {image: x}\n  api:\n    build: .\n    command: serve\n    environment: [A=1]\n    depends_on: [db]\n    \
        pre_start:\n      - {command: migrate, environment: {B: 2}}\n      - {image: tool}";
    let project = Folder::with(&[("compose.yaml", compose)]).read();
    let shown = project.services[1..].iter().map(|service| {
        let awaited = joined(service.depends_on.iter().map(|(name, _)| name), ",");
        format!(
            "{} {:?} {} after {awaited}",
            service.image,
            service.command,
            variables(service)
        )
    });
    assert_eq!(
        Vec::from_iter(shown),
        [
            r#"shop-api Some(["serve"]) A=1 after db,api-pre_start-0,api-pre_start-1"#,
            r#"shop-api Some(["migrate"]) A=1 B=2 after db"#,
            "tool None A=1 after db,api-pre_start-0"
        ]
    );
}
