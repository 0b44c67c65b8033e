//! Meta server. The one that holds the lock is the leader, and publishes the slot table and the list of servers.

use std::sync::Arc;

use netsplit::process::{Config, Damage, DiskError, Input, Role};
use netsplit::recovery::RecoveryError;
use netsplit::{Incarnation, NodeId, Now, Outbox, SortedMap, Span, SpanRange, Time};
use netsplit_common::history_variable::HistoryVariable;
use netsplit_common::register::{
    Action, Answer, Ballot, Change, ChangeId, ChangeOutcome, Decision, Register, Timeouts, Version,
    carry_out, is_compaction_due,
};

use super::SessionData;
use super::events::Event;
use super::ids::{DATA, Epoch, META, ProcessId, SESSION};
use super::lock::{Lock, Record, recover};
use super::message::{Heartbeat, Message, RegisterHost, Timer};
use super::slot_assignment::assign_slots;
use super::slot_table::{ServerList, SlotTable};

/// Longest first backoff of the lock's register, with the default timeout. The source uses a database and names no figures.
const REGISTER_BACKOFF: Span = Span::millis(50);

/// Meta server.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Meta {
    pub(super) me: ProcessId,
    pub(super) config: Arc<Config<SessionData>>,
    register: Register<Lock>,
    /// Lock at the last read, with its version, and since when it has been unchanged.
    last_read: Option<(Version, Lock, Time)>,
    /// Lock that this server has accepted last, and since when. The others may have chosen a different one.
    accepted: (Lock, Time),
    /// When the pending change of the lock was requested.
    requested_at: Option<Time>,
    requests: u64,
    /// State as the leader.
    pub(super) leader_term: Option<LeaderTerm>,
    /// Whether it had a valid leader lease at its last step. Invariants read it.
    pub(super) holds_lease: bool,
}

/// State of a meta leader for its term.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct LeaderTerm {
    /// Number of the term.
    pub term: u32,
    /// Ballot that has won the lock. Invariants read it.
    pub(super) ballot: HistoryVariable<Ballot>,
    /// End of the leader lease.
    pub(super) lease_until: Time,
    /// End of the warm-up, during which it only collects heartbeats.
    warm_up_until: Time,
    /// When it last checked which servers are silent. Invariants read it.
    rebalanced_at: Time,
    /// Epochs of the last table and list of servers that needed no change, although no slot was migrating.
    settled: HistoryVariable<Option<(Epoch, Epoch)>>,
    /// Servers that send heartbeats.
    live: SortedMap<NodeId, LiveServer>,
    /// Number of epochs given out in this term.
    epochs: u32,
    /// Current slot table. During the warm-up, the newest one received with heartbeats.
    pub table: Arc<SlotTable>,
    /// Current list of servers. Empty during the warm-up.
    pub server_list: Arc<ServerList>,
}

/// Server that sends heartbeats.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct LiveServer {
    incarnation: Incarnation,
    last: Time,
    /// Epoch of its slot table.
    table: Epoch,
    migrating: u32,
    is_stopping: bool,
}

/// Records on a meta server's disk before its first start.
pub(super) fn format(me: NodeId) -> Vec<Record> {
    vec![Record::Identity(me)]
}

impl LeaderTerm {
    /// Returns a unique epoch.
    pub(super) fn epoch(&mut self) -> Epoch {
        self.epochs += 1;
        Epoch {
            term: self.term,
            count: self.epochs,
        }
    }

    /// Whether the list of servers has exactly the servers that send heartbeats and are not about to stop. Invariants read it.
    pub(super) fn lists_live_servers(&self) -> bool {
        let live = self.live.iter().filter(|(_, live)| !live.is_stopping);
        let live = live.map(|(node, live)| (node, &live.incarnation));
        // Data servers sort before session servers.
        let listed = self.server_list.data.iter();
        live.eq(listed.chain(self.server_list.sessions.iter()))
    }

    /// Listed server whose last heartbeat is the oldest, with the time that had passed since then when silent servers were last
    /// evicted. Invariants read it.
    pub(super) fn most_silent(&self) -> Option<(NodeId, Span)> {
        let silent = self.live.iter().map(|(node, live)| (live.last, *node));
        let (last, node) = silent.min()?;
        Some((node, self.rebalanced_at.since(last)))
    }
}

