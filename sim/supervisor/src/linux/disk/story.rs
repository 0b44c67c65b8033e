//! What a disk tells of its files, and of what a power loss has taken. Nothing here changes it.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use super::contents::{Contents, PAGE};
use super::inode::Inode;
use super::journal::{Journal, NameChange, Named};
use super::{Disk, coming};
use crate::{FileEvent, FileState, Loss, Unsynced};

/// The inode of each name, with its size if it is a file.
type Names = BTreeMap<PathBuf, (u64, Option<u64>)>;

/// The files as the guest saw them before a power loss.
pub(super) struct Before {
    names: Names,
    /// Those of which a sync of the directory was under way.
    syncing: BTreeSet<PathBuf>,
    /// The bytes of each inode that differs from the disk, and why.
    contents: BTreeMap<u64, (Contents, Unsynced)>,
}

/// The first offset at which two files differ within their common length, and how many bytes do.
fn difference(one: &Contents, other: &Contents) -> Option<(u64, u64)> {
    let (length, mut found) = (one.length.min(other.length), None);
    for page in BTreeSet::from_iter(one.pages.keys().chain(other.pages.keys())) {
        let pairs = (page * PAGE..length).zip(one.page(*page).iter().zip(other.page(*page)));
        for (offset, _) in pairs.filter(|(_, (one, other))| one != other) {
            found.get_or_insert((offset, 0)).1 += 1;
        }
    }
    found
}

fn names(journal: &Journal, size: impl Fn(u64) -> io::Result<u64>) -> io::Result<Names> {
    let entry = |(path, (named, note)): (&PathBuf, &(Named, crate::linux::ledger::Note))| {
        let size = matches!(named, Named::File).then(|| size(note.inode));
        Ok((path.clone(), (note.inode, size.transpose()?)))
    };
    journal.names.iter().map(entry).collect()
}

/// The names of `one` that `other` lacks or has for something else, but for those below another such name.
fn only_in<'a>(one: &'a Names, other: &Names) -> Vec<(&'a PathBuf, u64, Option<u64>)> {
    let differs = |path: &Path| one.get(path).map(|it| it.0) != other.get(path).map(|it| it.0);
    let is_topmost = |path: &Path| differs(path) && !path.ancestors().skip(1).any(differs);
    let all = one.iter().filter(|it| is_topmost(it.0));
    all.map(|(path, (inode, size))| (path, *inode, *size))
        .collect()
}

impl Disk {
    pub(crate) fn tell(&mut self, event: impl FnOnce() -> FileEvent) {
        let Some(story) = &mut self.story else {
            return;
        };
        match (story.last_mut(), event()) {
            (Some(FileEvent::Write(last, earlier)), FileEvent::Write(path, bytes))
                if *last == path && earlier.end == bytes.start =>
            {
                earlier.end = bytes.end;
            }
            (_, event) => story.push(event),
        }
    }

    pub(super) fn tell_name(&mut self, change: &NameChange) {
        self.tell(|| match change.clone() {
            NameChange::Create(path, Named::Folder, _) => FileEvent::CreateFolder(path),
            NameChange::Create(path, ..) => FileEvent::Create(path),
            NameChange::Remove(path, _) => FileEvent::Remove(path),
            NameChange::Rename(from, to, _) => FileEvent::Rename(from, to),
        });
    }

    fn visible_names(&self) -> io::Result<Names> {
        let mut journal = self.journal.clone();
        journal.commit(u64::MAX);
        let size = |it: &Inode| it.cache.metadata().map(|it| it.len());
        names(&journal, |inode| {
            self.inodes.get(&inode).map_or(Ok(0), size)
        })
    }

    fn durable_names(&self) -> io::Result<Names> {
        names(&self.journal, |inode| {
            Ok(self.inodes.get(&inode).map_or(0, |it| it.durable.length))
        })
    }

