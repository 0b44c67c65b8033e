//! Bugs that can be injected into servers, to test that the checkers find them. Each changes one thing.

mod balancers;
mod databases;
mod leases;
pub(super) mod real;
mod servers;
mod shared;

use netsplit::injected_bug::{Bug, InjectedBug, RespondsToRetries};
use netsplit::{Input, Now, Process};

use self::balancers::{
    forgets_busy_connections, ignores_cookies, leaks_client_counts, never_marks_up,
    refuses_clients_without_healthy_servers, rehashes_all_addresses, reroutes_open_connections,
    routes_to_dead_server, timeout_off_by_one,
};
use self::databases::{
    acknowledges_before_the_commit, acknowledges_every_five_seconds, assumes_notification_read,
    closes_newer_connections, dedup_per_connection, drops_unread_at_reconnect,
    expired_clients_stay_members, expires_sessions_early, forgets_disk_loss, forgets_to_flush,
    full_state_drops_notifications, ignores_disconnects, keeps_closed_connections,
    keeps_connections_of_restarted_servers, new_master_resends_nothing, presence_omits_caller,
    replica_skips_flush, replicates_over_a_gap, revives_expired_sessions, sent_is_received,
    snapshot_drops_members, waits_for_deaf_replica,
};
use self::leases::{
    ForgetsBackupAtRestart, NeverResyncsReplica, confirms_backups_early, ignores_lock_refusal,
    incomplete_replica_takes_over, keeps_replica_complete, leases_ids_by_clock,
    new_master_lowers_id_mark, replaces_newer_backups, snapshot_drops_promises, takes_over_early,
    trusts_late_leases,
};
use self::servers::{
    accepts_earlier_id_lease, accepts_late_hello, delete_keeps_fill_lease, fills_after_the_lease,
    ignores_client_heartbeats, makes_ids_without_lease, never_invalidates_cache,
    passes_health_checks_without_master, reads_extend_cache_ttl, renewal_restarts_ids,
    serves_expired_rooms,
};
use self::shared::{In, Out, app_server, database, options};
use super::message::{ClientMessage, Message, Reply};
use super::options::OnWrite;
use super::server::Server;
use super::store::ClientOp;

