//! Unchanged nodes for [Maelstrom](https://github.com/jepsen-io/maelstrom) as the mode `program` of netsplit, and real servers as
//! the mode `system`.
//!
//! ```toml
//! mode = "program"
//! nodes = 5
//! seeds = "0..20"
//! duration = "20s"
//!
//! [options]
//! command = ["./node"]
//! workload = "broadcast"
//!
//! [workload]
//! clients = 5
//! rate = "10/s"
//! ```
//!
//! Each node is a program under `netsplit-supervisor`, which gives it the clock, the entropy and the order of threads of a seed.
//! Pass [`MODE`] to the command line with the other modes, or call [`record`] for what Maelstrom would store of a run.
//!
//! | module | holds |
//! |---|---|
//! | `names`, `options`, `values`, `topology` | what a scenario chooses |
//! | `message`, `operation`, `reply` | the protocol |
//! | `server`, `output`, `services` | a program as a process, and the stores that it may use |
//! | `client`, `generator`, `final_reads` | the clients |
//! | `session` | what the processes of a run share |
//! | `invariants`, `checks/`, `edn`, `record` | verdicts, and what is kept of a run |
//! | `mode`, `file`, `scenario`, `sweep`, `any_mode` | the mode; reading, running and generating its scenarios |
//! | `system/` | the mode `system`, [`SYSTEM`]: real servers with sockets and files |

mod any_mode;
mod checks;
mod client;
mod edn;
mod file;
mod final_reads;
mod generator;
mod identity;
mod invariants;
mod known;
mod message;
mod mode;
mod named_files;
mod names;
mod operation;
mod options;
mod output;
mod record;
mod reply;
mod scenario;
mod server;
mod services;
mod session;
mod supervised;
mod sweep;
mod system;
mod text;
mod topology;
mod values;

use netsplit_testbed::scenario::ScenarioError;
use netsplit_testbed::{AnyMode, Source};

pub use names::{Topology, Workload};
pub use netsplit_supervisor::{forgo_clock_during_steps, remove_directories_before_exit};
pub use record::{MessageCounts, NetworkCounts, Outcomes, Record};

/// The mode `program`.
pub static MODE: &dyn AnyMode = &any_mode::Programs;

/// The mode `system`.
pub static SYSTEM: &dyn AnyMode = &system::Systems(None);

pub use system::driver;

/// Runs a scenario of the mode `program` under one seed, on this thread. The run is the same as without a record.
///
/// # Errors
/// If the scenario is invalid, or its program is none that can start.
pub fn record(source: &Source, seed: u64) -> Result<Record, ScenarioError> {
    Ok(scenario::ProgramScenario::read(source)?.record(seed))
}
