//! Slow and hung disks: a follower whose disk is slow still responds to its leader, and a leader whose disk hangs gives way.
//!
//! The response to an append waits for the follower's flush, and so do all later ones. If flushes take longer than an election
//! timeout, the leader hears no quorum and steps down, although no other server could do better. So the follower also sends a
//! response at once, which acknowledges only what an earlier flush has made durable:
//!
//! | a flush has been waiting for | follower | leader |
//! |---|---|---|
//! | up to half the shortest election timeout | responds after the flush | leads |
//! | longer, or the one before did: the disk is slow | responds at once, and again after the flush | leads |
//! | longer than `disk_timeout`: the disk hangs | responds after the flush, so it counts for no quorum | transfers leadership |
//!
//! Votes always wait for the disk. A group that loses its leader elects none while a candidate's flush and a voter's together take
//! longer than the election timeout.

use netsplit::{FlushId, NodeId, Outbox, Span};

use super::Raft;
use super::log::{Index, Term};
use super::options::Options;
use super::server::Server;

/// Progress of a server's flushes.
///
/// It follows the flushes of the whole process, since a message waits for all of them. In `ravel` several servers share a disk.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct FlushMonitor {
    /// The newest flush that is done.
    done: FlushId,
    /// What is known to be on disk.
    durable: Checkpoint,
    /// A flush in progress, and what it makes durable.
    pending: Option<(FlushId, Checkpoint)>,
    /// How long the server has been waiting for the end of any flush.
    waited: Span,
    /// How long it waited for the last one that has ended.
    waited_before: Span,
}

/// Term and commit index of a server between two steps. The last requested flush covers the term and the entries up to that index.
///
/// Committed entries match the log of every current leader and are never truncated, so a follower can acknowledge them in response
/// to any append.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
struct Checkpoint {
    term: Term,
    commit: Index,
}

impl FlushMonitor {
    /// Monitor of a server that starts after this flush.
    pub(super) fn new(done: FlushId) -> FlushMonitor {
        FlushMonitor {
            done,
            ..FlushMonitor::default()
        }
    }

    /// Records the end of a flush. A late report of an earlier one changes nothing.
    #[inline]
    pub(super) fn on_flushed(&mut self, flush: FlushId) {
        if flush <= self.done {
            return;
        }
        self.done = flush;
        self.waited_before = std::mem::take(&mut self.waited);
        if let Some((_, checkpoint)) = self.pending.take_if(|(id, _)| *id <= flush) {
            self.durable = checkpoint;
        }
    }

    /// Whether a flush is in progress, and it or the one before has taken a good part of an election timeout.
    #[inline]
    pub(super) fn is_slow(&self, options: &Options) -> bool {
        self.pending.is_some() && self.waited.max(self.waited_before) > options.election.min / 2
    }

    /// Whether no flush has ended for `disk_timeout`. The lower bound leaves time for writes between two failed transfers.
    fn hangs(&self, options: &Options) -> bool {
        self.waited > options.disk_timeout.max(options.election.max * 2)
    }
}

impl Server {
    /// Updates the monitor at the start of a step. `requested` is the last flush so far, `elapsed` the time since the last step.
    #[inline]
    pub(super) fn monitor_flushes(&mut self, requested: FlushId, elapsed: Span) {
        let checkpoint = Checkpoint {
            term: self.durable.term,
            commit: self.commit,
        };
        let monitor = &mut self.flush_monitor;
        if requested <= monitor.done {
            monitor.durable = checkpoint;
            return;
        }
        monitor.pending.get_or_insert((requested, checkpoint));
        // A group with a leader takes a step at each heartbeat. A longer gap may be a pause, which says nothing about the disk.
        monitor.waited = monitor.waited + elapsed.min(self.config.options.heartbeat);
    }

    /// Confirms the leader's round at once, if the proper response has to wait for a slow disk.
    #[inline]
    pub(super) fn respond_past_slow_flush(
        &self,
        leader: NodeId,
        round: u64,
        out: &mut Outbox<Raft>,
    ) {
        let (monitor, options) = (&self.flush_monitor, &self.config.options);
        if monitor.is_slow(options)
            && options.heartbeats_past_flush
            && !monitor.hangs(options)
            && monitor.durable.term == self.durable.term
        {
            // Past the flush: an earlier one has made this term and these entries durable.
            out.send_past_flush(leader, self.append_ok(monitor.durable.commit, round));
        }
    }

    /// Transfers leadership if the leader's disk hangs, and tries again after each further `disk_timeout`. Its own copy of an entry
    /// never counts, so the quorum that it hears may be unable to commit while the other servers could.
    pub(super) fn give_way_if_disk_hangs(&mut self, out: &mut Outbox<Raft>) {
        // Its own vote would wait for its disk, so the others have to elect the successor alone.
        if self.flush_monitor.hangs(&self.config.options)
            && self.members().is_quorum(self.other_voters().collect())
        {
            self.flush_monitor.waited = Span::ZERO;
            self.transfer_to_best_voter(out);
        }
    }
}
