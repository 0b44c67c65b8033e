//! A client of real servers. Each has a server of its own, or several in turn if there are fewer clients than servers. After an operation without success it asks a random other one, and
//! now and then goes back: a server that is cut off must still be asked, or its stale answers would never be seen.
//!
//! It never repeats a request, since it cannot know whether that is safe. The first client also runs the commands of the setup.

mod abandoning;
mod choosing;
mod commands;
mod contents;
mod observing;
mod programs;

use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use netsplit::hash::mix;
use netsplit::{
    Config, Damage, Incarnation, Input, NodeId, Now, OpId, Outbox, Outcome, Process, Span,
    counterexample,
};
use netsplit_supervisor::Arrival;
use netsplit_testbed::random::{Key, Purpose, Stream};
use netsplit_testbed::scenario::Invocation;
use netsplit_testbed::world::director::Order;

use self::abandoning::Abandoning;
use self::commands::Running;
use netsplit_workloads::calls::{self, Look, Request, Response};

use super::hosted::{Hosted, clock};
use super::links::{Links, Owner};
use super::storage::Written;
use crate::clients::driver::DriverStart;
use crate::clients::{self, Answer, Call, Effects, Io};
use crate::output::trace_exchange;
use crate::system::description::{Description, Nodes};
use crate::system::mode::{System, Timer, VALID_RESPONSE};
use crate::system::options::TimesFrom;
use crate::system::shared::{Run, Shared};

const POLL_INTERVAL: Span = Span::millis(20);
/// A client goes back to its own server once in so many operations.
const OPERATIONS_AWAY: u64 = 8;

fn own_server(system: &Description, client: NodeId) -> NodeId {
    system.asked[(client.number() as usize - 1) % system.asked.len()]
}

/// The surroundings of a client without an operation.
fn io<'a>(system: &'a Description, nodes: &'a Nodes, me: NodeId, now: Now) -> Io<'a> {
    Io {
        now,
        me,
        server: own_server(system, me),
        named_server: None,
        nodes,
        asked: &system.asked,
        open: None,
        abandonment: None,
        effects: Effects::default(),
    }
}

pub(crate) struct Client {
    me: NodeId,
    shared: Shared,
    system: Arc<Description>,
    links: Links,
    /// The server that it asks next.
    server: NodeId,
    /// How often it has gone on to the next of its own servers.
    turns: usize,
    /// The server of its last operation.
    asked: NodeId,
    /// The same, if that operation is for no other.
    named_server: Option<NodeId>,
    /// The server that has got the last request of that operation, if its client tells.
    receiver: Option<NodeId>,
    /// An operation that waits for the start of the servers.
    held: Option<(OpId, Request)>,
    open: Option<(OpId, Call)>,
    abandoning: Option<Abandoning>,
    /// Its open read, if it is an observer.
    look: Option<Look>,
    /// Whether it waits after an operation without success.
    is_backing_off: bool,
    client: Box<dyn clients::Client>,
    /// The beginning of its last request.
    sent: String,
    program: Option<Hosted>,
    command: Option<Running>,
    /// How long its driver has waited for the servers.
    waited: Span,
    waited_for_setup: Span,
    draws: Stream,
}

impl Client {
    /// The request for an operation of the workload, or else for a command.
    pub(crate) fn request(&mut self, asked: Invocation<'_>) -> Option<Request> {
        let (name, client) = (asked.name, self.me.number() as usize - 1);
        self.abandoning = asked.abandonment.map(Abandoning::Planned);
        if self.system.options.commands.contains_key(name) {
            return Some(Request::Command(name.to_owned(), asked.servers.to_vec()));
        }
        let (calls, draws) = &mut self.shared.borrow_mut().calls;
        let call = calls.next(name, asked.args, client, &mut || draws.next_draw().bits())?;
        Some(Request::Call(call, None))
    }

