//! Invariants of the servers, checked after every step.

mod bounds;
mod clients;
mod delivery;
mod meta;
mod owners;
mod recovery;
mod session;
mod stored_stamps;
mod takeover;
mod v5;

use std::sync::Arc;

use netsplit::invariant::{Cluster, InvariantViolation, Invariants};
use netsplit::kv::Key;
use netsplit::lossy_queue::LossyQueue;
use netsplit::{Incarnation, NodeId, SortedMap};
use netsplit_common::round_robin::RoundRobin;

use self::bounds::{check_bounds, check_message, check_queue};
use self::clients::SpotChecks;
use self::delivery::{Calls, live_connections_kept};
use self::meta::MetaLeaders;
use self::owners::ConnectionOwners;
use self::session::SessionServers;
use self::stored_stamps::{Mark, StoredStamps};
use self::takeover::{dead_copies_are_not_served, dead_owners, is_known, served_slot_is_complete};
use self::v5::V5Servers;
use super::SessionData;
use super::data::{ChangeCause, Data};
use super::ids::{Epoch, ProcessId, RegisterId, SlotId, Stamp, Version};
use super::message::{BatchItem, Datum};
use super::server::Server;
use super::session::Session;
use super::slot_state::SlotReplica;
use super::store::StoredRegistration;

netsplit::invariants! {
    stamps_never_go_back: "a data server replaces no registration by an older state",
    live_registrations_kept: "the leader of a slot removes no registration that its session server still holds",
    only_owner_removes: "a comparison removes a registration only if the responding session server owns it",
    no_resurrection: "registrations of a closed connection do not reappear while their tombstones last",
    one_leader_per_slot_epoch: "no two data servers serve a slot under the same leader epoch",
    epochs_never_go_back: "a data server returns neither to an older slot table nor to an older leader epoch",
    pushed_was_served: "a session server fetches only versions from a leader epoch in which a data server served the slot",
    version_identifies_content: "a version of a service always has the same content",
    acknowledged_is_stored: "a data server has stored what it acknowledges, or a newer state",
    queues_are_bounded: "no queue is longer than its option allows",
    messages_are_bounded: "no batch of a session server, and no comparison, has more items than its option allows",
    served_slot_is_complete: "a leader that starts to serve a slot has all that live session servers had stored there before",
    dead_copies_are_not_served: "a leader serves no registrations of a session server that was dead before it became the leader",
    acknowledged_registrations_kept: "a session server has the registrations that it acknowledged while their clients are connected",
    acknowledged_subscriptions_kept: "a session server has the subscriptions that it acknowledged, and skips no version for them",
    one_meta_leader_per_term: "a term has one meta leader at most",
    deposed_meta_leaders_stop: "a meta leader does not count on its lease once a later term has begun",
    silent_servers_are_evicted: "after each rebalancing, a meta leader lists no server whose lease has expired",
    slots_have_replicas: "each slot of a published table has a leader and as many followers as there can be",
    live_leaders_keep_slots: "a live data server loses slots that it serves only for balance",
    list_is_current: "the list of servers has exactly those whose heartbeats the meta leader receives",
    #[consequence] former_leaders_are_ignored: "a session server that was compared by a slot's leader neither answers nor addresses former ones",
    superseded_changes_are_dropped: "a session server that answers a comparison has no older state left to send",
    #[consequence] batches_apply_in_order: "a data server applies no batch that is older than another one, or than the last comparison",
    connections_have_one_owner: "all states that came over one client connection belong to one session server",
    notifications_end: "a data server sends a notification again only as often as its option allows",
    live_connections_kept: "clients and session servers give up a connection only after unanswered pings",
    connected_sessions_do_not_expire: "version 5: a data server counts no connected session server as disconnected",
    owned_services_are_kept: "version 5: a data server drops only services that it does not own",
    closed_connections_are_forgotten: "at the end of a run, no session server has registrations or subscribers without a connection",
    tombstones_expire: "at the end of a run, no tombstone is older than its option allows",
    digests_agree: "at the end of a run, session and data servers have the same digest of the same registrations",
    scanned_services_are_known: "a session server counts a slot as known only if it knows, or fetches, all subscribed services",
    leader_epochs_never_decrease: "no slot of a published table has a lower leader epoch than in an earlier table",
}

