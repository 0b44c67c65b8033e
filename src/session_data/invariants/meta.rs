//! Invariants of meta leaders: terms, and the slot tables that they publish.

use std::sync::Arc;

use netsplit::invariant::{Cluster, InvariantViolation};
use netsplit::{NodeId, SortedMap, Time};
use netsplit_common::register;

use super::super::SessionData;
use super::super::convergence::member;
use super::super::data::Data;
use super::super::ids::{Epoch, ProcessId, SlotId};
use super::super::lock::Record;
use super::super::meta::{LeaderTerm, Meta};
use super::super::server::Server;
use super::super::slot_table::{ServerList, SlotAssignment, SlotTable};

/// Checks of meta leaders, with their history of the run.
#[derive(Clone, Default)]
pub(super) struct MetaLeaders {
    /// Process that led each term.
    terms: SortedMap<u32, ProcessId>,
    /// Term of each meta leader at its last step, and the end of its lease.
    leases: SortedMap<NodeId, (u32, Time)>,
    /// Newest slot table that was published.
    newest: Arc<SlotTable>,
    /// Lists of servers that were published.
    lists: SortedMap<Epoch, Arc<ServerList>>,
}

/// Whether the last lock on the disk of a meta server is that of its term, or of a later one. A copy from before the winning ballot
/// does not count: a ballot between both may have proposed another holder, and can still win.
fn is_durable(
    cluster: &impl Cluster<SessionData>,
    id: NodeId,
    holder: ProcessId,
    leader: &LeaderTerm,
) -> bool {
    let mut records = cluster.disk(id).records.iter().rev();
    let accepted = records.find_map(|record| match record {
        Ok(Record::Lock(register::Record::Accepted(ballot, held))) => Some((*ballot, held.value)),
        _ => None,
    });
    accepted.is_some_and(|(ballot, lock)| {
        let is_own = (lock.term, lock.holder) == (leader.term, Some(holder));
        lock.term > leader.term || is_own && ballot >= leader.ballot.0
    })
}

/// Whether a session or data server has received a list of servers of this term.
fn is_published(cluster: &impl Cluster<SessionData>, term: u32) -> bool {
    let mut members = cluster.up().filter_map(|(_, server)| member(server));
    members.any(|(_, heartbeats, _)| heartbeats.server_list.epoch.term == term)
}

impl MetaLeaders {
    pub(super) fn check(
        &mut self,
        cluster: &impl Cluster<SessionData>,
        id: NodeId,
        meta: &Meta,
        served: &SortedMap<(SlotId, Epoch), NodeId>,
        found: &mut Vec<InvariantViolation>,
    ) {
        let Some(leader) = &meta.leader_term else {
            return;
        };
        // A crash may undo a term that is neither on disk nor published. A published term counts even without its flush.
        if self.terms.get(&leader.term) != Some(&meta.me)
            && !is_durable(cluster, id, meta.me, leader)
            && !is_published(cluster, leader.term)
        {
            return;
        }
        if leader.server_list.epoch > Epoch::default() {
            let epoch = leader.server_list.epoch;
            let list = || Arc::clone(&leader.server_list);
            self.lists.entry(epoch).or_insert_with(list);
            list_is_current(id, leader, found);
        }
        if meta.holds_lease {
            self.deposed_meta_leaders_stop(id, leader, found);
        }
        let lease = (leader.term, leader.lease_until);
        let is_renewed = self.leases.insert(id, lease) != Some(lease);
        if !is_renewed && leader.table.epoch <= self.newest.epoch {
            return;
        }
        self.one_meta_leader_per_term(meta.me, leader, found);
        silent_servers_are_evicted(id, meta, leader, found);
        if leader.table.epoch > self.newest.epoch {
            let before = std::mem::replace(&mut self.newest, Arc::clone(&leader.table));
            slots_have_replicas(id, meta, leader, found);
            leader_epochs_never_decrease(id, &before, &leader.table, found);
            live_leaders_keep_slots(cluster, (id, leader), &before, served, found);
        }
    }

