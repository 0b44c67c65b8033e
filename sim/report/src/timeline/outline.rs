//! Outline of a long run: the messages and operations that its page does not hold one by one, counted in steps of time.

use serde::Serialize;

use super::rows::{Message, Operation};

/// Largest number of cells, which is steps times nodes.
const CELLS: usize = 100_000;

/// Division of a run into steps of equal length.
#[derive(Clone, Copy)]
pub(super) struct Grid {
    /// Length of a step in microseconds.
    pub(super) step: u64,
    /// Number of steps.
    pub(super) count: usize,
}

impl Grid {
    pub(super) fn of(ended: u64, nodes: usize) -> Grid {
        let count = (CELLS / nodes.max(1)).clamp(200, 2000);
        Grid {
            step: ended / count as u64 + 1,
            count,
        }
    }

    /// Step that contains an instant.
    pub(super) fn place(self, at: u64) -> usize {
        usize::try_from(at / self.step).map_or(self.count - 1, |place| place.min(self.count - 1))
    }

    /// Beginning of a step.
    pub(super) fn start(self, place: usize) -> u64 {
        place as u64 * self.step
    }
}

/// Counts by node and step. Lists end with the last step that has any.
type Counts = Vec<Vec<u32>>;

#[derive(Serialize)]
pub(super) struct Outline {
    step: u64,
    /// Messages by sender.
    sent: Counts,
    /// Lost messages by sender.
    lost: Counts,
    /// Operations by client.
    ok: Counts,
    failed: Counts,
    unknown: Counts,
    #[serde(skip)]
    grid: Grid,
}

impl Outline {
    pub(super) fn new(grid: Grid, nodes: usize) -> Outline {
        let none = || vec![Vec::new(); nodes];
        Outline {
            step: grid.step,
            sent: none(),
            lost: none(),
            ok: none(),
            failed: none(),
            unknown: none(),
            grid,
        }
    }

    pub(super) fn count_message(&mut self, message: &Message) {
        let place = self.grid.place(message.sent);
        add(&mut self.sent[message.from], place);
        if message.lost.is_some() {
            add(&mut self.lost[message.from], place);
        }
    }

    pub(super) fn count_operation(&mut self, operation: &Operation) {
        let outcome = operation.4.as_ref().map(|(_, outcome)| outcome.as_str());
        let counts = match outcome.and_then(|outcome| outcome.split(' ').next()) {
            Some("ok") => &mut self.ok,
            Some("failed") => &mut self.failed,
            _ => &mut self.unknown,
        };
        add(&mut counts[operation.1], self.grid.place(operation.2));
    }
}

fn add(counts: &mut Vec<u32>, place: usize) {
    if counts.len() <= place {
        counts.resize(place + 1, 0);
    }
    counts[place] += 1;
}
