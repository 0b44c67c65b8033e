use std::fs;

use super::*;
use crate::container::service::{Condition, Restart};

fn read(text: &str) -> Result<Project, ScenarioError> {
    let folder = tempfile::tempdir().unwrap();
    for (name, text) in [
        ("compose.yaml", text),
        (".env", "TAG=7\nSHARED=dot"),
        ("own.env", "A=file\nB=$TAG"),
    ] {
        fs::write(folder.path().join(name), text).unwrap();
    }
    Project::read(&folder.path().join("compose.yaml"), None, |why| {
        panic!("{why}")
    })
}

#[test]
fn service_has_its_anchors_bases_variables_and_files() {
    let text = "x-base: &base\n  image: db:${TAG}\nx-common: &common\n  <<: *base\n  restart: unless-stopped\n  ports: [80, {target: 81}]\nservices:\n  \
        a:\n    <<: *common\n    command: serve '#1' #2 $$HOME\n    environment: {A: 1.50, SHARED: }\n    env_file: own.env\n  \
        b:\n    extends: a\n    environment: [B=own]\n    deploy: {replicas: 2}\n    links: ['a:first']\n    \
        depends_on: {a: {condition: service_healthy}}\n  c: {image: tool, profiles: [debug]}";
    let [a, b] = &read(text).unwrap().services[..] else {
        panic!("only two services run");
    };
    let variables =
        |service: &Service| Vec::from_iter(service.environment.values().cloned()).join(" ");
    assert_eq!(
        (&*a.image, a.restart, &*variables(a)),
        ("db:7", Restart::Always, "1.5 7 dot")
    );
    assert_eq!(
        (a.names.join(" "), a.command.clone().unwrap().join("|")),
        ("a".into(), "serve|#1".into())
    );
    assert_eq!((b.replicas, &*variables(b)), (2, "1.5 own dot"));
    assert!(b.depends_on.contains(&("a".into(), Condition::Healthy)));
}

#[test]
fn what_cannot_be_simulated_is_refused_by_its_key_and_line() {
    for (key, expected) in [
        (
            "network_mode: host",
            "`services.b.network_mode` cannot be simulated",
        ),
        (
            "volumes_from: [b]",
            "invalid value of `services.b.volumes_from`",
        ),
        (
            "volumes: ['/run/docker.sock:/s']",
            "`services.b.volumes` cannot be simulated",
        ),
        (
            "depends_on: [b]",
            "invalid value of `services.b.depends_on`",
        ),
        (
            "depends_on: [absent]",
            "invalid value of `services.b.depends_on`",
        ),
        (
            "depends_on: {a: {condition: ready}}",
            "invalid value of `services.b.depends_on`",
        ),
        (
            "volumes: [{type: volume, target: /t, readonly: true}]",
            "invalid value of `services.b.volumes`",
        ),
        (
            "volumes: [{type: volume, source: own}]",
            "invalid value of `services.b.volumes`",
        ),
        (
            "environment: [A: 1]",
            "invalid value of `services.b.environment`",
        ),
        (
            "environment: {A: [1]}",
            "invalid value of `services.b.environment`",
        ),
        (
            "healthcheck: {test: {CMD: x}}",
            "invalid value of `services.b.healthcheck`",
        ),
        (
            "user: ${NETSPLIT_UNSET:?}",
            "invalid value of `services.b.user`",
        ),
    ] {
        let text = format!(
            "services:\n  a:\n    image: x\n    volumes: ['data:/data']\n  b:\n    image: x\n    {key}\n"
        );
        let error = read(&text).err().unwrap();
        assert_eq!((error.to_string(), error.line()), (expected.to_owned(), 7));
    }
}

#[test]
fn health_check_has_its_times_or_is_refused_at_the_wrong_one() {
    let text = |settings: &str| {
        format!("services:\n  a:\n    image: x\n    healthcheck:\n      {settings}\n")
    };
    let settings = read(&text("{timeout: 1m30s, retries: '${TAG}'}"))
        .unwrap()
        .services[0]
        .health_settings;
    assert_eq!(
        (settings.timeout, settings.retries, settings.interval),
        (90_000_000_000, 7, 0)
    );
    let error = read(&text("interval: soon")).err().unwrap();
    assert_eq!(
        (&*error.to_string(), error.line()),
        ("invalid value of `services.a.healthcheck.interval`", 5)
    );
}

