//! Time bounds of the guarantees of version 5, as they follow from the options.

use netsplit::Span;

use super::super::options::Options;
use super::options::Ring;

/// Time from the first attempt to the last one, if every attempt times out.
fn last_attempt(delays: &[Span], timeout: Span) -> Span {
    delays.iter().map(|delay| timeout + *delay).sum()
}

impl Ring {
    /// Time without faults after which no registration is missing at its first owner, apart from the timeouts of calls. The
    /// worst case is a write dropped just after a renewal, with the next renewal postponed by another write, and then the
    /// snapshot.
    pub fn missing(&self) -> Span {
        let delays = self.snapshot_retries.iter().chain(&self.renew_retries);
        let snapshot: Span = delays.copied().sum();
        self.renew_enable + self.silence + self.renew * 2 + snapshot + self.merge
    }

    /// Time without faults after which no first owner holds a registration that no client made: a lease expires after its
    /// time, and the next sweep finds connections without one.
    pub fn dirt(&self) -> Span {
        self.renew_enable + self.ttl + self.sweep * 2 + self.merge * 2
    }

    /// Time after a change until its subscribers are shown it, without faults.
    pub fn lag(&self, options: &Options) -> Span {
        let session = &options.session;
        let fetch = session.debounce * 3 + session.push_delay + session.timeout;
        let last = last_attempt(&self.publish_retries, session.timeout);
        last + self.merge * 2 + session.scan + fetch
    }

    /// Time after a client's death until its registrations are removed from their first owners, without faults.
    pub fn gone(&self, options: &Options) -> Span {
        let session = &options.session;
        let last = last_attempt(&self.client_off_retries, session.timeout);
        let notified = self.client_off_delay + last + session.timeout;
        session.idle + session.sweep + notified + self.lag(options)
    }
}
