//! Replica of one group at a managing node: its state, and the dispatch of messages by its role.

use std::sync::Arc;

use netsplit::kv::Key;
use netsplit::process::Config;
use netsplit::{FlushId, Incarnation, NodeId, Now, Outbox, SortedMap};

use super::SiblingQuorum;
use super::events::Event;
use super::group_config::{GroupConfig, controllers, is_controller, location, location_count};
use super::log::{Command, Epoch, Seq};
use super::message::{GroupId, Message, Payload, Timer};
use super::options::Rules;
use super::primary::PrimaryState;
use super::request::RequestId;
use super::state_machine::{Resources, StateMachine};
use super::state_transfer::StateTransferReceiver;
use super::storage::{DurableState, Record, Recovered};

/// Replica of one group at a managing node. A node has one for each group, whether it belongs to the group or not.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Replica {
    pub(super) me: NodeId,
    pub(super) incarnation: Incarnation,
    pub(super) group: GroupId,
    pub(super) config: Arc<Config<SiblingQuorum>>,
    /// State on disk.
    pub durable: DurableState,
    /// Position up to which the log is known to be accepted. It is executed up to there.
    pub accepted: Seq,
    /// The resources.
    pub machine: StateMachine,
    /// The resources as of the base of the log.
    pub(super) base_resources: Resources,
    /// Role in the group.
    pub role: ReplicaRole,
    /// True if the controllers have recorded this node as a backup, according to its primary.
    pub(super) is_voter: bool,
}

/// Role of a replica in its group, with its volatile state.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum ReplicaRole {
    /// Not a member, as far as the node knows.
    NonMember,
    /// Receives a state transfer.
    Joining(StateTransferReceiver),
    /// Backup, with its primary if that has sent a message in this incarnation.
    Backup(Option<NodeId>),
    /// Primary.
    Primary(Box<PrimaryState>),
}

impl ReplicaRole {
    /// Update that a joining node has executed out of order.
    pub(super) fn joining_out_of_order(&self) -> Option<(Key, Seq, Seq)> {
        match self {
            ReplicaRole::Joining(transfer) => transfer.out_of_order(),
            _ => None,
        }
    }
}

impl Replica {
    pub(super) fn boot(
        (me, incarnation): (NodeId, Incarnation),
        group: GroupId,
        config: &Arc<Config<SiblingQuorum>>,
        found: Recovered,
        out: &mut Outbox<SiblingQuorum>,
    ) -> Replica {
        let Recovered {
            durable,
            machine,
            base_resources,
        } = found;
        let mut replica = Replica {
            me,
            incarnation,
            group,
            config: Arc::clone(config),
            accepted: durable.log.base().seq,
            durable,
            machine,
            base_resources,
            role: ReplicaRole::NonMember,
            is_voter: false,
        };
        if replica.durable.copy.is_none() {
            replica.request_state_transfer(out);
            return replica;
        }
        replica.role = ReplicaRole::Backup(None);
        let last_led = replica.durable.last_led;
        if last_led > Epoch(0) && last_led == replica.durable.promised {
            // It may have sent more entries of this epoch than it has on disk, so it must not continue as the primary.
            replica.announce_step_down(last_led, out);
        }
        replica
    }

    pub(super) fn on_message(
        &mut self,
        now: Now,
        from: NodeId,
        payload: Payload,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        match payload {
            Payload::Request { .. } => self.on_request(now, from, payload, out),
            Payload::Replicate {
                epoch,
                prev,
                entries,
                accepted,
                is_voter,
            } => {
                self.on_replicate(now, from, epoch, (prev, entries, accepted), out);
                if self.durable.promised == epoch {
                    self.is_voter = is_voter;
                }
            }
            Payload::Fence { epoch, copy } => self.on_fence(now, from, (epoch, copy), out),
            Payload::Promote(group_config) => self.on_promote(now, from, *group_config, out),
            Payload::Config(group_config) => self.on_config(now, &group_config, out),
            Payload::StaleEpoch(epoch) => self.step_down_before(now, epoch, out),
            Payload::StateTransfer { .. }
            | Payload::Replay { .. }
            | Payload::Activate { .. }
            | Payload::TransferProbe { .. } => {
                self.on_state_transfer(now, from, payload, out);
            }
            // After a wipe, a deposed primary may have given it another copy.
            Payload::CheckCopy(copy) if self.durable.copy != Some(copy) => {
                self.send(from, Payload::NoCopy(copy), out);
            }
            Payload::Removed(epoch) => {
                let can_leave = match self.role {
                    ReplicaRole::Backup(_) => true,
                    ReplicaRole::Joining(_) => self.durable.copy.is_none(),
                    _ => false,
                };
                if epoch >= self.durable.promised && can_leave {
                    self.role = ReplicaRole::NonMember;
                }
            }
            _ => self.on_message_to_primary(now, from, payload, out),
        }
    }

