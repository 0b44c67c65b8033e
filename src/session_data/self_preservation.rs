//! Self-preservation: a subscriber goes on listing a registration that disappears without a withdrawal.
//!
//! Servers keep registrations in memory, and remove those of a closed connection. After a restart or a network failure they
//! therefore serve lists that lack live instances, until those have registered again. Eureka stops evicting instances that
//! end without unregistering, once they are more than 15 % of the registry ("Server Self Preservation Mode" in its wiki).
//! `self_preservation` draws the same line between a withdrawal and a disappearance, and differs in three ways:
//!
//! - The subscriber preserves, not a server. Only subscribers still know the instances after all servers have restarted.
//! - There is no threshold. One session server of ten takes only a tenth of the instances with it, and those are alive too.
//! - It ends after a set time, so that the time for which a dead instance is listed has a bound.
//!
//! A client withdraws by registering a [`Marker`] in place of its value, which subscribers do not list. Servers of both versions store,
//! compare and repair it like any value, so a withdrawal is as fast as without preservation, and is not lost with a tombstone.

use std::sync::Arc;

use netsplit::kv::Value;
use netsplit::sorted::SharedSort;
use netsplit::{SortedMap, Span, Time};

use super::ids::RegisterId;
use super::marker::Marker;
use super::message::Datum;

/// Registrations under one service that a subscriber was pushed, and that the last push lacks.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Preserved(SortedMap<RegisterId, Missing>);

/// Last known state of a registration that has disappeared.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct Missing {
    value: Value,
    /// Version that its client gave it.
    version: u64,
    /// Time from which its preservation counts.
    since: Time,
}

impl Preserved {
    /// Preserves the registrations that a push removes, and releases those that it brings back. Markers are preserved too: one can
    /// be outdated, and hold the place of a newer value that the subscriber has read.
    pub(crate) fn on_push(&mut self, now: Time, old: &Datum, new: &Datum) {
        for (&(id, value), &version) in old.registered.iter().zip(&old.client_versions) {
            if new.registered.binary_search_by_key(&id, |it| it.0).is_err() {
                let missing = Missing {
                    value,
                    version,
                    since: now,
                };
                self.0.insert(id, missing);
            }
        }
        for (id, _) in new.registered.iter() {
            self.0.remove(id);
        }
    }

    /// Starts the time anew, while the subscriber is not connected and cannot learn of a return.
    pub(crate) fn renew(&mut self, now: Time) {
        self.0.values_mut().for_each(|missing| missing.since = now);
    }

    /// Removes the registrations that have been missing for `limit`.
    pub(crate) fn expire(&mut self, now: Time, limit: Span) {
        self.0.retain(|_, missing| now.since(missing.since) < limit);
    }

    /// The first preserved registration that is no marker.
    pub(crate) fn first(&self) -> Option<RegisterId> {
        let is_instance = |(_, it): &(&RegisterId, &Missing)| Marker::of(it.value).is_none();
        self.0.iter().find(is_instance).map(|(id, _)| *id)
    }

    /// Returns the pushed content with the preserved registrations.
    pub(crate) fn added_to(&self, datum: &Arc<Datum>) -> Arc<Datum> {
        if self.0.is_empty() {
            return Arc::clone(datum);
        }
        let versions = datum.client_versions.iter().copied();
        let pushed = datum.registered.iter().copied().zip(versions);
        let preserved = self.0.iter().map(|(id, it)| ((*id, it.value), it.version));
        let mut all: Vec<_> = pushed.chain(preserved).collect();
        all.shared_sort_by_key(|((id, _), _)| *id);
        let (registered, client_versions): (Vec<_>, _) = all.into_iter().unzip();
        Arc::new(Datum {
            registered: registered.into(),
            client_versions,
            ..**datum
        })
    }
}
