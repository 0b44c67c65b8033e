//! Linearizable compare-and-set register, replicated to a quorum without leader or log: CASPaxos.
//!
//! This is a component, not a mode. A protocol that needs a small consistent record (a membership, an epoch, a lease) holds a
//! [`Register`] at each member, passes it the messages of the other members, and executes its actions with [`carry_out`].
//! The mode `caspaxos` consists of one register for each key.
//!
//! An author gives its change an identifier ([`ChangeId`]) and sends it to any member. That member is the proposer. In phase 1
//! a majority promises its ballot and reports what each has accepted; the proposer applies the change to the state with the
//! highest ballot. In phase 2 a majority accepts the result:
//!
//! ```text
//!            n1 (proposer)         n2             n3
//!  - change ->| promised          |              |
//!             |---- prepare ----->| promised     |
//!             |---- prepare ------+------------->| promised
//!             | flush             | flush        | flush
//!             |<--- promise ------|              |       n1 and n2 are a majority: the change
//!             |---- accept ------>| accepted     |       applies to the newest state of the two
//!             |---- accept -------+------------->| accepted
//!             | flush             | flush        | flush
//!             |<--- accepted -----|              |       chosen
//!  <- answer -|                   |              |
//! ```
//!
//! A read is a change that keeps the state. It takes one round if a majority has accepted the same ballot last, and otherwise
//! proposes the state that it found again. Concurrent proposers preempt each other: the one with the lower ballot waits for a
//! random time, and retries with a higher ballot. If a proposer crashes, the next one finds its proposal and completes it, or
//! no acceptor of its majority has seen it.
//!
//! Two rules are added to the paper, because authors retry. A register remembers the last decided change of each author, so
//! that a change is made once, whichever member completes it. It also remembers a change whose condition failed: otherwise a
//! second member could make it after the first had reported the failure.
//!
//! *Guarantees:* the register is linearizable, reads included. An answered change survives any crash, power loss or partition
//! of any number of members, as long as disks keep what they flushed and a member that may have lost a record does not take
//! part. With a majority up and connected it makes progress, without an election.
//! *Not guaranteed:* progress without a majority; a bound on how long competing proposers take, although their waits grow;
//! cheap reads, since a read writes promises and preempts other proposers; bounded memory, since a record is kept for every
//! author. The host compacts the disk.
//!
//! *Sources:* Rystsov, "CASPaxos: Replicated State Machines without logs" (2018, arXiv 1802.07000), here "the CASPaxos
//! paper"; Lamport, "Paxos Made Simple" (2001). The one-round-trip optimisation of the paper, by which the last proposer may skip
//! phase 1, is not implemented.
//!
//! # A register and its host
//!
//! ```
//! use netsplit_common::register::{Action, Change, ChangeId, Register, Timeouts, Version};
//! use netsplit::{Incarnation, NodeId, Span};
//!
//! let members = [1, 2, 3].map(NodeId::server);
//! let timeouts = Timeouts {
//!     patience: (Span::millis(100)..=Span::millis(200)).into(),
//!     backoff: (Span::millis(5)..=Span::millis(50)).into(),
//! };
//! let [mut n1, mut n2] = [members[0], members[1]]
//!     .map(|me| Register::new(me, &members, Incarnation(0), "nobody", timeouts));
//!
//! // n1 is the author of the change as well as its proposer.
//! let id = ChangeId { by: members[0], life: Incarnation(0), seq: 1 };
//! let mut actions = n1.ask(id, Change::Swap { from: Version(0), to: "n1" });
//!
//! // Exchange messages between n1 and n2, with a reliable network and instant flushes, until the change is answered.
//! let answer = loop {
//!     let mut replies = Vec::new();
//!     for action in actions.drain(..) {
//!         if let Action::Send { to, message, .. } = action && to == members[1] {
//!             replies.extend(n2.on_message(members[0], message));
//!         }
//!     }
//!     for action in replies {
//!         if let Action::Send { message, .. } = action {
//!             actions.extend(n1.on_message(members[1], message));
//!         }
//!     }
//!     if let Some(Action::Answer(answer)) = actions.iter().find(|action| matches!(action, Action::Answer(_))) {
//!         break answer.clone();
//!     }
//! };
//! assert_eq!(answer.made(), Some(Version(1)));
//! assert_eq!((answer.held.value, n2.accepted().value), ("n1", "n1"));
//! ```
//!
//! A process passes the actions to [`carry_out`] instead, and implements [`RegisterHost`] to embed them in its protocol:
//! `caspaxos` does so for each key.
//!
//! The members are fixed, unless the host replaces the acceptors with [`Register::set_acceptors`], which says what the host
//! has to take care of.
//!
//! In reading order: [`ballot`], [`state`], [`message`], [`acceptor`], `proposer`, `quorum`, [`member`].
//!
//! # Design decisions
//!
//! - The register returns actions, which its host carries out with its own messages. If it wrote to the outbox itself, the
//!   types of its host would be in each of its own. The order of actions is binding, like that of effects.
//! - It remembers the last decided change of each author, and a comparison that failed too, at the price of a second round.
//!   Otherwise a client that asked two servers could be told by one that its comparison failed, while the other made the
//!   change: a store without a log has no other place that shows the order.

pub mod acceptor;
pub mod ballot;
mod compaction;
pub mod member;
pub mod message;
pub mod proposer;
mod quorum;
pub mod state;
#[cfg(test)]
mod tests;

pub use acceptor::Record;
pub use ballot::{Ballot, ChangeId, Version};
pub use compaction::is_compaction_due;
pub use member::{Action, ProposerEvent, Register, RegisterHost, Timeouts, carry_out};
pub use message::Message;
pub use quorum::Acceptors;
pub use state::{Answer, Change, ChangeOutcome, Decision, LastChange, RegisterState};

/// Source of [`ProposerEvent`], for [`netsplit::Mode::EVENT_DOCS`] of a host.
pub const EVENT_DOCS: &str = include_str!("member.rs");
/// Source of [`Message`], for [`netsplit::Mode::MESSAGE_DOCS`] of a host.
pub const MESSAGE_DOCS: &str = include_str!("message.rs");
