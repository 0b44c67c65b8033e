//! No output loses a file, and none commands the CI that shows it.
#![cfg(feature = "modes")]

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::outputs::{FAILS, netsplit, run_line};

fn folder_with_scenario() -> tempfile::TempDir {
    let folder = tempfile::tempdir().expect("a folder");
    fs::write(folder.path().join("a.toml"), FAILS.replace("0..4", "0..1")).expect("a file");
    folder
}

/// The files that are kept beside others.
fn copies(folder: &Path) -> usize {
    let is_copy = |it: &walkdir::DirEntry| it.path().extension().is_some_and(|it| it == "1");
    let files = walkdir::WalkDir::new(folder).into_iter().flatten();
    files.filter(is_copy).count()
}

#[test]
fn edited_output_is_kept_and_an_equal_one_is_not() {
    let folder = folder_with_scenario();
    let folder = folder.path();
    let command = "run a.toml --summary s.md --artifacts art --report-dir pages --html a.html";
    for _ in 0..2 {
        let (code, _, error) = run_line(folder, command);
        assert_eq!((code, &*error, copies(folder)), (Some(1), "", 0));
    }
    let files = [
        "s.md",
        "a.html",
        "pages/caspaxos.md",
        "art/a-seed-0/scenario.toml",
        "art/a-seed-0/trace.txt",
        "art/a-seed-0/run.html",
    ];
    let read = |name: &str| fs::read_to_string(folder.join(name)).expect(name);
    for name in files {
        fs::write(folder.join(name), read(name) + "# mine").expect("a file");
    }
    let (_, _, error) = run_line(folder, command);
    for name in files {
        assert!(
            read(&format!("{name}.1")) == read(name) + "# mine",
            "{name}"
        );
    }
    assert_eq!(
        error.matches(" is kept as ").count(),
        files.len(),
        "{error}"
    );
}

#[test]
fn report_that_is_never_finished_names_the_kept_file() {
    let folder = folder_with_scenario();
    fs::write(folder.path().join("s.md"), "mine").expect("a file");
    let (_, _, error) = run_line(
        folder.path(),
        "run a.toml --summary s.md --artifacts a.toml",
    );
    assert!(error.contains("s.md is kept as s.md.1"), "{error}");
}

#[test]
fn edited_artifact_is_kept() {
    let folder = folder_with_scenario();
    let kept = folder.path().join("art/a-seed-0");
    fs::create_dir_all(&kept).expect("a folder");
    fs::write(kept.join("scenario.toml"), "mine").expect("a file");
    run_line(folder.path(), "run ./a.toml --artifacts art");
    assert_eq!(
        fs::read(kept.join("scenario.toml.1")).expect("a copy"),
        b"mine"
    );
}

#[cfg(target_os = "linux")]
#[test]
fn step_summary_and_redirected_output_are_added_to() {
    let folder = folder_with_scenario();
    for (target, name) in [("step", "step"), ("/dev/stdout", "log")] {
        let path = folder.path().join(name);
        fs::write(&path, "earlier\n").expect("a file");
        let log = (fs::File::options().append(true).create(true)).open(folder.path().join("log"));
        Command::new(env!("CARGO_BIN_EXE_netsplit"))
            .current_dir(folder.path())
            .args(["run", "a.toml", "--summary", target])
            .env("GITHUB_STEP_SUMMARY", "step")
            .stdout(log.expect("a file"))
            .status()
            .expect("the binary runs");
        let text = fs::read_to_string(path).expect("the file");
        assert!(text.starts_with("earlier\n"), "{text}");
        assert_eq!(text.matches("## netsplit").count(), 1, "{text}");
    }
    assert_eq!(copies(folder.path()), 0);
}

#[cfg(unix)]
#[test]
fn text_of_a_user_is_no_command_to_a_ci() {
    const NAME: &str = "::error::a ##[error]b\n  ::group::c.toml";
    let folder = folder_with_scenario();
    let folder = folder.path();
    fs::rename(folder.join("a.toml"), folder.join(NAME)).expect("a name");
    let invalid = "mode = \"x\\n::error::a\" # ##[error]b";
    fs::write(folder.join("invalid.toml"), invalid).expect("a file");
    for args in [
        &["run", NAME, "--junit", "-"][..],
        &[
            "run",
            NAME,
            "--summary",
            "/dev/stdout",
            "--csv",
            "/dev/stderr",
        ],
        &["run", NAME, "--json"],
        &["run", "invalid.toml"],
        &["run", "--jobs", NAME],
        &["check", NAME],
    ] {
        let output = netsplit(folder, args);
        if args.contains(&"--json") {
            let line: serde_json::Value = serde_json::from_slice(&output.stdout).expect("JSON");
            let name = line["scenario"].as_str().expect("a name");
            assert!(name.starts_with("::error::a ##[error]b"), "{name}");
        }
        let text = String::from_utf8([output.stdout, output.stderr].concat()).expect("UTF-8");
        let is_command = |line: &str| line.trim_start().starts_with("::") || line.contains("##[");
        assert!(text.contains("error]b"), "{text}");
        assert!(!text.lines().any(is_command), "{text}");
    }
}
