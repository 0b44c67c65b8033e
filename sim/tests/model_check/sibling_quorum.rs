//! Model checking of the sibling quorum: complete searches without violations, and a violation for each disabled rule.

use std::sync::{Arc, Mutex};

use hashbrown::HashSet;
use netsplit::small_world::{Bounds, Next, Often, Question, SmallWorld};
use netsplit::{Cluster, Config, InvariantViolation, NodeId};
use netsplit_sibling_quorum::log::{Log, Seq};
use netsplit_sibling_quorum::model_invariants::ModelInvariants;
use netsplit_sibling_quorum::options::TruncateLog;
use netsplit_sibling_quorum::{
    Message, Record, Rules, Server, SiblingQuorum, SiblingQuorumModel, Timer,
};
use netsplit_sim::small_world::explore;
use rustc_hash::FxBuildHasher;

use super::unreduced::forward_to_world;
use super::{LIMITS, violation};

/// A group with at most one message on each link.
fn group(backups: u32, updates: u32, promotions: u64, crashes: u8) -> SiblingQuorumModel {
    SiblingQuorumModel {
        backups,
        updates,
        promotions,
        heartbeats: Often::Never,
        resends: Often::Never,
        window: usize::MAX,
        rules: Rules::default(),
        bounds: Bounds {
            room: 1,
            ordered: false,
            doubles: 0,
            crashes,
            slow_disks: false,
        },
    }
}

/// Events that every model with a second primary reaches.
const EVENTS: [&str; 7] = [
    "suspects",
    "starts failover",
    "promotes",
    "promises",
    "becomes primary",
    "deposed",
    "rolls back",
];

/// Asserts that the search is complete, finds no violation, and reaches all these events.
#[track_caller]
fn assert_safe(world: SiblingQuorumModel) {
    let explored = explore(world, LIMITS);
    assert!(explored.complete, "{explored}");
    let mut missing = EVENTS
        .iter()
        .filter(|event| !explored.events.contains(event));
    assert_eq!(missing.next(), None, "{:?}", explored.events);
}

#[test]
fn three_primaries_with_one_backup_and_resends_are_safe() {
    let mut world = group(1, 1, 2, 0);
    (world.resends, world.bounds.room) = (Often::Always, 2);
    assert_safe(world);
}

#[test]
fn crash_of_any_server_is_safe() {
    let mut world = group(1, 1, 1, 1);
    (world.resends, world.heartbeats) = (Often::Always, Often::Always);
    assert_safe(world);
}

#[test]
fn crash_during_flush_is_safe() {
    let mut world = group(1, 1, 1, 1);
    world.bounds.slow_disks = true;
    assert_safe(world);
}

#[test]
fn duplicates_are_safe() {
    let mut world = group(1, 2, 1, 0);
    (world.bounds.room, world.bounds.doubles) = (2, 1);
    assert_safe(world);
}

#[test]
fn two_primaries_with_two_backups_are_safe() {
    let mut world = group(2, 1, 1, 0);
    world.bounds.room = 2;
    assert_safe(world);
}

/// The model with changed rules.
fn with_rules(world: SiblingQuorumModel, off: impl FnOnce(&mut Rules)) -> SiblingQuorumModel {
    let mut rules = world.rules.clone();
    off(&mut rules);
    SiblingQuorumModel { rules, ..world }
}

/// Asserts that the model with changed rules violates an invariant, and that the shortest trace has this many actions.
#[track_caller]
fn assert_violates(
    world: SiblingQuorumModel,
    invariant: &str,
    actions: usize,
    off: impl FnOnce(&mut Rules),
) {
    let explored = explore(with_rules(world, off), LIMITS);
    let Some(trace) = &explored.violation else {
        panic!("{explored}");
    };
    let mut broken = trace.broken.iter().map(|broken| broken.invariant);
    assert!(broken.any(|name| name == invariant), "{explored}");
    assert_eq!(trace.actions.len(), actions, "{explored}");
}

