//! A run is a value: it can be stopped, varied, forked, directed, observed and continued.

use std::cell::Cell;

use netsplit::{Mode, NodeId, Span, Time};
use netsplit_raft::Raft;
use netsplit_sim::modes::SHIPPED;
use netsplit_testbed::Source;
use netsplit_testbed::journal::{self, Observation, Observed, Observer};
use netsplit_testbed::run::{
    Measures, Progress, Run, RunOptions, Runnable, Simulation, Stop, Verdict,
};
use netsplit_testbed::scenario::Scenario;
use netsplit_testbed::world::director::Order;
use netsplit_testbed::world::runtime::Backend;

use crate::common::{read_valid, violated};

const RAFT: &str = "mode = 'raft'
nodes = 3
seeds = '0..1'
duration = '2s'
workload = { clients = 2, rate = '50/s', mix = { put = 1, get = 1 } }
fault = [{ at = '1s', for = '300ms', crash = 'leader' }]";

/// Followers acknowledge entries that they have not flushed, and all servers lose power.
const LOST_WRITE: &str = "mode = 'raft'
nodes = 3
seeds = '3..4'
duration = '3s'
bug = 'loses_append_flush'
workload = { clients = 2, rate = '20/s', keys = 2, mix = { put = 1, get = 1 } }
expect = { invariants = false, violated = 'linearizable' }
fault = [
    { at = '1.5s', for = '600ms', power_loss = 'leader' },
    { at = '1.5s', for = '10ms', power_loss = 'follower' },
    { at = '1.5s', for = '10ms', power_loss = 'follower' },
]";

fn raft() -> Box<dyn Runnable> {
    read_valid(&Source::new("raft.toml", RAFT))
}

fn millis(millis: u64) -> Time {
    Time::ZERO + Span::millis(millis)
}

/// What these tests keep of an observation.
#[derive(Clone, Copy, PartialEq, Debug)]
enum What {
    Sent(journal::MessageId),
    Received(journal::MessageId),
    Event(usize),
    Role(Option<usize>),
    Fault(usize, bool),
}

#[derive(PartialEq, Debug)]
struct Seen {
    step: u64,
    at: Time,
    node: Option<NodeId>,
    what: What,
}

#[derive(Default)]
struct Collector {
    step: u64,
    seen: Vec<Seen>,
}

impl Observer for Collector {
    fn observe(&mut self, observation: &Observation<'_>) {
        let what = match observation.what {
            Observed::Step(number) => return self.step = number,
            Observed::Send { message, .. } => What::Sent(message.id),
            Observed::Arrival {
                message,
                loss: None,
            } => What::Received(message.id),
            Observed::Event(kind) => What::Event(kind),
            Observed::Role { role, .. } => What::Role(role),
            Observed::FaultPart { fault, is_on } => What::Fault(fault, is_on),
            _ => return,
        };
        let (step, at, node) = (self.step, observation.at, observation.node);
        self.seen.push(Seen {
            step,
            at,
            node,
            what,
        });
    }
}

/// A run to which `act` does something, and its observations.
fn observed(backend: Backend, act: impl FnOnce(&mut dyn Simulation)) -> (Run, Vec<Seen>) {
    let scenario = raft();
    let (run, collector) = journal::observe(Collector::default(), || {
        let mut simulation = scenario.start(0, RunOptions::on(backend));
        act(&mut *simulation);
        simulation.finish()
    });
    (run, collector.seen)
}

#[test]
fn runs_stopped_ten_times_on_one_thread_have_the_digests_of_unbroken_ones() {
    let scenario = raft();
    let unbroken = [0, 1].map(|seed| scenario.run(seed, Backend::Default));
    let [mut by_step, mut by_time] = [0, 1].map(|seed| scenario.start(seed, RunOptions::default()));
    for stop in 0..10 {
        let (last, until) = (unbroken[0].events * stop / 10, millis(200 * stop));
        let progress = by_step.advance(Stop::Step(last));
        assert!(matches!(progress, Progress::Stopped { step, .. } if step == last));
        let progress = by_time.advance(Stop::Time(until));
        assert!(matches!(progress, Progress::Stopped { at, .. } if at <= until));
    }
    assert_eq!(by_step.advance(Stop::End), Progress::Over);
    assert_eq!(by_step.advance(Stop::Step(u64::MAX)), Progress::Over);
    for (stopped, unbroken) in [by_step, by_time].into_iter().zip(unbroken) {
        let run = stopped.finish();
        assert_eq!(
            (run.digest, run.verdict()),
            (unbroken.digest, Verdict::Holds)
        );
    }
}

