//! The search of Wing & Gong (1993) with the memo of Lowe (2017): for an order of the operations on one key that
//! respects real time and explains every response.
//!
//! The events of the history stand in a doubly linked list. Every operation invoked before the first return in the list
//! can be the next one. The search lifts it out of the list, with its return, and continues with the rest; when no
//! operation can be next, it puts the last one back. A configuration, which is the set of lifted operations and the
//! state, is tried once. The memo compares configurations in full: a hash alone could hide a violation.
//!
//! Five observations reduce the branching; none of them changes the result.
//!
//! * *A read that observes the present state may come at once.* It changes nothing, so an order that has it later
//!   remains an order when the read is moved here.
//! * *A version is left only when all its reads are done*, since no later write creates the same revision again.
//! * *A write that no read observes may come just before any other write.* The next operation in an order is then a put
//!   or a delete, which do not depend on the state, or there is none. Such writes are lifted together with the next
//!   one.
//! * *A write of unknown outcome that no operation can have observed may be dropped.* A read reports what it observed,
//!   so it cannot have observed another value or another revision. A put or a delete reports nothing, and does not
//!   depend on the state. Only a compare-and-swap that expects this value may have observed it without saying so,
//!   unless it had an unknown outcome itself and was dropped. An order without the unobserved write remains an order.
//! * *A write of unknown outcome comes only right before an operation that observes it.* Otherwise the next operation
//!   is a put or a delete, and the order remains one without the write. So it is tried only if a read of its value, or
//!   a swap that expects it, could come next.
//!
//! A mismatch may come at once too, if the register holds another value. But it can observe any write. So where there is one, no write
//! is lifted with another, and one of unknown outcome is also tried if a mismatch waits for the present value to go.
//!
//! Of the remaining writes, the one with the smallest revision is tried first. Most stores count revisions upwards, and
//! then the search finds a valid order without backtracking. Where they do not, it only takes longer.

mod preparation;

use smallvec::SmallVec;

use self::preparation::{Numbers, find_twins, steps, thin_out};
use super::Calls;
use super::events::{END, Events};
use super::history::{KeyEvidence, KeyHistory, KeyResult, Kind, NONE};
use super::memo::{Memo, StepSet};

/// The version of a state that an acknowledged write created and no read observed.
const SEALED: u32 = NONE - 1;

/// The value of an unobserved state, and the candidate for all writes that create one.
const HIDDEN: u32 = u32::MAX;

/// The number of operations in the evidence that could not come next.
const SHOWN: usize = 3;

/// The number of candidate operations that cost as much as one state of the budget, by the time to go through them.
const WIDE: u64 = 100;

/// Checks one key; none if the budget of states ran out.
pub(super) fn check(history: &KeyHistory, calls: Calls<'_>, budget: &mut u64) -> Option<KeyResult> {
    let mut search = Search::new(history, calls);
    let found = search.run(budget)?;
    Some(if found {
        Ok(())
    } else {
        Err(search.violation(history, calls))
    })
}

/// An operation, prepared for the search.
#[derive(Clone, Copy)]
struct Step {
    kind: Kind,
    /// Whether the order must contain it. Otherwise its outcome is unknown, and no read shows it for certain.
    required: bool,
    /// A write that no read observes.
    hidden: bool,
    /// The number of the value that it observes or sets.
    value: u32,
    /// The number of the value that a swap expects.
    expected: u32,
    /// The version that it observes or creates, [`SEALED`], or [`NONE`] if that is not certain.
    version: u32,
    /// The last optional step before it with the same effect. To take this one first makes no difference.
    twin: u32,
    /// Its index in the history of the key.
    op: u32,
    /// Its order among the candidates: small ranks are tried first.
    rank: u64,
    invoked: u64,
    /// `u64::MAX` if it is optional.
    returned: u64,
}

/// The register.
#[derive(Clone, Copy)]
struct State {
    value: u32,
    version: u32,
    /// The step that created it, for the evidence. It is not part of comparisons.
    writer: u32,
}