/// Checkers of all invariants, with their history of the run.
#[doc = invariant_table!()]
#[derive(Clone, Default)]
pub struct SessionDataInvariants {
    /// Stores of the data servers at their last steps.
    last_seen: SortedMap<NodeId, Option<Box<DataServerView>>>,
    stamps: StoredStamps,
    /// Data server that served a slot under a leader epoch.
    served: SortedMap<(SlotId, Epoch), NodeId>,
    /// Content of every version that was fetched.
    contents: SortedMap<(Key, Version), Arc<Datum>>,
    owners: ConnectionOwners,
    clients: SpotChecks,
    turns: RoundRobin,
    sessions: SessionServers,
    metas: MetaLeaders,
    v5: V5Servers,
}

/// State of a data server at its last step.
#[derive(Clone, Default)]
struct DataServerView {
    incarnation: Incarnation,
    table: Epoch,
    slots: SortedMap<SlotId, SlotView>,
    calls: Calls,
}

/// State of a slot at the last step.
#[derive(Clone, Default)]
struct SlotView {
    leader_epoch: Epoch,
    held: SortedMap<RegisterId, StoredRegistration>,
    /// Registrations of closed client connections, until their tombstones may expire.
    gone: SortedMap<RegisterId, Stamp>,
    /// Owners of registrations whose session process was dead when this leader epoch began.
    dead: Vec<ProcessId>,
    /// Point among the stored stamps at which this leader epoch began.
    began: Mark,
}

impl Invariants<SessionData> for SessionDataInvariants {
    const NAMES: &'static [&'static str] = NAMES;
    const DOCS: &'static [&'static str] = DOCS;

    fn after_step(
        &mut self,
        cluster: &impl Cluster<SessionData>,
        id: NodeId,
        found: &mut Vec<InvariantViolation>,
    ) {
        match cluster.server(id) {
            Some(Server::Data(data)) => self.data(cluster, id, data, found),
            Some(Server::Session(session)) => {
                self.session(id, session, found);
                let clients = self.turns.next(cluster.clients());
                self.clients.check(cluster, clients, (id, session), found);
                self.sessions.check(cluster, session, found);
                live_connections_kept(cluster, clients, (id, session), found);
            }
            Some(Server::Meta(meta)) => self.metas.check(cluster, id, meta, &self.served, found),
            // The invariants of version 6 do not hold for version 5.
            Some(Server::V5Data(data)) => self.v5.check(data, found),
            Some(Server::V5Session(_)) | None => {}
        }
    }

    fn after_calm(
        &mut self,
        cluster: &impl Cluster<SessionData>,
        found: &mut Vec<InvariantViolation>,
    ) {
        recovery::check(cluster, found);
    }
}

impl SessionDataInvariants {
    fn data(
        &mut self,
        cluster: &impl Cluster<SessionData>,
        id: NodeId,
        data: &Data,
        found: &mut Vec<InvariantViolation>,
    ) {
        let mut seen = self
            .last_seen
            .entry(id)
            .or_default()
            .take()
            .unwrap_or_default();
        if seen.incarnation != cluster.life(id) {
            *seen = DataServerView {
                incarnation: cluster.life(id),
                ..DataServerView::default()
            };
        }
        if seen.table != data.heartbeats.table.epoch {
            if seen.table > data.heartbeats.table.epoch {
                let now = data.heartbeats.table.epoch;
                let evidence = format!("{id} went back from slot table {} to {now}", seen.table);
                found.push(InvariantViolation::new("epochs_never_go_back", evidence));
            }
            seen.table = data.heartbeats.table.epoch;
            self.check_leader_epochs(cluster, (id, data), &mut seen, found);
        }
        for slot in &data.started_serving {
            self.one_leader_per_slot_epoch(id, *slot, data, found);
            if let Some(known) = seen.slots.get(slot) {
                let sessions = self.metas.sessions(data);
                let stored = (&self.stamps, known.began);
                served_slot_is_complete(cluster, (id, data), (*slot, &sessions), stored, found);
                dead_copies_are_not_served((id, data), *slot, &known.dead, found);
            }
        }
        for changed in &data.changed {
            let slot = SlotId::of(changed.id.service, data.config.options.slots);
            let Some(replica) = data.slots.get(&slot) else {
                continue;
            };
            let known = seen.slots.entry(slot).or_default();
            let before = known.held.remove(&changed.id);
            let now = replica.store.get(changed.id).copied();
            let change = Change {
                id: changed.id,
                cause: changed.cause,
                before,
                now,
            };
            stamps_never_go_back(id, replica, &change, found);
            only_owner_removes(id, replica, &change, found);
            no_resurrection(id, &mut known.gone, &change, found);
            live_registrations_kept(cluster, (id, data), replica, &change, found);
            if let Some(now) = now {
                if data.config.options.rules.order_by_connection {
                    self.owners.check((id, changed.id), &now, found);
                }
                known.held.insert(changed.id, now);
                self.stamps.add(id, changed.id, now.stamp);
            }
        }
        seen.calls.check(data, found);
        check_bounds(id, data, found);
        *self.last_seen.entry(id).or_default() = Some(seen);
    }

