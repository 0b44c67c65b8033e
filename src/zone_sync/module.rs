//! Functional modules of NGINX: key-value pairs, sticky sessions, request limits.
//!
//! Each module keeps its records in a zone of its own and handles client requests there. It does not know how records are
//! replicated: its writes enter the zone's change log, and records of other nodes are merged into the zone.

use netsplit::kv::{Key, Value};
use netsplit::{NodeId, Now, Span};

use super::hybrid_clock::{HybridClock, wall_micros};
use super::options::{Options, Overrides};
use super::record::Content;
use super::request::{Request, Response};
use super::zone::{WriteResult, Zone, ZoneConfig};

/// Functional module.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Module {
    /// Key-value pairs.
    Keyval,
    /// Sticky sessions, learned from requests.
    Sticky,
    /// Request limits.
    Limit,
}

/// Module of one node, with the zone that it shares with other nodes.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct SharedZone {
    /// Module that keeps the zone.
    pub module: Module,
    /// Version of the module. Frames of other versions are ignored.
    pub version: u16,
    /// Records and change log.
    pub zone: Zone,
}

impl Module {
    /// All modules.
    pub const ALL: [Module; 3] = [Module::Keyval, Module::Sticky, Module::Limit];
    /// Names of the modules' zones. Nodes share a zone by its name.
    pub const ZONES: [&str; 3] = ["kv", "sessions", "limits"];
    /// Version of every module without an [override](Overrides).
    pub const VERSION: u16 = 1;

    /// Name of the module's zone.
    pub fn zone(self) -> &'static str {
        Module::ZONES[self as usize]
    }

    /// Names of the metrics for the zone's pending changes and stored records.
    pub fn gauges(self) -> (&'static str, &'static str) {
        match self {
            Module::Keyval => ("kv.records_pending", "kv.records_total"),
            Module::Sticky => ("sessions.records_pending", "sessions.records_total"),
            Module::Limit => ("limits.records_pending", "limits.records_total"),
        }
    }

    /// Number of the module in frames.
    pub fn tag(self) -> u16 {
        self as u16 + 1
    }

    /// The module that handles a request.
    pub fn of(request: &Request) -> Module {
        match request {
            Request::Get(_)
            | Request::Find(_)
            | Request::Put(..)
            | Request::Patch(..)
            | Request::Delete(_) => Module::Keyval,
            Request::Visit(..) | Request::VisitAnyway(..) => Module::Sticky,
            Request::Call(_) => Module::Limit,
        }
    }

    /// Overrides of the module's zone at some nodes.
    fn all_overrides(self, options: &Options) -> &Overrides {
        match self {
            Module::Keyval => &options.keyval.overrides,
            Module::Sticky => &options.sticky.overrides,
            Module::Limit => &options.limit.overrides,
        }
    }

    /// Whether the module's zone differs at any node.
    pub(super) fn has_overrides(self, options: &Options) -> bool {
        !self.all_overrides(options).on.is_empty()
    }

    /// Overrides of the module's zone, if they concern this node.
    fn overrides(self, options: &Options, me: NodeId) -> Option<&Overrides> {
        let overrides = self.all_overrides(options);
        overrides.on.contains(&me).then_some(overrides)
    }

    /// Capacity of the module's zone at a node, in records.
    pub fn capacity(self, options: &Options, me: NodeId) -> usize {
        match self.overrides(options, me) {
            Some(overrides) if overrides.capacity > 0 => overrides.capacity,
            _ => match self {
                Module::Keyval => options.keyval.capacity,
                Module::Sticky => options.sticky.capacity,
                Module::Limit => options.limit.capacity,
            },
        }
    }

    /// Version of the module at a node.
    pub fn version(self, options: &Options, me: NodeId) -> u16 {
        let overrides = self.overrides(options, me);
        Module::VERSION + u16::from(overrides.is_some_and(|overrides| overrides.version))
    }

    /// Whether a node takes the records that a writer has in the module's zone.
    pub(super) fn is_shared(self, options: &Options, writer: NodeId, node: NodeId) -> bool {
        let is_absent = self.overrides(options, node).is_some_and(|it| it.absent);
        !is_absent && self.version(options, node) == self.version(options, writer)
    }

    /// The module with an empty zone, as configured for a node; `None` if the node does not have it.
    pub fn open(self, options: &Options, me: NodeId) -> Option<SharedZone> {
        let overrides = self.overrides(options, me);
        if overrides.is_some_and(|overrides| overrides.absent) {
            return None;
        }
        let tombstone_ttl = (self == Module::Keyval && options.keyval.tombstones)
            .then(|| Options::in_micros(options.keyval.tombstone_ttl()));
        Some(SharedZone {
            module: self,
            version: self.version(options, me),
            zone: Zone::new(ZoneConfig {
                capacity: self.capacity(options, me),
                tie_break: options.tie_break,
                tombstone_ttl,
            }),
        })
    }
}

/// Response to a request, and the write that it caused, if any.
pub type Handled = (Response, Option<WriteResult>);

/// Handles a request for key-value pairs.
pub fn keyval(
    zone: &mut Zone,
    clock: &mut HybridClock,
    me: NodeId,
    request: &Request,
    now: Now,
) -> Handled {
    match *request {
        Request::Put(key, value, ttl) => write(zone, clock, key, value, ttl, now),
        Request::Patch(key, value, ttl) if zone.get(key, wall_micros(now)).is_some() => {
            write(zone, clock, key, value, ttl, now)
        }
        Request::Delete(key) => {
            let stamp = clock.stamp(now);
            let written = zone.delete(key, stamp);
            (Response::Written(stamp), Some(written))
        }
        _ => (read(zone, me, request.key(), now), None),
    }
}

/// Handles a request of a sticky session. A known session keeps its value, and this use renews its stamp; an unknown one is
/// created with the value of the request. So is one that a node without the sessions of its peers does not know, which
/// [`Node`](super::Node) declines first.
pub fn sticky(
    zone: &mut Zone,
    clock: &mut HybridClock,
    me: NodeId,
    request: &Request,
    now: Now,
) -> Handled {
    let (Request::Visit(session, value, ttl) | Request::VisitAnyway(session, value, ttl)) =
        *request
    else {
        return (read(zone, me, request.key(), now), None);
    };
    let known = zone.get(session, wall_micros(now));
    match known.and_then(|record| record.content.value()) {
        Some(known) => {
            let (_, renewed) = write(zone, clock, session, known, ttl, now);
            (read(zone, me, session, now), renewed)
        }
        None => write(zone, clock, session, value, ttl, now),
    }
}

fn write(
    zone: &mut Zone,
    clock: &mut HybridClock,
    key: Key,
    value: Value,
    ttl: Span,
    now: Now,
) -> Handled {
    let stamp = clock.stamp(now);
    let written = zone.write(key, Content::Value(value), stamp, Options::in_micros(ttl));
    (Response::Written(stamp), Some(written))
}

fn read(zone: &Zone, me: NodeId, key: Key, now: Now) -> Response {
    let record = zone.get(key, wall_micros(now));
    let value = record.and_then(|record| record.content.value());
    let stamp = zone.stored(key).map(|record| record.stamp);
    Response::Found(me, value, stamp)
}
