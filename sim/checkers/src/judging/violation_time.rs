//! Time of a violation: the first instant at which a history shows it.

use netsplit::{Span, Time, Violation};

use crate::fault_log::FaultLog;
use crate::history::AnyHistory;
use crate::profile::Property;
use crate::{CheckerHistories, Declared, Findings};

/// The violation of a guarantee, given the findings in the whole history.
///
/// Of many violations a checker shows only some. The result has the time of the earliest one, so its evidence begins with that one.
pub(super) fn locate(
    declared: &Declared,
    history: AnyHistory<'_>,
    faults: &FaultLog,
    findings: &Findings,
) -> Option<Violation> {
    let (at, earliest) = match findings.violated_at {
        Some(at) => (at, None),
        None => find(declared, history, faults),
    };
    let profile = &declared.profile;
    let (evidence, notes) = match earliest {
        Some(earliest) if profile.has(Property::ShowsPrefixOnly) => earliest.cases(),
        Some(earliest) if !profile.has(Property::ShowsEarliest) => {
            findings.cases_including(&earliest)
        }
        _ => findings.cases(),
    }?;
    let mut violation = Violation::new(declared.name, at, evidence);
    violation.notes = notes;
    if profile.fault_free_time > Span::ZERO {
        violation.notes.extend(faults.queue_drops.hint(at));
    }
    Some(violation)
}

/// The time at which a history first violates a guarantee that it violates as a whole, and the findings until then.
///
/// Most guarantees are safety properties: a history that violates one still does when it goes on. So a binary search over its
/// prefixes finds the shortest one. A guarantee about the state after the recovery is violated at the end of the run.
fn find(
    declared: &Declared,
    history: AnyHistory<'_>,
    faults: &FaultLog,
) -> (Time, Option<Findings>) {
    let times = history.moments();
    let check_prefix = |length: usize| {
        let mut faults = faults.clone();
        faults.run_ended(times[length - 1]);
        let mut prefix = CheckerHistories::new(history.prefix(length), false);
        declared.check(&mut prefix, &faults.for_guarantee(declared.name))
    };
    // The prefix of length `passing` has no violation, that of length `violated` has one, or is the whole history.
    let (mut passing, mut violated) = (0, times.len() + 1);
    let mut first = None;
    while violated - passing > 1 {
        let middle = passing.midpoint(violated);
        let findings = check_prefix(middle);
        if findings.is_violated() {
            (violated, first) = (middle, Some(findings));
        } else {
            passing = middle;
        }
    }
    let at = times.get(violated - 1).copied();
    (at.unwrap_or_else(|| faults.run_end()), first)
}

#[cfg(test)]
mod tests {
    use crate::history::History;
    use netsplit::kv::{self, Key, Request, Response, Revision, Value};
    use netsplit::{Guarantee, Outcome};

    use super::*;
    use crate::kv_mode::KvMode;
    use crate::test_util::{c, ms};

    /// A write at 1 s, and then reads at 2, 3 and 4 s, which find it or not.
    fn history(reads: [bool; 3]) -> History<KvMode> {
        let mut history = History::default();
        let value = Value { name: 1, bytes: 8 };
        let write = history.invoke(ms(1_000), c(1), Request::Put(Key(0), value));
        let written = Response::Written(Revision(1));
        history.end(ms(1_100), write, Outcome::Ok(written));
        for (number, finds) in (2..).zip(reads) {
            let read = history.invoke(ms(number * 1_000), c(2), Request::Get(Key(0)));
            let revision = Revision(u64::from(finds));
            let found = Response::Found(finds.then_some(value), revision);
            history.end(ms(number * 1_000 + 100), read, Outcome::Ok(found));
        }
        history
    }

    #[test]
    fn violation_is_at_return_of_first_stale_read() {
        let linearizable = Declared::of(&Guarantee::<KvMode>::Linearizable(kv::view));
        let mut faults = FaultLog::new(Vec::new());
        faults.run_ended(ms(10_000));
        for (reads, at) in [
            ([false, true, true], 2_100),
            ([true, false, false], 3_100),
            ([true, true, false], 4_100),
            ([true, true, true], 10_000),
        ] {
            assert_eq!(
                find(&linearizable, history(reads).erased(), &faults).0,
                ms(at)
            );
        }
    }
}