    /// Checks the leader epochs after a new slot table, and discards the history of dropped slots.
    fn check_leader_epochs(
        &mut self,
        cluster: &impl Cluster<SessionData>,
        (id, data): (NodeId, &Data),
        seen: &mut DataServerView,
        found: &mut Vec<InvariantViolation>,
    ) {
        seen.slots.retain(|slot, _| data.slots.contains_key(slot));
        seen.calls.on_slot_table(data);
        let mark = self.stamps.mark();
        for (slot, replica) in &data.slots {
            let known = seen.slots.entry(*slot).or_default();
            if known.leader_epoch > replica.leader_epoch {
                let (then, now) = (known.leader_epoch, replica.leader_epoch);
                let evidence =
                    format!("{id} went back from leader epoch {then} of {slot} to {now}");
                found.push(InvariantViolation::new("epochs_never_go_back", evidence));
            }
            if known.leader_epoch != replica.leader_epoch {
                known.leader_epoch = replica.leader_epoch;
                known.gone.clear();
                known.dead = dead_owners(cluster, replica);
                known.began = mark;
            }
        }
    }

    fn session(&mut self, id: NodeId, session: &Session, found: &mut Vec<InvariantViolation>) {
        if let Some((leader, items)) = &session.acknowledged {
            let most = session.config.options.session.batch;
            check_message(id, ("a batch", items.len(), most), found);
            self.acknowledged_is_stored(session.me, *leader, items, session, found);
        }
        let monotonic = session.config.options.rules.monotonic_versions;
        let slots = session.config.options.slots;
        if let Some(datum) = session
            .subscriptions
            .last_fetched
            .as_ref()
            .filter(|_| monotonic)
        {
            let version = datum.version;
            let slot = SlotId::of(datum.service, slots);
            if !self.served.contains_key(&(slot, version.leader_epoch)) {
                let epoch = version.leader_epoch;
                let evidence = format!(
                    "{id} fetched {datum}, but no data server has served {slot} under leader epoch {epoch}"
                );
                found.push(InvariantViolation::new("pushed_was_served", evidence));
            }
            let key = (datum.service, version);
            let first = self.contents.entry(key).or_insert(Arc::clone(datum));
            if first.registered != datum.registered {
                let evidence =
                    format!("{id} fetched {datum}, but the same version was {first} before");
                found.push(InvariantViolation::new(
                    "version_identifies_content",
                    evidence,
                ));
            }
        }
        let options = &session.config.options.session;
        let queues = [
            ("writes", session.write_queue.waiting(), options.write_queue),
            (
                "retries",
                session.retry_queue.waiting(),
                options.retry_queue,
            ),
            (
                "pushes",
                session.subscriptions.queue.waiting(),
                options.pushes,
            ),
        ];
        for queue in queues {
            check_queue(id, queue, found);
        }
    }

    /// `acknowledged_is_stored`: a data server that acknowledges a state has stored it, or a newer one.
    fn acknowledged_is_stored(
        &self,
        me: ProcessId,
        leader: NodeId,
        items: &[BatchItem],
        session: &Session,
        found: &mut Vec<InvariantViolation>,
    ) {
        let buries = session.config.options.rules.tombstone_unknown;
        for item in items {
            let one;
            let all: &[(RegisterId, Stamp)] = match item {
                BatchItem::Put(put) => {
                    one = [(put.id, put.stamp)];
                    &one
                }
                BatchItem::ClientOff(gone) if buries => gone,
                BatchItem::ClientOff(_) => &[],
            };
            for (id, stamp) in all {
                let newest = self.stamps.newest_at(leader, *id);
                if newest.is_none_or(|newest| newest < stamp) {
                    let newest = newest.map_or("nothing".into(), Stamp::to_string);
                    let evidence = format!(
                        "{leader} acknowledged {id} {stamp} to {me}, but the newest state that it ever stored is {newest}"
                    );
                    found.push(InvariantViolation::new("acknowledged_is_stored", evidence));
                }
            }
        }
    }
}

