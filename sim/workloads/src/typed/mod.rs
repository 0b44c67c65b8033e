//! Ready workloads for modes and services: requests, responses, operations, and the guarantee that checks them.
//!
//! | module | guarantee | checker |
//! |---|---|---|
//! | [`set`] | `eventual_set` | every replica ends with every acknowledged element |
//! | [`counter`] | `eventual_counter` | every replica ends with the sum of the acknowledged adds |
//! | [`transactions`] | `isolation` | transactions on lists or registers keep a consistency model |
//!
//! They use the checkers of [`netsplit_checkers`], which `netsplit check` applies to recorded histories. [`from_checker`] and
//! [`from_final_checker`] make a guarantee of any other one. `docs/how-to/sets-counters-transactions.md` has examples.

mod adapter;
pub mod counter;
mod isolation;
pub mod set;
pub mod transactions;

pub use self::adapter::{RunNames, Translation, from_checker, from_final_checker};

/// Items as text, with a separator between them.
fn joined(items: impl IntoIterator<Item: ToString>, separator: &str) -> String {
    Vec::from_iter(items.into_iter().map(|it| it.to_string())).join(separator)
}
