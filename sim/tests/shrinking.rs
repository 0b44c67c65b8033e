//! Identities of faults, and shrinking with a small budget.
#![cfg(feature = "modes")]

use netsplit::{Span, Time};
use netsplit_search::shrink::Failure;
use netsplit_sim::{Source, modes};
use netsplit_testbed::run::Run;
use netsplit_testbed::world::runtime::Backend;

use crate::common::{read_valid, shrinker};

const RAFT: &str = "mode = 'raft'\nnodes = 3\nseeds = '0..1'\nduration = '10s'\n\
                    workload = { clients = 4, rate = '50/s', mix = { put = 1, get = 1 } }\n";

const CRASHES: &str = "at = '1s..2s', every = '1s..2s', for = '10ms..1s', crash = 'any'";

fn source(lines: &str) -> Source {
    Source::new("a.toml", format!("{RAFT}{lines}"))
}

fn run(lines: &str) -> Run {
    read_valid(&source(lines)).run(0, Backend::Default)
}

/// Description, start and end of each fault that struck.
fn struck(run: &Run) -> Vec<(String, Time, Time)> {
    let faults = run.faults.iter();
    faults
        .map(|it| (it.text.clone(), it.at, it.parts[0].until))
        .collect()
}

fn first_failure(lines: &str) -> Failure {
    let first = |seed| {
        shrinker(1, 0)
            .first(&source(lines), seed)
            .expect("it is valid")
    };
    (0..50).find_map(first).expect("it fails")
}

#[test]
fn fault_and_step_with_ids_keep_the_course_without_an_idle_fault() {
    let idle = "{ at = '1s', for = '1ms', drop = { from = 'c1', to = 'c2' } }";
    let step = "step = [{ at = '1s..9s', do = 'put' }]";
    let with = run(&format!("fault = [{idle}, {{ {CRASHES} }}]\n{step}"));
    let kept = run(&format!("fault = [{{ id = 2, {CRASHES} }}]\n{step}"));
    let moved = run(&format!("fault = [{{ {CRASHES} }}]\n{step}"));
    assert_eq!(struck(&kept), struck(&with)[1..]);
    assert_eq!(
        (kept.messages, &kept.latencies),
        (with.messages, &with.latencies)
    );
    assert_ne!(struck(&moved), struck(&kept));
}

#[test]
fn default_id_written_out_keeps_the_digest() {
    assert_eq!(
        run(&format!("fault = [{{ id = 1, {CRASHES} }}]")).digest,
        run(&format!("fault = [{{ {CRASHES} }}]")).digest
    );
}

#[test]
fn repetitions_under_only_keep_their_times_and_targets() {
    let all = struck(&run(&format!("fault = [{{ {CRASHES} }}]")));
    let some = struck(&run(&format!("fault = [{{ only = [4, 2], {CRASHES} }}]")));
    assert_eq!(some, [all[1].clone(), all[3].clone()]);
}

#[test]
fn fault_whose_repetitions_all_come_too_late_makes_the_run_unknown() {
    let run = run(&format!("fault = [{{ only = [9], {CRASHES} }}]"));
    assert!(run.unknown[0].contains("before the repetitions of `only` were due"));
}

#[test]
fn invalid_identities_are_refused_with_their_reason() {
    let once = "at = '1s', for = '1s', crash = 'any'";
    for (keys, others, reason) in [
        ("id = 0", once, "id 0 is out of range"),
        ("id = 65537", once, "id 65537 is out of range"),
        ("id = 7", once, "id 7 is also that of the table in line 6"),
        (
            "id = 6",
            once,
            "id 7, one more than that of the table before, is also",
        ),
        ("only = [1]", once, "there are none"),
        ("only = []", CRASHES, "no repetition would happen"),
        ("only = [0]", CRASHES, "there is no repetition 0"),
        ("only = [10]", CRASHES, "there is no repetition 10"),
        ("only = [2, 2]", CRASHES, "named twice"),
    ] {
        let faults = format!("fault = [{{ id = 7, {once} }}, {{ {keys}, {others} }}]");
        let source = source(&format!("{faults}\nstep = [{{ at = '1s', do = 'put' }}]"));
        let error = modes::read(&modes::SHIPPED, &source).err().expect(keys);
        assert!(error.to_string().contains(reason), "{keys}: {error}");
    }
}

/// Only the partition is needed.
const SEVEN_FAULTS: &str = "
    bug = 'serves_stale_read'
    fault = [
        { at = '100ms..900ms', for = '1ms..9ms', drop = { from = 'c1', to = 'c2' } },
        { at = '100ms..900ms', for = '1ms..9ms', slow_disk = { on = 'any', factor = 2 } },
        { after = 'installs a snapshot', for = '1ms', pause = 'that_node' },
        { at = '100ms..900ms', every = '1s..2s', for = '1ms..2ms', pause = 'follower' },
        { at = '1s..2s', every = '2s..3s', for = '1s..2s', partition = ['leader', 'others'] },
        { at = '8s..9s', for = '10ms..1s', crash = 'any' },
        { at = '1s..9s', for = '1ms..9ms', drop = { from = 'c3', to = 'c4' } },
    ]
";

#[test]
fn budget_of_a_few_runs_removes_irrelevant_faults_with_any_number_of_threads() {
    let first = first_failure(SEVEN_FAULTS);
    let shrink = |threads| {
        shrinker(threads, 50 * first.run.events)
            .smallest(&first, &mut |_| {})
            .0
    };
    let (smallest, text) = (shrink(1), shrink(3).source().text);
    assert_eq!(smallest.source().text, text);
    assert!(first.faults_struck() > 7);
    assert_eq!(
        (smallest.faults(), smallest.faults_struck()),
        (1, 1),
        "{text}"
    );
    assert!(!text.contains("\nid = "), "{text}");
}

#[test]
fn result_without_a_budget_ends_soon_after_the_violation() {
    let smallest = shrinker(1, 0).shrink(first_failure(SEVEN_FAULTS), |_| {});
    let scenario = read_valid(&smallest.source());
    let violated = smallest.run.violations[0].at;
    let end = Time::ZERO + scenario.fault_phase();
    assert!(
        end < violated + Span::millis(200),
        "{}",
        smallest.source().text
    );
    assert!(smallest.run.faults.iter().all(|it| it.at <= violated));
}

#[test]
fn result_is_no_longer_than_the_input_whenever_the_budget_ends() {
    let first = first_failure(
        "bug = 'serves_stale_read'\n\
         fault = [{ at = '1s', every = '1s', for = '600ms', partition = ['leader', 'others'] }]",
    );
    let lines = |failure: &Failure| {
        let text = failure.source().text;
        let settings = text.lines().take_while(|line| *line != "[expect]");
        settings
            .filter(|line| line.contains(" = ") && !line.starts_with('#'))
            .count()
    };
    for runs in [0, 2, 8, 32] {
        let smallest = shrinker(1, runs * first.run.events).shrink(first.clone(), |_| {});
        let text = smallest.source().text;
        assert!(lines(&smallest) <= lines(&first), "{text}");
        assert!(smallest.faults_struck() <= first.faults_struck(), "{text}");
    }
}
