//! Faults of the streams that one group has opened to another: resets and stalls.

use netsplit_format::fault_file::StallFile;

use super::prelude::*;

kinds! {
    reset_streams: Streams => |reader, it| read_ends(reader, &it.from, &it.to).map(|(from, to)| Fault::ResetStreams { from, to }),
        is_possible = is_possible, generate = |sampler| ends(sampler).into(), timing = Timing::Instant;
    stall_streams: Streams => read_stall, is_possible = is_possible, generate = generate_stall;
}

/// Directions of a stream: to the node to which it was opened, and from there.
pub(super) const DIRECTIONS: [(&str, [bool; 2]); 2] =
    [("to", [true, false]), ("from", [false, true])];

fn read_ends(reader: &Reader, from: &Spanned<Names>, to: &Spanned<Names>) -> Read<(Group, Group)> {
    if reader.mode.streams {
        return reader.ends(from, to);
    }
    let message = format!("{} sends datagrams, and opens no streams", reader.mode.name);
    let help = "to lose messages, write drop = { from = .., to = .. }; a mode with streams sets `Mode::STREAMS`";
    Err(reader.at(from.span(), message).help(help))
}

fn read_stall(reader: &Reader, file: &StallFile) -> Read {
    let (from, to) = read_ends(reader, &file.from, &file.to)?;
    let one_way = |direction| reader.one_of(direction, "direction", &DIRECTIONS);
    let directions = file.direction.as_ref().map_or(Ok([true; 2]), one_way)?;
    Ok(Fault::StallStreams {
        from,
        to,
        directions,
    })
}

fn is_possible(system: &System) -> bool {
    system.mode.streams && (system.mode.client_streams || system.servers.len() > 1)
}

fn ends(sampler: &mut Sampler) -> Table {
    let from_clients = sampler.system.servers.len() == 1 || sampler.rng.often(25);
    sampler.two_sides(from_clients && sampler.system.mode.client_streams)
}

fn generate_stall(sampler: &mut Sampler) -> Value {
    let mut stall = ends(sampler);
    if let Some(direction) = sampler.rng.one(&[None, Some("to"), Some("from")]) {
        stall.extend(table!(direction = direction));
    }
    stall.into()
}

/// A stall in these directions, or else a reset.
pub(super) struct Streams(pub(super) Option<[bool; 2]>);

impl Behavior for Streams {
    fn describe(&self, on: Labels) -> String {
        let effect = match self.0 {
            None => "reset",
            Some([true, false]) => "stalled from the opener",
            Some([false, true]) => "stalled to the opener",
            Some(_) => "stalled in both directions",
        };
        format!("streams {effect}, opened by {} to {}", &on[0], &on[1])
    }

    fn action(&self) -> FaultAction {
        (self.0).map_or(FaultAction::ResetStreams, FaultAction::StallStreams)
    }
}
