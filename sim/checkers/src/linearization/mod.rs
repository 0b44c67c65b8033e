//! Searches for a linearization: an order of the operations that respects real time, and explains every response.
//!
//! Each kind of object has its own search, since the rules that keep a search small depend on what its operations do.
//!
//! | search | object | what keeps it small |
//! |---|---|---|
//! | [`linearizable`] | a key of a store | a response names the write that it observed |
//! | [`text_register`] | a text with appends | a text that no later read can show is forgotten |
//! | `multi_key` | registers that an operation reads and writes together, and locks | calls of unknown outcome are only counted |
//! | `sequential` | any [`SequentialModel`](netsplit::SequentialModel) | each state is visited once, and responses may claim an order |

pub mod linearizable;
pub(crate) mod multi_key;
pub(crate) mod sequential;
pub mod text_register;

/// Default limit of the states that a search for a linearization visits before its result is unknown.
pub const BUDGET: u64 = 2_000_000;
