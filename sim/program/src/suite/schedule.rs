//! Decides when the suite runs, and in which of its two containers. It knows no guest: the nodes ask it, and tell it what has ended.

use std::sync::Arc;

use netsplit::{NodeId, Span, Time};
use netsplit_testbed::random::{Key, Purpose, Stream};

use super::rehearsal::Rehearsal;
use super::report::{Case, Finished};
use super::wire::Wire;
use crate::harness::composer::{LONGEST_GAPS, PATIENCE, SLOWDOWN, Stage};

/// The suite is tried again so long after its first failure without faults, and then four times as late each time.
const FIRST_RETRY: Span = Span::secs(1);

/// When faults have stayed as they are for so long, the runs of the suite get rarer.
const MONOTONY: Span = Span::secs(5);

/// What the runs of the suite are for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Plan {
    /// They go on while the faults last, and until one passes after them.
    Test,
    /// The same under faults that never end. A suite that hangs then has noticed them.
    Control,
    /// One, another, and then two at once.
    Rehearsal,
    /// So many, as in a test.
    Count(usize),
    /// One that is killed after so many requests, and then a whole one.
    Interrupted(usize),
    /// One after another. The run with this number stands still for this time after each request in this range, while its clock goes on.
    Slow(usize, [usize; 2], Span),
    /// As in a test, but the run with this number stands still from the first time on. The faults end at the second time, and the run goes on
    /// when the system has had all its time to recover.
    Patient(usize, [Time; 2]),
}

impl Plan {
    /// Whether a trial is over when this run has ended.
    pub(crate) fn ends_with(self, run: &Finished) -> bool {
        match self {
            Plan::Patient(number, _) | Plan::Slow(number, ..) => number == run.number,
            Plan::Interrupted(_) => run.number == 1,
            _ => run.hangs,
        }
    }

    fn has_faults(self) -> bool {
        matches!(self, Plan::Test | Plan::Control | Plan::Patient(..))
    }
}

/// A run of the suite that has not ended.
struct Running {
    number: usize,
    started: Time,
    had_company: bool,
    is_decisive: bool,
    wire: Wire,
}

/// One of the containers.
struct Lane {
    node: NodeId,
    running: Option<Running>,
    due: Option<Time>,
    draws: Stream,
}

/// How far a patient run has come.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Hold {
    Ahead,
    Since(Time),
    Lasted(Span),
}

pub(crate) struct Schedule {
    plan: Plan,
    pub(crate) rehearsal: Arc<Rehearsal>,
    lanes: [Lane; 2],
    started: usize,
    last_start: Time,
    /// When the faults ended.
    calm_since: Option<Time>,
    retry: Span,
    hold: Hold,
    /// How many requests a slow run has made, and when it goes on after the last.
    slowed: (usize, Time),
    is_done: bool,
    longest_gap: Span,
    overlaps: bool,
    phase: Span,
    recovery: Span,
}

impl Schedule {
    /// For a run with a fault phase and a recovery of these lengths.
    pub(crate) fn new(
        (seed, plan): (u64, Plan),
        nodes: [NodeId; 2],
        rehearsal: Arc<Rehearsal>,
        [phase, recovery]: [Span; 2],
    ) -> Schedule {
        let [mut choices, first, second] =
            [2, 3, 4].map(|index| Key::new(seed, Purpose::Workload(u32::MAX - index)).stream());
        let lane = |node, draws| Lane {
            node,
            running: None,
            due: None,
            draws,
        };
        Schedule {
            plan,
            lanes: [lane(nodes[0], first), lane(nodes[1], second)],
            started: 0,
            last_start: Time::ZERO,
            calm_since: None,
            retry: FIRST_RETRY,
            hold: Hold::Ahead,
            slowed: (0, Time::ZERO),
            is_done: false,
            longest_gap: LONGEST_GAPS
                [choices.next_draw().below(LONGEST_GAPS.len() as u64) as usize],
            overlaps: choices.next_draw().below(2) == 0 && rehearsal.overlaps(),
            rehearsal,
            phase,
            recovery,
        }
    }

    fn lane(&mut self, node: NodeId) -> &mut Lane {
        &mut self.lanes[usize::from(self.lanes[1].node == node)]
    }

    fn is_idle(&self) -> bool {
        self.lanes
            .iter()
            .all(|lane| lane.running.is_none() && lane.due.is_none())
    }

