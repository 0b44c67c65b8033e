//! Every check of real servers against every way to be broken.
//!
//! The server in `src/replicated/` has a switch for each column. In each row the correct server must pass, and the check must notice
//! the controls. A server with a bug must be convicted, unless the definition of that check allows what the bug does. An unknown result
//! is wrong in every cell.

mod scenarios;

use std::collections::BTreeSet;

use libtest_mimic::Trial;

use self::Cell::{Convicted, Passes};
use self::scenarios::Check::{Commands, Guarantee, Workload};
use self::scenarios::*;
use crate::folder::Folder;
use crate::trial;

/// The switches of the server, in the order of the columns.
const BUGS: [&str; 6] = [
    "forgets",
    "unreplicated",
    "stale",
    "duplicates",
    "hangs",
    "crashes",
];

#[rustfmt::skip]
const MATRIX: &[Row] = &[
    //                                            forgets     unreplicated  stale       duplicates  hangs crashes
    ("linearizable",     Guarantee(KV),          [X,          X,            X,          IDEMPOTENT, X,    X]),
    ("durable",          Guarantee(GET_PUT),     [X,          X,            FINAL_ONLY, IDEMPOTENT, X,    X]),
    ("no_phantom_reads", Guarantee(GET_PUT),     [ANY_WRITE,  ANY_WRITE,    ANY_WRITE,  IDEMPOTENT, X,    X]),
    ("replicas_agree",   Guarantee(GET_PUT),     [SAME_LOSS,  X,            FINAL_ONLY, IDEMPOTENT, X,    X]),
    ("last_write_wins",  Guarantee(KV),          [X,          X,            X,          IDEMPOTENT, X,    X]),
    ("eventual_set",     Guarantee(GET_ADD_SET), [X,          X,            STALE_SET,  X,          X,    X]),
    ("eventual_counter", Guarantee(GET_ADD_SUM), [X,          X,            FINAL_ONLY, X,          X,    X]),

    ("register",         Workload(REGISTER),     [X,          X,            X,          IDEMPOTENT, X,    X]),
    ("cas-register",     Workload(CAS_REGISTER), [X,          X,            X,          IDEMPOTENT, X,    X]),
    ("kv",               Workload(KV),           [X,          X,            X,          IDEMPOTENT, X,    X]),
    ("set",              Workload(SET),          [X,          X,            X,          X,          X,    X]),
    ("set-full",         Workload(SET),          [X,          X,            STALE_SET,  X,          X,    X]),
    ("g-set",            Workload(SET),          [X,          X,            STALE_SET,  X,          X,    X]),
    ("broadcast",        Workload(BROADCAST),    [X,          X,            STALE_SET,  X,          X,    X]),
    ("counter",          Workload(COUNTER),      [X,          X,            X,          X,          X,    X]),
    ("g-counter",        Workload(COUNTER),      [X,          X,            FINAL_ONLY, X,          X,    X]),
    ("pn-counter",       Workload(COUNTER),      [X,          X,            FINAL_ONLY, X,          X,    X]),
    ("ids",              Workload(IDS),          [X,          X,            X,          ID_GAPS,    X,    X]),
    ("list-append",      Workload(LIST_APPEND),  [X,          X,            X,          X,          X,    X]),
    ("rw-register",      Workload(RW_REGISTER),  [X,          X,            X,          IDEMPOTENT, X,    X]),
    ("long-fork",        Workload(LONG_FORK),    [X,          X,            ONE_ORDER,  IDEMPOTENT, X,    X]),
    ("bank",             Workload(BANK),         [X,          X,            OLD_TOTAL,  X,          X,    X]),
    ("lock",             Workload(LOCK),         [X,          X,            X,          SAME_LOCK,  X,    X]),
    ("watch",            Workload(WATCH),        [X,          X,            X,          X,          X,    X]),
    ("total-queue",      Workload(QUEUE),        [X,          SHARDS,       X,          REDELIVERY, X,    X]),
    ("kafka",            Workload(LOG),          [X,          X,            X,          X,          X,    X]),
    ("log",              Workload(LOG),          [X,          X,            X,          X,          X,    X]),
    ("echo",             Workload(ECHO),         [STATELESS,  STATELESS,    STATELESS,  STATELESS,  X,    X]),

    ("eventually_check", Commands(APPENDS),      [X,          X,            WAITS,      X,          X,    X]),
    ("finally_check",    Commands(READS_BACK),   [X,          X,            X,          X,          X,    X]),
];

const APPENDS: &str = "parallel_driver_append";
const READS_BACK: &str = "serial_driver_append_and_read";

const X: Cell = Convicted;
const ANY_WRITE: Cell = Passes("a read may return any value that was written to its key, or none");
const FINAL_ONLY: Cell =
    Passes("only final reads are judged, and the servers catch up before them");
