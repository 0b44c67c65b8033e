//! The types that the processes of this mode exchange and store.

use netsplit::Protocol;

use super::events::Event;
use super::lock::Record;
use super::message::{Message, Timer};
use super::options::Options;
use super::request::{Request, Response};

/// Marker type of the mode `session_data`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct SessionData;

impl Protocol for SessionData {
    type Message = Message;
    type Timer = Timer;
    type Record = Record;
    type Request = Request;
    type Response = Response;
    type Note = Event;
    type Options = Options;
}
