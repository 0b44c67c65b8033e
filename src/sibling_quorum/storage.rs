//! Durable records, and the state that a starting node recovers from them.

use std::fmt;

use netsplit::plural::counted;
use netsplit::process::{Damage, Size};
use netsplit::recovery::{RecoveryError, readable};
use netsplit::{NodeId, SortedMap};
use netsplit_common::register;

use super::group_config::{CopyId, GroupConfig};
use super::log::{Entries, Epoch, Log, Position, Seq};
use super::message::GroupId;
use super::state_machine::{Resources, StateMachine, size_of_resources};

/// Durable state of one group at a managing node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct DurableState {
    /// Newest epoch that the node has promised: it rejects primaries of older epochs. Invariant: never decreases.
    pub promised: Epoch,
    /// Newest epoch in which the node was the primary. After a restart it does not continue in that epoch, since it may have
    /// sent more entries than it has on disk.
    pub last_led: Epoch,
    /// Id of the node's copy of the group, if it has one. The copy holds every accepted update only if the controllers have
    /// recorded this id for the node.
    pub copy: Option<CopyId>,
    /// The log.
    pub log: Log,
}

/// Record on disk.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Record {
    /// The disk's owner. Every disk is formatted with this record; without it, the disk was wiped.
    Identity(NodeId),
    /// Promise of a managing node. The last one counts.
    Promise {
        /// The group.
        group: GroupId,
        /// See [`DurableState::promised`].
        promised: Epoch,
        /// See [`DurableState::last_led`].
        last_led: Epoch,
        /// See [`DurableState::copy`].
        copy: Option<CopyId>,
    },
    /// All resources of a group as of a log position. The log restarts behind it.
    Base {
        /// The group.
        group: GroupId,
        /// The position.
        at: Position,
        /// The resources.
        resources: Resources,
    },
    /// Log entries from `first` on. They replace everything that the log had from there on.
    Entries {
        /// The group.
        group: GroupId,
        /// Position of the first entry.
        first: Seq,
        /// The entries.
        entries: Entries,
    },
    /// Record of the register that holds a group's configuration, at a controller.
    Register(GroupId, register::Record<GroupConfig>),
}

/// State of one group that a managing node recovers from its disk.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Recovered {
    /// Promise and log.
    pub durable: DurableState,
    /// State machine as of the base of the log.
    pub machine: StateMachine,
    /// The same resources, as the disk has them.
    pub base_resources: Resources,
}

impl DurableState {
    /// The fewest records from which this state is recovered, given the resources as of the base of the log.
    pub(super) fn records(&self, group: GroupId, resources: Resources) -> Vec<Record> {
        let at = self.log.base();
        let mut records = vec![
            Record::Base {
                group,
                at,
                resources,
            },
            self.promise(group),
        ];
        let first = at.seq.next();
        let entries = Entries::from(self.log.slice(first, usize::MAX));
        if !entries.is_empty() {
            records.push(Record::Entries {
                group,
                first,
                entries,
            });
        }
        records
    }

    /// Record of the promised epoch and the copy.
    pub(super) fn promise(&self, group: GroupId) -> Record {
        Record::Promise {
            group,
            promised: self.promised,
            last_led: self.last_led,
            copy: self.copy,
        }
    }
}

/// True for the record that every disk is formatted with.
pub(super) fn is_identity(record: &Record) -> bool {
    matches!(record, Record::Identity(_))
}

/// Recovers the durable state of each group.
///
/// # Errors
/// If the disk was wiped, a record is corrupt, or log entries are missing between two records.
pub fn recover(
    disk: &[Result<Record, Damage>],
) -> Result<SortedMap<GroupId, Recovered>, RecoveryError> {
    let mut groups: SortedMap<GroupId, Recovered> = SortedMap::new();
    let mut records = readable(disk, is_identity)?.peekable();
    let (mut parts, mut joined) = (Vec::new(), Vec::new());
    while let Some(record) = records.next() {
        match record {
            Record::Identity(_) | Record::Register(..) => {}
            Record::Promise {
                group,
                promised,
                last_led,
                copy,
            } => {
                let durable = &mut groups.entry(*group).or_default().durable;
                (durable.promised, durable.last_led) = (*promised, *last_led);
                durable.copy = *copy;
            }
            Record::Base {
                group,
                at,
                resources,
            } => {
                let found = groups.entry(*group).or_default();
                found.durable.log = Log::starting_after(*at);
                found.machine = StateMachine::from_resources(resources);
                found.base_resources = resources.clone();
            }
            Record::Entries {
                group,
                first,
                entries,
            } => {
                let log = &mut groups.entry(*group).or_default().durable.log;
                // A gap: a flush failed, and the node continued.
                if *first > log.last().seq.next() || *first <= log.base().seq {
                    return Err(RecoveryError::Corrupt);
                }
                log.truncate_after(first.before());
                // Most records have one entry, and continue the one before. Each is a miss of the cache, and in a loop that
                // does nothing but copy them the misses overlap.
                let mut next = Seq(first.0 + entries.len() as u64);
                parts.push(entries);
                while let Some(entries) =
                    records.peek().and_then(|it| it.entries_from(*group, next))
                {
                    next.0 += entries.len() as u64;
                    parts.push(entries);
                    records.next();
                }
                joined.clear();
                parts
                    .drain(..)
                    .flat_map(|part| part.iter())
                    .for_each(|entry| joined.push(*entry));
                log.append(first.before(), &joined, Seq(0));
            }
        }
    }
    Ok(groups)
}

impl Record {
    /// Its entries, if they are of this group and begin at this number.
    fn entries_from(&self, of: GroupId, from: Seq) -> Option<&Entries> {
        match self {
            Record::Entries {
                group,
                first,
                entries,
            } if (*group, *first) == (of, from) => Some(entries),
            _ => None,
        }
    }
}

impl Size for Record {
    fn size(&self) -> usize {
        match self {
            Record::Identity(_) => 8,
            Record::Promise { .. } => 36,
            Record::Base { resources, .. } => 20 + size_of_resources(resources),
            Record::Entries { entries, .. } => 12 + entries.size(),
            Record::Register(_, record) => 4 + record.size(),
        }
    }
}

impl fmt::Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Record::Identity(node) => write!(f, "identity {node}"),
            Record::Promise {
                group,
                promised,
                last_led,
                ..
            } => write!(f, "{group} promised {promised}, last led {last_led}"),
            Record::Base {
                group,
                at,
                resources,
            } => write!(
                f,
                "{group} {} as of {at}",
                counted(resources.len(), "resource")
            ),
            Record::Entries {
                group,
                first,
                entries,
            } => write!(f, "{group} {first}: {entries}"),
            Record::Register(group, record) => write!(f, "{group} {record}"),
        }
    }
}
