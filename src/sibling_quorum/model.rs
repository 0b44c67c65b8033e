//! Bounded model of the sibling quorum, for exhaustive exploration.
//!
//! A single controller is a register by itself: it decides at once, as an atomic register would. The model has no time. So
//! the primary can be suspected at any moment, and there are no leases; what they protect, reads at an old primary, is not
//! checked.

use std::sync::Arc;

use netsplit::kv::{self, Key, Value};
use netsplit::small_world::{Bounds, Next, Often, Question, SmallWorld};
use netsplit::sorted::sort_few;
use netsplit::{Cluster, Config, Incarnation, InvariantViolation, NodeId, Time};
use netsplit_common::register::{self, Ballot, RegisterState};

use super::SiblingQuorum;
use super::controller::GroupController;
use super::failover::Failover;
use super::group_config::{CONTROLLER, GroupConfig, MANAGING};
use super::lease::Lease;
use super::log::{Entries, Epoch, Log, Position, Seq};
use super::message::{Message, Payload, Timer};
use super::model_invariants::ModelInvariants;
use super::node::Node;
use super::options::{Options, Rules, TruncateLog};
use super::primary::PrimaryState;
use super::progress::{Progress, ReplicationState};
use super::replica::{Replica, ReplicaRole};
use super::request::{Request, RequestId, Response};
use super::server::Server;
use super::storage::{DurableState, Record, recover};

/// One group with a limited number of updates and failovers.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct SiblingQuorumModel {
    /// Number of backups.
    pub backups: u32,
    /// Number of updates. Each is sent once, by a client of its own.
    pub updates: u32,
    /// Number of failovers.
    pub promotions: u64,
    /// Number of heartbeats, in total.
    pub heartbeats: Often,
    /// Number of resends to each backup, in total.
    pub resends: Often,
    /// Maximum number of unconfirmed messages from a primary to one backup, without resends.
    pub window: usize,
    /// Rules. Leases and hashes are always off: the model compares the executed entries themselves.
    pub rules: Rules,
    /// Other limits.
    pub bounds: Bounds,
}

impl SmallWorld for SiblingQuorumModel {
    type Mode = SiblingQuorum;
    type Memory = ModelInvariants;

    /// All managing nodes belong to the group.
    fn config(&self) -> Config<SiblingQuorum> {
        let nodes = (1..=self.backups + 1).map(|number| NodeId::new(MANAGING, number));
        let rules = Rules {
            lease: false,
            hashes: false,
            ..self.rules.clone()
        };
        let options = Options {
            backups: self.backups,
            window: self.window,
            // A constant resend delay, and a failure timeout that has passed at the start.
            resend_max: Options::default().resend_min,
            failure_timeout: Options::default().reported_failure_timeout,
            rules,
            ..Options::default()
        };
        Config {
            servers: nodes.chain([NodeId::new(CONTROLLER, 1)]).collect(),
            options,
        }
    }

    fn bounds(&self) -> Bounds {
        self.bounds
    }

    fn questions(&self) -> Vec<Question<SiblingQuorum>> {
        let update = |number: u32| Question {
            from: NodeId::client(number),
            message: Message {
                group: Default::default(),
                payload: Payload::Request {
                    id: RequestId {
                        incarnation: Incarnation(0),
                        number: 1,
                    },
                    request: put(number),
                    seen: Seq(0),
                    is_retry: false,
                },
            },
            times: 1,
        };
        (1..=self.updates).map(update).collect()
    }

    fn often(&self, timer: &Timer) -> Often {
        match timer {
            Timer::Heartbeat(_) => self.heartbeats,
            Timer::Resend(..) => self.resends,
            _ => Often::Always,
        }
    }

    /// The controller's timers fire only while another failover is allowed and none is under way: fences need no resend,
    /// since the first ones are still in flight. Controllers get no client requests, and a node that is not the primary
    /// rejects them.
    fn may(
        &self,
        cluster: &impl Cluster<SiblingQuorum>,
        server: NodeId,
        next: Next<'_, SiblingQuorum>,
    ) -> bool {
        match (cluster.server(server), next) {
            (Some(Server::Controller(controller)), Next::Fires(_)) => {
                controller.groups.iter().all(|controller| {
                    controller.failover == Failover::Idle
                        && controller.known.epoch.0 <= self.promotions
                })
            }
            (Some(Server::Controller(_)), Next::Asked(_)) => false,
            (Some(Server::Node(node)), Next::Fires(timer)) => {
                node.replicas.iter().all(|replica| may_fire(replica, timer))
            }
            _ => true,
        }
    }

    fn within(&self, server: &Server) -> bool {
        let is_within =
            |controller: &GroupController| controller.known.epoch.0 <= 1 + self.promotions;
        match server {
            Server::Controller(controller) => controller.groups.iter().all(is_within),
            Server::Node(_) => true,
        }
    }

