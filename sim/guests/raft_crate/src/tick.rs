//! Logical clock and randomness of the crate, both driven by the simulator.

use ::raft::{RawNode, ReadOnlyOption};
use netsplit::{Now, Span, SpanRange};
use netsplit_raft::Options;
use netsplit_raft::log::Index;

use crate::store::Store;

/// Ticks in a heartbeat interval.
const HEARTBEAT: u64 = 5;

/// Logical clock of one server, and its election timeout in ticks.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TickClock {
    length: Span,
    /// Shortest election timeout, and the first one that is too long.
    election: [usize; 2],
    election_timeout: usize,
    count: u64,
}

impl TickClock {
    pub(crate) fn new(options: &Options) -> TickClock {
        let length = options.heartbeat / HEARTBEAT;
        let ticks = |span: Span| (span.as_nanos() / length.as_nanos()) as usize;
        let min = ticks(options.election.min);
        let max = ticks(options.election.max).max(min + 1);
        TickClock {
            length,
            election: [min, max],
            election_timeout: min,
            count: 0,
        }
    }

    /// Configuration of the crate.
    pub(crate) fn config(&self, options: &Options, id: u64, applied: Index) -> ::raft::Config {
        let [min, max] = self.election;
        ::raft::Config {
            id,
            applied: applied.0,
            heartbeat_tick: HEARTBEAT as usize,
            election_tick: min,
            min_election_tick: min,
            max_election_tick: max,
            check_quorum: options.check_quorum,
            pre_vote: options.pre_vote,
            // The crate limits an append by bytes. Its only limit by number is one entry.
            max_size_per_msg: if options.batch > 1 {
                options.batch_bytes as u64
            } else {
                0
            },
            max_inflight_msgs: options.window,
            max_uncommitted_size: options.max_uncommitted_bytes as u64,
            read_only_option: if options.lease_reads {
                ReadOnlyOption::LeaseBased
            } else {
                ReadOnlyOption::Safe
            },
            ..::raft::Config::default()
        }
    }

    /// Time until the next tick, with a random deviation of 1 %.
    pub(crate) fn range(&self) -> SpanRange {
        SpanRange::new(self.length * 99 / 100, self.length * 101 / 100)
    }

    /// Counts a tick. Returns whether a heartbeat interval has passed.
    pub(crate) fn is_heartbeat(&mut self) -> bool {
        self.count += 1;
        self.count.is_multiple_of(HEARTBEAT)
    }

    /// Chooses a new random election timeout. The crate takes its own from the machine's random generator, which no seed can
    /// repeat. This one depends on the nanoseconds of the simulated clock.
    pub(crate) fn randomize_election_timeout(&mut self, now: Now, node: &mut RawNode<Store>) {
        let [min, max] = self.election;
        let draw = now.mono.as_nanos().wrapping_add(node.raft.id);
        let draw = draw.wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 32;
        self.election_timeout = min + draw as usize % (max - min);
        self.restore_election_timeout(node);
    }

    /// Restores the election timeout, in case the crate has chosen another.
    pub(crate) fn restore_election_timeout(&self, node: &mut RawNode<Store>) {
        node.raft
            .set_randomized_election_timeout(self.election_timeout);
    }
}