    pub(super) fn on_flushed(&mut self, now: Now, flush: FlushId, out: &mut Outbox<SiblingQuorum>) {
        if let ReplicaRole::Primary(_) = self.role {
            self.on_log_flushed(now, flush, out);
        }
    }

    /// Asks the controllers for a state transfer if this node has no copy. They grant it to members of the group.
    pub(super) fn request_state_transfer(&mut self, out: &mut Outbox<SiblingQuorum>) {
        if self.durable.copy.is_some() {
            return;
        }
        // A silent primary may have failed. The parts are kept all the same, since the next one may only be large.
        let is_receiving = match &mut self.role {
            ReplicaRole::Joining(transfer) => transfer.take_recently_active(),
            _ => false,
        };
        let (timer, options) = (
            Timer::RequestStateTransfer(self.group),
            &self.config.options,
        );
        if !is_receiving {
            out.arm(timer, options.takeover);
            self.send_to_controllers(|| Payload::RequestStateTransfer, out);
        } else {
            out.arm(timer, options.resend_max.max(options.takeover.max));
        }
    }

    /// Handles the configuration that a controller has recorded.
    fn on_config(&mut self, now: Now, group_config: &GroupConfig, out: &mut Outbox<SiblingQuorum>) {
        self.step_down_before(now, group_config.epoch, out);
        if let ReplicaRole::Primary(state) = &mut self.role {
            state.lease.last_heard = now.mono;
        }
        if self.durable.copy.is_none() && !group_config.contains(self.me) {
            // The controller may have an old configuration: ask again, after a longer time.
            out.arm(
                Timer::RequestStateTransfer(self.group),
                self.config.options.failure_timeout,
            );
        }
    }

    /// Stops being the primary if a newer epoch exists.
    fn step_down_before(&mut self, now: Now, epoch: Epoch, out: &mut Outbox<SiblingQuorum>) {
        if self.primary_epoch().is_some_and(|mine| mine < epoch) {
            self.enter_epoch(now, epoch, None, out);
            out.flush();
        }
    }

    /// Promises a newer epoch, or records the primary of the promised one. A primary of an older epoch steps down.
    ///
    /// The caller flushes before it sends a message that depends on the promise.
    pub(super) fn enter_epoch(
        &mut self,
        now: Now,
        epoch: Epoch,
        primary: Option<NodeId>,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        assert!(
            epoch >= self.durable.promised,
            "promised epochs never decrease"
        );
        if epoch > self.durable.promised {
            out.note(Event::Promises(epoch));
            self.durable.promised = epoch;
            out.write(self.promise());
        }
        if self.primary_epoch().is_some_and(|mine| mine < epoch) {
            self.step_down(now, out);
        }
        match &mut self.role {
            ReplicaRole::Backup(known) if primary.is_some() => *known = primary,
            ReplicaRole::NonMember if primary.is_some() && self.durable.copy.is_some() => {
                self.role = ReplicaRole::Backup(primary);
            }
            _ => {}
        }
    }

    /// Becomes a backup: cancels the primary's timers and drops its state.
    pub(super) fn step_down(&mut self, now: Now, out: &mut Outbox<SiblingQuorum>) {
        let ReplicaRole::Primary(state) = &self.role else {
            return;
        };
        out.note(Event::Deposed(state.epoch));
        out.disarm(Timer::Heartbeat(self.group));
        for progress in &state.progress {
            out.disarm(Timer::Resend(self.group, progress.id));
        }
        self.role = ReplicaRole::Backup(None);
        if !self.rules().roll_back {
            self.accept_up_to(now, self.durable.log.last().seq, out);
        }
    }

