//! Replication as a measured quantity: an update is replicated once the primary and all backups of its group have it in their logs, or in
//! their copies of the resources.
//!
//! The members are those that the newest primary has recorded. A node that is still joining is none of them.

use netsplit::kv::{Key, Revision};
use netsplit::replication::{Holding, Replicas, TrackedWrite};
use netsplit_common::holding::{KvWrite, LoggedWrite};

use super::SiblingQuorum;
use super::ids::{GroupId, Seq};
use super::log::{Command, Entry};
use super::replica::{Replica, ReplicaRole};
use super::request::{Request, Response};
use super::server::Server;

/// What an update leaves in its resource.
#[derive(Clone, Copy)]
enum Update {
    Write(KvWrite),
    /// The number of touches after it.
    Touch(u64),
}

impl Update {
    /// What a replica's resource shows of it. Touches look alike, so a count does not tell whether this one is among them.
    fn in_resource(self, replica: &Replica, key: Key) -> Holding {
        match (self, replica.machine.get(key)) {
            (Update::Write(write), Some(resource)) => {
                write.compare(resource.value, Revision(resource.changed.0))
            }
            (Update::Touch(touches), Some(resource)) if resource.touches >= touches => {
                Holding::Newer
            }
            _ => Holding::Lacks,
        }
    }
}

pub(super) fn track(
    replicas: &Replicas<'_, SiblingQuorum>,
    request: &Request,
    response: &Response,
) -> Option<TrackedWrite<SiblingQuorum>> {
    let (update, seq) = match (request, response) {
        (Request::Store(request), Response::Store(response)) => {
            let write = KvWrite::of(request, response)?;
            (Update::Write(write), Seq(write.revision().0))
        }
        (_, Response::Touched(touches, seq)) => (Update::Touch(*touches), *seq),
        _ => return None,
    };
    let key = request.key();
    let group = GroupId::of(key, replicas.config().options.groups);
    let logs = replicas_of(replicas, group).map(|replica| {
        let has_executed = move || update.in_resource(replica, key) != Holding::Lacks;
        (&replica.durable.log, has_executed)
    });
    let is_update = |entry: &Entry| matches!(entry.command, Command::Update { request: logged, .. } if logged == *request);
    let mut entry = LoggedWrite::find(logs, seq, is_update);
    Some(TrackedWrite::new(move |replicas| {
        let primaries = replicas_of(replicas, group).filter_map(|replica| match &replica.role {
            ReplicaRole::Primary(state) => Some((replica.me, state)),
            _ => None,
        });
        let Some((primary, state)) = primaries.max_by_key(|(_, state)| state.epoch) else {
            return Holding::Lacks;
        };
        let members = [primary].into_iter().chain(state.backups.iter().copied());
        replicas.all(members, |server| match replica_of(server, group) {
            Some(it)
                if entry
                    .as_mut()
                    .is_some_and(|entry| entry.is_in(&it.durable.log)) =>
            {
                Holding::Holds
            }
            Some(it) => update.in_resource(it, key),
            None => Holding::Lacks,
        })
    }))
}

/// Replicas of a group at the nodes that are up.
fn replicas_of<'a>(
    replicas: &Replicas<'a, SiblingQuorum>,
    group: GroupId,
) -> impl Iterator<Item = &'a Replica> {
    let up = replicas.up();
    up.filter_map(move |(_, server)| replica_of(server, group))
}

fn replica_of(server: &Server, group: GroupId) -> Option<&Replica> {
    match server {
        Server::Node(node) => node.replicas.get(group.0 as usize),
        Server::Controller(_) => None,
    }
}
