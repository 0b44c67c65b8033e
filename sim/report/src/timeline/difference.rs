//! First difference between two runs.

use super::events::Recording;

impl Recording {
    /// Time of the first event that differs between two runs; `None` if they are equal.
    pub(super) fn differs(&self, other: &Recording) -> Option<u64> {
        let message = |of: &Recording, place: usize| {
            let one = of.messages.get(place)?;
            Some((one.sent, of.texts.all[one.says].clone()))
        };
        let mark = |of: &Recording, place: usize| {
            let one = of.marks.get(place)?;
            Some((one.0, one.1, of.texts.all[one.3].clone()))
        };
        let parting = |times: [Option<u64>; 2]| times.into_iter().flatten().min();
        let messages = (0..self.messages.len().max(other.messages.len())).find_map(|place| {
            let (here, there) = (message(self, place), message(other, place));
            let times = [&here, &there].map(|one| one.as_ref().map(|one| one.0));
            (here != there).then(|| parting(times)).flatten()
        });
        let marks = (0..self.marks.len().max(other.marks.len())).find_map(|place| {
            let (here, there) = (mark(self, place), mark(other, place));
            let times = [&here, &there].map(|one| one.as_ref().map(|one| one.0));
            (here != there).then(|| parting(times)).flatten()
        });
        parting([messages, marks])
    }
}
