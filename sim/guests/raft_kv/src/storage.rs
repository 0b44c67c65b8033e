//! The files of a server: `vote`, `snapshot` and `log`. The first two are replaced as a whole, and the log is a line for each entry.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::sync::Arc;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::bugs::Bug;

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub(crate) index: u64,
    pub(crate) term: u64,
    /// A key and its value; none in the first entry of a leader.
    pub(crate) put: Option<(String, String)>,
}

/// The state behind the entry with this index and term.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Snapshot {
    pub(crate) index: u64,
    pub(crate) term: u64,
    pub(crate) values: BTreeMap<String, String>,
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Vote {
    pub(crate) term: u64,
    pub(crate) candidate: Option<String>,
}

pub(crate) struct Storage {
    pub(crate) vote: Vote,
    pub(crate) snapshot: Snapshot,
    /// The entries behind the snapshot.
    pub(crate) entries: Vec<Entry>,
    pub(crate) file: Arc<File>,
    /// The last index that is on the disk, and the last that the running sync covers.
    pub(crate) durable: u64,
    pub(crate) syncing: u64,
}

/// The value in a file, or the default if that is absent or damaged.
fn load<T: DeserializeOwned + Default>(name: &str) -> io::Result<T> {
    match fs::read(name) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(T::default()),
        bytes => Ok(serde_json::from_slice(&bytes?).unwrap_or_default()),
    }
}

fn replace(name: &str, bytes: &[u8], syncs_bytes: bool, syncs_name: bool) -> io::Result<File> {
    let mut file = File::create("new")?;
    file.write_all(bytes)?;
    if syncs_bytes {
        file.sync_all()?;
    }
    fs::rename("new", name)?;
    if syncs_name {
        File::open(".")?.sync_all()?;
    }
    Ok(file)
}

fn lines(entries: &[Entry]) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    for entry in entries {
        serde_json::to_writer(&mut bytes, entry)?;
        bytes.push(b'\n');
    }
    Ok(bytes)
}

impl Storage {
    pub(crate) fn open() -> io::Result<Storage> {
        let file = File::options().append(true).create(true).open("log")?;
        let (snapshot, bytes): (Snapshot, _) = (load("snapshot")?, fs::read("log")?);
        let (mut entries, mut whole) = (Vec::<Entry>::new(), 0);
        for line in bytes
            .split_inclusive(|it| *it == b'\n')
            .filter(|it| it.ends_with(b"\n"))
        {
            let Ok(entry) = serde_json::from_slice::<Entry>(line) else {
                break;
            };
            // An entry replaces those from its index on.
            entries.retain(|it| it.index < entry.index);
            entries.push(entry);
            whole += line.len();
        }
        let is_older = entries
            .first()
            .is_some_and(|it| it.index != snapshot.index + 1);
        let mut storage = Storage {
            vote: load("vote")?,
            snapshot,
            entries,
            file: Arc::new(file),
            durable: 0,
            syncing: 0,
        };
        if is_older {
            storage.compact()?;
        } else if whole < bytes.len() && !Bug::KeepsTornTail.is_on() {
            storage.file.set_len(whole as u64)?;
        }
        if !Bug::NoSyncAtStart.is_on() {
            storage.file.sync_all()?;
        }
        File::open(".")?.sync_all()?;
        storage.durable = storage.last().1;
        Ok(storage)
    }

    /// The term and the index of the last entry.
    pub(crate) fn last(&self) -> (u64, u64) {
        self.entries
            .last()
            .map_or((self.snapshot.term, self.snapshot.index), |it| {
                (it.term, it.index)
            })
    }

    pub(crate) fn after(&self, index: u64) -> &[Entry] {
        &self.entries[self.entries.partition_point(|it| it.index <= index)..]
    }

    pub(crate) fn term_at(&self, index: u64) -> Option<u64> {
        let entry = self
            .entries
            .iter()
            .find(|it| it.index == index)
            .map(|it| it.term);
        entry.or((index == self.snapshot.index).then_some(self.snapshot.term))
    }

    pub(crate) fn save_vote(&mut self, vote: Vote) -> io::Result<()> {
        let candidate = vote
            .candidate
            .clone()
            .filter(|_| !Bug::VoteNotSaved.is_on());
        let (bytes, syncs) = (
            serde_json::to_vec(&Vote { candidate, ..vote })?,
            !Bug::TermNotSynced.is_on(),
        );
        self.vote = vote;
        replace("vote", &bytes, syncs, syncs).map(drop)
    }

    /// Writes entries in place of all from their first index on. They are not synced yet.
    pub(crate) fn append(&mut self, entries: &[Entry]) -> io::Result<()> {
        let Some(kept) = entries.first().map(|it| it.index - 1) else {
            return Ok(());
        };
        if kept < self.last().1 {
            crate::log(format_args!(
                "holds the entries up to {}",
                self.durable.min(kept)
            ));
        }
        (self.durable, self.syncing) = (self.durable.min(kept), self.syncing.min(kept));
        self.entries.retain(|it| it.index <= kept);
        self.entries.extend_from_slice(entries);
        (&*self.file).write_all(&lines(entries)?)
    }

    pub(crate) fn save_snapshot(&mut self, snapshot: Snapshot) -> io::Result<()> {
        let (term, index) = match Bug::SnapshotOfLastIndex.is_on() {
            true => self.last().max((snapshot.term, snapshot.index)),
            false => (snapshot.term, snapshot.index),
        };
        let bytes = serde_json::to_vec(&Snapshot {
            index,
            term,
            ..snapshot.clone()
        })?;
        if self.term_at(snapshot.index) != Some(snapshot.term) {
            crate::log(format_args!(
                "holds the entries up to {}",
                self.durable.min(snapshot.index)
            ));
        }
        self.snapshot = snapshot;
        if Bug::CompactsBeforeSnapshot.is_on() {
            self.compact()?;
            return replace("snapshot", &bytes, true, true).map(drop);
        }
        replace("snapshot", &bytes, !Bug::SnapshotNotSynced.is_on(), true)?;
        self.compact()
    }

    /// Leaves the entries that continue the snapshot.
    fn compact(&mut self) -> io::Result<()> {
        let Snapshot { index, term, .. } = self.snapshot;
        let continues = self
            .entries
            .iter()
            .any(|it| (it.index, it.term) == (index, term));
        self.entries.retain(|it| continues && it.index > index);
        self.file = Arc::new(replace(
            "log",
            &lines(&self.entries)?,
            true,
            !Bug::LogNameNotSynced.is_on(),
        )?);
        (self.durable, self.syncing) = (self.last().1, 0);
        Ok(())
    }
}
