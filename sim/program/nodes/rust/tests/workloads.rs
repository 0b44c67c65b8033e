//! Each planted bug is convicted under its name, and the correct node passes the same scenario.

use libtest_mimic::Trial;

use crate::scenario::Scenario;
use crate::trial;

const PARTITION: &str = "{ at = '500ms', for = '1s', partition = 'one' }";
const PAUSES: &str = "{ at = '100ms..900ms', every = '3s', for = '2500ms', pause = 'c1' }";
const DUPLICATES: &str =
    "{ at = '0s', for = '2s', flaky_link = { from = 'all', to = 'all', duplicate = 0.5 } }";

/// Bugs, each with the anomaly that it causes. Each of Maelstrom's ten workloads has one, and so has each further kind.
const BUGS: [(Scenario, &str); 22] = [
    (Scenario::of("echo truncates"), "wrong-echo"),
    (Scenario::of("unique-ids no-name"), "duplicate-id"),
    (
        Scenario::of("broadcast no-resend").with_faults(PARTITION),
        "incomplete-final-read",
    ),
    (
        Scenario::of("broadcast keeps-list").with_faults(DUPLICATES),
        "duplicate-elements",
    ),
    (
        Scenario::of("g-set no-resend").with_faults(PARTITION),
        "incomplete-final-read",
    ),
    (Scenario::of("g-counter stale-read"), "wrong-final-read"),
    (
        Scenario::of("g-counter blind-write").busy(),
        "wrong-final-read",
    ),
    (
        Scenario::of("pn-counter keeps-largest").with_faults(PARTITION),
        "wrong-final-read",
    ),
    (Scenario::of("lin-kv stale-read"), "not-linearizable"),
    (
        Scenario::of("kafka blind-write").busy(),
        "inconsistent-offsets",
    ),
    (
        Scenario::of("txn-list-append blind-write").busy(),
        "incompatible-order",
    ),
    (Scenario::of("txn-list-append no-rollback"), "G1a"),
    (
        Scenario::of("txn-rw-register blind-write").busy(),
        "lost-update",
    ),
    (Scenario::of("txn-rw-register no-rollback"), "G1a"),
    (Scenario::of("lin-kv unreplicated"), "not-linearizable"),
    (Scenario::of("bank half-transfer").busy(), "wrong-total"),
    (Scenario::of("long-fork blind-write").busy(), "long-fork"),
    (Scenario::of("queue blind-write").busy(), "lost"),
    (
        Scenario::of("log blind-write").busy(),
        "inconsistent-offsets",
    ),
    (
        Scenario::of("watch blind-write").busy(),
        "inconsistent-revisions",
    ),
    (Scenario::of("lock blind-write").busy(), "duplicate-token"),
    (
        Scenario {
            clients: 2,
            duration: "12s",
            ..Scenario::of("lock unfenced").with_faults(PAUSES)
        },
        "stale-write",
    ),
];

/// Only the supervisor's choice of threads separates the two variants.
fn check_then_set_shows_since_threads_overlap() {
    let crowded = |arguments| Scenario {
        rate: 2000,
        ..Scenario::of(arguments).busy()
    };
    crowded("lin-kv check-then-set").assert_convicted("not-linearizable");
    crowded("lin-kv on-primary").assert_passes();
}

pub(crate) fn all() -> Vec<Trial> {
    let mut all = crate::trials![check_then_set_shows_since_threads_overlap];
    all.extend(BUGS.map(|(scenario, anomaly)| {
        let bug = scenario.arguments.replace([' ', '-'], "_");
        trial(
            format!("{}::{bug}_is_convicted_and_its_fix_passes", module_path!()),
            move || {
                scenario.assert_convicted(anomaly);
                scenario.corrected().assert_passes();
            },
        )
    }));
    all
}
