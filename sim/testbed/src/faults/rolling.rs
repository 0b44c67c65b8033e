//! Rolling restarts.

use netsplit_format::fault_file::RollingFile;

use super::prelude::*;

kinds! {
    rolling: Processes => read, warn = warn, generate = generate, pin = pin,
        is_possible = |system| system.mode.runs_programs || !system.mode.excludes("crash") || !system.mode.excludes("stop");
}

fn read(reader: &Reader, file: &RollingFile) -> Read {
    let (on, graceful) = (reader.group(&file.on)?, file.stop.unwrap_or(false));
    let gap = file.pause_between.unwrap_or(Span::ZERO.into());
    Ok(Fault::RollingRestart { on, gap, graceful })
}

/// Warns of a round whose last node has no turn. A round in which not even the first one fits has its warning already.
fn warn(reader: &Reader, file: &FaultFile, spec: &FaultSpec) {
    let (Fault::RollingRestart { on, gap, .. }, Some(written)) = (&spec.kind, &file.lasts) else {
        return;
    };
    let (at, lasts, length) = (spec.at, spec.duration, reader.within.length);
    let earlier = certain_nodes(reader, on).saturating_sub(1);
    let last = at.min + (lasts.min + gap.min) * earlier;
    if last >= length && lasts.min <= length - at.min {
        let message =
            format!("the last node would go down at {last}, but the fault phase ends at {length}");
        let needed = at.max + (lasts.max + gap.max) * earlier + lasts.max;
        let help = format!("write duration = \"{needed}\", or shorten `for` or `pause_between`");
        reader.warn(reader.at(written.span(), message).help(help));
    }
}

/// Number of nodes that a group has in every run.
fn certain_nodes(reader: &Reader, group: &Group) -> u64 {
    let is_named = |id: &NodeId| {
        group.iter().any(|target| match target {
            Target::All => !id.is_client(),
            Target::Clients => id.is_client(),
            Target::Node(node) => node == id,
            Target::Service(service) => service.nodes.contains(id),
            Target::Class(letter, _) => id.letter() == *letter,
            _ => false,
        })
    };
    let clients = (1..=reader.clients).map(NodeId::client);
    let nodes = reader.servers.iter().copied().chain(clients);
    nodes.filter(is_named).count() as u64
}

fn generate(sampler: &mut Sampler) -> Value {
    let gap = sampler.rng.span(Span::millis(10), Span::secs(2));
    let mut rolling = table!(on = "all", pause_between = gap.to_string());
    // A program may name this fault alone, and then gets crashes.
    let mode = sampler.system.mode;
    if !mode.excludes("stop") && (mode.excludes("crash") || sampler.rng.often(50)) {
        rolling.extend(table!(stop = true));
    }
    rolling.into()
}

/// A turn is a crash or a stop.
fn pin(_: &str, value: &Value, groups: &[Vec<NodeId>]) -> Pinned {
    let graceful = value.get("stop").and_then(Value::as_bool) == Some(true);
    let key = if graceful { "stop" } else { "crash" };
    vec![(key.into(), names(&groups.concat()))]
}

/// Gap between the turns, and whether they are graceful.
pub(super) struct Rolling(pub(super) SpanRange, pub(super) bool);

impl Behavior for Rolling {
    fn describe(&self, on: Labels) -> String {
        let graceful = if self.1 { " graceful" } else { "" };
        format!("rolling{graceful} restart of {}", &on[0])
    }

    fn action(&self) -> FaultAction {
        match self.1 {
            true => FaultAction::Down(super::CrashKind::Stop),
            false => FaultAction::Down(super::CrashKind::Crash),
        }
    }

    fn gap(&self) -> Option<SpanRange> {
        Some(self.0)
    }
}
