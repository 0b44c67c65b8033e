//! Managing node: one replica of each group.

use std::sync::Arc;

use netsplit::kv::{Key, Value};
use netsplit::process::{Config, Damage, Input, Role};
use netsplit::{Incarnation, NodeId, Now, Outbox, SortedMap};

use super::SiblingQuorum;
use super::events::Event;
use super::group_config::{CopyId, GroupConfig};
use super::log::{Epoch, Position};
use super::message::{GroupId, Message, Payload, Timer};
use super::replica::{Replica, ReplicaRole};
use super::state_machine::Resource;
use super::storage::{Record, Recovered, recover};

/// First key of the resources that groups are formatted with.
const FORMATTED: u32 = 1 << 24;

/// Managing node.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Node {
    /// Replicas, indexed by group.
    pub replicas: Vec<Replica>,
}

/// Records on a managing node's disk before its first start: its identity, and a copy of each group that it belongs to.
pub(super) fn format(config: &Config<SiblingQuorum>, me: NodeId) -> Vec<Record> {
    let mut records = vec![Record::Identity(me)];
    for group in (0..config.options.groups).map(GroupId) {
        if GroupConfig::initial(config, group).contains(me) {
            records.push(Record::Base {
                group,
                at: Position::default(),
                resources: initial_resources(config, group).collect(),
            });
            records.push(Record::Promise {
                group,
                promised: Epoch(1),
                last_led: Epoch(0),
                copy: Some(CopyId::default()),
            });
        }
    }
    records
}

fn initial_resources(
    config: &Config<SiblingQuorum>,
    group: GroupId,
) -> impl Iterator<Item = (Key, Resource)> {
    let (groups, bytes) = (config.options.groups, config.options.resource_bytes);
    (0..config.options.resources).map(move |number| {
        let key = Key(FORMATTED + number * groups + group.0);
        let name = u64::from(key.0) << 32;
        (key, Resource::holding(Value { name, bytes }))
    })
}

impl Node {
    pub(super) fn boot(
        config: &Arc<Config<SiblingQuorum>>,
        (me, incarnation): (NodeId, Incarnation),
        disk: &[Result<Record, Damage>],
        out: &mut Outbox<SiblingQuorum>,
    ) -> Node {
        if disk.last() == Some(&Err(Damage::Torn)) {
            out.note(Event::FindsTornTail);
        }
        let mut found = recover(disk).unwrap_or_else(|error| {
            // Promises and confirmed entries are lost: the node has no copy of any group, and needs state transfers.
            out.note(error.into());
            out.rewrite(vec![Record::Identity(me)]);
            out.flush();
            SortedMap::<GroupId, Recovered>::new()
        });
        let replica = |group| {
            let found = found.remove(&group).unwrap_or_default();
            Replica::boot((me, incarnation), group, config, found, out)
        };
        let groups = (0..config.options.groups).map(GroupId);
        Node {
            replicas: groups.map(replica).collect(),
        }
    }

    pub(super) fn step(
        &mut self,
        now: Now,
        input: Input<SiblingQuorum>,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        match input {
            Input::Delivered(
                _,
                Message {
                    group,
                    payload: Payload::Compact(upto),
                },
            ) => {
                // A late request can reach a new primary, which may have to replay these entries to a joining node.
                let role = self.replica(group).map(|replica| &replica.role);
                if matches!(role, Some(ReplicaRole::Backup(_))) {
                    self.compact(group, upto, out);
                }
            }
            Input::Delivered(from, Message { group, payload }) => {
                if let Some(replica) = self.replica(group) {
                    replica.on_message(now, from, payload, out);
                }
            }
            Input::Fired(timer) => self.on_timer(now, timer, out),
            Input::Flushed(flush) => {
                let replicas = self.replicas.iter_mut();
                replicas.for_each(|replica| replica.on_flushed(now, flush, out));
            }
            // The disk lacks some of what is in memory, so the node restarts from the disk.
            Input::Failed(error) => {
                out.note(Event::DiskFailed(error));
                out.stop("its disk failed");
            }
            Input::Quit => self.on_quit(now, out),
            // The protocol uses datagrams, and servers know each other from their configuration.
            Input::Opened { .. } | Input::Arrived(..) | Input::Credit(..) | Input::Closed(..) => {}
            Input::Resolved(_) | Input::Requested(..) => {}
        }
    }

    /// Stops. A primary tells the controllers, so that they need not wait for its lease to expire. One whose new epoch is not on disk
    /// yet does not: it would forget that it has led this epoch, and lead it again after the restart.
    fn on_quit(&mut self, now: Now, out: &mut Outbox<SiblingQuorum>) {
        for replica in &mut self.replicas {
            if let ReplicaRole::Primary(state) = &replica.role {
                let (epoch, is_on_disk) = (state.epoch, state.epoch_flush.is_none());
                replica.step_down(now, out);
                if is_on_disk {
                    replica.announce_step_down(epoch, out);
                }
            }
        }
        out.stop("was asked to quit");
    }

    fn on_timer(&mut self, now: Now, timer: Timer, out: &mut Outbox<SiblingQuorum>) {
        let (Timer::Heartbeat(group)
        | Timer::Resend(group, _)
        | Timer::RequestStateTransfer(group)) = timer
        else {
            // Timers of controllers and clients.
            return;
        };
        let Some(replica) = self.replica(group) else {
            return;
        };
        match timer {
            Timer::Heartbeat(_) => {
                let upto = replica.request_compaction(out);
                replica.on_heartbeat(now, out);
                if let Some(upto) = upto {
                    self.compact(group, upto, out);
                }
            }
            Timer::Resend(_, node) => replica.on_resend(node, out),
            _ => replica.request_state_transfer(out),
        }
    }

    pub(super) fn replica(&mut self, group: GroupId) -> Option<&mut Replica> {
        self.replicas.get_mut(group.0 as usize)
    }

    /// Highest role of the node in any group, in the order primary, joining node, backup, non-member.
    pub(super) fn role(&self) -> Role {
        let role = |name, rank| Role { name, rank };
        let roles = self.replicas.iter().map(|replica| match &replica.role {
            ReplicaRole::Primary(state) => (3, role("primary", state.epoch.0)),
            ReplicaRole::Joining(_) => (2, role("joining", 0)),
            ReplicaRole::Backup(_) => (1, role("backup", 0)),
            ReplicaRole::NonMember => (0, role("non_member", 0)),
        });
        let highest = roles.max_by_key(|(order, role)| (*order, role.rank));
        highest.map_or(role("non_member", 0), |(_, role)| role)
    }
}
