//! Responding side of a comparison: a session server, or a leader that is asked by its follower. The functions that find
//! differences serve both sides.

use netsplit::SortedMap;
use netsplit::kv::Key;

use super::super::digest::Sum;
use super::super::ids::{ProcessId, RegisterId, SlotId, Stamp};
use super::super::publisher_store::PublisherStore;
use super::super::store::{Registration, Store};

/// Registrations of a slot that can be compared.
pub trait SlotContents {
    /// Digest of each service, in order.
    fn sums(&self) -> Vec<(Key, Sum)>;
    /// Registrations under these services (sorted) after `after`, in order.
    fn registrations<'a>(
        &'a self,
        services: &'a [Key],
        after: Option<RegisterId>,
    ) -> impl Iterator<Item = Registration>;
}

/// Registrations of a session process in one slot.
pub struct SessionSlot<'a> {
    /// The session process.
    pub me: ProcessId,
    /// Its registrations.
    pub publishers: &'a PublisherStore,
    /// The slot.
    pub slot: SlotId,
}

impl SlotContents for SessionSlot<'_> {
    fn sums(&self) -> Vec<(Key, Sum)> {
        let publishers = self.publishers.in_slot(self.slot);
        publishers
            .map(|publishers| publishers.service_sums().collect())
            .unwrap_or_default()
    }

    fn registrations<'a>(
        &'a self,
        services: &'a [Key],
        after: Option<RegisterId>,
    ) -> impl Iterator<Item = Registration> {
        let me = self.me;
        let entries = self.publishers.in_services(self.slot, services, after);
        entries.map(move |(id, entry)| Registration {
            id: *id,
            content: Some(entry.value),
            stamp: entry.stamp,
            owner: me,
        })
    }
}

impl SlotContents for Store {
    fn sums(&self) -> Vec<(Key, Sum)> {
        let mut sums: SortedMap<Key, Sum> = SortedMap::new();
        for owner in self.owners() {
            for (service, sum) in self.service_sums(owner) {
                sums.entry(service).or_default().add(sum);
            }
        }
        sums.into_iter().collect()
    }

    fn registrations<'a>(
        &'a self,
        services: &'a [Key],
        after: Option<RegisterId>,
    ) -> impl Iterator<Item = Registration> {
        let behind = move |service: &&Key| after.is_none_or(|after| **service >= after.service);
        let services = services.iter().filter(behind);
        let groups = services.filter_map(|service| self.group(*service));
        let all = groups.flat_map(|group| group.live());
        all.filter(move |one| after.is_none_or(|after| one.id > after))
    }
}

/// Services whose digests differ, in order.
pub fn differing_services(mine: &[(Key, Sum)], theirs: &[(Key, Sum)]) -> Vec<Key> {
    let mut differ = Vec::new();
    let (mut mine, mut theirs) = (mine.iter().peekable(), theirs.iter().peekable());
    loop {
        match (mine.peek(), theirs.peek()) {
            (None, None) => return differ,
            (Some((key, _)), None) => {
                differ.push(*key);
                mine.next();
            }
            (None, Some((key, _))) => {
                differ.push(*key);
                theirs.next();
            }
            (Some((own, sum)), Some((other, its))) => {
                if own != other || sum != its {
                    differ.push(*own.min(other));
                }
                let (own, other) = (*own, *other);
                if own <= other {
                    mine.next();
                }
                if other <= own {
                    theirs.next();
                }
            }
        }
    }
}

/// Ids and stamps of the registrations under these services after `after`, in order and `most` at most; only those of one
/// owner, if it is given. If there are more, the second value is the last id returned.
pub fn summaries(
    store: &Store,
    services: &[Key],
    owner: Option<ProcessId>,
    after: Option<RegisterId>,
    most: usize,
) -> (Vec<(RegisterId, Stamp)>, Option<RegisterId>) {
    let mut known: Vec<(RegisterId, Stamp)> = match owner {
        Some(process) => {
            let all = store.stamps(process, services, after);
            all.take(most + 1).collect()
        }
        None => {
            let all = store.registrations(services, after);
            let all = all.map(|one| (one.id, one.stamp));
            all.take(most + 1).collect()
        }
    };
    let is_all = known.len() <= most;
    known.truncate(most);
    let up_to = known.last().filter(|_| !is_all).map(|(id, _)| *id);
    (known, up_to)
}

