//! Faults of the messages on some links: they are dropped, held back, delayed, or subject to random packet faults.

use netsplit_format::fault_file::{LinksFile, NoiseFile};

use super::link_rule::{LinkFault, LinkRule, PacketFaults};
use super::prelude::*;

kinds! {
    drop: Links => |reader, it| read_plain(reader, it, LinkFault::Drop),
        is_possible = has_links, comes_with = &[], generate = generate, timing = Timing::Flapping;
    clog: Links => |reader, it| read_plain(reader, it, LinkFault::Clog),
        is_possible = has_links, comes_with = &[], generate = generate, timing = Timing::Flapping,
        does = &[(TakesAway, 1), (Dulls, 1)], aim = |rng, target| either_way(rng, target).into();
    slow_link: Links => |reader, it| read(reader, [&it.from, &it.to], (&it.message, &it.port), LinkFault::Slow(reader.factor(&it.factor)?)),
        comes_with = &[], generate = slow_link;
    flaky_link: Links => read_flaky,
        is_possible = |system| has_links(system) && !PACKET_FAULTS.iter().all(|key| system.mode.excludes(key)),
        comes_with = &PACKET_FAULTS, generate = flaky_link;
}

/// Packet faults of a flaky link.
pub const PACKET_FAULTS: [&str; 5] = ["loss", "duplicate", "late_duplicate", "reorder", "corrupt"];

fn read_plain(reader: &Reader, file: &Spanned<LinksFile>, effect: LinkFault) -> Read {
    let LinksFile {
        from,
        to,
        message,
        port,
    } = file.get_ref();
    read(reader, [from, to], (message, port), effect)
}

fn read_flaky(reader: &Reader, file: &Spanned<NoiseFile>) -> Read {
    let (place, file) = (file.span(), file.get_ref());
    let chances = [
        &file.loss,
        &file.duplicate,
        &file.late_duplicate,
        &file.reorder,
        &file.corrupt,
    ];
    let chances = reader.packet_faults(chances)?;
    if chances == PacketFaults::default() {
        let error = reader.at(place, "a flaky link without a probability");
        return Err(error.help("write flaky_link = { loss = 0.1 }"));
    }
    let effect = LinkFault::PacketFaults(chances);
    read(
        reader,
        [&file.from, &file.to],
        (&file.message, &file.port),
        effect,
    )
}

fn read(
    reader: &Reader,
    ends: [&Option<Spanned<Names>>; 2],
    (message, port): (&Option<Spanned<String>>, &Option<Spanned<u16>>),
    effect: LinkFault,
) -> Read {
    if let [Some(from), Some(to)] = ends {
        reader.ends(from, to)?;
    }
    let kind = message.as_ref().map(|it| reader.kind(it)).transpose()?;
    let [from, to] = ends.map(|end| end.as_ref().map(|it| reader.group(it)).transpose());
    Ok(Fault::Links {
        from: from?,
        to: to?,
        kind,
        port: reader.port(port.as_ref())?,
        effect,
    })
}

/// Whether the system has links whose messages may be lost.
fn has_links(system: &System) -> bool {
    !system.mode.runs_programs || system.servers.len() > 1
}

fn generate(sampler: &mut Sampler) -> Value {
    match sampler.system.mode.runs_programs {
        true => sampler.two_sides(false).into(),
        false => links(sampler).into(),
    }
}

fn slow_link(sampler: &mut Sampler) -> Value {
    let factor = sampler.rng.one(&[3, 10, 30]);
    let (mut links, factor) = match sampler.system.mode.runs_programs {
        // The timeouts of programs are made for production, and far longer than the latency.
        true => (table!(from = sampler.target_or_most()), 3 * factor),
        false => (links(sampler), factor),
    };
    links.extend(table!(factor = factor));
    links.into()
}

/// Sender, receiver or kind of message; at least one of them.
fn links(sampler: &mut Sampler) -> Table {
    let message = sampler.rng.one(sampler.system.mode.messages);
    let (from, to) = (sampler.target(), sampler.target());
    // No link leads from a node to itself.
    let mut single = ["that_node"].into_iter().chain(sampler.system.mode.chief());
    let is_loop = from == to && single.any(|name| from.as_str() == Some(name));
    let all = table!(message = message, from = from, to = to);
    let count = sampler.rng.between(1, 2) as usize;
    let mut keys = sampler.rng.some(Vec::from_iter(all), count);
    if is_loop && keys.iter().all(|(key, _)| key != "message") {
        keys.truncate(1);
    }
    Table::from_iter(keys)
}

fn flaky_link(sampler: &mut Sampler) -> Value {
    let mut keys = PACKET_FAULTS.to_vec();
    keys.retain(|key| !sampler.system.mode.excludes(key));
    let count = sampler.rng.between(1, 4) as usize;
    let mut link = match sampler.system.mode.runs_programs {
        true => table!(from = "all", to = "all"),
        false => Table::new(),
    };
    for key in sampler.rng.some(keys, count) {
        link.insert(key.into(), super::percent(sampler.rng.between(1, 30)));
    }
    link.into()
}

/// Link rule whose nodes are not bound yet.
#[derive(Clone, Copy)]
pub(crate) struct Links {
    /// Whether a group names the senders, and whether one names the receivers. Otherwise all nodes are meant.
    pub(crate) named: [bool; 2],
    /// Kind of message, with its name; none for all kinds.
    pub(crate) kind: Option<(usize, &'static str)>,
    pub(crate) port: Option<u16>,
    pub(crate) effect: LinkFault,
}

impl Links {
    /// The rule for bound groups.
    pub(crate) fn rule(&self, groups: &[Vec<usize>]) -> LinkRule {
        let mut bound = groups.iter().cloned();
        LinkRule {
            from: self.named[0].then(|| bound.next()).flatten(),
            to: self.named[1].then(|| bound.next()).flatten(),
            kind: self.kind.map(|(kind, _)| kind),
            port: self.port,
            effect: self.effect,
        }
    }
}

impl Behavior for Links {
    fn describe(&self, on: Labels) -> String {
        let links = match self.named {
            [false, false] => "on all links".into(),
            [true, false] => format!("from {}", &on[0]),
            [false, true] => format!("to {}", &on[0]),
            [true, true] => format!("{} -> {}", &on[0], &on[1]),
        };
        let links = self
            .port
            .iter()
            .fold(links, |links, port| format!("{links} at port {port}"));
        let message = self.kind.map_or("message", |(_, name)| name);
        match self.effect {
            LinkFault::Drop => format!("drop every {message} {links}"),
            LinkFault::Clog => format!("clog every {message} {links}"),
            LinkFault::Slow(by) => format!("slow every {message} by a factor of {by} {links}"),
            LinkFault::PacketFaults(it) => format!(
                "packet faults on every {message} {links}: loss {}, duplicate {}, late duplicate {}, reorder {}, corrupt {} ppm",
                it.loss.0, it.duplicate.0, it.late_duplicate.0, it.reorder.0, it.corrupt.0
            ),
        }
    }

    fn action(&self) -> FaultAction {
        FaultAction::LinkRule(*self)
    }
}
