//! Checkers for the workloads that Jepsen, Elle and Maelstrom record.
//!
//! A checker takes a list of [`Operation`]s and returns [`Findings`]. It knows no file format and no simulation: keys and values are
//! numbers, and [`Names`] turns them back into the words of the history.

mod acknowledged;
pub mod bank;
mod check;
pub mod counter;
pub mod echo;
pub mod eventual_counter;
mod findings;
mod guarantees;
pub mod history;
pub mod kafka;
#[cfg(test)]
mod kv_mode;
mod linearize;
pub mod long_fork;
pub mod multi_register;
pub mod mutex;
mod operation;
pub mod set_full;
pub mod sort;
mod subset_sums;
mod support;
#[cfg(test)]
mod test_util;
#[cfg(test)]
mod tests;
pub mod total_queue;
pub mod transactions;
mod util;

pub use self::acknowledged::AcknowledgedWrites;
pub use self::call::Call;
pub use self::check::{BUDGET, check, run_checker};
pub use self::checker_histories::CheckerHistories;
pub use self::evidence::{CheckResult, Evidence};
pub use self::findings::{Anomaly, Edge, Figure, Findings};
pub use self::operation::{Names, Numbers, Operation, Outcome};
pub use self::{guarantees::*, support::*};
