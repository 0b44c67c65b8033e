//! Benchmarks of zone synchronisation, for `reports/zone_sync.md`.

mod observer;
pub(crate) mod partition;
mod scale;
pub(crate) mod steady;

use crate::Page;
use partition::{RECORDS, SEEDS};
use steady::{SESSIONS, VARIANTS, WARM_UP, WINDOW};

pub(crate) fn measure(page: &mut Page) {
    page.add(include_str!("introduction.md"));
    let introduction = format!(
        "Clients on all nodes create and touch {SESSIONS} sessions of 53 bytes on the wire, once the nodes are connected: \
         {WARM_UP} s of warm-up, and {WINDOW} s that count.\n\n\
         - *staleness*: time from a write at one node until another node has it, over the records that arrived\n\
         - *bytes*: bytes that nodes sent, for each update and each other node. A record without overhead has 53. An update \
         costs nothing if it stays in the backlog, or a newer one replaces it in the log.\n\
         - *backlog*: records of all nodes that had waited for a whole interval, at the first and at the last interval that \
         count. A growing backlog means that more is written than can be sent: staleness then grows up to the capacity of a \
         zone.\n\n\
         | options | updates/s | nodes | staleness p50 | p99 | bytes | first backlog | last backlog |\n\
         |---|---:|---:|---:|---:|---:|---:|---:|"
    );
    if page.starts("steady", "Staleness and cost at steady load", &introduction) {
        for (variant, _) in VARIANTS {
            for rate in [1_000, 10_000, 50_000] {
                for nodes in [3, 10, 50] {
                    page.add(&steady::row(variant, rate, nodes));
                }
            }
        }
        page.add(concat!("\n", include_str!("steady.md")));
    }
    let introduction = format!(
        "Three nodes have the same {RECORDS} records of 53 bytes. One of them is partitioned for 60 to 66 s, and updates some of \
         the records, evenly spread. From the end of the partition until all nodes are equal: mean and maximum of {SEEDS} \
         runs, and the bytes that all nodes sent until then. One copy of the updated records for each of the two other nodes \
         has {:.1} MB for 1 %, and {:.1} MB for 100 %.\n\n\
         | options | updated | recovered after | maximum | sent |\n\
         |---|---:|---:|---:|---:|",
        f64::from(RECORDS) / 100.0 * 53.0 * 2.0 / 1e6,
        f64::from(RECORDS) * 53.0 * 2.0 / 1e6,
    );
    if page.starts("heal", "Recovery from a partition", &introduction) {
        for (variant, _) in VARIANTS {
            for percent in [1, 100] {
                page.add(&partition::row(variant, percent));
            }
        }
        page.add(concat!("\n", include_str!("partition.md")));
    }
    if page.starts("thousand", "Scale: 1,000 nodes", include_str!("scale.md")) {
        page.add(&scale::row());
    }
}
