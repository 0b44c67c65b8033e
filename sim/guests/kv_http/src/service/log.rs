//! The log on disk: one command a line.

use std::io::{self, ErrorKind};
use std::path::PathBuf;
use std::sync::Arc;

use tokio::io::AsyncWriteExt;
use tokio::sync::Notify;

use super::command::Command;
use crate::rt::fs::{self, File};

pub(crate) struct Log {
    file: File,
    pub(crate) entries: Vec<Command>,
    /// Told when a write or sync has failed. What is on disk is unknown then, until the log is opened again: the server stops.
    failure: Arc<Notify>,
}

impl Log {
    /// Reads the log. A crash can have cut its last line, which was never acknowledged.
    pub(crate) async fn open(path: PathBuf) -> io::Result<Log> {
        let file = File::options()
            .create(true)
            .append(true)
            .open(&path)
            .await?;
        let bytes = fs::read(&path).await?;
        let complete = bytes
            .iter()
            .rposition(|byte| *byte == b'\n')
            .map_or(0, |end| end + 1);
        let text = std::str::from_utf8(&bytes[..complete]).map_err(io::Error::other)?;
        file.set_len(complete as u64).await?;
        // What was read may not be on disk yet, nor the name of a new log.
        file.sync_data().await?;
        let directory = File::open(path.with_file_name(".")).await?;
        directory.sync_all().await?;
        let entries: Result<Vec<Command>, _> = text.lines().map(str::parse).collect();
        let entries = entries.map_err(|error| io::Error::new(ErrorKind::InvalidData, error))?;
        let failure = Arc::default();
        Ok(Log {
            file,
            entries,
            failure,
        })
    }

    /// Waits until a write or sync fails.
    pub(crate) fn failure(&self) -> impl Future<Output = ()> + use<> {
        let failure = Arc::clone(&self.failure);
        async move { failure.notified().await }
    }

    /// Appends commands; they are on disk when this returns. Not cancel safe: the file would keep what `entries` lacks.
    pub(crate) async fn append(&mut self, commands: Vec<Command>) {
        let lines: String = commands
            .iter()
            .map(|command| format!("{command}\n"))
            .collect();
        let result = self.write(lines.as_bytes()).await;
        if result.is_err() {
            self.failure.notify_one();
            // Nothing may follow what is lost, so nobody gets the log again.
            std::future::pending::<()>().await;
        }
        self.entries.extend(commands);
    }

    async fn write(&mut self, lines: &[u8]) -> io::Result<()> {
        self.file.write_all(lines).await?;
        // A write returns early, and a sync does not report its error.
        self.file.flush().await?;
        self.file.sync_data().await
    }
}
