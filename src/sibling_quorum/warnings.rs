//! Options that do not fit the network or the workload of a scenario.

use netsplit::{AnswerTimeout, Conditions, Config};

use super::SiblingQuorum;
use super::group_config::{Location, controllers, location_count, managing};

/// Round trips for which a lease must last: three for its own grant, three for the next one, and one until that is requested.
const LEASE_ROUND_TRIPS: u64 = 7;

/// The controllers of a location decide together, and must renew a lease before it ends.
pub(super) fn answer_timeouts(config: &Config<SiblingQuorum>) -> Vec<AnswerTimeout> {
    let options = &config.options;
    let timeouts = [
        ("register_timeout", options.register_timeout),
        ("lease", options.lease / LEASE_ROUND_TRIPS),
    ];
    let of_location = |at| {
        timeouts.map(|(option, round_trip)| {
            AnswerTimeout::of_majority(option, round_trip, controllers(config, Location(at)))
        })
    };
    (0..location_count(config)).flat_map(of_location).collect()
}

/// Key of an option, with the cause and the remedy.
type Warning = (&'static str, String);

pub(super) fn of_options(config: &Config<SiblingQuorum>, conditions: &Conditions) -> Vec<Warning> {
    let warnings = [
        missing_targets(config, conditions),
        long_watch(config, conditions),
    ];
    warnings.into_iter().flatten().collect()
}

/// Warns of subscribers that give up before they read the present value.
fn long_watch(config: &Config<SiblingQuorum>, conditions: &Conditions) -> Option<Warning> {
    let watch = config.options.watch;
    let help = format!(
        "a `watch` of a key that does not change takes {watch}, and times out: raise it, or lower `watch`"
    );
    let times_out = watch >= config.options.operation_timeout;
    (times_out && conditions.operations.contains(&"watch")).then_some(("operation_timeout", help))
}

/// Warns of operators' requests that concern no node.
fn missing_targets(config: &Config<SiblingQuorum>, conditions: &Conditions) -> Option<Warning> {
    let (targets, last) = (
        &config.options.admin_targets,
        managing(config).count() as u32,
    );
    let unknown = targets.iter().find(|number| !(1..=last).contains(*number));
    let mut operations = conditions.operations.iter();
    let operation = operations.find(|name| ["register", "remove"].contains(name));
    let help = match (unknown, operation) {
        (Some(number), _) => format!("there is no m{number}: write numbers from 1 to {last}"),
        (None, Some(name)) if targets.is_empty() => {
            format!(
                "it is empty, so every `{name}` is refused: write admin_targets = [{last}] for m{last}"
            )
        }
        (None, _) => return None,
    };
    Some(("admin_targets", help))
}
