//! Valid and invalid histories, malformed files, and random input.

mod ambiguous;
mod etcd;
mod evidence;
mod formats;
mod models;
mod parse;
mod properties;
mod workloads;

use netsplit_format::diagnostic;
use netsplit_format::source::Source;

use super::{CheckReport, InitialValue, Model, check, check_from};
use netsplit_checkers::{BUDGET, CheckResult};

/// The report on a file whose registers are known to begin as nil.
#[track_caller]
fn from_nil(model: Model, text: &str) -> CheckReport {
    let initial = (!matches!(model, Model::Set | Model::Ids)).then(InitialValue::nil);
    let source = Source::new("history", text);
    match check_from(&source, model, BUDGET, initial.as_slice()) {
        Ok(report) => report,
        Err(problem) => panic!("{problem}"),
    }
}

#[track_caller]
fn found(model: Model, text: &str) -> CheckResult {
    from_nil(model, text).result
}

/// For a history that shows how a file is read, and may be too short to be evidence.
#[track_caller]
fn assert_acquitted(model: Model, text: &str) {
    let report = from_nil(model, text);
    assert!(
        report.result == CheckResult::Holds || report.findings.lacks_evidence,
        "{report}"
    );
}

#[track_caller]
fn assert_holds(model: Model, text: &str) {
    assert_eq!(found(model, text), CheckResult::Holds);
}

#[track_caller]
fn assert_violated(model: Model, text: &str) -> String {
    match found(model, text) {
        CheckResult::Violated(evidence) => evidence.to_string(),
        result => panic!("{result:?}"),
    }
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
