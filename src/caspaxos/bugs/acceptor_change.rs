//! Defects in changes of the acceptors.

use std::sync::Arc;

use netsplit::injected_bug::{Bug, Found};
use netsplit::{Input, Now, Process};
use netsplit_common::membership::ServerSet;
use netsplit_common::register::ChangeId;

use super::shared::{In, Out};
use crate::acceptor_change::ChangeStep;
use crate::configuration::SenderConfiguration;
use crate::message::Message;
use crate::server::Server;
use crate::storage::Record;

/// Takes no key for known, so that none is read before the old acceptors are left.
pub(super) fn leaves_without_copying(server: &mut Server, now: Now, mut input: In, out: &mut Out) {
    if let Input::Delivered(_, Message::Confirmed { keys: theirs, .. }) = &mut input
        && let Some(ChangeStep::Confirming { keys: own, .. }) = &mut server.change.step
    {
        theirs.clear();
        own.clear();
    }
    server.step(now, input, out);
}

/// Replaces the old acceptors by the new ones in one step.
pub(super) fn skips_joint_acceptors(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let present = server.acceptors();
    if let Input::Delivered(_, Message::Confirmed { .. }) = &input
        && let Some(ChangeStep::Confirming { quorum, .. }) = &mut server.change.step
        && *quorum != present
    {
        quorum.outgoing = ServerSet::default();
    }
    server.step(now, input, out);
}

/// Takes the configuration of a sender for its own one, if it is older.
pub(super) fn accepts_older_configurations(
    server: &mut Server,
    now: Now,
    mut input: In,
    out: &mut Out,
) {
    if let Input::Delivered(_, Message::Register(theirs, ..)) = &mut input {
        let own = &server.change.configuration;
        let epoch = |of: &SenderConfiguration| of.as_ref().map(|it| it.epoch);
        if epoch(theirs) < epoch(own) {
            *theirs = own.as_ref().map(Arc::clone);
        }
    }
    server.step(now, input, out);
}

/// Tells an operator that the acceptors have changed once that is decided, while the old ones are still needed.
pub(super) fn reports_change_early(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let before = server.epoch();
    server.step(now, input, out);
    let acceptors = server.acceptors();
    if server.epoch() > before && acceptors.is_joint() {
        for request in &server.change.requests {
            if request.acceptors == acceptors.voters {
                let ChangeId { by, life, seq } = request.id;
                let error = None;
                out.send(by, Message::AdminResponse { life, seq, error });
            }
        }
    }
}

/// Adopts a configuration, and goes on counting the votes of the former acceptors for the keys that it knows.
pub(super) fn keeps_former_acceptors(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let before = server.epoch();
    let registers = server.registers.iter();
    let former = registers.map(|(key, register)| {
        let members = Arc::clone(&register.members);
        (key, register.acceptors, members)
    });
    let former: Vec<_> = former.collect();
    server.step(now, input, out);
    if server.epoch() > before {
        for (key, acceptors, members) in former {
            let register = server.register(key);
            (register.acceptors, register.members) = (acceptors, members);
        }
    }
}

/// Starts again with the initial configuration, as it does not read the later ones on its disk.
pub(super) struct ForgetsItsConfiguration;

impl Bug<Server> for ForgetsItsConfiguration {
    fn boot(&mut self, disk: &mut Found<Server>) {
        disk.retain(|record| !matches!(record, Ok(Record::Configuration(_))));
    }
}