    /// Tells the controllers that this node does not serve as the primary of the epoch, so that they need not wait for its
    /// lease to expire.
    pub(super) fn announce_step_down(&self, epoch: Epoch, out: &mut Outbox<SiblingQuorum>) {
        out.note(Event::StepsDown(epoch));
        self.send_to_controllers(|| Payload::SteppedDown(epoch), out);
    }

    /// Epoch in which this node is the primary.
    pub fn primary_epoch(&self) -> Option<Epoch> {
        match &self.role {
            ReplicaRole::Primary(state) => Some(state.epoch),
            _ => None,
        }
    }

    pub(super) fn rules(&self) -> &Rules {
        &self.config.options.rules
    }

    /// Record of the promised epoch and the copy.
    pub(super) fn promise(&self) -> Record {
        self.durable.promise(self.group)
    }

    /// Flushes, unless `rules.durable` is off.
    pub(super) fn flush(&self, out: &mut Outbox<SiblingQuorum>) {
        if self.rules().durable {
            out.flush();
        }
    }

    #[track_caller]
    pub(super) fn send(&self, to: NodeId, payload: Payload, out: &mut Outbox<SiblingQuorum>) {
        let group = self.group;
        out.send(to, Message { group, payload });
    }

    /// Sends a message that waits for no flush. The caller says why that is safe.
    #[track_caller]
    pub(super) fn send_unflushed(
        &self,
        to: NodeId,
        payload: Payload,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        let group = self.group;
        out.send_past_flush(to, Message { group, payload });
    }

    /// Sends a message to the controllers of all locations. It waits for no flush, since it promises nothing.
    #[track_caller]
    fn send_to_controllers(&self, payload: impl Fn() -> Payload, out: &mut Outbox<SiblingQuorum>) {
        let servers = self.config.servers.iter().copied();
        for controller in servers.filter(|id| is_controller(*id)) {
            self.send_unflushed(controller, payload(), out);
        }
    }

    /// Controllers of this node's location.
    pub(super) fn local_controllers(&self) -> impl Iterator<Item = NodeId> {
        controllers(
            &self.config,
            location(self.me, location_count(&self.config)),
        )
    }

    /// Marks the log as accepted up to this position, and executes it. A primary responds to the clients.
    pub(super) fn accept_up_to(&mut self, now: Now, seq: Seq, out: &mut Outbox<SiblingQuorum>) {
        let (remembers, primary_assigns_time) =
            (self.rules().remembered, self.rules().primary_assigns_time);
        assert!(
            seq <= self.durable.log.last().seq,
            "only entries of the log can be accepted"
        );
        let newest = self.newest_inherited_requests();
        while self.accepted < seq {
            let next = self.accepted.next();
            let entry = self.durable.log.get(next);
            let mut entry = *entry.expect("an accepted entry is in the log");
            if let (false, Command::Update { at, .. }) = (primary_assigns_time, &mut entry.command)
            {
                *at = now.wall;
            }
            let response = self.machine.execute(next, &entry, remembers);
            self.accepted = next;
            if let ReplicaRole::Primary(state) = &mut self.role {
                let (executed, response) = ((next, &entry), (response, remembers));
                state.on_executed(self.group, executed, &self.machine, response, &newest, out);
            }
        }
    }

    /// The newest request of each client among the entries of earlier epochs that a primary has yet to execute. After a restart these
    /// are its whole log, and a client waits for no earlier request any more.
    fn newest_inherited_requests(&self) -> SortedMap<NodeId, RequestId> {
        let mut newest = SortedMap::new();
        if let ReplicaRole::Primary(state) = &self.role {
            let inherited = state.noop.0.saturating_sub(self.accepted.0) as usize;
            for entry in self.durable.log.slice(self.accepted.next(), inherited) {
                if let Command::Update { id, .. } = entry.command {
                    let known = newest.entry(id.client).or_insert(id.request);
                    *known = id.request.max(*known);
                }
            }
        }
        newest
    }
}
