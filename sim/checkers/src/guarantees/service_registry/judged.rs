//! Number of the reads of a registry that its bounds in time judge.

use netsplit::kv::Key;
use netsplit::{SortedMap, Time};

use super::{Bounds, RegistryHistory, RegistryRead};
use crate::guarantees::prelude::*;

/// Counts the reads of keys that have an update. One is judged if an update was due, and no fault excuses it. If a publisher crashed,
/// some read must be late enough to miss its registration.
pub(super) fn count(history: &RegistryHistory, run: FinishedRun<'_>, bounds: Bounds) -> Judged {
    let Bounds {
        lag,
        gone,
        recovery,
    } = bounds;
    let fault_free = FaultFree::new(run.faults, recovery);
    // For each key the first time from which `lag` counts, and the first crash of a client that had published under it.
    let mut firsts: SortedMap<Key, (Time, Time)> = SortedMap::new();
    for update in &history.updates {
        let Some(Moment { at, .. }) = update.acknowledged else {
            continue;
        };
        let begins = run.faults.due_from(at, recovery);
        let (first, crashed) = firsts.entry(update.key).or_insert((begins, Time::NEVER));
        *first = begins.min(*first);
        let crashes = run.faults.crashes_in(update.client, at, *crashed);
        if let (Some(_), Some(crash)) = (update.value, crashes.first()) {
            *crashed = *crash;
        }
    }
    let is_due = |read: &RegistryRead, since: Time, bound| {
        let from = earlier(read.invoked.at, bound);
        since < from && fault_free.is_undisturbed(read.client, from, read.returned.at)
    };
    let reads = history.reads.iter();
    let mut reads = reads.filter_map(|read| Some((read, *firsts.get(&read.key)?)));
    let are_judged = reads
        .clone()
        .map(|(read, (since, _))| (read.invoked.at, is_due(read, since, lag)));
    run.count(are_judged, || run.lacks(recovery, lag))
        .or_lacks(|| {
            let is_missed = firsts.values().any(|(_, crashed)| *crashed < Time::NEVER)
                && !reads.any(|(read, (_, crashed))| is_due(read, crashed, gone));
            is_missed.then_some(Requirement::DeadClient(gone))
        })
}
