//! The search for a linearization of objects that a [`SequentialModel`](netsplit::SequentialModel) describes.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::hash::{Hash, Hasher};

use netsplit::sequential::ModelState;
use netsplit::sorted::SharedSort;
use netsplit::violation::Mention;
use netsplit::{Counterexample, NodeId, OpId, Subject, counterexample};

use crate::Findings;
use crate::history::Exchange;

/// Number of operations in the evidence that could not come next.
const SHOWN: usize = 3;

/// Number of operations that cost as much as one state of the budget, when they are tried in vain.
const TRIES: u64 = 100;

/// Size of a state that costs as much as one more of the budget. The search keeps every state, so this bounds its memory.
const STATE_BYTES: u64 = 128;

/// Why the result is unknown.
const OUT_OF_BUDGET: &str = "the search budget ran out: use more keys, fewer clients, a shorter run or a smaller state, or implement `SequentialModel::position`";

/// A [`SequentialModel`](netsplit::SequentialModel) of any protocol.
pub(crate) trait Model {
    fn object(&self, exchange: Exchange<'_>) -> Option<u64>;
    fn position(&self, exchange: Exchange<'_>) -> Option<u64>;
    fn initial(&self) -> ModelState;
    fn apply(&self, state: &ModelState, exchange: Exchange<'_>) -> Option<ModelState>;
    fn have_equal_requests(&self, one: Exchange<'_>, other: Exchange<'_>) -> bool;
}

/// An operation that did not fail.
pub(crate) struct RecordedCall<'a> {
    pub(crate) client: NodeId,
    pub(crate) op: OpId,
    /// It has no response if the outcome is unknown.
    pub(crate) exchange: Exchange<'a>,
    /// Position of the invocation among all invocations and responses.
    pub(crate) invoked: u64,
    /// Position of the response; `u64::MAX` without one.
    pub(crate) returned: u64,
}

impl RecordedCall<'_> {
    fn is_answered(&self) -> bool {
        self.exchange.response.is_some()
    }

    /// As in `c2 pop -> v7`.
    fn description(&self) -> String {
        let (client, request) = (self.client, self.exchange.request);
        match self.exchange.response {
            Some(response) => format!("{client} {request} -> {response}"),
            None => format!("{client} {request} -> no response"),
        }
    }
}

/// As in `c2 pop -> v7 (#41)`.
impl fmt::Display for RecordedCall<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.description(), self.op)
    }
}

impl Subject for RecordedCall<'_> {
    fn cite(&self, evidence: &mut Counterexample) {
        evidence.add_operation(self.op, Mention::Inline(self.description()));
    }
}

/// Result of the search for one object.
enum ObjectResult {
    Holds,
    /// The position of the response that no order explains, and the evidence.
    Violated(u64, Counterexample),
    Unknown,
}

