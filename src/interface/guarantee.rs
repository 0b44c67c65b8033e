//! Guarantees to clients, and the views that translate operations of a mode for their checkers.

use std::sync::Arc;

use crate::process::Protocol;
use crate::sequential::SequentialChecker;
use crate::{NodeId, Span, kv};

/// A guarantee to clients, with the view that its checker needs.
///
/// The view translates a request and its response, if there is one, into the checker's terms. The spans are bounds of the
/// mode: how soon it does what it guarantees while no fault is active. Give them for exact clocks: a run lengthens them by its
/// `drift`. The file of each checker, in `sim/checkers/src/guarantees`, has its
/// exact rules, and the faults that excuse a violation.
#[derive(Clone, Copy)]
pub enum Guarantee<P: Protocol> {
    /// Each key is a linearizable register.
    Linearizable(View<P>),
    /// Each object is linearizable: a queue, a lock, or any other data type that a model describes.
    #[doc(alias = "sequential_model")]
    Sequential(SequentialChecker<P>),
    /// Acknowledged writes are there at the end.
    ///
    /// The first read operation that the view translates reads every key at the end. The guarantee is not for
    /// values that expire. If reads can be stale, as in an eventually consistent store, it needs
    /// [`Mode::final_reads_delay`](crate::Mode::final_reads_delay).
    ///
    /// A loss that is overwritten before the end is not seen, so use many keys, or a fault at the end of the fault phase. The recovery writes
    /// too, but leaves half of the keys alone unless the mode is [`Guarantee::Linearizable`], which finds a loss at any read. A single
    /// key is always overwritten.
    ///
    /// Revisions say which write is newer. Without them the later one is, so a store in which an earlier write can win a conflict, such as a
    /// CRDT, has to report its order as revisions.
    ///
    /// A write is lost if only servers have it that stay faulty for good. So a store that acknowledges a single copy needs all
    /// servers in [`Mode::can_make_progress`](crate::Mode::can_make_progress), which is the default.
    Durable(View<P>),
    /// No phantom reads: every value that is read was written to that key by an operation that began before the read ended.
    /// A rejected compare-and-swap counts as a write, since an earlier attempt may have succeeded.
    #[doc(alias = "no_phantom_reads")]
    Genuine(View<P>),
    /// At one server, in one incarnation, reads and acknowledgements of a key never go back to an older revision.
    ///
    /// The checker needs revisions and [`kv::KvCall::server`]. A read may always find nothing, as after an expiry or an eviction;
    /// [`Guarantee::ReadYourWrites`] finds a key that vanishes.
    Monotonic(View<P>),
    /// Last write wins: of the acknowledged writes of a key the newest is the final value at every server.
    ///
    /// The checker needs revisions and [`kv::KvCall::server`], and compares revisions only. The first read operation that the view
    /// translates reads every key at the end, at one server. For the others, [`Mode::settled`](crate::Mode::settled) must compare the
    /// replicas, or [`Guarantee::ReadYourWrites`] must judge their reads.
    ///
    /// It does not check durability: a write may be lost if the servers that had it crash. A store that keeps its writes on disk
    /// adds [`Guarantee::Durable`]. Any other must send them to the connected servers when it is asked to stop.
    #[doc(alias = "last_write_wins")]
    NewestWins {
        /// View of an operation.
        view: View<P>,
        /// Time without faults after which two connected servers have exchanged all that they have, reconnecting and
        /// snapshots included.
        settles: Span,
    },
    /// Last write wins, for a store without revisions. The order in which each server shows and acknowledges the values of a key says
    /// which are newer. No server goes back in that order, and when the replicas have converged, none lacks an acknowledged write.
    ///
    /// The checker needs [`kv::KvCall::server`]. It finds a lost write only in the reads of a guarantee that
    /// [compares the replicas](crate::CustomGuarantee::comparing_replicas).
    #[doc(alias = "last_write_wins")]
    LastWriteWins {
        /// View of an operation.
        view: View<P>,
        /// Whether an acknowledged write must survive a crash of its server.
        durable_writes: bool,
    },
    /// A read at any server sees the writes that were acknowledged a bounded time before it, while no fault is active. The server
    /// that acknowledged a write must return it at once.
    ///
    /// The checker needs revisions and [`kv::KvCall::server`], and compares revisions only.
    ReadYourWrites {
        /// View of an operation.
        view: View<P>,
        /// Largest replication delay between two servers that are connected.
        direct: Span,
        /// Largest replication delay between two servers that are connected through others only.
        through: Span,
        /// Time without faults before the write, so that connections are made again. The start of the run counts as a fault.
        recovery: Span,
    },
    /// Session guarantees: within a session nothing older is read than before, linearizable
    /// operations are never older than earlier reads, and a revision has one value. A session is one incarnation of a
    /// client. Every response names the revision of its key.
    ///
    /// The checker orders revisions only. [`Guarantee::Genuine`] finds a value that no client wrote.
    #[doc(alias = "session_guarantees")]
    SessionOrder {
        /// View of any operation, stale reads included.
        view: View<P>,
        /// View of the linearizable operations; `None` for the others.
        strong: View<P>,
    },
    /// Time to live: an expired value is not read any more.
    ///
    /// Only writes whose view sets [`kv::KvCall::life`] are checked. A compare-and-swap that returns the value renews it.
    ///
    /// A value that is read under a newer revision than its put counts as written again, and is not checked. So a read must name the
    /// revision of its key, and not that of the store. A store without revisions must not execute a resent put twice.
    #[doc(alias = "ttl")]
    Expires(View<P>),
    /// Rate limit: operations admitted for a key stay within the rate, plus what servers can admit before they hear of each
    /// other.
    ///
    /// Every server counts as one that admits a `burst` of its own, whatever its class. So the bound is loose if only some of them limit.
    #[doc(alias = "rate_limit")]
    Limited {
        /// View of an operation.
        view: LimitView<P>,
        /// Operations a second.
        rate: u64,
        /// Operations above the rate that one server admits at once.
        burst: u64,
        /// Largest delay until a server knows what another has admitted.
        lag: Span,
        /// Time without faults, so that connections are made again.
        recovery: Span,
    },
    /// No needless refusals: a rate limiter admits every operation whose key is below the limit. A restart of a server does not
    /// excuse a refusal. Other faults do, until `recovery` after them.
    NoNeedlessRefusals {
        /// View of an operation.
        view: LimitView<P>,
        /// Operations a second.
        rate: u64,
        /// Operations above the rate that one server admits at once.
        burst: u64,
        /// Longest time for which an admission can count in full, since servers hear of it late.
        lag: Span,
        /// Shortest time after which a client sends an operation again, which can then be admitted twice; zero if it never does.
        resend: Span,
        /// Time from the start of the run until all servers are connected.
        startup: Span,
        /// Time after a fault until connections are made again.
        recovery: Span,
    },
    /// Session affinity: a session that is in use keeps its value, which names its server. Of the sessions that a restarted
    /// server held, only those are created anew that it alone knew.
    ///
    /// The checker needs [`kv::KvCall::server`], and assumes that sessions end only by expiry, and that a server which is asked to
    /// stop first sends its sessions to the others.
    SessionAffinity {
        /// View of an operation: a use is a put-if-absent, with a time to live.
        view: View<P>,
        /// Largest delay until a session is known to all servers.
        lag: Span,
        /// Time from the start of the run until all servers are connected.
        startup: Span,
        /// Time after a fault until connections are made again.
        recovery: Span,
    },
    /// Service registry: a lookup shows the values that clients have registered under the key: none that was not registered,
    /// none older than before, the newest after `lag`, and none of a dead client after `gone`. While no fault is active, a value
    /// that has vanished does not come back.
    ///
    /// The final reads follow the last registrations at once, so they need not show them. To have them checked, set
    /// [`Mode::final_reads_delay`](crate::Mode::final_reads_delay) to more than `recovery + lag`.
    #[doc(alias = "service_registry")]
    Registry {
        /// View of an operation.
        view: RegistryView<P>,
        /// Largest delay until a subscriber sees an acknowledged change, while no fault is active.
        lag: Span,
        /// Longest time that a dead client is still shown, while no fault is active.
        gone: Span,
        /// Time without faults, so that connections are made again. The start of the run counts as a fault.
        recovery: Span,
    },
    /// Each appended value is in the log at most once, in the order of its client; all readers see the same log, and none
    /// sees less of it than before.
    ///
    /// Together with [`Guarantee::BoundedLoss`], which finds a missing value, that makes exactly once. An append of
    /// unknown outcome must keep the order of its client too: it may not take effect after a later append of that incarnation.
    ExactlyOnce(LogView<P>),
    /// Acknowledged values stay in the log. Only a failover that starts a new era loses values: young ones, and their
    /// clients are told.
    ///
    /// The checker looks for the presence of values in reads of [`ReadFrom::Source`]; [`Guarantee::ExactlyOnce`] finds duplicates and
    /// a wrong order. A log that may lose nothing has a `window` of zero, and names no era. A failover without a fault, such as
    /// an operator's switchover, must not lose any value.
    BoundedLoss {
        /// View of an operation.
        view: LogView<P>,
        /// Largest age of a lost value.
        window: Span,
        /// Time without faults, so that connections are made again. The start of the run counts as a fault.
        recovery: Span,
    },
    /// Bounded staleness of a log's copies. For a value of an earlier era, the bounds count from the first read of
    /// [`ReadFrom::Source`] that shows it in the new one.
    #[doc(alias = "bounded_staleness")]
    Fresh {
        /// View of an operation.
        view: LogView<P>,
        /// Largest delay until a cache shows an acknowledged value, whatever faults are active.
        cached: Span,
        /// Largest delay until caches and the copies of clients show an acknowledged value, while no fault is active.
        told: Span,
        /// Time without faults, so that connections are made again. The start of the run counts as a fault.
        recovery: Span,
    },
    /// Presence: a client sees each connected client once, with its server: itself always, the others after `lag`, and no
    /// dead one after `gone`.
    ///
    /// A client that has changed its server within `lag` may be missing. A listed client that never had a response is accepted.
    Presence {
        /// View of an operation.
        view: PresenceView<P>,
        /// Largest delay until a connection is shown to others, while no fault is active.
        lag: Span,
        /// Longest time that a dead client is still shown, while no fault is active.
        gone: Span,
        /// Time without faults, so that connections are made again. The start of the run counts as a fault.
        recovery: Span,
    },
    /// No id is issued twice, and those of one generator grow.
    UniqueIds(IdView<P>),
    /// Availability: operations are answered while no fault is active.
    Available {
        /// Selects the requests to check: `view(request, None)` returns `Some` for them.
        view: View<P>,
        /// Longest time until the response.
        within: Span,
        /// Whether a request is an operator's, who changes the leader or the members.
        is_operator_request: fn(&P::Request) -> bool,
        /// How much longer it may take for each other request of an operator that was in progress within that time.
        per_operator_request: Span,
        /// Time without faults, so that the system has recovered. The start of the run counts as a fault.
        recovery: Span,
    },
    /// Promptness: while no fault is active, half of the operations take no longer than their messages and flushes need. So it shows if
    /// responses wait for a retry or for the next heartbeat. Operations that time out count too.
    Prompt {
        /// View of an operation, as for availability.
        view: View<P>,
        /// Largest number of messages that an operation needs one after another, from the request to the response.
        messages: u64,
        /// Largest number of flushes that it needs one after another.
        flushes: u64,
        /// Whether a request is an operator's. Operations during it and right after it do not count: they look for the new leader.
        is_operator_request: fn(&P::Request) -> bool,
        /// Time without faults, so that the system has recovered. The start of the run counts as a fault.
        recovery: Span,
    },
}

