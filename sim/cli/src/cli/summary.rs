//! Summary of a sweep.

use std::cmp::Reverse;

use netsplit::sorted::SharedSort;
use netsplit::{SortedMap, SortedSet, Span};
use netsplit_testbed::run::Verdict;
use netsplit_testbed::run::tested::Properties;
use netsplit_testbed::world::event_pairs::EventPairs;
use netsplit_testbed::world::{GracefulStops, RECOVERS};

use super::exit_code::{self, SUCCESS, UNKNOWN};
use netsplit_report::counted;
use netsplit_search::coverage::Coverage;
use netsplit_search::sweep::SeedResult;

/// Failing seeds that are shown for each violated guarantee.
const SHOWN: usize = 3;

/// Seeds that are listed for each result.
const NAMED: usize = 10;

/// The distribution of a length over seeds. Its size does not grow with them.
#[derive(Default)]
struct Lengths {
    /// Seeds by milliseconds, which are rounded to two digits.
    seeds: SortedMap<u64, u64>,
    /// The longest, with the first seed that has it.
    worst: (u64, Reverse<u64>),
}

impl Lengths {
    fn add(&mut self, seed: u64, millis: u64) {
        let digit = 10_u64.pow(millis.max(1).ilog10().saturating_sub(1));
        *self.seeds.entry(millis / digit * digit).or_default() += 1;
        self.worst = self.worst.max((millis, Reverse(seed)));
    }

    /// Empty if no seed has had one.
    fn words(&self) -> String {
        let at = |percent: u64| {
            let mut left = (self.seeds.values().sum::<u64>() * percent).div_ceil(100);
            let found = self.seeds.iter().find(|it| {
                left = left.saturating_sub(*it.1);
                left == 0
            });
            Span::millis(found.map_or(0, |it| *it.0))
        };
        match self.worst {
            (0, _) => String::new(),
            (most, Reverse(seed)) => format!(
                "p50 {}, p90 {}, p99 {}, at most {} (seed {seed})",
                at(50),
                at(90),
                at(99),
                Span::millis(most)
            ),
        }
    }
}

/// Summary of one or several sweeps.
#[derive(Default)]
pub(super) struct SweepSummary {
    runs: u64,
    violated: u64,
    unknown: u64,
    missed: u64,
    /// The starts that seeds have shared, and the number of those seeds.
    shared_starts: (SortedSet<u64>, u64),
    /// Seeds by violated guarantee.
    broken: SortedMap<String, Vec<u64>>,
    /// Seeds by reason of an unknown verdict.
    reasons: SortedMap<String, Vec<u64>>,
    /// Seeds by a finding that changes no verdict.
    warnings: SortedMap<String, Vec<u64>>,
    /// For each coverage goal: number of runs that reached it, and the furthest step of the others.
    goals: Vec<(u64, usize)>,
    /// Pairs of events that happened close together in any run.
    pub(super) event_pairs: EventPairs,
    /// What the scenarios have tested. Not every stored result says.
    pub(super) coverage: Coverage,
    /// What the guests of all runs have asserted.
    properties: Properties,
    /// Graceful stops of all runs. Stored results have none.
    graceful_stops: GracefulStops,
    /// The scenarios with each shape and motif.
    parts: SortedMap<String, u64>,
    /// The numbers of the single faults that have struck, by the number of all in their sweep.
    single_faults: SortedMap<u64, SortedSet<u64>>,
    /// The longest outage of each seed, and the same with a majority.
    outages: [Lengths; 2],
    /// The longest time that the replicas of each seed took to agree.
    convergence: Lengths,
    /// Whether the scenarios are those of a file, which can accept a gap.
    is_of_file: bool,
    /// A line for each control.
    pub(super) controls: Vec<String>,
    /// Results that are shown.
    pub(super) shown: Vec<SeedResult>,
}

