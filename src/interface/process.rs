//! The state machine of one node: it takes one input at a time and returns effects.
//!
//! A process owns no socket, clock, disk or thread. The world hands it one [`Input`] at a time and carries out, in order,
//! the [`crate::Effect`]s that it leaves in its [`Outbox`] (etcd's `Ready`, quinn-proto's `Transmit`). **The order of
//! effects is binding, and a crash may fall between any two of them**, so "persist before you answer" is three adjacent lines:
//!
//! ```text
//! out.write(record);            // joins the disk's cache
//! out.flush();                  // makes durable all that was written so far
//! out.send(leader, answer);     // leaves once that flush is done
//! ```
//!
//! There are three classes of effects:
//!
//! * *Disk* effects (write, rewrite, flush) are ordered among themselves and never held back. One flush runs at a time; the
//!   next one covers all that was written by then, so group commit needs no code.
//! * *Outward* effects (send, open, push, close, respond) are visible to other nodes. They wait for every flush that this
//!   node has asked for before them, in this step or an earlier one, and leave in order. A message that depends on nothing
//!   in the cache may be marked to pass, with the reason in a comment. A question to the name service (resolve) always
//!   passes.
//! * *Inner* effects (arm, disarm, note, stop) take effect at once. An event that is noted means "the process did this", not
//!   "this is durable".
//!
//! Two services carry messages. A *datagram* ([`Outbox::send`]) may be lost, duplicated or reordered. A *stream*
//! ([`Outbox::open`]) delivers whole messages in order until it ends. Messages use up its window, which opens again as the
//! peer reads them; a lost segment delays what is behind it, and a partition stalls it. When a process dies its streams are
//! reset, and a suffix of what it had pushed may be lost. When a host dies its peers notice only when a segment of theirs
//! reaches the restarted host. Timeouts belong to the protocol.
//!
//! A third service is DNS. One name stands for the servers of a mode, and [`Outbox::resolve`] asks for them. The list is the
//! operator's: it does not say which servers are up, and it may be stale, empty or never arrive.
//!
//! A crash drops all effects that are held back, all timers and all streams, and keeps any prefix of what was written and
//! not flushed. A process that stops by itself crashes at that point: one that is asked to stop flushes first what must not
//! be lost, and stops when the flush is done.
//!
//! # A complete protocol
//!
//! A register that copies each value to its peer and responds when the copy is on the peer's disk:
//!
//! ```
//! use netsplit::{Config, Damage, Input, Kinds, Incarnation, Never, NodeId, Now, OpId, Outbox, Outcome, Process, Protocol, Size};
//! use std::fmt;
//! use std::sync::Arc;
//!
//! #[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
//! struct Copying;
//!
//! #[derive(Clone, PartialEq, Eq, Hash, Debug)]
//! enum Message { Copy(u64), Copied(u64) }
//!
//! impl fmt::Display for Message {
//!     fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
//!         match self {
//!             Message::Copy(value) => write!(f, "copy {value}"),
//!             Message::Copied(value) => write!(f, "copied {value}"),
//!         }
//!     }
//! }
//!
//! impl Kinds for Message {
//!     const KINDS: &'static [&'static str] = &["copy", "copied"];
//!     fn kind(&self) -> usize {
//!         match self { Message::Copy(_) => 0, Message::Copied(_) => 1 }
//!     }
//! }
//!
//! impl Size for Message {
//!     fn size(&self) -> usize { 8 }                  // bytes on the wire
//! }
//!
//! impl Protocol for Copying {
//!     type Message = Message;
//!     type Timer = ();
//!     type Record = u64;
//!     type Request = u64;
//!     type Response = u64;
//!     type Note = Never;                             // it reports no events
//!     type Options = ();
//! }
//!
//! #[derive(Clone, PartialEq, Eq, Hash, Debug)]
//! struct Register { peer: NodeId, value: u64, asking: Option<OpId> }
//!
//! impl Process for Register {
//!     type Protocol = Copying;
//!
//!     fn boot(
//!         config: &Arc<Config<Copying>>, me: NodeId, _: Incarnation, _: Now, disk: &[Result<u64, Damage>], _: &mut Outbox<Copying>,
//!     ) -> Self {
//!         let peer = config.others(me).next().expect("there are two of them");
//!         let value = disk.iter().flatten().copied().last().unwrap_or(0);
//!         Register { peer, value, asking: None }
//!     }
//!
//!     fn step(&mut self, _: Now, input: Input<Copying>, out: &mut Outbox<Copying>) {
//!         match input {
//!             Input::Requested(op, value) => {
//!                 self.asking = Some(op);
//!                 out.send(self.peer, Message::Copy(value));
//!             }
//!             Input::Delivered(from, Message::Copy(value)) => {
//!                 self.value = value;
//!                 out.write(value);
//!                 out.flush();
//!                 out.send(from, Message::Copied(value));
//!             }
//!             Input::Delivered(_, Message::Copied(value)) => {
//!                 if let Some(op) = self.asking.take() {
//!                     out.respond(op, Outcome::Ok(value));
//!                 }
//!             }
//!             Input::Failed(_) => out.stop("the disk failed"),
//!             // Nothing is under way that must not be lost.
//!             Input::Quit => out.stop("was asked to quit"),
//!             // It uses no streams, timers or DNS.
//!             _ => {}
//!         }
//!     }
//! }
//!
//! // One step, its outbox as text: this is what a step test looks like.
//! let (a, b) = (NodeId::server(1), NodeId::server(2));
//! let config = Arc::new(Config { servers: vec![a, b], options: () });
//! let mut out = Outbox::new();
//! let mut register = Register::boot(&config, b, Incarnation(0), Now::default(), &[], &mut out);
//! register.step(Now::default(), Input::Delivered(a, Message::Copy(7)), &mut out);
//! assert_eq!(out.to_string(), "write 7\nflush\nsend n1: copied 7\n");
//! ```

