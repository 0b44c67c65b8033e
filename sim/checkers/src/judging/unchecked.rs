//! Reasons why a run did not check a guarantee or one of its bounds in time.

use std::fmt;

use netsplit::Span;

use crate::guarantees::promptness::FEWEST;

/// What a run lacked to check a bound. The greater of two has to be provided first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Requirement {
    /// An operation that no fault disturbs, not even one of its client.
    Operation,
    /// Enough such operations for a median, while no operator is at work.
    Sample,
    /// A key of which no request is lost or disturbed for a while.
    UndisturbedKey,
    /// Sessions that do not expire before all servers know them.
    LongerTtl,
    /// A comparison of the replicas that must show a write.
    ComparedWrite,
    /// A read after a crashed client was down so long, at a time without faults.
    DeadClient(Span),
    /// So much time without a fault of a server.
    FaultFree(Span),
    /// Links, disks and processors in front of which nothing queues.
    NoQueues,
    /// Options with which the mode gives the guarantee, as it does by default.
    Options,
}

impl Requirement {
    /// Whether the run lacked only a time in which the bound applies: without faults, or without queues.
    pub fn is_time(self) -> bool {
        !matches!(self, Self::LongerTtl | Self::ComparedWrite | Self::Options)
    }
}

impl fmt::Display for Requirement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Operation => f.write_str("an operation long enough after the start and after faults, also those of its client: raise `duration` or `rate`, or end the faults sooner"),
            Self::Sample => write!(f, "{FEWEST} operations undisturbed by the start, by operators and by faults, also those of clients: raise `duration` or `rate`"),
            Self::UndisturbedKey => f.write_str("a request long enough after timeouts of its key and after faults of its clients: raise `duration` or `keys`"),
            Self::LongerTtl => f.write_str("a time to live above the replication delay plus twice the largest error of a clock: raise it under [options]"),
            Self::ComparedWrite => f.write_str("a comparison of the replicas after an acknowledged write that no fault excuses: raise `duration` or `rate`"),
            Self::DeadClient(span) => write!(f, "a read after a crashed client was down for {span}, long enough after faults: raise `duration`, and `for` of the crash"),
            Self::FaultFree(span) => write!(f, "more than {span} without faults, those under [network] included: raise `duration`, or end the faults sooner"),
            Self::NoQueues => f.write_str("unlimited bandwidth and no processing costs: test it in a scenario without these"),
            Self::Options => f.write_str("other values under [options]"),
        }
    }
}
