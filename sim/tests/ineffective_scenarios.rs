//! Scenarios that test less than they say are reported as what they are.
#![cfg(feature = "modes")]

use netsplit::Span;
use netsplit_checkers::unchecked::Requirement;
use netsplit_testbed::run::{Summary, Verdict};
use netsplit_testbed::scenario::{ScenarioError, Source};
use netsplit_testbed::world::runtime::Backend;

use crate::common::read_valid;

/// A scenario of a fault phase of 20 s.
pub(crate) fn scenario(mode: &str, nodes: u32, rest: &str) -> Source {
    let text = format!(
        "mode = \"{mode}\"\nnodes = {nodes}\nseeds = \"0..3\"\nduration = \"20s\"\n\
         workload = {{ clients = 3, rate = \"20/s\", mix = {{ put = 1, get = 1 }} }}\n{rest}\n"
    );
    Source::new("mine.toml", text)
}

/// Warnings for a scenario, a line each; `None` without any.
pub(crate) fn warnings(source: &Source) -> Option<String> {
    let scenario = read_valid(source);
    let lines = scenario.warnings().iter().map(ScenarioError::in_one_line);
    let lines: Vec<String> = lines.collect();
    (!lines.is_empty()).then(|| lines.join("\n"))
}

/// Warning for a scenario with this fault.
fn warning(mode: &str, options: &str, fault: &str) -> Option<String> {
    let rest = format!("{options}\n[[fault]]\n{fault}");
    warnings(&scenario(mode, 4, &rest))
}

/// Summary over the seeds of the file.
pub(crate) fn summary(source: &Source) -> Summary {
    let scenario = read_valid(source);
    let runs: Vec<_> = scenario
        .seeds()
        .map(|seed| scenario.run(seed, Backend::Default))
        .collect();
    Summary::of(&*scenario, &runs, true)
}

/// Guarantees with a bound that no seed checks.
fn unchecked(mode: &str, rest: &str) -> Vec<&'static str> {
    let bounds = summary(&scenario(mode, 3, rest)).unchecked_bounds;
    bounds.into_iter().map(|(name, _)| name).collect()
}

#[test]
fn bound_is_unchecked_only_under_faults_that_excuse_it() {
    let under = |fault: &str| {
        let options =
            "options = { timeout = \"2s\", connect_timeout = \"1s\", interval = \"200ms\" }";
        let times = "at = \"0s\"\nfor = \"20s\"";
        unchecked(
            "zone_sync",
            &format!("{options}\n[[fault]]\n{times}\n{fault}"),
        )
    };
    assert_eq!(under("crash = \"n1\""), [""; 0]);
    assert_eq!(under("pause = \"n1\""), [""; 0]);
    assert_eq!(under("crash = \"majority\""), ["read_your_writes"]);
    assert_eq!(under("slow_disk = { on = \"n1\", factor = 2 }"), ["prompt"]);
}

#[test]
fn factor_of_one_gets_a_warning() {
    let with = |factor| {
        let fault =
            format!("at = '1s'\nfor = '1s'\nslow_disk = {{ on = 'n1', factor = {factor} }}");
        warning("raft", "", &fault)
    };
    assert!(with(1).is_some_and(|it| it.contains("slows nothing down")));
    assert_eq!(with(2), None);
}

#[test]
fn unchecked_bound_has_its_reason() {
    let bounds = |rest| summary(&scenario("raft", 3, rest)).unchecked_bounds;
    assert_eq!(bounds(""), []);
    assert_eq!(
        bounds("network.bandwidth = \"1Gbit/s\""),
        [("prompt", Requirement::NoQueues)]
    );
    let slow_clients = "[[fault]]\nat = \"0s\"\nfor = \"20s\"\nslow_link = { from = \"clients\", to = \"all\", factor = 2 }";
    assert_eq!(
        bounds(slow_clients),
        [
            ("available", Requirement::Operation),
            ("prompt", Requirement::Sample)
        ]
    );
    let time = Requirement::FaultFree(Span::secs(3));
    assert_eq!(bounds("network.duplicate = 0.001")[1], ("prompt", time));
}

