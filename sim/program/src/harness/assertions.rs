//! What guests report of themselves: the lines of Antithesis' SDKs, and the operations of a history.

use std::collections::BTreeMap;
use std::fmt::Display;

use netsplit::{NodeId, Span, Violation};
use netsplit_testbed::Source;
use netsplit_testbed::run::Run;
use netsplit_testbed::run::tested::{Properties, PropertyKind};
use netsplit_workloads::CheckOptions;
use serde::Deserialize;
use serde_json::Value;

use crate::output::{Lines, each_line, trace_note};
use crate::text::printable;

/// The names of the violations.
pub(crate) const ASSERTION: &str = "assertion";
pub(crate) const HISTORY: &str = "history";

/// The event of an assertion is called so, with its message behind.
pub(crate) const EVENT_PREFIX: &str = "sometimes: ";
/// The key of the line by which a guest asks for so many seconds without faults.
pub(crate) const STOP_FAULTS: &str = "netsplit_stop_faults";

const LONGEST_MESSAGE: usize = 200;
const LONGEST_DETAILS: usize = 2000;
const MOST_HISTORY_BYTES: usize = 256 << 20;
const LONGEST_CALM_SECONDS: f64 = 86_400.0;

#[derive(Deserialize)]
struct Assertion {
    #[serde(default)]
    id: String,
    #[serde(default)]
    message: String,
    assert_type: Type,
    #[serde(default)]
    condition: bool,
    hit: Option<bool>,
    must_hit: Option<bool>,
    #[serde(default)]
    location: Value,
    #[serde(default)]
    details: Value,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Type {
    Always,
    Sometimes,
    Reachability,
}

/// What a line asks of the run.
pub(crate) enum Reported {
    /// An assertion is false, with this evidence.
    Failure(String),
    /// The event with this name has occurred.
    Event(String),
    /// No faults for so long.
    Calm(Span),
}

/// All that the guests of one run have reported.
#[derive(Default)]
pub(crate) struct Assertions {
    pub(crate) properties: Properties,
    /// Whether any line has come, and whether one has said that the system is set up.
    pub(crate) has_lines: bool,
    pub(crate) is_set_up: bool,
    /// The first property that has failed.
    failed: Option<String>,
    /// What is wrong with the first line that cannot be read. It may have been a failure.
    unreadable: Option<String>,
    partial: BTreeMap<NodeId, [Lines; 2]>,
    history: Vec<u8>,
}

impl Assertion {
    /// Its kind, and whether it has held, if it was evaluated.
    fn outcome(&self) -> (PropertyKind, Option<bool>) {
        let (kind, holds) = match (self.assert_type, self.must_hit != Some(false)) {
            (Type::Always, true) => (PropertyKind::Always, self.condition),
            (Type::Always, false) => (PropertyKind::AlwaysOrUnreachable, self.condition),
            (Type::Sometimes, _) => (PropertyKind::Sometimes, self.condition),
            (Type::Reachability, true) => (PropertyKind::Reachable, true),
            (Type::Reachability, false) => (PropertyKind::Unreachable, false),
        };
        (kind, (self.hit != Some(false)).then_some(holds))
    }

    /// The lines of a failure that show its place in the source and its details.
    fn circumstances(&self) -> String {
        let text = |key: &str| self.location[key].as_str().filter(|text| !text.is_empty());
        let line = self.location["begin_line"]
            .as_u64()
            .map_or(String::new(), |line| format!(":{line}"));
        let function = text("function").map_or(String::new(), |name| format!(", in {name}"));
        let place = text("file").map(|file| {
            format!(
                "\n  at {}",
                printable(format!("{file}{line}{function}"), LONGEST_DETAILS)
            )
        });
        let details = (!self.details.is_null()).then(|| {
            format!(
                "\n  details: {}",
                printable(self.details.to_string(), LONGEST_DETAILS)
            )
        });
        place.into_iter().chain(details).collect()
    }
}

impl Assertions {
    /// Takes what a guest of a node has written. `place` names it in a failure.
    pub(crate) fn take(
        &mut self,
        (node, place): (NodeId, &dyn Display),
        reports: [Vec<u8>; 2],
    ) -> Vec<Reported> {
        if reports.iter().all(Vec::is_empty) {
            return Vec::new();
        }
        let ([lines, operations], [of_lines, of_operations]) =
            (reports, self.partial.entry(node).or_default());
        let (lines, operations) = (of_lines.complete(lines), of_operations.complete(operations));
        match self.history.len() + operations.len() > MOST_HISTORY_BYTES {
            true => {
                self.unreadable = Some(format!(
                    "the history has more than {} MiB",
                    MOST_HISTORY_BYTES >> 20
                ))
            }
            false => self.history.extend(operations),
        }
        let mut reported = Vec::new();
        for line in each_line(&lines).filter(|line| !line.is_empty()) {
            match self.take_line(place, line) {
                Ok(found) => reported.extend(found),
                Err(why) => {
                    let why = || {
                        format!(
                            "{place} wrote a line for the SDK that cannot be read ({why}): {}",
                            printable(line, 300)
                        )
                    };
                    self.unreadable.get_or_insert_with(why);
                }
            }
        }
        reported
    }

