//! Log and vote of a server, in one file of JSON lines. A task writes them in order, and syncs once for all that wait.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::io::{self, ErrorKind};
use std::ops::RangeBounds;
use std::rc::Rc;

use netsplit::Span;
use netsplit_async::fs::{self, File};
use netsplit_async::time::{Duration, sleep};
use netsplit_async::{random, spawn};
use openraft::entry::RaftEntry;
use openraft::storage::{IOFlushed, RaftLogStorage};
use openraft::{LogState, RaftLogReader};
use serde::{Deserialize, Serialize};
use tokio::io::AsyncWriteExt;
use tokio::sync::{mpsc, oneshot};

use crate::types::{Entry, LogId, Types, Vote};

const PATH: &str = "log";

/// A line of the file.
#[derive(Clone, Serialize, Deserialize)]
enum Record {
    Vote(Vote),
    Append(Entry),
    /// Removes all entries from this index on.
    Truncate(u64),
    /// Removes all entries up to this one.
    Purge(LogId),
    /// All entries up to this one are committed.
    Committed(LogId),
}

/// State that the records describe.
#[derive(Clone, Default)]
struct Content {
    vote: Option<Vote>,
    purged: Option<LogId>,
    committed: Option<LogId>,
    entries: BTreeMap<u64, Entry>,
}

impl Content {
    fn apply(&mut self, record: Record) {
        match record {
            Record::Vote(vote) => self.vote = Some(vote),
            Record::Append(entry) => {
                self.entries.insert(entry.log_id().index, entry);
            }
            Record::Truncate(from) => {
                self.entries.split_off(&from);
            }
            Record::Purge(last) => {
                self.entries = self.entries.split_off(&(last.index + 1));
                self.purged = Some(last);
            }
            Record::Committed(last) => self.committed = Some(last),
        }
    }
}

/// Callback for a write that is on disk.
enum Waiting {
    Append(IOFlushed<Types>),
    Caller(oneshot::Sender<io::Result<()>>),
}

struct Write {
    records: Vec<Record>,
    waiting: Waiting,
}

/// The log as openraft's storage and reader. Clones share it.
#[derive(Clone)]
pub(crate) struct Log {
    content: Rc<RefCell<Content>>,
    /// Content that is on disk.
    durable: Rc<RefCell<Content>>,
    /// Last committed entry, if no write has carried it yet.
    unwritten_commit: Rc<Cell<Option<LogId>>>,
    writes: mpsc::UnboundedSender<Write>,
}

impl Log {
    /// Reads the log. A crash can have cut its last line, which was never acknowledged.
    ///
    /// Appends are reported up to `report_delay` after they are on disk, so a report can overtake an earlier one.
    pub(crate) async fn open(report_delay: Span) -> io::Result<Log> {
        let mut options = File::options();
        let file = options.create(true).append(true).open(PATH).await?;
        let bytes = fs::read(PATH).await?;
        let complete = bytes.iter().rposition(|byte| *byte == b'\n');
        let complete = complete.map_or(0, |end| end + 1);
        file.set_len(complete as u64).await?;
        // What was read may not be on disk yet.
        file.sync_data().await?;
        sync_directory().await?;
        let mut content = Content::default();
        for line in bytes[..complete].split(|byte| *byte == b'\n') {
            if !line.is_empty() {
                content.apply(serde_json::from_slice(line)?);
            }
        }
        let (writes, queue) = mpsc::unbounded_channel();
        let durable = Rc::new(RefCell::new(content.clone()));
        spawn(write_in_order(
            file,
            queue,
            Rc::clone(&durable),
            report_delay,
        ));
        Ok(Log {
            content: Rc::new(RefCell::new(content)),
            durable,
            unwritten_commit: Rc::default(),
            writes,
        })
    }

    /// Last entry that was removed because a snapshot contains it.
    pub(crate) fn purged(&self) -> Option<LogId> {
        self.content.borrow().purged
    }

    /// Whether a write to the disk has failed.
    pub(crate) fn has_failed(&self) -> bool {
        self.writes.is_closed()
    }

    /// The entry at an index.
    pub(crate) fn get(&self, index: u64) -> Option<Entry> {
        self.content.borrow().entries.get(&index).cloned()
    }

    /// Id of the last entry, also if it is purged.
    pub(crate) fn last(&self) -> Option<LogId> {
        let content = self.content.borrow();
        let last = content.entries.values().next_back().map(RaftEntry::log_id);
        last.or(content.purged)
    }