#[test]
fn every_disabled_rule_violates_its_invariant() {
    let one = || group(1, 1, 1, 1);
    let three = || group(3, 0, 1, 0);
    let agree = "accepted_updates_agree";
    let newest = "primary_completeness";
    assert_violates(one(), newest, 5, |rules| rules.quorum = false);
    assert_violates(three(), newest, 11, |rules| rules.fence = false);
    assert_violates(three(), newest, 11, |rules| rules.best_log = false);
    assert_violates(three(), newest, 9, |rules| rules.ask_quorum = false);
    assert_violates(one(), newest, 8, |rules| rules.durable = false);
    assert_violates(one(), "logs_match", 10, |rules| rules.no_log_gaps = false);
    assert_violates(one(), "logs_match", 9, |rules| {
        rules.truncate_log = TruncateLog::Never
    });
    assert_violates(one(), agree, 7, |rules| rules.roll_back = false);
    assert_violates(one(), "at_most_one_primary_per_epoch", 10, |rules| {
        rules.controllers_remember = false
    });
}

#[test]
fn shortest_trace_shows_missing_fence() {
    let world = with_rules(group(3, 0, 1, 0), |rules| rules.fence = false);
    insta::assert_snapshot!(violation(&explore(world, LIMITS)), @r"
    m1 receives from l1: g0 promote epoch 1, primary m1, backups m2 m3 m4 [becomes primary, epoch 1]
    m2 receives from m1: g0 replicate epoch 1, after 0@0: no-op, accepted 0
    m1 receives from m2: g0 confirmed epoch 1, matched 1, executed 0
    l1: CheckPrimary(GroupId(0)) fires [suspects m1, primary of epoch 1; starts failover, epoch 2]
    m3 receives from l1: g0 fence epoch 2
    l1 receives from m3: g0 fenced epoch 2, log ends 0@0
    m4 receives from l1: g0 fence epoch 2
    m4 receives from m1: g0 replicate epoch 1, after 0@0: no-op, accepted 0
    m1 receives from m4: g0 confirmed epoch 1, matched 1, executed 0 [serves, epoch 1]
    l1 receives from m4: g0 fenced epoch 2, log ends 0@0 [promotes m3, epoch 2]
    m3 receives from l1: g0 promote epoch 2, primary m3, backups m2 m4 m1 [promises, epoch 2; becomes primary, epoch 2]
    => primary_completeness: m3 is the primary of epoch 2 without no-op at 1@1, which was accepted in epoch 1
    ");
}

type Copies = HashSet<Vec<(Log, Seq)>, FxBuildHasher>;

/// The model without reductions of the state space. It records every combination of logs and accepted positions.
struct Unreduced {
    world: SiblingQuorumModel,
    reduced: bool,
    copies: Arc<Mutex<Copies>>,
}

impl SmallWorld for Unreduced {
    type Mode = SiblingQuorum;
    type Memory = ModelInvariants;

    forward_to_world!();

    fn may(
        &self,
        cluster: &impl Cluster<SiblingQuorum>,
        server: NodeId,
        next: Next<'_, SiblingQuorum>,
    ) -> bool {
        let nodes = cluster.up().filter_map(|(_, server)| match server {
            Server::Node(node) => node.replicas.first(),
            Server::Controller(_) => None,
        });
        let logs = nodes.map(|replica| (replica.durable.log.clone(), replica.accepted));
        self.copies
            .lock()
            .expect("no thread panicked")
            .insert(logs.collect());
        self.world.may(cluster, server, next)
    }

    fn within(&self, server: &Server) -> bool {
        self.world.within(server)
    }

    fn matters_among(
        &self,
        cluster: &impl Cluster<SiblingQuorum>,
        from: NodeId,
        to: NodeId,
        message: &Message,
    ) -> bool {
        !self.reduced || self.world.matters_among(cluster, from, to, message)
    }
}

#[test]
fn reduction_loses_no_log_state() {
    let [whole, reduced] = [false, true].map(|reduced| {
        let copies = Arc::default();
        let plain = Unreduced {
            world: group(1, 1, 1, 0),
            reduced,
            copies: Arc::clone(&copies),
        };
        let explored = explore(plain, LIMITS);
        assert!(explored.complete, "{explored}");
        let copies = std::mem::take(&mut *copies.lock().unwrap());
        (explored.states, copies)
    });
    assert!(reduced.0 < whole.0, "{} of {} states", reduced.0, whole.0);
    let missed: Vec<_> = whole.1.difference(&reduced.1).collect();
    assert!(missed.is_empty(), "{missed:?}");
}
