//! Location controller: records the configuration of each group, and renews the primary's lease.

use std::sync::Arc;

use netsplit::process::{Config, Damage, Input, Role};
use netsplit::recovery::{RecoveryError, readable};
use netsplit::{Incarnation, NodeId, Now, Outbox, SortedMap, Span, Time};
use netsplit_common::history_variable::HistoryVariable;
use netsplit_common::register::{Change, Register, Timeouts, Version, is_compaction_due};

use super::SiblingQuorum;
use super::admin_requests::AdminRequest;
use super::config_register::Purpose;
use super::events::Event;
use super::failover::Failover;
use super::group_config::{GroupConfig, controllers, location, location_count};
use super::log::Epoch;
use super::message::{GroupId, Message, Payload, Timer};
use super::storage::{Record, is_identity};

/// Location controller.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Controller {
    /// State of each group, indexed by group.
    pub groups: Vec<GroupController>,
}

/// State of one group at a controller.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct GroupController {
    pub(super) me: NodeId,
    pub(super) incarnation: Incarnation,
    pub(super) group: GroupId,
    pub(super) config: Arc<Config<SiblingQuorum>>,
    /// Member of the register that the controllers of a location share.
    pub register: Register<GroupConfig>,
    /// Number of operations that this controller has submitted to the register.
    pub(super) submitted: u64,
    /// Operations that are not decided, by number.
    pub(super) pending: SortedMap<u64, Purpose>,
    /// Newest configuration that is known to be recorded.
    pub known: GroupConfig,
    /// Its version in the register.
    pub(super) version: Version,
    /// Time of the primary's last heartbeat, or when the controller learned of the primary.
    pub(super) last_heard: Time,
    /// True if the primary has sent a heartbeat in its epoch.
    pub(super) primary_heard: bool,
    /// True if this controller leaves the failover to another one, until a timeout.
    pub(super) defers: bool,
    /// Progress of a failover.
    pub failover: Failover,
    /// Renewal of the lease that it knew when it last began to wait for the lease to expire.
    pub(super) awaited_renewal: HistoryVariable<u64>,
    /// Node that it has counted as fenced last, with the epoch.
    pub(super) last_fenced: HistoryVariable<Option<(Epoch, NodeId)>>,
    /// Membership changes that operators wait for.
    pub(super) admin_requests: Vec<AdminRequest>,
    /// Requests that wait for a read of the register, one for each operator.
    pub(super) unverified: Vec<AdminRequest>,
    /// Newest epoch in which another location has confirmed that it is in charge.
    pub(super) handed_over: Epoch,
}

/// Longest first backoff of the register, with the default timeout. It is short, since its members are in one location.
const REGISTER_BACKOFF: Span = Span::millis(20);

pub(super) fn format(me: NodeId) -> Vec<Record> {
    vec![Record::Identity(me)]
}

impl Controller {
    pub(super) fn boot(
        config: &Arc<Config<SiblingQuorum>>,
        (me, incarnation): (NodeId, Incarnation),
        now: Now,
        disk: &[Result<Record, Damage>],
        out: &mut Outbox<SiblingQuorum>,
    ) -> Controller {
        if disk.last() == Some(&Err(Damage::Torn)) {
            out.note(Event::FindsTornTail);
        }
        if let Err(error) = readable(disk, is_identity) {
            out.note(error.into());
            out.stop(match error {
                RecoveryError::Wiped => "its disk was wiped: the register's promises are lost",
                RecoveryError::Corrupt => {
                    "a record on disk is corrupt: the register's promises are lost"
                }
            });
        }
        let groups = (0..config.options.groups).map(GroupId);
        let boot = |group| GroupController::boot(config, (me, incarnation), group, now, disk, out);
        Controller {
            groups: groups.map(boot).collect(),
        }
    }

