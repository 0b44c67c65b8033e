//! Motifs: faults that are coupled in their targets and times, in ways that have broken real systems.
//!
//! A scenario has one to three, one after another. Each plays its round again and again, and leaves the system time to go on between
//! them, so that there is something to lose. Lengths are in *beats*: a beat is the time of a failover.
//!
//! To add one, write a file with a `MOTIF` and list it in [`ALL`].

mod aimed;
mod blackout;
mod damaged_heir;
mod handover;
mod late_links;
mod lost_backlog;
mod one_way;
mod operation;
mod second_loss;
mod short_reigns;
mod silent_restart;
mod split_election;
mod two_faults;

use std::fmt::Write as _;
use std::ops::Range;

use netsplit::{NodeId, Span};
use netsplit_format::source::quoted;

use super::fault_kinds;
use crate::faults::world_event::WorldEvent;
use crate::faults::{FaultKind, Sampler, Timing};
use crate::name::Name;
use crate::random::rng::Rng;
use crate::scenario::{ModeInfo, Setup};

const ALL: [Motif; 13] = [
    short_reigns::MOTIF,
    split_election::MOTIF,
    blackout::MOTIF,
    second_loss::MOTIF,
    handover::MOTIF,
    two_faults::MOTIF,
    one_way::MOTIF,
    late_links::MOTIF,
    aimed::MOTIF,
    operation::MOTIF,
    lost_backlog::MOTIF,
    silent_restart::MOTIF,
    damaged_heir::MOTIF,
];

/// Faults that keep a server from the others.
const AWAY: &[&str] = &[
    "partition",
    "partition",
    "partition",
    "partition_one_way",
    "clog",
    "pause",
    "crash",
    "power_loss",
];

/// Faults after which a server starts anew.
const RESTARTS: &[&str] = &["crash", "stop", "power_loss"];

/// A motif gets at least so many beats.
const LEAST_BEATS: u64 = 6;

/// Percentage of faults that hit the chief, if there is one.
const AT_CHIEF: usize = 70;

#[derive(Clone, Copy)]
struct Motif {
    name: &'static str,
    /// How often it is chosen; 0 if the system cannot have it.
    weight: fn(&Stage) -> usize,
    play: fn(&mut Stage),
}

/// The faults of a scenario in the making.
pub(super) struct Stage<'a> {
    mode: &'a ModeInfo,
    setup: &'a Setup,
    rng: &'a mut Rng,
    beat: Span,
    /// Keys of the faults that the system survives.
    possible: Vec<&'static str>,
    /// The only server that may lose power, if there is such a limit.
    victim: Option<NodeId>,
    /// Whether nothing else decides on the load, so that a motif can silence the clients.
    may_silence: bool,
    /// The commands of the steps so far.
    given: Vec<&'a Name>,
    /// The time of the present motif.
    window: Range<Span>,
    text: String,
}

