//! The workloads of netsplit. This package promises nothing beyond the paths in the manual.
//!
//! A [`Workload`] is one file in `list/`: its names, its operations with their generators and messages, its final reads, and the call of
//! its checker. [`ALL`] lists them, for `netsplit check`, Maelstrom's nodes, real servers and the manual.
//!
//! | module | holds |
//! |---|---|
//! | `workload`, `list/` | what a workload declares, and all that do |
//! | `generator` | the operations of a run |
//! | `check/` | [`check()`] of a history file: finds its workload and its keys, and makes the report |
//! | `run` | the same check on the values of a run, as the guarantee of a mode |
//! | [`calls`] | any workload as the requests and responses of a mode, for real servers and tests |
//! | [`typed`] | workloads with requests and responses in Rust, for the modes and services of users |

pub mod calls;
mod check;
mod generator;
mod list;
mod run;
#[cfg(test)]
mod tests;
pub mod typed;
mod workload;

pub use self::check::{
    CheckOptions, CheckReport, InitialValue, RecordedOperation, TestSettings, check,
};
pub use self::generator::{Generator, Limits};
pub use self::list::{ALL, find, find_generated, generated};
pub use self::run::{Seen, View, history_text, judgement};
pub use self::workload::{Keys, Operation, Reply, Workload};
