//! Clients of real servers that are Rust code of the present program. `netsplit-test` makes its tests such clients.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;

use netsplit::{NodeId, Now, OpId, Outcome, Span, Time};
use netsplit_histories::{Datum, Op};
pub use netsplit_supervisor::{Arrival, ConnectionId, Departure, Header, Segment};
use netsplit_testbed::AnyMode;
use netsplit_testbed::world::Abandonment;
use netsplit_testbed::world::director::Orders;

use netsplit_workloads::calls::{Request, Response};

use super::{Answer, Call, Client, Input, Io, Start};
use crate::system::Systems;

/// A driver numbers its connections from here on. Those below are of the client beside it.
pub const FIRST_CONNECTION: ConnectionId = 1 << 32;

/// What a driver is told.
#[derive(Debug)]
#[non_exhaustive]
pub enum DriverInput {
    /// The servers have started, or the time that it has asked for has come.
    Wake,
    /// Something has come for one of its sockets.
    Arrival(Arrival),
    /// It has an operation to do, and to give up if a fault wants that.
    Request(OpId, Request, Option<Abandonment>),
}

/// What a driver does in a step.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct DriverOutput {
    /// What it sends.
    pub departures: Vec<Departure>,
    /// The operations that have ended.
    pub outcomes: Vec<(OpId, Outcome<Response>)>,
    /// The time until it wants to be woken. It replaces that of the step before.
    pub wake_in: Option<Span>,
}

/// One life of a client.
pub trait Driver {
    /// Takes an input.
    fn step(&mut self, now: Now, input: DriverInput) -> DriverOutput;
}

/// What a driver knows at its start.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct DriverStart {
    /// The client that it is.
    pub me: NodeId,
    /// How often that has started before.
    pub restarts: u32,
    /// Its clocks.
    pub now: Now,
    /// The seed of its random choices.
    pub seed: u64,
    /// The director of its run.
    pub orders: Orders,
    /// All servers and clients.
    pub addresses: BTreeMap<NodeId, Ipv4Addr>,
}

impl DriverStart {
    pub(crate) fn of(io: &Io<'_>, restarts: u32, seed: u64, orders: Orders) -> DriverStart {
        let addresses = io.nodes.values().map(|node| (node.id, node.address));
        DriverStart {
            me: io.me,
            restarts,
            now: io.now,
            seed,
            orders,
            addresses: addresses.collect(),
        }
    }
}

/// Starts a life of a driver.
pub(crate) type Drivers = Arc<dyn Fn(DriverStart) -> Box<dyn Driver> + Send + Sync>;

/// The clients that are these drivers. With a client of a protocol `beside` it, that one does the operations.
pub(super) fn start(drivers: Drivers, beside: Option<Start>) -> Start {
    Arc::new(move |start| {
        Box::new(Driven {
            beside: beside.as_ref().map(|it| it(start.clone())),
            wake_at: Some(start.now.mono),
            driver: drivers(start),
        })
    })
}

/// A driver as a client. It is the one client that cannot be cloned, since it may be async code.
struct Driven {
    driver: Box<dyn Driver>,
    beside: Option<Box<dyn Client>>,
    wake_at: Option<Time>,
}

impl Driven {
    fn step(&mut self, input: DriverInput, io: &mut Io<'_>) {
        let output = self.driver.step(io.now, input);
        self.wake_at = output.wake_in.map(|it| io.now.mono + it);
        io.effects.departures = output.departures;
        for (_, outcome) in output.outcomes {
            let answer = match outcome {
                Outcome::Ok(Response::Found { value, .. }) => {
                    match io.call().is_some_and(Call::is_cas) {
                        true => Answer::Mismatch(Some(value)),
                        false => Answer::Done(value),
                    }
                }
                Outcome::Ok(Response::Done { .. }) => Answer::Done(Datum::Nil),
                Outcome::Failed => Answer::Failed,
                _ => Answer::Unknown,
            };
            io.end(answer, "");
        }
    }
}

impl Client for Driven {
    fn invoke(&mut self, op: &Op, io: &mut Io<'_>) {
        match (&mut self.beside, io.open) {
            (Some(client), _) => client.invoke(op, io),
            (None, Some((id, call))) => {
                let request = Request::Call(call.clone(), io.named_server);
                self.step(DriverInput::Request(id, request, io.abandonment), io);
            }
            (None, None) => {}
        }
        io.effects.wake_in = self.wake_at.map(|it| it.since(io.now.mono));
    }

    fn on_input(&mut self, input: Input, io: &mut Io<'_>) {
        let is_own = |arrival: &Arrival| match arrival {
            Arrival::Connected(id) | Arrival::Refused(id) | Arrival::Segment(id, _) => {
                *id >= FIRST_CONNECTION
            }
            _ => true,
        };
        match (input, &mut self.beside) {
            (Input::Arrival(arrival), _) if is_own(&arrival) => {
                self.step(DriverInput::Arrival(arrival), io)
            }
            (Input::Wake, _) | (_, None) => self.step(DriverInput::Wake, io),
            (input, Some(client)) => client.on_input(input, io),
        }
        io.effects.wake_in = self.wake_at.map(|it| it.since(io.now.mono));
    }
}

/// The mode `system` with these clients, which also do the operations unless `[options.client]` names a protocol.
pub fn system_with(
    drivers: impl Fn(DriverStart) -> Box<dyn Driver> + Send + Sync + 'static,
) -> impl AnyMode + Send {
    Systems {
        drivers: Some(Arc::new(drivers)),
        built_in: Vec::new,
    }
}
