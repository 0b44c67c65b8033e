//! The modes and scenarios that ship, embedded: an installed `netsplit` works from anywhere.

use include_dir::{Dir, include_dir};
use netsplit_interface::sorted::SharedSort;
pub use netsplit_shipped::SHIPPED;
use netsplit_testbed::Source;

static SCENARIOS: Dir<'static> = include_dir!("$NETSPLIT_SCENARIOS");

/// The folders of the scenarios that need real servers.
const SYSTEMS: [&str; 2] = ["scenarios/systems/", "scenarios/incidents/system/"];

fn needs_real_servers(path: &str) -> bool {
    SYSTEMS.iter().any(|folder| path.starts_with(folder))
}

/// Every scenario of the [`SHIPPED`] modes, by path.
pub fn all() -> Vec<Source> {
    embedded(|path| !needs_real_servers(path))
}

/// The scenarios of the mode `system`, by path.
pub fn systems() -> Vec<Source> {
    embedded(needs_real_servers)
}

fn embedded(is_wanted: fn(&str) -> bool) -> Vec<Source> {
    let mut sources = Vec::new();
    collect(&SCENARIOS, &mut sources);
    sources.retain(|it| is_wanted(&it.path));
    sources.shared_sort_by(|a, b| a.path.cmp(&b.path));
    sources
}

fn collect(dir: &Dir<'_>, sources: &mut Vec<Source>) {
    for file in dir.files() {
        let path = format!("scenarios/{}", file.path().display());
        if let (true, Some(text)) = (path.ends_with(".toml"), file.contents_utf8()) {
            sources.push(Source::new(path, text));
        }
    }
    dir.dirs().for_each(|dir| collect(dir, sources));
}