impl Meta {
    pub(super) fn boot(
        config: &Arc<Config<SessionData>>,
        me: ProcessId,
        disk: &[Result<Record, Damage>],
        out: &mut Outbox<SessionData>,
    ) -> Meta {
        let metas: Vec<NodeId> = config
            .servers
            .iter()
            .copied()
            .filter(|id| id.letter() == META)
            .collect();
        let mut meta = Meta {
            me,
            config: Arc::clone(config),
            register: Register::new(
                me.node,
                &metas,
                me.incarnation,
                Lock::default(),
                Timeouts::within(config.options.meta.register_timeout, REGISTER_BACKOFF),
            ),
            last_read: None,
            accepted: (Lock::default(), Time::ZERO),
            requested_at: None,
            requests: 0,
            leader_term: None,
            holds_lease: false,
        };
        if disk.last() == Some(&Err(Damage::Torn)) {
            out.note(Event::FindsTornTail);
        }
        match recover(disk) {
            Ok(records) => records.for_each(|record| meta.register.recover(record)),
            Err(RecoveryError::Wiped) => {
                out.note(Event::DiskIsEmpty);
                out.stop("the disk was wiped, and the promises on it are lost");
            }
            Err(RecoveryError::Corrupt) => {
                out.note(Event::CorruptRecord);
                out.stop("a record on disk is corrupt, and promises may be lost");
            }
        }
        let elect = config.options.meta.elect;
        out.arm(Timer::Elect, SpanRange::new(Span::ZERO, elect));
        meta
    }

    pub(super) fn step(
        &mut self,
        now: Now,
        input: Input<SessionData>,
        out: &mut Outbox<SessionData>,
    ) {
        self.holds_lease = self.active_term(now).is_some();
        match input {
            Input::Delivered(from, Message::Lock(message)) => {
                let actions = self.register.on_message(from, message);
                self.carry_out(now, actions, out);
            }
            Input::Delivered(from, Message::Heartbeat(heartbeat)) => {
                self.on_heartbeat(now, from, heartbeat, out)
            }
            Input::Fired(Timer::LockRegister) => {
                let actions = self.register.on_alarm();
                self.carry_out(now, actions, out);
            }
            Input::Fired(Timer::Elect) => self.on_lock_check(now, out),
            Input::Fired(Timer::Rebalance) => self.on_rebalance(now, out),
            Input::Failed(error) => self.on_disk_error(error, out),
            Input::Flushed(flush) if is_compaction_due(flush, *out.last_flush()) => {
                let mut records = vec![Record::Identity(self.me.node)];
                records.extend(self.register.needed_records().map(Record::Lock));
                out.rewrite(records);
            }
            Input::Quit => out.stop("was asked to quit"),
            // Only the outbox waits for flushes, and nobody opens a connection to a meta server.
            Input::Flushed(_) | Input::Resolved(_) | Input::Requested(..) => {}
            Input::Opened { .. } | Input::Arrived(..) | Input::Credit(..) | Input::Closed(..) => {}
            Input::Delivered(..) | Input::Fired(_) => {}
        }
    }

    fn on_disk_error(&self, error: DiskError, out: &mut Outbox<SessionData>) {
        out.note(Event::DiskFailed(error));
        out.stop("the disk failed");
    }

    /// Returns the state as the leader, while the leader lease is valid.
    fn active_term(&mut self, now: Now) -> Option<&mut LeaderTerm> {
        self.leader_term
            .as_mut()
            .filter(|leader_term| now.mono < leader_term.lease_until)
    }

    /// Renews the own lock, or takes over a lock that was not renewed in time. After its lease has expired, a leader
    /// acquires the lock for a new term, since it may have forgotten epochs of the old one.
    fn on_lock_check(&mut self, now: Now, out: &mut Outbox<SessionData>) {
        out.arm(Timer::Elect, self.config.options.meta.elect);
        if self.active_term(now).is_none() {
            self.lose_leadership(out);
        }
        let accepted = self.register.accepted().value;
        if self.accepted.0 != accepted {
            self.accepted = (accepted, now.mono);
        }
        if self.requested_at.is_some() || self.other_renews_lock(now) {
            return;
        }
        let change = match (self.last_read, &self.leader_term) {
            (Some((version, lock, _)), Some(_)) => {
                let renewals = lock.renewals + 1;
                let to = Lock { renewals, ..lock };
                Change::Swap { from: version, to }
            }
            (Some((version, lock, since)), None)
                if lock.holder.is_none_or(|holder| holder == self.me)
                    || now.mono.since(since) >= self.config.options.meta.lock_ttl =>
            {
                let to = Lock {
                    holder: Some(self.me),
                    term: lock.term + 1,
                    renewals: 0,
                };
                Change::Swap { from: version, to }
            }
            _ => Change::Read,
        };
        self.requested_at = Some(now.mono);
        self.requests += 1;
        let id = ChangeId {
            by: self.me.node,
            life: self.me.incarnation,
            seq: self.requests,
        };
        let actions = self.register.ask(id, change);
        self.carry_out(now, actions, out);
    }

