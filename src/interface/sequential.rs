//! A data type of one's own as a guarantee: a queue, a lock, a counter.
//!
//! A [`SequentialModel`] says what each operation does when one runs after another. The checker looks for an order of the
//! operations that respects real time and explains every response: linearizability, as for the registers of
//! [`Guarantee::Linearizable`], but for any data type.
//!
//! ```
//! # use netsplit::{Never, Protocol};
//! use netsplit::{Guarantee, SequentialChecker, SequentialModel};
//! # use netsplit::kv::{Request, Response};
//! # #[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
//! # struct Lock;
//! # impl Protocol for Lock {
//! #     type Message = Never;
//! #     type Timer = ();
//! #     type Record = Never;
//! #     type Request = Request;
//! #     type Response = Response;
//! #     type Note = Never;
//! #     type Options = ();
//! # }
//!
//! /// A lock for each key: a put takes it, and a delete gives it back.
//! struct Mutex;
//!
//! impl SequentialModel<Lock> for Mutex {
//!     type State = bool; // whether it is taken
//!
//!     fn object(request: &Request) -> Option<u64> {
//!         Some(u64::from(request.key().0))
//!     }
//!
//!     fn apply(taken: &bool, request: &Request, _: Option<&Response>) -> Option<bool> {
//!         match request {
//!             Request::Put(..) if !taken => Some(true),
//!             Request::Delete(_) if *taken => Some(false),
//!             _ => None,
//!         }
//!     }
//! }
//!
//! let guarantee: Guarantee<Lock> = Guarantee::Sequential(SequentialChecker::of::<Mutex>());
//! assert_eq!(guarantee.name(), "sequential_model");
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::hash::{Hash, Hasher};

#[cfg(doc)]
use crate::Guarantee;
use crate::process::Protocol;
use crate::{NodeId, OpId};

/// Number of operations in the evidence that could not come next.
const SHOWN: usize = 3;

/// Number of operations that cost as much as one state of the budget, when they are tried in vain.
const TRIES: u64 = 100;

/// Size of a state that costs as much as one more of the budget. The search keeps every state, so this bounds its memory.
const STATE_BYTES: u64 = 128;

/// A data type, by what its operations do when one runs after another.
///
/// A model does not see which client invoked an operation. Where that matters, the request carries it: a lock is taken with a
/// token ([`OpArgs::value`](crate::OpArgs::value), unique in the run) and given back with the same one
/// ([`OpArgs::known`](crate::OpArgs::known)).
pub trait SequentialModel<P: Protocol> {
    /// State of one object. The default is the initial one.
    type State: Clone + Ord + Hash + Default;

    /// The object that a request is about; `None` if the model does not have this operation. Objects are checked one by one, which
    /// is much faster than all at once.
    fn object(request: &P::Request) -> Option<u64>;

    /// The state after an operation; `None` if it cannot have this response in this state. Without a response it is not known
    /// whether the operation takes effect: this is the state if it does.
    fn apply(
        state: &Self::State,
        request: &P::Request,
        response: Option<&P::Response>,
    ) -> Option<Self::State>;

    /// Place of an operation in the order that the system claims, if its response tells, such as its index in a log. Operations
    /// must take effect in this order; those with the same place, in the order of their invocations. Default: none.
    /// So give no place to a read that reports the revision of a write: it may have been invoked before that write.
    ///
    /// Without places the checker tries all orders. They are too many if the state remembers the order for long, as a queue does in
    /// which dozens of values wait: the verdict is then unknown.
    fn position(_request: &P::Request, _response: &P::Response) -> Option<u64> {
        None
    }
}

/// An operation of a history. Those that certainly failed are left out.
#[derive(Debug)]
pub struct RecordedCall<'a, P: Protocol> {
    /// Client that invoked it.
    pub client: NodeId,
    /// Its id.
    pub op: OpId,
    /// Request.
    pub request: &'a P::Request,
    /// Response; `None` if the outcome is unknown.
    pub response: Option<&'a P::Response>,
    /// Position of the invocation among all invocations and responses.
    pub invoked: u64,
    /// Position of the response; `u64::MAX` without one.
    pub returned: u64,
}

