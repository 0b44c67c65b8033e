//! Reports of what servers do, for faults that wait for a [`WorldEvent`].

use netsplit::{FileEvent, Input, Kinds, Mode, NodeId, Size};

use super::Nodes;
use crate::faults::world_event::WorldEvent;
use crate::world::environment::Environment;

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
        while let Some(event) = self.out.file_events().pop() {
            match event {
                FileEvent::Rename => env.saw(self, slot, WorldEvent::Rename),
                FileEvent::Sync(file) if env.watches(slot, WorldEvent::RareSync) => {
                    env.saw_message(self, slot, (WorldEvent::RareSync, &file.to_string()));
                }
                FileEvent::Sync(_) => {}
            }
        }
    }

    /// Reports a message that leaves a process.
    #[inline(never)]
    pub(super) fn watch_send(
        &mut self,
        env: &mut Environment,
        slot: usize,
        to: NodeId,
        message: &M::Message,
    ) {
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
            let label = (M::EXTRAS.message_label)(message);
            let kind = label
                .as_deref()
                .or(M::Message::KINDS.get(message.kind()).copied());
            env.saw_message(self, slot, (event, kind.unwrap_or_default()));
        }
    }
}
