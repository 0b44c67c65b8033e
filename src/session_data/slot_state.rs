//! Slots at a data server: its role in each, and whether it serves them.

use std::sync::Arc;

use netsplit::kv::Key;
use netsplit::{Incarnation, NodeId, Now, Outbox, SortedMap, SortedSet, Time};

use super::SessionData;
use super::data::{ChangeCause, ChangedRegistration, Data};
use super::events::Event;
use super::ids::{CallId, Epoch, ProcessId, RegisterId, SlotId, Version};
use super::message::{SlotAddress, SlotStatus};
use super::store::Store;

/// Replica of a slot at a data server.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct SlotReplica {
    /// Leader epoch of the slot.
    pub leader_epoch: Epoch,
    /// Role of this data server.
    pub role: SlotRole,
    /// Registrations of the slot.
    pub store: Store,
    /// Number of versions given in this leader epoch.
    count: u64,
    /// Last call of each session process that this replica reflects.
    pub(super) batches: SortedMap<ProcessId, CallId>,
}

/// Role of a data server in a slot.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum SlotRole {
    /// Leader.
    Leader(LeaderProgress),
    /// Follower, which holds a copy.
    Follower {
        /// Leader of the slot.
        leader: NodeId,
        /// When the last comparison with the leader ended.
        compared: Option<Time>,
    },
}

/// State of a leader.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct LeaderProgress {
    /// Monotonic time at which it became the leader.
    pub(super) since: Time,
    /// Whether it serves reads.
    pub(super) serves: bool,
    /// Session processes that it has compared with, until it serves reads.
    pub(super) compared: SortedSet<ProcessId>,
    /// Number of failed comparisons with each session server.
    pub(super) failed_attempts: SortedMap<NodeId, u32>,
    /// When the last comparison of this single slot with each session server ended.
    pub(super) last_compared: SortedMap<NodeId, Time>,
}

impl SlotReplica {
    /// Whether this data server leads the slot.
    pub fn leads(&self) -> bool {
        matches!(self.role, SlotRole::Leader(_))
    }

    /// Whether this data server leads the slot and serves reads.
    pub fn serves(&self) -> bool {
        matches!(&self.role, SlotRole::Leader(progress) if progress.serves)
    }

    /// Slot version: the newest version given in this leader epoch.
    pub(super) fn slot_version(&self, incarnation: Incarnation) -> Version {
        Version {
            leader_epoch: self.leader_epoch,
            incarnation,
            count: self.count,
        }
    }

    /// Records that all calls of a session process up to `last` are reflected, so that older batches are refused.
    pub(super) fn record_calls(&mut self, process: ProcessId, last: CallId) {
        let known = self.batches.entry(process).or_insert(last);
        *known = last.max(*known);
    }

    /// Removes the registrations of a session process that counts as dead. If it returns, it has to be compared again.
    pub(super) fn expire(&mut self, owner: ProcessId) -> Vec<RegisterId> {
        // No tombstones stay, so the known batches must not be applied again, not even the last one.
        if let Some(last) = self.batches.get_mut(&owner) {
            last.0 += 1;
        }
        if let Some(progress) = self.leader_progress() {
            progress.compared.remove(&owner);
        }
        self.store.remove_owner(owner)
    }

    pub(super) fn leader_progress(&mut self) -> Option<&mut LeaderProgress> {
        match &mut self.role {
            SlotRole::Leader(progress) => Some(progress),
            SlotRole::Follower { .. } => None,
        }
    }
}

