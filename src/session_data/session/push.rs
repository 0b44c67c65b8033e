//! Subscriptions at a session server: fetches changed services and pushes them to subscribers.

use std::sync::Arc;

use netsplit::kv::Key;
use netsplit::{NodeId, Outbox, Queue, SortedMap, SortedSet, StreamId};

use super::super::SessionData;
use super::super::events::Event;
use super::super::ids::{CallId, SlotId, Version};
use super::super::message::{Datum, Message, SlotAddress, SlotStatus, Timer};
use super::super::options::Options;
use super::super::pending_calls::PendingCalls;
use super::calls::PendingCall;
pub use super::calls::PendingPush;

/// Longest delay of a failed fetch, in multiples of `session.backoff`. By default it equals `session.debounce`.
const MAX_FETCH_BACKOFFS: u8 = 5;

/// Subscribed services and pending pushes.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Subscriptions {
    /// Services with at least one subscriber.
    pub services: SubscribedServices,
    /// Queue of pushes.
    pub queue: Queue<PendingPush>,
    /// For each slot, the version up to which its services are known.
    pub(in super::super) slot_versions: SlotVersions,
    /// Whether the push timer is set.
    push_scheduled: bool,
    /// Service that the last step fetched. Invariants read it.
    pub(in super::super) last_fetched: Option<Arc<Datum>>,
}

/// Services with subscribers, by slot.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct SubscribedServices {
    slots: u32,
    by_slot: SortedMap<SlotId, SortedMap<Key, SubscribedService>>,
}

/// Service with subscribers.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct SubscribedService {
    /// Content that was fetched last.
    pub datum: Option<Arc<Datum>>,
    /// Connections of the subscribers, with the version that each has acknowledged.
    pub subscribers: SortedMap<StreamId, Option<Version>>,
    /// Whether a fetch is scheduled or pending.
    fetching: bool,
    /// Whether a newer version was announced during the fetch.
    refetch: bool,
    /// Number of fetches in a row that failed, up to [`MAX_FETCH_BACKOFFS`].
    failed_fetches: u8,
}

/// Scan state of one slot.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum ScanState {
    /// A scan of all subscribed services is pending.
    Pending(CallId),
    /// All subscribed services are known up to this slot version.
    Known(Version),
}

/// For each slot, the version up to which all subscribed services are known.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct SlotVersions(SortedMap<SlotId, ScanState>);

impl SlotVersions {
    /// Discards the version of a slot, after a new subscription: its service may be unknown, or its subscriber may have
    /// seen a newer version.
    pub fn discard(&mut self, slot: SlotId) {
        self.0.remove(&slot);
    }

    pub(crate) fn known(&self, slot: SlotId) -> Option<Version> {
        match self.0.get(&slot) {
            Some(ScanState::Known(slot_version)) => Some(*slot_version),
            _ => None,
        }
    }

    /// Records that a scan of a slot is pending.
    pub(crate) fn set_pending(&mut self, slot: SlotId, call: CallId) {
        self.0.insert(slot, ScanState::Pending(call));
    }

    /// Sets the version of a slot after a scan, unless a subscription was added since.
    pub(crate) fn set_known(&mut self, slot: SlotId, call: CallId, slot_version: Version) {
        let pending = self.0.get_mut(&slot);
        if let Some(pending) = pending.filter(|pending| **pending == ScanState::Pending(call)) {
            *pending = ScanState::Known(slot_version);
        }
    }
}

impl Subscriptions {
    /// No subscriptions yet, for this number of slots, with this capacity of the queue.
    pub fn new(slots: u32, capacity: usize) -> Subscriptions {
        Subscriptions {
            services: SubscribedServices {
                slots,
                by_slot: SortedMap::new(),
            },
            queue: Queue::new(capacity),
            slot_versions: SlotVersions::default(),
            push_scheduled: false,
            last_fetched: None,
        }
    }

    /// Services whose newest version some subscriber lacks, without a push that is queued or pending.
    pub(in super::super) fn outdated_services(
        &self,
        calls: &PendingCalls<PendingCall>,
    ) -> Vec<Key> {
        let sent = calls.iter().filter_map(|pending| match pending {
            PendingCall::Push(push, _) => Some((push.connection, push.service)),
            _ => None,
        });
        let push = self.queue.iter();
        let queued = push.map(|one| (one.connection, one.service));
        let pending: SortedSet<(StreamId, Key)> = sent.chain(queued).collect();
        let is_outdated = |(key, service): (Key, &SubscribedService)| {
            let version = service.version();
            let lacks_version = |(connection, acknowledged): (&StreamId, &Option<Version>)| {
                *acknowledged < version && !pending.contains(&(*connection, key))
            };
            service.subscribers.iter().any(lacks_version).then_some(key)
        };
        self.services.iter().filter_map(is_outdated).collect()
    }
}

