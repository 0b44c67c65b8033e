//! What a disk holds of one file, and what a sync adds to it.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::Path;
use std::sync::Arc;

use nix::unistd::{Whence, lseek};

use super::extents::Extents;
use crate::linux::overlay::open_own;
use crate::linux::random::Random;

pub(crate) const PAGE: u64 = 4096;
/// What a disk writes whole or not at all.
pub(crate) const SECTOR: usize = 512;

pub(super) type Page = [u8; PAGE as usize];
pub(super) const ZEROS: Page = [0; PAGE as usize];

/// The bytes of a file, by the numbers of its pages. A missing page has zeros, as has all beyond the length.
#[derive(Clone, Debug, Default)]
pub(crate) struct Contents {
    pub(crate) length: u64,
    pub(super) pages: BTreeMap<u64, Arc<Page>>,
}

/// What a sync writes: the file is cut to `least_length`, and then gets these pages and their length.
#[derive(Clone, Debug)]
pub(super) struct Update {
    pub(super) least_length: u64,
    pub(super) changed: Contents,
}

/// All bytes that a file can have, and so all its pages too.
pub(crate) const WHOLE: Range<u64> = 0..u64::MAX;

/// The pages that hold these bytes.
pub(crate) fn pages_of(bytes: &Range<u64>) -> Range<u64> {
    bytes.start / PAGE..bytes.end.div_ceil(PAGE)
}

/// The most pages that one call reads or writes.
const RUN: u64 = 64;

pub(super) fn read_page(file: &File, number: u64) -> io::Result<Arc<Page>> {
    let mut page = ZEROS;
    // A regular file is read short only at its end, behind which the zeros stay.
    let _length = file.read_at(&mut page, number * PAGE)?;
    Ok(Arc::new(page))
}

impl Contents {
    /// Reads these pages of a real file, without its holes.
    pub(super) fn read(file: &File, wanted: Range<u64>) -> io::Result<Self> {
        let (length, mut pages) = (file.metadata()?.len(), BTreeMap::new());
        let mut end = (wanted.start * PAGE) as i64;
        while (end as u64) / PAGE < wanted.end
            && let Ok(start) = lseek(file, end, Whence::SeekData)
        {
            end = lseek(file, start, Whence::SeekHole)?;
            let last = (end as u64).div_ceil(PAGE).min(wanted.end);
            for first in (start as u64 / PAGE..last).step_by(RUN as usize) {
                let mut run = vec![ZEROS; RUN.min(last - first) as usize];
                let _length = file.read_at(run.as_flattened_mut(), first * PAGE)?;
                let used = (first..).zip(&run).filter(|it| *it.1 != ZEROS);
                pages.extend(used.map(|(number, page)| (number, Arc::new(*page))));
            }
        }
        Ok(Self { length, pages })
    }

    /// Reads a whole file.
    pub(crate) fn of(file: &File) -> io::Result<Self> {
        Self::read(file, WHOLE)
    }

    /// The same bytes, in the pages of `other` where those are equal.
    #[must_use]
    pub(crate) fn sharing(mut self, other: &Self) -> Self {
        for (number, page) in &mut self.pages {
            if let Some(same) = other.pages.get(number).filter(|it| *it == page) {
                page.clone_from(same);
            }
        }
        self
    }

    /// The pages that it has.
    pub(crate) fn extents(&self) -> Extents {
        let mut extents = Extents::new();
        (self.pages.keys()).for_each(|page| extents.insert(*page..page + 1));
        extents
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.pages.len() as u64 * PAGE
    }

    /// Writes them to an empty file.
    pub(crate) fn write_to(&self, file: &File) -> io::Result<()> {
        let pages = Vec::from_iter(&self.pages);
        let runs = pages.chunk_by(|one, next| one.0 + 1 == *next.0);
        for run in runs.flat_map(|it| it.chunks(RUN as usize)) {
            let bytes = Vec::from_iter(run.iter().map(|it| **it.1));
            file.write_all_at(bytes.as_flattened(), run[0].0 * PAGE)?;
        }
        file.set_len(self.length)
    }

    /// Writes them to a new file, and returns that with its real inode number.
    pub(crate) fn write_new(&self, real: &Path) -> io::Result<(u64, Arc<File>)> {
        let file = open_own(real)?;
        self.write_to(&file)?;
        Ok((file.metadata()?.ino(), Arc::new(file)))
    }

    pub(super) fn page(&self, number: u64) -> &Page {
        self.pages.get(&number).map_or(&ZEROS, |page| page)
    }

    pub(super) fn resize(&mut self, length: u64) {
        self.pages.split_off(&length.div_ceil(PAGE));
        if let Some(last) = self.pages.get_mut(&(length / PAGE)) {
            Arc::make_mut(last)[(length % PAGE) as usize..].fill(0);
        }
        self.length = length;
    }

    pub(super) fn apply(&mut self, update: Update) {
        self.resize(self.length.min(update.least_length));
        self.pages.extend(update.changed.pages);
        self.resize(update.changed.length);
    }

    /// Inverts one bit of a byte that is not zero, since zeros are mostly space that no program reads. Returns its offset.
    pub(super) fn corrupt(&mut self, cache: &File, random: &mut Random) -> io::Result<Option<u64>> {
        let count = self.used_bytes().count() as u64;
        let Some(offset) = self.used_bytes().nth(random.below(count) as usize) else {
            return Ok(None);
        };
        if let Some(page) = self.pages.get_mut(&(offset / PAGE)) {
            let byte = &mut Arc::make_mut(page)[(offset % PAGE) as usize];
            let (before, mut cached) = (*byte, [0]);
            *byte ^= 1 << random.below(8);
            // A byte that the guest has written since is in memory, where the damage does not reach.
            if cache.read_at(&mut cached, offset)? == 1 && cached == [before] {
                cache.write_all_at(&[*byte], offset)?;
            }
        }
        Ok(Some(offset))
    }

    /// The offsets of the bytes that are not zero.
    pub(super) fn used_bytes(&self) -> impl Iterator<Item = u64> {
        self.pages.iter().flat_map(|(number, page)| {
            let bytes = (number * PAGE..).zip(page.iter());
            bytes.filter(|(_, byte)| **byte != 0).map(|it| it.0)
        })
    }
}

impl Update {
    /// Keeps what is left of it when its sync fails: the pages before a random one. Returns the others, which only the cache still shows.
    pub(super) fn cut_short(&mut self, random: &mut Random) -> Vec<u64> {
        let kept = random.below(self.changed.pages.len() as u64 + 1) as usize;
        let first_lost = self.changed.pages.keys().nth(kept).copied();
        self.changed
            .pages
            .split_off(&first_lost.unwrap_or(u64::MAX))
            .into_keys()
            .collect()
    }
}
