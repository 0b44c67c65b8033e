//! A client of real servers. Each has a server of its own. After an operation without success it asks a random other one, and
//! now and then goes back: a server that is cut off must still be asked, or its stale answers would never be seen.
//!
//! It never repeats a request, since it cannot know whether that is safe. The first client also runs the commands of the setup.

mod caller;
mod check;
mod commands;
mod driven;
mod http;
mod meaning;
mod program;
pub(super) mod redis;

use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use netsplit::{
    Config, Damage, Incarnation, Input, NodeId, Now, OpId, Outbox, Outcome, Process, Span,
};
use netsplit_supervisor::Arrival;
use netsplit_testbed::random::{Key, Purpose, Stream};
use netsplit_testbed::world::director::Order;

use self::caller::Caller;
pub(super) use self::check::{check, check_operation, check_padding};
use self::commands::Running;
use self::meaning::Values;
use self::program::Conversation;
use super::description::Description;
use super::driver::{Driver, DriverInput, DriverStart};
use super::hosted::{Hosted, clock};
use super::links::{Links, Owner};
use super::mode::{System, Timer, VALID_RESPONSE};
use super::operation::{Request, Response};
use super::options::TimesFrom;
use super::shared::{Run, Shared};
use super::storage::Written;
use crate::output::trace_exchange;
use crate::text::{joined, printable};
use crate::values::Words;

const POLL_INTERVAL: Span = Span::millis(20);
/// Time from an operation without success to the next request.
const BACKOFF: Span = Span::millis(10);
/// A client goes back to its own server once in so many operations.
const OPERATIONS_AWAY: u64 = 8;

fn own_server(system: &Description, client: NodeId) -> NodeId {
    system.asked[(client.number() as usize - 1) % system.asked.len()]
}

/// How an operation has ended.
enum Answer {
    /// With what the server has said.
    Ended(Outcome<Response>, String),
    /// Without a response, for this reason.
    Missing(Outcome<Response>, String),
    /// With something that the client cannot understand.
    Invalid(String),
    /// With an error in the template or the expression under this key.
    Mistake(&'static str, String),
}

pub(crate) struct Client {
    me: NodeId,
    shared: Shared,
    system: Arc<Description>,
    values: Values,
    links: Links,
    /// The server that it asks next.
    server: NodeId,
    /// The server of its last operation.
    asked: NodeId,
    /// An operation that waits for the start of the servers.
    held: Option<(OpId, Request)>,
    open: Option<(OpId, Request)>,
    /// Whether it waits for [`BACKOFF`].
    is_backing_off: bool,
    caller: Caller,
    program: Option<(Hosted, Conversation)>,
    command: Option<Running>,
    driver: Option<Box<dyn Driver>>,
    /// How long its driver has waited for the servers.
    waited: Span,
    waited_for_setup: Span,
    draws: Stream,
}

impl Client {
    /// Goes on with what waits for the servers: the setup, and then its operation.
    fn poll(&mut self, run: &mut Run, now: Now, out: &mut Outbox<System>) {
        // A program that cannot start would be started for each further operation.
        if run.failure.is_some() || self.is_backing_off {
            return;
        }
        let system = self.system.clone();
        let setup = system
            .options
            .setup
            .get(run.setup_done)
            .filter(|_| self.me.number() == 1);
        match setup {
            Some(_) if self.command.is_some() => {}
            Some(command) if run.starting.is_empty() => {
                self.start_command(run, (command, &[]), None, now, out)
            }
            Some(_) => out.arm(Timer::Poll, POLL_INTERVAL),
            None if self.held.is_some() && !run.is_open() => out.arm(Timer::Poll, POLL_INTERVAL),
            None => {
                if let Some((op, request)) = self.held.take() {
                    self.begin(run, op, request, now, out);
                }
            }
        }
    }

    fn begin(
        &mut self,
        run: &mut Run,
        op: OpId,
        request: Request,
        now: Now,
        out: &mut Outbox<System>,
    ) {
        let system = self.system.clone();
        let server = match &request {
            Request::Command(name, servers) => {
                run.has_commanded = true;
                return self.start_command(
                    run,
                    (&system.options.commands[name], servers),
                    Some((op, request.clone())),
                    now,
                    out,
                );
            }
            Request::Kv(request) if self.driver.is_some() => {
                return self.drive(run, now, DriverInput::Request(op, *request), out);
            }
            Request::GetAt(_, server) => *server,
            _ => {
                if self.draws.next_draw().below(OPERATIONS_AWAY) == 0 {
                    self.server = own_server(&system, self.me);
                }
                self.server
            }
        };
        (self.open, self.asked) = (Some((op, request.clone())), server);
        run.evidence.begin(&request);
        out.arm(Timer::Timeout, system.options.client.timeout);
        if system.options.client.port() != 0 {
            let answer = self.caller.begin(&system, request, server, self.values);
            return self.finish(run, answer, out);
        }
        if self.program.is_none() {
            let hosted = self.start(run, Owner::Main, (&system.options.client.command, &[]), now);
            self.program = hosted.map(|it| (it.0, Conversation::new(&system, self.me)));
        }
        if let Some((_, conversation)) = &mut self.program {
            conversation.begin(request, server);
        }
        self.run_program(run, now, out);
    }

