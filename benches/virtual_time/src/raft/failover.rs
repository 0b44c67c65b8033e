//! Time without commits after the loss of a leader.

use netsplit::{Effect, NodeId, Outcome, Span, Time, kv};
use netsplit_raft::log::Index;
use netsplit_raft::{Event, Raft, Response, Server};
use netsplit_testbed::world::Inspector;

use crate::run::{cells, millis, read, run};

/// Number of runs. The time depends on the state of the election timers when the leader is lost.
const SEEDS: u64 = 200;

/// Ways to lose the leader, each with its fault.
pub(crate) const FAULTS: [(&str, &str); 3] = [
    ("dies", "crash = \"leader\""),
    ("is cut off", "partition = [\"leader\", \"others\"]"),
    ("quits", "stop = \"leader\""),
];

/// A row of the table.
pub(crate) fn row((name, fault): (&str, &str)) -> String {
    let mut times: Vec<Span> = (0..SEEDS).map(|seed| failover(fault, seed)).collect();
    times.sort_unstable();
    format!("| {name} | {} |\n", cells(&times, [50, 99, 100], millis))
}

/// Time from the fault until a client has the response to a write that the next leader appended.
fn failover(fault: &str, seed: u64) -> Span {
    let scenario = format!(
        r#"
        mode = "raft"
        nodes = 5
        seeds = "0..1"
        duration = "8s"
        [network]
        latency = "1ms..5ms"
        [workload]
        clients = 20
        rate = "200/s"
        keys = 100
        mix = {{ put = 1 }}
        [[fault]]
        at = "2s..4s"
        for = "1m"
        {fault}
        "#
    );
    let mut observer = ElectionObserver::default();
    let result = run(&read(scenario), seed, &mut observer);
    let lost = result.faults[0].at;
    let election = observer.elections.iter().find(|(at, _)| *at >= lost);
    let (_, inherited) = election.expect("another leader is elected");
    // A revision is the index of its entry. Responses to the old leader's entries come at arbitrary times.
    let operations = result.history.operations().iter();
    let responses = operations.filter_map(|operation| match &operation.ended {
        Some((moment, Outcome::Ok(Response::Store(kv::Response::Written(revision)))))
            if revision.0 > inherited.0 =>
        {
            Some(moment.at)
        }
        _ => None,
    });
    responses
        .min()
        .expect("the new leader commits a write")
        .since(lost)
}

/// Observer of the elections that are won.
#[derive(Default)]
struct ElectionObserver {
    /// Whether the present step wins an election.
    has_won: bool,
    /// Time of each, and the last index of the winner's log.
    elections: Vec<(Time, Index)>,
}

impl Inspector<Raft> for ElectionObserver {
    fn on_effect(&mut self, _: Time, _: NodeId, effect: &Effect<Raft>) {
        self.has_won |= matches!(effect, Effect::Note(Event::BecomesLeader(_)));
    }

    fn on_step(&mut self, at: Time, _: NodeId, server: &Server) {
        if std::mem::take(&mut self.has_won) {
            self.elections.push((at, server.durable.log.last().index));
        }
    }
}
