//! The state that all threads share, and the path of a write: to the log, then to the table and the outboxes.
//!
//! Clients and peers see an entry only when it is on the disk. No thread holds the lock during input or output.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use std::{io, mem};

use bytes::Bytes;

use crate::bugs::Bug;
use crate::clock::Clock;
use crate::disk::Disk;
use crate::outbox::Outbox;
use crate::snapshot::Snapshot;
use crate::table::{Entry, Head, Source, Table};

#[derive(Default)]
pub(crate) struct Peer {
    pub(crate) outbox: Outbox,
    /// Counts the connections from this peer. Only the latest may deliver entries.
    pub(crate) connections: u64,
}

pub(crate) struct State {
    pub(crate) table: Table,
    pub(crate) peers: BTreeMap<String, Peer>,
    clock: Clock,
    /// The entries that wait for the log.
    pending: Vec<(Entry, Source)>,
    /// The number of entries that have been submitted. It is the ticket of the last one.
    pub(crate) submitted: u64,
    committed: u64,
}

impl State {
    pub(crate) fn peer(&mut self, name: &str) -> &mut Peer {
        self.peers.entry(name.to_owned()).or_default()
    }

    fn submit(&mut self, entry: Entry, source: Source) {
        self.pending.push((entry, source));
        self.submitted += 1;
    }
}

pub(crate) struct Store {
    pub(crate) name: String,
    pub(crate) has_disk: bool,
    state: Mutex<State>,
    has_pending: Condvar,
    has_committed: Condvar,
    has_outgoing: Condvar,
}

impl Store {
    pub(crate) fn new(name: &str, peers: &[String], recovered: Option<Snapshot>) -> Store {
        let has_disk = recovered.is_some();
        let recovered = recovered.unwrap_or_default();
        let mut state = State {
            table: Table::default(),
            peers: BTreeMap::from_iter(peers.iter().map(|peer| (peer.clone(), Peer::default()))),
            clock: Clock::new(name),
            pending: Vec::new(),
            submitted: 0,
            committed: 0,
        };
        state.clock.observe(recovered.time);
        for entry in recovered.entries {
            if !Bug::ClockNotRecovered.is_on() {
                state.clock.observe(entry.head.version.time);
            }
            state.table.merge(entry, Source::Disk);
        }
        Store {
            name: name.to_owned(),
            has_disk,
            state: Mutex::new(state),
            has_pending: Condvar::new(),
            has_committed: Condvar::new(),
            has_outgoing: Condvar::new(),
        }
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Does a client's put, or its delete if there is no value, and returns when that is committed.
    pub(crate) fn write(&self, key: &str, value: Option<Bytes>) -> Entry {
        let mut state = self.lock();
        let entry = Entry {
            head: Head {
                key: key.to_owned(),
                version: state.clock.next_version(),
                is_tombstone: value.is_none(),
            },
            value: value.unwrap_or_default(),
        };
        state.submit(entry.clone(), Source::Client);
        self.has_pending.notify_one();
        let ticket = state.submitted;
        drop(
            self.has_committed
                .wait_while(state, |state| state.committed < ticket),
        );
        entry
    }

    /// Submits those of a peer's entries that are new.
    pub(crate) fn receive(&self, state: &mut State, entries: Vec<Entry>, source: Source) {
        for entry in entries {
            if !Bug::ClockIgnoresPeers.is_on() {
                state.clock.observe(entry.head.version.time);
            }
            if state.table.accepts(&entry.head, source) {
                state.submit(entry, source);
            }
        }
        if !state.pending.is_empty() {
            self.has_pending.notify_one();
        }
    }

    /// Returns whether the entries up to a ticket were committed in time.
    pub(crate) fn wait_for_commit(&self, ticket: u64, timeout: Duration) -> bool {
        let is_pending = |state: &mut State| state.committed < ticket;
        let waited = self
            .has_committed
            .wait_timeout_while(self.lock(), timeout, is_pending);
        !waited.unwrap_or_else(PoisonError::into_inner).1.timed_out()
    }

    /// Locks the state when there is something to send to a peer, or when the time is over.
    pub(crate) fn wait_for_outgoing(&self, peer: &str, timeout: Duration) -> MutexGuard<'_, State> {
        let is_idle = |state: &mut State| state.peer(peer).outbox.is_idle();
        let waited = self
            .has_outgoing
            .wait_timeout_while(self.lock(), timeout, is_idle);
        waited.unwrap_or_else(PoisonError::into_inner).0
    }

    pub(crate) fn update_outboxes(&self, state: &mut State, update: impl Fn(&mut Outbox)) {
        for peer in state.peers.values_mut() {
            update(&mut peer.outbox);
        }
        self.has_outgoing.notify_all();
    }

    /// Group commit: one sync covers all that was submitted while the one before it ran.
    pub(crate) fn commit_forever(&self, mut disk: Option<Disk>) -> io::Result<Infallible> {
        loop {
            let waited = self
                .has_pending
                .wait_while(self.lock(), |state| state.pending.is_empty());
            let batch = mem::take(&mut waited.unwrap_or_else(PoisonError::into_inner).pending);
            if let Some(disk) = &mut disk {
                disk.append(batch.iter().map(|(entry, _)| entry))?;
            }
            let keys = self.apply(batch);
            if let Some(disk) = &mut disk {
                disk.compact(keys, || {
                    let state = self.lock();
                    (state.clock.time(), state.table.entries())
                })?;
            }
        }
    }

    /// Shows a batch that is on the disk to clients and peers. Returns the number of keys.
    fn apply(&self, batch: Vec<(Entry, Source)>) -> usize {
        let mut state = self.lock();
        for (entry, source) in batch {
            if source == Source::Client && !Bug::CancelStopsReplication.is_on() {
                self.update_outboxes(&mut state, |outbox| outbox.push(&entry));
            }
            state.table.merge(entry, source);
            state.committed += 1;
        }
        self.has_committed.notify_all();
        state.table.len()
    }
}
