//! Clients that are paused for longer than their leases, as by a garbage collector. They go on as if they still held them.

use netsplit::{NodeId, Span};
use netsplit_format::document::Document;

use super::plan::{FaultEffect, Plan, append, text};
use super::{ScenarioGenerator, is_fault_free};
use crate::faults::target::Target;

impl ScenarioGenerator {
    /// Pauses clients again and again, if they hold leases of this length.
    #[must_use]
    pub fn with_leases(self, lease: Option<Span>) -> ScenarioGenerator {
        let seed = self.seed;
        match lease.filter(|_| !is_fault_free(seed)) {
            Some(lease) => self.edited_for_seed(move |document| {
                add_pauses(document, lease, seed).unwrap_or_default()
            }),
            None => self,
        }
    }
}

/// Pauses up to two clients, and leaves at least one to take their place. The fault phase gets the time for that.
fn add_pauses(document: &mut Document, lease: Span, seed: u64) -> Option<()> {
    let clients = document
        .at(&["workload", "clients"])?
        .as_integer()?
        .cast_unsigned();
    let duration: Span = document.at(&["duration"])?.as_str()?.parse().ok()?;
    let (duration, mut pauses) = (duration.max(lease * 6), Plan::default());
    for turn in 0..(1 + seed % 2).min(clients.saturating_sub(1)) {
        let client = NodeId::client(1 + ((seed / 2 + turn) % clients) as u32);
        let pause = FaultEffect::on("pause", Target::Node(client));
        let (at, lasts) = (duration / 4..=duration / 2, lease * 3 / 2..=lease * 5 / 2);
        pauses.add(at, lasts, pause).every(lease * 3..=lease * 4);
    }
    append(document, "fault", &pauses.faults);
    document.set(&["duration"], text(duration));
    Some(())
}
