//! Rules of ARCHITECTURE.md that the compiler does not enforce, and a check that scenarios cover every checker, invariant
//! and bug.
#![cfg(feature = "modes")]

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use netsplit::{Guarantee, Invariants, Mode};
use netsplit_sim::{modes, shipped};
use netsplit_testbed::world::WORLD_GUARANTEES;

use crate::mode_list::map_modes;

/// Maximum lines of a source file, without comments and unit tests.
const MAX_LINES: usize = 500;

/// Folder of the interface that protocols implement.
const INTERFACE: &str = "src/interface";

/// Folders with the project's own code, without tests of the whole.
const SOURCES: [&str; 3] = ["src", "sim", "benches"];

/// Root of the repository.
fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// Source files below some folders, by path, without comments and unit tests.
pub(crate) fn code(folders: &[&str]) -> Vec<(String, Vec<String>)> {
    let below = |folder: &&str| walkdir::WalkDir::new(root().join(folder)).sort_by_file_name();
    let files = folders.iter().flat_map(below);
    let files = files.map(|file| file.expect("sources can be read").into_path());
    let is_code = |path: &PathBuf| {
        let below = path.strip_prefix(root()).expect("it is in the repository");
        let mut folders = below.iter();
        let is_test = folders.any(|part| part == "tests" || part == "target");
        path.extension().is_some_and(|end| end == "rs") && !is_test && !path.ends_with("tests.rs")
    };
    let read = |path: PathBuf| {
        let text = fs::read_to_string(&path).expect("sources can be read");
        let all: Vec<&str> = text.lines().collect();
        // Code goes on behind a line such as `mod tests;`.
        let is_tests = |pair: &[&str]| pair[0] == "#[cfg(test)]" && !pair[1].ends_with(';');
        let end = all.windows(2).position(is_tests).unwrap_or(all.len());
        let lines = all.into_iter().take(end);
        let lines = lines.filter(|line| !line.trim_start().starts_with("//"));
        let path = path.strip_prefix(root()).expect("it is in the repository");
        (
            path.display().to_string().replace('\\', "/"),
            lines.map(str::to_owned).collect(),
        )
    };
    let all: Vec<_> = files.filter(is_code).map(read).collect();
    assert!(all.len() >= folders.len(), "{folders:?} are there");
    all
}

/// Asserts that no line in these folders contains one of these words. Some files may be excluded.
#[track_caller]
fn assert_absent(folders: &[&str], words: &[&str], but_in: &[&str]) {
    for (path, lines) in code(folders) {
        if but_in.iter().any(|allowed| path.ends_with(allowed)) {
            continue;
        }
        for line in lines {
            // A processor is no process.
            let said = words
                .iter()
                .find(|word| line.replace("Processor", "").contains(**word));
            assert_eq!(said, None, "{path}: {line}");
        }
    }
}

#[test]
fn protocols_depend_on_the_interface_and_serde_only() {
    let dependencies = |manifest: &str| -> Vec<String> {
        let text = fs::read_to_string(root().join(manifest)).expect("it is there");
        let manifest: toml::Table = text.parse().expect("it is TOML");
        let dependencies = manifest["dependencies"].as_table().expect("a table");
        dependencies.keys().cloned().collect()
    };
    assert_eq!(dependencies("src/interface/Cargo.toml"), ["serde"]);
    let modes = modes::SHIPPED.map(|mode| mode.name());
    for protocol in modes.into_iter().chain(["common"]) {
        let all = dependencies(&format!("src/{protocol}/Cargo.toml"));
        let own = ["netsplit", "netsplit-common", "serde"];
        let is_allowed =
            |name: &String| own.contains(&&**name) || (protocol, &**name) == ("ravel", "raft");
        assert!(all.iter().all(is_allowed), "{protocol} depends on {all:?}");
    }
}

#[test]
fn protocols_use_no_clock_thread_socket_or_file() {
    let words = [
        "std::time",
        "std::thread",
        "std::net",
        "std::fs",
        "std::env",
        "std::io",
    ];
    assert_absent(&["src"], &words, &[]);
}

#[test]
fn protocols_use_no_floats() {
    // `time.rs` prints spans in milliseconds.
    assert_absent(&["src"], &["f64", "f32"], &["time.rs"]);
}

#[test]
fn testbed_names_no_mode() {
    let folders = [
        "sim/testbed/src",
        "sim/model_check/src",
        "sim/escapes/src",
        "sim/format/src",
        "sim/checkers/src",
        "sim/search/src",
        "sim/report/src",
    ];
    let types = map_modes!(std::any::type_name_of_val);
    let types = types.map(|path| path.rsplit("::").next().unwrap_or(path));
    let modules = modes::SHIPPED.map(|mode| format!("{}::", mode.name()));
    let mut words = vec!["netsplit::register"];
    words.extend(types);
    words.extend(modules.iter().map(String::as_str));
    assert_absent(&folders, &words, &[]);
}

#[test]
fn checkers_see_no_process_state() {
    let words = [": Process", "Process<", "Outbox", "Cluster", "DiskView"];
    assert_absent(&["sim/checkers/src"], &words, &["kv_mode.rs"]);
}

#[test]
fn reports_see_no_process_state() {
    let words = [": Process", "Process<", "Cluster", "World"];
    assert_absent(&["sim/report/src"], &words, &[]);
}

#[test]
fn source_files_are_short() {
    for (path, lines) in code(&SOURCES) {
        assert!(lines.len() <= MAX_LINES, "{path} has {} lines", lines.len());
    }
}