    /// `one_meta_leader_per_term`: no two meta processes lead the same term. Otherwise both would give out the same epochs.
    fn one_meta_leader_per_term(
        &mut self,
        me: ProcessId,
        leader: &LeaderTerm,
        found: &mut Vec<InvariantViolation>,
    ) {
        let other = *self.terms.entry(leader.term).or_insert(me);
        if other != me {
            let evidence = format!(
                "both {other} and {me} became the meta leader of term {}",
                leader.term
            );
            found.push(InvariantViolation::new(
                "one_meta_leader_per_term",
                evidence,
            ));
        }
    }

    /// Session processes that a data server has to compare with before it serves a slot: those on its list, or on the list that was
    /// the newest one when its slot table was published, and those that are connected.
    pub(super) fn sessions(&self, data: &Data) -> Vec<ProcessId> {
        let own = &data.heartbeats.server_list;
        let published = self.lists.range(..data.heartbeats.table.epoch).next_back();
        let published = published.map(|(_, list)| list);
        let newest = published
            .filter(|list| list.epoch > own.epoch)
            .unwrap_or(own);
        let connected = data.connected.processes();
        let unlisted = connected.filter(|process| !newest.lists(*process));
        newest.processes().chain(unlisted).collect()
    }

    /// `deposed_meta_leaders_stop`: a meta leader does not count on its lease once a later term has begun. Otherwise two would
    /// evict servers and assign slots at once.
    fn deposed_meta_leaders_stop(
        &self,
        id: NodeId,
        leader: &LeaderTerm,
        found: &mut Vec<InvariantViolation>,
    ) {
        if let Some((term, other)) = self.terms.range(leader.term + 1..).next() {
            let evidence = format!(
                "{id} counts on its lease as the meta leader of term {}, although {other} leads term {term}",
                leader.term
            );
            found.push(InvariantViolation::new(
                "deposed_meta_leaders_stop",
                evidence,
            ));
        }
    }
}

/// `list_is_current`: the list of servers has exactly the running processes whose heartbeats the meta leader receives, without those
/// that are about to stop. New leaders wait for each session process on it.
fn list_is_current(id: NodeId, leader: &LeaderTerm, found: &mut Vec<InvariantViolation>) {
    if !leader.lists_live_servers() {
        let list = &leader.server_list;
        let evidence = format!(
            "{id} receives heartbeats of other servers, or of later incarnations, than those on {list}"
        );
        found.push(InvariantViolation::new("list_is_current", evidence));
    }
}

/// `silent_servers_are_evicted`: a meta leader removes servers without heartbeats from its list once their lease has
/// expired. Otherwise their slots would have no leader.
fn silent_servers_are_evicted(
    id: NodeId,
    meta: &Meta,
    leader: &LeaderTerm,
    found: &mut Vec<InvariantViolation>,
) {
    let lease = meta.config.options.meta.lease;
    if let Some((server, silent)) = leader.most_silent()
        && silent > lease
    {
        let evidence = format!(
            "{id} has had no heartbeat of {server} for {silent}, and still lists it (the lease is {lease})"
        );
        found.push(InvariantViolation::new(
            "silent_servers_are_evicted",
            evidence,
        ));
    }
}

/// `slots_have_replicas`: each slot of a published table has a leader and as many followers as there can be, all different
/// and all on the list of servers.
fn slots_have_replicas(
    id: NodeId,
    meta: &Meta,
    leader: &LeaderTerm,
    found: &mut Vec<InvariantViolation>,
) {
    let listed = &leader.server_list.data;
    // Without any data server, the table stays as it is.
    if leader.table.epoch.term < leader.term || listed.is_empty() {
        return;
    }
    let most = (meta.config.options.replicas as usize).min(listed.len());
    let is_complete = |slot: &SlotAssignment| {
        let mut holders: Vec<NodeId> = slot.followers.clone();
        holders.extend(slot.leader);
        holders.sort_unstable();
        holders.dedup();
        let all_listed = holders.iter().all(|node| listed.contains_key(node));
        slot.leader.is_some()
            && all_listed
            && holders.len() == slot.followers.len() + 1
            && holders.len() == most
    };
    if let Some((slot, held)) = leader.table.iter().find(|(_, slot)| !is_complete(slot)) {
        let leads = held
            .leader
            .map_or("nobody".into(), |leader| leader.to_string());
        let followers: Vec<String> = held.followers.iter().map(ToString::to_string).collect();
        let evidence = format!(
            "{id} published {}, in which {leads} leads {slot} and is followed by {} (data servers: {most} needed, {} listed)",
            leader.table,
            if followers.is_empty() {
                "none".into()
            } else {
                followers.join(" ")
            },
            listed.len()
        );
        found.push(InvariantViolation::new("slots_have_replicas", evidence));
    }
}

