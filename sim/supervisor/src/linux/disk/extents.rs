//! The pages of a file for which the file system has found space.

use std::collections::BTreeMap;
use std::ops::Range;

/// Ranges of pages that do not touch: the end of each, by its start.
#[derive(Clone, Debug, Default)]
pub(super) struct Extents(BTreeMap<u64, u64>);

impl Extents {
    /// The first page from this one on that has no space.
    pub(super) fn first_hole(&self, page: u64) -> u64 {
        let before = self.0.range(..=page).next_back();
        before.map_or(page, |(_, end)| page.max(*end))
    }

    pub(super) fn insert(&mut self, pages: Range<u64>) {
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
    pub(super) fn remove(&mut self, pages: Range<u64>) -> Vec<Range<u64>> {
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
            for page in 0..40 {
                assert_eq!(
                    Some(extents.first_hole(page)),
                    (page..).find(|it| !pages.contains(it))
                );
            }
        }
    }
}
