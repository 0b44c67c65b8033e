//! The files that a command names, also through a shell. They are part of its identity, which is known before any run.

use std::collections::BTreeMap;
use std::hash::BuildHasher;
use std::io::Read;
use std::path::{Path, PathBuf};

use netsplit::SortedSet;
use netsplit_supervisor::Program;
use netsplit_testbed::run::executed::hash_of;
use rustc_hash::FxBuildHasher;

/// Programs whose arguments are a command.
const WRAPPERS: [&str; 11] = [
    "sh", "bash", "dash", "zsh", "env", "nice", "nohup", "setsid", "stdbuf", "taskset", "timeout",
];
/// So much of a script is searched.
const SCRIPT_BYTES: u64 = 1 << 16;

struct Search<'a> {
    folder: &'a Path,
    /// The texts of the node's own files, by name.
    own_files: &'a BTreeMap<String, String>,
    seen: SortedSet<PathBuf>,
    hashes: SortedSet<u64>,
}

fn is_wrapper(path: &str) -> bool {
    WRAPPERS.contains(&path.rsplit('/').next().unwrap_or(path))
}

/// The text of a file if it is a script of a shell.
fn script(path: &Path) -> Option<String> {
    let (file, mut bytes) = (std::fs::File::open(path).ok()?, Vec::new());
    file.take(SCRIPT_BYTES).read_to_end(&mut bytes).ok()?;
    let text = String::from_utf8_lossy(&bytes);
    let line = text.strip_prefix("#!").and_then(|it| it.lines().next());
    let has_shell = line.is_some_and(|it| it.split(' ').any(|it| it.ends_with("sh")));
    (has_shell || path.extension().is_some_and(|it| it == "sh")).then(|| text.into_owned())
}

impl Search<'_> {
    /// Takes each word of a shell's text that names a file. `beside` is the folder of that text.
    fn read(&mut self, text: &str, beside: &Path) {
        let lines = text.lines().filter(|it| !it.trim_start().starts_with('#'));
        let ends_word = |it: char| it.is_whitespace() || "\"'`;&|<>(){}=:".contains(it);
        for word in SortedSet::from_iter(lines.flat_map(|it| it.split(ends_word))) {
            let name = word.rsplit('/').next().unwrap_or(word);
            if let Some(text) = self.own_files.get(name) {
                if self.seen.insert(name.into()) {
                    self.read(text, self.folder);
                }
                continue;
            }
            // What stands before the name may be a variable, as in `$(dirname $0)/server`.
            let places = [self.folder.join(word), beside.join(name)];
            let file = places.into_iter().find(|it| it.is_file());
            let in_path = || Program::search_path(word, self.folder);
            let is_volatile = |it: &PathBuf| it.starts_with("/proc") || it.starts_with("/dev");
            if let Some(file) = file.or_else(in_path).filter(|it| !is_volatile(it)) {
                self.hashes.extend(hash_of(&file));
                self.follow(&file);
            }
        }
    }

    /// Reads a script, unless it is a shim of a version manager.
    fn follow(&mut self, file: &Path) {
        if let Some(beside) = file.parent().filter(|it| !it.ends_with("shims"))
            && self.seen.insert(file.to_owned())
            && let Some(text) = script(file)
        {
            self.read(&text, beside);
        }
    }
}

/// The hash of a program's `binary`, with all that it starts if it is a shell or a script of one.
pub(crate) fn with_started(
    binary: String,
    (program, arguments): (&Program, &[String]),
    (folder, own_files): (&Path, &BTreeMap<String, String>),
) -> String {
    let mut search = Search {
        folder,
        own_files,
        seen: SortedSet::new(),
        hashes: SortedSet::new(),
    };
    search.follow(program.path());
    if is_wrapper(&program.path().to_string_lossy()) {
        search.read(&arguments.join("\n"), folder);
    }
    match search.hashes.is_empty() {
        true => binary,
        false => format!("{:016x}", FxBuildHasher.hash_one((binary, search.hashes))),
    }
}
