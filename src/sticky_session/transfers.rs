//! Large messages of a database: snapshots, backlogs of the log, and the rooms of `large_replies`.
//!
//! On a slow link such a message is in transit for longer than the timers that repeat it, and its copies would fill the link.
//! So a small marker follows it. Only the marker is repeated until the receiver acknowledges it: by then the message has
//! arrived, or it is lost. A marker that overtakes its message can cause a needless copy.

use std::sync::Arc;

use netsplit::process::Size;
use netsplit::{Incarnation, NodeId, Outbox, SortedMap, Time};

use super::StickySession;
use super::database::Database;
use super::ids::{LogPosition, SERVER};
use super::message::Message;

/// Size up to which a message is repeated without a marker.
pub(super) const SMALL_BYTES: usize = 16 * 1024;

/// Transfers of a database.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Transfers {
    /// Number of markers so far.
    pub(super) markers: u64,
    /// Marker that each receiver has yet to acknowledge.
    unacknowledged: SortedMap<NodeId, u64>,
    /// Whether entries were asked for or held back while the link to the replica was busy. It asks only once for a gap.
    pub(super) is_backlog_due: bool,
    /// Backup stores that get a snapshot as soon as their link is free, in the order in which they began to wait.
    due_backups: Vec<NodeId>,
    /// Number of markers after the last periodic backup.
    at_last_backup: u64,
    /// Markers up to this number are older than an interval of backups. Their receivers count as unreachable.
    stale: u64,
}

impl Transfers {
    /// Returns whether a large message may be in transit between this database and a node.
    pub(super) fn is_busy(&self, node: NodeId) -> bool {
        self.unacknowledged.contains_key(&node)
    }

    /// Returns whether one more transfer would leave no link to a backup store for the lease.
    fn needs_last_link(&self, stores: &[NodeId]) -> bool {
        let free = stores.iter().filter(|store| !self.is_busy(**store));
        let is_receiving = |store| self.unacknowledged.get(store) > Some(&self.stale);
        free.count() == 1 && stores.iter().any(is_receiving)
    }

    /// Returns a new marker for a node, which is busy until it acknowledges that.
    pub(super) fn mark(&mut self, node: NodeId) -> Message {
        self.markers += 1;
        self.unacknowledged.insert(node, self.markers);
        Message::Marker(self.markers)
    }

    /// Returns the marker that has to follow a message, if it is large.
    fn marker_for(&mut self, node: NodeId, message: &Message) -> Option<Message> {
        (message.size() > SMALL_BYTES).then(|| self.mark(node))
    }

    pub(super) fn repeat_markers(&self, out: &mut Outbox<StickySession>) {
        for (node, marker) in &self.unacknowledged {
            out.send(*node, Message::Marker(*marker));
        }
    }
}

impl Database {
    pub(super) fn on_marker_ack(
        &mut self,
        now: Time,
        from: NodeId,
        marker: u64,
        out: &mut Outbox<StickySession>,
    ) {
        let is_idle = self.transfers.unacknowledged.get(&from) == Some(&marker);
        if is_idle {
            self.transfers.unacknowledged.remove(&from);
        }
        if let Some(master) = &mut self.master
            && let Some(replies) = master.large_replies.get_mut(&from)
            // A higher one is from before a restart.
            && marker <= self.transfers.markers
        {
            replies.on_marker_ack(marker);
            if is_idle {
                replies.on_link_idle(now, self.config.options.client.resend);
                replies.send(now, from, &mut self.transfers, out);
            }
        }
        if is_idle && from.letter() != SERVER {
            self.repeat_backup_request(from, out);
            self.send_backup(&[], out);
            // If the replica seems to lack the last backlog, its report may only be late. So a resend waits for its next request.
            if from == self.peer
                && std::mem::take(&mut self.transfers.is_backlog_due)
                && let Some(master) = &self.master
                && Some(master.replica.position) >= self.log.pinned
            {
                self.send_backlog(master.replica.incarnation, master.replica.position, out);
            }
        }
    }

    /// Sends the replica what follows its position, as soon as its link is free. Past the flush, for the same reason as in
    /// `append`.
    pub(super) fn send_backlog(
        &mut self,
        to: Incarnation,
        after: LogPosition,
        out: &mut Outbox<StickySession>,
    ) {
        self.log
            .pinned
            .take_if(|_| !self.transfers.is_busy(self.peer));
        if after == self.log.position {
            return;
        }
        if let Some(marker) = self.transfers.unacknowledged.get(&self.peer) {
            self.transfers.is_backlog_due = true;
            return out.send_past_flush(self.peer, Message::Marker(*marker));
        }
        let backlog = match self.log.after(after) {
            Some(entries) => Message::LogEntries { to, after, entries },
            None => Message::FullState {
                to,
                position: self.log.position,
                state: Arc::new(self.log.state.clone()),
            },
        };
        let marker = self.transfers.marker_for(self.peer, &backlog);
        out.send_past_flush(self.peer, backlog);
        if let Some(marker) = marker {
            self.log.pinned = Some(self.log.position);
            out.send_past_flush(self.peer, marker);
        }
    }

    pub(super) fn send_periodic_backup(&mut self, out: &mut Outbox<StickySession>) {
        self.transfers.stale = self.transfers.at_last_backup;
        self.send_backup(&self.backup_stores.clone(), out);
        self.transfers.at_last_backup = self.transfers.markers;
    }

    /// Sends a snapshot to these backup stores, and to those that wait for one. Large snapshots leave the link to one store free,
    /// since the lease is renewed over the same links.
    pub(super) fn send_backup(&mut self, stores: &[NodeId], out: &mut Outbox<StickySession>) {
        if self.lost_disk {
            return;
        }
        let transfers = &mut self.transfers;
        let all = &self.backup_stores;
        // The store of the next lease request comes last.
        for turn in 1..=all.len() {
            let store = all[(self.first_store + turn) % all.len()];
            if stores.contains(&store) && !transfers.due_backups.contains(&store) {
                transfers.due_backups.push(store);
            }
        }
        let mut state = None;
        for store in std::mem::take(&mut transfers.due_backups) {
            if transfers.is_busy(store) || transfers.needs_last_link(all) {
                transfers.due_backups.push(store);
                continue;
            }
            let state = state.get_or_insert_with(|| Arc::new(self.log.state.clone()));
            let backup = Message::StoreBackup(self.log.position, Arc::clone(state));
            let marker = transfers.marker_for(store, &backup);
            out.send(store, backup);
            if let Some(marker) = marker {
                out.send(store, marker);
            }
        }
    }
}
