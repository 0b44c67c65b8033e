//! Targets of faults, and their binding to nodes when a fault begins.

use std::fmt;
use std::sync::Arc;

use netsplit::{NodeId, SortedMap};
use smallvec::SmallVec;

pub use super::partition::PartitionShape;
use crate::name::Name;
use crate::random::Stream;
use crate::services::Service;

/// Stands before the name of a service for one of its replicas.
pub(super) const ANY_OF: &str = "any_";

/// Target of a fault, as named in a scenario.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Target {
    /// Node with this name.
    Node(NodeId),
    /// Node with this role: a random one of those with the highest rank.
    Role(Name),
    /// All servers of a class, by letter and name.
    Class(char, Name),
    /// All replicas of a service.
    Service(Arc<Service>),
    /// A random replica of a service that is up.
    AnyReplica(Arc<Service>),
    /// A random server that is up.
    Any,
    /// The largest number of servers that is less than half.
    Minority,
    /// The smallest number of servers that is more than half.
    Majority,
    /// All servers that the fault does not name otherwise.
    Others,
    /// All servers.
    All,
    /// All clients.
    Clients,
    /// Node at which the event happened that the fault waited for.
    ThatNode,
    /// Receiver of the message at the point that the fault waited for.
    ThatPeer,
    /// All nodes of a zone, with its name.
    Zone(u16, String),
    /// All nodes of a random zone, by the number of zones.
    AnyZone(u16),
}

/// Targets on the same side of a fault.
pub type Group = Vec<Target>;

/// Whether a group names clients and nothing else.
pub(crate) fn has_only_clients(group: &Group) -> bool {
    group.iter().all(Target::is_client)
}

/// Zones of nodes.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Zones {
    /// Names of the zones, by number.
    pub names: Vec<String>,
    /// Zone of each node; other nodes belong to none.
    pub members: SortedMap<NodeId, u16>,
}

impl Zones {
    /// Zone of a node.
    pub fn of(&self, node: NodeId) -> Option<u16> {
        self.members.get(&node).copied()
    }
}

/// List that needs no allocation in a small cluster. A fault that waits for its target is bound hundreds of times a second.
pub(crate) type Few<T> = SmallVec<T, 16>;

/// A [`Role`](netsplit::Role) whose name may be that of a scenario.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct HeldRole<'a> {
    /// Name.
    pub name: &'a str,
    /// Term, epoch or the like; higher is newer.
    pub rank: u64,
}

/// Nodes that a fault can choose from.
pub struct Candidates<'a> {
    /// Servers by slot, with the role and rank that they claim while they are up.
    pub servers: &'a [(NodeId, Option<HeldRole<'a>>)],
    /// Clients; their slots follow those of the servers.
    pub clients: &'a [NodeId],
    /// Whether each server is up.
    pub up: &'a [bool],
    /// Slots of the jobs that have completed. Only their names stand for them, and no word such as `any` or `all`.
    pub completed: &'a [usize],
    /// Zone of each node, by slot; empty if there are no zones.
    pub zones: &'a [Option<u16>],
    /// Slot of the node at which the fault's event happened.
    pub that_node: Option<usize>,
    /// Slot of the receiver of the message at the fault's point.
    pub that_peer: Option<usize>,
}

/// Binds the targets of some groups: returns the slots of each group, or none if a target matches no node.
///
/// Specific targets are bound first, and the remaining servers last.
pub fn bind(
    groups: &[&Group],
    candidates: &Candidates<'_>,
    draws: &mut Stream,
) -> Option<Vec<Vec<usize>>> {
    let mut bound: Vec<Vec<usize>> = Vec::new();
    let mut taken = Few::from_iter(std::iter::repeat_n(false, candidates.servers.len()));
    let mut taken_without_classes = taken.clone();
    let mut has_all = false;
    for pass in 0..3 {
        if has_all && pass == Target::Others.pass() {
            taken.fill(true);
        }
        for (number, group) in groups.iter().enumerate() {
            for target in group.iter().filter(|target| target.pass() == pass) {
                let mut found = target.slots(candidates, &taken, draws);
                // As in `from = "managing", to = "primary"`.
                if found.is_empty()
                    && matches!(target, Target::Role(_))
                    && taken != taken_without_classes
                {
                    found = target.slots(candidates, &taken_without_classes, draws);
                }
                if found.is_empty() {
                    return None;
                }
                // `all` leaves its servers to a role or a random choice, as in `from = "all", to = "leader"`.
                has_all |= *target == Target::All;
                for slot in found.iter().filter(|_| *target != Target::All) {
                    if let Some(taken) = taken.get_mut(*slot) {
                        *taken = true;
                        taken_without_classes[*slot] |=
                            !matches!(target, Target::Class(..) | Target::Service(_));
                    }
                }
                bound.resize_with(groups.len(), Vec::new);
                found.retain(|slot| !bound[number].contains(slot));
                bound[number].extend_from_slice(&found);
            }
        }
    }
    bound.resize_with(groups.len(), Vec::new);
    Some(bound)
}

