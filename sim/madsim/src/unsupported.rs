//! Parts of a scenario file that madsim cannot simulate. They are refused by name and line, and left out of generated scenarios.

use std::collections::BTreeMap;
use std::ops::Range;

use netsplit_format::{migrate, schema_docs::SchemaDocs};
use netsplit_testbed::Source;
use netsplit_testbed::scenario::ScenarioError;
use netsplit_testbed::scenario::document::Document;
use netsplit_testbed::world::fault::{Facility, FaultKind, KINDS, kinds};
use toml::de::{DeTable, DeValue};
use toml::{Spanned, Table, Value};

/// Keys with a dot behind each table that they stand in, and the reason.
const KEYS: &[(&str, &str)] = &[
    ("machine", PROCESSOR),
    ("cpu", PROCESSOR),
    ("disk", DISK),
    ("clock", CLOCK),
    ("network.client_latency", LINK),
    ("network.between", LINK),
    ("network.duplicate", PACKET),
    ("network.late_duplicate", PACKET),
    ("network.reorder", PACKET),
    ("network.corrupt", PACKET),
    ("network.bandwidth", BANDWIDTH),
    ("network.window", BANDWIDTH),
    ("network.queue", BANDWIDTH),
    ("fault.drop.message", MESSAGE),
    ("fault.clog.message", MESSAGE),
    ("fault.slow_link.message", MESSAGE),
    ("fault.flaky_link.message", MESSAGE),
    ("fault.slow_link.from", LINK),
    ("fault.slow_link.to", LINK),
    ("fault.flaky_link.from", LINK),
    ("fault.flaky_link.to", LINK),
    ("fault.drop.port", PORT),
    ("fault.clog.port", PORT),
    ("fault.slow_link.port", PORT),
    ("fault.flaky_link.port", PORT),
    ("fault.after.on", POINT),
    ("fault.after.sends", POINT),
    ("fault.after.writes", POINT),
    ("fault.after.changes", POINT),
    ("fault.after.renames", POINT),
    ("fault.after.syncs", POINT),
    ("fault.after.to", POINT),
    ("fault.after.port", POINT),
];

/// Reason why madsim cannot simulate a kind of fault; none if it can.
const fn refusal(kind: &FaultKind) -> Option<&'static str> {
    match kind.needs {
        Facility::Links | Facility::Processes => None,
        Facility::Streams => Some(STREAM),
        Facility::Processor => Some(PROCESSOR),
        Facility::Disk => Some(DISK),
        Facility::Clock => Some(CLOCK),
        Facility::NameService => Some(NAMES),
        _ => Some("madsim lacks the part on which it acts"),
    }
}

/// Keys of `flaky_link` that are refused with [`PACKET`].
const PACKET_FAULTS: &[&str] = &["duplicate", "late_duplicate", "reorder", "corrupt"];

/// The refused faults, and those that a service excludes. A constant cannot choose its length, so the first name fills the rest.
pub(crate) const fn refused_and(own: &[&'static str]) -> [&'static str; 96] {
    let (mut all, mut filled, mut files) = ([""; 96], 0, KINDS);
    while let [file, later @ ..] = files {
        let mut kinds = *file;
        while let [kind, rest @ ..] = kinds {
            if refusal(kind).is_some() {
                if filled == 0 {
                    all = [kind.key; 96];
                }
                all[filled] = kind.key;
                filled += 1;
            }
            kinds = rest;
        }
        files = later;
    }
    let rest = all.split_at_mut(filled).1;
    let (packets, rest) = rest.split_at_mut(PACKET_FAULTS.len());
    packets.copy_from_slice(PACKET_FAULTS);
    rest.split_at_mut(own.len()).0.copy_from_slice(own);
    all
}

const PROCESSOR: &str = "madsim's processors take no time";
const DISK: &str = "madsim's files are in memory: they have no faults, and a crash loses nothing";
const CLOCK: &str = "madsim has one clock for all nodes";
const LINK: &str = "madsim has one latency and one loss for all links";
const PACKET: &str = "madsim only loses and delays packets";
const BANDWIDTH: &str = "madsim's links have no bandwidth, and its streams no window";
const MESSAGE: &str = "madsim does not know the kinds of messages";
const PORT: &str = "madsim has no faults of single ports";
const POINT: &str = "madsim does not report what a node sends or writes";
const STREAM: &str = "madsim has no faults of single streams";
const NAMES: &str = "madsim's name service has no faults";

/// Correction for a key that is not of a fault.
const OTHERS: &str = "leave it out; madsim simulates `latency` and `loss` of the [network]";

/// Correction for a key of a fault.
fn simulated_faults() -> String {
    let docs = SchemaDocs::common();
    let of = |part| docs.faults().into_iter().filter(move |it| it.kind == part);
    let keys = of("process").chain(of("network")).map(|it| it.key.name);
    let with_examples = ["slow_link", "flaky_link"];
    let keys = keys
        .filter(|key| reason(&format!("fault.{key}")).is_none() && !with_examples.contains(key));
    let keys = keys.collect::<Vec<_>>().join(", ");
    format!(
        "leave it out; madsim simulates {keys}, slow_link = {{ factor = 10 }} and flaky_link = {{ loss = 0.1 }}"
    )
}

/// All refused keys, written as in [`KEYS`], and the reason.
fn refused() -> impl Iterator<Item = (String, &'static str)> {
    let keys = KEYS.iter().map(|(key, why)| ((*key).to_owned(), *why));
    let packets = PACKET_FAULTS
        .iter()
        .map(|key| (format!("fault.flaky_link.{key}"), PACKET));
    let kinds = kinds().filter_map(|kind| Some((format!("fault.{}", kind.key), refusal(kind)?)));
    keys.chain(packets).chain(kinds)
}

fn reason(path: &str) -> Option<&'static str> {
    refused().find_map(|(key, reason)| (key == path).then_some(reason))
}

