//! Checkers for the workloads that Jepsen, Elle and Maelstrom record.
//!
//! A checker takes a list of [`Operation`]s and returns [`Findings`]. It knows no file format and no simulation: keys and values are
//! numbers, and [`Names`] turns them back into the words of the history.

pub mod bank;
pub mod counter;
pub mod echo;
pub mod eventual_counter;
mod evidence;
mod findings;
pub mod kafka;
mod linearize;
pub mod long_fork;
pub mod multi_register;
pub mod mutex;
mod operation;
pub mod set_full;
mod subset_sums;
mod support;
#[cfg(test)]
mod tests;
pub mod total_queue;
pub mod transactions;

pub use self::evidence::AcknowledgedWrites;
pub use self::findings::{Anomaly, Edge, Figure, Findings};
pub use self::operation::{Names, Numbers, Operation, Outcome};
