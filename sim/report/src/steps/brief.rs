//! A violation in a few lines: its operations as bars, and the last steps of the accused server.

use std::fmt::Write as _;
use std::sync::Mutex;

use netsplit::sorted::SharedSort;
use netsplit::violation::{Cited, Mention};
use netsplit::{SortedMap, Time};
use netsplit_testbed::run::{Run, Runnable};
use netsplit_testbed::world::runtime::Backend;

use super::accusation::Accusation;
use super::evidence::Accused;
use super::{Steps, account, cut, record, with_sources};
use crate::output::lock;

/// Steps of the accused server that are shown.
const LAST_STEPS: usize = 4;

/// Most operations that are drawn.
const MOST_OPERATIONS: usize = 6;

/// Longest run that is repeated for this, in events. Its steps are held in memory.
const MOST_EVENTS: u64 = 500_000;

/// The briefs that a [`witness`](super::witness) has made, by the text of the scenario and the seed.
static KEPT: Mutex<SortedMap<(String, u64), Brief>> = Mutex::new(SortedMap::new());

/// The evidence of the first violation of a run.
#[derive(Clone)]
pub struct Brief {
    /// Its text as the run has it.
    told: String,
    /// Its time.
    pub at: Time,
    /// Its first case, in which the drawn operations are only named by their numbers.
    evidence: String,
    /// The lines below that.
    details: String,
    /// Its further cases and hints.
    notes: Vec<String>,
}

impl Brief {
    /// Repeats a failing run. There is no brief of one that passes, is too long, or does not repeat.
    pub fn of_run(scenario: &dyn Runnable, run: &Run) -> Option<Brief> {
        let is_wanted = !run.violations.is_empty() && run.events <= MOST_EVENTS;
        let recorded = || {
            let (again, steps) = record(scenario, run.seed, with_sources(scenario));
            Brief::of(run, &steps).filter(|_| again.digest == run.digest)
        };
        Brief::kept(scenario, run.seed).or_else(|| is_wanted.then(recorded)?)
    }

    /// The list item for the first violation of a seed, if the run repeats and shows the violation that is `told`.
    pub fn of_seed(scenario: &dyn Runnable, seed: u64, told: &str) -> Option<String> {
        let repeated = || Brief::of_run(scenario, &scenario.run(seed, Backend::Default));
        let brief = Brief::kept(scenario, seed).or_else(repeated)?;
        Some(brief.item(told.strip_suffix(&brief.told)?))
    }

    pub(super) fn keep(scenario: &dyn Runnable, run: &Run, steps: &Steps) {
        let key = (scenario.source().text.clone(), run.seed);
        lock(&KEPT).extend(Brief::of(run, steps).map(|it| (key, it)));
    }

    fn kept(scenario: &dyn Runnable, seed: u64) -> Option<Brief> {
        lock(&KEPT)
            .get(&(scenario.source().text.clone(), seed))
            .cloned()
    }

    fn of(run: &Run, steps: &Steps) -> Option<Brief> {
        let violation = run.violations.first()?;
        let accused = Accused::of(violation, steps);
        let drawn = &accused.operations[..accused.operations.len().min(MOST_OPERATIONS)];
        let (mut sentence, mut rows) = (violation.evidence.text.clone(), Vec::new());
        for cited in &violation.evidence.operations {
            let number = &u64::from(cited.id.0);
            if !drawn.contains(number) {
                continue;
            }
            let operation = &steps.operations[number];
            let head = format!(
                "{} {}",
                steps.all[operation.invoked].node, operation.request
            );
            let told = take_description(&mut sentence, cited);
            let outcome = operation.ended.as_ref().map_or("no response", |it| &it.1);
            rows.push((
                *number,
                told.unwrap_or_else(|| format!("{head} -> {outcome}")),
            ));
        }
        let mut details = bars(&mut rows, steps);
        if steps.is_of_programs {
            details += &account::text(&Accusation::of(run, steps), steps);
        } else if let Some(last) = accused.last_steps.first().filter(|_| !accused.is_arbitrary) {
            let before = std::iter::successors(Some(*last), |it| steps.all[*it].previous);
            let before = before
                .map(|it| &steps.all[it])
                .filter(|it| !it.lines.is_empty());
            let lines = Vec::from_iter(before.take(LAST_STEPS).map(super::Step::line));
            let _ = writeln!(details, "    the last steps of {}:", steps.all[*last].node);
            details.extend(lines.iter().rev().map(|it| format!("    {it}\n")));
        }
        Some(Brief {
            told: violation.text(),
            at: violation.at,
            evidence: sentence,
            details,
            notes: violation.notes.clone(),
        })
    }

    /// A list item that begins with `head`. Further cases of the violation follow the first one's details.
    pub fn item(&self, head: &str) -> String {
        let notes = String::from_iter(self.notes.iter().map(|note| format!("\n{note}")));
        let item = crate::list_item(&format!("{head}{}", self.evidence));
        format!("{item}\n{}", self.details).trim_end().to_owned() + &notes.replace('\n', "\n    ")
    }
}

/// Takes the description of an operation out of a sentence, since its bar takes that place. Returns the description for the bar.
fn take_description(sentence: &mut String, Cited { id, mention }: &Cited) -> Option<String> {
    match mention {
        Mention::Number => None,
        Mention::Inline(description) => {
            *sentence = sentence.replace(&format!("{description} ({id})"), &id.to_string());
            Some(description.clone())
        }
        Mention::Line(line) => {
            *sentence = sentence.replace(&format!("\n  {line}"), "");
            None
        }
    }
}

/// A row for each operation, with a bar from its invocation to its response. Bars show the order of these, and not their times.
fn bars(rows: &mut [(u64, String)], steps: &Steps) -> String {
    const COLUMN: usize = 3;
    let ends = |number: &u64| {
        let operation = &steps.operations[number];
        let is_known = |it: &&(usize, String)| it.1 != "unknown";
        (
            operation.invoked,
            operation.ended.as_ref().filter(is_known).map(|it| it.0),
        )
    };
    rows.shared_sort_by_key(|(number, _)| ends(number).0);
    let mut order = Vec::from_iter(
        rows.iter()
            .flat_map(|(it, _)| [Some(ends(it).0), ends(it).1])
            .flatten(),
    );
    order.shared_sort();
    let column = |step: usize| order.partition_point(|it| *it < step) * COLUMN;
    let texts = Vec::from_iter(
        rows.iter()
            .map(|(number, told)| format!("#{number:<4} {}", cut(told, 80))),
    );
    let width = texts.iter().map(|it| it.chars().count()).max().unwrap_or(0);
    let all = order.len() * COLUMN;
    let mut text = String::new();
    for ((number, _), told) in rows.iter().zip(texts) {
        let (invoked, ended) = ends(number);
        let (from, until) = (column(invoked), ended.map_or(all, column));
        let close = if ended.is_some() { '|' } else { '>' };
        let bar = format!(
            "{:from$}|{}{close}",
            "",
            "-".repeat(until.saturating_sub(from + 1))
        );
        let end = ended.map_or(String::new(), |it| format!(" to {}", steps.all[it].at));
        let _ = writeln!(
            text,
            "      {told:<width$}  {bar:<all$}  {}{end}",
            steps.all[invoked].at
        );
    }
    text
}
