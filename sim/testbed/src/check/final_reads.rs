//! Choice of the operations that read every key at the end of a run.

use netsplit::kv::{Key, Value};
use netsplit::{Config, Guarantee, LogOp, Mode, OpArgs, OpKind, Protocol, ReadFrom};

/// Arguments of requests that are only inspected, and never sent.
pub(crate) const SAMPLE: OpArgs = OpArgs {
    key: Key(0),
    value: Value { name: 0, bytes: 0 },
    known: None,
};

/// Indexes of the mode's first read operation, and of the first one that each guarantee about the final state can judge.
///
/// A view may translate a read only with its response. So if no operation is known to fit, all reads are chosen.
pub(crate) fn choose<M: Mode>(config: &Config<M>, guarantees: &[Guarantee<M>]) -> Vec<usize> {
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

/// Whether a guarantee is about the last value of each key. It is then checked only in complete runs, and the recovery must not
/// hide a loss by overwriting every key.
pub(crate) fn judges_final_state<P: Protocol>(guarantee: &Guarantee<P>) -> bool {
    matches!(
        guarantee,
        Guarantee::Durable(_) | Guarantee::NewestWins { .. }
    )
}

/// Whether the response to a read shows all that a guarantee needs of the final state of its key.
fn is_enough<M: Mode>(guarantee: &Guarantee<M>, read: impl Fn() -> M::Request) -> bool {
    match *guarantee {
        Guarantee::Durable(view) | Guarantee::NewestWins { view, .. } => {
            view(&read(), None).is_some()
        }
        Guarantee::BoundedLoss { view, .. } => match view(&read(), None).map(|call| call.deed) {
            Some(LogOp::Reads { from, .. } | LogOp::Looks { at: from, .. }) => {
                from == ReadFrom::Source
            }
            Some(LogOp::Appends(_)) | None => false,
        },
        Guarantee::Linearizable(_)
        | Guarantee::Sequential(_)
        | Guarantee::Genuine(_)
        | Guarantee::Monotonic(_)
        | Guarantee::ReadYourWrites { .. }
        | Guarantee::SessionOrder { .. }
        | Guarantee::SessionAffinity { .. }
        | Guarantee::Expires(_)
        | Guarantee::Limited { .. }
        | Guarantee::NoNeedlessRefusals { .. }
        | Guarantee::Registry { .. }
        | Guarantee::ExactlyOnce(_)
        | Guarantee::Fresh { .. }
        | Guarantee::Presence { .. }
        | Guarantee::UniqueIds(_)
        | Guarantee::Available { .. }
        | Guarantee::Prompt { .. } => true,
    }
}
