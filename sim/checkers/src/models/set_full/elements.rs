//! The anomalies of a linearizable set, element by element ([`Options::lists_each`](super::Options::lists_each)).
//!
//! The pass over the reads has told which elements break a rule. Only for these are the reads searched again, for the first that shows it.

use std::cell::LazyCell;

use netsplit::SortedSet;

use super::{Checker, Read};
use crate::{Anomaly, Findings};

/// Finds `duplicate`, `unexpected`, `stale` and `lost`, in the order in which their reads returned. `reads` are in that of their invocation.
pub(super) fn list(checker: &Checker<'_>, reads: &[Read<'_>]) -> Findings {
    let (history, names) = (checker.history, checker.names);
    let mut findings = Findings::default();
    let mut report = |name, value, what: &str, operations| {
        let text = format!("{} {what}", names.value(value));
        findings
            .anomalies
            .push(Anomaly::new(name, text, operations));
    };
    report_extras(checker, reads, &mut report);
    let sets =
        LazyCell::new(|| Vec::from_iter(reads.iter().map(|read| SortedSet::from_iter(read.2))));
    let (mut judged, mut never_read) = (0, 0);
    for element in &checker.elements {
        let (value, possible) = (element.value, element.possible);
        let is_phantom = |at: &usize| {
            possible.is_none_or(|added| added > reads[*at].1.returned)
                && sets[*at].contains(&&value)
        };
        if element.was_impossible
            && let Some(at) = (0..reads.len()).find(is_phantom)
        {
            let what = match possible {
                Some(_) => "was read before its add was invoked",
                None => "was read although its add failed",
            };
            report("unexpected", value, what, vec![reads[at].0]);
        }
        let Some((known_at, known)) = element.known else {
            continue;
        };
        let after = reads.partition_point(|read| read.1.invoked < known_at);
        // An element may be returned while it is being added.
        match after < reads.len() || element.last_present.is_some() {
            true => judged += 1,
            false => never_read += 1,
        }
        if element
            .last_absent
            .is_some_and(|read| history[read].invoked >= known_at)
            && let Some(at) = (after..reads.len()).find(|at| !sets[*at].contains(&&value))
        {
            let (name, what) = match element.last_absent == reads.last().map(|read| read.0) {
                true => ("lost", "is lost: the last read does not return it"),
                false => (
                    "stale",
                    "is stale: a read that was invoked after it was known does not return it",
                ),
            };
            report(name, value, what, vec![known, reads[at].0]);
        }
    }
    findings.anomalies.sort_by_cached_key(|anomaly| {
        let returned = anomaly
            .operations
            .last()
            .map(|read| history[*read].returned);
        let is_later_kind = (anomaly.name != "duplicate", anomaly.name != "unexpected");
        (returned, is_later_kind, anomaly.evidence.text.clone())
    });
    findings.judged = judged;
    findings.count("never-read-count", never_read);
    findings
}

/// Reports elements that a read returns twice, and those that nobody added.
fn report_extras(
    checker: &Checker<'_>,
    reads: &[Read<'_>],
    report: &mut impl FnMut(&'static str, u64, &str, Vec<usize>),
) {
    if !checker.unexpected.is_empty()
        || checker.elements.iter().any(|element| element.is_duplicated)
    {
        for (index, _, values) in reads {
            let mut met = SortedSet::new();
            if let Some(twice) = values.iter().find(|value| !met.insert(**value)) {
                report(
                    "duplicate",
                    *twice,
                    "was returned twice by one read",
                    vec![*index],
                );
            }
        }
    }
    for (value, read) in &checker.unexpected {
        report(
            "unexpected",
            *value,
            "was read although no client added it",
            vec![*read],
        );
    }
}
