//! Volumes, bind mounts, secrets and configs of a compose file. The image is a folder with some programs of this machine.

use std::process::Command;

use libtest_mimic::Trial;
use serde_json::Value;

use crate::folder::Folder;

const BUILD: &str = r#"set -e
mkdir -p root/bin root/static root/app/modules
for name in sh cat sleep stat sync flock head mkdir; do cp "$(command -v $name)" root/bin; done
cp server root/bin
ldd root/bin/* | grep -o '\s/\S*' | sort -u | xargs cp --parents -L -t root
echo page > root/static/index
echo module > root/app/modules/one
"#;

const CLIENTS: &str = r#"mode = "system"
seeds = "0..6"
duration = "2s"
expect.beyond_fault_model = true
workload = { clients = 2, rate = "50/s", keys = 40, mix = { get = 1, put = 1 } }

[options]
compose = "compose.yaml"
guarantees = "linearizable"
client.asks = "store"
client.http = 80
client.get = { request = "GET /{{ key }}", value = "json['values'][0]" }
client.put = { request = "PUT /{{ key }}", body = "{{ value }}" }
"#;

/// A project with these further services and keys, and a service `test` with these keys, whose test command is a script.
fn project(rest: &str, keys: &str, script: &str) -> Folder {
    let folder = Folder::new();
    let built = Command::new("sh")
        .args(["-c", BUILD])
        .current_dir(&folder.0)
        .status();
    assert!(built.is_ok_and(|status| status.success()));
    let tests = "./tests:/opt/antithesis/test/v1/main";
    let idle =
        r#"[sh, -c, 'echo {\"antithesis_setup\": 1} > $$ANTITHESIS_SDK_LOCAL_OUTPUT; sleep 1d']"#;
    let keys = keys.replacen("volumes: [", &format!("volumes: ['{tests}', "), 1);
    folder
        .put(
            "compose.yaml",
            &format!("services:\n  test: {{image: ./root, command: {idle}, {keys}}}\n{rest}"),
        )
        .put(
            "tests/singleton_driver_check",
            &format!("#!/bin/sh -ex\n{script}\n"),
        );
    folder
}

fn services_see_each_others_files_and_the_users_stay_as_they_are() {
    let folder = project(
        "  init:
    image: ./root
    command: sh -c 'echo key > /out/cert; echo more >> /app/conf/old; mkdir /static/sub; echo deep > /static/sub/f; echo own > /anonymous/f'
    volumes: ['./absent:/out', '.:/app', 'pages:/static', /anonymous]
  web: {image: ./root, scale: 2, command: sh -c 'echo up >> /static/log; sleep 1d', volumes: ['pages:/static']}
volumes: {pages: {}}",
        "depends_on: {init: {condition: service_completed_successfully}, web: {condition: service_started}}, volumes_from: ['init:ro'],
         volumes: ['./absent:/in', './conf:/conf', 'pages:/www', /app/modules, {type: volume, source: pages, target: /sub, volume: {subpath: sub}}]",
        r#"sleep 1; set -- $(cat /in/cert /conf/old /www/index /www/log /sub/f /anonymous/f /app/modules/one /app/absent/cert)
        [ "$*" = 'key old more page up up deep own module key' ]
        if (echo x > /anonymous/f); then exit 1; fi"#,
    );
    folder.put("conf/old", "old\n");
    folder.expect("run compose.yaml --seed 0 --check-determinism", 0, &[]);
    assert_eq!(folder.read("conf/old"), "old\n");
    assert!(!folder.0.path().join("absent").exists());
}

fn lock_keeps_replicas_apart_and_a_sweep_agrees_with_a_replay() {
    let workers = |lock: &str| {
        let add = "read n < /d/n; sleep 0.01; echo $$((n + 1)) > /d/n; echo >> /d/log";
        let rest = format!(
            "  worker: {{image: ./root, scale: 2, volumes: ['./data:/d'], command: [sh, -c, \"server serve & while :; do {lock} sh -c '{add}'; done\"]}}"
        );
        // A crash between the two writes leaves the counter ahead of the log.
        let script = "sleep 1; flock /d sh -c '[ $(cat /d/n) -ge $(stat -c %s /d/log) ]'";
        let folder = project(&rest, "volumes: ['./data:/d:ro']", script);
        folder.put("data/n", "0\n");
        folder.put("short.toml", "mode = 'system'\nduration = '1s'\nexpect.untested = ['controls']\noptions = { compose = 'compose.yaml', survives = ['pause'], recovery = '5s' }\n");
        folder
    };
    let (sweep, folder) = (
        "sweep short.toml --seeds 0..6 --jobs 1",
        workers("flock /d"),
    );
    folder.expect(&format!("{sweep} --json results"), 0, &[]);
    let results = folder.read("results");
    let last: Value = serde_json::from_str(results.lines().last().expect("a line")).expect("JSON");
    let digest = last["digest"].as_str().expect("a digest");
    let scenario = format!("sweep short.toml --print-scenario {}", last["seed"]);
    folder.put("last.toml", &folder.expect(&scenario, 0, &[]));
    let (_, replayed) = folder.printed("replay last.toml");
    assert!(replayed.contains(digest), "{digest}: {replayed}");
    workers("").expect(sweep, 1, &["commands_succeed"]);
}

fn power_loss_of_one_sharer_convicts_another_that_does_not_sync() {
    let store = |flag: &str, fault: &str| {
        let folder = project("", "volumes: []", "");
        let compose = format!(
            "services:
  store: {{image: ./root, command: server serve {flag}, working_dir: /data, volumes: ['data:/data']}}
  backup: {{image: ./root, command: sh -c 'while sleep 0.1; do cat /data/log > /dev/null; done', volumes: ['data:/data:ro']}}"
        );
        let fault = format!("fault = [{{ at = '1s', for = '100ms', {fault} }}]\n");
        folder
            .put("compose.yaml", &compose)
            .put("store.toml", &(fault + CLIENTS));
        folder
    };
    store("", "power_loss = 'backup'").expect("run store.toml", 0, &[]);
    store("no-sync", "crash = 'all'").expect("run store.toml", 0, &[]);
    store("no-sync", "power_loss = 'backup'").expect("run store.toml", 1, &["linearizable"]);
    store("", "wipe = 'store'").expect("run store.toml", 0, &[]);
    store("", "wipe = 'all'").expect("run store.toml", 1, &["linearizable"]);
}

fn mounts_have_their_devices_and_sizes_and_secrets_their_texts() {
    let mut folder = project(
        "secrets: {token: {environment: VALUE}}\nconfigs: {site: {content: 'port $${PORT} ${PORT:-80}'}}\nvolumes: {own: {external: true}}",
        "secrets: [token], configs: [{source: site, target: /etc/site/conf, mode: 0750}], shm_size: 8k, tmpfs: ['/run:size=16k'],
         volumes: ['own:/own', {type: volume, target: /static, volume: {nocopy: true}}]",
        r#"[ "$(cat /run/secrets/token /etc/site/conf) $(stat -c %a /etc/site/conf)" = 'a b cport ${PORT} 80 750' ]
        [ ! -e /static/index ] && [ $(stat -c %d /) != $(stat -c %d /own) ]
        if head -c 9000 /dev/zero > /dev/shm/f || head -c 20000 /dev/zero > /run/f; then exit 1; fi
        [ $(stat -c %s /dev/shm/f) = 8192 ]"#,
    );
    folder.expect(
        "run compose.yaml --seed 0",
        3,
        &["set the variable `VALUE`"],
    );
    folder.1 = vec![("VALUE", "a b c".to_owned())];
    folder.expect("run compose.yaml --seed 0", 0, &[]);
    folder.put(
        "tests/singleton_driver_check",
        "#!/bin/sh\ncat /run/secrets/token; echo; exit 1",
    );
    let printed = folder.expect("run compose.yaml --seed 0", 1, &["${secrets.token}"]);
    assert!(!printed.contains("a b c"), "{printed}");
}

fn wrong_mount_is_refused_with_what_would_be_right() {
    for (key, help) in [
        ("secrets: [outer]", "`outer` is external"),
        (
            "configs: [absent]",
            "give `absent` a `file`, an `environment` or a `content`",
        ),
        (
            "configs: [{source: text, mode: rw}]",
            "write a `mode` such as 0440",
        ),
        ("volumes_from: [b]", "`b` is no service"),
        ("shm_size: much", "write a size"),
        (
            "volumes: [{type: npipe, target: /t}]",
            "write bind, volume or tmpfs",
        ),
        (
            "volumes: [{type: volume, target: /t, read_only: perhaps}]",
            "write true or false",
        ),
        (
            "volumes: [{type: volume, target: /t, volume: {subpath: ../up}}]",
            "without `..`",
        ),
        (
            "volumes: [{type: bind, source: absent, target: /t, bind: {create_host_path: false}}]",
            "allow `create_host_path`",
        ),
    ] {
        let declared = "secrets: {outer: {external: true}}\nconfigs: {text: {content: x}}";
        let text = format!("services:\n  a:\n    image: x\n    {key}\n{declared}");
        Folder::with_file("compose.yaml", &text).expect(
            "run compose.yaml",
            3,
            &["compose.yaml:4", help],
        );
    }
}

pub(crate) fn all() -> Vec<Trial> {
    crate::trials![
        services_see_each_others_files_and_the_users_stay_as_they_are,
        lock_keeps_replicas_apart_and_a_sweep_agrees_with_a_replay,
        power_loss_of_one_sharer_convicts_another_that_does_not_sync,
        mounts_have_their_devices_and_sizes_and_secrets_their_texts,
        wrong_mount_is_refused_with_what_would_be_right,
    ]
}
