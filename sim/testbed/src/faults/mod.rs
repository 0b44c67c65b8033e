//! Faults as values: kind, schedule and targets.
//!
//! Names of targets are bound to nodes when the fault begins ([`Fault::bind`]).

mod display;
pub(crate) mod link_rule;
pub mod target;

#[cfg(test)]
mod tests;

use netsplit::{SortedSet, SpanRange};

use self::link_rule::{LinkFault, LinkRule};
use self::target::{Candidates, Group, PartitionShape, bind};
use crate::random::{Chance, Stream};
use crate::workload::StepAction;

/// Kind of a fault, with its targets.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Fault {
    /// Partition: no message passes between the groups, in either direction.
    Partition(Vec<Group>),
    /// Partition of the servers in random order, with a given shape.
    ShapedPartition(PartitionShape),
    /// One-way partition: messages from one group to the other are lost.
    OneWayPartition {
        /// Senders.
        from: Group,
        /// Receivers.
        to: Group,
    },
    /// Messages on some links are dropped, held back, delayed, or subject to random packet faults.
    Links {
        /// Senders; none for all.
        from: Option<Group>,
        /// Receivers; none for all.
        to: Option<Group>,
        /// Kind of message, with its name; none for all kinds.
        kind: Option<(usize, &'static str)>,
        /// Effect on these messages.
        effect: LinkFault,
    },
    /// The streams that one group has opened to the other are reset, once.
    ResetStreams {
        /// Openers.
        from: Group,
        /// Peers.
        to: Group,
    },
    /// The streams that one group has opened to the other stall, while all other messages between the groups pass.
    StallStreams {
        /// Openers.
        from: Group,
        /// Peers.
        to: Group,
        /// Whether the direction from the opener stalls, and the direction to the opener.
        directions: [bool; 2],
    },
    /// Swizzle-clogging, as in FoundationDB: clogs a random subset of the group one by one, then unclogs it in another
    /// order.
    Swizzle(Group),
    /// The nodes go down, and are restarted when the fault ends.
    Crash {
        /// Targets.
        on: Group,
        /// Kind of crash.
        how: CrashKind,
    },
    /// Rolling restart: the nodes go down one after another, each when the one before is up again.
    RollingRestart {
        /// Targets.
        on: Group,
        /// Time between a restart and the next crash.
        gap: SpanRange,
        /// Whether the nodes are asked to stop before they are killed.
        graceful: bool,
    },
    /// The nodes crash when they reach a point in their execution.
    CrashAt {
        /// Targets.
        on: Group,
        /// Point of the crash.
        point: CrashPoint,
    },
    /// The nodes are paused, and receive what they missed afterwards.
    Pause(Group),
    /// Everything that the processor does takes `factor` times as long.
    SlowCpu {
        /// Targets.
        on: Group,
        /// Slowdown factor.
        factor: u32,
    },
    /// Disk fault.
    Disk {
        /// Targets.
        on: Group,
        /// Kind of disk fault.
        fault: DiskFault,
    },
    /// Wall clock fault.
    Clock {
        /// Targets.
        on: Group,
        /// Kind of clock fault.
        fault: ClockFault,
    },
    /// The servers are removed from the name service, and added again when the fault ends.
    DnsRemove(Group),
    /// Fault of the name service.
    Dns {
        /// Nodes whose lookups fail.
        on: Group,
        /// Answer that these nodes receive.
        fault: DnsFault,
    },
    /// A part of an in-memory queue is lost, once.
    DropQueue {
        /// Targets.
        on: Group,
        /// Name of the queue.
        queue: &'static str,
        /// Share of its items, rounded up.
        share: Chance,
    },
    /// Operation that a client invokes. It is no fault, but shares their schedule.
    Step {
        /// Clients, one of which invokes it.
        by: Group,
        /// Operation.
        action: StepAction,
    },
}

/// Category of a fault, which decides how it ends and how it is logged.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Category {
    /// Links are cut: the fault log counts a partition.
    Cut,
    /// Messages on links are disturbed in another way.
    Link,
    /// Nodes go down.
    Down(CrashKind),
    /// Nodes are disturbed while they stay up.
    Node,
    /// The fault has no duration.
    Instant,
}

/// Way in which a node goes down.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CrashKind {
    /// The process dies. Its memory and a random suffix of its unflushed writes are lost.
    Crash,
    /// The machine loses power. Messages that the network had not taken are lost too, and peers receive no reset.
    PowerLoss,
    /// The process dies, and restarts with an empty disk.
    Wipe,
    /// The process dies, and restarts with a corrupt record.
    Corrupt,
    /// The process is asked to stop, and killed if it is still up when the fault ends.
    Stop,
}

