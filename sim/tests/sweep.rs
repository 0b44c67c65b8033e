//! Generated scenarios: sweeps and shrinking.
#![cfg(feature = "modes")]

use std::ops::{ControlFlow, Range};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use netsplit::{Kinds, Mode};
use netsplit_report::diagnostic;
use netsplit_search::generator::Generator;
use netsplit_search::seeds::Seeds;
use netsplit_search::seeds::Shard;
use netsplit_search::shrink::Shrinker;
use netsplit_search::sweep::{SeedResult, sweep};
use netsplit_sim::{AnyMode, Source, modes};
use netsplit_testbed::generate::Overrides;
use netsplit_testbed::run::{Run, Summary, Verdict};
use netsplit_testbed::world::runtime::Backend;

use crate::common::{read_valid, shrinker};
use crate::full_size::quick_or_full;
use crate::mode_list::map_modes;
use crate::trace_util::shipped_mode;

fn sweep_results(
    mode: &dyn AnyMode,
    seeds: Range<u64>,
    shard: Shard,
    threads: usize,
) -> Vec<SeedResult> {
    let mut all = Vec::new();
    let seeds = Seeds {
        shard,
        ..Seeds::new(seeds, threads)
    };
    sweep(Generator::new(mode, Overrides::default()), &seeds, |one| {
        all.push(one);
        ControlFlow::Continue(())
    })
    .expect("scenarios are drawn");
    all
}

/// In version 5, a late copy of a registration can undo a withdrawal after the fault phase.
#[test]
fn theme_leaves_out_the_faults_that_it_excludes() {
    let mode = shipped_mode("session_data");
    let texts = (34_600..34_800).map(|seed| mode.draw(seed, None).expect("it is drawn").text);
    let (of_version_5, others): (Vec<String>, Vec<String>) =
        texts.partition(|text| text.contains("version 5"));
    let has = |texts: &[String], key| texts.iter().any(|text| text.contains(key));
    assert!(has(&of_version_5, "flaky_link"));
    assert!(!has(&of_version_5, "late_duplicate"));
    assert!(has(&others, "late_duplicate"));
}

/// Seed 3201407 had frequent snapshots without the short log that belongs to them, which overloaded its disks.
#[test]
fn theme_sets_the_lines_of_one_string_together() {
    let texts = (3_201_200..3_201_500).map(|seed| {
        shipped_mode("raft")
            .draw(seed, None)
            .expect("it is drawn")
            .text
    });
    let mut frequent = texts
        .filter(|text| text.contains("snapshot_interval = 3\n"))
        .peekable();
    assert!(frequent.peek().is_some());
    frequent.for_each(|text| assert!(text.contains("catch_up_entries = 0\n"), "{text}"));
}

#[test]
fn theme_has_its_required_options_in_every_scenario() {
    for seed in 0..300 {
        let text = shipped_mode("session_data")
            .draw(seed, None)
            .expect("it is drawn")
            .text;
        assert_eq!(
            text.contains("version 5"),
            text.contains("generation = \"ring\""),
            "{text}"
        );
    }
}

#[test]
fn generated_workload_has_operators_only_if_the_options_allow_their_requests() {
    let texts = (0..100).map(|seed| {
        shipped_mode("sibling_quorum")
            .draw(seed, None)
            .expect("it is drawn")
            .text
    });
    let has_operators =
        |text: &String| text.contains(" register = ") || text.contains(" remove = ");
    let mut operated = texts.filter(has_operators).peekable();
    assert!(operated.peek().is_some());
    operated.for_each(|text| assert!(text.contains("admin_targets"), "{text}"));
}

#[test]
fn generated_scenario_is_a_file_with_same_digest() {
    for mode in modes::SHIPPED {
        let source = mode.draw(7, None).expect("a scenario is drawn");
        let run = mode
            .read(&source)
            .expect("it is one")
            .run(7, Backend::Plain);
        let all = sweep_results(mode, 6..9, Shard::WHOLE, 1);
        assert_eq!(
            format!("{:016x}", run.digest),
            all[1].digest,
            "{}",
            mode.name()
        );
    }
}

