//! Limit for the size of a page: of a long run it holds the events around the violation and the faults one by one, and an
//! outline of the rest.

use netsplit::sorted::SharedSort;
use netsplit::{SortedMap, Time};
use netsplit_testbed::run::Run;

use super::super::TimeRange;
use super::events::Recording;
use super::outline::{Grid, Outline};
use super::rows::{Mark, NodeState};

/// Largest size of the events of a page in bytes, so that a browser opens it at once.
const MOST: usize = 10_000_000;

/// Approximate size of an event without its text.
const ROW: usize = 40;

/// Microseconds before and after a fault that are held before the next fault gets any.
const MARGIN: u64 = 1_000_000;

/// Subject of a page, which decides the events that it holds.
pub(super) struct Subject {
    pub(super) ended: u64,
    /// Part that the user chose: first and last instant.
    pub(super) chosen: Option<(u64, u64)>,
    /// Violation and faults: their instants, the most important first.
    pub(super) instants: Vec<u64>,
}

impl Recording {
    /// Replaces the events outside the chosen part by an outline, or those farthest from the violation and the faults if the
    /// run is too long to be held whole.
    pub(super) fn fit(&mut self, subject: &Subject, nodes: usize) {
        self.chosen = subject.chosen;
        let grid = Grid::of(subject.ended, nodes);
        let (all, costs) = self.sizes(grid);
        if subject.chosen.is_some() || all > MOST {
            self.cut(grid, subject.parts(grid, &costs, MOST), nodes);
        }
    }

    /// Beginnings of the operations that evidence names.
    fn beginnings(&self, evidence: &netsplit::Counterexample) -> Vec<u64> {
        let numbers = evidence.operation_ids().map(|id| u64::from(id.0));
        let named = numbers.filter_map(|number| self.operations.iter().find(|one| one.0 == number));
        named.map(|operation| operation.2).collect()
    }

    /// Approximate number of bytes of all events, and of those of each step.
    fn sizes(&self, grid: Grid) -> (usize, Vec<usize>) {
        let messages = self.messages.iter().map(|one| (one.sent, 0, one.says));
        let marks = self.marks.iter().map(|one| (one.0, 0, one.3));
        let operations = self.operations.iter().map(|one| {
            let answer = one.4.as_ref().map_or(0, |(_, answer)| answer.len());
            (one.2, one.3.len() + answer, usize::MAX)
        });
        let mut steps = vec![0; grid.count];
        let mut all = 0;
        // A text that several events share is written once. In which steps it is needed is not known before they are chosen.
        let mut written = vec![None; self.texts.all.len()];
        for (at, words, says) in messages.chain(marks).chain(operations) {
            let place = grid.place(at);
            steps[place] += ROW + words;
            all += ROW + words;
            let Some(before) = written.get_mut(says) else {
                continue;
            };
            let length = self.texts.all[says].len();
            if *before != Some(place) {
                steps[place] += length;
            }
            if before.replace(place).is_none() {
                all += length;
            }
        }
        (all, steps)
    }

    /// Keeps the events of some parts of the run, and of the rest an outline, the states of the nodes and the rarest notes.
    fn cut(&mut self, grid: Grid, parts: Vec<(u64, u64)>, nodes: usize) {
        let is_held = |at: u64| {
            let after = parts.partition_point(|(from, _)| *from <= at);
            after > 0 && at <= parts[after - 1].1
        };
        let mut outline = Outline::new(grid, nodes);
        self.messages.retain(|one| {
            let held = is_held(one.sent);
            if !held {
                outline.count_message(one);
            }
            held
        });
        self.operations.retain(|one| {
            let until = one.4.as_ref().map_or(u64::MAX, |(until, _)| *until);
            // Each client has few that last longer than a step.
            let held = is_held(one.2) || is_held(until) || until - one.2 > grid.step;
            if !held {
                outline.count_operation(one);
            }
            held
        });
        self.thin_states(grid, is_held);
        self.thin_marks(grid, is_held);
        self.drop_unused_texts();
        self.outline = Some(outline);
        self.kept = Some(parts);
    }