/// Request to compare registrations.
pub struct DiffRequest<'a> {
    /// Services to compare, in order.
    pub services: &'a [Key],
    /// Lower bound of the registrations, exclusive.
    pub after: Option<RegisterId>,
    /// Upper bound of the registrations, inclusive.
    pub up_to: Option<RegisterId>,
    /// All registrations that the requester holds within the bounds, in order.
    pub known: &'a [(RegisterId, Stamp)],
}

/// Differences between responder and requester.
#[derive(Default)]
pub struct DiffResponse {
    /// Registrations that the requester lacks or holds in another state.
    pub updated: Vec<Registration>,
    /// Registrations that only the requester holds.
    pub removed: Vec<(RegisterId, Stamp)>,
    /// Last registration that was compared, if more follow.
    pub more: Option<RegisterId>,
}

/// Compares the registrations of both sides, and returns at most `most` updated ones.
pub fn diff(responder: &impl SlotContents, request: &DiffRequest<'_>, most: usize) -> DiffResponse {
    let DiffRequest {
        services,
        after,
        up_to,
        known,
    } = request;
    let count_up_to = |last: &RegisterId| known.partition_point(|(id, _)| id <= last);
    let end = up_to.as_ref().map_or(known.len(), count_up_to);
    let start = after.as_ref().map_or(0, count_up_to).min(end);
    let mut known = known[start..end].iter().copied().peekable();
    let mut response = DiffResponse {
        // If many registrations differ, nearly all do: with this capacity the vector does not have to grow.
        updated: Vec::with_capacity(known.len().min(most)),
        ..DiffResponse::default()
    };
    let mut last = None;
    for mine in responder.registrations(services, *after) {
        if up_to.is_some_and(|up_to| mine.id > up_to) {
            break;
        }
        while let Some(missing) = known.next_if(|(id, _)| *id < mine.id) {
            response.removed.push(missing);
        }
        let its = known.next_if(|(id, _)| *id == mine.id);
        if its.is_some_and(|(_, stamp)| stamp == mine.stamp) {
            continue;
        }
        if response.updated.len() >= most {
            response.more = last;
            return response;
        }
        last = Some(mine.id);
        response.updated.push(mine);
    }
    response.removed.extend(known);
    response
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::super::super::digest::Digest;
    use super::*;
    use netsplit::kv::Value;
    use netsplit::{Incarnation, NodeId, Time};

    fn id(service: u32, client: u32) -> RegisterId {
        RegisterId {
            service: Key(service),
            client: NodeId::client(client),
            incarnation: Incarnation(0),
        }
    }

    fn held() -> impl Strategy<Value = BTreeMap<RegisterId, Stamp>> {
        let stamp = |version| Stamp {
            version,
            connection: 1,
            time: 1,
        };
        let one = ((0..4_u32, 1..6_u32), 1..3_u64);
        let one =
            one.prop_map(move |((service, client), version)| (id(service, client), stamp(version)));
        prop::collection::vec(one, 0..20).prop_map(|all| all.into_iter().collect())
    }

    fn store(held: &BTreeMap<RegisterId, Stamp>) -> Store {
        let mut store = Store::new(Digest::Strong);
        for (id, stamp) in held {
            let one = Registration {
                id: *id,
                content: Some(Value { name: 1, bytes: 1 }),
                stamp: *stamp,
                owner: ProcessId {
                    node: NodeId::new('s', 1),
                    incarnation: Incarnation(0),
                },
            };
            store.put(&one, Time::default());
        }
        store
    }

    proptest! {
        #[test]
        fn batched_comparison_finds_all_differences(
            mine in held(),
            theirs in held(),
            compare_batch in 1..6_usize,
            reply_batch in 1..6_usize,
        ) {
            let (requester, responder) = (store(&mine), store(&theirs));
            let services = differing_services(&responder.sums(), &requester.sums());
            let (mut updated, mut removed, mut after) = (BTreeMap::new(), BTreeMap::new(), None);
            loop {
                let (known, up_to) = summaries(&requester, &services, None, after, compare_batch);
                let request = DiffRequest { services: &services, after, up_to, known: &known };
                let response = diff(&responder, &request, reply_batch);
                prop_assert!(response.updated.len() <= reply_batch);
                updated.extend(response.updated.iter().map(|one| (one.id, one.stamp)));
                removed.extend(response.removed);
                after = response.more.or(up_to);
                if after.is_none() {
                    break;
                }
            }
            let (mut changed, mut missing) = (theirs.clone(), mine.clone());
            changed.retain(|id, stamp| mine.get(id) != Some(stamp));
            missing.retain(|id, _| !theirs.contains_key(id));
            prop_assert_eq!((updated, removed), (changed, missing));
        }
    }
}
