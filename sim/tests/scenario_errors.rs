//! Error messages for invalid values of every key: message, line and suggestion.
#![cfg(feature = "modes")]

use std::fmt::Write as _;

use insta::assert_snapshot;
use miette::Diagnostic;
use netsplit_sim::modes;
use netsplit_testbed::scenario::Source;

const TOP: &str = r#"mode = "raft"
nodes = 3
seeds = "0..1"
duration = "5s"
"#;

const REST: &str = r#"
[workload]
clients = 2
rate = "100/s"
mix = { put = 1 }
"#;

/// Error of a scenario with these top-level lines, or with this fault.
fn refused(top: &str, fault: &str) -> String {
    let fault = if fault.is_empty() {
        String::new()
    } else {
        format!("[[fault]]\nat = \"1s\"\n{fault}\n")
    };
    let text = format!("{TOP}{top}\n{REST}{fault}");
    let source = Source::new("bad.toml", text.clone());
    let Err(problem) = modes::read(&modes::SHIPPED, &source) else {
        panic!("accepted: {top}{fault}");
    };
    let place = problem.labels().and_then(|mut labels| labels.next());
    let place = place.unwrap_or_else(|| panic!("nowhere: {problem}"));
    let line = text[..place.offset()].lines().count().max(1);
    let line = if text[..place.offset()].ends_with('\n') {
        line + 1
    } else {
        line
    };
    let what = text.lines().nth(line - 1).unwrap_or_default();
    let help = Diagnostic::help(&problem).map_or_else(String::new, |help| help.to_string());
    let label = place.label().unwrap_or_default();
    let mut story = format!("{what}\n    {problem}");
    if label != "here" {
        let _ = write!(story, " ({label})");
    }
    story + "\n    " + &help + "\n"
}

#[test]
fn invalid_top_level_keys() {
    let cases = [
        "heal = \"most\"",
        "network.loss = \"5%\"",
        "machine = \"gce_n1_standrd_8\"",
        "zones = 0",
        "zones = 4",
        "zones = \"east\"",
        "zones = { leader = [\"n1\"] }",
        "zones = { \"far east\" = [\"n1\"] }",
        "zones = { east = [\"n1\"], west = [\"n1\"] }",
        "zones = { east = [\"n9\"] }",
        "zones = { east = [\"nobody\"] }",
        "zones = { east = [\"n01\"] }",
        "network.latency = { exponental = { mean = \"5ms\" } }",
        "network.latency = { exponential = { mean = \"0s\" } }",
        "network.latency = { exponential = { men = \"1s\" } }",
        "network.latency = { bimodal = { normal = \"1ms\", slow = \"9ms\", slow_probability = 2 } }",
        "network.latency = { wan = { bas = \"1ms\" } }",
        "network.latency = 5",
        "network.corrupt = 1.5",
        "network.bandwidth = \"1Gb\"",
        "network.bandwidth = \"0bit/s\"",
        "network.queue = \"1MiB\"",
        "network = { bandwidth = \"1Gbit/s\", queue = \"1MB\" }",
        "network.between = { east-west = \"5ms\" }",
        "zones = 2\nnetwork.between = { z1-z3 = \"5ms\" }",
        "disk.bandwidth = \"120MiB\"",
        "disk.bandwidth = \"0B/s\"",
        "cpu.message = 5",
        "cpu.mesage = \"5us\"",
        "options.reads = 0",
    ];
    let all: String = cases.iter().map(|top| refused(top, "")).collect();
    assert_snapshot!(all);
}

