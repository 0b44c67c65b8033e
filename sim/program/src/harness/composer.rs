//! Decides which test command starts when. It knows no guest: the nodes ask it, and tell it what has ended.

use std::collections::BTreeSet;

use netsplit::{NodeId, Span, Time};
use netsplit_testbed::random::{Key, Purpose, Stream};

use super::commands::Kind;

/// The most parallel drivers that run at once.
const MOST_PARALLEL: usize = 3;
/// The time between two starts of drivers is at most that of one of these, by the seed.
const LONGEST_GAPS: [Span; 3] = [Span::millis(500), Span::secs(1), Span::secs(2)];

/// A test command of a node.
#[derive(Clone)]
pub(crate) struct Test {
    pub(crate) node: NodeId,
    /// Its index among those of the node.
    pub(crate) index: usize,
    pub(crate) template: String,
    pub(crate) kind: Kind,
    pub(crate) name: String,
}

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
    /// Whether a guest is expected to say that the system is set up, and has not.
    pub(crate) awaits_signal: bool,
    /// The servers that are down or not ready.
    pub(crate) unready: &'a BTreeSet<NodeId>,
}

pub(crate) struct Composer {
    pub(crate) stage: Stage,
    /// When the stage began.
    since: Time,
    /// Whether the system was not set up in time.
    pub(crate) is_overdue: bool,
    /// The commands that this run has chosen.
    tests: Vec<Test>,
    /// Those that run or are about to, each with whether its node has taken it.
    running: Vec<(Test, bool)>,
    /// The driver that starts next, as soon as it may.
    next: Option<Test>,
    next_at: Time,
    /// Whether a command has not ended by itself.
    has_killed: bool,
    /// Whether all commands that run are to be killed.
    pub(crate) kills: bool,
    longest_gap: Span,
    phase: Span,
    recovery: Span,
    draws: Stream,
}

impl Composer {
    /// For a run with a fault phase and a recovery of these lengths.
    pub(crate) fn new(seed: u64, tests: Vec<Test>, [phase, recovery]: [Span; 2]) -> Composer {
        let mut draws = Key::new(seed, Purpose::Workload(u32::MAX - 1)).stream();
        let mut composer = Composer {
            stage: Stage::Starting,
            since: Time::ZERO,
            is_overdue: false,
            tests,
            running: Vec::new(),
            next: None,
            next_at: Time::ZERO,
            has_killed: false,
            kills: false,
            longest_gap: LONGEST_GAPS[draws.next_draw().below(LONGEST_GAPS.len() as u64) as usize],
            phase,
            recovery,
            draws,
        };
        let template = composer.choose(|_| true).map(|test| test.template);
        composer
            .tests
            .retain(|test| Some(&test.template) == template.as_ref());
        let driver = composer.choose(|test| is_driver(test.kind));
        let singleton = driver.filter(|test| test.kind == Kind::Singleton);
        composer.tests.retain(|test| {
            test.kind != Kind::Singleton && (singleton.is_none() || !is_driver(test.kind))
        });
        composer.next = singleton;
        composer
    }

    fn choose(&mut self, fits: impl Fn(&Test) -> bool) -> Option<Test> {
        let all = Vec::from_iter(self.tests.iter().filter(|test| fits(test)));
        all.get(self.draws.next_draw().below(all.len().max(1) as u64) as usize)
            .copied()
            .cloned()
    }

    fn count(&self, fits: impl Fn(Kind) -> bool) -> usize {
        self.running
            .iter()
            .filter(|(test, _)| fits(test.kind))
            .count()
    }

    fn enter(&mut self, stage: Stage, now: Time, first: Option<Test>) {
        (self.stage, self.since) = (stage, now);
        self.running.extend(first.map(|test| (test, false)));
    }