    /// Whether another server renews its lock, judged by accepted changes alone. Reading the lock would compete with the
    /// renewal; over slow links the leader could lose the lock again and again.
    fn other_renews_lock(&self, now: Now) -> bool {
        let (lock, since) = self.accepted;
        self.last_read.is_some()
            && lock.holder.is_some_and(|holder| holder != self.me)
            && now.mono.since(since) < self.config.options.meta.leader_lease
    }

    fn carry_out(&mut self, now: Now, actions: Vec<Action<Lock>>, out: &mut Outbox<SessionData>) {
        for answer in carry_out(actions, &RegisterHost, out) {
            self.on_answer(now, &answer, out);
        }
    }

    /// Handles the result of a change of the lock.
    fn on_answer(&mut self, now: Now, answer: &Answer<Lock>, out: &mut Outbox<SessionData>) {
        let Some(requested_at) = self.requested_at.take() else {
            return;
        };
        let (version, lock) = (answer.held.version, answer.held.value);
        if self.last_read.is_none_or(|(known, ..)| known != version) {
            let (accepted, since) = self.accepted;
            let since = if accepted == lock { since } else { now.mono };
            self.last_read = Some((version, lock, since));
        }
        let made = matches!(answer.outcome, ChangeOutcome::Decided(Decision::Made(_)));
        if lock.holder != Some(self.me) || !made {
            // Another server holds the lock, or is about to.
            if lock.holder != Some(self.me) {
                self.lose_leadership(out);
            }
            return;
        }
        let options = &self.config.options.meta;
        // The lease starts at the request: from then on other servers may have seen the renewal.
        let lease_until = requested_at + options.leader_lease;
        if now.mono >= lease_until {
            return;
        }
        match &mut self.leader_term {
            Some(leader_term) if leader_term.term == lock.term => {
                leader_term.lease_until = lease_until
            }
            // The lease of this term has expired in the meantime.
            _ if lock.renewals > 0 => {}
            _ => {
                out.note(Event::BecomesMetaLeader(lock.term));
                out.arm(Timer::Rebalance, options.rebalance_interval);
                self.leader_term = Some(LeaderTerm {
                    term: lock.term,
                    ballot: HistoryVariable(answer.ballot),
                    lease_until,
                    warm_up_until: now.mono + options.warm_up,
                    rebalanced_at: Time::ZERO,
                    settled: HistoryVariable(None),
                    live: SortedMap::new(),
                    epochs: 0,
                    table: Arc::default(),
                    server_list: Arc::default(),
                });
            }
        }
    }

    fn lose_leadership(&mut self, out: &mut Outbox<SessionData>) {
        if let Some(leader_term) = self.leader_term.take() {
            out.note(Event::LosesMetaLeadership(leader_term.term));
            out.disarm(Timer::Rebalance);
        }
    }

    /// Handles a heartbeat. The response contains the slot table and the list of servers, where the sender's are outdated.
    fn on_heartbeat(
        &mut self,
        now: Now,
        from: NodeId,
        heartbeat: Heartbeat,
        out: &mut Outbox<SessionData>,
    ) {
        let holder = self.register.accepted().value.holder;
        let Some(leader_term) = self.active_term(now) else {
            let leader = holder.map(|holder| holder.node);
            return out.send(from, Message::Leader(leader));
        };
        let ProcessId { node, incarnation } = heartbeat.process;
        let known = leader_term.live.get(&node).copied();
        if known.is_some_and(|known| known.incarnation > incarnation) {
            return;
        }
        let known = known.filter(|known| known.incarnation == incarnation);
        // An older heartbeat may arrive after the one that announced the stop, or a newer table.
        let was_stopping = known.is_some_and(|known| known.is_stopping);
        // A server that receives nothing renews no lease: others have to take over its slots.
        let is_live = heartbeat.is_answered || known.is_some();
        let last = known.filter(|_| !heartbeat.is_answered);
        let live = LiveServer {
            incarnation,
            last: last.map_or(now.mono, |known| known.last),
            table: known.map_or(heartbeat.table, |known| known.table.max(heartbeat.table)),
            migrating: heartbeat.migrating,
            is_stopping: heartbeat.is_stopping || was_stopping,
        };
        let is_new = known.is_none() || live.is_stopping != was_stopping;
        if is_live {
            leader_term.live.insert(node, live);
        }
        if let Some(table) = heartbeat
            .known
            .filter(|table| table.epoch > leader_term.table.epoch)
        {
            leader_term.table = table;
        }
        if is_live && is_new && now.mono >= leader_term.warm_up_until {
            leader_term.publish_server_list();
        }
        let table =
            (leader_term.table.epoch > heartbeat.table).then(|| Arc::clone(&leader_term.table));
        let server_list = (leader_term.server_list.epoch > heartbeat.server_list)
            .then(|| Arc::clone(&leader_term.server_list));
        let term = leader_term.term;
        out.send(
            from,
            Message::HeartbeatAck {
                to: heartbeat.process.incarnation,
                term,
                table,
                server_list,
            },
        );
    }

