//! Sticky load balancing in front of a master/replica database. Operations of clients are executed exactly once, and each
//! notification is delivered once, whichever server is between a client and the database.
//!
//! Clients post in rooms (lists of posts), read them, and are notified of posts in rooms that they have joined. The nodes:
//!
//! * load balancers (`l1` ..), which assign each connection to an application server and send all of its packets there;
//! * application servers (`s1` ..), which are stateless;
//! * two databases (`d1`, `d2`): a master, which has all state, and its replica;
//! * backup stores (`b1` ..), which hold snapshots of both databases, and the master's lease;
//! * caches (`m1` ..), which hold rooms that were read recently.
//!
//! ```text
//!  c1          l1          s1                   d1 (master)          d2 (replica)  m1    s2                 c2
//!  |- hello -->|- hello -->|----- forward ----->|--- log_entries --->|             |     |                  |
//!  |           |           |                    |< replica_position -|             |     |                  |
//!  |<------ welcome -------|< forward_response -|                    |             |     |                  |
//!  |- submit ->|- submit ->|----- forward ----->|--- log_entries --->|             |     |                  |
//!  |           |           |                    |< replica_position -|             |     |                  |
//!  |<----- submit_ack -----|< forward_response -|---------- forward_response ----------->|- notifications ->|
//!  |           |           |----------------------- delete ----------------------->|     |                  |
//! ```
//!
//! `c2` acknowledges the notifications in the same way as it submits operations.
//!
//! Clients, load balancers and application servers exchange datagrams, which can be lost, doubled or late. So a client sends
//! each operation until the master acknowledges it, and the master sends each notification until the client does. Both are
//! numbered, and repeated ones are ignored. The numbers are stored in the databases with the data, so they survive connections,
//! servers and the master. A session belongs to the newest connection of its client: messages of older ones are refused.
//!
//! *Guarantees:*
//!
//! * An operation of a client is executed at most once, and in the client's order. An acknowledged one is executed.
//! * With synchronous commit (the default), acknowledged writes survive the loss of any one disk while the replica is complete.
//!   Progress after that needs `database.restore`. Without synchronous commit, a failover may lose the last writes,
//!   no more than the replica may lack, and their clients are told.
//! * No client reads an older state than before, nor a stale copy for long. A cache that misses a delete shows the old room
//!   until it expires. With `cache.repeat_invalidations` it does so for at most `cache.max_staleness`, under any fault.
//! * The list of connected clients includes the caller at once, other clients after a bounded time, and no client twice.
//! * Ids are unique, and those with the same worker id grow. A server may get another worker id.
//! * A client stays at its server while that is up, also when another one joins. If load balancers go by addresses, a server
//!   that joins gets its share of the clients that connect again.
//!
//! *Not guaranteed:*
//!
//! * progress without a master, or without a majority of the backup stores once the master's lease has run out;
//! * acknowledged writes of the last moments before a failover, without synchronous commit;
//! * a session that had no connection for longer than its timeout. Its client is told;
//! * with `cache.repeat_invalidations`, hits of a cache that has not heard a master for `cache.max_staleness`;
//! * an equal number of clients at each server;
//! * reads of a room that cannot cross two links within `client.give_up`, behind the rooms for other clients of its server,
//!   or that delays heartbeats beyond their timeout: a room is one message. With `cache.on_write = "set"` each retry of a post
//!   sends its room too. If a round trip takes longer than `client.resend`, a server gets one large room for each round trip;
//! * recovery while the pending posts of all clients take much longer than `client.resend` to cross one link: each resend carries
//!   the whole post, so the overload outlasts its cause (`weakness/sticky_session/resent_posts_fill_the_link`);
//! * a stable master if a backup store takes most of the lease to write a snapshot: renewals wait for the same disk
//!   (`weakness/sticky_session/snapshots_outlast_the_lease`);
//! * a stable master if it reaches only one backup store, and a snapshot takes most of the lease to get there, or if
//!   snapshots take longer than `database.backup`;
//! * a bound on response times while a fault lasts, or under more load than the machines can bear.
//!
//! # Source
//!
//! A design text for a socket server with three nodes that answers "who" and "where". Its `IdGenerator` makes the ids that
//! `java-snowflake` made before 2020. The text does not say how the databases agree on the master. Two databases cannot decide
//! that by themselves, so the backup stores hold a replicated register ([`master_lease`]). And the text's ids depend on clocks:
//! here they do not.
//!
//! # Modules, in reading order
//!
//! 1. [`ids`], [`request`], [`message`], [`events`], [`options`]: names, messages and options;
//! 2. [`client`], with its [`client_queue`];
//! 3. [`balancer`], with [`routing`];
//! 4. [`app_server`], with [`snowflake`] ids; [`cache`], with `invalidations`;
//! 5. [`store`], the state of the databases, and its [`log`];
//! 6. [`database`], the replica's part; `election`; [`master`], with `master_requests`, [`replica_status`],
//!    [`delivery_window`] and [`worker_ids`];
//! 7. [`master_lease`], [`backup`], `transfers` and `large_replies`;
//! 8. [`server`], [`invariants`], `replication`, `generator`, [`mode`].
//!
//! # Design decisions
//!
//! - Application servers and load balancers store nothing that must survive: clients and the master repeat every message
//!   until it is acknowledged.
//! - The master lease also records whether the replica has all acknowledged writes. The master waits for the replica before
//!   it records that, and until it is certain that it no longer applies. PacificA has a configuration manager for this.
//! - Each client counts its acknowledged operations, and compares that number with the master's at each connection. So it
//!   learns of lost writes although nobody has stored what was lost.
//! - An id server is granted a worker number together with a range of milliseconds that no server has had with that number.
//!   Restarts, clocks that step back, and numbers that change hands are then the same case. After a failover, ids can be
//!   minutes ahead of the time.
#![doc = include_str!("conformance.md")]

pub mod app_server;
pub mod backup;
pub mod balancer;
mod bugs;
pub mod cache;
pub mod client;
pub mod client_queue;
mod convergence;
pub mod database;
pub mod delivery_window;
mod display;
mod election;
pub mod events;
mod generator;
mod guarantees;
pub mod ids;
mod invalidations;
pub mod invariants;
mod large_replies;
pub mod log;
pub mod master;
pub mod master_lease;
mod master_requests;
pub mod message;
pub mod mode;
pub mod options;
mod protocol;
pub mod replica_status;
mod replication;
pub mod request;
pub mod routing;
pub mod server;
mod size;
pub mod snowflake;
pub mod store;
#[cfg(test)]
mod tests;
mod transfers;
pub mod worker_ids;

pub use options::Options;
pub use protocol::StickySession;
pub use request::{Request, Response};
