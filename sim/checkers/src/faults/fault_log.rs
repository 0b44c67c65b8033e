//! Log of the faults of a run, for checkers whose guarantees depend on faults.
//!
//! The log holds which nodes and links a fault affected, and when. It holds only the rough kind of a fault: a link that
//! is cut and a slow link both have a fault. It holds crashes, and nothing of the state that was lost.
//!
//! Faults of clients are kept apart, since they excuse no server: crashes, which end a session, restarts, pauses, and faults of
//! a client or of its links. The history alone shows whether a client waited long for a response. But a server can also
//! act for a client that has no request open, such as renew its registration.
//!
//! It also holds what the world is like without faults: how far clocks are apart, and how long messages and flushes take.
//!
//! A window ends with its fault. The effects that outlast a fault, such as connections that have to be opened again,
//! take a time that each mode states and that the checkers add.

mod disk_losses;
mod excuses;
mod windows;

use std::fmt;

use netsplit::sorted::SharedSort;
use netsplit::{NodeId, OpId, SortedMap, SortedSet, Span, Time};

use self::disk_losses::DiskLosses;
pub use self::excuses::Cause;
use self::excuses::Excuses;
use self::windows::Windows;
use super::clock_skew::ClockSkews;
use super::queue_drops::QueueDrops;
use super::view_log::ViewLog;

/// Longest usual delays of a world without faults.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct UsualDelays {
    /// Of a message between two nodes.
    pub message: Span,
    /// Of a flush.
    pub flush: Span,
}

/// Faults of the servers and clients of a run.
///
/// Instants are in world time. The spans of queries and of faults include both ends: a fault at an instant affects
/// everything that happens at that instant.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct FaultLog {
    servers: Vec<NodeId>,
    windows: SortedMap<Scope, Windows>,
    client_windows: SortedMap<NodeId, Windows>,
    client_pauses: SortedMap<NodeId, Windows>,
    /// Periods in which servers were partitioned from each other.
    partitions: Windows,
    /// When any server or link between servers had a fault other than a crash.
    disturbances: Windows,
    crashes: SortedMap<NodeId, Vec<Time>>,
    graceful_stops: SortedMap<NodeId, Vec<Time>>,
    disk_losses: DiskLosses,
    client_restarts: SortedMap<NodeId, Vec<Time>>,
    /// When each client sent a message that the network duplicated.
    duplicates: SortedMap<NodeId, Vec<Time>>,
    /// Start of the recovery phase, for the servers that stay broken.
    broken: SortedMap<NodeId, Time>,
    excuses: Excuses,
    clock_skews: ClockSkews,
    /// Largest difference between the wall clocks of two servers.
    pub clocks_apart: Span,
    /// Largest drift that a clock can have, in parts per million.
    pub drift_ppm: u32,
    /// Whether clients can give up before the bound of `available`, so that a timeout needs no fault to explain it.
    pub has_early_timeouts: bool,
    /// Whether no checker of linearizability judges the reads, so that `durable` has to find each loss itself.
    pub is_audited: bool,
    /// End of the fault phase, if the recovery overwrites every key.
    pub all_overwritten_after: Option<Time>,
    /// Messages that full queues have dropped.
    pub queue_drops: QueueDrops,
    /// The operations that clients were to give up before their responses were due.
    pub abandoned: SortedSet<OpId>,
    /// The members that each server has held alive.
    pub views: ViewLog,
    usual_delays: Option<UsualDelays>,
    run_end: Time,
}

/// Time during which a node or a link had at least one fault.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct FaultWindow {
    /// Its first instant.
    pub from: Time,
    /// Its last instant; [`Time::NEVER`] if the fault never ended.
    pub until: Time,
    /// The node or link.
    pub scope: Scope,
}

/// Part of the cluster that a fault affects.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Scope {
    /// Every server and every link between servers.
    All,
    /// One server: its process, processor, disk, clock or queues. For a client, its links as well.
    Node(NodeId),
    /// The link between two servers, in one direction or both; [`Scope::link`] puts the two in order.
    Link(NodeId, NodeId),
}

impl Scope {
    /// The link between two servers.
    pub fn link(one: NodeId, other: NodeId) -> Scope {
        Scope::Link(one.min(other), one.max(other))
    }
}

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Scope::All => f.write_str("all"),
            Scope::Node(node) => write!(f, "{node}"),
            Scope::Link(one, other) => write!(f, "{one} - {other}"),
        }
    }
}

