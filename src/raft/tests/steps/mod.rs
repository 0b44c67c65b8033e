//! Effects of one input, compared as text.

use super::*;

mod candidate;
mod client;
mod conf_change;
mod follower;
mod leader;
mod leader_transfer;
mod pre_votes;
mod reads;
mod rejoin;
mod slow_disk;
mod snapshots;