const IDEMPOTENT: Cell = Passes("a register is the same after a write is repeated at once");
const ID_GAPS: Cell = Passes("ids must differ, and may have gaps");
const OLD_TOTAL: Cell = Passes("an old state of the bank has the right total too");
const ONE_ORDER: Cell = Passes("reads may be stale if they agree on the order of the writes");
const REDELIVERY: Cell = Passes("by Jepsen's rule, a queue may deliver an element twice");
const SAME_LOCK: Cell = Passes("a repeated acquire finds the lock taken, so it has one holder");
const SAME_LOSS: Cell = Passes("servers that have lost the same writes still agree");
const SHARDS: Cell =
    Passes("each element leaves the server that it entered, and the order is free");
const STALE_SET: Cell = Passes("stale reads are only counted, if no element is lost in the end");
const STATELESS: Cell = Passes("an echo depends on its request alone");
const WAITS: Cell = Passes("only the last command reads, and it lets the servers catch up first");

/// The name of a check, how it is set up, and a cell for each of the [`BUGS`].
type Row = (&'static str, Check, [Cell; BUGS.len()]);

#[derive(Clone, Copy)]
enum Cell {
    Convicted,
    /// The definition of the check allows the bug, for this reason.
    Passes(&'static str),
}

/// The guarantee that must convict a bug, so that no cell is right for a wrong reason.
fn violated(name: &'static str, check: Check, bug: &str) -> &'static str {
    match (check, bug) {
        (_, "crashes") => "keeps_running",
        (Commands(_), _) => "commands_succeed",
        (_, "hangs") => "recovers",
        _ => name,
    }
}

/// Runs the scenario of a folder, and returns the exit code and the output.
fn run(folder: &Folder, flags: &str) -> (Option<i32>, String) {
    folder.printed(&format!("run {FILE} --jobs 1 {flags}"))
}

/// Runs all cells of a row, and then names each that has a wrong result.
fn assert_row(&(name, check, cells): &Row) {
    let mut wrong = Vec::new();
    let (code, printed) = run(&check.folder(name, ""), "--controls");
    if code != Some(0) {
        wrong.push(format!(
            "the correct server must pass, but the exit code is {code:?}:\n{printed}"
        ));
    }
    for (bug, cell) in BUGS.into_iter().zip(cells) {
        let (code, printed) = run(&check.folder(name, bug), "");
        let violated = violated(name, check, bug);
        let expected = match cell {
            Convicted if code == Some(1) && printed.contains(&format!(" {violated} at ")) => {
                continue;
            }
            Passes(_) if code == Some(0) => continue,
            Convicted => format!("violate `{violated}`"),
            Passes(reason) => format!("pass, since {reason}"),
        };
        wrong.push(format!(
            "`{bug}` must {expected}. The exit code is {code:?}:\n{printed}"
        ));
    }
    assert!(wrong.is_empty(), "{name}: {}", wrong.join("\n"));
}

/// The rows have only a power loss. A bug of the correct server under other faults would make their passes doubtful.
fn correct_server_survives_generated_faults() {
    let folder = Workload(LIST_APPEND).folder("list-append", "");
    folder.expect(
        &format!("sweep {FILE} --jobs 1 --seeds 0..4"),
        0,
        &["4 pass"],
    );
}

/// The first name in a line of `netsplit list`, such as `ids` in `  ids, unique-ids: Ids are generated, each once`.
fn listed_name(line: &str) -> &str {
    line.split([',', ':']).next().unwrap_or(line).trim()
}

/// The names of the rows with some kind of check.
fn rows(is_of_kind: fn(&Check) -> bool) -> BTreeSet<&'static str> {
    let of_kind = MATRIX.iter().filter(|(_, check, _)| is_of_kind(check));
    of_kind.map(|(name, ..)| *name).collect()
}

fn every_guarantee_has_a_row() {
    let list = Folder::new().expect("list system", 0, &[]);
    let section = list
        .lines()
        .skip_while(|line| *line != "  guarantees")
        .skip(1);
    let guarantees = section.take_while(|line| line.starts_with("    "));
    assert_eq!(
        BTreeSet::from_iter(guarantees.map(listed_name)),
        rows(|check| matches!(check, Guarantee(_)))
    );
}

fn every_workload_with_clients_has_a_row() {
    let list = Folder::new().expect("list workloads", 0, &[]);
    let lines = Vec::from_iter(list.lines().skip(1));
    // The operations of a workload follow its line, and are indented further.
    let with_clients = lines.array_windows().filter(|[workload, next]| {
        !workload.starts_with("    ") && !next.contains("only for `check`")
    });
    assert_eq!(
        BTreeSet::from_iter(with_clients.map(|[workload, _]| listed_name(workload))),
        rows(|check| matches!(check, Workload(_)))
    );
}

pub(crate) fn all() -> Vec<Trial> {
    let mut all = crate::trials![
        every_guarantee_has_a_row,
        every_workload_with_clients_has_a_row,
        correct_server_survives_generated_faults,
    ];
    all.extend(MATRIX.iter().map(|row| {
        let name = row.0.replace('-', "_");
        trial(
            format!("{}::{name}_convicts_what_it_forbids", module_path!()),
            || assert_row(row),
        )
    }));
    all
}
