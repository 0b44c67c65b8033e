//! Checks the history of real servers while the run goes on, and ends it at a violation. A broken server can take minutes to fail its recovery.

use netsplit_checkers::CheckerHistories;

use super::environment::{Environment, Processes};

/// The steps between two checks: at least so many, and so many for each operation of the history. A step of a server costs about
/// ten times what a checker needs for an operation, so the checks take a twentieth of the run, however long it is.
const LEAST_STEPS: u64 = 100;
const STEPS_FOR_AN_OPERATION: u64 = 2;

#[derive(Clone, Default)]
pub(super) struct Lookout {
    next_step: u64,
    /// The invocations and responses at the last check.
    moments: u64,
}

impl Lookout {
    pub(super) fn look(&mut self, env: &mut Environment, nodes: &dyn Processes) {
        let history = nodes.history();
        // The reads of an audit are marked as final while it lasts, though the replicas still have time to converge.
        let is_provisional = env.clients.audit.is_reading();
        if env.steps < self.next_step || history.length() == self.moments || is_provisional {
            return;
        }
        self.moments = history.length();
        self.next_step = env.steps + LEAST_STEPS.max(STEPS_FOR_AN_OPERATION * self.moments / 2);
        let (mut histories, mut violated) = (CheckerHistories::new(history, false), Vec::new());
        for declared in env.setup.checkers.iter() {
            match declared.holds_so_far(&mut histories, &env.log) {
                Some(true) => {}
                Some(false) => violated.push(declared.name),
                // Its search has run out, and would again.
                None => self.next_step = env.steps.saturating_mul(2).max(self.next_step),
            }
        }
        // A file that expects several violations goes on to the last of them.
        let mut expected = env.setup.expect.violated.iter();
        env.over |= !violated.is_empty() && expected.all(|it| violated.contains(it));
    }
}

/// Whether the history so far is not linearizable, although the run promises that. No fault excuses that, and no later operation mends it.
/// Other guarantees of state machines need the fault log, which is complete only at the end of the run.
pub(super) fn violates_linearizability(env: &Environment, nodes: &dyn Processes) -> bool {
    let mut histories = CheckerHistories::new(nodes.history(), false);
    env.setup.checkers.iter().any(|declared| {
        declared.name == "linearizable"
            && declared.holds_so_far(&mut histories, &env.log) == Some(false)
    })
}
