//! Finds the programs that a guest wants to execute, and that do not exist.
//!
//! A shell searches its `PATH` by `stat` or `access`, so no `execve` fails. And it searches in the same way for `command -v`, after
//! which nothing is wrong. So a search in vain counts only if one of these follows:
//!
//! - the process exits with 127 or 126 right after it, as shells and the dynamic loader do;
//! - the search was by `execve`, and the process exits without another program;
//! - the guest writes a shell's complaint with that name to stderr. `curl localhost || exit 1` shows nothing else.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use nix::libc;

use super::Machine;
use super::elf::Elf;
use super::environment::PROGRAMS;
use super::process::{Exit, Process};
use super::waits::plain_name;
use crate::MissingProgram;

/// The calls that a process may make between its search and its exit. Bash looks for translations of its complaint.
const MOST_LATER_CALLS: u64 = 64;
/// So many searches wait for their complaint, and so many results for the caller.
const MOST_KEPT: usize = 32;
/// As many interpreter lines as Linux follows.
const DEEPEST_INTERPRETER: usize = 4;
/// What dash, BusyBox and Bash write behind the name.
const COMPLAINTS: [&str; 2] = [": not found", ": command not found"];

/// The last search of a process, as long as it has found nothing.
#[derive(Clone)]
pub(crate) struct Search {
    /// The last name of the paths that were tried.
    base_name: PathBuf,
    missing: MissingProgram,
    has_executed: bool,
    /// The stops of the guest's process at the last attempt.
    stops: u64,
}

impl Search {
    /// That of a child, whose stops count from 0. Bash searches in the parent, and complains in the child.
    pub(crate) fn inherited(self) -> Option<Search> {
        (!self.has_executed).then_some(Search { stops: 0, ..self })
    }
}

#[derive(Clone, Default)]
pub(crate) struct Missing {
    /// The searches in vain of which no complaint has been seen, the last one last.
    suspected: Vec<MissingProgram>,
    /// What the caller has not taken.
    found: Vec<MissingProgram>,
    /// How much of the stderr that the caller has not taken was searched for complaints.
    pub(super) searched_bytes: usize,
}

impl Missing {
    fn confirm(&mut self, missing: MissingProgram) {
        self.suspected.retain(|other| *other != missing);
        if !self.found.contains(&missing) && self.found.len() < MOST_KEPT {
            self.found.push(missing);
        }
    }

    pub(super) fn has_suspects(&self) -> bool {
        !self.suspected.is_empty()
    }

    /// Takes what the guest has written to stderr.
    pub(super) fn read_complaints(&mut self, bytes: &[u8]) {
        let text = String::from_utf8_lossy(bytes);
        for (end, _) in COMPLAINTS.iter().flat_map(|it| text.match_indices(it)) {
            let mut words = text[..end].rsplit([' ', '\n']);
            let (name, before) = (words.next(), words.next());
            // These commands only ask whether there is such a program.
            let is_question = matches!(before, Some("type:" | "hash:" | "command:"));
            let suspect = self.suspected.iter().rfind(|it| name == Some(&it.name));
            if let Some(missing) = suspect.filter(|_| !is_question).cloned() {
                self.confirm(missing);
            }
        }
    }

    /// Takes the end of a process.
    pub(super) fn on_exit(&mut self, process: &mut Process, exit: Exit) {
        let (Some(search), Exit::Code(code)) = (process.search.take(), exit) else {
            return;
        };
        let is_recent = process.stops <= search.stops + MOST_LATER_CALLS;
        if is_recent && (matches!(code, 126 | 127) || search.has_executed) {
            self.confirm(search.missing);
        }
    }
}

/// Whether a path is in one of the usual folders of a `PATH`. A shell can change its own, but hardly drops all of these.
fn is_in_folder_of_programs(path: &Path) -> bool {
    path.parent().is_some_and(|folder| {
        folder.ends_with("bin") || folder.ends_with("sbin") || folder == Path::new(PROGRAMS)
    })
}

impl Machine {
    pub(crate) fn take_missing_programs(&mut self) -> Vec<MissingProgram> {
        std::mem::take(&mut self.missing.found)
    }

    /// Searches the new part of stderr for complaints.
    pub(super) fn read_complaints(&mut self) {
        let bytes = &self.outputs[1].bytes;
        let start = std::mem::replace(&mut self.missing.searched_bytes, bytes.len());
        if self.missing.has_suspects() {
            (self.missing).read_complaints(bytes.get(start..).unwrap_or_default());
        }
    }

