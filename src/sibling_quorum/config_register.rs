//! Register in which the controllers of a location keep the group configurations.

use netsplit::{NodeId, Now, Outbox};
use netsplit_common::register::{self, Answer, Change, ChangeId};

use super::SiblingQuorum;
use super::admin_requests::AdminRequest;
use super::controller::GroupController;
use super::failover::Failover;
use super::group_config::{
    GroupConfig, Location, MemberList, controllers, location, location_count,
};
use super::log::Epoch;
use super::message::{GroupId, Message, Payload, Timer};
use super::request::Response;
use super::storage::Record;

/// Purpose of an operation on the register, by which a controller continues when it is decided.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) enum Purpose {
    /// Read the configuration.
    Read,
    /// Read the configuration, to answer these requests by it.
    VerifyRequests(Vec<AdminRequest>),
    /// Renew the lease of this primary.
    RenewLease(NodeId, Epoch, u64),
    /// Record the members that this primary has sent.
    RecordMembers(NodeId, Epoch, MemberList),
    /// Open an epoch, at the start of a failover.
    OpenEpoch(Epoch),
    /// Record a primary, at the end of a failover.
    RecordPrimary,
    /// Accept a group from a controller of another location.
    AcceptHandover(NodeId, GroupConfig),
}

/// Adapter from the register of a group to this protocol's messages, records and timers.
struct RegisterHost(GroupId);

impl register::RegisterHost<GroupConfig> for RegisterHost {
    type Protocol = SiblingQuorum;

    fn message(&self, message: register::Message<GroupConfig>) -> Message {
        Message {
            group: self.0,
            payload: Payload::Register(message),
        }
    }

    fn record(&self, record: register::Record<GroupConfig>) -> Record {
        Record::Register(self.0, record)
    }

    fn timer(&self) -> Timer {
        Timer::ConfigRegister(self.0)
    }
}

impl GroupController {
    /// Records the members that the current primary has sent.
    pub(super) fn on_record_members(
        &mut self,
        now: Now,
        primary: NodeId,
        epoch: Epoch,
        members: MemberList,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        if (self.known.primary, self.known.epoch) != (Some(primary), epoch) {
            return;
        }
        if (self.known.members_version, &self.known.backups) == (members.version, &members.backups)
        {
            let members = self.known.member_list();
            return self.send(primary, Payload::MembersRecorded { epoch, members }, out);
        }
        let records = |purpose: &Purpose| matches!(purpose, Purpose::RecordMembers(..));
        if members.version == self.known.members_version + 1 && !self.is_pending(records) {
            let to = GroupConfig {
                backups: members.backups.clone(),
                copies: members.copies.clone(),
                members_version: members.version,
                ..self.known.clone()
            };
            let purpose = Purpose::RecordMembers(primary, epoch, members);
            self.compare_and_set(now, purpose, to, out);
        }
    }

    /// Reads the configuration from the register, unless a read is pending.
    pub(super) fn read_config(&mut self, now: Now, out: &mut Outbox<SiblingQuorum>) {
        if !self.is_pending(|purpose| *purpose == Purpose::Read) {
            self.submit(now, Purpose::Read, Change::Read, out);
        }
    }

    /// True if an operation for this purpose is not decided yet. Requests are repeated until they are answered: without a
    /// majority of the controllers their operations would pile up, and delay all later ones.
    pub(super) fn is_pending(&self, purpose: impl Fn(&Purpose) -> bool) -> bool {
        self.pending.values().any(purpose)
    }

    /// Replaces the known configuration. Fails if the register has changed since.
    pub(super) fn compare_and_set(
        &mut self,
        now: Now,
        purpose: Purpose,
        to: GroupConfig,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        let from = self.version;
        self.submit(now, purpose, Change::Swap { from, to }, out);
    }

    pub(super) fn submit(
        &mut self,
        now: Now,
        purpose: Purpose,
        change: Change<GroupConfig>,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        self.submitted += 1;
        self.pending.insert(self.submitted, purpose);
        let id = ChangeId {
            by: self.me,
            life: self.incarnation,
            seq: self.submitted,
        };
        let actions = self.register.ask(id, change);
        self.carry_out(now, actions, out);
    }

    pub(super) fn carry_out(
        &mut self,
        now: Now,
        mut actions: Vec<register::Action<GroupConfig>>,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        if !self.config.options.rules.controllers_remember {
            actions.retain(|action| !matches!(action, register::Action::Write(_)));
        }
        for answer in register::carry_out(actions, &RegisterHost(self.group), out) {
            self.on_decided(now, answer, out);
        }
    }