/// View of an operation for checkers of key-value histories; `None` if it does not concern them.
///
/// A view must translate a request without a response too. A write of unknown outcome may have taken effect, and
/// [`Guarantee::Available`] and [`Guarantee::Prompt`] select their requests that way.
pub type View<P> =
    fn(&<P as Protocol>::Request, Option<&<P as Protocol>::Response>) -> Option<kv::KvCall>;

/// View of an operation for the checker of rate limits; `None` if it does not concern it.
pub type LimitView<P> =
    fn(&<P as Protocol>::Request, Option<&<P as Protocol>::Response>) -> Option<LimitCall>;

/// Decision of a rate limiter.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LimitCall {
    /// Key whose rate is limited.
    pub key: kv::Key,
    /// Whether the operation was admitted.
    pub admitted: bool,
}

/// View of an operation for the checker of registries; `None` if it does not concern it.
///
/// It must translate a request without a response too: an update of unknown outcome may have taken effect.
pub type RegistryView<P> =
    fn(&<P as Protocol>::Request, Option<&<P as Protocol>::Response>) -> Option<RegistryCall>;

/// An operation on a service registry.
///
/// A client has at most one registration under each key, and one operation at a time. It repeats a registration or its
/// removal as long as it lives, whatever the outcome: its newest one is what it wants.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum RegistryCall {
    /// Registers the client under the key, in place of its earlier registration there.
    Publishes {
        /// Key.
        key: kv::Key,
        /// Registered value; unique in the run.
        value: kv::Value,
    },
    /// Removes the client's registration.
    Withdraws {
        /// Key.
        key: kv::Key,
    },
    /// Lists the registrations of a key.
    Sees {
        /// Key.
        key: kv::Key,
        /// Registered clients and their values; `None` without a response.
        shown: Option<Vec<(NodeId, kv::Value)>>,
    },
}

