//! Comparison of what clients know with the state of a database: acknowledged operations, posts that they have read, and
//! notifications.

use netsplit::{Cluster, InvariantViolation, NodeId, SortedMap};

use super::super::StickySession;
use super::super::client::Client;
use super::super::database::Database;
use super::super::ids::{LogPosition, ProcessId, SessionId};
use super::super::store::{Change, Entry, State};
use super::durability::durable_position;
use super::{DURABLE, UNREAD_KEPT};

/// Returns what a client has seen in a timeline and a state of that timeline lacks, if anything.
pub(super) fn missing_writes(client: &Client, timeline: u32, state: &State) -> Option<String> {
    let (process, known, acknowledged) = client.acknowledged();
    if known != timeline {
        return None;
    }
    let node = process.node;
    let done = state.done(process);
    if done < acknowledged {
        return Some(format!(
            "too few operations of {node} ({done} found, {acknowledged} acknowledged)"
        ));
    }
    let shown = client.shown().iter();
    for (key, (_, shown)) in shown.filter(|(_, (known, posts))| *known == timeline && *posts > 0) {
        let posts = state.rooms.get(key).map_or(0, |room| room.posts.len());
        if posts < *shown {
            return Some(format!(
                "too few posts in {key} ({posts} found, {shown} read by {node})"
            ));
        }
    }
    let (session, _, received) = client.received();
    let known = state.sessions.get(&node);
    let known = known.filter(|known| known.connection.session == session && !known.is_expired);
    let sent = known.map(|known| known.notified + known.notifications.len() as u64);
    let sent = sent.filter(|sent| *sent < received)?;
    Some(format!(
        "too few notifications of {node} ({sent} found, {received} received)"
    ))
}

/// The last operations of each client: its process, the number of the last one, and their entry.
#[derive(Clone, Debug, Default)]
pub(super) struct ExecutedOperations(SortedMap<NodeId, (ProcessId, u64, LogPosition)>);

impl ExecutedOperations {
    /// Records the operations of an entry. The client's operations before them are on the master's disk, if they are
    /// acknowledged. Once there is a master of a newer epoch, the acknowledgement may be that one's.
    pub(super) fn check(
        &mut self,
        cluster: &impl Cluster<StickySession>,
        (me, database): (ProcessId, &Database),
        entry: &Entry,
        newest_epoch: Option<u32>,
        found: &mut Vec<InvariantViolation>,
    ) {
        let Change::Execute { client, after, ops } = &entry.change else {
            return;
        };
        let state = &database.log.state;
        let Some(session) = state.sessions.get(client) else {
            return;
        };
        let process = session.connection.session.client;
        let new = (process, after + ops.len() as u64, entry.position);
        let before = self.0.insert(*client, new);
        let Some((_, done, position)) = before.filter(|(before, ..)| *before == process) else {
            return;
        };
        let known = cluster.client(*client).map(Client::acknowledged);
        let is_acknowledged = known.is_some_and(|(known, timeline, acknowledged)| {
            known == process && timeline == state.timeline && acknowledged >= done
        });
        let is_newest = database
            .master
            .as_ref()
            .is_some_and(|master| Some(master.epoch) == newest_epoch);
        if !is_newest || !is_acknowledged || position >= entry.position {
            return;
        }
        let durable = durable_position(cluster, me.node);
        if durable < position {
            let evidence = format!(
                "{me} has acknowledged operation {done} of {client} at {position}, but its disk has the log up to {durable}"
            );
            found.push(InvariantViolation::new(DURABLE, evidence));
        }
    }
}

/// A master drops only notifications that their client has received.
pub(super) fn check_unread(
    cluster: &impl Cluster<StickySession>,
    (me, database): (ProcessId, &Database),
    change: &Change,
    found: &mut Vec<InvariantViolation>,
) {
    let connected;
    let acks: &[(SessionId, u64)] = match change {
        Change::AckNotifications(acks) => acks,
        Change::Connect {
            connection,
            notified,
            ..
        } => {
            connected = [(connection.session, *notified)];
            &connected
        }
        _ => return,
    };
    if !database.config.options.rules.retain_notifications {
        return;
    }
    for (session, up_to) in acks {
        let client = cluster.client(session.client.node);
        let Some((known, timeline, received)) = client.map(Client::received) else {
            continue;
        };
        if known == *session && timeline == database.log.state.timeline && received < *up_to {
            let evidence = format!(
                "{me} drops the notifications of {session} up to number {up_to}, but that session has received {received}"
            );
            found.push(InvariantViolation::new(UNREAD_KEPT, evidence));
        }
    }
}
