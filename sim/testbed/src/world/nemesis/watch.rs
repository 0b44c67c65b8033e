//! Detection of [`WorldEvent`]s. Only a run in which a fault waits for one keeps this state.

use netsplit::{SortedMap, StreamId};

use super::points::Points;
use crate::faults::Awaited;
use crate::faults::world_event::WorldEvent;
use crate::journal;
use crate::random::Draw;
use crate::setup::Setup;
use crate::world::environment::{Environment, Processes};

/// A kind of message is rare while at most one in so many is of that kind. The first of each kind is rare too.
const RARE: u64 = 16;

/// Counts of messages by kind.
#[derive(Clone, Default)]
struct Rarity {
    total: u64,
    kinds: SortedMap<String, KindCount>,
}

#[derive(Clone, Default)]
struct KindCount {
    seen: u64,
    /// Number of strikes behind it. The first rare message of an exchange would otherwise get them all, and the last none.
    strikes: u32,
    /// Number of messages that are let pass before the next strike.
    spared: u64,
}

impl Rarity {
    /// Counts a message, and returns whether a fault that waits is to strike behind it.
    fn strikes(&mut self, kind: &str, is_awaited: bool) -> bool {
        self.total += 1;
        if !self.kinds.contains_key(kind) {
            self.kinds.insert(kind.to_owned(), KindCount::default());
        }
        let Some(count) = self.kinds.get_mut(kind) else {
            return false;
        };
        count.seen += 1;
        if !is_awaited || count.seen > 1 && count.seen * RARE > self.total {
            return false;
        }
        if count.spared > 0 {
            count.spared -= 1;
            return false;
        }
        count.strikes += 1;
        count.spared = 1 << count.strikes.min(32);
        true
    }
}

/// What the world remembers of the servers, to tell a rare message or a new role.
#[derive(Clone)]
pub(crate) struct Watch {
    /// Whether a fault of the scenario waits for each event.
    is_wanted: [bool; WorldEvent::NAMES.len()],
    sent: Rarity,
    arrived: Rarity,
    synced: Rarity,
    /// The number of the messages with content between servers, and their bytes.
    traffic: (u64, u64),
    /// The last role of each server.
    roles: Vec<Option<usize>>,
    /// None if the run looks for no point.
    pub(super) points: Option<Points>,
    /// The streams that are reset in place of their next reply.
    pub(super) lost_replies: Vec<(StreamId, Draw)>,
}

impl Watch {
    /// The watch of a run, if its scenario needs one.
    pub(crate) fn of(setup: &Setup) -> Option<Box<Watch>> {
        let mut is_wanted = [false; WorldEvent::NAMES.len()];
        let is_observed = journal::wants_points();
        let mut has_points = is_observed;
        for after in setup.faults.iter().filter_map(|spec| spec.after.as_ref()) {
            match after.awaited {
                Awaited::Event(kind) if kind < setup.events.len() => {}
                Awaited::Event(kind) => is_wanted[kind - setup.events.len()] = true,
                Awaited::Point(_) => has_points = true,
            }
        }
        (has_points || is_wanted.contains(&true))
            .then(|| Watch {
                is_wanted,
                points: has_points.then(|| Points::new(is_observed)),
                ..Watch::idle(setup)
            })
            .map(Box::new)
    }

    /// A watch for nothing but what a fault tells it.
    pub(super) fn idle(setup: &Setup) -> Watch {
        Watch {
            is_wanted: [false; _],
            sent: Rarity::default(),
            arrived: Rarity::default(),
            synced: Rarity::default(),
            traffic: (0, 0),
            roles: vec![None; setup.servers.len()],
            points: None,
            lost_replies: Vec::new(),
        }
    }
}

impl Environment<'_> {
    /// Whether the scenario has a fault that waits for this event, and the node is a server.
    #[inline]
    pub(crate) fn watches(&self, slot: usize, event: WorldEvent) -> bool {
        let watch = self.watch.as_ref();
        watch.is_some_and(|it| it.is_wanted[event as usize]) && slot < self.servers
    }

    /// Starts the faults that wait for an event.
    #[inline]
    pub(crate) fn saw(&mut self, nodes: &mut dyn Processes, slot: usize, event: WorldEvent) {
        if self.watches(slot, event) && self.schedule.has_triggers() {
            self.event_happened(nodes, slot, event.kind(&self.setup.events));
        }
    }

    /// Counts a message that a server sends or handles, or a file that it syncs, and starts the faults that wait for it if it is rare.
    pub(crate) fn saw_message(
        &mut self,
        nodes: &mut dyn Processes,
        slot: usize,
        (event, kind): (WorldEvent, &str),
    ) {
        let is_awaited = self.schedule.awaits(event.kind(&self.setup.events));
        let Some(watch) = &mut self.watch else { return };
        let rarity = match event {
            WorldEvent::RareArrival => &mut watch.arrived,
            WorldEvent::RareSync => &mut watch.synced,
            _ => &mut watch.sent,
        };
        if rarity.strikes(kind, is_awaited) {
            self.saw(nodes, slot, event);
        }
    }

    /// Counts the bytes of a message to another server, and starts the faults that wait for it if it is large.
    pub(crate) fn saw_bytes(&mut self, nodes: &mut dyn Processes, slot: usize, bytes: u64) {
        let Some(watch) = &mut self.watch else { return };
        let (messages, total) = &mut watch.traffic;
        (*messages, *total) = (*messages + 1, *total + bytes);
        if bytes >= *total / *messages {
            self.saw(nodes, slot, WorldEvent::LargeMessage);
        }
    }

    /// Compares the role of a server with its last one. The role with which it starts is no change.
    pub(crate) fn saw_step(&mut self, nodes: &mut dyn Processes, slot: usize, is_boot: bool) {
        let role = nodes.role(slot).map(|(index, _)| index);
        let Some(watch) = &mut self.watch else { return };
        let before = std::mem::replace(&mut watch.roles[slot], role);
        if before != role && !is_boot && self.machines[slot].up {
            self.saw(nodes, slot, WorldEvent::RoleChange);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Rarity;

    #[test]
    fn frequent_kind_is_struck_once_and_rare_kind_ever_less_often() {
        let mut rarity = Rarity::default();
        let (mut frequent, mut rare) = (0, Vec::new());
        for round in 1..=20 {
            frequent += (0..50).filter(|_| rarity.strikes("append", true)).count();
            rare.extend(rarity.strikes("vote", true).then_some(round));
        }
        assert_eq!((frequent, rare), (1, vec![1, 4, 9, 18]));
    }

    #[test]
    fn message_that_no_fault_waits_for_uses_up_no_turn() {
        let mut rarity = Rarity::default();
        (0..100).for_each(|_| assert!(!rarity.strikes("append", false)));
        assert!(!rarity.strikes("vote", false));
        assert!(rarity.strikes("vote", true));
    }
}
