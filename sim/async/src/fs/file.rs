//! An open file.

use std::future::poll_fn;
use std::io::{self, ErrorKind, SeekFrom};
use std::path::Path;
use std::pin::Pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};

use netsplit::DiskError;
use tokio::io::{AsyncRead, AsyncSeek, AsyncWrite, ReadBuf};

use super::disk::Disk;
use super::record::{Batch, FileId, Record};
use super::stat::{FileType, Metadata, check_new_name, is_directory, no_file, resolved};
use super::wait::{earlier_writes_ended, on_thread, view_is_confirmed, written};
use crate::context::{system, try_system};
use crate::errno::io_error;
use crate::errno::{bad_descriptor, os_error};
use crate::vectored::vectored_writes;

/// Id of every directory that is opened. Those of files begin at 1.
const DIRECTORY: FileId = 0;

/// Largest number of bytes that one read or write moves: the size of the buffer of tokio's files.
const MAX_TRANSFER: usize = 2 << 20;

/// Largest length of a file.
const MAX_LENGTH: u64 = 1 << 30;

/// State of the last write of a handle. tokio hands a write to a thread and returns at once.
#[derive(Debug, Default)]
enum LastWrite {
    #[default]
    Done,
    /// The disk has yet to accept the batch. A failure puts the cursor back.
    Running { batch: Batch, cursor: u64 },
    /// The next write or flush returns the error, and no other call does.
    Failed(io::Error),
}

fn check_length(length: u64) -> io::Result<()> {
    if length > MAX_LENGTH {
        let text = format!(
            "a file of {length} bytes: simulated files are kept in memory, and have at most {MAX_LENGTH}"
        );
        return Err(io::Error::new(ErrorKind::FileTooLarge, text));
    }
    Ok(())
}

/// An open file, or a directory that was opened to be synced.
#[derive(Debug)]
pub struct File {
    file: FileId,
    /// Position of the next read or write, which clones share.
    cursor: Arc<AtomicU64>,
    /// Batch up to which this handle and its clones need not report failed syncs.
    reported: Arc<AtomicU64>,
    options: OpenOptions,
    last_write: Mutex<LastWrite>,
    /// Whether a read has let other tasks run, as it does while a thread reads.
    has_yielded: bool,
    /// Whether a seek has yet to let other tasks run.
    is_seeking: bool,
}

/// Options for opening a file.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct OpenOptions {
    read: bool,
    write: bool,
    append: bool,
    truncate: bool,
    create: bool,
    create_new: bool,
}

impl OpenOptions {
    /// Options that allow nothing.
    #[must_use]
    pub fn new() -> OpenOptions {
        OpenOptions::default()
    }

    /// Whether to read.
    pub fn read(&mut self, read: bool) -> &mut OpenOptions {
        self.read = read;
        self
    }

    /// Whether to write.
    pub fn write(&mut self, write: bool) -> &mut OpenOptions {
        self.write = write;
        self
    }

    /// Whether to write at the end, wherever the cursor is.
    pub fn append(&mut self, append: bool) -> &mut OpenOptions {
        self.append = append;
        self
    }

    /// Whether to remove the content.
    pub fn truncate(&mut self, truncate: bool) -> &mut OpenOptions {
        self.truncate = truncate;
        self
    }

    /// Whether to create the file if there is none.
    pub fn create(&mut self, create: bool) -> &mut OpenOptions {
        self.create = create;
        self
    }

    /// Whether to create the file, and fail if there is one.
    pub fn create_new(&mut self, create_new: bool) -> &mut OpenOptions {
        self.create_new = create_new;
        self
    }

    /// Does nothing: files have no permissions.
    pub fn mode(&mut self, _: u32) -> &mut OpenOptions {
        self
    }

    /// Opens a file.
    ///
    /// # Errors
    /// `NotFound`, `AlreadyExists`, `InvalidInput` for options that contradict each other, or those of the disk.
    pub async fn open(&self, path: impl AsRef<Path>) -> io::Result<File> {
        let (path, options) = (resolved(path.as_ref())?, *self);
        let writes = options.write || options.append;
        let changes = options.truncate || options.create || options.create_new;
        let is_allowed = writes || options.read && !changes;
        if !is_allowed || options.truncate && options.append && !options.create_new {
            let text = "a file is opened for reading, writing or appending; `create` and `truncate` \
                        need `write(true)`";
            return Err(io::Error::new(ErrorKind::InvalidInput, text));
        }
        loop {
            match system(|system| options.open_now(&mut system.disk, &path)) {
                Ok((file, Some(change))) => return written(change).await.map(|()| file),
                result if view_is_confirmed().await => return result.map(|(file, _)| file),
                _ => {}
            }
        }
    }