/// Refused keys of faults, with a line for each reason.
pub(crate) fn faults() -> Vec<String> {
    let mut by_reason: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for (path, reason) in refused() {
        if let Some(key) = path.strip_prefix("fault.") {
            by_reason.entry(reason).or_default().push(key.to_owned());
        }
    }
    let line = |(reason, keys): (_, Vec<_>)| format!("{}: {reason}", keys.join(", "));
    by_reason.into_iter().map(line).collect()
}

/// Checks that madsim can simulate all parts of a scenario.
///
/// # Errors
/// The first part that it cannot simulate, with its line.
pub(crate) fn check(source: &Source) -> Result<(), ScenarioError> {
    // The reader of the scenario reports a file that is not TOML.
    let found = DeTable::parse(&source.text).ok().and_then(|mut file| {
        migrate::keys(file.get_mut());
        find(file.get_ref(), "")
    });
    let Some((place, path, reason)) = found else {
        return Ok(());
    };
    let (table, key) = path.rsplit_once('.').unwrap_or(("", &path));
    let named = match table.strip_prefix("fault.").unwrap_or(table) {
        "" | "fault" => format!("`{key}`"),
        table => format!("`{key}` of `{table}`"),
    };
    let help = if path.starts_with("fault.") {
        &simulated_faults()
    } else {
        OTHERS
    };
    let message = format!("{named} cannot be simulated: {reason}");
    Err(ScenarioError::new(source, Some(place), message).help(help))
}

/// Error for a network latency that madsim refuses.
pub(crate) fn latency(source: &Source, refusal: &str) -> ScenarioError {
    let file = DeTable::parse(&source.text).ok();
    let place = file.and_then(|file| {
        let network = file.get_ref().get("network")?.get_ref().as_table()?;
        Some(network.get("latency")?.span())
    });
    ScenarioError::new(source, place, refusal).help("write latency = \"1ms..5ms\"")
}

/// First unsupported key in the order of the file, with its place and reason.
fn find(table: &DeTable<'_>, within: &str) -> Option<(Range<usize>, String, &'static str)> {
    let found = table.iter().filter_map(|(key, value)| {
        let path = format!("{within}{}", key.get_ref());
        if let Some(reason) = reason(&path) {
            return Some((key.span(), path, reason));
        }
        let below = |value: &Spanned<DeValue<'_>>| match value.get_ref() {
            DeValue::Table(table) => find(table, &format!("{path}.")),
            _ => None,
        };
        match value.get_ref() {
            DeValue::Array(all) => all.iter().find_map(below),
            _ => below(value),
        }
    });
    found.min_by_key(|(place, ..)| place.start)
}

/// Removes the parts of a generated scenario that madsim cannot simulate.
pub(crate) fn leave_out(document: &mut Document) {
    let mut faults = document.faults();
    faults.retain_mut(generalize);
    *document = document.with_faults(faults);
    for (path, _) in KEYS.iter().filter(|(path, _)| !path.starts_with("fault.")) {
        let path: Vec<&str> = path.split('.').collect();
        if document.at(&path).is_some() {
            document.set(&path, None);
        }
    }
}

/// Removes the unsupported keys within a fault, so that it affects all links or messages. Returns whether a fault is left.
fn generalize(fault: &mut Table) -> bool {
    fault.iter_mut().all(|(kind, value)| {
        if let Value::Table(keys) = value {
            keys.retain(|key, _| reason(&format!("fault.{kind}.{key}")).is_none());
        }
        reason(&format!("fault.{kind}")).is_none() && !value.as_table().is_some_and(Table::is_empty)
    })
}

#[cfg(test)]
mod tests {
    use netsplit_report::editor_schema;

    use super::{CLOCK, faults, reason};

    /// Names of the keys of a table that are not refused, each with those of its own table.
    fn accepted(table: &serde_json::Value, path: &str) -> Vec<String> {
        let keys = table["properties"].as_object().into_iter().flatten();
        let keys = keys.filter(|(key, _)| reason(&format!("{path}.{key}")).is_none());
        let line = |(key, value): (&String, _)| match &accepted(value, &format!("{path}.{key}"))[..]
        {
            [] => key.clone(),
            below => format!("{key}({})", below.join(" ")),
        };
        let mut lines: Vec<String> = keys.map(line).collect();
        lines.sort();
        lines
    }

    #[test]
    fn refused_faults_are_listed_by_reason() {
        assert!(faults().contains(&format!("step_clock, freeze_clock, drift: {CLOCK}")));
    }

    #[test]
    fn help_names_the_simulated_faults() {
        let help = super::simulated_faults();
        assert!(help.contains("simulates crash, power_loss, wipe, stop") && !help.contains("disk"));
    }

    /// A new key would be accepted, and have no effect on madsim's nodes.
    #[test]
    fn every_fault_is_simulated_or_refused() {
        let schema = &editor_schema::of(&[])["properties"];
        // `latency` refuses distributions by itself.
        let network = accepted(&schema["network"], "network");
        let keys = network.iter().filter_map(|line| line.split('(').next());
        assert_eq!(keys.collect::<Vec<_>>(), ["latency", "loss"]);
        let simulated = "from to on loss factor queue share pause_between stop";
        for fault in accepted(&schema["fault"]["items"], "fault") {
            let mut keys = fault.trim_end_matches(')').split(['(', ' ']).skip(1);
            assert!(
                keys.all(|key| simulated.split(' ').any(|it| it == key)),
                "{fault}"
            );
        }
    }
}
