//! Work of a master: sessions, notifications and lists of connections, and how long it waits for its replica.

use netsplit::{InvariantViolation, NodeId, SortedMap, Span, Time};

use super::super::database::Database;
use super::super::ids::{ConnectionId, LogPosition, ProcessId};
use super::super::master::MasterState;
use super::super::store::ClientOp;
use super::{
    CACHE_UPDATED, LISTS_AGREE, NO_EARLY_DETECTION, NO_EARLY_EXPIRY, NOTHING_OVERDUE,
    NOTIFICATIONS_SENT, REPLICA_DROPPED,
};

/// History of each master.
#[derive(Clone, Debug, Default)]
pub(super) struct MasterChecks {
    sessions: SortedMap<NodeId, SeenSessions>,
    waits: SortedMap<NodeId, ReplicaWait>,
}

/// Sessions at the last periodic work of a master, each with the time since when it has no connection.
#[derive(Clone, Debug, Default)]
struct SeenSessions {
    /// The master's process and epoch.
    master: Option<(ProcessId, u32)>,
    clients: SortedMap<NodeId, (ConnectionId, Option<Time>)>,
}

/// Since when a replica has not come further, though it lacks entries.
#[derive(Clone, Copy, Debug)]
struct ReplicaWait {
    master: (ProcessId, u32),
    position: LogPosition,
    since: Time,
}

impl MasterChecks {
    /// Checks a database after its step.
    pub(super) fn check(
        &mut self,
        me: ProcessId,
        database: &Database,
        found: &mut Vec<InvariantViolation>,
    ) {
        let Some(master) = &database.master else {
            return;
        };
        check_heard(me, master, found);
        check_changed_rooms(me, master, found);
        check_lists(me, (database, master), found);
        self.check_replica(me, (database, master), found);
        if master.last_work.0.is_periodic {
            check_dead_servers(me, (database, master), found);
            check_notifications(me, (database, master), found);
            self.check_sessions(me, (database, master), found);
        }
    }

    /// A session expires when it had no connection for its timeout, and not before.
    fn check_sessions(
        &mut self,
        me: ProcessId,
        (database, master): (&Database, &MasterState),
        found: &mut Vec<InvariantViolation>,
    ) {
        let timeout = database.config.options.session_timeout;
        let now = master.last_step.0;
        let process = Some((me, master.epoch));
        let before = std::mem::take(self.sessions.entry(me.node).or_default());
        let early_expiry = |id, silent: Span| {
            (silent < timeout).then(|| {
                let evidence = format!(
                    "{me} ended session {id} after {silent} without a connection, before the timeout of {timeout}"
                );
                InvariantViolation::new(NO_EARLY_EXPIRY, evidence)
            })
        };
        // Without tombstones an expired session is removed.
        for (client, (connection, since)) in &before.clients {
            if before.master == process && !database.log.state.sessions.contains_key(client) {
                let silent = since.map_or(Span::ZERO, |since| now.since(since));
                found.extend(early_expiry(connection.session, silent));
            }
        }
        let mut clients = SortedMap::new();
        for (client, session) in &database.log.state.sessions {
            let id = session.connection.session;
            let known = before.clients.get(client);
            let known = known.filter(|(known, _)| before.master == process && known.session == id);
            let unchanged = known.filter(|(known, _)| *known == session.connection);
            let since = unchanged.and_then(|(_, since)| *since);
            let silent = since.map_or(Span::ZERO, |since| now.since(since));
            if session.is_expired {
                found.extend(known.and_then(|_| early_expiry(id, silent)));
                continue;
            }
            let since = session.server.is_none().then(|| since.unwrap_or(now));
            if since.is_some() && silent >= timeout {
                let evidence = format!(
                    "{me} keeps session {id} after {silent} without a connection, though it expires after {timeout}"
                );
                found.push(InvariantViolation::new(NOTHING_OVERDUE, evidence));
            }
            clients.insert(*client, (session.connection, since));
        }
        let seen = SeenSessions {
            master: process,
            clients,
        };
        self.sessions.insert(me.node, seen);
    }

    /// A master that renews its lease does not wait longer for a replica that does not get its entries.
    fn check_replica(
        &mut self,
        me: ProcessId,
        (database, master): (&Database, &MasterState),
        found: &mut Vec<InvariantViolation>,
    ) {
        let replica = &master.replica;
        if replica.sync_from.is_none() || replica.position >= database.log.position {
            self.waits.remove(&me.node);
            return;
        }
        let new = ReplicaWait {
            master: (me, master.epoch),
            position: replica.position,
            since: master.last_step.0,
        };
        let wait = self.waits.entry(me.node).or_insert(new);
        if (wait.master, wait.position) != (new.master, new.position) {
            *wait = new;
        }
        let options = &database.config.options.database;
        let most = options.max_lag + options.replica_silence();
        // The lease counts from its request, which says whether the replica keeps up.
        if master.lease_until.since(wait.since) > most + options.leader_lease {
            let evidence = format!(
                "{me} waits for {}, which has the log only up to {}, though it renewed its lease after more than {most} without progress",
                database.peer, wait.position
            );
            found.push(InvariantViolation::new(REPLICA_DROPPED, evidence));
        }
    }
}

