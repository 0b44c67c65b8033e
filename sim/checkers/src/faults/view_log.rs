//! Log of the views of a membership protocol: which members each server held alive, and when that changed.

use netsplit::{NodeId, SortedMap, SortedSet, Time};

/// What a server has shown from an instant on.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Shown {
    /// Time.
    pub at: Time,
    /// Incarnation of the server.
    pub incarnation: u32,
    /// The members that it holds alive, in order; `None` if it shows no view.
    pub alive: Option<Vec<NodeId>>,
    /// Whether it was asked to stop, or has withdrawn its view. Others may then hold it alive or dead.
    pub is_leaving: bool,
}

/// Views of the servers of a run, and what else only their checker needs. It stays empty in a mode without membership.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ViewLog {
    views: SortedMap<NodeId, Vec<Shown>>,
    /// Periods in which messages between servers were under way that a fault had delayed. They can outlast the fault.
    pub delays: Vec<(Time, Time)>,
    /// Servers that the recovery leaves down or paused for good.
    pub silenced: SortedSet<NodeId>,
}

impl ViewLog {
    /// Logs the view of a server after a step, if it has changed.
    pub fn record(&mut self, server: NodeId, mut shown: Shown) {
        if let Some(alive) = &mut shown.alive {
            alive.sort_unstable();
            alive.dedup();
        }
        let all = self.views.entry(server).or_default();
        if let Some(last) = all.last().filter(|it| it.incarnation == shown.incarnation) {
            shown.is_leaving |= shown.alive.is_none() && (last.alive.is_some() || last.is_leaving);
            if (&last.alive, last.is_leaving) == (&shown.alive, shown.is_leaving) {
                return;
            }
        }
        all.push(shown);
    }

    /// All that a server has shown, in the order of time.
    pub fn of(&self, server: NodeId) -> &[Shown] {
        self.views.get(&server).map_or(&[], Vec::as_slice)
    }
}