impl Candidates<'_> {
    /// Slots of the servers that are no completed jobs.
    pub(super) fn running(&self) -> impl Iterator<Item = usize> {
        (0..self.servers.len()).filter(|slot| !self.completed.contains(slot))
    }

    /// Slots of the servers and clients that pass a test.
    fn slots_where(&self, test: impl Fn(&NodeId) -> bool) -> Few<usize> {
        let all = self.servers.iter().map(|(id, _)| id).chain(self.clients);
        let chosen = all.enumerate().filter(|(_, id)| test(id));
        chosen.map(|(slot, _)| slot).collect()
    }

    /// Whether the fault's event happened at a server that counts among the clients. Its events are about the others.
    fn is_driver(&self) -> bool {
        let place = self
            .that_node
            .and_then(|slot| slot.checked_sub(self.servers.len()));
        place.is_some_and(|place| !self.clients[place].is_client())
    }

    fn zone(&self, zone: u16) -> Few<usize> {
        let inside = |slot: &usize| self.zones[*slot] == Some(zone);
        (0..self.zones.len()).filter(inside).collect()
    }

    /// Whether a zone has servers, and all of them are taken.
    fn is_zone_taken(&self, zone: u16, taken: &[bool]) -> bool {
        let slots = self.zone(zone);
        let mut servers = slots.iter().filter_map(|slot| taken.get(*slot)).peekable();
        servers.peek().is_some() && servers.all(|is_taken| *is_taken)
    }
}

impl Target {
    /// A service with a single replica is that node.
    pub(crate) fn of_service(service: &Arc<Service>) -> Target {
        match service.nodes[..] {
            [node] => Target::Node(node),
            _ => Target::Service(service.clone()),
        }
    }

    pub(crate) fn is_client(&self) -> bool {
        *self == Target::Clients || matches!(self, Target::Node(node) if node.is_client())
    }

    fn pass(&self) -> u8 {
        match self {
            Target::Node(_) | Target::Role(_) | Target::All | Target::Clients => 0,
            Target::ThatNode | Target::ThatPeer | Target::Service(_) => 0,
            Target::Class(..) | Target::Zone(..) | Target::AnyZone(_) => 0,
            Target::Any | Target::AnyReplica(_) | Target::Minority | Target::Majority => 1,
            Target::Others => 2,
        }
    }

    fn slots(&self, candidates: &Candidates<'_>, taken: &[bool], draws: &mut Stream) -> Few<usize> {
        let servers = candidates.servers.len();
        let free = || candidates.running().filter(|slot| !taken[*slot]);
        let running = || candidates.running().count();
        match self {
            Target::Node(node) => candidates.slots_where(|id| id == node),
            Target::Role(name) => {
                let (mut highest, mut claimants) = (0, Few::new());
                for slot in free() {
                    let role = candidates.servers[slot].1;
                    let Some(role) = role.filter(|role| role.name == *name) else {
                        continue;
                    };
                    if role.rank > highest {
                        highest = role.rank;
                        claimants.clear();
                    }
                    if role.rank == highest {
                        claimants.push(slot);
                    }
                }
                pick(claimants, 1, draws)
            }
            Target::Class(letter, _) => candidates.slots_where(|id| id.letter() == *letter),
            Target::Service(service) => candidates.slots_where(|id| service.nodes.contains(id)),
            Target::AnyReplica(service) => {
                let mut replicas = candidates.slots_where(|id| service.nodes.contains(id));
                replicas.retain(|slot| candidates.up[*slot] && taken.get(*slot) != Some(&true));
                pick(replicas, 1, draws)
            }
            Target::Any => pick(
                free().filter(|slot| candidates.up[*slot]).collect(),
                1,
                draws,
            ),
            Target::Minority => pick(free().collect(), running().saturating_sub(1) / 2, draws),
            Target::Majority => pick(free().collect(), running() / 2 + 1, draws),
            Target::Others => free().collect(),
            Target::All => candidates.running().collect(),
            Target::Clients => (servers..servers + candidates.clients.len()).collect(),
            Target::ThatNode if candidates.is_driver() => {
                Target::Any.slots(candidates, taken, draws)
            }
            Target::ThatNode => candidates.that_node.into_iter().collect(),
            Target::ThatPeer => candidates.that_peer.into_iter().collect(),
            Target::Zone(zone, _) => candidates.zone(*zone),
            Target::AnyZone(zones) => {
                let mut open: Few<u16> = (0..*zones).collect();
                open.retain(|zone| !candidates.is_zone_taken(*zone, taken));
                if open.is_empty() {
                    open.extend(0..*zones);
                }
                candidates.zone(open[draws.next_draw().below(open.len() as u64) as usize])
            }
        }
    }
}

/// Random selection of `count` slots, in ascending order.
fn pick(mut from: Few<usize>, count: usize, draws: &mut Stream) -> Few<usize> {
    while from.len() > count {
        let out = draws.next_draw().below(from.len() as u64) as usize;
        from.remove(out);
    }
    from
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Target::Node(id) => write!(f, "{id}"),
            Target::Role(name) | Target::Class(_, name) => f.write_str(name),
            Target::Service(service) => f.write_str(&service.name),
            Target::AnyReplica(service) => write!(f, "{ANY_OF}{}", service.name),
            Target::Any => f.write_str("any"),
            Target::Minority => f.write_str("minority"),
            Target::Majority => f.write_str("majority"),
            Target::Others => f.write_str("others"),
            Target::All => f.write_str("all"),
            Target::Clients => f.write_str("clients"),
            Target::ThatNode => f.write_str("that_node"),
            Target::ThatPeer => f.write_str("that_peer"),
            Target::Zone(_, name) => f.write_str(name),
            Target::AnyZone(_) => f.write_str("any_zone"),
        }
    }
}
