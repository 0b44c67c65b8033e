//! Valid and invalid histories, malformed files, and random input.

mod ambiguous;
mod etcd;
mod evidence;
mod formats;
mod models;
mod parse;
mod properties;
mod runs;
mod workloads;

use netsplit_checkers::{BUDGET, Findings};
use netsplit_format::diagnostic;
use netsplit_format::source::{ScenarioError, Source};

use crate::list::counter::COUNTER;
use crate::list::ids::IDS;
use crate::list::register::{CAS_REGISTER, KV, REGISTER};
use crate::list::set::SET;
use crate::{CheckOptions, CheckReport, InitialValue, Workload, find};

type Model = &'static Workload;

fn check_from(
    source: &Source,
    model: Model,
    budget: u64,
    initial: &[InitialValue],
) -> Result<CheckReport, ScenarioError> {
    let options = CheckOptions {
        model: Some(model),
        budget,
        initial: initial.to_vec(),
        ..CheckOptions::default()
    };
    crate::check(source, &options)
}

fn check_as(source: &Source, model: Model, budget: u64) -> Result<CheckReport, ScenarioError> {
    check_from(source, model, budget, &[])
}

/// The report on a file whose registers are known to begin as nil.
#[track_caller]
fn from_nil(model: Model, text: &str) -> CheckReport {
    let initial = model.flags.contains(&"--initial").then(InitialValue::nil);
    let source = Source::new("history", text);
    match check_from(&source, model, BUDGET, initial.as_slice()) {
        Ok(report) => report,
        Err(problem) => panic!("{problem}"),
    }
}

#[track_caller]
fn found(model: Model, text: &str) -> Findings {
    from_nil(model, text).findings
}

/// For a history that shows how a file is read, and may be too short to be evidence.
#[track_caller]
fn assert_acquitted(model: Model, text: &str) {
    let report = from_nil(model, text);
    assert!(
        report.findings.holds() || report.findings.lacks_evidence,
        "{report}"
    );
}

#[track_caller]
fn assert_holds(model: Model, text: &str) {
    assert_eq!(found(model, text).is_valid(), Some(true));
}

#[track_caller]
fn assert_violated(model: Model, text: &str) -> String {
    let report = from_nil(model, text);
    assert!(report.findings.is_violated(), "{report}");
    report.evidence
}

/// Events from lines such as `0 invoke write 3`.
fn events(lines: &str) -> String {
    let event = |line: &str| {
        let mut words = line.trim().splitn(4, ' ');
        let mut word = || words.next().unwrap_or("nil");
        let (process, kind, f, value) = (word(), word(), word(), word());
        format!("{{:process {process}, :type :{kind}, :f :{f}, :value {value}}}\n")
    };
    let lines = lines.lines().filter(|line| !line.trim().is_empty());
    lines.map(event).collect()
}
