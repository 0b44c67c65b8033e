//! The checkers of netsplit: each judges a history, and returns [`Findings`].
//!
//! This is an inner package of `netsplit-sim`. It promises nothing beyond the paths in the manual.
//!
//! | folder | holds |
//! |---|---|
//! | `models/` | checkers of a list of [`Operation`]s, from a file or a run: [`transactions`], [`set_full`], [`kafka`], [`bank`] and more |
//! | `guarantees/` | one file for each [`Guarantee`](netsplit::Guarantee) of a simulated mode |
//! | `judging/` | what all guarantees share: their list, their assumptions, what they have judged, the time of a violation |
//! | `linearization/` | the four searches for a linearization, which models and guarantees share |
//! | `history/` | the [`history`] of a run, and its translation into the terms of a checker |
//! | `faults/` | the [`fault_log`] of a run, which excuses bounds in time |
//! | `outage/` | the times in which a run served no client |
//!
//! The list below gives each module that another package uses its one path.

mod faults;
mod findings;
mod guarantees;
pub mod history;
mod judging;
#[cfg(test)]
mod kv_mode;
mod linearization;
mod models;
mod operation;
pub mod outage;
pub mod statements;
#[cfg(test)]
mod test_util;
mod util;

pub use self::faults::{fault_log, view_log};
pub use self::findings::{Anomaly, Edge, Figure, Findings};
pub use self::guarantees::{availability, bounded_loss, membership, service_registry};
pub use self::history::append_log;
pub use self::history::call::Call;
pub use self::history::checker_histories::CheckerHistories;
pub use self::judging::declared::{Checkers, Circumstances, Declared, Ruling};
pub use self::judging::{final_reads, judged, profile, unchecked, usage};
pub use self::linearization::{BUDGET, linearizable, text_register};
pub use self::models::acknowledged::AcknowledgedWrites;
pub use self::models::{
    bank, counter, echo, eventual_counter, kafka, lock, long_fork, multi_register, mutex, set_full,
    total_queue, transactions, unique_ids, watch,
};
pub use self::operation::{Names, Numbers, Operation, Outcome};