/// All values of a key in the scenarios of a mode, below some folders.
fn values_in_scenarios(folders: &[&str], mode: &str, key: &str) -> BTreeSet<String> {
    let is_of_mode = |path: &str| {
        folders
            .iter()
            .any(|folder| path.starts_with(&format!("scenarios/{folder}/{mode}/")))
    };
    let mut names = BTreeSet::new();
    for source in shipped::all()
        .iter()
        .filter(|source| is_of_mode(&source.path))
    {
        let file: toml::Table = source.text.parse().expect("a shipped scenario is TOML");
        let value = match key {
            "bug" => file.get(key),
            key => file.get("expect").and_then(|expect| expect.get(key)),
        };
        match value {
            Some(toml::Value::String(name)) => names.extend([name.clone()]),
            Some(toml::Value::Array(all)) => {
                names.extend(
                    all.iter()
                        .filter_map(|name| Some(name.as_str()?.to_owned())),
                );
            }
            _ => {}
        }
    }
    names
}

/// Injected bugs that no scenario uses, and guarantees and invariants that no scenario violates.
fn untested<M: Mode>(_: &M) -> Vec<String> {
    let injected = values_in_scenarios(&["must_fail", "incidents"], M::NAME, "bug");
    let violated = values_in_scenarios(&["must_fail", "weakness"], M::NAME, "violated");
    let config = netsplit_testbed::modes::usual::<M>();
    let guarantees = M::promises(&config);
    let guarantees = guarantees.iter().map(Guarantee::name);
    let invariants = M::Invariants::NAMES.iter().copied();
    let bugs = M::BUGS.iter().map(|bug| bug.name);
    let mut untested: Vec<&str> = bugs.filter(|name| !injected.contains(*name)).collect();
    untested.extend(
        guarantees
            .chain(invariants)
            .filter(|name| !violated.contains(*name)),
    );
    untested.dedup();
    let with_mode = |name| format!("{}: {name}", M::NAME);
    untested.into_iter().map(with_mode).collect()
}

#[test]
fn every_bug_is_injected_and_every_guarantee_and_invariant_violated_by_some_scenario() {
    assert_eq!(map_modes!(untested).concat(), [""; 0]);
}

#[test]
fn every_real_bug_is_repeated_by_an_incident() {
    for mode in modes::SHIPPED {
        let injected = values_in_scenarios(&["incidents"], mode.name(), "bug");
        for real in mode.real_bugs() {
            assert!(
                injected.contains(real.injected),
                "{real}: no scenario below scenarios/incidents/{}/ has the bug {}",
                mode.name(),
                real.injected
            );
        }
    }
}

#[test]
fn every_guarantee_of_the_simulation_is_violated_by_some_scenario() {
    let modes = modes::SHIPPED.map(|mode| mode.name());
    let violated: BTreeSet<String> = modes
        .iter()
        .flat_map(|mode| values_in_scenarios(&["must_fail", "weakness"], mode, "violated"))
        .collect();
    for name in WORLD_GUARANTEES {
        assert!(violated.contains(name), "no scenario violates {name}");
    }
}

/// Text between backticks.
fn quoted(text: &str) -> impl Iterator<Item = &str> {
    text.split('`').skip(1).step_by(2)
}

/// Whether a word can be the name of a function or type. Options with values are not.
fn is_name(word: &str) -> bool {
    let allowed = |letter: char| letter.is_alphanumeric() || letter == '_';
    word.chars().all(allowed)
}

#[test]
fn names_in_conformance_tables_exist() {
    let read = |path: PathBuf| fs::read_to_string(path).unwrap_or_default();
    let tests: String = walkdir::WalkDir::new(root().join("src"))
        .into_iter()
        .map(|file| read(file.expect("sources can be read").into_path()))
        .collect();
    for mode in modes::SHIPPED {
        let folder = root().join("src").join(mode.name());
        let table = read(folder.join("conformance.md"));
        assert!(!table.is_empty(), "{} has no conformance.md", mode.name());
        let rows = table.lines().filter(|line| line.starts_with("| "));
        for row in rows.filter(|row| !row.starts_with("| it says |")) {
            let cells: Vec<&str> = row.trim_matches('|').split(" | ").collect();
            let [_, here, shown] = cells[..] else {
                panic!("{row}: three cells");
            };
            let mut code = String::new();
            for name in quoted(here) {
                if name.ends_with(".rs") {
                    let others = ["src", "src/common", INTERFACE].map(|other| root().join(other));
                    let folders = others.iter().chain([&folder]);
                    code = folders.map(|folder| read(folder.join(name))).collect();
                    assert!(!code.is_empty(), "{row}: {name} is not there");
                } else if !code.is_empty() && name.split("::").all(is_name) {
                    let last = name.rsplit("::").next().unwrap_or(name);
                    assert!(code.contains(last), "{row}: {name} is not there");
                }
            }
            for name in quoted(shown) {
                let scenario = root().join("scenarios").join(format!("{name}.toml"));
                let is_there = scenario.exists() || tests.contains(&format!("fn {name}("));
                assert!(is_there, "{row}: {name} is not there");
            }
        }
    }
}

#[test]
fn conformance_rows_name_what_their_scenarios_violate() {
    let read = |path: String| fs::read_to_string(root().join(&path)).expect(&path);
    for mode in modes::SHIPPED {
        for row in read(format!("src/{}/conformance.md", mode.name())).lines() {
            for name in quoted(row).filter(|name| name.starts_with("must_fail/")) {
                let scenario = read(format!("scenarios/{name}.toml"));
                let (_, violated) = scenario.split_once("\nviolated = ").expect(name);
                let is_violated = |word| violated.contains(&format!("\"{word}\""));
                assert!(
                    quoted(row).any(is_violated),
                    "{row}: name in backticks what {name} violates: {violated}"
                );
            }
        }
    }
}
