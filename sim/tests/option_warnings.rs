//! Warnings for options that do not fit the rest of their scenario.
#![cfg(feature = "modes")]

use netsplit_testbed::scenario::Source;

use crate::common::read_valid;
use crate::ineffective_scenarios::{scenario, warnings};

#[test]
fn timeout_shorter_than_round_trip_gives_warning() {
    let error = |mode: &str, nodes: u32, latency: &str, rest: &str| {
        let network = format!("network = {{ latency = \"{latency}\" }}\n{rest}");
        warnings(&scenario(mode, nodes, &network))
    };
    let message = error("raft", 3, "300ms", "").expect("elections are shorter");
    assert!(
        message.contains("a round trip between servers takes 600ms"),
        "{message}"
    );
    assert!(message.contains("raise `election`"), "{message}");
    assert!(error("raft", 3, "135ms", "").is_some());
    assert_eq!(error("raft", 3, "134ms", ""), None);
    assert_eq!(error("raft", 1, "300ms", ""), None);
    assert_eq!(error("raft", 3, "1ms..300ms", ""), None);
    let slow = "options = { election = \"3s..6s\" }";
    assert_eq!(error("raft", 3, "300ms", slow), None);
    let expected = "expect = { violated = \"recovers\" }";
    assert_eq!(error("raft", 3, "300ms", expected), None);
    assert!(error("caspaxos", 3, "300ms", "").is_some());
}

#[test]
fn register_timeout_shorter_than_round_trip_gives_warning() {
    for name in [
        "sibling_quorum/distant_controllers",
        "sticky_session/distant_backup_stores",
        "session_data/distant_meta_servers",
    ] {
        let path = format!(
            "{}/../scenarios/regressions/{name}.toml",
            env!("CARGO_MANIFEST_DIR")
        );
        let text = std::fs::read_to_string(&path).expect("the scenario is there");
        let by_default: String = text
            .split_inclusive('\n')
            .filter(|line| !line.contains("register_timeout ="))
            .collect();
        assert_eq!(warnings(&Source::new(name, text)), None);
        let warning = warnings(&Source::new(name, by_default)).expect("the default is too short");
        assert!(
            warning.contains("register_timeout` under [options]"),
            "{warning}"
        );
    }
}

#[test]
fn round_trip_counts_among_voters_only() {
    let network = "zones = 3\nnetwork = { latency = \"120ms\", between = { z1-z1 = \"1ms\" } }";
    let text = scenario("ravel", 3, network)
        .text
        .replace("nodes = 3", "nodes = { admin = 3, replica = 9 }");
    let warning =
        warnings(&Source::new("mine.toml", text)).expect("each admin has only replicas near by");
    assert!(warning.contains("raise `register_timeout`"), "{warning}");
}

#[test]
fn spare_servers_do_not_hide_distant_voters() {
    let rest = "options.initial_voters = 2\nzones = { a = [\"n1\", \"n3\"], b = \"n2\" }\n\
                network.between.a-a = \"1ms\"\nnetwork.between.a-b = \"400ms\"";
    let warning = warnings(&scenario("raft", 3, rest)).expect("n3 has no vote");
    assert!(warning.contains("line 9"), "{warning}");
}

#[test]
fn round_trip_counts_to_nearest_majority() {
    let far = |nodes: u32, near: &str| {
        let network = "[network]\nlatency = \"1ms\"\nbetween = { a-b = \"300ms\" }";
        let members = |from, to| {
            (from..=to)
                .map(|n| format!("\"n{n}\""))
                .collect::<Vec<_>>()
                .join(", ")
        };
        let split = near.parse::<u32>().expect("a number");
        let zones = format!(
            "zones = {{ a = [{}], b = [{}] }}",
            members(1, split),
            members(split + 1, nodes)
        );
        warnings(&scenario("raft", nodes, &format!("{zones}\n{network}")))
    };
    assert_eq!(far(5, "3"), None);
    assert!(far(4, "2").is_some());
}

/// Warnings for a scenario of `zone_sync` with three nodes, and values of this size.
fn zone_sync_warnings(value: &str, rest: &str) -> String {
    let text = scenario("zone_sync", 3, rest).text;
    let text = text.replace("clients = 3", &format!("clients = 3, value = '{value}'"));
    warnings(&Source::new("mine.toml", text)).unwrap_or_default()
}

