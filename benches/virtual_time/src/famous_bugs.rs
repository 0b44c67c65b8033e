//! Number of generated scenarios until a sweep finds the bugs of real systems, for `reports/famous_bugs.md`.

use std::sync::LazyLock;

use netsplit::RealBug;
use netsplit_report::verdict::title;
use netsplit_search::bug_detection::{self, Detection};
use netsplit_search::generator::Generator;
use netsplit_search::shrink::Shrinker;
use netsplit_sim::modes::{self, SHIPPED};
use netsplit_sim::{AnyMode, shipped};
use netsplit_testbed::run::Runnable;

/// Number of seeds after which a bug counts as not found.
const SEEDS: u64 = 2000;

/// Scenarios that retell incidents.
static INCIDENTS: LazyLock<Vec<Box<dyn Runnable>>> = LazyLock::new(|| {
    let all = shipped::all().into_iter();
    all.filter(|source| source.path.starts_with("scenarios/incidents/"))
        .map(|source| modes::read(&SHIPPED, &source).unwrap_or_else(|error| panic!("{error}")))
        .collect()
});

/// A bug of a real system, and its detection in a sweep.
pub(crate) struct Finding {
    mode: &'static dyn AnyMode,
    real: &'static RealBug,
    detection: Option<Detection>,
}

pub(crate) fn print() {
    let all = SHIPPED.into_iter();
    let findings: Vec<Finding> = all
        .flat_map(|mode| mode.real_bugs().iter().map(move |real| find(mode, real)))
        .collect();
    let found = findings
        .iter()
        .filter_map(|finding| finding.detection.as_ref());
    let mut seeds: Vec<u64> = found.map(|found| found.seeds).collect();
    seeds.sort_unstable();
    print!("{}", include_str!("famous_bugs/introduction.md"));
    println!(
        "\n{} of {} are found in {SEEDS} seeds: after {} in the median, and {} at the most.\n",
        seeds.len(),
        findings.len(),
        seeds[seeds.len().saturating_sub(1) / 2],
        seeds[seeds.len() - 1]
    );
    println!("| thread | what happened | injected bug | seeds | smallest scenario |");
    println!("|---|---|---|---:|---|");
    for finding in &findings {
        print!("{}", row(finding));
    }
    print!("\n{}", include_str!("famous_bugs/not_repeated.md"));
}

/// Sweeps with the injected bug that repeats a real one.
pub(crate) fn find(mode: &'static dyn AnyMode, real: &'static RealBug) -> Finding {
    let shrinker = Shrinker {
        modes: &SHIPPED,
        threads: std::thread::available_parallelism().map_or(1, usize::from),
        // The table has no shrunk scenario of the sweep.
        events: 0,
        enough: &|| true,
    };
    let generator = Generator::new(mode, Default::default());
    let detection = bug_detection::detect(generator, real.injected, 0..SEEDS, &shrinker);
    let detection = detection.unwrap_or_else(|error| panic!("{error}"));
    match &detection {
        Some(found) => eprintln!("{real}: {}", found.seeds),
        None => eprintln!("{real}: not found"),
    }
    Finding {
        mode,
        real,
        detection,
    }
}

pub(crate) fn row(finding: &Finding) -> String {
    let Finding {
        mode,
        real,
        detection,
    } = finding;
    let seeds = match detection {
        Some(found) => found.seeds.to_string(),
        None => format!("**not found** in {SEEDS}"),
    };
    let smallest = title(smallest_scenario(mode.name(), real.injected).source());
    format!(
        "| [{real}]({}) | {} | `{}` | {seeds} | [{}](../scenarios/{smallest}.toml) |\n",
        real.url(),
        real.about,
        real.injected,
        smallest.trim_start_matches("incidents/")
    )
}

/// The shortest file with the bug.
fn smallest_scenario(mode: &str, bug: &str) -> &'static dyn Runnable {
    let has_bug = |incident: &&dyn Runnable| incident.mode() == mode && incident.bug() == Some(bug);
    let incidents = INCIDENTS.iter().map(|incident| &**incident);
    let smallest = incidents
        .filter(has_bug)
        .min_by_key(|incident| incident.source().text.lines().count());
    smallest.unwrap_or_else(|| panic!("no incident of {mode} has the bug {bug}"))
}
