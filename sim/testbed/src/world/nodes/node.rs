//! Process with the state of its host that contains messages or records of its protocol.

use std::collections::{BTreeSet, VecDeque};

use netsplit::{
    Bug, Config, DiskError, FlushId, Input, Mode, NodeId, OpId, Outcome, Protocol, StreamId,
};

use super::participant::Participant;
use crate::random::{Key, Purpose};
use crate::world::host::disk::Disk;
use crate::world::host::timers::Timers;

/// Process, up or down. Its machine is a [`Machine`](crate::world::host::machine::Machine).
pub(crate) struct Node<M: Mode> {
    /// None while it is down.
    pub(crate) process: Option<Participant<M>>,
    pub(crate) bug: Option<Box<dyn Bug<M::Server>>>,
    pub(crate) disk: Disk<M::Record>,
    pub(crate) timers: Timers<M::Timer>,
    /// Outward effects that wait for a flush, with its id.
    pub(crate) held: VecDeque<(FlushId, OutwardEffect<M>)>,
    /// Places in the code of each of these, in a traced run.
    pub(crate) held_sources: VecDeque<Option<Box<str>>>,
    /// Inputs that arrived during a pause.
    pub(crate) paused: VecDeque<QueuedInput<M>>,
    /// Inputs that wait for the processor, in order.
    pub(crate) cpu_queue: VecDeque<QueuedInput<M>>,
}

/// Effect that waits for a flush before other nodes may see it.
#[derive(Clone)]
pub(crate) enum OutwardEffect<P: Protocol> {
    Send(NodeId, P::Message),
    Open(StreamId),
    Push(StreamId, P::Message),
    Close(StreamId),
    Respond(OpId, Outcome<P::Response>),
}

impl<P: Protocol> OutwardEffect<P> {
    fn stream(&self) -> Option<StreamId> {
        match self {
            Self::Open(stream) | Self::Push(stream, _) | Self::Close(stream) => Some(*stream),
            Self::Send(..) | Self::Respond(..) => None,
        }
    }
}

/// Input or timer that waits for its process.
#[derive(Clone)]
pub(crate) enum QueuedInput<P: Protocol> {
    Input(Input<P>),
    Timer(usize),
}

impl<P: Protocol> QueuedInput<P> {
    /// Stream on which the input arrived.
    pub(crate) fn stream(&self) -> Option<StreamId> {
        match self {
            QueuedInput::Input(
                Input::Opened { stream, .. }
                | Input::Arrived(stream, _)
                | Input::Credit(stream, _)
                | Input::Closed(stream, _),
            ) => Some(*stream),
            _ => None,
        }
    }

    /// Whether it reports a failed flush. That report comes first, because a process does nothing between a call that
    /// fails and its return.
    #[inline]
    pub(crate) fn reports_failed_flush(&self) -> bool {
        matches!(self, QueuedInput::Input(Input::Failed(DiskError::Flush(_))))
    }
}

impl<M: Mode> Node<M> {
    pub(crate) fn new(seed: u64, slot: u32) -> Node<M> {
        Node {
            process: None,
            bug: None,
            disk: Disk::formatted(Vec::new()),
            timers: Timers::new(Key::new(seed, Purpose::Timer(slot))),
            held: VecDeque::new(),
            held_sources: VecDeque::new(),
            paused: VecDeque::new(),
            cpu_queue: VecDeque::new(),
        }
    }

    /// Gives the node its first disk.
    pub(crate) fn format(&mut self, config: &Config<M>, id: NodeId) {
        self.disk = Disk::formatted(Participant::<M>::format(config, id));
    }

    /// Whether outward effects have to wait for a flush, or behind other effects that do.
    #[inline]
    pub(crate) fn holds_effects(&self) -> bool {
        M::HOLDS_EFFECTS && (self.disk.barrier().is_some() || !self.held.is_empty())
    }

    /// Drops the effects that waited for a failed flush. Effects for a flush that finished before stay: the process may
    /// not have received its report yet. Returns the streams that have lost an effect; their earlier effects are dropped too.
    pub(crate) fn drop_held(&mut self, done: FlushId, failed: FlushId) -> BTreeSet<StreamId> {
        let mut effects = Vec::new();
        for (flush_id, effect) in &self.held {
            effects.push((*flush_id > done && *flush_id <= failed, effect.stream()));
        }
        let (stay, broken) = effects_that_stay(&effects, &mut self.held_sources);
        for stays in stay {
            if let Some(held) = self.held.pop_front().filter(|_| stays) {
                self.held.push_back(held);
            }
        }
        broken
    }

    /// Drops queued inputs of a stream.
    #[inline]
    pub(crate) fn drop_stream_inputs(&mut self, stream: StreamId) {
        let is_other = |queued: &QueuedInput<M>| queued.stream() != Some(stream);
        self.paused.retain(is_other);
        self.cpu_queue.retain(is_other);
    }

    /// Clears all state that a crash loses, except for the disk.
    pub(crate) fn forget(&mut self) {
        self.process = None;
        self.held.clear();
        self.held_sources.clear();
        self.paused.clear();
        self.cpu_queue.clear();
        self.timers.clear();
    }
}

/// Which held effects stay after a failed flush, given whether each waited for it and its stream, and the streams that lose one.
/// Keeps the sources of those that stay.
fn effects_that_stay(
    effects: &[(bool, Option<StreamId>)],
    sources: &mut VecDeque<Option<Box<str>>>,
) -> (Vec<bool>, BTreeSet<StreamId>) {
    let lost = effects.iter().filter(|(has_waited, _)| *has_waited);
    let broken = BTreeSet::from_iter(lost.filter_map(|(_, stream)| *stream));
    let stays = |(has_waited, stream): &(bool, Option<StreamId>)| {
        !has_waited && stream.is_none_or(|stream| !broken.contains(&stream))
    };
    let stay = Vec::from_iter(effects.iter().map(stays));
    let mut each = stay.iter();
    sources.retain(|_| each.next() == Some(&true));
    (stay, broken)
}
