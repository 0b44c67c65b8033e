//! Replication as a measured quantity: a write is replicated once it is in the log or the snapshot of every member.
//!
//! The members are those of the newest log: voters, both halves of a joint membership, and learners. So a write waits for a server that
//! joins before it is replicated, and stops waiting for one that is removed.

use netsplit::kv::{self, Key};
use netsplit::replication::{Holding, Replicas, TrackedWrite};
use netsplit_common::holding::{KvWrite, LoggedWrite};

use super::Raft;
use super::log::{Command, Entry, Index};
use super::request::{Request, Response};
use super::server::Server;
use super::shard_ownership::Epoch;

pub(super) fn track(
    replicas: &Replicas<'_, Raft>,
    request: &Request,
    response: &Response,
) -> Option<TrackedWrite<Raft>> {
    let (Request::Store(request), Response::Store(response)) = (request, response) else {
        return None;
    };
    let mut write = GroupWrite::of(request, response)?;
    write.locate(replicas.up().map(|(_, server)| server));
    Some(TrackedWrite::new(move |replicas| {
        let Some(newest) = write.newest_of(replicas.up().map(|(_, server)| server)) else {
            return Holding::Lacks;
        };
        replicas.all(newest.members().all().iter(), |server| write.at(server))
    }))
}

/// An acknowledged write of a group, for modes that consist of groups.
#[derive(Clone, Copy)]
pub struct GroupWrite {
    request: kv::Request,
    write: KvWrite,
    entry: Option<LoggedWrite<Entry>>,
}

impl GroupWrite {
    /// The write of an operation, if it is one.
    pub fn of(request: &kv::Request, response: &kv::Response) -> Option<GroupWrite> {
        Some(GroupWrite {
            request: *request,
            write: KvWrite::of(request, response)?,
            entry: None,
        })
    }

    /// Its key.
    pub fn key(&self) -> Key {
        self.request.key()
    }

    /// Epoch of the migration that brought the key to the group, which is the upper half of the revision.
    pub fn epoch(&self) -> Epoch {
        Epoch((self.write.revision().0 >> 32) as u32)
    }

    /// Finds its entry at the servers of its group. Without it, only state machines show the write.
    pub fn locate<'a>(&mut self, servers: impl Iterator<Item = &'a Server>) {
        let this = *self;
        let index = Index(self.write.revision().0 & u64::from(u32::MAX));
        let logs = servers.map(|server| {
            let has_executed = move || this.in_state_machine(server) != Holding::Lacks;
            (&*server.durable.log, has_executed)
        });
        let is_write = |entry: &Entry| matches!(entry.command, Command::Client { request, .. } if request == this.request);
        self.entry = LoggedWrite::find(logs, index, is_write);
    }

    /// The server of its group with the newest log. Later snapshots of that log are known to cover the write, if the log does.
    pub fn newest_of<'a>(
        &mut self,
        servers: impl Iterator<Item = &'a Server>,
    ) -> Option<&'a Server> {
        let newest = servers.max_by_key(|server| server.durable.log.last())?;
        self.is_logged(newest);
        Some(newest)
    }

    /// What a server of its group has of it.
    pub fn at(&mut self, server: &Server) -> Holding {
        match self.is_logged(server) {
            true => Holding::Holds,
            false => self.in_state_machine(server),
        }
    }

    /// What the state machine of a server has of it, in whichever group. It has nothing while it does not serve the key.
    pub fn in_state_machine(&self, server: &Server) -> Holding {
        match server.state_machine.get(self.key()) {
            Some(kv::Response::Found(value, revision)) => self.write.compare(value, revision),
            _ => Holding::Lacks,
        }
    }

    fn is_logged(&mut self, server: &Server) -> bool {
        let entry = self.entry.as_mut();
        entry.is_some_and(|entry| entry.is_in(&server.durable.log))
    }
}
