//! Raft: a replicated log with one leader per term, and a linearizable key-value store on top of it.
//!
//! A client sends its request to the leader. The leader appends it to its log, replicates it, and responds once a majority
//! has it on disk and the leader has applied it:
//!
//! ```text
//!  c1            n1 (leader)          n2             n3
//!  |--- request ---->| write           |              |
//!  |                 |---- append ---->| write        |
//!  |                 |---- append -----+------------->| write
//!  |                 | flush           | flush        | flush
//!  |                 |<-- append_ok ---|              |        n1 and n2 are a majority:
//!  |<-- response ----| commit, apply   |              |        committed
//!  |                 |<-- append_ok ---+--------------|
//!  |                 |---- append ---->| commit       |        the next append carries the commit index
//! ```
//!
//! A read appends nothing. It waits until a majority has confirmed, in a round that began after the read arrived, that the
//! leader still leads, and until every entry committed by then is applied (ReadIndex).
//!
//! Also implemented:
//! - pre-vote, and leader stickiness: servers ignore candidates while they hear a leader (`candidate`, `follower`);
//! - check quorum: a leader that hears no majority steps down (`leader`);
//! - responses to heartbeats that do not wait for a slow disk, and a leader that gives way if its disk hangs (`slow_disk`);
//! - membership changes by joint consensus or by single steps, with learners that catch up before they vote
//!   ([`membership`], `conf_change`);
//! - leadership transfer (`leader_transfer`);
//! - the return of a server that has lost its disk, as a new member ([`rejoin`]);
//! - log compaction, and snapshots sent in chunks to followers that are too far behind ([`snapshot`]);
//! - reads by leader lease, and reads at followers (`read_index`).
//!
//! *Guarantees:* every key is a linearizable register. An acknowledged write survives any number of crashes, power losses and
//! partitions, as long as disks keep what they flushed. The group makes progress while a majority is up and connected; `available`
//! checks that for each operation. If `give_up` is less than five times the longest `retry` or `election`, it checks that no client
//! waits for the whole bound without a success.
//!
//! *Not guaranteed:* progress without a majority of the voters; that a retried request is executed after its client's session
//! has expired; anything about lease reads where clocks drift by more than 5 %; that a late copy of an operator's request has no
//! effect; that the voters which a deposed leader reports as done are still in force.
//!
//! The document that this mode follows also has the leader wait until most followers have applied an entry before it responds.
//! That is left out: an entry is safe once a majority has it on disk, and every read, also at a follower, waits until the
//! entries committed before it are applied. The extra round trip would delay every write and change nothing observable.
//!
//! *Invariants:* see [`invariants`].
//!
//! *Sources:* Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm" (2014), here "the Raft
//! paper"; Ongaro's dissertation (2014), here "the Raft thesis". The system that this mode models is the replica group of
//! Ravel, a key-value store over Raft groups.
//!
//! In reading order: [`request`], [`message`], [`events`], [`membership`], [`log`], [`state_machine`], [`shard_ownership`],
//! [`snapshot`], [`storage`], [`server`], [`follower`], [`candidate`], [`leader`] with `progress`, `read_index`, `conf_change`,
//! `install_snapshot`, `leader_transfer`, `slow_disk` and [`rejoin`], [`client`], [`options`], [`inspect`], [`convergence`], `liveness`, [`replication`], [`invariants`], `bugs`,
//! [`mode`], [`model`].
//!
//! # Design decisions
//!
//! - A membership takes effect when it is logged, as in the Raft paper, and not when it is applied, as in etcd. So no
//!   election has to wait for a committed change that is not applied yet, and truncating the log also removes the
//!   membership.
//! - A server that logs its own removal stands for election until the change is known to be committed (Raft thesis, 4.2.2):
//!   it may be the only one that has the entry, and then nobody else can be elected.
//! - An operator repeats a request until it has taken effect. Pending requests are neither logged nor handed to the next
//!   leader.
//! - Sessions expire by the number of log entries, so that all replicas agree without a clock. A request carries an index
//!   that was committed before the client first sent it. So a replica that does not know the session can tell a request that
//!   was never executed from one that may have been. Clients need not register, as they do in the Raft thesis (6.3). The result of
//!   a write that is refused for that reason is unknown, even if the client sent it once: the network may have duplicated it.
//! - Reads by lease end for the rest of the term when a leader transfers leadership: voters accept that candidate in spite
//!   of the lease, and its message may be late.
//! - The disk has an identity before the first start. A server that does not find it has lost its disk and stays out, as one
//!   with a corrupt record does, or comes back as a new member: with one server of overlap between majorities, a single server that forgets its vote can
//!   lose data.
#![doc = include_str!("conformance.md")]

mod bugs;
pub mod candidate;
pub mod client;
mod conf_change;
pub mod convergence;
mod display;
pub mod events;
pub mod follower;
mod generator;
mod guarantees;
pub mod inspect;
mod install_snapshot;
pub mod invariants;
pub mod leader;
mod leader_transfer;
mod liveness;
pub mod log;
pub mod message;
pub mod mode;
pub mod model;
pub mod options;
mod progress;
mod protocol;
mod read_index;
pub mod rejoin;
pub mod replication;
pub mod request;
pub mod server;
pub mod shard_ownership;
mod slow_disk;
pub mod snapshot;
pub mod state_machine;
pub mod storage;
#[cfg(test)]
mod tests;

pub use client::Client;
pub use events::Event;
pub use invariants::{RaftInvariants, ServerInvariants};
pub use message::{Message, Timer};
pub use model::RaftModel;
pub use options::Options;
pub use protocol::Raft;
pub use request::{Request, Response};
pub use server::{Role, Server};
pub use storage::Record;

pub use netsplit_common::membership;
