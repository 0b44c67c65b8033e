//! Configuration: the acceptors, and the epoch that orders their changes.

use std::fmt;
use std::sync::Arc;

use netsplit::NodeId;
use netsplit::process::{Config, Size};
use netsplit_common::membership::Members;
use netsplit_common::register::Version;

use super::CasPaxos;

/// The acceptors of an epoch; during a change the old ones too.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Configuration {
    /// Version of the configuration register. The initial configuration has epoch 0.
    pub epoch: Version,
    /// The acceptors, as the voters of a membership.
    pub acceptors: Members,
}

/// Configuration of a sender, in its messages to servers; none while it is the initial one.
pub type SenderConfiguration = Option<Arc<Configuration>>;

/// Epoch of a sender.
pub fn epoch(configuration: &SenderConfiguration) -> Version {
    let configuration = configuration.as_ref();
    configuration.map_or(Version(0), |configuration| configuration.epoch)
}

/// Acceptors of the initial configuration. The other servers only propose until an operator adds them.
pub fn initial_acceptors(config: &Config<CasPaxos>) -> &[NodeId] {
    let all = config.servers.len();
    let count = match config.options.initial_acceptors as usize {
        0 => all,
        some => some.min(all),
    };
    &config.servers[..count]
}

/// The same acceptors as a membership.
pub fn initial_members(config: &Config<CasPaxos>) -> Members {
    Members::of(initial_acceptors(config).iter().copied())
}

impl Size for Configuration {
    fn size(&self) -> usize {
        8 + self.acceptors.size()
    }
}

impl fmt::Display for Configuration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.epoch, self.acceptors)
    }
}
