//! Lengths of queues and messages: `queues_are_bounded` and `messages_are_bounded`.

use netsplit::invariant::InvariantViolation;
use netsplit::{LossyQueue, NodeId};

use super::super::data::Data;

/// Checks the sizes of the queue and of the last messages of a data server.
pub(super) fn check_bounds(id: NodeId, data: &Data, found: &mut Vec<InvariantViolation>) {
    let options = &data.config.options.data;
    let changes = ("changes", data.notify_queue.waiting(), options.notify_queue);
    check_queue(id, changes, found);
    let (request, response) = data.batch_sizes;
    check_message(
        id,
        ("a comparison request", request, options.compare_batch),
        found,
    );
    check_message(
        id,
        ("a comparison response", response, options.reply_batch),
        found,
    );
}

#[inline(always)]
pub(super) fn check_queue(
    id: NodeId,
    (name, waiting, bound): (&str, usize, usize),
    found: &mut Vec<InvariantViolation>,
) {
    if waiting > bound {
        let evidence = format!("the queue {name} of {id} has length {waiting} ({bound} allowed)");
        found.push(InvariantViolation::new("queues_are_bounded", evidence));
    }
}

#[inline(always)]
pub(super) fn check_message(
    id: NodeId,
    (message, number, most): (&str, usize, usize),
    found: &mut Vec<InvariantViolation>,
) {
    if number > most {
        let evidence = format!("{message} of {id} has {number} registrations ({most} allowed)");
        found.push(InvariantViolation::new("messages_are_bounded", evidence));
    }
}
