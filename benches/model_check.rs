//! Speed of the model checker on complete state spaces of small Raft and sibling quorum systems.
//!
//! `cargo bench --bench small_worlds` takes half an hour or more and up to 3 GiB of memory. An argument after `--` selects models by
//! the start of their names. `--test` selects models that take a second.

use std::process::ExitCode;
use std::time::Instant;

use netsplit::small_world::{Bounds, Often, SmallWorld};
use netsplit_raft::RaftModel;
use netsplit_sibling_quorum::{Rules, SiblingQuorumModel};
use netsplit_sim::small_world::{SearchLimits, SearchResult, explore};

/// Limit of states. A state takes up to 300 bytes, and is reached three times or more in the largest models: this stays below
/// 8 GiB.
const STATES: usize = 80_000_000;

/// Name of a model, whether it takes a second at most, and its search.
type NamedModel = (
    &'static str,
    bool,
    Box<dyn FnOnce(SearchLimits) -> SearchResult>,
);

/// Limits with `room` unordered messages on each link.
fn bounds(room: usize, crashes: u8) -> Bounds {
    Bounds {
        room,
        ordered: false,
        doubles: 0,
        crashes,
        slow_disks: false,
    }
}

fn raft(servers: u32, terms: u64, puts: u32, crashes: u8) -> RaftModel {
    RaftModel {
        servers,
        puts,
        terms,
        heartbeats: Often::Never,
        check_quorum: false,
        joins: false,
        joint: false,
        bounds: bounds(1, crashes),
    }
}

/// A primary with backups, which may resend all messages at any time.
fn primary_backup(
    backups: u32,
    updates: u32,
    promotions: u64,
    bounds: Bounds,
) -> SiblingQuorumModel {
    SiblingQuorumModel {
        backups,
        updates,
        promotions,
        heartbeats: Often::Never,
        resends: Often::Always,
        window: usize::MAX,
        rules: Rules::default(),
        bounds,
    }
}

fn model(name: &'static str, quick: bool, model: impl SmallWorld) -> NamedModel {
    (name, quick, Box::new(|limits| explore(model, limits)))
}

/// The same model with more messages on each link.
fn with_room(room: usize, model: RaftModel) -> RaftModel {
    let bounds = Bounds {
        room,
        ..model.bounds
    };
    RaftModel { bounds, ..model }
}

fn with_heartbeats(heartbeats: Often, model: RaftModel) -> RaftModel {
    RaftModel {
        heartbeats,
        ..model
    }
}

/// All models. Those of a protocol are in the order of their size.
fn models() -> Vec<NamedModel> {
    let any = |model| with_heartbeats(Often::Always, model);
    let one = |model| with_heartbeats(Often::Times(1), model);
    vec![
        model("3 servers, 1 term, 1 put, 1 crash", true, raft(3, 1, 1, 1)),
        model(
            "3 servers, 1 term, 1 put, 1 heartbeat",
            true,
            one(raft(3, 1, 1, 0)),
        ),
        model(
            "2 servers, 3 terms, 1 put, 1 crash, 1 heartbeat",
            true,
            one(raft(2, 3, 1, 1)),
        ),
        model(
            "2 servers, 2 terms, 1 put, heartbeats, 2 messages a link",
            false,
            any(with_room(2, raft(2, 2, 1, 0))),
        ),
        model("3 servers, 2 terms", false, raft(3, 2, 0, 0)),
        model("3 servers, 2 terms, 1 put", false, raft(3, 2, 1, 0)),
        model(
            "3 servers, 2 terms, 2 messages a link",
            false,
            with_room(2, raft(3, 2, 0, 0)),
        ),
        model(
            "3 servers, 2 terms, 1 heartbeat",
            false,
            one(raft(3, 2, 0, 0)),
        ),
        model(
            "3 servers, 2 terms, 1 put, 1 crash",
            false,
            raft(3, 2, 1, 1),
        ),
        model(
            "1 backup, 1 update, 2 promotions",
            true,
            primary_backup(1, 1, 2, bounds(1, 0)),
        ),
        model(
            "1 backup, 2 updates, 3 promotions",
            false,
            primary_backup(1, 2, 3, bounds(2, 0)),
        ),
        model(
            "2 backups, 1 update, 1 promotion",
            false,
            primary_backup(2, 1, 1, bounds(2, 0)),
        ),
        model(
            "2 backups, 2 updates, 3 promotions, each message once",
            false,
            SiblingQuorumModel {
                resends: Often::Never,
                window: 1,
                ..primary_backup(2, 2, 3, bounds(2, 0))
            },
        ),
    ]
}

#[expect(clippy::disallowed_methods, reason = "benches measure real time")]
fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let small = arguments.iter().any(|argument| argument == "--test");
    let wanted = arguments
        .iter()
        .find(|argument| !argument.starts_with("--"));
    let mut code = ExitCode::SUCCESS;
    for (name, quick, search) in models() {
        if (small && !quick) || wanted.is_some_and(|wanted| !name.starts_with(wanted.as_str())) {
            continue;
        }
        let limits = SearchLimits {
            threads: 2,
            states: STATES,
        };
        let begun = Instant::now();
        let result = search(limits);
        let seconds = begun.elapsed().as_secs_f64();
        let rate = result.generated as f64 / seconds;
        println!("{name}: {result}, {seconds:.1} s, {rate:.0} a second");
        if !result.complete {
            code = ExitCode::FAILURE;
        }
    }
    code
}
