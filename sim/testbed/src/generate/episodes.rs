//! Scenarios for a system whose replicas converge. They consist of *episodes*: clients write under one motif, and are then silent until the
//! replicas have been compared. So no later write, restart or periodic repair hides what the motif has done.
//!
//! A silence costs next to no processor time, so the scenario lasts as long as its episodes need.

use netsplit::{OpKind, Span};
use toml::{Table, Value};

use super::is_fault_free;
use super::plan::PlannedLoad;
use super::stage::Stage;
use crate::random::rng::Rng;
use crate::scenario::Setup;

/// Percentage of the scenarios with faults that have episodes. The others have the faults of any system, of every kind.
const SHARE: usize = 90;

/// A silence outlasts the bound by this, and by twice the start of a server. Operations must end, servers start, and keys be read.
const SPARE_TIME: Span = Span::secs(2);

/// Operations a second while a motif is under way, and in a burst.
pub(super) const BUSY: u32 = 80;
pub(super) const BURST: u32 = 1500;

/// Clients work throughout a fault that is shorter than this, and otherwise only at its beginning and its end.
const LONGEST_WORK: Span = Span::millis(1500);

/// The period that a system without any known timer is taken to have.
const ASSUMED_TIMER: Span = Span::secs(5);

/// Whether the scenario of a seed has episodes.
pub(super) fn is_chosen(setup: &Setup, seed: u64) -> bool {
    setup.contract.converges_within.is_some()
        && setup.workload.clients > 0
        && !is_fault_free(seed)
        && Rng::of("episodes", seed).often(SHARE)
}

/// An episode grows at the end of its window: each phase of load moves that end.
impl Stage<'_> {
    /// The time that the episode has reached.
    pub(super) fn now(&self) -> Span {
        self.window.end
    }

    /// A length between so many milliseconds.
    pub(super) fn millis(&mut self, least: u32, most: u32) -> Span {
        Span::millis(self.rng.between(least, most).into())
    }

    /// Lets clients work at a rate for some time.
    pub(super) fn work(&mut self, lasts: Span, rate: u32) {
        self.add_load(lasts, rate, None);
    }

    /// The same without reads.
    pub(super) fn write(&mut self, lasts: Span, rate: u32) {
        let mix = self.plan.settings.at(&["workload", "mix"]);
        let mut mix = mix.and_then(Value::as_table).cloned().unwrap_or_default();
        let is_write = |name: &str| {
            let mut operations = self.mode.operations.iter();
            operations.any(|it| it.name == name && it.does != OpKind::Read)
        };
        mix.retain(|name, _| is_write(name));
        self.add_load(lasts, rate, Some(mix).filter(|mix| !mix.is_empty()));
    }

    pub(super) fn rest(&mut self, lasts: Span) {
        self.work(lasts, 0);
    }

    fn add_load(&mut self, lasts: Span, rate: u32, mix: Option<Table>) {
        let (at, rate) = (self.now(), format!("{rate}/s"));
        self.window.end = at + lasts;
        match self.plan.loads.last_mut() {
            _ if lasts == Span::ZERO => {}
            Some(last)
                if last.at + last.lasts == at && (&last.rate, &last.mix) == (&rate, &mix) =>
            {
                last.lasts = last.lasts + lasts;
            }
            _ => self.plan.loads.push(PlannedLoad {
                at,
                lasts,
                rate,
                mix,
            }),
        }
    }

    /// Lets clients work during a fault that begins now.
    pub(super) fn work_during(&mut self, lasts: Span) {
        if lasts <= LONGEST_WORK {
            return self.work(lasts, BUSY);
        }
        let first = self.millis(300, 900);
        let last = self.rng.one(&[Span::ZERO, Span::millis(300)]);
        self.work(first, BUSY);
        self.rest(lasts - first - last);
        self.work(last, BUSY);
    }

    /// Mostly lets clients go on for a moment after a fault, so that writes meet the repair.
    pub(super) fn work_on(&mut self) {
        if self.rng.often(60) {
            let lasts = self.millis(20, 500);
            self.work(lasts, BUSY);
        }
    }

    /// Keeps clients silent until all faults have ended, and the replicas have been compared.
    pub(super) fn compare(&mut self) {
        let bound = self.setup.contract.converges_within.unwrap_or_default();
        let start = self.pace.start.unwrap_or_default();
        self.rest_until_calm();
        self.rest(Span::millis(
            (bound + start * 2 + SPARE_TIME).as_nanos() / 1_000_000,
        ));
    }

    pub(super) fn rest_until_calm(&mut self) {
        let ends = self.plan.faults.iter().map(|fault| {
            let later = [fault.delay, fault.lasts].into_iter().flatten();
            fault.at.max + later.map(|range| range.max).sum()
        });
        let last = ends.max().unwrap_or_default();
        self.rest(last - self.now().min(last));
    }

    /// A weight for a motif that needs streams to fill, or messages of some size. It is higher if the scenario has either.
    pub(super) fn if_streams_fill(&self, weight: usize) -> usize {
        let paths = [["workload", "other_values"], ["network", "window"]];
        match paths
            .iter()
            .any(|path| self.plan.settings.at(path).is_some())
        {
            true => weight * 3,
            false => weight,
        }
    }

    /// The longest period of the system's timers.
    pub(super) fn longest_timer(&self) -> Span {
        self.pace.timers.last().copied().unwrap_or(ASSUMED_TIMER)
    }

    /// The length of a fault: a moment, or about one period of a timer, which may be a timeout.
    pub(super) fn length_of_fault(&mut self) -> Span {
        if self.rng.often(50) {
            return self.rng.span(Span::millis(200), Span::secs(3));
        }
        let timer = match &self.pace.timers[..] {
            [] => ASSUMED_TIMER,
            timers => self.rng.one(timers),
        };
        self.part_of(timer, 50, 250).max(Span::millis(100))
    }

    /// Between so many hundredths of a length, in whole milliseconds.
    pub(super) fn part_of(&mut self, whole: Span, least: u32, most: u32) -> Span {
        let hundredths = u64::from(self.rng.between(least, most));
        Span::millis((whole * hundredths / 100).as_nanos() / 1_000_000)
    }
}
