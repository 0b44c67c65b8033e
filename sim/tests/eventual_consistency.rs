//! Durability of a store whose reads can be stale: servers keep the newest write of each key on disk, and gossip once a second.

use netsplit::Span;
use netsplit_sim::{AnyMode, Source};
use netsplit_testbed::run::Run;
use netsplit_testbed::world::runtime::Backend;

use crate::registers::{GOSSIP_INTERVAL, Registers};

/// Runs in which all servers crash after the last write of the fault phase.
fn runs(keys: &str) -> Vec<Run> {
    runs_with_clients(3, keys)
}

fn runs_with_clients(clients: u32, keys: &str) -> Vec<Run> {
    runs_with_crash((clients, 8, "1.5s"), keys)
}

/// Runs with so many clients and keys, in which all servers are down for half a second from this time on.
fn runs_with_crash((clients, key_count, at): (u32, u32, &str), keys: &str) -> Vec<Run> {
    let text = format!(
        "mode = 'registers'\noptions.replication = 'gossip'\nnodes = 3\nseeds = '0..8'\nduration = '2s'\n\
         {keys}\n\
         workload = {{ clients = {clients}, keys = {key_count}, rate = '100/s', mix = {{ put = 1 }} }}\n\
         fault = [{{ at = '{at}', for = '500ms', crash = 'all' }}]"
    );
    let scenario = Registers.read(&Source::new("gossip.toml", text));
    let scenario = scenario.expect("it is valid");
    let run = |seed| scenario.run(seed, Backend::Default);
    scenario.seeds().map(run).collect()
}

/// Violated guarantees, one for each run that has any.
fn violated(keys: &str) -> Vec<&'static str> {
    let first = |run: Run| Some(run.violations.first()?.broken);
    runs(keys).into_iter().filter_map(first).collect()
}

/// With this bound no audit waits for the replicas, so only the delay keeps the final reads from being stale.
const NO_AUDIT: &str = "expect.recovers_within = '3s'";

#[test]
fn audit_waits_for_a_stale_replica() {
    assert_eq!(violated(""), [""; 0]);
}

#[test]
fn final_reads_are_stale_unless_they_wait_for_convergence() {
    assert_eq!(violated(NO_AUDIT), ["durable"; 8]);
    assert_eq!(
        violated(&format!("{NO_AUDIT}\noptions.gossip.delay = '0s'")),
        [""; 0]
    );
}

#[test]
fn evidence_names_the_delay_only_if_the_mode_has_none() {
    let names_delay = |keys| {
        let evidence = &runs(keys)[0].violations[0].text();
        evidence.contains("set `final_reads_delay`")
    };
    assert!(names_delay(NO_AUDIT));
    assert!(!names_delay(
        "options.gossip.delay = '0s'\nbug = 'skips_writes'"
    ));
}

#[test]
fn evidence_asks_for_revisions_only_if_the_store_has_none() {
    for hides in [false, true] {
        let keys = format!(
            "bug = 'skips_writes'\noptions.gossip = {{ delay = '0s', hides_revisions = {hides} }}"
        );
        let evidence = &runs(&keys)[0].violations[0].text();
        assert_eq!(evidence.contains("without revisions"), hides, "{evidence}");
    }
}

#[test]
fn delay_stands_in_for_a_state_that_is_hidden() {
    let delayed = |delay| {
        violated(&format!(
            "{NO_AUDIT}\noptions.gossip = {{ is_opaque = true, delay = '{delay}' }}"
        ))
    };
    assert_eq!(delayed("0s"), ["durable"; 8]);
    assert_eq!(delayed("1.5s"), [""; 0]);
}

#[test]
fn delay_is_no_part_of_the_recovery() {
    for run in runs("options.gossip.delay = '10s'\nexpect.recovers_within = '1.5s'") {
        assert_eq!(run.violations, []);
        let took = run.converged.expect("it has recovered");
        assert!(
            (GOSSIP_INTERVAL..Span::millis(1100)).contains(&took),
            "{took}"
        );
    }
}

#[test]
fn lost_writes_are_found_after_convergence() {
    let keys = "options.gossip.delay = '0s'\nbug = 'skips_writes'";
    assert_eq!(violated(keys), ["durable"; 8]);
}

#[test]
fn recovery_does_not_overwrite_all_losses_with_a_client_for_each_key() {
    for run in runs_with_clients(8, "options.gossip.delay = '0s'\nbug = 'skips_writes'") {
        assert_eq!(run.violations[0].broken, "durable");
    }
}

#[test]
fn loss_is_found_before_the_recovery_or_the_workload_overwrites_it() {
    for (keys, crash, quiet) in [(1, "1.5s", "1.4s"), (2, "500ms", "400ms")] {
        // A put that is open at the crash is sent again, and would overwrite the loss before any client could see it.
        let correct = format!(
            "options.gossip.delay = '0s'\nload = [{{ at = '{quiet}', for = '100ms', rate = '0/s' }}]"
        );
        for run in runs_with_crash(
            (3, keys, crash),
            &format!("{correct}\nbug = 'skips_writes'"),
        ) {
            assert_eq!(
                run.violations.first().map(|it| it.broken),
                Some("durable"),
                "{keys}"
            );
        }
        for run in runs_with_crash((3, keys, crash), &correct) {
            assert_eq!(run.violations, [], "{keys}");
        }
    }
}

#[test]
fn replicas_that_never_agree_do_not_recover() {
    for run in runs("options.gossip.delay = '0s'\nbug = 'never_gossips'") {
        let evidence = &run.violations[0].text();
        assert_eq!(
            evidence,
            "not recovered 3s after the fault phase: replicas differ"
        );
    }
}
