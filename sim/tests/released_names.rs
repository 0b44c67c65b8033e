//! Names, scenario files and command lines of release 0.1.0 still work.
#![cfg(feature = "modes")]

use std::fs;
use std::path::Path;
use std::process::Command;

use netsplit::caspaxos::CasPaxos;
use netsplit::raft::Raft;
use netsplit::ravel::Ravel;
use netsplit::session_data::SessionData;
use netsplit::sibling_quorum::SiblingQuorum;
use netsplit::sticky_session::StickySession;
use netsplit::zone_sync::ZoneSync;
use netsplit::{Invariants, Kinds, Mode};
use netsplit::{
    caspaxos, raft, ravel, register, session_data, sibling_quorum, sticky_session, zone_sync,
};
use netsplit_sim::{AnyMode, Source, modes, shipped};
use netsplit_testbed::run::Runnable;
use netsplit_testbed::scenario::ScenarioError;
use netsplit_testbed::world::runtime::Backend;

use crate::mode_list::map_modes;

/// Scenario files of release 0.1.0, unchanged.
const SCENARIOS: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/tests/released/scenarios_0_1_0"
);

/// Former names without a current one, and those that are current names too, so that old files would change their meaning.
///
/// Ravel has all former names of Raft, whose messages and events are its own too, but not the invariants and injected bugs.
fn wrong_names<M: Mode>(_: &M) -> Vec<String> {
    let bugs: Vec<&str> = M::BUGS.iter().map(|bug| bug.name).collect();
    let kinds = [
        <M::Message as Kinds>::KINDS,
        <M::Note as Kinds>::KINDS,
        M::Invariants::NAMES,
        M::ROLES,
        &bugs,
    ];
    let exists = |name: &str| kinds.iter().any(|names| names.contains(&name));
    let is_inherited = |pair: &(&str, &str)| {
        M::NAME == Ravel::NAME && Raft::FORMER_NAMES.iter().any(|other| other == pair)
    };
    let is_wrong = |pair: &&(&str, &str)| exists(pair.0) || !(exists(pair.1) || is_inherited(pair));
    let wrong = M::FORMER_NAMES.iter().filter(is_wrong);
    wrong
        .map(|(former, name)| format!("{}: {former} -> {name}", M::NAME))
        .collect()
}

#[test]
fn former_names_map_to_existing_names() {
    assert_eq!(map_modes!(wrong_names).concat(), [""; 0]);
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
    assert_eq!(number, 14, "two files for each mode of release 0.1.0");
}

/// Files of release 0.1.0 whose injected bug a stricter invariant of today would report first.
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

/// Each pair compiles only if both names are of one type.
macro_rules! same_types {
    ($($former:ty = $current:ty),* $(,)?) => {
        $(const _: fn($former) -> $current = |same| same;)*
    };
}

same_types! {
    caspaxos::Note = caspaxos::Event,
    caspaxos::cluster::CasPaxos = CasPaxos,
    raft::Note = raft::Event,
    raft::SmallRaft = raft::RaftModel,
    raft::Standing = raft::Role,
    raft::cluster::Raft = Raft,
    ravel::Note = ravel::Event,
    ravel::cluster::Ravel = Ravel,
    register::Act<u8> = register::Action<u8>,
    register::Deed = register::ProposerEvent,
    register::Fate<u8> = register::ChangeOutcome<u8>,
    register::Held<u8> = register::RegisterState<u8>,
    register::Latest<u8> = register::LastChange<u8>,
    register::Pace = register::Timeouts,
    register::Verdict<u8> = register::Decision<u8>,
    session_data::cluster::SessionData = SessionData,
    sibling_quorum::Note = sibling_quorum::Event,
    sibling_quorum::SmallSiblings = sibling_quorum::SiblingQuorumModel,
    sibling_quorum::Word = sibling_quorum::Payload,
    sibling_quorum::cluster::SiblingQuorum = SiblingQuorum,
    sticky_session::cluster::StickySession = StickySession,
    zone_sync::Garbage = zone_sync::DecodeError,
    zone_sync::Merged = zone_sync::MergeResult,
    zone_sync::NoFit = zone_sync::EncodeError,
    zone_sync::Note = zone_sync::Event,
    zone_sync::RangeSum = zone_sync::RangeDigest,
    zone_sync::Rules = zone_sync::ZoneConfig,
    zone_sync::Sealed = zone_sync::EncodedFrame,
    zone_sync::Shared = zone_sync::SharedZone,
    zone_sync::What = zone_sync::FrameKind,
    zone_sync::Written = zone_sync::WriteResult,
    zone_sync::cluster::ZoneSync = ZoneSync,
}

/// Faults by the names of release 0.1.0, and by the present ones.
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

/// Runs a command line in a folder; returns its output and exit code.
fn netsplit(folder: &Path, line: &str) -> (String, Option<i32>) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_netsplit"));
    command.current_dir(folder).args(line.split(' '));
    let output = command.output().expect("the binary runs");
    let text = [output.stdout, output.stderr].concat();
    (
        String::from_utf8_lossy(&text).into_owned(),
        output.status.code(),
    )
}

