//! The types that the processes exchange and store.

use netsplit::{Config, Protocol};
use netsplit_raft::{self as raft, Event, Options, Raft, Record, Request, Response};

use crate::message::Message;

/// Marker type of the mode.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct RaftCrate;

/// Timers.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Timer {
    /// Server: next tick of the crate's logical clock.
    Tick,
    /// Timer of a client.
    Client(raft::Timer),
}

impl Protocol for RaftCrate {
    type Message = Message;
    type Timer = Timer;
    type Record = Record;
    type Request = Request;
    type Response = Response;
    type Note = Event;
    type Options = Options;
}

/// Converts the configuration for this project's own Raft.
pub(crate) fn raft_config(config: &Config<RaftCrate>) -> Config<Raft> {
    Config {
        servers: config.servers.clone(),
        options: config.options.clone(),
    }
}
