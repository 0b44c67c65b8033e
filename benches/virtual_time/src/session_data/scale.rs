//! A large registry: a third of its session servers is partitioned for longer than leases last.

use netsplit_session_data::SessionData;
use netsplit_testbed::run::Runnable;

use super::observer::sum_of_sessions;
use crate::run::{read, seconds, verdict};

/// A row of the table, with as many subscriptions as publishers.
pub(crate) fn row(publishers: u32) -> String {
    let partitioned: Vec<String> = (1..=33).map(|number| format!("\"s{number}\"")).collect();
    let scenario = format!(
        r#"
        mode = "session_data"
        nodes = {{ session = 100, data = 20, meta = 3 }}
        seeds = "0..1"
        duration = "150s"
        [workload]
        clients = {}
        rate = "{}/s"
        keys = {}
        mix = {{ look = 1, publish = 1 }}
        [[fault]]
        at = "75s"
        for = "75s"
        partition = [[{}], "others"]
        "#,
        publishers / 100,
        publishers * 23 / 1000,
        publishers / 20,
        partitioned.join(", ")
    );
    let run = <dyn Runnable>::run_inline(&read::<SessionData>(scenario), 0);
    let [registrations, subscriptions] =
        ["registrations", "subscriptions"].map(|gauge| sum_of_sessions(&run.gauges, gauge));
    let recovered = run.converged.map_or("never".into(), seconds);
    let (messages, events) = (run.messages as f64 / 1e6, run.events as f64 / 1e6);
    let verdict = verdict(&run);
    format!(
        "| {publishers} | {registrations} | {subscriptions} | {verdict} | {recovered} | {messages:.1} M | {events:.1} M |\n"
    )
}
