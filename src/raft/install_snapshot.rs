//! Log compaction and the `InstallSnapshot` RPC (Raft paper, section 7).

use std::sync::Arc;

use netsplit::{NodeId, Outbox};

use super::Raft;
use super::events::Event;
use super::log::{Index, Log, Position, Term};
use super::message::Message;
use super::server::{Role, Server};
use super::snapshot::{Snapshot, SnapshotChunk, SnapshotReceiver};

impl Server {
    /// Takes a snapshot and compacts the log, if enough entries were applied since the last snapshot (Raft paper, section 7).
    pub(super) fn take_snapshot(&mut self, out: &mut Outbox<Raft>) {
        let options = &self.config.options;
        let snapshot = self.durable.snapshot.as_ref();
        let before = snapshot.map_or(0, |snapshot| snapshot.last.index.0);
        if self.commit.0 < before + options.snapshot_interval {
            return;
        }
        let log = &mut self.durable.log;
        let last = log
            .position(self.commit)
            .expect("the last applied entry is in the log");
        let members = log.members_at(self.commit);
        out.note(Event::TakesSnapshot(last));
        let snapshot = Snapshot::of(&self.state_machine, last, members);
        let mut upto = Index(self.commit.0.saturating_sub(options.catch_up_entries));
        if let Role::Leader(leader) = &mut self.role {
            // For a follower that is further behind, the new snapshot is shorter than the log.
            let least =
                Index(upto.0.saturating_sub(snapshot.items.len() as u64)).max(log.base().index);
            let needed = leader
                .followers
                .iter_mut()
                .filter_map(|one| one.update_compaction_limit(upto));
            upto = needed.filter(|index| *index >= least).min().unwrap_or(upto);
        }
        self.durable.snapshot = Some(Arc::new(snapshot));
        log.compact(upto);
        self.rewrite_disk(out);
    }

    /// Handles a chunk of the leader's snapshot. A follower whose log contains the snapshot's last entry needs none of it, and
    /// only commits up to there.
    pub(super) fn on_install_snapshot(
        &mut self,
        from: NodeId,
        term: Term,
        chunk: &SnapshotChunk,
        round: u64,
        out: &mut Outbox<Raft>,
    ) {
        let last = chunk.last;
        let Some(written) = self.accept_leader(from, term, last.index, out) else {
            return;
        };
        if written {
            out.flush();
        }
        if last.index > self.commit && self.durable.log.contains(last) {
            self.commit_to(last.index, out);
        }
        let matched = self.commit;
        if last.index <= matched {
            self.snapshot_receiver = None;
            self.respond_past_slow_flush(from, round, out);
            out.send(from, self.append_ok(matched, round));
            return self.answer_forwarded_reads(out);
        }
        let mut receiver = self.snapshot_receiver.take();
        let receiver = receiver
            .take_if(|receiver| receiver.expects(chunk))
            .unwrap_or_else(|| {
                out.note(Event::ReceivesSnapshot(last));
                SnapshotReceiver::new(chunk)
            });
        self.receive_chunk(from, receiver, chunk, round, out);
    }

    /// Adds a chunk to the snapshot, and installs that once it is complete.
    fn receive_chunk(
        &mut self,
        from: NodeId,
        mut receiver: SnapshotReceiver,
        chunk: &SnapshotChunk,
        round: u64,
        out: &mut Outbox<Raft>,
    ) {
        let (term, last) = (self.durable.term, chunk.last);
        let mut received = receiver.receive(chunk);
        if received < chunk.total {
            self.snapshot_receiver = Some(receiver);
        } else if let Some(snapshot) = receiver.finish(chunk.members) {
            self.install_snapshot(snapshot, out);
            out.flush();
            out.send(from, self.append_ok(last.index, round));
            return self.answer_forwarded_reads(out);
        } else {
            out.note(Event::SnapshotDamaged(last));
            received = 0;
        }
        // Past the flush: an incomplete snapshot is only in memory, and the leader does not count it as durable.
        out.send_past_flush(
            from,
            Message::SnapshotAck {
                term,
                last,
                received,
                round,
            },
        );
    }

    /// Replaces state machine, log and membership by a snapshot.
    fn install_snapshot(&mut self, snapshot: Snapshot, out: &mut Outbox<Raft>) {
        let Snapshot { last, members, .. } = snapshot;
        assert!(
            last.index > self.commit,
            "a snapshot never takes back applied entries"
        );
        out.note(Event::InstallsSnapshot(last));
        self.state_machine = snapshot.items.iter().collect();
        self.commit = last.index;
        self.durable.log = Log::from(last, members);
        self.durable.snapshot = Some(Arc::new(snapshot));
        self.rewrite_disk(out);
    }

    /// Handles a follower's acknowledgement of snapshot items at the leader.
    pub(super) fn on_snapshot_ack(
        &mut self,
        from: NodeId,
        last: Position,
        received: usize,
        round: u64,
        out: &mut Outbox<Raft>,
    ) {
        let now = self.now;
        if let Some(follower) = self.on_response(from, round, out) {
            follower.on_snapshot_ack(last, received, round, now);
            self.send_missing_entries(from, out);
        }
    }
}
