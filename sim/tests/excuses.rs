//! Bounds in time begin when the cluster is up, and only the faults that they depend on suspend them.
#![cfg(feature = "modes")]

use netsplit_testbed::run::Verdict;
use netsplit_testbed::scenario::Source;

use crate::ineffective_scenarios::summary;

/// A scenario of three servers, with the bug or without.
fn source(mode: &str, bug: Option<&str>, load: &str, (duration, fault): (u32, &str)) -> Source {
    let bug = bug.map_or(String::new(), |bug| format!("bug = '{bug}'"));
    let fault = match fault {
        "" => String::new(),
        _ => format!("fault = [{{ at = '1s', for = '{duration}s', {fault} }}]"),
    };
    let text = format!(
        "mode = '{mode}'\nnodes = 3\nseeds = '0..2'\nduration = '{duration}s'\n{bug}\n{fault}\n\
         workload = {{ clients = 3, rate = '60/s', {load} }}\nexpect.invariants = false"
    );
    Source::new("mine.toml", text)
}

#[test]
fn bug_fails_and_correct_servers_pass_under_a_lasting_fault() {
    let (store, sessions) = ("mix = { put = 1, get = 1 }", "keys = 300, mix.visit = 1");
    let (down, starves) = ("crash = 'n3'", "starves_clients");
    for (mode, bug, load, run, violated) in [
        (
            "zone_sync",
            "never_replicates",
            store,
            (20, ""),
            "read_your_writes",
        ),
        (
            "zone_sync",
            "never_replicates",
            store,
            (20, down),
            "read_your_writes",
        ),
        (
            "zone_sync",
            "never_replicates",
            store,
            (20, "freeze_clock = 'all'"),
            "read_your_writes",
        ),
        (
            "zone_sync",
            "never_replicates",
            sessions,
            (20, ""),
            "session_affinity",
        ),
        (
            "zone_sync",
            "responds_to_retries",
            store,
            (60, down),
            "prompt",
        ),
        (
            "zone_sync",
            "admits_everyone",
            "keys = 1, mix.call = 1",
            (60, down),
            "rate_limit",
        ),
        ("raft", starves, store, (20, down), "available"),
        ("raft", starves, store, (20, "pause = 'n3'"), "available"),
        (
            "caspaxos",
            starves,
            store,
            (20, "power_loss = 'n3'"),
            "available",
        ),
    ] {
        let failing = summary(&source(mode, Some(bug), load, run)).first_failing;
        let is_found = failing.is_some_and(|(_, all)| all.iter().any(|it| it.contains(violated)));
        assert!(is_found, "{mode} {bug} {run:?}");
        let verdict = summary(&source(mode, None, load, run)).verdict;
        assert_eq!(verdict, Verdict::Holds, "{mode} {run:?}");
    }
}

#[test]
fn loss_of_the_majority_excuses_every_request() {
    let source = source("raft", None, "mix.put = 1", (20, "crash = ['n1', 'n2']"));
    assert_eq!(summary(&source).verdict, Verdict::Holds);
}

#[test]
fn missing_voter_excuses_if_slow_messages_miss_the_vote() {
    let text = "mode = 'sticky_session'\nseeds = '1..2'\nduration = '200s'\n\
        nodes = { balancer = 1, server = 3, database = 2, cache = 1, backup = 3 }\n\
        network.latency.bimodal = { normal = '1ms..5ms', slow = '500ms..2s', slow_probability = 0.05 }\n\
        network.client_latency = '1ms..5ms'\noptions.heartbeat = { every = '1s', answer = '500ms' }\n\
        workload = { clients = 8, rate = '20/s', keys = 8, mix = { post = 3, peek = 4 } }\n\
        fault = [{ at = '1s', for = '199s', power_loss = 'b1' }]";
    let verdict = summary(&Source::new("mine.toml", text)).verdict;
    assert_eq!(verdict, Verdict::Holds);
}
