//! Time until a post is acknowledged.

use netsplit::{Span, Time};
use netsplit_sticky_session::StickySession;

use crate::run::{NoObserver, cells, latencies, read, run, successes};

/// A row of the table, with or without synchronous commit at the replica.
pub(crate) fn row(is_synchronous: bool) -> String {
    let scenario = format!(
        r#"
        mode = "sticky_session"
        nodes = {{ balancer = 1, server = 3, database = 2, cache = 1, backup = 3 }}
        seeds = "0..1"
        duration = "60s"
        [options]
        database.synchronous_commit = {is_synchronous}
        [workload]
        clients = 20
        rate = "200/s"
        keys = 50
        mix = {{ post = 1 }}
        "#
    );
    let result = run::<StickySession>(&read(scenario), 0, &mut NoObserver);
    // Clients connect in the first two seconds.
    let warm_up = Time::ZERO + Span::secs(5);
    let posts = successes(&result, |_| true).filter(|(start, _)| *start > warm_up);
    let sorted = latencies(posts);
    let condition = if is_synchronous {
        "the replica has it"
    } else {
        "the master has it"
    };
    let cells = cells(&sorted, [50, 99, 100], |span| {
        format!("{:.1} ms", span.as_millis_f64())
    });
    format!("| {condition} | {} | {cells} |\n", sorted.len())
}
