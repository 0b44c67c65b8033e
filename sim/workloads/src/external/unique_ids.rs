//! Unique ids in recorded histories: the first rule of [`unique_ids`], since ids of other systems need not grow.

use netsplit::{GeneratedId, NodeId, OpId, SortedMap, Time};

use super::read::history::RecordedHistory;
use netsplit_checkers::history::Moment;
use netsplit_checkers::unique_ids::{self, IssuedId};

/// The operations that returned an id which was issued before, each after the first one with that id.
pub(super) fn check(recorded: &RecordedHistory<'_>, positions: &[usize]) -> Vec<(usize, usize)> {
    let mut numbers: SortedMap<String, u64> = SortedMap::new();
    let mut issued = Vec::new();
    for &position in positions {
        let operation = &recorded.operations[position];
        let Some(id) = operation.output() else {
            continue;
        };
        let next = numbers.len() as u64;
        let id = *numbers.entry(id.to_string()).or_insert(next);
        let moment = |order| Moment {
            at: Time::ZERO,
            order,
        };
        issued.push(IssuedId {
            client: NodeId::client(1),
            op: OpId(position as u32),
            generated: GeneratedId { id, maker: 0 },
            invoked: moment(operation.invoked),
            returned: moment(operation.returned),
        });
    }
    unique_ids::find_duplicates(&issued)
        .iter()
        .map(|(first, again)| (first.op.0 as usize, again.op.0 as usize))
        .collect()
}
