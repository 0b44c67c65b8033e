//! Decides which test command starts when, and which one has run for too long. It knows no guest: the nodes ask it, and tell it what has ended.

use std::collections::BTreeSet;

use netsplit::{NodeId, Span, Time};
use netsplit_testbed::random::{Key, Purpose, Stream};

use super::commands::Kind;
use super::selection::{Selection, Test, choose};

/// The most parallel drivers that run at once.
const MOST_PARALLEL: usize = 3;
/// The time between two starts of drivers is at most that of one of these, by the seed.
pub(crate) const LONGEST_GAPS: [Span; 3] = [Span::millis(500), Span::secs(1), Span::secs(2)];
/// The start and each command get so many times the `recovery`. By default that is five minutes, for which Antithesis waits for a setup.
pub(crate) const PATIENCE: u64 = 5;
/// After faults a command may take so many times as long as without them.
pub(crate) const SLOWDOWN: u64 = 4;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stage {
    /// The system is not set up.
    Starting,
    /// A `first_` command may run.
    Preparing,
    /// The fault phase.
    Driving,
    /// The drivers end, and the servers come back.
    Draining,
    /// The last command runs.
    Checking,
    Done,
}

/// What the composer needs to know of the run.
pub(crate) struct Situation<'a> {
    pub(crate) now: Time,
    /// Whether all servers have started, and the setup is over.
    pub(crate) has_started: bool,
    /// For how long to wait for a guest to say that the system is set up; zero once one has.
    pub(crate) signal_patience: Span,
    /// The servers that are down or not ready.
    pub(crate) unready: &'a BTreeSet<NodeId>,
    /// Whether the last command runs even if they stay so.
    pub(crate) checks_anyway: bool,
    /// How long a command takes without faults; none if it does not end.
    pub(crate) calm_time: &'a dyn Fn(&Test) -> Option<Span>,
}

/// Why a command is killed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Kill {
    /// It may be: the file accepts that, or an `eventually_` command is due, which does not depend on it.
    Allowed,
    /// It does not end without faults either.
    NeverEnds,
    /// It ends within the first time without faults, and has now had the second since the last fault.
    Hangs(Span, Span),
}

/// A command that runs, or is about to.
struct Running {
    test: Test,
    /// Whether its node has started it.
    is_taken: bool,
    kill: Option<Kill>,
}

pub(crate) struct Composer {
    pub(crate) stage: Stage,
    /// When the stage began.
    since: Time,
    /// What has kept the system from being set up in time, if anything has.
    pub(crate) overdue: Option<String>,
    selection: Selection,
    /// The names of the commands that have been started.
    started: BTreeSet<String>,
    running: Vec<Running>,
    /// The driver that starts next, as soon as it may.
    next: Option<Test>,
    next_at: Time,
    /// Whether a command has not ended by itself.
    has_killed: bool,
    longest_gap: Span,
    phase: Span,
    recovery: Span,
    draws: Stream,
}

impl Composer {
    /// For a run with a fault phase and a recovery of these lengths. With a `focus`, the run is only to time the command of that name.
    pub(crate) fn new(
        seed: u64,
        (tests, focus): (Vec<Test>, Option<&str>),
        [phase, recovery]: [Span; 2],
    ) -> Composer {
        let mut draws = Key::new(seed, Purpose::Workload(u32::MAX - 1)).stream();
        let longest_gap = LONGEST_GAPS[draws.next_draw().below(LONGEST_GAPS.len() as u64) as usize];
        let mut selection = match focus {
            Some(name) => Selection::around(name, tests, &mut draws),
            None => Selection::of_seed(seed, tests, &mut draws),
        };
        Composer {
            stage: Stage::Starting,
            since: Time::ZERO,
            overdue: None,
            next: selection.singleton.take(),
            selection,
            started: BTreeSet::new(),
            running: Vec::new(),
            next_at: Time::ZERO,
            has_killed: false,
            longest_gap,
            phase,
            recovery,
            draws,
        }
    }

    /// A repeated command that fits, and one that has not run yet if there is any.
    fn choose(&mut self, fits: impl Fn(&Test) -> bool) -> Option<Test> {
        let (tests, started) = (&self.selection.repeated, &self.started);
        choose(tests, &mut self.draws, |test| {
            fits(test) && !started.contains(&test.name)
        })
        .or_else(|| choose(tests, &mut self.draws, &fits))
    }

    fn count(&self, fits: impl Fn(Kind) -> bool) -> usize {
        self.running
            .iter()
            .filter(|running| fits(running.test.kind))
            .count()
    }

    fn start(&mut self, test: Option<Test>) {
        if let Some(test) = test {
            self.started.insert(test.name.clone());
            self.running.push(Running {
                test,
                is_taken: false,
                kill: None,
            });
        }
    }

    fn enter(&mut self, stage: Stage, now: Time, first: Option<Test>) {
        (self.stage, self.since) = (stage, now);
        self.start(first);
    }