    /// Continues after the register has decided an operation of this controller.
    fn on_decided(
        &mut self,
        now: Now,
        answer: Answer<GroupConfig>,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        let Some(purpose) = self.pending.remove(&answer.id.seq) else {
            return;
        };
        let succeeded = answer.made().is_some();
        if answer.held.version >= self.version {
            self.version = answer.held.version;
            self.adopt(now, answer.held.value.clone(), out);
        }
        match purpose {
            Purpose::Read => {
                self.on_config_read(now, out);
                self.promote(out);
            }
            Purpose::VerifyRequests(requests) => self.on_requests_verified(now, &requests, out),
            Purpose::OpenEpoch(epoch) => self.on_epoch_opened(now, epoch, succeeded, out),
            Purpose::RecordPrimary => self.on_primary_recorded(succeeded, out),
            Purpose::RenewLease(primary, epoch, renewal) => {
                if succeeded {
                    self.send(primary, Payload::LeaseRenewed { epoch, renewal }, out);
                } else if (self.known.primary, self.known.epoch) == (Some(primary), epoch) {
                    self.renew_lease(now, (primary, epoch, renewal), out);
                } else {
                    self.send_config(primary, out);
                }
            }
            // Responds if the members are recorded. If another change came first, it tries again.
            Purpose::RecordMembers(primary, epoch, members) => {
                self.on_record_members(now, primary, epoch, members, out);
            }
            Purpose::AcceptHandover(from, group_config) => {
                self.on_handover(now, from, group_config, out);
            }
        }
    }

    /// Adopts a recorded configuration: restarts the failure timeout for a new primary, and responds to operators whose
    /// change is recorded.
    fn adopt(&mut self, now: Now, group_config: GroupConfig, out: &mut Outbox<SiblingQuorum>) {
        let before = std::mem::replace(&mut self.known, group_config);
        if (before.epoch, before.primary) != (self.known.epoch, self.known.primary) {
            self.last_heard = now.mono;
            self.primary_heard = false;
            self.end_failover(out);
        } else if before.lease_renewals != self.known.lease_renewals
            && self.failover == Failover::AwaitingLeaseEnd
        {
            self.await_lease_end(out);
        }
        let known = &self.known;
        let is_done = |request: &mut AdminRequest| known.contains(request.node) == request.adds;
        let done: Vec<AdminRequest> = self.admin_requests.extract_if(.., is_done).collect();
        for request in done {
            self.respond(request.client, request.id, Response::Recorded, out);
        }
    }

    /// Tells the primary that it is the primary, until it has sent a heartbeat.
    pub(super) fn promote(&self, out: &mut Outbox<SiblingQuorum>) {
        if let Some(primary) = self.known.primary
            && self.known.location == self.location()
            && !self.primary_heard
        {
            self.send(primary, Payload::Promote(Box::new(self.known.clone())), out);
        }
    }

    /// Takes charge of a group whose new primary is in this controller's location.
    pub(super) fn on_handover(
        &mut self,
        now: Now,
        from: NodeId,
        group_config: GroupConfig,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        if self.known.epoch >= group_config.epoch {
            self.send(from, Payload::HandedOver(group_config.epoch), out);
            self.promote(out);
        } else if !self.is_pending(|purpose| matches!(purpose, Purpose::AcceptHandover(..))) {
            let purpose = Purpose::AcceptHandover(from, group_config.clone());
            self.compare_and_set(now, purpose, group_config, out);
        }
    }

    /// Tells the controllers of the primary's location that they are in charge, until one has confirmed.
    pub(super) fn hand_over(&self, out: &mut Outbox<SiblingQuorum>) {
        if self.handed_over >= self.known.epoch {
            return;
        }
        for controller in controllers(&self.config, self.known.location) {
            self.send(
                controller,
                Payload::Handover(Box::new(self.known.clone())),
                out,
            );
        }
    }

    /// Location of this controller.
    pub(super) fn location(&self) -> Location {
        location(self.me, location_count(&self.config))
    }

    pub(super) fn send_config(&self, to: NodeId, out: &mut Outbox<SiblingQuorum>) {
        self.send(to, Payload::Config(Box::new(self.known.clone())), out);
    }

    #[track_caller]
    pub(super) fn send(&self, to: NodeId, payload: Payload, out: &mut Outbox<SiblingQuorum>) {
        let group = self.group;
        out.send(to, Message { group, payload });
    }
}