impl Data {
    /// Applies a new slot table: drops slots that are assigned to others, and starts as the leader of new ones, without
    /// serving reads yet.
    pub(super) fn on_table(&mut self, now: Now, out: &mut Outbox<SessionData>) {
        let table = Arc::clone(&self.heartbeats.table);
        let me = self.me.node;
        let digest = self.config.options.rules.digest;
        for (id, slot) in table.iter() {
            let leads = slot.leader == Some(me);
            if !leads && !slot.followers.contains(&me) {
                if self.slots.remove(&id).is_some() {
                    out.note(Event::DropsSlot(id));
                }
                continue;
            }
            let replica = self.slots.entry(id).or_insert_with(|| SlotReplica {
                leader_epoch: Epoch::default(),
                role: SlotRole::Follower {
                    leader: me,
                    compared: None,
                },
                store: Store::new(digest),
                count: 0,
                batches: SortedMap::new(),
            });
            // A leader epoch never decreases, whatever table arrives.
            if slot.leader_epoch < replica.leader_epoch {
                continue;
            }
            let is_new = slot.leader_epoch > replica.leader_epoch;
            replica.leader_epoch = slot.leader_epoch;
            if leads && (is_new || !replica.leads()) {
                out.note(Event::Leads(id, slot.leader_epoch));
                replica.count = 0;
                replica.role = SlotRole::Leader(LeaderProgress {
                    since: now.mono,
                    serves: false,
                    compared: SortedSet::new(),
                    failed_attempts: SortedMap::new(),
                    last_compared: SortedMap::new(),
                });
            } else if let Some(leader) = slot.leader.filter(|_| !leads) {
                let is_same = matches!(&replica.role, SlotRole::Follower { leader: known, .. } if *known == leader);
                if is_new || !is_same {
                    let compared = None;
                    replica.role = SlotRole::Follower { leader, compared };
                }
            }
        }
    }

    /// Status of a slot for a request with this address.
    pub(super) fn slot_status(&self, address: SlotAddress) -> SlotStatus {
        match self.slots.get(&address.slot) {
            Some(replica) if replica.leads() => {
                if replica.leader_epoch != address.leader_epoch {
                    SlotStatus::MisMatch
                } else if replica.serves() {
                    SlotStatus::Accept
                } else {
                    SlotStatus::Migrating
                }
            }
            _ => SlotStatus::Moved,
        }
    }

    /// Starts to serve the slots that were compared with every session process that is on the list or connected.
    pub(super) fn serve_compared_slots(&mut self, now: Now, out: &mut Outbox<SessionData>) {
        let rules = &self.config.options.rules;
        let (migrate, may_skip_last, clean) = (
            rules.migrate,
            rules.serve_without_last_session,
            rules.clean_before_serving,
        );
        // This is called for each comparison, and to find all session processes takes long.
        let listed = self.heartbeats.server_list.sessions.len();
        // A new meta leader distributes the slot table of an earlier term before it publishes a list of servers. An older list than
        // the table's own may lack session processes.
        let (table, list) = (&self.heartbeats.table, &self.heartbeats.server_list);
        let has_list = list.epoch > Epoch::default() && list.epoch >= table.server_list;
        if !has_list || self.nearly_compared_slots(listed).is_empty() {
            return;
        }
        let all = self.sessions();
        let (after, tries) = {
            let options = &self.config.options.data;
            (options.force_after, options.force_tries)
        };
        for id in self.nearly_compared_slots(all.len()) {
            let Some(replica) = self.slots.get_mut(&id) else {
                continue;
            };
            let leader_epoch = replica.leader_epoch;
            let Some(progress) = replica.leader_progress() else {
                continue;
            };
            let mut missing = all
                .iter()
                .filter(|process| !progress.compared.contains(process));
            let (first, second) = (missing.next(), missing.next());
            let skips_last = || {
                let one = first.filter(|_| second.is_none() && all.len() > 1);
                let tried = one
                    .and_then(|one| progress.failed_attempts.get(&one.node))
                    .copied();
                may_skip_last
                    && now.mono.since(progress.since) > after
                    && tried.unwrap_or_default() > tries
            };
            if first.is_none() || !migrate {
                out.note(Event::Serves(id, leader_epoch));
            } else if skips_last() {
                out.note(Event::ServesWithoutLastSession(id, leader_epoch));
            } else {
                continue;
            }
            progress.serves = true;
            self.started_serving.push(id);
            let compared = std::mem::take(&mut progress.compared);
            if first.is_none() && migrate && clean {
                // These are copies from the time as a follower. Their owner is gone, and its clients may have changed them
                // since.
                let owners: Vec<ProcessId> = replica.store.owners().collect();
                for owner in owners.iter().filter(|owner| !compared.contains(owner)) {
                    let gone = replica.expire(*owner);
                    out.note(Event::SessionLeaseExpired(*owner, gone.len()));
                    let cause = ChangeCause::Lease;
                    self.changed
                        .extend(gone.into_iter().map(|id| ChangedRegistration { id, cause }));
                }
            }
            let services: Vec<Key> = replica.store.services().collect();
            for service in services {
                self.on_visible_change(now, id, service, out);
            }
        }
    }

