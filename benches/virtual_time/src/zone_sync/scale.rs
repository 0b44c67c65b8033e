//! A mesh of a thousand nodes with a million streams.

use netsplit_testbed::run::Runnable;
use netsplit_zone_sync::ZoneSync;

use crate::run::{read, verdict};

/// The row of the table.
pub(crate) fn row() -> String {
    let scenario = read::<ZoneSync>(
        r#"
        mode = "zone_sync"
        nodes = 1000
        seeds = "0..1"
        duration = "6s"
        [workload]
        clients = 5
        rate = "10/s"
        keys = 20
        mix = { put = 1 }
        "#
        .into(),
    );
    let run = <dyn Runnable>::run_inline(&scenario, 0);
    let recovered = run.converged.map_or("never".into(), |span| {
        format!("{:.0} ms", span.as_millis_f64())
    });
    format!("| {} | {} | {recovered} |\n", verdict(&run), run.messages)
}
