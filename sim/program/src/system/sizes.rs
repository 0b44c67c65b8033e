//! The option `sizes` of a class, with which sweeps vary the number of its servers.

use std::ops::RangeInclusive;

use netsplit_testbed::Source;
use netsplit_testbed::generate::SHARED_STARTS;
use netsplit_testbed::scenario::ScenarioError;
use netsplit_testbed::scenario::document::Document;
use toml::Value;

use super::any_mode::Systems;
use super::scenario::SystemScenario;

/// The numbers that a value such as `3..5` allows, with both ends.
pub(super) fn parse(sizes: &str) -> Option<RangeInclusive<u32>> {
    let (least, most) = sizes.split_once("..")?;
    Some(least.trim().parse().ok()?..=most.trim().parse().ok()?)
        .filter(|sizes| *sizes.start() > 0 && !sizes.is_empty())
}

/// The file with the sizes of a seed; none if those are its own. Each size gets the shared starts in turn, and the file's own comes first.
pub(super) fn resized(
    original: &SystemScenario,
    seed: u64,
    systems: &Systems,
) -> Result<Option<(Source, SystemScenario)>, ScenarioError> {
    let (written, mut turn) = (&original.setup().source, seed / SHARED_STARTS);
    let own = Document::read(written)?;
    let mut document = own.clone();
    for (name, class) in &original.options().nodes {
        let Some(sizes) = parse(&class.sizes) else {
            continue;
        };
        let path: &[&str] = if own.at(&["nodes"]).is_some_and(Value::is_table) {
            &["nodes", name]
        } else {
            &["nodes"]
        };
        let usual = own.at(path).and_then(Value::as_integer).unwrap_or_default();
        let others = sizes.map(i64::from).filter(|size| *size != usual);
        let all = Vec::from_iter([usual].into_iter().chain(others.rev()));
        document.set(path, Some(all[(turn % all.len() as u64) as usize].into()));
        turn /= all.len() as u64;
    }
    if document == own {
        return Ok(None);
    }
    let source = Source::new(written.path.clone(), document.write(""));
    let scenario = SystemScenario::read(&source, systems)
        .map_err(|error| error.within("the file with a number of servers from `sizes`"))?;
    Ok(Some((source, scenario)))
}
