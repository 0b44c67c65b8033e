//! Ravel: sharded multi-Raft. A linearizable key-value store over many Raft clusters, and admins that place the keys on them.
//!
//! A client sends a request to any admin. The admin forwards it to the leader of the cluster that serves the key. The leader
//! responds to the client once the cluster has committed and applied the request:
//!
//! ```text
//!  c1          a2 (admin)        n4 (leader of cluster 2)      n5, n6
//!  |-- request -->|                     |                        |
//!  |              |---- forward ------->|                        |
//!  |              |                     |------- append -------->|
//!  |              |                     |<------ accepted -------|   committed, applied
//!  |<----------------- response --------|                        |
//! ```
//!
//! The keys are in 271 shards, which consistent hashing with bounded loads assigns to the clusters ([`placement`]). The admins
//! share a register that holds the [`directory`]: the members of each cluster, the owner of each shard, and the migrations in
//! progress. Any admin can carry out the next step, and every step can be repeated. If an admin crashes, another one continues
//! ([`admin`]).
//!
//! When a cluster is created or dissolved, shards migrate. The source cluster logs that it stops serving them, and hands over
//! their keys with the deduplication records of the clients. The target cluster logs these and that it serves the shards. The
//! directory records the new owner, and the source cluster drops the data ([`raft::shard_ownership`], [`shard_migration`]). So
//! each key is served by one cluster at a time, and a request that was executed before a migration is not executed again after
//! it.
//!
//! *Guarantees:* every key is a linearizable register, also while it migrates. An acknowledged write survives any crash, power
//! loss or partition of any number of nodes, as long as disks keep what they flushed. With a majority of the admins and of a
//! cluster up, the keys of that cluster are served.
//! *Not guaranteed:* transactions over several keys; service for the keys of a cluster without a majority, which do not
//! migrate, and for shards on their way to such a cluster, whose migrations later ones wait for;
//! `available` for shards whose data needs longer than that bound to migrate, since they are frozen meanwhile;
//! bounded memory. The deduplication record of a client is kept for ever: its key may have migrated, and the log of
//! the new cluster does not show how old the record is.
//!
//! *Invariants:* see [`invariants`].
//!
//! # Differences from the source
//!
//! | Ravel | here (option) |
//! |---|---|
//! | one admin, which loses the leaders and value types at a restart | one to seven admins, with the directory in a replicated register (`keeps_directory`) |
//! | an admin calls the leader and passes the response on | the leader responds to the client |
//! | a leader tells the admin the first time that it is elected | after each election and periodically (`repeated_notices`), with its term (`terms_in_notices`) |
//! | a replica that considers itself the leader answers a get | only after a majority has confirmed its leadership (`confirmed_reads`) |
//! | a key migrates by a get-and-delete past the log, then a set | by entries in both logs (`freeze_before_handoff`) |
//! | a retry is executed again | a retry is executed once (`sessions`) |
//! | a replica that joins has a vote at once | it gets a vote when it has the log |
//! | an admin counts the replicas of each cluster | the directory names them |
//! | a cluster ends when its last replica leaves | an operator dissolves a cluster, whose shards migrate first |
//!
//! In the source a leader also tells its followers to apply an entry, and responds when a majority has. [`raft`]
//! explains why clients cannot observe the difference.
//!
//! In reading order: [`placement`], [`directory`], [`request`], [`message`], [`events`], [`storage`], [`options`], [`admin`],
//! [`replica`] with its [`shard_migration`], [`client`], [`server`], [`invariants`], `convergence`, `replication`, `bugs`, [`mode`].
//!
//! # Design decisions
//!
//! - Shards migrate by entries in the logs of both clusters, each with an epoch. Any admin can repeat a step, since one
//!   whose epoch has passed has no effect. A transaction over both clusters would need locks and their recovery. Moving
//!   whole Raft groups, as multi-Raft stores do, would need a group for each shard: 271 elections.
//! - An admin applies all waiting requests of operators together with its next step of a migration, and again at once if another admin has
//!   changed the directory first. Those steps follow each other without a pause, so a request that waited for a retry would starve.
//! - Revisions begin with the epoch of the shard, so they grow over all clusters.
//! - The invariants of [`raft`] check each cluster through a view that is a `Cluster<Raft>`, disks included.
#![doc = include_str!("conformance.md")]

pub mod admin;
mod bugs;
pub mod client;
mod cluster_view;
mod convergence;
pub mod directory;
pub mod events;
mod generator;
pub mod invariants;
pub mod message;
pub mod mode;
pub mod options;
pub mod placement;
mod protocol;
pub mod replica;
mod replication;
pub mod request;
mod roles;
pub mod server;
pub mod shard_migration;
pub mod storage;
#[cfg(test)]
mod tests;

pub use client::Client;
pub use events::Event;
pub use invariants::RavelInvariants;
pub use message::{Message, Timer};
pub use options::Options;
pub use protocol::Ravel;
pub use request::{Request, Response};
pub use server::Server;
pub use storage::Record;