/// Point in the execution of a process at which a fault crashes it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CrashPoint {
    /// Between a write and its flush.
    BeforeFlush,
    /// Between the end of a flush and the effects that were held for it.
    AfterFlush,
    /// Just before it sends the `nth` message of a kind.
    BeforeSend {
        /// Kind of message.
        kind: usize,
        /// Name of the kind.
        name: &'static str,
        /// Ordinal of the message, from 1, counted from the beginning of the fault.
        nth: u32,
    },
}

/// Kind of name service fault. If several affect a node, the last of these applies.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum DnsFault {
    /// Lookups return the directory as of the beginning of the fault.
    Stale,
    /// Lookups return an empty list.
    Empty,
    /// Lookups get no response.
    Silent,
}

/// Kind of disk fault.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DiskFault {
    /// A flush takes this many times as long.
    Slow(u32),
    /// No flush finishes.
    Stalled,
    /// Writes fail.
    FailingWrites,
    /// Writes fail because the disk is full.
    Full,
    /// Flushes fail.
    FailedFsync,
    /// Flushes are reported as done, and are not.
    LyingFsync,
    /// Flushes are reported out of order.
    ReorderedFlushes,
}

/// Kind of wall clock fault.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ClockFault {
    /// The clock steps by this many nanoseconds, forward or back, and steps back when the fault ends.
    Step(i64),
    /// The clock is frozen, and correct again when the fault ends.
    Freeze,
}

/// Event that a fault waits for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct EventTrigger {
    /// Kind of event.
    pub kind: usize,
    /// Time from the event to the fault.
    pub delay: SpanRange,
}

/// Fault as specified by a scenario.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FaultSpec {
    /// Line of the scenario file in which it begins.
    pub line: usize,
    /// Range of its start time, or of the time from which on it waits for its event.
    pub at: SpanRange,
    /// Event that it waits for; none if it starts at a time.
    pub after: Option<EventTrigger>,
    /// Time until it repeats; none if it happens once.
    pub every: Option<SpanRange>,
    /// Duration. If nodes go down, the downtime of each.
    pub duration: SpanRange,
    /// Time after which the fault is switched off, or on again, while it lasts; none if it is on all the time.
    pub flap: Option<SpanRange>,
    /// Kind and targets.
    pub kind: Fault,
}

impl Fault {
    /// Groups of targets, in order.
    pub fn groups(&self) -> Vec<&Group> {
        match self {
            Fault::Partition(groups) => groups.iter().collect(),
            Fault::OneWayPartition { from, to }
            | Fault::ResetStreams { from, to }
            | Fault::StallStreams { from, to, .. } => {
                vec![from, to]
            }
            Fault::Links { from, to, .. } => from.iter().chain(to).collect(),
            Fault::Swizzle(on) | Fault::Pause(on) | Fault::DnsRemove(on) => vec![on],
            Fault::Crash { on, .. }
            | Fault::RollingRestart { on, .. }
            | Fault::CrashAt { on, .. }
            | Fault::SlowCpu { on, .. }
            | Fault::Disk { on, .. }
            | Fault::Clock { on, .. }
            | Fault::Dns { on, .. }
            | Fault::DropQueue { on, .. }
            | Fault::Step { by: on, .. } => vec![on],
            Fault::ShapedPartition(_) => Vec::new(),
        }
    }

    fn category(&self) -> Category {
        match self {
            Fault::Partition(_)
            | Fault::ShapedPartition(_)
            | Fault::OneWayPartition { .. }
            | Fault::Links {
                kind: None,
                effect: LinkFault::Drop,
                ..
            } => Category::Cut,
            Fault::Links { .. } | Fault::Swizzle(_) | Fault::StallStreams { .. } => Category::Link,
            Fault::Crash { how, .. } => Category::Down(*how),
            Fault::RollingRestart { graceful: true, .. } => Category::Down(CrashKind::Stop),
            Fault::RollingRestart {
                graceful: false, ..
            }
            | Fault::CrashAt { .. } => Category::Down(CrashKind::Crash),
            Fault::Pause(_)
            | Fault::SlowCpu { .. }
            | Fault::Disk { .. }
            | Fault::Clock { .. }
            | Fault::DnsRemove(_)
            | Fault::Dns { .. } => Category::Node,
            Fault::DropQueue { .. } | Fault::ResetStreams { .. } | Fault::Step { .. } => {
                Category::Instant
            }
        }
    }