    /// Keeps the last state of each node in each step that is not held.
    fn thin_states(&mut self, grid: Grid, is_held: impl Fn(u64) -> bool) {
        let mut thinned: Vec<NodeState> = Vec::new();
        let mut latest = SortedMap::new();
        for state in std::mem::take(&mut self.states) {
            if is_held(state.0) {
                thinned.push(state);
                continue;
            }
            let step = (state.1, grid.place(state.0));
            match latest.get(&step) {
                Some(place) => thinned[*place] = state,
                None => {
                    latest.insert(step, thinned.len());
                    thinned.push(state);
                }
            }
        }
        thinned.sort_by_number(|state| state.0);
        self.states = thinned;
    }

    /// Keeps the rarest note of each node in each step that is not held. Accesses to disks and timers are left out there.
    fn thin_marks(&mut self, grid: Grid, is_held: impl Fn(u64) -> bool) {
        let kinds: Vec<String> = self.texts.all.iter().map(|text| kind(text)).collect();
        let mut frequencies: SortedMap<&str, usize> = SortedMap::new();
        for mark in &self.marks {
            *frequencies.entry(&kinds[mark.3]).or_default() += 1;
        }
        let mut rarest: SortedMap<_, (usize, usize)> = SortedMap::new();
        for (place, Mark(at, node, part, text, _)) in self.marks.iter().enumerate() {
            if !is_held(*at) && matches!(*part, "note" | "world") {
                let this = (frequencies[&*kinds[*text]], place);
                let step = rarest.entry((*node, grid.place(*at))).or_insert(this);
                *step = this.min(*step);
            }
        }
        let mut stays = vec![false; self.marks.len()];
        rarest.values().for_each(|(_, place)| stays[*place] = true);
        let mut stays = stays.into_iter();
        self.marks
            .retain(|mark| stays.next() == Some(true) || is_held(mark.0));
    }

    fn drop_unused_texts(&mut self) {
        let all = std::mem::take(&mut self.texts).all;
        let said = self.messages.iter_mut().map(|one| &mut one.says);
        for says in said.chain(self.marks.iter_mut().map(|one| &mut one.3)) {
            *says = self.texts.number(&all[*says]);
        }
    }
}

/// Text without its numbers.
fn kind(text: &str) -> String {
    text.chars().filter(|c| !c.is_ascii_digit()).collect()
}

impl Subject {
    /// Subject of the page of a run, and of that of another run beside it if that ends later.
    pub(super) fn of(run: &Run, recording: &Recording, ended: Time, range: TimeRange) -> Subject {
        let ended = micros(ended);
        let is_chosen = range.from.or(range.until).is_some();
        let from = range.from.map_or(0, micros);
        let until = range.until.map_or(ended, micros).min(ended);
        let violations = run.violations.iter().flat_map(|violation| {
            let mut named = recording.beginnings(&violation.evidence);
            named.shared_sort_by(|a, b| b.cmp(a));
            named.push(micros(violation.at));
            named
        });
        let parts = run.faults.iter().flat_map(|fault| &fault.parts);
        let faults = parts.flat_map(|part| [part.from, part.until]).map(micros);
        Subject {
            ended,
            chosen: is_chosen.then_some((from.min(until), until)),
            instants: violations.chain(faults.filter(|at| *at <= ended)).collect(),
        }
    }

    /// First and last instants of the parts to hold: steps of the chosen part, the nearest to the violation and the faults
    /// first, as far as their events fit into a number of bytes.
    fn parts(&self, grid: Grid, costs: &[usize], most: usize) -> Vec<(u64, u64)> {
        let (first, last) = self.chosen.unwrap_or((0, self.ended));
        let main = self.instants.first().copied().unwrap_or(first);
        let mut instants = self.instants.clone();
        instants.sort_unstable();
        let distance = |place: &usize| {
            let at = grid.start(*place);
            let next = instants.partition_point(|instant| *instant < at);
            let near = [next.checked_sub(1), Some(next)].into_iter().flatten();
            let near = near.filter_map(|place| instants.get(place));
            let nearest = near.map(|instant| instant.abs_diff(at)).min();
            (nearest.unwrap_or(0).max(MARGIN), at.abs_diff(main))
        };
        let mut steps: Vec<usize> = (grid.place(first)..=grid.place(last)).collect();
        // The step of a livelock would leave no room for its cause.
        steps.retain(|place| costs[*place] <= most);
        steps.shared_sort_by_key(distance);
        let mut room = most;
        let fits = |place: &usize| match room.checked_sub(costs[*place]) {
            Some(rest) => {
                room = rest;
                true
            }
            None => false,
        };
        let mut held: Vec<usize> = steps.into_iter().take_while(fits).collect();
        held.sort_unstable();
        let mut parts: Vec<(u64, u64)> = Vec::new();
        for place in held {
            let from = grid.start(place).max(first);
            let until = (grid.start(place + 1) - 1).min(last);
            match parts.last_mut() {
                Some(part) if part.1 + 1 == from => part.1 = until,
                _ => parts.push((from, until)),
            }
        }
        parts
    }
}

