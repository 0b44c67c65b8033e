//! Bounded model checking: systems so small that every state can be visited.
//!
//! A [`SmallWorld`] defines a model: its servers, requests from outside, how often timers fire and servers crash, and a
//! boundary behind which states are not explored. `netsplit_sim::small_world` explores breadth first every order in which
//! messages arrive or are lost, timers fire and servers crash, and checks the mode's invariants after every step.
//!
//! Everything that a model does not bound is unbounded: timers fire at any time, in any order, as often as they are set;
//! messages take any time, are reordered and lost without number. So a model has to make its state space finite: by a
//! [boundary](SmallWorld::within), and by [dropping](SmallWorld::tidy_server) counters on which nothing depends.

use std::fmt::Debug;
use std::hash::Hash;

use crate::NodeId;
use crate::invariant::{Cluster, InvariantViolation, Invariants};
use crate::mode::Mode;
use crate::process::{Config, Protocol};

/// A bounded model of a mode.
///
/// Items with a default are optional. The `tidy` functions canonicalise states: those that differ in nothing that matters
/// become one. They must not change what a process can do later; this is not checked.
pub trait SmallWorld: Send + Sync + 'static {
    /// Mode whose processes take part. Threads share states, so all types in them are `Send + Sync`.
    type Mode: Mode<
            Server: Clone + Eq + Send + Sync,
            Message: Eq + Hash + Send + Sync,
            Timer: Send + Sync,
            Record: Send + Sync,
            Note: Send + Sync,
        >;

    /// Invariants, with what they remember of the past. Their memory is a part of every state and keeps states apart, so it
    /// should be small.
    type Memory: Invariants<Self::Mode> + Clone + Eq + Hash + Debug + Send + Sync;

    /// Members and options.
    fn config(&self) -> Config<Self::Mode>;

    /// Limits.
    fn bounds(&self) -> Bounds;

    /// Requests from outside: each can arrive at any server at any time.
    fn questions(&self) -> Vec<Question<Self::Mode>>;

    /// How often this timer fires, at all servers together.
    fn often(&self, _timer: &<Self::Mode as Protocol>::Timer) -> Often {
        Often::Always
    }

    /// Whether this action is explored at this server now. Use it for servers that get no requests or never crash, and for
    /// symmetry: of several equal servers one is enough.
    fn may(
        &self,
        _cluster: &impl Cluster<Self::Mode>,
        _server: NodeId,
        _next: Next<'_, Self::Mode>,
    ) -> bool {
        true
    }

    /// Whether states behind this state of a server are explored.
    fn within(&self, _server: &<Self::Mode as Mode>::Server) -> bool {
        true
    }

    /// Whether a message can still change its receiver or be answered, now or later. Others are dropped, which merges
    /// states.
    fn matters(
        &self,
        _receiver: &<Self::Mode as Mode>::Server,
        _message: &<Self::Mode as Protocol>::Message,
    ) -> bool {
        true
    }

    /// Whether a message in flight matters, given the state of the cluster: not if everything that it can cause happens
    /// without it too.
    fn matters_among(
        &self,
        _cluster: &impl Cluster<Self::Mode>,
        _from: NodeId,
        _to: NodeId,
        _message: &<Self::Mode as Protocol>::Message,
    ) -> bool {
        true
    }

    /// Checks a message to the outside, such as a response to a client, and adds violations to `found`.
    fn tells(
        &self,
        _memory: &mut Self::Memory,
        _server: NodeId,
        _to: NodeId,
        _message: &<Self::Mode as Protocol>::Message,
        _found: &mut Vec<InvariantViolation>,
    ) {
    }

    /// Canonicalises a process.
    fn tidy_server(&self, _server: &mut <Self::Mode as Mode>::Server) {}

    /// Canonicalises a message.
    fn tidy_message(&self, _message: &mut <Self::Mode as Protocol>::Message) {}

    /// Canonicalises the records of a server, for example by dropping those that a restart does not need.
    fn tidy_disk(&self, _server: NodeId, _records: &mut Vec<Record<Self::Mode>>) {}

    /// Canonicalises what the invariants remember.
    fn tidy_memory(&self, _memory: &mut Self::Memory) {}
}

/// A durable record of a mode.
pub type Record<M> = <M as Protocol>::Record;

/// Limits of a model. The number of lost messages is unlimited.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Bounds {
    /// Messages in flight from one server to another. Of more, some are lost: any of them. With 0, no message arrives.
    pub room: usize,
    /// Whether messages on a link keep their order.
    pub ordered: bool,
    /// Duplicated messages, in all.
    pub doubles: u8,
    /// Crashes, in all.
    pub crashes: u8,
    /// Whether other actions can happen during a flush. If not, a flush is done at the end of its step.
    pub slow_disks: bool,
}

/// A request from outside.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Question<M: Mode<Message: Eq + Hash>> {
    /// Sender.
    pub from: NodeId,
    /// Message.
    pub message: M::Message,
    /// How often it arrives, in all.
    pub times: u8,
}

/// How often something happens.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Often {
    /// Never.
    Never,
    /// At most this many times.
    Times(u8),
    /// Any number of times.
    Always,
}

/// An action that a model can exclude.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Next<'a, M: Mode<Message: Eq + Hash>> {
    /// This request arrives.
    Asked(&'a Question<M>),
    /// This timer fires.
    Fires(&'a M::Timer),
    /// The server crashes.
    Crashes,
}