    /// Goes on as far as the situation allows, by at most one stage.
    pub(crate) fn advance(&mut self, situation: &Situation<'_>) {
        let (now, waited) = (situation.now, situation.now.since(self.since));
        match self.stage {
            Stage::Starting if situation.has_started && waited >= situation.signal_patience => {
                let first = self.selection.first.take();
                self.enter(Stage::Preparing, now, first);
            }
            Stage::Preparing if self.running.is_empty() => self.enter(Stage::Driving, now, None),
            Stage::Starting | Stage::Preparing if waited > self.recovery * PATIENCE => {
                self.overdue = Some(
                    self.late_command()
                        .unwrap_or_else(|| "the servers are not ready".to_owned()),
                );
                self.running
                    .iter_mut()
                    .for_each(|running| running.kill = Some(Kill::Allowed));
                self.enter(Stage::Done, now, None);
            }
            Stage::Driving if waited >= self.phase => self.enter(Stage::Draining, now, None),
            Stage::Driving if now >= self.next_at => self.drive(situation),
            Stage::Draining if self.running.is_empty() => {
                if situation.unready.is_empty()
                    || situation.checks_anyway && waited >= self.recovery / 2
                {
                    let Selection { last, fallback, .. } = std::mem::take(&mut self.selection);
                    let may_run = |test: &Test| test.kind == Kind::Eventually || !self.has_killed;
                    self.enter(Stage::Checking, now, last.filter(may_run).or(fallback));
                }
            }
            Stage::Checking if self.running.is_empty() => self.enter(Stage::Done, now, None),
            Stage::Draining | Stage::Checking => self.limit(waited, situation),
            _ => {}
        }
    }

    /// Marks the commands that have had their time. They have run for `waited` without faults.
    fn limit(&mut self, waited: Span, situation: &Situation<'_>) {
        let is_draining = self.stage == Stage::Draining;
        let is_eventually_due = self
            .selection
            .last
            .as_ref()
            .is_some_and(|last| last.kind == Kind::Eventually);
        for Running { test, kill, .. } in self
            .running
            .iter_mut()
            .filter(|running| running.kill.is_none())
        {
            if test.may_be_killed && (is_draining || waited >= self.recovery) {
                *kill = Some(Kill::Allowed);
            } else if waited >= self.recovery {
                *kill = match (situation.calm_time)(test) {
                    None if is_eventually_due => Some(Kill::Allowed),
                    None => Some(Kill::NeverEnds),
                    Some(calm) => (waited >= (self.recovery * PATIENCE).max(calm * SLOWDOWN))
                        .then_some(Kill::Hangs(calm, waited)),
                };
            }
        }
    }

    /// Starts the next driver if those that run allow it, and now and then an `anytime_` command.
    fn drive(&mut self, situation: &Situation<'_>) {
        let is_up = |test: &Test| !situation.unready.contains(&test.node);
        if self.next.is_none() {
            self.next = self.choose(|test| is_driver(test.kind) && is_up(test));
        }
        let (drivers, parallel) = (
            self.count(is_driver),
            self.count(|kind| kind == Kind::Parallel),
        );
        let may_start = |test: &mut Test| {
            is_up(test)
                && (drivers == 0
                    || test.kind == Kind::Parallel
                        && drivers == parallel
                        && drivers < MOST_PARALLEL)
        };
        let driver = self.next.take_if(may_start);
        self.start(driver);
        if self.count(|kind| kind == Kind::Anytime) == 0 {
            let is_due = self.draws.next_draw().below(2) == 0;
            let check = self.choose(|test| test.kind == Kind::Anytime && is_up(test));
            self.start(check.filter(|test| is_due || !self.started.contains(&test.name)));
        }
        self.next_at =
            situation.now + Span::nanos(self.draws.next_draw().below(self.longest_gap.as_nanos()));
    }

    /// Hands a node the indexes of the commands that it is to start.
    pub(crate) fn take_due(&mut self, node: NodeId) -> Vec<usize> {
        let own = self
            .running
            .iter_mut()
            .filter(|running| running.test.node == node);
        own.filter_map(|running| {
            (!std::mem::replace(&mut running.is_taken, true)).then_some(running.test.index)
        })
        .collect()
    }

    /// Why a command of a node is to be killed, if it is.
    pub(crate) fn kill(&self, node: NodeId, index: usize) -> Option<Kill> {
        self.running
            .iter()
            .find(|running| (running.test.node, running.test.index) == (node, index))?
            .kill
    }

    /// Notes the end of one copy of a command.
    pub(crate) fn on_end(&mut self, node: NodeId, index: usize, is_killed: bool) {
        let is_it = |running: &Running| {
            running.is_taken && (running.test.node, running.test.index) == (node, index)
        };
        let place = self.running.iter().position(is_it);
        place.map(|place| self.running.remove(place));
        self.has_killed |= is_killed;
    }