/// All bugs.
pub(super) static ALL: &[InjectedBug<Server>] = &[
    InjectedBug::new(
        "acknowledges_before_the_commit",
        "a master acknowledges writes before the replica has them",
        || Box::new(acknowledges_before_the_commit),
    ),
    InjectedBug::new(
        "acknowledges_every_five_seconds",
        "a master acknowledges operations only in every fifth second",
        || Box::new(acknowledges_every_five_seconds),
    ),
    InjectedBug::new(
        "dedup_per_connection",
        "a master forgets which operations of a client are executed when the client reconnects",
        || Box::new(dedup_per_connection),
    ),
    InjectedBug::new(
        "updates_cache_on_write",
        "a server overwrites a room in the cache after a post, instead of deleting it",
        || Box::new(updates_cache_on_write),
    ),
    InjectedBug::new(
        "invalidates_cache_before_write",
        "a server deletes a room from the cache before the post is executed, and not afterwards",
        || Box::new(invalidates_cache_before_write),
    ),
    InjectedBug::new(
        "routes_to_dead_server",
        "a load balancer sends a client to the server that its cookie names, even if that is down",
        || Box::new(routes_to_dead_server),
    ),
    InjectedBug::new(
        "never_detects_dead_servers",
        "load balancers and masters take every server for alive",
        || Box::new(never_detects_dead_servers),
    ),
    InjectedBug::new(
        "ignores_disconnects",
        "a master ignores that connections are closed",
        || Box::new(ignores_disconnects),
    ),
    InjectedBug::new(
        "assumes_notification_read",
        "a master drops the first of several notifications that it sends at once",
        || Box::new(assumes_notification_read),
    ),
    InjectedBug::new(
        "forgets_to_flush",
        "a database does not flush its writes",
        || Box::new(forgets_to_flush),
    ),
    InjectedBug::new(
        "replicates_over_a_gap",
        "a replica appends entries though it lacks some before them",
        || Box::new(replicates_over_a_gap),
    ),
    InjectedBug::new(
        "ignores_lock_refusal",
        "a database becomes master although the backup stores refused it the lease",
        || Box::new(ignores_lock_refusal),
    ),
    InjectedBug::new(
        "moves_connections",
        "a server takes over a connection of another server",
        || Box::new(moves_connections),
    ),
    InjectedBug::new(
        "leases_ids_by_clock",
        "a master leases ids from its clock's time on, and not behind those of the last master",
        || Box::new(leases_ids_by_clock),
    ),
    InjectedBug::new(
        "expires_sessions_early",
        "a master ends sessions after half of their timeout",
        || Box::new(expires_sessions_early),
    ),
    InjectedBug::new(
        "rehashes_all_addresses",
        "a load balancer divides addresses by the number of servers, so that a server that joins moves every client's address to another server",
        || Box::new(rehashes_all_addresses),
    ),
    InjectedBug::new(
        "ignores_cookies",
        "a load balancer sends each new connection to the server with the fewest clients, whatever server its cookie names",
        || Box::new(ignores_cookies),
    ),
    InjectedBug::new(
        "ids_repeat_after_clock_step",
        "a server whose clock steps back makes ids of the earlier time again",
        || Box::new(IdsRepeatAfterClockStep::default()),
    ),
    InjectedBug::new(
        "presence_omits_caller",
        "a master leaves the caller out of the list of connected clients",
        || Box::new(presence_omits_caller),
    ),
    InjectedBug::new(
        "timeout_off_by_one",
        "a load balancer marks a server down after one missing answer less",
        || Box::new(timeout_off_by_one),
    ),
    InjectedBug::new(
        "replica_skips_flush",
        "a replica confirms entries that it did not flush",
        || Box::new(replica_skips_flush),
    ),
    InjectedBug::new(
        "confirms_backups_early",
        "a backup store confirms a snapshot before it is on disk",
        || Box::new(confirms_backups_early),
    ),
    InjectedBug::new(
        "snapshot_drops_promises",
        "a snapshot takes the place of what a backup store has promised for the master's lease",
        || Box::new(snapshot_drops_promises),
    ),
    InjectedBug::new(
        "snapshot_drops_members",
        "a snapshot on a database's disk lacks the members of rooms",
        || Box::new(snapshot_drops_members),
    ),
    InjectedBug::new(
        "full_state_drops_notifications",
        "the state that a replica is sent lacks the notifications that are not acknowledged",
        || Box::new(full_state_drops_notifications),
    ),
    InjectedBug::new(
        "expired_clients_stay_members",
        "a client stays a member of its rooms when its session expires",
        || Box::new(expired_clients_stay_members),
    ),
    InjectedBug::new(
        "revives_expired_sessions",
        "a master resumes a session that has expired, without the notifications that it has lost",
        || Box::new(revives_expired_sessions),
    ),
    InjectedBug::new(
        "drops_unread_at_reconnect",
        "a master takes all notifications for received when their client connects again",
        || Box::new(drops_unread_at_reconnect),
    ),
    InjectedBug::new(
        "sent_is_received",
        "a master takes notifications for received as soon as they are sent",
        || Box::new(sent_is_received),
    ),
    InjectedBug::new(
        "closes_newer_connections",
        "a master closes a client's new connection when a server reports that the old one is closed",
        || Box::new(closes_newer_connections),
    ),
    InjectedBug::new(
        "takes_over_early",
        "a replica takes the lease over while the master still trusts it",
        || Box::new(takes_over_early),
    ),
    InjectedBug::new(
        "incomplete_replica_takes_over",
        "a replica becomes master though the lease says that it lacks acknowledged writes",
        || Box::new(incomplete_replica_takes_over),
    ),
    InjectedBug::new(
        "trusts_late_leases",
        "a master counts its lease from the response, and not from the request",
        || Box::new(trusts_late_leases),
    ),
    InjectedBug::new(
        "keeps_replica_complete",
        "a master goes on without the replica, and its lease still calls the replica complete",
        || Box::new(keeps_replica_complete),
    ),
    InjectedBug::new(
        "new_master_lowers_id_mark",
        "a new master reserves ids by its own clock, even if the last master had reserved more",
        || Box::new(new_master_lowers_id_mark),
    ),
    InjectedBug::new(
        "never_marks_up",
        "a load balancer never sends clients to a server again that was down",
        || Box::new(never_marks_up),
    ),
    InjectedBug::new(
        "leaks_client_counts",
        "a load balancer goes on counting clients that have left a server",
        || Box::new(leaks_client_counts),
    ),
    InjectedBug::new(
        "reroutes_open_connections",
        "a load balancer that has restarted sends packets of open connections to the server with the fewest clients",
        || Box::new(reroutes_open_connections),
    ),
    InjectedBug::new(
        "accepts_late_hello",
        "a server replaces a client's connection by an older one whose first packet is late",
        || Box::new(accepts_late_hello),
    ),
    InjectedBug::new(
        "ignores_client_heartbeats",
        "a server does not count the heartbeats of a client as signs of life",
        || Box::new(ignores_client_heartbeats),
    ),
    InjectedBug::new(
        "renewal_restarts_ids",
        "a server begins its range of ids again when its worker id is renewed",
        || Box::new(renewal_restarts_ids),
    ),
    InjectedBug::new(
        "delete_keeps_fill_lease",
        "a cache deletes a room, and still stores what was read before",
        || Box::new(delete_keeps_fill_lease),
    ),
    InjectedBug::new(
        "serves_expired_rooms",
        "a cache shows rooms whose time is over",
        || Box::new(serves_expired_rooms),
    ),
    InjectedBug::new(
        "never_resyncs_replica",
        "a master that has gone on without the replica never waits for it again",
        || Box::new(NeverResyncsReplica::default()),
    ),
    InjectedBug::new(
        "forgets_disk_loss",
        "a database that has lost its disk takes itself for complete",
        || Box::new(forgets_disk_loss),
    ),
    InjectedBug::new(
        "replaces_newer_backups",
        "a backup store replaces its snapshot by an older one that comes late",
        || Box::new(replaces_newer_backups),
    ),
    InjectedBug::new(
        "accepts_earlier_id_lease",
        "a server that has restarted takes ids that were leased to it before",
        || Box::new(accepts_earlier_id_lease),
    ),
    InjectedBug::new(
        "makes_ids_without_lease",
        "a server makes ids by its clock alone, and has no lease of the milliseconds that it uses",
        || Box::new(makes_ids_without_lease),
    ),
    InjectedBug::new(
        "keeps_connections_of_restarted_servers",
        "a master takes the connections of a server for open when that server has restarted",
        || Box::new(keeps_connections_of_restarted_servers),
    ),
    InjectedBug::new(
        "new_master_resends_nothing",
        "a new master does not send the notifications that were under way at the last one",
        || Box::new(new_master_resends_nothing),
    ),
    InjectedBug::new(
        "keeps_closed_connections",
        "a master does not tell a server that it has closed some of its connections",
        || Box::new(keeps_closed_connections),
    ),
    InjectedBug::new(
        "waits_for_deaf_replica",
        "a master waits for a replica that reports and gets no entries, however long",
        || Box::new(waits_for_deaf_replica),
    ),
    InjectedBug::new(
        "passes_health_checks_without_master",
        "a server passes its health checks though it has not heard the master for long",
        || Box::new(passes_health_checks_without_master),
    ),
    InjectedBug::new(
        "refuses_clients_without_healthy_servers",
        "a load balancer resets all connections when no server passes its health checks",
        || Box::new(refuses_clients_without_healthy_servers),
    ),
    InjectedBug::new(
        "reads_extend_cache_ttl",
        "each read of a cached room extends its time to live",
        || Box::new(reads_extend_cache_ttl),
    ),
    InjectedBug::new(
        "fills_after_the_lease",
        "a cache stores a room although the lease to store it has ended",
        || Box::new(fills_after_the_lease),
    ),
    InjectedBug::new(
        "forgets_busy_connections",
        "a load balancer counts the silence of a connection from its first packet",
        || Box::new(forgets_busy_connections),
    ),
    InjectedBug::responds_to_retries(|| {
        Box::new(RespondsToRetries::new(|message| {
            matches!(message, Message::Downstream(_, Reply::QueryResult(..)))
        }))
    }),
    InjectedBug::new(
        "never_invalidates_cache",
        "a server leaves a room in the cache after a post",
        || Box::new(never_invalidates_cache),
    ),
    InjectedBug::new(
        "forgets_backup_at_restart",
        "a backup store does not load its snapshot when it starts",
        || Box::new(ForgetsBackupAtRestart),
    ),
];

