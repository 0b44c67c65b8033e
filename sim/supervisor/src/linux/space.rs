//! The space that the files of a directory take. It is counted in pages, so a hole takes none.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::disk::{Extents, PAGE, pages_of};

#[derive(Clone, Debug, Default)]
pub(super) struct Space {
    /// By the inode number that the guest is told.
    files: BTreeMap<u64, Held>,
    /// The pages in use, by the number of their file system.
    pages: BTreeMap<Option<usize>, u64>,
    /// Each name counts as a page.
    pub(super) names: u64,
    /// The files that have lost their last name, and may still be open.
    pub(super) orphans: BTreeSet<u64>,
    /// Whether a change was refused for the limit of the supervisor.
    pub(super) has_overflowed: bool,
}

#[derive(Clone, Debug, Default)]
struct Held {
    /// None if no mount's size applies to it.
    file_system: Option<usize>,
    extents: Extents,
    pages: u64,
    /// Whether `extents` has all its bytes. No call tells of those that are written through memory.
    is_complete: bool,
}

impl Space {
    pub(super) fn used_bytes(&self) -> u64 {
        (self.names + self.pages.values().sum::<u64>()) * PAGE
    }

    pub(super) fn used_pages_of(&self, file_system: usize) -> u64 {
        self.pages.get(&Some(file_system)).copied().unwrap_or(0)
    }

    pub(super) fn file_system_of(&self, inode: u64) -> Option<usize> {
        self.files.get(&inode)?.file_system
    }

    pub(super) fn add_file(&mut self, inode: u64, file_system: Option<usize>, extents: Extents) {
        let pages = extents.pages();
        *self.pages.entry(file_system).or_default() += pages;
        let held = Held {
            file_system,
            extents,
            pages,
            is_complete: true,
        };
        self.files.insert(inode, held);
    }

    /// The pages among these bytes of a file that have no space yet.
    pub(super) fn holes(&self, inode: u64, bytes: &Range<u64>) -> impl Iterator<Item = Range<u64>> {
        static NONE: Extents = Extents::new();
        let held = self.files.get(&inode);
        held.map_or(&NONE, |held| &held.extents)
            .holes(pages_of(bytes))
    }

    pub(super) fn missing_pages(&self, inode: u64, bytes: &Range<u64>) -> u64 {
        let holes = self.holes(inode, bytes);
        holes.map(|hole| hole.end - hole.start).sum()
    }

    pub(super) fn fill(&mut self, inode: u64, bytes: &Range<u64>) {
        let pages = self.missing_pages(inode, bytes);
        if pages > 0 {
            let held = self.files.entry(inode).or_default();
            held.extents.insert(pages_of(bytes));
            held.pages += pages;
            *self.pages.entry(held.file_system).or_default() += pages;
        }
    }

    /// Gives back the whole pages among these bytes.
    pub(super) fn free(&mut self, inode: u64, bytes: &Range<u64>) {
        let whole = bytes.start.div_ceil(PAGE)..bytes.end / PAGE;
        if let Some(held) = self.files.get_mut(&inode).filter(|_| !whole.is_empty()) {
            let freed = held.extents.remove(whole).into_iter();
            let pages: u64 = freed.map(|run| run.end - run.start).sum();
            held.pages -= pages;
            *self.pages.entry(held.file_system).or_default() -= pages;
        }
    }

    /// Gives back the space of the files without a name, but for those that are open.
    pub(super) fn free_orphans(&mut self, open: &BTreeSet<u64>) {
        for inode in self.orphans.extract_if(.., |inode| !open.contains(inode)) {
            if let Some(held) = self.files.remove(&inode) {
                *self.pages.entry(held.file_system).or_default() -= held.pages;
            }
        }
    }

    pub(super) fn mark_mapped(&mut self, inode: u64) {
        self.files.entry(inode).or_default().is_complete = false;
    }

    fn complete(&self, inode: u64) -> Option<&Held> {
        self.files.get(&inode).filter(|held| held.is_complete)
    }

    /// The bytes that a file takes, unless it must be taken to have no holes.
    pub(super) fn bytes_of(&self, inode: u64) -> Option<u64> {
        self.complete(inode).map(|held| held.pages * PAGE)
    }

    /// The first bytes from an offset on that are in no hole. They may end behind the file, or lie there.
    pub(super) fn next_data(&self, inode: u64, offset: u64) -> Range<u64> {
        let Some(Held { extents, .. }) = self.complete(inode) else {
            return offset..u64::MAX;
        };
        match extents.first_used(offset / PAGE) {
            Some(page) => offset.max(page * PAGE)..extents.first_hole(page) * PAGE,
            None => u64::MAX..u64::MAX,
        }
    }
}