    /// Goes on with what waits for the servers: the setup, and then its operation.
    fn poll(&mut self, run: &mut Run, now: Now, out: &mut Outbox<System>) {
        // A program that cannot start would be started for each further operation.
        if run.guests.failure.is_some() || self.is_backing_off {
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
        let (call, server) = match request {
            Request::Command(ref name, ref servers) => {
                run.has_commanded = true;
                let command = (&system.options.commands[name], &servers[..]);
                return self.start_command(run, command, Some((op, request.clone())), now, out);
            }
            Request::Call(call, server) => (call, server),
        };
        let Some((call, server)) = self.observed(run, (op, call, server), out) else {
            return;
        };
        if server.is_none()
            && (self.draws.next_draw().below(OPERATIONS_AWAY) == 0 || self.stays(run))
        {
            self.server = self.next_own_server(run);
        }
        (self.asked, self.named_server) = (server.unwrap_or(self.server), server);
        self.receiver = None;
        self.links.receivers.clear();
        run.evidence.begin(&call);
        self.open = Some((op, call));
        if !system.client.is_driver {
            out.arm(Timer::Timeout, system.options.client.timeout);
        }
        if let (None, Some((_, command))) = (&self.program, &system.client.program) {
            self.program = self
                .start(run, Owner::Main, (command, &[]), now)
                .map(|it| it.0);
        }
        self.call(run, now, None, out);
        self.run_program(run, now, out);
    }

    /// Hands its client an input, or else the open operation. Returns whether its program has got something to read.
    fn call(
        &mut self,
        run: &mut Run,
        now: Now,
        input: Option<clients::Input>,
        out: &mut Outbox<System>,
    ) -> bool {
        let mut io = io(&self.system, &run.nodes, self.me, now);
        (io.server, io.open) = (self.asked, self.open.as_ref().map(|(op, call)| (*op, call)));
        io.named_server = self.named_server;
        if let Some(Abandoning::Planned(abandonment)) = self.abandoning {
            io.abandonment = Some(abandonment);
        }
        match (input, io.op()) {
            (Some(input), _) => {
                if let clients::Input::Timeout(why) = &input {
                    io.give_up(true, format_args!("{} {why}", self.asked));
                }
                self.client.on_input(input, &mut io);
            }
            (None, Some(op)) => self.client.invoke(op, &mut io),
            (None, None) => {}
        }
        let mut effects = io.effects;
        self.follow_abandonment(&mut effects, out);
        if let Some(sent) = effects.sent.take() {
            self.sent = sent;
        }
        self.receiver = effects.receiver.or(self.receiver);
        if let Some((answer, text)) = effects.answer.take() {
            self.finish(run, (answer, text), &effects, out);
        }
        self.links
            .depart(run, Owner::Caller, effects.departures, out);
        match effects.wake_in {
            Some(span) => out.arm(Timer::Wake(Owner::Caller), span),
            None if self.system.is_driven => out.disarm(Timer::Wake(Owner::Caller)),
            None => {}
        }
        let program = self.program.as_mut().filter(|_| !effects.stdin.is_empty());
        program.map(|it| it.node.feed(effects.stdin)).is_some()
    }

    /// Ends the open operation. A client can also find a fault between operations.
    fn finish(
        &mut self,
        run: &mut Run,
        (answer, text): (Answer, String),
        effects: &Effects,
        out: &mut Outbox<System>,
    ) {
        let (me, open) = (self.me, self.open.take());
        let (call, name) = (
            open.as_ref().map(|it| &it.1),
            open.as_ref().map(|it| it.1.name),
        );
        let asked = || {
            let asked = open.iter().map(|(op, call)| format!(" for {op} ({call})"));
            String::from_iter(asked)
        };
        let outcome = match (self.compared(run, call, answer), call) {
            (Answer::Mistake(Some(key)), _) => {
                let operation = name.unwrap_or_default();
                run.guests.give_up(format!(
                    "the option `client.{operation}.{key}` fails: {text}"
                ));
                Ok(Outcome::Unknown)
            }
            (Answer::Mistake(None) | Answer::Unsupported, _) => {
                run.guests.give_up(text.clone());
                Ok(Outcome::Unknown)
            }
            (Answer::Invalid, _) => Err(text.clone()),
            (answer, Some(call)) => {
                calls::outcome(call, answer).map_err(|why| format!("{text}, and {why}"))
            }
            (_, None) => return,
        };
        let mut outcome = outcome.unwrap_or_else(|why| {
            if let Some(examples) = &mut run.evidence.examples {
                examples.invalid = name.zip(Some(format!("to `{}` {why}", self.sent)));
            }
            let evidence = counterexample!(
                WrongAnswer,
                [],
                "{me} does not understand the response{}: {why}",
                asked()
            );
            run.guests.fail(VALID_RESPONSE, evidence);
            Outcome::Unknown
        });
        if let Some((op, call)) = &open {
            let is_example = !effects.is_unanswered && run.guests.failure.is_none();
            if let Some(examples) = run.evidence.examples.as_mut().filter(|_| is_example) {
                examples.add(call, &outcome, format!("to `{}` {text}", self.sent));
            }
            *run.answers.entry(self.asked).or_default() += u64::from(!effects.is_unanswered);
            out.disarm(Timer::Timeout);
            run.calls.0.learn(me.number() as usize - 1, call, &outcome);
            if self.tell_observers(run, (*op, call), &outcome, out) {
                return;
            }
            match &mut outcome {
                Outcome::Ok(response) => self.succeed(run, call, response),
                _ if self.system.client.is_driver => {}
                _ if self.has_abandoned() => trace_exchange(format_args!("abandons {op}")),
                _ => self.back_off(run, &asked(), &text, effects, out),
            }
            if let Outcome::Ok(response) = &mut outcome {
                response.name_server(self.answerer());
            }
            self.abandoning = None;
            out.respond(*op, outcome);
        }
        if run.evidence.ends_trial() {
            run.orders.push(Order::Finish);
        }
    }

    fn succeed(&mut self, run: &mut Run, call: &Call, response: &mut Response) {
        run.complaints.remove(&self.me);
        let life = run
            .guests
            .starts
            .get(&self.asked)
            .copied()
            .unwrap_or_default();
        run.evidence.end(call, (self.asked, life), response);
        if let Response::Found { value, bytes, .. } = response {
            *bytes = run.calls.0.contents.size(value);
        }
    }

    /// The server that has answered its operation. A program or a driver may ask other servers than the one that it is told. So there
    /// the answerer is known only if no second server has got any bytes.
    fn answerer(&self) -> Option<NodeId> {
        let receivers = &self.links.receivers;
        let only = receivers.first().filter(|_| receivers.len() == 1);
        self.receiver
            .or(only.copied().filter(|node| !node.is_client()))
    }

    /// Wakes its client. A driver sleeps until all servers are ready, or have had the time of a recovery for it.
    fn wake(&mut self, run: &mut Run, now: Now, out: &mut Outbox<System>) {
        if self.system.is_driven && !run.starting.is_empty() {
            self.waited = self.waited + POLL_INTERVAL;
            if self.waited < self.system.options.recovery {
                return out.arm(Timer::Wake(Owner::Caller), POLL_INTERVAL);
            }
        }
        self.call(run, now, Some(clients::Input::Wake), out);
    }

    fn on_network(
        &mut self,
        run: &mut Run,
        now: Now,
        input: Input<System>,
        out: &mut Outbox<System>,
    ) {
        let (program, mut is_admitted) = (&mut self.program, false);
        let received = self.links.receive(run, input, out, |from, to| {
            let id = program.as_mut()?.node.admit(from, to, clock(now));
            is_admitted = id.is_some();
            id
        });
        match (received, &mut self.program, &mut self.command) {
            (Some((_, hosts @ Arrival::Hosts(_))), program, command) => {
                for hosted in program
                    .iter_mut()
                    .chain(command.iter_mut().map(|it| &mut it.hosted))
                {
                    hosted.node.deliver(hosts.clone(), clock(now));
                }
                self.run_command(run, now, out);
                self.run_program(run, now, out);
            }
            (Some((owner, arrival)), _, command)
                if owner == Owner::Caller || self.system.is_driven && command.is_none() =>
            {
                self.call(run, now, Some(clients::Input::Arrival(arrival)), out);
            }
            (
                Some((Owner::Command, arrival) | (_, arrival @ Arrival::Datagram(..))),
                _,
                Some(command),
            ) => {
                command.hosted.node.deliver(arrival, clock(now));
                self.run_command(run, now, out);
            }
            (Some((Owner::Main, arrival)), Some(hosted), _) => {
                hosted.node.deliver(arrival, clock(now));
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
        let system = shared.borrow().system.clone();
        let of_links = Key::new(*out.boot_seed(), Purpose::Process(0)).stream();
        // Its choices begin after the start, and are not shared with other runs.
        let own = *out.boot_seed() ^ shared.borrow().own_seed.map_or(0, mix);
        let draws = Key::new(own, Purpose::Process(1)).stream();
        out.arm(Timer::Poll, POLL_INTERVAL);
        let has_setup =
            !system.options.setup.is_empty() || system.options.times_from == TimesFrom::Setup;
        // A Rust test gives orders of its own.
        if !system.is_driven && me.number() == 1 && has_setup {
            out.arm(Timer::Setup, POLL_INTERVAL);
        }
        if system.is_driven {
            out.arm(Timer::Wake(Owner::Caller), POLL_INTERVAL);
        }
        let start = DriverStart::of(
            &io(
                &system,
                &shared.borrow().nodes,
                me,
                system.options.date.shift(now),
            ),
            life.0,
            *out.boot_seed(),
            shared.borrow().orders.clone(),
        );
        Client {
            me,
            shared,
            links: Links::new(me, of_links),
            server: own_server(&system, me),
            turns: 0,
            asked: own_server(&system, me),
            named_server: None,
            receiver: None,
            held: None,
            open: None,
            abandoning: None,
            look: None,
            is_backing_off: false,
            client: (system.client.start)(start),
            sent: String::new(),
            program: None,
            command: None,
            waited: Span::ZERO,
            waited_for_setup: Span::ZERO,
            draws,
            system,
        }
    }

    fn step(&mut self, now: Now, input: Input<System>, out: &mut Outbox<System>) {
        let shared = self.shared.clone();
        let (run, now) = (
            &mut *shared.borrow_mut(),
            self.system.options.date.shift(now),
        );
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
            Input::Fired(Timer::Wake(Owner::Caller)) => self.wake(run, now, out),
            Input::Fired(Timer::Wake(_)) => self.run_program(run, now, out),
            Input::Fired(Timer::Setup) => self.watch_setup(run, out),
            Input::Fired(Timer::CommandTimeout) => self.end_command(run, None, out),
            Input::Fired(Timer::Abandon) => self.abandon(run, now, out),
            Input::Fired(Timer::Timeout) => {
                let why = format!(
                    "has not answered within {}",
                    self.system.options.client.timeout
                );
                // The program may be stuck in its call.
                let why = self.end_program(run, why, out);
                self.call(run, now, Some(clients::Input::Timeout(why)), out);
            }
            Input::Quit => out.stop("was asked to stop"),
            input => self.on_network(run, now, input, out),
        }
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        // A panic may have interrupted a step.
        if let Ok(mut run) = self.shared.try_borrow_mut() {
            let guests = [self.program.take(), self.command.take().map(|it| it.hosted)];
            guests
                .into_iter()
                .flatten()
                .for_each(|it| drop(it.retire(&mut run.guests)));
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
