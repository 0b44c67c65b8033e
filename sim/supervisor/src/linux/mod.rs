//! The supervisor for Linux. The crate's documentation explains the design.

mod affinity;
mod calls;
mod clocks;
mod disk;
mod elf;
mod endless_loop;
mod environment;
mod executable;
mod failure;
mod identity;
mod kernel_files;
mod launch;
mod ledger;
mod lookup;
mod machine;
mod mappings;
mod net;
mod objects;
mod outside;
mod overlay;
mod process;
mod random;
mod refusals;
mod schedule;
mod shortage;
mod stdio;
mod templates;
mod tracee;
mod x86_64;

pub(crate) use calls::table_of_calls;
pub(crate) use executable::Executable;
pub(crate) use executable::search_path;
pub(crate) use ledger::Ledger;
pub(crate) use machine::Machine;
pub(crate) use outside::{corrupt, lose_power, put_file, put_folder};
pub(crate) use x86_64::{forgo_clock_during_steps, with_clock};
