//! Reports of what servers do, for faults that wait for a [`WorldEvent`] or a point.

use std::borrow::Cow;

use netsplit::{Effect, FileEvent, Input, Kinds, Mode, NodeId, Size, StreamId};

use super::Nodes;
use crate::faults::world_event::WorldEvent;
use crate::journal::Verb;
use crate::world::environment::Environment;
use crate::world::nemesis::points::Content;

impl<M: Mode> Nodes<'_, M> {
    /// Reports an input. A fault that waits for it begins behind the step.
    #[inline(never)]
    pub(super) fn watch_input(&mut self, env: &mut Environment, slot: usize, input: &Input<M>) {
        match input {
            Input::Flushed(_) => env.saw(self, slot, WorldEvent::Flush),
            Input::Delivered(_, message) | Input::Arrived(_, message) => {
                self.watch_kind(env, slot, WorldEvent::RareArrival, message);
            }
            _ => {}
        }
    }

    /// Reports what a step has done with files.
    pub(super) fn watch_files(&mut self, env: &mut Environment, slot: usize) {
        self.out.ports().clear();
        let Some(events) = self
            .out
            .file_events()
            .as_mut()
            .filter(|events| !events.is_empty())
        else {
            return;
        };
        for event in std::mem::take(events) {
            let (verb, file) = match event {
                FileEvent::Write(file) => (Verb::Writes, file),
                FileEvent::Change(file) => (Verb::Changes, file),
                FileEvent::Rename(file) => {
                    env.saw(self, slot, WorldEvent::Rename);
                    (Verb::Renames, file)
                }
                FileEvent::Sync(file) => {
                    if env.watches(slot, WorldEvent::RareSync) {
                        env.saw_message(self, slot, (WorldEvent::RareSync, &file));
                    }
                    (Verb::Syncs, file)
                }
                FileEvent::Error => {
                    env.machines[slot].failed_accesses += 1;
                    continue;
                }
            };
            if env.watches_points() {
                env.saw_access(self, slot, verb, file);
            }
        }
    }

    /// Reports the points among the effects of a state machine.
    #[cold]
    pub(super) fn watch_disk(&mut self, env: &mut Environment, slot: usize, effect: &Effect<M>) {
        match effect {
            Effect::Write(record) => env.saw_record(self, slot, record),
            Effect::Rewrite(_) => {
                env.saw_access(self, slot, Verb::Changes, "all its records".to_owned())
            }
            Effect::Flush(_) => env.saw_access(self, slot, Verb::Syncs, "its disk".to_owned()),
            _ => {}
        }
    }

    /// Reports a message that leaves a process.
    #[inline(never)]
    pub(super) fn watch_send(
        &mut self,
        env: &mut Environment,
        slot: usize,
        (to, stream): (NodeId, Option<StreamId>),
        message: &M::Message,
    ) {
        let payload = (M::EXTRAS.payload)(message);
        let has_content = payload.is_some() || !M::EXTRAS.has_kernel;
        if let Some(stream) = stream.filter(|stream| has_content && stream.opener == to) {
            env.before_reply(self, stream);
        }
        if has_content && env.watches_points() {
            let kind = kind_of::<M>(message);
            let content = payload.map_or(Content::Kind(&kind), |(bytes, port)| {
                Content::Bytes(bytes, port)
            });
            env.saw_send(self, slot, (to, stream), content);
        }
        let is_for_suite = || {
            let servers = &env.setup.servers;
            servers[servers.len() - env.setup.drivers..].contains(&to) && message.size() > 1
        };
        if to.is_client() || env.setup.has_suite && is_for_suite() {
            env.saw(self, slot, WorldEvent::Response);
        } else if env.watches(slot, WorldEvent::LargeMessage) && message.size() > 1 {
            env.saw_bytes(self, slot, message.size() as u64);
        }
        self.watch_kind(env, slot, WorldEvent::RareMessage, message);
    }

    fn watch_kind(
        &mut self,
        env: &mut Environment,
        slot: usize,
        event: WorldEvent,
        message: &M::Message,
    ) {
        if env.watches(slot, event) {
            env.saw_message(self, slot, (event, &kind_of::<M>(message)));
        }
    }
}

fn kind_of<M: Mode>(message: &M::Message) -> Cow<'static, str> {
    let name = || {
        M::Message::KINDS
            .get(message.kind())
            .copied()
            .unwrap_or_default()
            .into()
    };
    (M::EXTRAS.message_label)(message).map_or_else(name, Cow::Owned)
}
