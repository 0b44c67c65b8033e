//! `netsplit detect-bugs`: how soon a sweep finds each injected bug.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use clap::Args;
use indicatif::ProgressBar;
use miette::Report;
use netsplit::SortedMap;
use netsplit_testbed::generate::Overrides;
use netsplit_testbed::modes::AnyMode;

use super::exit_code::{SUCCESS, UNKNOWN, VIOLATION};
use super::interrupt;
use super::sweep::{BlackBoxArgs, check_bug};
use super::{Testbed, print, threads, write};
use netsplit_report::counted;
use netsplit_report::output::lock;
use netsplit_search::bug_detection::{self, Detection};
use netsplit_search::convictions::Trial;
use netsplit_search::generator::{Generator, flags};
use netsplit_search::shrink::Shrinker;
use netsplit_testbed::run::BUILD;

#[derive(Args)]
pub(super) struct DetectBugsArgs {
    /// Only this mode, or the scenario file of real servers that lists their `bugs`.
    mode: Option<String>,
    /// Only this bug.
    #[arg(long, value_name = "NAME", requires = "mode")]
    bug: Option<String>,
    /// First seed of the sweeps. Results from several first seeds are less a matter of chance. Default: 0; with --events one
    /// that each build has anew, so that no generator is tuned to its seeds.
    #[arg(long, value_name = "SEED", value_parser = clap::value_parser!(u64).range(..u64::MAX))]
    first_seed: Option<u64>,
    /// Count the failing seeds of each bug within so many steps, such as 5000000, in place of the seeds until the first.
    #[arg(long, value_name = "COUNT", conflicts_with = "seeds", value_parser = clap::value_parser!(u64).range(1..))]
    events: Option<u64>,
    #[command(flatten)]
    black_box: BlackBoxArgs,
    /// Number of seeds after which a bug counts as not found.
    #[arg(long, value_name = "COUNT", default_value_t = bug_detection::SEEDS, value_parser = seed_count)]
    seeds: u64,
    /// Write a page for each mode into this folder, instead of printing them. A page has all bugs, so not with --bug.
    #[arg(long, value_name = "FOLDER", conflicts_with = "bug")]
    out: Option<PathBuf>,
    /// Number of threads. Default: all cores.
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    jobs: Option<u16>,
}

/// Parses a number of seeds. Other commands take a range under the same flag.
fn seed_count(text: &str) -> Result<u64, &'static str> {
    let count = text.parse().ok().filter(|count| *count > 0);
    count.ok_or("expected a count of at least 1, such as 400; --first-seed sets the start")
}

/// A mode, or a file with the options that name it.
struct Subject<'a> {
    name: &'a str,
    mode: &'a dyn AnyMode,
    options: Vec<String>,
    bugs: Vec<String>,
}

impl Subject<'_> {
    /// Its bugs, or `only` one. Warns of what a search for them cannot test.
    fn bugs_to_find(&self, only: Option<&str>) -> Vec<&str> {
        if self.bugs.is_empty() {
            let place = if self.mode.sweeps_files() {
                "`bugs` under [options]"
            } else {
                "`Mode::BUGS`"
            };
            eprintln!("{} has no injected bugs ({place})", self.name);
        }
        super::sweep::warn_of_refused_choices(self.mode);
        self.bugs
            .iter()
            .map(String::as_str)
            .filter(|name| only.is_none_or(|only| only == *name))
            .collect()
    }
}

impl DetectBugsArgs {
    fn generator<'a>(&self, subject: &'a Subject) -> Generator<'a> {
        let overrides = Overrides {
            bug: None,
            options: &subject.options,
        };
        Generator {
            black_box: self.black_box.checks(),
            ..Generator::new(subject.mode, overrides)
        }
    }

    fn put_page(&self, subject: &Subject, page: &str) -> Result<(), Report> {
        let name = Path::new(subject.name).file_stem().unwrap_or_default();
        match &self.out {
            None => print(page),
            Some(folder) => write(&folder.join(format!("{}.md", name.display())), page)?,
        }
        Ok(())
    }
}