#[test]
fn bounds_of_reads_are_unchecked_if_all_readers_have_faults() {
    for (slow, expected) in [("c1", false), ("clients", true)] {
        let text = format!(
            "mode = 'sticky_session'\nseeds = '0..1'\nduration = '400s'\n\
             nodes = {{ balancer = 1, server = 2, database = 2, cache = 1, backup = 1 }}\n\
             workload = {{ clients = 3, rate = '1/s', mix = {{ who = 1, look = 1, post = 1 }} }}\n\
             fault = [{{ at = '0s', for = '400s', slow_link = {{ from = '{slow}', factor = 2 }} }}]"
        );
        let bounds = summary(&Source::new("mine.toml", text)).unchecked_bounds;
        for name in ["presence", "bounded_staleness"] {
            let is_unchecked = bounds.contains(&(name, Requirement::Operation));
            assert_eq!(is_unchecked, expected, "{slow}: {bounds:?}");
        }
    }
}

#[test]
fn lists_of_the_registry_are_unchecked_if_all_subscribers_have_faults() {
    for (slow, expected) in [("c1", false), ("clients", true)] {
        let text = format!(
            "mode = 'session_data'\nseeds = '0..1'\nduration = '400s'\n\
             nodes = {{ meta = 1, session = 1, data = 2 }}\n\
             workload = {{ clients = 3, rate = '1/s', keys = 1, mix = {{ publish = 1, look = 3 }} }}\n\
             fault = [{{ at = '0s', for = '400s', slow_link = {{ from = '{slow}', factor = 2 }} }}]"
        );
        let bounds = summary(&Source::new("mine.toml", text)).unchecked_bounds;
        let is_unchecked = bounds.contains(&("service_registry", Requirement::Operation));
        assert_eq!(is_unchecked, expected, "{slow}: {bounds:?}");
    }
}

#[test]
fn removal_of_a_client_is_unchecked_if_it_restarts_too_soon() {
    let needed = |fault: &str| {
        let text = format!(
            "mode = 'sticky_session'\nseeds = '0..1'\nduration = '400s'\n\
             nodes = {{ balancer = 1, server = 2, database = 2, cache = 1, backup = 1 }}\n\
             workload = {{ clients = 3, rate = '1/s', mix = {{ who = 1 }} }}\n{fault}"
        );
        let bounds = summary(&Source::new("mine.toml", text)).unchecked_bounds;
        let presence = bounds.into_iter().find(|(name, _)| *name == "presence");
        presence.map(|(_, needed)| needed)
    };
    assert_eq!(needed(""), None);
    assert_eq!(
        needed("fault = [{ at = '9s', for = '391s', crash = 'c1' }]"),
        None
    );
    let short = needed("fault = [{ at = '300s', for = '1s', crash = 'c1' }]");
    assert!(
        matches!(short, Some(Requirement::DeadClient(_))),
        "{short:?}"
    );
    let unread = "fault = [{ at = '9s', for = '380s', crash = 'c1' }]\nload = [{ at = '9s', for = '390s', mix = { post = 1 } }]";
    assert_eq!(needed(unread), short);
}

#[test]
fn limits_and_sessions_are_unchecked_if_every_operation_is_excused() {
    let bounds = |rest: &str| {
        let text = format!(
            "mode = 'zone_sync'\nnodes = 3\nseeds = '0..1'\nduration = '90s'\n\
             workload = {{ clients = 3, rate = '6/s', keys = 1, mix = {{ call = 3, visit = 1 }} }}\n{rest}"
        );
        summary(&Source::new("mine.toml", text)).unchecked_bounds
    };
    assert_eq!(bounds(""), []);
    for (rest, expected) in [
        (
            "load = [{ at = '3s', for = '87s', mix = { get = 1 } }]",
            ("rate_limit", Requirement::Operation),
        ),
        (
            "fault = [{ at = '0s', for = '90s', partition = ['c1', 'all'] }]",
            ("no_needless_refusals", Requirement::UndisturbedKey),
        ),
        (
            "fault = [{ at = '1s', for = '1s', every = '20s', crash = 'all' }]",
            ("session_affinity", Requirement::Operation),
        ),
        (
            "options.sticky.ttl = '2s'",
            ("session_affinity", Requirement::LongerTtl),
        ),
    ] {
        assert!(
            bounds(rest).contains(&expected),
            "{rest}: {:?}",
            bounds(rest)
        );
    }
}

