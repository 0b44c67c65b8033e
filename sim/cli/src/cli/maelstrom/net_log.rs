//! `--log-net-send` and `--log-net-recv`: the messages of a run, one a line.

use netsplit_testbed::journal::{Observation, Observed, Observer};

use crate::cli::print;

/// Prints the messages that are sent, or those that arrive.
pub(super) struct NetLog {
    pub(super) sends: bool,
    pub(super) receipts: bool,
}

impl Observer for NetLog {
    fn observe(&mut self, observation: &Observation<'_>) {
        let is_shown = match observation.what {
            Observed::Send { .. } => self.sends,
            Observed::Arrival { .. } => self.receipts,
            _ => false,
        };
        if let Some(node) = observation.node.filter(|_| is_shown) {
            let Observation { at, text, .. } = observation;
            print(&format!("{at:>14} {node:4} {text}\n"));
        }
    }
}
