//! Calls on a key-value store, as the checkers of eventually consistent stores read them.

use std::cell::OnceCell;

use netsplit::kv::{Key, Request, Response, Revision, Value};
use netsplit::{SortedMap, Time};

use crate::Call;
use crate::fault_log::FaultLog;

/// Groups calls by their keys.
pub(crate) fn by_key(calls: &[Call]) -> SortedMap<Key, KeyCalls<'_>> {
    let mut keys: SortedMap<Key, KeyCalls<'_>> = SortedMap::new();
    for call in calls {
        let key = keys.entry(call.request.key()).or_default();
        key.calls.push(call);
        key.is_removable |= call.is_delete() || call.life.is_some();
    }
    keys
}

/// All calls on one key.
#[derive(Default)]
pub(crate) struct KeyCalls<'a> {
    /// In the order given.
    pub calls: Vec<&'a Call>,
    /// Whether any call deletes the key, or writes a value that expires.
    is_removable: bool,
    /// The newest revision under which each value was read. Only a suspected violation needs it.
    newest_read: OnceCell<SortedMap<Value, Revision>>,
}

impl Call {
    /// The revision that the call certainly created.
    pub fn written_revision(&self) -> Option<Revision> {
        match self.response {
            Some(Response::Written(revision)) => Some(revision),
            _ => None,
        }
    }

    /// Returns true if it is a write whose request the network duplicated: it may have been done again, under a newer revision.
    pub(crate) fn may_be_written_twice(&self, faults: &FaultLog) -> bool {
        let until = self.returned_at.unwrap_or(Time::NEVER);
        self.written_revision().is_some()
            && faults.has_duplicated(self.client, self.invoked_at, until)
    }

    /// The revision that the response returned from the store.
    pub fn read_revision(&self) -> Option<Revision> {
        match self.response {
            Some(Response::Found(_, revision)) => Some(revision),
            _ => None,
        }
    }

    /// Returns true if the response says that the key has no value.
    pub fn found_nothing(&self) -> bool {
        matches!(self.response, Some(Response::Found(None, _)))
    }

    /// The value that the response returned from the store.
    pub(crate) fn read_value(&self) -> Option<Value> {
        match self.response {
            Some(Response::Found(value, _)) => value,
            _ => None,
        }
    }

    /// Whether that value has another content than it was written with. Its client then gives it the size of [`Value::OTHER`].
    pub(crate) fn has_read_damage(&self) -> bool {
        let value = self.read_value().filter(|value| *value != Value::OTHER);
        value.is_some_and(|value| value.bytes == Value::OTHER.bytes)
    }

    /// The state of the key that the call observed, and its revision; none if it observed nothing.
    ///
    /// Every response that returns the present state counts as a read, whatever the request was. A put-if-absent that
    /// wrote observed that the key was absent, under no revision.
    pub fn observed(&self) -> Option<(Option<Value>, Revision)> {
        match (self.request, self.response?) {
            (_, Response::Found(value, revision)) => Some((value, revision)),
            (Request::Cas(_, None, _), Response::Written(_)) => Some((None, Revision(0))),
            (_, Response::Written(_)) => None,
        }
    }

    /// The value that the request writes.
    pub fn value_to_write(&self) -> Option<Value> {
        match self.request {
            Request::Put(_, value) | Request::Cas(_, _, value) => Some(value),
            Request::Get(_) | Request::Delete(_) => None,
        }
    }

    pub(crate) fn is_delete(&self) -> bool {
        matches!(self.request, Request::Delete(_))
    }

    /// Returns true if the written value may have expired at an instant, by any clock since then: the writer's clock
    /// may be ahead, and the reader's too. An access may have renewed the value, but no server has to know of it.
    pub fn may_have_expired(&self, at: Time, faults: &FaultLog) -> bool {
        let skew = faults.clock_skew_in(self.invoked_at, at);
        let is_over = |ttl| at + skew * 2 >= self.invoked_at + ttl;
        self.life.is_some_and(is_over)
    }
}

