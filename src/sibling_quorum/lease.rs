//! Lease of a primary: when to request a renewal, and from which controller.

use std::collections::VecDeque;

use netsplit::{Span, Time};

/// Shortest wait for a renewal. A primary that asked another controller at each of its frequent heartbeats would make the controllers
/// preempt each other, and would take no renewal for the one that it waits for.
const RENEWAL_TIMEOUT: Span = Span::millis(200);

/// Longest wait for a renewal, unless half of the lease or the usual delay is longer.
const SLOW_RENEWAL_TIMEOUT: Span = Span::millis(800);

/// Number of requests without a grant whose times are kept.
const MAX_UNANSWERED: usize = 8;

/// Lease of a primary.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Lease {
    /// Expiry by the primary's monotonic clock; none before the first lease.
    pub(super) until: Option<Time>,
    /// Renewals that were requested since the last granted one, with the times of the requests.
    unanswered: VecDeque<(u64, Time)>,
    /// Times that the last two grants took, late ones included.
    delays: [Option<Span>; 2],
    /// Number of renewals that were requested.
    renewals: u64,
    /// Index of the controller that is asked.
    pub(super) controller: usize,
    /// Time of the last message from a controller.
    pub(super) last_heard: Time,
}

impl Lease {
    /// State of a new primary, which has no lease yet.
    pub(super) fn new(now: Time) -> Lease {
        Lease {
            last_heard: now,
            ..Lease::default()
        }
    }

    /// Time of the last requested renewal, unless it was granted.
    pub(super) fn requested_at(&self) -> Option<Time> {
        self.unanswered.back().map(|(_, at)| *at)
    }

    /// Wait for a renewal: twice the usual delay, since a controller's first renewal takes five round trips, and later ones three.
    /// A single long delay does not count. It may be that of a paused controller, and the next ones may be down.
    ///
    /// Half of the lease is left for another controller, unless grants usually take longer. With a shorter wait each request
    /// would go to another controller and be its first, and no grant would ever be the awaited one.
    fn timeout(&self, duration: Span) -> Span {
        let usual = self.delays.into_iter().flatten().min().unwrap_or_default();
        let longest = (usual + usual / 4).clamp(duration / 2, duration);
        (usual * 2).clamp(RENEWAL_TIMEOUT, SLOW_RENEWAL_TIMEOUT.max(longest))
    }

    /// Number of the renewal to request now; none while the last one is awaited. After a timeout, the next controller is asked.
    pub(super) fn next_renewal(&mut self, now: Time, duration: Span) -> Option<u64> {
        if let Some(at) = self.requested_at() {
            if now.since(at) < self.timeout(duration) {
                return None;
            }
            self.controller += 1;
        }
        if self.unanswered.len() == MAX_UNANSWERED {
            self.unanswered.pop_front();
        }
        self.renewals += 1;
        self.unanswered.push_back((self.renewals, now));
        Some(self.renewals)
    }

    /// Handles a grant, and returns whether it is the awaited one. The lease then lasts for `duration` from its request.
    pub(super) fn on_granted(&mut self, renewal: u64, now: Time, duration: Span) -> bool {
        let mut requests = self.unanswered.iter();
        let Some(&(_, at)) = requests.find(|(number, _)| *number == renewal) else {
            return false;
        };
        self.unanswered.retain(|(number, _)| *number > renewal);
        self.delays = [self.delays[1], Some(now.since(at))];
        let is_awaited = renewal == self.renewals;
        if is_awaited {
            self.until = Some(at + duration);
        }
        is_awaited
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DURATION: Span = Span::secs(5);

    fn ms(millis: u64) -> Time {
        Time::ZERO + Span::millis(millis)
    }

    #[test]
    fn late_grant_gives_no_lease_but_a_longer_wait() {
        let mut lease = Lease::default();
        assert_eq!(lease.next_renewal(ms(0), DURATION), Some(1));
        assert_eq!(lease.next_renewal(ms(199), DURATION), None);
        assert_eq!(lease.next_renewal(ms(200), DURATION), Some(2));
        assert!(!lease.on_granted(1, ms(300), DURATION));
        assert_eq!(lease.next_renewal(ms(799), DURATION), None);
        assert_eq!((lease.until, lease.controller), (None, 1));
        assert!(lease.on_granted(2, ms(799), DURATION));
        assert!(!lease.on_granted(2, ms(800), DURATION));
        assert_eq!((lease.until, lease.requested_at()), (Some(ms(5200)), None));
    }

    #[test]
    fn wait_follows_the_shorter_of_two_delays() {
        let (mut lease, mut now) = (Lease::default(), 0);
        let usual = [(5, 200), (900, 200), (2000, 1800), (2000, 2500)];
        let slow = [
            (3200, 2500),
            (3200, 4000),
            (9000, 4000),
            (9000, 5000),
            (5, 200),
        ];
        for (delay, timeout) in usual.into_iter().chain(slow) {
            let renewal = lease.next_renewal(ms(now), DURATION).unwrap();
            now += delay;
            lease.on_granted(renewal, ms(now), DURATION);
            assert_eq!(lease.timeout(DURATION), Span::millis(timeout));
        }
    }
}
