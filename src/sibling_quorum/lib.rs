//! Sibling quorum: primary-backup replication with a quorum of backups, and failover by location controllers.
//!
//! Each resource belongs to a group, by the server part of its id. A group has a *primary*, which executes commands, and
//! *backups*, which have copies. (The source calls them main managing node and siblings.) The *location controllers* at the
//! primary's location record this configuration.
//!
//! A client sends an update to the primary. The primary logs it, replicates it to the backups, and responds when 51 % of
//! them have it on disk. The primary itself is not counted. The update is *accepted* then (committed, in Raft's terms):
//!
//! ```text
//!  c1           m1 (primary)       m2           m3           m4
//!  |--- request ----->| write         |            |            |
//!  |                  |-- replicate ->| write      |            |
//!  |                  |-- replicate --+----------->| write      |
//!  |                  |-- replicate --+------------+----------> | (down: resent until it confirms)
//!  |                  | flush         | flush      | flush      |
//!  |                  |<- confirmed --|            |            |
//!  |                  |<- confirmed --+------------|            |   2 of 3 are enough:
//!  |<-- response -----| accept, execute                         |   accepted
//!  |                  |-- replicate ->| execute                     the next message tells backups what is accepted
//! ```
//!
//! When the primary fails, a controller opens a new epoch, makes the backups promise it, and promotes the one with the best
//! log ([`failover`]):
//!
//! ```text
//!  l1 (controller)      m2           m3           l2, l3
//!  |  wait for the lease to expire                   |
//!  |--- epoch 2, no primary: compare and set ------->|   a CASPaxos register: one of several controllers succeeds
//!  |--- fence 2 ------->| promise, flush             |
//!  |--- fence 2 --------+---------->| promise, flush |
//!  |<-- fenced, log ends 17@1 ------|                |
//!  |<-- fenced, log ends 18@1       |                |   as many as intersect every quorum: n - W + 1
//!  |--- epoch 2, primary m2: compare and set ------->|
//!  |--- promote ------->| begins epoch 2 with a no-op entry, which 51 % must confirm
//! ```
//!
//! A node can be added as a backup at run time. It receives copies of all resources, then the updates that were logged
//! meanwhile, then new entries. Its confirmations count when the controllers have recorded it ([`state_transfer`],
//! [`membership`]).
//!
//! *Guarantees:* Commands and reads at the primary are linearizable. An accepted update survives crashes, power failures
//! and partitions of any number of nodes, as long as disks keep what they flushed. It also survives the loss of as many
//! disks as the accept quorum exceeds 1. It is executed once, even if the client retries it at other nodes. Backups and
//! subscriptions show accepted state only, and a client never reads an older state than it has seen. The group makes
//! progress with 51 % of the backups, a primary or enough backups to select one, and a majority of the controllers at the
//! primary's location.
//!
//! *Not guaranteed:*
//!
//! * progress after the lease has expired while the controllers of the primary's location are down (as in the source, only
//!   they can promote a node). With the option `failsafe` the primary goes on while all backups confirm it; one that has
//!   restarted, or was never promoted, does not;
//! * progress while the controllers hear the primary but its backups do not;
//! * a failover after the primary has lost its disk, if `confirmations` is below a majority: a state transfer replaces the copy of a
//!   lagging backup before the new one is recorded (`copies_are_replaced_before_they_are_recorded`);
//! * `prompt` if `batch` times `window` is below 32, or far below the number of active clients: updates then queue;
//! * progress with two backups while one is down, since 51 % of two is two;
//! * the newest state in reads from backups, nor a notification of each update: a subscriber that hears of none reads the
//!   present value after a timeout;
//! * an order among the updates of different clients that are in flight at once;
//! * an order among `register` and `remove` of one node: a delayed or timed-out request can undo a later one, and a
//!   controller that no message of a change has reached responds by the members before it. Accepted updates survive in any order;
//! * a bound on response times while a fault lasts, or under more load than the machines can bear;
//! * bounded disk space: logs are not compacted while a member is down, and each
//!   resource remembers the last update of each client.
//!
//! Differences from the source, and decisions where it is silent:
//!
//! * *The primary executes an update when it is accepted*, not when it arrives. Clients get the same responses, and a
//!   deposed primary has nothing to undo. The order of updates is fixed when they are logged.
//! * *The primary does not count itself*, as in the source's example of 2 of 3, but accepts only what is on its own disk.
//!   So the last primary's response to a fence is enough to promote it again, even if all other nodes are down.
//! * *A restarted primary is a backup*: it may have sent more than it has on disk. It tells the controllers, so that they
//!   need not wait for its lease to expire.
//! * *Each copy of a group has an id* ([`group_config::CopyId`]), which is recorded with the members. A node that has lost
//!   its disk has no copy. A node with an unrecorded copy cannot be promoted, since it may lack entries that it had
//!   confirmed.
//! * *The lease needs no synchronised clocks*, see [`failover`].
//! * The source or its prototype lacks rules that the guarantees need. They are options ([`options::Rules`]);
//!   `scenarios/weakness/sibling_quorum/` shows the consequence of switching off each.
//!
//! Invariants: see [`invariants`].
//!
//! *Source:* Coflnet/cloud, wiki pages "failover" and "subscribing" (2019), and its prototype in C#, which has none
//! of the controllers, the registration, the retries and the recovery that the text describes.
//!
//! In reading order: [`quorum`], [`log`], [`request`], [`state_machine`], [`group_config`], [`message`], [`events`],
//! [`storage`], [`server`]; managing nodes: [`node`], [`replica`], [`backup`], [`state_transfer`], `transfer_probe`, `compaction`; the primary:
//! [`primary`], `client_requests`, `failsafe`, [`membership`], [`progress`], `replication`; controllers: [`controller`], [`failover`],
//! `config_register`, `admin_requests`; clients: [`client`], [`routing`]; then [`options`], [`invariants`],
//! `convergence`, `tracking`, `bugs`, `generator`, [`mode`], and the bounded [`model`] with [`model_invariants`].
//!
//! # Design decisions
//!
//! - The primary's lease runs from its request, by its own monotonic clock; a renewal changes the configuration register. A
//!   controller that starts a failover reads the register, waits for one lease and a margin, and then replaces what it has
//!   read. If the lease was renewed meanwhile, that fails.
//! - The recorded id of each copy decides whether its node counts. A flag set by the primary would leave the group without a
//!   candidate if the primary failed before the flag was recorded.
//! - Members change by joint quorums. The primary proposes a new list when a quorum of it has all accepted updates, and
//!   needs both quorums during the change. Lists are numbered, so that a repeated request cannot undo a newer list. A change
//!   whose new members do not respond is given up, as long as no controller has been asked to record it.
#![doc = include_str!("conformance.md")]

mod admin_requests;
pub mod backup;
mod bugs;
pub mod client;
mod client_requests;
mod compaction;
mod config_register;
pub mod controller;
mod convergence;
pub mod events;
pub mod failover;
mod failsafe;
mod generator;
pub mod group_config;
mod ids;
pub mod invariants;
mod lease;
pub mod log;
pub mod membership;
pub mod message;
pub mod mode;
pub mod model;
pub mod node;
pub mod options;
pub mod primary;
pub mod progress;
mod protocol;
pub mod quorum;
pub mod replica;
mod replication;
pub mod request;
pub mod routing;
pub mod server;
pub mod state_machine;
pub mod state_transfer;
pub mod storage;
#[cfg(test)]
mod tests;
mod tracking;
mod transfer_probe;
mod warnings;

pub use client::Client;
pub use events::Event;
pub use invariants::{SiblingQuorumInvariants, model_invariants};
pub use message::{GroupId, Message, Payload, Timer};
pub use model::SiblingQuorumModel;
pub use options::{Options, Rules};
pub use protocol::SiblingQuorum;
pub use request::{Request, RequestId, Response};
pub use server::Server;
pub use storage::Record;
