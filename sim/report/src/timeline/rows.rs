//! Rows of a recorded run, as its page reads them. Times are in microseconds, nodes are indices.

use serde::{Serialize, Serializer};

/// A message. It is written as a row of numbers, a third of the size of named fields; `model.js` has the names.
pub(super) struct Message {
    pub(super) sent: u64,
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) arrives: Option<u64>,
    pub(super) kind: usize,
    pub(super) says: usize,
    pub(super) lost: Option<usize>,
    pub(super) source: Option<usize>,
}

impl Serialize for Message {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let took = self.arrives.map(|arrives| arrives - self.sent);
        let head = (self.sent, self.from, self.to, took, self.kind, self.says);
        let (sent, from, to, took, kind, says) = head;
        match (self.lost, self.source) {
            (None, None) => head.serialize(serializer),
            (lost, source) => {
                (sent, from, to, took, kind, says, lost, source).serialize(serializer)
            }
        }
    }
}

/// Any other event: time, node if it has one, part of the node, text, place in the code.
#[derive(PartialEq, Serialize)]
pub(super) struct Mark(
    pub(super) u64,
    pub(super) Option<usize>,
    pub(super) &'static str,
    pub(super) usize,
    pub(super) Option<usize>,
);

/// State of a node from an instant on: up, paused, role, rank.
#[derive(Serialize)]
pub(super) struct NodeState(
    pub(super) u64,
    pub(super) usize,
    pub(super) bool,
    pub(super) bool,
    pub(super) Option<String>,
    pub(super) Option<u64>,
);

/// An operation: number, client, start, request, and its end with the outcome.
#[derive(Serialize)]
pub(super) struct Operation(
    pub(super) u64,
    pub(super) usize,
    pub(super) u64,
    pub(super) String,
    pub(super) Option<(u64, String)>,
);
