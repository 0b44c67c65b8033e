//! Invariants of the decided log.

use std::collections::BTreeMap;

use netsplit::{Cluster, Incarnation, InvariantViolation, Invariants, NodeId};

use crate::protocol::OmniPaxos;
use crate::storage::Command;

/// Entries decided so far, and how many of them each server has been compared with.
#[derive(Default)]
pub(crate) struct DecidedLog {
    entries: Vec<Command>,
    compared: BTreeMap<NodeId, Compared>,
}

/// Progress of the comparison in one incarnation of a server.
#[derive(Default)]
struct Compared {
    life: Incarnation,
    entries: usize,
    /// Number of times that the end of the log was replaced. Replaced entries are compared again.
    replacements: usize,
}

impl Invariants<OmniPaxos> for DecidedLog {
    const NAMES: &'static [&'static str] = &["decided_logs_agree", "decided_entries_stay"];

    fn after_step(
        &mut self,
        cluster: &impl Cluster<OmniPaxos>,
        id: NodeId,
        found: &mut Vec<InvariantViolation>,
    ) {
        let Some(server) = cluster.server(id) else {
            return;
        };
        let life = cluster.life(id);
        let compared = self.compared.entry(id).or_default();
        if compared.life != life {
            *compared = Compared {
                life,
                ..Compared::default()
            };
        }
        let replaced = server.storage.replacements(compared.replacements);
        compared.replacements += replaced.len();
        let unchanged = replaced.into_iter().fold(compared.entries, usize::min);
        server.storage.read(|state| {
            let (decided, length) = (state.decided.max(compared.entries), state.log.len());
            if length < decided {
                let evidence = format!(
                    "{id} has decided {decided} entries, but its log ends after {length}"
                );
                return found.push(InvariantViolation::new(Self::NAMES[1], evidence));
            }
            for index in unchanged..decided {
                let entry = state.log[index];
                match self.entries.get(index) {
                    None => self.entries.push(entry),
                    Some(first) if *first == entry => {}
                    Some(first) => {
                        let evidence = format!(
                            "{id} has decided {entry} at index {index}, where {first} was decided before"
                        );
                        found.push(InvariantViolation::new(Self::NAMES[0], evidence));
                    }
                }
            }
            compared.entries = decided;
        });
    }
}
