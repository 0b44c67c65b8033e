//! Check of a run against the bounds under `[expect]`: `rate`, `replicated_rate`, `latency` and `lag`.

use netsplit::plural::counted;
use netsplit::{Span, Violation, counterexample};

use super::{Performance, percentile};
use crate::setup::bounds::{LeastRate, MostTimes, PerformanceBounds};

/// Adds a violation for each bound that the run misses, and a reason for each that it has no samples for.
pub(crate) fn check(
    bounds: &PerformanceBounds,
    performance: &Performance,
    violations: &mut Vec<Violation>,
    unknown: &mut Vec<String>,
) {
    let [rate, replicated_rate, latency, lag] = PerformanceBounds::NAMES;
    let mut violate = |broken, text: Option<String>| {
        let evidence = text.map(|text| counterexample!(TooSlow, [], "{text}"));
        violations.extend(
            evidence.map(|evidence| Violation::new(broken, performance.window.end, evidence)),
        );
    };
    let replicated = performance.replicated().unwrap_or_default();
    for (name, least, count, what) in [
        (
            rate,
            &bounds.rate,
            performance.succeeded(),
            "operations succeeded",
        ),
        (
            replicated_rate,
            &bounds.replicated_rate,
            replicated,
            "writes reached every replica",
        ),
    ] {
        violate(
            name,
            least
                .as_ref()
                .and_then(|least| too_slow(least, count, what, performance)),
        );
    }
    for (name, most, samples, what) in [
        (
            latency,
            &bounds.latency,
            performance.latencies(),
            "successful operation",
        ),
        (
            lag,
            &bounds.lag,
            performance.lags().unwrap_or_default(),
            "acknowledged write",
        ),
    ] {
        if samples.is_empty() && !most.is_empty() {
            unknown.push(format!(
                "`{name}` was not checked: the fault phase has no {what}"
            ));
        }
        violate(name, too_long(most, &samples, what));
    }
    unknown.extend(undecided_lag(&bounds.lag, performance));
}

/// The lag of a write that some replica lacks at the end of the run is only known to exceed its age. Returns the reason why that leaves a
/// bound undecided.
fn undecided_lag(most: &MostTimes, performance: &Performance) -> Option<String> {
    let (writes, lags) = (performance.writes.as_ref()?, performance.lags()?);
    let lacking = writes.iter().filter(|it| it.spread.is_none()).count();
    let is_undecided = |&&(_, percent, limit): &&(&str, usize, Span)| {
        let spread = writes.iter().filter(|it| it.spread.is_some());
        let in_time = spread.filter(|it| performance.lag(it) <= limit).count();
        percentile(&lags, percent).is_some_and(|it| it <= limit)
            && in_time * 100 < writes.len() * percent
    };
    let (name, _, limit) = most.iter().find(is_undecided)?;
    Some(format!(
        "`lag` was not checked: the run ended before {name} could exceed {limit}, and some replica still lacked {}",
        counted(lacking, "write")
    ))
}

fn too_slow(least: &LeastRate, count: usize, what: &str, of: &Performance) -> Option<String> {
    let (rate, duration) = (of.per_second(count), of.duration());
    let expected = &least.text;
    (!least.is_reached(count, duration)).then(|| {
        format!("{rate:.1} {what} a second, {count} in {duration} (expected: at least {expected})")
    })
}

fn too_long(most: &MostTimes, samples: &[Span], what: &str) -> Option<String> {
    let missed = most.iter().filter_map(|&(name, percent, limit)| {
        let found = percentile(samples, percent).filter(|found| *found > limit)?;
        let millis = found.as_millis_f64();
        Some(format!(
            "{name} is {millis:.3} ms (expected: at most {limit})"
        ))
    });
    let missed: Vec<String> = missed.collect();
    let samples = counted(samples.len(), what);
    (!missed.is_empty()).then(|| format!("of {samples}, {}", missed.join(", and ")))
}