impl SubscribedServices {
    /// Looks up a service with subscribers.
    pub fn get(&self, key: Key) -> Option<&SubscribedService> {
        self.by_slot.get(&self.slot(key))?.get(&key)
    }

    pub(in super::super) fn get_mut(&mut self, key: Key) -> Option<&mut SubscribedService> {
        self.by_slot.get_mut(&self.slot(key))?.get_mut(&key)
    }

    /// Returns the entry of a service, and creates it if needed.
    fn entry(&mut self, key: Key) -> &mut SubscribedService {
        let slot = self.by_slot.entry(self.slot(key)).or_default();
        slot.entry(key).or_default()
    }

    /// All services with subscribers.
    pub fn iter(&self) -> impl Iterator<Item = (Key, &SubscribedService)> {
        let all = self.by_slot.values().flatten();
        all.map(|(key, service)| (*key, service))
    }

    /// Services of a slot with their subscribers; none if it has no such services.
    pub(in super::super) fn in_slot(
        &self,
        slot: SlotId,
    ) -> Option<&SortedMap<Key, SubscribedService>> {
        self.by_slot.get(&slot)
    }

    /// Slots with subscribed services.
    pub fn slots(&self) -> impl Iterator<Item = SlotId> {
        self.by_slot.keys().copied()
    }

    fn slot(&self, key: Key) -> SlotId {
        SlotId::of(key, self.slots)
    }
}

impl SubscribedService {
    pub(in super::super) fn version(&self) -> Option<Version> {
        self.datum.as_ref().map(|datum| datum.version)
    }

    /// Newest version that is known here. A subscriber may have seen a newer one than the fetched, at another session server.
    pub(in super::super) fn newest_version(&self) -> Version {
        let shown = self.subscribers.values().max().copied().flatten();
        self.version().max(shown).unwrap_or_default()
    }

    /// Whether a fetch is scheduled or pending. Invariants read it.
    pub(in super::super) fn is_fetching(&self) -> bool {
        self.fetching
    }
}

/// Subscriptions of a session server, shared by both versions. They differ in how the server of a service is found.
pub(in super::super) trait SubscriptionServer {
    /// Returns the subscriptions, the pending calls and the options.
    fn parts(&mut self) -> (&mut Subscriptions, &mut PendingCalls<PendingCall>, &Options);

    /// Returns the data server of a service, as far as this server knows.
    fn serves(&self, service: Key) -> Option<(NodeId, SlotAddress)>;

    /// Adds a subscriber, and pushes or fetches the service.
    fn subscribe(
        &mut self,
        (connection, shown): (StreamId, Option<Version>),
        key: Key,
        out: &mut Outbox<SessionData>,
    ) {
        let (subscriptions, ..) = self.parts();
        let slot = subscriptions.services.slot(key);
        let service = subscriptions.services.entry(key);
        if service.subscribers.contains_key(&connection) {
            return;
        }
        service.subscribers.insert(connection, shown);
        subscriptions.slot_versions.discard(slot);
        if service.datum.is_some() {
            self.enqueue_pushes(key, Some(connection), out);
            // Scans report the newest version that any subscriber has seen, also at another server. So this server has to fetch it
            // for the others.
            if let Some(shown) = shown {
                self.on_version(key, shown, out);
            }
        } else if !service.fetching {
            service.fetching = true;
            self.fetch(key, out);
        }
    }

    /// Removes a subscriber from all services.
    fn unsubscribe(&mut self, connection: StreamId) {
        let (subscriptions, ..) = self.parts();
        subscriptions.services.by_slot.retain(|_, services| {
            services.retain(|_, service| {
                service.subscribers.remove(&connection);
                !service.subscribers.is_empty()
            });
            !services.is_empty()
        });
    }

    /// Handles an announced version: schedules a fetch if it is newer than the known one.
    fn on_version(&mut self, key: Key, version: Version, out: &mut Outbox<SessionData>) {
        let (subscriptions, _, options) = self.parts();
        let Some(service) = subscriptions.services.get_mut(key) else {
            return;
        };
        if service.version().is_some_and(|known| known >= version) {
            return;
        }
        if service.fetching {
            service.refetch = true;
        } else {
            service.fetching = true;
            out.arm(Timer::Fetch(key), options.session.debounce);
        }
    }

    /// Fetches a service from its data server.
    fn fetch(&mut self, key: Key, out: &mut Outbox<SessionData>) {
        let address = self.serves(key);
        let (subscriptions, calls, options) = self.parts();
        let Some(service) = subscriptions.services.get_mut(key) else {
            return;
        };
        service.refetch = false;
        let Some((leader, address)) = address else {
            return self.schedule_fetch(key, out);
        };
        let timeout = options.session.timeout;
        let call = calls.start(leader, PendingCall::Fetch(key), timeout, out);
        out.send(
            leader,
            Message::Fetch {
                call,
                address,
                service: key,
            },
        );
    }

