//! Dense faults: many short ones in a small cluster, and strikes right behind what the world sees a server do.
//!
//! Faulty code often runs without harm. It takes a second fault, soon after, to carry the damage to a client: the power fails before
//! the missing flush, or the leader is cut off before the others have its entry. These faults know nothing of a protocol, so they
//! serve state machines, async code and programs alike.
//!
//! A scenario has few kinds of them, each of which repeats. With more kinds at once a cluster seldom has a leader, and fewer bugs show.

use netsplit::{Span, SpanRange};
use netsplit_format::source::quoted;

use super::combined::lasting;
use super::fault_kinds;
use crate::faults::world_event::WorldEvent;
use crate::name::texts;
use crate::random::rng::Rng;
use crate::scenario::{ModeInfo, Setup};

/// Length of a fault.
#[derive(Clone, Copy, PartialEq)]
enum Lasts {
    /// A few round trips at most, so that no peer notices it.
    Blink,
    /// A good part of the time until it comes again.
    Outage,
}

use Lasts::{Blink, Outage};

/// Ways to write a fault, in which `ONE` stands for its target and `KIND` for a kind of message. Each has two weights: among the faults
/// that come at random times, and among those that wait for an event.
#[rustfmt::skip]
const PATTERNS: &[(Lasts, [usize; 2], &str)] = &[
    (Blink, [8, 10], "power_loss = ONE"),
    (Blink, [2, 6], r#"power_loss = "all""#),
    (Blink, [1, 1], r#"power_loss = "majority""#),
    (Blink, [1, 2], "crash = ONE"),
    (Blink, [1, 1], "wipe = ONE"),
    (Blink, [1, 1], "corrupt_disk = ONE"),
    (Outage, [2, 3], "power_loss = ONE"),
    (Outage, [2, 3], "pause = ONE"),
    (Outage, [4, 3], "stop = ONE"),
    (Outage, [8, 8], r#"partition = [ONE, "others"]"#),
    (Outage, [2, 2], r#"partition = [ONE, "any"]"#),
    (Outage, [3, 3], r#"partition = [[ONE, "any"], "others"]"#),
    (Outage, [2, 2], r#"partition = [[ONE, "clients"], "others"]"#),
    (Outage, [3, 3], r#"partition = [[ONE, "c1"], ["others", "c2"]]"#),
    (Outage, [2, 2], r#"partition = [[ONE, "any", "c1"], ["others", "c2"]]"#),
    (Outage, [1, 1], r#"partition_one_way = { from = ONE, to = "others" }"#),
    (Outage, [1, 1], r#"partition_one_way = { from = "others", to = ONE }"#),
    (Outage, [2, 2], r#"clog = { from = ONE, to = "others" }"#),
    (Outage, [2, 2], r#"clog = { from = "others", to = ONE }"#),
    (Outage, [4, 2], r#"clog = { from = ONE, to = "any" }"#),
    (Outage, [4, 2], r#"clog = { from = "any", to = ONE }"#),
    (Outage, [2, 2], r#"clog = { from = ONE, to = "clients" }"#),
    (Outage, [2, 2], r#"clog = { from = "c1", to = ONE }"#),
    (Outage, [3, 1], "clog = { message = KIND }"),
    (Outage, [2, 1], "drop = { message = KIND }"),
    (Outage, [2, 2], "stall_disk = ONE"),
    (Outage, [2, 2], "failed_fsync = ONE"),
];

/// Faults that last while the others come and go: the key that a system must survive, the percentage of scenarios, and the fault. They
/// widen the windows between a write and its flush, and between a message and its copy.
#[rustfmt::skip]
const BACKGROUND: [(&str, usize, &str); 4] = [
    ("slow_disk", 15, r#"slow_disk = { on = "all", factor = 20 }"#),
    ("slow_disk", 15, r#"slow_disk = { on = "any", factor = 50 }"#),
    ("late_duplicate", 30, "flaky_link = { late_duplicate = 0.2 }"),
    ("reorder", 15, "flaky_link = { reorder = 0.2 }"),
];

/// Percentage of scenarios in which a majority loses its caches.
const LOST_CACHES: usize = 20;
/// Percentage of strikes that wait for an event of the servers' own, if they report any.
const OWN_EVENTS: usize = 40;
/// Percentage of strikes that hit the server of their event.
const AT_EVENT: usize = 80;

/// Generator of dense faults for one scenario.
pub(super) struct DenseFaults<'a> {
    mode: &'a ModeInfo,
    setup: &'a Setup,
    /// Keys of the faults that the scenario can have.
    possible: Vec<&'static str>,
    /// Time that the system needs to replace a leader, roughly. A fault comes again after one to three of these.
    beat: Span,
    /// Roles that faults target, if the servers report any.
    roles: Vec<&'a str>,
    /// Events that the servers report.
    events: &'a [&'a str],
}

impl<'a> DenseFaults<'a> {
    /// Faults of which some wait for these events.
    pub(super) fn new(mode: &'a ModeInfo, setup: &'a Setup, events: &'a [&'a str]) -> Self {
        let target = mode.chief();
        DenseFaults {
            mode,
            setup,
            possible: fault_kinds::possible_keys(mode, setup),
            beat: mode.beat(setup.length),
            roles: target.map_or(texts(&mode.roles), |role| vec![role]),
            events,
        }
    }

    pub(super) fn draw(&self, rng: &mut Rng) -> String {
        let mut text = String::new();
        for _ in 0..rng.between(1, if self.mode.runs_programs { 2 } else { 3 }) {
            text.extend(self.fault(rng, None));
        }
        for _ in 0..rng.between(0, 2) {
            let event = self.event(rng);
            text.extend(self.fault(rng, Some(event)));
        }
        if rng.often(LOST_CACHES) {
            text.extend(self.lost_caches(rng));
        }
        for (key, share, fault) in BACKGROUND {
            if rng.often(share) && !self.mode.excludes(key) && self.can_have(fault) {
                text += &lasting(self.setup, fault);
            }
        }
        text
    }

    /// A crash right behind responses, again and again. The disks of a majority are slow or stalled, and then these servers lose
    /// power. The others are away for a while after that, so whatever was promised without the flush of one of them is lost.
    fn lost_caches(&self, rng: &mut Rng) -> Option<String> {
        let count = self.setup.servers.len();
        let majority = rng.some(self.setup.servers.to_vec(), count / 2 + 1);
        let majority = Vec::from_iter(majority.iter().map(|it| format!("\"{it}\""))).join(", ");
        let delay = match rng.one(&[None, Some(20), Some(100)]) {
            None => format!("stall_disk = [{majority}]"),
            Some(factor) => format!("slow_disk = {{ on = [{majority}], factor = {factor} }}"),
        };
        let power_loss = format!("power_loss = [{majority}]");
        let cut = format!("partition = [[{majority}], \"others\"]");
        let period = rng.span(self.beat * 2, self.beat * 4);
        let (slow_for, cut_for, crash_at) = (period / 4, period / 2, period);
        let is_possible =
            self.mode.has_disks && self.can_have(&delay) && self.can_have(&power_loss);
        if !is_possible || crash_at + cut_for >= self.setup.length {
            return None;
        }
        let fault = |at: Span, lasts: Span, fault: &str| {
            format!(
                "\n[[fault]]\nat = \"{at}\"\nevery = \"{period}\"\nfor = \"{lasts}\"\n{fault}\n"
            )
        };
        let blink = Span::millis(5).min(cut_for);
        let mut text = fault(crash_at - slow_for, slow_for + blink, &delay);
        text += &fault(crash_at, blink, &power_loss);
        if count > 2 && self.can_have(&cut) {
            text += &fault(crash_at, cut_for, &cut);
        }
        Some(text)
    }

    /// Whether the system survives a fault, and has the nodes and messages that it names.
    fn can_have(&self, fault: &str) -> bool {
        let key = fault.split(' ').next().unwrap_or_default();
        let groups = ["ONE", "\"any\"", "\"others\""];
        self.possible.contains(&key)
            && groups.iter().filter(|it| fault.contains(**it)).count() <= self.setup.servers.len()
            && (self.setup.servers.len() > 1 || !fault.contains("others"))
            && (self.setup.workload.clients > 1 || !fault.contains("\"c"))
            && (!self.mode.messages.is_empty() || !fault.contains("KIND"))
    }

    fn event(&self, rng: &mut Rng) -> &'a str {
        if !self.events.is_empty() && rng.often(OWN_EVENTS) {
            return rng.one(self.events);
        }
        let has_files = self.mode.has_disks && self.setup.contract.has_kernel;
        // The world sees only segments of TCP of a real server.
        let of_messages = 2 * usize::from(!self.mode.hosts_programs);
        let weights = [
            (WorldEvent::Write, usize::from(self.mode.has_disks)),
            (WorldEvent::Flush, usize::from(self.mode.has_disks)),
            (
                WorldEvent::Rewrite,
                usize::from(self.mode.has_disks && !has_files),
            ),
            (
                WorldEvent::Response,
                2 * usize::from(self.setup.workload.clients > 0),
            ),
            (WorldEvent::RareMessage, of_messages),
            (WorldEvent::RareArrival, of_messages),
            (
                WorldEvent::RoleChange,
                2 * usize::from(!self.roles.is_empty()),
            ),
            (WorldEvent::Rename, 2 * usize::from(has_files)),
            (WorldEvent::RareSync, 2 * usize::from(has_files)),
        ];
        let event = rng.weighted(&weights);
        event.unwrap_or(WorldEvent::RareMessage).name()
    }

    /// One fault that repeats, behind an event or at random times.
    fn fault(&self, rng: &mut Rng, after: Option<&str>) -> Option<String> {
        let possible = PATTERNS.iter().filter(|it| self.can_have(it.2));
        let weights = possible.map(|it| (it, it.1[usize::from(after.is_some())]));
        let (lasts, _, pattern) = *rng.weighted(&Vec::from_iter(weights))?;
        // A follower that restarts forgets as much as a leader, but only the outage of a leader starts an election.
        let at_role = if lasts == Blink { 30 } else { 70 };
        let target = match after {
            Some(_) if rng.often(AT_EVENT) => "that_node",
            _ if !self.roles.is_empty() && rng.often(at_role) => rng.one(&self.roles),
            _ => "any",
        };
        let mut fault = pattern.replace("ONE", &quoted(target));
        if pattern.contains("KIND") {
            fault = pattern.replace("KIND", &quoted(rng.one(self.mode.messages)));
        }
        // A real system needs more time to get going again, and without that there is nothing to lose.
        let calmer = if self.mode.runs_programs { 3 } else { 1 };
        let busy = rng.span(self.beat * 3 / 4, self.beat * 7 / 2);
        let period = busy * calmer;
        let every = SpanRange::new(period / 2, period + period / 2);
        let half = self.setup.length / 2;
        let at = SpanRange::new(Span::ZERO, period.min(half));
        let mut text = format!("\n[[fault]]\nat = \"{at}\"\nevery = \"{every}\"\n");
        if let Some(after) = after {
            text += &format!("after = {}\n", quoted(after));
            if rng.often(50) {
                let delay = rng.span(Span::millis(1), self.beat / 8);
                text += &format!("delay = \"0s..{delay}\"\n");
            }
        }
        let (least, most) = match lasts {
            Blink => (Span::millis(1), Span::millis(30)),
            Outage => (busy / 4, busy),
        };
        let lasts = SpanRange::new(least.min(half), most.min(half));
        Some(format!("{text}for = \"{lasts}\"\n{fault}\n"))
    }
}