    /// The bytes of a file as the guest sees them, unless the disk has the same.
    fn unsynced(&self, number: u64) -> io::Result<Option<(Contents, Unsynced)>> {
        let Some(inode) = self.inodes.get(&number) else {
            return Ok(None);
        };
        let why = match () {
            () if inode.has_lost_pages() => Unsynced::Failed,
            () if coming(&self.syncs, number).next().is_some() => Unsynced::UnderWay,
            () if inode.age.is_some() || inode.is_mapped => Unsynced::Never,
            () => return Ok(None),
        };
        Ok(Some((Contents::of(&inode.cache)?, why)))
    }

    pub(super) fn before_loss(&self) -> io::Result<Before> {
        let (names, mut contents) = (self.visible_names()?, BTreeMap::new());
        for (inode, _) in names.values() {
            contents.extend(self.unsynced(*inode)?.map(|it| (*inode, it)));
        }
        let covered = self.syncs.iter().map(|it| it.names).max().unwrap_or(0);
        let is_covered = |(path, (inode, _)): &(&PathBuf, &(u64, _))| {
            self.journal.end_for_file(*inode, path) <= covered
        };
        Ok(Before {
            syncing: names
                .iter()
                .filter(is_covered)
                .map(|it| it.0.clone())
                .collect(),
            names,
            contents,
        })
    }

    /// Tells how the disk differs from what the guest saw.
    pub(super) fn tell_losses(&mut self, before: &Before) -> io::Result<()> {
        let after = self.durable_names()?;
        let (mut back, mut losses) = (only_in(&after, &before.names), Vec::new());
        for (path, inode, size) in only_in(&before.names, &after) {
            let why = match before.syncing.contains(path) {
                true => Unsynced::UnderWay,
                false => Unsynced::Never,
            };
            let former = back.iter().position(|it| it.1 == inode);
            let loss = match former.map(|it| back.remove(it)) {
                Some((former, ..)) => Loss::Rename(former.clone(), why),
                None if back.extract_if(.., |it| it.0 == path).count() > 0 => {
                    Loss::Replacement(size, why)
                }
                None => Loss::Name(size, why),
            };
            losses.push((path.clone(), loss));
        }
        losses.extend(
            back.into_iter()
                .map(|(path, _, size)| (path.clone(), Loss::Removal(size))),
        );
        for (path, (inode, _)) in &after {
            let Some(((seen, why), file)) = before.contents.get(inode).zip(self.inodes.get(inode))
            else {
                continue;
            };
            let (lengths, why) = ([seen.length, file.durable.length], *why);
            let within = difference(seen, &file.durable);
            let within = within.map(|(first, count)| Loss::Bytes(first, count, why));
            let length = (lengths[0] != lengths[1]).then_some(Loss::Length(lengths, why));
            losses.extend(
                within
                    .into_iter()
                    .chain(length)
                    .map(|it| (path.clone(), it)),
            );
        }
        for (path, loss) in losses {
            self.tell(|| FileEvent::Loss(path, loss));
        }
        Ok(())
    }

    pub(crate) fn file_states(&self) -> io::Result<Vec<FileState>> {
        let (visible, durable) = (self.visible_names()?, self.durable_names()?);
        let mut states = Vec::new();
        for path in BTreeSet::from_iter(visible.keys().chain(durable.keys())) {
            let [seen, kept] =
                [&visible, &durable].map(|it| it.get(path).filter(|it| it.1.is_some()));
            let same = seen.zip(kept).filter(|(seen, kept)| seen.0 == kept.0);
            let unsynced = same.map(|it| self.unsynced(it.0.0)).transpose()?.flatten();
            let file = same.and_then(|it| self.inodes.get(&it.0.0));
            let changed = unsynced
                .zip(file)
                .and_then(|(it, file)| difference(&it.0, &file.durable));
            states.extend(seen.or(kept).map(|_| FileState {
                path: path.clone(),
                size: seen.and_then(|it| it.1),
                durable_size: kept.and_then(|it| it.1),
                is_replaced: seen.is_some() && kept.is_some() && same.is_none(),
                changed_bytes: changed.map_or(0, |it| it.1),
            }));
        }
        Ok(states)
    }
}
