//! State of a model: everything that determines what can happen next. It contains no time.

use std::collections::VecDeque;
use std::hash::Hash;

use netsplit::small_world::{Record, SmallWorld};
use netsplit::sorted::SharedSort;
use netsplit::{
    Cluster, Config, Damage, DiskView, FlushId, Incarnation, InvariantViolation, Mode, NodeId,
    Protocol,
};
use smallvec::SmallVec;

use super::interner::{Interned, Interner, digest};

/// Mode whose servers can be copied and compared, and messages compared.
pub trait ModelMode: Mode<Server: Clone + Eq, Message: Eq + Hash> {}

impl<M: Mode<Server: Clone + Eq, Message: Eq + Hash>> ModelMode for M {}

/// [`State`] with the types of one model.
pub(super) type ModelState<W> = State<<W as SmallWorld>::Mode, <W as SmallWorld>::Memory>;

/// Events of a model's processes.
pub(super) type ModelEvent<W> = <<W as SmallWorld>::Mode as Protocol>::Note;

/// Messages of a model's processes.
pub(super) type ModelMessage<W> = <<W as SmallWorld>::Mode as Protocol>::Message;

/// Interners for the parts of states.
pub(super) struct Interners<W: SmallWorld> {
    pub(super) nodes: Interner<Node<W::Mode>>,
    pub(super) memories: Interner<W::Memory>,
    pub(super) messages: Interner<ModelMessage<W>>,
}

/// State of a model.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct State<M: ModelMode, K> {
    /// Servers, in the order of the configuration.
    pub(super) nodes: SmallVec<Interned<Node<M>>, 4>,
    /// Messages in flight, by link. On an ordered link they keep the order in which they were sent; otherwise they are
    /// sorted by digest, so that equal states compare equal.
    pub(super) packets: Vec<Packet<M>>,
    pub(super) used: UsedBudget<M>,
    pub(super) memory: Interned<K>,
    /// Violated invariants. Such a state has no successors.
    pub(super) broken: Vec<InvariantViolation>,
}

/// Server with its disk, timers and held messages.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Node<M: ModelMode> {
    pub(super) id: NodeId,
    pub(super) incarnation: Incarnation,
    pub(super) status: Status<M>,
    /// Durable records.
    pub(super) disk: Vec<Result<Record<M>, Damage>>,
    /// Unflushed writes.
    pub(super) cache: Vec<CachedWrite<M>>,
    /// Running flushes, with the number of unflushed writes that each covers.
    pub(super) flushes: VecDeque<(FlushId, usize)>,
    /// Last requested flush. The ids start again when no flush is running and nothing keeps one.
    pub(super) last_flush: FlushId,
    /// Messages that wait for a flush.
    pub(super) held: Vec<(FlushId, NodeId, M::Message)>,
    /// Timers that are set, sorted by digest.
    pub(super) timers: Vec<M::Timer>,
}

/// Status of a server.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) enum Status<M: Mode> {
    /// Running.
    Up(M::Server),
    /// Stopped; will be restarted.
    Stopped,
    /// Stopped during its boot; is never restarted.
    Lost,
}

/// Unflushed write.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) enum CachedWrite<M: Mode> {
    Append(Record<M>),
    Replace(Vec<Record<M>>),
}

/// Message in flight.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Packet<M: Mode> {
    pub(super) link: Link,
    pub(super) message: Interned<M::Message>,
}

/// Directed link, by indices of servers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(super) struct Link {
    pub(super) from: u8,
    pub(super) to: u8,
}

/// Used part of the budgets for faults, requests and timers.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct UsedBudget<M: Mode> {
    pub(super) crashes: u8,
    pub(super) doubles: u8,
    /// Number of times that each request was sent.
    pub(super) requests: SmallVec<u8, 4>,
    /// Number of times that each timer fired, sorted by digest of the timer.
    pub(super) fired: Vec<(M::Timer, u8)>,
}

