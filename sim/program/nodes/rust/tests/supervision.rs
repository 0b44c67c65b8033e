//! A verdict is about the program: not about the supervisor's limits, this machine, or a program that has been replaced.

use std::io::Read;
use std::process::{Command, Stdio};
use std::{env, fs, thread};

use libtest_mimic::Trial;
use netsplit::Now;
use netsplit_program::driver::{Driver, DriverInput, DriverOutput, system_with};
use netsplit_testbed::run::Verdict;
use netsplit_testbed::{AnyMode, Source};

use crate::AS_COMMAND_LINE;
use crate::folder::Folder;

const STORE: &str = r#"mode = "system"
nodes = 1
seeds = "0..1"
duration = "1s"
workload = { clients = 1, rate = "30/s", keys = 2, mix = { get = 1, put = 1 } }
fault = []

[options]
guarantees = "no_phantom_reads"
recovery = "5s"
nodes.store.command = ["sh", "-c", "SCRIPT"]
client.http = 80
client.get = { request = "GET /{{ key }}", value = "json['values'][0]" }
client.put = { request = "PUT /{{ key }}", body = "{{ value }}" }
"#;

const RUN: &str = "run store.toml";
const SERVE: &str = "exec {{ folder }}/server serve";

/// A folder with `store.toml`, whose server is this script, and with an empty `tmp`.
fn store(script: &str) -> Folder {
    let folder = Folder::with_file("store.toml", &STORE.replace("SCRIPT", script));
    fs::create_dir(folder.0.path().join("tmp")).expect("a folder");
    folder
}

/// The same with a server that says that it is ready before its script runs.
fn started(script: &str) -> Folder {
    let folder = store(&format!("echo up; {script}"));
    let text = folder
        .read("store.toml")
        .replace("client.http", "nodes.store.ready = 'up'\nclient.http");
    write(&folder, "store.toml", &text);
    folder
}

fn write(folder: &Folder, name: &str, text: &str) {
    fs::write(folder.0.path().join(name), text).expect("the file is written");
}

/// The command line with `tmp` as its temporary directory, after some commands of a shell.
fn after(folder: &Folder, commands: &str, line: &str) -> Command {
    let mut shell = Command::new("/bin/sh");
    shell
        .args(["-c", &format!("{commands}; exec \"$0\" {line} 2>&1")])
        .arg(env::current_exe().expect("this program has a path"))
        .env(AS_COMMAND_LINE, "1")
        .env("TMPDIR", folder.0.path().join("tmp"))
        .current_dir(&folder.0);
    shell
}

#[track_caller]
fn expect(mut command: Command, code: i32, text: &str) -> String {
    let output = command.output().expect("it starts");
    let printed = String::from_utf8_lossy(&output.stdout);
    let words = Vec::from_iter(printed.split_whitespace()).join(" ");
    assert!(
        output.status.code() == Some(code) && words.contains(text),
        "{printed}"
    );
    words
}

fn death_of_an_unsupported_call_is_unknown() {
    let texts = ["not simulated: chroot", "the node can change its root"];
    store("exec {{ folder }}/node misbehave unsupported-call").expect(RUN, 2, &texts);
    store("cat /proc/kallsyms").expect(RUN, 2, &["not simulated: /proc/kallsyms"]);
    let test = "maelstrom test -w echo --bin ./node --node-count 1 --time-limit 1 --seed 0";
    Folder::new().expect(&format!("{test} -- misbehave unsupported-call"), 2, &texts);
}

fn failure_at_a_limit_of_the_supervisor_is_unknown() {
    let preallocating = store(&format!("fallocate -l 2G data && {SERVE}"));
    preallocating.expect(RUN, 2, &["limit of 1 GiB of files", "`disk` in its class"]);
    store("head -c 70000000 /dev/zero").expect(RUN, 2, &["limit of 64 MiB of output"]);
}

fn shortage_of_the_machine_is_unknown() {
    let folder = store(SERVE);
    expect(after(&folder, "TMPDIR=/no/such", RUN), 2, "/no/such");
    let digest = "replay store.toml --digest";
    let unlimited = expect(after(&folder, ":", digest), 0, "");
    expect(after(&folder, "ulimit -v 4000000", digest), 0, &unlimited);
    let reserving = store(&format!(
        "dd if=/dev/zero of=/dev/null bs=5G count=1 && {SERVE}"
    ));
    expect(after(&reserving, "ulimit -v 4000000", RUN), 2, "ulimit -v");
}

struct Idle;

impl Driver for Idle {
    fn step(&mut self, _: Now, _: DriverInput) -> DriverOutput {
        DriverOutput::default()
    }
}

