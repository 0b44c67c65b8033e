//! Pending reads: a read index covers all entries that were committed when the read arrived, and no read waits for nothing.

use std::collections::VecDeque;

use netsplit::NodeId;
use netsplit::invariant::InvariantViolation;

use super::super::leader::LeaderState;
use super::super::log::Index;
use super::super::server::Server;
use super::{RaftInvariants, report};

/// Reads at a follower for which no read index is known.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct ForwardedReadHistory {
    /// Number of each read, with the last committed entry when it arrived.
    pending: VecDeque<(u64, Index)>,
    /// Number of reads so far.
    count: u64,
}

impl ForwardedReadHistory {
    pub(super) fn check(
        &mut self,
        group: &RaftInvariants,
        node: NodeId,
        server: &Server,
        found: &mut Vec<InvariantViolation>,
    ) {
        let reads = &server.forwarded_reads;
        if reads.count < self.count {
            let evidence = format!(
                "{node} gives its next read the number {}, which an earlier read had, so that the response to that one releases it",
                reads.count
            );
            report(found, "reads_wait_for_new_round", evidence);
        }
        if reads.count != self.count {
            self.count = reads.count;
            let committed = Index(group.log.committed().len() as u64);
            self.pending.push_back((reads.count, committed));
        }
        let (known, index) = reads.known;
        let is_known = |(read, _): &mut (u64, Index)| *read <= known;
        while let Some((read, committed)) = self.pending.pop_front_if(is_known) {
            if committed > index {
                let evidence = format!(
                    "{node} answers its read {read} from the state after entry {index}, but entry {committed} was committed when the read arrived"
                );
                report(found, "reads_wait_for_new_round", evidence);
            }
        }
    }
}

/// Checks that no read at a leader waits although its round is confirmed, or for a round that the leader could have started.
pub(super) fn check_progress(
    node: NodeId,
    server: &Server,
    leader: &LeaderState,
    found: &mut Vec<InvariantViolation>,
) {
    let (rounds, reads) = (&leader.rounds, &leader.reads);
    let is_due = |round: u64, index: Index| round <= rounds.confirmed && index <= server.commit;
    let waits = match (reads.front(), reads.back()) {
        (Some(read), _) if is_due(read.round, read.index) => "its leadership is confirmed",
        (_, Some(read)) if read.round > rounds.last && rounds.confirmed == rounds.last => {
            "no round is in progress"
        }
        _ => return,
    };
    let evidence = format!(
        "{node} keeps a read waiting ({} in all), although {waits}",
        reads.len()
    );
    report(found, "reads_are_not_held_up", evidence);
}