use std::fmt::{self, Debug, Display};
use std::hash::Hash;
use std::sync::Arc;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::lossy_queue::LossyQueue;
use crate::{FlushId, Incarnation, MachineEvent, NodeId, Now, OpId, Outbox, StreamId};

/// Types of one protocol: messages, timers, records, requests, responses, events and options.
///
/// All roles of a mode share them, and the mode's marker type carries them. They are apart from [`Process`] so that several
/// roles, and wrappers around them, use the same types.
pub trait Protocol: Copy + Eq + Hash + Debug + Send + Sync + 'static {
    /// Message between nodes. Only a [small world](crate::small_world) needs `Eq + Hash`.
    type Message: Clone + Debug + Display + Kinds + Size + Send + Sync;
    /// Timer of a process. Arming an equal one replaces it.
    type Timer: Copy + Eq + Hash + Debug;
    /// Durable record.
    type Record: Clone + Eq + Hash + Debug + Display + Size;
    /// Request of a client.
    type Request: Clone + Eq + Hash + Debug + Display;
    /// Response to a client.
    type Response: Clone + Eq + Hash + Debug + Display;
    /// Event that a process reports, for traces and coverage.
    type Note: Clone + Eq + Hash + Debug + Display + Kinds;
    /// Constants of the real system, and mechanisms that can be switched off: what a scenario sets under `[options]`. An
    /// unknown key must be an error (`deny_unknown_fields`). `()` if there are none.
    type Options: Clone + Eq + Hash + Debug + Default + Serialize + DeserializeOwned + Send + Sync;
}

/// Implements what [`Protocol`] requires for a marker type with one type parameter. Derives would require it of the parameter too.
#[doc(hidden)]
#[macro_export]
macro_rules! generic_marker {
    ($marker:ident) => {
        impl<T> Copy for $marker<T> {}

        impl<T> Clone for $marker<T> {
            fn clone(&self) -> Self {
                *self
            }
        }

        impl<T> Eq for $marker<T> {}

        impl<T> PartialEq for $marker<T> {
            fn eq(&self, _: &Self) -> bool {
                true
            }
        }

        impl<T> ::std::hash::Hash for $marker<T> {
            fn hash<H: ::std::hash::Hasher>(&self, _: &mut H) {}
        }

        impl<T> ::std::fmt::Debug for $marker<T> {
            fn fmt(&self, f: &mut ::std::fmt::Formatter<'_>) -> ::std::fmt::Result {
                f.write_str(stringify!($marker))
            }
        }
    };
}

/// Members and options, which every process gets at every start.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Config<P: Protocol> {
    /// Servers, grouped by class and ordered by number.
    pub servers: Vec<NodeId>,
    /// Options of the scenario.
    pub options: P::Options,
}