/// As in `c2 pop -> v7 (#41)`.
impl<P: Protocol> fmt::Display for RecordedCall<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} -> ", self.client, self.request)?;
        match self.response {
            Some(response) => write!(f, "{response}")?,
            None => f.write_str("no response")?,
        }
        write!(f, " ({})", self.op)
    }
}

/// Result of the search for an order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SequentialResult {
    /// There is an order.
    Holds,
    /// There is none; with the evidence.
    Violated(String),
    /// The budget ran out.
    Unknown,
}

/// Checker of a [`SequentialModel`].
#[derive(Clone, Copy, Debug)]
pub struct SequentialChecker<P: Protocol> {
    object: ObjectOf<P>,
    check: Search<P>,
}

/// The object that a request is about.
type ObjectOf<P> = fn(&<P as Protocol>::Request) -> Option<u64>;

/// Checks a history within a budget. Behind a pointer, it is compiled only for protocols that have a model.
type Search<P> = fn(&[RecordedCall<'_, P>], u64) -> SequentialResult;

impl<P: Protocol> SequentialChecker<P> {
    /// The checker of this model.
    pub const fn of<M: SequentialModel<P>>() -> SequentialChecker<P> {
        SequentialChecker {
            object: M::object,
            check: check_objects::<P, M>,
        }
    }

    /// Whether the model has an operation for this request.
    pub fn concerns(&self, request: &P::Request) -> bool {
        (self.object)(request).is_some()
    }

    /// Checks a history, in the order of its invocations. `budget` limits the states that the search visits; a
    /// large one counts several times. Each object gets an equal share at least, so the total can reach twice the budget.
    pub fn check(&self, calls: &[RecordedCall<'_, P>], budget: u64) -> SequentialResult {
        (self.check)(calls, budget)
    }
}

/// Result of the search for one object.
enum ObjectResult {
    Holds,
    /// The position of the response that no order explains, and the evidence.
    Violated(u64, String),
    Unknown,
}

/// Checks the operations on each object. The evidence is that of the earliest violation that is found within the budget.
fn check_objects<P: Protocol, M: SequentialModel<P>>(
    calls: &[RecordedCall<'_, P>],
    budget: u64,
) -> SequentialResult {
    let mut objects: BTreeMap<u64, Vec<&RecordedCall<'_, P>>> = BTreeMap::new();
    for call in calls {
        if let Some(object) = M::object(call.request) {
            objects.entry(object).or_default().push(call);
        }
    }
    let share = budget / objects.len().max(1) as u64;
    let (mut budget, mut result) = (budget, SequentialResult::Holds);
    let mut violations = Vec::new();
    for calls in objects.values() {
        budget = budget.max(share);
        match check_object::<P, M>(calls, &mut budget) {
            ObjectResult::Holds => {}
            ObjectResult::Violated(at, evidence) => violations.push((at, evidence)),
            ObjectResult::Unknown => result = SequentialResult::Unknown,
        }
    }
    let earliest = violations.into_iter().min();
    earliest.map_or(result, |(_, evidence)| SequentialResult::Violated(evidence))
}

/// The search of Wing & Gong ("Testing and Verifying Concurrent Objects", JPDC 1993), with the memo of Lowe ("Testing for
/// linearizability", CCPE 2017).
///
/// Every operation that was invoked before the first response can come next. The search takes it out of the list, with its
/// response, and goes on with the rest; when none can come next, it puts the last one back.
fn check_object<P: Protocol, M: SequentialModel<P>>(
    calls: &[&RecordedCall<'_, P>],
    budget: &mut u64,
) -> ObjectResult {
    // Those that need not be in the order come last, so that the others are done one after another.
    let mut calls = calls.to_vec();
    calls.sort_by_key(|call| (call.response.is_none(), call.invoked));
    let order = claimed_order::<P, M>(&calls);
    if let Some(violation) = order_against_real_time(&calls, &order) {
        return violation;
    }
    let predecessors = Predecessors::of(&calls, &order);
    let mut events = Events::of(&calls);
    let mut done = DoneSet::default();
    let mut missing = calls.iter().filter(|call| call.response.is_some()).count();
    let mut state = M::State::default();
    let mut path: Vec<(usize, M::State)> = Vec::new();
    let mut memo: BTreeSet<(DoneSet, M::State)> = BTreeSet::new();
    // The dead end with the fewest responses left to explain.
    let mut deepest: Option<(usize, String)> = None;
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
                let last = taken.rfind(|call| call.response.is_some());
                // The evidence names only a few. Those that the model has rejected come first, by their responses.
                let mut open: Vec<usize> = events.open().collect();
                open.sort_by_key(|call| (predecessors.block(*call, &done), calls[*call].returned));
                let open: Vec<_> = open.into_iter().map(|call| calls[call]).collect();
                deepest = Some((missing, evidence(last, &open, !order.is_empty())));
            }
            let Some((call, before)) = path.pop() else {
                let evidence = deepest.map(|(_, evidence)| evidence);
                return ObjectResult::Violated(unexplained, evidence.unwrap_or_default());
            };
            state = before;
            done.remove(call);
            missing += usize::from(calls[call].response.is_some());
            at = events.put_back(call);
            continue;
        };
        if predecessors.block(call, &done) {
            at = events.next[at];
            continue;
        }
        let RecordedCall {
            request, response, ..
        } = calls[call];
        tries += 1;
        if tries % TRIES == 0 {
            *budget = budget.saturating_sub(1);
        }
        let after = M::apply(&state, request, *response);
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
    fn of<P: Protocol>(calls: &[&RecordedCall<'_, P>], order: &[(u64, usize)]) -> Predecessors {
        let mut predecessors = equal_unknown(calls);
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
fn equal_unknown<P: Protocol>(calls: &[&RecordedCall<'_, P>]) -> Vec<Option<usize>> {
    let mut earlier = vec![None; calls.len()];
    let mut last_of_each: Vec<usize> = Vec::new();
    let first = calls.partition_point(|call| call.response.is_some());
    for call in first..calls.len() {
        let is_equal = |other: &&mut usize| calls[**other].request == calls[call].request;
        match last_of_each.iter_mut().find(is_equal) {
            Some(last) => earlier[call] = Some(std::mem::replace(last, call)),
            None => last_of_each.push(call),
        }
    }
    earlier
}

/// [Position](SequentialModel::position) and index of each operation that has one, in ascending order.
fn claimed_order<P: Protocol, M: SequentialModel<P>>(
    calls: &[&RecordedCall<'_, P>],
) -> Vec<(u64, usize)> {
    let position = |call: usize| {
        let position = M::position(calls[call].request, calls[call].response?)?;
        Some((position, call))
    };
    let mut order: Vec<(u64, usize)> = (0..calls.len()).filter_map(position).collect();
    order.sort_unstable();
    order
}

/// Finds the first response that claims a position before an operation which had returned before its invocation.
fn order_against_real_time<P: Protocol>(
    calls: &[&RecordedCall<'_, P>],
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
    let evidence = format!(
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

fn evidence<P: Protocol>(
    last: Option<&RecordedCall<'_, P>>,
    open: &[&RecordedCall<'_, P>],
    has_positions: bool,
) -> String {
    let listed = |has_response: bool| {
        let mut calls = open
            .iter()
            .filter(|call| call.response.is_some() == has_response);
        let mut shown: Vec<String> = calls
            .by_ref()
            .take(SHOWN)
            .map(ToString::to_string)
            .collect();
        if let more @ 1.. = calls.count() {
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
    format!(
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
    fn of<P: Protocol>(calls: &[&RecordedCall<'_, P>]) -> Events {
        let mut order: Vec<(u64, usize, bool)> = Vec::with_capacity(calls.len() * 2);
        for (call, recorded) in calls.iter().enumerate() {
            order.push((recorded.invoked, call, true));
            if recorded.response.is_some() {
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
