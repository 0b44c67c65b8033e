//! Tests of whether a replica holds an acknowledged write, for [`Mode::REPLICATION`](netsplit::Mode::REPLICATION).
//!
//! A position alone proves nothing: if the write was lost, another one can have its index or revision.

use netsplit::kv::{Request, Response, Revision, Value};
use netsplit::replication::Holding;

use crate::entry_log::{EntryLog, Index, LogEntry, LogPosition, Term};

/// An acknowledged write of a key-value store.
#[derive(Clone, Copy, Debug)]
pub struct KvWrite {
    value: Option<Value>,
    revision: Revision,
}

impl KvWrite {
    /// The write of an operation; none for a read, and for a compare-and-swap that did not match.
    pub fn of(request: &Request, response: &Response) -> Option<KvWrite> {
        let Response::Written(revision) = *response else {
            return None;
        };
        let (_, value) = netsplit::kv::observed_value(request, response)?;
        Some(KvWrite { value, revision })
    }

    /// Revision that its response names.
    pub fn revision(&self) -> Revision {
        self.revision
    }

    /// What a replica has of it that stores this value and revision under its key.
    pub fn compare(&self, value: Option<Value>, revision: Revision) -> Holding {
        match revision > self.revision {
            true => Holding::Newer,
            false => Holding::from((value, revision) == (self.value, self.revision)),
        }
    }
}

/// Entry of an acknowledged write, which is recognised in snapshots too.
///
/// A log with the entry and a later one of term `t` shows that the leader of `t` had the entry (Raft paper, section 5.3). So a snapshot
/// that ends after the entry, in one of those terms, covers it.
#[derive(Clone, Copy)]
pub struct LoggedWrite<E: LogEntry> {
    position: E::Position,
    /// Newest term whose leader is known to have had the entry.
    last_term: Term<E>,
}

impl<E: LogEntry> LoggedWrite<E> {
    /// Finds the entry at `index` that `is_write` accepts in one of the logs. Each log comes with a test of whether its replica has executed the
    /// write. If all have compacted the entry, the base of such a log stands for it.
    pub fn find<'a>(
        logs: impl Iterator<Item = (&'a EntryLog<E>, impl FnOnce() -> bool)>,
        index: Index<E>,
        is_write: impl Fn(&E) -> bool,
    ) -> Option<LoggedWrite<E>>
    where
        E: 'a,
    {
        let mut found = None;
        for (log, has_executed) in logs {
            if log.get(index).is_some_and(&is_write) {
                found = log.position(index);
                break;
            }
            if found.is_none() && index <= log.base().index() && has_executed() {
                found = Some(log.base());
            }
        }
        found.map(|position| LoggedWrite {
            position,
            last_term: position.term(),
        })
    }

    /// Whether a log has the entry, or continues a snapshot that is known to cover it. If so, its terms are known to from then on.
    pub fn is_in(&mut self, log: &EntryLog<E>) -> bool {
        let (base, terms) = (log.base(), self.position.term()..=self.last_term);
        let is_compacted = self.position.index() < base.index() && terms.contains(&base.term());
        let is_in = is_compacted || log.contains(self.position);
        if is_in {
            self.last_term = self.last_term.max(log.last().term());
        }
        is_in
    }
}
