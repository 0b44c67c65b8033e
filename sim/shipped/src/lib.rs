//! The modes that ship, each compiled with the world that runs it. Use them through `netsplit_sim::modes`.
//!
//! This is a package of its own so that the `dev` profile can optimise these worlds, and not the program and the tests above them.
//! A change of a scenario, a report or the command line does not compile the worlds again either.

mod mode_list;

use netsplit_testbed::AnyMode;

use crate::mode_list::map_modes;

/// The modes that ship. A static, and no constant, so that they are compiled here, and not wherever they are named.
pub static SHIPPED: [&dyn AnyMode; COUNT] = map_modes!(as_any_mode);

const COUNT: usize = map_modes!(size_of_val).len();

const fn as_any_mode(mode: &dyn AnyMode) -> &dyn AnyMode {
    mode
}
