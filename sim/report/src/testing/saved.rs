//! The failures that a test has saved.

use std::ops::{ControlFlow, Range};
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::{env, fs};

use netsplit_histories::InputLimit;
use netsplit_search::seeds::Seeds;
use netsplit_testbed::run::Runnable;

use super::place;
use super::trial::{Trial, plain, threads};

/// A scenario, and a seed under which it fails.
type Failing = (Box<dyn Runnable>, u64);

impl Trial<'_> {
    /// The scenario of a saved file. That of a test whose code injects the faults only names a seed.
    fn read_saved(
        &self,
        found_by: u64,
        file: &Path,
    ) -> Result<(Box<dyn Runnable>, Range<u64>), String> {
        if !self.is_sweep {
            return Ok((self.read(found_by)?, found_by..found_by.saturating_add(1)));
        }
        let name = file.display().to_string();
        let mut saved = fs::File::open(file).map_err(|error| format!("{name}: {error}"))?;
        let source = (InputLimit::SCENARIO.read(&name, None, &mut saved)).map_err(plain)?;
        let scenario = self.mode.read(&source).map_err(|error| {
            plain(error) + "\nThis is a saved failure of the test: correct it, or delete it."
        })?;
        let seeds = scenario.seeds();
        Ok((scenario, seeds))
    }

    /// A saved scenario, with the first of its seeds that fails.
    fn failure_of(&self, found_by: u64, file: &Path) -> Result<Option<Failing>, String> {
        let ((scenario, seeds), mut failing) = (self.read_saved(found_by, file)?, None);
        let run =
            |seed| Ok::<_, String>((seed, scenario.run(seed, self.backend).violations.is_empty()));
        Seeds::new(seeds, threads()).run(run, |(seed, has_passed)| {
            failing = (!has_passed).then_some(seed);
            if has_passed {
                ControlFlow::Continue(())
            } else {
                ControlFlow::Break(())
            }
        })?;
        Ok(failing.map(|seed| (scenario, seed)))
    }

    pub(super) fn run_saved(&self) -> Result<(), String> {
        for (found_by, file) in self.place.saved(&self.kind) {
            self.watched(Some(&file), |has_escaped| {
                let failure = self.failure_of(found_by, &file)?;
                let Some((scenario, seed)) =
                    failure.filter(|_| !has_escaped.load(Ordering::Relaxed))
                else {
                    return Ok(());
                };
                let command = self.place.command((!self.is_sweep).then_some(seed));
                let report = self.report(&*scenario, seed, &file, &command);
                Err(format!("{} still fails\n{report}", file.display()))
            })?;
        }
        Ok(())
    }

    /// The file and the seed that a tool is about, if its command names no file: those of an `asked` seed, or else the first saved failure
    /// that still fails, or the first that was saved, or the `first` seed.
    ///
    /// # Errors
    /// If that scenario cannot be read, or its run leaves the simulation. The tools do not watch for that.
    #[track_caller]
    pub fn subject(&self, asked: Option<u64>, first: u64) -> Result<(PathBuf, u64), String> {
        let asked = asked.or(place::asked_seeds().map(|it| it.start));
        let (saved, subject) = (self.place.saved(&self.kind), std::sync::OnceLock::new());
        self.watched(None, |_| {
            let saved = if asked.is_some() { &[] } else { &saved[..] };
            for (found_by, file) in saved {
                if let Some((_, seed)) = self.failure_of(*found_by, file)? {
                    let _ = subject.set((file.clone(), seed));
                    return Ok(());
                }
            }
            let _ = subject.set(match saved.first() {
                Some((found_by, file)) => (file.clone(), self.read_saved(*found_by, file)?.1.start),
                None => self.write_scenario(asked.unwrap_or(first))?,
            });
            Ok(())
        })?;
        subject.into_inner().ok_or_else(String::new)
    }

    /// Runs the scenario of a seed, and writes it beside the program of the test.
    fn write_scenario(&self, seed: u64) -> Result<(PathBuf, u64), String> {
        self.read(seed)?.run(seed, self.backend);
        let program = env::current_exe().map_err(|error| error.to_string())?;
        let (file, text) = (
            program.with_file_name(self.place.file(&self.kind, seed)),
            (self.scenarios)(seed).map_err(plain)?.text,
        );
        let written = file
            .parent()
            .map_or(Ok(()), fs::create_dir_all)
            .and_then(|()| fs::write(&file, text));
        written.map_err(|error| format!("{}: {error}", file.display()))?;
        Ok((file, seed))
    }
}