/// One choice on the path of the search.
struct Frame {
    /// Its candidates in the common stack, and the next one to try.
    start: u32,
    end: u32,
    next: u32,
    /// The number of steps that were lifted before this choice.
    lifted: u32,
    /// The state before this choice.
    before: State,
}

/// The longest partial order found that has no next operation.
struct Stuck {
    done: u32,
    writer: u32,
    open: SmallVec<u32, SHOWN>,
    awaited: Option<u32>,
}

struct Search {
    steps: Vec<Step>,
    events: Events,
    /// The steps lifted so far, in order.
    lifted: Vec<u32>,
    set: StepSet,
    /// The number of reads to come, by version.
    awaited: Vec<u32>,
    /// Whether the writer is uncertain, by version.
    unmade: Vec<bool>,
    required: u32,
    /// The number of required steps to come.
    missing: u32,
    state: State,
    candidates: Vec<u32>,
    /// The number of operations that could come next in the last state entered.
    open: u64,
    /// The number of those that would observe each value. All 0 outside `pass_over_unseen`.
    viewers: Vec<u32>,
    memo: Memo,
    stuck: Option<Stuck>,
}

impl State {
    /// The part that comparisons use.
    fn word(self) -> u64 {
        u64::from(self.value) << 32 | u64::from(self.version)
    }
}

impl Search {
    fn new(history: &KeyHistory, calls: Calls<'_>) -> Search {
        let mut numbers = Numbers::default();
        let nothing = numbers.of(None);
        let mut steps = steps(history, calls, &mut numbers);
        let unmade: Vec<bool> = history
            .versions
            .iter()
            .map(|version| version.writer == NONE)
            .collect();
        thin_out(&mut steps, &unmade, numbers.len());
        // Optional steps get the highest numbers, so that the set of the required ones can be trimmed.
        steps.sort_unstable_by_key(|step| (!step.required, step.invoked));
        find_twins(&mut steps);
        let required = steps.iter().filter(|step| step.required).count();
        Search {
            events: Events::of(steps.iter().map(|step| (step.invoked, step.returned))),
            lifted: Vec::with_capacity(steps.len()),
            set: StepSet::new(required, steps.len()),
            awaited: history.versions.iter().map(|v| v.reads).collect(),
            unmade,
            required: required as u32,
            missing: required as u32,
            state: State {
                value: nothing,
                version: 0,
                writer: NONE,
            },
            candidates: Vec::new(),
            open: 0,
            viewers: vec![0; numbers.len()],
            memo: Memo::default(),
            stuck: None,
            steps,
        }
    }

    /// Returns whether an order exists; none if the budget ran out.
    fn run(&mut self, budget: &mut u64) -> Option<bool> {
        let mut frames = vec![self.enter(0, self.state)];
        while self.missing > 0 {
            let Some(frame) = frames.last_mut() else {
                return Some(false);
            };
            if frame.next == frame.end {
                let (lifted, before) = (frame.lifted, frame.before);
                self.candidates.truncate(frame.start as usize);
                frames.pop();
                self.memo.insert(&self.set, self.state.word());
                self.put_back(lifted, before);
                continue;
            }
            let candidate = self.candidates[frame.next as usize];
            frame.next += 1;
            let (lifted, before) = (self.lifted.len() as u32, self.state);
            self.take(candidate);
            let frame = self.enter(lifted, before);
            let is_new = !self.memo.contains(&self.set, self.state.word());
            *budget = budget.checked_sub(u64::from(is_new) + self.open / WIDE)?;
            if is_new {
                frames.push(frame);
            } else {
                self.candidates.truncate(frame.start as usize);
                self.put_back(lifted, before);
            }
        }
        Some(true)
    }

