//! Invariants of the processes' state.

mod client_progress;
mod database_work;
mod durability;
mod health_checks;
mod leases;
pub(super) mod log_replay;
mod master_work;
mod placements;
mod servers;

use netsplit::{Cluster, InvariantViolation, Invariants, NodeId, SortedMap, SortedSet};

use self::client_progress::{ExecutedOperations, check_unread, missing_writes};
use self::database_work::{DatabaseTimers, check_disk_size};
use self::durability::{LeasePromises, StoredPositions, unloaded_backup};
use self::health_checks::{HealthChecks, check_answer};
use self::leases::{LeaseRequests, SeenLeases, check_overlap};
use self::log_replay::LogReplay;
use self::master_work::MasterChecks;
use self::placements::Placements;
use self::servers::{
    VoidLeases, check_cache_updates, check_client_connections, check_client_counts, check_hit,
    check_silent_clients, closed_connections,
};
use super::StickySession;
use super::app_server::AppServer;
use super::backup::BackupStore;
use super::balancer::Balancer;
use super::client::Client;
use super::database::Database;
use super::ids::{ConnectionId, LogPosition, ProcessId};
use super::server::Server;
use super::snowflake::WorkerIdLease;
use super::store::{Change, Entry};

netsplit::invariants! {
    at_most_one_master_per_epoch as ONE_MASTER: "an epoch has one master at most",
    log_matching as LOG_MATCHING: "databases with an entry at the same position have the same entry there and before it",
    master_completeness as MASTER_COMPLETENESS: "a new master has all that clients have seen, unless it begins a new timeline: acknowledged operations, posts and notifications",
    connections_are_sticky as STICKY: "all packets of a connection go to one server",
    id_ranges_disjoint as ID_RANGES_DISJOINT: "no two processes are leased the same milliseconds of a worker id",
    no_early_failure_detection as NO_EARLY_DETECTION: "a server is marked down only after the failure timeout, and each packet counts as a sign of life",
    clients_stay_at_live_servers as NO_NEEDLESS_MOVE: "a load balancer moves no client from a server that is up",
    no_early_session_expiry as NO_EARLY_EXPIRY: "a session ends only after its timeout without a connection",
    state_matches_log as STATE_MATCHES_LOG: "the state of each database and each snapshot at a backup store follow from the log",
    unread_notifications_are_kept as UNREAD_KEPT: "a master drops only notifications that their client has received",
    open_connections_are_kept as OPEN_KEPT: "a master closes no connection that is open at a server which it hears",
    lease_promises_are_kept as PROMISES_KEPT: "a backup store forgets no promise for the master's lease",
    replicated_entries_are_durable as DURABLE: "what a master has acknowledged, or counts as replicated or backed up, is on disk, and a backup store starts with its snapshot",
    #[consequence] replica_completeness as REPLICA_COMPLETENESS: "while the lease calls the replica complete, that one has all that clients have seen: acknowledged operations, posts and notifications",
    master_lease_never_decreases as LEASE_GROWS: "epoch, timeline and ids in the master's lease never decrease",
    master_leases_do_not_overlap as NO_OVERLAP: "a master does not trust its lease any more once a later epoch has begun",
    id_generators_never_go_back as IDS_GROW: "an id generator never returns to ids that it may have made",
    servers_keep_the_newest_connection as NEWEST_CONNECTION: "an application server replaces a client's connection only by a newer one",
    client_counts_match_connections as CLIENT_COUNTS: "a load balancer counts the connections to each server correctly",
    void_leases_fill_no_cache as VOID_LEASES: "a cache does not store what was read before a delete, or with a lease that has ended",
    #[consequence] master_lease_runs_from_its_request as LEASE_FROM_REQUEST: "a master trusts its lease for its length from the request, and not from the response",
    ids_are_leased as IDS_LEASED: "servers make ids only with milliseconds that a master has leased",
    #[consequence] periodic_work_is_complete as NOTHING_OVERDUE: "nothing overdue is left after periodic work: connections of dead nodes, sessions without a connection, unacknowledged notifications, backups, entries that a snapshot replaces",
    notifications_are_sent as NOTIFICATIONS_SENT: "a master sends each connected client all notifications that fit into its window",
    connection_lists_are_reconciled as LISTS_AGREE: "a master that gets a server's list of connections closes what the server lacks, and resets what is closed",
    deaf_replicas_are_dropped as REPLICA_DROPPED: "a master goes on without a replica that gets no entries",
    health_checks_follow_the_master as HEALTH: "a server passes a health check if it has heard a master lately, and only then",
    packets_reach_a_server as PACKETS_FORWARDED: "a load balancer refuses a packet only if its server is down and another one is up, and each packet keeps its connection in the table",
    #[consequence] cached_rooms_expire as CACHE_EXPIRES: "a cache shows no room for longer than its time to live",
    #[consequence] posts_update_the_cache as CACHE_UPDATED: "a master reports the room of each post that it acknowledges, and the server tells the cache",
}

