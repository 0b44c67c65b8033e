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
    Project::read(&folder.path().join("compose.yaml"), |why| panic!("{why}"))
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
        ("a first".into(), "serve|#1".into())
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
            "volumes: ['data:/data']",
            "`services.b.volumes` cannot be simulated",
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
        let project = Project::read(&folder.join("compose.yaml"), |why| panic!("{why}")).unwrap();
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
