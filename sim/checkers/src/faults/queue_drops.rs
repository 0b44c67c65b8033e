//! Datagrams that the full queues of links dropped.
//!
//! Congestion is no fault and excuses no violation, since the protocol causes it. But it explains why a bound was missed.

use netsplit::{NodeId, SortedMap, Time};

/// For each link, the time of its first drop and the number of its drops.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct QueueDrops(SortedMap<(NodeId, NodeId), (Time, u64)>);

impl QueueDrops {
    /// Counts a drop. Calls come in the order of time.
    pub fn count(&mut self, from: NodeId, to: NodeId, at: Time) {
        self.0.entry((from, to)).or_insert((at, 0)).1 += 1;
    }

    /// A sentence about the drops of the run, unless they all follow a violation.
    pub fn hint(&self, violated_at: Time) -> Option<String> {
        let first = self.0.values().map(|(at, _)| *at).min()?;
        let total: u64 = self.0.values().map(|(_, drops)| drops).sum();
        let ((from, to), (_, most)) = self.0.iter().max_by_key(|(_, (_, drops))| *drops)?;
        (first <= violated_at).then(|| {
            format!(
                "congestion can cause delays: from {first} on, full queues dropped {total} of the messages of this run, {most} of them \
                 from {from} to {to}; see `queue` and `bandwidth` under [network]"
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_util::{boundary, c, ms, n};

    #[test]
    fn hint_counts_drops_unless_all_follow_the_violation() {
        let mut drops = QueueDrops::default();
        drops.count(n(2), n(1), ms(10));
        drops.count(n(1), c(1), ms(20));
        drops.count(n(1), c(1), ms(30));
        let [before, at] = boundary(ms(10)).map(|at| drops.hint(at));
        assert_eq!(before, None);
        let counts = "dropped 3 of the messages of this run, 2 of them from n1 to c1";
        assert!(at.unwrap().contains(counts));
    }
}