fn failure_that_does_not_repeat_is_unknown() {
    let folder = started("cat {{ folder }}/runs; exit 1");
    let (runs, file) = (
        folder.0.path().join("runs"),
        folder.0.path().join("store.toml"),
    );
    // The client of each run makes the file longer that the server prints.
    let mode = system_with(move |_| {
        let so_far = fs::read_to_string(&runs).unwrap_or_default();
        fs::write(&runs, so_far + "x").expect("the file is written");
        Box::new(Idle)
    });
    let text = folder.read("store.toml");
    let (without_client, _) = text.split_once("client.http").expect("it has a client");
    let source = Source::new(file.display().to_string(), without_client);
    let scenario = mode.read(&source).expect("it is valid");
    let run = scenario.run_inline(0);
    assert_eq!(
        (run.verdict(), folder.read("runs").len()),
        (Verdict::Unknown, 2)
    );
    assert!(
        run.unknown[0].starts_with("NOT DETERMINISTIC"),
        "{:?}",
        run.unknown
    );
    assert_eq!(scenario.run_unconfirmed(0).verdict(), Verdict::Violated);
}

fn path_and_home_change_no_digest() {
    let folder = store(&format!("mkdir -p ~/.cache; env >~/.cache/env; {SERVE}"));
    let digest = |home| expect(after(&folder, home, "replay store.toml --digest"), 0, "");
    assert_eq!(
        digest("HOME=$PWD"),
        digest("HOME=/no/such; PATH=$PWD:/no/such:$PATH")
    );
}

fn trace_shows_system_calls_on_request_and_keeps_the_digest() {
    let folder = store(SERVE);
    let traced = |commands, text| {
        expect(
            after(&folder, commands, "replay store.toml --trace"),
            0,
            text,
        )
    };
    let plain = traced("unset NETSPLIT_LOG", "digest ");
    let calls = traced("export NETSPLIT_LOG=syscall", " n1 [1000] listen(");
    assert!(!plain.contains("listen("), "{plain}");
    let digest = |text: &str| Some(text.rsplit_once("digest ")?.1[..16].to_owned());
    assert_eq!(digest(&plain), digest(&calls));
}

fn results_of_another_version_of_a_script_are_noticed() {
    let folder = started("cd {{ folder }}; . ./start.sh");
    let sweep = |seeds, file| format!("sweep store.toml --seeds {seeds} --json {file} --resume");
    write(&folder, "start.sh", "exit 3");
    folder.expect(&sweep("0..1", "old.jsonl"), 1, &[]);
    folder.expect("shrink store.toml --events 1 --out small.toml", 0, &[]);
    folder.expect(
        &sweep("0..2", "old.jsonl"),
        1,
        &["results from the resumed file: 1"],
    );
    write(&folder, "start.sh", "exit 3 # of another version");
    folder.expect(&sweep("0..3", "old.jsonl"), 3, &["start.sh has changed"]);
    folder.expect("replay old.jsonl", 1, &["start.sh has changed"]);
    folder.expect("replay small.toml", 1, &["the binary was"]);
    folder.expect(&sweep("2..3", "new.jsonl"), 1, &[]);
    folder.expect("merge old.jsonl new.jsonl", 3, &["another version of"]);
}

fn server_that_exits_after_a_wipe_is_started_again() {
    // The run begins at a full minute.
    let script = "test $(date +%S) = 00 -o -e tried || { touch tried; exit 1; }";
    let folder = store(&format!("{script}; echo serves; {SERVE}"));
    let wipe = "fault = [{ at = '900ms', for = '600ms', wipe = 'n1' }]";
    let text = folder.read("store.toml").replace("fault = []", wipe);
    write(&folder, "store.toml", &text.replace("\"1s\"", "\"2s\""));
    let trace = folder.expect(
        "replay store.toml --trace",
        0,
        &["exited with a damaged disk"],
    );
    assert_eq!(trace.matches("log: serves").count(), 2, "{trace}");
}

fn signal_leaves_no_directory() {
    let folder = store(SERVE);
    let mut run = after(&folder, ":", &format!("{RUN} --option duration=3000s"));
    let mut child = run.stdout(Stdio::piped()).spawn().expect("it starts");
    let left = || {
        folder
            .0
            .path()
            .join("tmp")
            .read_dir()
            .expect("a folder")
            .count()
    };
    while left() == 0 && child.try_wait().is_ok_and(|it| it.is_none()) {
        thread::yield_now();
    }
    let kill = format!("kill -TERM {}", child.id());
    let killed = Command::new("/bin/sh").args(["-c", &kill]).status();
    let (mut printed, mut stdout) = (String::new(), child.stdout.take().expect("a pipe"));
    stdout.read_to_string(&mut printed).expect("it prints text");
    let code = child.wait().expect("it ends").code();
    assert_eq!(
        (killed.is_ok(), code, left()),
        (true, Some(2), 0),
        "{printed}"
    );
}

pub(crate) fn all() -> Vec<Trial> {
    crate::trials![
        death_of_an_unsupported_call_is_unknown,
        failure_at_a_limit_of_the_supervisor_is_unknown,
        shortage_of_the_machine_is_unknown,
        failure_that_does_not_repeat_is_unknown,
        path_and_home_change_no_digest,
        trace_shows_system_calls_on_request_and_keeps_the_digest,
        results_of_another_version_of_a_script_are_noticed,
        server_that_exits_after_a_wipe_is_started_again,
        signal_leaves_no_directory,
    ]
}