impl<P: Protocol> Config<P> {
    /// All servers but this one, in order.
    pub fn others(&self, me: NodeId) -> impl Iterator<Item = NodeId> {
        self.servers.iter().copied().filter(move |id| *id != me)
    }
}

/// A type without values, for protocols without events or records.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Never {}

impl Display for Never {
    fn fmt(&self, _: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {}
    }
}

impl Kinds for Never {
    const KINDS: &'static [&'static str] = &[];

    fn kind(&self) -> usize {
        match *self {}
    }
}

impl Size for Never {}

/// Kinds of messages or events by name, so that faults, scenarios and reports can refer to one kind.
/// [`kinds!`](crate::kinds) implements it.
pub trait Kinds {
    /// Names, in the order of [`Kinds::kind`].
    const KINDS: &'static [&'static str];
    /// Index of this kind in [`Kinds::KINDS`].
    fn kind(&self) -> usize;
}

/// Implements [`Kinds`] for an enum: the name of each kind, and the pattern that it covers.
///
/// ```
/// enum Message { Copy(u64), Copied(u64) }
///
/// netsplit::kinds! { Message {
///     "copy" => Self::Copy(_),
///     "copied" => Self::Copied(_),
/// } }
/// ```
#[macro_export]
macro_rules! kinds {
    ($type:ty { $($name:literal => $pattern:pat),+ $(,)? }) => {
        impl $crate::Kinds for $type {
            const KINDS: &'static [&'static str] = &[$($name),+];

            #[inline]
            fn kind(&self) -> usize {
                match self {
                    $($pattern => const { $crate::process::position_of($name, <Self as $crate::Kinds>::KINDS) },)+
                }
            }
        }
    };
}

/// Position of a name in a list, for [`kinds!`].
#[doc(hidden)]
pub const fn position_of(name: &str, names: &[&str]) -> usize {
    let mut position = 0;
    while !equal(name.as_bytes(), names[position].as_bytes()) {
        position += 1;
    }
    position
}

const fn equal(one: &[u8], other: &[u8]) -> bool {
    if one.len() != other.len() {
        return false;
    }
    let mut at = 0;
    while at < one.len() {
        if one[at] != other[at] {
            return false;
        }
        at += 1;
    }
    true
}

/// Size on the wire or on disk.
pub trait Size {
    /// Size in bytes. Default: the size in memory, without what pointers lead to.
    fn size(&self) -> usize {
        size_of_val(self)
    }
}

impl Size for u64 {}

/// A node's state machine: replica, client, controller, balancer. See the [module](self) for the rules and an example.
///
/// `Hash`, so that two runs can be compared. A process may wrap code that cannot be cloned or compared: only a [small
/// world](crate::small_world) needs `Clone + Eq`, to explore it exhaustively.
pub trait Process: Hash + Debug + Sized {
    /// Types of its protocol.
    type Protocol: Protocol;

    /// Records that an operator writes before the first start, as real systems are formatted or given an identity. A process
    /// that does not find them again has lost its disk, and must not act as if it remembered.
    fn format(
        _config: &Config<Self::Protocol>,
        _me: NodeId,
    ) -> Vec<<Self::Protocol as Protocol>::Record> {
        Vec::new()
    }

    /// Starts the process, for the first time or again.
    ///
    /// `disk` holds what survived, oldest first; `life` counts the restarts. The effects in `out` are carried out like those
    /// of a step. A process that stops in a step is restarted by its supervisor; if it was [asked to stop](Input::Quit),
    /// when the operator wants it back. One that stops while it boots stays down, and need not recover; `run`,
    /// `replay` and `sweep` warn of such a server unless a fault has wiped or corrupted its disk.
    fn boot(
        config: &Arc<Config<Self::Protocol>>,
        me: NodeId,
        life: Incarnation,
        now: Now,
        disk: &[Result<<Self::Protocol as Protocol>::Record, Damage>],
        out: &mut Outbox<Self::Protocol>,
    ) -> Self;

    /// Handles one input.
    ///
    /// An unexpected message is a case, not an error. A broken internal assumption is an `assert!`: the world reports a
    /// panic as a violation.
    fn step(&mut self, now: Now, input: Input<Self::Protocol>, out: &mut Outbox<Self::Protocol>);

