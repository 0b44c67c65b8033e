//! How a file in the cache differs from what the disk holds of it.

use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use super::contents::{Contents, PAGE, SECTOR, Update, WHOLE, ZEROS, pages_of, read_page};
use super::extents::Extents;
use crate::linux::random::Random;

/// A file with a name, or one that a power loss could give its name back.
#[derive(Clone, Debug)]
pub(super) struct Inode {
    /// The real file, which stands for the page cache. So mappings and descriptors agree without our help.
    pub(super) cache: Arc<File>,
    pub(super) durable: Contents,
    pub(super) allocated: Extents,
    dirty: BTreeSet<u64>,
    /// Pages that a failed sync has not written. They count as clean, and the cache shows them until it drops them.
    lost: BTreeSet<u64>,
    /// The shortest that it has been since its last sync began.
    least_length: u64,
    /// Its length without the appends that no sync has covered.
    settled_length: u64,
    /// Whether its length or its space has changed since its last sync began.
    pub(super) has_grown: bool,
    /// Whether the guest can write to it through memory. Any page may then be dirty.
    pub(super) is_mapped: bool,
    /// The rounds of write-back for which it has been dirty, if it is.
    pub(super) age: Option<u32>,
    /// How many of its syncs have failed, and of how many somebody has been told: Linux's `errseq_t`.
    pub(super) errors: u64,
    pub(super) reported_errors: u64,
}

impl Inode {
    /// A file that has these contents, also on the disk.
    pub(super) fn new(cache: Arc<File>, mut durable: Contents) -> Self {
        durable.pages.retain(|_, page| **page != ZEROS);
        Self {
            settled_length: durable.length,
            allocated: durable.extents(),
            durable,
            cache,
            dirty: BTreeSet::new(),
            lost: BTreeSet::new(),
            least_length: u64::MAX,
            has_grown: false,
            is_mapped: false,
            age: None,
            errors: 0,
            reported_errors: 0,
        }
    }

    pub(super) fn mark_written(&mut self, bytes: Range<u64>) {
        self.has_grown |= bytes.end > self.settled_length;
        self.mark_allocated(&bytes);
        self.dirty.extend(pages_of(&bytes));
        self.age.get_or_insert(0);
    }

    pub(super) fn mark_allocated(&mut self, bytes: &Range<u64>) {
        let pages = pages_of(bytes);
        self.has_grown |= self.allocated.first_hole(pages.start) < pages.end;
        self.allocated.insert(pages);
    }

    /// The whole pages among these bytes lose their space.
    pub(super) fn mark_punched(&mut self, bytes: &Range<u64>) {
        let (touched, whole) = (
            pages_of(bytes),
            bytes.start.div_ceil(PAGE)..bytes.end / PAGE,
        );
        let ends = [touched.start, touched.end - 1].into_iter();
        self.dirty
            .extend(ends.filter(|page| self.allocated.first_hole(*page) > *page));
        if !whole.is_empty() {
            self.dirty
                .extend(self.allocated.remove(whole).into_iter().flatten());
        }
        (self.has_grown, self.age) = (true, self.age.or(Some(0)));
    }

    pub(super) fn mark_resized(&mut self, before: u64, length: u64) {
        if length <= before {
            self.allocated.remove(length.div_ceil(PAGE)..u64::MAX);
            self.lost.split_off(&(length / PAGE));
        }
        (self.least_length, self.settled_length) = (self.least_length.min(length), length);
        (self.has_grown, self.age) = (true, self.age.or(Some(0)));
    }