/// View of an operation for checkers of logs; `None` if it does not concern them.
///
/// It must translate a request without a response too: an append of unknown outcome may have taken effect.
pub type LogView<P> =
    fn(&<P as Protocol>::Request, Option<&<P as Protocol>::Response>) -> Option<LogCall>;

/// An operation on an append-only log; each key has one.
///
/// A failover that loses the end of a log starts a new era. Eras are numbered upwards, and nothing is lost within one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogCall {
    /// Key of the log.
    pub key: kv::Key,
    /// Operation.
    pub deed: LogOp,
    /// Era of the response. `None` counts as era 0 if the operation has a response.
    pub era: Option<u32>,
    /// Values of this client, in any log, that had been acknowledged and are reported as lost now.
    pub lost: Arc<[kv::Value]>,
}

/// Operation on a log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LogOp {
    /// Appends a value that is unique in the run.
    Appends(kv::Value),
    /// Reads the whole log.
    Reads {
        /// Copy that is read.
        from: ReadFrom,
        /// Values read; `None` without a response.
        values: Option<kv::ValueList>,
    },
    /// As [`LogOp::Reads`], with a list of its own for each read, oldest value first. The memory of a run then grows with the
    /// square of its length.
    Looks {
        /// Copy that is read.
        at: ReadFrom,
        /// Values read; `None` without a response.
        shown: Option<Arc<[kv::Value]>>,
    },
}

