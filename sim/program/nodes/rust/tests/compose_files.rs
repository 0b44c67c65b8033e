//! Compose projects of several files, their hooks, and the images that they lack.

use libtest_mimic::Trial;

use crate::folder::Folder;
use crate::images::{CLIENTS, built};

const HOOKED: &str = "services:
  db:
    image: store:1
    post_start:
      - command: sleep 2
      - {command: sh -c 'echo hooked $$(id -u) $$PWD $$FROM', user: '0', working_dir: /etc, environment: [FROM=hook]}
    pre_stop: [{command: sh -c 'server ask localhost PUT /last 1 && echo leaving'}]
  later: {image: store:1, command: sh -c 'echo later; exec server serve', depends_on: [db]}
";

/// The trace of a run of `compose.yaml` with this fault of `db`.
fn trace(folder: &Folder, fault: &str) -> String {
    let faults = format!("fault = [{{ at = '300ms', for = '100ms', {fault} }}]");
    let clients = CLIENTS.replace(
        "guarantees = \"linearizable\"",
        "guarantees = 'linearizable'\nclient.asks = 'db'",
    );
    folder.put(
        "test.toml",
        &format!("{faults}\n{clients}compose = 'compose.yaml'\n"),
    );
    folder.expect("run test.toml --check-determinism", 0, &[]);
    folder.expect("replay test.toml --trace", 0, &[])
}

fn hooks_run_when_compose_would_run_them() {
    let folder = built();
    let counts = |trace: &str| {
        ["log: hooked 0 /etc hook", "log: leaving"].map(|text| trace.matches(text).count())
    };
    let crashed = trace(folder.put("compose.yaml", HOOKED), "crash = 'db'");
    assert_eq!(counts(&crashed), [2, 0], "{crashed}");
    let places = ["log: hooked", "log: later"].map(|text| crashed.find(text));
    assert!(places.is_sorted(), "{crashed}");
    folder.put("compose.override.yaml", "services: {db: {restart: always}}");
    assert_eq!(counts(&trace(&folder, "crash = 'db'")), [1, 0]);
    assert_eq!(counts(&trace(&folder, "stop = 'db'")), [2, 1]);
}

fn start_that_fails_by_a_hook_or_for_a_device_convicts_nobody() {
    let folder = built();
    for (keys, expected) in [
        (
            "post_start: [{command: server exit 4}]",
            "the `post_start` hook `server exit 4` exited with code 4",
        ),
        (
            "post_start: [{command: absent}]",
            "the `post_start` hook `absent` cannot run",
        ),
        (
            "devices: [/dev/fuse], command: server exit 4",
            "`devices` is not simulated",
        ),
        (
            "pre_start: [{command: server exit 4}]",
            "store-pre_start-0 exited with code 4",
        ),
    ] {
        let compose = format!("services:\n  store: {{image: 'store:1', {keys}}}\n");
        folder.put("compose.yaml", &compose);
        folder.put("test.toml", &format!("{CLIENTS}compose = 'compose.yaml'\n"));
        folder.expect("run test.toml", 2, &[expected]);
    }
}

fn flags_of_compose_choose_the_project_and_stay_with_its_results() {
    let folder = built();
    let tester = "services:\n  tester: {image: '../images/store.tar', profiles: [test], command: [sh, /setup], \
        volumes: ['./tests:/opt/antithesis/test/v1/main', './setup:/setup'], environment: [CODE]}";
    folder
        .put(
            "app/compose.yaml",
            "services: {store: {image: '../images/store.tar'}}",
        )
        .put(
            "app/compose.override.yaml",
            "services: {store: {image: absent}}",
        )
        .put("app/tests/eventually_a", "#!/bin/sh\nexit $CODE")
        .put(
            "app/setup",
            r#"echo '{"antithesis_setup": 1}' > $ANTITHESIS_SDK_LOCAL_OUTPUT; sleep 1d"#,
        )
        .put("ci/test.yaml", tester)
        .put("ci/test.env", "CODE=7");
    folder.expect(
        "run app/compose.yaml",
        3,
        &["compose.override.yaml:1", "`absent` is missing"],
    );
    let flags = "-f app/compose.yaml -f ci/test.yaml --profile test --env-file ci/test.env";
    folder.expect(
        &format!("run {flags}"),
        1,
        &["exited with code 7", "../ci/test.yaml"],
    );
    folder.expect(
        &format!("sweep {flags} --seeds 0..1 --json found.jsonl"),
        1,
        &["exited with code 7"],
    );
    folder.expect("replay found.jsonl", 1, &["exited with code 7"]);
}

fn missing_images_are_listed_with_one_command() {
    let mut folder = Folder::new();
    folder.1 = vec![("PATH", "/absent".to_owned())];
    let compose = "name: shop\nservices:\n  db: {image: 'postgres:17', user: $USER_NAME}\n  copy: {image: 'postgres:17'}\n  \
        worker: {image: app}\n  api: {image: app, build: .}\n  tests: {build: tests}";
    folder.put("compose.yaml", compose).put(".env", "USER_NAME=postgres").expect(
        "sweep compose.yaml",
        3,
        &[
            "3 images are missing: `app`, `shop-tests`, `postgres:17`",
            "docker compose -f compose.yaml build api tests && docker compose -f compose.yaml pull db`",
        ],
    );
}

pub(crate) fn all() -> Vec<Trial> {
    crate::trials![
        hooks_run_when_compose_would_run_them,
        start_that_fails_by_a_hook_or_for_a_device_convicts_nobody,
        flags_of_compose_choose_the_project_and_stay_with_its_results,
        missing_images_are_listed_with_one_command,
    ]
}
