//! Nodes that keep files on one disk. They are one machine to a power loss and to the faults of disks.

use netsplit::NodeId;

use crate::faults::{CrashKind, FaultAction};
use crate::world::environment::Environment;

/// The nodes that can reach one disk.
#[derive(Clone, Debug)]
pub struct DiskSharers {
    /// All of them. Each learns of its power losses by [`netsplit::Host::shared_power_losses`].
    pub nodes: Vec<NodeId>,
    /// Those that rely on it so far. A fault that strikes one of them strikes all.
    pub users: Vec<NodeId>,
    /// Those that only test the others, and that only a power loss spreads to.
    pub drivers: Vec<NodeId>,
}

impl Environment<'_> {
    /// Takes what is known of a shared disk, in place of what was.
    pub(super) fn share_disk(&mut self, sharers: DiskSharers) {
        let disks = &mut self.schedule.shared_disks;
        disks.retain(|known| known.nodes != sharers.nodes);
        disks.push(sharers);
    }

    /// The shared disks on which one of these nodes relies.
    fn disks_of(&self, slots: &[usize]) -> impl Iterator<Item = &DiskSharers> {
        let disks = self.schedule.shared_disks.iter();
        disks.filter(|disk| {
            slots
                .iter()
                .any(|slot| disk.users.contains(&self.ids[*slot]))
        })
    }

    /// Adds to the targets of a part that is about to begin the nodes that it strikes with them.
    pub(super) fn spread_over_disks(&mut self, fault: usize, part: usize) {
        let this = &self.schedule.faults[fault];
        let is_power_loss = match this.action {
            FaultAction::Down(CrashKind::PowerLoss) => true,
            FaultAction::Disk(_) | FaultAction::Files(..) => false,
            _ => return,
        };
        let (targets, mut added) = (&this.parts[part].groups[0], Vec::new());
        for disk in self.disks_of(targets) {
            let is_struck =
                |node| disk.users.contains(node) && (is_power_loss || !disk.drivers.contains(node));
            added.extend(
                (0..self.servers)
                    .filter(|slot| is_struck(&self.ids[*slot]) && !targets.contains(slot)),
            );
        }
        for slot in &added {
            self.info(
                *slot,
                format_args!("shares a disk with a target of this fault"),
            );
        }
        self.schedule.faults[fault].parts[part].groups[0].append(&mut added);
    }

    /// Tells all nodes of a shared disk that its users have lost power, if they are among these.
    pub(super) fn cut_shared_power(&mut self, slots: &[usize]) {
        let nodes = Vec::from_iter(self.disks_of(slots).flat_map(|disk| &disk.nodes).copied());
        for machine in self
            .machines
            .iter_mut()
            .filter(|machine| nodes.contains(&machine.id))
        {
            machine.history.shared_power_losses += 1;
        }
    }
}
