//! Recovery of many clients after the crash of a server or of the master.

use netsplit::{Outcome, Span, Time};
use netsplit_sticky_session::StickySession;

use crate::run::{NoObserver, read, run, seconds};

/// Time of the crash in seconds.
const CRASH: u64 = 30;

/// A row of the table. `crashed` is `server` or `master`.
pub(crate) fn row(crashed: &str, clients: u32) -> String {
    let target = if crashed == "server" { "s1" } else { "master" };
    let scenario = format!(
        r#"
        mode = "sticky_session"
        nodes = {{ balancer = 2, server = 10, database = 2, cache = 2, backup = 3 }}
        seeds = "0..1"
        duration = "120s"
        [workload]
        clients = 1
        rate = "1/s"
        keys = 100
        mix = {{ post = 1, read = 3 }}
        [[fault]]
        at = "{CRASH}s"
        for = "90s"
        power_loss = "{target}"
        "#
    );
    let mut scenario = read::<StickySession>(scenario);
    // A file can have ten thousand clients at most.
    scenario.workload.clients = clients;
    scenario.workload.interval = Span::secs(20);
    let result = run(&scenario, 0, &mut NoObserver);
    let crash = Time::ZERO + Span::secs(CRASH);
    // Operations that ended after the crash and took more than two seconds.
    let (mut last, mut delayed, mut unsuccessful) = (Span::ZERO, 0, 0);
    for operation in result.history.operations() {
        let Some((moment, outcome)) = &operation.ended else {
            continue;
        };
        let latency = moment.at.since(operation.invoked.at);
        if moment.at > crash && latency > Span::secs(2) {
            delayed += 1;
            unsuccessful += u32::from(!matches!(outcome, Outcome::Ok(_)));
            last = last.max(moment.at.since(crash));
        }
    }
    let messages: u64 = result.messages.iter().map(|sent| sent.messages).sum();
    format!(
        "| {clients} | {crashed} | {delayed} | {unsuccessful} | {} | {:.1} M |\n",
        seconds(last),
        messages as f64 / 1e6
    )
}