    pub(super) fn step(
        &mut self,
        now: Now,
        input: Input<SiblingQuorum>,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        match input {
            Input::Delivered(from, Message { group, payload }) => {
                if let Some(controller) = self.groups.get_mut(group.0 as usize) {
                    controller.on_message(now, from, payload, out);
                }
            }
            Input::Fired(
                timer @ (Timer::CheckPrimary(group)
                | Timer::LeaseExpired(group)
                | Timer::Failover(group)
                | Timer::ConfigRegister(group)),
            ) => {
                if let Some(controller) = self.groups.get_mut(group.0 as usize) {
                    controller.on_timer(now, timer, out);
                }
            }
            Input::Failed(error) => {
                out.note(Event::DiskFailed(error));
                out.stop("its disk failed");
            }
            Input::Flushed(flush) if is_compaction_due(flush, *out.last_flush()) => {
                let mut records = format(self.groups[0].me);
                for one in &self.groups {
                    let needed = one.register.needed_records();
                    records.extend(needed.map(|record| Record::Register(one.group, record)));
                }
                out.rewrite(records);
            }
            Input::Quit => out.stop("was asked to quit"),
            // The protocol uses datagrams, and servers know each other from their configuration.
            Input::Opened { .. } | Input::Arrived(..) | Input::Credit(..) | Input::Closed(..) => {}
            // Inputs of managing nodes and clients.
            Input::Fired(_) | Input::Flushed(_) | Input::Resolved(_) | Input::Requested(..) => {}
        }
    }

    /// Role that faults can target: `coordinator` while the controller selects a primary for any group.
    pub(super) fn role(&self) -> Role {
        let seeks = self
            .groups
            .iter()
            .any(|controller| controller.failover.has_new_epoch());
        let name = if seeks { "coordinator" } else { "controller" };
        Role { name, rank: 0 }
    }
}

impl GroupController {
    fn boot(
        config: &Arc<Config<SiblingQuorum>>,
        (me, incarnation): (NodeId, Incarnation),
        group: GroupId,
        now: Now,
        disk: &[Result<Record, Damage>],
        out: &mut Outbox<SiblingQuorum>,
    ) -> GroupController {
        let members: Vec<NodeId> = if config.options.rules.one_register {
            controllers(config, location(me, location_count(config))).collect()
        } else {
            // Without `rules.one_register` each controller has a register of its own.
            vec![me]
        };
        let initial = GroupConfig::initial(config, group);
        let mut register = Register::new(
            me,
            &members,
            incarnation,
            initial.clone(),
            Timeouts::within(config.options.register_timeout, REGISTER_BACKOFF),
        );
        for record in disk.iter().flatten() {
            if let Record::Register(of, record) = record
                && *of == group
            {
                register.recover(record);
            }
        }
        let mut controller = GroupController {
            me,
            incarnation,
            group,
            config: Arc::clone(config),
            register,
            submitted: 0,
            pending: SortedMap::new(),
            known: initial,
            version: Version(0),
            last_heard: now.mono,
            primary_heard: false,
            defers: false,
            failover: Failover::Idle,
            awaited_renewal: HistoryVariable::default(),
            last_fenced: HistoryVariable::default(),
            admin_requests: Vec::new(),
            unverified: Vec::new(),
            handed_over: Epoch(1),
        };
        out.arm(Timer::CheckPrimary(group), config.options.heartbeat);
        controller.submit(now, Purpose::Read, Change::Read, out);
        controller
    }

    fn on_message(
        &mut self,
        now: Now,
        from: NodeId,
        payload: Payload,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        match payload {
            Payload::Register(message) => {
                let actions = self.register.on_message(from, message);
                self.carry_out(now, actions, out);
            }
            Payload::HandedOver(epoch) => self.handed_over = self.handed_over.max(epoch),
            Payload::Handover(group_config) => self.on_handover(now, from, *group_config, out),
            // Another location is in charge: this controller only tells clients what it knows.
            _ if self.known.location != self.location() && from.is_client() => {
                self.send_config(from, out);
            }
            _ if self.known.location != self.location() => {}
            Payload::Heartbeat { epoch, renewal } => {
                self.on_heartbeat(now, from, epoch, renewal, out);
            }
            Payload::ReportPrimary(epoch) => self.on_primary_reported(now, from, epoch, out),
            Payload::SteppedDown(epoch) => self.on_stepped_down(now, from, epoch, out),
            Payload::Fenced { epoch, last } => self.on_fenced(now, from, epoch, last, out),
            Payload::RequestStateTransfer => self.on_state_transfer_request(now, from, out),
            Payload::RecordMembers { epoch, members } => {
                self.on_record_members(now, from, epoch, members, out);
            }
            Payload::Request { id, request, .. } => self.on_request(now, from, id, request, out),
            // A node has promised a newer epoch than the known one.
            Payload::StaleEpoch(epoch) if epoch > self.known.epoch => self.read_config(now, out),
            // Messages for managing nodes and clients.
            _ => {}
        }
    }

