//! Changes that wait for the disk, such as renaming and removing a file.

use std::future::poll_fn;
use std::io;
use std::path::Path;

use super::disk::{Batch, normalized};
use super::record::Record;
use super::stat::{check_new_name, not_found};
use crate::context::{System, system};

/// Waits until the disk has accepted the changes of a batch.
pub(super) async fn written(batch: Batch) -> io::Result<()> {
    poll_fn(|cx| system(|system| system.disk.poll_written(batch, cx.waker()))).await
}

/// Makes a change, and waits until the disk has accepted it.
async fn change(record: impl FnOnce(&mut System) -> io::Result<Record>) -> io::Result<()> {
    let batch = system(|system| {
        let record = record(system)?;
        io::Result::Ok(system.disk.change(record))
    })?;
    written(batch).await
}

/// Renames a file. It replaces the file of the new name as a whole, also after a crash. It is durable after the next sync.
///
/// # Errors
/// `NotFound`; `IsADirectory` or `NotADirectory` for the new name; or those of the disk.
pub async fn rename(from: impl AsRef<Path>, to: impl AsRef<Path>) -> io::Result<()> {
    let [from, to] = [from.as_ref(), to.as_ref()].map(normalized);
    change(|system| {
        if !system.disk.names.contains_key(&from) {
            return Err(not_found(&from));
        }
        check_new_name(&system.disk, &to)?;
        Ok(Record::Rename { from, to })
    })
    .await
}

/// Removes a file.
///
/// # Errors
/// `NotFound`, or those of the disk.
pub async fn remove_file(path: impl AsRef<Path>) -> io::Result<()> {
    let path = normalized(path.as_ref());
    change(|system| {
        if !system.disk.names.contains_key(&path) {
            return Err(not_found(&path));
        }
        Ok(Record::Remove { path })
    })
    .await
}