#[test]
fn last_of_nine_shards_has_limited_bandwidth() {
    for mode in modes::SHIPPED {
        let limited = (0..27).filter(|seed| {
            let text = mode.draw(*seed, None).expect("it is drawn").text;
            text.contains("bandwidth = ")
        });
        assert_eq!(
            limited.collect::<Vec<_>>(),
            [8, 17, 26],
            "`BANDWIDTH_LIMITS` of {}",
            mode.name()
        );
    }
}

#[test]
fn sweep_in_shards_finds_the_same() {
    let count = quick_or_full(10, 40);
    let whole = sweep_results(shipped_mode("caspaxos"), 0..count, Shard::WHOLE, 2);
    assert_eq!(whole.len() as u64, count);
    for of in [2, 7] {
        let parts = (1..=of).flat_map(|number| {
            sweep_results(shipped_mode("caspaxos"), 0..count, Shard { number, of }, 1)
        });
        let mut parts: Vec<SeedResult> = parts.collect();
        parts.sort_by_key(|one| one.seed);
        assert_eq!(parts, whole);
    }
}

/// Asserts that every line of the generator is valid in a scenario, and that every event of a coverage goal exists.
fn assert_generator_is_valid<M: Mode>(_: &M) {
    let default_nodes = M::SERVERS.iter().map(|class| {
        let number = 3.clamp(*class.number.start(), *class.number.end());
        format!("{} = {number}", class.name)
    });
    let default_nodes = match M::SERVERS {
        [_] => "3".to_owned(),
        _ => format!("{{ {} }}", default_nodes.collect::<Vec<_>>().join(", ")),
    };
    let reads = |nodes: &str, options: &str, value: &str| {
        let operation = M::OPERATIONS[0].name;
        let text = format!(
            "mode = '{}'\nnodes = {nodes}\nseeds = '0..1'\nduration = '1s'\n[options]\n{options}\n\
             [workload]\nclients = 1\nrate = '1/s'\nmix = {{ {operation} = 1 }}\nvalue = '{value}'",
            M::NAME
        );
        if let Err(problem) = modes::read(&modes::SHIPPED, &Source::new("drawn.toml", text)) {
            panic!("{}", diagnostic::plain(&problem));
        }
    };
    M::GENERATOR
        .nodes
        .iter()
        .for_each(|nodes| reads(nodes, "", "16B"));
    M::GENERATOR
        .options
        .iter()
        .flat_map(|row| row.iter())
        .for_each(|line| reads(&default_nodes, line, "16B"));
    M::GENERATOR
        .values
        .iter()
        .for_each(|value| reads(&default_nodes, "", value));
    let events = <M::Note as Kinds>::KINDS;
    for (goal, steps) in M::GENERATOR.goals {
        assert!(
            steps.iter().all(|step| events.contains(step)),
            "{}: {goal}",
            M::NAME
        );
    }
}

#[test]
fn generator_options_are_valid() {
    let _ = map_modes!(assert_generator_is_valid);
}

/// Without the rules version 5 shows older states: after a late repetition (seed 92012398), and when an owner returns (787043).
#[test]
fn generated_scenarios_of_version_5_have_the_rules_against_older_states() {
    let seeds = (0..300).chain([92_012_398, 787_043]);
    let drawn = seeds.map(|seed| {
        shipped_mode("session_data")
            .draw(seed, None)
            .expect("it is drawn")
            .text
    });
    let ring: Vec<String> = drawn.filter(|text| text.contains("\"ring\"")).collect();
    assert!(ring.len() > 10, "{}", ring.len());
    for text in ring {
        assert!(text.contains("rules.repeat_newest_only = true"), "{text}");
        assert!(text.contains("rules.keep_newest_seen = true"), "{text}");
    }
}

