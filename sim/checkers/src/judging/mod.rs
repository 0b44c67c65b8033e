//! What all guarantees share. `declared` has their list and the steps of a check, and the other files have one step each.

mod assumptions;
pub(crate) mod declared;
pub mod final_reads;
pub mod judged;
pub mod profile;
#[cfg(test)]
mod tests;
pub mod unchecked;
pub mod usage;
mod value_sizes;
mod violation_time;
