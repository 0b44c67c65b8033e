//! Messages and timers of version 5.

use std::fmt;
use std::sync::Arc;

use netsplit::kv::{Key, Value};
use netsplit::plural::counted;
use netsplit::{NodeId, StreamId};

use super::super::digest::Sum;
use super::super::ids::{CallId, Epoch, ProcessId, RegisterId, Stamp, Version};
use super::super::marker::ValueText;

/// Message between session and data servers of version 5.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum V5Message {
    /// Version 5, session to data server, over a connection: the client connections of a session process.
    Connections(ProcessId, Arc<[StreamId]>),
    /// Version 5, session server to first owner: registration.
    Publish(CallId, ProcessId, Publisher),
    /// Version 5, session server to first owner: withdrawal.
    Unpublish(CallId, ProcessId, Unpublish),
    /// Session server to data servers: a client connection was closed; in version 6, each `batch` that reports one has this name.
    ClientOff {
        /// Id of the call.
        call: CallId,
        /// Closed connection.
        connection: StreamId,
        /// Wall clock of the session server in nanoseconds, taken anew at each attempt.
        time: u64,
    },
    /// Version 5, session server to each first owner: digest of a connection's registrations that the receiver owns.
    Renew {
        /// Id of the call.
        call: CallId,
        /// Session process that sends it.
        process: ProcessId,
        /// Client connection.
        connection: StreamId,
        /// Digest of the registrations.
        sum: Sum,
    },
    /// Version 5, session server to a first owner whose digest differed: all registrations of a connection that the receiver owns.
    Snapshot {
        /// Id of the call.
        call: CallId,
        /// Session process that sends it.
        process: ProcessId,
        /// Client connection.
        connection: StreamId,
        /// Registrations.
        publishers: Arc<[Publisher]>,
    },
    /// Version 5, response to `publish`, `unpublish`, `client_off`, `renew` and `snapshot`.
    Answer(CallId, Answer),

    /// Version 5, first owner to other owners: new versions of changed services.
    Newer(CallId, Arc<[(Key, Version)]>),
    /// Version 5, owner to another owner: requests the changes of a service since a version.
    Pull(CallId, Key, Version),
    /// Version 5, response to [`Self::Pull`]: the current version and the changes.
    Pulled(CallId, Version, ServiceCopy),
    /// Version 5, data server to data server, after a new list of servers: services that the receiver owns now and did not before.
    Report {
        /// Id of the call.
        call: CallId,
        /// Epoch of the list.
        list: Epoch,
        /// Whether the sender accepts writes already.
        accepts_writes: bool,
        /// Services with their versions.
        services: Arc<[(Key, Version)]>,
    },
    /// Version 5, response to [`Self::Report`]: the receiver has fetched the services.
    Reported(CallId),
}

/// Registration, as it is sent and stored.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Publisher {
    /// Id of the registration.
    pub id: RegisterId,
    /// Registered value.
    pub value: Value,
    /// Stamp: the client's version, and when the session server accepted it.
    pub stamp: Stamp,
    /// Client connection that it came over (SOFARegistry's `connectId`).
    pub connection: StreamId,
}

/// Withdrawal of a registration. It does not carry the client's version.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Unpublish {
    /// Id of the registration.
    pub id: RegisterId,
    /// Wall clock of the sender in nanoseconds.
    pub time: u64,
    /// Client connection that it came over.
    pub connection: StreamId,
}

/// Result of a write or renewal at a data server.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Answer {
    /// The change is queued, or the digests are equal.
    Done,
    /// The digests differ.
    Differs,
    /// The data server does not accept writes yet.
    NotReady,
}

/// Content of a service for another owner.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum ServiceCopy {
    /// Changes since the requested version, in order.
    Changes(Arc<[Operation]>),
    /// All registrations.
    Whole(Arc<[Publisher]>),
}

/// Change of a service's content.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Operation {
    /// Adds or replaces a registration.
    Put(Publisher),
    /// Removes a registration.
    Remove(RegisterId),
}

/// Timer that only version 5 has.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum V5Timer {
    /// Session server: compares the registrations of a client connection with their owners.
    Renew(StreamId),
    /// Data server: applies queued changes.
    Merge,
    /// Data server: removes the registrations of a closed client connection.
    ClientOff(StreamId),
    /// Data server: removes the registrations of a disconnected session process.
    Disconnect(ProcessId),
    /// Data server: notifies other owners of changed services.
    NotifyOwners,
    /// Data server: repeats a report that was not answered.
    Report(NodeId),
    /// Data server: starts to accept renewals.
    Enable,
    /// Data server: evicts client connections without a lease.
    Sweep,
    /// Data server: drops services that it does not own.
    Clean,
}