    /// Lifts every read that observes the present state and may come now, and finds the candidates for the next step.
    fn enter(&mut self, lifted: u32, before: State) -> Frame {
        let start = self.candidates.len();
        let (mut hidden, mut is_refuted) = (None::<u64>, false);
        self.open = 0;
        let mut event = self.events.first();
        while event != END && Events::is_invocation(event) {
            self.open += 1;
            let index = Events::step(event);
            let step = self.steps[index as usize];
            match step.kind {
                Kind::Read if self.sees_present(&step) => self.lift(index),
                Kind::Read if self.may_have_made(&step) => self.candidates.push(index),
                Kind::Read => {}
                Kind::Mismatch if step.value != self.state.value => self.lift(index),
                Kind::Mismatch => is_refuted = true,
                Kind::Write if step.hidden => {
                    hidden = Some(hidden.map_or(step.rank, |rank| rank.min(step.rank)));
                }
                Kind::Swap if step.expected != self.state.value => {}
                Kind::Write | Kind::Swap => {
                    if step.twin == NONE || self.set.contains(step.twin) {
                        self.candidates.push(index);
                    }
                }
            }
            event = self.events.after(event);
        }
        if self.reads_awaited() > 0 {
            self.candidates.truncate(start);
        } else if hidden.is_some() {
            self.candidates.push(HIDDEN);
        }
        if !is_refuted {
            self.pass_over_unseen(start);
        }
        let rank = |&index: &u32| match self.steps.get(index as usize) {
            Some(step) => step.rank,
            None => hidden.unwrap_or(u64::MAX),
        };
        self.candidates[start..].sort_by_key(rank);
        if self.candidates.len() == start && self.missing > 0 {
            self.note_stuck();
        }
        Frame {
            start: start as u32,
            end: self.candidates.len() as u32,
            next: start as u32,
            lifted,
            before,
        }
    }

    /// Removes candidates of unknown outcome that no possible next operation would observe.
    fn pass_over_unseen(&mut self, start: usize) {
        let steps = &self.steps;
        let is_sure = |index: &u32| steps.get(*index as usize).is_none_or(|step| step.required);
        if self.candidates[start..].iter().all(is_sure) {
            return;
        }
        let sees = |step: u32| {
            let step = &steps[step as usize];
            match step.kind {
                Kind::Read => Some(step.value as usize),
                Kind::Swap => Some(step.expected as usize),
                Kind::Write | Kind::Mismatch => None,
            }
        };
        let viewers = &mut self.viewers;
        for value in self.events.open().filter_map(sees) {
            viewers[value] += 1;
        }
        let mut kept = start;
        for at in start..self.candidates.len() {
            let index = self.candidates[at];
            let is_seen = |step: &Step| {
                let itself = step.kind == Kind::Swap && step.expected == step.value;
                viewers[step.value as usize] > u32::from(itself)
            };
            if is_sure(&index) || is_seen(&steps[index as usize]) {
                self.candidates[kept] = index;
                kept += 1;
            }
        }
        self.candidates.truncate(kept);
        for value in self.events.open().filter_map(sees) {
            viewers[value] = 0;
        }
    }

    fn sees_present(&self, read: &Step) -> bool {
        match read.version {
            NONE => read.value == self.state.value,
            version => version == self.state.version,
        }
    }

    /// Returns true if a write of unknown outcome created the present state, and may be the one that this read
    /// observed.
    fn may_have_made(&self, read: &Step) -> bool {
        self.state.version == NONE
            && read.version != NONE
            && self.unmade[read.version as usize]
            && read.value == self.state.value
    }

    /// The number of reads that must observe the present version before another write.
    fn reads_awaited(&self) -> u32 {
        let awaited = self.awaited.get(self.state.version as usize);
        awaited.copied().unwrap_or(0)
    }

