//! Progress of each follower at the leader, and the appends or snapshot chunks that it may be sent.

use std::collections::VecDeque;
use std::sync::Arc;

use netsplit::process::Size;
use netsplit::{NodeId, Outbox, Time};
use netsplit_common::history_variable::HistoryVariable;

use super::Raft;
use super::events::Event;
use super::log::{Entries, Index, Log, Position, Term};
use super::message::Message;
use super::options::Options;
use super::snapshot::Snapshot;

/// Progress of a follower, as its leader knows it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Progress {
    pub(super) id: NodeId,
    /// The last index at which its log is known to match. Invariant: only grows, and only by indexes that the follower
    /// acknowledged.
    pub(super) matched: Index,
    /// The next entry to send. Invariant: greater than `matched`.
    pub(super) next: Index,
    pub(super) state: ReplicationState,
    /// The newest confirmation round that it responded to.
    pub(super) round: u64,
    /// Whether it has responded since the last check of the quorum.
    pub(super) recently_active: bool,
    /// When it last responded.
    pub(super) heard_at: HistoryVariable<Option<Time>>,
    /// The first round that it takes part in. A response to an earlier one is from before it was added, when it may have had
    /// another disk.
    pub(super) first_round: u64,
    /// Whether it has installed a snapshot, and has been behind at each compaction since.
    pub(super) is_catching_up: bool,
}

/// How a follower is sent entries. etcd's raft has the same three states.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) enum ReplicationState {
    /// One append at a time, until the last matching entry is found.
    Probe { waiting: bool },
    /// Several appends in flight: the last index and the bytes of each.
    Replicate(VecDeque<(Index, usize)>),
    /// A snapshot, since its next entry is compacted away.
    Snapshot(SnapshotTransfer),
}

/// Transfer of a snapshot to a follower.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct SnapshotTransfer {
    pub(super) snapshot: Arc<Snapshot>,
    /// Number of items that the follower has acknowledged.
    pub(super) acknowledged: usize,
    /// Whether it is known how many items the follower has. Until then chunks are empty: it may have their items from an
    /// earlier term, and on a slow link repeating them can take this whole term.
    knows_offset: bool,
    /// Number of items sent.
    sent: usize,
    /// Chunks in flight: the number of items up to the end of each, and its round.
    pub(super) inflight: VecDeque<(usize, u64)>,
    /// When `acknowledged` last grew, or the transfer started or restarted.
    since: Time,
}

/// State of the leader that goes into its appends.
pub(super) struct Sender<'a> {
    pub(super) log: &'a Log,
    pub(super) snapshot: Option<&'a Arc<Snapshot>>,
    pub(super) options: &'a Options,
    pub(super) now: Time,
    pub(super) term: Term,
    pub(super) commit: Index,
    pub(super) round: u64,
    /// The last batch taken from the log: first index, entries and bytes. Followers with the same next index share it.
    pub(super) batch: Option<(Index, Entries, usize)>,
}

impl Progress {
    /// Progress of a follower whose log is unknown. It is first sent the entry at `next`.
    pub(super) fn new(id: NodeId, next: Index) -> Progress {
        Progress {
            id,
            matched: Index(0),
            next,
            state: ReplicationState::Probe { waiting: false },
            round: 0,
            recently_active: false,
            heard_at: HistoryVariable(None),
            first_round: 0,
            is_catching_up: false,
        }
    }

    /// Index at which a compaction has to stop, before `upto`, or this follower would need one snapshot after another.
    pub(super) fn update_compaction_limit(&mut self, upto: Index) -> Option<Index> {
        self.is_catching_up &= self.matched < upto;
        let needed = match &self.state {
            ReplicationState::Snapshot(transfer) => {
                (transfer.acknowledged > 0).then_some(transfer.snapshot.last.index)
            }
            _ => self.is_catching_up.then_some(self.matched),
        };
        needed.filter(|needed| *needed < upto)
    }