impl KeyCalls<'_> {
    /// [`Call::observed`], except that the absence of a key which nothing removes is older than every write, whatever revision it names.
    pub(crate) fn observed(&self, call: &Call) -> Option<(Option<Value>, Revision)> {
        match call.observed()? {
            (None, _) if !self.is_removable => Some((None, Revision(0))),
            observed => Some(observed),
        }
    }

    /// Returns true if a call may have written `revision` or a newer one. That holds for a write of unknown outcome, and for one that
    /// several servers may have done, or one server twice.
    fn may_reach(&self, call: &Call, revision: Option<Revision>, faults: &FaultLog) -> bool {
        match call.response {
            None => !call.request.is_read(),
            Some(_) => {
                self.newest_revision(call) >= revision
                    || call.server.is_none() && call.written_revision().is_some()
                    || call.may_be_written_twice(faults)
            }
        }
    }

    /// All calls, beginning with the latest before a read returned: the explanation of a read is mostly recent.
    fn back_from(&self, read: &Call) -> impl Iterator<Item = &&Call> {
        let place = self
            .calls
            .partition_point(|call| call.invoked < read.returned);
        let (before, after) = self.calls.split_at(place);
        before.iter().rev().chain(after)
    }

    fn newest_read(&self) -> &SortedMap<Value, Revision> {
        self.newest_read.get_or_init(|| {
            let mut all = SortedMap::new();
            for call in &self.calls {
                if let Some(Response::Found(Some(value), revision)) = call.response {
                    let newest = all.entry(value).or_insert(revision);
                    *newest = revision.max(*newest);
                }
            }
            all
        })
    }

    /// Returns true if a read may find nothing although it must have seen `write`.
    ///
    /// A delete that may be newer than the write explains that, and so does a newer write that may have expired, or the
    /// write itself.
    pub(crate) fn explains_absence(&self, read: &Call, write: &Call, faults: &FaultLog) -> bool {
        let at = read.returned_at.unwrap_or(Time::NEVER);
        // A server that had a newer delete would not name an older revision.
        let is_older = |seen| seen > Revision(0) && Some(seen) < write.written_revision();
        let is_behind = read.read_revision().is_some_and(is_older);
        let may_be_newer = |other: &Call| self.may_reach(other, write.written_revision(), faults);
        self.back_from(read).any(|other| {
            let is_before = other.invoked < read.returned && other.op != read.op;
            let removes = (other.is_delete() && !is_behind) || other.may_have_expired(at, faults);
            is_before && removes && may_be_newer(other)
        })
    }

    /// Returns true if a short time to live explains that a read found a value older than `revision`.
    ///
    /// A write at least as new as `revision`, with a shorter time to live than the value found, may have expired. A
    /// server that never received that write still replicates the older value. Where clocks are skewed, an equal time
    /// to live is enough: the clock that ended the newer value may be ahead, and that of the server with the older one
    /// behind.
    pub(crate) fn explains_older_value(
        &self,
        read: &Call,
        revision: Revision,
        faults: &FaultLog,
    ) -> bool {
        let at = read.returned_at.unwrap_or(Time::NEVER);
        let Some(found) = read.read_value() else {
            return false;
        };
        let writes_it = |other: &&&Call| other.value_to_write() == Some(found);
        let source = self.back_from(read).find(writes_it);
        let ttl = source.and_then(|it| it.life);
        let written_at = source.map_or(Time::ZERO, |it| it.invoked_at);
        let is_newer = |other: &Call| self.may_reach(other, Some(revision), faults);
        self.back_from(read).any(|other| {
            let skew = faults.clock_skew_in(written_at.min(other.invoked_at), at);
            let ends_before = |newer| ttl.is_none_or(|older| newer < older + skew * 2);
            let is_shorter = other.life.is_some_and(ends_before);
            let is_another = other.value_to_write().is_some_and(|value| value != found);
            let is_before = other.invoked < read.returned && is_another;
            is_before && is_shorter && other.may_have_expired(at, faults) && is_newer(other)
        })
    }

    /// The newest revision that a write is known to have created.
    ///
    /// A request that the network duplicated is executed twice. Its response names one revision, and reads may return
    /// the other.
    fn newest_revision(&self, write: &Call) -> Option<Revision> {
        let read = write
            .value_to_write()
            .and_then(|value| self.newest_read().get(&value));
        read.copied().max(write.written_revision())
    }
}
