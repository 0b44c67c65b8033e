//! Choice of the operations that read every key at the end of a run.

use netsplit::kv::{Key, Value};
use netsplit::{Config, Guarantee, LogOp, Mode, OpArgs, OpKind, ReadFrom};

/// Arguments of the requests on which views are tried.
const SAMPLE: OpArgs = OpArgs {
    key: Key(0),
    value: Value { name: 0, bytes: 0 },
    known: None,
};

/// Indexes of the mode's first read operation, and of the first one that each guarantee about the final state can judge.
pub(crate) fn choose<M: Mode>(config: &Config<M>, guarantees: &[Guarantee<M>]) -> Vec<usize> {
    let operations = M::OPERATIONS.iter().enumerate();
    let reads = operations.filter(|(_, operation)| operation.does == OpKind::Read);
    let mut chosen: Vec<usize> = reads.clone().take(1).map(|(index, _)| index).collect();
    for guarantee in guarantees.iter().filter(|it| needs_final_reads(it)) {
        let mut reads = reads.clone();
        let read = reads.find(|(_, it)| can_judge(guarantee, &(it.request)(config, SAMPLE)));
        chosen.extend(read.map(|(index, _)| index));
    }
    chosen.sort_unstable();
    chosen.dedup();
    chosen
}

/// Whether a guarantee is about the final state. Each such one has an arm in [`can_judge`].
fn needs_final_reads<M: Mode>(guarantee: &Guarantee<M>) -> bool {
    match guarantee {
        Guarantee::Durable(_) | Guarantee::NewestWins { .. } | Guarantee::BoundedLoss { .. } => {
            true
        }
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
        | Guarantee::Prompt { .. } => false,
    }
}

/// Whether the response to a read would show a lost write.
fn can_judge<M: Mode>(guarantee: &Guarantee<M>, read: &M::Request) -> bool {
    match *guarantee {
        Guarantee::Durable(view) | Guarantee::NewestWins { view, .. } => view(read, None).is_some(),
        Guarantee::BoundedLoss { view, .. } => match view(read, None).map(|call| call.deed) {
            Some(LogOp::Reads { from, .. } | LogOp::Looks { at: from, .. }) => {
                from == ReadFrom::Source
            }
            Some(LogOp::Appends(_)) | None => false,
        },
        _ => false,
    }
}
