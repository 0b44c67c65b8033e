//! Defects of acceptors: what they promise, and when they say so.

use netsplit::kv::Key;
use netsplit::{Effect, Input, Now, Process};
use netsplit_common::register::{self, Ballot};

use super::shared::{In, Out};
use crate::message::Message;
use crate::server::Server;
use crate::storage::Record;

/// Key and ballot of a `prepare` or `accept` request.
fn requested(input: &In) -> Option<(Key, Ballot)> {
    match input {
        Input::Delivered(
            _,
            Message::Register(
                ..,
                key,
                register::Message::Prepare { ballot } | register::Message::Accept { ballot, .. },
            ),
        ) => Some((*key, *ballot)),
        _ => None,
    }
}

/// Takes a ballot for the promised one if their counts are equal, also if their proposers differ.
pub(super) fn ignores_proposer_in_ballot(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let Some((key, ballot)) = requested(&input) else {
        return server.step(now, input, out);
    };
    let acceptor = &mut server.register(key).acceptor;
    let promised = acceptor.promised;
    if ballot.count == promised.count {
        acceptor.promised = ballot;
    }
    server.step(now, input, out);
    let acceptor = &mut server.register(key).acceptor;
    acceptor.promised = acceptor.promised.max(promised);
}

/// An accepted ballot that was never promised leaves the promise as it was.
pub(super) fn accepts_without_promising(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let is_accept = matches!(
        input,
        Input::Delivered(_, Message::Register(.., register::Message::Accept { .. }))
    );
    let Some((key, _)) = requested(&input).filter(|_| is_accept) else {
        return server.step(now, input, out);
    };
    let promised = server.register(key).acceptor.promised;
    server.step(now, input, out);
    server.register(key).acceptor.promised = promised;
}

/// Answers a repeated `prepare` at once, although the flush of its promise may still be in progress.
pub(super) fn repeats_promise_past_flush(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let repeated = requested(&input)
        .is_some_and(|(key, ballot)| server.register(key).acceptor.promised == ballot);
    server.step(now, input, out);
    if !repeated {
        return;
    }
    for effect in out.effects_mut() {
        if let Effect::Send {
            message: Message::Register(.., register::Message::Promise { .. }),
            pass,
            ..
        } = effect
        {
            *pass = true;
        }
    }
}

/// Keeps only the accepted states when it compacts its disk.
pub(super) fn compacts_without_promises(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    for effect in out.effects_mut() {
        if let Effect::Rewrite(records) = effect {
            records.retain(|it| !matches!(it, Record::Register(_, register::Record::Promised(_))));
        }
    }
}