#[test]
fn sweep_names_guarantees_without_operations_and_run_does_not() {
    let folder = tempfile::tempdir().expect("a folder for the scenario");
    let path = folder.path().join("mine.toml");
    let names_one = |args: &[&str]| {
        let output = crate::command_line::netsplit(args);
        let is_named = String::from_utf8_lossy(&output.stdout).contains("judged no operation");
        assert_eq!(
            output.status.code(),
            Some(if is_named { 2 } else { 0 }),
            "{output:?}"
        );
        is_named
    };
    for mode in ["zone_sync", "raft"] {
        std::fs::write(&path, scenario(mode, 3, "").text).expect("the scenario is written");
        assert!(!names_one(&["run", &path.display().to_string()]));
    }
    let names_one_alone = |seed: u64| {
        let seeds = format!("{seed}..{}", seed + 1);
        names_one(&["sweep", "zone_sync", "--seeds", &seeds])
    };
    assert!((0..16).any(names_one_alone));
    assert!(!names_one(&["sweep", "zone_sync", "--seeds", "0..64"]));
}

#[test]
fn slow_recovery_is_told_from_a_stuck_one() {
    let evidence = |limit: &str| {
        let rest =
            format!("network.latency = \"10ms..11ms\"\nexpect.recovers_within = \"{limit}\"");
        let (_, found) = summary(&scenario("raft", 3, &rest))
            .first_failing
            .expect("the limit is too short");
        found.concat()
    };
    assert!(evidence("70ms").contains("operations still succeeded"));
    assert!(!evidence("1ms").contains("operations still succeeded"));
}

#[test]
fn fault_that_outlasts_fault_phase_gives_warning() {
    let fault = |lasts: &str| format!("at = \"5s\"\nfor = \"{lasts}\"\npartition = \"halves\"");
    assert_eq!(warning("zone_sync", "", &fault("15s")), None);
    assert_eq!(warning("zone_sync", "", &fault("15s..60s")), None);
    for lasts in ["15001ms", "60s", "60s..90s"] {
        let error = warning("zone_sync", "", &fault(lasts)).expect("it does not fit");
        assert!(error.contains("the fault phase ends at 20s"), "{error}");
        assert!(error.contains("for = \"15s\""), "{error}");
    }
}

#[test]
fn fault_without_duration_gives_warning_unless_nodes_go_down() {
    let fault = |kind: &str| format!("at = \"5s\"\nfor = \"0s\"\n{kind} = \"n1\"");
    assert!(warning("raft", "", &fault("pause")).is_some());
    assert_eq!(warning("raft", "", &fault("crash")), None);
}

#[test]
fn fault_between_clients_gives_warning() {
    let fault = |sides: &str| format!("at = \"5s\"\nfor = \"1s\"\npartition = {sides}");
    assert!(warning("raft", "", &fault("[\"c1\", \"c2\"]")).is_some());
    assert_eq!(warning("raft", "", &fault("[\"clients\", \"n1\"]")), None);
}

#[test]
fn stale_name_service_gives_warning_while_no_name_changes() {
    let options = "options = { discovery = \"names\" }";
    let stale = "at = \"5s\"\nfor = \"5s\"\ndns_fault = { on = \"all\", answer = \"stale\" }";
    let with = |at: &str, lasts: &str| {
        let change = format!("at = \"{at}\"\nfor = \"{lasts}\"\ndns_remove = \"n4\"");
        warning(
            "zone_sync",
            options,
            &format!("{stale}\n[[fault]]\n{change}"),
        )
    };
    let error = warning("zone_sync", options, stale).expect("no name changes");
    assert!(error.contains("its answers are right"), "{error}");
    assert_eq!(with("6s", "1s"), None);
    assert_eq!(with("1s", "5s"), None);
    assert!(with("1s", "15s").is_some(), "removed all the time");
    assert!(with("11s", "2s").is_some(), "removed afterwards");
}