/// Copy of a log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReadFrom {
    /// The log itself: no acknowledged value is missing.
    Source,
    /// A cache of it.
    Cache,
    /// The client's own copy, built from notifications.
    Own,
}

/// View of an operation for the checker of presence; `None` if it does not concern it.
pub type PresenceView<P> =
    fn(&<P as Protocol>::Request, Option<&<P as Protocol>::Response>) -> Option<PresenceCall>;

/// Response that lists connected clients. Operations without a response do not matter.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PresenceCall {
    /// Server to which the client is connected.
    pub at: NodeId,
    /// Connected clients, each with its server, if the operation asked for them.
    pub shown: Option<Arc<[(NodeId, NodeId)]>>,
}

/// View of an operation for the checker of ids; `None` if it issued none.
pub type IdView<P> =
    fn(&<P as Protocol>::Request, Option<&<P as Protocol>::Response>) -> Option<GeneratedId>;

/// An issued id.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct GeneratedId {
    /// Id.
    pub id: u64,
    /// Number of its generator, which is part of the id.
    pub maker: u32,
}

impl<P: Protocol> Guarantee<P> {
    /// Availability of a system that no operator changes.
    pub fn available(view: View<P>, within: Span, recovery: Span) -> Guarantee<P> {
        Guarantee::Available {
            view,
            within,
            is_operator_request: |_| false,
            per_operator_request: Span::ZERO,
            recovery,
        }
    }

