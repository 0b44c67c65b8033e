//! Persistent state of the crate: log, promise, accepted round and decided index.
//!
//! The crate owns its storage and expects that a call returns when the change is durable. So the state lives in memory, shared with
//! the server, and each call leaves a record. The server writes the records in the same step and flushes them before any message
//! leaves.

use std::cell::RefCell;
use std::error::Error;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::rc::Rc;

use netsplit::kv::Request;
use netsplit::plural::counted;
use netsplit::recovery::{RecoveryError, readable};
use netsplit::{Damage, NodeId, OpId, Size};
use omnipaxos::ballot_leader_election::Ballot;
use omnipaxos::storage::{Entry, NoSnapshot, StopSign, Storage, StorageOp, StorageResult};

/// An entry of the log: the request of a client.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Command {
    pub(crate) client: NodeId,
    pub(crate) op: OpId,
    pub(crate) request: Request,
    /// Server that received the request, and responds to it.
    pub(crate) server: NodeId,
}

impl Entry for Command {
    type Snapshot = NoSnapshot;
}

impl Size for Command {
    fn size(&self) -> usize {
        12 + self.request.size()
    }
}

/// For example `c5 #159 put k1=v160`.
impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {}", self.client, self.op, self.request)
    }
}

/// A ballot of the crate, with the traits that it lacks.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Round(pub(crate) Ballot);

impl Hash for Round {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let Ballot {
            config_id,
            n,
            priority,
            pid,
        } = self.0;
        (config_id, n, priority, pid).hash(state);
    }
}

/// For example `4.n2`.
impl fmt::Display for Round {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.n{}", self.0.n, self.0.pid)
    }
}

/// A change of the persistent state.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Change {
    /// Appends entries to the log.
    Append(Vec<Command>),
    /// Replaces the log from this index on.
    Replace(usize, Vec<Command>),
    Promise(Round),
    AcceptedRound(Round),
    DecidedIndex(usize),
}

/// A record on disk.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Record {
    /// Name of the server. The disk is formatted with it, so a disk without it has been wiped.
    Identity(NodeId),
    /// Changes that are atomic together: a torn record loses all of them.
    Changes(Vec<Change>),
}

impl Size for Record {
    fn size(&self) -> usize {
        let size = |change: &Change| match change {
            Change::Append(entries) | Change::Replace(_, entries) => {
                8 + entries.iter().map(Size::size).sum::<usize>()
            }
            Change::Promise(_) | Change::AcceptedRound(_) => 20,
            Change::DecidedIndex(_) => 8,
        };
        match self {
            Record::Identity(_) => 8,
            Record::Changes(changes) => changes.iter().map(size).sum(),
        }
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Change::Append(entries) => write!(f, "append {}", counted(entries.len(), "entry")),
            Change::Replace(from, entries) => {
                write!(f, "{} from {from} on", counted(entries.len(), "entry"))
            }
            Change::Promise(round) => write!(f, "promise {round}"),
            Change::AcceptedRound(round) => write!(f, "accepted round {round}"),
            Change::DecidedIndex(index) => write!(f, "decided {index}"),
        }
    }
}

impl fmt::Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Record::Identity(me) => write!(f, "identity of {me}"),
            Record::Changes(changes) => {
                let texts: Vec<String> = changes.iter().map(Change::to_string).collect();
                f.write_str(&texts.join(", "))
            }
        }
    }
}

/// The persistent state, including changes that are not flushed yet.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct PersistentState {
    pub(crate) log: Vec<Command>,
    promise: Option<Round>,
    accepted_round: Option<Round>,
    pub(crate) decided: usize,
}

impl PersistentState {
    /// Reads the state from the disk.
    pub(crate) fn recover(
        disk: &[Result<Record, Damage>],
    ) -> Result<PersistentState, RecoveryError> {
        let mut state = PersistentState::default();
        for record in readable(disk, |record| matches!(record, Record::Identity(_)))? {
            if let Record::Changes(changes) = record {
                changes.iter().for_each(|change| state.apply(change));
            }
        }
        Ok(state)
    }

    fn apply(&mut self, change: &Change) {
        match change {
            Change::Append(entries) => self.log.extend(entries),
            Change::Replace(from, entries) => {
                self.log.truncate(*from);
                self.log.extend(entries);
            }
            Change::Promise(round) => self.promise = Some(*round),
            Change::AcceptedRound(round) => self.accepted_round = Some(*round),
            Change::DecidedIndex(index) => self.decided = *index,
        }
    }
}

/// Storage of the crate. Clones share the state.
#[derive(Clone, Debug, Default)]
pub(crate) struct SharedStorage(Rc<RefCell<Inner>>);

#[derive(Debug, Default)]
struct Inner {
    state: PersistentState,
    unwritten: Vec<Record>,
    /// Index from which the log was replaced, for each time since the start.
    replaced_from: Vec<usize>,
}