impl SweepSummary {
    pub(super) fn add(&mut self, swept: &SeedResult, goals: &[(&str, usize)]) {
        self.runs += 1;
        self.shared_starts.0.extend(swept.start);
        self.shared_starts.1 += u64::from(swept.start.is_some());
        self.missed += u64::from(swept.missed);
        self.is_of_file |= swept.options.iter().any(|line| line.starts_with("file = "));
        let warning = match (swept.server_stopped, swept.stopped_early) {
            _ if swept.verdict == Verdict::Unknown => None,
            (true, _) => Some("a server is down at the end, though its disk is intact"),
            (false, true) => Some("a process stopped, with no fault since its start"),
            (false, false) => None,
        };
        if let Some(warning) = warning {
            let seeds = self.warnings.entry(warning.into()).or_default();
            seeds.push(swept.seed);
        }
        swept
            .parts
            .iter()
            .for_each(|it| *self.parts.entry(it.clone()).or_default() += 1);
        if let Some(single) = swept.single_fault {
            self.single_faults
                .entry(single.of)
                .or_default()
                .insert(single.number);
        }
        self.outages[0].add(swept.seed, swept.outage_ms);
        swept
            .majority_outage_ms
            .inspect(|it| self.outages[1].add(swept.seed, *it));
        swept
            .convergence_ms
            .inspect(|it| self.convergence.add(swept.seed, *it));
        self.properties.add(&swept.properties);
        self.event_pairs.merge(&swept.event_pairs);
        if let Some(tested) = &swept.tested {
            self.coverage.add(tested);
            if tested.missing.contains_key(RECOVERS) {
                let warning =
                    "a server never came back from its damaged disk, so its data is not checked";
                self.warnings
                    .entry(warning.into())
                    .or_default()
                    .push(swept.seed);
            }
        }
        self.graceful_stops.completed += swept.graceful_stops.completed;
        self.graceful_stops.timed_out += swept.graceful_stops.timed_out;
        // A goal that no result has measured gets no line.
        let measured = self.goals.len().max(swept.goals.len());
        self.goals.resize(measured, (0, 0));
        for ((reached, furthest), (come, (_, steps))) in
            self.goals.iter_mut().zip(swept.goals.iter().zip(goals))
        {
            *reached += u64::from(come == steps);
            *furthest = (*furthest).max(*come);
        }
        self.add_verdict(swept);
    }

    /// Replaces the `counted` verdict of a seed if another result of that seed is worse, and returns whether it is. Coverage stays
    /// that of the first result.
    pub(super) fn keep_worse(&mut self, counted: &mut Verdict, swept: &SeedResult) -> bool {
        if swept.verdict <= *counted {
            return false;
        }
        if *counted == Verdict::Unknown {
            self.unknown -= 1;
            self.reasons.retain(|_, seeds| {
                seeds.retain(|seed| *seed != swept.seed);
                !seeds.is_empty()
            });
        }
        *counted = swept.verdict;
        self.add_verdict(swept);
        true
    }

    /// Number of the runs that pass.
    pub(super) fn held(&self) -> u64 {
        self.runs - self.violated - self.unknown
    }

    fn add_verdict(&mut self, swept: &SeedResult) {
        match swept.verdict {
            Verdict::Holds => {}
            Verdict::Unknown => {
                self.unknown += 1;
                for why in &swept.unknown {
                    let seeds = self.reasons.entry(why.clone()).or_default();
                    seeds.push(swept.seed);
                }
            }
            Verdict::Violated => {
                self.violated += 1;
                let first = swept.violated.first();
                let broken = first.map(|(broken, _)| broken.clone()).unwrap_or_default();
                let seeds = self.broken.entry(broken).or_default();
                seeds.push(swept.seed);
                if seeds.len() <= SHOWN {
                    self.shown.push(swept.clone());
                }
            }
        }
    }

    pub(super) fn code(&self) -> u8 {
        let counts = [
            (self.violated, Verdict::Violated),
            (self.unknown, Verdict::Unknown),
            (self.runs, Verdict::Holds),
        ];
        let worst = counts.into_iter().find(|(count, _)| *count > 0);
        exit_code::code(Some(
            self.coverage
                .ledger
                .verdict(worst.map(|(_, verdict)| verdict)),
        ))
    }

    /// The exit code with `--strict`.
    pub(super) fn strict_code(&self) -> u8 {
        match self.code() {
            SUCCESS if self.coverage.idle_faults().next().is_some() => UNKNOWN,
            code => code,
        }
    }

    /// A line for each claim without evidence, unless a violation has decided the sweep.
    fn gaps(&self) -> Vec<String> {
        let gaps = Vec::from_iter(self.coverage.ledger.gaps().filter(|_| self.violated == 0));
        let nothing = (self.runs == 0).then(|| "no scenario was run".to_owned());
        let texts = nothing
            .into_iter()
            .chain(gaps.iter().map(ToString::to_string));
        let mut lines = Vec::from_iter(texts.map(|why| format!("  UNKNOWN: {why}")));
        lines.extend(netsplit_report::tested::how_to_accept(&gaps).filter(|_| self.is_of_file));
        lines
    }