    /// Goes on as far as the situation allows, by at most one stage.
    pub(crate) fn advance(&mut self, situation: &Situation<'_>) {
        let (now, waited) = (situation.now, situation.now.since(self.since));
        match self.stage {
            Stage::Starting
                if situation.has_started
                    && (!situation.awaits_signal || waited > self.recovery) =>
            {
                let first = self.choose(|test| test.kind == Kind::First);
                self.enter(Stage::Preparing, now, first);
            }
            Stage::Preparing if self.running.is_empty() => self.enter(Stage::Driving, now, None),
            Stage::Starting | Stage::Preparing if waited > self.recovery * 2 => {
                (self.is_overdue, self.kills) = (true, true);
                self.enter(Stage::Done, now, None);
            }
            Stage::Driving if waited >= self.phase => {
                let last =
                    self.choose(|test| [Kind::Eventually, Kind::Finally].contains(&test.kind));
                self.kills = last
                    .as_ref()
                    .is_some_and(|test| test.kind == Kind::Eventually);
                self.next = last;
                self.enter(Stage::Draining, now, None);
            }
            Stage::Driving if now >= self.next_at => self.drive(situation),
            Stage::Draining => {
                // The other half of the recovery is for the last command.
                let is_late = waited >= self.recovery / 2;
                self.kills |= is_late;
                if self.running.is_empty() && (is_late || situation.unready.is_empty()) {
                    let last = self
                        .next
                        .take()
                        .filter(|test| test.kind == Kind::Eventually || !self.has_killed);
                    let last = last.or_else(|| self.choose(|test| test.kind == Kind::Eventually));
                    self.kills = false;
                    self.enter(Stage::Checking, now, last);
                }
            }
            Stage::Checking if self.running.is_empty() => self.enter(Stage::Done, now, None),
            _ => {}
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
        self.running
            .extend(self.next.take_if(may_start).map(|test| (test, false)));
        if self.count(|kind| kind == Kind::Anytime) == 0 && self.draws.next_draw().below(2) == 0 {
            let check = self.choose(|test| test.kind == Kind::Anytime && is_up(test));
            self.running.extend(check.map(|test| (test, false)));
        }
        self.next_at =
            situation.now + Span::nanos(self.draws.next_draw().below(self.longest_gap.as_nanos()));
    }

    /// Hands a node the indexes of the commands that it is to start.
    pub(crate) fn take_due(&mut self, node: NodeId) -> Vec<usize> {
        let own = self
            .running
            .iter_mut()
            .filter(|(test, _)| test.node == node);
        own.filter_map(|(test, is_taken)| {
            (!std::mem::replace(is_taken, true)).then_some(test.index)
        })
        .collect()
    }

    /// Notes the end of one copy of a command.
    pub(crate) fn on_end(&mut self, node: NodeId, index: usize, is_killed: bool) {
        let place = self
            .running
            .iter()
            .position(|(test, is_taken)| *is_taken && (test.node, test.index) == (node, index));
        place.map(|place| self.running.remove(place));
        self.has_killed |= is_killed;
    }

    /// Forgets the commands of a node that has gone down.
    pub(crate) fn on_down(&mut self, node: NodeId) {
        self.has_killed |= self
            .running
            .extract_if(.., |(test, _)| test.node == node)
            .count()
            > 0;
    }

    /// What keeps the run from its end, if anything does.
    pub(crate) fn unfinished(&self) -> Option<String> {
        match self.running.first() {
            _ if self.stage == Stage::Done => None,
            Some((test, _)) => Some(format!("the test command `{}` has not ended", test.name)),
            None => {
                (!self.tests.is_empty()).then(|| "the last test command has not run".to_owned())
            }
        }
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
            name: String::new(),
        };
        let mut composer = Composer::new(
            seed,
            KINDS.iter().enumerate().map(test).collect(),
            [Span::secs(10), Span::secs(20)],
        );
        let (mut running, mut starts, mut now) =
            (Vec::<(usize, Time)>::new(), Vec::new(), Time::ZERO);
        while composer.stage != Stage::Done {
            now += Span::millis(50);
            composer.advance(&Situation {
                now,
                has_started: true,
                awaits_signal: false,
                unready: &BTreeSet::new(),
            });
            for index in composer.take_due(node) {
                starts.push((
                    KINDS[index],
                    running.iter().map(|(other, _)| KINDS[*other]).collect(),
                ));
                running.push((index, now + Span::millis(1500)));
            }
            let kills = composer.kills;
            running
                .extract_if(.., |(_, end)| kills || *end <= now)
                .for_each(|(index, _)| composer.on_end(node, index, kills));
        }
        starts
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
