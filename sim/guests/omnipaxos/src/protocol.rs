//! The types that the processes exchange and store.

use netsplit::kv::{Request, Response};
use netsplit::{Never, Protocol};

use crate::message::Message;
use crate::options::Options;
use crate::storage::Record;

/// Marker type of the mode.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct OmniPaxos;

/// Timers.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Timer {
    /// Server: next tick of the crate's logical clock.
    Tick,
    /// Client: ask the next server.
    Retry,
}

impl Protocol for OmniPaxos {
    type Message = Message;
    type Timer = Timer;
    type Record = Record;
    type Request = Request;
    type Response = Response;
    type Note = Never;
    type Options = Options;
}