#[test]
fn generated_faults_of_streams_name_clients_only_if_they_open_them() {
    let has = |mode: &dyn AnyMode, side: &str| {
        let mut drawn = (0..200).map(|seed| mode.draw(seed, None).expect("it is drawn").text);
        // A clog delays datagrams too, and a point names the receiver of any message.
        let names = |line: &str| {
            !line.starts_with("clog")
                && !line.starts_with("after")
                && line.contains(&format!("{side} = \"clients\""))
        };
        drawn.any(|text| text.lines().any(names))
    };
    assert!(has(shipped_mode("session_data"), "from") && !has(shipped_mode("session_data"), "to"));
    assert!(!has(shipped_mode("zone_sync"), "from") && !has(shipped_mode("zone_sync"), "to"));
    assert!(
        has(shipped_mode("session_data"), "power_loss")
            && !has(shipped_mode("zone_sync"), "power_loss")
    );
}

#[test]
fn only_a_scenario_with_a_quiet_end_checks_all_bounds_of_the_registry() {
    let unchecked = |seed| {
        let scenario = shipped_mode("session_data")
            .read_generated(seed, Overrides::default())
            .expect("it is drawn");
        scenario.run(seed, Backend::Default).unchecked_bounds
    };
    assert_eq!(unchecked(29)[0].0, "service_registry");
    assert_eq!(unchecked(30), []);
    // With the largest drift the bounds are longer, and so is the quiet end.
    assert_eq!(unchecked(805), []);
}

#[test]
fn quiet_end_keeps_a_client_down_only_if_the_mode_removes_dead_clients() {
    let has_dead_client = |mode: &dyn AnyMode| {
        let scenario = mode
            .read_generated(30, Overrides::default())
            .expect("it is drawn");
        let end = netsplit::Time::ZERO + scenario.fault_phase();
        let faults = scenario.run(30, Backend::Default).faults;
        let mut parts = faults.iter().flat_map(|fault| &fault.parts);
        parts.any(|part| part.until == end && part.groups[0][0].is_client())
    };
    assert!(
        has_dead_client(shipped_mode("session_data"))
            && !has_dead_client(shipped_mode("zone_sync"))
    );
}

/// Finds an injected bug, and shrinks the failure.
fn shrink_bug(bug: &str, threads: usize) -> Source {
    let shrinker = shrinker(threads, 8_000_000);
    let failure = (0..100).find_map(|seed| {
        let source = shipped_mode("caspaxos")
            .draw(seed, Some(bug))
            .expect("it is drawn");
        shrinker.first(&source, seed).expect("it can be read")
    });
    let failure = failure.expect("the bug is found");
    shrinker.shrink(failure, |_| {}).source()
}

#[test]
fn shrunk_failure_is_valid_and_deterministic() {
    let source = shrink_bug("answers_early", 1);
    assert_eq!(source.text, shrink_bug("answers_early", 3).text);
    let scenario = read_valid(&source);
    let runs: Vec<Run> = scenario
        .seeds()
        .map(|seed| scenario.run(seed, Backend::Plain))
        .collect();
    let summary = Summary::of(&*scenario, &runs, true);
    assert_eq!(
        (summary.verdict, summary.convicted),
        (Verdict::Holds, true),
        "{}",
        source.text
    );
    assert!(
        source.text.matches("[[fault]]").count() <= 3,
        "{}",
        source.text
    );
    assert!(
        scenario.story().contains("is violated at"),
        "{}",
        source.text
    );
}

/// Under some seeds each of several partitions has its part in the stale read; under others the first one is enough.
const REPEATED_PARTITIONS: &str = "
    mode = 'raft'
    nodes = 3
    seeds = '0..8'
    duration = '16s'
    bug = 'serves_stale_read'
    workload = { clients = 4, rate = '100/s', mix = { put = 1, get = 1 } }
    fault = [{ at = '1s', every = '2s', for = '1s', partition = ['leader', 'others'] }]
";

