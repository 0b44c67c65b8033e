//! The list of all workloads, and what their files use. Workloads that differ in a few words share a file.

use netsplit_checkers::{Findings, Names, Outcome};
use netsplit_format::source::{ScenarioError, nearest};
use netsplit_histories::{Datum, Form, FormKind, Op};

use crate::check::{Call, Check, Checked, Conversion, Converted, Words};
use crate::generator::Turn;
use crate::workload::{KEEPS_DATA, NO_CONTROLS};
use crate::{CheckOptions, Keys, Operation, Reply, Workload};

// The example of `docs/contributing.md`. Only tests have it.
#[cfg(test)]
pub(crate) mod high_water;

/// An operation as a checker gets it, with its positions and its outcome.
type Judged<I, O> = netsplit_checkers::Operation<I, O>;

/// Declares each file as a module, and lists its workloads.
macro_rules! workloads {
    ($($file:ident: $($workload:ident),+;)+) => {
        $(pub(crate) mod $file;)+

        /// All workloads.
        pub static ALL: &[&Workload] = &[$($(&$file::$workload),+),+];
    };
}

workloads! {
    register: REGISTER, CAS_REGISTER, KV;
    set: SET;
    ids: IDS;
    transactions: LIST_APPEND, RW_REGISTER;
    set_full: SET_FULL, BROADCAST, G_SET;
    counter: COUNTER, G_COUNTER, PN_COUNTER;
    bank: BANK;
    mutex: MUTEX;
    lock: LOCK;
    watch: WATCH;
    total_queue: TOTAL_QUEUE;
    kafka: KAFKA;
    log: LOG;
    long_fork: LONG_FORK;
    multi_register: MULTI_REGISTER;
    echo: ECHO;
}

/// The workloads whose operations clients can invoke. The others are only for `netsplit check`.
pub fn generated() -> impl Iterator<Item = &'static Workload> + Clone {
    let all = ALL.iter().copied();
    all.filter(|it| it.generated_operations().next().is_some())
}

/// The workload that Jepsen or Maelstrom calls so.
///
/// # Errors
/// If there is none. The error names the nearest one.
pub fn find(name: &str) -> Result<&'static Workload, String> {
    if let Some(found) = ALL.iter().find(|it| it.names().any(|known| known == name)) {
        return Ok(found);
    }
    let names = Vec::from_iter(ALL.iter().flat_map(|it| it.names()));
    let hint = nearest(name, &names).map_or(".".to_owned(), |it| format!("; did you mean `{it}`?"));
    let (name, all) = (name.escape_debug(), names_of(ALL.iter().copied()));
    Err(format!("`{name}` is no model{hint} The models are {all}"))
}

/// The same among the workloads that clients can run.
///
/// # Errors
/// If there is none of this name, or only `netsplit check` has it.
pub fn find_generated(name: &str) -> Result<&'static Workload, String> {
    let found = generated().find(|it| it.names().any(|known| known == name));
    found.ok_or_else(|| {
        let names = Vec::from_iter(generated().map(Workload::maelstrom_name));
        let why = match (find(name), nearest(name, &names)) {
            (Ok(_), _) => "has no clients, and is only for `netsplit check`.".to_owned(),
            (_, Some(near)) => format!("is no workload; did you mean `{near}`?"),
            (_, None) => "is no workload.".to_owned(),
        };
        format!(
            "`{}` {why} Use one of {}",
            name.escape_debug(),
            names.join(", ")
        )
    })
}

/// As in `register, kv`.
pub(crate) fn names_of(workloads: impl Iterator<Item = &'static Workload>) -> String {
    Vec::from_iter(workloads.map(|it| it.name)).join(", ")
}
