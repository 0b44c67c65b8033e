//! Time until clients detect that their server has crashed.

use std::collections::BTreeMap;

use netsplit::{Span, Time};

use super::observer::ReconnectObserver;
use crate::run::{cells, read, run, seconds};

/// Time of the crash of seed 0, in seconds. Each further seed adds one, since the heartbeats of the clients are nearly in step.
const FIRST_CRASH: u64 = 20;

/// A row of the table, for clients that leave their server after `misses` missing heartbeat responses.
pub(crate) fn row(misses: u32) -> String {
    let scenario = |crash: u64| {
        format!(
            r#"
        mode = "sticky_session"
        nodes = {{ balancer = 1, server = 3, database = 2, cache = 1, backup = 3 }}
        seeds = "0..1"
        duration = "90s"
        [options]
        heartbeat.misses = {misses}
        [workload]
        clients = 300
        rate = "1/s"
        mix = {{ where = 1 }}
        [[fault]]
        at = "{crash}s"
        for = "60s"
        power_loss = "s1"
        "#
        )
    };
    let mut times: Vec<Span> = Vec::new();
    for seed in 0..10 {
        let scenario = read(scenario(FIRST_CRASH + seed));
        let crash = Time::ZERO + Span::secs(FIRST_CRASH + seed);
        let mut observer = ReconnectObserver {
            crash,
            reconnects: BTreeMap::new(),
        };
        run(&scenario, seed, &mut observer);
        times.extend(observer.reconnects.values().map(|at| at.since(crash)));
    }
    times.sort_unstable();
    let cells = cells(&times, [0, 50, 99, 100], seconds);
    format!("| {misses} | {} | {cells} |\n", times.len())
}
