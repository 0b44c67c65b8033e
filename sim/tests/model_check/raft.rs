//! Model checking of Raft: complete searches without violations, and a shortest trace for each injected bug.

use std::sync::{Arc, Mutex};

use hashbrown::HashSet;
use netsplit::small_world::{Bounds, Next, Often, Question, SmallWorld};
use netsplit::{Cluster, Config, InvariantViolation, NodeId};
use netsplit_raft::{Message, Raft, RaftInvariants, RaftModel, Record, Server, Timer};
use netsplit_sim::small_world::{SearchLimits, SearchResult, explore, explore_with_bug};

use rustc_hash::FxBuildHasher;

use super::unreduced::forward_to_world;
use super::{LIMITS, violation};
use crate::full_size::quick_or_full;

/// A group with at most one message on each link.
fn group(servers: u32, terms: u64, puts: u32, heartbeats: u8, crashes: u8) -> RaftModel {
    RaftModel {
        servers,
        puts,
        terms,
        heartbeats: Often::Times(heartbeats),
        check_quorum: false,
        joins: false,
        joint: false,
        bounds: Bounds {
            room: 1,
            ordered: false,
            doubles: 0,
            crashes,
            slow_disks: false,
        },
    }
}

/// Both of two servers must vote. So every leader has all entries, and no log is truncated.
const OF_TWO: [&str; 3] = ["becomes leader", "deposed", "refuses a stale log"];

/// Asserts that the search is complete, finds no violation, and reaches at least these events.
#[track_caller]
fn assert_safe(world: RaftModel, events: &[&str]) {
    let explored = explore(world, LIMITS);
    assert!(explored.complete, "{explored}");
    assert_reached(&explored, events);
}

#[track_caller]
fn assert_reached(explored: &SearchResult, events: &[&str]) {
    let missing: Vec<_> = events
        .iter()
        .filter(|event| !explored.events.contains(event))
        .collect();
    assert!(
        missing.is_empty(),
        "{missing:?} do not occur: {:?}",
        explored.events
    );
}

#[test]
fn one_term_of_three_servers_with_crash_is_safe() {
    assert_safe(
        group(3, 1, 1, 0, 1),
        &["becomes leader", "loses the election", "redirects"],
    );
}

/// No smaller model truncates a log, so the quick search takes the first levels of this one.
#[test]
fn two_terms_of_three_servers_are_safe() {
    let events = [
        "becomes leader",
        "deposed",
        "truncates",
        "refuses a stale log",
    ];
    let states = quick_or_full(40_000, LIMITS.states);
    let explored = explore(group(3, 2, 0, 0, 0), SearchLimits { states, ..LIMITS });
    assert!(explored.violation.is_none(), "{explored}");
    assert!(explored.complete || states < LIMITS.states, "{explored}");
    assert_reached(&explored, &events);
}

#[test]
fn three_terms_of_two_servers_with_crash_are_safe() {
    assert_safe(group(2, 3, 1, quick_or_full(0, 1), 1), &OF_TWO);
}

#[test]
fn joining_server_is_safe_with_single_and_joint_change() {
    for joint in [false, true] {
        let mut world = group(3, 2, 0, 0, 0);
        (world.joins, world.joint) = (true, joint);
        assert_safe(world, &["becomes leader", "deposed", "changes members"]);
    }
}

#[test]
fn duplicates_and_ordered_links_are_safe() {
    let mut world = group(2, 2, 1, quick_or_full(0, 1), 0);
    (world.bounds.room, world.bounds.doubles) = (2, 1);
    assert_safe(world, &OF_TWO);
    world.bounds.ordered = true;
    assert_safe(world, &OF_TWO);
}

#[test]
fn unbounded_heartbeats_are_safe() {
    let mut world = group(2, 2, 1, 0, 0);
    (world.heartbeats, world.check_quorum) = (Often::Always, true);
    assert_safe(world, &["deposed", "lost its quorum"]);
}

#[test]
fn crash_during_flush_is_safe() {
    let mut world = group(2, 2, 1, quick_or_full(0, 1), 1);
    world.bounds.slow_disks = true;
    assert_safe(world, &OF_TWO);
}

#[test]
fn search_is_deterministic_with_two_threads() {
    let world = group(3, 1, 1, 0, quick_or_full(0, 1));
    let [one, two] = [1, 2].map(|threads| explore(world, SearchLimits { threads, ..LIMITS }));
    assert!(one.complete && two.complete, "{one}, {two}");
    let sums =
        |explored: &SearchResult| (explored.states, explored.generated, explored.events.clone());
    assert_eq!(sums(&one), sums(&two));
}

