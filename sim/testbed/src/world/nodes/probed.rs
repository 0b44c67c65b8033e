//! The part of a [`Probe`](crate::world::probe::Probe) that needs the processes: sources and states.

use std::fmt::{Display, Write as _};

use netsplit::plural::counted;
use netsplit::{Damage, Effect, Mode};

use super::Nodes;
use super::participant::Participant;
use crate::debug_text::DebugText;
use crate::world::environment::Environment;

const DOWN: &str = "the process is down";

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
    pub(super) fn before_probed_step(&mut self, env: &Environment, slot: usize) {
        let is_wanted = env.wanted_state(slot).0;
        self.probed.before = is_wanted.then(|| self.process_text(slot)).flatten();
    }

    #[cold]
    pub(super) fn after_probed_step(&mut self, env: &Environment, slot: usize) {
        if let Some(sources) = self.out.sources() {
            sources.clear();
        }
        let (is_wanted, is_whole) = env.wanted_state(slot);
        let before = self.probed.before.take();
        if is_wanted {
            let state = is_whole.then(|| self.state_text(env, slot));
            env.trace_state(slot, before.zip(self.process_text(slot)), state);
        }
    }

    /// Shows the state that is wanted at the end of the run.
    #[cold]
    pub(crate) fn end_probed_run(&self, env: &Environment) {
        if let Some(slot) = env.wanted_at_end() {
            env.trace_state(slot, None, Some(self.state_text(env, slot)));
        }
    }

    /// A process and its disk.
    fn state_text(&self, env: &Environment, slot: usize) -> String {
        if let Some(disk_text) = M::EXTRAS.disk_text {
            let (machine, process) = (&env.machines[slot], self.process_text(slot));
            let files = disk_text(&self.out, machine.id, machine.history);
            return format!("{}\n\n{files}", process.as_deref().unwrap_or(DOWN));
        }
        let disk = &self.all[slot].disk;
        let (mut durable, mut cached) = (Vec::new(), Vec::new());
        for record in disk.view().records {
            durable.push(match record {
                Ok(record) => Ok(record as &dyn Display),
                Err(damage) => Err(*damage),
            });
        }
        for (replaces, records) in disk.cached() {
            let mut shown = Vec::new();
            for record in records {
                shown.push(record as &dyn Display);
            }
            cached.push((replaces, shown));
        }
        state_text(self.process_text(slot), &durable, &cached)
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
            env.trace_source(slot, &place, flush);
        }
    }
}

/// A process, its durable records, and the writes in its cache, each with whether it replaces all records.
fn state_text(
    process: Option<String>,
    durable: &[Result<&dyn Display, Damage>],
    cached: &[(bool, Vec<&dyn Display>)],
) -> String {
    let mut text = process.map_or(DOWN.into(), |it| DebugText(&it).laid_out());
    let _ = write!(text, "\n\non disk, {}:", counted(durable.len(), "record"));
    for record in durable {
        let _ = match record {
            Ok(record) => write!(text, "\n  {record}"),
            Err(Damage::Torn) => write!(text, "\n  (torn)"),
            Err(Damage::Rotten) => write!(text, "\n  (corrupt)"),
        };
    }
    let _ = write!(text, "\nnot flushed, {}:", counted(cached.len(), "write"));
    for (replaces, records) in cached {
        let indent = if *replaces { "    " } else { "  " };
        text.extend(replaces.then_some("\n  in place of all:"));
        text.extend(records.iter().map(|record| format!("\n{indent}{record}")));
    }
    text
}
