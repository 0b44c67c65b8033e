//! The pages of a file for which the file system has found space.

use std::collections::BTreeMap;
use std::ops::Range;

/// Ranges of pages that do not touch: the end of each, by its start.
#[derive(Clone, Debug, Default)]
pub(crate) struct Extents(BTreeMap<u64, u64>);

impl Extents {
    pub(crate) const fn new() -> Self {
        Self(BTreeMap::new())
    }

    /// How many pages have space.
    pub(crate) fn pages(&self) -> u64 {
        self.0.iter().map(|(start, end)| end - start).sum()
    }

    /// The first page from this one on that has space.
    pub(crate) fn first_used(&self, page: u64) -> Option<u64> {
        match self.first_hole(page) > page {
            true => Some(page),
            false => self.0.range(page..).next().map(|(start, _)| *start),
        }
    }

    /// Those among these pages that have none.
    pub(crate) fn holes(&self, mut pages: Range<u64>) -> impl Iterator<Item = Range<u64>> {
        std::iter::from_fn(move || {
            let start = Some(self.first_hole(pages.start)).filter(|start| *start < pages.end)?;
            pages.start = self.first_used(start).unwrap_or(u64::MAX).min(pages.end);
            Some(start..pages.start)
        })
    }

    /// The first page from this one on that has no space.
    pub(crate) fn first_hole(&self, page: u64) -> u64 {
        let before = self.0.range(..=page).next_back();
        before.map_or(page, |(_, end)| page.max(*end))
    }

    pub(crate) fn insert(&mut self, pages: Range<u64>) {
        if self.first_hole(pages.start) >= pages.end {
            return;
        }
        let end = self.first_hole(pages.end);
        let before = self.0.range(..=pages.start).next_back();
        let start = before
            .filter(|it| *it.1 >= pages.start)
            .map_or(pages.start, |it| *it.0);
        self.0.extract_if(start..=end, |_, _| true).for_each(drop);
        self.0.insert(start, end);
    }

    /// Takes pages away, and returns those that had space.
    pub(crate) fn remove(&mut self, pages: Range<u64>) -> Vec<Range<u64>> {
        let mut removed = Vec::new();
        for (start, end) in
            Vec::from_iter(self.0.extract_if(..pages.end, |_, end| *end > pages.start))
        {
            let rests = [(start, pages.start), (pages.end, end)];
            self.0.extend(rests.into_iter().filter(|it| it.0 < it.1));
            removed.push(start.max(pages.start)..end.min(pages.end));
        }
        removed
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::linux::random::Random;

    #[test]
    fn extents_equal_a_set_of_pages() {
        let (mut extents, mut pages) = (Extents::default(), BTreeSet::new());
        let random = &mut Random::keyed(0, "test");
        for _ in 0..500 {
            let start = random.below(30);
            let range = start..start + 1 + random.below(6);
            if random.once_in(2) {
                extents.insert(range.clone());
                pages.extend(range);
            } else {
                let removed = extents.remove(range.clone()).into_iter().flatten();
                assert!(removed.eq(pages.extract_if(range, |_| true)));
            }
            let holes = extents.holes(start..40).flatten();
            assert!(holes.eq((start..40).filter(|page| !pages.contains(page))));
            assert_eq!(extents.pages(), pages.len() as u64);
            for page in 0..40 {
                assert_eq!(
                    Some(extents.first_hole(page)),
                    (page..).find(|it| !pages.contains(it))
                );
            }
        }
    }
}