    /// How rare a failure is that the sweep has missed. By the rule of three, so many trials would show a more frequent one in more than
    /// 19 of 20 sweeps. Seeds with one start are one trial of that start.
    fn confidence(&self) -> String {
        let (shared, sharing) = (self.shared_starts.0.len() as u64, self.shared_starts.1);
        let starts = self.runs - sharing + shared;
        let mut text = format!(
            "  so fewer than 1 in {} such scenarios fail, with 95 % confidence",
            starts / 3
        );
        if starts < self.runs {
            text += &format!(
                ", counting their {starts} different starts; 1 in {} for a bug that does not depend on the start",
                self.runs / 3
            );
        }
        let rare = self.coverage.least_tested();
        text + &rare.map_or(String::new(), |(name, count)| {
            format!("; but only {count} of them have tested `{name}`")
        })
    }

    /// The summary as text; `goals` are the mode's, with their numbers of steps.
    pub(super) fn words(&self, goals: &[(&str, usize)]) -> String {
        let held = self.held();
        let mut lines = vec![format!(
            "{}: {held} pass, {} fail, {} unknown; in {} a fault never struck",
            counted(self.runs, "scenario"),
            self.violated,
            self.unknown,
            self.missed
        )];
        lines.extend(self.gaps());
        lines.extend((self.code() == SUCCESS && self.runs >= 100).then(|| self.confidence()));
        lines.extend(self.controls.iter().map(|line| format!("  {line}")));
        lines.extend(
            self.coverage
                .allowed
                .iter()
                .map(|what| format!("  allowed: {what}")),
        );
        if let missed @ [_, ..] = &self.coverage.missed()[..] {
            lines.push(format!("  faults without effect: {}", missed.join(", ")));
        }
        lines.extend(self.single_faults.iter().map(|(all, tried)| {
            format!(
                "  {} of {} tried; --points lists them",
                tried.len(),
                counted(*all, "single fault")
            )
        }));
        lines.extend(self.variety());
        for ((name, steps), (reached, furthest)) in goals.iter().zip(&self.goals) {
            lines.push(if *reached == 0 {
                let events = counted(*steps, "event");
                format!("  never covered: {name} (at most {furthest} of {events} in order)")
            } else {
                format!("  covered in {reached}: {name}")
            });
        }
        for (what, group) in [
            ("violated", &self.broken),
            ("unknown", &self.reasons),
            ("warning", &self.warnings),
        ] {
            for (name, seeds) in group {
                let mut first = seeds.clone();
                first.shared_sort();
                let first: Vec<String> = first.iter().take(NAMED).map(u64::to_string).collect();
                let more = if seeds.len() > NAMED { ", ..." } else { "" };
                let (count, first) = (seeds.len(), first.join(", "));
                let noun = if count == 1 { "seed" } else { "seeds" };
                lines.push(format!("  {what} in {count}: {name}: {noun} {first}{more}"));
            }
        }
        let killed = GracefulStops::warning([self.graceful_stops]);
        lines.extend(killed.map(|warning| format!("  warning: {warning}")));
        lines.extend(self.properties.table());
        lines.join("\n") + "\n"
    }

    /// Lines on the shapes and motifs that were run, on the events that never occurred, on outages and on convergence.
    fn variety(&self) -> impl Iterator<Item = String> {
        let of_kind = |kind: &str| {
            let counts = self.parts.iter().filter_map(|(part, count)| {
                Some(format!("{} in {count}", part.strip_prefix(kind)?.trim()))
            });
            Vec::from_iter(counts).join(", ")
        };
        let absent = Vec::from_iter(
            self.coverage
                .absent_events()
                .iter()
                .map(|it| format!("`{it}`")),
        )
        .join(", ");
        let convergence = match self.convergence.words() {
            none if none.is_empty() && !self.convergence.seeds.is_empty() => {
                "0s in every scenario".to_owned()
            }
            words => words,
        };
        let lines = [
            ("shapes", of_kind("shape")),
            ("motifs", of_kind("motif")),
            ("events that never occurred under faults", absent),
            ("longest outage of a seed", self.outages[0].words()),
            ("the same with a healthy majority", self.outages[1].words()),
            ("time until the replicas agreed", convergence),
        ];
        lines
            .into_iter()
            .filter(|it| !it.1.is_empty())
            .map(|(what, text)| format!("  {what}: {text}"))
    }