    /// Takes the result of a call such as `stat`.
    pub(super) fn on_lookup(&mut self, path: &Path, exists: bool) {
        match exists {
            true => self.on_found(path),
            false if is_in_folder_of_programs(path) => self.on_vain_search(path, None, false),
            false => {}
        }
    }

    /// Takes the result of an `open`, by which the dynamic loader searches.
    pub(super) fn on_opening(&mut self, path: &Path, exists: bool) {
        let name = path.file_name().unwrap_or_default().as_bytes();
        let is_library = name.starts_with(b"lib") && name.windows(3).any(|part| part == b".so");
        match exists {
            _ if !is_library => {}
            true => self.on_found(path),
            false => {
                let lack = (plain_name(OsStr::from_bytes(name)), &self.process().name);
                self.on_vain_search(path, Some((lack.0, plain_name(lack.1))), false);
            }
        }
    }

    /// Takes an `execve` that has failed with `ENOENT`.
    pub(super) fn on_vain_execution(&mut self, path: &Path) {
        let lack = self.missing_interpreter(path);
        let lack = lack.map(|lack| (plain_name(lack), plain_name(path)));
        self.on_vain_search(path, lack, true);
    }

    /// Takes an `execve` that has succeeded.
    pub(super) fn on_execution(&mut self, path: &Path) {
        self.on_found(path);
        self.process_mut().search = None;
    }

    /// The interpreter or the loader that a program lacks which exists itself.
    fn missing_interpreter(&self, program: &Path) -> Option<PathBuf> {
        let mut file = program.to_owned();
        for depth in 0..=DEEPEST_INTERPRETER {
            let found = self.resolve(libc::AT_FDCWD as u64, &file, true).ok();
            let real = found.as_ref().and_then(|it| Some((it, it.real().ok()?)));
            let Some((found, real)) = real else {
                return (depth > 0).then_some(file);
            };
            let head = self.head_of(&found.path, real.is_own).ok()?;
            file = match head.strip_prefix(b"#!") {
                Some(line) => {
                    let mut words = line.split(|byte| b" \t\n".contains(byte));
                    OsStr::from_bytes(words.find(|word| !word.is_empty())?).into()
                }
                None => Elf::open(&self.overlay.locate(&found.path, real.is_own))?.loader()?,
            };
        }
        None
    }

    fn on_found(&mut self, path: &Path) {
        let process = &mut self.processes[self.current.0];
        let Some(search) = &process.search else {
            return;
        };
        let is_same = path.file_name() == Some(search.base_name.as_os_str());
        if is_same {
            self.missing.suspected.retain(|it| *it != search.missing);
        }
        // After a failed `execve`, Bash looks at the file for a better message.
        if !search.has_executed && (is_same || is_in_folder_of_programs(path)) {
            process.search = None;
        }
    }

    /// `lack` is what is missing and what needs that, if it is not the program at `path` itself.
    fn on_vain_search(&mut self, path: &Path, lack: Option<(String, String)>, executes: bool) {
        let (process, base_name) = (&mut self.processes[self.current.0], path.file_name());
        let Some(base_name) = base_name else {
            return;
        };
        if let Some(search) = &mut process.search
            && search.base_name == base_name
            && lack.is_none()
        {
            (search.stops, search.has_executed) = (process.stops, search.has_executed || executes);
            // It was tried in several folders, so the user has written only its name.
            if search.missing.needed_by.is_none() && search.missing.name != plain_name(path) {
                search.missing.name = plain_name(base_name);
            }
            return;
        }
        let (name, needed_by) = match lack {
            Some((name, needed_by)) => (name, Some(needed_by)),
            None if executes => (plain_name(path), None),
            None => (plain_name(base_name), None),
        };
        let missing = MissingProgram {
            name,
            needed_by,
            command: process.command,
        };
        if !executes && missing.needed_by.is_none() {
            let suspected = &mut self.missing.suspected;
            suspected.retain(|other| *other != missing);
            suspected.drain(..(suspected.len() + 1).saturating_sub(MOST_KEPT));
            suspected.push(missing.clone());
        }
        process.search = Some(Search {
            base_name: base_name.into(),
            missing,
            has_executed: executes,
            stops: process.stops,
        });
    }
}
