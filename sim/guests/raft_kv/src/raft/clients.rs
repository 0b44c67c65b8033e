//! The reads and writes of clients.

use std::io;
use std::time::SystemTime;

use super::{Raft, Role};
use crate::bugs::Bug;
use crate::http::Reply;

impl Raft {
    pub(super) fn answer_reads(&mut self) {
        if self.state.term != self.term() && !Bug::ReadsBeforeOwnCommit.is_on() {
            return;
        }
        let is_sure = Bug::ReadsWithoutQuorum.is_on()
            || Bug::LeaseOnWallClock.is_on() && SystemTime::now() < self.lease;
        for (round, key, reply) in std::mem::take(&mut self.reads) {
            match self.state.values.get(&key) {
                _ if !is_sure
                    && !self.is_majority(
                        self.peers.values().filter(|it| it.round >= round).count(),
                    ) =>
                {
                    self.reads.push((round, key, reply))
                }
                Some(value) => reply.send("200 OK", value),
                None => reply.send("404 Not Found", ""),
            }
        }
    }

    /// Takes the request of a client: a write if it has a value.
    pub(crate) fn request(
        &mut self,
        key: String,
        value: Option<String>,
        reply: Reply,
    ) -> io::Result<()> {
        match value {
            _ if self.role != Role::Leader => reply.refuse(self.leader.as_deref()),
            Some(value) => {
                self.writes
                    .insert(self.storage.last().1 + 1, (self.term(), reply));
                self.propose(Some((key, value)))?;
            }
            None => {
                self.reads.push((self.round + 1, key, reply));
                self.answer_reads();
                if !self.reads.is_empty() {
                    self.broadcast();
                }
            }
        }
        Ok(())
    }
}