    fn draw(&mut self, lane: usize, longest: Span) -> Span {
        Span::nanos(
            self.lanes[lane]
                .draws
                .next_draw()
                .below(longest.as_nanos().max(1)),
        )
    }

    /// Plans the next run. `is_well` says whether all servers are ready, or are not to be waited for.
    pub(crate) fn advance(&mut self, now: Time, stage: Stage, is_well: bool) {
        if stage < Stage::Driving || self.is_done {
            return;
        }
        let faults_last = match self.plan {
            plan if !plan.has_faults() => true,
            Plan::Patient(_, [_, end]) if now >= end => false,
            _ => stage == Stage::Driving,
        };
        if !faults_last && self.calm_since.is_none() {
            self.calm_since = Some(now);
            self.lanes[1].due = None;
            self.lanes[0].due.take_if(|_| self.started > 0);
        }
        if let Hold::Since(since) = self.hold {
            if is_well && self.has_recovered(now) {
                self.hold = Hold::Lasted(now.since(since));
            }
            return;
        }
        let (is_idle, is_first) = (self.is_idle(), self.started == 0);
        match self.plan {
            Plan::Rehearsal if is_idle => {
                self.is_done = self.started > 2;
                self.lanes[0].due = (!self.is_done).then_some(now);
                self.lanes[1].due = (self.started == 2).then_some(now);
            }
            Plan::Interrupted(_) | Plan::Slow(..) if is_idle => self.lanes[0].due = Some(now),
            Plan::Rehearsal | Plan::Interrupted(_) | Plan::Slow(..) => {}
            Plan::Count(runs) if self.started >= runs => self.is_done = is_idle,
            _ if !self.rehearsal.repeats() && !is_first => self.is_done = is_idle,
            // The servers of a control are frozen by the end of its fault phase.
            Plan::Control if !self.rehearsal.repeats() && faults_last => {}
            // The only run begins where faults are likely.
            _ if !self.rehearsal.repeats() && is_idle => {
                self.lanes[0].due = Some(now + self.draw(0, self.phase / 2))
            }
            _ if faults_last && self.lanes[0].running.is_none() && self.lanes[0].due.is_none() => {
                self.plan_round(now)
            }
            _ if !faults_last && is_idle && is_well => self.lanes[0].due = Some(now),
            _ => {}
        }
    }

    /// Plans a run under faults, and now and then a second one that begins with it or within it.
    fn plan_round(&mut self, now: Time) {
        let due = now + self.draw(0, self.longest_gap);
        self.lanes[0].due = Some(due);
        let (choice, offset) = (
            self.lanes[1].draws.next_draw().below(4),
            self.draw(1, self.rehearsal.took),
        );
        // Tests that pass only in the first run must have the system to themselves there.
        if self.overlaps && self.started > 0 && choice < 2 && self.lanes[1].running.is_none() {
            self.lanes[1].due = Some(due + offset * choice);
        }
    }

    fn has_recovered(&self, now: Time) -> bool {
        self.calm_since
            .is_some_and(|since| now >= since + self.recovery)
    }

    /// Whether a node is to start the suite now. A long fault that has been `steady_since` a time gets a run whenever its age has doubled.
    pub(crate) fn take_due(&mut self, node: NodeId, now: Time, steady_since: Option<Time>) -> bool {
        let is_needless = |since: Time| {
            now >= since + MONOTONY && now.since(since) < self.last_start.since(since) * 2
        };
        if steady_since.is_some_and(is_needless)
            || self.lane(node).due.take_if(|due| *due <= now).is_none()
        {
            return false;
        }
        self.last_start = now;
        let mut others = self
            .lanes
            .iter_mut()
            .filter_map(|lane| lane.running.as_mut());
        let running = Running {
            number: self.started,
            started: now,
            had_company: others
                .next()
                .map(|other| other.had_company = true)
                .is_some(),
            is_decisive: self.has_recovered(now),
            wire: Wire::default(),
        };
        (self.lane(node).running, self.started) = (Some(running), self.started + 1);
        true
    }

    /// Whether the run on a node is the one that a patient plan holds.
    fn is_chosen(&self, node: NodeId) -> bool {
        let running = self
            .lanes
            .iter()
            .find(|lane| lane.node == node)
            .and_then(|lane| lane.running.as_ref());
        matches!((self.plan, running), (Plan::Patient(number, _), Some(running)) if running.number == number)
    }

