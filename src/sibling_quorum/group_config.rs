//! Group configuration that the location controllers agree on: primary, backups and epoch.

use std::fmt;

use netsplit::process::{Config, Size};
use netsplit::{NodeId, SortedMap};

use super::SiblingQuorum;
use super::ids::{Epoch, GroupId};
use super::quorum::QuorumRule;

/// Letter in the names of managing nodes.
pub const MANAGING: char = 'm';
/// Letter in the names of location controllers.
pub const CONTROLLER: char = 'l';

/// Location of a server, numbered from 0. Servers of one location are close to each other.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Location(pub u32);

/// Id of a node's copy of a group. Each state transfer creates a new copy; the default id is the copy that initial members
/// are formatted with.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct CopyId {
    /// Epoch of the primary that transferred it.
    pub epoch: Epoch,
    /// Number of the state transfer in that epoch, from 1.
    pub transfer: u64,
}

/// Configuration of a group: the value of the controllers' register.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct GroupConfig {
    /// Epoch of the primary. During a failover, epoch of the next primary. Invariant: never decreases.
    pub epoch: Epoch,
    /// The primary; none during a failover.
    pub primary: Option<NodeId>,
    /// The most recent primary. During a failover it still belongs to the group.
    pub last_primary: NodeId,
    /// Backups, in the order in which clients try them.
    pub backups: Vec<NodeId>,
    /// For each member, the id of the copy that counts in quorums (default: the initial one). A node with another
    /// copy is never promoted.
    pub copies: SortedMap<NodeId, CopyId>,
    /// Version of the member list. A change names the next version, so that a delayed duplicate has no effect.
    pub members_version: u64,
    /// Number of lease renewals. Each changes the register, so a controller that waits for the lease to expire detects a
    /// renewal.
    pub lease_renewals: u64,
    /// Location of the primary. Its controllers are in charge of the group.
    pub location: Location,
    /// Rule for the number of backups that must confirm an update.
    pub quorum_rule: QuorumRule,
}

/// Backups of a group, as a primary asks the controllers to record them.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct MemberList {
    /// Version, see [`GroupConfig::members_version`].
    pub version: u64,
    /// The backups.
    pub backups: Vec<NodeId>,
    /// Copies of the members, see [`GroupConfig::copies`].
    pub copies: SortedMap<NodeId, CopyId>,
}

/// True for a location controller.
pub fn is_controller(server: NodeId) -> bool {
    server.letter() == CONTROLLER
}

/// Location of a server. Servers of each class are distributed over the locations in turn.
pub fn location(server: NodeId, locations: u32) -> Location {
    Location((server.number() - 1) % locations)
}

/// Number of locations. Each needs a controller, so there are no more than controllers.
pub fn location_count(config: &Config<SiblingQuorum>) -> u32 {
    match config.options.locations {
        1 => 1,
        wanted => {
            let controllers = config.servers.iter().filter(|id| is_controller(**id));
            wanted.min(controllers.count() as u32)
        }
    }
}

/// All managing nodes.
pub fn managing(config: &Config<SiblingQuorum>) -> impl Iterator<Item = NodeId> {
    let servers = config.servers.iter().copied();
    servers.filter(|server| !is_controller(*server))
}

/// Controllers of a location.
pub fn controllers(config: &Config<SiblingQuorum>, of: Location) -> impl Iterator<Item = NodeId> {
    let servers = config.servers.iter().copied();
    let locations = location_count(config);
    servers.filter(move |server| is_controller(*server) && location(*server, locations) == of)
}

impl GroupConfig {
    /// Initial configuration: the primary is the managing node with the group's number, its backups are the next ones.
    pub fn initial(config: &Config<SiblingQuorum>, group: GroupId) -> GroupConfig {
        let mut nodes: Vec<NodeId> = managing(config).collect();
        let first = group.0 as usize % nodes.len();
        nodes.rotate_left(first);
        let primary = nodes[0];
        let backups = config.options.backups as usize;
        GroupConfig {
            epoch: Epoch(1),
            primary: Some(primary),
            last_primary: primary,
            backups: nodes[1..].iter().copied().take(backups).collect(),
            copies: SortedMap::new(),
            members_version: 0,
            lease_renewals: 0,
            location: location(primary, location_count(config)),
            quorum_rule: QuorumRule(config.options.confirmations),
        }
    }

    /// Number of backups that must confirm an update.
    pub fn accept_quorum(&self) -> usize {
        self.quorum_rule.accept_quorum(self.backups.len())
    }

    /// Number of backups that must be fenced before a promotion.
    pub fn query_quorum(&self) -> usize {
        self.quorum_rule.query_quorum(self.backups.len())
    }

    /// The primary; during a failover the previous one.
    pub fn primary_or_last(&self) -> NodeId {
        self.primary.unwrap_or(self.last_primary)
    }

    /// Id of the copy that is recorded for a node.
    pub fn copy(&self, node: NodeId) -> CopyId {
        self.copies.get(&node).copied().unwrap_or_default()
    }

    /// True if the node belongs to the group.
    pub fn contains(&self, node: NodeId) -> bool {
        self.primary_or_last() == node || self.backups.contains(&node)
    }

    /// All members: the primary, then the backups.
    pub fn members(&self) -> impl Iterator<Item = NodeId> {
        std::iter::once(self.primary_or_last()).chain(self.backups.iter().copied())
    }

    /// Member list as the controllers have recorded it.
    pub fn member_list(&self) -> MemberList {
        MemberList {
            version: self.members_version,
            backups: self.backups.clone(),
            copies: self.copies.clone(),
        }
    }

    /// Rank among the configurations of its epoch, given the location whose register holds it. The registers of two locations
    /// count their versions separately: after a handover only the one in charge goes on.
    pub(super) fn rank(&self, held_by: Location) -> u8 {
        match self.primary {
            None => 0,
            Some(_) if self.location != held_by => 1,
            Some(_) => 2,
        }
    }

    /// Configuration at the start of a failover: the next epoch, without a primary.
    pub fn without_primary(&self) -> GroupConfig {
        GroupConfig {
            epoch: self.epoch.next(),
            primary: None,
            last_primary: self.primary_or_last(),
            ..self.clone()
        }
    }

    /// Configuration at the end of a failover. The previous primary becomes the last backup.
    pub fn with_primary(&self, primary: NodeId, location: Location) -> GroupConfig {
        let mut backups = self.backups.clone();
        backups.retain(|backup| *backup != primary);
        if primary != self.last_primary {
            backups.push(self.last_primary);
        }
        GroupConfig {
            primary: Some(primary),
            backups,
            location,
            ..self.clone()
        }
    }
}

impl Size for GroupConfig {
    fn size(&self) -> usize {
        40 + 4 * self.backups.len() + 20 * self.copies.len()
    }
}

impl fmt::Display for GroupConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "epoch {}, ", self.epoch)?;
        match self.primary {
            Some(primary) => write!(f, "primary {primary}, backups")?,
            None => write!(f, "no primary after {}, backups", self.last_primary)?,
        }
        if self.backups.is_empty() {
            f.write_str(" none")?;
        }
        self.backups
            .iter()
            .try_for_each(|backup| write!(f, " {backup}"))
    }
}