    /// Ends the open operation, if there is an answer.
    fn finish(&mut self, run: &mut Run, answer: Option<Answer>, out: &mut Outbox<System>) {
        let (me, Some(answer)) = (self.me, answer) else {
            return;
        };
        let open = self.open.take();
        let request = open.as_ref().map(|it| &it.1);
        let asked = open.as_ref().map_or_else(String::new, |(op, request)| {
            format!(" for {op} ({request})")
        });
        self.keep_example(run, request, &answer);
        let outcome = match answer {
            Answer::Mistake(key, why) => {
                let operation = request.and_then(Request::operation).unwrap_or_default();
                run.give_up(format!(
                    "the option `client.{operation}.{key}` fails: {why}"
                ));
                Outcome::Unknown
            }
            Answer::Invalid(why) => {
                run.fail(
                    VALID_RESPONSE,
                    format!("{me} does not understand the response{asked}: {why}"),
                );
                Outcome::Unknown
            }
            Answer::Ended(Outcome::Ok(mut response), _) => {
                run.complaints.remove(&me);
                if let Some(request) = request {
                    let life = run.starts.get(&self.asked).copied().unwrap_or_default();
                    run.evidence.end(request, (self.asked, life), &mut response);
                }
                Outcome::Ok(response)
            }
            Answer::Ended(outcome, why) | Answer::Missing(outcome, why) => {
                trace_exchange(format_args!("{why}"));
                run.complaints
                    .insert(me, format!("{me} had no success{asked}: {why}"));
                let others =
                    Vec::from_iter(self.system.asked.iter().filter(|it| **it != self.server));
                let other = others.get(self.draws.next_draw().below(others.len() as u64) as usize);
                self.server = other.map_or(self.server, |it| **it);
                self.is_backing_off = true;
                out.arm(Timer::Poll, BACKOFF);
                outcome
            }
        };
        if let Some((op, _)) = open {
            out.disarm(Timer::Timeout);
            out.respond(op, outcome);
        }
        if run.evidence.ends_trial() {
            run.orders.push(Order::Finish);
        }
    }

    /// In a trial, keeps the last request with its response.
    fn keep_example(&self, run: &mut Run, request: Option<&Request>, answer: &Answer) {
        let Some((examples, request)) = run.evidence.examples.as_mut().zip(request) else {
            return;
        };
        let sent = self
            .program
            .as_ref()
            .map_or(&self.caller.sent, |it| &it.1.sent);
        let example = |text| format!("to `{sent}` {text}");
        match answer {
            Answer::Ended(outcome, text) => examples.add(request, outcome, example(text)),
            Answer::Invalid(why) => examples.invalid = request.operation().zip(Some(example(why))),
            Answer::Missing(..) | Answer::Mistake(..) => {}
        }
    }

    /// Starts a command for the servers that a step names. Returns it with its words.
    fn start(
        &self,
        run: &mut Run,
        owner: Owner,
        (command, named): (&Words, &[NodeId]),
        now: Now,
    ) -> Option<(Hosted, String)> {
        let found = self.system.client_command(command, self.me, named);
        let found = found
            .map_err(|why| run.give_up(format!("{} cannot run a command: {why}", self.me)))
            .ok()?;
        let words = printable(joined(&found.words, " "), 300);
        trace_exchange(format_args!("runs {words}"));
        Some((
            Hosted::start(run, (self.me, owner), &found, None, now)?,
            words,
        ))
    }

    fn run_program(&mut self, run: &mut Run, now: Now, out: &mut Outbox<System>) {
        while let Some((hosted, conversation)) = &mut self.program {
            hosted
                .guest
                .feed(std::mem::take(&mut conversation.input).as_bytes());
            let output = hosted.step(run, now, out);
            hosted.send(run, &mut self.links, out);
            hosted.log.add(output.stderr);
            let answer = conversation.read(output.stdout, self.values);
            let is_idle = conversation.input.is_empty();
            self.finish(run, answer, out);
            match output.ending {
                Some(ending) => self.end_program(run, &ending.to_string(), true, out),
                None if is_idle => return,
                None => {}
            }
        }
    }

    /// Ends the program, with its operation. The next operation gets a new one.
    fn end_program(
        &mut self,
        run: &mut Run,
        why: &str,
        is_by_itself: bool,
        out: &mut Outbox<System>,
    ) {
        let Some((hosted, mut conversation)) = self.program.take() else {
            return;
        };
        let what = format!("its program {why}{}", hosted.end(run, &mut self.links, out));
        if is_by_itself && !conversation.is_initialised {
            run.give_up(format!("{} has not answered `init`: {what}", self.me));
        }
        self.finish(run, conversation.give_up(what), out);
    }

