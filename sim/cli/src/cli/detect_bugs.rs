//! `netsplit detect-bugs`: how soon a sweep finds each injected bug.

use std::path::PathBuf;

use clap::Args;
use indicatif::ProgressBar;
use miette::Report;
use netsplit_testbed::modes::AnyMode;

use super::exit_code::{SUCCESS, VIOLATION};
use super::sweep::known_bug;
use super::{Testbed, print, threads, write};
use crate::explore::bug_detection;
use crate::explore::shrink::Shrinker;
use crate::report::{self, counted};

#[derive(Args)]
pub(super) struct DetectBugsArgs {
    /// Only this mode.
    mode: Option<String>,
    /// Only this bug.
    #[arg(long, alias = "mistake", value_name = "NAME", requires = "mode")]
    bug: Option<String>,
    /// First seed of the sweeps. Results from several first seeds are less a matter of chance.
    #[arg(long, alias = "from", value_name = "SEED", default_value_t = 0, value_parser = clap::value_parser!(u64).range(..u64::MAX))]
    first_seed: u64,
    /// Number of seeds after which a bug counts as not found.
    #[arg(long, value_name = "COUNT", default_value_t = bug_detection::SEEDS, value_parser = seed_count)]
    seeds: u64,
    /// Print only the number of runs for each bug, and exit with 0, as release 0.1.0 does.
    #[arg(long, hide = true, conflicts_with = "out")]
    learn: bool,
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

impl Testbed<'_> {
    pub(super) fn detect_bugs(&self, args: &DetectBugsArgs) -> Result<u8, Report> {
        let one = args
            .mode
            .as_deref()
            .map(|name| self.mode(name))
            .transpose()?;
        let bug = one.zip(args.bug.as_deref());
        let bug = bug.map(|(mode, name)| known_bug(mode, name)).transpose()?;
        let modes: Vec<&dyn AnyMode> = one.map_or_else(|| self.modes.to_vec(), |one| vec![one]);
        if let Some(folder) = &args.out {
            super::try_folder(folder)?;
        }
        let shrinker = Shrinker {
            modes: self.modes,
            threads: threads(args.jobs),
            events: bug_detection::EVENTS,
            // `--learn` prints no shrunk scenario.
            enough: &|| args.learn,
        };
        let seeds = args.first_seed..args.first_seed.saturating_add(args.seeds);
        let mut missed = 0;
        for mode in &modes {
            if mode.bugs().is_empty() {
                eprintln!("{} has no injected bugs (`Mode::BUGS`)", mode.name());
            }
            super::sweep::warn_of_refused_choices(*mode);
            let mut detections = Vec::new();
            let is_wanted = |name: &&str| bug.is_none_or(|bug| bug == *name);
            for bug in mode.bugs().into_iter().filter(is_wanted) {
                let watch = ProgressBar::hidden();
                let detection = bug_detection::detect(*mode, bug, seeds.clone(), &shrinker)?;
                let seconds = watch.elapsed().as_secs_f32();
                if args.learn {
                    let runs =
                        detection.map_or("not found".into(), |found| counted(found.seeds, "run"));
                    let name = args.bug.as_deref().unwrap_or(bug);
                    print(&format!("{} {name}: {runs}, {seconds:.1} s\n", mode.name()));
                    continue;
                }
                let seeds = detection
                    .as_ref()
                    .map_or("not found".into(), |found| counted(found.seeds, "seed"));
                eprintln!("{} {bug}: {seeds}, {seconds:.1} s", mode.name());
                detections.push((bug, detection));
            }
            if args.learn {
                continue;
            }
            missed += detections
                .iter()
                .filter(|(_, found)| found.is_none())
                .count();
            let page = report::bug_detection::render(mode.name(), bug, &detections, &seeds, "");
            match &args.out {
                None => print(&page),
                Some(folder) => write(&folder.join(format!("{}.md", mode.name())), &page)?,
            }
        }
        Ok(if missed == 0 { SUCCESS } else { VIOLATION })
    }
}
