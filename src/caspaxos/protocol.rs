//! The types that the processes of this mode exchange and store.

use netsplit::Protocol;

use super::events::Event;
use super::message::{Message, Timer};
use super::options::Options;
use super::request::{Request, Response};
use super::storage::Record;

/// Marker type of the mode `caspaxos`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct CasPaxos;

impl Protocol for CasPaxos {
    type Message = Message;
    type Timer = Timer;
    type Record = Record;
    type Request = Request;
    type Response = Response;
    type Note = Event;
    type Options = Options;
}
