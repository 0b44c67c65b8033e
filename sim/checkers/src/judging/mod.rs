//! The steps before and after the check of a guarantee.

pub(crate) mod assumptions;
pub(crate) mod check;
pub mod final_reads;
pub mod judged;
pub mod profile;
#[cfg(test)]
mod tests;
pub mod unchecked;
pub mod usage;
pub(crate) mod value_sizes;
pub mod violation_time;