impl V5Message {
    /// Names of the kinds, without `client_off`, which version 6 has too.
    pub(in super::super) const KINDS: [&'static str; 11] = [
        "connections",
        "publish",
        "unpublish",
        "renew",
        "snapshot",
        "answer",
        "newer",
        "pull",
        "pulled",
        "report",
        "reported",
    ];

    /// Position in `KINDS`; `None` for `client_off`.
    pub(in super::super) fn kind(&self) -> Option<usize> {
        Some(match self {
            V5Message::ClientOff { .. } => return None,
            V5Message::Connections(..) => 0,
            V5Message::Publish(..) => 1,
            V5Message::Unpublish(..) => 2,
            V5Message::Renew { .. } => 3,
            V5Message::Snapshot { .. } => 4,
            V5Message::Answer(..) => 5,
            V5Message::Newer(..) => 6,
            V5Message::Pull(..) => 7,
            V5Message::Pulled(..) => 8,
            V5Message::Report { .. } => 9,
            V5Message::Reported(_) => 10,
        })
    }

    /// Size in bytes: id 16, stamp 16, connection 12, process 8, version 16.
    pub(in super::super) fn size(&self) -> usize {
        match self {
            V5Message::Connections(_, all) => 8 + 12 * all.len(),
            V5Message::Publish(_, _, publisher) => 16 + publisher.size(),
            V5Message::Unpublish(..) => 16 + 36,
            V5Message::ClientOff { .. } => 28,
            V5Message::Renew { .. } => 44,
            V5Message::Snapshot { publishers, .. } => 28 + sizes(publishers),
            V5Message::Answer(..) => 9,
            V5Message::Newer(_, all) => 8 + 20 * all.len(),
            V5Message::Pull(..) => 28,
            V5Message::Pulled(_, _, ServiceCopy::Whole(all)) => 25 + sizes(all),
            V5Message::Pulled(_, _, ServiceCopy::Changes(all)) => {
                let of = |operation: &Operation| match operation {
                    Operation::Put(publisher) => publisher.size(),
                    Operation::Remove(_) => 16,
                };
                25 + all.iter().map(of).sum::<usize>()
            }
            V5Message::Report { services, .. } => 17 + 20 * services.len(),
            V5Message::Reported(_) => 8,
        }
    }
}

impl Publisher {
    fn size(&self) -> usize {
        44 + self.value.bytes as usize
    }
}

fn sizes(publishers: &[Publisher]) -> usize {
    publishers.iter().map(Publisher::size).sum()
}

impl fmt::Display for Publisher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={} {}", self.id, ValueText(self.value), self.stamp)
    }
}

impl fmt::Display for Unpublish {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let time = netsplit::Time::from_nanos(self.time);
        write!(f, "{} at {time}", self.id)
    }
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Answer::Done => "done",
            Answer::Differs => "differs",
            Answer::NotReady => "does not accept writes yet",
        })
    }
}

impl fmt::Display for ServiceCopy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ServiceCopy::Changes(all) => write!(f, "{}", counted(all.len(), "change")),
            ServiceCopy::Whole(all) => write!(f, "all {}", all.len()),
        }
    }
}

impl fmt::Display for V5Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            V5Message::Connections(process, all) => {
                write!(f, "{} of {process}", counted(all.len(), "connection"))
            }
            V5Message::Publish(call, _, publisher) => write!(f, "publish {call} {publisher}"),
            V5Message::Unpublish(call, _, unpublish) => write!(f, "unpublish {call} {unpublish}"),
            V5Message::ClientOff {
                call,
                connection,
                time,
            } => {
                let time = netsplit::Time::from_nanos(*time);
                write!(f, "client_off {call} {connection} at {time}")
            }
            V5Message::Renew {
                call, connection, ..
            } => write!(f, "renew {call} {connection}"),
            V5Message::Snapshot {
                call,
                connection,
                publishers,
                ..
            } => {
                let number = publishers.len();
                write!(
                    f,
                    "snapshot {call} {connection}, {}",
                    counted(number, "registration")
                )
            }
            V5Message::Answer(call, answer) => write!(f, "answer {call} {answer}"),
            V5Message::Newer(call, all) => {
                write!(f, "newer {call}, {}", counted(all.len(), "service"))
            }
            V5Message::Pull(call, service, version) => {
                write!(f, "pull {call} {service} since {version}")
            }
            V5Message::Pulled(call, version, copy) => write!(f, "pulled {call} {version}: {copy}"),
            V5Message::Report {
                call,
                list,
                accepts_writes,
                services,
            } => {
                let state = if *accepts_writes {
                    "accepts writes"
                } else {
                    "starts"
                };
                let number = services.len();
                write!(
                    f,
                    "report {call} list {list}, {state}, {}",
                    counted(number, "service")
                )
            }
            V5Message::Reported(call) => write!(f, "reported {call}"),
        }
    }
}
