//! The manual in `docs/` agrees with the code: its examples are built or run, and its links resolve.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use walkdir::WalkDir;

/// Folders of the crates from which the manual quotes Rust code. `.ci/run --all` builds them all.
const EXAMPLES: [&str; 5] = [
    "sim/test",
    "sim/examples",
    "sim/async/examples",
    "sim/madsim/examples",
    "sim/guests",
];

fn in_repository(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(path)
}

fn read(path: &Path) -> String {
    let text = fs::read_to_string(path).unwrap_or_else(|error| panic!("{path:?}: {error}"));
    text.replace("\r\n", "\n")
}

/// Path and text of each file with this extension, at or below these paths.
fn files(paths: &[&str], extension: &str) -> Vec<(PathBuf, String)> {
    let walk = |path: &&str| {
        let entries = WalkDir::new(in_repository(path)).into_iter();
        entries.filter_entry(|entry| entry.file_name() != "target")
    };
    let found = paths.iter().flat_map(walk);
    found
        .map(|entry| entry.expect("the folder can be read").into_path())
        .filter(|path| path.extension().is_some_and(|it| it == extension))
        .map(|path| (path.clone(), read(&path)))
        .collect()
}

fn pages() -> Vec<(PathBuf, String)> {
    files(&["docs", "README.md", "ARCHITECTURE.md"], "md")
}

/// The fenced blocks of a page that are in this language.
fn blocks<'a>(page: &'a str, language: &str) -> Vec<&'a str> {
    let fenced = page.split("```").skip(1).step_by(2);
    fenced
        .filter_map(|block| block.strip_prefix(language)?.strip_prefix('\n'))
        .collect()
}

fn netsplit(args: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_netsplit"));
    command.args(args).output().expect("the program runs")
}

#[test]
fn rust_blocks_are_quoted_from_examples() {
    let words = |code: &str| code.split_whitespace().collect::<Vec<_>>().join(" ");
    let examples = files(&EXAMPLES, "rs");
    let examples: Vec<String> = examples.iter().map(|(_, code)| words(code)).collect();
    let mut quoted = 0;
    for (path, page) in pages() {
        for block in blocks(&page, "rust") {
            let quote = words(block);
            let is_found = examples.iter().any(|code| code.contains(&quote));
            assert!(is_found, "{path:?}: no file in {EXAMPLES:?} has\n{block}");
            quoted += 1;
        }
    }
    assert!(quoted > 0);
}

/// The page on a first protocol has a mode of its own, so its scenario is that of the example.
const FIRST_PROTOCOL: &str = "docs/tutorial/first-protocol.md";

#[test]
fn first_protocol_is_short_and_shown_in_full() {
    let page = read(&in_repository(FIRST_PROTOCOL));
    let example = |path: &str| read(&in_repository(&format!("sim/examples/abd/{path}")));
    let code = example("src/main.rs");
    assert!(code.lines().count() <= 150, "{}", code.lines().count());
    let shown = blocks(&page, "rust").join("\n");
    let (_, code) = code.split_once("\n\n").expect("a comment is its head");
    assert_eq!(shown, code);
    let scenario = example("scenarios/faults.toml");
    assert!(blocks(&page, "toml").contains(&&*scenario));
}

/// A block with a `mode` is a whole scenario. In the tutorial, the reader adds any other block to the scenario before it.
#[test]
fn scenarios_end_as_they_expect() {
    let folder = tempfile::tempdir().expect("a folder for scenarios");
    let mut written = 0;
    for (path, page) in pages() {
        if path == in_repository(FIRST_PROTOCOL) {
            continue;
        }
        let is_tutorial = path.starts_with(in_repository("docs/tutorial"));
        let name = path.file_stem().expect("a page has a name").display();
        let mut scenario = String::new();
        for block in blocks(&page, "toml") {
            if block.lines().any(|line| line.starts_with("mode = ")) {
                scenario.clear();
            } else if !is_tutorial {
                continue;
            }
            scenario += block;
            // The example that has this mode runs the file.
            if scenario.contains("mode = \"heartbeat\"") {
                let file = in_repository("sim/async/examples/heartbeat/scenarios/crash.toml");
                assert_eq!(scenario.trim(), read(&file).trim(), "{path:?}");
                continue;
            }
            // These need a runtime that `cargo test` may lack. `.ci/run` tries the nodes of the tutorial, and the server.
            if scenario.contains("mode = \"program\"") || scenario.contains("mode = \"system\"") {
                continue;
            }
            written += 1;
            let file = folder.path().join(format!("{name}-{written}.toml"));
            fs::write(file, &scenario).expect("the scenario is written");
        }
    }
    let output = netsplit(&["run", &folder.path().to_string_lossy()]);
    let printed = [output.stdout, output.stderr].concat();
    let printed = String::from_utf8_lossy(&printed);
    assert!(output.status.success(), "{printed}");
}

/// The fragment by which a link names a heading.
fn anchor(heading: &str) -> String {
    let title = heading.trim_start_matches('#').trim().to_lowercase();
    let is_kept = |c: &char| c.is_alphanumeric() || " -_".contains(*c);
    let kept: String = title.chars().filter(is_kept).collect();
    kept.replace(' ', "-")
}

#[test]
fn relative_links_resolve() {
    let mut broken = Vec::new();
    for (path, page) in pages() {
        let prose: String = page.split("```").step_by(2).collect();
        let links = prose.split("](").skip(1);
        let links = links.filter_map(|rest| Some(rest.split_once(')')?.0));
        for link in links.filter(|link| !link.contains("://")) {
            let (file, fragment) = link.split_once('#').unwrap_or((link, ""));
            let target = match file {
                "" => path.clone(),
                _ => path.with_file_name(file),
            };
            let is_named = |line: &str| line.starts_with('#') && anchor(line) == fragment;
            if !target.exists() || !(fragment.is_empty() || read(&target).lines().any(is_named)) {
                broken.push(format!("{}: {link}", path.display()));
            }
        }
    }
    assert!(broken.is_empty(), "{broken:#?}");
}
