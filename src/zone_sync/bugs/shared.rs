//! Type aliases and accessors that the injected bugs share.

use netsplit::kv::Key;
use netsplit::{Effect, Input, Now, Outbox, Process};

use crate::ZoneSync;
use crate::decode::decode;
use crate::message::Message;
use crate::module::Module;
use crate::node::Node;
use crate::record::Record;
use crate::request::{Request, Response};
use crate::zone::Zone;

pub(super) type In = Input<ZoneSync>;
pub(super) type Out = Outbox<ZoneSync>;

/// Records of a received frame, with the module of its zone.
pub(super) fn received(input: &In) -> Option<(Module, Vec<Record>)> {
    let Input::Arrived(_, Message::Frame(frame)) = input else {
        return None;
    };
    let frame = decode(frame.bytes()).ok()?;
    let has_zone = |module: &Module| module.zone() == frame.header.zone;
    let module = Module::ALL.into_iter().find(has_zone)?;
    Some((module, frame.records().collect()))
}

/// Runs a step, and then passes each record that the node received in it to a function.
pub(super) fn after_merge(
    node: &mut Node,
    now: Now,
    input: In,
    out: &mut Out,
    mut then: impl FnMut(&mut Zone, Record),
) {
    let received = received(&input);
    node.step(now, input, out);
    if let Some((module, records)) = received
        && let Some(zone) = node.zone_mut(module)
    {
        records.into_iter().for_each(|record| then(zone, record));
    }
}

pub(super) fn request(input: &In) -> Option<&Request> {
    match input {
        Input::Delivered(_, Message::Request { request, .. }) => Some(&**request),
        _ => None,
    }
}

/// Runs a step. If it handled a [`Request::Get`], returns the key and the response.
pub(super) fn read<'a>(
    node: &mut Node,
    now: Now,
    input: In,
    out: &'a mut Out,
) -> Option<(Key, &'a mut Response)> {
    let key = match request(&input) {
        Some(Request::Get(key)) => Some(*key),
        _ => None,
    };
    node.step(now, input, out);
    let response = out
        .effects_mut()
        .iter_mut()
        .find_map(|effect| match effect {
            Effect::Send {
                message: Message::Response { response, .. },
                ..
            } => Some(&mut **response),
            _ => None,
        });
    key.zip(response)
}
