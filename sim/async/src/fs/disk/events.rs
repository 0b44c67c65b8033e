//! What a disk tells the world of its files.

use std::path::Path;

use netsplit::FileEvent;

use super::{Disk, FileId, Record};

impl Disk {
    /// Tells the world what this step does with files, if it wants to know.
    pub(crate) fn report(&mut self, events: Option<&mut Vec<FileEvent>>) {
        let shown = |path: &Path| path.to_string_lossy().into_owned();
        let name = |file: &FileId| {
            let named = self.names.iter().find(|(_, own)| *own == file);
            named.map_or_else(|| "a directory".to_owned(), |(path, _)| shown(path))
        };
        let event = |record: &Record| {
            let change = if let Record::Cached { change, .. } = record {
                change
            } else {
                record
            };
            Some(match change {
                Record::Write { file, .. } => FileEvent::Write(name(file)),
                Record::SetLength { file, .. } => FileEvent::Change(name(file)),
                Record::Create { path, .. }
                | Record::CreateDirectory { path }
                | Record::Remove { path } => FileEvent::Change(shown(path)),
                Record::Rename { to, .. } => FileEvent::Rename(shown(to)),
                _ => return None,
            })
        };
        if let Some(events) = events {
            events.extend(self.records.iter().filter_map(event));
            events.extend(self.syncing.iter().map(|file| FileEvent::Sync(name(file))));
        }
        self.syncing.clear();
    }
}
