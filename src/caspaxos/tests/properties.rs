//! Properties of a server for any sequence of inputs.

use netsplit::outbox::Effect;
use netsplit::process::Input;
use proptest::prelude::*;

use super::super::{CasPaxos, Timer};
use super::*;

proptest! {
    #[test]
    fn server_recovers_its_state_and_replies_only_after_flushes(
        inputs in prop::collection::vec((0..7_u8, 1..9_u64, 2..=3_u32, 0..4_u64), 0..40),
    ) {
        let mut disk = Vec::new();
        let mut server = server(3);
        for (kind, count, node, seq) in inputs {
            let output = server.step(input(&server.process, kind, count, node, seq));
            let mut cached = false;
            for effect in output.effects() {
                match effect {
                    Effect::Write(record) => {
                        cached = true;
                        disk.push(Ok(record.clone()));
                    }
                    Effect::Flush(_) => cached = false,
                    Effect::Send { pass: false, .. } => prop_assert!(!cached, "{output}"),
                    Effect::Send { message: Message::Register(.., message), pass: true, .. } => {
                        let promises = matches!(message, register::Message::Promise { .. } | register::Message::Accept { .. } | register::Message::Accepted { .. });
                        prop_assert!(!promises, "{output}");
                    }
                    _ => {}
                }
            }
            prop_assert!(!cached, "{output}");
            let found = server_with(3, &disk);
            let found = found.process.registers.get(K).map(|register| &register.acceptor);
            let now = server.process.registers.get(K).map(|register| &register.acceptor);
            // A register in its initial state leaves no record.
            prop_assert!(found == now || found.is_none());
        }
    }
}

/// An input for `n1` that fits its present state.
fn input(server: &Server, kind: u8, count: u64, node: u32, seq: u64) -> Input<CasPaxos> {
    let promised = server
        .registers
        .get(K)
        .map_or(Ballot::ZERO, |register| register.promised());
    let theirs = ballot(count, node);
    let message = match kind {
        0 => request(seq, put(seq)),
        1 => prepare(theirs),
        // A ballot has one value.
        2 => accept(theirs, &held(count, 10 * count + u64::from(node))),
        3 => promise(promised, Ballot::ZERO, &empty()),
        4 => accepted(promised),
        5 => refused(promised, theirs),
        _ => return Input::Fired(Timer::Register(K)),
    };
    let from = if kind == 0 { c(1) } else { n(node) };
    Input::Delivered(from, message)
}
