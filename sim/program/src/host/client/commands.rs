//! The commands that a client runs: those of the setup, and those of steps.

use netsplit::{NodeId, Now, OpId, Outbox, Outcome, Span};
use netsplit_supervisor::Ending;
use netsplit_testbed::scenario::success_of;
use netsplit_testbed::world::director::Order;
use netsplit_workloads::calls::{Request, Response};

use super::{Client, POLL_INTERVAL};
use crate::host::hosted::Hosted;
use crate::host::links::Owner;
use crate::host::sockets;
use crate::system::mode::{System, Timer};
use crate::system::options::TimesFrom;
use crate::system::shared::Run;
use crate::values::Words;

const SETUP_RETRY: Span = Span::secs(1);
const COMMAND_TIMEOUT: Span = Span::secs(30);

/// A command that runs: one of the setup, or that of an operation.
pub(super) struct Running {
    pub(super) hosted: Hosted,
    words: String,
    op: Option<(OpId, Request)>,
}

impl Client {
    /// Tells the world when all servers are ready and the setup is done. A fault phase does not wait for that for ever.
    pub(super) fn watch_setup(&mut self, run: &mut Run, out: &mut Outbox<System>) {
        let options = &self.system.options;
        let is_done = run.is_open() && run.starting.is_empty();
        let patience = options.recovery + COMMAND_TIMEOUT * options.setup.len() as u64;
        self.waited_for_setup = self.waited_for_setup + POLL_INTERVAL;
        // A composer has its own patience.
        if !is_done
            && options.times_from == TimesFrom::Setup
            && self.waited_for_setup > patience
            && run.composer.is_none()
        {
            run.overdue = Some("the servers are not ready, or `setup` has not ended".to_owned());
        }
        match is_done || run.overdue.is_some() {
            true => run.orders.push(Order::SetUp),
            false => out.arm(Timer::Setup, POLL_INTERVAL),
        }
    }

    pub(super) fn start_command(
        &mut self,
        run: &mut Run,
        command: (&Words, &[NodeId]),
        op: Option<(OpId, Request)>,
        now: Now,
        out: &mut Outbox<System>,
    ) {
        let started = self.start(run, Owner::Command, command, now);
        self.command = started.map(|(hosted, words)| Running { hosted, words, op });
        out.arm(Timer::CommandTimeout, COMMAND_TIMEOUT);
        self.run_command(run, now, out);
    }

    pub(super) fn run_command(&mut self, run: &mut Run, now: Now, out: &mut Outbox<System>) {
        let Some(Running { hosted, .. }) = &mut self.command else {
            return;
        };
        let output = sockets::step(run, (hosted, Owner::Command), &self.links, now, out);
        self.links
            .depart(run, Owner::Command, output.departures, out);
        hosted.log.add([output.stdout, output.stderr].concat());
        if output.ending.is_some() {
            self.end_command(run, output.ending, out);
        }
    }

    /// Ends the command, which without an ending has taken too long.
    pub(super) fn end_command(
        &mut self,
        run: &mut Run,
        ending: Option<Ending>,
        out: &mut Outbox<System>,
    ) {
        let Some(Running { hosted, words, op }) = self.command.take() else {
            return;
        };
        let log = sockets::end(run, (hosted, Owner::Command), &mut self.links, out);
        out.disarm(Timer::CommandTimeout);
        let how = ending.as_ref().map_or_else(
            || format!("has not ended within {COMMAND_TIMEOUT}"),
            Ending::to_string,
        );
        match (op, ending) {
            (Some((op, request)), Some(Ending::Exit(0))) => {
                if let Request::Command(name, named) = request {
                    run.release(&name, &named);
                    run.note(success_of(&name), out);
                }
                out.respond(op, Outcome::Ok(Response::DONE));
            }
            (Some((op, _)), Some(_)) => {
                let last = log.lines().last().unwrap_or_default().trim();
                out.respond(
                    op,
                    Outcome::Ok(Response::Refused(format!("it {how}: {last}"))),
                );
            }
            (Some((op, _)), None) => out.respond(op, Outcome::Unknown),
            (None, Some(Ending::Exit(0))) => {
                run.setup_done += 1;
                run.end_shared_start();
                run.complaints.remove(&self.me);
                out.arm(Timer::Poll, Span::micros(1));
            }
            (None, _) => {
                run.complaints.insert(
                    self.me,
                    format!("the command `{words}` of the setup {how}; it is repeated from its beginning, also after a fault{log}"),
                );
                out.arm(Timer::Poll, SETUP_RETRY);
            }
        }
    }
}
