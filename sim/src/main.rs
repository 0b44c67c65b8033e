//! The command line, with the modes that ship.

use std::process::ExitCode;

use netsplit_sim::{modes, shipped};

#[cfg(feature = "program")]
#[global_allocator]
static HEAP: netsplit_program::Heap = netsplit_program::Heap;

fn main() -> ExitCode {
    #[cfg(feature = "program")]
    netsplit_program::speed_up();
    let systems = cfg!(feature = "program").then(shipped::systems);
    let scenarios = [shipped::all(), systems.unwrap_or_default()].concat();
    netsplit_sim::main(&modes::all(), &scenarios)
}
