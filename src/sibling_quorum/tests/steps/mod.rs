//! Effects of single inputs, by role.

use super::*;

mod backup;
mod client;
mod controller;
mod failover;
mod failsafe;
mod fence;
mod join;
mod membership;
mod primary;
mod reads;
mod step_down;
