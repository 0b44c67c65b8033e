//! Simulated name service: one name that resolves to the servers of the system, as a name in DNS does.
//!
//! The directory is maintained by the operator, without health checks: it lists every server that no fault has removed,
//! up or not. A lookup returns the directory as of its beginning, after a delay. Partitions do not affect lookups,
//! because a resolver is not part of the system's network; it has faults of its own. A server that was removed and stays
//! broken in the recovery phase stays removed.

use netsplit::{Host, Incarnation, NodeId, SortedSet, Span, SpanRange};

use crate::faults::DnsFault;
use crate::random::{Key, Purpose};
use crate::world::digest_tag;
use crate::world::environment::{EnvEvent, EnvInput, Environment, Processes};
use netsplit_checkers::fault_log::Scope;

/// Latency of a lookup: the round trip to a nearby resolver.
pub const LOOKUP_LATENCY: SpanRange = SpanRange {
    min: Span::millis(1),
    max: Span::millis(10),
};

/// Directory of the name service, and its active faults.
#[derive(Clone)]
pub(crate) struct NameService {
    /// Number of faults that have removed each server, by slot.
    removed: Vec<u16>,
    faults: Vec<ActiveFault>,
    /// Number of lookups of each host, which keys the draws for them.
    lookups: Vec<u64>,
    /// For each server, the servers that are missing in the list that it uses.
    missing: Vec<SortedSet<usize>>,
    /// How often a server has got a new address.
    pub(crate) moves: usize,
}

/// Active fault of the name service, with the affected slots and the directory as of its beginning.
#[derive(Clone)]
struct ActiveFault {
    part: (usize, usize),
    on: SortedSet<usize>,
    kind: DnsFault,
    directory: Vec<usize>,
    moves: usize,
}

impl NameService {
    pub(crate) fn new(servers: usize, hosts: usize) -> NameService {
        NameService {
            removed: vec![0; servers],
            faults: Vec::new(),
            lookups: vec![0; hosts],
            missing: vec![SortedSet::new(); servers],
            moves: 0,
        }
    }

    /// Slots of the listed servers.
    fn listed(&self) -> Vec<usize> {
        let listed = |slot: &usize| self.removed[*slot] == 0;
        (0..self.removed.len()).filter(listed).collect()
    }

    /// Number of lookups by these nodes.
    pub(crate) fn lookups(&self, on: &[usize]) -> u64 {
        on.iter().map(|slot| self.lookups[*slot]).sum()
    }

    /// Removes servers from the directory, or adds them again. Clients are never listed.
    pub(crate) fn set_removed(&mut self, on: &[usize], begin: bool) {
        for slot in on {
            if let Some(removed) = self.removed.get_mut(*slot) {
                *removed = if begin { *removed + 1 } else { *removed - 1 };
            }
        }
    }

    /// Begins a fault for the lookups of some nodes.
    pub(crate) fn begin(&mut self, part: (usize, usize), on: &[usize], kind: DnsFault) {
        self.faults.push(ActiveFault {
            part,
            on: on.iter().copied().collect(),
            kind,
            directory: self.listed(),
            moves: self.moves,
        });
    }

    /// Ends a fault for some nodes.
    pub(crate) fn end(&mut self, part: (usize, usize), on: &[usize]) {
        for fault in self.faults.iter_mut().filter(|other| other.part == part) {
            on.iter().for_each(|slot| {
                fault.on.remove(slot);
            });
        }
        self.faults.retain(|fault| !fault.on.is_empty());
    }

    /// Response to a lookup now; none if there is none. Of several stale directories the oldest applies.
    fn lookup(&self, slot: usize) -> Option<Vec<usize>> {
        let faults = self.faults.iter();
        let active: Vec<&ActiveFault> = faults.filter(|all| all.on.contains(&slot)).collect();
        let worst = active.iter().map(|fault| fault.kind).max();
        let first = active.iter().find(|fault| Some(fault.kind) == worst);
        match first {
            None => Some(self.listed()),
            Some(fault) => match fault.kind {
                DnsFault::Stale => Some(fault.directory.clone()),
                DnsFault::Empty => Some(Vec::new()),
                DnsFault::Silent => None,
            },
        }
    }
}

/// Response that is on its way. It is boxed in the event queue, so that events stay small: a large system has a hundred
/// thousand of them queued.
#[derive(Clone)]
pub(crate) struct DnsResponse {
    host: usize,
    /// Incarnation that sent the lookup.
    incarnation: Incarnation,
    servers: Vec<NodeId>,
}