    /// Evicts silent servers, and assigns a leader and followers to every slot.
    fn on_rebalance(&mut self, now: Now, out: &mut Outbox<SessionData>) {
        let options = Arc::clone(&self.config);
        let options = &options.options;
        out.arm(Timer::Rebalance, options.meta.rebalance_interval);
        let Some(leader_term) = self.active_term(now) else {
            return;
        };
        if now.mono < leader_term.warm_up_until {
            return;
        }
        leader_term.rebalanced_at = now.mono;
        let before = leader_term.live.len();
        leader_term.live.retain(|node, live| {
            let stays = now.mono.since(live.last) <= options.meta.lease;
            if !stays {
                out.note(Event::Evicts(*node));
            }
            stays
        });
        let is_first = leader_term.server_list.epoch == Epoch::default();
        if is_first || leader_term.live.len() != before {
            leader_term.publish_server_list();
        }
        // The next heartbeat of a server that has a newer table brings it. Without it every slot would move.
        let newest = leader_term.live.values().map(|live| live.table).max();
        if newest > Some(leader_term.table.epoch) {
            return;
        }
        let current = Some((leader_term.table.epoch, leader_term.server_list.epoch));
        if leader_term.settled.0 == current {
            return;
        }
        let is_quiet = leader_term.live.values().all(|live| live.migrating == 0);
        let data: Vec<NodeId> = leader_term.server_list.data.keys().copied().collect();
        let mut table = (*leader_term.table).clone();
        let mut epochs = || {
            leader_term.epochs += 1;
            Epoch {
                term: leader_term.term,
                count: leader_term.epochs,
            }
        };
        // The recovered table may not be the newest one that was published, if no server that knew the newest is left. So
        // every slot gets a leader epoch of this term, and is compared again before it is served.
        if table.epoch.term < leader_term.term {
            table
                .slots
                .iter_mut()
                .for_each(|slot| slot.leader_epoch = epochs());
        }
        let changed = assign_slots(&mut table, &data, options, is_quiet, &mut epochs);
        if changed || (table.epoch.term < leader_term.term && !table.slots.is_empty()) {
            table.epoch = epochs();
            table.server_list = leader_term.server_list.epoch;
            out.note(Event::Rebalances(table.epoch));
            let epoch = table.epoch;
            leader_term.table = Arc::new(table);
            for node in leader_term.live.keys() {
                out.send(*node, Message::TableChanged(epoch));
            }
        } else if is_quiet {
            leader_term.settled.0 = current;
        }
    }

    pub(super) fn role(&self) -> Option<Role> {
        self.leader_term.as_ref().map(|leader_term| Role {
            name: "meta_leader",
            rank: u64::from(leader_term.term),
        })
    }

    pub(super) fn gauges(&self) -> Vec<(&'static str, u64)> {
        let live = self
            .leader_term
            .as_ref()
            .map_or(0, |leader_term| leader_term.live.len());
        vec![("heard", live as u64)]
    }
}

impl LeaderTerm {
    /// Publishes a new list of the servers that send heartbeats, without those that are about to stop.
    fn publish_server_list(&mut self) {
        let of = |letter| {
            let all = self
                .live
                .iter()
                .filter(move |(node, live)| node.letter() == letter && !live.is_stopping);
            all.map(|(node, live)| (*node, live.incarnation)).collect()
        };
        let (sessions, data) = (of(SESSION), of(DATA));
        let epoch = self.epoch();
        self.server_list = Arc::new(ServerList {
            epoch,
            sessions,
            data,
        });
    }
}