/// Change of a registration at a data server.
struct Change {
    id: RegisterId,
    cause: ChangeCause,
    before: Option<StoredRegistration>,
    now: Option<StoredRegistration>,
}

impl Change {
    fn is_by_comparison(&self) -> bool {
        matches!(self.cause, ChangeCause::Comparison(_))
    }
}

/// `only_owner_removes`: a comparison removes a registration at the leader only if the responding process owns it.
fn only_owner_removes(
    id: NodeId,
    replica: &SlotReplica,
    change: &Change,
    found: &mut Vec<InvariantViolation>,
) {
    let (Some(before), Some(now), ChangeCause::Comparison(asked)) =
        (change.before, change.now, change.cause)
    else {
        return;
    };
    let is_removed = before.content.is_some() && now.stamp == before.stamp.tombstone();
    if is_removed && replica.leads() && before.owner != asked {
        let (register, owner) = (change.id, before.owner);
        let evidence = format!(
            "{id} removed {register} because {asked} does not hold it, but its owner is {owner}"
        );
        found.push(InvariantViolation::new("only_owner_removes", evidence));
    }
}

/// `no_resurrection`: the registrations of a closed client connection do not reappear while their tombstones last.
fn no_resurrection(
    id: NodeId,
    gone: &mut SortedMap<RegisterId, Stamp>,
    change: &Change,
    found: &mut Vec<InvariantViolation>,
) {
    let register = change.id;
    match change.cause {
        ChangeCause::ClientOff(stamp) => {
            let known = gone.entry(register).or_insert(stamp);
            *known = stamp.max(*known);
        }
        ChangeCause::Lease | ChangeCause::Compaction => {
            gone.remove(&register);
        }
        ChangeCause::Batch | ChangeCause::Comparison(_) => {}
    }
    let live = change.now.filter(|now| now.content.is_some());
    if let (Some(live), Some(stamp)) = (live, gone.get(&register))
        && live.stamp <= *stamp
    {
        let is = live.stamp;
        let evidence =
            format!("{id} holds {register} {is} again, after its client connection was closed");
        found.push(InvariantViolation::new("no_resurrection", evidence));
    }
}

/// `stamps_never_go_back`: the state of a registration only gets newer. Only expired leases, old tombstones, and
/// comparisons of followers remove it without a tombstone.
fn stamps_never_go_back(
    id: NodeId,
    replica: &SlotReplica,
    change: &Change,
    found: &mut Vec<InvariantViolation>,
) {
    let Some(before) = change.before else {
        return;
    };
    let register = change.id;
    let evidence = match change.now {
        Some(now) if now.stamp < before.stamp => {
            format!(
                "{id} replaced {register} {} by the older state {}",
                before.stamp, now.stamp
            )
        }
        None if change.cause == ChangeCause::Batch
            || (change.is_by_comparison() && replica.leads()) =>
        {
            format!(
                "{id} removed {register} {} without a tombstone",
                before.stamp
            )
        }
        _ => return,
    };
    found.push(InvariantViolation::new("stamps_never_go_back", evidence));
}

/// `live_registrations_kept`: a leader removes no registration that its session server still holds, unless the session
/// process is neither on the list nor connected.
fn live_registrations_kept(
    cluster: &impl Cluster<SessionData>,
    (id, data): (NodeId, &Data),
    replica: &SlotReplica,
    change: &Change,
    found: &mut Vec<InvariantViolation>,
) {
    let is_live = |held: &StoredRegistration| held.content.is_some();
    let Some(before) = change.before.filter(is_live) else {
        return;
    };
    if change.now.as_ref().is_some_and(is_live) || !replica.leads() {
        return;
    }
    let owner = before.owner;
    // The client may have sent a newer state to another session server.
    let is_newer = |now: StoredRegistration| now.stamp > before.stamp.tombstone();
    if change.cause == ChangeCause::Batch || change.now.is_some_and(is_newer) {
        return;
    }
    if change.cause == ChangeCause::Lease && !is_known(data, owner) {
        return;
    }
    let Some(Server::Session(session)) = cluster.server(owner.node) else {
        return;
    };
    let holds = session
        .publishers
        .get(change.id)
        .is_some_and(|entry| entry.stamp == before.stamp);
    if session.me == owner && holds {
        let register = change.id;
        let evidence = format!(
            "{id} removed {register} {}, but {owner} still holds it",
            before.stamp
        );
        found.push(InvariantViolation::new("live_registrations_kept", evidence));
    }
}
