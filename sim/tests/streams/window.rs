//! Flow control: a sender has credit until the peer has consumed its messages.

use super::trace::{at_once, simulate, simulate_any, ticks};

#[test]
fn credit_returns_in_halves_of_window() {
    let head = "network.window = '1000B'\noptions = { burst = 20, interval = '100ms' }";
    let trace = simulate(0, head, &[]);
    let got = trace.items("n2", "n1/1", 0..150_000);
    assert_eq!(got, at_once(101_000, 1..11));
    assert_eq!(
        trace.numbers("n1", "credit n1/1 ", 0..150_000),
        [(102_000, 500), (102_000, 500)]
    );
    assert_eq!(trace.items("n2", "n1/1", 150_000..250_000).len(), 10);
}

#[test]
fn credit_waits_until_half_of_window_is_consumed() {
    // Half of the window is 200 or 202 bytes, which two or three messages reach.
    for (window, credit) in [("400B", (22_000, 200)), ("404B", (32_000, 300))] {
        let trace = simulate(0, &format!("network.window = '{window}'"), &[]);
        let first = trace.numbers("n1", "credit n1/1 ", 0..100_000)[0];
        assert_eq!(first, credit, "{window}");
    }
}

#[test]
fn paused_peer_limits_sender_to_window() {
    let pause = "at = '5ms', for = '300ms', pause = 'n2'";
    let trace = simulate(0, "network.window = '1000B'", &[pause]);
    let pushed = trace.numbers("n1", "pushed n1/1 ", 0..330_000);
    let mut expected = ticks(10_000..110_000, 1, 0);
    expected.extend(ticks(310_000..330_000, 11, 0));
    assert_eq!(pushed, expected);
    assert_eq!(
        trace.items("n2", "n1/1", 0..306_000),
        at_once(305_000, 1..11)
    );
    assert_eq!(trace.when("n1", "credit n1/1")[..2], [306_000, 306_000]);
}

#[test]
fn busy_peer_returns_credit_as_it_consumes() {
    // Each message takes n2 50ms. Of the ten in the window it has consumed five after 200ms.
    let head = "network.window = '1000B'\ncpu.message = '10us'";
    let slow = "at = '5ms', for = '390ms', slow_cpu = { on = 'n2', factor = 5000 }";
    let trace = simulate(0, head, &[slow]);
    let got = trace.items("n2", "n1/1", 0..300_000);
    let instants: Vec<u64> = got.iter().map(|(at, _)| *at).collect();
    let every_50ms: Vec<u64> = (0..6).map(|n| 11_010 + n * 50_000).collect();
    assert_eq!(instants, every_50ms);
    let pushed = trace.numbers("n1", "pushed n1/1 ", 0..212_000);
    assert_eq!(pushed, ticks(10_000..110_000, 1, 0));
    assert_eq!(
        trace.numbers("n1", "credit n1/1 ", 0..300_000),
        [(212_010, 500)]
    );
}

#[test]
fn push_beyond_window_panics() {
    let simulate = |window: &str| {
        let head =
            format!("network.window = '{window}'\noptions = {{ greedy = true, burst = 10 }}");
        let run = simulate_any(0, &head, &[]).run;
        run.violations.first().map(|violation| {
            (
                violation.broken,
                violation.text().contains("pushes 100 bytes into n1/1"),
            )
        })
    };
    assert_eq!(simulate("1000B"), None);
    assert_eq!(simulate("999B"), Some(("no_panic", true)));
}
