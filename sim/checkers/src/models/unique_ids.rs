//! Unique ids: no id is issued twice. An id whose response was lost is left out.

use crate::util::{Map, done};
use crate::{Anomaly, Findings, Names, Operation};

/// A request for an id has no argument.
pub type Input = ();

/// The id.
pub type Output = u64;

/// Options of [`check`].
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Options {
    /// Whether each repetition is an anomaly `duplicate` of its own, for a caller that joins the findings of several generators. That
    /// caller also decides whether they have judged enough.
    pub lists_each: bool,
}

/// Finds `duplicate-id`.
pub fn check(
    history: &[Operation<Input, Output>],
    options: &Options,
    names: &dyn Names,
) -> Findings {
    let mut findings = Findings::default();
    for (id, first, again) in duplicates(&mut done(history).map(|(index, _, id)| (index, *id))) {
        if options.lists_each {
            let text = format!("{} was issued twice", names.value(id));
            findings
                .anomalies
                .push(Anomaly::new("duplicate", text, vec![first, again]));
            continue;
        }
        findings.report("duplicate-id", || {
            let (one, other) = (names.operation(first), names.operation(again));
            let text = format!(
                "expected each id once, but {one} and {other} both got {}",
                names.value(id)
            );
            (text, vec![first, again])
        });
    }
    // The first id has none to repeat.
    findings.judged = done(history).skip(1).count() as u64;
    match options.lists_each {
        true => findings,
        false => findings.or_unknown("fewer than two ids were issued"),
    }
}

/// Each repeated id, with the index of the first operation that got it and that of the later one.
pub(crate) fn duplicates(ids: &mut dyn Iterator<Item = (usize, u64)>) -> Vec<(u64, usize, usize)> {
    let mut firsts = Map::default();
    let with_first = ids.map(|(index, id)| (id, *firsts.entry(id).or_insert(index), index));
    with_first
        .filter(|(_, first, index)| first != index)
        .collect()
}