/// As in `1.500000s..2.000000s n1 - n2`, or `1.500000s.. n1` if it never ends.
impl fmt::Display for FaultWindow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}..", self.from)?;
        if self.until < Time::NEVER {
            write!(f, "{}", self.until)?;
        }
        write!(f, " {}", self.scope)
    }
}

/// Connectivity of two servers throughout a span.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Connectivity {
    /// Neither server had a fault, nor the link between them.
    Direct,
    /// Some path of servers and links had no fault.
    Indirect,
    /// Every path had a fault.
    Unreliable,
}

/// Entries, which the world writes in the order of time.
impl FaultLog {
    /// Creates the log of a run, without faults.
    pub fn new(servers: Vec<NodeId>) -> FaultLog {
        FaultLog {
            servers,
            ..FaultLog::default()
        }
    }

    /// Logs that a fault began.
    pub fn fault_began(&mut self, scope: Scope, at: Time) {
        self.change(scope, Cause::Other, |it| it.begin(at));
    }

    /// Logs that a fault ended.
    ///
    /// # Panics
    /// If more faults of this scope end than have begun.
    pub fn fault_ended(&mut self, scope: Scope, at: Time) {
        self.change(scope, Cause::Other, |it| it.end(at));
    }

    /// Logs that a fault of a known cause began or ended, or that it happened at once and its effect `lasts`.
    pub fn fault_toggled(
        &mut self,
        (scope, cause): (Scope, Cause),
        begins: bool,
        lasts: Option<Span>,
        at: Time,
    ) {
        self.change(scope, cause, |windows| match (lasts, begins) {
            (Some(lasts), _) => windows.instant(at, lasts),
            (None, true) => windows.begin(at),
            (None, false) => windows.end(at),
        });
    }

    /// Changes all windows that a fault counts in.
    fn change(&mut self, scope: Scope, cause: Cause, change: impl Fn(&mut Windows)) {
        match scope {
            Scope::Node(node) if node.is_client() => {
                change(self.client_windows.entry(node).or_default())
            }
            _ => {
                change(self.windows.entry(scope).or_default());
                change(self.excuses.by_cause.entry((scope, cause)).or_default());
                if !matches!(cause, Cause::Down | Cause::Broken) {
                    change(&mut self.disturbances);
                }
            }
        }
    }

    /// Logs a fault that happened at one instant, and how long its effect lasts.
    #[cfg(test)]
    pub(crate) fn instant_fault(&mut self, scope: Scope, at: Time, lasts: Span) {
        self.change(scope, Cause::Other, |it| it.instant(at, lasts));
    }

    /// Logs that a partition between servers began. The faults of the links are logged in addition.
    pub fn partitioned(&mut self, at: Time) {
        self.partitions.begin(at);
    }

    /// Logs that a partition between servers ended.
    ///
    /// # Panics
    /// If more partitions end than have begun.
    pub fn healed(&mut self, at: Time) {
        self.partitions.end(at);
    }

    /// Logs that a server crashed and lost its memory. It has a fault until [`FaultLog::restarted`].
    pub fn crashed(&mut self, server: NodeId, at: Time) {
        self.crashes.entry(server).or_default().push(at);
        self.disk_losses.crashed(server, at);
        self.change(Scope::Node(server), Cause::Down, |it| it.begin(at));
    }

    /// Logs that a crashed server restarted.
    pub fn restarted(&mut self, server: NodeId, at: Time) {
        let scope = Scope::Node(server);
        // A server that is down when the recovery phase begins counts as broken from then on.
        let down = self.excuses.by_cause.get(&(scope, Cause::Down));
        let cause = if down.is_some_and(|it| it.active > 0) {
            Cause::Down
        } else {
            Cause::Broken
        };
        self.change(scope, cause, |it| it.end(at));
    }

    /// Logs that a server is about to exit because it was asked to stop. [`FaultLog::crashed`] follows.
    pub fn stopped_gracefully(&mut self, server: NodeId, at: Time) {
        self.graceful_stops.entry(server).or_default().push(at);
    }

    /// Logs that a client crashed, which ends its session. No server has a fault by it.
    pub fn client_crashed(&mut self, client: NodeId, at: Time) {
        self.crashes.entry(client).or_default().push(at);
    }

    /// Logs that the network duplicates a message. Only those of clients are kept.
    pub fn message_duplicated(&mut self, sender: NodeId, at: Time) {
        if !self.servers.contains(&sender) {
            self.duplicates.entry(sender).or_default().push(at);
        }
    }