    fn take(&mut self, candidate: u32) {
        if candidate == HIDDEN {
            self.lift_hidden();
            self.state = State {
                value: HIDDEN,
                version: SEALED,
                writer: self.lifted.last().copied().unwrap_or(NONE),
            };
            return;
        }
        let step = self.steps[candidate as usize];
        match step.kind {
            Kind::Read => self.state.version = step.version,
            Kind::Mismatch => unreachable!("a mismatch is lifted at once, or is no candidate"),
            Kind::Write | Kind::Swap => {
                if step.kind == Kind::Write {
                    self.lift_hidden();
                }
                self.state = State {
                    value: step.value,
                    version: step.version,
                    writer: candidate,
                };
            }
        }
        self.lift(candidate);
    }

    /// Lifts all unobserved writes that may come now.
    fn lift_hidden(&mut self) {
        let mut event = self.events.first();
        while event != END && Events::is_invocation(event) {
            let index = Events::step(event);
            if self.steps[index as usize].hidden {
                self.lift(index);
            }
            event = self.events.after(event);
        }
    }

    fn lift(&mut self, index: u32) {
        let step = &self.steps[index as usize];
        if step.kind == Kind::Read && step.version != NONE {
            self.awaited[step.version as usize] -= 1;
        }
        self.missing -= u32::from(step.required);
        self.events.lift(index, step.required);
        self.set.insert(index);
        self.lifted.push(index);
    }

    /// Puts steps back until `lifted` are left.
    fn put_back(&mut self, lifted: u32, before: State) {
        for index in self.lifted.drain(lifted as usize..).rev() {
            let step = &self.steps[index as usize];
            if step.kind == Kind::Read && step.version != NONE {
                self.awaited[step.version as usize] += 1;
            }
            self.missing += u32::from(step.required);
            self.events.put_back(index, step.required);
            self.set.remove(index);
        }
        self.state = before;
    }

    fn note_stuck(&mut self) {
        let done = self.required - self.missing;
        if self.stuck.as_ref().is_some_and(|stuck| stuck.done >= done) {
            return;
        }
        let required = |index: &u32| self.steps[*index as usize].required;
        let mut open: SmallVec<u32, SHOWN> =
            self.events.open().filter(required).take(SHOWN).collect();
        if let Some(last) = self.events.first_return()
            && !open.contains(&last)
        {
            // The operation that returns first must come next.
            open.truncate(SHOWN - 1);
            open.insert(0, last);
        }
        let awaited = (self.reads_awaited() > 0).then(|| {
            let version = self.state.version;
            let is_awaited = |index: &u32| {
                let step = &self.steps[*index as usize];
                step.kind == Kind::Read && step.version == version && !self.set.contains(*index)
            };
            (self.set.first_missing()..self.steps.len() as u32).find(is_awaited)
        });
        self.stuck = Some(Stuck {
            done,
            writer: self.state.writer,
            open,
            awaited: awaited.flatten(),
        });
    }

    /// The evidence: the longest partial order, and the operations that cannot follow.
    fn violation(&self, history: &KeyHistory, calls: Calls<'_>) -> KeyEvidence {
        let Some(stuck) = &self.stuck else {
            unreachable!("a search that found no order got stuck somewhere")
        };
        let writer = (stuck.writer != NONE).then_some(stuck.writer);
        let ops: Vec<u32> = stuck
            .open
            .iter()
            .copied()
            .chain(writer)
            .chain(stuck.awaited)
            .map(|step| self.steps[step as usize].op)
            .collect();
        history.violation(calls, &ops, |ops| {
            let (open, rest) = ops.split_at(stuck.open.len());
            let key = open[0].request.key();
            let open: Vec<String> = open.iter().map(ToString::to_string).collect();
            let after = match writer {
                Some(_) => format!("after {}", rest[0]),
                None => "at the start".to_owned(),
            };
            let awaited = match stuck.awaited {
                Some(_) => format!(", since {} must observe it first", rest[rest.len() - 1]),
                None => String::new(),
            };
            format!(
                "{key}: no order explains all responses; the longest found has {} of {} operations, \
                 and {after} none of these can be next: {}{awaited}",
                stuck.done,
                self.required,
                open.join("; ")
            )
        })
    }
}
