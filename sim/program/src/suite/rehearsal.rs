//! What a suite does without faults: once, a second time, and twice at once. Only tests that pass there can convict a system.

use std::collections::BTreeMap;

use netsplit::Span;
use netsplit::plural::counted;

use super::report::{Case, Finished};

#[derive(Default)]
pub(crate) struct Rehearsal {
    /// The tests of the first run and of the second, by name, each with its place in the report.
    runs: [BTreeMap<String, (usize, Case)>; 2],
    /// Those runs as they have ended.
    finished: Vec<Finished>,
    /// The time of the longer of those runs.
    pub(crate) took: Span,
    /// A test that passes alone, and fails while the suite runs twice at once.
    collides: Option<Case>,
}

fn by_name(run: Option<&Finished>) -> BTreeMap<String, (usize, Case)> {
    let cases = run.into_iter().flat_map(|run| &run.cases).enumerate();
    cases
        .map(|(place, case)| (case.name.clone(), (place, case.clone())))
        .collect()
}

impl Rehearsal {
    /// Takes the runs in the order of their numbers. The error says why the suite cannot test anything.
    pub(crate) fn of(name: &str, runs: &[Finished]) -> Result<Rehearsal, String> {
        let alone = runs.iter().take(2).filter(|run| !run.hangs);
        let mut rehearsal = Rehearsal {
            runs: [0, 1].map(|number| by_name(runs.get(number))),
            took: alone
                .map(|run| run.ended.since(run.started))
                .max()
                .unwrap_or_default(),
            finished: runs.iter().take(2).cloned().collect(),
            collides: None,
        };
        let mut together = runs.iter().skip(2).flat_map(|run| &run.cases);
        rehearsal.collides = together
            .find(|case| case.failure.is_some() && !rehearsal.is_left_out(1, &case.name))
            .cloned();
        if rehearsal.passes(0) || rehearsal.passes(1) {
            return Ok(rehearsal);
        }
        Err(match runs.first().and_then(|run| run.cases.first()) {
            None => format!("the suite `{name}` runs no test, or skips them all"),
            Some(case) if case.is_whole => format!(
                "the suite `{name}` fails even without faults, so nothing can be tested:{}",
                case.quoted()
            ),
            Some(case) => format!(
                "all tests of `{name}` fail even without faults, so nothing can be tested. The first is `{}`:{}",
                case.name,
                case.quoted()
            ),
        })
    }

    /// A test in the run that stands for that with this number, and its place in the report.
    pub(crate) fn case(&self, number: usize, name: &str) -> Option<&(usize, Case)> {
        self.runs[number.min(1)].get(name)
    }

    /// The run that stands for that with this number.
    pub(crate) fn run(&self, number: usize) -> Option<&Finished> {
        self.finished.get(number.min(1))
    }

    /// Whether a test fails without faults in the run with this number.
    pub(crate) fn is_left_out(&self, number: usize, name: &str) -> bool {
        self.case(number, name)
            .is_some_and(|(_, case)| case.failure.is_some())
    }

    fn passes(&self, number: usize) -> bool {
        self.runs[number]
            .values()
            .any(|(_, case)| case.failure.is_none())
    }

    /// Whether any test passes when the suite is repeated.
    pub(crate) fn repeats(&self) -> bool {
        self.passes(1)
    }

    /// Whether the suite may run twice at once.
    pub(crate) fn overlaps(&self) -> bool {
        self.repeats() && self.collides.is_none()
    }

    /// The tests of the first run, each with whether it passes in any.
    pub(crate) fn tests(&self) -> impl Iterator<Item = (&Case, bool)> {
        let passes_later = |name| {
            self.case(1, name)
                .is_some_and(|(_, case)| case.failure.is_none())
        };
        let cases = self.runs[0].values().map(|(_, case)| case);
        // A whole run that fails only at first is no test of its own beside those of later reports.
        let cases = cases.filter(|case| {
            !case.is_whole || self.runs[1].contains_key(&case.name) || case.failure.is_none()
        });
        cases.map(move |case| (case, case.failure.is_none() || passes_later(&case.name)))
    }

    /// What a user should know of the suite, in sentences.
    pub(crate) fn notes(&self, name: &str) -> Vec<String> {
        let (tests, took) = (
            Vec::from_iter(self.tests()),
            Span::millis(self.took.as_nanos().div_ceil(1_000_000)),
        );
        let found = match &tests[..] {
            [(case, _)] if case.is_whole => format!(
                "It takes {took} without faults, and is one test, since it writes no JUnit XML."
            ),
            _ => format!(
                "It has {}, and takes {took} without faults.",
                counted(tests.len(), "test")
            ),
        };
        let mut notes = vec![format!("The service `{name}` is the test suite. {found}")];
        let mut add = |cases: Vec<&Case>, what: &str| {
            let Some(first) = cases.first() else { return };
            let others = match cases.len() - 1 {
                0 => String::new(),
                more => format!(" That goes for {} too.", counted(more, "other test")),
            };
            let subject = first.subject().replacen("the", "The", 1);
            notes.push(format!("{subject} {what}.{others}{}", first.quoted()));
        };
        let failing = |number: usize, is_left_out| {
            let cases = self.runs[number].values().map(|(_, case)| case);
            Vec::from_iter(cases.filter(|case| {
                case.failure.is_some() && self.is_left_out(1 - number, &case.name) == is_left_out
            }))
        };
        add(failing(0, true), "fails without faults, and is left out");
        add(
            failing(0, false),
            "fails without faults in the first run of the suite, so it counts only in later runs",
        );
        match self.repeats() {
            true => add(
                failing(1, false),
                "fails when it is repeated, so it counts only in the first run of the suite",
            ),
            false => add(
                failing(1, false),
                "fails when it is repeated, so the suite runs only once in each scenario, and not after the faults",
            ),
        }
        let collides = self.collides.iter().filter(|_| self.repeats());
        add(
            collides.collect(),
            "fails when the suite runs twice at once, so its runs do not overlap",
        );
        notes
    }
}