/// An acknowledgement names the room of each post, also of a repeated one: the first acknowledgement may be lost.
fn check_changed_rooms(me: ProcessId, master: &MasterState, found: &mut Vec<InvariantViolation>) {
    let work = &master.last_work.0;
    let (Some(ops), Some(meta)) = (&work.submitted, &work.acknowledged) else {
        return;
    };
    let mut rooms = ops.iter().filter_map(ClientOp::posts_in);
    if let Some(room) = rooms.find(|room| meta.changed.iter().all(|(named, _)| named != room)) {
        let evidence =
            format!("{me} acknowledges a post in {room}, but does not report the room as changed");
        found.push(InvariantViolation::new(CACHE_UPDATED, evidence));
    }
}

/// A master takes each message of a server for a sign of life.
fn check_heard(me: ProcessId, master: &MasterState, found: &mut Vec<InvariantViolation>) {
    let Some(server) = master.last_work.0.heard else {
        return;
    };
    let now = master.last_step.0;
    let known = master.servers.get(&server.node);
    let is_known = known.is_some_and(|(incarnation, heard)| {
        *incarnation > server.incarnation || (*incarnation, *heard) == (server.incarnation, now)
    });
    if !is_known {
        let evidence = format!("{me} has heard {server}, but does not count its silence from now");
        found.push(InvariantViolation::new(NO_EARLY_DETECTION, evidence));
    }
}

/// A master that has compared a server's list of connections with its own has closed or reset those that only one of them has.
fn check_lists(
    me: ProcessId,
    (database, master): (&Database, &MasterState),
    found: &mut Vec<InvariantViolation>,
) {
    let work = &master.last_work.0;
    let Some((server, up_to, connections)) = &work.compared else {
        return;
    };
    let state = &database.log.state;
    let is_kept = connections.iter().find(|connection| {
        let session = state.sessions.get(&connection.client());
        session.is_some_and(|session| session.connection >= **connection)
            && !state.is_current(**connection)
            && !work.reset.contains(connection)
    });
    if let Some(connection) = is_kept {
        let evidence =
            format!("{server} has {connection}, which is closed at {me}, and was not told so");
        found.push(InvariantViolation::new(LISTS_AGREE, evidence));
    }
    let mut own = state.connected();
    let is_missing = own.find(|(_, session, at)| {
        at == server && session.connected_at <= *up_to && !connections.contains(&session.connection)
    });
    if let Some((_, session, _)) = is_missing {
        let connection = session.connection;
        let evidence = format!("{me} has {connection} at {server}, which does not have it");
        found.push(InvariantViolation::new(LISTS_AGREE, evidence));
    }
}

/// After its periodic work a master has no connection at a server that is silent, or has restarted.
fn check_dead_servers(
    me: ProcessId,
    (database, master): (&Database, &MasterState),
    found: &mut Vec<InvariantViolation>,
) {
    let timeout = database.config.options.failure_timeout();
    for (_, session, server) in database.log.state.connected() {
        let silent = master.silence(server.node);
        let known = master.servers.get(&server.node);
        let newer = known.filter(|(incarnation, _)| *incarnation > server.incarnation);
        if silent > timeout || newer.is_some() {
            let connection = session.connection;
            let why = if newer.is_some() {
                "has restarted".to_owned()
            } else {
                format!("is silent for {silent}")
            };
            let evidence = format!("{me} keeps {connection} at {server}, which {why}");
            return found.push(InvariantViolation::new(NOTHING_OVERDUE, evidence));
        }
    }
}

/// After its periodic work a master has sent each connected client all notifications that fit into its window, and has sent those
/// again whose acknowledgement is overdue.
fn check_notifications(
    me: ProcessId,
    (database, master): (&Database, &MasterState),
    found: &mut Vec<InvariantViolation>,
) {
    let now = master.last_step.0;
    let most = database.config.options.client.window as u64;
    for (client, session, _) in database.log.state.connected() {
        let window = master.deliveries.get(client);
        let (acked, sent) = window.map_or((0, 0), |window| (window.acked, window.sent));
        let (acked, sent) = (acked.max(session.notified), sent.max(session.notified));
        let all = session.notified + session.notifications.len() as u64;
        let due = all.min(acked + most);
        if sent < due {
            let evidence = format!(
                "{me} has sent {client} too few notifications ({sent} of {all}), with {acked} acknowledged and a window of {most}"
            );
            return found.push(InvariantViolation::new(NOTIFICATIONS_SENT, evidence));
        }
        let Some(window) = window.filter(|window| window.sent > window.acked) else {
            continue;
        };
        let waited = now.since(window.first_sent.0);
        if waited >= window.wait {
            let evidence = format!(
                "{me} has waited {waited} for the acknowledgement of notification {} by {client}, and not sent it again after {}",
                acked + 1,
                window.wait
            );
            return found.push(InvariantViolation::new(NOTHING_OVERDUE, evidence));
        }
    }
}