    /// Handles an event of its machine, if [`crate::Extras::has_kernel`].
    #[doc(hidden)]
    fn on_machine(&mut self, _now: Now, _event: MachineEvent, _out: &mut Outbox<Self::Protocol>) {}

    /// Role that faults can target, if it has one.
    fn role(&self) -> Option<Role> {
        None
    }

    /// Counters and levels by name, for traces and reports. Nothing depends on them.
    fn gauges(&self) -> Vec<(&'static str, u64)> {
        Vec::new()
    }

    /// In-memory queues by name. A fault may drop their newest items without notice.
    fn queues(&mut self) -> Vec<(&'static str, &mut dyn LossyQueue)> {
        Vec::new()
    }
}

/// Role that a process reports. If several report the same one, a fault targets one of those with the highest rank.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Role {
    /// One of the mode's role names.
    pub name: &'static str,
    /// Term, epoch or the like; higher is newer. 0 where all are equal.
    pub rank: u64,
}

/// Damage to a record that a process finds at its start.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Damage {
    /// Torn write: the crash cut short the last record, and nothing follows it. The next write takes its place.
    Torn,
    /// Corrupt record: it was durable and cannot be read.
    Rotten,
}

/// Failure of a disk.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum DiskError {
    /// A write failed: neither it nor the effects behind it in that step happened.
    Write,
    /// A write failed since the disk is full.
    Full,
    /// A flush failed, with all up to this one. Of what was written by then any prefix is durable and the rest is lost, and
    /// messages that waited for it never leave. A later flush may succeed, and says nothing about what this one lost.
    /// A stream is reset if its push or close waited, and never opens if its open did.
    Flush(FlushId),
}

/// Reason for the end of a stream.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum CloseReason {
    /// No process accepted it.
    Refused,
    /// The peer or the network reset it: a suffix of what was pushed, either way, may be lost.
    Reset,
    /// The peer closed it, and all that it had pushed has arrived.
    Finished,
}

/// Input of a process.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Input<P: Protocol> {
    /// A datagram from that node. It may be late, duplicated or reordered.
    Delivered(NodeId, P::Message),
    /// A timer of this incarnation.
    Fired(P::Timer),
    /// A request to a client; never two at once. A server gets those whose [`Site`](crate::Site) it is, and can have several.
    Requested(OpId, P::Request),
    /// All that was written before this flush is durable. It may come late, behind the report of a later flush.
    Flushed(FlushId),
    /// A stream is open. Both ends get this input; the one that accepts has no other notice.
    Opened {
        /// Stream; its id names both ends.
        stream: StreamId,
        /// Bytes that can be pushed before credit comes back, by the [`Size`] of the messages.
        credit: u32,
    },
    /// Next message of a stream.
    Arrived(StreamId, P::Message),
    /// Additional bytes that can be pushed into a stream.
    Credit(StreamId, u32),
    /// A stream has ended. What is still pushed into it is dropped.
    Closed(StreamId, CloseReason),
    /// Answer of the name service: the servers that were registered when it was [asked](Outbox::resolve), in order, this one
    /// included if it is registered. Empty if the service knows none.
    Resolved(Vec<NodeId>),
    /// Request of the operator to finish and stop (SIGTERM, `nginx -s quit`). The process stops by itself
    /// ([`Outbox::stop`]), after a flush of what must not be lost; after a timeout it is killed. It may be asked more than
    /// once.
    Quit,
    /// The disk failed. Memory is ahead of what is durable: a process should [stop](Outbox::stop), unless it can tell what
    /// was lost. A write in this step can fail again; after 16 such reports in a row the process is stopped.
    Failed(DiskError),
}

/// Outcome of an operation, as its client knows it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Outcome<R> {
    /// Done, with this response.
    Ok(R),
    /// Certainly not done, now or later.
    Failed,
    /// It may have been done, or may be done later.
    Unknown,
}

impl Display for CloseReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            CloseReason::Refused => "refused",
            CloseReason::Reset => "reset",
            CloseReason::Finished => "finished",
        })
    }
}

impl Display for DiskError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            DiskError::Write => "a write failed",
            DiskError::Full => "the disk is full",
            DiskError::Flush(_) => "a flush failed",
        })
    }
}

impl<R: Display> Display for Outcome<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Outcome::Ok(response) => write!(f, "ok {response}"),
            Outcome::Failed => f.write_str("failed"),
            Outcome::Unknown => f.write_str("unknown"),
        }
    }
}