#[test]
fn released_command_lines_work() {
    let folder = tempfile::tempdir().expect("a folder");
    let fails = "scenarios/must_fail/raft/loses_append_flush.toml";
    for (line, output) in [
        (
            "run scenarios/raft/quiet.toml --seed 1 --twice",
            "the run gave the same digest",
        ),
        (
            "run scenarios/caspaxos/halves.toml --pages pages",
            "caspaxos/halves",
        ),
        (
            &format!("replay {fails} --seed 0 --html run.html --beside"),
            "VIOLATED committed_is_durable",
        ),
        ("sweep caspaxos --show 3", "mode = \"caspaxos\""),
        (
            "sweep caspaxos --seeds 0..5 --json sweep.json",
            "5 scenarios",
        ),
        ("report sweep.json", "caspaxos, 5 scenarios"),
        ("explore caspaxos --minutes 0 --jobs 1", "pass, 0 fail"),
        (
            "exam caspaxos --mistake counts_too_few --from 1",
            "counts_too_few",
        ),
        (
            "exam caspaxos --mistake looks_alone --learn",
            "caspaxos looks_alone: ",
        ),
        (
            "replay scenarios/raft/quiet.toml --seed 18446744073709551615",
            "no violation",
        ),
        ("schema --readme", "# "),
    ] {
        let (text, code) = netsplit(folder.path(), line);
        assert!(
            code < Some(3) && text.contains(output),
            "{line}: {code:?}\n{text}"
        );
    }
    assert!(folder.path().join("pages/caspaxos.md").exists());
    assert!(folder.path().join("run.html").exists());
}

#[test]
fn released_names_of_bugs_work_on_command_line() {
    let folder = tempfile::tempdir().expect("a folder");
    let [former, current] = ["--mistake looks_alone", "--bug reads_locally"].map(|bug| {
        netsplit(
            folder.path(),
            &format!("sweep caspaxos {bug} --print-scenario 0"),
        )
    });
    assert_eq!(former, current);
}

#[test]
fn released_bench_baseline_differs_only_if_a_figure_does() {
    const RELEASED: &str = r#"{
        "a steady: usual": {"done": 1, "seen after p50 us": 2, "ask messages": 3, "done messages": 3, "ask bytes": 4},
        "a main dies": {"nobody served median us": 5, "longest wait longest us": 6},
        "a any was cut off": {"well again median us": 7, "promised us": 8}}"#;
    const PRESENT: &str = r#"{
        "a steady: base": {"ok": 1, "staleness p50 us": 2, "request messages": 3, "ack messages": 3, "request bytes": 4},
        "a primary dies": {"unavailable median us": 5, "max latency longest us": 6},
        "a any was cut off": {"recovery median us": 7, "recovery timeout us": 8}}"#;
    let read = |text: &str| serde_json::from_str(text).expect("JSON");
    let compare =
        |now: &str| netsplit_search::bench::baseline::compare(&read(RELEASED), &read(now));
    assert_eq!(compare(PRESENT), [""; 0]);
    for figure in 1..=8 {
        let changed = PRESENT.replacen(&format!(": {figure}"), ": 9", 1);
        assert_eq!(compare(&changed).len(), 1, "{changed}");
    }
}

#[test]
fn released_fields_of_a_scenario_are_read() {
    let text = "mode = 'raft'\nnodes = 3\nseeds = '0..1'\nlength = '1s'\nmistake = 'loses_append_flush'\n\
                workload = { clients = 1, rate = '5/s', mix = { put = 1 } }\n\
                expect = { within = '2s', sees = 'leads' }";
    let scenario = netsplit_testbed::scenario::Scenario::<Raft>::read(&Source::new("s.toml", text));
    let scenario = scenario.expect("it is valid");
    assert_eq!(
        scenario.mistake.map(|bug| bug.name),
        Some("loses_append_flush")
    );
    assert_eq!(scenario.expect.within, Some(netsplit::Span::secs(2)));
    assert_eq!(scenario.expect.sees.len(), 1);
}

/// A mode with only the methods that release 0.1.0 required.
struct Wrapper;

impl AnyMode for Wrapper {
    fn name(&self) -> &'static str {
        Raft.name()
    }
    fn about(&self) -> &'static str {
        Raft.about()
    }
    fn read(&self, source: &Source) -> Result<Box<dyn Runnable>, ScenarioError> {
        Raft.read(source)
    }
    fn draw(&self, seed: u64, mistake: Option<&str>) -> Result<Source, ScenarioError> {
        Raft.draw(seed, mistake)
    }
    fn goals(&self) -> Vec<(&'static str, usize)> {
        Raft.goals()
    }
    fn load(&self) -> &'static netsplit::Load {
        Raft.load()
    }
    fn operations(&self) -> Vec<(&'static str, netsplit::Does)> {
        Raft.operations()
    }
    fn mistakes(&self) -> Vec<&'static str> {
        Raft.mistakes()
    }
    fn schema(&self) -> serde_json::Map<String, serde_json::Value> {
        Raft.schema()
    }
    fn describe(&self) -> Vec<(&'static str, Vec<String>)> {
        Raft.describe()
    }
}

#[test]
fn released_implementation_of_any_mode_has_its_bugs() {
    assert_eq!(Wrapper.bugs().len(), Raft::BUGS.len());
    assert!(Wrapper.find_bug("loses_append_flush").is_some());
    assert_eq!(Wrapper.find_bug("loses"), None);
}
