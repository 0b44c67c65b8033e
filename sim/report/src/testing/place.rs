//! The running test as cargo knows it: its name, its variables, and the folder of its failures.
#![expect(
    clippy::disallowed_methods,
    reason = "they choose which runs are made, and nothing in a run"
)]

use std::ops::Range;
use std::panic::Location;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use std::{env, fs, thread};

use netsplit::sorted::SharedSort;

/// The variable that names one seed, or a range such as `0..1000`.
const SEED_VARIABLE: &str = "NETSPLIT_SEED";
const FOLDER: &str = "netsplit-regressions";

/// The seeds that the user has asked for.
#[track_caller]
pub(super) fn asked_seeds() -> Option<Range<u64>> {
    let text = env::var(SEED_VARIABLE).ok().filter(|it| !it.is_empty())?;
    let number = |text: &str| text.trim().parse::<u64>().ok();
    let seeds = match text.split_once("..") {
        Some((first, end)) => number(first).zip(number(end)),
        None => number(&text).and_then(|it| Some((it, it.checked_add(1)?))),
    };
    match seeds {
        Some((first, end)) if first < end => Some(first..end),
        _ => panic!(
            "{SEED_VARIABLE} is `{text}`: write a seed such as 7, or a range such as 0..1000"
        ),
    }
}

pub(super) struct Place {
    /// `None` under a harness that does not name its threads.
    pub(super) test: Option<String>,
    pub(super) folder: PathBuf,
}

impl Place {
    #[track_caller]
    pub(super) fn of_caller() -> Place {
        let (caller, thread) = (Location::caller(), thread::current());
        let test = thread.name().filter(|it| *it != "main").map(str::to_owned);
        let file = Path::new(caller.file()).file_stem().unwrap_or_default();
        let line = || format!("line_{}", caller.line());
        let name = test.as_ref().map_or_else(line, |it| it.replace("::", "."));
        // Cargo starts a test in the folder of its package.
        let folder = Path::new(FOLDER).join(file).join(name);
        Place { test, folder }
    }

    /// The command that runs this test, with only one seed if there is one.
    pub(super) fn command(&self, seed: Option<u64>) -> String {
        let seed = seed.map_or_else(String::new, |it| format!("{SEED_VARIABLE}={it} "));
        let package = env::var("CARGO_PKG_NAME").map_or(String::new(), |it| format!(" -p {it}"));
        match &self.test {
            Some(test) => format!("{seed}cargo test {test}{package} -- --exact"),
            None => format!("{seed}cargo test{package}"),
        }
    }

    pub(super) fn file(&self, kind: &str, seed: u64) -> PathBuf {
        self.folder.join(format!("{kind}_{seed}.toml"))
    }

    /// The [files](Place::file) of this kind and their twins, in the order of their seeds, each with that seed.
    pub(super) fn saved(&self, kind: &str) -> Vec<(u64, PathBuf)> {
        let entries = fs::read_dir(&self.folder).into_iter().flatten().flatten();
        let with_seed = |entry: fs::DirEntry| {
            let name = entry.file_name().into_string().ok()?;
            let seed = name
                .strip_suffix(".toml")?
                .strip_prefix(kind)?
                .strip_prefix('_')?;
            Some((
                seed.strip_suffix(".wide").unwrap_or(seed).parse().ok()?,
                entry.path(),
            ))
        };
        let mut files = Vec::from_iter(entries.filter_map(with_seed));
        files.shared_sort();
        files
    }

    /// Writes a file into the folder, and returns its path for a message, or why that failed.
    pub(super) fn write(&self, file: &Path, text: &str) -> String {
        let written = fs::create_dir_all(&self.folder).and_then(|()| {
            let ignored = Path::new(FOLDER).join(".gitignore");
            if !ignored.exists() {
                fs::write(ignored, "*.html\n*.txt\n*.html.[0-9]*\n*.txt.[0-9]*\n")?;
            }
            crate::output::write(file, text).map_err(std::io::Error::other)
        });
        let path = std::path::absolute(file).unwrap_or_else(|_| file.to_owned());
        match written {
            Ok(()) => path.display().to_string(),
            Err(error) => format!("{} cannot be written: {error}", path.display()),
        }
    }
}

/// The real time of a test's runs.
pub(super) struct Stopwatch {
    start: Instant,
    next_word: Duration,
}

impl Stopwatch {
    const SILENCE: Duration = Duration::from_secs(10);

    pub(super) fn start() -> Stopwatch {
        Stopwatch {
            start: Instant::now(),
            next_word: Stopwatch::SILENCE,
        }
    }

    pub(super) fn seconds(&self) -> f32 {
        self.start.elapsed().as_secs_f32()
    }

    /// Whether it is time to say again how far the runs are.
    pub(super) fn is_progress_due(&mut self) -> bool {
        let is_due = self.start.elapsed() >= self.next_word;
        if is_due {
            self.next_word = self.start.elapsed() + Stopwatch::SILENCE;
        }
        is_due
    }
}