    fn on_network(
        &mut self,
        run: &mut Run,
        now: Now,
        input: Input<System>,
        out: &mut Outbox<System>,
    ) {
        let (program, mut is_admitted) = (&mut self.program, false);
        let received = self.links.receive(run, input, out, |from, port| {
            let id = program.as_mut()?.0.guest.admit(from, port, clock(now));
            is_admitted = id.is_some();
            id
        });
        match (received, &mut self.program, &mut self.command) {
            (Some((_, arrival)), _, None) if self.driver.is_some() => {
                self.drive(run, now, DriverInput::Arrival(arrival), out);
            }
            (Some((Owner::Caller, arrival)), ..) => {
                let answer = self.caller.receive(&self.system, arrival, self.values);
                self.finish(run, answer, out);
            }
            (
                Some((Owner::Command, arrival) | (_, arrival @ Arrival::Datagram(..))),
                _,
                Some(command),
            ) => {
                command.hosted.guest.deliver(arrival, clock(now));
                self.run_command(run, now, out);
            }
            (Some((Owner::Main, arrival)), Some((hosted, _)), _) => {
                hosted.guest.deliver(arrival, clock(now));
                self.run_program(run, now, out);
            }
            _ if is_admitted => self.run_program(run, now, out),
            _ => {}
        }
    }
}

impl Process for Client {
    type Protocol = System;

    fn boot(
        _: &Arc<Config<System>>,
        me: NodeId,
        life: Incarnation,
        now: Now,
        _: &[Result<Written, Damage>],
        out: &mut Outbox<System>,
    ) -> Client {
        let shared: Shared = out.shared().expect("a run has a session");
        let (system, bytes) = (shared.borrow().system.clone(), shared.borrow().value_bytes);
        let [of_links, draws] =
            [0, 1].map(|it| Key::new(*out.boot_seed(), Purpose::Process(it)).stream());
        out.arm(Timer::Poll, POLL_INTERVAL);
        let has_setup =
            !system.options.setup.is_empty() || system.options.times_from == TimesFrom::Setup;
        // A Rust test gives orders of its own.
        if system.drivers.is_none() && me.number() == 1 && has_setup {
            out.arm(Timer::Setup, POLL_INTERVAL);
        }
        let driver = system.drivers.as_ref().map(|drivers| {
            out.arm(Timer::Wake(Owner::Caller), POLL_INTERVAL);
            drivers(DriverStart {
                me,
                restarts: life.0,
                now,
                seed: *out.boot_seed(),
                orders: shared.borrow().orders.clone(),
                addresses: system
                    .nodes
                    .iter()
                    .map(|it| (*it.0, it.1.address))
                    .collect(),
            })
        });
        Client {
            me,
            shared,
            values: Values {
                data: system.options.data(),
                bytes,
            },
            links: Links::new(me, of_links),
            server: own_server(&system, me),
            asked: own_server(&system, me),
            held: None,
            open: None,
            is_backing_off: false,
            caller: Caller::default(),
            program: None,
            command: None,
            driver,
            waited: Span::ZERO,
            waited_for_setup: Span::ZERO,
            draws,
            system,
        }
    }

    fn step(&mut self, now: Now, input: Input<System>, out: &mut Outbox<System>) {
        let shared = self.shared.clone();
        let run = &mut *shared.borrow_mut();
        match input {
            Input::Requested(op, request) => {
                self.held = Some((op, request));
                self.poll(run, now, out);
            }
            Input::Fired(Timer::Poll) => {
                self.is_backing_off = false;
                self.poll(run, now, out);
            }
            Input::Fired(Timer::Wake(Owner::Command)) => self.run_command(run, now, out),
            Input::Fired(Timer::Wake(Owner::Caller)) => {
                self.drive(run, now, DriverInput::Wake, out)
            }
            Input::Fired(Timer::Wake(_)) => self.run_program(run, now, out),
            Input::Fired(Timer::Setup) => self.watch_setup(run, out),
            Input::Fired(Timer::CommandTimeout) => self.end_command(run, None, out),
            Input::Fired(Timer::Timeout) => {
                let why = format!(
                    "has not answered within {}",
                    self.system.options.client.timeout
                );
                let answer = self.caller.give_up(&why);
                self.finish(run, answer, out);
                // The program may be stuck in its call.
                self.end_program(run, &why, false, out);
            }
            Input::Quit => out.stop("was asked to stop"),
            input => self.on_network(run, now, input, out),
        }
        let departures = std::mem::take(&mut self.caller.departures);
        self.links.depart(run, Owner::Caller, departures, out);
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        // A panic may have interrupted a step.
        if let Ok(mut run) = self.shared.try_borrow_mut() {
            let guests = [
                self.program.take().map(|it| it.0),
                self.command.take().map(|it| it.hosted),
            ];
            guests
                .into_iter()
                .flatten()
                .for_each(|it| drop(it.retire(&mut run)));
        }
    }
}

impl Hash for Client {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.me, self.server, &self.held, &self.open).hash(state);
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: asks {}", self.me, self.server)
    }
}
