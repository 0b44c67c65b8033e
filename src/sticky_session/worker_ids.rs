//! Worker ids that a master leases to servers, each with a range of milliseconds that no other process had before.

use netsplit::{SortedMap, Span, Time};

use super::ids::ProcessId;
use super::snowflake::WorkerIdLease;

/// Table of the worker ids that a master has leased.
///
/// A server uses a worker id until its lease ends, counted from when it asked. The master gives it to another server after
/// twice that time. Another master may have leased worker ids before: so for twice that time at first, only a server that
/// names its worker id is granted one.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct WorkerIds {
    leased: SortedMap<u16, Leased>,
    /// First millisecond that no earlier master has leased.
    pub(super) first: u64,
    /// When servers without a worker id are granted one.
    opens: Time,
}

/// A leased worker id.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct Leased {
    holder: ProcessId,
    from: u64,
    until: u64,
    /// When it can be leased to another server.
    free_at: Time,
}

impl WorkerIds {
    /// An empty table, for a new master.
    pub fn new(first: u64, opens: Time) -> WorkerIds {
        WorkerIds {
            leased: SortedMap::new(),
            first,
            opens,
        }
    }

    /// Leases a worker id below `worker_ids` to a server: the one that it names, if it is its own or free.
    ///
    /// The lease covers twice as many milliseconds as it lasts, from what the clock shows, and none from `end` on.
    pub fn lease(
        &mut self,
        (server, named): (ProcessId, Option<u16>),
        (now, lasts): (Time, Span),
        worker_ids: u16,
        (clock, end): (u64, u64),
    ) -> Option<WorkerIdLease> {
        let own = named.filter(|worker_id| {
            let leased = self.leased.get(worker_id);
            leased.is_none_or(|leased| leased.holder == server)
        });
        let worker_id = own
            .or_else(|| self.of_earlier_incarnation(server))
            .or_else(|| self.free(server, now, worker_ids))?;
        // A server that does not name the worker id has forgotten which ids it made with it: it begins behind the old range.
        // A range never shrinks.
        let (from, least) = match self.leased.get(&worker_id) {
            Some(leased) if own.is_some() => (leased.from, leased.until),
            Some(leased) => (leased.until, leased.until),
            None => (self.first, self.first),
        };
        let enough = from.max(clock) + lasts.as_nanos() * 2 / 1_000_000;
        let until = enough.min(end).max(least);
        let leased = Leased {
            holder: server,
            from,
            until,
            free_at: now + lasts * 2,
        };
        self.leased.insert(worker_id, leased);
        Some(WorkerIdLease {
            worker_id,
            from,
            until,
        })
    }

    /// First millisecond behind all leases.
    pub fn end(&self) -> u64 {
        let leased = self.leased.values().map(|leased| leased.until);
        leased.max().unwrap_or(self.first)
    }

    /// Worker id that the same server holds, or held before it restarted. No other process uses it.
    fn of_earlier_incarnation(&self, server: ProcessId) -> Option<u16> {
        let is_its_own = |leased: &Leased| {
            leased.holder.node == server.node && leased.holder.incarnation <= server.incarnation
        };
        let mut leased = self.leased.iter();
        leased
            .find(|(_, leased)| is_its_own(leased))
            .map(|(worker_id, _)| *worker_id)
    }

    fn free(&self, server: ProcessId, now: Time, worker_ids: u16) -> Option<u16> {
        if now < self.opens {
            return None;
        }
        let first = ((server.node.number() - 1) % u32::from(worker_ids)) as u16;
        let is_free = |worker_id: &u16| {
            let leased = self.leased.get(worker_id);
            leased.is_none_or(|leased| leased.free_at <= now)
        };
        (first..worker_ids).chain(0..first).find(is_free)
    }
}
