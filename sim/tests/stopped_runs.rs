//! A run is a value: it can be stopped, varied, directed, observed and continued.

use netsplit::{NodeId, Span, Time};
use netsplit_testbed::Source;
use netsplit_testbed::journal::{self, Observation, Observed, Observer};
use netsplit_testbed::run::{Progress, Run, RunOptions, Runnable, Simulation, Stop, Verdict};
use netsplit_testbed::world::director::Order;
use netsplit_testbed::world::runtime::Backend;

const RAFT: &str = "mode = 'raft'
nodes = 3
seeds = '0..1'
duration = '2s'
workload = { clients = 2, rate = '50/s', mix = { put = 1, get = 1 } }
fault = [{ at = '1s', for = '300ms', crash = 'leader' }]";

fn raft() -> Box<dyn Runnable> {
    let source = Source::new("raft.toml", RAFT);
    netsplit_sim::modes::read(&netsplit_sim::modes::SHIPPED, &source).expect("it is valid")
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
fn stopped_run_obeys_its_director_when_it_continues() {
    let (scenario, mut options) = (raft(), RunOptions::default());
    let orders = options.orders();
    let mut simulation = scenario.start(0, options);
    let Progress::Stopped { at, .. } = simulation.advance(Stop::Time(millis(700))) else {
        panic!("the run has ended early");
    };
    orders.push(Order::Finish);
    assert_eq!(simulation.finish().ended, at);
}
