//! Bugs in the responses to clients.

use netsplit::injected_bug::Bug;
use netsplit::kv::Key;
use netsplit::{Now, Process, SortedMap};

use super::super::message::Message;
use super::super::node::Node;
use super::super::request::{Request, Response};
use super::shared::{In, Out, read, request};

pub(super) fn answers_what_nobody_wrote(message: &mut Message) -> bool {
    if let Message::Response { response, .. } = message
        && let Response::Found(_, Some(value), _) = &mut **response
    {
        value.name += 1 << 40;
    }
    true
}

#[derive(Clone, Default)]
pub(super) struct AcknowledgesWithoutWriting {
    writes: u64,
}

impl Bug<Node> for AcknowledgesWithoutWriting {
    fn step(&mut self, node: &mut Node, now: Now, input: In, out: &mut Out) {
        let is_write = matches!(request(&input), Some(Request::Put(..)));
        self.writes += u64::from(is_write);
        let before = (is_write && self.writes.is_multiple_of(3)).then(|| node.clone());
        node.step(now, input, out);
        if let Some(before) = before {
            *node = before;
        }
    }
}

#[derive(Clone, Default)]
pub(super) struct AnswersFromMemory {
    first: SortedMap<Key, Response>,
    reads: u64,
}

impl Bug<Node> for AnswersFromMemory {
    fn step(&mut self, node: &mut Node, now: Now, input: In, out: &mut Out) {
        if let Some((key, response)) = read(node, now, input, out)
            && matches!(response, Response::Found(_, Some(_), _))
        {
            self.reads += 1;
            let first = *self.first.entry(key).or_insert(*response);
            if self.reads.is_multiple_of(3) {
                *response = first;
            }
        }
    }
}

#[derive(Clone, Default)]
pub(super) struct ServesExpired {
    last: SortedMap<Key, Response>,
}

impl Bug<Node> for ServesExpired {
    fn step(&mut self, node: &mut Node, now: Now, input: In, out: &mut Out) {
        let Some((key, response)) = read(node, now, input, out) else {
            return;
        };
        match response {
            Response::Found(_, Some(_), _) => {
                self.last.insert(key, *response);
            }
            // No record is left: it expired. A deleted key still has its tombstone.
            Response::Found(_, None, None) => {
                *response = self.last.get(&key).copied().unwrap_or(*response);
            }
            _ => {}
        }
    }
}
