//! Bugs that can be injected into servers, to test that the checkers find them. Each changes one thing.

mod balancers;
mod databases;
mod leases;
pub(super) mod real;
mod servers;
mod shared;

use netsplit::injected_bug::{Bug, Cloneable, InjectedBug};
use netsplit::{Input, Now, Process};

use self::servers::never_invalidates_cache;
use self::shared::{In, Out, app_server, database, options};
use super::message::{ClientMessage, Message, Reply};
use super::options::OnWrite;
use super::server::Server;
use super::store::ClientOp;

/// All bugs.
pub(super) static ALL: &[InjectedBug<Server>] = netsplit::bugs! {
    databases::acknowledges_before_the_commit: "a master acknowledges writes before the replica has them",
    databases::acknowledges_every_five_seconds: "a master acknowledges operations only in every fifth second",
    databases::dedup_per_connection: "a master forgets which operations of a client are executed when the client reconnects",
    updates_cache_on_write: "a server overwrites a room in the cache after a post, instead of deleting it",
    invalidates_cache_before_write: "a server deletes a room from the cache before the post is executed, and not afterwards",
    balancers::routes_to_dead_server: "a load balancer sends a client to the server that its cookie names, even if that is down",
    never_detects_dead_servers: "load balancers and masters take every server for alive",
    databases::ignores_disconnects: "a master ignores that connections are closed",
    databases::assumes_notification_read: "a master drops the first of several notifications that it sends at once",
    databases::forgets_to_flush: "a database does not flush its writes",
    databases::replicates_over_a_gap: "a replica appends entries though it lacks some before them",
    leases::ignores_lock_refusal: "a database becomes master although the backup stores refused it the lease",
    moves_connections: "a server takes over a connection of another server",
    leases::leases_ids_by_clock: "a master leases ids from its clock's time on, and not behind those of the last master",
    databases::expires_sessions_early: "a master ends sessions after half of their timeout",
    balancers::rehashes_all_addresses: "a load balancer divides addresses by the number of servers, so that a server that joins moves every client's address to another server",
    balancers::ignores_cookies: "a load balancer sends each new connection to the server with the fewest clients, whatever server its cookie names",
    ids_repeat_after_clock_step: "a server whose clock steps back makes ids of the earlier time again" => Cloneable(IdsRepeatAfterClockStep::default()),
    databases::presence_omits_caller: "a master leaves the caller out of the list of connected clients",
    balancers::timeout_off_by_one: "a load balancer marks a server down after one missing answer less",
    databases::replica_skips_flush: "a replica confirms entries that it did not flush",
    leases::confirms_backups_early: "a backup store confirms a snapshot before it is on disk",
    leases::snapshot_drops_promises: "a snapshot takes the place of what a backup store has promised for the master's lease",
    databases::snapshot_drops_members: "a snapshot on a database's disk lacks the members of rooms",
    databases::full_state_drops_notifications: "the state that a replica is sent lacks the notifications that are not acknowledged",
    databases::expired_clients_stay_members: "a client stays a member of its rooms when its session expires",
    databases::revives_expired_sessions: "a master resumes a session that has expired, without the notifications that it has lost",
    databases::drops_unread_at_reconnect: "a master takes all notifications for received when their client connects again",
    databases::sent_is_received: "a master takes notifications for received as soon as they are sent",
    databases::closes_newer_connections: "a master closes a client's new connection when a server reports that the old one is closed",
    leases::takes_over_early: "a replica takes the lease over while the master still trusts it",
    leases::incomplete_replica_takes_over: "a replica becomes master though the lease says that it lacks acknowledged writes",
    leases::trusts_late_leases: "a master counts its lease from the response, and not from the request",
    leases::keeps_replica_complete: "a master goes on without the replica, and its lease still calls the replica complete",
    leases::new_master_lowers_id_mark: "a new master reserves ids by its own clock, even if the last master had reserved more",
    balancers::never_marks_up: "a load balancer never sends clients to a server again that was down",
    balancers::leaks_client_counts: "a load balancer goes on counting clients that have left a server",
    balancers::reroutes_open_connections: "a load balancer that has restarted sends packets of open connections to the server with the fewest clients",
    servers::accepts_late_hello: "a server replaces a client's connection by an older one whose first packet is late",
    servers::ignores_client_heartbeats: "a server does not count the heartbeats of a client as signs of life",
    servers::renewal_restarts_ids: "a server begins its range of ids again when its worker id is renewed",
    servers::delete_keeps_fill_lease: "a cache deletes a room, and still stores what was read before",
    servers::serves_expired_rooms: "a cache shows rooms whose time is over",
    never_resyncs_replica: "a master that has gone on without the replica never waits for it again" => Cloneable(leases::NeverResyncsReplica::default()),
    databases::forgets_disk_loss: "a database that has lost its disk takes itself for complete",
    leases::replaces_newer_backups: "a backup store replaces its snapshot by an older one that comes late",
    servers::accepts_earlier_id_lease: "a server that has restarted takes ids that were leased to it before",
    servers::makes_ids_without_lease: "a server makes ids by its clock alone, and has no lease of the milliseconds that it uses",
    databases::keeps_connections_of_restarted_servers: "a master takes the connections of a server for open when that server has restarted",
    databases::new_master_resends_nothing: "a new master does not send the notifications that were under way at the last one",
    databases::keeps_closed_connections: "a master does not tell a server that it has closed some of its connections",
    databases::waits_for_deaf_replica: "a master waits for a replica that reports and gets no entries, however long",
    servers::passes_health_checks_without_master: "a server passes its health checks though it has not heard the master for long",
    balancers::refuses_clients_without_healthy_servers: "a load balancer resets all connections when no server passes its health checks",
    servers::reads_extend_cache_ttl: "each read of a cached room extends its time to live",
    servers::fills_after_the_lease: "a cache stores a room although the lease to store it has ended",
    balancers::forgets_busy_connections: "a load balancer counts the silence of a connection from its first packet",
    responds_to_retries => |message| matches!(message, Message::Downstream(_, Reply::QueryResult(..))),
    never_invalidates_cache: "a server leaves a room in the cache after a post",
    forgets_backup_at_restart: "a backup store does not load its snapshot when it starts" => leases::ForgetsBackupAtRestart,
};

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
#[derive(Clone, Default)]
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
