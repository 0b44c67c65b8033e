//! Injected bugs that delay changes until the next periodic comparison.

use netsplit::{Effect, Input, Now, Process};

use super::super::SessionData;
use super::super::message::{Message, Timer};
use super::super::server::Server;
use super::shared::{In, Out, data, drop_messages};

pub(super) fn drops_failed_batches(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    if matches!(server, Server::Session(_)) {
        let is_retry =
            |effect: &Effect<SessionData>| matches!(effect, Effect::Arm(Timer::Retry(_), _));
        out.effects_mut().retain(|effect| !is_retry(effect));
    }
}

/// The service counts as being fetched for ever.
pub(super) fn never_fetches_again(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let has_failed = matches!(
        &input,
        Input::Delivered(_, Message::Fetched(_, Err(_))) | Input::Fired(Timer::CallTimeout(_))
    );
    server.step(now, input, out);
    if matches!(server, Server::Session(_)) && has_failed {
        let is_fetch =
            |effect: &Effect<SessionData>| matches!(effect, Effect::Arm(Timer::Fetch(_), _));
        out.effects_mut().retain(|effect| !is_fetch(effect));
    }
}

pub(super) fn notifies_first_session(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    if let Some(data) = data(server) {
        let first = data.connected.servers().iter().next().copied();
        drop_messages(out, |to, message| {
            matches!(message, Message::Changed(..)) && Some(to) != first
        });
    }
}
