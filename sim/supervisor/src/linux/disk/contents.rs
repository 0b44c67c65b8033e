//! What a disk holds of one file, and what a sync adds to it.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;

use nix::unistd::{Whence, lseek};

use crate::linux::random::Random;

pub(super) const PAGE: u64 = 4096;
/// What a disk writes whole or not at all.
pub(crate) const SECTOR: usize = 512;

pub(super) type Page = [u8; PAGE as usize];
pub(super) const ZEROS: Page = [0; PAGE as usize];

/// The bytes of a file, by the numbers of its pages. A missing page has zeros, as has all beyond the length.
#[derive(Clone, Debug, Default)]
pub(super) struct Contents {
    pub(super) length: u64,
    pub(super) pages: BTreeMap<u64, Box<Page>>,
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
pub(super) fn pages_of(bytes: &Range<u64>) -> Range<u64> {
    bytes.start / PAGE..bytes.end.div_ceil(PAGE)
}

pub(super) fn read_page(file: &File, number: u64) -> io::Result<Box<Page>> {
    let mut page = Box::new(ZEROS);
    // A regular file is read short only at its end, behind which the zeros stay.
    let _length = file.read_at(&mut page[..], number * PAGE)?;
    Ok(page)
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
            for number in start as u64 / PAGE..(end as u64).div_ceil(PAGE).min(wanted.end) {
                pages.insert(number, read_page(file, number)?);
            }
        }
        pages.retain(|_, page| **page != ZEROS);
        Ok(Self { length, pages })
    }

    pub(super) fn write_to(&self, file: &File) -> io::Result<()> {
        for (number, page) in &self.pages {
            file.write_all_at(&page[..], number * PAGE)?;
        }
        file.set_len(self.length)
    }

    pub(super) fn page(&self, number: u64) -> &Page {
        self.pages.get(&number).map_or(&ZEROS, |page| page)
    }

    pub(super) fn resize(&mut self, length: u64) {
        self.pages.split_off(&length.div_ceil(PAGE));
        if let Some(last) = self.pages.get_mut(&(length / PAGE)) {
            last[(length % PAGE) as usize..].fill(0);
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
            let byte = &mut page[(offset % PAGE) as usize];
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
