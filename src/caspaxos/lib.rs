//! CASPaxos: a linearizable key-value store with one compare-and-set quorum register for each key, and no leader.
//!
//! A client sends a request to any server, and to the next one if no response comes. That server is the proposer of the change,
//! and all servers are acceptors, unless an operator has chosen some; [`netsplit_common::register`] describes the two phases. Keys are
//! independent of each other.
//!
//! ```text
//!  c1             n1                 n2             n3
//!  |--- request ---->| of key k7        |              |
//!  |                 |---- prepare ---->|              |
//!  |                 |---- prepare -----+------------->|
//!  |                 |<--- promise -----|              |
//!  |                 |---- accept ----->|              |
//!  |                 |---- accept ------+------------->|
//!  |                 |<--- accepted ----|              |
//!  |<-- response ----| a majority has it on disk       |
//! ```
//!
//! A get reads the register, a put and a delete set it, and a cas replaces its value. The revision of a key is the version of
//! its register.
//!
//! *Guarantees:* every key is a linearizable register. An acknowledged write survives any crash, power loss or partition of any
//! number of nodes, as long as disks keep what they flushed. With a majority up and connected the store makes progress.
//! *Not guaranteed:* progress without a majority; short waits while a key becomes contended; cheap reads;
//! transactions over several keys; bounded memory. A deleted key keeps its register, and each key keeps a record of every
//! client that changed it.
//!
//! Competing proposers back off. If a request waits for long all the same, the servers forward the requests for its key to the last
//! proposer, which decides them in batches (option `forwarding`). With the default timeouts, `available` then holds for 500 clients
//! of one key at a latency of 50 ms, and for 20 at 125 ms. From about 150 ms on a forwarded request takes longer than servers wait for
//! it, and they compete again: raise `retry`. In the recovery phase all clients are active at once, whatever the `rate`.
//!
//! *Invariants:* see [`invariants`].
//!
//! *Sources:* as for [`netsplit_common::register`]. The store is the one of the CASPaxos paper, without its removal of deleted keys. The
//! acceptors change as in its section 2.3, which copies each key by an identity transition, with the joint quorums of Raft's
//! paper (section 6) in between: so any number of acceptors can change at once.
//!
//! In reading order: [`request`], [`message`], [`events`], [`configuration`], [`storage`], [`server`], `overdue`, `contention`,
//! `acceptor_change`, `key_copy`, `configuration_sync`, [`client`], [`options`], [`invariants`], `replication`, `bugs`, [`mode`].
//!
//! # Changes of the acceptors
//!
//! A configuration consists of an epoch and its acceptors; during a change the old acceptors too, and then every phase needs a
//! majority of both. The configuration is the value of one more register, and the epoch is the register's version. The server
//! that an operator asks coordinates the change:
//!
//! ```text
//!  c1                 n1                      acceptors
//!  |-- admin_request ->|                       |
//!  |                   |---- confirm --------->| old and new: a quorum of both is up
//!  |                   |== register: both ====>| old: the joint configuration is decided
//!  |                   |---- confirm --------->| old and new: a quorum of both has it on disk
//!  |                   |<--- confirmed, keys --|
//!  |                   |== each key: read ====>| old and new: a quorum of both has the state
//!  |                   |---- copy_progress --->| all servers: the coordinator is alive
//!  |                   |== register: new =====>| old and new: the new configuration is decided
//!  |                   |---- confirm --------->| new: a majority has it on disk
//!  |<- admin_response -|                       | the old ones can be switched off
//! ```
//!
//! Messages between servers carry the sender's configuration, once it is no longer the initial one. A server adopts a newer
//! configuration, and rejects a message of an older one. So acceptors and proposer of a ballot have the same epoch. A proposer
//! that adopts a configuration starts its proposals again.
//!
//! *No chosen state is lost*, since the quorums of successive configurations intersect, and those of the others need not:
//!
//! - *Old and joint, joint and new:* a joint quorum contains a majority of the old acceptors and one of the new.
//! - *Old and new:* before the new configuration is decided, a majority of the old acceptors has the joint one on disk. Without
//!   them the old configuration decides nothing more. One of them knows each key for which it has promised or chosen anything.
//!   The read of that key ends with its newest state at a majority of the new acceptors, and with a promise of theirs that is
//!   higher than every ballot that a majority of the old acceptors has promised.
//!
//! *There is one change at a time*, since the register decides each epoch once: a request that loses to one for other acceptors is
//! refused, and one at a server that knows of a change waits. The identifier of the request goes into the register, so a retry at
//! another server does not make the change again. Where the acceptors can change, a request for the present ones takes an epoch too,
//! and restarts open proposals. A change that is proposed but not decided then loses, or it wins and the request is refused.
//!
//! If the coordinator reports no progress, a server that has seen the joint configuration reads the register after a while and goes on from
//! there. A server drops a request that it has not proposed within `operation_timeout` of its arrival. A retry can arrive just
//! before its operator gives up, so the change can still follow the request of another operator.
//!
//! Beyond a thousand keys the time of a change grows with their number, and operators need a longer `retry` and `operation_timeout`.
#![doc = include_str!("conformance.md")]

mod acceptor_change;
mod bugs;
pub mod client;
mod compaction;
pub mod configuration;
mod configuration_sync;
mod contention;
pub mod events;
mod generator;
pub mod invariants;
mod key_copy;
pub mod message;
pub mod mode;
pub mod options;
mod overdue;
mod protocol;
mod replication;
pub mod request;
pub mod server;
pub mod storage;
#[cfg(test)]
mod tests;

pub use client::Client;
pub use configuration::Configuration;
pub use events::Event;
pub use invariants::CasPaxosInvariants;
pub use message::{Message, Timer};
pub use options::Options;
pub use protocol::CasPaxos;
pub use request::{Request, Response};
pub use server::Server;
pub use storage::{Content, Record};