    /// Whether the guest of a node stands still.
    pub(crate) fn is_held(&mut self, node: NodeId, now: Time) -> bool {
        if let Plan::Slow(number, [first, end], delay) = self.plan {
            let running = self.lane(node).running.as_ref();
            let running = running.filter(|running| running.number == number);
            let requests = running.map_or(0, |running| running.wire.requests().min(end));
            if requests > first.max(self.slowed.0) {
                self.slowed = (requests, now + delay);
            }
            return now < self.slowed.1;
        }
        let is_chosen = self.is_chosen(node);
        if let (Plan::Patient(_, [from, _]), Hold::Ahead) = (self.plan, self.hold)
            && is_chosen
            && now >= from
        {
            self.hold = Hold::Since(now);
        }
        is_chosen && matches!(self.hold, Hold::Since(_))
    }

    /// How far the clock of a node is behind, since its guest has stood still.
    pub(crate) fn lag(&self, node: NodeId, now: Time) -> Span {
        match self.hold {
            Hold::Since(since) if self.is_chosen(node) => now.since(since),
            Hold::Lasted(span) if self.is_chosen(node) => span,
            _ => Span::ZERO,
        }
    }

    /// What the run on a node has met, with the time of its clock.
    pub(crate) fn wire(&mut self, node: NodeId, now: Time) -> Option<(&mut Wire, Time)> {
        let own = Time::ZERO + (now.since(Time::ZERO) - self.lag(node, now));
        let lane = self.lanes.iter_mut().find(|lane| lane.node == node)?;
        Some((&mut lane.running.as_mut()?.wire, own))
    }

    /// The time that the suite gets without faults.
    fn limit(&self) -> Span {
        let patience = if self.plan == Plan::Control {
            1
        } else {
            PATIENCE
        };
        (self.recovery * patience).max(self.rehearsal.took * SLOWDOWN)
    }

    /// Whether the run on a node has had that time.
    pub(crate) fn hangs(&mut self, node: NodeId, now: Time) -> bool {
        let calm_since = match self.plan {
            plan if !plan.has_faults() => Some(self.slowed.1),
            _ => self.calm_since,
        };
        let limit = self.limit() + self.lag(node, now);
        let running = self.lane(node).running.as_ref().zip(calm_since);
        running.is_some_and(|(running, since)| now >= running.started.max(since) + limit)
    }

    /// Whether the plan kills the run on a node before its last request leaves.
    pub(crate) fn interrupts(&mut self, node: NodeId) -> bool {
        let (plan, running) = (self.plan, self.lane(node).running.as_ref());
        matches!((plan, running), (Plan::Interrupted(requests), Some(running)) if running.number == 0 && running.wire.requests() > requests)
    }

    /// Ends the run on a node. `read` gets its time, and returns its tests.
    pub(crate) fn on_end(
        &mut self,
        node: NodeId,
        now: Time,
        hangs: bool,
        read: impl FnOnce(Span) -> Vec<Case>,
    ) -> Option<Finished> {
        let (wire, ended) = self.wire(node, now)?;
        wire.end_lookup(ended);
        let Running {
            number,
            started,
            had_company,
            is_decisive,
            wire,
        } = self.lane(node).running.take()?;
        let cases = read(ended.since(started));
        if let Some(since) = self.calm_since.filter(|since| started >= *since) {
            let mut failed = cases.iter().filter(|case| case.failure.is_some());
            self.is_done =
                is_decisive || failed.all(|case| self.rehearsal.is_left_out(number, &case.name));
            let retry = (now + self.retry).min(since + self.recovery);
            (self.lanes[0].due, self.retry) = ((!self.is_done).then_some(retry), self.retry * 4);
        }
        Some(Finished {
            number,
            started,
            ended,
            had_company,
            is_decisive,
            hangs,
            cases,
            wire,
        })
    }

    /// Takes the end of a node's program, or of its machine.
    pub(crate) fn on_down(&mut self, node: NodeId, now: Time) {
        for own in [0, 1].map(|index| self.lanes[index].node) {
            if own == node {
                self.lane(node).running = None;
            } else if let Some((wire, now)) = self.wire(own, now) {
                wire.on_down(now, node);
            }
        }
    }

    pub(crate) fn is_done(&self) -> bool {
        self.is_done
    }

    /// Whether the suite needs more time, although the faults are over. It does not while it waits for a server.
    pub(crate) fn is_busy(&self, now: Time) -> bool {
        match self.hold {
            Hold::Since(_) => !self.has_recovered(now),
            _ => !self.is_done && !self.is_idle(),
        }
    }
}
