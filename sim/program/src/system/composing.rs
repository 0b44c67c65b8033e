//! The harness of a run: what its composer is told, and what its guests report.

use netsplit::{NegativeControl, NodeId, Outbox, Span};
use netsplit_testbed::scenario::Setup;
use netsplit_testbed::world::director::Order;

use super::calm;
use super::description::Description;
use super::mode::{COMMANDS_SUCCEED, Event, System};
use super::shared::{Aim, Run, world_time};
use crate::harness::assertions::Reported;
use crate::harness::commands::OWN_TEMPLATE;
use crate::harness::composer::{Composer, PATIENCE, Situation, Stage};
use crate::harness::selection::Test;

pub(super) fn composer(system: &Description, setup: &Setup, seed: u64, aim: &Aim) -> Composer {
    let mut tests = system.tests();
    for test in &mut tests {
        test.may_be_killed = [&test.name, COMMANDS_SUCCEED]
            .into_iter()
            .any(|name| setup.expect.is_untested(name));
    }
    // A command that is frozen with its server would hang without having noticed anything.
    tests.retain(|test| {
        *aim != Aim::Control(NegativeControl::Freeze) || system.class(test.node).is_driver
    });
    let focus = match aim {
        Aim::Command(name) => Some(name.as_str()),
        _ => None,
    };
    Composer::new(
        seed,
        (tests, focus),
        [setup.length, system.options.recovery],
    )
}

impl Run {
    /// Lets the composer go on, and begins the fault phase when it says so.
    pub(crate) fn compose(&mut self) {
        let (now, recovery) = (world_time(), self.system.options.recovery);
        let mut files = self
            .system
            .servers
            .values()
            .flat_map(|versions| &versions[0].tests);
        let has_tests = files.clone().next().is_some();
        let needs_signal = !self.guests.assertions.is_set_up
            && files.any(|(file, _)| file.template != OWN_TEMPLATE);
        let may_signal = !self.guests.assertions.is_set_up
            && self.guests.assertions.has_lines
            && !self.system.services.is_empty();
        let calm_time = |test: &Test| match &self.aim {
            Aim::Test => calm::time_of_command(&self.source, &test.name),
            Aim::Command(name) if *name != test.name => None,
            _ => Some(Span::ZERO),
        };
        let situation = Situation {
            now,
            has_started: self.is_set_up() && self.starting.is_empty(),
            signal_patience: match (needs_signal, may_signal, has_tests) {
                (true, ..) | (_, true, true) => recovery * PATIENCE,
                (_, true, false) => recovery,
                (false, false, _) => Span::ZERO,
            },
            unready: &self.unready,
            checks_anyway: self.is_control(),
            calm_time: &calm_time,
        };
        let Some(composer) = &mut self.composer else {
            return;
        };
        let before = composer.stage;
        composer.advance(&situation);
        self.lacks_signal |=
            needs_signal && before == Stage::Starting && composer.stage == Stage::Preparing;
        self.overdue = self.overdue.take().or_else(|| composer.overdue.clone());
        let is_busy = composer.is_busy_after_faults();
        self.advance_suite();
        self.advance_discovery();
        let is_busy = is_busy || self.suite.as_ref().is_some_and(|suite| suite.is_busy(now));
        if is_busy && now >= self.postponed + recovery / 16 {
            self.postponed = now;
            self.orders.push(Order::Postpone);
        }
        self.end_shared_start();
        if before < Stage::Driving && self.has_reached(Stage::Driving) {
            self.orders.push(Order::SetUp);
        }
    }

    /// Tells the test commands and the suite that the program of a node runs no more.
    pub(crate) fn on_down(&mut self, node: NodeId) {
        if let Some(composer) = &mut self.composer {
            composer.on_down(node);
        }
        if let Some(suite) = &mut self.suite {
            suite.on_down(node, world_time());
        }
    }

    /// What keeps the test commands or the suite from their end, if anything does.
    pub(crate) fn unfinished_tests(&self) -> Option<String> {
        let is_late = self.suite.as_ref().is_some_and(|suite| !suite.is_done());
        let of_suite = is_late.then(|| "the test suite has not passed".to_owned());
        self.composer.as_ref()?.unfinished().or(of_suite)
    }

    /// Takes what a guest has asserted, or written of a history.
    pub(crate) fn take_reports(
        &mut self,
        node: NodeId,
        reports: [Vec<u8>; 2],
        out: &mut Outbox<System>,
    ) {
        let is_driver = node.is_client() || self.system.class(node).is_driver;
        for reported in self.guests.take_reports(node, is_driver, reports) {
            match reported {
                Reported::Failure(_) => {}
                Reported::Calm(span) => self.orders.push(Order::Calm(span)),
                Reported::Event(name) => self.note(name, out),
            }
        }
    }

    /// Reports an event, if the scenario has one with this name.
    pub(crate) fn note(&self, name: String, out: &mut Outbox<System>) {
        let mut events = self.system.vocabulary.events.iter();
        if let Some(kind) = events.position(|known| *known == name) {
            let name = name.into();
            out.note(Event { kind, name });
        }
    }
}
