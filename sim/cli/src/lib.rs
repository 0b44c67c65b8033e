//! The command line of `netsplit-sim`, for any set of modes.
//!
//! [`explore`] makes many runs of the testbed on all cores, and [`mod@bench`] measures them in virtual time. [`report`] presents
//! the results, [`cli`] has the commands, and [`testing`] makes a test of a scenario.

pub mod bench;
pub mod cli;
mod experiment;
pub mod explore;
pub mod report;
pub mod testing;

pub use cli::main;
pub use testing::assert_scenario;

/// The name of [`assert_scenario`] in release 0.1.0.
#[doc(hidden)]
pub use self::prove::prove;

/// Path of release 0.1.0.
#[doc(hidden)]
pub mod prove {
    pub use crate::testing::assert_scenario as prove;
}
