//! The test commands and the health check of a server.

use netsplit::{Outbox, Span};
use netsplit_supervisor::{CommandId, Ending};
use netsplit_testbed::run::tested::PropertyKind;

use super::{Phase, Server};
use crate::output::trace_note;
use crate::system::mode::{COMMANDS_SUCCEED, System, Timer};
use crate::system::shared::Run;

/// How often a server asks the composer.
pub(super) const POLL_INTERVAL: Span = Span::millis(50);
/// The time between two health checks of a server that starts. Docker's interval only delays what waits for it.
const HEALTH_INTERVAL: Span = Span::millis(500);
const HEALTH_TIMEOUT: Span = Span::secs(10);
/// A container without a health check that has not listened for so long is ready.
const SILENT_START: Span = Span::secs(5);

/// A test command that runs.
pub(super) struct RunningTest {
    index: usize,
    is_killed: bool,
}

impl Server {
    /// Whether it asks the composer. The first server does so in any case, since time must pass for that.
    pub(super) fn polls(&self, run: &Run) -> bool {
        let is_first = self.system.servers.keys().next() == Some(&self.me);
        run.composer.is_some()
            && (!self.installation.tests.is_empty() || is_first && !run.is_open())
    }

    /// Starts and kills test commands. Returns whether it has.
    pub(super) fn poll(&mut self, run: &mut Run, out: &mut Outbox<System>) -> bool {
        run.compose();
        if self.polls(run) {
            out.arm(Timer::Poll, POLL_INTERVAL);
        }
        let Some(composer) = &mut run.composer else {
            return false;
        };
        let (due, kills, guest) = (
            composer.take_due(self.me),
            composer.kills,
            self.guest().cloned(),
        );
        let mut is_busy = !due.is_empty();
        for (id, test) in self
            .tests
            .iter_mut()
            .filter(|(_, test)| kills && !test.is_killed)
        {
            guest.iter().for_each(|guest| guest.kill_command(*id));
            (test.is_killed, is_busy) = (true, true);
        }
        for index in due {
            let (file, command) = &self.installation.tests[index];
            let Ok(guest) = &guest else {
                run.composer
                    .iter_mut()
                    .for_each(|composer| composer.on_end(self.me, index, true));
                continue;
            };
            match guest.run_command(command.program.clone()) {
                Ok(id) => drop(self.tests.insert(
                    id,
                    RunningTest {
                        index,
                        is_killed: false,
                    },
                )),
                Err(why) => run.give_up(format!(
                    "the test command `{}` cannot run: {why}",
                    file.name()
                )),
            }
            trace_note(format_args!("runs {}", file.name()));
        }
        is_busy
    }

    /// Takes the end of a command, if it is a test or the health check.
    pub(super) fn end_own_command(
        &mut self,
        run: &mut Run,
        (id, ending): &(CommandId, Ending),
        out: &mut Outbox<System>,
    ) -> bool {
        let has_passed = *ending == Ending::Exit(0);
        if self.health_check.take_if(|check| check == id).is_some() {
            trace_note(format_args!("its health check {ending}"));
            match has_passed {
                true => self.become_ready(run, out),
                false => out.arm(Timer::Health, HEALTH_INTERVAL),
            }
            return true;
        }
        let Some(RunningTest { index, is_killed }) = self.tests.remove(id) else {
            return false;
        };
        let name = self.installation.tests[index].0.name();
        trace_note(format_args!("{name} {ending}"));
        run.composer
            .iter_mut()
            .for_each(|composer| composer.on_end(self.me, index, is_killed));
        if !is_killed {
            run.assertions
                .note(&name, PropertyKind::Command, Some(has_passed));
        }
        if !is_killed && !has_passed {
            let log = self
                .hosted
                .as_ref()
                .map(|hosted| hosted.log.last_lines())
                .unwrap_or_default();
            run.fail(
                COMMANDS_SUCCEED,
                format!("the test command `{name}` {ending}{log}"),
            );
        }
        true
    }

    /// Begins to find out when a server is ready whose log does not say so.
    pub(super) fn await_health(&self, out: &mut Outbox<System>) {
        let installation = &self.installation;
        let is_asked = self.system.client.port.is_some() && self.system.asked.contains(&self.me);
        match () {
            () if installation.health.is_some() => out.arm(Timer::Health, HEALTH_INTERVAL),
            () if installation.has_ready_line() || is_asked => {}
            () if installation.is_idle => out.arm(Timer::Health, Span::micros(1)),
            () if installation.container.is_some() => out.arm(Timer::Health, SILENT_START),
            () => {}
        }
    }

    /// Starts the health check, or kills one that takes too long. Returns whether the guest has something to do.
    pub(super) fn check_health(&mut self, run: &mut Run, out: &mut Outbox<System>) -> bool {
        let (Phase::Starting(_), Ok(guest)) = (self.phase, self.guest().cloned()) else {
            return false;
        };
        match (self.health_check, &self.installation.health) {
            (Some(id), _) => guest.kill_command(id),
            (None, Some(command)) => match guest.run_command(command.program.clone()) {
                Ok(id) => {
                    self.health_check = Some(id);
                    out.arm(Timer::Health, HEALTH_TIMEOUT);
                }
                Err(why) => {
                    run.give_up(format!("the health check of {} cannot run: {why}", self.me))
                }
            },
            (None, None) => self.become_ready(run, out),
        }
        true
    }
}