#[test]
fn fault_that_affects_nothing_is_reported() {
    let drop = |message: &str| {
        let fault =
            format!("[[fault]]\nat = \"5s\"\nfor = \"5s\"\ndrop = {{ message = \"{message}\" }}");
        summary(&scenario("raft", 3, &fault))
    };
    // Nothing sends a snapshot in so short a run.
    let idle = drop("install_snapshot");
    assert_eq!(idle.verdict, Verdict::Unknown);
    let [why] = &idle.why[..] else {
        panic!("{:?}", idle.why);
    };
    assert!(why.contains("affects nothing for any seed"), "{why}");
    assert_eq!(drop("append").why, [""; 0]);
    let disk = |node: &str| {
        let fault = format!("[[fault]]\nat = \"5s\"\nfor = \"5s\"\nstall_disk = \"{node}\"");
        summary(&scenario("raft", 3, &fault)).why.len()
    };
    assert_eq!([disk("c1"), disk("n1")], [1, 0]);
}

#[test]
fn no_run_is_no_pass() {
    let scenario = read_valid(&scenario("raft", 3, ""));
    assert_eq!(
        Summary::of(&*scenario, &[], false).verdict,
        Verdict::Unknown
    );
}

#[test]
fn fault_list_says_how_long_each_lasted() {
    let faults = "[[fault]]\nat = \"5s\"\nfor = \"2s\"\npause = \"n1\"\n\
         [[fault]]\nat = \"8s..9s\"\nfor = \"12s..30s\"\ncrash = \"n2\"\n";
    let scenario = read_valid(&scenario("raft", 3, faults));
    let run = scenario.run(0, Backend::Default);
    let [pause, crash] = &run.faults[..] else {
        panic!("{:?}", run.faults);
    };
    assert_eq!(pause.lasted(run.ended).as_deref(), Some("2s"));
    let end = netsplit::Time::ZERO + scenario.fault_phase();
    assert!(!pause.lasted_until(end) && crash.lasted_until(end));
    let lasted = crash.lasted(run.ended).expect("it has ended");
    assert!(
        end.since(crash.at)
            .to_string()
            .starts_with(lasted.trim_end_matches('s'))
    );
}

#[test]
fn rolling_restart_that_cannot_reach_its_last_node_gives_warning() {
    let fault = |at: &str| {
        format!("at = '{at}'\nfor = '2s'\nrolling = {{ on = 'all', pause_between = '3s' }}")
    };
    assert_eq!(warning("raft", "", &fault("4999ms")), None);
    let error = warning("raft", "", &fault("5s")).expect("it does not fit");
    assert!(error.contains("duration = \"22s\""), "{error}");
}

#[test]
fn value_without_effect_gives_warning() {
    for (rest, cause) in [
        ("expect.recovers_within = '1h'", "can only shorten"),
        (
            "expect = { never = 'becomes leader', sometimes = 'becomes leader' }",
            "cannot pass",
        ),
        (
            "zones = 2\nnetwork.between = { z1-z2 = '1ms', z2-z1 = '9ms' }",
            "in the other order",
        ),
    ] {
        let error = warnings(&scenario("raft", 3, rest)).expect(rest);
        assert!(error.contains(cause), "{error}");
    }
}

#[test]
fn scenario_that_tests_too_little_names_the_cause() {
    for (fault, cause) in [
        (
            "at = '1s', for = '1s', wipe = 'all'",
            "more disks would be lost",
        ),
        (
            "after = 'becomes leader', delay = '30s', for = '1s', crash = 'n1'",
            "ended before it was due",
        ),
        (
            "at = '0s', for = '20s', crash = 'all'",
            "only the recovery is tested",
        ),
    ] {
        let summary = summary(&scenario("raft", 3, &format!("fault = [{{ {fault} }}]")));
        let told = format!("{:?} {:?}", summary.why, summary.first_failing);
        assert!(told.contains(cause), "{told}");
    }
}

