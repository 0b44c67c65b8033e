//! What the caller learns of a guest that hangs, crashes or lacks a program.

#![expect(clippy::unwrap_used, reason = "a test fails by a panic")]

use std::net::Ipv4Addr;

use netsplit_supervisor::{Guest, Network, Program};

use crate::support::{Folder, PROBE, Run, SECOND, clock, launch, shell, start};

/// Runs a guest until its next deadline is after ten seconds.
fn run_for_a_while(guest: &mut Guest) {
    let mut now = 0;
    while let Some(next) = (guest.step(clock(now)).deadline_ns).filter(|next| *next < 10 * SECOND) {
        now = next;
    }
}

fn server(script: &str) -> Guest {
    let network = Network::new(Ipv4Addr::new(10, 1, 0, 1));
    let mut guest = Guest::start(&shell(script), &start(0).network(network)).unwrap();
    run_for_a_while(&mut guest);
    guest
}

#[test]
fn waits_are_told_for_the_program_and_for_each_command() {
    let mut guest = server("read line");
    let command = guest.run_command(&shell("sleep 100000 | cat")).unwrap();
    run_for_a_while(&mut guest);
    assert_eq!(
        guest.waits(None),
        ["`sh` (pid 1000) waits to read from its stdin"]
    );
    let mut waits = guest.waits(Some(command));
    // The threads of some seeds start a little later.
    assert!(
        waits
            .remove(1)
            .starts_with("`sleep` (pid 1002) sleeps until 100000")
    );
    assert_eq!(
        waits,
        [
            "`sh` (pid 1001) waits for its children `sleep`, `cat`",
            "`cat` (pid 1003) waits to read from a pipe from `sleep`"
        ]
    );
}

#[test]
fn waits_name_sockets_and_merge_threads() {
    let guest = server(r#"exec "$0" hang"#);
    let waits = guest
        .waits(None)
        .join("\n")
        .replace("netsplit-supervisor-", "");
    assert_eq!(
        waits,
        "`probe` (pid 1000) waits to read from a TCP connection to 127.0.0.1:80\n\
         `probe` (pid 1000, 3 threads) waits for a lock or a condition (futex)\n\
         `probe` (pid 1000) waits for a connection to a TCP listener at 0.0.0.0:81\n\
         `probe` (pid 1000) waits for a TCP connection to 10.1.0.2:80 that is not established\n\
         `probe` (pid 1000) polls: a TCP listener at 0.0.0.0:82, a pipe"
    );
}

#[test]
fn crash_is_told_also_behind_a_shell_and_in_a_command() {
    let mut run = launch(shell(
        r#""$0" overflow; sh -c 'kill -TERM $$'; read line; kill -BUS $$"#,
    ));
    let command = run
        .guest
        .run_command(&shell("sh -c 'kill -SEGV $$'; exit 0"))
        .unwrap();
    run.settle();
    run.feed("\n");
    let crashes = run.guest.take_crashes();
    let told = Vec::from_iter(
        crashes
            .iter()
            .map(|it| (&*it.program, it.signal, it.is_main, it.command)),
    );
    assert_eq!(
        told,
        [
            ("netsplit-supervisor-probe", 6, false, None),
            ("sh", 11, false, Some(command)),
            ("sh", 7, true, None)
        ]
    );
    assert_eq!(
        crashes[1].to_string(),
        "`sh` was killed by signal 11 (SIGSEGV, a bad memory access)"
    );
    assert_eq!(run.guest.take_crashes(), []);
}

/// The shells of this machine, each as the words before `-c`.
fn shells() -> impl Iterator<Item = Vec<&'static str>> {
    let all = [vec!["sh"], vec!["bash"], vec!["busybox", "sh"]].into_iter();
    all.filter(|words| Program::search_path(words[0], "/".as_ref()).is_some())
}

#[test]
fn missing_program_is_named_in_each_shell_and_a_question_is_none() {
    let absent = "the program `absent` is missing";
    let script = r#"printf '#!/no/python\n' >/s; chmod +x /s; /s"#;
    for words in shells() {
        let shell = Program::new(words[0], [""; 0], "/").unwrap();
        for (text, expected) in [
            ("absent --flag", absent),
            ("exec absent", absent),
            ("env absent", absent),
            ("absent || exit 1", absent),
            ("absent >/dev/null 2>&1 || exit 1", absent),
            ("trap 'cat /dev/null' EXIT; set -e; absent; true", absent),
            ("test \"$(absent)\" = 1", absent),
            ("/opt/absent; true", "the program `/opt/absent` is missing"),
            (script, "`/no/python` is missing, which `/s` needs"),
            ("command -v absent; exit 1", ""),
            ("type absent >/dev/null 2>&1; exit 1", ""),
            ("command -v absent; env true; exit 127", ""),
            ("test -e /data/absent || exit 127", ""),
            ("PATH=/no/bin:$PATH; env sh -c 'exit 127'", ""),
            ("echo absent: not found >&2; exit 127", ""),
        ] {
            let arguments = words[1..].iter().chain(&["-c"]).copied().chain([text]);
            let arguments = Vec::from_iter(arguments.map(str::to_owned));
            let mut run = launch(shell.with_command_line(&arguments, &[], "/".as_ref()));
            let missing = run.guest.take_missing_programs();
            let missing = Vec::from_iter(missing.iter().map(ToString::to_string));
            assert_eq!(missing.join("; "), expected, "{words:?}: {text}");
        }
    }
}

#[test]
fn missing_loader_or_library_is_named_with_its_command() {
    let (folder, probe) = (Folder::new(), std::fs::read(PROBE).unwrap());
    for (name, expected) in [("ld-linux", "/lib64/ld-linuX"), ("libc.so.6", "libc.so.X")] {
        let mut bytes = probe.clone();
        let place = bytes
            .windows(name.len())
            .position(|part| part == name.as_bytes());
        bytes[place.unwrap() + name.len() - 1] = b'X';
        let binary = folder.executable("binary", &bytes);
        let mut run = Run::new(&shell("read line"), &start(0));
        let command = run
            .guest
            .run_command(&shell(binary.to_str().unwrap()))
            .unwrap();
        run.settle();
        let [missing] = &run.guest.take_missing_programs()[..] else {
            panic!("{name}: {}", run.stderr);
        };
        assert!(missing.name.starts_with(expected), "{missing}");
        assert!(missing.to_string().ends_with("binary` needs"), "{missing}");
        assert_eq!(missing.command, Some(command));
    }
}