#[test]
fn vary_keeps_the_steps_before_it_and_changes_later_ones() {
    const STEP: u64 = 200;
    for backend in [Backend::Default, Backend::Madsim] {
        if raft().refuses(backend).is_some() {
            continue;
        }
        let varied = |salt| {
            observed(backend, |simulation| {
                let progress = simulation.advance(Stop::Step(STEP));
                assert_eq!(progress == Progress::Deferred, backend == Backend::Madsim);
                simulation.vary(salt);
            })
        };
        let (plain, [first, again, other]) = (observed(backend, |_| {}), [1, 1, 2].map(varied));
        let head = plain.1.partition_point(|seen| seen.step <= STEP);
        assert!(head > 100 && first.1[..head] == plain.1[..head] && first.1 != plain.1);
        assert_eq!(first.0.digest, again.0.digest);
        assert_ne!(first.0.digest, other.0.digest);
    }
}

#[test]
fn each_arrival_has_the_id_of_one_earlier_send() {
    for backend in [Backend::Default, Backend::Madsim] {
        if raft().refuses(backend).is_some() {
            continue;
        }
        let mut under_way = std::collections::BTreeSet::new();
        for seen in observed(backend, |_| {}).1 {
            match seen.what {
                What::Sent(id) => assert!(under_way.insert(id), "{seen:?}"),
                What::Received(id) => assert!(under_way.remove(&id), "{seen:?}"),
                _ => {}
            }
        }
    }
}

#[test]
fn observer_of_a_stopped_run_gets_only_the_later_steps() {
    let (scenario, whole) = (raft(), observed(Backend::Default, |_| {}));
    let mut simulation = scenario.start(0, RunOptions::default());
    simulation.advance(Stop::Step(200));
    let (run, later) = journal::observe(Collector::default(), || simulation.finish());
    assert_eq!(run.digest, whole.0.digest);
    let is_late_send = |seen: &&Seen| seen.step > 200 && matches!(seen.what, What::Sent(_));
    let expected = Vec::from_iter(whole.1.iter().filter(is_late_send));
    assert!(!expected.is_empty() && later.seen.iter().all(|seen| seen.step > 200));
    assert_eq!(
        Vec::from_iter(later.seen.iter().filter(is_late_send)),
        expected
    );
}

#[test]
fn later_faults_can_be_dropped() {
    let (run, _) = observed(Backend::Default, |simulation| {
        simulation.advance(Stop::Time(millis(900)));
        simulation.drop_later_faults();
    });
    assert!(run.faults.is_empty(), "{:?}", run.faults);
}

#[test]
fn observer_gets_messages_events_roles_and_faults_and_changes_nothing() {
    let (scenario, (run, seen)) = (raft(), observed(Backend::Default, |_| {}));
    assert_eq!(run.digest, scenario.run(0, Backend::Default).digest);
    let count = |is: &dyn Fn(What) -> bool| seen.iter().filter(|seen| is(seen.what)).count() as u64;
    assert_eq!(count(&|what| matches!(what, What::Sent(_))), run.messages);
    assert!((1..run.messages).contains(&count(&|what| matches!(what, What::Received(_)))));
    assert!(count(&|what| matches!(what, What::Event(_))) > 0);
    let leader = scenario
        .setup()
        .roles
        .iter()
        .position(|role| *role == "leader");
    assert!(count(&|what| what == What::Role(leader)) >= 2);
    let faults = seen.iter().filter_map(|seen| match seen.what {
        What::Fault(0, is_on) => Some((seen.at, is_on)),
        _ => None,
    });
    assert_eq!(
        Vec::from_iter(faults),
        [(millis(1000), true), (millis(1300), false)]
    );
}

#[test]
fn stopped_run_obeys_an_order_when_it_continues() {
    let scenario = raft();
    let mut simulation = scenario.start(0, RunOptions::default());
    let Progress::Stopped { at, .. } = simulation.advance(Stop::Time(millis(700))) else {
        panic!("the run has ended early");
    };
    simulation.order(Order::Finish);
    assert_eq!(simulation.finish().ended, at);
}

/// Forks a run before its first step, at so many stops, and after its last step. At each stop a varied fork runs first, which
/// shows whether forks share anything.
fn assert_forks_equal_the_unbroken_run(source: &Source, stops: u64) {
    let scenario = read_valid(source);
    let seed = scenario.seeds().start;
    let unbroken = scenario.run(seed, Backend::Default);
    let mut original = scenario.start(seed, RunOptions::default());
    let mut forks = vec![original.fork()];
    for stop in 1..=stops {
        original.advance(Stop::Step(unbroken.events * stop / (stops + 1)));
        forks.push(original.fork().fork());
        let mut varied = original.fork();
        varied.vary(stop);
        varied.advance(Stop::End);
    }
    assert_eq!(original.advance(Stop::End), Progress::Over);
    forks.push(original.fork());
    for simulation in [original].into_iter().chain(forks) {
        let run = simulation.finish();
        assert_eq!(
            (run.digest, violated(&run)),
            (unbroken.digest, violated(&unbroken)),
            "{}",
            source.text
        );
    }
}