    /// Whether an entry is on disk, or was until a snapshot contained it.
    pub(crate) fn is_durable(&self, id: LogId) -> bool {
        let durable = self.durable.borrow();
        let purged = durable.purged.is_some_and(|last| last.index >= id.index);
        let entry = durable.entries.get(&id.index);
        purged || entry.is_some_and(|entry| entry.log_id == id)
    }

    /// Makes changes, readable at once, and queues them for the disk.
    fn change(&self, mut records: Vec<Record>, waiting: Waiting) -> io::Result<()> {
        records.splice(..0, self.unwritten_commit.take().map(Record::Committed));
        for record in &records {
            self.content.borrow_mut().apply(record.clone());
        }
        let write = Write { records, waiting };
        let closed = |_| io::Error::new(ErrorKind::BrokenPipe, "an earlier write has failed");
        self.writes.send(write).map_err(closed)
    }

    /// Makes a change, and waits until it is on disk.
    async fn change_durably(&self, record: Record) -> io::Result<()> {
        let (sender, receiver) = oneshot::channel();
        self.change(vec![record], Waiting::Caller(sender))?;
        receiver.await.map_err(io::Error::other)?
    }
}

/// Makes the names of the server's files durable.
pub(crate) async fn sync_directory() -> io::Result<()> {
    File::open(".").await?.sync_all().await
}

/// Writes until the first error: what is on disk is unknown then, until the next start reads it.
async fn write_in_order(
    mut file: File,
    mut queue: mpsc::UnboundedReceiver<Write>,
    durable: Rc<RefCell<Content>>,
    report_delay: Span,
) {
    while let Some(first) = queue.recv().await {
        let mut writes = vec![first];
        while let Ok(next) = queue.try_recv() {
            writes.push(next);
        }
        let result = async {
            let mut lines = Vec::new();
            for record in writes.iter().flat_map(|write| &write.records) {
                serde_json::to_writer(&mut lines, record)?;
                lines.push(b'\n');
            }
            file.write_all(&lines).await?;
            file.flush().await?;
            file.sync_data().await
        };
        let result = result.await.map_err(|error| error.kind());
        for write in writes {
            if result.is_ok() {
                let mut durable = durable.borrow_mut();
                write
                    .records
                    .into_iter()
                    .for_each(|record| durable.apply(record));
            }
            let result = result.map_err(io::Error::from);
            match write.waiting {
                Waiting::Append(callback) if report_delay == Span::ZERO => {
                    callback.io_completed(result);
                }
                Waiting::Append(callback) => {
                    let delay = random::below(report_delay.as_nanos());
                    spawn(async move {
                        sleep(Duration::from_nanos(delay)).await;
                        callback.io_completed(result);
                    });
                }
                // A caller that has been dropped waits for nothing.
                Waiting::Caller(sender) => drop(sender.send(result)),
            }
        }
        if result.is_err() {
            return;
        }
    }
}

impl RaftLogReader<Types> for Log {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug>(
        &mut self,
        range: R,
    ) -> io::Result<Vec<Entry>> {
        let content = self.content.borrow();
        Ok(content
            .entries
            .range(range)
            .map(|(_, entry)| entry.clone())
            .collect())
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        Ok(self.content.borrow().vote)
    }
}

impl RaftLogStorage<Types> for Log {
    type LogReader = Log;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        Ok(LogState {
            last_purged_log_id: self.purged(),
            last_log_id: self.last(),
        })
    }

    async fn get_log_reader(&mut self) -> Log {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        self.change_durably(Record::Vote(*vote)).await
    }

    /// The id reaches the disk with the next write, behind its entry, and costs no sync. So a restart can find an older one, and
    /// reads also wait for the recovery.
    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        self.content.borrow_mut().committed = committed;
        self.unwritten_commit.set(committed);
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        Ok(self.content.borrow().committed)
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry>,
    {
        let records = entries.into_iter().map(Record::Append).collect();
        self.change(records, Waiting::Append(callback))
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        let from = last.map_or(0, |last| last.index + 1);
        self.change_durably(Record::Truncate(from)).await
    }

    async fn purge(&mut self, last: LogId) -> io::Result<()> {
        self.change_durably(Record::Purge(last)).await
    }
}