fn updates_cache_on_write(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let config = match server {
        Server::AppServer(server) => Some(&mut server.config),
        Server::Database(database) => Some(&mut database.config),
        _ => None,
    };
    if let Some(config) = config {
        options(config).cache.on_write = OnWrite::Set;
    }
    server.step(now, input, out);
}

fn invalidates_cache_before_write(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Some(server) = app_server(server)
        && let Input::Delivered(_, Message::Upstream(_, _, ClientMessage::Submit { ops, .. })) =
            &input
    {
        for room in ops.iter().filter_map(ClientOp::posts_in) {
            server.invalidate(room, out);
        }
    }
    never_invalidates_cache(server, now, input, out);
}

fn never_detects_dead_servers(server: &mut Server, now: Now, input: In, out: &mut Out) {
    match server {
        Server::Balancer(balancer) => {
            let servers = balancer.servers.values_mut();
            servers.for_each(|health| health.last_heard = now.mono);
        }
        Server::Database(database) => {
            let master = database.master.iter_mut();
            let servers = master.flat_map(|master| master.servers.values_mut());
            servers.for_each(|(_, last_heard)| *last_heard = now.mono);
        }
        _ => {}
    }
    server.step(now, input, out);
}

fn moves_connections(server: &mut Server, now: Now, mut input: In, out: &mut Out) {
    // An application server opens a connection that it does not know, instead of resetting it.
    if let (Some(server), Input::Delivered(_, Message::Upstream(connection, _, message))) =
        (app_server(server), &mut input)
        && !server.connections.contains_key(&connection.client())
    {
        *message = ClientMessage::Hello {
            timeline: 0,
            notified: 0,
        };
    }
    // The master accepts it, because it takes the connection for an older one.
    if let (Some(database), Input::Delivered(from, Message::Forward(incarnation, connection, _))) =
        (database(server), &input)
        && let Some(session) = database.log.state.sessions.get_mut(&connection.client())
        && session.connection == *connection
        && session
            .server
            .is_some_and(|at| at.node != *from || at.incarnation != *incarnation)
    {
        session.connection.number -= 1;
    }
    server.step(now, input, out);
}

/// Trusts the clock as the source's generator does, which starts each millisecond with the same sequence number.
#[derive(Default)]
struct IdsRepeatAfterClockStep {
    /// The last time that the clock showed, in milliseconds.
    last: u64,
}

impl Bug<Server> for IdsRepeatAfterClockStep {
    fn step(&mut self, server: &mut Server, now: Now, input: In, out: &mut Out) {
        if let Some(server) = app_server(server) {
            let clock = server.config.options.ids.millisecond(now);
            if let Some((ids, _)) = server.ids.as_mut().filter(|_| clock < self.last) {
                ids.rewind(clock);
            }
            self.last = clock;
        }
        server.step(now, input, out);
    }
}