/// Checks the operations on each object, in the order of their invocations. The evidence is that of the earliest violation that is found.
///
/// `budget` limits the states that the search visits; a large one counts several times. Each object gets an equal share at least, so the
/// total can reach twice the budget.
pub(crate) fn check(model: &dyn Model, calls: &[RecordedCall<'_>], budget: u64) -> Findings {
    let mut objects: BTreeMap<u64, Vec<&RecordedCall<'_>>> = BTreeMap::new();
    for call in calls {
        if let Some(object) = model.object(call.exchange) {
            objects.entry(object).or_default().push(call);
        }
    }
    let share = budget / objects.len().max(1) as u64;
    let (mut budget, mut result) = (budget, Findings::default());
    let mut violations = Vec::new();
    for calls in objects.values() {
        budget = budget.max(share);
        match check_object(model, calls, &mut budget) {
            ObjectResult::Holds => {}
            ObjectResult::Violated(at, evidence) => violations.push((at, evidence)),
            ObjectResult::Unknown => result = Findings::undecided(OUT_OF_BUDGET),
        }
    }
    let earliest = violations.into_iter().min();
    earliest.map_or(result, |(_, evidence)| Findings::violated(evidence))
}

/// The search of Wing & Gong ("Testing and Verifying Concurrent Objects", JPDC 1993), with the memo of Lowe ("Testing for
/// linearizability", CCPE 2017).
///
/// Every operation that was invoked before the first response can come next. The search takes it out of the list, with its
/// response, and goes on with the rest; when none can come next, it puts the last one back.
fn check_object(model: &dyn Model, calls: &[&RecordedCall<'_>], budget: &mut u64) -> ObjectResult {
    // Those that need not be in the order come last, so that the others are done one after another.
    let mut calls = calls.to_vec();
    calls.sort_by_key(|call| (!call.is_answered(), call.invoked));
    let order = claimed_order(model, &calls);
    if let Some(violation) = order_against_real_time(&calls, &order) {
        return violation;
    }
    let predecessors = Predecessors::of(model, &calls, &order);
    let mut events = Events::of(&calls);
    let mut done = DoneSet::default();
    let mut missing = calls.iter().filter(|call| call.is_answered()).count();
    let mut state = model.initial();
    let mut path: Vec<(usize, ModelState)> = Vec::new();
    let mut memo: BTreeSet<(DoneSet, ModelState)> = BTreeSet::new();
    // The dead end with the fewest responses left to explain.
    let mut deepest: Option<(usize, Counterexample)> = None;
    // The latest response at which the search was stuck.
    let mut unexplained = 0;
    let (mut at, mut tries) = (events.first(), 0);
    while missing > 0 {
        let Some(call) = events.invocation_at(at) else {
            let stuck_at = events.open().map(|call| calls[call].returned).min();
            unexplained = unexplained.max(stuck_at.unwrap_or_default());
            if deepest.as_ref().is_none_or(|(fewest, _)| missing < *fewest) {
                // The last response shows a state; operations of unknown outcome behind it were only tried.
                let mut taken = path.iter().map(|(call, _)| calls[*call]);
                let last = taken.rfind(|call| call.is_answered());
                // The evidence names only a few. Those that the model has rejected come first, by their responses.
                let mut open: Vec<usize> = events.open().collect();
                open.shared_sort_by_key(|call| {
                    (predecessors.block(*call, &done), calls[*call].returned)
                });
                let open: Vec<_> = open.into_iter().map(|call| calls[call]).collect();
                deepest = Some((missing, evidence(last, &open, !order.is_empty())));
            }
            let Some((call, before)) = path.pop() else {
                let violated = |(_, evidence)| ObjectResult::Violated(unexplained, evidence);
                return deepest.map_or(ObjectResult::Unknown, violated);
            };
            state = before;
            done.remove(call);
            missing += usize::from(calls[call].is_answered());
            at = events.put_back(call);
            continue;
        };
        if predecessors.block(call, &done) {
            at = events.next[at];
            continue;
        }
        let exchange = calls[call].exchange;
        let response = exchange.response;
        tries += 1;
        if tries % TRIES == 0 {
            *budget = budget.saturating_sub(1);
        }
        let after = model.apply(&state, exchange);
        // An operation of unknown outcome that changes nothing explains nothing.
        let after = after.filter(|after| response.is_some() || *after != state);
        if let Some(after) = after {
            done.insert(call);
            if memo.insert((done.clone(), after.clone())) {
                if *budget == 0 {
                    return ObjectResult::Unknown;
                }
                *budget = budget.saturating_sub(1 + size(&after) / STATE_BYTES);
                path.push((call, std::mem::replace(&mut state, after)));
                missing -= usize::from(response.is_some());
                events.take_out(call);
                at = events.first();
                continue;
            }
            done.remove(call);
        }
        at = events.next[at];
    }
    ObjectResult::Holds
}

/// For each operation, one that the search has to take before it.
struct Predecessors(Vec<Option<usize>>);

impl Predecessors {
    fn of(model: &dyn Model, calls: &[&RecordedCall<'_>], order: &[(u64, usize)]) -> Predecessors {
        let mut predecessors = equal_unknown(model, calls);
        for pair in order.windows(2) {
            predecessors[pair[1].1] = Some(pair[0].1);
        }
        Predecessors(predecessors)
    }

    /// Whether the predecessor of an operation is still missing.
    fn block(&self, call: usize, done: &DoneSet) -> bool {
        self.0[call].is_some_and(|earlier| !done.contains(earlier))
    }
}

/// For each operation of unknown outcome, the last one before it with an equal request.
///
/// An order that has only the later one also holds with the earlier one in its place. So the search takes them in their order,
/// and its states grow with their number instead of the number of their subsets.
fn equal_unknown(model: &dyn Model, calls: &[&RecordedCall<'_>]) -> Vec<Option<usize>> {
    let mut earlier = vec![None; calls.len()];
    let mut last_of_each: Vec<usize> = Vec::new();
    let first = calls.partition_point(|call| call.is_answered());
    for call in first..calls.len() {
        let is_equal = |other: &&mut usize| {
            model.have_equal_requests(calls[**other].exchange, calls[call].exchange)
        };
        match last_of_each.iter_mut().find(is_equal) {
            Some(last) => earlier[call] = Some(std::mem::replace(last, call)),
            None => last_of_each.push(call),
        }
    }
    earlier
}

/// [Position](SequentialModel::position) and index of each operation that has one, in ascending order.
fn claimed_order(model: &dyn Model, calls: &[&RecordedCall<'_>]) -> Vec<(u64, usize)> {
    let position = |call: usize| {
        let position = model.position(calls[call].exchange)?;
        Some((position, call))
    };
    let mut order: Vec<(u64, usize)> = (0..calls.len()).filter_map(position).collect();
    order.sort_unstable();
    order
}

/// Finds the first response that claims a position before an operation which had returned before its invocation.
fn order_against_real_time(
    calls: &[&RecordedCall<'_>],
    order: &[(u64, usize)],
) -> Option<ObjectResult> {
    let mut descending = order
        .iter()
        .rev()
        .map(|(position, call)| (position, calls[*call]));
    let mut first_to_return = descending.next()?;
    let inversions = descending.filter_map(|(position, call)| {
        if call.returned < first_to_return.1.returned {
            first_to_return = (position, call);
        }
        (first_to_return.1.returned < call.invoked).then_some((position, call, first_to_return))
    });
    let (position, call, (higher, earlier)) =
        inversions.min_by_key(|(_, call, _)| call.returned)?;
    let evidence = counterexample!(
        WrongAnswer,
        [call, earlier],
        "{call} has position {position}, but was invoked after {earlier} returned with position {higher}"
    );
    Some(ObjectResult::Violated(call.returned, evidence))
}

/// Approximate size of a state: the number of bytes that it hashes.
fn size(state: &impl Hash) -> u64 {
    struct Counter(u64);

    impl Hasher for Counter {
        fn write(&mut self, bytes: &[u8]) {
            self.0 += bytes.len() as u64;
        }

        // The same on every platform, since the verdict can depend on it.
        fn write_usize(&mut self, _: usize) {
            self.0 += 8;
        }

        fn finish(&self) -> u64 {
            self.0
        }
    }

    let mut counter = Counter(0);
    state.hash(&mut counter);
    counter.finish()
}

fn evidence(
    last: Option<&RecordedCall<'_>>,
    open: &[&RecordedCall<'_>],
    has_positions: bool,
) -> Counterexample {
    let those = |has_response| {
        open.iter()
            .filter(move |call| call.is_answered() == has_response)
    };
    let shown = |has_response| Vec::from_iter(those(has_response).take(SHOWN));
    let listed = |has_response| {
        let mut shown = Vec::from_iter(shown(has_response).iter().map(ToString::to_string));
        if let more @ 1.. = those(has_response).skip(SHOWN).count() {
            shown.push(format!("{more} more"));
        }
        shown.join("; ")
    };
    // The model may allow these next, but they explain no response.
    let mut unknown = listed(false);
    if !unknown.is_empty() {
        unknown.insert_str(0, ", with or without ");
    }
    let after = match last {
        Some(last) => format!("after {last}"),
        None => "at first".to_owned(),
    };
    let claimed = if has_positions { " and positions" } else { "" };
    counterexample!(
        WrongAnswer,
        [last, shown(true)[..], shown(false)[..]],
        "no order of the operations explains their responses{claimed}: {after}, none of these can come next: {}{unknown}",
        listed(true)
    )
}

/// Invocations and responses in a doubly linked list, in the order of the history.
struct Events {
    next: Vec<usize>,
    previous: Vec<usize>,
    /// The call that each event invokes; `None` for a response.
    invokes: Vec<Option<usize>>,
    /// The events of each call: its invocation, and its response if it has one.
    of_call: Vec<(usize, Option<usize>)>,
}

impl Events {
    /// Event 0 stands before the first one, and behind the last one.
    fn of(calls: &[&RecordedCall<'_>]) -> Events {
        let mut order: Vec<(u64, usize, bool)> = Vec::with_capacity(calls.len() * 2);
        for (call, recorded) in calls.iter().enumerate() {
            order.push((recorded.invoked, call, true));
            if recorded.is_answered() {
                order.push((recorded.returned, call, false));
            }
        }
        order.sort_unstable();
        let count = order.len() + 1;
        let mut events = Events {
            next: (1..=count).map(|event| event % count).collect(),
            previous: (0..count)
                .map(|event| (event + count - 1) % count)
                .collect(),
            invokes: vec![None],
            of_call: vec![(0, None); calls.len()],
        };
        for (event, (_, call, is_invocation)) in (1..).zip(order) {
            events.invokes.push(is_invocation.then_some(call));
            if is_invocation {
                events.of_call[call].0 = event;
            } else {
                events.of_call[call].1 = Some(event);
            }
        }
        events
    }

    fn first(&self) -> usize {
        self.next[0]
    }

    /// The call that is invoked at an event; `None` at a response, and at the end.
    fn invocation_at(&self, event: usize) -> Option<usize> {
        self.invokes[event]
    }

    /// The calls that can come next: those invoked before the first response.
    fn open(&self) -> impl Iterator<Item = usize> {
        let events = std::iter::successors(Some(self.first()), |event| Some(self.next[*event]));
        events.map_while(|event| self.invokes[event])
    }

    fn take_out(&mut self, call: usize) {
        let (invocation, response) = self.of_call[call];
        for event in [Some(invocation), response].into_iter().flatten() {
            let (previous, next) = (self.previous[event], self.next[event]);
            self.next[previous] = next;
            self.previous[next] = previous;
        }
    }

    /// Puts back the call that was taken out last. Returns the event after its invocation.
    fn put_back(&mut self, call: usize) -> usize {
        let (invocation, response) = self.of_call[call];
        for event in [response, Some(invocation)].into_iter().flatten() {
            let (previous, next) = (self.previous[event], self.next[event]);
            self.next[previous] = event;
            self.previous[next] = event;
        }
        self.next[invocation]
    }
}

/// A set of calls that grows nearly in their order, so that little of it takes memory.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
struct DoneSet {
    /// All calls before this one are in the set.
    all_before: usize,
    /// The others, in order.
    others: Vec<u32>,
}

impl DoneSet {
    fn contains(&self, call: usize) -> bool {
        call < self.all_before || self.others.binary_search(&(call as u32)).is_ok()
    }

    fn insert(&mut self, call: usize) {
        if let Err(place) = self.others.binary_search(&(call as u32)) {
            self.others.insert(place, call as u32);
        }
        let (mut end, mut joined) = (self.all_before, 0);
        while self.others.get(joined) == Some(&(end as u32)) {
            (end, joined) = (end + 1, joined + 1);
        }
        self.all_before = end;
        self.others.drain(..joined);
    }

    fn remove(&mut self, call: usize) {
        if call < self.all_before {
            let behind = call as u32 + 1..self.all_before as u32;
            self.others.splice(..0, behind);
            self.all_before = call;
        } else if let Ok(place) = self.others.binary_search(&(call as u32)) {
            self.others.remove(place);
        }
    }
}

#[cfg(test)]
mod tests;