impl<'a> Stage<'a> {
    pub(super) fn new(
        mode: &'a ModeInfo,
        setup: &'a Setup,
        may_silence: bool,
        rng: &'a mut Rng,
    ) -> Stage<'a> {
        Stage {
            mode,
            setup,
            rng,
            beat: mode.beat(setup.length),
            possible: fault_kinds::possible(mode, setup)
                .into_iter()
                .filter(|it| fault_kinds::can_affect(mode, it))
                .map(|it| it.key)
                .collect(),
            victim: mode.only_without_power,
            may_silence,
            given: Vec::new(),
            window: Span::ZERO..setup.length,
            text: String::new(),
        }
    }

    /// The `[[fault]]`s and `[[step]]`s of some motifs, and their names. The first begins at `from`.
    pub(super) fn draw(mut self, from: Span) -> (String, Vec<&'static str>) {
        let length = self.setup.length - from;
        let room = (length.as_nanos() / (self.beat * LEAST_BEATS).as_nanos()).clamp(1, 3);
        let (count, mut names) = (u64::from(self.rng.between(1, room as u32)), Vec::new());
        self.window = from..from;
        for left in (1..=count).rev() {
            // A motif may have taken more than its share.
            let (start, rest) = (
                self.window.end,
                self.setup.length - self.window.end.min(self.setup.length),
            );
            self.window = start..start + rest / left;
            let weights = ALL.map(|it| {
                (
                    it,
                    (it.weight)(&self) * usize::from(!names.contains(&it.name)),
                )
            });
            let Some(motif) = self
                .rng
                .weighted(&weights)
                .filter(|_| rest >= self.beat || names.is_empty())
            else {
                break;
            };
            (motif.play)(&mut self);
            names.push(motif.name);
        }
        (self.text, names)
    }

    fn has(&self, key: &str) -> bool {
        self.possible.contains(&key)
            && (self.setup.servers.len() > 1
                || !["partition", "partition_one_way", "clog"].contains(&key))
    }

    fn has_any(&self, keys: &[&str]) -> bool {
        keys.iter().any(|it| self.has(it))
    }

    /// Whether all servers may lose power at once, and have disks.
    fn has_blackouts(&self) -> bool {
        self.mode.has_disks && self.has("power_loss") && self.victim.is_none()
    }

    /// One of these kinds of faults, or else any that keeps a server away.
    fn kind(&mut self, keys: &[&'static str]) -> &'static str {
        let is_free = |key: &&str| self.has(key) && (*key != "power_loss" || self.victim.is_none());
        let possible =
            [keys, AWAY].map(|keys| Vec::from_iter(keys.iter().copied().filter(is_free)));
        possible
            .iter()
            .find(|it| !it.is_empty())
            .map_or("power_loss", |it| self.rng.one(it))
    }

    /// The chief, or a server by its name. So two faults at one time hit the same.
    fn target(&mut self) -> String {
        match self.mode.chief() {
            Some(chief) if self.rng.often(AT_CHIEF) => chief.to_owned(),
            _ => self.rng.one(&self.setup.servers).to_string(),
        }
    }

    /// The event with which a chief begins, and the target that names it then.
    fn election(&self) -> (String, &'a str) {
        let chief = self.mode.chief().unwrap_or_default();
        let elected = format!("becomes {chief}");
        match self.mode.events.iter().any(|it| *it == elected) {
            true => (elected, "that_node"),
            false => (WorldEvent::RoleChange.name().to_owned(), chief),
        }
    }

    /// Up to three servers of the largest class, or else of any, in random order.
    fn three(&mut self) -> Vec<String> {
        let mut servers = self.rng.some(self.setup.servers.clone(), usize::MAX);
        let first = self.victim.unwrap_or(servers[0]);
        servers.sort_by_key(|it| (*it != first, it.letter() != first.letter()));
        servers.iter().take(3).map(NodeId::to_string).collect()
    }

    /// A length between so many hundredths of a beat, in whole tenths of a millisecond.
    fn beats(&mut self, least: u32, most: u32) -> Span {
        let hundredths = u64::from(self.rng.between(least, most));
        Span::micros((self.beat * hundredths / 100).as_nanos() / 100_000 * 100)
    }

    /// The beginnings of rounds that take so many beats.
    fn rounds(&mut self, beats: u64) -> Vec<Span> {
        let (start, length) = (self.window.start, self.window.end - self.window.start);
        let count = (length.as_nanos() / (self.beat * beats).as_nanos()).max(1);
        let at = |turn| {
            Span::millis(
                (start + length / count * turn)
                    .as_nanos()
                    .div_ceil(1_000_000),
            )
        };
        Vec::from_iter((0..count).map(|turn| at(turn) + self.beats(0, 20)))
    }

    /// The key and the value of a fault on one target.
    fn effect(&mut self, kind: &str, target: &str) -> String {
        let target = quoted(target);
        let value = match kind {
            "partition" => format!("[{target}, \"others\"]"),
            "partition_one_way" | "clog" if self.rng.often(50) => {
                format!("{{ from = {target}, to = \"others\" }}")
            }
            "partition_one_way" | "clog" => format!("{{ from = \"others\", to = {target} }}"),
            "slow_disk" | "slow_cpu" => format!(
                "{{ on = {target}, factor = {} }}",
                self.rng.one(&[10, 50, 200])
            ),
            _ => target,
        };
        format!("{kind} = {value}")
    }

    /// Adds a fault with these lines. It ends with the fault phase at the latest, and is left out if it would begin later.
    fn write(&mut self, at: Span, lasts: Span, lines: &str) {
        if at < self.setup.length {
            let lasts = lasts.max(Span::millis(1)).min(self.setup.length - at);
            let _ = write!(
                self.text,
                "\n[[fault]]\nat = \"{at}\"\nfor = \"{lasts}\"\n{lines}\n"
            );
        }
    }

    /// The same for a fault that takes no time.
    fn strike(&mut self, at: Span, lines: &str) {
        if at < self.setup.length {
            let _ = write!(self.text, "\n[[fault]]\nat = \"{at}\"\n{lines}\n");
        }
    }

    /// Adds a fault on one target. `when` has further lines about its time.
    fn add(&mut self, (kind, target): (&str, &str), at: Span, lasts: Span, when: &str) {
        let effect = self.effect(kind, target);
        self.write(at, lasts, &format!("{when}{effect}"));
    }

    /// Adds a short fault whose kind draws its own value.
    fn sample(&mut self, kind: &FaultKind, at: Span) {
        let lasts = self.beats(5, 50);
        let mut sampler = Sampler {
            rng: self.rng,
            system: fault_kinds::system(self.mode, self.setup),
            after: None,
            companion: None,
        };
        let effect = format!("{} = {}", kind.key, (kind.generate)(&mut sampler));
        if let Some((key, value)) = sampler.companion {
            self.write(at, lasts, &format!("{key} = {value}"));
        }
        match kind.timing {
            Timing::Instant => self.strike(at, &effect),
            _ => self.write(at, lasts, &effect),
        }
    }

    /// Adds a phase in which clients ask for nothing.
    fn silence(&mut self, at: Span, lasts: Span) {
        if at < self.setup.length {
            let lasts = lasts.min(self.setup.length - at);
            let _ = write!(
                self.text,
                "\n[[load]]\nat = \"{at}\"\nfor = \"{lasts}\"\nrate = \"0/s\"\n"
            );
        }
    }

    /// The line that lets a fault wait for a response, if servers send any.
    fn after_response(&self) -> &'static str {
        if self.setup.workload.clients > 0 {
            "after = \"a response\"\n"
        } else {
            ""
        }
    }

    /// The lines that let a fault come again so often, until the window ends.
    fn again(&self, every: Span) -> String {
        let count =
            ((self.window.end - self.window.start).as_nanos() / every.as_nanos().max(1)).max(1);
        match self.window.end + every >= self.setup.length {
            true => format!("every = \"{every}\"\n"),
            false => format!(
                "every = \"{every}\"\nonly = {:?}\n",
                Vec::from_iter(1..=count)
            ),
        }
    }
}

/// The lines that let a fault wait for an event, and then up to so long.
fn after(event: &str, delay: Span) -> String {
    match delay {
        Span::ZERO => format!("after = {}\n", quoted(event)),
        _ => format!("after = {}\ndelay = \"0s..{delay}\"\n", quoted(event)),
    }
}
