//! Invariants of a session server towards data servers.

use netsplit::SortedMap;
use netsplit::invariant::{Cluster, InvariantViolation};
use netsplit::kv::Key;

use super::super::SessionData;
use super::super::ids::{Epoch, ProcessId, SlotId, Version};
use super::super::message::BatchItem;
use super::super::server::Server;
use super::super::session::calls::PendingCall;
use super::super::session::{AnsweredComparison, Session};

/// Largest number of services that are checked in one step, so that a step takes no longer with more services.
const SERVICES_PER_STEP: usize = 8;

/// Checks of session servers, with their history of the run.
#[derive(Clone, Default)]
pub(super) struct SessionServers(SortedMap<ProcessId, History>);

/// History of one session process.
#[derive(Clone, Default)]
struct History {
    /// For each slot, the highest leader epoch that has compared it.
    compared: SortedMap<SlotId, Epoch>,
    /// Slot of the next spot check. All slots at each step would take most of a run's time.
    next: u32,
    /// First service of that slot which is not checked yet.
    service: u32,
}

impl SessionServers {
    pub(super) fn check(
        &mut self,
        cluster: &impl Cluster<SessionData>,
        session: &Session,
        found: &mut Vec<InvariantViolation>,
    ) {
        let history = self.0.entry(session.me).or_default();
        let rules = &session.config.options.rules;
        if rules.fence {
            if let Some(AnsweredComparison::Slot(slot, leader_epoch)) = session.answered {
                former_leaders_are_ignored(session, history, (slot, leader_epoch), found);
                let newest = history.compared.entry(slot).or_insert(leader_epoch);
                *newest = leader_epoch.max(*newest);
            }
            let slot = SlotId(history.next);
            if let Some((_, address)) = session.address(slot) {
                former_leaders_are_ignored(session, history, (slot, address.leader_epoch), found);
            }
        }
        if session.answered.is_some() && rules.in_order {
            superseded_changes_are_dropped(session, found);
        }
        let from = (SlotId(history.next), Key(history.service));
        (history.next, history.service) =
            match scanned_services_are_known(cluster, session, from, found) {
                Some(service) => (history.next, service.0),
                None => ((history.next + 1) % session.config.options.slots, 0),
            };
    }
}

/// `former_leaders_are_ignored`: once a leader has compared a slot with a session server, this one answers no comparison of a
/// former leader, and sends it neither changes nor reads.
fn former_leaders_are_ignored(
    session: &Session,
    history: &History,
    (slot, leader_epoch): (SlotId, Epoch),
    found: &mut Vec<InvariantViolation>,
) {
    if let Some(newest) = history.compared.get(&slot)
        && *newest > leader_epoch
    {
        let evidence = format!(
            "{} takes the leader of epoch {leader_epoch} for the one of {slot}, although that of epoch {newest} has compared it",
            session.me
        );
        found.push(InvariantViolation::new(
            "former_leaders_are_ignored",
            evidence,
        ));
    }
}

/// `superseded_changes_are_dropped`: a session server that answers a comparison has no older state left to send. The data server
/// would store it as a new registration, once the tombstone of the withdrawal has expired.
fn superseded_changes_are_dropped(session: &Session, found: &mut Vec<InvariantViolation>) {
    let sent = session.calls.iter().filter_map(|pending| match pending {
        PendingCall::Batch(_, items, _) => Some(items.iter()),
        _ => None,
    });
    let waiting = session.write_queue.items().chain(sent.flatten());
    let waiting = waiting.chain(session.retry_queue.items());
    let is_superseded = |item: &BatchItem| match item {
        BatchItem::Put(one) if one.content.is_some() => {
            let newest = session.publishers.newest_stamp(one.id)?;
            (newest > one.stamp).then_some((one.id, one.stamp, newest))
        }
        _ => None,
    };
    if let Some((register, stamp, newest)) = waiting.filter_map(is_superseded).next() {
        let evidence = format!(
            "{} answered a comparison with {newest} of {register}, and will still send {stamp}",
            session.me
        );
        found.push(InvariantViolation::new(
            "superseded_changes_are_dropped",
            evidence,
        ));
    }
}

/// `scanned_services_are_known`: a session server that counts a slot version as known has the versions of all subscribed services
/// up to there, or is about to fetch them. Otherwise the next scans would not find them.
///
/// Checks some services of a slot from this one on, and returns the first that is left.
fn scanned_services_are_known(
    cluster: &impl Cluster<SessionData>,
    session: &Session,
    (slot, from): (SlotId, Key),
    found: &mut Vec<InvariantViolation>,
) -> Option<Key> {
    let subscriptions = &session.subscriptions;
    let known = subscriptions.slot_versions.known(slot)?;
    let (leader, _) = session.address(slot)?;
    let Server::Data(data) = cluster.server(leader)? else {
        return None;
    };
    let replica = data.slots.get(&slot).filter(|replica| replica.serves());
    let replica = replica.filter(|one| one.slot_version(data.me.incarnation) == known)?;
    let mut services = subscriptions.services.in_slot(slot)?.range(from..);
    for (&key, service) in services.by_ref().take(SERVICES_PER_STEP) {
        let served = replica.store.group(key).map(|group| group.version);
        let served = served.filter(|version| *version > Version::default());
        if !service.is_fetching() && served > service.version() {
            let text =
                |version: Option<Version>| version.map_or("nothing".into(), |it| it.to_string());
            let (has, served) = (text(service.version()), text(served));
            let evidence = format!(
                "{} counts {slot} as known up to {known}, but has {has} of {key}, and {leader} serves {served}",
                session.me
            );
            found.push(InvariantViolation::new(
                "scanned_services_are_known",
                evidence,
            ));
        }
    }
    services.next().map(|(key, _)| *key)
}