impl<M: ModelMode> Node<M> {
    pub(super) fn server(&self) -> Option<&M::Server> {
        match &self.status {
            Status::Up(server) => Some(server),
            Status::Stopped | Status::Lost => None,
        }
    }

    pub(super) fn set_timer(&mut self, timer: M::Timer) {
        if !self.timers.contains(&timer) {
            self.timers.push(timer);
            self.timers.sort_by_number(digest);
        }
    }

    pub(super) fn cancel_timer(&mut self, timer: M::Timer) {
        self.timers.retain(|set| *set != timer);
    }

    /// Stops the server. Its unflushed writes stay until the restart, which decides how many survive.
    pub(super) fn stop(&mut self) {
        self.status = Status::Stopped;
        self.flushes.clear();
        self.held.clear();
        self.timers.clear();
    }

    /// Makes the first `writes` unflushed writes durable.
    pub(super) fn make_durable(&mut self, writes: usize) {
        for write in self.cache.drain(..writes) {
            match write {
                CachedWrite::Append(record) => self.disk.push(Ok(record)),
                CachedWrite::Replace(records) => self.disk = records.into_iter().map(Ok).collect(),
            }
        }
    }
}

impl<M: Mode> UsedBudget<M> {
    pub(super) fn fired(&self, timer: &M::Timer) -> u8 {
        let known = self.fired.iter().find(|(other, _)| other == timer);
        known.map_or(0, |(_, times)| *times)
    }

    pub(super) fn fire(&mut self, timer: M::Timer) {
        match self.fired.iter_mut().find(|(other, _)| *other == timer) {
            Some((_, times)) => *times += 1,
            None => {
                self.fired.push((timer, 1));
                self.fired.sort_by_key(|(timer, _)| digest(timer));
            }
        }
    }
}

impl<M: ModelMode, K> State<M, K> {
    /// First link that holds more than `room` messages.
    pub(super) fn overfull_link(&self, room: usize) -> Option<Link> {
        let mut runs = self.packets.windows(room.saturating_add(1));
        let run = runs.find(|run| run[0].link == run[room].link)?;
        Some(run[0].link)
    }

    /// Adds a message to its link.
    pub(super) fn send(&mut self, link: Link, message: Interned<M::Message>, ordered: bool) {
        let place = self.packets.partition_point(|packet| {
            let before =
                packet.link == link && (ordered || packet.message.digest() <= message.digest());
            packet.link < link || before
        });
        self.packets.insert(place, Packet { link, message });
    }
}

/// Read-only view of the servers for invariants, while one of them takes a step.
pub(super) struct View<'a, M: ModelMode> {
    pub(super) config: &'a Config<M>,
    pub(super) nodes: &'a [Interned<Node<M>>],
    pub(super) acting: Option<&'a Node<M>>,
}

impl<M: ModelMode> View<'_, M> {
    fn node(&self, id: NodeId) -> Option<&Node<M>> {
        let acting = self.acting.filter(|node| node.id == id);
        let rests = || self.nodes.iter().find(|node| node.id == id);
        acting.or_else(|| rests().map(|node| &**node))
    }
}

impl<M: ModelMode> Cluster<M> for View<'_, M> {
    fn servers(&self) -> &[NodeId] {
        &self.config.servers
    }

    fn server(&self, id: NodeId) -> Option<&M::Server> {
        self.node(id)?.server()
    }

    fn clients(&self) -> &[NodeId] {
        &[]
    }

    fn client(&self, _: NodeId) -> Option<&M::Client> {
        None
    }

    fn is_sound(&self, node: NodeId) -> bool {
        self.server(node).is_some()
    }

    fn life(&self, node: NodeId) -> Incarnation {
        self.node(node)
            .map_or(Incarnation(0), |node| node.incarnation)
    }

    /// The generation is a digest, because canonicalisation changes the disk each time.
    fn disk(&self, node: NodeId) -> DiskView<'_, Record<M>> {
        let records = self.node(node).map_or(&[][..], |node| &node.disk);
        DiskView {
            generation: digest(&records) as u32,
            records,
        }
    }
}
