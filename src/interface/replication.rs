//! Replication as a measured quantity: when an acknowledged write has reached every replica.
//!
//! A mode sets [`Mode::REPLICATION`] to a function that gets each successful operation. For a write it returns a test of the servers'
//! state, which the testbed repeats until it succeeds. Here each write has a revision, and a server has all writes up to its own:
//!
//! ```
//! use netsplit::kv::{Request, Response};
//! use netsplit::replication::{Replicas, TrackedWrite};
//! # trait HasRevision { fn revision(&self) -> netsplit::kv::Revision; }
//!
//! fn track<M>(_: &Replicas<'_, M>, _: &Request, response: &Response) -> Option<TrackedWrite<M>>
//! where
//!     M: netsplit::Mode<Server: HasRevision>,
//! {
//!     let Response::Written(written) = *response else {
//!         return None;
//!     };
//!     Some(TrackedWrite::at_every_server(move |server: &M::Server| server.revision() >= written))
//! }
//! ```
//!
//! The rules are the same for all modes:
//!
//! - A write is **replicated** once every replica that should hold it does. Its **lag** is the time from its acknowledgement until then.
//! - A write is **replaced** if some replica has a newer write in its place by then ([`Holding::Newer`]). It has a lag, which ends when
//!   no replica has an older one. It does not count as replicated, or servers that each overwrite the same keys would seem to replicate.
//!   A log carries every write to every replica, so it replaces none.
//! - A replica that is **down** holds nothing, so writes wait for it. One that need not recover ([`crate::Cluster::is_sound`]) is left out.
//! - A write that is **lost** stays lacking until it is replaced. If writes can be lost, compare more than a position: another write can take it.
//! - The **backlog** is the number of acknowledged writes that are neither replicated nor replaced.

use crate::process::{Config, Protocol};
use crate::{Mode, NodeId};

/// Function that returns the test for an acknowledged write, and nothing for any other successful operation.
pub type Tracker<M> = fn(
    &Replicas<'_, M>,
    &<M as Protocol>::Request,
    &<M as Protocol>::Response,
) -> Option<TrackedWrite<M>>;

/// What a replica has of a write. Of several replicas, the one that comes last in this order decides.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[non_exhaustive]
pub enum Holding {
    /// It has the write.
    Holds,
    /// It has a newer write in its place, or needs none any more, as after an expiry.
    Newer,
    /// It has neither.
    Lacks,
}

impl From<bool> for Holding {
    fn from(holds: bool) -> Holding {
        if holds {
            Holding::Holds
        } else {
            Holding::Lacks
        }
    }
}

/// Processes of the cluster, as the testbed provides them.
#[doc(hidden)]
pub trait ServerStates<M: Mode> {
    fn process(&self, id: NodeId) -> Option<&M::Server>;
    fn must_recover(&self, id: NodeId) -> bool;
    fn client_process(&self, id: NodeId) -> Option<&M::Client>;
}

/// The servers of a cluster at one instant, and the client of one write.
pub struct Replicas<'a, M: Mode> {
    config: &'a Config<M>,
    states: &'a dyn ServerStates<M>,
    writer: NodeId,
}

impl<'a, M: Mode> Replicas<'a, M> {
    #[doc(hidden)]
    pub fn new(
        config: &'a Config<M>,
        states: &'a dyn ServerStates<M>,
        writer: NodeId,
    ) -> Replicas<'a, M> {
        Replicas {
            config,
            states,
            writer,
        }
    }

    /// Servers and options of the scenario.
    pub fn config(&self) -> &'a Config<M> {
        self.config
    }

    /// Process of a server; `None` while it is down.
    pub fn server(&self, id: NodeId) -> Option<&'a M::Server> {
        self.states.process(id)
    }

    /// Process of the client that made the write, for what request and response do not tell; `None` while it is down.
    pub fn writer(&self) -> Option<&'a M::Client> {
        self.states.client_process(self.writer)
    }

    /// Servers that are up, with their processes.
    pub fn up(&self) -> impl Iterator<Item = (NodeId, &'a M::Server)> {
        let servers = self.config.servers.iter();
        servers.filter_map(|id| Some((*id, self.server(*id)?)))
    }

    /// What these replicas have of a write together, given a test of one that is up. Without any replica the write is lacking.
    pub fn all<H: Into<Holding>>(
        &self,
        replicas: impl IntoIterator<Item = NodeId>,
        mut holds: impl FnMut(&M::Server) -> H,
    ) -> Holding {
        let mut worst = None;
        for id in replicas {
            match self.server(id).map(|server| holds(server).into()) {
                Some(found @ (Holding::Holds | Holding::Newer)) => worst = worst.max(Some(found)),
                _ if self.states.must_recover(id) => return Holding::Lacks,
                _ => {}
            }
        }
        worst.unwrap_or(Holding::Lacks)
    }
}

/// Test of whether the replicas hold one write. It runs up to some hundred times, so it should take little more than a lookup.
pub struct TrackedWrite<M: Mode>(Box<Test<M>>);

type Test<M> = dyn FnMut(&Replicas<'_, M>) -> Holding;

impl<M: Mode> TrackedWrite<M> {
    /// A write that only some servers should hold. The test finds them, and asks [`Replicas::all`].
    pub fn new(test: impl FnMut(&Replicas<'_, M>) -> Holding + 'static) -> TrackedWrite<M> {
        TrackedWrite(Box::new(test))
    }

    /// A write that every server should hold. The test returns a [`Holding`], or a `bool` if no write is ever replaced.
    pub fn at_every_server<H: Into<Holding>>(
        holds: impl Fn(&M::Server) -> H + 'static,
    ) -> TrackedWrite<M> {
        TrackedWrite::new(move |replicas| {
            replicas.all(replicas.config.servers.iter().copied(), &holds)
        })
    }

    /// What the replicas have of the write now.
    pub fn test(&mut self, replicas: &Replicas<'_, M>) -> Holding {
        (self.0)(replicas)
    }
}
