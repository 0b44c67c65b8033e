//! Scenarios from seeds: the system of a file, under random faults of the kinds that it should survive.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use netsplit::{NodeId, Span, SpanRange};
use netsplit_histories::InputLimit;
use netsplit_testbed::Source;
use netsplit_testbed::generate::DenseFaults;
use netsplit_testbed::scenario::ScenarioError;
use netsplit_testbed::scenario::document::{Document, merge};
use toml::{Table, Value};

use super::options::Options;
use super::scenario::SystemScenario;
use crate::clients::Start;
use crate::file::{invalid, place};
use crate::maelstrom::sweep::{Choices, is_dense};
use crate::text::joined;

/// Every so many seeds one has no faults.
const FAULT_FREE: u64 = 16;
/// The faults of a scenario.
const FAULT_COUNT: RangeInclusive<u64> = 2..=6;

/// Faults by name, each with the ways to write it. `ONE` stands for a random server or for a role.
const FAULTS: &[(&str, &[&str])] = &[
    (
        "partition",
        &[
            "partition = [ONE, 'others']",
            "partition = [ONE, 'others']",
            "partition = 'halves'",
            "partition = 'bridge'",
        ],
    ),
    (
        "partition_one_way",
        &[
            "partition_one_way = { from = ONE, to = 'others' }",
            "partition_one_way = { from = 'others', to = ONE }",
        ],
    ),
    (
        "slow_link",
        &[
            "slow_link = { from = ONE, factor = 100 }",
            "slow_link = { from = 'all', factor = 20 }",
        ],
    ),
    (
        "clog",
        &[
            "clog = { from = ONE, to = 'others' }",
            "clog = { from = 'others', to = ONE }",
        ],
    ),
    (
        "loss",
        &[
            "flaky_link = { from = 'all', to = 'all', loss = 0.05 }",
            "flaky_link = { from = 'all', to = 'all', loss = 0.2 }",
        ],
    ),
    (
        "reset_streams",
        &[
            "reset_streams = { from = 'all', to = 'all' }",
            "reset_streams = { from = 'clients', to = 'all' }",
        ],
    ),
    (
        "stall_streams",
        &["stall_streams = { from = ONE, to = 'others' }"],
    ),
    (
        "pause",
        &["pause = ONE", "pause = ONE", "pause = 'majority'"],
    ),
    (
        "crash",
        &[
            "crash = ONE",
            "crash = 'majority'",
            "crash = 'all'",
            "crash_at = { on = ONE, after = 'write' }",
        ],
    ),
    ("stop", &["stop = ONE", "stop = ONE", "stop = 'all'"]),
    (
        "power_loss",
        &[
            "power_loss = ONE",
            "power_loss = 'majority'",
            "power_loss = 'all'",
        ],
    ),
    (
        "slow_disk",
        &[
            "slow_disk = { on = ONE, factor = 200 }",
            "slow_disk = { on = 'all', factor = 30 }",
        ],
    ),
    ("stall_disk", &["stall_disk = ONE"]),
    ("disk_full", &["disk_full = ONE"]),
    ("fail_writes", &["fail_writes = ONE"]),
    ("failed_fsync", &["failed_fsync = ONE"]),
    ("lying_fsync", &["lying_fsync = 'n1'"]),
    ("wipe", &["wipe = 'n1'"]),
    ("corrupt_disk", &["corrupt_disk = 'n1'"]),
    (
        "step_clock",
        &[
            "step_clock = { on = ONE, by = '-2s' }",
            "step_clock = { on = ONE, by = '5s' }",
        ],
    ),
    ("freeze_clock", &["freeze_clock = ONE"]),
];

pub(super) fn fault_names() -> Vec<&'static str> {
    FAULTS.iter().map(|it| it.0).collect()
}

/// Checks the names under `survives`.
pub(super) fn check_faults(names: &[&str]) -> Result<(), String> {
    let known = fault_names();
    match names.iter().find(|name| !known.contains(name)) {
        Some(name) => Err(format!(
            "sweeps have no fault `{name}`; use any of {}",
            known.join(", ")
        )),
        None => Ok(()),
    }
}