    /// Logs that a pause of a client began or ended.
    pub fn client_paused(&mut self, client: NodeId, begins: bool, at: Time) {
        let pauses = self.client_pauses.entry(client).or_default();
        if begins {
            pauses.begin(at);
        } else {
            pauses.end(at);
        }
    }

    /// Logs that a crashed client restarted.
    pub fn client_restarted(&mut self, client: NodeId, at: Time) {
        self.client_restarts.entry(client).or_default().push(at);
    }

    /// Logs the start of the recovery phase, which ends every fault. The `broken` servers have one from then on.
    pub fn recovery_began(&mut self, broken: impl IntoIterator<Item = NodeId>, at: Time) {
        let of_nodes = self
            .windows
            .values_mut()
            .chain(self.excuses.by_cause.values_mut());
        let all = of_nodes.chain(self.client_windows.values_mut());
        let all = all.chain([&mut self.partitions, &mut self.disturbances]);
        for windows in all.filter(|windows| windows.active > 0) {
            windows.active = 1;
            windows.end(at);
        }
        for server in broken {
            self.change(Scope::Node(server), Cause::Broken, |it| it.begin(at));
            self.broken.insert(server, at);
        }
    }

    /// Logs the largest distance of a wall clock from world time.
    pub fn clocks_measured(&mut self, at: Time, skew: Span) {
        self.clock_skews.push(at, skew);
    }

    /// Sets the delays that the world has without faults; none if they depend on the load.
    pub fn set_usual_delays(&mut self, delays: Option<UsualDelays>) {
        self.usual_delays = delays;
    }

    /// Logs the end of the run.
    pub fn run_ended(&mut self, at: Time) {
        self.run_end = at;
    }
}

/// Queries of the checkers.
impl FaultLog {
    /// The servers of the run.
    pub fn servers(&self) -> &[NodeId] {
        &self.servers
    }

    /// The fault windows of servers and of links between them, in the order of their start.
    pub fn fault_windows(&self) -> Vec<FaultWindow> {
        let of = |(scope, windows): (&Scope, &Windows)| {
            let scope = *scope;
            let window = move |(from, until)| FaultWindow { from, until, scope };
            windows.times.clone().into_iter().map(window)
        };
        let mut windows: Vec<FaultWindow> = self.windows.iter().flat_map(of).collect();
        windows.sort_unstable();
        windows
    }

    /// The crashes of a server or a client, in order.
    pub fn crashes(&self, node: NodeId) -> &[Time] {
        self.crashes.get(&node).map_or(&[], Vec::as_slice)
    }

    /// The crashes of a server or a client in a span, in order.
    pub(crate) fn crashes_in(&self, node: NodeId, from: Time, until: Time) -> &[Time] {
        let later = since(self.crashes(node), from);
        &later[..later.partition_point(|at| *at <= until)]
    }

    /// Returns true if any client was paused or down.
    pub(crate) fn has_absent_clients(&self) -> bool {
        !self.client_pauses.is_empty() || self.crashed_clients().next().is_some()
    }

    /// Clients that crashed.
    pub(crate) fn crashed_clients(&self) -> impl Iterator<Item = NodeId> {
        self.crashes.keys().copied().filter(|id| id.is_client())
    }

    /// Periods in which a client was down, in order.
    fn downtimes(&self, client: NodeId) -> impl Iterator<Item = (Time, Time)> {
        let restarts = self
            .client_restarts
            .get(&client)
            .map_or(&[][..], Vec::as_slice);
        self.crashes(client).iter().map(|crash| {
            let restart = restarts.get(restarts.partition_point(|at| at < crash));
            (*crash, restart.copied().unwrap_or(Time::NEVER))
        })
    }

    /// Periods in which a client was paused or down, in the order of their start. They can overlap.
    pub(crate) fn absences(&self, client: NodeId) -> Vec<(Time, Time)> {
        let pauses = self
            .client_pauses
            .get(&client)
            .into_iter()
            .flat_map(|it| &it.times);
        let mut all: Vec<_> = self.downtimes(client).chain(pauses.copied()).collect();
        all.shared_sort();
        all
    }

    /// The first graceful stop of a server at an instant or later.
    pub fn graceful_stop(&self, server: NodeId, from: Time) -> Option<Time> {
        since(self.graceful_stops.get(&server)?, from)
            .first()
            .copied()
    }

    /// The largest skew that matters in a span. A skew outlasts its end by twice its size, since stamps that a
    /// wrong clock has issued stay ahead of the other clocks.
    pub fn clock_skew_in(&self, from: Time, until: Time) -> Span {
        self.clock_skews.max_in(from, until)
    }

