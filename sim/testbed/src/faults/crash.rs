//! Faults that take nodes down, and restart them when they end.

use super::prelude::*;

kinds! {
    crash: Processes => |reader, on| read(reader, on, CrashKind::Crash),
        does = &[(TakesAway, 1), (Restarts, 1)], generate = |sampler| sampler.target_or_client();
    power_loss: Processes => |reader, on| read(reader, on, CrashKind::PowerLoss),
        comes_with = &[], does = &[(TakesAway, 1), (Restarts, 1)], generate = target_of_power_loss;
    // A second row for the generator: a whole zone, or all nodes, lose power. That finds bugs which single crashes do not.
    power_loss: Processes, comes_with = &[], generate = |sampler| if sampler.system.has_zones { "any_zone" } else { "all" }.into();
    wipe: Processes => |reader, on| read(reader, on, CrashKind::Wipe),
        is_possible = |system| system.fault_model.lost_servers > 0, comes_with = &[], loses_data = true, does = &[(Damages, 1)], generate = target_of_disk_loss;
    corrupt_disk: Disk => |reader, on| read(reader, on, CrashKind::Corrupt),
        is_possible = |system| system.fault_model.lost_servers > 0, loses_data = true, does = &[(Damages, 1)], generate = target_of_disk_loss;
    stop: Processes => |reader, on| read(reader, on, CrashKind::Stop),
        comes_with = &[], does = &[(TakesAway, 1), (Restarts, 1)], generate = |sampler| sampler.target_or_most();
}

/// Way in which a node goes down.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CrashKind {
    /// The process dies. Its memory and a random suffix of its unflushed writes are lost.
    Crash,
    /// The machine loses power. Messages that the network had not taken are lost too, and peers receive no reset.
    PowerLoss,
    /// The process dies, and restarts with an empty disk.
    Wipe,
    /// The process dies, and restarts with a corrupt record.
    Corrupt,
    /// The process is asked to stop, and killed if it is still up when the fault ends.
    Stop,
}

fn read(reader: &Reader, names: &Spanned<Names>, how: CrashKind) -> Read {
    let on = reader.group(names)?;
    let lost = matches!(how, CrashKind::Wipe | CrashKind::Corrupt) && !has_only_clients(&on);
    if lost && reader.within.fault_model.lost_servers == 0 {
        let what = "the loss of a server's disk with these `nodes`";
        let limit = "Its `fault_model` allows none.";
        let permits = |it: &netsplit::FaultModel| it.lost_servers > 0;
        return Err(reader.beyond_fault_model(names.span(), (what, limit), &permits));
    }
    Ok(Fault::Crash { on, how })
}

/// A crash resets the streams of a client; only a lost machine leaves them half open.
fn target_of_power_loss(sampler: &mut Sampler) -> Value {
    let mode = sampler.system.mode;
    match mode.client_streams && sampler.rng.often(mode.generator.clients) {
        true => sampler.rng.one(&["c1", "clients"]).into(),
        false => sampler.target_or_most(),
    }
}

/// A target that is not known to have more servers than may lose their disks, since such a fault never strikes.
fn target_of_disk_loss(sampler: &mut Sampler) -> Value {
    let (target, servers) = (sampler.target(), sampler.system.servers);
    let mut classes = sampler.system.mode.servers.iter();
    let size = match classes.find(|class| target.as_str() == Some(&class.name)) {
        Some(class) => servers
            .iter()
            .filter(|id| id.letter() == class.letter)
            .count(),
        None if target.as_str() == Some("minority") => (servers.len() - 1) / 2,
        None => 1,
    };
    if size > sampler.system.fault_model.lost_servers as usize {
        return "any".into();
    }
    target
}

impl Behavior for CrashKind {
    fn describe(&self, on: Labels) -> String {
        let how = match self {
            CrashKind::Crash => "crash",
            CrashKind::PowerLoss => "power loss at",
            CrashKind::Wipe => "crash and disk wipe at",
            CrashKind::Corrupt => "crash, and a corrupt record, at",
            CrashKind::Stop => "stop",
        };
        format!("{how} {}", &on[0])
    }

    fn action(&self) -> FaultAction {
        FaultAction::Down(*self)
    }

    /// Each node has its own downtime.
    fn parts(&self, groups: Bound, now: Time, lasts: SpanRange, draws: &mut Stream) -> Vec<Part> {
        let mut until = || now + draws.next_draw().within(lasts);
        let down = |slot: &usize| (vec![vec![*slot]], now, until());
        groups[0].iter().map(down).collect()
    }
}
