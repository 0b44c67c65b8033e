//! The client of this project's own Raft. Only its messages and timers are wrapped in those of this mode.

use std::sync::Arc;

use netsplit::{Config, Damage, Effect, Incarnation, Input, NodeId, Now, Outbox, Process};
use netsplit_raft::{self as raft, Raft, Record};

use crate::message::Message;
use crate::protocol::{RaftCrate, Timer, raft_config};

/// Client with one operation at a time.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Client(raft::Client);

impl Process for Client {
    type Protocol = RaftCrate;

    fn boot(
        config: &Arc<Config<RaftCrate>>,
        me: NodeId,
        life: Incarnation,
        now: Now,
        disk: &[Result<Record, Damage>],
        out: &mut Outbox<RaftCrate>,
    ) -> Client {
        let mut effects = Outbox::new();
        let config = Arc::new(raft_config(config));
        let client = raft::Client::boot(&config, me, life, now, disk, &mut effects);
        forward(effects, out);
        Client(client)
    }

    fn step(&mut self, now: Now, input: Input<RaftCrate>, out: &mut Outbox<RaftCrate>) {
        let input = match input {
            Input::Delivered(from, Message::Client(message)) => Input::Delivered(from, message),
            Input::Fired(Timer::Client(timer)) => Input::Fired(timer),
            Input::Requested(op, request) => Input::Requested(op, request),
            Input::Quit => Input::Quit,
            // A Raft client ignores all other inputs.
            _ => return,
        };
        let mut effects = Outbox::new();
        self.0.step(now, input, &mut effects);
        forward(effects, out);
    }
}

fn forward(mut effects: Outbox<Raft>, out: &mut Outbox<RaftCrate>) {
    for effect in effects.drain() {
        match effect {
            Effect::Send { to, message, .. } => out.send(to, Message::Client(message)),
            Effect::Arm(timer, within) => out.arm(Timer::Client(timer), within),
            Effect::Disarm(timer) => out.disarm(Timer::Client(timer)),
            Effect::Respond(op, outcome) => out.respond(op, outcome),
            Effect::Note(note) => out.note(note),
            Effect::Stop(reason) => out.stop(reason),
            // A Raft client has no other effects.
            _ => {}
        }
    }
}