#[test]
fn forks_of_raft_and_their_original_have_the_digest_of_an_unbroken_run() {
    // The first bug has no state, and the second has.
    for bug in [
        "",
        "bug = 'loses_append_flush'",
        "bug = 'responds_to_retries'",
    ] {
        let source = Source::new("raft.toml", format!("{RAFT}\n{bug}"));
        assert_forks_equal_the_unbroken_run(&source, 10);
    }
}

#[test]
fn forks_of_generated_scenarios_have_the_digest_of_an_unbroken_run_in_every_mode() {
    for mode in SHIPPED {
        for seed in 0..2 {
            let source = mode.draw(seed, None).expect("a scenario");
            assert_forks_equal_the_unbroken_run(&source, 2);
        }
    }
}

#[test]
fn fork_inherits_earlier_calls_and_shares_no_later_ones() {
    let scenario = raft();
    let crash = || Order::Strike("crash".into(), Box::new(scenario.fault_specs()[0].clone()));
    // A run with a meter is repeated and not cloned, and so is one on madsim.
    for (backend, measures) in [
        (Backend::Default, Measures::Nothing),
        (Backend::Default, Measures::Performance),
        (Backend::Madsim, Measures::Nothing),
    ] {
        if scenario.refuses(backend).is_some() {
            continue;
        }
        let stopped = || {
            let mut simulation = scenario.start(0, RunOptions::on(backend).measuring(measures));
            simulation.advance(Stop::Step(100));
            simulation.vary(1);
            simulation.drop_later_faults();
            simulation.advance(Stop::Time(millis(600)));
            simulation.order(crash());
            simulation.advance(Stop::Time(millis(1500)));
            // This order still waits at the fork.
            simulation.order(crash());
            simulation
        };
        let ended_early = |mut simulation: Box<dyn Simulation + '_>| {
            simulation.order(Order::Recover);
            simulation.finish().digest
        };
        let (whole, short) = (stopped().finish(), ended_early(stopped()));
        assert_eq!(whole.faults.len(), 2);
        assert_ne!(whole.digest, short);
        let original = stopped();
        assert_eq!(ended_early(original.fork()), short);
        let fork = original.fork();
        assert_eq!(original.finish().digest, whole.digest);
        assert_eq!(fork.finish().digest, whole.digest);
    }
}

#[test]
fn observer_sees_nothing_of_the_steps_that_a_fork_repeats() {
    let text = "mode = 'caspaxos'\nnodes = 3\nseeds = '0..1'\nduration = '2s'\nworkload = { clients = 2, rate = '100/s', mix = { put = 1 } }";
    let scenario = read_valid(&Source::new("caspaxos.toml", text));
    let mut original = scenario.start(0, RunOptions::default());
    original.advance(Stop::Step(200));
    let (_, of_fork) = journal::observe(Collector::default(), || original.fork().finish());
    assert!(!of_fork.seen.is_empty() && of_fork.seen.iter().all(|seen| seen.step > 200));
}

#[test]
fn fork_of_raft_repeats_no_operation() {
    thread_local! {
        static INVOKED: Cell<u64> = const { Cell::new(0) };
    }
    let source = Source::new("raft.toml", format!("{RAFT}\nbug = 'loses_append_flush'"));
    let mut scenario = Scenario::<Raft>::read(&source).expect("it is valid");
    scenario.request = Some(|_, _| {
        INVOKED.update(|count| count + 1);
        None
    });
    let mut original = scenario.start(0, RunOptions::default());
    original.advance(Stop::Time(millis(900)));
    assert!(INVOKED.take() > 0);
    let mut fork = original.fork();
    fork.advance(Stop::Time(millis(900)));
    assert_eq!(INVOKED.get(), 0);
}

#[test]
fn stopped_run_tells_whether_its_history_violates_linearizability() {
    let scenario = read_valid(&Source::new("lost.toml", LOST_WRITE));
    let at = scenario.run(3, Backend::Default).violations[0].at;
    let mut simulation = scenario.start(3, RunOptions::default());
    simulation.advance(Stop::Time(millis(1500)));
    assert!(!simulation.violates_linearizability());
    simulation.advance(Stop::Time(at));
    assert!(simulation.violates_linearizability());
    assert_eq!(violated(&simulation.finish())[0], "linearizable");
}

#[test]
fn every_bug_of_a_mode_with_cloning_can_be_cloned() {
    fn assert_cloneable<M: Mode>() {
        assert!(M::EXTRAS.cloning.is_some(), "{}", M::NAME);
        for injected in M::BUGS {
            let bug = (injected.plant)();
            let is_cloneable = size_of_val(&*bug) == 0 || bug.try_clone().is_some();
            assert!(is_cloneable, "{} is not `Cloneable`", injected.name);
        }
    }
    assert_cloneable::<Raft>();
    assert_cloneable::<netsplit::ravel::Ravel>();
    assert_cloneable::<netsplit::session_data::SessionData>();
    assert_cloneable::<netsplit::sibling_quorum::SiblingQuorum>();
    assert_cloneable::<netsplit::sticky_session::StickySession>();
    assert_cloneable::<netsplit::zone_sync::ZoneSync>();
}
