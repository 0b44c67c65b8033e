//! Clients that are paused for longer than their leases, as by a garbage collector. They go on as if they still held them.

use netsplit::{Span, SpanRange};
use netsplit_format::document::Document;
use toml::{Table, Value};

use super::{ScenarioGenerator, is_fault_free};

impl ScenarioGenerator {
    /// Pauses clients again and again, if they hold leases of this length.
    #[must_use]
    pub fn with_leases(self, lease: Option<Span>) -> ScenarioGenerator {
        let seed = self.seed;
        match lease.filter(|_| !is_fault_free(seed)) {
            Some(lease) => {
                self.edited(move |document| add_pauses(document, lease, seed).unwrap_or_default())
            }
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
    let (duration, mut faults) = (duration.max(lease * 6), document.faults());
    let range = |min, max| Value::from(SpanRange::new(min, max).to_string());
    for turn in 0..(1 + seed % 2).min(clients.saturating_sub(1)) {
        let keys = [
            ("at", range(duration / 4, duration / 2)),
            ("every", range(lease * 3, lease * 4)),
            ("for", range(lease * 3 / 2, lease * 5 / 2)),
            (
                "pause",
                format!("c{}", 1 + (seed / 2 + turn) % clients).into(),
            ),
        ];
        faults.push(Table::from_iter(
            keys.map(|(key, value)| (key.to_owned(), value)),
        ));
    }
    *document = document.with_faults(faults);
    document.set(&["duration"], Some(duration.to_string().into()));
    Some(())
}