/// Invariants, with what they remember of a run.
#[doc = invariant_table!()]
#[derive(Clone, Debug, Default)]
pub struct StickyInvariants {
    /// The master of each epoch.
    masters: SortedMap<u32, ProcessId>,
    /// Each entry that was in a log: the position before it, and its change.
    entries: SortedMap<LogPosition, (LogPosition, Change)>,
    /// Position up to which each database's log was checked.
    checked: SortedMap<NodeId, LogPosition>,
    /// The server of each connection, and the newest entry that names it.
    connections: SortedMap<ConnectionId, (ProcessId, LogPosition)>,
    /// Connections that their server has closed. A late copy of a `hello` opens one again, and the master may learn of the close after that.
    closed: SortedSet<ConnectionId>,
    /// The servers of each client.
    placements: Placements,
    /// Last holder of each worker id, and the end of its milliseconds.
    holders: SortedMap<u16, (ProcessId, u64)>,
    /// The last lease of each server.
    leases: SortedMap<NodeId, WorkerIdLease>,
    /// The last id generator of each server: its process, its worker id, and its next id.
    generators: SortedMap<NodeId, (ProcessId, u16, (u64, u64))>,
    /// Replay of each database's log.
    replays: SortedMap<NodeId, LogReplay>,
    /// Position of the last snapshot of each backup store.
    backups: SortedMap<ProcessId, LogPosition>,
    promises: LeasePromises,
    stored: StoredPositions,
    seen_leases: SeenLeases,
    lease_requests: LeaseRequests,
    void_leases: VoidLeases,
    master_checks: MasterChecks,
    timers: DatabaseTimers,
    health_checks: HealthChecks,
    executed: ExecutedOperations,
}

impl Invariants<StickySession> for StickyInvariants {
    const NAMES: &'static [&'static str] = NAMES;
    const DOCS: &'static [&'static str] = DOCS;

    fn after_step(
        &mut self,
        cluster: &impl Cluster<StickySession>,
        server: NodeId,
        found: &mut Vec<InvariantViolation>,
    ) {
        let me = ProcessId {
            node: server,
            incarnation: cluster.life(server),
        };
        match cluster.server(server) {
            Some(Server::Database(database)) => {
                self.check_master(cluster, me, database, found);
                self.check_log(cluster, me, database, found);
                self.check_state(me, database, found);
                self.master_checks.check(me, database, found);
                self.timers.check(me, database, found);
                let missing = self.stored.check(cluster, server, database);
                found.extend(missing.map(|it| InvariantViolation::new(DURABLE, it)));
                self.seen_leases.check(cluster, me, database, found);
                self.lease_requests.check(me, database, found);
            }
            Some(Server::AppServer(server)) => {
                self.check_id_range(me, server, found);
                self.check_id_generator(me, server, found);
                check_client_connections(me, server, found);
                check_answer(me, server, found);
                check_cache_updates(me, server, found);
                check_silent_clients(me, server, found);
                self.closed.extend(closed_connections(server));
            }
            Some(Server::Balancer(balancer)) => {
                check_failure_detection(server, balancer, found);
                self.health_checks.check(me, balancer, found);
                self.check_placement(server, balancer, found);
            }
            Some(Server::Cache(cache)) => {
                self.void_leases.check(server, cache, found);
                check_hit(server, cache, found);
            }
            Some(Server::BackupStore(store)) => {
                self.check_backup(cluster, me, store, found);
                let forgotten = self.promises.check(cluster, server);
                found.extend(forgotten.map(|it| InvariantViolation::new(PROMISES_KEPT, it)));
            }
            None => {}
        }
    }

    fn after_calm(
        &mut self,
        cluster: &impl Cluster<StickySession>,
        found: &mut Vec<InvariantViolation>,
    ) {
        for (id, server) in cluster.up() {
            match server {
                Server::Balancer(balancer) => check_client_counts(id, balancer, found),
                Server::Database(database) => {
                    let replays = self.replays.values();
                    let mut same = replays.filter(|it| it.position() == database.log.position);
                    let differs = same.find_map(|it| it.full_difference(&database.log.state));
                    found.extend(differs.map(|it| state_violation(id, database, &it)));
                    check_disk_size(cluster, id, database, found);
                }
                _ => {}
            }
        }
    }
}