    /// The summary in Markdown: a section with a list.
    pub(super) fn markdown(&self, mode: &str, goals: &[(&str, usize)]) -> String {
        let words = self.words(goals);
        let mut lines = words.lines().map(netsplit_report::markdown::text);
        let mut text = format!("\n### {mode}\n\n{}\n\n", lines.next().unwrap_or_default());
        lines.for_each(|line| text += &format!("- {}\n", line.trim_start()));
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_search::coverage::SeedCoverage;

    #[test]
    fn long_sweep_without_failure_bounds_the_rate_above_zero() {
        let summary = SweepSummary {
            runs: 90_000,
            ..SweepSummary::default()
        };
        insta::assert_snapshot!(summary.words(&[]), @r"
        90000 scenarios: 90000 pass, 0 fail, 0 unknown; in 0 a fault never struck
          so fewer than 1 in 30000 such scenarios fail, with 95 % confidence
        ");
    }

    #[test]
    fn confidence_counts_a_shared_start_once() {
        let mut summary = SweepSummary::default();
        for seed in 0..300 {
            let start = (seed >= 56).then_some(seed % 4);
            let result = SeedResult {
                start,
                ..SeedResult::new("system", seed, Verdict::Holds, 0)
            };
            summary.add(&result, &[]);
        }
        let words = summary.words(&[]);
        assert!(
            words.contains("fewer than 1 in 20 such")
                && words.contains("their 60 different starts"),
            "{words}"
        );
    }

    #[test]
    fn sweep_of_one_scenario_is_told_in_the_singular() {
        let summary = SweepSummary {
            runs: 1,
            violated: 1,
            broken: SortedMap::from([("durable".to_owned(), vec![3])]),
            goals: vec![(0, 0)],
            ..SweepSummary::default()
        };
        insta::assert_snapshot!(summary.words(&[("an election", 1)]), @r"
        1 scenario: 0 pass, 1 fail, 0 unknown; in 0 a fault never struck
          never covered: an election (at most 0 of 1 event in order)
          violated in 1: durable: seed 3
        ");
    }

    #[test]
    fn sweep_is_unknown_until_one_scenario_has_the_evidence() {
        let mut summary = SweepSummary::default();
        let mut code_after = |missing: &[&str]| {
            let mut tested = SeedCoverage::default();
            let missing = missing
                .iter()
                .map(|name| ((*name).to_owned(), format!("no {name}")));
            tested.missing.extend(missing);
            tested.judged.insert(
                "durable".into(),
                u64::from(!tested.missing.contains_key("durable")),
            );
            let tested = Some(tested);
            summary.add(
                &SeedResult {
                    tested,
                    ..SeedResult::new("raft", 4, Verdict::Holds, 0)
                },
                &[],
            );
            (
                summary.code(),
                summary.words(&[]).contains("UNKNOWN: no durable"),
            )
        };
        assert_eq!(code_after(&["workload", "durable"]), (UNKNOWN, true));
        assert_eq!(code_after(&["durable"]), (UNKNOWN, true));
        assert_eq!(code_after(&["workload"]), (SUCCESS, false));
    }

    #[test]
    fn stopped_server_is_a_warning() {
        let mut summary = SweepSummary::default();
        let result = SeedResult {
            server_stopped: true,
            ..SeedResult::new("raft", 4, Verdict::Holds, 0)
        };
        summary.add(&result, &[]);
        let result = SeedResult {
            stopped_early: true,
            ..SeedResult::new("raft", 5, Verdict::Holds, 0)
        };
        summary.add(&result, &[]);
        assert_eq!(summary.code(), SUCCESS);
        insta::assert_snapshot!(summary.words(&[]), @r"
        2 scenarios: 2 pass, 0 fail, 0 unknown; in 0 a fault never struck
          warning in 1: a process stopped, with no fault since its start: seed 5
          warning in 1: a server is down at the end, though its disk is intact: seed 4
        ");
    }

    #[test]
    fn stops_that_time_out_are_a_warning_until_one_completes() {
        let mut summary = SweepSummary::default();
        let mut warns_after = |completed, timed_out| {
            let mut result = SeedResult::new("raft", 4, Verdict::Holds, 0);
            result.graceful_stops = GracefulStops {
                completed,
                timed_out,
            };
            summary.add(&result, &[]);
            summary.words(&[]).contains("its shutdown hangs")
        };
        assert!(!warns_after(0, 0));
        assert!(warns_after(0, 1));
        assert!(!warns_after(1, 0));
        assert!(!warns_after(0, 1));
    }

    #[test]
    fn markdown_of_a_sweep_lists_its_results() {
        let broken = SortedMap::from([("a_value <b>".to_owned(), vec![3, 7])]);
        let summary = SweepSummary {
            runs: 5,
            violated: 2,
            broken,
            goals: vec![(4, 2)],
            ..SweepSummary::default()
        };
        insta::assert_snapshot!(summary.markdown("raft", &[("a leader returns", 2)]), @r"

        ### raft

        5 scenarios: 3 pass, 2 fail, 0 unknown; in 0 a fault never struck

        - covered in 4: a leader returns
        - violated in 2: a_value &lt;b&gt;: seeds 3, 7
        ");
    }
}
