//! Stored files of earlier releases open, and mean what they meant.
#![cfg(feature = "modes")]

use std::fs;
use std::path::Path;

use netsplit::{Invariants, Kinds, Mode};
use netsplit_format::migrate;
use netsplit_sim::{Source, modes, shipped};
use netsplit_testbed::world::runtime::Backend;
use serde_json::Value;

use crate::mode_list::map_modes;

/// Scenario files of release 0.1.0, which the migration reads unchanged.
const SCENARIOS: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/tests/released/scenarios_0_1_0"
);

/// Rows of the migration whose present name the mode lacks, or whose former name it has, so that old files would change their meaning.
fn wrong_rows<M: Mode>(_: &M) -> Vec<String> {
    let bugs: Vec<&str> = M::BUGS.iter().map(|bug| bug.name).collect();
    let options = serde_json::to_value(M::Options::default()).expect("they are JSON");
    let has = |kind, name: &str| match kind {
        "roles" => M::ROLES.contains(&name),
        "messages" => M::Message::KINDS.contains(&name),
        "events" => M::Note::KINDS.contains(&name),
        "invariants" => M::Invariants::NAMES.contains(&name),
        "bugs" => bugs.contains(&name),
        _ => name.split('.').try_fold(&options, Value::get).is_some(),
    };
    let kinds = [
        "roles",
        "messages",
        "events",
        "invariants",
        "bugs",
        "options",
    ];
    let of_kind = |kind| migrate::pairs(&["modes", M::NAME, kind]).map(move |row| (kind, row));
    let rows = Vec::from_iter(kinds.into_iter().flat_map(of_kind));
    assert!(!rows.is_empty(), "{}", M::NAME);
    let wrong = rows
        .iter()
        .filter(|(kind, (former, today))| has(*kind, former) || !has(*kind, today));
    wrong.map(|row| format!("{}: {row:?}", M::NAME)).collect()
}

#[test]
fn former_names_map_to_existing_names() {
    assert_eq!(map_modes!(wrong_rows).concat(), [""; 0]);
}

/// Content of a scenario, and the digest of its first seed.
fn content(source: &Source) -> Result<String, String> {
    let scenario = modes::read(&modes::SHIPPED, source).map_err(|error| error.to_string())?;
    let run = scenario.run(scenario.seeds().start, Backend::Default);
    let (nodes, seeds) = (scenario.nodes(), scenario.seeds());
    let expected = (scenario.violated(), scenario.sometimes());
    Ok(format!(
        "{nodes:?} {seeds:?} {expected:?} {:016x}",
        run.digest
    ))
}

#[test]
fn released_scenarios_equal_current_ones() {
    let (shipped, mut different) = (shipped::all(), Vec::new());
    let files = walkdir::WalkDir::new(SCENARIOS).sort_by_file_name();
    let files = files.into_iter().map(|file| file.expect("it can be read"));
    let mut number = 0;
    for file in files.filter(|file| file.file_type().is_file()) {
        let path = file.path().strip_prefix(SCENARIOS).expect("it is below");
        let path = format!("scenarios/{}", path.display());
        let text = fs::read_to_string(file.path()).expect("it can be read");
        let current = shipped.iter().find(|source| source.path == path);
        let current = content(current.unwrap_or_else(|| panic!("{path} is not shipped")));
        let released = content(&Source::new(path.clone(), text));
        if released != current || released.is_err() {
            different.push(format!("{path}: {released:?}, now {current:?}"));
        }
        number += 1;
    }
    assert_eq!(different, [""; 0]);
    assert_eq!(number, 14, "two files for each mode");
}

/// Stored verdicts of release 0.1.0: a stricter invariant of today would report their injected bug first.
#[test]
fn released_scenarios_still_show_violations_that_they_name() {
    let folder = Path::new(SCENARIOS).with_file_name("failures_0_1_0");
    let files: Vec<_> = fs::read_dir(folder).expect("it exists").collect();
    assert_eq!(files.len(), 7);
    for file in files {
        let path = file.expect("it can be read").path();
        let text = fs::read_to_string(&path).expect("it can be read");
        let source = Source::new(path.display().to_string(), text);
        netsplit_sim::assert_scenario(&modes::SHIPPED, &source);
    }
}

/// Faults before and after the migration.
const FAULTS: [[&str; 2]; 9] = [
    ["kill_host = 'n1'", "power_loss = 'n1'"],
    ["power = 'all'", "power_loss = 'all'"],
    ["fill_disk = 'n1'", "disk_full = 'n1'"],
    ["fail_flushes = 'n1'", "failed_fsync = 'n1'"],
    ["fake_flushes = 'n1'", "lying_fsync = 'n1'"],
    [
        "rolling = { on = 'all', gap = '1s' }",
        "rolling = { on = 'all', pause_between = '1s' }",
    ],
    [
        "stall_streams = { from = 'n1', to = 'n2', way = 'forth' }",
        "stall_streams = { from = 'n1', to = 'n2', direction = 'to' }",
    ],
    [
        "stall_streams = { from = 'n1', to = 'n2', way = 'back' }",
        "stall_streams = { from = 'n1', to = 'n2', direction = 'from' }",
    ],
    [
        "lose_queue = { on = 'n1', queue = 'kv' }",
        "drop_queue = { on = 'n1', queue = 'kv' }",
    ],
];

#[test]
fn released_names_of_faults_equal_current_ones() {
    for names in FAULTS {
        let [released, current] = names.map(|fault| {
            let lasts = if fault.contains("queue") {
                ""
            } else {
                "for = '2s'"
            };
            let text = format!(
                "mode = 'zone_sync'\nnodes = 3\nseeds = '0..1'\nduration = '8s'\n\
                 workload = {{ clients = 3, rate = '60/s', mix = {{ put = 1, get = 1 }} }}\n\
                 [[fault]]\nat = '3s'\n{lasts}\n{fault}\n"
            );
            content(&Source::new("faults.toml", text))
        });
        assert!(released.is_ok(), "{names:?}: {released:?}");
        assert_eq!(released, current, "{names:?}");
    }
}