fn state_violation(me: NodeId, database: &Database, difference: &str) -> InvariantViolation {
    let at = database.log.position;
    let evidence = format!("the state of {me} at {at} does not follow from its log: {difference}");
    InvariantViolation::new(STATE_MATCHES_LOG, evidence)
}

/// A load balancer marks a server down only after the failure timeout.
fn check_failure_detection(me: NodeId, balancer: &Balancer, found: &mut Vec<InvariantViolation>) {
    let timeout = balancer.config.options.failure_timeout();
    for (server, health) in &balancer.servers {
        if let Some(silent) = health.down_after.filter(|silent| *silent < timeout) {
            let evidence = format!(
                "{me} marked {server} down after {silent} of silence, before the timeout of {timeout}"
            );
            found.push(InvariantViolation::new(NO_EARLY_DETECTION, evidence));
        }
    }
}

impl StickyInvariants {
    /// An epoch has one master. A new master has every operation that was acknowledged to a client, unless it begins a new
    /// timeline.
    fn check_master(
        &mut self,
        cluster: &impl Cluster<StickySession>,
        me: ProcessId,
        database: &Database,
        found: &mut Vec<InvariantViolation>,
    ) {
        let Some(master) = &database.master else {
            return;
        };
        let epoch = master.epoch;
        check_overlap(me, database, self.masters.iter().next_back(), found);
        match self.masters.get(&epoch) {
            Some(known) if *known == me => return,
            Some(known) => {
                let both = format!("epoch {epoch} has two masters, {known} and {me}");
                return found.push(InvariantViolation::new(ONE_MASTER, both));
            }
            None => {
                self.masters.insert(epoch, me);
            }
        }
        // With the rule switched off, the checkers must find the loss by themselves.
        if !database.config.options.rules.promote_complete_only {
            return;
        }
        let state = &database.log.state;
        let clients = cluster.clients().iter();
        let clients = clients.filter_map(|client| cluster.client(*client));
        for client in clients {
            if let Some(missing) = missing_writes(client, state.timeline, state) {
                let evidence = format!("{me} becomes master of epoch {epoch} with {missing}");
                found.push(InvariantViolation::new(MASTER_COMPLETENESS, evidence));
            }
        }
    }

