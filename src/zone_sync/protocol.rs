//! The types that the processes of this mode exchange and store.

use netsplit::Protocol;

use super::events::Event;
use super::message::{Message, Timer};
use super::options::Options;
use super::request::{Request, Response};
use super::storage::SavedChange;

/// Marker type of the mode `zone_sync`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct ZoneSync;

impl Protocol for ZoneSync {
    type Message = Message;
    type Timer = Timer;
    type Record = SavedChange;
    type Request = Request;
    type Response = Response;
    type Note = Event;
    type Options = Options;
}
