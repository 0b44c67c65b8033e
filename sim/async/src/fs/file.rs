//! An open file.

use std::future::poll_fn;
use std::io::{self, ErrorKind, SeekFrom};
use std::path::Path;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncSeek, AsyncWrite, ReadBuf};

use super::changes::written;
use super::disk::{Batch, normalized};
use super::record::{FileId, Record};
use super::stat::{FileType, Metadata, is_directory, not_found};
use crate::context::{system, try_system};

/// Id of every directory that is opened. Those of files begin at 1.
const DIRECTORY: FileId = 0;

/// An open file, or a directory that was opened to be synced.
#[derive(Debug)]
pub struct File {
    file: FileId,
    /// Position of the next read or write, which clones share.
    cursor: Arc<AtomicU64>,
    options: OpenOptions,
    /// Batch of the last write, whose error comes with the next call; 0 for none.
    last_write: AtomicU64,
    /// Whether a read has let other tasks run, as it does while a thread reads.
    has_yielded: bool,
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
        let (path, options) = (normalized(path.as_ref()), *self);
        let writes = options.write || options.append;
        let changes = options.truncate || options.create || options.create_new;
        let is_allowed = writes || options.read && !changes;
        if !is_allowed || options.truncate && options.append {
            let text = "a file is opened for reading, writing or appending; `create` and `truncate` \
                        need `write(true)`";
            return Err(io::Error::new(ErrorKind::InvalidInput, text));
        }
        let (file, change) = system(|system| {
            let disk = &mut system.disk;
            let (file, change) = match disk.names.get(&path).copied() {
                Some(_) if options.create_new => return Err(ErrorKind::AlreadyExists.into()),
                Some(file) if options.truncate => {
                    let length = 0;
                    (file, Some(Record::SetLength { file, length }))
                }
                Some(file) => (file, None),
                None if is_directory(disk, &path) => match writes {
                    true => return Err(ErrorKind::IsADirectory.into()),
                    false => return Ok((DIRECTORY, None)),
                },
                None if options.create || options.create_new => {
                    let file = disk.new_file();
                    (file, Some(Record::Create { path, file }))
                }
                None => return Err(not_found(&path)),
            };
            let change = change.map(|record| disk.change(record));
            disk.files.entry(file).or_default().handles += 1;
            Ok((file, change))
        })?;
        let file = File {
            file,
            cursor: Arc::default(),
            options,
            last_write: AtomicU64::new(0),
            has_yielded: false,
        };
        match change {
            Some(change) => written(change).await?,
            None => crate::task::yield_now().await,
        }
        Ok(file)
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

    /// Options, to open a file in another way.
    #[must_use]
    pub fn options() -> OpenOptions {
        OpenOptions::new()
    }

    /// Another handle of the open file, with the same cursor.
    ///
    /// # Errors
    /// That of an earlier write.
    pub async fn try_clone(&self) -> io::Result<File> {
        self.written().await?;
        system(|system| {
            if let Some(content) = system.disk.files.get_mut(&self.file) {
                content.handles += 1;
            }
        });
        Ok(File {
            cursor: Arc::clone(&self.cursor),
            last_write: AtomicU64::new(0),
            has_yielded: false,
            ..*self
        })
    }

    fn cursor(&self) -> u64 {
        self.cursor.load(Ordering::Relaxed)
    }

    /// Error of the last write, if there is one that was not reported.
    fn late_error(&self) -> Option<io::Error> {
        let batch = self.last_write.load(Ordering::Relaxed);
        let error = try_system(|system| system.disk.error_of(batch)).flatten();
        if error.is_some() {
            self.last_write.store(0, Ordering::Relaxed);
        }
        error
    }

    fn check(&self, is_allowed: bool) -> io::Result<()> {
        if !is_allowed {
            let text = "the file is not open for this: see `OpenOptions`";
            return Err(io::Error::new(ErrorKind::PermissionDenied, text));
        }
        self.late_error().map_or(Ok(()), Err)
    }

    /// Waits until the disk has accepted what was written.
    pub(super) async fn written(&self) -> io::Result<()> {
        match self.last_write.swap(0, Ordering::Relaxed) {
            0 => Ok(()),
            batch => written(batch).await,
        }
    }

    /// Makes durable all that was written to this file.
    ///
    /// # Errors
    /// If a write has failed, or the sync. What was written before a failed sync can be lost, even if a later one succeeds.
    pub async fn sync_data(&self) -> io::Result<()> {
        self.check(true)?;
        let batch: Batch = system(|system| system.disk.sync(self.file));
        poll_fn(|cx| system(|system| system.disk.poll_synced(batch, cx.waker()))).await
    }

    /// Makes durable all that was written to this file; the same as [`File::sync_data`].
    ///
    /// # Errors
    /// As [`File::sync_data`].
    pub async fn sync_all(&self) -> io::Result<()> {
        self.sync_data().await
    }

    /// Cuts the file, or fills it with zeros.
    ///
    /// # Errors
    /// Those of the disk.
    pub async fn set_len(&self, length: u64) -> io::Result<()> {
        self.check(self.options.write || self.options.append)?;
        let file = self.file;
        let change = Record::SetLength { file, length };
        written(system(|system| system.disk.change(change))).await
    }

    /// Facts about the file.
    ///
    /// # Errors
    /// That of an earlier write.
    pub async fn metadata(&self) -> io::Result<Metadata> {
        self.check(true)?;
        Ok(Metadata {
            length: self.length(),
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
        self.check(self.options.read)?;
        if self.file == DIRECTORY {
            return Poll::Ready(Err(ErrorKind::IsADirectory.into()));
        }
        self.has_yielded = !self.has_yielded;
        if self.has_yielded {
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        let (file, start) = (self.file, self.cursor());
        let length = system(|system| {
            let content = system.disk.content(file)?;
            let rest = &content[content.len().min(start as usize)..];
            let length = rest.len().min(into.remaining());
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
        _: &mut Context<'_>,
        data: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.check(self.options.write || self.options.append)?;
        if data.is_empty() {
            return Poll::Ready(Ok(0));
        }
        let at = if self.options.append {
            self.length()
        } else {
            self.cursor()
        };
        let file = self.file;
        let batch = system(|system| system.disk.write(file, at, data, &mut system.random));
        self.last_write.store(batch, Ordering::Relaxed);
        self.cursor.store(at + data.len() as u64, Ordering::Relaxed);
        Poll::Ready(Ok(data.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let batch = self.last_write.load(Ordering::Relaxed);
        if batch == 0 {
            return Poll::Ready(Ok(()));
        }
        let result = system(|system| system.disk.poll_written(batch, cx.waker()));
        if result.is_ready() {
            self.last_write.store(0, Ordering::Relaxed);
        }
        result
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_flush(cx)
    }
}

impl AsyncSeek for File {
    fn start_seek(self: Pin<&mut Self>, position: SeekFrom) -> io::Result<()> {
        let place = match position {
            SeekFrom::Start(place) => Some(place),
            SeekFrom::End(offset) => self.length().checked_add_signed(offset),
            SeekFrom::Current(offset) => self.cursor().checked_add_signed(offset),
        };
        let place = place.ok_or_else(|| {
            io::Error::new(
                ErrorKind::InvalidInput,
                "the place is before the start of the file",
            )
        })?;
        self.cursor.store(place, Ordering::Relaxed);
        Ok(())
    }

    fn poll_complete(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<u64>> {
        Poll::Ready(Ok(self.cursor()))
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