    /// `coming` are the syncs of this file that have not reached the disk. The guest may now clear any page of theirs, or of the disk.
    pub(super) fn mark_mapped<'a>(&mut self, coming: impl Iterator<Item = &'a Update>) {
        if !std::mem::replace(&mut self.is_mapped, true) {
            let coming = coming.flat_map(|it| it.changed.pages.keys());
            self.dirty.extend(self.durable.pages.keys());
            self.dirty.extend(coming);
        }
    }

    /// Takes back a sync that has not reached the disk.
    pub(super) fn mark_unsynced(&mut self, update: &Update) {
        self.least_length = self.least_length.min(update.least_length);
        self.dirty.extend(update.changed.pages.keys());
    }

    pub(super) fn has_lost_pages(&self) -> bool {
        !self.lost.is_empty()
    }

    /// Whether it was emptied, and has been written since, while the disk has older bytes.
    pub(super) fn is_rewritten(&self) -> bool {
        self.least_length == 0 && self.durable.length > 0 && !self.dirty.is_empty()
    }

    /// Begins a sync of these bytes. Their pages count as clean from now on, even if it fails, as in Linux.
    pub(super) fn take_update(&mut self, bytes: &Range<u64>) -> io::Result<Update> {
        let pages = pages_of(bytes);
        let dirty = Vec::from_iter(self.dirty.extract_if(pages.clone(), |_| true));
        let mut changed = Contents::default();
        if self.is_mapped {
            changed = Contents::read(&self.cache, pages.clone())?;
            // The pages in use stay dirty, since the next sync must also write those that have become zeros.
            self.dirty.extend(changed.pages.keys());
        }
        for number in dirty {
            if self.is_mapped {
                changed
                    .pages
                    .entry(number)
                    .or_insert_with(|| Arc::new(ZEROS));
            } else {
                changed
                    .pages
                    .insert(number, read_page(&self.cache, number)?);
            }
        }
        let length = self.cache.metadata()?.len();
        changed.length = length.min(self.settled_length.max(pages.end.saturating_mul(PAGE)));
        (self.settled_length, self.has_grown) = (changed.length, changed.length < length);
        self.age
            .take_if(|_| *bytes == WHOLE || self.dirty.is_empty());
        Ok(Update {
            least_length: std::mem::replace(&mut self.least_length, u64::MAX),
            changed,
        })
    }

    /// Lets an update fail in part.
    pub(super) fn fail(&mut self, update: &mut Update, random: &mut Random) {
        self.errors += u64::from(!update.changed.pages.is_empty());
        self.lost.extend(update.cut_short(random));
    }

    /// Drops the lost pages among these bytes from the cache, which then shows what the disk has. `coming` are as for
    /// [`mark_mapped`](Self::mark_mapped).
    pub(super) fn evict(&mut self, bytes: &Range<u64>, coming: &[&Update]) -> io::Result<()> {
        let is_clean = |page: &u64| {
            let is_left = |it: &&Update| {
                !it.changed.pages.contains_key(page) && it.least_length >= (page + 1) * PAGE
            };
            !self.dirty.contains(page) && coming.iter().all(is_left)
        };
        for page in self.lost.extract_if(pages_of(bytes), is_clean) {
            let length = self
                .cache
                .metadata()?
                .len()
                .saturating_sub(page * PAGE)
                .min(PAGE);
            self.cache
                .write_all_at(&self.durable.page(page)[..length as usize], page * PAGE)?;
        }
        Ok(())
    }

    /// Lets a part of the cache reach the disk before the power is gone: any sectors that were written over, and a beginning of
    /// what was appended. Now and then that has its last page and its length, but lacks earlier pages, as ext4 can leave it.
    pub(super) fn tear(&mut self, random: &mut Random) -> io::Result<()> {
        // Only dirty pages can reach the disk.
        let wanted = if self.is_mapped || !self.dirty.is_empty() {
            WHOLE
        } else {
            0..0
        };
        let (cached, durable) = (Contents::read(&self.cache, wanted)?, &mut self.durable);
        if self.least_length < durable.length {
            if random.once_in(2) {
                return Ok(());
            }
            durable.resize(self.least_length);
        }
        let (old_length, keeps_all) = (durable.length, random.once_in(4));
        let has_holes = !keeps_all && random.once_in(3);
        let growth = cached.length.saturating_sub(old_length);
        let torn = (old_length + random.below(growth + 1)) / SECTOR as u64 * SECTOR as u64;
        let length = match keeps_all || has_holes {
            true => old_length + growth,
            false => torn.max(old_length),
        };
        if self.is_mapped {
            self.dirty.extend(cached.pages.keys());
        }
        // A page that a failed sync has lost is clean, and so nothing writes it.
        for &number in &self.dirty {
            let end = (number + 1) * PAGE;
            if has_holes && old_length < end && end < length && random.once_in(2) {
                continue;
            }
            let (new, mut page) = (cached.page(number), *durable.page(number));
            let starts = (number * PAGE..).step_by(SECTOR);
            for ((old, new), start) in page.chunks_mut(SECTOR).zip(new.chunks(SECTOR)).zip(starts) {
                let is_appended = length > old_length && start + SECTOR as u64 > old_length;
                if old != new && (keeps_all || is_appended || random.once_in(2)) {
                    old.copy_from_slice(new);
                }
            }
            durable.pages.insert(number, Arc::new(page));
        }
        durable.resize(length);
        Ok(())
    }
}
