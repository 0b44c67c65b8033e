//! Heartbeats of a session or data server to the meta leader. Their responses carry the slot table and the list of servers.

use std::sync::Arc;

use netsplit::process::Config;
use netsplit::{NodeId, Outbox};

use super::SessionData;
use super::ids::{META, ProcessId};
use super::message::{Heartbeat, Message, Timer};
use super::options::Options;
use super::slot_table::{ServerList, SlotTable};

/// Parts that a heartbeat's response has updated.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Updates {
    /// The slot table changed.
    pub table: bool,
    /// The list of servers changed.
    pub server_list: bool,
}

/// Heartbeats of one server, and the newest state received with their responses.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Heartbeats {
    me: ProcessId,
    /// The meta servers, and the position of the presumed leader among them.
    metas: Arc<[NodeId]>,
    leader: usize,
    /// Position of the search for the leader. Hints do not move it, since a stale one would keep the search in a circle.
    last_in_turn: usize,
    /// Whether the last heartbeat was answered.
    answered: bool,
    /// Number of hints followed since the search last moved, or a leader responded.
    hints: usize,
    /// Whether the server is about to stop, so that the meta leader takes it off the list.
    pub is_stopping: bool,
    /// Highest term seen.
    term: u32,
    /// Newest slot table.
    pub table: Arc<SlotTable>,
    /// Newest list of servers.
    pub server_list: Arc<ServerList>,
}

impl Heartbeats {
    /// State of a server that has not sent a heartbeat yet.
    pub fn new(me: ProcessId, config: &Config<SessionData>) -> Heartbeats {
        let metas = config.servers.iter().filter(|id| id.letter() == META);
        let metas: Arc<[NodeId]> = metas.copied().collect();
        let leader = me.node.number() as usize % metas.len();
        Heartbeats {
            me,
            leader,
            last_in_turn: leader,
            metas,
            answered: true,
            hints: 0,
            is_stopping: false,
            term: 0,
            table: Arc::default(),
            server_list: Arc::default(),
        }
    }

    /// Sends a heartbeat and sets the timer of the next one.
    pub fn send(&mut self, migrating: u32, options: &Options, out: &mut Outbox<SessionData>) {
        if !self.answered {
            self.last_in_turn = (self.last_in_turn + 1) % self.metas.len();
            (self.leader, self.hints) = (self.last_in_turn, 0);
        }
        let is_answered = std::mem::take(&mut self.answered);
        out.arm(Timer::Heartbeat, options.meta.heartbeat);
        // A leader of a later term than the table's may not know the table.
        let known = (self.table.epoch.term < self.term).then(|| Arc::clone(&self.table));
        let heartbeat = Heartbeat {
            process: self.me,
            table: self.table.epoch,
            server_list: self.server_list.epoch,
            known,
            migrating,
            is_stopping: self.is_stopping,
            is_answered,
        };
        out.send(self.metas[self.leader], Message::Heartbeat(heartbeat));
    }

    /// Handles the response of a meta leader. One of an older term is ignored.
    pub fn on_ack(
        &mut self,
        term: u32,
        table: Option<Arc<SlotTable>>,
        server_list: Option<Arc<ServerList>>,
    ) -> Updates {
        self.answered = true;
        (self.last_in_turn, self.hints) = (self.leader, 0);
        if term < self.term {
            return Updates::default();
        }
        self.term = term;
        let mut updates = Updates::default();
        if let Some(table) = table.filter(|table| table.epoch > self.table.epoch) {
            self.table = table;
            updates.table = true;
        }
        if let Some(server_list) =
            server_list.filter(|server_list| server_list.epoch > self.server_list.epoch)
        {
            self.server_list = server_list;
            updates.server_list = true;
        }
        updates
    }

    /// Handles the response of a meta server that does not lead. If it knows no leader, or the hints go in a circle, the next
    /// heartbeat goes to the next meta server.
    pub fn on_leader(
        &mut self,
        leader: Option<NodeId>,
        options: &Options,
        out: &mut Outbox<SessionData>,
    ) {
        let position = leader.and_then(|leader| self.metas.iter().position(|id| *id == leader));
        if let Some(position) = position.filter(|position| *position != self.leader)
            && self.hints < self.metas.len()
        {
            self.hints += 1;
            self.leader = position;
            self.answered = true;
            // Soon, but not at once: if two meta servers take each other for the leader, heartbeats would go back and forth
            // without a pause.
            out.arm(Timer::Heartbeat, options.meta.heartbeat / 10);
        }
    }
}
