//! Unique ids in recorded histories.

use netsplit_checkers::{Numbers, Operation, Outcome, unique_ids};

use super::read::history::RecordedHistory;
use super::registers::register_op::Values;

/// The operations that returned an id which was issued before, each after the first one with that id.
pub(super) fn check(recorded: &RecordedHistory<'_>, positions: &[usize]) -> Vec<(usize, usize)> {
    let mut numbers = Values::default();
    let history = Vec::from_iter(positions.iter().map(|&position| {
        let id = recorded.operations[position].output();
        let id = id.map(|id| u64::from(numbers.number(&id.to_string())));
        Operation::new(0, (), id.map_or(Outcome::Unknown, Outcome::Ok), 0, 0)
    }));
    let mut options = unique_ids::Options::default();
    options.lists_each = true;
    let found = unique_ids::check(&history, &options, &Numbers).anomalies;
    let pairs = found.iter().map(|it| (it.operations[0], it.operations[1]));
    Vec::from_iter(pairs.map(|(first, again)| (positions[first], positions[again])))
}
