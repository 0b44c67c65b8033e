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