impl SharedStorage {
    pub(crate) fn new(state: PersistentState) -> SharedStorage {
        SharedStorage(Rc::new(RefCell::new(Inner {
            state,
            ..Inner::default()
        })))
    }

    /// Takes the records of all changes since the last call.
    pub(crate) fn take_unwritten(&self) -> Vec<Record> {
        std::mem::take(&mut self.0.borrow_mut().unwritten)
    }

    /// Indexes from which the log was replaced, without the first `known` ones.
    pub(crate) fn replacements(&self, known: usize) -> Vec<usize> {
        self.0.borrow().replaced_from[known..].to_vec()
    }

    /// Reads the state.
    pub(crate) fn read<T>(&self, read: impl FnOnce(&PersistentState) -> T) -> T {
        read(&self.0.borrow().state)
    }

    fn change(&self, changes: Vec<Change>) -> StorageResult<()> {
        let mut inner = self.0.borrow_mut();
        for change in &changes {
            inner.state.apply(change);
            if let Change::Replace(from, _) = change {
                inner.replaced_from.push(*from);
            }
        }
        inner.unwritten.push(Record::Changes(changes));
        Ok(())
    }
}

/// Error of operations that belong to compaction and reconfiguration.
fn unsupported() -> Box<dyn Error> {
    "this storage neither compacts the log nor ends a configuration".into()
}

impl Storage<Command> for SharedStorage {
    fn write_atomically(&mut self, ops: Vec<StorageOp<Command>>) -> StorageResult<()> {
        let change = |op| match op {
            StorageOp::AppendEntry(entry) => Ok(Change::Append(vec![entry])),
            StorageOp::AppendEntries(entries) => Ok(Change::Append(entries)),
            StorageOp::AppendOnPrefix(from, entries) => Ok(Change::Replace(from, entries)),
            StorageOp::SetPromise(ballot) => Ok(Change::Promise(Round(ballot))),
            StorageOp::SetAcceptedRound(ballot) => Ok(Change::AcceptedRound(Round(ballot))),
            StorageOp::SetDecidedIndex(index) => Ok(Change::DecidedIndex(index)),
            _ => Err(unsupported()),
        };
        self.change(ops.into_iter().map(change).collect::<StorageResult<_>>()?)
    }

    fn append_entry(&mut self, entry: Command) -> StorageResult<()> {
        self.append_entries(vec![entry])
    }

    fn append_entries(&mut self, entries: Vec<Command>) -> StorageResult<()> {
        self.change(vec![Change::Append(entries)])
    }

    fn append_on_prefix(&mut self, from: usize, entries: Vec<Command>) -> StorageResult<()> {
        self.change(vec![Change::Replace(from, entries)])
    }

    fn set_promise(&mut self, ballot: Ballot) -> StorageResult<()> {
        self.change(vec![Change::Promise(Round(ballot))])
    }

    fn set_decided_idx(&mut self, index: usize) -> StorageResult<()> {
        self.change(vec![Change::DecidedIndex(index)])
    }

    fn get_decided_idx(&self) -> StorageResult<usize> {
        Ok(self.read(|state| state.decided))
    }

    fn set_accepted_round(&mut self, ballot: Ballot) -> StorageResult<()> {
        self.change(vec![Change::AcceptedRound(Round(ballot))])
    }

    fn get_accepted_round(&self) -> StorageResult<Option<Ballot>> {
        Ok(self.read(|state| state.accepted_round.map(|round| round.0)))
    }

    fn get_entries(&self, from: usize, to: usize) -> StorageResult<Vec<Command>> {
        Ok(self.read(|state| state.log.get(from..to).unwrap_or_default().to_vec()))
    }

    fn get_log_len(&self) -> StorageResult<usize> {
        Ok(self.read(|state| state.log.len()))
    }

    fn get_suffix(&self, from: usize) -> StorageResult<Vec<Command>> {
        Ok(self.read(|state| state.log.get(from..).unwrap_or_default().to_vec()))
    }

    fn get_promise(&self) -> StorageResult<Option<Ballot>> {
        Ok(self.read(|state| state.promise.map(|round| round.0)))
    }

    fn set_stopsign(&mut self, _: Option<StopSign>) -> StorageResult<()> {
        Err(unsupported())
    }

    fn get_stopsign(&self) -> StorageResult<Option<StopSign>> {
        Ok(None)
    }

    fn trim(&mut self, _: usize) -> StorageResult<()> {
        Err(unsupported())
    }

    fn set_compacted_idx(&mut self, _: usize) -> StorageResult<()> {
        Err(unsupported())
    }

    fn get_compacted_idx(&self) -> StorageResult<usize> {
        Ok(0)
    }

    fn set_snapshot(&mut self, _: Option<NoSnapshot>) -> StorageResult<()> {
        Err(unsupported())
    }

    fn get_snapshot(&self) -> StorageResult<Option<NoSnapshot>> {
        Ok(None)
    }
}
