//! Faults at the points of a mode, and the scenarios that a survey leads to.
#![cfg(feature = "modes")]

use std::ops::ControlFlow;

use netsplit::{SortedSet, Span, Time};
use netsplit_search::generator::Generator;
use netsplit_search::seeds::{Seeds, Shard};
use netsplit_search::sweep::{SeedResult, sweep};
use netsplit_sim::Source;
use netsplit_testbed::generate::Overrides;
use netsplit_testbed::run::{Runnable, reached_points};

use crate::common::{read_valid, shrinker};
use crate::trace_util::shipped_mode;

fn source(lines: &str) -> Source {
    let workload =
        "workload = { clients = 2, rate = '50/s', keys = 2, mix = { get = 1, put = 1 } }";
    Source::new(
        "test.toml",
        format!("mode = 'raft'\nnodes = 3\nseeds = '0..1'\nduration = '3s'\n{workload}\n{lines}"),
    )
}

fn raft(lines: &str) -> Box<dyn Runnable> {
    read_valid(&source(lines))
}

/// The results of the seeds that are left by 16 with this rest.
fn results(rest: u64, rounds: u64) -> Vec<SeedResult> {
    let (mut all, shard) = (
        Vec::new(),
        Shard {
            number: rest + 1,
            of: 16,
        },
    );
    let seeds = Seeds {
        shard,
        ..Seeds::new(0..16 * rounds, 2)
    };
    let generator = Generator::new(shipped_mode("raft"), Overrides::default());
    let take = |result| {
        all.push(result);
        ControlFlow::Continue(())
    };
    sweep(generator, &seeds, take).expect("scenarios are drawn");
    all
}

#[test]
fn fault_strikes_right_behind_the_time_that_it_names() {
    let mut appends = reached_points(&*raft(""), 0);
    appends.retain(|reached| reached.object == "append");
    let (at, node, peer) = (appends[6].at, appends[6].node, appends[6].peer.unwrap());
    let fault = "fault = [{ after = { on = 'leader', sends = 'append' }, only = [7], for = '50ms', pause = 'that_peer' }]";
    let run = raft(fault).run_unconfirmed(0);
    let text = format!("{peer} was paused after {node} sent append to {peer}");
    assert_eq!(
        Vec::from_iter(run.faults.iter().map(|fault| (fault.at, &fault.text))),
        [(at, &text)]
    );
}

#[test]
fn seeds_take_one_course_until_the_last_fault_begins() {
    let scenario = raft("prefix_seed = 5\nfault = [{ at = '1s', for = '1ms', pause = 'n1' }]");
    let [own, one, other] = [
        reached_points(&*raft(""), 5),
        reached_points(&*scenario, 1),
        reached_points(&*scenario, 2),
    ];
    let before = own.partition_point(|reached| reached.at < Time::ZERO + Span::secs(1));
    assert!(before > 100 && one[..before] == own[..before] && other[..before] == own[..before]);
    assert_ne!(one, other);
}

#[test]
fn wrong_points_and_narrow_faults_are_refused() {
    let cases = [
        (
            "after = { on = 'n1' }, pause = 'n1'",
            "a point has one verb",
        ),
        (
            "after = { syncs = '*', to = 'n1' }, pause = 'n1'",
            "only a message has a receiver",
        ),
        (
            "after = { on = 'others', sends = '*' }, pause = 'n1'",
            "a point cannot have `others`",
        ),
        (
            "after = 'a write', pause = 'that_peer'",
            "`that_peer` is the receiver of a message",
        ),
        ("at = '1s', drop = { port = 80 }", "raft has no ports"),
        (
            "at = '1s', disk_full = { on = 'n1', files = '*' }",
            "raft has no real servers",
        ),
        (
            "at = '1s', drift = { on = 'n1', by = '9000000ppm' }",
            "does not survive a drift",
        ),
    ];
    for (fault, expected) in cases {
        let read =
            shipped_mode("raft").read(&source(&format!("fault = [{{ for = '1s', {fault} }}]")));
        let error = read.err().expect(fault).to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn sweep_strikes_each_single_fault_once_and_then_goes_on_to_pairs() {
    let all = [results(6, 32), results(11, 32)].concat();
    let singles = Vec::from_iter(all.iter().filter_map(|result| result.single_fault));
    let numbers = SortedSet::from_iter(singles.iter().map(|single| single.number));
    assert_eq!(numbers, SortedSet::from_iter(1..=singles[0].of));
    assert_eq!(singles.len(), numbers.len());
    assert!(
        all.iter()
            .any(|result| result.parts == ["motif two faults at points"])
    );
    assert!(all.iter().all(|result| result.violated.is_empty()));
}

#[test]
fn long_fault_outlasts_ten_seconds_and_may_last_to_the_end() {
    let mut to_the_end = 0;
    for seed in (12..320).step_by(16) {
        let scenario = read_valid(&shipped_mode("raft").draw(seed, None).unwrap());
        let long = &scenario.fault_specs()[0];
        assert!(
            long.duration.min > Span::secs(10),
            "{}",
            scenario.source().text
        );
        to_the_end +=
            u32::from(long.at.min + long.duration.min + Span::millis(1) >= scenario.fault_phase());
    }
    assert!((3..15).contains(&to_the_end), "{to_the_end}");
}

#[test]
fn shrinking_names_the_point_of_a_fault_that_needs_an_odd_time() {
    let alone = |faults: &str| {
        let of_three = source(&format!("bug = 'responds_past_flush'\nfault = [{faults}]"));
        Source::new(
            "test.toml",
            of_three
                .text
                .replace("'raft'\nnodes = 3", "'caspaxos'\nnodes = 1"),
        )
    };
    let calm = reached_points(&*read_valid(&alone("")), 0);
    let mut responses = calm
        .iter()
        .filter(|reached| reached.object == "response" && reached.at > Time::ZERO + Span::secs(1));
    let shrinker = shrinker(2, 1);
    let first = responses.find_map(|reached| {
        let at = reached.at.since(Time::ZERO) + Span::nanos(1);
        let needless = "{ at = '0s', for = '1ms', drop = { message = 'promise' } }";
        let faults = format!("{{ at = '{at}', for = '10ms', power_loss = 'n1' }}, {needless}");
        shrinker.first(&alone(&faults), 0).unwrap()
    });
    let small = shrinker
        .shrink(first.expect("a write is lost"), |_| {})
        .source()
        .text;
    assert!(
        small.contains("\nafter = { ") && small.contains("power_loss = \"that_node\""),
        "{small}"
    );
}
