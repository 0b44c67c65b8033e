//! What a program in a root learns of its container: its id, its control group and its terminal.

#![expect(clippy::unwrap_used, reason = "a test fails by a panic")]

use std::net::Ipv4Addr;

use netsplit_supervisor::{
    Directory, Ending, Limits, Network, Program, Root, RootedCommand, Start,
};

use crate::support::{Run, start};

fn script(text: &str) -> Program {
    let command = RootedCommand {
        words: ["/bin/sh", "-c", text].map(str::to_owned).into(),
        variables: vec![("PATH".to_owned(), "/usr/bin:/bin".to_owned())],
        working_directory: "/".into(),
        owner: [0; 2],
        digest: String::new(),
    };
    Program::rooted(&command).unwrap()
}

/// Runs a script in a container whose root is that of this machine.
fn run(text: &str, adjust: impl Fn(&mut Start)) -> Run {
    let directory = Directory::new();
    directory.set_root(Root::new("/".into()));
    let mut start = start(0)
        .directory(&directory)
        .network(Network::new(Ipv4Addr::new(10, 0, 0, 1)));
    adjust(&mut start);
    Run::new(&script(text), &start)
}

#[test]
fn first_process_has_the_id_1_in_each_life_unless_there_is_an_init() {
    let text = "chown 7 /dev/stdout /proc/1/fd/2 && echo $$ $PPID >/proc/1/fd/1; ls /.dockerenv; cat /proc/self/cgroup";
    for (life, has_init, ids) in [(0, false, "1 0"), (2, false, "1 0"), (2, true, "7 1")] {
        let run = run(text, |start| {
            (start.life, start.has_init) = (life, has_init)
        });
        assert_eq!(
            run.stdout,
            format!("{ids}\n/.dockerenv\n0::/\n"),
            "{}",
            run.stderr
        );
    }
}

#[test]
fn id_1_ignores_signals_without_a_handler() {
    let mut first = run(
        "kill -TERM 1; kill -KILL 1; trap 'echo caught' USR1; read a; read a",
        |_| {},
    );
    for signal in [15, 1, 10] {
        first.guest.signal(signal);
        first.settle();
    }
    assert_eq!((&*first.stdout, first.guest.ended()), ("caught\n", None));
    first.guest.signal(9);
    first.settle();
    assert_eq!(first.guest.ended(), Some(&Ending::Signal(9)));
    let below_init = run("kill -TERM 1; read a", |start| start.has_init = true);
    assert_eq!(below_init.guest.ended(), Some(&Ending::Signal(15)));
}

#[test]
fn id_1_adopts_the_orphans_of_its_program_but_not_those_of_commands() {
    // `cat` waits for no child, so each of its children stays a zombie, which `kill` finds.
    let orphan = |file: &str| format!("sh -c 'sleep 1 & echo $! >{file}'");
    let mut run = run(
        &format!("{{ sleep 1; {}; }} & exec cat", orphan("/own")),
        |_| {},
    );
    let look = "for file in /own /other; do kill -0 $(cat $file) 2>/dev/null; echo $?; done";
    for text in [&orphan("/other"), look] {
        run.guest.run_command(&script(text)).unwrap();
        run.settle();
    }
    assert_eq!(run.stderr, "0\n1\n");
}

#[test]
fn control_group_shows_the_memory_of_the_node() {
    let text = "cat /sys/fs/cgroup/memory.max; grep MemTotal /proc/meminfo; grep -c cgroup2 /proc/self/mountinfo; stat -fc %t /sys/fs/cgroup";
    for (bytes, shown, total) in [
        (None, "max", 4 << 20),
        (Some(64 << 20), "67108864", 4 << 20),
        (Some(8 << 30), "8589934592", 8 << 20),
    ] {
        let limits = Limits::default().node_memory(bytes);
        assert_eq!(limits.memory_bytes, bytes.unwrap_or(0).max(1 << 30));
        let run = run(text, |start| start.limits = limits);
        assert_eq!(
            run.stdout,
            format!("{shown}\nMemTotal: {total} kB\n1\n63677270\n")
        );
    }
}

#[test]
fn stdio_is_a_terminal_only_on_request() {
    for (has_terminal, shown) in [(false, "1\n"), (true, "0\n")] {
        let run = run("test -t 0 -a -t 1 -a -t 2; echo $?", |start| {
            start.has_terminal = has_terminal
        });
        assert_eq!(run.stdout, shown);
    }
}