#[test]
fn shrinker_goes_on_from_another_seed_with_fewer_faults() {
    /// Number of seeds that a single step tries. Only the search for another seed gets further.
    const SEEDS_OF_A_STEP: u64 = 30;
    let source = Source::new("sticks.toml", REPEATED_PARTITIONS);
    let goes_on = |seed: u64| {
        // Shrinking stops at the first other seed or at one fault, since the later passes are slow.
        let is_decided = AtomicBool::new(false);
        let shrinker = Shrinker {
            modes: &modes::SHIPPED,
            threads: 2,
            events: 20_000_000,
            enough: &|| is_decided.load(Ordering::Relaxed),
        };
        let Some(first) = shrinker.first(&source, seed).expect("it can be read") else {
            return false;
        };
        let (smaller, _) = shrinker.smallest(&first, &mut |failure| {
            if failure.run.seed != seed || failure.run.faults.len() <= 1 {
                is_decided.store(true, Ordering::Relaxed);
            }
        });
        smaller.run.seed >= seed + SEEDS_OF_A_STEP && smaller.run.faults.len() == 1
    };
    // Seed 18 is such a failure. The search finds another one if runs of `raft` change.
    assert!(
        [18].into_iter().chain(0..400).any(goes_on),
        "no failure went on from a distant seed with one fault"
    );
}

/// Time is up before the search for another seed, whose start is the failure as it was.
#[test]
fn shrinker_keeps_its_smallest_result_when_time_is_up() {
    /// Time is counted in the questions for it.
    const QUESTIONS: usize = 15;
    let source = Source::new("repeated.toml", REPEATED_PARTITIONS);
    let mut has_shrunk = false;
    for seed in 0..quick_or_full(20, 60) {
        let asked = AtomicUsize::new(0);
        let shrinker = Shrinker {
            modes: &modes::SHIPPED,
            threads: 1,
            events: 300_000,
            enough: &|| asked.fetch_add(1, Ordering::Relaxed) >= QUESTIONS,
        };
        let Some(first) = shrinker.first(&source, seed).expect("it can be read") else {
            continue;
        };
        let mut smallest = first.run.events;
        let (result, _) = shrinker.smallest(&first, &mut |failure| {
            smallest = smallest.min(failure.run.events);
        });
        assert_eq!(result.run.events, smallest, "seed {seed}");
        has_shrunk |= smallest < first.run.events;
    }
    assert!(has_shrunk);
}

/// Whenever the budget ends, the many partitions of the run have not replaced the one that is written.
#[test]
fn shrinker_does_not_multiply_repeated_faults() {
    let text = "
        mode = 'raft'
        nodes = 3
        seeds = '1..2'
        duration = '30s'
        bug = 'serves_stale_read'
        workload = { clients = 4, rate = '100/s', mix = { put = 1, get = 1 } }
        fault = [{ at = '1s', every = '2s', for = '1s', partition = ['leader', 'others'] }]
    ";
    let source = Source::new("repeated.toml", text);
    for events in (1..=12)
        .step_by(quick_or_full(4, 1))
        .map(|step| step * 40_000)
    {
        let shrinker = shrinker(1, events);
        let first = shrinker.first(&source, 1).expect("it can be read");
        let smallest = shrinker.shrink(first.expect("it fails"), |_| {});
        assert!(smallest.faults() <= 4, "{}", smallest.source().text);
    }
}

#[test]
fn shrinker_does_not_trade_a_failover_for_the_first_election() {
    let text = "
        mode = 'raft'
        nodes = 3
        seeds = '0..8'
        duration = '10s'
        workload = { clients = 3, rate = '50/s', mix = { put = 3, get = 2, delete = 1 } }
        fault = [{ at = '2s', for = '3s', partition = ['leader', 'others'] }]
        expect.unavailable = '300ms'
    ";
    let shrinker = shrinker(1, 3_000_000);
    let source = Source::new("outage.toml", text);
    let first = (0..8).find_map(|seed| shrinker.first(&source, seed).expect("it can be read"));
    let smallest = shrinker.shrink(first.expect("it fails"), |_| {});
    let source = smallest.source();
    let scenario = read_valid(&source);
    let run = scenario.run(scenario.seeds().start, Backend::Default);
    let outage = run.outages.longest.expect("it fails");
    assert!(source.text.contains("nodes = 3"), "{}", source.text);
    // No election ends earlier.
    assert!(outage.from.as_nanos() > 150_000_000, "{}", source.text);
    assert_eq!(smallest.faults(), 1, "{}", source.text);
}

