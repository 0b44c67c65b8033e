//! Faults of the streams that one group has opened to another: resets, stalls and lost replies.

use netsplit_format::fault_file::{ReplyFile, ResetFile, StallFile};

use super::prelude::*;

kinds! {
    reset_streams: Streams => read_reset, is_possible = is_possible, generate = |sampler| ends(sampler).into(), timing = Timing::Instant;
    stall_streams: Streams => read_stall, is_possible = is_possible, generate = generate_stall;
    // At a random time it would be a reset of one stream, so sweeps have it only behind a request.
    lose_reply: Streams => read_reply, is_possible = |_| false, generate = |sampler| ends(sampler).into(), timing = Timing::Instant;
}

/// Those of the streams between two groups that a fault strikes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Connections {
    /// The port to which they were opened; none for all.
    pub port: Option<u16>,
    /// Whether it is only one: that of the point of the fault, or else a random one.
    pub is_one: bool,
}

impl Connections {
    fn describe(self, effect: &str, on: &Labels) -> String {
        let subject = if self.is_one { "one stream" } else { "streams" };
        let port = self.port.map(|port| format!(" at port {port}"));
        format!(
            "{subject} {effect}, opened by {} to {}{}",
            &on[0],
            &on[1],
            port.unwrap_or_default()
        )
    }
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

fn read_which(reader: &Reader, port: Option<&Spanned<u16>>, is_one: bool) -> Read<Connections> {
    let port = reader.port(port)?;
    Ok(Connections { port, is_one })
}

fn read_reset(reader: &Reader, file: &ResetFile) -> Read {
    let (from, to) = read_ends(reader, &file.from, &file.to)?;
    let which = read_which(reader, file.port.as_ref(), file.one)?;
    Ok(Fault::ResetStreams { from, to, which })
}

fn read_reply(reader: &Reader, file: &ReplyFile) -> Read {
    let (from, to) = read_ends(reader, &file.from, &file.to)?;
    let which = read_which(reader, file.port.as_ref(), true)?;
    Ok(Fault::LoseReply { from, to, which })
}

fn read_stall(reader: &Reader, file: &StallFile) -> Read {
    let (from, to) = read_ends(reader, &file.from, &file.to)?;
    let one_way = |direction| reader.one_of(direction, "direction", &DIRECTIONS);
    let directions = file.direction.as_ref().map_or(Ok([true; 2]), one_way)?;
    Ok(Fault::StallStreams {
        from,
        to,
        directions,
        which: read_which(reader, file.port.as_ref(), file.one)?,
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

pub(super) struct Reset(pub(super) Connections);

impl Behavior for Reset {
    fn describe(&self, on: Labels) -> String {
        self.0.describe("reset", &on)
    }

    fn action(&self) -> FaultAction {
        FaultAction::ResetStreams(self.0)
    }
}

pub(super) struct LostReply(pub(super) Connections);

impl Behavior for LostReply {
    fn describe(&self, on: Labels) -> String {
        self.0.describe("loses its next reply", &on)
    }

    fn action(&self) -> FaultAction {
        FaultAction::LoseReply(self.0)
    }
}

/// A stall in these directions.
pub(super) struct Stall(pub(super) [bool; 2], pub(super) Connections);

impl Behavior for Stall {
    fn describe(&self, on: Labels) -> String {
        let effect = match self.0 {
            [true, false] => "stalled from the opener",
            [false, true] => "stalled to the opener",
            _ => "stalled in both directions",
        };
        self.1.describe(effect, &on)
    }

    fn action(&self) -> FaultAction {
        FaultAction::StallStreams(self.0, self.1)
    }
}
