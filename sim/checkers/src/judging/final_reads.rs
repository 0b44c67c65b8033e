//! The operations that read every key at the end of a run: their choice, and whether they show a loss.

use netsplit::kv::{Key, Value};
use netsplit::{Config, Guarantee, LogOp, Mode, OpArgs, OpKind};

use crate::custom;
use crate::guarantees::durable;
use crate::history::History;
use crate::profile::{CheckedOperations, CheckerProfile, Property};

/// Arguments of requests that are only inspected, and never sent.
pub const SAMPLE: OpArgs = OpArgs {
    key: Key(0),
    value: Value { name: 0, bytes: 0 },
    known: None,
};

/// Indexes of the mode's first read operation, and of the first one that each guarantee about the final state can judge.
///
/// A view may translate a read only with its response. So if no operation is known to fit, all reads are chosen.
pub fn choose<M: Mode>(config: &Config<M>, guarantees: &[Guarantee<M>]) -> Vec<usize> {
    let of_kind = |kind| (0..M::OPERATIONS.len()).filter(move |it| M::OPERATIONS[*it].does == kind);
    let mut chosen: Vec<usize> = of_kind(OpKind::Read).take(1).collect();
    for guarantee in guarantees {
        let fits =
            |it: &usize| is_enough(guarantee, || (M::OPERATIONS[*it].request)(config, SAMPLE));
        if let Some(read) = of_kind(OpKind::Read).find(fits) {
            chosen.push(read);
        } else if !of_kind(OpKind::ReadWrite).any(|it| fits(&it)) {
            chosen.extend(of_kind(OpKind::Read));
        }
    }
    chosen.sort_unstable();
    chosen.dedup();
    chosen
}

/// Whether a history would violate `durable`, or a custom guarantee about the final state, if it ended here.
pub fn show_loss<M: Mode>(config: &Config<M>, history: &History<M>) -> bool {
    let durable = M::promises(config).into_iter().filter_map(|it| match it {
        Guarantee::Durable(view) => Some(durable::check(&history.calls(view))),
        _ => None,
    });
    let customs = M::custom_guarantees(config).into_iter();
    let eventual = customs.filter(|it| it.is_eventual());
    let mut results = durable.chain(eventual.map(|it| custom::check(&it, history, true)));
    results.any(|it| it.is_violated())
}

/// Whether the response to a read shows all that a guarantee needs of the final state of its key.
fn is_enough<M: Mode>(guarantee: &Guarantee<M>, read: impl Fn() -> M::Request) -> bool {
    let profile = CheckerProfile::of(guarantee);
    if !profile.has(Property::NeedsFinalReads) {
        return true;
    }
    match profile.operations {
        CheckedOperations::Store(view, _) => view(&read(), None).is_some(),
        CheckedOperations::Log(view, is_judged) => {
            match view(&read(), None).map(|call| call.deed) {
                Some(LogOp::Reads { from, .. } | LogOp::Looks { at: from, .. }) => is_judged(from),
                Some(LogOp::Appends(_)) | None => false,
            }
        }
        // All reads are chosen.
        _ => false,
    }
}