    /// Delays that the world has without faults; none if they depend on the load.
    pub fn usual_delays(&self) -> Option<UsualDelays> {
        self.usual_delays
    }

    /// Returns true if the network duplicated a message that a client sent in a span, without its end.
    pub(crate) fn has_duplicated(&self, client: NodeId, from: Time, until: Time) -> bool {
        let all = self.duplicates.get(&client).map_or(&[][..], Vec::as_slice);
        let first = since(all, from).first();
        first.is_some_and(|at| *at < until)
    }

    /// The end of the run.
    pub fn run_end(&self) -> Time {
        self.run_end
    }

    /// Returns true if servers were partitioned from each other at some instant of a span.
    pub fn was_partitioned(&self, from: Time, until: Time) -> bool {
        self.partitions.overlap(from, until)
    }

    /// Returns true if any server, or a link between servers, had a fault other than a crash at some instant of a span.
    pub(crate) fn was_disturbed(&self, from: Time, until: Time) -> bool {
        self.disturbances.overlap(from, until)
    }

    /// Returns true if a server was broken for good in a span, by a crash, a pause or a partition.
    pub(crate) fn has_broken(&self, server: NodeId, from: Time, until: Time) -> bool {
        let at = self.broken.get(&server);
        at.is_some_and(|at| (from..=until).contains(at))
    }

    /// Start of the recovery phase, once for each server that it left broken for good.
    pub fn breaks(&self) -> impl Iterator<Item = Time> {
        self.broken.values().copied()
    }

    /// The ends of the periods in which [`FaultLog::was_disturbed`] returns true.
    pub(crate) fn disturbance_ends(&self) -> impl Iterator<Item = Time> {
        self.disturbances.times.iter().map(|(_, until)| *until)
    }

    /// Returns true if a server or a client crashed in a span.
    pub(crate) fn has_crashed(&self, node: NodeId, from: Time, until: Time) -> bool {
        is_within(self.crashes(node), from, until)
    }

    /// Returns true if a client restarted in a span.
    pub fn has_restarted(&self, client: NodeId, from: Time, until: Time) -> bool {
        let restarts = self.client_restarts.get(&client);
        restarts.is_some_and(|restarts| is_within(restarts, from, until))
    }

    /// The number of the incarnation that a server or a client was in throughout a span; none if it crashed in the
    /// span.
    pub fn incarnation(&self, node: NodeId, from: Time, until: Time) -> Option<usize> {
        let crashes = self.crashes(node);
        let before = crashes.partition_point(|at| *at < from);
        (!self.has_crashed(node, from, until)).then_some(before)
    }

    /// Returns true if exactly this scope had a fault at some instant of a span.
    pub fn has_fault(&self, scope: Scope, from: Time, until: Time) -> bool {
        let windows = match scope {
            Scope::Node(node) if node.is_client() => self.client_windows.get(&node),
            scope => self.windows.get(&scope),
        };
        windows.is_some_and(|windows| windows.overlap(from, until))
    }

    /// End of the last fault that a client had in a span.
    pub(crate) fn client_fault_end(&self, client: NodeId, from: Time, until: Time) -> Option<Time> {
        let windows = self.client_windows.get(&client)?.ending_since(from);
        let begun = windows.partition_point(|(begins, _)| *begins <= until);
        windows[..begun].last().map(|(_, ends)| *ends)
    }

    /// Returns true if none of these servers had a fault in a span, nor a link between two of them.
    pub fn is_fault_free(&self, nodes: &[NodeId], from: Time, until: Time) -> bool {
        let concerns = |scope: &Scope| match scope {
            Scope::All => true,
            Scope::Node(node) => nodes.contains(node),
            Scope::Link(one, other) => nodes.contains(one) && nodes.contains(other),
        };
        let mut windows = self.windows.iter();
        windows.all(|(scope, windows)| !concerns(scope) || !windows.overlap(from, until))
    }

    /// Returns true if neither of two servers had a fault in a span, nor the link between them.
    pub(crate) fn is_directly_connected(
        &self,
        (one, other): (NodeId, NodeId),
        from: Time,
        until: Time,
    ) -> bool {
        let scopes = [
            Scope::All,
            Scope::Node(one),
            Scope::Node(other),
            Scope::link(one, other),
        ];
        !scopes.iter().any(|it| self.has_fault(*it, from, until))
    }