    /// Logs that have the same position have the same entry there, and the same entry before it. A connection is at one server.
    fn check_log(
        &mut self,
        cluster: &impl Cluster<StickySession>,
        me: ProcessId,
        database: &Database,
        found: &mut Vec<InvariantViolation>,
    ) {
        let log = &database.log;
        let before = self.checked.insert(me.node, log.position);
        let Some(mut after) = before.filter(|position| *position < log.position) else {
            return;
        };
        // A database that has installed a whole state does not have the entries before it.
        let Some(entries) = log.after(after) else {
            return;
        };
        for entry in entries.iter() {
            let known = self.entries.entry(entry.position);
            let known = known.or_insert_with(|| (after, entry.change.clone()));
            if known.0 != after || known.1 != entry.change {
                let other = Entry {
                    position: entry.position,
                    change: known.1.clone(),
                };
                let evidence = format!(
                    "{} has entry {entry} after {after}, but another database has {other} after {}",
                    me.node, known.0
                );
                return found.push(InvariantViolation::new(LOG_MATCHING, evidence));
            }
            if let Change::Connect {
                connection, server, ..
            } = &entry.change
            {
                found.extend(self.check_connect(*connection, *server, entry.position));
            }
            let newest_epoch = self.masters.iter().next_back().map(|(epoch, _)| *epoch);
            self.executed
                .check(cluster, (me, database), entry, newest_epoch, found);
            if database.master.is_some() {
                check_unread(cluster, (me, database), &entry.change, found);
                self.check_disconnect(cluster, database, &entry.change, found);
            }
            after = entry.position;
        }
    }

    /// A log has a connection at one server. An entry that a crash or a failover has lost does not count.
    fn check_connect(
        &mut self,
        connection: ConnectionId,
        server: ProcessId,
        position: LogPosition,
    ) -> Option<InvariantViolation> {
        let known = self
            .connections
            .entry(connection)
            .or_insert((server, position));
        if position <= known.1 {
            return None;
        }
        let (at, since) = std::mem::replace(known, (server, position));
        let mut log = std::iter::successors(Some(position), |it| Some(self.entries.get(it)?.0));
        (at != server && log.find(|it| *it <= since) == Some(since)).then(|| {
            let moved = format!("connection {connection} moved from {at} to {server}");
            InvariantViolation::new(STICKY, moved)
        })
    }

    /// A master closes a connection only if its server has closed it, was silent for too long, or has restarted.
    fn check_disconnect(
        &self,
        cluster: &impl Cluster<StickySession>,
        database: &Database,
        change: &Change,
        found: &mut Vec<InvariantViolation>,
    ) {
        let (Change::Disconnect(closed), Some(master)) = (change, &database.master) else {
            return;
        };
        for connection in closed.iter() {
            let at = self.connections.get(connection);
            let Some((at, _)) = at.filter(|_| !self.closed.contains(connection)) else {
                continue;
            };
            let Some(Server::AppServer(server)) = cluster.server(at.node) else {
                continue;
            };
            let known = server.connections.get(&connection.client());
            let is_open = known.is_some_and(|known| known.id == *connection && known.is_confirmed);
            let client = cluster.client(connection.client());
            let is_used = client
                .and_then(Client::connected)
                .is_some_and(|(used, _)| used == *connection);
            let silent = master.silence(at.node);
            let timeout = database.config.options.failure_timeout();
            if is_open && is_used && cluster.life(at.node) == at.incarnation && silent < timeout {
                let evidence = format!(
                    "the master closed {connection}, which is open at {at}, after {silent} of silence"
                );
                found.push(InvariantViolation::new(OPEN_KEPT, evidence));
            }
        }
    }

    /// The state of a database follows from its log.
    fn check_state(
        &mut self,
        me: ProcessId,
        database: &Database,
        found: &mut Vec<InvariantViolation>,
    ) {
        let replay = self.replays.entry(me.node).or_default();
        if replay.is_current(me.incarnation, &database.log) {
            return;
        }
        let mut replay = std::mem::take(replay);
        let differs = replay.follow(me.incarnation, &database.log, self.replays.values());
        self.replays.insert(me.node, replay);
        found.extend(differs.map(|it| state_violation(me.node, database, &it)));
    }

