//! The operations that read every key at the end of a run: their choice, and whether they show a loss.

use netsplit::kv::{Key, Value};
use netsplit::{LogOp, OpArgs, OpKind};

use crate::fault_log::FaultLog;
use crate::history::{AnyHistory, Exchange, Payload};
use crate::profile::{CheckedOperations, Property};
use crate::{CheckerHistories, Checkers, Declared};

/// Arguments of requests that are only inspected, and never sent.
pub const SAMPLE: OpArgs = OpArgs {
    key: Key(0),
    value: Value { name: 0, bytes: 0 },
    known: None,
};

/// Indexes of the mode's first read operation, and of the first one that each guarantee about the final state can judge. `kinds` are
/// those of the mode's operations, and `sample` makes a request of one.
///
/// A view may translate a read only with its response, and nothing tells which reads a custom checker can judge. So if no operation is
/// known to fit, all reads are chosen.
pub fn choose(
    checkers: &Checkers,
    kinds: &[OpKind],
    sample: &dyn Fn(usize) -> Box<dyn Payload>,
) -> Vec<usize> {
    let of_kind = |kind| (0..kinds.len()).filter(move |index| kinds[*index] == kind);
    if checkers.iter().any(Declared::is_custom) {
        return of_kind(OpKind::Read).collect();
    }
    let mut chosen: Vec<usize> = of_kind(OpKind::Read).take(1).collect();
    let profiles = checkers.iter().map(|checker| &checker.profile);
    for profile in profiles.filter(|profile| profile.has(Property::NeedsFinalReads)) {
        let fits = |index: &usize| is_enough(&profile.operations, Exchange::of(&*sample(*index)));
        if let Some(read) = of_kind(OpKind::Read).find(fits) {
            chosen.push(read);
        } else if !of_kind(OpKind::ReadWrite).any(|index| fits(&index)) {
            chosen.extend(of_kind(OpKind::Read));
        }
    }
    chosen.sort_unstable();
    chosen.dedup();
    chosen
}

/// Whether a history would violate `durable`, `last_write_wins`, or a custom guarantee about the final state, if it ended here.
pub fn show_loss(checkers: &Checkers, history: AnyHistory<'_>, faults: &FaultLog) -> bool {
    let mut histories = CheckerHistories::new(history, true);
    checkers
        .iter()
        .any(|declared| declared.checker.shows_loss(&mut histories, faults))
}

/// Whether the response to a read shows all that a guarantee needs of the final state of its key.
fn is_enough(operations: &CheckedOperations, read: Exchange<'_>) -> bool {
    match operations {
        CheckedOperations::Store(view, _) => view.selects(read),
        CheckedOperations::Log(view, is_judged) => match view.apply(read).map(|call| call.deed) {
            Some(LogOp::Reads { from, .. } | LogOp::Looks { at: from, .. }) => is_judged(from),
            Some(LogOp::Appends(_)) | None => false,
        },
        // All reads are chosen.
        _ => false,
    }
}
