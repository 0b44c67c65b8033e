//! A service of a compose file that runs an ordinary test suite, as the workload of a system.
//!
//! Such a suite does not expect faults, so most of its failures under faults say nothing of the system. `verdict` decides which may be wrong
//! answers, and `system/suite_trials` confirms those with further runs.
//!
//! | module | holds |
//! |---|---|
//! | `options` | the table `[options.test]` |
//! | `service` | which service looks like a suite, and the containers in which it runs |
//! | `schedule` | when the suite runs |
//! | `report`, `wire` | what one run of it has reported, and what it has met on its connections |
//! | `rehearsal` | which tests pass without faults |
//! | `verdict` | whether a failure counts |

pub(crate) mod options;
pub(crate) mod rehearsal;
pub(crate) mod report;
pub(crate) mod schedule;
pub(crate) mod service;
pub(crate) mod verdict;
pub(crate) mod wire;