#[test]
fn invalid_faults() {
    let cases = [
        "for = \"1s\"\nflap = \"100us\"\npartition = \"halves\"",
        "for = \"1s\"\nflap = \"10ms\"\ncrash = \"any\"",
        "for = \"1s\"\nflap = 10\npause = \"any\"",
        "for = \"1s\"\npartition = \"onne\"",
        "for = \"1s\"\npartition = [\"minority\", \"any_zone\"]",
        "for = \"1s\"\npartition = [\"n1\", \"n1\"]",
        "for = \"1s\"\npartition = [[\"n1\", \"n2\"], [\"n2\", \"n1\"]]",
        "for = \"1s\"\npartition_one_way = { from = \"n1\", to = \"n1\" }",
        "for = \"1s\"\nstall_streams = { from = \"n2\", to = [\"n2\"] }",
        "for = \"1s\"\ndrop = { mesage = \"vote\" }",
        "for = \"1s\"\ndrop = { to = [] }",
        "for = \"1s\"\nclog = { from = \"lader\" }",
        "for = \"1s\"\nclog = { message = \"votes\" }",
        "for = \"1s\"\nclog = { from = \"c1\", to = \"c1\" }",
        "for = \"1s\"\nslow_link = { from = \"leader\", factor = 0 }",
        "for = \"1s\"\nslow_link = { from = \"leader\" }",
        "for = \"1s\"\nflaky_link = { corrupt = -0.1 }",
        "for = \"1s\"\nflaky_link = { from = \"leader\" }",
        "for = \"1s\"\nflaky_link = { loss = 0.0, corrupt = 0.0 }",
        "for = \"1s\"\nswizzle = \"n7\"",
        "for = \"1s\"\npause = \"n01\"",
        "for = \"1s\"\npause = \"n+2\"",
        "for = \"1s\"\npause = \"n99999999999\"",
        "for = \"1s\"\npause = \"c-1\"",
        "for = \"1s\"\npower_loss = 3",
        "for = \"1s\"\nwipe = \"nobody\"",
        "for = \"1s\"\ncorrupt_disk = \"c9\"",
        "for = \"1s\"\nrolling = \"all\"",
        "for = \"1s\"\nrolling = { on = \"all\", pause_between = \"soon\" }",
        "for = \"1s\"\nrolling = { on = \"all\", stop = \"yes\" }",
        "for = \"1s\"\nstop = \"leeder\"",
        "stop = \"any\"",
        "for = \"1s\"\nflap = \"10ms\"\nstop = \"any\"",
        "for = \"1s\"\ncrash_at = { on = \"leader\" }",
        "for = \"1s\"\ncrash_at = { on = \"leader\", after = \"write\", before = \"vote\" }",
        "for = \"1s\"\ncrash_at = { on = \"leader\", after = \"flsh\" }",
        "for = \"1s\"\ncrash_at = { on = \"leader\", after = \"flush\", nth = 2 }",
        "for = \"1s\"\ncrash_at = { on = \"leader\", before = \"apend\" }",
        "for = \"1s\"\ncrash_at = { on = \"leader\", before = \"append\", nth = 0 }",
        "for = \"1s\"\nslow_cpu = { on = \"leader\", factor = 3 }",
        "for = \"1s\"\nslow_disk = { on = \"leader\", factor = 0 }",
        "for = \"1s\"\nstall_disk = []",
        "for = \"1s\"\nfail_writes = \"disk\"",
        "for = \"1s\"\ndisk_full = \"disk\"",
        "for = \"1s\"\nfailed_fsync = \"disk\"",
        "for = \"1s\"\nlying_fsync = \"all\"",
        "for = \"1s\"\nstep_clock = { on = \"all\", by = \"back\" }",
        "for = \"1s\"\nstep_clock = { on = \"all\", by = \"9000h\" }",
        "for = \"1s\"\nfreeze_clock = \"clocks\"",
        "for = \"1s\"\ndns_remove = \"any\"",
        "for = \"1s\"\ndns_fault = { on = \"all\", answer = \"stale\" }",
        "for = \"1s\"\ndns_fault = { on = \"all\" }",
        "drop_queue = { on = \"leader\", queue = \"read\" }",
        "drop_queue = { on = \"leader\", queue = \"reads\", share = 50 }",
        "drop_queue = { on = \"leader\", queue = \"reads\", share = 0.0 }",
        "for = \"1s\"\ndrop_queue = { on = \"leader\", queue = \"reads\" }",
        "crash = \"any\"",
        "for = \"1s\"\ncrash = \"any\"\npause = \"any\"",
    ];
    let all: String = cases.iter().map(|fault| refused("", fault)).collect();
    assert_snapshot!(all);
}

#[test]
fn characters_that_look_like_others_are_named() {
    let cases = [
        "heal = \u{201c}core\u{201d}",
        "heal\u{a0}= \"core\"",
        "heal = \"core\"\u{200b}",
        "he\0al = \"core\"",
    ];
    let all: String = cases.map(|top| refused(top, "")).concat();
    let problems: Vec<&str> = all.lines().skip(1).step_by(3).map(str::trim).collect();
    assert_eq!(
        problems,
        [
            "`\u{201c}` is a typographic quotation mark",
            "here is a special space, U+00A0",
            "here is an invisible character, U+200B",
            "here is a control character, U+0000",
        ]
    );
}

#[test]
fn help_fits_the_mode() {
    let top = "mode = 'sibling_quorum'\nnodes = { managing = 4, controllers = 3 }\nseeds = '0..1'\nduration = '5s'";
    for (line, end) in [
        ("options.fence = false", "write it under [options.rules]"),
        ("options.rules.heartbeat = '1s'", "write it under [options]"),
        (
            "fault = [{ at = '1s', for = '1s', crash = 'n1' }]",
            "m1, l1, c1",
        ),
        (
            "fault = [{ at = '1s', for = '1s', crash = [] }]",
            "\"primary\"",
        ),
    ] {
        let source = Source::new("bad.toml", format!("{top}\n{line}{REST}"));
        let problem = modes::read(&modes::SHIPPED, &source).err().expect(line);
        let help = Diagnostic::help(&problem).expect(line).to_string();
        assert!(help.ends_with(end), "{line}: {help}");
    }
}

#[test]
fn slips_of_syntax_get_their_correction() {
    for (line, part) in [
        ("[step]", "write [[step]]"),
        ("[[network]]", "write [network]"),
        ("[ fault ]", "write [[fault]]"),
        ("[[options]]", "write [options]"),
        ("network.latency = 1ms..5ms", "write \"1ms..5ms\""),
        ("disk.flush = 1ms..2ms", "write \"1ms..2ms\""),
        ("zones = 0..=5", "write a range such as"),
        ("network.latency = {}", "a range such as"),
        ("network.loss = 0\u{a0}", "U+00A0"),
        ("load = [{ at = '1s', duration = '1s' }]", "write `for`"),
        ("load = [{ at = '1s..2s', for = '1s' }]", "not a range"),
        (
            "fault = [{ slow_disk = { nodes = 'n1' } }]",
            "known here: on",
        ),
    ] {
        let error = refused(line, "");
        assert!(error.contains(part), "{error}");
    }
}
