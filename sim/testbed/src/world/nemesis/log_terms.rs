//! Logs what the mode says about its guarantees: when the cluster was up, and despite which faults each of them holds.

use netsplit::{Mode, OpKind, ServerFault, Span, Time};

use crate::panics;
use crate::setup::{Scenario, Setup};
use netsplit_checkers::fault_log::FaultLog;
use netsplit_checkers::history::History;

/// Round trips that servers may need after the first response, to connect and to hear of leaders.
const STARTUP_ROUND_TRIPS: u64 = 8;

/// Completes the fault log of a finished run.
pub(crate) fn log_terms<M: Mode>(scenario: &Scenario<M>, history: &History<M>, log: &mut FaultLog) {
    let mut first_response = Time::NEVER;
    for operation in history.headers() {
        let returned = operation.returned().map(|moment| moment.at);
        if scenario.workload.kinds[usize::from(operation.operation)] != OpKind::Admin {
            first_response = returned.map_or(first_response, |at| at.min(first_response));
            continue;
        }
        // Servers may go on with a request that its operator has given up.
        let given_up = operation.ended.map_or(Time::NEVER, |(moment, _)| moment.at);
        let until = returned.unwrap_or(given_up + scenario.contract.recovery_timeout);
        log.operator_requested(operation.invoked.at, until);
    }
    // A start that was slow so far goes on slowly, and the timers of a mode leave its messages out.
    let messages = slowest_round_trip(scenario) * STARTUP_ROUND_TRIPS;
    let served =
        (first_response < Time::NEVER).then(|| first_response.since(Time::ZERO) * 2 + messages);
    let config = &scenario.config;
    // If the mode panics here, every fault goes on excusing the guarantees that are left.
    panics::of(&mut || {
        for guarantee in &M::promises(config) {
            let rest = M::startup_time(config, guarantee).map(|it| scenario.clock.on_slowest(it));
            let startup = served.zip(rest).map(|(served, rest)| served + rest);
            let holds_despite = |fault| {
                M::holds_despite(config, guarantee, fault) && !strains_quorum(scenario, fault)
            };
            log.set_terms(guarantee.name(), startup, &holds_despite);
        }
    });
}

/// Whether a fault takes a voter away on a network whose slowest round trips miss the timeout of the vote. Without a spare voter,
/// each slow message costs a round.
fn strains_quorum(setup: &Setup, fault: ServerFault) -> bool {
    let ServerFault::Down(server) = fault else {
        return false;
    };
    let round_trip = slowest_round_trip(setup);
    setup.contract.answer_timeouts.iter().any(|it| {
        let needs_majority = (it.answers + 1) * 2 > it.among.len();
        needs_majority && it.round_trip <= round_trip && it.among.contains(&server)
    })
}

fn slowest_round_trip(setup: &Setup) -> Span {
    let between = setup.network.between.iter().map(|(.., it)| it.max());
    between.fold(setup.network.latency.max(), Span::max) * 2
}