pub(super) fn micros(at: Time) -> u64 {
    at.as_nanos() / 1000
}

#[cfg(test)]
mod tests {
    use super::*;

    const GRID: Grid = Grid {
        step: 1_000_000,
        count: 100,
    };

    fn subject(chosen: Option<(u64, u64)>, seconds: &[u64]) -> Subject {
        Subject {
            ended: 99_999_999,
            chosen,
            instants: seconds.iter().map(|at| at * 1_000_000).collect(),
        }
    }

    /// Parts in seconds, without their last microsecond.
    fn parts(subject: &Subject, most: usize) -> Vec<(u64, u64)> {
        let parts = subject.parts(GRID, &[1; 100], most).into_iter();
        parts
            .map(|(from, until)| (from / 1_000_000, until.div_ceil(1_000_000)))
            .collect()
    }

    #[test]
    fn parts_surround_faults_evenly() {
        let subject = subject(None, &[20, 60]);
        assert_eq!(parts(&subject, 6), [(19, 22), (59, 62)]);
        assert_eq!(parts(&subject, 10), [(18, 23), (58, 63)]);
        assert_eq!(parts(&subject, 100), [(0, 100)]);
    }

    #[test]
    fn parts_surround_first_instants_if_not_all_fit() {
        assert_eq!(parts(&subject(None, &[60, 20]), 3), [(59, 62)]);
    }

    #[test]
    fn parts_leave_out_a_step_that_is_too_large() {
        let mut costs = [1; 100];
        costs[99] = 3;
        let parts = |most| subject(None, &[99]).parts(GRID, &costs, most);
        assert_eq!(parts(3), [(99_000_000, 99_999_999)]);
        assert_eq!(parts(2), [(97_000_000, 98_999_999)]);
    }

    #[test]
    fn number_of_a_connection_names_no_operation() {
        let mut recording = Recording::default();
        let operation = super::super::rows::Operation(4, 0, 70, String::new(), None);
        recording.operations.push(operation);
        let evidence = netsplit::counterexample!(WrongAnswer, [netsplit::OpId(4)], "it has moved");
        assert_eq!(recording.beginnings(&evidence), [70]);
    }

    #[test]
    fn parts_are_the_chosen_one() {
        let subject = subject(Some((30_500_000, 40_000_000)), &[60]);
        let parts = subject.parts(GRID, &[1; 100], 100);
        assert_eq!(parts, [(30_500_000, 40_000_000)]);
    }

    #[test]
    fn cut_keeps_last_states_and_rarest_notes_of_each_step() {
        let mut recording = Recording::default();
        for at in 0..100 {
            let text = match at {
                77 => "becomes leader".to_owned(),
                _ => format!("event {at}"),
            };
            let text = recording.texts.number(&text);
            recording.marks.push(Mark(at, Some(0), "note", text, None));
        }
        let state = |at| NodeState(at, 0, true, false, None, None);
        recording.states = [0, 7, 11, 30, 31].map(state).into();
        recording.cut(
            Grid {
                step: 10,
                count: 10,
            },
            vec![(30, 49)],
            1,
        );
        let marks: Vec<u64> = recording.marks.iter().map(|one| one.0).collect();
        let held: Vec<u64> = (30..50).collect();
        assert_eq!(
            marks,
            [&[0, 10, 20], &held[..], &[50, 60, 77, 80, 90]].concat()
        );
        assert_eq!(recording.texts.all.len(), marks.len());
        let times: Vec<u64> = recording.states.iter().map(|one| one.0).collect();
        assert_eq!(times, [7, 11, 30, 31]);
    }
}
