//! Faults of generated scenarios.

use netsplit::{NodeClass, Span, SpanRange};
use netsplit_format::source::quoted;

use super::clocks::{self, SMALLEST_FAULT};
use super::combined;
use super::fault_kinds::{
    self, PACKET_FAULTS, Timing, ZONE_POWER_LOSS, has_timing, is_excluded, is_possible, key_of,
};
use super::rng::Rng;
use super::theme::Themed;
use crate::scenario::{ModeInfo, Setup, cut_to_phase};

/// Longest duration of a fault, as a part of the fault phase.
const LONGEST: u64 = 4;

/// Generator of faults for one scenario.
struct FaultGenerator<'a> {
    rng: &'a mut Rng,
    mode: &'a ModeInfo,
    scenario: &'a Setup,
    /// Event that the present fault waits for.
    after: Option<&'static str>,
    /// Whether faults may repeat.
    repeats: bool,
    /// Difference between wall clocks that further faults may add, if the mode has a limit.
    clock_margin: Option<Span>,
}

/// Percentage of a theme's faults that wait for an event, and of these the percentage that target its node.
const TRIGGERED: (usize, usize) = (70, 50);

/// Faults for a scenario that has none yet.
pub(super) fn generate(rng: &mut Rng, mode: &ModeInfo, scenario: &Setup) -> String {
    let possible: Vec<&'static str> = fault_kinds::kinds()
        .filter(|kind| is_possible(mode, scenario, kind))
        .collect();
    // Checkers excuse servers that have a fault, so a second kind of fault can hide a violation that the first one causes.
    let is_alone = rng.often(50);
    let count = if is_alone {
        1
    } else {
        rng.between(0, 6) as usize
    };
    let kinds = rng.some(possible, count);
    let mut generator = FaultGenerator::new(rng, mode, scenario);
    let mut faults = generator.faults(kinds, &[]);
    if !is_alone && generator.rng.often(50) && !is_excluded(mode, "slow_link") {
        faults.extend(generator.server_delays());
    }
    faults.concat()
}

/// Faults of a theme, for a scenario that has none yet.
pub(super) fn generate_themed(themed: &mut Themed, mode: &ModeInfo, scenario: &Setup) -> String {
    let Themed { theme, rng } = themed;
    let kinds = some_kinds(rng, mode, scenario, theme.faults);
    let mut generator = FaultGenerator::new(rng, mode, scenario);
    let events = match theme.after {
        [] => mode.events,
        events => events,
    };
    let faults = generator.faults(kinds, events).concat();
    faults + &combined::generate(rng, mode, scenario, events)
}

/// Faults that neither repeat nor wait for an event, so that all end soon after the duration of `scenario`.
pub(super) fn generate_once(
    rng: &mut Rng,
    mode: &ModeInfo,
    scenario: &Setup,
    keys: &[&str],
) -> String {
    let kinds = some_kinds(rng, mode, scenario, keys);
    let mut generator = FaultGenerator::new(rng, mode, scenario);
    generator.repeats = false;
    generator.faults(kinds, &[]).concat()
}

/// One to four possible kinds of faults: those with these keys, or any if none of them is possible.
fn some_kinds(
    rng: &mut Rng,
    mode: &ModeInfo,
    scenario: &Setup,
    keys: &[&str],
) -> Vec<&'static str> {
    let possible = fault_kinds::kinds().filter(|kind| is_possible(mode, scenario, kind));
    let (named, others): (Vec<_>, Vec<_>) = possible.partition(|kind| keys.contains(&key_of(kind)));
    let count = rng.between(1, 4) as usize;
    rng.some(if named.is_empty() { others } else { named }, count)
}

impl<'a> FaultGenerator<'a> {
    fn new(rng: &'a mut Rng, mode: &'a ModeInfo, scenario: &'a Setup) -> FaultGenerator<'a> {
        FaultGenerator {
            rng,
            mode,
            scenario,
            after: None,
            repeats: mode.generator.often > 1,
            clock_margin: clocks::margin(scenario),
        }
    }

    /// One or two `[[fault]]`s of each kind. If there are events, most faults wait for one.
    fn faults(&mut self, kinds: Vec<&'static str>, events: &[&'static str]) -> Vec<String> {
        let mut faults = Vec::new();
        for kind in kinds {
            for _ in 0..self.rng.between(1, 2) {
                if self
                    .margin_for(kind)
                    .is_some_and(|margin| margin < SMALLEST_FAULT)
                {
                    break;
                }
                let is_triggered = !events.is_empty() && self.rng.often(TRIGGERED.0);
                self.after = is_triggered.then(|| self.rng.one(events));
                faults.push(self.fault(kind));
            }
        }
        faults
    }

    /// The margin of wall clocks, if it limits this kind of fault.
    fn margin_for(&self, kind: &str) -> Option<Span> {
        self.clock_margin
            .filter(|_| matches!(kind, "step_clock" | "freeze_clock"))
    }

