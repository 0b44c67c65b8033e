//! What guests report of themselves: the lines of Antithesis' SDKs, and the operations of a history.

use std::fmt::Display;

use netsplit::{Counterexample, NodeId, SortedMap, Span, Violation};
use netsplit_testbed::Source;
use netsplit_testbed::run::Run;
use netsplit_testbed::run::claims::{ClaimKind, Evidence};
use netsplit_testbed::run::tested::{Properties, PropertyKind};
use netsplit_workloads::CheckOptions;
use serde::Deserialize;
use serde::de::IgnoredAny;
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

/// The SDK for Go reports this as false in every program that is built without cgo. It is about the instrumentation that Antithesis
/// needs, and says nothing of the system.
const OF_THE_SDK: &str = "Go application under test compiled with CGO enabled";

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
    partial: SortedMap<NodeId, [Lines; 2]>,
    history: Vec<u8>,
}

/// Adds output, and returns the lines that it completes. A last line that is whole JSON needs no line end.
fn whole_values(lines: &mut Lines, more: Vec<u8>) -> Vec<u8> {
    let mut whole = lines.complete(more);
    let rest = lines.rest().trim_ascii();
    let mut values = serde_json::Deserializer::from_slice(rest).into_iter::<IgnoredAny>();
    if rest.ends_with(b"}") && values.all(|value| value.is_ok()) {
        whole.extend(lines.complete(b"\n".into()));
    }
    whole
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
        let (lines, operations) = (
            whole_values(of_lines, lines),
            whole_values(of_operations, operations),
        );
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
            // Writers that end no line leave several values in one.
            for value in serde_json::Deserializer::from_slice(line).into_iter::<Value>() {
                match value.and_then(|value| self.take_value(place, &value)) {
                    Ok(found) => reported.extend(found),
                    Err(why) => self.refuse(place, line, &why),
                }
            }
        }
        reported
    }

    fn refuse(&mut self, place: &dyn Display, line: &[u8], why: &dyn Display) {
        let text = || {
            format!(
                "{place} wrote a line for the SDK that cannot be read ({why}): {}",
                printable(line, 300)
            )
        };
        self.unreadable.get_or_insert_with(text);
    }

    /// Drops the part of a value that a guest has written before it went down.
    pub(crate) fn end_life(&mut self, node: NodeId) {
        self.partial.remove(&node);
    }

    fn take_value(
        &mut self,
        place: &dyn Display,
        object: &Value,
    ) -> serde_json::Result<Option<Reported>> {
        self.has_lines = true;
        self.is_set_up |= object.get("antithesis_setup").is_some();
        if let Some(seconds) = object[STOP_FAULTS].as_f64() {
            trace_note(format_args!("asks for {seconds} s without faults"));
            return Ok(Some(Reported::Calm(Span::millis(
                (seconds.min(LONGEST_CALM_SECONDS) * 1000.0) as u64,
            ))));
        }
        let Some(assertion) = object.get("antithesis_assert") else {
            trace_note(format_args!(
                "reports {}",
                printable(object.to_string(), 300)
            ));
            return Ok(None);
        };
        let assertion = Assertion::deserialize(assertion)?;
        let message = if assertion.message.is_empty() {
            &assertion.id
        } else {
            &assertion.message
        };
        if message == OF_THE_SDK {
            return Ok(None);
        }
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
        let evidence = match (self.history.is_empty(), model) {
            (true, "") => return self.properties.has_evidence(),
            (true, _) => Evidence::Lacking(format!(
                "no guest has written an operation to $NETSPLIT_HISTORY, so `{model}` was not checked"
            )),
            (false, _) => self.check_history(run, model),
        };
        let has_history = evidence.count() > 0;
        run.tested
            .of_mode
            .add(ClaimKind::History, HISTORY, evidence);
        has_history || self.properties.has_evidence()
    }

    /// Returns the operations that could have violated the model.
    fn check_history(&self, run: &mut Run, model: &str) -> Evidence {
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
                return Evidence::Count(0);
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
            let text = lines.fold(head, |text, line| {
                text + "\n  " + &printable(line, LONGEST_DETAILS)
            });
            let evidence = Counterexample::new(anomaly.evidence.kind, text);
            run.violations
                .push(Violation::new(HISTORY, run.ended, evidence));
            anomaly.name.clone_into(&mut run.cause);
        }
        let unknown = findings
            .unknown
            .as_ref()
            .filter(|_| !findings.is_violated() && !findings.lacks_evidence);
        run.unknown
            .extend(unknown.map(|why| format!("{HISTORY}: {why}")));
        let lack = findings
            .unknown
            .as_ref()
            .filter(|_| findings.lacks_evidence);
        Evidence::unless(
            lack.map(|why| format!("the history that the guests wrote proves nothing: {why}")),
            findings.judged,
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The number of failures that a guest reports by these writes.
    fn failures(writes: &[&str]) -> usize {
        let mut assertions = Assertions::default();
        let take = |text: &&str| {
            assertions.take(
                (NodeId::server(1), &"n1"),
                [text.as_bytes().into(), Vec::new()],
            )
        };
        let count = writes
            .iter()
            .flat_map(take)
            .filter(|it| matches!(it, Reported::Failure(_)))
            .count();
        assert_eq!(assertions.unreadable, None);
        count
    }

    fn false_always(message: &str) -> String {
        format!(
            r#"{{"antithesis_assert":{{"assert_type":"always","message":"{message}","condition":false}}}}"#
        )
    }

    #[test]
    fn assertion_counts_once_however_its_writes_end() {
        let line = false_always("m");
        let (first, rest) = line.split_at(line.len() - 1);
        assert_eq!(failures(&[&line]), 1);
        assert_eq!(failures(&[first, rest, "\n"]), 1);
        assert_eq!(failures(&[&format!("{line}{line}")]), 2);
    }

    #[test]
    fn report_of_the_sdk_about_its_own_build_fails_nothing() {
        assert_eq!(failures(&[&false_always(OF_THE_SDK), "\n"]), 0);
    }
}