    /// Records that the follower's log matches up to `matched`. From now on appends are sent without waiting.
    pub(super) fn accept(&mut self, matched: Index) {
        self.matched = self.matched.max(matched);
        match &mut self.state {
            ReplicationState::Snapshot(transfer) if matched < transfer.snapshot.last.index => {}
            ReplicationState::Probe { .. } | ReplicationState::Snapshot(_) => {
                self.is_catching_up |= matches!(self.state, ReplicationState::Snapshot(_));
                self.next = self.matched.next();
                self.state = ReplicationState::Replicate(VecDeque::new());
            }
            ReplicationState::Replicate(inflight) => {
                while inflight
                    .pop_front_if(|(last, _)| *last <= matched)
                    .is_some()
                {}
                self.next = self.next.max(self.matched.next());
            }
        }
    }

    /// Goes back after the follower has rejected an append with this `prev`. The logs match at `last_possible_match` at the
    /// latest. Returns false if the rejection is outdated.
    ///
    /// `matched` never changes here: the follower's hint says where the logs could match, not that they do.
    pub(super) fn reject(&mut self, prev: Index, last_possible_match: Index) -> bool {
        // Unless this is outdated, the follower has lost acknowledged entries, and would reject each repetition too.
        if prev <= self.matched {
            return false;
        }
        let current = match self.state {
            ReplicationState::Probe { .. } => prev == self.next.before(),
            ReplicationState::Replicate(_) => true,
            ReplicationState::Snapshot(_) => false,
        };
        if current {
            self.next = prev
                .min(last_possible_match.next())
                .max(self.matched.next());
            self.state = ReplicationState::Probe { waiting: false };
        }
        current
    }

    /// Whether its log is known to match, so that it gets entries without waiting.
    pub(super) fn is_replicating(&self) -> bool {
        matches!(self.state, ReplicationState::Replicate(_))
    }

    /// Records that the follower has received the first `received` items of a snapshot, in response to a chunk of `round`. A
    /// missing chunk of an earlier round counts as lost, and is sent again.
    pub(super) fn on_snapshot_ack(
        &mut self,
        last: Position,
        received: usize,
        round: u64,
        now: Time,
    ) {
        let ReplicationState::Snapshot(transfer) = &mut self.state else {
            return;
        };
        if transfer.snapshot.last != last {
            return;
        }
        if received > transfer.acknowledged || !transfer.knows_offset {
            transfer.since = now;
        }
        (transfer.acknowledged, transfer.knows_offset) = (received, true);
        // The follower may have items from an earlier transfer of this snapshot.
        transfer.sent = transfer.sent.max(received);
        let inflight = &mut transfer.inflight;
        while inflight.pop_front_if(|(end, _)| *end <= received).is_some() {}
        if inflight.front().is_some_and(|(_, sent)| *sent < round) {
            transfer.sent = received;
            inflight.clear();
        }
    }
}