    /// The connectivity of two servers throughout a span. A server without a fault is connected to itself.
    pub fn connectivity(
        &self,
        one: NodeId,
        other: NodeId,
        from: Time,
        until: Time,
    ) -> Connectivity {
        let has_fault = |scope| self.has_fault(scope, from, until);
        let is_faulty = |node| has_fault(Scope::Node(node));
        if has_fault(Scope::All) || is_faulty(one) || is_faulty(other) {
            return Connectivity::Unreliable;
        }
        if one == other || !has_fault(Scope::link(one, other)) {
            return Connectivity::Direct;
        }
        let mut unvisited: Vec<NodeId> = self.servers.clone();
        unvisited.retain(|node| *node != one && !is_faulty(*node));
        let mut reached = vec![one];
        while let Some(here) = reached.pop() {
            let near = unvisited.extract_if(.., |node| !has_fault(Scope::link(here, *node)));
            reached.extend(near);
            if reached.contains(&other) {
                return Connectivity::Indirect;
            }
        }
        Connectivity::Unreliable
    }

    /// The end of the first span of a length, between `from` and `until`, in which two servers were directly connected.
    pub(crate) fn first_connected(
        &self,
        (one, other): (NodeId, NodeId),
        length: Span,
        from: Time,
        until: Time,
    ) -> Option<Time> {
        let scopes = [
            Scope::All,
            Scope::Node(one),
            Scope::Node(other),
            Scope::link(one, other),
        ];
        let of = |scope: &Scope| {
            let windows = self.windows.get(scope);
            windows.map(|windows| windows.ending_since(from))
        };
        let faults: Vec<&[(Time, Time)]> = scopes.iter().filter_map(of).collect();
        let mut gaps = gaps(faults.concat(), from, until);
        let long_enough = |gap: &(Time, Time)| gap.0 + length <= gap.1;
        gaps.find(long_enough).map(|(begins, _)| begins + length)
    }

    /// The longest spans, in order, in which no server had a fault and no link between servers. Each begins `recovery`
    /// after a fault, or when the cluster is up.
    pub(crate) fn fault_free_spans(&self, recovery: Span) -> Vec<(Time, Time)> {
        let mut faults = self.suspensions();
        faults.iter_mut().for_each(|(_, until)| *until += recovery);
        faults.push((Time::ZERO, Time::ZERO + self.startup(recovery)));
        gaps(faults, Time::ZERO, self.run_end).collect()
    }

    /// Periods that suspend a guarantee which depends on all servers, in any order.
    pub(crate) fn suspensions(&self) -> Vec<(Time, Time)> {
        let all = || {
            self.windows
                .values()
                .flat_map(|it| it.times.clone())
                .collect()
        };
        self.excuses.suspensions.clone().unwrap_or_else(all)
    }

    /// The servers without a fault of their own at the end of the run.
    pub(crate) fn healthy_at_end(&self) -> SortedSet<NodeId> {
        let is_healthy = |node: &NodeId| {
            let windows = self.windows.get(&Scope::Node(*node));
            windows.is_none_or(|windows| windows.active == 0)
        };
        let servers = self.servers.iter().copied();
        servers.filter(is_healthy).collect()
    }
}

/// Those of these instants, which are in order, that are not before `from`.
fn since(instants: &[Time], from: Time) -> &[Time] {
    &instants[instants.partition_point(|at| *at < from)..]
}

/// Returns true if any of these instants, which are in order, lies in a span.
fn is_within(instants: &[Time], from: Time, until: Time) -> bool {
    let next = since(instants, from).first();
    next.is_some_and(|at| *at <= until)
}

/// The parts of a span that lie strictly between fault windows, in order. The first and the last instant of a window
/// belong to the window.
fn gaps(
    mut windows: Vec<(Time, Time)>,
    from: Time,
    until: Time,
) -> impl Iterator<Item = (Time, Time)> {
    let instant = Span::nanos(1);
    let before = |at: Time| Time::from_nanos(at.as_nanos().saturating_sub(1));
    windows.retain(|(_, ends)| *ends >= from);
    windows.sort_unstable();
    // A sentinel after the span, so that the time after the last window is a gap too.
    windows.push((until + instant, Time::NEVER));
    let mut free = from;
    windows.into_iter().filter_map(move |(begins, ends)| {
        let begin = free;
        free = free.max(ends + instant);
        let end = before(begins).min(until);
        (begins > begin && begin <= end).then_some((begin, end))
    })
}

#[cfg(test)]
mod tests;
