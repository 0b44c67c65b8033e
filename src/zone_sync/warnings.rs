//! Options that do not fit the cluster, the network or the workload of a scenario.

use netsplit::kv::Value;
use netsplit::{Conditions, Config, NodeId};

use super::ZoneSync;
use super::frame::{FrameKind, Header};
use super::module::Module;
use super::options::{MIN_BUFFER_SIZE, Options, Overrides};
use super::rate_limit::recent_span;
use super::record::{Content, Record};

/// Key of an option, with the cause and what would be right.
type Warning = (&'static str, String);

pub(super) fn of_options(config: &Config<ZoneSync>, conditions: &Conditions) -> Vec<Warning> {
    let options = &config.options;
    let overrides = [
        ("keyval.overrides.on", &options.keyval.overrides),
        ("sticky.overrides.on", &options.sticky.overrides),
        ("limit.overrides.on", &options.limit.overrides),
    ];
    let ineffective = overrides
        .into_iter()
        .filter_map(|(option, overrides)| Some((option, ineffective(overrides, &config.servers)?)));
    let others = [
        large_records(options, conditions).or_else(|| small_window(conditions)),
        early_resends(options, conditions),
        long_leeway(options),
        short_counters(config, conditions),
    ];
    ineffective.chain(others.into_iter().flatten()).collect()
}

/// Reason why overrides change nothing on a node.
fn ineffective(overrides: &Overrides, servers: &[NodeId]) -> Option<String> {
    let names = format!("write names from n1 to n{}", servers.len());
    if let Some(node) = overrides.on.iter().find(|node| !servers.contains(node)) {
        return Some(format!("{node} is no server: {names}"));
    }
    let differs = overrides.absent || overrides.version || overrides.capacity > 0;
    match (overrides.on.is_empty(), differs) {
        (true, true) => Some(format!("the overrides apply to no node: {names}")),
        (false, false) => {
            Some("nothing differs on these nodes: set `absent`, `version` or `capacity`".into())
        }
        _ => None,
    }
}

/// Warns of values that fit into no frame.
fn large_records(options: &Options, conditions: &Conditions) -> Option<Warning> {
    let header_size = |operation: &&str| {
        let module = match *operation {
            "put" | "brief" => Module::Keyval,
            "visit" => Module::Sticky,
            _ => return None,
        };
        let zone = module.zone();
        Some(
            Header {
                zone,
                ..Header::without_zone(FrameKind::Live)
            }
            .size(),
        )
    };
    let header = conditions.operations.iter().filter_map(header_size).max()?;
    let bytes = conditions.value_bytes;
    let needed = header + Record::FIXED + Content::Value(Value { name: 0, bytes }).payload_size();
    let by_window = (conditions.stream_window as usize / 2).max(MIN_BUFFER_SIZE);
    let remedy = match (needed > options.buffer_size, needed > by_window) {
        (false, false) => return None,
        (true, false) => format!("raise it to {needed}"),
        (false, true) => format!(
            "a frame takes at most half of `window` under [network], so raise that to {}",
            2 * needed
        ),
        (true, true) => {
            format!("it must be {needed} or more, and `window` under [network] twice that")
        }
    };
    let help =
        format!("a value of {bytes} bytes fits into no frame, and is never replicated: {remedy}");
    Some(("buffer_size", help))
}

/// Warns of streams that cannot take a frame.
fn small_window(conditions: &Conditions) -> Option<Warning> {
    let help = format!(
        "a frame can have {MIN_BUFFER_SIZE} bytes with any buffer, and is never sent then: raise `window` under [network] to that"
    );
    ((conditions.stream_window as usize) < MIN_BUFFER_SIZE).then_some(("buffer_size", help))
}

/// Warns of a timeout that ends before any response can arrive.
fn early_resends(options: &Options, conditions: &Conditions) -> Option<Warning> {
    let round_trip = conditions.client_round_trip;
    let help = format!(
        "a round trip of a client takes {round_trip} or more, so every request is resent, and no delete or visit has a known outcome: raise it"
    );
    (round_trip >= options.request_timeout.max).then_some(("request_timeout", help))
}

/// Warns of lookups that time out while they wait for a record. The recovery phase has some with any mix.
fn long_leeway(options: &Options) -> Option<Warning> {
    let leeway = options.leeway;
    let help = format!(
        "a `find` of an absent key takes {leeway}, and times out: raise it, or lower `leeway`"
    );
    (leeway >= options.operation_timeout).then_some(("operation_timeout", help))
}

/// Warns of counters that expire while their admissions are recent.
fn short_counters(config: &Config<ZoneSync>, conditions: &Conditions) -> Option<Warning> {
    let limit = &config.options.limit;
    let needed = recent_span(config.options.lag());
    let is_shared = config.servers.len() > 1
        && limit.per_node_counters
        && conditions.operations.contains(&"call");
    let help = format!(
        "a counter can expire before its next update arrives, so other nodes count its requests twice or never: raise it to {needed}"
    );
    (is_shared && limit.ttl < needed).then_some(("limit.ttl", help))
}