#[test]
fn shrinker_does_not_trade_a_slow_recovery_for_the_start() {
    let text = "
        mode = 'raft'
        nodes = 3
        seeds = '0..1'
        duration = '3s'
        workload = { clients = 2, rate = '20/s', mix = { put = 1 } }
        fault = [{ at = '1s', for = '2s', crash = 'all' }]
        expect.recovers_within = '100ms'
    ";
    let shrinker = shrinker(1, 1_000_000);
    let first = shrinker.first(&Source::new("recovery.toml", text), 0);
    let smallest = shrinker.shrink(first.unwrap().expect("it fails"), |_| {});
    assert_eq!(smallest.faults(), 1, "{}", smallest.source().text);
    assert!(smallest.run.served > 0, "{}", smallest.source().text);
}

#[test]
fn injected_bug_is_expected_although_time_is_up() {
    let shrinker = Shrinker {
        modes: &modes::SHIPPED,
        threads: 1,
        events: 1_000_000,
        enough: &|| true,
    };
    let failure = (0..100).find_map(|seed| {
        let source = shipped_mode("caspaxos")
            .draw(seed, Some("reads_locally"))
            .expect("it is drawn");
        shrinker.first(&source, seed).expect("it can be read")
    });
    let kept = shrinker
        .shrink(failure.expect("the bug is found"), |_| {})
        .source();
    assert!(kept.text.contains("\nviolated = "), "{}", kept.text);
}

#[test]
fn shrinker_ignores_passing_scenario() {
    let shrinker = shrinker(1, 1);
    let source = shipped_mode("caspaxos").draw(0, None).expect("it is drawn");
    assert!(
        shrinker
            .first(&source, 0)
            .expect("it can be read")
            .is_none()
    );
}

#[test]
fn nearest_passing_scenario_keeps_the_violated_limit() {
    let text = "
        mode = 'raft'
        nodes = 3
        seeds = '0..1'
        duration = '4s'
        workload = { clients = 2, rate = '20/s', mix = { put = 1, get = 1 } }
        fault = [{ at = '1s', for = '2s', crash = 'all' }, { at = '3.8s', for = '1ms', pause = 'n1' }]
        expect = { unavailable = '1s' }
    ";
    let (passing, without) = nearest_passing(text, 0);
    assert_eq!(without, "crash at 1s");
    assert!(passing.text.contains("unavailable"), "{}", passing.text);
}

#[test]
fn nearest_passing_run_can_lack_the_faults_outside_of_the_core() {
    let text = "
        mode = 'raft'
        nodes = 4
        seeds = '2..3'
        duration = '6s'
        heal = 'core'
        workload = { clients = 2, rate = '10/s', keys = 2, mix = { put = 2, get = 2 } }
        expect = { recovers_within = '200ms' }
    ";
    assert_eq!(nearest_passing(text, 2).1, "the faults outside of the core");
}

fn nearest_passing(text: &str, seed: u64) -> (Source, String) {
    let shrinker = shrinker(1, u64::MAX);
    let first = shrinker.first(&Source::new("failure.toml", text), seed);
    let first = first.expect("it can be read").expect("it fails");
    shrinker.nearest(&first).expect("a run passes")
}

#[test]
fn fixed_option_is_in_every_generated_scenario() {
    let options = &["window = 3".to_owned()];
    for seed in 0..100 {
        let source = shipped_mode("raft").draw_with(seed, Overrides { bug: None, options });
        let text = source.expect("it is drawn").text;
        assert!(text.contains("\nwindow = 3\n"), "{text}");
    }
}

#[test]
fn former_name_of_a_fixed_option_gives_the_same_scenarios() {
    for seed in 0..10 {
        let [former, today] = ["snapshot = 20", "snapshot_interval = 20"].map(|line| {
            let options = &[line.to_owned()];
            let source = shipped_mode("raft").draw_with(seed, Overrides { bug: None, options });
            source.expect("it is drawn").text
        });
        assert_eq!(former, today);
    }
}
