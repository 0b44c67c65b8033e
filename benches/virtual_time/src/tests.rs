//! Regression tests of the committed reports: some rows of each table are measured again.

use netsplit_sim::modes::SHIPPED;

use super::famous_bugs;
use super::raft::failover;
use super::session_data::{idle, push, repair};
use super::sibling_quorum::{self, add_backup};
use super::sticky_session::{detection, latency, loss};
use super::zone_sync::{partition, steady};

/// Text of a committed report, and its mode.
type Report = (&'static str, &'static str);

macro_rules! report {
    ($mode:literal) => {
        (
            include_str!(concat!("../../../reports/", $mode, ".md")),
            $mode,
        )
    };
}

const RAFT: Report = report!("raft");
const ZONE_SYNC: Report = report!("zone_sync");
const SIBLING_QUORUM: Report = report!("sibling_quorum");
const SESSION_DATA: Report = report!("session_data");
const FAMOUS_BUGS: Report = report!("famous_bugs");
const STICKY_SESSION: Report = report!("sticky_session");

#[test]
fn zone_sync_staleness_matches_report() {
    for (variant, rate, nodes) in [
        ("documented", 1_000, 3),
        ("hardened", 1_000, 3),
        ("tuned", 1_000, 10),
    ] {
        assert_reported(ZONE_SYNC, &steady::row(variant, rate, nodes));
    }
}

#[test]
fn zone_sync_recovery_from_partition_matches_report() {
    assert_reported(ZONE_SYNC, &partition::row("hardened", 1));
}

#[test]
fn raft_failover_matches_report() {
    assert_reported(RAFT, &failover::row(failover::FAULTS[2]));
}

#[test]
fn sibling_quorum_failover_matches_report() {
    use sibling_quorum::failover;
    assert_reported(SIBLING_QUORUM, &failover::rows("usual", false));
    assert_reported(SIBLING_QUORUM, &failover::rows("brisk", true));
}

#[test]
fn sibling_quorum_added_backup_matches_report() {
    assert_reported(SIBLING_QUORUM, &add_backup::row(512));
}

#[test]
fn session_data_repair_matches_report() {
    assert_reported(SESSION_DATA, &repair::bound("i12"));
    assert_reported(SESSION_DATA, &repair::cause("4"));
}

#[test]
fn session_data_notifications_and_idle_traffic_match_report() {
    assert_reported(SESSION_DATA, &push::row(10));
    assert_reported(SESSION_DATA, &idle::rows(10));
}

#[test]
fn sticky_session_detection_latency_and_loss_match_report() {
    assert_reported(STICKY_SESSION, &detection::row(4));
    assert_reported(STICKY_SESSION, &latency::row(true));
    assert_reported(STICKY_SESSION, &loss::row(Some(1_000)));
}

#[test]
fn famous_bugs_match_report() {
    for mode in SHIPPED {
        let real = mode.real_bugs().first().expect("each mode repeats some");
        assert_reported(
            FAMOUS_BUGS,
            &famous_bugs::row(&famous_bugs::find(mode, real)),
        );
    }
}

fn assert_reported((report, mode): Report, row: &str) {
    assert!(
        report.contains(row),
        "reports/{mode}.md does not contain the row below. If the change is intended, generate the report again:\n\
         cargo run --release -p netsplit-benchmarks -- {mode} > reports/{mode}.md\n{row}"
    );
}