impl Sender<'_> {
    /// Sends a follower as many entries or snapshot chunks as its window allows. If there are none and `even_if_empty` is set,
    /// sends an append without entries.
    ///
    /// Appends do not wait for flushes. The leader's term was durable before it was elected, and its own copy of the entries
    /// counts only once it is flushed.
    #[inline(always)]
    pub(super) fn send(
        &mut self,
        follower: &mut Progress,
        even_if_empty: bool,
        out: &mut Outbox<Raft>,
    ) {
        let mut must_send = even_if_empty;
        loop {
            if matches!(follower.state, ReplicationState::Snapshot(_)) {
                return self.send_snapshot(follower, must_send, out);
            }
            let Some(prev) = self.log.position(follower.next.before()) else {
                self.start_snapshot(follower, out);
                return self.send_snapshot(follower, true, out);
            };
            let has_room = match &follower.state {
                ReplicationState::Probe { waiting } => !waiting,
                ReplicationState::Replicate(inflight) => self.has_room(inflight),
                ReplicationState::Snapshot(_) => false,
            };
            let has_entries = has_room && follower.next <= self.log.last().index;
            if !has_entries && !must_send {
                return;
            }
            let (entries, bytes) = if has_entries {
                self.next_batch(follower.next)
            } else {
                Default::default()
            };
            let last = Index(prev.index.0 + entries.len() as u64);
            let Sender {
                term,
                commit,
                round,
                ..
            } = *self;
            out.send_past_flush(
                follower.id,
                Message::Append {
                    term,
                    prev,
                    entries,
                    commit,
                    round,
                },
            );
            must_send = false;
            match &mut follower.state {
                ReplicationState::Replicate(inflight) if has_entries => {
                    inflight.push_back((last, bytes));
                    follower.next = last.next();
                }
                ReplicationState::Probe { waiting } => {
                    *waiting = true;
                    return;
                }
                ReplicationState::Replicate(_) | ReplicationState::Snapshot(_) => return,
            }
        }
    }

    fn has_room(&self, inflight: &VecDeque<(Index, usize)>) -> bool {
        let bytes = || inflight.iter().map(|(_, bytes)| bytes).sum::<usize>();
        inflight.len() < self.options.window && bytes() < self.options.window_bytes
    }

    /// The entries of the next append from index `first` on, and their bytes.
    #[inline(always)]
    fn next_batch(&mut self, first: Index) -> (Entries, usize) {
        if let Some((start, entries, bytes)) = &self.batch
            && *start == first
        {
            return (entries.clone(), *bytes);
        }
        let all = self.log.slice(first, self.options.batch);
        let (mut bytes, mut count) = (0, 0);
        for entry in all {
            let size = entry.size();
            if count > 0 && bytes + size > self.options.batch_bytes {
                break;
            }
            (bytes, count) = (bytes + size, count + 1);
        }
        let entries = Entries::from(&all[..count]);
        self.batch = Some((first, entries.clone(), bytes));
        (entries, bytes)
    }

    #[cold]
    fn start_snapshot(&self, follower: &mut Progress, out: &mut Outbox<Raft>) {
        let snapshot = self.snapshot.expect("it covers every compacted entry");
        out.note(Event::SendsSnapshot(snapshot.last, follower.id));
        follower.state = ReplicationState::Snapshot(SnapshotTransfer {
            snapshot: Arc::clone(snapshot),
            acknowledged: 0,
            // A follower that has matched in this term needs a snapshot that no earlier term has sent.
            knows_offset: follower.matched > Index(0),
            sent: 0,
            inflight: VecDeque::new(),
            since: self.now,
        });
    }

    /// Sends the next chunks of a snapshot, as many as the window allows.
    ///
    /// Chunks count as lost only when the follower responds to a later round: on a slow link a timer would repeat chunks that are
    /// in transit. A newer snapshot replaces an outdated one of which the follower has nothing after an election timeout.
    #[cold]
    fn send_snapshot(&self, follower: &mut Progress, even_if_empty: bool, out: &mut Outbox<Raft>) {
        let ReplicationState::Snapshot(transfer) = &mut follower.state else {
            return;
        };
        if transfer.acknowledged == 0
            && self.now.since(transfer.since) >= self.options.election.max
            && transfer.snapshot.last.index < self.log.base().index
            && let Some(newest) = self.snapshot
        {
            transfer.snapshot = Arc::clone(newest);
            (transfer.since, transfer.sent) = (self.now, 0);
            transfer.inflight.clear();
        }
        let mut must_send = even_if_empty;
        let total = transfer.snapshot.items.len();
        loop {
            let has_room = transfer.knows_offset
                && transfer.inflight.len() < self.options.window
                && transfer.sent < total;
            if !has_room && !must_send {
                return;
            }
            // A chunk without items is a heartbeat. The follower responds with the number of items that it has.
            let bytes = if has_room {
                self.options.batch_bytes
            } else {
                0
            };
            let chunk = transfer.snapshot.chunk(transfer.sent, bytes);
            if has_room {
                transfer.sent += chunk.items.len();
                transfer.inflight.push_back((transfer.sent, self.round));
            }
            must_send = false;
            let (term, round) = (self.term, self.round);
            let chunk = Arc::new(chunk);
            out.send_past_flush(follower.id, Message::InstallSnapshot { term, chunk, round });
        }
    }
}
