//! Clients of real servers that are Rust code of the present program. `netsplit-test` makes its tests such clients.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;

use netsplit::{NodeId, Now, OpId, Outcome, Span, kv};
use netsplit_histories::{Datum, Op};
pub use netsplit_supervisor::{Arrival, ConnectionId, Departure, Segment};
use netsplit_testbed::AnyMode;
use netsplit_testbed::world::director::Orders;

use super::{Answer, Call, Client, Input, Io};
use crate::system::Systems;

/// What a driver is told.
#[derive(Debug)]
#[non_exhaustive]
pub enum DriverInput {
    /// The servers have started, or the time that it has asked for has come.
    Wake,
    /// Something has come for one of its sockets.
    Arrival(Arrival),
    /// It has an operation to do.
    Request(OpId, kv::Request),
}

/// What a driver does in a step.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct DriverOutput {
    /// What it sends.
    pub departures: Vec<Departure>,
    /// The operations that have ended.
    pub outcomes: Vec<(OpId, Outcome<kv::Response>)>,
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

/// A driver as a client. It is the one client that cannot be cloned, since it may be async code.
struct Driven(Box<dyn Driver>);

impl Driven {
    fn step(&mut self, input: DriverInput, io: &mut Io<'_>) {
        let output = self.0.step(io.now, input);
        (io.effects.departures, io.effects.wake_in) = (output.departures, output.wake_in);
        for (_, outcome) in output.outcomes {
            let answer = match outcome {
                Outcome::Ok(kv::Response::Found(value, _)) => {
                    io.effects.found_bytes = value.map(|it| it.bytes);
                    let value = Datum::from(value.map(|it| it.name));
                    match io.call().is_some_and(Call::is_cas) {
                        true => Answer::Mismatch(Some(value)),
                        false => Answer::Done(value),
                    }
                }
                Outcome::Ok(kv::Response::Written(_)) => Answer::Done(Datum::Nil),
                Outcome::Failed => Answer::Failed,
                Outcome::Unknown => Answer::Unknown,
            };
            io.end(answer, "");
        }
    }
}

impl Client for Driven {
    fn invoke(&mut self, _: &Op, io: &mut Io<'_>) {
        match io.open.and_then(|(id, call)| Some((id, call.stored()?))) {
            Some((id, request)) => self.step(DriverInput::Request(id, request), io),
            None => io.end(
                Answer::Unsupported,
                "a driver does only those of a key-value store",
            ),
        }
    }

    fn on_input(&mut self, input: Input, io: &mut Io<'_>) {
        match input {
            Input::Arrival(arrival) => self.step(DriverInput::Arrival(arrival), io),
            _ => self.step(DriverInput::Wake, io),
        }
    }
}

/// The mode `system` with these clients, in place of those under `[options.client]`.
pub fn system_with(
    drivers: impl Fn(DriverStart) -> Box<dyn Driver> + Send + Sync + 'static,
) -> impl AnyMode + Send {
    Systems(Some(Arc::new(move |start| {
        Box::new(Driven(drivers(start)))
    })))
}