    /// A backup store starts with the snapshot on its disk. A snapshot has the state that follows from the log up to there.
    fn check_backup(
        &mut self,
        cluster: &impl Cluster<StickySession>,
        me: ProcessId,
        store: &BackupStore,
        found: &mut Vec<InvariantViolation>,
    ) {
        if !self.backups.contains_key(&me) {
            self.backups.insert(me, LogPosition::default());
            let unloaded = unloaded_backup(cluster, me.node, store);
            found.extend(unloaded.map(|it| InvariantViolation::new(DURABLE, it)));
        }
        let Some((position, state)) = &store.newest else {
            return;
        };
        let before = self.backups.insert(me, *position);
        if before == Some(*position) {
            return;
        }
        let me = me.node;
        if let Some(newer) = before.filter(|before| before > position) {
            let evidence = format!("{me} replaced its snapshot of {newer} by the older {position}");
            found.push(InvariantViolation::new(DURABLE, evidence));
        }
        let mut replays = self.replays.values();
        let same = replays.find(|replay| replay.position() == *position);
        if let Some(difference) = same.and_then(|replay| replay.full_difference(state)) {
            let evidence = format!("the snapshot of {position} at {me} has {difference}");
            found.push(InvariantViolation::new(STATE_MATCHES_LOG, evidence));
        }
    }

    /// An id generator of one process never goes back to ids that it may have made.
    fn check_id_generator(
        &mut self,
        me: ProcessId,
        server: &AppServer,
        found: &mut Vec<InvariantViolation>,
    ) {
        let Some((ids, _)) = &server.ids else {
            return;
        };
        let new = (me, ids.worker_id(), ids.next());
        let before = self.generators.insert(me.node, new);
        if let Some((_, worker_id, next)) =
            before.filter(|(process, id, next)| (*process, *id) == (new.0, new.1) && new.2 < *next)
        {
            let evidence = format!(
                "worker {worker_id} at {me} went back from millisecond {} and number {} to {} and {}",
                next.0, next.1, new.2.0, new.2.1
            );
            found.push(InvariantViolation::new(IDS_GROW, evidence));
        }
    }

    /// A load balancer sends all packets of a connection to one server, and the next connection too while that server is up.
    fn check_placement(
        &mut self,
        me: NodeId,
        balancer: &Balancer,
        found: &mut Vec<InvariantViolation>,
    ) {
        let last = balancer.last_client;
        let entry = last.and_then(|client| balancer.connections.get(&client));
        let Some(entry) = entry.filter(|_| balancer.config.options.rules.sticky) else {
            return;
        };
        let to = entry.server;
        if let Some(from) = entry.moved_from {
            let connection = entry.connection;
            let moved = format!("{me} moved connection {connection} from {from} to {to}");
            found.push(InvariantViolation::new(STICKY, moved));
        }
        if let Some((client, from)) = self.placements.needless_move(balancer) {
            let moved = format!("{me} moved {client} from {from}, which is up, to {to}");
            found.push(InvariantViolation::new(NO_NEEDLESS_MOVE, moved));
        }
    }

    /// No two processes are leased the same millisecond of a worker id.
    fn check_id_range(
        &mut self,
        me: ProcessId,
        server: &AppServer,
        found: &mut Vec<InvariantViolation>,
    ) {
        let has_leases = server.config.options.rules.grants;
        let Some(lease) = server.ids.as_ref().map(|(ids, _)| ids.lease()) else {
            return;
        };
        if self.leases.insert(me.node, lease) == Some(lease) {
            return;
        }
        if let Some(end) = self
            .seen_leases
            .ids_until()
            .filter(|end| lease.until > *end)
        {
            let evidence = format!(
                "{me} makes ids as worker {lease}, but masters have leased milliseconds up to {end} only"
            );
            found.push(InvariantViolation::new(IDS_LEASED, evidence));
        }
        if !has_leases {
            return;
        }
        let known = self.holders.entry(lease.worker_id);
        let (holder, until) = known.or_insert((me, lease.until));
        if *holder != me && lease.from < *until {
            let evidence = format!(
                "{me} is leased worker id {lease}, but {holder} had its milliseconds up to {until}"
            );
            found.push(InvariantViolation::new(ID_RANGES_DISJOINT, evidence));
        }
        (*holder, *until) = (me, lease.until.max(*until));
    }
}
