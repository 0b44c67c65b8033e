//! SOFARegistry, a service registry, hardened: session servers and data servers stay consistent by anti-entropy.
//!
//! Clients connect to session servers (`s1` ..), register under services there, and subscribe to services. A session server
//! holds the registrations of its own clients: they are the source of truth. Services are partitioned into slots. The
//! session server sends each change to the data server (`d1` ..) that leads the slot. The leader notifies all session
//! servers of changed services; they fetch the new content and push it to their subscribers. Meta servers (`m1` ..) agree
//! on a leader, which maintains the list of servers and the assignment of slots.
//!
//! ```text
//!    c1              s1                  d1 (leader)         d2 (follower)        s2              c2
//!     |-- register -->| stored            |                   |                   |               |
//!     |<- registered -|------ batch ----->| stored            |                   |               |
//!     |               |<--- batch_ack ----|                   |                   |               |
//!     |               |<- changed, after 500 ms --------------+------------------>| after 1 s     |
//!     |               |                   |<------------------+------ fetch ------|               |
//!     |               |                   |-------------------+----- fetched ---->| after 500 ms  |
//!     |               |                   |                   |                   |---- push ---->|
//!     |               |<- compare, 6 s ---|                   |                   |               |
//!     |               |------ compared -->|                   |                   |               |
//!     |               |                   |<-- digests, 180 s-|                   |               |
//! ```
//!
//! Each of these messages may be lost: a session server drops a batch after five retries, queues are in memory,
//! notifications and pushes are retried a few times. Periodic comparison repairs the losses:
//!
//! - a slot's leader compares with each session server every 6 s, and adopts what the session server holds;
//! - a follower compares with its leader every 180 s;
//! - a session server compares the versions of services with leaders every 5 s;
//! - a client sends a digest of its registrations with each keep-alive ping.
//!
//! A new leader compares with every session server before it serves reads. The registrations of a session process that is
//! neither connected nor on the meta leader's list expire after 30 s. The registrations of a disconnected client are
//! removed at once and leave tombstones, so that delayed messages do not bring them back.
//!
//! *Guarantees:* a registration that was acknowledged to a client is held by its session server for as long as the two are
//! connected. Without faults, data servers hold exactly what session servers hold, subscribers are shown exactly that, and
//! every loss is repaired; [`options::Options`] computes the bounds (`lag`, `gone`, `recovery`). A subscriber is never
//! shown a registration that no client made, nor an older state than before, as long as the slot's leader, or a session server
//! on its list, remembers the newer one (`holder_of_the_newer_value_is_evicted`), and servers are not partitioned.
//! Version 5 has weaker guarantees ([`v5`]).
//!
//! *Not guaranteed:* that a registration is shown at every instant (it may lapse while its session server is unreachable,
//! unless subscribers [preserve it](#self-preservation));
//! that a withdrawn one disappears at once; reads while a slot has no leader, or one that has not compared yet; that a
//! client keeps its session server, which may fail or be restarted; that clients are spread evenly over session servers.
//! Nor progress if a single message occupies its link for more than three timeouts of its call, or the reply to a comparison
//! takes longer than `data.tombstones`. In version 5, or without
//! `rules.wait_for_slow_replies`, a link must carry all concurrent batches, fetches, pushes or comparisons within one timeout: a late
//! reply is discarded and requested again, so the overload outlasts its cause
//! (`weakness/session_data/slow_replies_are_requested_for_ever`). A client's link must carry its requests within `client.invoke`
//! (`weakness/session_data/retries_fill_the_link_of_a_client`).
//! The bounds on lag assume replies within their timeouts, links that drop nothing (`weakness/session_data/full_queue_drops_every_push`),
//! and at most `session.pushes` pushes in a `session.push_delay` (`weakness/session_data/small_push_queue_starves_subscribers`).
//!
//! *Source:* SOFARegistry's issue 57 ("Improving consistency between SessionServer and DataServer", 2019), and version 6,
//! which resolved it: a meta leader assigns slots in place of consistent hashing, comparison of slots replaces renewals by
//! checksum, and leases are held by session process in place of by connection. Constants are those of the code (master,
//! b3e89e92). [`options::Rules`] lists what this design adds, each with the weakness that shows without it. Two things are
//! simpler: a fetch times out like every other call (3 s, not 5 s), and there is one queue of notifications for each
//! session server, not one for each of its workers.
//!
//! # Self-preservation
//!
//! After all servers restart, subscribers can be pushed an empty list although every instance lives. Two options, both off by default
//! and both for either version, find and prevent that:
//!
//! ```toml
//! [options]
//! live_instances_stay_listed = true  # checks the guarantee of this name
//! self_preservation = "5m"           # keeps it
//! ```
//!
//! The guarantee says that an instance which lives and has not withdrawn does not vanish from a subscriber's list. No fault excuses
//! a violation. With `self_preservation`, a subscriber goes on listing a registration that disappears without a withdrawal, until it
//! returns or that time is over. This covers restarts of any servers, however long they are all down, their power loss, and
//! disconnected clients. A client that withdraws is removed as fast as without it.
//!
//! The price is that **a dead instance stays listed longer by the whole of `self_preservation`**, even if it is the only one:
//! `dead_instance_stays_listed` shows it. [`options::Options::gone`], which is the bound of `service_registry`, and the recovery
//! timeout grow by as much. A withdrawn registration also keeps an entry at the servers and in pushes for as long as its client is connected.
//!
//! An instance that is cut off for longer cannot be told from a dead one, and vanishes (`cut_off_for_longer_than_preserved`). So
//! choose the longest such outage plus [`options::Options::recovery`], which is 202 s by default, and 673 s in version 5. A subscriber
//! that starts during an outage has nothing to preserve.
//!
//! # Weaknesses of the real design
//!
//! Each weakness that can be switched on is a scenario under `scenarios/weakness/session_data/`: those of version 6 change
//! `rules`, and those of version 5 set `generation = "ring"`. The plain checksums of version 5 collide where one checksum covers
//! several clients: in version 6, with `rules.digest = "plain"`.
//!
//! Others have no switch:
//!
//! - A slot whose leader died cannot be read until another server has compared, and dead clients are shown until
//!   their lease expires. Both are the price of not removing live registrations; `within_i14_a_slot_without_a_leader` and
//!   `within_i13_orphans_of_a_dead_process` measure how long they last.
//! - Tombstones must outlast `data.timeout` and the delay of a batch. Only the batches of one session process are ordered: that of a client's former
//!   session server can undo a withdrawal whose tombstone has expired (`batch_of_a_former_session_outlives_the_tombstones`).
//! - Nothing is on disk. If a client, its session server and the slot's leader all crash, the client's half-open connection at
//!   another session server can bring back an older value (`all_holders_of_the_newer_value_crash`). An
//!   expired lease leaves no tombstones either, since its session server may only be cut off.
//! - Without `rules.compare_sessions`, a restarted data server accepts the batches of a session process that has connected to it, so
//!   a late batch can bring back an older value.
//!
//! Three weaknesses of the real system are left out:
//!
//! - It moves a slot only to a follower that has compared within 180 s, which is also the interval of comparisons, so rebalancing
//!   stalls. Here slots move whatever the age of their followers' copies, since a leader compares before it serves.
//! - With a full queue it returns an error for a registration that it has stored, and that a later comparison publishes. Here a
//!   session server refuses the registration and does not store it.
//! - Its programming errors are not part of the design.
//!
//! # Modules, in reading order
//!
//! 1. Vocabulary: [`ids`], [`digest`], [`slot_table`], [`request`], [`message`], [`events`], [`options`].
//! 2. Communication: [`connection`], `server_connections`, [`pending_calls`], [`heartbeat`].
//! 3. [`client`], `self_preservation`, `marker`.
//! 4. Session servers: [`publisher_store`], [`write_queue`], [`session`], [`version_scan`].
//! 5. Data servers: [`store`], [`slot_state`], [`data`], [`anti_entropy`], [`change_notifier`], `leases`.
//! 6. Meta servers: [`lock`], [`slot_assignment`], [`meta`].
//! 7. [`server`], [`invariants`], `live_instances`, `replication`, `generator`, [`mode`].
//! 8. [`v5`]: the design of version 5, for comparison.
//!
//! # Design decisions
//!
//! - A connection is a stream that carries keep-alives only, and a call is two datagrams. The real system has several
//!   connections to each server and many threads at both ends, so its calls overtake each other and are lost one by one.
//! - A version begins with the leadership of its slot, and a leadership with the term of its meta leader; a stamp begins
//!   with the client's own counter. So no clock has to be right. A new meta leader numbers all slots anew: heartbeats may
//!   not tell it the newest table that was ever issued.
//! - A slot's leader counts the versions that it issues. A session server that has compared all services of its clients asks
//!   from then on only whether that number has changed. With one digest for each session process in the other direction,
//!   this takes a tenth of the messages of the real design when nothing changes (`reports/session_data.md`).
//! - A session server that has compared with the leader of a slot ignores earlier leaders: an old one could show data that
//!   the new one does not have. After a restart it compares with none until it has a table of the meta leader's term.
//!   So it answers no first read during a warm-up. If no meta leader responds for a lease, or the first one falls silent for
//!   a lease, it serves without a table, and may then follow a deposed leader.
#![doc = include_str!("conformance.md")]

pub mod anti_entropy;
mod bugs;
pub mod change_notifier;
mod chunked_map;
pub mod client;
pub mod connection;
mod convergence;
pub mod data;
pub mod digest;
mod display;
pub mod events;
mod generator;
pub mod heartbeat;
pub mod ids;
pub mod invariants;
mod leases;
mod live_instances;
pub mod lock;
mod marker;
pub mod message;
pub mod meta;
pub mod mode;
pub mod options;
pub mod pending_calls;
mod protocol;
pub mod publisher_store;
mod replication;
pub mod request;
mod self_preservation;
pub mod server;
mod server_connections;
pub mod session;
pub mod slot_assignment;
pub mod slot_state;
pub mod slot_table;
pub mod store;
#[cfg(test)]
mod tests;
pub mod v5;
pub mod version_scan;
mod wire_size;
pub mod write_queue;

pub use options::Options;
pub use protocol::SessionData;
pub use request::{Request, Response};
