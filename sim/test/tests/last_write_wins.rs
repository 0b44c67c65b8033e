//! The guarantee `last_write_wins`, with the store of the tutorial on convergence. It keeps its values in memory.

use std::io::Result;

use netsplit_test::time::sleep;
use netsplit_test::{Sim, millis, secs};

use crate::convergence::{cluster, get, put};
use crate::failures::expect_panic;

/// The store takes an empty value for an absent key, so that is its tombstone.
async fn delete(server: String, key: String) -> Result<String> {
    put(server, key, String::new()).await
}

fn checked() -> Sim {
    cluster(true)
        .kv_clients(get, put)
        .kv_delete(delete)
        .guarantees(&["last_write_wins"])
        .converges_within(secs(5))
        .settings("workload.value = '16B'")
}

#[test]
fn store_in_memory_passes_if_its_writes_need_not_survive_a_crash() {
    checked().durable_writes(false).sweep(12);
}

#[test]
fn durable_writes_is_refused_without_the_guarantee() {
    let sim = cluster(true).kv_clients(get, put).durable_writes(false);
    expect_panic(|| sim.sweep(1), &["no effect without `last_write_wins`"]);
}

/// A server takes writes while it is cut off, and crashes with them.
pub(crate) fn lose_writes_in_a_crash() {
    let sim = checked().settings("workload.keys = 64").seeds(0..2);
    sim.test(async |sim| {
        sim.partition("n1", ["n2", "n3"]);
        sleep(secs(1)).await;
        sim.crash("n1").await;
        sleep(millis(10)).await;
    });
}

pub(crate) fn ignore_deletes() {
    let ignore = async |_, _| Result::Ok(());
    checked().kv_delete(ignore).without_crashes().sweep(8);
}
