//! Recording of a run from the fields of its `tracing` events.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, PoisonError};

use netsplit_testbed::world::probe::SOURCE;
use serde::{Serialize, Serializer};
use tracing::{Event, Metadata, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::layer::Context;

use super::super::fields::Fields;
use super::super::trace::{self, CLOG, NODE_STATE, PAYLOAD};
use super::outline::Outline;
use super::rows::{Mark, Message, NodeState, Operation};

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
    nodes: BTreeMap<String, usize>,
    /// Index of each node's latest state.
    #[serde(skip)]
    latest: BTreeMap<usize, usize>,
    /// Messages in flight on each direction of a stream. They arrive in order.
    #[serde(skip)]
    pushed: BTreeMap<(String, usize), VecDeque<usize>>,
    /// Time at which the next message was sent, if it leaves a clog.
    #[serde(skip)]
    held_since: Option<u64>,
}

/// Texts that are stored once and referred to by index.
#[derive(Default)]
pub(super) struct Texts {
    numbers: BTreeMap<Arc<str>, usize>,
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
pub(super) fn record<R>(nodes: &[String], work: impl FnOnce() -> R) -> (R, Recording) {
    let recording = Recording {
        nodes: nodes.iter().cloned().zip(0..).collect(),
        ..Recording::default()
    };
    let shared = Arc::new(Mutex::new(recording));
    let result = trace::with_layer(Recorder(shared.clone()), work);
    let mut recording = shared.lock().unwrap_or_else(PoisonError::into_inner);
    (result, std::mem::take(&mut recording))
}

struct Recorder(Arc<Mutex<Recording>>);

impl<S: Subscriber> Layer<S> for Recorder {
    fn enabled(&self, metadata: &Metadata<'_>, _: Context<'_, S>) -> bool {
        metadata.target() != PAYLOAD
    }

    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let mut heard = Fields::default();
        // The message has a field of its own where the line contains more than the message.
        heard.skips_line = event.metadata().fields().field("says").is_some();
        event.record(&mut heard);
        let target = event.metadata().target();
        let mut recording = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        recording.take(target, &heard);
    }
}

impl Recording {
    fn take(&mut self, target: &str, heard: &Fields) {
        if target == CLOG {
            self.held_since = heard.instant("sent");
            return;
        }
        if target == SOURCE {
            self.source = Some(self.sources.number(heard.text("place")));
            if !heard.is("flush") {
                return;
            }
        }
        let at = heard.instant("at").unwrap_or_default();
        let node = self.nodes.get(heard.text("node")).copied();
        let other = |name| self.nodes.get(heard.text(name)).copied();
        let (to, from) = (other("to"), other("from"));
        match (node, to, from) {
            (Some(node), Some(to), _) => return self.sends(at, (node, to), heard),
            (Some(node), _, Some(from)) => return self.arrives(at, (from, node), heard),
            (Some(node), ..) if target == NODE_STATE => {
                return self.record_state(at, node, heard);
            }
            _ => {}
        }
        if let (Some(client), Some(op)) = (node, heard.number("invokes")) {
            let request = heard.text("request").to_owned();
            self.operations
                .push(Operation(op, client, at, request, None));
            return;
        }
        if let Some(op) = heard.number("completes") {
            let mut open = self.operations.iter_mut().rev();
            if let Some(operation) = open.find(|operation| operation.0 == op) {
                operation.4 = Some((at, heard.text("outcome").to_owned()));
            }
            return;
        }
        if heard.is("recovery") {
            self.recovery = Some(at);
        }
        let part = match (target, heard.text("part")) {
            ("note", _) => "note",
            (SOURCE, _) | (_, "disk") => "disk",
            (_, "timer") => "timer",
            _ => "world",
        };
        let text = if target == SOURCE {
            "flushes"
        } else {
            heard.text("message")
        };
        let mark = Mark(at, node, part, self.texts.number(text), self.source.take());
        // A timer without a delay fires a million times at one instant.
        if part != "timer" || self.marks.last() != Some(&mark) {
            self.marks.push(mark);
        }
    }

    /// Kinds of messages in this run and another, the most frequent first.
    pub(super) fn kinds_with<'a>(&'a self, other: &'a Recording) -> Vec<&'a str> {
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        for run in [self, other] {
            for (number, kind) in run.kinds.all.iter().enumerate() {
                *counts.entry(kind).or_default() +=
                    run.messages.iter().filter(|it| it.kind == number).count();
            }
        }
        let mut kinds: Vec<&str> = counts.keys().copied().collect();
        kinds.sort_by_key(|kind| std::cmp::Reverse(counts[kind]));
        kinds
    }

    fn sends(&mut self, sent: u64, (from, to): (usize, usize), heard: &Fields) {
        let lost = heard.owned("lost");
        if let Some(stream) = heard.owned("stream") {
            let way = (stream, from);
            let pushed = self.pushed.entry(way).or_default();
            pushed.push_back(self.messages.len());
        }
        let held_since = self.held_since.take();
        let message = Message {
            sent,
            from,
            to,
            arrives: heard.instant("arrives"),
            kind: self.kinds.number(heard.text("kind")),
            says: self.texts.number(heard.text("says")),
            source: self.source.take(),
            lost: lost.map(|lost| self.losses.number(&lost)),
        };
        match held_since.and_then(|sent| self.held(sent, &message)) {
            Some(held) => (held.arrives, held.lost) = (message.arrives, message.lost),
            None => self.messages.push(message),
        }
    }

    /// The entry that a released message got when a clog took it.
    fn held(&mut self, sent: u64, released: &Message) -> Option<&mut Message> {
        let clogged = Some(self.losses.number("clogged"));
        let wanted = (released.from, released.to, released.says, clogged);
        let first = self.messages.partition_point(|held| held.sent < sent);
        let later = self.messages[first..].iter_mut();
        later
            .take_while(|held| held.sent == sent)
            .find(|held| (held.from, held.to, held.says, held.lost) == wanted)
    }

    /// Completes a message. The arrival time of a datagram is known when it is sent, but not whether its receiver is up;
    /// that of a stream message is known at its arrival.
    fn arrives(&mut self, at: u64, (from, to): (usize, usize), heard: &Fields) {
        if let Some(stream) = heard.owned("stream") {
            let pushed = self.pushed.get_mut(&(stream, from));
            if let Some(first) = pushed.and_then(VecDeque::pop_front) {
                self.messages[first].arrives = Some(at);
            }
        } else if let Some(lost) = heard.owned("lost") {
            let (says, lost) = (
                self.texts.number(heard.text("says")),
                self.losses.number(&lost),
            );
            let is_it = |message: &&mut Message| {
                (message.from, message.to, message.says) == (from, to, says)
                    && message.arrives == Some(at)
                    && message.lost.is_none()
            };
            if let Some(message) = self.messages.iter_mut().rev().find(is_it) {
                message.lost = Some(lost);
            }
        }
    }

    fn record_state(&mut self, at: u64, node: usize, heard: &Fields) {
        let (up, paused) = (heard.is("up"), heard.is("paused"));
        let (role, rank) = (heard.owned("role"), heard.number("rank"));
        let now = NodeState(at, node, up, paused, role, rank);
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
