//! Generated scenarios: sweeps and shrinking.
#![cfg(feature = "modes")]

use std::ops::{ControlFlow, Range};

use netsplit::caspaxos::CasPaxos;
use netsplit::raft::Raft;
use netsplit::ravel::Ravel;
use netsplit::session_data::SessionData;
use netsplit::sibling_quorum::SiblingQuorum;
use netsplit::sticky_session::StickySession;
use netsplit::zone_sync::ZoneSync;
use netsplit::{Kinds, Mode};
use netsplit_sim::explore::shrink::Shrinker;
use netsplit_sim::explore::sweep::{SeedResult, Shard, sweep};
use netsplit_sim::report::diagnostic;
use netsplit_sim::run::{Run, Summary, Verdict};
use netsplit_sim::world::runtime::Backend;
use netsplit_sim::{AnyMode, Source, modes};

fn sweep_results(
    mode: &dyn AnyMode,
    seeds: Range<u64>,
    shard: Shard,
    threads: usize,
) -> Vec<SeedResult> {
    let mut all = Vec::new();
    sweep(mode, (seeds, shard), None, threads, |one| {
        all.push(one);
        ControlFlow::Continue(())
    })
    .expect("scenarios are drawn");
    all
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
fn sweep_in_shards_finds_the_same() {
    let whole = sweep_results(&CasPaxos, 0..40, Shard::WHOLE, 2);
    assert_eq!(whole.len(), 40);
    for of in [2, 7] {
        let parts =
            (1..=of).flat_map(|number| sweep_results(&CasPaxos, 0..40, Shard { number, of }, 1));
        let mut parts: Vec<SeedResult> = parts.collect();
        parts.sort_by_key(|one| one.seed);
        assert_eq!(parts, whole);
    }
}

/// Asserts that every line of the generator is valid in a scenario, and that every event of a coverage goal exists.
fn assert_generator_is_valid<M: Mode>() {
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
    let modes: [fn(); modes::SHIPPED.len()] = [
        assert_generator_is_valid::<Raft>,
        assert_generator_is_valid::<Ravel>,
        assert_generator_is_valid::<SiblingQuorum>,
        assert_generator_is_valid::<SessionData>,
        assert_generator_is_valid::<StickySession>,
        assert_generator_is_valid::<ZoneSync>,
        assert_generator_is_valid::<CasPaxos>,
    ];
    modes.iter().for_each(|assert| assert());
}

/// Generated scenarios that have failed by a fault of a protocol or of an invariant.
#[test]
fn mended_scenarios_pass() {
    let texts = [
        include_str!("cases/admin_is_wiped_behind_its_acceptance.toml"),
        include_str!("cases/admin_stops_behind_its_response.toml"),
        include_str!("cases/admins_preempt_each_other.toml"),
        include_str!("cases/admission_returns_late.toml"),
        include_str!("cases/answer_waits_for_its_flush.toml"),
        include_str!("cases/ballot_is_chosen_after_the_next.toml"),
        include_str!("cases/busy_client_registers_again.toml"),
        include_str!("cases/change_of_members_needs_the_living.toml"),
        include_str!("cases/clocks_frozen_at_a_rewrite.toml"),
        include_str!("cases/cluster_changes_before_it_forms.toml"),
        include_str!("cases/confirmation_of_an_older_copy.toml"),
        include_str!("cases/coordinator_that_hears_nothing.toml"),
        include_str!("cases/copy_of_many_keys_takes_long.toml"),
        include_str!("cases/crash_in_the_step_of_a_patch.toml"),
        include_str!("cases/dead_members_leave_first.toml"),
        include_str!("cases/deposed_master_fills_an_empty_disk.toml"),
        include_str!("cases/disk_is_read_again.toml"),
        include_str!("cases/duplicate_after_its_session.toml"),
        include_str!("cases/duplicate_is_written_with_a_newer_stamp.toml"),
        include_str!("cases/epoch_is_won_too_late.toml"),
        include_str!("cases/follower_with_large_entries.toml"),
        include_str!("cases/former_leader_answers_a_fetch.toml"),
        include_str!("cases/freeze_is_committed_in_a_crash.toml"),
        include_str!("cases/last_node_stops_behind_its_response.toml"),
        include_str!("cases/late_heartbeat_names_an_older_table.toml"),
        include_str!("cases/late_hello_at_a_former_server.toml"),
        include_str!("cases/late_packet_of_an_earlier_connection.toml"),
        include_str!("cases/late_part_after_a_restart.toml"),
        include_str!("cases/leader_responds_after_the_retry.toml"),
        include_str!("cases/leadership_moves_often.toml"),
        include_str!("cases/learner_has_the_newest_log.toml"),
        include_str!("cases/learners_are_far_behind.toml"),
        include_str!("cases/list_lacks_a_node.toml"),
        include_str!("cases/lists_have_the_same_data_servers.toml"),
        include_str!("cases/lost_posts_return_with_a_backup.toml"),
        include_str!("cases/lost_queue_is_repaired_late.toml"),
        include_str!("cases/master_follows_itself.toml"),
        include_str!("cases/master_returns_to_an_older_copy.toml"),
        include_str!("cases/migrations_end_before_the_timeout.toml"),
        include_str!("cases/new_member_has_the_newest_log.toml"),
        include_str!("cases/new_member_votes.toml"),
        include_str!("cases/new_owner_with_an_earlier_clock.toml"),
        include_str!("cases/only_flush_is_a_lie.toml"),
        include_str!("cases/operator_asks_while_shards_move.toml"),
        include_str!("cases/operator_wants_a_lost_server.toml"),
        include_str!("cases/operators_move_the_leader_before_each_write.toml"),
        include_str!("cases/operators_wait_for_each_other.toml"),
        include_str!("cases/post_is_seen_and_lost.toml"),
        include_str!("cases/primary_forgets_its_epoch.toml"),
        include_str!("cases/proposers_win_twice.toml"),
        include_str!("cases/read_is_answered_twice.toml"),
        include_str!("cases/repetition_behind_a_newer_change.toml"),
        include_str!("cases/replica_lacks_the_last_entry.toml"),
        include_str!("cases/replica_loses_its_log.toml"),
        include_str!("cases/requests_outlive_their_operators.toml"),
        include_str!("cases/requests_start_rounds.toml"),
        include_str!("cases/room_in_every_acknowledgement.toml"),
        include_str!("cases/shards_move_again.toml"),
        include_str!("cases/short_lived_record_hides_an_older_one.toml"),
        include_str!("cases/slot_table_that_no_server_received.toml"),
        include_str!("cases/slow_clock_hides_a_tombstone.toml"),
        include_str!("cases/slow_messages_hold_others_up.toml"),
        include_str!("cases/stale_list_outlives_its_fault.toml"),
    ];
    for text in texts {
        let source = Source::new("mended.toml", text);
        let scenario = modes::read(&modes::SHIPPED, &source).expect("it is valid");
        let run = scenario.run_inline(scenario.seeds().start);
        assert_eq!(run.violations, [], "{text}");
    }
}

/// Without the rule version 5 shows older states after a late repetition, as it did under seed 92012398.
#[test]
fn generated_scenarios_of_version_5_have_no_late_repetitions() {
    let seeds = (0..300).chain([92_012_398]);
    let drawn = seeds.map(|seed| SessionData.draw(seed, None).expect("it is drawn").text);
    let ring: Vec<String> = drawn.filter(|text| text.contains("\"ring\"")).collect();
    assert!(ring.len() > 10, "{}", ring.len());
    for text in ring {
        assert!(text.contains("rules.repeat_newest_only = true"), "{text}");
    }
}

/// Finds an injected bug, and shrinks the failure.
fn shrink_bug(bug: &str, threads: usize) -> Source {
    let shrinker = Shrinker {
        modes: &modes::SHIPPED,
        threads,
        events: 8_000_000,
        enough: &|| false,
    };
    let failure = (0..100).find_map(|seed| {
        let source = CasPaxos.draw(seed, Some(bug)).expect("it is drawn");
        shrinker.first(&source, seed).expect("it can be read")
    });
    let failure = failure.expect("the bug is found");
    shrinker.shrink(failure, |_| {}).source()
}

#[test]
fn shrunk_failure_is_valid_and_deterministic() {
    let source = shrink_bug("answers_early", 1);
    assert_eq!(source.text, shrink_bug("answers_early", 3).text);
    let scenario = modes::read(&modes::SHIPPED, &source).expect("it is a scenario");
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

/// Under seed 0 each of several partitions has its part in the stale read; under others the first one is enough.
#[test]
fn shrinker_goes_on_from_another_seed_with_fewer_faults() {
    let text = "
        mode = 'raft'
        nodes = 3
        seeds = '0..8'
        duration = '60s'
        bug = 'serves_stale_read'
        workload = { clients = 4, rate = '100/s', mix = { put = 1, get = 1 } }
        fault = [
            { at = '5s', every = '5s', for = '1s', partition = ['leader', 'others'] },
            { at = '7s', for = '10s', slow_link = { from = 'n1', to = 'n2', factor = 50 } },
        ]
    ";
    let shrinker = Shrinker {
        modes: &modes::SHIPPED,
        threads: 2,
        events: 20_000_000,
        enough: &|| false,
    };
    let source = Source::new("sticks.toml", text);
    let first = shrinker.first(&source, 0).expect("it can be read");
    let first = first.expect("seed 0 violates linearizability");
    let smallest = shrinker.shrink_with_other_seeds(&first, |_| {});
    assert_eq!(smallest.faults(), 1, "{}", smallest.source().text);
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
    for events in (1..=12).map(|step| step * 40_000) {
        let shrinker = Shrinker {
            modes: &modes::SHIPPED,
            threads: 1,
            events,
            enough: &|| false,
        };
        let first = shrinker.first(&source, 1).expect("it can be read");
        let smallest = shrinker.shrink(first.expect("it fails"), |_| {});
        assert!(smallest.faults() <= 4, "{}", smallest.source().text);
    }
}

#[test]
fn shrinker_ignores_passing_scenario() {
    let shrinker = Shrinker {
        modes: &modes::SHIPPED,
        threads: 1,
        events: 1,
        enough: &|| false,
    };
    let source = CasPaxos.draw(0, None).expect("it is drawn");
    assert!(
        shrinker
            .first(&source, 0)
            .expect("it can be read")
            .is_none()
    );
}
