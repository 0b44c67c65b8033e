//! Division of the servers into admins and replicas.

use netsplit::NodeId;
use netsplit::process::Config;

use super::Ravel;

/// Letter in the names of admins.
pub const ADMIN: char = 'a';

/// Admins, in order.
pub fn admins(config: &Config<Ravel>) -> &[NodeId] {
    &config.servers[..count_admins(config)]
}

/// Replicas, in order.
pub fn replicas(config: &Config<Ravel>) -> &[NodeId] {
    &config.servers[count_admins(config)..]
}

fn count_admins(config: &Config<Ravel>) -> usize {
    let is_admin = |id: &NodeId| id.letter() == ADMIN;
    config.servers.partition_point(is_admin)
}
