//! Context in which the values of faults are generated.

use netsplit::{FaultModel, NodeId, Span};
use toml::{Table, Value};

use super::ModeFacts;
use crate::random::rng::Rng;

/// Percentage of the faults that wait for an event which target its node.
const AT_EVENT: usize = 50;

/// Percentage of the crashes, pauses and delays of programs that hit a majority or all of them.
const MOST_SERVERS: usize = 40;

/// A table with these keys and values.
macro_rules! table {
    ($($key:ident = $value:expr),+) => {
        toml::Table::from_iter([$((stringify!($key).to_owned(), toml::Value::from($value))),+])
    };
}
pub(super) use table;

/// The links from a target to the other servers, or those in the other direction.
pub(super) fn either_way(rng: &mut Rng, target: Value) -> Table {
    match rng.often(50) {
        true => table!(from = target, to = "others"),
        false => table!(from = "others", to = target),
    }
}

/// A target with the factor by which a motif slows it down.
pub(super) fn slow_down(rng: &mut Rng, target: Value) -> Value {
    table!(on = target, factor = rng.one(&[10, 50, 200])).into()
}

/// System for which faults are generated.
pub(crate) struct System<'a> {
    pub(crate) mode: &'a ModeFacts,
    pub(crate) servers: &'a [NodeId],
    pub(crate) has_zones: bool,
    pub(crate) fault_model: FaultModel,
    /// Whether processing takes time.
    pub(crate) costs: bool,
    pub(crate) uses_dns: bool,
    /// Difference between wall clocks that further faults may add, if the mode has a limit.
    pub(crate) clock_margin: Option<Span>,
}

impl ModeFacts {
    /// The role that matters most.
    pub(crate) fn chief(&self) -> Option<&str> {
        self.chief.as_deref().or(self.generator.target)
    }

    /// The time that the system needs to replace a leader, roughly, in a fault phase of this length.
    pub(crate) fn beat(&self, length: Span) -> Span {
        let assumed = if self.runs_programs {
            length / 8
        } else {
            self.generator.storm.min / 10
        };
        self.failover.unwrap_or(assumed).max(Span::micros(1))
    }

    /// Whether the mode excludes a fault. Without duplicates there are no late ones either.
    pub(crate) fn excludes(&self, key: &str) -> bool {
        let excluded = &self.excluded_faults;
        excluded.contains(&key) || key == "late_duplicate" && excluded.contains(&"duplicate")
    }
}

/// Random choices for the faults of one scenario.
pub(crate) struct Sampler<'a> {
    pub(crate) rng: &'a mut Rng,
    pub(crate) system: System<'a>,
    /// Event that the present fault waits for.
    pub(crate) after: Option<&'a str>,
    /// Key and value of a fault without which the present one has no effect. The two get the same exact times.
    pub(crate) companion: Option<(&'static str, Value)>,
}

impl Sampler<'_> {
    /// One server, or those of a role or class.
    pub(super) fn target(&mut self) -> Value {
        if self.after.is_some() && self.rng.often(AT_EVENT) {
            return "that_node".into();
        }
        if let Some(role) = self.system.mode.chief()
            && self.rng.often(if self.system.mode.runs_programs {
                50
            } else {
                30
            })
        {
            return role.into();
        }

        let mut all = vec!["any"; 4];
        all.extend(self.system.mode.roles.iter().map(|role| &**role));
        if let [_, _, ..] = self.system.mode.servers[..] {
            all.extend(self.system.mode.servers.iter().map(|class| &*class.name));
        }
        if self.system.servers.len() > 2 {
            all.push("minority");
        }
        self.rng.one(&all).into()
    }

    /// The keys `from` and `to`: from the clients to a group, or else a group and the other servers in either order.
    pub(super) fn two_sides(&mut self, from_clients: bool) -> Table {
        let one = self.target();
        match from_clients {
            true => table!(from = "clients", to = one),
            false => either_way(self.rng, one),
        }
    }

    /// A target, or for programs often most servers. The list of the faults that they survive has no limit on the number.
    pub(super) fn target_or_most(&mut self) -> Value {
        match self.system.mode.runs_programs && self.rng.often(MOST_SERVERS) {
            true => self.rng.one(&["majority", "all"]).into(),
            false => self.target(),
        }
    }

    /// The same, or as often as the mode asks for it a client.
    pub(super) fn target_or_client(&mut self) -> Value {
        let mode = self.system.mode;
        match self.rng.often(mode.generator.clients) && mode.has_clients {
            true => "c1".into(),
            false => self.target_or_most(),
        }
    }

    /// A target with the factor by which it is slow.
    pub(super) fn slowdown(&mut self) -> Value {
        let factor = self.rng.one(&[10, 40, 100]);
        table!(on = self.target(), factor = factor).into()
    }
}