    /// Slots that this server leads and does not serve yet, except those that wait for two or more of so many session processes.
    fn nearly_compared_slots(&self, sessions: usize) -> Vec<SlotId> {
        let migrate = self.config.options.rules.migrate;
        let may_serve = |(id, replica): (&SlotId, &SlotReplica)| match &replica.role {
            SlotRole::Leader(progress) if !progress.serves => {
                (!migrate || progress.compared.len() + 1 >= sessions).then_some(*id)
            }
            _ => None,
        };
        self.slots.iter().filter_map(may_serve).collect()
    }

    /// Session processes that hold registrations, in order: those on the list, and those that are connected.
    pub(super) fn sessions(&self) -> Vec<ProcessId> {
        let connected = self.connected.processes();
        // A connection of an older incarnation than the listed one is outdated.
        let newest = |one: &ProcessId| {
            let listed = self.heartbeats.server_list.sessions.get(&one.node);
            listed.is_none_or(|incarnation| *incarnation <= one.incarnation)
        };
        let listed = self.heartbeats.server_list.processes();
        let mut sessions: Vec<ProcessId> = listed.chain(connected.filter(newest)).collect();
        // Most are both on the list and connected.
        sessions.sort();
        sessions.dedup();
        sessions
    }

    /// Handles a change that subscribers can see: gives the service a new version and schedules a notification.
    pub(super) fn on_visible_change(
        &mut self,
        now: Now,
        slot: SlotId,
        service: Key,
        out: &mut Outbox<SessionData>,
    ) {
        if self.slots.get(&slot).is_some_and(SlotReplica::serves) {
            self.advance_version(now, slot, service, out);
            self.queue_notification(service, out);
        }
    }

    /// Returns the served version of a service, and gives it a first one if it has none.
    pub(super) fn version(
        &mut self,
        now: Now,
        slot: SlotId,
        service: Key,
        out: &mut Outbox<SessionData>,
    ) -> Version {
        let known = |data: &Data| {
            let replica = data.slots.get(&slot)?;
            let group = replica.store.group(service)?;
            (group.version > Version::default()).then_some(group.version)
        };
        known(self).unwrap_or_else(|| {
            self.advance_version(now, slot, service, out);
            known(self).unwrap_or_default()
        })
    }

    /// Gives a service a version that is higher than all previous ones: a sequence number within the leader epoch, or,
    /// without monotonic versions, the wall clock in milliseconds. In the second case no version is given while the clock
    /// is behind the last one.
    pub(super) fn advance_version(
        &mut self,
        now: Now,
        slot: SlotId,
        service: Key,
        out: &mut Outbox<SessionData>,
    ) {
        let monotonic = self.config.options.rules.monotonic_versions;
        let incarnation = self.me.incarnation;
        let Some(replica) = self.slots.get_mut(&slot) else {
            return;
        };
        let last = replica.store.group(service).map(|group| group.version);
        let last = last.unwrap_or_default();
        replica.count += 1;
        let version = if monotonic {
            Version {
                leader_epoch: replica.leader_epoch,
                incarnation,
                count: replica.count,
            }
        } else {
            let millis = now.wall.as_nanos() / 1_000_000;
            if millis < self.clock {
                out.note(Event::ClockWentBack(service));
                return;
            }
            self.clock = millis;
            Version {
                count: (last.count + 1).max(millis << 15),
                ..Version::default()
            }
        };
        replica.store.set_version(service, version);
    }
}