    /// Forgets the commands of a node that has gone down.
    pub(crate) fn on_down(&mut self, node: NodeId) {
        self.has_killed |= self
            .running
            .extract_if(.., |running| running.test.node == node)
            .count()
            > 0;
    }

    /// Whether a command runs on after the fault phase.
    pub(crate) fn is_busy_after_faults(&self) -> bool {
        self.stage > Stage::Driving && self.running.iter().any(|running| running.kill.is_none())
    }

    /// Whether a command of this name has been started.
    pub(crate) fn has_started(&self, name: &str) -> bool {
        self.started.contains(name)
    }

    fn late_command(&self) -> Option<String> {
        Some(format!(
            "the test command `{}` has not ended",
            self.running.first()?.test.name
        ))
    }

    /// What keeps the run from its end, if anything does.
    pub(crate) fn unfinished(&self) -> Option<String> {
        let last = self
            .selection
            .last
            .as_ref()
            .map(|_| "the last test command has not run".to_owned());
        self.late_command()
            .or(last)
            .filter(|_| self.stage != Stage::Done)
    }
}

fn is_driver(kind: Kind) -> bool {
    matches!(kind, Kind::Parallel | Kind::Serial | Kind::Singleton)
}

#[cfg(test)]
mod tests {
    use super::*;

    const KINDS: [Kind; 7] = [
        Kind::First,
        Kind::Parallel,
        Kind::Serial,
        Kind::Singleton,
        Kind::Anytime,
        Kind::Eventually,
        Kind::Finally,
    ];

    /// The commands of a run in the order of their starts, each with those that ran then. Each takes 1.5 s.
    fn starts(seed: u64) -> Vec<(Kind, Vec<Kind>)> {
        let node = NodeId::server(1);
        let test = |(index, kind): (usize, &Kind)| Test {
            node,
            index,
            template: String::new(),
            kind: *kind,
            name: index.to_string(),
            may_be_killed: false,
        };
        let mut composer = Composer::new(
            seed,
            (KINDS.iter().enumerate().map(test).collect(), None),
            [Span::secs(10), Span::secs(20)],
        );
        let (mut running, mut starts, mut now) =
            (Vec::<(usize, Time)>::new(), Vec::new(), Time::ZERO);
        while composer.stage != Stage::Done {
            now += Span::millis(50);
            composer.advance(&Situation {
                now,
                has_started: true,
                signal_patience: Span::ZERO,
                checks_anyway: false,
                calm_time: &|_| None,
                unready: &BTreeSet::new(),
            });
            for index in composer.take_due(node) {
                starts.push((
                    KINDS[index],
                    running.iter().map(|(other, _)| KINDS[*other]).collect(),
                ));
                running.push((index, now + Span::millis(1500)));
            }
            running
                .extract_if(.., |(_, end)| *end <= now)
                .for_each(|(index, _)| composer.on_end(node, index, false));
        }
        starts
    }

    #[test]
    fn first_seeds_run_every_command() {
        let tests = KINDS.map(|kind| (String::new(), format!("{kind:?}"), kind));
        let seeds = crate::harness::selection::seeds_to_run_all(&tests) as u64;
        let seen = Vec::from_iter((0..seeds).flat_map(starts).map(|start| start.0));
        assert_eq!(seeds, 2);
        assert!(KINDS.iter().all(|kind| seen.contains(kind)), "{seen:?}");
    }

    #[test]
    fn each_prefix_keeps_its_company_and_all_are_run() {
        let mut seen = Vec::new();
        for starts in (0..60).map(starts) {
            let kinds = Vec::from_iter(starts.iter().map(|start| start.0));
            let count =
                |fits: &dyn Fn(Kind) -> bool| kinds.iter().filter(|kind| fits(**kind)).count();
            let is_last = |kind| [Kind::Eventually, Kind::Finally].contains(&kind);
            assert_eq!(
                (
                    kinds[0],
                    count(&|kind| kind == Kind::First),
                    count(&is_last)
                ),
                (Kind::First, 1, 1)
            );
            assert!(is_last(kinds[kinds.len() - 1]));
            assert!(!kinds.contains(&Kind::Singleton) || count(&is_driver) == 1);
            for (kind, others) in &starts {
                let allowed = match kind {
                    Kind::Parallel => &[Kind::Parallel, Kind::Anytime][..],
                    Kind::Serial | Kind::Singleton => &[Kind::Anytime],
                    Kind::Anytime => &[Kind::Parallel, Kind::Serial, Kind::Singleton],
                    _ => &[],
                };
                assert!(
                    others.iter().all(|other| allowed.contains(other)),
                    "{kind:?} beside {others:?}"
                );
            }
            seen.extend(starts);
        }
        assert!(
            KINDS
                .iter()
                .all(|kind| seen.iter().any(|start| start.0 == *kind))
        );
        assert!(seen.contains(&(Kind::Parallel, vec![Kind::Parallel])));
    }
}
