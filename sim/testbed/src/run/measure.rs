//! Measurement of one run from an instant on.

use netsplit::{Kinds, Mode, Outcome, Span, Time};

use crate::performance::Performance;
use crate::quality::staleness;
use crate::scenario::Scenario;
use crate::world::nodes::meter::Readings;
use crate::world::runtime::Runtime;
use crate::world::{RunResult, Traffic, World};

/// Measurements of one run.
#[derive(Clone, Debug)]
pub struct Measured {
    /// Latencies of successful operations, ascending.
    pub latencies: Vec<Span>,
    /// Staleness of each write: time from its acknowledgement until the start of the last read that did not show it.
    pub seen: Vec<Span>,
    /// Longest time without a successful operation.
    pub silent: Span,
    /// Flushes.
    pub flushes: u64,
    /// Messages by kind.
    pub sent: Vec<(&'static str, Traffic)>,
}

/// Runs a scenario without checkers, and measures it from an instant on.
pub fn measure<M: Mode>(
    scenario: &Scenario<M>,
    seed: u64,
    from: Span,
    runtime: Runtime,
) -> Measured {
    let from = Time::ZERO + from;
    let world = World::new(scenario, seed, runtime);
    let outcomes = world.without_checks().counting_from(from).run();
    let (mut latencies, mut ends) = (Vec::new(), vec![from, outcomes.ended]);
    for operation in outcomes.history.operations() {
        if let Some((moment, Outcome::Ok(_))) = &operation.ended
            && moment.at >= from
        {
            latencies.push(moment.at.since(operation.invoked.at));
            ends.push(moment.at);
        }
    }
    latencies.sort_unstable();
    ends.sort_unstable();
    let silent = ends.windows(2).map(|pair| pair[1].since(pair[0])).max();
    let kinds = <M::Message as Kinds>::KINDS.iter().copied();
    Measured {
        latencies,
        seen: staleness::lags(
            scenario,
            &outcomes.history,
            &outcomes.log,
            (from, outcomes.ended),
        ),
        silent: silent.unwrap_or_default(),
        flushes: outcomes.flushes,
        sent: kinds.zip(outcomes.messages).collect(),
    }
}

/// Runs a world of a scenario with a meter, whose window is the fault phase from an instant on.
pub(super) fn metered<M: Mode>(
    scenario: &Scenario<M>,
    from: Span,
    world: World<'_, M>,
) -> (RunResult<M>, Performance) {
    let from = from.min(scenario.length);
    let readings = Readings::new(Time::ZERO + from..Time::ZERO + scenario.length);
    let (result, mut readings) = world.run_metered(readings);
    // Only real servers have another origin, and of these the meter follows no writes.
    readings.window = result.origin + from..result.origin + scenario.length;
    let (operations, readings) = (
        (&scenario.operations[..], result.history.headers()),
        (readings, M::REPLICATION.is_some()),
    );
    let performance = Performance::new(scenario, operations, readings, result.ended);
    (result, performance)
}