    fn on_timer(&mut self, now: Now, timer: Timer, out: &mut Outbox<SiblingQuorum>) {
        match timer {
            Timer::ConfigRegister(_) => {
                let actions = self.register.on_alarm();
                self.carry_out(now, actions, out);
            }
            Timer::CheckPrimary(_) => self.check_primary(now, out),
            Timer::LeaseExpired(_) => self.on_lease_expired(now, out),
            Timer::Failover(_) => self.on_failover_timer(now, out),
            _ => {}
        }
    }

    /// True if this controller has accepted other members than it knows: a change of the configuration has begun, or is recorded.
    pub(super) fn has_unread_change(&self) -> bool {
        let accepted = &self.register.accepted().value;
        (accepted.epoch, accepted.primary, accepted.location)
            != (self.known.epoch, self.known.primary, self.known.location)
            || accepted.backups != self.known.backups
    }

    /// Promotes the primary until it has sent a heartbeat, and suspects it when its heartbeats stop.
    fn check_primary(&mut self, now: Now, out: &mut Outbox<SiblingQuorum>) {
        let options = self.config.options.clone();
        out.arm(Timer::CheckPrimary(self.group), options.heartbeat);
        // The change may be a handover to this location, which only one controller has to confirm.
        if self.has_unread_change() {
            self.read_config(now, out);
        }
        if self.known.location != self.location() {
            return self.hand_over(out);
        }
        match (self.known.primary, &self.failover) {
            (Some(_), Failover::Idle) => {
                self.promote(out);
                if now.mono.since(self.last_heard) > options.failure_timeout {
                    self.suspect(now, false, out);
                }
            }
            (None, Failover::Idle) => self.defer_to_other_controller(out),
            _ => {}
        }
    }

    /// Handles a heartbeat of the primary, and renews its lease if it asks for that.
    fn on_heartbeat(
        &mut self,
        now: Now,
        from: NodeId,
        epoch: Epoch,
        renewal: Option<u64>,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        if epoch > self.known.epoch {
            return self.read_config(now, out);
        }
        if self.known.primary != Some(from) || epoch < self.known.epoch {
            return self.send_config(from, out);
        }
        self.on_primary_heard(now, out);
        if let Some(renewal) = renewal
            && !self.is_pending(|purpose| matches!(purpose, Purpose::RenewLease(..)))
            && self.failover == Failover::Idle
        {
            self.renew_lease(now, (from, epoch, renewal), out);
        }
    }

    pub(super) fn renew_lease(
        &mut self,
        now: Now,
        (primary, epoch, renewal): (NodeId, Epoch, u64),
        out: &mut Outbox<SiblingQuorum>,
    ) {
        let to = GroupConfig {
            lease_renewals: self.known.lease_renewals + 1,
            ..self.known.clone()
        };
        let purpose = Purpose::RenewLease(primary, epoch, renewal);
        self.compare_and_set(now, purpose, to, out);
    }

    /// Handles a node without a copy: a backup gets one from the primary, and a primary is replaced.
    fn on_state_transfer_request(
        &mut self,
        now: Now,
        from: NodeId,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        if !self.known.contains(from) {
            self.send_config(from, out);
        } else if self.known.primary == Some(from) {
            // The request names no epoch. It may be from before the node got its copy, so its lease still counts.
            self.suspect(now, false, out);
        } else if let Some(primary) = self.known.primary {
            let payload = Payload::AddBackup {
                node: from,
                anew: true,
            };
            self.send(primary, payload, out);
        }
    }

    /// Restarts the numbers of operations and versions at 0, for the bounded model, which has one controller.
    pub(super) fn reset_counters(&mut self) {
        assert!(
            self.pending.is_empty(),
            "a single controller decides at once"
        );
        (self.submitted, self.version) = (0, Version(0));
    }
}
