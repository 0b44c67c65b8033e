//! `high-water`: `raise` of a mark to a number, and `read` of the highest one.

use super::*;

const RAISE: Operation = Operation::write("raise", "raise the mark", |turn| turn.fresh().into());
const READ: Operation = Operation::read("read", "read the mark", Reply::ANY);

const RULE: &str = "No read returns less than was acknowledged before it";

pub(crate) static HIGH_WATER: Workload =
    Workload::new("high-water", RULE, &[RAISE, READ], check, KEEPS_DATA);

fn check(history: &mut Check<'_, '_>) -> Checked {
    history.each_key("the mark never falls", convert, judge)
}

/// The input is the number of a `raise`. The output is that of a `read`, unless it is nil.
fn convert(call: &Call<'_, '_>, _: &mut Words) -> Conversion<Option<i64>, Option<i64>> {
    let mark = call.output.filter(|mark| !mark.is_nil());
    match call.f() {
        "raise" => Ok((Some(call.integer(call.input)?), None)),
        "read" => Ok((None, mark.map(|it| call.integer(it).map(Some)).transpose()?)),
        _ => Err(call.unknown()),
    }
}

fn judge(history: &[Judged<Option<i64>, Option<i64>>], names: &dyn Names) -> Findings {
    let mut findings = Findings::default();
    let done = || (0..).zip(history).filter(|(_, it)| it.output().is_some());
    for (index, read) in done().filter(|(_, it)| it.input.is_none()) {
        let before = done().filter(|(_, it)| it.returned < read.invoked);
        let Some((least, raise)) = before.filter_map(|(at, it)| Some((it.input?, at))).max() else {
            continue;
        };
        findings.judged += 1;
        if read.output() < Some(&Some(least)) {
            findings.report("fallen-mark", || {
                let text = format!(
                    "expected {} to read {least} or more",
                    names.operation(index)
                );
                (text, vec![raise, index])
            });
        }
    }
    findings.or_unknown("no read began after a raise had returned")
}
