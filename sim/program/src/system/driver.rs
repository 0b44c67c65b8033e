//! Clients of real servers that are Rust code of the present program. `netsplit-test` makes its tests such clients.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;

use netsplit::{NodeId, Now, OpId, Outcome, Span, kv};
pub use netsplit_supervisor::{Arrival, ConnectionId, Departure, Segment};
use netsplit_testbed::AnyMode;
use netsplit_testbed::world::director::Orders;

use super::any_mode::Systems;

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

pub(crate) type Drivers = Arc<dyn Fn(DriverStart) -> Box<dyn Driver> + Send + Sync>;

/// The mode `system` with these clients, in place of those under `[options.client]`.
pub fn system_with(
    drivers: impl Fn(DriverStart) -> Box<dyn Driver> + Send + Sync + 'static,
) -> impl AnyMode + Send {
    Systems(Some(Arc::new(drivers)))
}