#[test]
fn every_bug_violates_its_invariant_after_fewest_actions() {
    let (first, second) = (group(3, 1, 1, 0, 1), group(3, 2, 0, 0, 0));
    for (bug, world, invariant, actions) in [
        ("loses_vote_flush", first, "leaders_hold_durable_votes", 3),
        ("forgets_vote", first, "one_vote_per_term", 4),
        ("reuses_a_term", second, "one_vote_per_term", 3),
        (
            "takes_refusals_for_votes",
            first,
            "leaders_hold_durable_votes",
            5,
        ),
        ("no_noop_on_election", first, "leader_appends_noop", 3),
        ("answers_early", first, "acknowledged_is_committed", 5),
        ("loses_append_flush", first, "committed_is_durable", 6),
        ("rewrites_an_entry", first, "log_matching", 8),
        ("votes_for_anyone", second, "leader_completeness", 9),
    ] {
        let explored = explore_with_bug(world, bug, LIMITS);
        let Some(trace) = &explored.violation else {
            panic!("{bug}: {explored}");
        };
        let broken: Vec<&str> = trace.broken.iter().map(|broken| broken.invariant).collect();
        assert_eq!(
            (&broken[..], trace.actions.len()),
            (&[invariant][..], actions),
            "{bug}: {explored}"
        );
    }
}

#[test]
fn shortest_trace_shows_double_vote() {
    let explored = explore_with_bug(group(3, 1, 0, 0, 1), "forgets_vote", LIMITS);
    insta::assert_snapshot!(violation(&explored), @r"
    n1: Election fires [campaigns, term 1]
    n1 crashes and restarts
    n2: Election fires [campaigns, term 1]
    n1 receives from n2: request_vote term 1, log ends 0@0 [votes for n2, term 1]
    => one_vote_per_term: n1 voted for n1 and for n2 in term 1
    ");
}

#[test]
fn shortest_trace_shows_commit_of_older_term() {
    let explored = explore_with_bug(group(2, 2, 0, 1, 0), "commits_old_terms", LIMITS);
    insta::assert_snapshot!(violation(&explored), @r"
    n1: Election fires [campaigns, term 1]
    n2 receives from n1: request_vote term 1, log ends 0@0 [votes for n1, term 1]
    n1 receives from n2: vote term 1 granted [becomes leader, term 1]
    n2 receives from n1: append term 1, after 0@0: no-op, commit 0, round 0
    n1 receives from n2: append_ok term 1, matched 1, round 0
    n2: Election fires [campaigns, term 2]
    n1 receives from n2: request_vote term 2, log ends 1@1 [deposed, term 1; votes for n2, term 2]
    n2 receives from n1: vote term 2 granted [becomes leader, term 2]
    n2: Heartbeat fires
    message from n2 to n1 is lost: append term 2, after 1@1: no-op, commit 0, round 0
    n1 receives from n2: append term 2, after 1@1: no entries, commit 0, round 0
    n2 receives from n1: append_ok term 2, matched 1, round 0
    => only_current_term_committed_by_counting: n2 is leader of term 2, but commits entry 1 of term 1 by counting
    ");
}

type Servers = HashSet<Server, FxBuildHasher>;

/// The model without reductions of the state space. It records every server state.
struct Unreduced {
    world: RaftModel,
    reduced: bool,
    servers: Arc<Mutex<Servers>>,
}

impl SmallWorld for Unreduced {
    type Mode = Raft;
    type Memory = RaftInvariants;

    forward_to_world!();

    fn may(&self, cluster: &impl Cluster<Raft>, server: NodeId, next: Next<'_, Raft>) -> bool {
        self.world.may(cluster, server, next)
    }

    fn within(&self, server: &Server) -> bool {
        let within = self.world.within(server);
        if within {
            let mut servers = self.servers.lock().expect("no thread panicked");
            if !servers.contains(server) {
                servers.insert(server.clone());
            }
        }
        within
    }
}

#[test]
fn reduction_loses_no_server_state() {
    let [whole, reduced] = [false, true].map(|reduced| {
        let servers = Arc::default();
        let plain = Unreduced {
            world: group(2, quick_or_full(2, 3), 1, 1, 1),
            reduced,
            servers: Arc::clone(&servers),
        };
        let explored = explore(plain, LIMITS);
        assert!(explored.complete, "{explored}");
        let servers = std::mem::take(&mut *servers.lock().expect("no thread panicked"));
        (explored.states, servers)
    });
    assert!(reduced.0 < whole.0, "{} of {} states", reduced.0, whole.0);
    assert!(
        reduced.1 == whole.1,
        "{} of {} servers",
        reduced.1.len(),
        whole.1.len()
    );
}