    /// Duration of a fault. A frozen clock falls behind by that time.
    fn duration_of(&mut self, kind: &str) -> SpanRange {
        let (least, most) = (Span::millis(10), self.scenario.length / LONGEST);
        let Some(margin) = self.clock_margin.filter(|_| kind == "freeze_clock") else {
            return self.rng.range(least, most);
        };
        let lasts = self.rng.range(least, most.min(margin));
        self.clock_margin = Some(margin - lasts.max);
        lasts
    }

    /// One `[[fault]]`.
    fn fault(&mut self, kind: &'static str) -> String {
        let duration = self.scenario.length;
        let effect = self.effect(kind);
        // A stale list is wrong only if a server is removed meanwhile. Each fault draws its own times, so these two get exact ones.
        let is_stale = kind == "dns_fault" && effect.contains("stale");
        let shared = |range: SpanRange| match is_stale {
            true => SpanRange::exactly(range.max),
            false => range,
        };
        let mut lines = vec!["\n[[fault]]".to_owned()];
        // Repetitions can overlap, and those of a clock fault then add up.
        let again = self.repeats && self.rng.often(60) && self.margin_for(kind).is_none();
        // A repeated fault starts early.
        let upto = if again {
            duration / 4
        } else {
            duration - duration / 8
        };
        let at = shared(self.rng.range(upto / 16, upto));
        lines.push(format!("at = \"{at}\""));
        if let Some(after) = self.after {
            lines.push(format!("after = {}", quoted(after)));
            if self.rng.often(60) {
                let delay = shared(self.rng.range(Span::micros(100), Span::secs(1)));
                lines.push(format!("delay = \"{delay}\""));
            }
        }
        if again {
            let every = self
                .rng
                .range(duration / self.mode.generator.often, duration / 2);
            lines.push(format!("every = \"{}\"", shared(every)));
        }
        if !has_timing(kind, Timing::Instant) {
            let lasts = cut_to_phase(self.duration_of(kind), at, duration);
            lines.push(format!("for = \"{lasts}\""));
        }
        if has_timing(kind, Timing::Flapping) && self.rng.often(10) {
            let flap = self.rng.range(Span::millis(10), Span::secs(1));
            lines.push(format!("flap = \"{flap}\""));
        }
        let changes = (is_stale && !is_excluded(self.mode, "dns_remove")).then(|| {
            let when = lines[1..].join("\n");
            format!("\n[[fault]]\n{when}\ndns_remove = \"any\"\n")
        });
        lines.push(format!("{} = {effect}\n", key_of(kind)));
        lines.join("\n") + &changes.unwrap_or_default()
    }

    /// Random delays for each server, changed up to twice: they cause orders of events that chance alone hardly ever
    /// produces (PCT: Burckhardt et al., ASPLOS 2010).
    fn server_delays(&mut self) -> Vec<String> {
        let periods = u64::from(self.rng.between(1, 3));
        let lasts = self.scenario.length / periods;
        let mut faults = Vec::new();
        for period in 0..periods {
            for id in &self.scenario.servers {
                let factor = self.rng.one(&[1, 1, 3, 10, 30]);
                if factor > 1 {
                    let at = lasts * period;
                    faults.push(format!(
                        "\n[[fault]]\nat = \"{at}\"\nfor = \"{lasts}\"\nslow_link = {{ from = \"{id}\", factor = {factor} }}\n"
                    ));
                }
            }
        }
        faults
    }

    /// Value for the key of a fault.
    fn effect(&mut self, kind: &str) -> String {
        match kind {
            "partition" => self.partition(),
            "partition_one_way" | "reset_streams" => {
                let (one, other) = self.two_sides(kind);
                format!("{{ from = {one}, to = {other} }}")
            }
            "stall_streams" => {
                let (one, other) = self.two_sides(kind);
                let direction =
                    self.rng
                        .one(&["", ", direction = \"to\"", ", direction = \"from\""]);
                format!("{{ from = {one}, to = {other}{direction} }}")
            }
            "drop" | "clog" => format!("{{ {} }}", self.links()),
            "slow_link" => {
                let factor = self.rng.one(&[3, 10, 30]);
                format!("{{ {}, factor = {factor} }}", self.links())
            }
            "flaky_link" => self.flaky_link(),
            "swizzle" => "\"all\"".into(),
            ZONE_POWER_LOSS => {
                let zones = !self.scenario.zones.names.is_empty();
                let target = if zones { "any_zone" } else { "all" };
                format!("\"{target}\"")
            }
            "rolling" => {
                let gap = self.rng.span(Span::millis(10), Span::secs(2));
                let mut ways = vec![("crash", ""), ("stop", ", stop = true")];
                ways.retain(|(key, _)| !is_excluded(self.mode, key));
                let (_, graceful) = self.rng.one(&ways);
                format!("{{ on = \"all\", pause_between = \"{gap}\"{graceful} }}")
            }
            "crash_at" => self.crash_point(),
            "slow_cpu" | "slow_disk" => {
                let factor = self.rng.one(&[10, 40, 100]);
                format!("{{ on = {}, factor = {factor} }}", self.target())
            }
            "step_clock" => {
                let most = self.clock_margin.unwrap_or(Span::secs(3600));
                let by = self.rng.span(Span::millis(10), most);
                self.clock_margin = self.clock_margin.map(|margin| margin - by);
                let sign = self.rng.one(&["", "-"]);
                format!("{{ on = {}, by = \"{sign}{by}\" }}", self.target())
            }
            "dns_fault" => {
                let answer = self.rng.one(&["nothing", "stale", "never"]);
                format!("{{ on = [\"all\", \"clients\"], answer = \"{answer}\" }}")
            }
            "drop_queue" => {
                let queue = quoted(self.rng.one(self.mode.queues));
                let share = self.rng.one(&["", ", share = 0.5"]);
                format!("{{ on = \"any\", queue = {queue}{share} }}")
            }
            "crash" | "pause" if self.rng.often(self.mode.generator.clients) => "\"c1\"".into(),
            // A crash resets the streams of a client; only a lost machine leaves them half open.
            "power_loss"
                if self.mode.client_streams && self.rng.often(self.mode.generator.clients) =>
            {
                quoted(self.rng.one(&["c1", "clients"]))
            }
            "wipe" | "corrupt_disk" => self.target_of_disk_loss(),
            _ => self.target(),
        }
    }

