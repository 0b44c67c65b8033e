//! Threads, clocks, entropy, descriptors, children and templates.

use std::collections::BTreeSet;
use std::process::Command;

use netsplit_supervisor::{Clock, Directory, Ending, Guest, Program, Start};

use crate::support::{Folder, PROBE, Run, SECOND, clock, launch, probe, shell, start};

#[test]
fn guest_echoes_more_than_a_pipe_holds() {
    let mut run = launch(probe(&["echo"]));
    let line = "x".repeat(1 << 20) + "\n";
    run.feed(&line);
    run.feed("again\n");
    assert!(run.stdout == line + "again\n");
    assert_eq!(run.guest.ended(), None);
}

#[test]
fn message_costs_one_stop() {
    let mut run = launch(shell(r#"echo hidden >/dev/null; exec "$0" clock"#));
    let before = run.guest.stops();
    (0..100).for_each(|_| run.feed("\n"));
    assert_eq!(
        (run.stdout.lines().count(), run.guest.stops() - before),
        (100, 100)
    );
}

#[test]
fn thread_order_depends_on_the_seed_alone() {
    let program = probe(&["threads"]);
    let mut orders = BTreeSet::new();
    for seed in 0..8 {
        let run = Run::new(&program, &start(seed));
        assert_eq!(
            run.fingerprint(),
            Run::new(&program, &start(seed)).fingerprint()
        );
        assert!(
            run.stdout
                .starts_with("[Some(11.0), Some(12.0), Some(13.0)]"),
            "{}",
            run.stdout
        );
        assert!(run.guest.is_repeatable() && run.guest.report().unsupported_calls.is_empty());
        orders.insert(run.stdout);
    }
    assert_eq!(orders.len(), 8);
}

#[test]
fn some_seeds_delay_threads_by_at_most_two_milliseconds() {
    let program = probe(&["handlers"]);
    let delays = (0..16).map(|seed| {
        let mut run = Run::new(&program, &start(seed));
        let delays = (0..20).map(|_| {
            let before = run.now;
            run.feed("line\n");
            run.now - before
        });
        let longest = delays.max().unwrap();
        assert_eq!(run.stdout.lines().count(), 20);
        longest
    });
    let delays: BTreeSet<u64> = delays.collect();
    assert_eq!(delays.first(), Some(&0));
    assert!(
        (1..=2_000_000).contains(delays.last().unwrap()),
        "{delays:?}"
    );
}

#[test]
fn entropy_differs_by_seed_node_and_life_only() {
    for program in [probe(&["entropy"]), shell(r#""$0" entropy; read line"#)] {
        let starts = [
            start(0),
            start(1),
            start(0).life(1),
            Start::new(0, "n1", clock(0)),
        ];
        let outputs = starts
            .clone()
            .map(|start| Run::new(&program, &start).stdout);
        assert_eq!(
            outputs,
            starts.map(|start| Run::new(&program, &start).stdout)
        );
        let distinct = |line| {
            outputs
                .iter()
                .map(|output| output.lines().nth(line).unwrap())
                .collect::<BTreeSet<_>>()
                .len()
        };
        assert_eq!(
            [0, 1, 2, 3].map(distinct),
            [4, 4, 4, 2],
            "only the process id follows the life"
        );
    }
}

#[test]
fn wall_clock_jumps_and_freezes_while_monotonic_clock_runs() {
    let mut run = launch(probe(&["clock"]));
    for (monotonic, wall) in [(1, 500), (2, 100), (3, 100), (1, 900)] {
        run.guest.feed(b"\n");
        let mut now = run.now + monotonic * SECOND;
        while let Some(next) = run
            .guest
            .step(Clock {
                monotonic_ns: now,
                wall_ns: wall * SECOND,
            })
            .deadline_ns
        {
            now = next;
        }
    }
    let output = String::from_utf8(run.guest.take_stdout()).unwrap();
    let seconds = |line: &str| {
        line.split_once(' ')
            .map(|(ms, wall)| (ms.parse::<u64>().unwrap() / 1000, wall.parse().unwrap()))
    };
    assert_eq!(
        output.lines().filter_map(seconds).collect::<Vec<_>>(),
        [(1, 500), (2, 100), (3, 100), (3, 900)]
    );
}

#[test]
fn sleeps_timeouts_and_busy_waits_take_simulated_time() {
    let run = launch(probe(&["timeouts"]));
    assert_eq!(run.stdout, "3600\n3660 true\n3660\n");
    assert_eq!(
        (run.now / (SECOND / 10), run.guest.is_repeatable()),
        (36_605, true)
    );
    assert_eq!(launch(probe(&["alarm"])).stdout, "SIGALRM 5\n");
}

#[test]
fn epoll_pipes_and_children_answer_as_on_linux() {
    for behaviour in ["readiness", "children"] {
        let real = Command::new(PROBE).arg(behaviour).output().unwrap();
        assert!(real.status.success());
        for seed in 0..8 {
            let run = Run::new(&probe(&[behaviour]), &start(seed));
            assert_eq!(
                run.stdout,
                String::from_utf8_lossy(&real.stdout),
                "{}",
                run.stderr
            );
            assert_eq!(run.guest.ended(), Some(&Ending::Exit(0)));
        }
    }
}

#[test]
fn descriptors_take_the_lowest_free_number() {
    // The descriptor with which `ls` reads the folder fills the gap.
    let run = launch(shell("exec 3</ 4</ 5</ 4<&-; ls -m /proc/self/fd"));
    assert_eq!(run.stdout, "0, 1, 2, 3, 4, 5\n");
}

#[test]
fn wrapper_script_forks_redirects_and_waits() {
    let folder = Folder::new();
    let script = r#"#!/bin/sh
        echo "$(basename "$0") in $(dirname "$0")"
        echo one two | (read first second; echo "$second $first") >&2
        (sleep 5; exit 4) & wait $!; echo "$?"
        printf '#!/bin/sh\necho own\n' >made; chmod +x made; ./made
        "$1" echo"#;
    let program = Program::new(
        folder.executable("wrapper", script.as_bytes()),
        [PROBE],
        &folder.0,
    )
    .unwrap();
    let mut run = Run::new(&program, &start(0));
    run.feed("input\n");
    assert_eq!(
        run.stdout,
        format!("wrapper in {}\n4\nown\ninput\n", folder.text()),
        "{}",
        run.stderr
    );
    assert_eq!(run.stderr, "two one\n");
}

#[test]
fn shim_of_a_version_manager_runs_only_once() {
    let folder = Folder::new();
    std::fs::create_dir(folder.0.join("shims")).unwrap();
    let runtime = folder.0.join("ruby");
    std::os::unix::fs::symlink("/bin/sh", &runtime).unwrap();
    let shim = folder.executable(
        "shims/ruby",
        format!(
            "#!/bin/sh\necho shim\nCHOICE=$(echo 3) exec {} \"$@\"",
            runtime.display()
        )
        .as_bytes(),
    );
    let node = folder.executable(
        "node.rb",
        format!(
            "#!/usr/bin/env {}\necho $CHOICE $1; read line",
            shim.display()
        )
        .as_bytes(),
    );
    assert_eq!(
        Run::new(&Program::new(node, ["argument"], "/").unwrap(), &start(0)).stdout,
        "3 argument\n"
    );
}

#[test]
fn template_changes_no_result() {
    let script = r#"exec 3>>/log; echo boot >&3; "$0" entropy; read line; echo "$line" >&3; cat /log; ls -i /log; "$0" threads"#;
    let run = |program: &Program, seed, line| {
        let mut run = Run::new(program, &start(seed));
        run.feed(line);
        run
    };
    let fresh = run(&shell(script), 4, "second\n");
    assert!(
        fresh.stdout.contains("boot\nsecond\n"),
        "{} {}",
        fresh.stdout,
        fresh.stderr
    );
    let program = shell(script);
    let other = run(&program, 0, "first\n");
    assert_eq!(
        run(&program, 4, "second\n").fingerprint(),
        fresh.fingerprint()
    );
    assert_ne!(other.stdout.lines().last(), fresh.stdout.lines().last());
}

#[test]
fn directory_outlives_a_guest_until_it_is_wiped() {
    let (program, directory) = (
        shell("echo life >>/state; cat /state; read line"),
        Directory::new(),
    );
    let life = |life| Run::new(&program, &start(0).life(life).directory(&directory)).stdout;
    assert_eq!([life(0), life(1)], ["life\n", "life\nlife\n"]);
    directory.wipe().unwrap();
    assert_eq!(life(2), "life\n");
    let path = directory.path().unwrap().to_owned();
    assert!(path.join("state").exists());
    drop(directory);
    assert!(!path.exists());
}

#[test]
fn terminate_runs_the_handler_or_kills() {
    for (script, ending) in [
        ("trap 'exit 7' TERM; read line", Ending::Exit(7)),
        ("read line", Ending::Signal(15)),
    ] {
        let mut run = launch(shell(script));
        run.guest.terminate();
        run.settle();
        assert_eq!(run.guest.ended(), Some(&ending));
    }
}

#[test]
fn affinity_is_one_core_while_guests_live_and_then_restored() {
    let cores = || {
        let set = nix::sched::sched_getaffinity(nix::unistd::Pid::from_raw(0)).unwrap();
        (0..nix::sched::CpuSet::count())
            .filter(|core| set.is_set(*core).unwrap())
            .count()
    };
    let before = cores();
    let guest = Guest::start(&shell("read line"), &start(0)).unwrap();
    assert_eq!(cores(), 1);
    drop(guest);
    assert_eq!(cores(), before);
}

#[test]
fn identity_follows_the_file_and_names_the_runtime() {
    let folder = Folder::new();
    let identity = |name, text: &str| {
        Program::new(folder.executable(name, text.as_bytes()), [""; 0], "/")
            .unwrap()
            .identity()
            .clone()
    };
    let [one, same, other] = [("a", "read a"), ("b", "read a"), ("c", "read b")]
        .map(|(name, text)| identity(name, &format!("#!/bin/sh\n{text}")));
    assert_eq!(one, same);
    assert_ne!(one.binary, other.binary);
    let shell = std::fs::canonicalize("/bin/sh").unwrap();
    assert!(
        one.runtime
            .starts_with(shell.file_name().unwrap().to_str().unwrap()),
        "{one}"
    );
    assert_eq!(probe(&[]).identity().runtime, "native");
}
