//! Nothing is lost and nothing is endless: limits of inputs, signals, replaced files, and the text of users.
#![cfg(all(unix, feature = "modes"))]

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::common::code_and_text;

fn scenario(duration: &str, clients: u32, rate: &str) -> String {
    format!(
        "mode = 'raft'\nnodes = 3\nseeds = '0..1'\nduration = '{duration}'\n\
         workload = {{ clients = {clients}, rate = '{rate}', keys = 10, mix = {{ put = 1, get = 1 }} }}\n"
    )
}

fn netsplit(folder: &Path, args: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_netsplit"));
    command.current_dir(folder).args(args.split(' '));
    command
}

/// Exit code, and all that is printed.
fn outcome(folder: &Path, args: &str) -> (i32, String) {
    code_and_text(netsplit(folder, args).output().expect("it runs"))
}

#[test]
fn endless_input_is_refused_with_its_limit() {
    for command in [
        "run",
        "replay",
        "shrink",
        "merge",
        "check --model kv",
        "sweep raft --resume --json",
        "bench raft --check",
    ] {
        let (code, text) = outcome(Path::new("."), &format!("{command} /dev/zero"));
        assert!(
            code == 3 && text.contains("MiB, the limit"),
            "{command}: {text}"
        );
    }
}

#[test]
fn legal_values_that_exhaust_the_memory_together_are_refused() {
    let folder = tempfile::tempdir().expect("a folder");
    let load = "load = [{ at = '0s', for = '60s', rate = '1000000/s' }]";
    let flap = "fault = [{ at = '0s', for = '20h', flap = '1ms', partition = ['n1', 'others'] }]";
    for (text, what) in [
        (scenario("60s", 10_000, "1000000/s"), "operations"),
        (scenario("60s", 10_000, "1/s") + load, "operations"),
        (scenario("24h", 1, "1/h") + flap, "times in a run"),
    ] {
        fs::write(folder.path().join("a.toml"), text).expect("a file");
        let (code, text) = outcome(folder.path(), "run a.toml");
        assert!(
            code == 3 && text.contains(&format!("{what}, and the limit is")),
            "{text}"
        );
    }
}

#[test]
fn first_signal_abandons_a_long_run_and_reports_the_finished_one() {
    let folder = tempfile::tempdir().expect("a folder");
    let folder = folder.path();
    fs::write(folder.join("a.toml"), scenario("1s", 2, "200/s")).expect("a file");
    fs::write(folder.join("b.toml"), scenario("10h", 2, "200/s")).expect("a file");
    let code = super::outputs::interrupt_after_first_row(netsplit(folder, "run . --summary s.md"));
    assert_eq!(code, Some(2));
    let summary = fs::read_to_string(folder.join("s.md")).expect("it was written");
    assert!(summary.contains("1 of 2 runs were made"), "{summary}");
}

#[test]
fn sweep_keeps_each_former_file_of_results() {
    let folder = tempfile::tempdir().expect("a folder");
    for seeds in 1..=3 {
        let (_, text) = outcome(
            folder.path(),
            &format!("sweep raft --seeds 0..{seeds} --json r"),
        );
        assert_eq!(text.contains("the former r is kept as r."), seeds > 1);
    }
    let lines = |name| {
        fs::read_to_string(folder.path().join(name))
            .expect("a file")
            .lines()
            .count()
    };
    assert_eq!(["r.1", "r.2", "r"].map(lines), [1, 2, 3]);
}

#[test]
fn name_and_comment_stay_text_on_the_terminal_and_in_markdown() {
    let folder = tempfile::tempdir().expect("a folder");
    let text = format!("# <b>[x](y)\n{}", scenario("1s", 2, "200/s"));
    fs::write(folder.path().join("\u{1b}[2J|<i>.toml"), text).expect("a file");
    let (_, printed) = outcome(folder.path(), "run . --report-dir pages");
    let page = fs::read_to_string(folder.path().join("pages/raft.md")).expect("a page");
    assert!(
        printed.contains(r"\u{1b}[2J") && !printed.contains('\u{1b}'),
        "{printed}"
    );
    for markup in ["\u{1b}", "<b>", "<i>", "[x]", "J|"] {
        assert!(!page.contains(markup), "{page}");
    }
}