    /// Whether the fault has no duration.
    pub fn is_instant(&self) -> bool {
        self.category() == Category::Instant
    }

    /// Whether the fault can be switched off and on while it lasts.
    pub fn can_flap(&self) -> bool {
        match self {
            Fault::Partition(_)
            | Fault::ShapedPartition(_)
            | Fault::OneWayPartition { .. }
            | Fault::Links { .. }
            | Fault::StallStreams { .. }
            | Fault::Pause(_)
            | Fault::SlowCpu { .. }
            | Fault::Clock { .. }
            | Fault::DnsRemove(_)
            | Fault::Dns { .. } => true,
            Fault::Disk { fault, .. } => match fault {
                DiskFault::Slow(_) | DiskFault::Stalled => true,
                DiskFault::FailingWrites
                | DiskFault::Full
                | DiskFault::FailedFsync
                | DiskFault::LyingFsync
                | DiskFault::ReorderedFlushes => false,
            },
            Fault::Swizzle(_)
            | Fault::ResetStreams { .. }
            | Fault::Crash { .. }
            | Fault::RollingRestart { .. }
            | Fault::CrashAt { .. }
            | Fault::DropQueue { .. }
            | Fault::Step { .. } => false,
        }
    }

    /// Link rule of the fault, for bound groups.
    pub fn link_rule(&self, groups: &[Vec<usize>]) -> Option<LinkRule> {
        let Fault::Links {
            from,
            to,
            kind,
            effect,
        } = self
        else {
            return None;
        };
        let mut bound = groups.iter().cloned();
        Some(LinkRule {
            from: from.as_ref().and_then(|_| bound.next()),
            to: to.as_ref().and_then(|_| bound.next()),
            kind: kind.map(|(kind, _)| kind),
            effect: *effect,
        })
    }

    /// Pairs of groups that are disconnected from each other in both directions, for bound groups.
    pub fn disconnected_pairs(&self, groups: &[Vec<usize>]) -> Vec<(Vec<usize>, Vec<usize>)> {
        let between = |n: usize, m: usize| (groups[n].clone(), groups[m].clone());
        match self {
            Fault::Partition(_)
            | Fault::ShapedPartition(PartitionShape::One | PartitionShape::Halves) => {
                let pairs =
                    (0..groups.len()).flat_map(|n| (n + 1..groups.len()).map(move |m| (n, m)));
                pairs.map(|(n, m)| between(n, m)).collect()
            }
            Fault::ShapedPartition(PartitionShape::Bridge) => vec![between(0, 2)],
            Fault::ShapedPartition(PartitionShape::MajoritiesRing) => {
                let ring = &groups[0];
                let servers = ring.len();
                // Number of neighbours on each side that make a majority together with the server itself.
                let reach = (servers / 2).div_ceil(2);
                let is_far = |n: usize, m: usize| (m - n).min(servers - (m - n)) > reach;
                let far = |n: usize| {
                    let others = (n + 1..servers).filter(move |m| is_far(n, *m));
                    others.map(|m| ring[m]).collect()
                };
                (0..servers).map(|n| (vec![ring[n]], far(n))).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Binds target names to slots, for each group. Returns none if a name matches no node now.
    pub fn bind(&self, candidates: &Candidates<'_>, draws: &mut Stream) -> Option<Vec<Vec<usize>>> {
        match self {
            Fault::ShapedPartition(shape) => Some(shape.divide(candidates, draws)),
            // A node can only be on one side: the first group that names it takes it.
            Fault::Partition(_) => {
                let mut groups = bind(&self.groups(), candidates, draws)?;
                let mut taken = SortedSet::new();
                for group in &mut groups {
                    group.retain(|slot| taken.insert(*slot));
                }
                groups
                    .iter()
                    .all(|group| !group.is_empty())
                    .then_some(groups)
            }
            Fault::OneWayPartition { .. } => bind(&self.groups(), candidates, draws)
                .filter(|groups| groups[0].len() > 1 || groups[0] != groups[1]),
            _ => bind(&self.groups(), candidates, draws),
        }
    }

    /// Whether the fault affects links and not nodes.
    pub fn affects_links(&self) -> bool {
        matches!(self.category(), Category::Cut | Category::Link)
    }

    /// Whether the fault log counts the fault as a partition.
    pub(crate) fn cuts_links(&self) -> bool {
        self.category() == Category::Cut
    }

    /// Way in which nodes go down in this fault, if they do.
    pub fn down(&self) -> Option<CrashKind> {
        match self.category() {
            Category::Down(how) => Some(how),
            Category::Cut | Category::Link | Category::Node | Category::Instant => None,
        }
    }
}
