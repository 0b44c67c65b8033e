//! The command line of `netsplit-sim`, for any set of modes: arguments, files and exit codes.
//!
//! This package promises nothing beyond the paths that the manual shows. Depend on `netsplit-sim`.

pub mod cli;
mod experiment;

pub use cli::{TestHost, main, run_in_test};
