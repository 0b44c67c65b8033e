//! The part of a [`Probe`](crate::world::probe::Probe) that needs the processes: sources and states.

use std::fmt::Write as _;

use netsplit::plural::counted;
use netsplit::{Damage, Effect, Input, Kinds, Mode};
use tracing::trace;

use super::Nodes;
use super::participant::Participant;
use crate::debug_text::DebugText;
use crate::world::Observed;
use crate::world::environment::Environment;
use crate::world::probe::States;

/// What a probe remembers within a step.
#[derive(Default)]
pub(crate) struct Probed {
    /// Text of the process before it, if its changes are wanted.
    before: Option<String>,
    /// Place in the code of the effect that is being executed.
    pub(super) source: Option<Box<str>>,
}

impl<M: Mode> Nodes<'_, M> {
    fn process_text(&self, slot: usize) -> Option<String> {
        Some(match self.all[slot].process.as_ref()? {
            Participant::Server(server) => format!("{server:?}"),
            Participant::Client(client) => format!("{client:?}"),
        })
    }

    #[cold]
    pub(super) fn before_probed_step(
        &mut self,
        env: &mut Environment,
        slot: usize,
        input: &Input<M>,
    ) {
        let to = env.ids[slot];
        let received = match input {
            Input::Delivered(from, message) => Some((*from, message.kind())),
            Input::Arrived(stream, message) => Some((stream.other(to), message.kind())),
            _ => None,
        };
        if let Some((from, kind)) = received {
            env.observe(Observed::Received { from, to, kind });
        }
        let is_wanted = env.wanted_state(slot).0;
        self.probed.before = is_wanted.then(|| self.process_text(slot)).flatten();
    }

    #[cold]
    pub(super) fn after_probed_step(&mut self, env: &Environment, slot: usize) {
        if let Some(sources) = self.out.sources() {
            sources.clear();
        }
        let (before, (is_wanted, is_whole)) = (self.probed.before.take(), env.wanted_state(slot));
        if is_wanted {
            let both = before.zip(self.process_text(slot));
            let changes =
                both.map(|(old, new)| DebugText(&old).changes(DebugText(&new)).join("\n"));
            let state = is_whole.then(|| self.state_text(slot));
            trace!(target: "state", at = %env.now, node = %env.ids[slot], changes, state);
        }
    }

    /// Shows the state that is wanted at the end of the run.
    #[cold]
    pub(crate) fn end_probed_run(&self, env: &Environment) {
        if let Some(States::AtEnd(node)) = env.probe.as_ref().map(|it| &it.states)
            && let Some(slot) = env.node_index.find(*node)
        {
            trace!(target: "state", at = %env.now, %node, state = self.state_text(slot));
        }
    }

    /// A process and its disk.
    fn state_text(&self, slot: usize) -> String {
        let process = self.process_text(slot);
        let mut text = process.map_or("the process is down".into(), |it| DebugText(&it).laid_out());
        let disk = &self.all[slot].disk;
        let durable = disk.view().records;
        let _ = write!(text, "\n\non disk, {}:", counted(durable.len(), "record"));
        for record in durable {
            let _ = match record {
                Ok(record) => write!(text, "\n  {record}"),
                Err(Damage::Torn) => write!(text, "\n  (torn)"),
                Err(Damage::Rotten) => write!(text, "\n  (corrupt)"),
            };
        }
        let _ = write!(
            text,
            "\nnot flushed, {}:",
            counted(disk.unflushed(), "write")
        );
        for (replaces, records) in disk.cached() {
            let indent = if replaces { "    " } else { "  " };
            text.extend(replaces.then_some("\n  in place of all:"));
            text.extend(records.iter().map(|record| format!("\n{indent}{record}")));
        }
        text
    }

    /// Finds the place in the code of the next effect. A flush has no other line, and a message gets its own when it leaves.
    #[cold]
    pub(super) fn before_probed_effect(
        &mut self,
        env: &Environment,
        slot: usize,
        effect: &Effect<M>,
    ) {
        self.probed.source = self.out.take_source(effect).map(Into::into);
        if !matches!(effect, Effect::Send { .. } | Effect::Push { .. }) {
            self.trace_source(env, slot, matches!(effect, Effect::Flush(_)));
        }
    }

    #[cold]
    pub(super) fn trace_source(&mut self, env: &Environment, slot: usize, flush: bool) {
        if let Some(place) = self.probed.source.take() {
            trace!(target: "source", at = %env.now, node = %env.ids[slot], place = &*place, flush);
        }
    }
}