    /// Opens a file. Also returns the batch that creates or truncates it.
    fn open_now(self, disk: &mut Disk, path: &Path) -> io::Result<(File, Option<Batch>)> {
        let (file, change) = match disk.names.get(path).copied() {
            Some(_) if self.create_new => return Err(os_error(ErrorKind::AlreadyExists)),
            Some(file) if self.truncate => (file, Some(Record::SetLength { file, length: 0 })),
            Some(file) => (file, None),
            None if is_directory(disk, path) => match self.write || self.append {
                true if self.create_new => return Err(os_error(ErrorKind::AlreadyExists)),
                true => return Err(os_error(ErrorKind::IsADirectory)),
                false => (DIRECTORY, None),
            },
            None if self.create || self.create_new => {
                check_new_name(disk, path)?;
                let (path, file) = (path.to_path_buf(), disk.new_file());
                (file, Some(Record::Create { path, file }))
            }
            None => return Err(no_file(disk, path)),
        };
        let change = change.map(|record| disk.change(record));
        if file != DIRECTORY {
            disk.files.entry(file).or_default().handles += 1;
        }
        let file = File {
            file,
            cursor: Arc::default(),
            reported: Arc::new(disk.last_failed_sync(file).into()),
            options: self,
            last_write: Mutex::default(),
            has_yielded: false,
            is_seeking: false,
        };
        Ok((file, change))
    }
}

impl File {
    /// Opens a file for reading.
    ///
    /// # Errors
    /// As [`OpenOptions::open`].
    pub async fn open(path: impl AsRef<Path>) -> io::Result<File> {
        OpenOptions::new().read(true).open(path).await
    }

    /// Opens a file for writing, without its content, or creates it.
    ///
    /// # Errors
    /// As [`OpenOptions::open`].
    pub async fn create(path: impl AsRef<Path>) -> io::Result<File> {
        let mut options = OpenOptions::new();
        options.write(true).create(true).truncate(true);
        options.open(path).await
    }

    /// Creates a file for reading and writing, and fails if there is one.
    ///
    /// # Errors
    /// As [`OpenOptions::open`].
    pub async fn create_new(path: impl AsRef<Path>) -> io::Result<File> {
        let mut options = OpenOptions::new();
        options.read(true).write(true).create_new(true);
        options.open(path).await
    }

    /// Options, to open a file in another way.
    #[must_use]
    pub fn options() -> OpenOptions {
        OpenOptions::new()
    }

    /// Another handle of the open file, with the same cursor.
    ///
    /// # Errors
    /// Never; tokio's can fail.
    pub async fn try_clone(&self) -> io::Result<File> {
        self.write_ended().await;
        crate::task::yield_now().await;
        system(|system| {
            if let Some(content) = system.disk.files.get_mut(&self.file) {
                content.handles += 1;
            }
        });
        Ok(File {
            cursor: Arc::clone(&self.cursor),
            reported: Arc::clone(&self.reported),
            last_write: Mutex::default(),
            has_yielded: false,
            is_seeking: false,
            ..*self
        })
    }

    fn cursor(&self) -> u64 {
        self.cursor.load(Ordering::Relaxed)
    }

    fn is_writable(&self) -> bool {
        self.options.write || self.options.append
    }

    fn last_write(&self) -> MutexGuard<'_, LastWrite> {
        self.last_write
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// Polls until the last write has ended, and keeps its error, as tokio's `complete_inflight` does.
    fn poll_write_ended(&self, cx: &Context<'_>) -> Poll<()> {
        let mut last = self.last_write();
        if let LastWrite::Running { batch, cursor } = *last {
            let result = ready!(system(|system| system.disk.poll_written(batch, cx.waker())));
            if result.is_err() {
                let end = system(|system| system.disk.take_short_write(batch, self.file));
                self.cursor.store(end.unwrap_or(cursor), Ordering::Relaxed);
            }
            *last = result.map_or_else(LastWrite::Failed, |()| LastWrite::Done);
        }
        Poll::Ready(())
    }

    /// Polls until the content has no change that the disk can still reject.
    fn poll_content_confirmed(&self, cx: &Context<'_>) -> Poll<()> {
        system(|system| match system.disk.batch_that_changes(self.file) {
            Some(batch) => system.disk.poll_written(batch, cx.waker()).map(drop),
            None => Poll::Ready(()),
        })
    }

    async fn write_ended(&self) {
        poll_fn(|cx| self.poll_write_ended(cx)).await;
    }

