//! The log: numbered segments of records, each with its length and a checksum.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::time::{Duration, Instant};

use crate::bugs::Bug;
use crate::table::Entry;

const SEGMENT_RECORDS: usize = 64;

pub(crate) fn sync_directory() -> io::Result<()> {
    File::open(".")?.sync_all()
}

fn path(segment: u64) -> String {
    format!("log-{segment}")
}

fn open_segment(segment: u64) -> io::Result<File> {
    File::options()
        .read(true)
        .append(true)
        .create(true)
        .open(path(segment))
}

pub(crate) fn remove_segments_before(first: u64) -> io::Result<()> {
    for file in fs::read_dir(".")? {
        let name = file?.file_name();
        let segment = name
            .to_str()
            .and_then(|name| name.strip_prefix("log-")?.parse::<u64>().ok());
        if segment.is_some_and(|segment| segment < first) {
            fs::remove_file(name)?;
        }
    }
    Ok(())
}

/// Returns the first record and the bytes behind it, unless it is torn.
fn split_record(bytes: &[u8]) -> Option<(Entry, &[u8])> {
    let (length, rest) = bytes.split_first_chunk()?;
    let (checksum, rest) = rest.split_first_chunk()?;
    let (payload, rest) = rest.split_at_checked(u32::from_le_bytes(*length) as usize)?;
    if crc32fast::hash(payload) != u32::from_le_bytes(*checksum) {
        return None;
    }
    Some((postcard::from_bytes(payload).ok()?, rest))
}

pub(crate) struct Log {
    file: File,
    pub(crate) segment: u64,
    /// The number of records in this segment.
    records: usize,
    synced_at: Instant,
}

impl Log {
    /// Reads the segments from `first` on into `entries`, and opens the last one for more records.
    pub(crate) fn recover(first: u64, entries: &mut Vec<Entry>) -> io::Result<Log> {
        let mut segment = first;
        loop {
            let mut file = open_segment(segment)?;
            let mut bytes = Vec::new();
            file.read_to_end(&mut bytes)?;
            let before = entries.len();
            let mut rest = &bytes[..];
            while let Some((entry, behind)) = split_record(rest) {
                entries.push(entry);
                rest = behind;
            }
            if fs::exists(path(segment + 1))? {
                segment += 1;
                continue;
            }
            if !rest.is_empty() && !Bug::KeepsTornTail.is_on() {
                file.set_len((bytes.len() - rest.len()) as u64)?;
            }
            // After a crash of the process, what was read may be in the cache only.
            file.sync_all()?;
            sync_directory()?;
            return Ok(Log {
                file,
                segment,
                records: entries.len() - before,
                synced_at: Instant::now(),
            });
        }
    }

    /// Appends and syncs entries.
    pub(crate) fn append<'a>(
        &mut self,
        entries: impl Iterator<Item = &'a Entry>,
    ) -> io::Result<()> {
        let mut bytes = Vec::new();
        for entry in entries {
            let payload = postcard::to_vec(entry).map_err(io::Error::other)?;
            bytes.extend((payload.len() as u32).to_le_bytes());
            bytes.extend(crc32fast::hash(&payload).to_le_bytes());
            bytes.extend(payload);
            self.records += 1;
        }
        self.file.write_all(&bytes)?;
        if Bug::SyncsPeriodically.is_on() && !self.is_full() {
            if self.synced_at.elapsed() < Duration::from_secs(1) {
                return Ok(());
            }
            self.synced_at = Instant::now();
        }
        self.file.sync_data()
    }

    pub(crate) fn is_full(&self) -> bool {
        self.records >= SEGMENT_RECORDS
    }

    pub(crate) fn begin_segment(&mut self) -> io::Result<()> {
        self.segment += 1;
        self.records = 0;
        self.file = open_segment(self.segment)?;
        if Bug::SegmentNameNotSynced.is_on() {
            return Ok(());
        }
        sync_directory()
    }
}