    /// A target that is not known to have more servers than may lose their disks, since such a fault never strikes.
    fn target_of_disk_loss(&mut self) -> String {
        let (target, servers) = (self.target(), &self.scenario.servers);
        let mut classes = self.mode.servers.iter();
        let size = match classes.find(|class| quoted(class.name) == target) {
            Some(class) => servers
                .iter()
                .filter(|id| id.letter() == class.letter)
                .count(),
            None if target == quoted("minority") => (servers.len() - 1) / 2,
            None => 1,
        };
        if size > self.scenario.contract.fault_model.lost_servers as usize {
            return quoted("any");
        }
        target
    }

    /// One server, or those of a role or class.
    fn target(&mut self) -> String {
        if self.after.is_some() && self.rng.often(TRIGGERED.1) {
            return "\"that_node\"".into();
        }
        if let Some(role) = self.mode.generator.target
            && self.rng.often(30)
        {
            return quoted(role);
        }
        let mut all = vec!["any"; 4];
        all.extend(self.mode.roles);
        if let [_, _, ..] = self.mode.servers {
            all.extend(self.mode.servers.iter().map(|class: &NodeClass| class.name));
        }
        if self.scenario.servers.len() > 2 {
            all.push("minority");
        }
        quoted(self.rng.one(&all))
    }

    /// A group and the other servers, in either order. A fault of streams can also lead from the clients to a group.
    fn two_sides(&mut self, kind: &str) -> (String, String) {
        let has_clients = kind != "partition_one_way"
            && (self.scenario.servers.len() == 1 || self.rng.often(25))
            && self.mode.client_streams;
        let others = quoted(if has_clients { "clients" } else { "others" });
        let one = self.target();
        if self.rng.often(50) && !has_clients {
            (one, others)
        } else {
            (others, one)
        }
    }

    fn partition(&mut self) -> String {
        let servers = self.scenario.servers.len();
        let shapes = crate::faults::target::PartitionShape::ALL;
        let possible = shapes.iter().filter(|(_, _, least)| servers >= *least);
        let mut all: Vec<String> = possible.map(|(name, ..)| format!("\"{name}\"")).collect();
        for _ in 0..all.len() {
            all.push(format!("[{}, \"others\"]", self.target()));
        }
        self.rng.one(&all)
    }

    /// Sender, receiver or kind of message; at least one of them.
    fn links(&mut self) -> String {
        let kinds = self.mode.messages;
        let message = format!("message = {}", quoted(self.rng.one(kinds)));
        let (from, to) = (self.target(), self.target());
        let count = self.rng.between(1, 2) as usize;
        let all = vec![
            message.clone(),
            format!("from = {from}"),
            format!("to = {to}"),
        ];
        let mut keys = self.rng.some(all, count);
        // No link leads from a node to itself.
        let mut single = ["that_node"].into_iter().chain(self.mode.generator.target);
        if from == to && !keys.contains(&message) && single.any(|it| quoted(it) == from) {
            keys.truncate(1);
        }
        keys.join(", ")
    }

    fn flaky_link(&mut self) -> String {
        let mut keys = PACKET_FAULTS.to_vec();
        keys.retain(|key| !is_excluded(self.mode, key));
        let count = self.rng.between(1, 4) as usize;
        let keys = self.rng.some(keys, count);
        let mut one = |key| format!("{key} = 0.{:02}", self.rng.between(1, 30));
        let noise: Vec<String> = keys.into_iter().map(&mut one).collect();
        format!("{{ {} }}", noise.join(", "))
    }

    /// Point at which a process crashes.
    fn crash_point(&mut self) -> String {
        let on = self.target();
        let point = match self.rng.below(4) {
            0 => "after = \"write\"".to_owned(),
            1 => "after = \"flush\"".to_owned(),
            _ => {
                let message = quoted(self.rng.one(self.mode.messages));
                format!("before = {message}, nth = {}", self.rng.between(1, 3))
            }
        };
        format!("{{ on = {on}, {point} }}")
    }
}
