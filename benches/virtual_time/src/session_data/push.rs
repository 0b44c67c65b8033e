//! Time from a publication until subscribers are notified.

use netsplit::Span;

use super::observer::observe;
use crate::run::cells;

/// A row of the table. For every ten services there are five clients, and one publication a second.
pub(crate) fn row(services: u32) -> String {
    let (clients, rate) = (services / 2, services / 5);
    let scenario = format!(
        r#"
        mode = "session_data"
        nodes = {{ session = 10, data = 5, meta = 3 }}
        seeds = "0..1"
        duration = "240s"
        [workload]
        clients = {clients}
        rate = "{rate}/s"
        keys = {services}
        mix = {{ publish = 1, look = 1 }}
        "#
    );
    let observer = observe(scenario, None);
    let (registrations, mut sorted) = (observer.registrations, observer.notifications);
    sorted.sort_unstable();
    assert!(
        sorted.last() <= Some(&Span::secs(15)),
        "a subscriber is notified after more than 15 s"
    );
    let cells = cells(&sorted, [50, 99, 100], |span| {
        format!("{:.2} s", span.as_millis_f64() / 1000.0)
    });
    format!(
        "| {services} | {registrations} | {} | {cells} |\n",
        sorted.len()
    )
}
