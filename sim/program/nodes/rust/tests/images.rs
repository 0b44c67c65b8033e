//! Images and compose files. The image has some programs of this machine, with a loader that only the image has at its path.

use std::process::Command;

use libtest_mimic::Trial;

use crate::folder::Folder;

/// Makes `root/`, and from it the archive `images/store.tar`.
const BUILD: &str = r#"set -e
mkdir -p root/bin root/etc root/opt/libraries images
for name in sh id cat sleep readlink; do cp "$(command -v $name)" root/bin; done
cp server root/bin
ldd root/bin/* | grep -o '\s/\S*' | sort -u | xargs cp --parents -L -t root
sed -i 's,/lib64/ld-linux-x86-64,/own64/ld-linux-x86-64,' root/bin/*
mv root/lib64 root/own64
echo 'store:x:70:71::/home/store:/bin/sh' > root/etc/passwd
printf '#!/bin/sh\necho "$(id -u):$(id -g) $HOME $PWD $FROM $(readlink /proc/self/exe)"\nexec "$@"\n' > root/entrypoint
chmod +x root/entrypoint
tar -cf layer.tar -C root .
cat > config.json << END
{"architecture": "amd64", "rootfs": {"diff_ids": ["sha256:$(sha256sum layer.tar | cut -c 1-64)"]}, "config": {
 "Entrypoint": ["/entrypoint"], "Cmd": ["server", "serve"], "Env": ["FROM=image"], "User": "store", "WorkingDir": "/data"}}
END
echo '[{"Config": "config.json", "RepoTags": ["store:1"], "Layers": ["layer.tar"]}]' > manifest.json
tar -cf images/store.tar manifest.json config.json layer.tar
"#;

const COMPOSE: &str = "services:
  store:
    image: store:1
    environment: [FROM=$SECRET]
    networks: {default: {aliases: [db]}}
    healthcheck: {test: server ask localhost GET /k0 ''}
  prepare:
    image: store:1
    command: server ask db PUT /k0 1
    depends_on: {store: {condition: service_healthy}}
  tester:
    image: store:1
    command: [sh, -c, 'echo {\\\"antithesis_setup\\\": 1} > $$ANTITHESIS_SDK_LOCAL_OUTPUT; sleep 1d']
    volumes: ['./tests:/opt/antithesis/test/v1/main']
    depends_on: {prepare: {condition: service_completed_successfully}}
";

pub(crate) const CLIENTS: &str = r#"mode = "system"
seeds = "0..1"
duration = "1s"
workload = { clients = 2, rate = "50/s", keys = 2, mix = { get = 1, put = 1 } }

[options]
guarantees = "linearizable"
client.http = 80
client.get = { request = "GET /{{ key }}", value = "json['values'][0]" }
client.put = { request = "PUT /{{ key }}", body = "{{ value }}" }
"#;

pub(crate) fn shell(folder: &Folder, script: &str) {
    let status = Command::new("sh")
        .args(["-c", script])
        .current_dir(&folder.0)
        .status();
    assert!(status.is_ok_and(|status| status.success()), "{script}");
}

pub(crate) fn built() -> Folder {
    let folder = Folder::new();
    shell(&folder, BUILD);
    folder
}

fn put_scenario(folder: &Folder, class: &str) {
    folder.put(
        "store.toml",
        &format!("nodes = 1\n{CLIENTS}nodes.store = {{ {class} }}\n"),
    );
}

pub(crate) fn digest(printed: &str) -> Option<&str> {
    printed.rsplit_once("digest ")?.1.get(..16)
}

fn image_runs_as_it_is_configured_and_has_one_digest_wherever_it_is() {
    let mut folder = built();
    put_scenario(&folder, "image = 'store:1'");
    let first = folder.expect(
        "replay store.toml --trace",
        0,
        &["log: 70:71 /home/store /data image /bin/readlink"],
    );
    shell(
        &folder,
        "gzip < images/store.tar > saved.tgz && rm -r images",
    );
    put_scenario(&folder, "image = 'saved.tgz'");
    let cache = folder
        .0
        .path()
        .join("another/and/longer/cache")
        .display()
        .to_string();
    folder.1 = vec![
        ("XDG_CACHE_HOME", cache),
        ("PATH", "/absent".to_owned()),
        ("PYTHONPATH", "/tmp".to_owned()),
    ];
    assert_eq!(
        digest(&folder.expect("replay store.toml", 0, &[])),
        digest(&first)
    );
}

fn folder_is_an_image_that_shows_nothing_of_the_machine() {
    let folder = built();
    put_scenario(
        &folder,
        "image = './root', command = ['sh', '-c', 'echo /usr/bin/* /*64 $(id -u); exec server serve']",
    );
    folder.expect(
        "replay store.toml --trace",
        0,
        &["log: /usr/bin/* /own64 0"],
    );
    put_scenario(&folder, "image = './root', command = 'ls'");
    folder.expect("run store.toml", 2, &["the image has no program `ls`"]);
}

fn image_comes_from_an_engine_once_and_a_missing_one_has_its_command() {
    let mut folder = built();
    shell(&folder, "mv images engine");
    folder.1 = vec![("PATH", folder.0.path().join("engine").display().to_string())];
    folder
        .put("compose.yaml", "services:\n  a: {image: 'store:1'}\n")
        .expect(
            "run compose.yaml",
            3,
            &["compose.yaml:2", "`docker compose -f compose.yaml pull a`"],
        );
    folder
        .put("built.yaml", "name: p\nservices:\n  a: {build: .}\n")
        .expect("run built.yaml", 3, &["`p-a` is missing", "build a`"]);
    folder.put("engine/podman", "#!/bin/sh\nif [ $1 = save ]; then /bin/cat engine/store.tar && /bin/rm engine/store.tar; else echo id; fi");
    put_scenario(&folder, "image = 'store:1'");
    (0..2).for_each(|_| drop(folder.expect("run store.toml", 0, &[])));
}

fn image_is_found_by_the_name_that_podman_builds_and_with_a_digest() {
    let folder = built();
    shell(
        &folder,
        r#"sed -i 's,"store:1",&\, "localhost/p_a:latest",' manifest.json; tar -cf images/store.tar *.json layer.tar"#,
    );
    let compose = "name: p\nservices:\n  a: {build: .}\n  b: {image: 'store:1@sha256:0123'}\n";
    folder
        .put("compose.yaml", compose)
        .expect("run compose.yaml", 2, &["nothing was tested"]);
}

fn image_keeps_its_modes_pipes_and_hard_links() {
    let folder = Folder::new();
    let more = "cp \"$(command -v stat)\" \"$(command -v chmod)\" root/bin; cd root/etc; mkfifo -m 640 pipe; mkdir -m 2555 closed\n\
        touch key tool; chmod 400 key; chmod 4755 tool; ln tool other; cd ../..\ncp server";
    shell(&folder, &BUILD.replace("cp server", more));
    let script = "cd /etc; echo $(stat -c %A%h pipe closed key tool other); echo through > pipe & cat pipe; \
        chmod g+w pipe key; echo $(stat -c %A pipe key); exec server serve";
    put_scenario(
        &folder,
        &format!("image = 'store:1', command = ['sh', '-c', '{script}']"),
    );
    let seen = [
        "log: prw-r-----1 dr-xr-sr-x1 -r--------1 -rwsr-xr-x2 -rwsr-xr-x2",
        "log: through",
        "log: prw-rw---- -r---w----",
    ];
    folder.expect("replay store.toml --trace", 0, &seen);
    shell(&folder, "test -z \"$(find cache -perm /6000)\"");
}

fn damaged_layer_is_refused() {
    let folder = built();
    shell(&folder, "sed -i s/store:x:70/store:x:77/ images/store.tar");
    put_scenario(&folder, "image = 'store:1'");
    folder.expect("run store.toml", 3, &["it is damaged"]);
}

fn compose_file_is_swept_and_its_failure_shrinks_to_a_scenario_that_names_it() {
    let folder = built();
    folder
        .put("compose.yaml", COMPOSE)
        .put(".env", "SECRET=hidden");
    folder.put(
        "tests/eventually_has_it",
        "#!/bin/sh\nserver ask store GET /k0 ''",
    );
    let trace = folder.expect(
        "replay compose.yaml --trace",
        0,
        &["/data ${SECRET}", "command 1 0 main/eventually_has_it"],
    );
    let places = [
        "its health check exited with code 0",
        "PUT /k0",
        "antithesis_setup",
        "runs main/",
    ]
    .map(|text| trace.find(text));
    assert!(places[0].is_some() && places.is_sorted(), "{trace}");
    folder.expect("sweep compose.yaml --seeds 0..4", 0, &[]);
    folder.put("tests/singleton_driver_put", "#!/bin/sh\nfor i in 1 2 3 4 5 6 7 8 9; do sleep 1; server ask db PUT /k0 1 || exit 7; done");
    folder.expect(
        "sweep compose.yaml --seeds 0..12 --json found.jsonl",
        1,
        &["exited with code 7"],
    );
    folder.expect(
        "shrink found.jsonl --events 1000000 --out small.toml",
        0,
        &[],
    );
    let small = folder.read("small.toml");
    assert!(
        small.contains("compose = \"compose.yaml\"")
            && !(small + &folder.read("found.jsonl")).contains("hidden")
    );
    folder.expect("replay small.toml", 1, &["VIOLATED commands_succeed"]);
    let origin = format!("folder = \\\"{}", folder.0.path().display());
    assert!(!folder.read("found.jsonl").contains(&origin));
}

fn results_and_shrunk_files_know_their_variables() {
    let folder = built();
    folder
        .put("compose.yaml", COMPOSE)
        .put(".env", "SECRET=one");
    folder.put(
        "tests/eventually_a",
        "#!/bin/sh\nserver ask store GET /k0 ''",
    );
    let sweep = "sweep compose.yaml --seeds 0..1 --json found.jsonl --resume";
    folder.expect(sweep, 0, &[]);
    let scenario = folder.expect("sweep compose.yaml --print-scenario 15", 0, &[]);
    folder
        .put("kept.toml", &scenario)
        .put(".env", "SECRET=other");
    folder.expect(sweep, 3, &["`SECRET` has changed"]);
    folder.expect(
        "run kept.toml",
        0,
        &["this has changed: the variable `SECRET`"],
    );
    folder.put(".env", "");
    folder.expect("run kept.toml", 2, &["written with the variable `SECRET`"]);
}

fn service_that_is_named_like_a_node_keeps_its_name() {
    let folder = built();
    let compose = "services:
  control: {image: store:1}
  n1: {image: store:1}
  tester: {image: store:1, command: sleep 1d, volumes: ['./tests:/opt/antithesis/test/v1/main']}
";
    let check = "#!/bin/sh\nserver ask control GET /k0 '' && ! server ask n1 GET /k0 ''";
    folder
        .put("compose.yaml", compose)
        .put("tests/singleton_driver_a", check);
    let scenario = "mode = 'system'\nfault = [{ at = '0s', for = '9s', crash = 'n1' }]\noptions.compose = 'compose.yaml'\nexpect.untested = 'setup'";
    folder
        .put("test.toml", scenario)
        .expect("run test.toml", 0, &["control, n1, tester ("]);
    let unsignalled = scenario.replace("expect.untested = 'setup'", "");
    folder
        .put("test.toml", &unsignalled)
        .expect("run test.toml", 2, &["`setup_complete`"]);
}

fn health_check_has_its_timeout_and_one_that_never_passes_convicts_nobody() {
    let folder = built();
    folder.put(
        "tests/eventually_a",
        "#!/bin/sh\nserver ask store GET /k0 ''",
    );
    let with = |check| {
        folder.put(
            "compose.yaml",
            &COMPOSE.replace("server ask localhost GET /k0 ''", check),
        )
    };
    with("sleep 12, timeout: 30s").expect("run compose.yaml", 0, &[]);
    with("absent-tool").expect(
        "run compose.yaml",
        2,
        &["its health check", "`absent-tool` is missing"],
    );
}

fn scenario_adds_a_workload_and_faults_to_a_compose_file() {
    let folder = built();
    folder.put(
        "compose.yaml",
        "services:\n  db: {image: 'store:1', command: server serve no-sync}\n",
    );
    folder.expect("run compose.yaml", 2, &["nothing was tested"]);
    let scenario = |fault: &str| {
        format!(
            "fault = [{{ at = '500ms', for = '10ms', {fault} = 'db' }}]\n{CLIENTS}compose = 'compose.yaml'\n"
        )
    };
    folder
        .put("test.toml", &scenario("crash"))
        .expect("run test.toml", 0, &["db ("]);
    folder.put("test.toml", &scenario("power_loss")).expect(
        "run test.toml --seeds 0..6",
        1,
        &["linearizable", "`/data/log`"],
    );
    folder.expect(
        "replay test.toml --html compose.yaml",
        3,
        &["which the output would overwrite"],
    );
}

pub(crate) fn all() -> Vec<Trial> {
    crate::trials![
        image_runs_as_it_is_configured_and_has_one_digest_wherever_it_is,
        folder_is_an_image_that_shows_nothing_of_the_machine,
        image_comes_from_an_engine_once_and_a_missing_one_has_its_command,
        image_is_found_by_the_name_that_podman_builds_and_with_a_digest,
        image_keeps_its_modes_pipes_and_hard_links,
        damaged_layer_is_refused,
        results_and_shrunk_files_know_their_variables,
        service_that_is_named_like_a_node_keeps_its_name,
        health_check_has_its_timeout_and_one_that_never_passes_convicts_nobody,
        compose_file_is_swept_and_its_failure_shrinks_to_a_scenario_that_names_it,
        scenario_adds_a_workload_and_faults_to_a_compose_file,
    ]
}