    /// Drops the line that a guest has not ended before it went down.
    pub(crate) fn end_life(&mut self, node: NodeId) {
        self.partial.remove(&node);
    }

    fn take_line(
        &mut self,
        place: &dyn Display,
        line: &[u8],
    ) -> serde_json::Result<Option<Reported>> {
        let object: Value = serde_json::from_slice(line)?;
        self.has_lines = true;
        self.is_set_up |= object.get("antithesis_setup").is_some();
        if let Some(seconds) = object[STOP_FAULTS].as_f64() {
            trace_note(format_args!("asks for {seconds} s without faults"));
            return Ok(Some(Reported::Calm(Span::millis(
                (seconds.min(LONGEST_CALM_SECONDS) * 1000.0) as u64,
            ))));
        }
        let Some(assertion) = object.get("antithesis_assert") else {
            trace_note(format_args!("reports {}", printable(line, 300)));
            return Ok(None);
        };
        let assertion = Assertion::deserialize(assertion)?;
        let message = if assertion.message.is_empty() {
            &assertion.id
        } else {
            &assertion.message
        };
        let (message, (kind, holds)) = (printable(message, LONGEST_MESSAGE), assertion.outcome());
        self.note(&message, kind, holds);
        let Some(holds) = holds else {
            return Ok(None);
        };
        let outcome = match kind {
            PropertyKind::Reachable | PropertyKind::Unreachable => "reached".to_owned(),
            _ => holds.to_string(),
        };
        let text = format!("the assertion `{message}` ({}) is {outcome}", kind.name());
        trace_note(format_args!("{text}"));
        Ok(match (kind.is_safety(), holds) {
            (true, false) => Some(Reported::Failure(format!(
                "{text} in {place}{}",
                assertion.circumstances()
            ))),
            (false, true) => Some(Reported::Event(format!("{EVENT_PREFIX}{message}"))),
            _ => None,
        })
    }

    pub(crate) fn note(&mut self, message: &str, kind: PropertyKind, holds: Option<bool>) {
        self.properties.note(message, kind, holds);
        if kind.is_safety() && holds == Some(false) {
            self.failed.get_or_insert_with(|| message.to_owned());
        }
    }

    /// Adds the properties to a result, and checks the history against the model with this name, or else the one that it fits.
    /// Returns whether anything has held that could have failed.
    pub(crate) fn judge(&self, run: &mut Run, model: &str) -> bool {
        run.tested.properties.clone_from(&self.properties);
        if !run.violations.is_empty() {
            run.cause = self
                .failed
                .clone()
                .unwrap_or(std::mem::take(&mut run.cause));
            return true;
        }
        run.unknown.extend(self.unreadable.clone());
        let has_history = !self.history.is_empty() && self.check_history(run, model);
        has_history || self.properties.has_evidence()
    }

    /// Returns whether the history has judged anything.
    fn check_history(&self, run: &mut Run, model: &str) -> bool {
        let source = Source::new("$NETSPLIT_HISTORY", String::from_utf8_lossy(&self.history));
        let mut options = CheckOptions::default();
        options.model = netsplit_workloads::find(model).ok();
        let report = match netsplit_workloads::check(&source, &options) {
            Ok(report) => report,
            Err(error) => {
                run.unknown.push(format!(
                    "the history that the guests wrote cannot be read: {}",
                    error.in_one_line()
                ));
                return true;
            }
        };
        let findings = report.findings();
        if let Some(anomaly) = findings.anomalies.first() {
            let text = report.to_string();
            let lines = text
                .lines()
                .skip_while(|line| !line.starts_with("VIOLATED"))
                .skip(1)
                .filter(|line| !line.is_empty());
            let head = format!(
                "the history that the guests wrote violates `{}`: {}",
                report.model().name,
                report.guarantee()
            );
            let evidence = lines.fold(head, |text, line| {
                text + "\n  " + &printable(line, LONGEST_DETAILS)
            });
            run.violations.push(Violation {
                broken: HISTORY,
                at: run.ended,
                evidence,
            });
            anomaly.name.clone_into(&mut run.cause);
        }
        let unknown = findings
            .unknown
            .as_ref()
            .filter(|_| !findings.is_violated() && !findings.lacks_evidence);
        run.unknown
            .extend(unknown.map(|why| format!("{HISTORY}: {why}")));
        !findings.lacks_evidence
    }
}