#[test]
fn inputs_name_what_has_changed_and_nothing_else() {
    let compose = "services:\n  a:\n    image: x\n    ports: ['${PORT}']\n    command: ${WORD}\n    environment: [PASSED]\n    \
        env_file: own.env\n    volumes: ['./tests:/tests', '${HERE}/a.conf:/a.conf']\n  b: {image: x, volumes: ['.:/app']}";
    let inputs = |changed: (&str, &str)| {
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path().canonicalize().unwrap();
        fs::create_dir(folder.join("tests")).unwrap();
        let variables = format!("HERE={}\nPORT=1\nWORD=a\nPASSED=b\n", folder.display());
        let files = [
            ("compose.yaml", compose),
            (".env", &variables),
            ("own.env", "A=1"),
            ("tests/t", "1"),
            ("a.conf", "1"),
            ("r.jsonl", ""),
        ];
        for (name, text) in files {
            let more = if name == changed.0 { changed.1 } else { "" };
            fs::write(folder.join(name), format!("{text}{more}")).unwrap();
        }
        let project =
            Project::read(&folder.join("compose.yaml"), None, |why| panic!("{why}")).unwrap();
        // The mount of the whole folder has this.
        fs::remove_file(folder.join(".env")).unwrap();
        project.inputs()
    };
    let first = inputs(("", ""));
    for (changed, expected) in [
        ((".env", "PORT=2\nUNUSED=3"), ""),
        (("r.jsonl", "{}"), ""),
        ((".env", "WORD=c"), "variable WORD"),
        ((".env", "PASSED="), "variable PASSED"),
        (("own.env", "2"), "env file ./own.env, mount ."),
        (("tests/t", "2"), "mount ., mount ./tests"),
        (("a.conf", "2"), "mount ., mount ./a.conf"),
    ] {
        let other = inputs(changed);
        let differing = first
            .iter()
            .filter(|(key, hash)| other.get(key) != Some(hash));
        let names = Vec::from_iter(differing.map(|((kind, name), _)| format!("{kind} {name}")));
        assert_eq!(names.join(", "), expected);
    }
}

/// The whole text of the error for a compose file and its `.env`.
fn refusal(compose: &str, variables: &str) -> String {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("compose.yaml"), compose).unwrap();
    fs::write(folder.path().join(".env"), variables).unwrap();
    let project = Project::read(&folder.path().join("compose.yaml"), None, |why| {
        panic!("{why}")
    });
    let error = project
        .and_then(|project| project.image(&project.services[0]))
        .err();
    netsplit_format::diagnostic::plain(&error.unwrap())
}

#[test]
fn error_shows_no_value_of_a_variable() {
    for (key, variables, expected) in [
        (
            "user: a",
            "A=hunter2\nPASSWORD=hunter2${x",
            "2 | PASSWORD=...",
        ),
        ("user: a", "PASSWORD=${hunter2!}", "PASSWORD=..."),
        ("user: a", "PASSWORD=${hunter2?hunter2}", "PASSWORD=..."),
        ("user: a", "PASSWORD='hunter2", "close the quote"),
        ("user: a", "hunter2 and more", "1 | ..."),
        ("env_file: $A", "A=hunter2", "${A}"),
        ("depends_on: [$A]", "A=hunter2", "no service `${A}`"),
        ("extends: $A", "A=hunter2", "`services.${A}`"),
        ("secrets: [$A]", "A=hunter2", "give `${A}` a `file`"),
        ("volumes_from: [$A]", "A=hunter2", "`${A}` is no service"),
        ("user: a", "IMAGE=./.env", "the image `${IMAGE}`"),
    ] {
        let compose = format!("services:\n  a:\n    image: ${{IMAGE:-x}}\n    {key}\n");
        let text = refusal(&compose, variables);
        assert!(
            text.contains(expected) && !text.contains("hunter2"),
            "{text}"
        );
    }
}

#[test]
fn small_input_that_grows_without_bounds_is_refused() {
    let service = "services: {a: {image: x}}\n";
    let doubling = String::from_iter((0..40).map(|it| format!("A{}=xx$A{it}$A{it}\n", it + 1)));
    let aliases = format!(
        "x-0: &a {}\nx-1: &b [{}]\nx-2: [{}]\n",
        "x".repeat(100_000),
        "*a,".repeat(300),
        "*b,".repeat(100)
    );
    let nested = |open: &str, close: &str, count| {
        format!("x-0: {}{}\n", open.repeat(count), close.repeat(count))
    };
    let many = String::from_iter((0..600).map(|it| format!("  s{it}: {{image: x}}\n")));
    for (compose, variables, expected) in [
        (aliases + service, "", "more than 64 MiB"),
        (service.to_owned(), &*doubling, "more than 64 MiB"),
        (nested("[", "]", 100_000), "", "opening brackets"),
        (nested("[']',", "]", 9000), "", "nested more than 64 deep"),
        (nested("${A:-", "}", 9000), "", "nest at most 64"),
        (format!("services:\n{many}"), "", "500 containers"),
    ] {
        let text = refusal(&compose, variables);
        assert!(text.contains(expected), "{expected}: {text}");
    }
}