/// Counts the convictions of each bug within a number of events, and prints or writes a page for each mode.
fn count_convictions(
    modes: &[Subject],
    only: Option<&str>,
    events: u64,
    args: &DetectBugsArgs,
) -> Result<u8, Report> {
    let work = || {
        let mut has_missed = false;
        for mode in modes {
            let mut trial = Trial {
                generator: args.generator(mode),
                first_seed: args.first_seed.unwrap_or(*BUILD % 1_000_000 * 1_000_000),
                events,
                threads: threads(args.jobs),
                controls: SortedMap::new(),
            };
            let mut bugs = Vec::new();
            for bug in mode.bugs_to_find(only) {
                let found = trial.run(bug)?;
                let (count, seeds) = (
                    counted(found.count(), "conviction"),
                    counted(found.seeds, "seed"),
                );
                eprintln!("{} {bug}: {count} in {seeds}", mode.name);
                has_missed |= found.count() == 0;
                bugs.push((bug, found));
            }
            args.put_page(
                mode,
                &netsplit_report::convictions::render(&trial, only, &bugs),
            )?;
        }
        Ok(if has_missed { VIOLATION } else { SUCCESS })
    };
    interrupt::abandonable(work, |ended| {
        ended.unwrap_or_else(|| {
            print("\ninterrupted: the other bugs have no result\n");
            Ok(UNKNOWN)
        })
    })
}

/// Results so far.
#[derive(Default)]
struct Found<'a> {
    /// Mode in progress.
    mode: &'a str,
    /// Its bugs that have a result.
    detections: Vec<(&'a str, Option<Detection>)>,
    /// Whether a bug of any mode was not found.
    has_missed: bool,
}

impl Testbed<'_> {
    pub(super) fn detect_bugs(&self, args: &DetectBugsArgs) -> Result<u8, Report> {
        let (one, bug) = (
            args.mode
                .as_deref()
                .map(|name| self.swept(name))
                .transpose()?,
            args.bug.as_deref(),
        );
        let options = one.as_ref().map_or(Vec::new(), |it| it.1.clone());
        let modes = self.chosen_modes(one.map(|it| it.0), |mode| !mode.bugs().is_empty());
        let modes = Vec::from_iter(modes.into_iter().map(|mode| {
            Subject {
                name: args
                    .mode
                    .as_deref()
                    .filter(|_| mode.sweeps_files())
                    .unwrap_or(mode.name()),
                mode,
                bugs: mode.bugs_with(&options),
                options: options.clone(),
            }
        }));
        for subject in &modes {
            if !options.is_empty() {
                args.generator(subject).read(0)?;
            }
            bug.map_or(Ok(()), |name| check_bug(subject.mode, &options, name))?;
        }
        if let Some(folder) = &args.out {
            super::try_folder(folder)?;
        }
        if let Some(events) = args.events {
            return count_convictions(&modes, bug, events, args);
        }
        let first = args.first_seed.unwrap_or(0);
        let seeds = first..first.saturating_add(args.seeds);
        let found = Mutex::default();
        let work = || self.detect_in(&modes, bug, &seeds, args, &found);
        interrupt::abandonable(work, |ended| {
            let found = lock(&found);
            let is_whole = ended.transpose()?.is_some();
            if !is_whole {
                // A page in the folder has all bugs of its mode.
                if !found.detections.is_empty() {
                    print(&netsplit_report::bug_detection::render(
                        (found.mode, &flags(args.black_box.checks())),
                        bug,
                        &found.detections,
                        &seeds,
                        "",
                    ));
                }
                print("\ninterrupted: the other bugs have no result\n");
            }
            Ok(match (found.has_missed, is_whole) {
                (true, _) => VIOLATION,
                (false, true) => SUCCESS,
                (false, false) => UNKNOWN,
            })
        })
    }

    /// Searches for the bugs of these modes, and prints or writes a page for each.
    fn detect_in<'a>(
        &self,
        modes: &'a [Subject],
        bug: Option<&str>,
        seeds: &Range<u64>,
        args: &DetectBugsArgs,
        found: &Mutex<Found<'a>>,
    ) -> Result<(), Report> {
        let shrinker = Shrinker {
            modes: self.modes,
            threads: threads(args.jobs),
            events: bug_detection::EVENTS,
            enough: &|| false,
        };
        for mode in modes {
            lock(found).mode = mode.name;
            for bug in mode.bugs_to_find(bug) {
                let watch = ProgressBar::hidden();
                let detection =
                    bug_detection::detect(args.generator(mode), bug, seeds.clone(), &shrinker)?;
                let seconds = watch.elapsed().as_secs_f32();
                let seeds = detection
                    .as_ref()
                    .map_or("not found".into(), |found| counted(found.seeds, "seed"));
                eprintln!("{} {bug}: {seeds}, {seconds:.1} s", mode.name);
                let mut found = lock(found);
                found.has_missed |= detection.is_none();
                found.detections.push((bug, detection));
            }
            let detections = std::mem::take(&mut lock(found).detections);
            let command = (mode.name, &*flags(args.black_box.checks()));
            let page = netsplit_report::bug_detection::render(command, bug, &detections, seeds, "");
            args.put_page(mode, &page)?;
        }
        Ok(())
    }
}