    fn matters(&self, receiver: &Server, message: &Message) -> bool {
        match receiver {
            Server::Controller(controller) => {
                let mut groups = controller.groups.iter();
                groups.any(|controller| matters_to_controller(controller, &message.payload))
            }
            Server::Node(node) => {
                let mut replicas = node.replicas.iter();
                replicas.any(|replica| matters_to_node(replica, &message.payload))
            }
        }
    }

    /// A fence matters while the controller waits for the response. Later it only announces a newer epoch.
    fn matters_among(
        &self,
        cluster: &impl Cluster<SiblingQuorum>,
        from: NodeId,
        _: NodeId,
        message: &Message,
    ) -> bool {
        let (Some(Server::Controller(controller)), Payload::Fence { epoch, .. }) =
            (cluster.server(from), &message.payload)
        else {
            return true;
        };
        let mut groups = controller.groups.iter();
        groups.any(|controller| is_fencing(controller, *epoch))
    }

    /// A client must not be told that an update is done unless a primary has accepted it.
    fn tells(
        &self,
        memory: &mut ModelInvariants,
        server: NodeId,
        to: NodeId,
        message: &Message,
        found: &mut Vec<InvariantViolation>,
    ) {
        if let Payload::Response {
            response: Response::Store(kv::Response::Written(revision)),
            ..
        } = message.payload
            && !memory.has_accepted(Seq(revision.0), put(to.number()))
        {
            let evidence = format!(
                "{server} acknowledges the update of {to} at position {}, but no node has accepted it there",
                revision.0
            );
            found.push(InvariantViolation::new(
                "acknowledged_updates_are_accepted",
                evidence,
            ));
        }
    }

    fn tidy_server(&self, server: &mut Server) {
        match server {
            Server::Node(Node { replicas }) => replicas.iter_mut().for_each(canonicalize_replica),
            Server::Controller(controller) => {
                let groups = controller.groups.iter_mut();
                groups.for_each(canonicalize_controller);
            }
        }
    }

    /// The model has no lease renewals, hashes or reads. A backup accepts only as far as the message's own entries reach.
    fn tidy_message(&self, message: &mut Message) {
        match &mut message.payload {
            Payload::Promote(config) => canonicalize_config(config),
            Payload::Confirmed { executed, hash, .. } => (*executed, *hash) = (Seq(0), 0),
            Payload::Replicate {
                prev,
                entries,
                accepted,
                is_voter,
                ..
            } => {
                *accepted = (*accepted).min(Seq(prev.seq.0 + entries.len() as u64));
                *is_voter = true;
            }
            _ => {}
        }
    }

    /// Replaces the records by the shortest list from which a node recovers the same state.
    fn tidy_disk(&self, server: NodeId, records: &mut Vec<Record>) {
        let mut canonical = vec![Record::Identity(server)];
        let newest = records.iter().rev().find_map(|record| match record {
            Record::Register(group, register::Record::Accepted(_, held)) => Some((group, held)),
            _ => None,
        });
        if let Some((group, held)) = newest {
            let mut value = held.value.clone();
            canonicalize_config(&mut value);
            let held = Arc::new(RegisterState::formatted(value));
            let record = register::Record::Accepted(Ballot::ZERO, held);
            canonical.push(Record::Register(*group, record));
        }
        let disk: Vec<_> = records.drain(..).map(Ok).collect();
        let groups = recover(&disk).expect("the model has no disk faults");
        for (group, found) in groups {
            let mut durable = found.durable;
            canonicalize_last_led(&mut durable, &self.rules);
            canonical.extend(durable.records(group, found.base_resources));
        }
        *records = canonical;
    }
}

/// Update of a client.
fn put(client: u32) -> Request {
    let value = Value {
        name: client.into(),
        bytes: 8,
    };
    Request::Store(kv::Request::Put(Key(0), value))
}

/// A resend to a backup that has confirmed everything sends nothing, so its timer need not fire.
fn may_fire(replica: &Replica, timer: &Timer) -> bool {
    let ReplicaRole::Primary(state) = &replica.role else {
        return true;
    };
    let last = replica.durable.log.last().seq;
    let lacks = |one: &Progress| one.matched < last || one.is_probing();
    match timer {
        Timer::Resend(_, node) => {
            let mut progress = state.progress.iter();
            progress.any(|one| one.id == *node && lacks(one))
        }
        _ => true,
    }
}

fn is_fencing(controller: &GroupController, epoch: Epoch) -> bool {
    controller.known.epoch == epoch && matches!(controller.failover, Failover::Fencing(_))
}

