//! Sweeps that are stopped, resumed and shared by several machines, and their merged results.
#![cfg(feature = "modes")]

use std::fs;
use std::path::Path;

use crate::command_line::netsplit;

/// Exit code, standard output, and standard error.
fn run(args: &[&str]) -> (i32, String, String) {
    let output = netsplit(args);
    let text = |bytes| String::from_utf8(bytes).expect("UTF-8");
    let code = output.status.code().expect("it ends by itself");
    (code, text(output.stdout), text(output.stderr))
}

/// Result lines of these seeds. A short sweep passes only with seed 15, which has no faults and so tests the bounds in time.
fn sweep(folder: &Path, name: &str, more: &[&str]) -> (String, String) {
    let path = folder.join(name).display().to_string();
    let (_, _, error) = run(&[&["sweep", "caspaxos", "--json", &path], more].concat());
    assert_eq!(error, "");
    let lines = fs::read_to_string(&path).expect("the results are there");
    (path, lines)
}

/// Build that the last of these result lines names.
fn last_build(lines: &str) -> &str {
    &lines.rsplit_once(r#""build":""#).expect("a build").1[..8]
}

#[test]
fn resume_rejects_another_build_despite_equal_digests() {
    let folder = tempfile::tempdir().expect("a folder");
    sweep(folder.path(), "a", &["--seeds=15..16"]);
    let (path, lines) = sweep(folder.path(), "a", &["--seeds=15..17", "--resume"]);
    let other = lines.replace(last_build(&lines), "01234567");
    fs::write(&path, &other).expect("a file");
    let (code, _, error) = run(&["sweep", "caspaxos", "--resume", "--json", &path]);
    assert_eq!(code, 3);
    assert!(
        error.contains("line 2: this is a result of build 01234567"),
        "{error}"
    );
    assert_eq!(fs::read_to_string(&path).expect("the file"), other);
    assert_eq!(run(&["merge", &path]).0, 0);
}

#[test]
fn resumed_sweep_writes_the_results_that_are_missing() {
    let folder = tempfile::tempdir().expect("a folder");
    let (_, whole) = sweep(folder.path(), "whole.jsonl", &["--seeds", "0..9"]);
    // Killed while it wrote the fifth line. Seed 2 is missing.
    let lines: Vec<&str> = whole.split_inclusive('\n').collect();
    let cut = [lines[0], lines[1], lines[3], &lines[4][..30]].concat();
    fs::write(folder.path().join("part.jsonl"), cut).expect("a file");
    let (path, resumed) = sweep(
        folder.path(),
        "part.jsonl",
        &["--seeds", "0..9", "--resume"],
    );
    let plain = resumed.replace(&format!(r#","build":"{}""#, last_build(&resumed)), "");
    let mut sorted: Vec<&str> = plain.split_inclusive('\n').collect();
    assert_eq!(sorted[..3], [lines[0], lines[1], lines[3]]);
    sorted.sort_by_key(|line| lines.iter().position(|other| other == line));
    assert_eq!(sorted, lines);
    // Nothing is left to do, and nothing changes.
    let (_, again) = sweep(
        folder.path(),
        "part.jsonl",
        &["--seeds", "0..9", "--resume"],
    );
    assert_eq!(again, resumed);

    let (code, _, error) = run(&["sweep", "raft", "--json", &path, "--resume"]);
    assert_eq!(code, 3);
    assert!(
        error.contains("part.jsonl, line 1: this is a result of another sweep"),
        "{error}"
    );
    assert_eq!(fs::read_to_string(&path).expect("the file"), resumed);
}

#[test]
fn merged_results_do_not_depend_on_parts_or_their_order() {
    let folder = tempfile::tempdir().expect("a folder");
    let part = |name, shard| sweep(folder.path(), name, &["--seeds", "0..12", "--shard", shard]).0;
    let whole = part("whole", "1/1");
    let thirds = [part("a", "1/3"), part("b", "2/3"), part("c", "3/3")];
    let merge = |files: &[&String]| {
        let files = files.iter().map(|path| path.as_str());
        run(&["merge"].into_iter().chain(files).collect::<Vec<_>>())
    };
    let [a, b, c] = &thirds;
    let merged = merge(&[&whole]);
    assert!(
        merged.1.starts_with("caspaxos, 12 scenarios: "),
        "{}",
        merged.1
    );
    assert_eq!(merge(&[a, b, c]), merged);
    assert_eq!(merge(&[c, a, c, b, &whole, a]), merged);

    let (code, text, _) = run(&["merge", a, c, "--seeds", "0..12"]);
    assert!(
        text.contains("INCOMPLETE: 4 seeds of 0..12 have no result, the first is 1\n"),
        "{text}"
    );
    assert_eq!(code, 2);
    // More seeds than a scenario may have.
    let (_, text, _) = run(&["merge", a, "--seeds", "0..10000000"]);
    assert!(text.contains("INCOMPLETE: 9999996 seeds"), "{text}");
}

#[test]
fn merge_names_seeds_with_different_digests() {
    let folder = tempfile::tempdir().expect("a folder");
    let line = |seed, digest| {
        format!(
            "{{\"mode\":\"raft\",\"seed\":{seed},\"verdict\":\"holds\",\"digest\":\"{digest}\",\"events\":5}}\n"
        )
    };
    let path = folder.path().join("results.jsonl").display().to_string();
    fs::write(&path, line(7, "0a") + &line(3, "0b") + &line(7, "0c")).expect("a file");
    let (code, text, _) = run(&["merge", &path]);
    assert_eq!(code, 1);
    assert!(text.contains("NOT DETERMINISTIC, unless the files are of several versions: other digests for seed 7\n"), "{text}");
}

const HOLDS: &str = r#""verdict":"holds""#;
const UNKNOWN: &str = r#""verdict":"unknown","unknown":["too long"]"#;
const VIOLATED: &str = r#""verdict":"violated","violated":[["linearizable","at 1s: stale"]]"#;

/// Writes a result of seed 0 for each verdict and then `rest`, and returns the path.
fn results_of_one_seed(path: &Path, verdicts: &[&str], rest: &str) -> String {
    let line = |verdict| {
        format!(r#"{{"mode":"caspaxos","seed":0,{verdict},"digest":"0a","events":5}}"#) + "\n"
    };
    let lines: String = verdicts.iter().map(line).collect();
    fs::write(path, lines + rest).expect("a file");
    path.display().to_string()
}

#[test]
fn merge_names_files_that_are_cut_off_or_empty() {
    let folder = tempfile::tempdir().expect("a folder");
    let cut = results_of_one_seed(&folder.path().join("cut"), &[HOLDS], "{\"mode\":\"cas");
    let empty = results_of_one_seed(&folder.path().join("empty"), &[], "");
    let whole = results_of_one_seed(&folder.path().join("whole"), &[HOLDS], "");
    for (seeds, if_cut) in [(&[][..], 2), (&["--seeds", "0..1"], 0)] {
        for (file, expected, warning) in [
            (&cut, if_cut, "cut, line 2 is cut off"),
            (&empty, 2, "empty has no results"),
        ] {
            let (code, text, _) = run(&[&["merge", &whole, file], seeds].concat());
            assert_eq!(code, expected, "{text}");
            assert!(text.contains(warning), "{text}");
        }
    }
}

#[test]
fn merge_without_results_leaves_no_passing_summary() {
    let folder = tempfile::tempdir().expect("a folder");
    let empty = results_of_one_seed(&folder.path().join("empty"), &[], "");
    let invalid = results_of_one_seed(&folder.path().join("invalid"), &[], "notes");
    let summary = results_of_one_seed(&folder.path().join("summary"), &[], "all pass");
    for (input, code, expected) in [
        (&invalid, 3, "Nothing was merged"),
        (&empty, 2, "empty has no results"),
    ] {
        assert_eq!(run(&["merge", input, "--summary", &summary]).0, code);
        let text = fs::read_to_string(&summary).expect("a file");
        assert!(text.contains(expected), "{text}");
    }
    assert_eq!(fs::read(summary + ".1").expect("a copy"), b"all pass");
}

#[test]
fn merge_names_a_shard_that_is_missing_or_cut_short() {
    let folder = tempfile::tempdir().expect("a folder");
    let shards = ["1/3", "2/3", "3/3"];
    let parts = shards.map(|it| sweep(folder.path(), &it[..1], &["--seeds=0..6", "--shard", it]));
    let assert_names = |files: &[&str], gap: String| {
        let (code, summary, text) = run(&[&["merge", "--summary", "-"], files].concat());
        assert!(code == 2 && text.contains(&gap), "{code}: {text}");
        assert!(summary.contains(&gap), "{summary}");
    };
    for (lost, shard) in shards.iter().enumerate() {
        let [(path, lines), (one, _), (other, _)] = [0, 1, 2].map(|it| &parts[(lost + it) % 3]);
        assert_names(&[one, other], format!("shard {shard} is missing"));
        fs::write(path, lines.lines().next().expect("a line")).expect("a file");
        let gap = format!("shard {shard} is cut short: seed {}", lost + 3);
        assert_names(&[one, other, path], gap);
        fs::write(path, lines).expect("a file");
    }
    for (path, lines) in &parts {
        let without_plan = lines.replace(r#","plan":{"start":0,"end":6,"shards":3}"#, "");
        assert_ne!(without_plan, *lines);
        fs::write(path, without_plan).expect("a file");
    }
    assert_names(&[&parts[0].0, &parts[1].0], "shard 3/3 is missing".into());
    let (_, text, _) = run(&["merge", &parts[0].0, &parts[1].0, &parts[2].0]);
    assert!(
        text.contains("6 pass") && !text.contains("INCOMPLETE"),
        "{text}"
    );
}

#[test]
fn empty_file_of_a_shard_without_seeds_is_no_loss() {
    let folder = tempfile::tempdir().expect("a folder");
    let (one, _) = sweep(folder.path(), "a", &["--seeds=15..16", "--shard=2/2"]);
    let empty = results_of_one_seed(&folder.path().join("empty"), &[], "");
    assert_eq!(run(&["merge", &one, &empty]).0, 0);
    assert_eq!(run(&["merge", &one, &empty, &empty]).0, 2);
}

#[test]
fn shard_that_its_time_has_ended_is_complete() {
    let folder = tempfile::tempdir().expect("a folder");
    let part = |name, shard| sweep(folder.path(), name, &["--minutes=0", "--shard", shard]).0;
    let (one, other) = (part("a", "1/2"), part("b", "2/2"));
    let (_, text, _) = run(&["merge", &one, &other]);
    assert!(
        text.contains("2 pass") && !text.contains("INCOMPLETE"),
        "{text}"
    );
    let (code, text, _) = run(&["merge", &one]);
    assert!(code == 2 && text.contains("shard 2/2 is missing"), "{text}");
}

#[test]
fn merge_keeps_the_worst_result_of_a_seed_in_any_order() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("results");
    let merge = |verdicts: &[&str]| run(&["merge", &results_of_one_seed(&path, verdicts, "")]);
    let worst = merge(&[VIOLATED]);
    assert_eq!(worst.0, 1);
    assert_eq!(merge(&[HOLDS, UNKNOWN, VIOLATED]), worst);
    assert_eq!(merge(&[VIOLATED, UNKNOWN, HOLDS]), worst);
}

#[test]
fn resumed_sweep_counts_a_seed_once_and_qualifies_old_results() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = results_of_one_seed(&folder.path().join("a"), &[HOLDS, VIOLATED, VIOLATED], "");
    let (_, present) = sweep(folder.path(), "b", &["--seeds=0..1"]);
    fs::write(&path, present + &fs::read_to_string(&path).unwrap()).unwrap();
    let (_, text, _) = run(&[
        "sweep",
        "caspaxos",
        "--seeds=0..1",
        "--event-pairs",
        "--resume",
        "--json",
        &path,
    ]);
    for expected in [
        "1 scenario: 0 pass, 1 fail",
        "results from the resumed file: 1",
        "only new seeds count",
        "unless the resumed file is of another version",
    ] {
        assert!(text.contains(expected), "{text}");
    }
}

#[test]
fn results_of_another_version_are_merged_but_not_resumed() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = results_of_one_seed(&folder.path().join("a"), &[HOLDS], "");
    let before = fs::read(&path).unwrap();
    let (code, _, error) = run(&["sweep", "caspaxos", "--resume", "--json", &path]);
    assert_eq!(code, 3);
    assert!(error.contains("line 1: seed 0 has the digest"), "{error}");
    assert_eq!(fs::read(&path).unwrap(), before);
    assert_eq!(run(&["merge", &path]).0, 0);
}

#[test]
fn range_is_rejected_as_a_count_of_seeds() {
    let (_, _, error) = run(&["detect-bugs", "raft", "--seeds", "0..5"]);
    assert!(error.contains("--first-seed sets the start"), "{error}");
}

#[test]
fn minutes_with_a_unit_are_rejected_with_an_example() {
    let (_, _, error) = run(&["sweep", "raft", "--minutes", "5m"]);
    assert!(error.contains("without a unit, such as 5"), "{error}");
}

#[test]
fn smallest_failure_of_each_group_is_shrunk_once() {
    let folder = tempfile::tempdir().expect("a folder");
    let (path, lines) = sweep(
        folder.path(),
        "bug.jsonl",
        &["--seeds", "0..12", "--bug", "reads_locally"],
    );
    let failing = lines
        .lines()
        .filter(|line| line.contains("violated"))
        .count();
    assert!(failing > 1, "{lines}");
    let smaller = folder.path().join("smaller").display().to_string();
    let merge = || run(&["merge", &path, "--shrink", &smaller, "--seconds", "1"]);
    let files = || {
        let files = fs::read_dir(&smaller).expect("the folder");
        let mut files: Vec<_> = files.map(|file| file.expect("a file").path()).collect();
        files.sort();
        files
    };
    let (code, text, _) = merge();
    assert_eq!(code, 1);
    assert!(
        text.contains("caspaxos with bug reads_locally, 12 scenarios"),
        "{text}"
    );
    let first = files();
    assert_eq!(first.len(), text.matches("  shrunk: ").count());
    assert!(!first.is_empty() && first.len() <= failing, "{text}");
    let (code, _, error) = run(&["run", &first[0].display().to_string()]);
    assert_eq!(
        (code, error.as_str()),
        (0, ""),
        "it has the expected violation"
    );
    let (_, text, _) = merge();
    assert_eq!(text.matches("  shrunk before: ").count(), first.len());
    assert_eq!(files(), first);
}

#[test]
fn merge_says_if_this_build_does_not_repeat_a_failure() {
    const WARNING: &str = "this build does not repeat that run";
    let folder = tempfile::tempdir().expect("a folder");
    let (path, _) = sweep(
        folder.path(),
        "a",
        &["--seeds", "0..8", "--bug", "counts_too_few"],
    );
    let (code, said, _) = run(&["merge", &path]);
    assert!(code == 1 && !said.contains(WARNING), "{said}");
    // A stored verdict of release 0.1.0: without the bug, and with two goals.
    let former = r#"{"mode":"caspaxos","seed":0,"verdict":"violated","violated":[["durable","at 1s: lost"]],"goals":[0,0],"digest":"fa961c0c6a00c85b","events":41}"#;
    fs::write(&path, format!("{former}\n")).expect("a file");
    let (code, said, _) = run(&["merge", &path]);
    assert!(code == 1 && said.contains(WARNING), "{said}");
    assert_eq!(said.matches("never covered").count(), 2, "{said}");
}

#[test]
fn fixed_option_is_recorded_replayed_and_merged_apart() {
    let folder = tempfile::tempdir().expect("a folder");
    let seeds = ["--seeds", "15..17"];
    let fixed = [&seeds[..], &["--option", "retry=43ms"]].concat();
    let (plain, _) = sweep(folder.path(), "plain.jsonl", &seeds);
    let (path, lines) = sweep(folder.path(), "fixed.jsonl", &fixed);
    let resumed = [&fixed[..], &["--resume"]].concat();
    assert_eq!(sweep(folder.path(), "fixed.jsonl", &resumed).1, lines);

    let (code, merged, _) = run(&["merge", &plain, &path]);
    assert_eq!(code, 0, "{merged}");
    let title = "caspaxos with retry = \"43ms\", 2 scenarios";
    assert!(merged.contains(title), "{merged}");

    let failed = lines.replace("\"holds\"", r#""violated","violated":[["a","b"]]"#);
    fs::write(&plain, failed).expect("a file");
    let (_, merged, _) = run(&["merge", &plain]);
    let flag = "--option 'retry = \"43ms\"' --print-scenario";
    assert!(merged.contains(flag), "{merged}");

    for (flag, cause) in [
        ("--resume", "another sweep"),
        ("--option=rety=1s", "`retry`"),
    ] {
        let (code, _, error) = run(&["sweep", "caspaxos", "--json", &path, flag]);
        assert_eq!(code, 3);
        assert!(error.contains(cause), "{error}");
        assert_eq!(fs::read_to_string(&path).expect("the file"), lines);
    }
}
