//! Each way in which a program fails to start, or ends, has a message with its cause.

use netsplit_supervisor::Program;

use crate::support::{Folder, PROBE, launch, probe, shell};

fn refusal(folder: &Folder, name: &str) -> String {
    Program::new(name, [""; 0], &folder.0)
        .map(drop)
        .map_or_else(|error| error.to_string(), |()| "it starts".to_owned())
}

#[test]
fn file_that_cannot_be_executed_is_named() {
    let folder = Folder::new();
    std::fs::write(folder.0.join("plain"), "#!/bin/sh\n").unwrap();
    std::fs::create_dir(folder.0.join("folder")).unwrap();
    for (name, cause) in [
        ("./absent", "absent does not exist"),
        ("./plain", "plain is not executable. Run `chmod +x"),
        ("./folder", "folder is a directory"),
    ] {
        let message = refusal(&folder, name);
        assert!(
            message.starts_with(&format!("{}/{cause}", folder.text())),
            "{message}"
        );
    }
}

#[test]
fn wrong_interpreter_line_is_explained() {
    let folder = Folder::new();
    for (text, cause) in [
        ("#!/bin/sh\r\necho\r\n", "carriage return"),
        (
            "#!/no/such/python3\n",
            "/no/such/python3, which does not exist. Install it, or write `#!/usr/bin/env python3`",
        ),
        (
            "#!/usr/bin/env no-such-runtime\n",
            "`no-such-runtime`, which is not in PATH",
        ),
        (
            "#!/usr/bin/env -S A=1 no-such-runtime -u\n",
            "`no-such-runtime`, which is not in PATH",
        ),
        ("#!/usr/bin/env sh -u\n", "Write `#!/usr/bin/env -S sh -u`"),
        ("#!\n", "names no interpreter after `#!`"),
        ("print(1)\n", "line 1 names no interpreter"),
        ("", "line 1 names no interpreter"),
        ("\u{feff}#!/bin/sh\n", "byte order mark"),
        ("#!./node\n", "form a loop"),
    ] {
        folder.executable("node", text.as_bytes());
        let message = refusal(&folder, "node");
        assert!(
            message.starts_with(folder.text()) && message.contains(cause),
            "{text:?}: {message}"
        );
    }
}

#[test]
fn binary_for_another_system_is_named() {
    let folder = Folder::new();
    let probe = std::fs::read(PROBE).unwrap()[..4096].to_vec();
    let patched = |offset: usize, byte| [&probe[..offset], &[byte], &probe[offset + 1..]].concat();
    let loader = probe
        .windows(8)
        .position(|bytes| bytes == b"ld-linux")
        .unwrap();
    for (bytes, cause) in [
        (patched(18, 183), "is built for 64-bit Arm"),
        (patched(4, 1), "is built for 32-bit x86"),
        (patched(loader, b'X'), "it needs the loader"),
        (vec![0xcf, 0xfa, 0xed, 0xfe, 0], "is built for macOS"),
        (b"MZ\0".to_vec(), "is built for Windows"),
    ] {
        folder.executable("node", &bytes);
        let message = refusal(&folder, "node");
        assert!(message.contains(cause), "{message}");
    }
}

#[test]
fn forbidden_ptrace_is_explained() {
    // A guest may not trace, so a supervisor that is itself a guest meets what it would in a strict container.
    let run = launch(probe(&["supervise", PROBE]));
    assert!(
        run.stdout
            .starts_with("ptrace is forbidden here (Operation not permitted)"),
        "{} {}",
        run.stdout,
        run.stderr
    );
}

#[test]
fn exit_and_signal_are_told_with_the_last_output() {
    let run = launch(shell("echo last >&2; exit 3"));
    assert_eq!(
        (run.ending().as_str(), run.stderr.as_str()),
        ("exited with code 3", "last\n")
    );
    assert_eq!(
        launch(shell("kill -SEGV $$")).ending(),
        "was killed by signal 11 (SIGSEGV, a bad memory access)"
    );
}

#[test]
fn fault_reaches_the_handler_on_the_signal_stack_of_its_thread() {
    let run = launch(probe(&["overflow"]));
    assert!(
        run.stderr.contains("has overflowed its stack"),
        "{}",
        run.stderr
    );
    assert_eq!(run.ending(), "was killed by signal 6 (SIGABRT, it aborted)");
}
