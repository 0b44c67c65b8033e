//! Recording of a run for its page, from its journal.

use std::sync::Arc;

use netsplit::sorted::SharedSort;
use netsplit::{NodeId, SortedMap};
use netsplit_testbed::journal::{self, Detail, Fate, MessageId, Observation, Observed, Observer};
use serde::{Serialize, Serializer};

use super::outline::Outline;
use super::rows::{Mark, Message, NodeState, Operation};
use super::size::micros;
use crate::trace;

/// All events of a run, each kind in order. Times are in microseconds, nodes are indices.
#[derive(Default, Serialize)]
pub(super) struct Recording {
    pub(super) messages: Vec<Message>,
    pub(super) marks: Vec<Mark>,
    pub(super) states: Vec<NodeState>,
    pub(super) operations: Vec<Operation>,
    /// End of the fault phase, if it was reached.
    recovery: Option<u64>,
    /// Part that the user chose: first and last instant.
    pub(super) chosen: Option<(u64, u64)>,
    /// First and last instants of the parts whose events are kept; none if all are.
    pub(super) kept: Option<Vec<(u64, u64)>>,
    /// Counts of the other events.
    pub(super) outline: Option<Outline>,
    /// Texts of messages and events, each once.
    pub(super) texts: Texts,
    /// Kinds of messages.
    kinds: Texts,
    /// Reasons for the loss of messages.
    losses: Texts,
    /// Places in the code.
    sources: Texts,
    /// Index of the place of the next message or event.
    #[serde(skip)]
    source: Option<usize>,
    #[serde(skip)]
    nodes: SortedMap<NodeId, usize>,
    /// Index of each node's latest state.
    #[serde(skip)]
    latest: SortedMap<usize, usize>,
    /// Index of each message that is under way.
    #[serde(skip)]
    under_way: SortedMap<MessageId, usize>,
}

/// Texts that are stored once and referred to by index.
#[derive(Default)]
pub(super) struct Texts {
    numbers: SortedMap<Arc<str>, usize>,
    pub(super) all: Vec<Arc<str>>,
}

impl Texts {
    pub(super) fn number(&mut self, text: &str) -> usize {
        if let Some(number) = self.numbers.get(text) {
            return *number;
        }
        let text: Arc<str> = text.into();
        self.numbers.insert(text.clone(), self.all.len());
        self.all.push(text);
        self.all.len() - 1
    }
}

impl Serialize for Texts {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.all.iter().map(|text| &**text))
    }
}

/// Records the events of `work` on this thread.
pub(super) fn record<R>(nodes: &[NodeId], work: impl FnOnce() -> R) -> (R, Recording) {
    let recording = Recording {
        nodes: nodes.iter().copied().zip(0..).collect(),
        ..Recording::default()
    };
    trace::observe_repetition(recording, work)
}

impl Observer for Recording {
    fn observe(&mut self, observation: &Observation<'_>) {
        let at = micros(observation.at);
        let node = observation.node.map(|node| self.nodes[&node]);
        match (&observation.what, node) {
            (Observed::Source(place), _) => self.source = Some(self.sources.number(place)),
            (
                Observed::Send {
                    message,
                    kind,
                    fate,
                    ..
                },
                Some(from),
            ) => {
                self.sends(at, from, (message, kind), *fate);
            }
            (Observed::Arrival { message, loss }, _) => {
                if let Some(place) = self.under_way.remove(&message.id) {
                    let row = &mut self.messages[place];
                    row.arrives = Some(at);
                    row.lost = loss.map(|loss| self.losses.number(loss.name()));
                }
            }
            (
                Observed::Status {
                    is_up,
                    is_paused,
                    role,
                },
                Some(node),
            ) => {
                let (role, rank) = role.map(|(name, rank)| (name.to_owned(), rank)).unzip();
                self.record_state(NodeState(at, node, *is_up, *is_paused, role, rank));
            }
            (Observed::Invocation(op, request), Some(client)) => {
                let operation = Operation(op.0.into(), client, at, request.to_string(), None);
                self.operations.push(operation);
            }
            (Observed::Completion(op, outcome), _) => {
                let mut open = self.operations.iter_mut().rev();
                if let Some(operation) = open.find(|operation| operation.0 == u64::from(op.0)) {
                    operation.4 = Some((at, outcome.to_string()));
                }
            }
            _ => self.mark(at, node, observation),
        }
    }

    fn detail(&self) -> Detail {
        Detail::Programs
    }
}

impl Recording {
    /// Adds the mark of an observation that has one.
    fn mark(&mut self, at: u64, node: Option<usize>, observation: &Observation<'_>) {
        use Observed::*;
        let part = match observation.what {
            Step(_) | Role { .. } | FaultPart { .. } | State { .. } | Timeout(_) => return,
            Event(_) | Note(_) | Log => "note",
            Write | FileChange { .. } | Rename { .. } | FileLoss { .. } => "disk",
            Flush | FlushEnd { .. } | Disk(_) => "disk",
            Timer => "timer",
            _ => "world",
        };
        if let Recovery = observation.what {
            self.recovery = Some(at);
        }
        let text = self.texts.number(&observation.text.to_string());
        let mark = Mark(at, node, part, text, self.source.take());
        // A timer without a delay fires a million times at one instant.
        if part != "timer" || self.marks.last() != Some(&mark) {
            self.marks.push(mark);
        }
    }

    /// Kinds of messages in this run and another, the most frequent first.
    pub(super) fn kinds_with<'a>(&'a self, other: &'a Recording) -> Vec<&'a str> {
        let mut counts: SortedMap<&str, usize> = SortedMap::new();
        for run in [self, other] {
            for (number, kind) in run.kinds.all.iter().enumerate() {
                *counts.entry(kind).or_default() +=
                    run.messages.iter().filter(|it| it.kind == number).count();
            }
        }
        let mut kinds: Vec<&str> = counts.keys().copied().collect();
        kinds.shared_sort_by_key(|kind| std::cmp::Reverse(counts[kind]));
        kinds
    }

    /// Adds a message. One that leaves a clog has its row already.
    fn sends(
        &mut self,
        sent: u64,
        from: usize,
        (message, kind): (&journal::Message<'_>, &str),
        fate: Fate,
    ) {
        let place = self.under_way.remove(&message.id).unwrap_or_else(|| {
            self.messages.push(Message {
                sent,
                from,
                to: self.nodes[&message.peer],
                arrives: None,
                kind: self.kinds.number(kind),
                says: self.texts.number(&message.content.to_string()),
                source: self.source.take(),
                lost: None,
            });
            self.messages.len() - 1
        });
        let (arrives, lost) = match fate {
            Fate::Arrives(at) => (Some(at), None),
            Fate::OnStream => (None, None),
            Fate::Corrupt(at) => (Some(at), Some("corrupt")),
            Fate::Clogged => (None, Some("clogged")),
            Fate::Lost(loss) => (None, Some(loss.name())),
        };
        let row = &mut self.messages[place];
        row.arrives = arrives.map(micros);
        row.lost = lost.map(|lost| self.losses.number(lost));
        if fate.is_under_way() {
            self.under_way.insert(message.id, place);
        }
    }

    fn record_state(&mut self, now: NodeState) {
        let node = now.1;
        let before = self.latest.get(&node).map(|place| &self.states[*place]);
        let same = |before: &NodeState| {
            (before.2, before.3, &before.4, before.5) == (now.2, now.3, &now.4, now.5)
        };
        if !before.is_some_and(same) {
            self.latest.insert(node, self.states.len());
            self.states.push(now);
        }
    }
}
