//! The instants at which a server may have lost data that it had synced.

use netsplit::{NodeId, SortedMap, SortedSet, Time};

use super::{FaultLog, is_within};

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct DiskLosses {
    instants: SortedMap<NodeId, Vec<Time>>,
    /// The servers whose disks have reported a flush that did not happen.
    deceived: SortedSet<NodeId>,
}

impl DiskLosses {
    /// A false flush can cost later writes too, as when it was that of the directory of a log. So each later crash counts as a loss.
    pub(super) fn crashed(&mut self, server: NodeId, at: Time) {
        if self.deceived.contains(&server) {
            self.instants.entry(server).or_default().push(at);
        }
    }
}

impl FaultLog {
    /// Logs that the disk of a server is wiped or damaged.
    pub fn disk_damaged(&mut self, server: NodeId, at: Time) {
        let instants = self.disk_losses.instants.entry(server);
        instants.or_default().push(at);
    }

    /// Logs that the disk of a server begins to report flushes that did not happen.
    pub fn disk_lies(&mut self, server: NodeId) {
        self.disk_losses.deceived.insert(server);
    }

    /// Returns true if a server may have lost synced data in a span.
    pub(crate) fn has_lost_disk(&self, server: NodeId, from: Time, until: Time) -> bool {
        let instants = self.disk_losses.instants.get(&server);
        instants.is_some_and(|instants| is_within(instants, from, until))
    }
}
