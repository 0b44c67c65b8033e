//! The entries of the journal.

use std::fmt::{self, Display};
use std::ops::Range;

use netsplit::{NodeId, OpId, Span, Time};

use super::{Level, Reached};

/// Something that happens in a run.
pub struct Observation<'a> {
    /// Simulated time.
    pub at: Time,
    /// The node at which it happens; `None` if it affects no single node.
    pub node: Option<NodeId>,
    /// What it is.
    pub what: Observed<'a>,
    /// Its line of the trace, without time and node. Only people read it. It is empty for what has no line.
    pub text: fmt::Arguments<'a>,
}

/// What happens. Where a variant has a [`Level`], that is the least level at which `NETSPLIT_LOG` shows its line.
pub enum Observed<'a> {
    /// The step with this number begins. The first boots come before step 1. It has no line.
    Step(u64),
    /// A message leaves the node. A message that a clog has held is sent again under the same id.
    Send {
        /// The message, with its receiver.
        message: Message<'a>,
        /// Name of its kind.
        kind: &'a str,
        /// Its size.
        bytes: u64,
        /// What the network does with it.
        fate: Fate,
    },
    /// A message reaches the node.
    Arrival {
        /// The message, with its sender.
        message: Message<'a>,
        /// The reason why the process does not get it, if there is one.
        loss: Option<Loss>,
    },
    /// A server reaches a point. It has no line, and only an observer that asks for it gets it.
    Point(&'a Reached),
    /// A timer fires.
    Timer,
    /// A thread of a real server, or a task of a test, has slept or waited in vain for so long. It has no line.
    Timeout(Span),
    /// A process writes a record.
    Write,
    /// A real server changes a file.
    FileChange {
        /// Its path.
        file: &'a str,
        /// The bytes that change; `None` if the file is created or removed.
        bytes: Option<Range<u64>>,
    },
    /// A real server renames a file.
    Rename {
        /// The former path.
        former: &'a str,
        /// The new path.
        file: &'a str,
    },
    /// A power loss has undone a change of a file.
    FileLoss {
        /// Its path.
        file: &'a str,
        /// The first byte that is lost; `None` if the name is.
        offset: Option<u64>,
    },
    /// A flush or a sync is asked for. That of a state machine is observed only with its [`Source`](Self::Source).
    Flush,
    /// A flush or a sync ends.
    FlushEnd {
        /// Number of writes that still wait for one.
        unflushed: usize,
        /// The level of its line.
        level: Level,
    },
    /// Something else happens to a disk.
    Disk(Level),
    /// A process starts.
    Start,
    /// A process goes down.
    Crash,
    /// The condition of a process after a step, a crash or a pause. It has no line.
    Status {
        /// Whether it runs.
        is_up: bool,
        /// Whether a fault has paused it.
        is_paused: bool,
        /// The name of its role, and its rank.
        role: Option<(&'a str, u64)>,
    },
    /// The role of a process changes. Roles are indexes into `roles` of the [`Setup`](crate::scenario::Setup).
    Role {
        /// The role until now.
        former: Option<usize>,
        /// The new role; `None` if the process has none, or is down.
        role: Option<usize>,
    },
    /// A client invokes an operation with this request.
    Invocation(OpId, &'a dyn Display),
    /// An operation ends with this outcome.
    Completion(OpId, &'a dyn Display),
    /// The client of a real server sends or receives bytes. Only the steps and the timeline show its line.
    Bytes {
        /// The server.
        peer: NodeId,
        /// Whether the client sends them.
        is_sent: bool,
    },
    /// A process reports a protocol event, by its index into `events` of the setup.
    Event(usize),
    /// The host of a real server or of an async service reports what that does.
    Note(Level),
    /// A real server writes a line to its log.
    Log,
    /// The code under test emits a `tracing` event that `NETSPLIT_LOG` has selected. Outside of a step it has no node, and its time is zero.
    Tracing,
    /// A fault or a step of the scenario is announced or healed.
    Fault,
    /// A part of a fault or of a step begins or ends. The end of the fault phase ends all of them. It has no line.
    FaultPart {
        /// Index into `faults` of the setup. Those of a director follow behind them.
        fault: usize,
        /// Whether it begins.
        is_on: bool,
    },
    /// The fault phase ends.
    Recovery,
    /// A violation ends the run.
    Violation,
    /// File and line of the code that has asked for the next send, write, flush or event. It needs a probe, and has no line.
    Source(&'a str),
    /// A process and its disk after a step, or at the end of the run. It needs a probe, and has no line.
    State {
        /// What the step has changed, one field a line.
        changes: Option<&'a str>,
        /// The whole state.
        state: Option<&'a str>,
    },
    /// Anything else that the world does, such as the opening of a stream or a lookup.
    Other(Level),
}

/// Identifies a message from its sending to its arrival. A duplicate has an id of its own, and a message that no process has sent has the default.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct MessageId(u32);

impl MessageId {
    /// Advances to the next id, and returns it.
    #[inline]
    pub(crate) fn advance(&mut self) -> MessageId {
        self.0 = self.0.wrapping_add(1);
        *self
    }
}

/// A message at one end of its link.
#[derive(Clone, Copy)]
pub struct Message<'a> {
    /// Its id.
    pub id: MessageId,
    /// The other end.
    pub peer: NodeId,
    /// Its content.
    pub content: &'a dyn Display,
}

/// What the network does with a message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fate {
    /// The message is due at this time.
    Arrives(Time),
    /// The message is on a stream, where the time of its arrival is not known yet.
    OnStream,
    /// The message arrives corrupt at this time, and is dropped.
    Corrupt(Time),
    /// A clog holds the message.
    Clogged,
    /// The message is lost.
    Lost(Loss),
}

impl Fate {
    /// Whether the journal may tell of the message again, when it arrives or leaves a clog.
    pub fn is_under_way(self) -> bool {
        matches!(self, Fate::Arrives(_) | Fate::OnStream | Fate::Clogged)
    }
}

/// The reason for the loss of a message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Loss {
    /// A packet fault or a `drop` has taken it.
    Dropped,
    /// Its link is cut.
    Cut,
    /// The queue of its link is full.
    QueueFull,
    /// Its receiver is down.
    Down,
}

impl Loss {
    /// The reason in the words of the timeline.
    pub fn name(self) -> &'static str {
        match self {
            Loss::Dropped => "lost",
            Loss::Cut => "link cut",
            Loss::QueueFull => "queue full",
            Loss::Down => "down",
        }
    }
}