#[test]
fn option_that_does_not_fit_is_named_from_the_first_bad_value_on() {
    for (line, good, bad, warning) in [
        (
            "options.keyval.overrides = { on = ['n#'], absent = true }",
            "3",
            "4",
            "n4 is no server",
        ),
        (
            "options.keyval.overrides = { on = [#], absent = true }",
            "'n1'",
            "",
            "apply to no node",
        ),
        (
            "options.keyval.overrides = { on = ['n1'], absent = # }",
            "true",
            "false",
            "nothing differs",
        ),
        (
            "options.buffer_size = #",
            "1068",
            "1067",
            "raise it to 1068",
        ),
        (
            "network.window = '#B'",
            "2136",
            "2135",
            "`window` under [network]",
        ),
        (
            "network.client_latency = '#ms'",
            "199",
            "200",
            "`request_timeout`",
        ),
        ("options.leeway = '#ms'", "4999", "5000", "lower `leeway`"),
        (
            "options.limit.ttl = '#ms'\nload = [{ at = '1s', for = '9s', mix = { call = 1 } }]",
            "2500",
            "2499",
            "twice or never",
        ),
        ("clock.offset = '#s'", "30", "31", "can be 62s apart"),
        (
            "clock.offset = '25s'\nfault = [{ at = '1s', for = '#s', freeze_clock = 'n1' }]",
            "10",
            "11",
            "can be 61s apart",
        ),
    ] {
        let with = |value| zone_sync_warnings("1KiB", &line.replace('#', value));
        assert_eq!(with(good), "", "{line}");
        assert!(with(bad).contains(warning), "{line}: {}", with(bad));
    }
    let frozen_client =
        "clock.offset = '25s'\nfault = [{ at = '1s', for = '15s', freeze_clock = 'c1' }]";
    assert_eq!(zone_sync_warnings("1KiB", frozen_client), "");
    assert_eq!(
        zone_sync_warnings("4KiB", "expect.violated = 'recovers'"),
        ""
    );
}

#[test]
fn fewer_worker_ids_than_servers_get_a_warning() {
    let with = |ids, operation| {
        let text = format!(
            "mode = 'sticky_session'\nseeds = '0..1'\nduration = '30s'\noptions.ids.worker_ids = {ids}\n\
             nodes = {{ balancer = 1, server = 3, database = 2, cache = 1, backup = 3 }}\n\
             workload = {{ clients = 3, rate = '5/s', mix = {{ {operation} = 1 }} }}"
        );
        warnings(&Source::new("mine.toml", text)).unwrap_or_default()
    };
    assert_eq!(with(3, "where"), "");
    assert!(with(2, "who").contains("without a worker id"));
}

#[test]
fn operator_request_without_a_target_gets_a_warning() {
    let with = |rest: &str| {
        let text = scenario("sibling_quorum", 4, rest).text;
        let text = text.replace("nodes = 4", "nodes = { managing = 4, controllers = 3 }");
        warnings(&Source::new("mine.toml", text)).unwrap_or_default()
    };
    let step = "step = [{ at = '5s', do = 'remove' }]";
    assert_eq!(with(""), "");
    assert_eq!(with(&format!("{step}\noptions.admin_targets = [1, 4]")), "");
    assert!(with(step).contains("every `remove` is refused"));
    assert_eq!(
        with("options.admin_targets = [5]"),
        "line 6: the option `admin_targets` does not fit this scenario; there is no m5: write numbers from 1 to 4"
    );
}

#[test]
fn violation_names_flushes_if_two_fill_a_timeout() {
    let evidence = |flush: &str| {
        let rest = format!("disk.flush = \"{flush}\"\nnetwork.latency = \"100ms\"");
        let run = read_valid(&scenario("raft", 3, &rest)).run_inline(0);
        run.violations[0].text()
    };
    assert!(evidence("135ms").ends_with("lower `flush`, or raise `election` under [options]"));
    assert!(!evidence("134ms").contains("flush"));
}

#[test]
fn rule_of_the_other_generation_gives_warning() {
    for (rule, own, other) in [
        ("fence = false", "slots", "ring"),
        ("keep_newest_seen = true", "ring", "slots"),
    ] {
        let with = |generation| {
            let text = format!(
                "mode = 'session_data'\nnodes = {{ session = 2, data = 2, meta = 1 }}\nseeds = '0..1'\nduration = '60s'\n\
                 workload = {{ clients = 2, rate = '5/s', mix = {{ publish = 1, look = 1 }} }}\n\
                 options = {{ generation = '{generation}', rules.{rule} }}"
            );
            warnings(&Source::new("mine.toml", text))
        };
        assert_eq!(with(own), None);
        let warning = with(other).expect("the rule is ignored");
        assert!(
            warning.contains(&format!("only with `generation = \"{own}\"`")),
            "{warning}"
        );
    }
}