    /// Promptness of operations that need so many messages and flushes, in a system that no operator changes.
    pub fn prompt(view: View<P>, messages: u64, flushes: u64, recovery: Span) -> Guarantee<P> {
        Guarantee::Prompt {
            view,
            messages,
            flushes,
            is_operator_request: |_| false,
            recovery,
        }
    }

    /// Name of its checker in scenarios and reports.
    pub fn name(&self) -> &'static str {
        match self {
            Guarantee::Linearizable(_) => "linearizable",
            Guarantee::Sequential(_) => "sequential_model",
            Guarantee::Durable(_) => "durable",
            Guarantee::Genuine(_) => "no_phantom_reads",
            Guarantee::Monotonic(_) => "monotonic",
            Guarantee::NewestWins { .. } | Guarantee::LastWriteWins { .. } => "last_write_wins",
            Guarantee::ReadYourWrites { .. } => "read_your_writes",
            Guarantee::SessionOrder { .. } => "session_guarantees",
            Guarantee::Expires(_) => "ttl",
            Guarantee::Limited { .. } => "rate_limit",
            Guarantee::NoNeedlessRefusals { .. } => "no_needless_refusals",
            Guarantee::SessionAffinity { .. } => "session_affinity",
            Guarantee::Registry { .. } => "service_registry",
            Guarantee::ExactlyOnce(_) => "exactly_once",
            Guarantee::BoundedLoss { .. } => "bounded_loss",
            Guarantee::Fresh { .. } => "bounded_staleness",
            Guarantee::Presence { .. } => "presence",
            Guarantee::UniqueIds(_) => "unique_ids",
            Guarantee::Available { .. } => "available",
            Guarantee::Prompt { .. } => "prompt",
        }
    }

    /// Description in one line, for `netsplit list` and the page of a mode.
    pub fn about(&self) -> &'static str {
        match self {
            Guarantee::Linearizable(_) => "each key is a linearizable register",
            Guarantee::Sequential(_) => "each object is linearizable with respect to its model",
            Guarantee::Durable(_) => "acknowledged writes are there at the end",
            Guarantee::Genuine(_) => {
                "every value that is read was written to that key, by an operation that began before the read ended"
            }
            Guarantee::Monotonic(_) => {
                "at one server, between two restarts, a key never goes back to an older revision"
            }
            Guarantee::NewestWins { .. } => {
                "of the acknowledged writes of a key, the newest is the final value at every server, unless crashes lose it"
            }
            Guarantee::LastWriteWins { .. } => {
                "no server goes back to an older value of a key, and the replicas converge on one that no acknowledged write is newer than"
            }
            Guarantee::ReadYourWrites { .. } => {
                "while no fault is active, a read at any server sees the writes that were acknowledged a bounded time before it"
            }
            Guarantee::SessionOrder { .. } => {
                "a client reads nothing older than it has read or written before, and a returned revision is never revoked"
            }
            Guarantee::Expires(_) => "an expired value is not read any more",
            Guarantee::Limited { .. } => {
                "admitted operations stay within the rate, plus those that servers can admit before they hear of each other"
            }
            Guarantee::NoNeedlessRefusals { .. } => {
                "a rate limiter admits every operation whose key is below the limit"
            }
            Guarantee::SessionAffinity { .. } => "a session that is in use keeps its server",
            Guarantee::Registry { .. } => {
                "a lookup shows only registered values, and after a bounded time the newest ones and none of dead clients"
            }
            Guarantee::ExactlyOnce(_) => {
                "each appended value is in the log at most once and in the order of its client, and all readers see the same log"
            }
            Guarantee::BoundedLoss { .. } => {
                "acknowledged values stay in the log, except recent ones in a failover, whose clients are told"
            }
            Guarantee::Fresh { .. } => {
                "caches and the copies of clients lag behind the log for a bounded time"
            }
            Guarantee::Presence { .. } => {
                "the list of connected clients has each of them once, and after a bounded time no dead one"
            }
            Guarantee::UniqueIds(_) => "no id is issued twice, and those of one generator grow",
            Guarantee::Available { .. } => {
                "while no fault is active, every operation is answered within a bound"
            }
            Guarantee::Prompt { .. } => {
                "while no fault is active, half of the operations take no longer than their messages and flushes need"
            }
        }
    }
}
