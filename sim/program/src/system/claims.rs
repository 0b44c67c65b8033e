//! The claims that only a system of real servers has: each server takes part, each check on the logs compares something, and each test
//! command ends.

use netsplit_testbed::run::Run;
use netsplit_testbed::run::claims::{ClaimKind, Claims, Evidence, WORKLOAD};
use netsplit_testbed::scenario::Setup;

use super::shared;
use crate::harness::composer::PATIENCE;

const NOTHING_TESTED: &str = "nothing was tested but that the servers keep running: no assertion held, and no test or test command passed. \
    Name the service that runs tests with `--test`, or give a class `tests`, or give the scenario `guarantees` and a `client`";

fn add_servers(claims: &mut Claims, shared: &shared::Run) {
    let system = &shared.system;
    for server in system.servers.keys().filter(|_| !system.is_driven) {
        let evidence = match system.asked.contains(server) && !system.options.is_autonomous() {
            _ if !shared.ready.contains(server) => Evidence::Lacking(format!(
                "{server} was never ready, so it took no part. If it waits for a command, give that a [[step]]"
            )),
            true => Evidence::counted(shared.answers.get(server).copied().unwrap_or(0), || {
                format!(
                    "{server} never answered a client, so nothing is known of its data. Raise `clients`, or leave its class out of `asks`"
                )
            }),
            false => Evidence::Count(1),
        };
        claims.add(ClaimKind::Server, server.to_string(), evidence);
    }
}

/// Adds them to a run. `has_checked` says whether a check of its guests has held that could have failed.
pub(super) fn add(setup: &Setup, run: &mut Run, shared: &shared::Run, has_checked: bool) {
    let (system, tested) = (&shared.system, &mut run.tested);
    add_servers(&mut tested.of_mode, shared);
    let mut has_compared = false;
    for (key, _, name, _) in system
        .options
        .nodes
        .values()
        .flat_map(|class| class.checks())
    {
        let lines = setup
            .events
            .iter()
            .zip(&tested.events)
            .find(|(event, _)| *event == name);
        let since = if tested.has_faults {
            " after the first fault"
        } else {
            ""
        };
        let why = || {
            format!(
                "the pattern of `{key}.{name}` matches no line of a log{since}, so it has checked nothing"
            )
        };
        let evidence = Evidence::counted(lines.map_or(0, |(_, count)| *count), why);
        has_compared |= evidence.count() > 0;
        tested
            .of_mode
            .add(ClaimKind::LogCheck, name.clone(), evidence);
    }
    for test in system.tests() {
        let (name, limit) = (&test.name, system.options.recovery * PATIENCE);
        let has_started = shared
            .composer
            .as_ref()
            .is_some_and(|composer| composer.has_started(name));
        let why = || match has_started {
            true => format!(
                "the test command `{name}` never ended by itself. If it needs more than {limit}, raise `recovery` under [options]"
            ),
            false => format!(
                "the test command `{name}` was never started: a run takes only some commands, so raise `seeds` or `duration`"
            ),
        };
        let evidence = Evidence::counted(tested.properties.held(name), why);
        tested.of_mode.add(ClaimKind::Command, test.name, evidence);
    }
    if let Some(suite) = &shared.suite {
        super::suite::add_claims(&mut tested.of_mode, &suite.rehearsal, &tested.properties);
    }
    if system.options.is_autonomous() {
        let evidence = Evidence::counted(u64::from(has_checked || has_compared), || {
            NOTHING_TESTED.to_owned()
        });
        tested.of_mode.add(ClaimKind::Workload, WORKLOAD, evidence);
    }
}