/// Only responses to fences matter to a controller. A node that steps down allows a failover, which the model allows at any
/// time. A heartbeat brings a newer epoch at most, and a node that does not learn of it can do everything that it could
/// otherwise.
fn matters_to_controller(controller: &GroupController, payload: &Payload) -> bool {
    matches!(payload, Payload::Fenced { epoch, .. } if is_fencing(controller, *epoch))
}

/// Messages of older epochs do not matter. Neither do those that only announce a newer epoch: a primary that learns of it
/// steps down, and one that does not handles later messages in the same way.
fn matters_to_node(replica: &Replica, payload: &Payload) -> bool {
    let (durable, fence) = (&replica.durable, replica.rules().fence);
    let promised = durable.promised;
    match payload {
        Payload::Fence { epoch, .. } => *epoch >= promised,
        Payload::Promote(config) => {
            config.epoch > durable.last_led && (config.epoch >= promised || !fence)
        }
        Payload::Confirmed { epoch, matched, .. } => {
            let is_new = |one: &Progress| *matched > one.matched || one.is_probing();
            primary_state(replica, *epoch).is_some_and(|state| state.progress.iter().any(is_new))
        }
        Payload::MissingEntries { epoch, .. } => primary_state(replica, *epoch).is_some(),
        Payload::Replicate {
            epoch,
            prev,
            entries,
            accepted,
            ..
        } => {
            *epoch > promised
                || (*epoch == promised
                    && (*accepted > replica.accepted
                        || replica.rules().truncate_log != TruncateLog::AtConflict
                        || !has_all(&durable.log, *epoch, *prev, entries)))
        }
        Payload::Config(_) | Payload::StaleEpoch(_) => false,
        _ => true,
    }
}

fn primary_state(replica: &Replica, epoch: Epoch) -> Option<&PrimaryState> {
    match &replica.role {
        ReplicaRole::Primary(state) if state.epoch == epoch => Some(state),
        _ => None,
    }
}

/// True if a log has the given entries, and the last of them is of the primary's own epoch. The node has confirmed them
/// then, and the confirmation is still in flight.
fn has_all(log: &Log, epoch: Epoch, prev: Position, entries: &Entries) -> bool {
    let end = Seq(prev.seq.0 + entries.len() as u64);
    let mut positions = (prev.seq.0 + 1..).map(Seq).zip(entries.iter());
    log.contains(prev)
        && log.term_at(end) == Some(epoch)
        && positions.all(|(seq, entry)| log.term_at(seq) == Some(entry.epoch))
}

/// The primary is suspected as soon as the controller checks it, and promoted once: a lost message counts as one in flight.
/// Counters of operations, ballots and versions do not matter with one controller.
fn canonicalize_controller(controller: &mut GroupController) {
    controller.reset_counters();
    (controller.last_heard, controller.primary_heard) = (Time::ZERO, true);
    let acceptor = &mut controller.register.acceptor;
    let mut value = acceptor.held.value.clone();
    canonicalize_config(&mut value);
    canonicalize_config(&mut controller.known);
    acceptor.held = Arc::new(RegisterState::formatted(value));
    (acceptor.promised, acceptor.accepted) = (Ballot::ZERO, Ballot::ZERO);
}

/// The last primary matters only during a failover. The order of the backups matters only if several respond to a fence
/// before one is selected.
fn canonicalize_config(config: &mut GroupConfig) {
    config.last_primary = config.primary_or_last();
    config.lease_renewals = 0;
    if config.query_quorum() <= 1 {
        sort_few(&mut config.backups);
    }
}

/// The last epoch that a former primary led does not matter: it can become the primary only in an epoch newer than its
/// promise.
fn canonicalize_last_led(durable: &mut DurableState, rules: &Rules) {
    if durable.promised > durable.last_led && rules.fence {
        durable.last_led = Epoch(0);
    }
}

/// A backup's primary matters only for redirects, and whether the backup is recorded only for reads. The model has neither.
fn canonicalize_replica(replica: &mut Replica) {
    replica.is_voter = false;
    let config = Arc::clone(&replica.config);
    canonicalize_last_led(&mut replica.durable, &config.options.rules);
    match &mut replica.role {
        ReplicaRole::Backup(primary) => *primary = None,
        ReplicaRole::Primary(state) => {
            state.lease = Lease::default();
            state.clear_hashes();
            let progress = state.progress.iter_mut();
            progress.for_each(|one| canonicalize_progress(one, config.options.window));
        }
        ReplicaRole::NonMember | ReplicaRole::Joining(_) => {}
    }
}

/// The state of the resend timer does not matter, since the model can fire it at any time. Messages in flight matter only
/// if they can fill the window.
fn canonicalize_progress(one: &mut Progress, window: usize) {
    (one.timer_set, one.recently_active) = (false, false);
    if let ReplicationState::Replicate(inflight) = &mut one.replication
        && window == usize::MAX
    {
        inflight.clear();
    }
}