/// The file that the option `file` names, with the other options set in it. One that is not on disk comes as `text`.
pub(super) fn original(
    lines: &[String],
    drivers: Option<Start>,
) -> Result<SystemScenario, ScenarioError> {
    let given = Source::new("--option", lines.join("\n"));
    let mut changes = Document::read(&given)?.0;
    let Some(Value::String(path)) = changes.remove("file") else {
        let error = ScenarioError::new(
            &given,
            None,
            "a sweep of the mode `system` needs a scenario that describes the system",
        );
        return Err(error.help(
            "give the file in place of the mode, as in `sweep scenarios/systems/etcd.toml`",
        ));
    };
    let mut source = match changes.remove("text") {
        Some(Value::String(text)) => Source::new(path, text),
        _ => {
            let unreadable = |error| ScenarioError::new(&given, None, format!("{path}: {error}"));
            let mut file = std::fs::File::open(&path).map_err(unreadable)?;
            InputLimit::SCENARIO.read(&path, None, &mut file)?
        }
    };
    if !changes.is_empty() {
        let mut document = Document::read(&source)?;
        merge(
            &mut document.0,
            Table::from_iter([("options".to_owned(), changes.into())]),
        );
        source.text = document.write("");
    }
    SystemScenario::read(&source, drivers)
}

/// A sentence for each setting of a file that the scenarios of its sweep lack.
pub(super) fn left_out(original: &SystemScenario) -> Vec<String> {
    let ((source, options, servers), setup) = (original.parts(), original.setup());
    let names = options.survives.names();
    let quoted =
        |names: BTreeSet<&str>| (!names.is_empty()).then(|| format!("`{}`", joined(names, "`, `")));
    let is_generated = |key: &str| {
        let mut ways = names.iter().flat_map(|name| ways(name, options, servers));
        ways.any(|way| way.split(' ').next() == Some(key))
    };
    let own = setup.faults.iter().zip(&setup.fault_keys);
    let own = own.filter(|(spec, key)| !spec.is_step() && !is_generated(key));
    let is_written = place(source, &["options", "survives"]).is_some();
    let unfit = names
        .iter()
        .filter(|it| is_written && ways(it, options, servers).is_empty());
    let sentences = [
        quoted(setup.expect.violated.iter().copied().collect()).map(|names| {
            format!("the file expects its own faults to violate {names}; the sweep has others, and reports each violation as a failure")
        }),
        quoted(own.map(|it| *it.1).collect()).map(|names| {
            format!("the sweep replaces the faults of the file by those under `survives`, and so has no {names}")
        }),
        quoted(unfit.copied().collect()).map(|names| format!("the sweep has no {names}: that needs more servers")),
    ];
    sentences.into_iter().flatten().collect()
}

/// The ways to write a kind of fault that fit a system.
fn ways(name: &str, options: &Options, servers: &[NodeId]) -> Vec<&'static str> {
    let needs_peer = |way: &str| {
        ["others", "halves", "'all', to = 'all'"]
            .iter()
            .any(|it| way.contains(it))
    };
    // Another server may write nothing.
    let is_durable = options.guarantees.names().contains(&"durable");
    let fits = |way: &&str| {
        (servers.len() > 1 || !needs_peer(way))
            && (servers.len() > 2 || !way.contains("bridge"))
            && (is_durable || !way.contains("crash_at"))
    };
    let all = FAULTS.iter().filter(|it| it.0 == name).flat_map(|it| it.1);
    all.copied().filter(fits).collect()
}

/// Varies the latency and the time of a sync, unless the file sets them, or has a bound that depends on them.
fn with_delays(mut document: Document, choices: &mut Choices) -> Document {
    let has = |path: &[&str]| document.at(path).is_some();
    let bounds = ["unavailable", "recovers_within", "rate", "latency"];
    let is_fixed = has(&["machine"]) || bounds.iter().any(|it| has(&["expect", it]));
    let has_latency = has(&["network", "latency"]);
    let delays = [
        (
            ["network", "latency"],
            choices.one(&["100us..1ms", "1ms..5ms", "1ms..5ms", "5ms..20ms"]),
            false,
        ),
        // A slow way to the clients would hide stale reads. The `latency` of a file is that of its clients too.
        (["network", "client_latency"], "100us..500us", has_latency),
        (
            ["disk", "flush"],
            choices.one(&["200us..1ms", "1ms..5ms", "5ms..30ms"]),
            false,
        ),
    ];
    for (path, value, is_implied) in delays {
        if !is_fixed && !is_implied && document.at(&path).is_none() {
            document = document.with(&path, Some(value.into()));
        }
    }
    document
}

/// Gives faults the `id`s that no step has, if steps name theirs.
fn give_ids(faults: &mut [Table], document: &Document) {
    let steps = document.at(&["step"]).and_then(Value::as_array);
    let steps = steps.map_or(&[][..], Vec::as_slice);
    let ids = steps.iter().filter_map(|it| it.get("id")?.as_integer());
    // A step without an `id` takes the one after that of the table before it.
    if let Some(last) = ids.max() {
        for (fault, id) in faults.iter_mut().zip(last + steps.len() as i64..) {
            fault.insert("id".into(), id.into());
        }
    }
}

