//! Slot table and list of servers, which the meta leader publishes.

use std::fmt;

use netsplit::plural::counted;
use netsplit::process::Size;
use netsplit::{Incarnation, NodeId, SortedMap};

use super::ids::{Epoch, ProcessId, SlotId};

/// Assignment of slots to data servers.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct SlotTable {
    /// Epoch of the table. The table with the highest epoch is valid.
    pub epoch: Epoch,
    /// Epoch of the list of servers from which the table was made.
    pub server_list: Epoch,
    /// Assignment of each slot. Empty until the first meta leader has assigned them.
    pub slots: Vec<SlotAssignment>,
}

/// Data servers that hold a slot.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct SlotAssignment {
    /// Data server that serves the slot.
    pub leader: Option<NodeId>,
    /// Epoch of the leader. Each new leader gets a higher one.
    pub leader_epoch: Epoch,
    /// Data servers that hold copies.
    pub followers: Vec<NodeId>,
}

/// Servers that the meta leader receives heartbeats from.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct ServerList {
    /// Epoch of the list. The list with the highest epoch is valid.
    pub epoch: Epoch,
    /// Session servers, each with its newest incarnation.
    pub sessions: SortedMap<NodeId, Incarnation>,
    /// Data servers, each with its newest incarnation.
    pub data: SortedMap<NodeId, Incarnation>,
}

impl SlotTable {
    /// Returns the assignment of a slot, if slots are assigned.
    pub fn slot(&self, slot: SlotId) -> Option<&SlotAssignment> {
        self.slots.get(slot.0 as usize)
    }

    /// All slots with their assignments.
    pub fn iter(&self) -> impl Iterator<Item = (SlotId, &SlotAssignment)> {
        (0..).map(SlotId).zip(&self.slots)
    }

    /// Slots that a data server leads.
    pub fn led_by(&self, node: NodeId) -> impl Iterator<Item = SlotId> {
        let led = self
            .iter()
            .filter(move |(_, slot)| slot.leader == Some(node));
        led.map(|(slot, _)| slot)
    }
}

impl ServerList {
    /// Session processes on the list.
    pub fn processes(&self) -> impl Iterator<Item = ProcessId> {
        let of = |(node, incarnation): (&NodeId, &Incarnation)| ProcessId {
            node: *node,
            incarnation: *incarnation,
        };
        self.sessions.iter().map(of)
    }

    /// Whether a session process is on the list.
    pub fn lists(&self, process: ProcessId) -> bool {
        self.sessions.get(&process.node) == Some(&process.incarnation)
    }
}

/// 8 bytes for each of the two epochs; for each slot 8 for the leader epoch and 4 for each of its servers.
impl Size for SlotTable {
    fn size(&self) -> usize {
        let of = |slot: &SlotAssignment| 12 + 4 * slot.followers.len();
        16 + self.slots.iter().map(of).sum::<usize>()
    }
}

impl Size for ServerList {
    fn size(&self) -> usize {
        8 + 8 * (self.sessions.len() + self.data.len())
    }
}

impl fmt::Display for SlotTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let led = self.slots.iter().filter(|slot| slot.leader.is_some());
        write!(
            f,
            "table {}, {} led",
            self.epoch,
            counted(led.count(), "slot")
        )
    }
}

impl fmt::Display for ServerList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (sessions, data) = (self.sessions.len(), self.data.len());
        write!(
            f,
            "list {}, {}, {data} data",
            self.epoch,
            counted(sessions, "session")
        )
    }
}
