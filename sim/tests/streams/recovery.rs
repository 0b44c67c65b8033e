//! Streams in the recovery phase; and determinism.

use netsplit_report::trace::{self, TraceFilter};
use netsplit_testbed::world::runtime::Backend;

use super::trace::{read, simulate};

/// Faults that stall streams, for longer than the fault phase.
const STALLS: &[&str] = &[
    "partition = ['n1', 'n2', 'n3']",
    "partition_one_way = { from = 'n1', to = 'others' }",
    "drop = { message = 'fifth' }",
    "clog = { from = 'all' }",
    "swizzle = 'all'",
    "stall_streams = { from = 'all', to = 'all' }",
    "flaky_link = { loss = 1.0 }",
    "slow_link = { factor = 5000 }",
];

/// After half a minute of faults every retransmission timeout is longer than the recovery phase.
const LONG: &str = "nodes = 3\nduration = '30s'\n\
                    options = { opens = 3, echo = true, until = '30s', interval = '100ms' }";

#[test]
fn recovery_phase_ends_every_stall() {
    for hold in STALLS {
        let fault = format!("at = '105ms', for = '1h', {hold}");
        let trace = simulate(0, LONG, &[&fault]);
        let last = trace.last_item("n2", "n1/1");
        assert_eq!(last, 299, "{hold}");
        assert!(
            trace
                .run
                .converged
                .is_some_and(|span| span.as_nanos() < 300_000_000)
        );
    }
}

#[test]
fn recovery_phase_completes_pending_opening() {
    for hold in [
        "partition = ['n1', 'n2', 'n3']",
        "power_loss = 'n2'",
        "clog = { from = 'all' }",
    ] {
        let fault = format!("at = '0s', for = '1h', {hold}");
        let trace = simulate(0, LONG, &[&fault]);
        let opened = trace.first("n1", "opened n1/1").expect("it opens");
        assert!(
            (30_000_000..30_100_000).contains(&opened),
            "{hold}: {opened}"
        );
    }
}

#[test]
fn streams_within_core_recover() {
    for hold in STALLS {
        let fault = format!("at = '105ms', for = '1h', {hold}");
        for seed in 0..6 {
            // The recovery phase ends only if all items within the core have arrived.
            let trace = simulate(seed, &format!("{LONG}\nheal = 'core'"), &[&fault]);
            assert!(trace.run.converged.is_some());
        }
    }
}

#[test]
fn stall_between_core_and_other_server_persists() {
    let stall = "at = '105ms', for = '1h', stall_streams = { from = 'n1', to = 'n2' }";
    let head = "nodes = 3\nduration = '400ms'\nheal = 'core'\noptions = { answers = '200ms' }";
    let (mut together, mut apart) = (0, 0);
    for seed in 0..12 {
        let trace = simulate(seed, head, &[stall]);
        let core = trace.faults()[1].1.to_owned();
        let gets = !trace.items("n2", "n1/1", 300_000..u64::MAX).is_empty();
        let is_in = |node: &str| core.split([' ', ',']).any(|word| word == node);
        assert_eq!(gets, is_in("n1") && is_in("n2"), "seed {seed}: {core}");
        together += usize::from(gets);
        apart += usize::from(!gets);
    }
    assert!(together > 0 && apart > 0);
}

/// A mix of all kinds of faults.
const FAULTS: [&str; 8] = [
    "at = '100ms', every = '300ms', for = '50ms..200ms', partition = ['any', 'others']",
    "at = '150ms', every = '500ms', for = '50ms..200ms', crash = 'any'",
    "at = '170ms', every = '700ms', for = '50ms..200ms', power_loss = 'any'",
    "at = '190ms', every = '400ms', for = '50ms..200ms', pause = 'any'",
    "at = '200ms', every = '400ms', for = '50ms..200ms', clog = { from = 'any' }",
    "at = '250ms', every = '400ms', for = '100ms', stall_streams = { from = 'any', to = 'others' }",
    "at = '300ms', every = '300ms', reset_streams = { from = 'any', to = 'others' }",
    "at = '50ms', for = '1s', flaky_link = { loss = 0.1, reorder = 0.1, corrupt = 0.1 }",
];

#[test]
fn digest_is_independent_of_tracing_and_depends_on_seed() {
    let head = "nodes = 4\nduration = '3s'\nnetwork.latency = '1ms..5ms'\n\
                options = { opens = 4, echo = true, closes = 50, until = '3s' }";
    let mut digests = Vec::new();
    for seed in 0..10 {
        let scenario = read(head, &FAULTS);
        let run = scenario.run(seed, Backend::Default);
        assert_eq!(run.violations, [], "seed {seed}");
        assert_eq!(scenario.run(seed, Backend::Plain).digest, run.digest);
        let (heard, text) = trace::text(TraceFilter::everything(), || scenario.run_inline(seed));
        assert_eq!(heard.digest, run.digest);
        assert!(text.lines().count() > 1000);
        digests.push(run.digest);
    }
    digests.sort_unstable();
    digests.dedup();
    assert_eq!(digests.len(), 10);
}