impl Environment<'_> {
    /// The machine of a process that hosts a program.
    pub(crate) fn host(&self, slot: usize) -> Host {
        let mut host = self.machines[slot].host(self.now);
        let mut stale = self
            .dns
            .faults
            .iter()
            .filter(|it| it.kind == DnsFault::Stale);
        host.known_moves = stale.find(|it| it.on.contains(&slot)).map(|it| it.moves);
        host.steady_since = self.schedule.steady_since;
        host
    }

    /// Starts a lookup of a process.
    #[cold]
    pub(crate) fn resolve(&mut self, nodes: &mut dyn Processes, slot: usize) {
        self.trace(slot, format_args!("looks up the servers"));
        let lookups = &mut self.dns.lookups[slot];
        *lookups += 1;
        let draw = Key::new(self.seed, Purpose::Resolver(slot as u32)).draw(*lookups);
        let Some(servers) = self.dns.lookup(slot) else {
            return;
        };
        let response = DnsResponse {
            host: slot,
            incarnation: self.machines[slot].incarnation,
            servers: servers.into_iter().map(|slot| self.ids[slot]).collect(),
        };
        let at = self.now + draw.within(LOOKUP_LATENCY);
        nodes.schedule(at, EnvEvent::DnsResponse(Box::new(response)));
    }

    /// Delivers a response, if the process that sent the lookup is still up.
    #[cold]
    pub(crate) fn deliver_dns_response(
        &mut self,
        nodes: &mut dyn Processes,
        response: DnsResponse,
    ) {
        let machine = &self.machines[response.host];
        if machine.incarnation == response.incarnation && machine.up {
            nodes.dispatch_env_input(self, response.host, EnvInput::Resolved(response.servers));
        }
    }

    /// Logs which servers are missing in the list that a server received. It does not know them until its next lookup, however
    /// short the fault of the name service was.
    pub(crate) fn log_missing_servers(&mut self, slot: usize, servers: &[NodeId]) {
        let missing = if servers.len() == self.servers {
            SortedSet::new()
        } else {
            let is_missing = |other: &usize| *other != slot && !servers.contains(&self.ids[*other]);
            (0..self.servers).filter(is_missing).collect()
        };
        self.set_missing_servers(slot, missing);
    }

    /// Replaces the servers that are missing in the list of a server. A crash empties them, since the next process looks up anew.
    pub(crate) fn set_missing_servers(&mut self, slot: usize, missing: SortedSet<usize>) {
        let Some(known) = self.dns.missing.get_mut(slot) else {
            return;
        };
        let before = std::mem::replace(known, missing);
        let link = |other: &usize| Scope::link(self.ids[slot], self.ids[*other]);
        for other in before.difference(known) {
            self.log.fault_ended(link(other), self.now);
        }
        for other in known.difference(&before) {
            self.log.fault_began(link(other), self.now);
        }
    }

    /// Logs the missing servers again, behind the end of all faults.
    pub(crate) fn log_servers_still_missing(&mut self) {
        for (slot, missing) in self.dns.missing.iter().enumerate() {
            for other in missing {
                let link = Scope::link(self.ids[slot], self.ids[*other]);
                self.log.fault_began(link, self.now);
            }
        }
    }

    /// Traces a response that a process receives.
    #[cold]
    pub(crate) fn trace_lookup_result(&mut self, slot: usize, servers: &[NodeId]) {
        let names = servers.iter().map(NodeId::to_string).collect::<Vec<_>>();
        let names = if names.is_empty() {
            "no servers".into()
        } else {
            names.join(" ")
        };
        self.debug(slot, format_args!("lookup returns {names}"));
        self.add_to_digest(digest_tag::LOOKUP, slot as u32, servers.len() as u32);
        servers.iter().for_each(|server| {
            self.add_to_digest(digest_tag::LOOKUP, slot as u32, server.number())
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODE: usize = 1;

    #[test]
    fn server_removed_twice_is_listed_after_two_additions() {
        let mut names = NameService::new(3, 4);
        names.set_removed(&[0, 3], true);
        names.set_removed(&[0], true);
        assert_eq!(names.lookup(NODE), Some(vec![1, 2]));
        names.set_removed(&[0, 3], false);
        assert_eq!(names.lookup(NODE), Some(vec![1, 2]));
        names.set_removed(&[0], false);
        assert_eq!(names.lookup(NODE), Some(vec![0, 1, 2]));
    }

    #[test]
    fn silent_fault_overrides_empty_and_empty_overrides_stale() {
        let mut names = NameService::new(3, 4);
        names.begin((0, 0), &[NODE], DnsFault::Silent);
        names.begin((1, 0), &[NODE], DnsFault::Stale);
        names.begin((2, 0), &[NODE], DnsFault::Empty);
        names.set_removed(&[2], true);
        assert_eq!(names.lookup(NODE), None);
        assert_eq!(names.lookup(0), Some(vec![0, 1]));
        names.end((0, 0), &[NODE]);
        assert_eq!(names.lookup(NODE), Some(vec![]));
        names.end((2, 0), &[NODE]);
        assert_eq!(names.lookup(NODE), Some(vec![0, 1, 2]));
        names.end((1, 0), &[NODE]);
        assert_eq!(names.lookup(NODE), Some(vec![0, 1]));
    }

    #[test]
    fn older_of_two_stale_directories_applies_while_it_lasts() {
        let mut names = NameService::new(3, 4);
        names.begin((0, 0), &[NODE], DnsFault::Stale);
        names.set_removed(&[0], true);
        names.begin((1, 0), &[NODE], DnsFault::Stale);
        names.set_removed(&[2], true);
        assert_eq!(names.lookup(NODE), Some(vec![0, 1, 2]));
        names.end((0, 0), &[NODE]);
        assert_eq!(names.lookup(NODE), Some(vec![1, 2]));
    }

    #[test]
    fn dns_fault_can_end_for_some_nodes_only() {
        let mut names = NameService::new(3, 4);
        names.begin((0, 0), &[0, NODE], DnsFault::Silent);
        names.end((0, 0), &[NODE]);
        assert_eq!(names.lookup(NODE), Some(vec![0, 1, 2]));
        assert_eq!(names.lookup(0), None);
    }
}