/// `leader_epochs_never_decrease`: no slot of a new table has a lower leader epoch than in an earlier table, even one that the meta leader
/// has never seen. Session servers refuse such a leader.
fn leader_epochs_never_decrease(
    id: NodeId,
    before: &SlotTable,
    table: &SlotTable,
    found: &mut Vec<InvariantViolation>,
) {
    let mut slots = table.iter().zip(&before.slots);
    if let Some(((slot, new), old)) =
        slots.find(|((_, new), old)| new.leader_epoch < old.leader_epoch)
    {
        let evidence = format!(
            "{id} published {table}, in which {slot} has the leader epoch {}, but it had {} in {before}",
            new.leader_epoch, old.leader_epoch
        );
        found.push(InvariantViolation::new(
            "leader_epochs_never_decrease",
            evidence,
        ));
    }
}

/// Epoch of the newest slot table that a data or session server has received.
fn received_table(cluster: &impl Cluster<SessionData>, node: NodeId) -> Option<Epoch> {
    match cluster.server(node)? {
        Server::Data(data) => Some(data.heartbeats.table.epoch),
        Server::Session(session) => Some(session.heartbeats.table.epoch),
        _ => None,
    }
}

/// `live_leaders_keep_slots`: a data server that is alive and serves its slots loses them only for balance, down to the
/// average. Each move of a slot makes it unreadable for a while. A new meta leader goes on from the newest table that a server
/// has received, and cannot know a later one.
fn live_leaders_keep_slots(
    cluster: &impl Cluster<SessionData>,
    (id, leader): (NodeId, &LeaderTerm),
    before: &SlotTable,
    served: &SortedMap<(SlotId, Epoch), NodeId>,
    found: &mut Vec<InvariantViolation>,
) {
    let table = &leader.table;
    if before.slots.len() != table.slots.len() || table.epoch.term < leader.term {
        return;
    }
    let list = &leader.server_list;
    let mut servers = list.sessions.keys().chain(list.data.keys());
    let has_received = |node: &NodeId| received_table(cluster, *node) >= Some(before.epoch);
    if before.epoch.term < leader.term && !servers.any(has_received) {
        return;
    }
    let average = table.slots.len() / leader.server_list.data.len().max(1);
    for (node, incarnation) in &leader.server_list.data {
        let Some(Server::Data(data)) = cluster.server(*node) else {
            continue;
        };
        let serves = |slot: SlotId| {
            let newest = (slot, Epoch::default())
                ..=(
                    slot,
                    Epoch {
                        term: u32::MAX,
                        count: u32::MAX,
                    },
                );
            served.range(newest).next_back().map(|(_, node)| *node) == Some(*node)
                && data
                    .slots
                    .get(&slot)
                    .is_some_and(|replica| replica.serves())
        };
        let led = before.led_by(*node).count();
        let lost = before.led_by(*node).filter(|slot| {
            table
                .slot(*slot)
                .is_some_and(|slot| slot.leader != Some(*node))
                && serves(*slot)
        });
        let (lost, allowed) = (lost.count(), led.saturating_sub(average));
        if data.me.incarnation == *incarnation && lost > allowed {
            let evidence = format!(
                "{id} published {table}, which takes slots from {node}, although it serves them ({lost} of {led} taken, {allowed} allowed)"
            );
            found.push(InvariantViolation::new("live_leaders_keep_slots", evidence));
        }
    }
}