/// The scenario of a seed. It is the original with other faults, and without `violated`, which is about those of the file.
pub(super) fn scenario(original: &SystemScenario, seed: u64) -> Result<Source, ScenarioError> {
    let (source, options, servers) = original.parts();
    let names = options.survives.names();
    if !names.is_empty() && names.iter().all(|it| ways(it, options, servers).is_empty()) {
        let help = "these faults need several servers: add servers, or a fault such as `crash`";
        return Err(invalid(source, &["survives"], help));
    }
    let mut choices = Choices::of(seed);
    let mut document = with_delays(
        Document::read(source)?.with_faults(Vec::new()),
        &mut choices,
    );
    if document.at(&["expect", "violated"]).is_some() {
        document = document
            .with(&["expect", "violated"], None)
            .with(&["expect", "beyond_fault_model"], Some(true.into()));
    }
    let seeds = format!("{seed}..{}", seed.saturating_add(1));
    document = document.with(&["seeds"], Some(seeds.into()));
    if seed % FAULT_FREE != FAULT_FREE - 1 {
        let mut faults = match is_dense(seed) {
            true => dense_faults(seed, options, servers, original.duration())?,
            false => faults(&mut choices, options, servers, original.duration()),
        };
        give_ids(&mut faults, &document);
        document = document
            .with_faults(faults)
            .with(&["expect", "all_faults"], Some(false.into()));
    }
    let story = format!("Generated from {} with seed {seed}.", source.path);
    Ok(Source::new(
        format!("system-{seed}.toml"),
        document.write(&story),
    ))
}

/// Many short faults, after a first fifth without any.
fn dense_faults(
    seed: u64,
    options: &Options,
    servers: &[NodeId],
    duration: Span,
) -> Result<Vec<Table>, ScenarioError> {
    let names = options.survives.names();
    // These would take the disk of one server after another.
    let survives = |key: &str| {
        names.contains(&key) && !["wipe", "corrupt_disk", "failed_fsync"].contains(&key)
    };
    let within = SpanRange::new(duration / 5, duration);
    let mut faults = DenseFaults::new(servers, within, duration / 10, &survives);
    faults.has_disks = options.guarantees.names().contains(&"durable");
    let classes = options.nodes.values();
    faults.roles = classes
        .flat_map(|it| it.roles.keys().map(String::as_str))
        .collect();
    Ok(Document::read(&Source::new("", faults.generate(seed)))?.faults())
}

/// The first fifth of the time has no faults, so that the system can start.
fn faults(
    choices: &mut Choices,
    options: &Options,
    servers: &[NodeId],
    duration: Span,
) -> Vec<Table> {
    let names = options.survives.names();
    // Each scenario leaves out some kinds, so that the others come more often (swarm testing).
    let named = FAULTS.iter().filter(|it| names.contains(&it.0));
    let mut kinds = Vec::from_iter(named.map(|it| ways(it.0, options, servers)));
    kinds.retain(|ways| !ways.is_empty());
    for _ in 0..choices.between(0, kinds.len().saturating_sub(1) as u64) {
        kinds.remove(choices.between(1, kinds.len() as u64) as usize - 1);
    }
    let roles = options
        .nodes
        .values()
        .flat_map(|it| it.roles.keys().map(String::as_str));
    let targets = Vec::from_iter(roles.chain(["any"]));
    // Only this server loses what is on its disk, since no system survives that of all.
    let victim = format!("'{}'", choices.one(servers));
    let millis = (duration.as_nanos() / 1_000_000).max(16);
    let count = choices.between(*FAULT_COUNT.start(), *FAULT_COUNT.end());
    let fault = |_| {
        let ways = kinds.get(choices.between(1, kinds.len().max(1) as u64) as usize - 1)?;
        let target = format!("'{}'", choices.one(&targets));
        let way = choices
            .one(ways)
            .replace("ONE", &target)
            .replace("'n1'", &victim);
        let at = choices.between(millis / 5, millis - millis / 16);
        let longest = choices.one(&[100, 2000, 8000]).min(millis - at);
        let lasts = Span::millis(choices.between(longest.div_ceil(4), longest));
        let lasts = if way.starts_with("reset") {
            String::new()
        } else {
            format!("for = '{lasts}'")
        };
        format!("at = '{}'\n{lasts}\n{way}", Span::millis(at))
            .parse()
            .ok()
    };
    (0..count).filter_map(fault).collect()
}
