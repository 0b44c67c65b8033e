//! Checkers of transactions over lists and registers, with the anomalies and consistency models of Elle.
//!
//! ```
//! use netsplit_checkers::transactions::{Options, Step, Transaction, Transactions, list_append};
//! use netsplit_checkers::{Numbers, Outcome};
//!
//! // A read begins after an append has ended, and does not see it.
//! let mut history = Transactions::default();
//! history.push(Transaction::new(0, Outcome::Ok(())).between(0, 1), [Step::Append(7, 1)]);
//! history.push(Transaction::new(1, Outcome::Ok(())).between(2, 3), [Step::ReadList(7, None)]);
//!
//! let findings = list_append(&history, &Options::default(), &Numbers);
//! assert_eq!(findings.anomalies[0].name, "G-single-item-realtime");
//! ```
//!
//! The method is that of Kingsbury and Alvaro (Elle, VLDB 2020). Each value is written once, so a read names its writer. From that
//! follow the dependencies of Adya's thesis (1999), and each consistency model forbids certain cycles among them.
//!
//! The crate `adya` (0.1.0) checks the same workloads, and is no dependency for three reasons. It ends its search for cycles by the wall
//! clock, so a simulated run could get another verdict when it is replayed. It takes a whole parsed history, with a vector for each read,
//! where [`Transactions`] is filled as a file streams by. And it brings `clap` and `serde_json` into a package that builds in seconds.

mod anomalies;
mod components;
mod cycles;
mod dirty_writes;
mod explain;
mod final_reads;
mod graph;
mod list_order;
mod lists;
mod models;
mod overlap;
mod register_visibility;
mod registers;
mod report;
mod store;
#[cfg(test)]
mod tests;
mod versions;
mod visibility;
mod writes;

pub use self::final_reads::check_final_reads;
pub use self::lists::list_append;
pub use self::models::Options;
pub use self::registers::rw_register;
pub use self::store::{Step, Transaction, Transactions};
