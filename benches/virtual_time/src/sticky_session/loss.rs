//! Acknowledged posts that are lost in a failover, by replication interval.

use std::collections::BTreeMap;

use netsplit::{Outcome, Span, Time};
use netsplit_sticky_session::StickySession;
use netsplit_sticky_session::request::Request;

use crate::run::{NoObserver, read, run};

const SEEDS: u64 = 50;
/// Time of the master's crash in seconds.
const CRASH: u64 = 20;

/// A row of the table, for a replication interval in milliseconds, or for synchronous commit.
pub(crate) fn row(interval: Option<u64>) -> String {
    let options = match interval {
        Some(interval) => format!(
            "database.synchronous_commit = false\ndatabase.replication_interval = \"{interval}ms\"\n\
             database.max_lag = \"{}ms\"",
            interval + 2_000
        ),
        None => String::new(),
    };
    let scenario = format!(
        r#"
        mode = "sticky_session"
        nodes = {{ balancer = 1, server = 3, database = 2, cache = 1, backup = 3 }}
        seeds = "0..1"
        duration = "60s"
        [options]
        {options}
        [workload]
        clients = 20
        rate = "100/s"
        keys = 50
        mix = {{ post = 1 }}
        [[fault]]
        at = "{CRASH}s"
        for = "40s"
        power_loss = "master"
        "#
    );
    let scenario = read::<StickySession>(scenario);
    let crash = Time::ZERO + Span::secs(CRASH);
    let (mut counts, mut oldest) = (Vec::new(), Span::ZERO);
    for seed in 0..SEEDS {
        let result = run(&scenario, seed, &mut NoObserver);
        let (mut acknowledged, mut lost) = (BTreeMap::new(), Vec::new());
        for operation in result.history.operations() {
            if let Some((moment, Outcome::Ok(response))) = &operation.ended {
                lost.extend(response.lost.iter().copied());
                if let Request::Post(_, post) = operation.request {
                    acknowledged.insert(post, moment.at);
                }
            }
        }
        counts.push(lost.len());
        let ages = lost.iter().map(|post| crash.since(acknowledged[post]));
        oldest = ages.max().unwrap_or_default().max(oldest);
    }
    counts.sort_unstable();
    let replication = interval.map_or("synchronous".into(), |interval| {
        format!("updated every {}", Span::millis(interval))
    });
    let (min, median, max) = (
        counts[0],
        counts[counts.len() / 2],
        counts[counts.len() - 1],
    );
    let oldest = oldest.as_millis_f64();
    format!("| {replication} | {min} | {median} | {max} | {oldest:.0} ms |\n")
}