#[test]
fn fault_that_is_active_at_a_violation_is_not_idle() {
    let fault = "[[fault]]\nat = \"1s\"\nfor = \"10s\"\nlying_fsync = \"n1\"\n\
                 [expect]\nviolated = \"committed_is_durable\"";
    let run = read_valid(&scenario("raft", 1, fault)).run(0, Backend::Default);
    assert_eq!(run.verdict(), Verdict::Violated);
    assert!(run.idle_faults.is_empty());
}

#[test]
fn convergence_beyond_the_limit_is_unknown_if_final_reads_overlap_it() {
    let run = |limit: &str| {
        let text = format!(
            "mode = 'sibling_quorum'\nnodes = {{ managing = 4, controllers = 3 }}\nseeds = '0..1'\nduration = '5s'\n\
             workload = {{ clients = 4, keys = 2000, rate = '200/s', mix = {{ put = 1, get = 1 }} }}\n\
             fault = [{{ at = '3s', for = '2s', crash = 'backup' }}]\nexpect.recovers_within = '{limit}'"
        );
        read_valid(&Source::new("mine.toml", text)).run(0, Backend::Default)
    };
    let took = run("5s").converged.expect("it recovers").as_nanos();
    assert_eq!(run(&format!("{took}ns")).verdict(), Verdict::Holds);
    let late = run(&format!("{}ns", took / 2));
    assert_eq!(late.verdict(), Verdict::Unknown, "{:?}", late.violations);
    assert!(late.unknown[0].contains("the final reads"));
}

#[test]
fn rolling_restart_of_clients_must_fit_into_the_fault_phase() {
    let with = |lasts: &str| {
        let text = format!(
            "mode = 'raft'\nnodes = 1\nduration = '5s'\nseeds = '0..1'\n\
             workload = {{ clients = 3, rate = '10/s', mix = {{ put = 1 }} }}\n\
             fault = [{{ at = '1s', for = '{lasts}', rolling = {{ on = 'clients', pause_between = '1s' }} }}]"
        );
        warnings(&Source::new("mine.toml", text)).unwrap_or_default()
    };
    assert_eq!(with("999ms"), "");
    assert!(with("1s").contains("would go down at 5s"));
}

#[test]
fn advised_duration_has_room_for_the_latest_and_longest_fault() {
    let fault = r#"fault = [{ at = "1s..3s", for = "40s..42s", crash = "n1" }]"#;
    let warning = warnings(&scenario("raft", 3, fault)).expect("it is too long");
    assert!(warning.contains("write duration = \"45s\""), "{warning}");
}

#[test]
fn load_without_effect_gets_a_warning() {
    let warns = |keys| {
        warnings(&scenario(
            "raft",
            3,
            &format!("load = [{{ at = '1s', {keys} }}]"),
        ))
        .is_some()
    };
    for (right, wrong) in [
        ("for = '1ms', rate = '9/s'", "for = '0s', rate = '9/s'"),
        ("for = '1s', mix.cas = 1", "for = '1s'"),
        (
            "for = '1s', rate = '0/s'",
            "for = '1s', rate = '0/s', mix.cas = 1",
        ),
    ] {
        assert!(!warns(right) && warns(wrong), "{wrong}");
    }
}

#[test]
fn step_with_a_key_that_its_operation_ignores_gets_a_warning() {
    let of = |action| {
        let mut source = scenario(
            "ravel",
            0,
            &format!("step = [{{ at = '1s', do = '{action}' }}]"),
        );
        source.text = source
            .text
            .replace("nodes = 0", "nodes = { admin = 1, replica = 6 }");
        warnings(&source).is_some_and(|it| it.contains("`k0` has no effect"))
    };
    assert_eq!(
        ["dissolve k0", "dissolve", "put k0"].map(of),
        [true, false, false]
    );
}