    /// Polls until the last write has ended, and takes its error.
    pub(super) fn poll_write_result(&self, cx: &Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_write_ended(cx));
        Poll::Ready(match std::mem::take(&mut *self.last_write()) {
            LastWrite::Failed(error) => Err(error),
            _ => Ok(()),
        })
    }

    /// Makes durable all successful writes to this file. Call `flush` first: as in tokio, a sync succeeds after a failed write.
    ///
    /// # Errors
    /// If the sync fails, or one of another handle has failed since the last one. What was written to this file before a failed sync
    /// can be lost, even if a later one succeeds.
    pub async fn sync_data(&self) -> io::Result<()> {
        self.write_ended().await;
        earlier_writes_ended().await;
        let batch: Batch = system(|system| system.disk.sync(self.file));
        // The error of a cancelled sync is lost, as that of tokio's thread is.
        let reported = self.reported.fetch_max(batch, Ordering::Relaxed);
        let result =
            poll_fn(|cx| system(|system| system.disk.poll_synced(batch, cx.waker()))).await;
        let failed = system(|system| system.disk.last_failed_sync(self.file));
        self.reported.fetch_max(failed, Ordering::Relaxed);
        result?;
        if failed > reported {
            return Err(io_error(DiskError::Write));
        }
        Ok(())
    }

    /// Makes durable all successful writes to this file; the same as [`File::sync_data`].
    ///
    /// # Errors
    /// As [`File::sync_data`].
    pub async fn sync_all(&self) -> io::Result<()> {
        self.sync_data().await
    }

    /// Cuts the file, or fills it with zeros.
    ///
    /// # Errors
    /// `InvalidInput` if the file is not open for writing, `FileTooLarge`, or those of the disk.
    pub async fn set_len(&self, length: u64) -> io::Result<()> {
        self.write_ended().await;
        if !self.is_writable() {
            return Err(os_error(ErrorKind::InvalidInput));
        }
        check_length(length)?;
        let file = self.file;
        let change = Record::SetLength { file, length };
        written(system(|system| system.disk.change(change))).await
    }

    /// Facts about the file.
    ///
    /// # Errors
    /// Never; tokio's can fail.
    pub async fn metadata(&self) -> io::Result<Metadata> {
        self.write_ended().await;
        Ok(Metadata {
            length: on_thread(|| self.length()).await,
            file_type: FileType {
                is_file: self.file != DIRECTORY,
            },
        })
    }

    fn length(&self) -> u64 {
        system(|system| {
            let content = system.disk.files.get(&self.file);
            content.map_or(0, |content| content.data.len() as u64)
        })
    }
}

impl AsyncRead for File {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        ready!(self.poll_write_ended(cx));
        if !self.options.read {
            return Poll::Ready(Err(bad_descriptor()));
        }
        if self.file == DIRECTORY {
            return Poll::Ready(Err(os_error(ErrorKind::IsADirectory)));
        }
        ready!(self.poll_content_confirmed(cx));
        self.has_yielded = !self.has_yielded;
        if self.has_yielded {
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        let (file, start) = (self.file, self.cursor());
        let length = system(|system| {
            let content = system.disk.content(file)?;
            let rest = &content[content.len().min(start as usize)..];
            let length = rest.len().min(into.remaining()).min(MAX_TRANSFER);
            into.put_slice(&rest[..length]);
            io::Result::Ok(length)
        })?;
        self.cursor.fetch_add(length as u64, Ordering::Relaxed);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for File {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        data: &[u8],
    ) -> Poll<io::Result<usize>> {
        ready!(self.poll_write_result(cx))?;
        if data.is_empty() {
            return Poll::Ready(Ok(0));
        }
        let data = &data[..data.len().min(MAX_TRANSFER)];
        if !self.is_writable() {
            *self.last_write() = LastWrite::Failed(bad_descriptor());
            return Poll::Ready(Ok(data.len()));
        }
        let cursor = self.cursor();
        let at = if self.options.append {
            self.length()
        } else {
            cursor
        };
        check_length(at + data.len() as u64)?;
        let file = self.file;
        let batch = system(|system| system.disk.write(file, at, data, &mut system.random));
        *self.last_write() = LastWrite::Running { batch, cursor };
        self.cursor.store(at + data.len() as u64, Ordering::Relaxed);
        Poll::Ready(Ok(data.len()))
    }

    vectored_writes!(MAX_TRANSFER);

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_write_result(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_flush(cx)
    }
}

impl AsyncSeek for File {
    fn start_seek(mut self: Pin<&mut Self>, position: SeekFrom) -> io::Result<()> {
        if matches!(*self.last_write(), LastWrite::Running { .. }) {
            let text = "a write is pending: call `poll_complete` before `start_seek`";
            return Err(io::Error::other(text));
        }
        let place = match position {
            SeekFrom::Start(place) => Some(place),
            SeekFrom::End(offset) => self.length().checked_add_signed(offset),
            SeekFrom::Current(offset) => self.cursor().checked_add_signed(offset),
        };
        let place = place.filter(|place| i64::try_from(*place).is_ok());
        let place = place.ok_or_else(|| os_error(ErrorKind::InvalidInput))?;
        self.cursor.store(place, Ordering::Relaxed);
        self.is_seeking = true;
        Ok(())
    }

    fn poll_complete(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<u64>> {
        if std::mem::take(&mut self.is_seeking) {
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        ready!(self.poll_write_ended(cx));
        // tokio's `seek` also calls this before `start_seek`, which may use the length.
        self.poll_content_confirmed(cx).map(|()| Ok(self.cursor()))
    }
}

impl Drop for File {
    fn drop(&mut self) {
        try_system(|system| {
            if let Some(content) = system.disk.files.get_mut(&self.file) {
                content.handles -= 1;
            }
        });
    }
}
