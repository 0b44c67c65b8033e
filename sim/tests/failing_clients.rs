//! Clients that fail their operations at once, processes that stop, and a view that panics.

use netsplit::Span;
use netsplit_sim::{AnyMode, Source};
use netsplit_testbed::run::{Run, Runnable};
use netsplit_testbed::world::runtime::Backend;

use crate::common::violated;
use crate::registers::Registers;

/// Scenario with a fault phase of one second, and these further keys.
fn read(keys: &str) -> Box<dyn Runnable> {
    let text = format!(
        "mode = 'registers'\nnodes = 1\nseeds = '0..1'\nduration = '1s'\noptions.replication = 'none'\n{keys}"
    );
    let scenario = Registers.read(&Source::new("failing.toml", text));
    scenario.expect("it is valid")
}

/// Run of three clients that fail for so long.
fn run(fails_for: &str, operation: &str) -> Run {
    run_with(&format!("options.failures.last = '{fails_for}'"), operation)
}

fn run_with(keys: &str, operation: &str) -> Run {
    let workload =
        format!("workload = {{ clients = 3, rate = '50/s', mix = {{ {operation} = 1 }} }}");
    read(&format!("{keys}\n{workload}")).run_and_measure_service(0, Backend::Default)
}

/// Scenario with further keys and one fault.
fn with_fault(keys: &str, fault: &str) -> Box<dyn Runnable> {
    read(&format!(
        "{keys}\nworkload = {{ clients = 1, rate = '50/s', mix = {{ get = 1 }} }}\nfault = [{{ {fault} }}]"
    ))
}

#[test]
fn client_that_fails_at_once_has_the_whole_recovery_timeout() {
    let recovered = run("2999ms", "get");
    assert_eq!(violated(&recovered), [""; 0]);
    assert!(recovered.converged >= Some(Span::millis(1999)));
    assert_eq!(violated(&run("3001ms", "get")), ["recovers"]);
}

#[test]
fn failed_recovery_says_that_all_operations_failed() {
    // Three clients, at each millisecond from 0 to 2000.
    let evidence = &run("3001ms", "get").violations[0].text();
    assert!(
        evidence.contains("no operation has succeeded, and 6003 failed"),
        "{evidence}"
    );
}

#[test]
fn failed_recovery_counts_failures_since_the_last_success() {
    let evidence = &run("1ms", "put").violations[0].text();
    assert!(
        evidence.contains("since 1.000000s no operation has succeeded, and 6003 failed"),
        "{evidence}"
    );
}

#[test]
fn client_that_restarts_in_the_recovery_goes_on_at_once() {
    // The pause keeps the first operation for the recovery.
    let options = "options.failures = { last = '5s', client_stops = true }";
    let run = with_fault(options, "at = '0s', for = '1s', pause = 'c1'").run(0, Backend::Default);
    assert_eq!(violated(&run), [""; 0]);
    assert_eq!(run.converged, Some(Span::millis(100)));
}

#[test]
fn server_that_stays_down_with_an_intact_disk_makes_the_run_unknown() {
    let run = |options, fault| {
        let fault = format!("at = '100ms', for = '100ms', {fault} = 'n1'");
        with_fault(options, &fault).run(0, Backend::Default)
    };
    let is_missed = |options, fault| {
        let named = "recovers: n1 never came back, though no fault wiped or corrupted its disk: its lock file exists";
        run(options, fault)
            .unknown
            .iter()
            .any(|why| why.starts_with(named))
    };
    assert!(!is_missed("options.failures.server_stops = false", "crash"));
    assert!(is_missed("options.failures.server_stops = true", "crash"));
    assert!(is_missed(
        "options.failures.server_stops = true\nheal = 'core'",
        "crash"
    ));
    assert!(!is_missed(
        "options.failures.server_stops = true\nexpect.untested = 'recovers'",
        "crash"
    ));
    assert!(!is_missed("options.failures.server_stops = true", "wipe"));
    assert!(
        run("options.failures.server_stops = true", "wipe")
            .tested
            .left_out
            .is_some()
    );
}

#[test]
fn test_fails_if_a_server_never_comes_back_unless_that_is_accepted() {
    let passes = |untested: &str| {
        let keys = format!("options.failures.server_stops = true\nexpect.untested = {untested}");
        let scenario = with_fault(&keys, "at = '100ms', for = '100ms', crash = 'n1'");
        let source = scenario.source().clone();
        std::panic::catch_unwind(|| {
            netsplit_report::testing::Trial::test(&Registers, &|_| Ok(source.clone())).assert(0..1)
        })
        .is_ok()
    };
    assert!(!passes("'workload'"));
    assert!(passes("['workload', 'recovers']"));
}

#[test]
fn server_in_a_restart_loop_is_named_once_it_starts_after_the_faults() {
    // The server runs from 0, 400 and 800 ms on, so it is up at the end.
    let warnings = |lasts| {
        let options = "options.failures.server_expires = '300ms'";
        let fault = format!("at = '100ms', for = '{lasts}', fail_writes = 'n1'");
        with_fault(options, &fault)
            .run(0, Backend::Default)
            .stop_warnings()
    };
    let named =
        "n1 stopped at 0.700000s, with no [[fault]] or [[step]] since its start: it cannot join";
    assert_eq!(warnings("300ms"), [named]);
    assert_eq!(warnings("301ms"), [""; 0]);
}

#[test]
fn failed_recovery_names_the_reason_of_a_stop() {
    let scenario = with_fault(
        "options.failures = { last = '5s', server_stops = true }",
        "at = '100ms', for = '100ms', crash = 'n1'",
    );
    let evidence = &scenario.run(0, Backend::Default).violations[0].text();
    assert!(
        evidence.contains("; n1 stopped while it booted (its lock file exists)"),
        "{evidence}"
    );
}

#[test]
fn panic_of_a_view_is_a_violation() {
    let run = run_with(
        "options.failures = { last = '1ms', view_panics = true }",
        "get",
    );
    assert_eq!(violated(&run), ["no_panic"]);
    let evidence = &run.violations[0].text();
    assert!(evidence.starts_with("the check of a guarantee panicked: no responses ("));
}
