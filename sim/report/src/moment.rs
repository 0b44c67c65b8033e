//! The moment of loss, as text.

use std::fmt::Write as _;

use netsplit::{Time, Violation};

use super::counted;
use super::steps::Steps;
use netsplit_search::moment::{Curve, Jump};

/// Width of the bar of a share of one.
const BAR: u64 = 30;

/// Time of the step with this number.
pub fn time_of(steps: &Steps, number: u64) -> Time {
    let count = steps.all.partition_point(|it| it.number <= number);
    steps.all[..count].last().map_or(Time::ZERO, |it| it.at)
}

/// The curve, and the steps at which it jumps.
pub fn text(curve: &Curve, violation: &Violation, steps: &Steps) -> String {
    let (tried, broken) = (curve.tried, violation.broken);
    let faults = match curve.drops_faults {
        true => {
            "\nfaults that have not begun at a step are left out, since nearly all continuations fail with them"
        }
        false => "",
    };
    let mut text = format!(
        "each row has a step, its time, and how many of {tried} random continuations from there violate `{broken}` ({}){faults}\n",
        counted(curve.runs, "run")
    );
    let jumps = curve.jumps();
    let mut shown = None;
    for (step, failed) in &curve.failed {
        let is_end = jumps
            .iter()
            .any(|it| [it.before.0, it.after.0].contains(step));
        // A flat stretch needs no line for each of its points.
        if is_end || shown.is_none_or(|it: u64| it.abs_diff(*failed) * 10 >= tried) {
            let (at, bar) = (
                time_of(steps, *step).to_string(),
                "#".repeat((failed * BAR / tried) as usize),
            );
            let _ = writeln!(
                text,
                "{}",
                format!("{step:>7} {at:>11}  {failed:>3} {bar}").trim_end()
            );
            shown = Some(*failed);
        }
    }
    for (place, jump) in jumps.iter().enumerate() {
        let verb = if place == 0 {
            "the run is lost"
        } else {
            "the share also jumps"
        };
        text += &jump_text(verb, *jump, tried, steps);
    }
    let is_doomed = curve
        .failed
        .values()
        .next()
        .is_some_and(|it| it * 2 >= tried);
    text.extend(jumps.is_empty().then_some(match is_doomed {
        true => "\nmost continuations fail from the first step on, so no rare order is needed. --why shows the steps that matter\n",
        false => "\nno single step decides. More --runs, or a scenario that `shrink` has made, may show one\n",
    }));
    text
}

fn jump_text(verb: &str, jump: Jump, tried: u64, steps: &Steps) -> String {
    let Jump { before, after } = jump;
    let shares = format!("from {} to {} of {tried}", before.1, after.1);
    if jump.is_exact() {
        let lines = String::from_iter(
            steps
                .numbered(after.0)
                .iter()
                .map(super::steps::Step::in_full),
        );
        return format!("\n{verb} in step {}, {shares}:\n{lines}", after.0);
    }
    let [from, until] = [before.0, after.0].map(|it| time_of(steps, it));
    format!(
        "\n{verb} within the steps {} to {}, {shares}: see --from {from} --until {until}, or give more --runs\n",
        before.0 + 1,
        after.0
    )
}
