//! Checkers of the models that Jepsen, Elle and Maelstrom record.
//!
//! Each takes a list of [`Operation`](crate::Operation)s. It knows no file format and no simulation: keys and values are numbers, and
//! [`Names`](crate::Names) turns them back into the words of the history.

pub(crate) mod acknowledged;
pub mod bank;
pub mod counter;
pub mod echo;
pub mod eventual_counter;
pub mod kafka;
pub mod lock;
pub mod long_fork;
pub mod multi_register;
pub mod mutex;
pub mod set_full;
mod subset_sums;
#[cfg(test)]
mod tests;
pub mod total_queue;
pub mod transactions;
pub mod unique_ids;
pub mod watch;
