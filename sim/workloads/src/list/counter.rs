//! `counter`, `g-counter` and `pn-counter`: `add` of a number, and `read` of the sum.

use netsplit_checkers::{counter, eventual_counter};

use super::*;
use crate::check::initial::withdraw;

/// The largest amount of an add at a real server. With equal amounts, an add that is lost and one that counts twice would cancel.
const MAX_AMOUNT: u64 = 100;

const READ: Operation = Operation::read("read", "read a counter", Reply::INTEGER);

const fn add(about: &'static str, amount: fn(&mut Turn<'_>) -> Datum) -> Operation {
    Operation::write("add", about, amount).with_fields(|amount| vec![("delta", amount.clone())])
}

const RAISE: Operation = add("raise a counter", |turn| match turn.given {
    Some(_) => (1 + turn.below(MAX_AMOUNT)).into(),
    None => turn.below(5).into(),
});

const CHANGE: Operation = add("raise or lower a counter", |turn| {
    // At a real server most amounts are positive. Lost adds would otherwise sum to about 0, as those that may not have happened do.
    let (least, count) = turn
        .given
        .map_or((-5, 10), |_| (-(MAX_AMOUNT as i64) / 2, 2 * MAX_AMOUNT));
    (least + turn.below(count) as i64).into()
});

/// Jepsen's counter, of which every read is judged.
pub(crate) static COUNTER: Workload = Workload {
    flags: &["--initial"],
    ..Workload::new(
        "counter",
        "Every read lies between the acknowledged and the attempted adds",
        &[RAISE, READ],
        check_bounds,
        KEEPS_DATA,
    )
};

/// Maelstrom's counter, of which the reads with `:final? true` are judged.
pub(crate) static G_COUNTER: Workload = Workload {
    name: "g-counter",
    about: "Final reads return the sum of the adds",
    final_reads: &["read"],
    check: check_final_reads,
    ..COUNTER
};

pub(crate) static PN_COUNTER: Workload = Workload {
    name: "pn-counter",
    about: "Final reads return the sum of the adds, which may be negative",
    operations: &[CHANGE, READ],
    ..G_COUNTER
};

/// The value that the options give the counter at first.
fn initial(history: &Check<'_, '_>) -> Result<Option<i64>, ScenarioError> {
    let mut last = None;
    for given in &history.options.initial {
        let number = match given.parts() {
            (None, "nil") => Some(0),
            (None, value) => value.parse().ok(),
            (Some(_), _) => None,
        };
        let message = "the initial value of a counter is one whole number for all keys";
        let refusal =
            || ScenarioError::new(history.source, None, message).help("as in `--initial 10`");
        last = Some(number.ok_or_else(refusal)?);
    }
    Ok(last)
}

/// The value that a read returned, if it was done. A counter that was never written reads as nil in most stores.
fn sum(call: &Call<'_, '_>) -> Result<Option<i64>, ScenarioError> {
    let sum = call.output.map(|sum| match sum.is_nil() {
        true => Ok(0),
        false => call.integer(sum),
    });
    sum.transpose()
}

/// Checks a counter from the given value, or else from 0. In that case a read before every add may show another beginning, and the
/// result is unknown if the history holds from there.
fn from_initial<I>(
    history: &[Judged<I, i64>],
    given: Option<i64>,
    is_add: impl Fn(&I) -> bool,
    check: impl Fn(i64) -> Findings,
) -> Findings {
    let mut findings = check(given.unwrap_or(0));
    let may_count = |it: &&Judged<I, i64>| is_add(&it.input) && it.outcome != Outcome::Failed;
    let first_add = history
        .iter()
        .find(may_count)
        .map_or(u64::MAX, |it| it.invoked);
    let mut early = history
        .iter()
        .filter(|it| !is_add(&it.input) && it.returned < first_add);
    if given.is_none()
        && !findings.anomalies.is_empty()
        && let Some(&start) = early.find_map(Judged::output)
        && check(start).anomalies.is_empty()
    {
        withdraw(&mut findings, &[("", &start.to_string())]);
    }
    findings
}

fn check_bounds(history: &mut Check<'_, '_>) -> Checked {
    use netsplit_checkers::counter::{Input, Options};
    let convert = |call: &Call<'_, '_>, _: &mut Words| match call.f() {
        "add" => Ok((Input::Add(call.integer(call.argument())?), None)),
        "read" => Ok((Input::Read, sum(call)?)),
        _ => Err(call.unknown()),
    };
    let (given, is_add) = (initial(history)?, |it: &_| matches!(it, Input::Add(_)));
    let guarantee = "every read lies between the acknowledged and the attempted adds";
    history.each_key(guarantee, convert, |history, names| {
        from_initial(history, given, is_add, |initial| {
            let mut options = Options::default();
            options.initial = initial;
            counter::check(history, &options, names)
        })
    })
}

fn check_final_reads(history: &mut Check<'_, '_>) -> Checked {
    use eventual_counter::{Input, Options};
    let convert = |call: &Call<'_, '_>, _: &mut Words| match call.f() {
        "add" => Ok((Input::Add(call.integer(call.argument())?), None)),
        "read" if call.is_final() => Ok((Input::FinalRead, sum(call)?)),
        "read" => Ok((Input::Read, sum(call)?)),
        _ => Err(call.unknown()),
    };
    let (given, is_add) = (initial(history)?, |it: &_| matches!(it, Input::Add(_)));
    let (agree, guarantee) = (
        history.options.replicas_agree,
        "final reads return the sum of the adds",
    );
    history.each_key(guarantee, convert, |history, names| {
        from_initial(history, given, is_add, |initial| {
            let mut options = Options::default();
            (options.initial, options.agree) = (initial, agree);
            eventual_counter::check(history, &options, names)
        })
    })
}