    /// Schedules another fetch after a failed one, with a growing delay. A migrating slot refuses all fetches, and their
    /// retries would fill the link that the migration needs.
    fn schedule_fetch(&mut self, key: Key, out: &mut Outbox<SessionData>) {
        let (subscriptions, _, options) = self.parts();
        if let Some(service) = subscriptions.services.get_mut(key) {
            service.fetching = true;
            service.failed_fetches = (service.failed_fetches + 1).min(MAX_FETCH_BACKOFFS);
            let session = &options.session;
            // `Options::lag` allows one timeout for a fetch.
            let backoff =
                (session.backoff * u64::from(service.failed_fetches)).min(session.timeout);
            out.arm(Timer::Fetch(key), backoff.max(session.debounce));
        }
    }

    fn on_fetched(
        &mut self,
        call: CallId,
        from: NodeId,
        datum: Result<Arc<Datum>, SlotStatus>,
        out: &mut Outbox<SessionData>,
    ) {
        let (subscriptions, calls, options) = self.parts();
        let Some(PendingCall::Fetch(key)) = calls.complete(call, from, out) else {
            return;
        };
        let Ok(datum) = datum else {
            return self.schedule_fetch(key, out);
        };
        let debounce = options.session.debounce;
        let Some(service) = subscriptions.services.get_mut(key) else {
            return;
        };
        service.failed_fetches = 0;
        service.fetching = std::mem::take(&mut service.refetch);
        if service.fetching {
            out.arm(Timer::Fetch(key), debounce);
        }
        if service.version().is_none_or(|known| known < datum.version) {
            service.datum = Some(Arc::clone(&datum));
            subscriptions.last_fetched = Some(datum);
            self.enqueue_pushes(key, None, out);
        }
    }

    /// Queues a push to each subscriber that lacks the newest version, or `only` to one of them.
    fn enqueue_pushes(&mut self, key: Key, only: Option<StreamId>, out: &mut Outbox<SessionData>) {
        let (subscriptions, _, options) = self.parts();
        let Subscriptions {
            services,
            queue,
            push_scheduled,
            ..
        } = subscriptions;
        let Some(service) = services.get(key) else {
            return;
        };
        let is_outdated = |acknowledged: &Option<Version>| {
            acknowledged.is_none() || *acknowledged < service.version()
        };
        for (connection, _) in service
            .subscribers
            .iter()
            .filter(|(to, _)| only.is_none_or(|it| it == **to))
            .filter(|(_, acknowledged)| is_outdated(acknowledged))
        {
            let push = PendingPush {
                connection: *connection,
                service: key,
                tries: 1,
            };
            // If the queue is full, the next scan repeats the push.
            let _ = queue.push(push);
        }
        if !*push_scheduled && !queue.is_empty() {
            *push_scheduled = true;
            out.arm(Timer::Push, options.session.push_delay);
        }
    }

    /// Sends all queued pushes.
    fn push_all(&mut self, out: &mut Outbox<SessionData>) {
        let (subscriptions, calls, options) = self.parts();
        subscriptions.push_scheduled = false;
        let timeout = options.session.push_timeout;
        while let Some(push) = subscriptions.queue.pop() {
            let PendingPush {
                connection,
                service,
                ..
            } = push;
            let Some(service) = subscriptions.services.get(service) else {
                continue;
            };
            let acknowledged = service.subscribers.get(&connection);
            let (Some(acknowledged), Some(datum)) = (acknowledged, service.datum.clone()) else {
                continue;
            };
            if *acknowledged == Some(datum.version) {
                continue;
            }
            let client = connection.opener;
            let pending = PendingCall::Push(push, datum.version);
            let call = calls.start(client, pending, timeout, out);
            out.send(
                client,
                Message::Push {
                    connection,
                    call,
                    datum,
                },
            );
        }
    }

    fn on_push_ack(&mut self, call: CallId, from: NodeId, out: &mut Outbox<SessionData>) {
        let (subscriptions, calls, _) = self.parts();
        let Some(PendingCall::Push(push, version)) = calls.complete(call, from, out) else {
            return;
        };
        let service = subscriptions.services.get_mut(push.service);
        let acknowledged =
            service.and_then(|service| service.subscribers.get_mut(&push.connection));
        if let Some(acknowledged) = acknowledged {
            *acknowledged = (*acknowledged).max(Some(version));
        }
    }

    /// Queues an unanswered push again. After the last attempt it is left to the next scan.
    fn retry_push(&mut self, push: PendingPush, out: &mut Outbox<SessionData>) {
        let (subscriptions, _, options) = self.parts();
        let options = &options.session;
        if push.tries > options.push_retries {
            out.note(Event::PushFailed(push.service));
            return;
        }
        let tries = push.tries + 1;
        let _ = subscriptions.queue.push(PendingPush { tries, ..push });
        if !subscriptions.push_scheduled {
            subscriptions.push_scheduled = true;
            out.arm(Timer::Push, options.push_delay * u64::from(tries));
        }
    }
}
