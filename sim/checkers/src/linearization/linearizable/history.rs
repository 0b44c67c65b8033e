//! The operations on one key, sorted into versions: each write with the reads that observed it.

use hashbrown::HashMap;
use hashbrown::hash_map::Entry;
use netsplit::kv::{Request, Response, Value};
use netsplit::{Counterexample, ViolationKind, counterexample};
use rustc_hash::FxBuildHasher;

use super::mismatches;
use crate::Call;

/// The calls of a history: stored, or converted when they are needed, since a million of them take 136 MB.
#[derive(Clone, Copy)]
pub enum Calls<'a> {
    /// All of them.
    Stored(&'a [Call]),
    /// Their number, and the call at each index.
    Converted(usize, &'a dyn Fn(usize) -> Call),
}

impl Calls<'_> {
    pub(super) fn len(self) -> usize {
        match self {
            Calls::Stored(calls) => calls.len(),
            Calls::Converted(len, _) => len,
        }
    }

    #[inline]
    pub(super) fn get(self, index: u32) -> Call {
        match self {
            Calls::Stored(calls) => calls[index as usize],
            Calls::Converted(_, call) => call(index as usize),
        }
    }
}

/// A proof that the operations on a key are not linearizable, as text.
pub(super) type KeyEvidence = Box<Counterexample>;

/// Whether the operations on a key are linearizable.
pub(super) type KeyResult = Result<(), KeyEvidence>;

/// Effect of an operation on the register that a key is.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Kind {
    /// Observes the value and leaves it: a get, or a write whose condition did not hold.
    Read,
    /// Sets the value unconditionally: a put or a delete.
    Write,
    /// Sets the value if the register holds the expected one.
    Swap,
    /// Observes that the register does not hold its value. Only [`KeyHistory::add_mismatches`] makes it.
    Mismatch,
}

/// One operation: 64 bytes, so that a pass over them is a pass over cache lines.
#[derive(Clone, Copy, Debug)]
pub(super) struct Op {
    pub(super) kind: Kind,
    /// Its index among the calls.
    pub(super) call: u32,
    /// The version that it observed or created; [`NONE`] if that is not certain.
    pub(super) version: u32,
    /// The value that it observed or set.
    pub(super) value: Option<Value>,
    /// The revision in the response, 0 if none.
    revision: u64,
    pub(super) invoked: u64,
    /// `u64::MAX` if its outcome is unknown.
    pub(super) returned: u64,
}

/// No operation, or no version.
pub(super) const NONE: u32 = u32::MAX;

/// The writer of the initial state, in which the key is absent.
const INITIAL: u32 = u32::MAX - 1;

/// A write and all reads that observed it, which Gibbons & Korach call a cluster.
#[derive(Clone, Copy, Debug)]
pub(super) struct Version {
    pub(super) value: Option<Value>,
    revision: u64,
    /// The operation that created it, `INITIAL`, or [`NONE`] if it is one of several of unknown outcome.
    pub(super) writer: u32,
    /// The number of reads that observed it.
    pub(super) reads: u32,
    /// The invocation of its write; 0 if it is not known.
    pub(super) written: u64,
    /// The first return of its operations: by then it was in place.
    pub(super) first_returned: u64,
    /// The operation that returned first; [`NONE`] for the start of the history.
    pub(super) first: u32,
    /// The last invocation of its operations: it was in place then or later.
    pub(super) last_invoked: u64,
    /// The operation that was invoked last; [`NONE`] for the start of the history.
    pub(super) last: u32,
}

impl Version {
    /// The initial state, in which the key is absent.
    const NOTHING: Version = Version {
        value: None,
        revision: 0,
        writer: INITIAL,
        reads: 0,
        written: 0,
        first_returned: 0,
        first: NONE,
        last_invoked: 0,
        last: NONE,
    };

    /// A version of which only this operation is known.
    fn of(index: u32, op: &Op) -> Version {
        let is_read = op.kind == Kind::Read;
        Version {
            value: op.value,
            revision: op.revision,
            writer: if is_read { NONE } else { index },
            reads: u32::from(is_read),
            written: if is_read { 0 } else { op.invoked },
            first_returned: op.returned,
            first: index,
            last_invoked: op.invoked,
            last: index,
        }
    }

    fn stretch(&mut self, index: u32, op: &Op) {
        if op.returned < self.first_returned {
            self.first_returned = op.returned;
            self.first = index;
        }
        if op.invoked > self.last_invoked {
            self.last_invoked = op.invoked;
            self.last = index;
        }
    }

    fn seen_by(&mut self, index: u32, op: &Op) {
        self.reads += 1;
        self.stretch(index, op);
    }

    fn made_by(&mut self, index: u32, op: &Op) {
        assert!(self.writer == NONE, "a version has one writer");
        self.writer = index;
        self.written = op.invoked;
        self.stretch(index, op);
    }

    pub(super) fn is_initial(&self) -> bool {
        self.writer == INITIAL
    }
}

/// The writes of one value that no revision tells apart.
struct Writers {
    /// One of them.
    one: u32,
    count: u32,
}

/// The operations on one key and their versions. Its memory is reused from key to key.
#[derive(Default)]
pub(super) struct KeyHistory {
    /// In the order of the calls, without reads of unknown outcome, which returned nothing.
    pub(super) ops: Vec<Op>,
    /// The first is the initial state.
    pub(super) versions: Vec<Version>,
    /// Whether responses name revisions.
    has_revisions: bool,
    /// Whether an operation is a compare-and-swap.
    swaps: bool,
    /// Whether a mismatch has been left out.
    has_mismatches: bool,
    /// Whether it is not certain which write some read observed.
    ambiguous: bool,
    by_revision: HashMap<u64, u32, FxBuildHasher>,
    by_value: HashMap<Option<Value>, Writers, FxBuildHasher>,
    /// The writes that no revision identifies.
    loose: Vec<u32>,
    /// The versions without a write of known outcome.
    unmade: Vec<u32>,
}

impl KeyHistory {
    /// Reads the calls at these indices, all on one key, and finds the write that each read observed.
    pub(super) fn build(&mut self, calls: Calls<'_>, indices: &[u32]) -> KeyResult {
        self.ops.clear();
        self.versions.clear();
        self.by_revision.clear();
        self.by_value.clear();
        self.loose.clear();
        self.unmade.clear();
        self.swaps = false;
        self.has_mismatches = false;
        self.ambiguous = false;
        self.versions.push(Version::NOTHING);
        self.has_revisions = self.read_calls(calls, indices)?;
        if self.has_revisions {
            self.versions_of_writes(calls)?;
            self.match_by_revision(calls)?;
            self.find_writers(calls)?;
        } else {
            self.match_by_value(calls)?;
        }
        self.check_causality(calls)
    }

    /// Adds the mismatches that are judged, which [`build`](Self::build) has left out. Returns whether there are any.
    pub(super) fn add_mismatches(&mut self, calls: Calls<'_>, indices: &[u32]) -> bool {
        if !self.has_mismatches {
            return false;
        }
        let before = self.ops.len();
        for index in mismatches::judged(calls, indices) {
            let call = calls.get(index);
            self.ops.extend(mismatches::expected(&call).map(|value| Op {
                kind: Kind::Mismatch,
                call: index,
                version: NONE,
                value,
                revision: 0,
                invoked: call.invoked,
                returned: call.returned,
            }));
        }
        self.ops.len() > before
    }

    /// Reads the calls, and returns whether responses name revisions.
    fn read_calls(&mut self, calls: Calls<'_>, indices: &[u32]) -> Result<bool, KeyEvidence> {
        self.ops.reserve(indices.len());
        let mut has_revisions = true;
        let mut writes = 0;
        for &index in indices {
            let call = &calls.get(index);
            if call.response.is_none() && call.request.is_read() {
                continue;
            }
            if mismatches::expected(call).is_some() {
                self.has_mismatches = true;
                continue;
            }
            let Some((kind, value, revision)) = interpret(call) else {
                return Err(Box::new(counterexample!(
                    WrongAnswer,
                    [call],
                    "{call} is not a valid response to the request"
                )));
            };
            let answered = call.response.is_some();
            let written = kind != Kind::Read || value.is_some();
            has_revisions &= !(answered && written && revision == 0);
            writes += usize::from(kind != Kind::Read);
            self.swaps |= kind == Kind::Swap;
            self.ops.push(Op {
                kind,
                call: index,
                version: NONE,
                value,
                revision,
                invoked: call.invoked,
                returned: if answered { call.returned } else { u64::MAX },
            });
        }
        // Allocation costs more than all other steps, so it should happen once.
        self.versions.reserve(writes);
        if has_revisions {
            self.by_revision.reserve(writes);
        }
        Ok(has_revisions)
    }

    /// Creates a version for each acknowledged write, by its revision.
    fn versions_of_writes(&mut self, calls: Calls<'_>) -> KeyResult {
        self.by_revision.insert(0, 0);
        for index in 0..self.ops.len() as u32 {
            let op = self.ops[index as usize];
            if op.kind == Kind::Read {
                continue;
            }
            if op.returned == u64::MAX {
                self.loose.push(index);
                continue;
            }
            match self.by_revision.entry(op.revision) {
                Entry::Vacant(entry) => {
                    let version = self.versions.len() as u32;
                    entry.insert(version);
                    self.versions.push(Version::of(index, &op));
                    self.ops[index as usize].version = version;
                }
                Entry::Occupied(entry) => {
                    let other = self.versions[*entry.get() as usize].writer;
                    return Err(self.violation(calls, &[index, other], |ops| {
                        format!("{} and {} are two writes with one revision", ops[0], ops[1])
                    }));
                }
            }
        }
        Ok(())
    }

    /// Adds each read to the version of the revision that it returned.
    fn match_by_revision(&mut self, calls: Calls<'_>) -> KeyResult {
        for index in 0..self.ops.len() as u32 {
            let op = self.ops[index as usize];
            if op.kind != Kind::Read {
                continue;
            }
            let version = match self.by_revision.entry(op.revision) {
                Entry::Vacant(entry) => {
                    let version = self.versions.len() as u32;
                    entry.insert(version);
                    self.versions.push(Version::of(index, &op));
                    self.unmade.push(version);
                    version
                }
                Entry::Occupied(entry) => {
                    let seen = *entry.get();
                    let version = &mut self.versions[seen as usize];
                    if version.value != op.value {
                        let other = version.first;
                        return Err(self.wrong_value(calls, index, seen, other));
                    }
                    version.seen_by(index, &op);
                    seen
                }
            };
            self.ops[index as usize].version = version;
        }
        Ok(())
    }

    /// Finds the writers of versions that no acknowledged write created. They are writes of unknown outcome with the
    /// same value; if there is only one, it is the writer.
    fn find_writers(&mut self, calls: Calls<'_>) -> KeyResult {
        if self.unmade.is_empty() {
            return Ok(());
        }
        self.count_writers();
        for at in 0..self.unmade.len() {
            let version = self.unmade[at];
            let Version { value, first, .. } = self.versions[version as usize];
            match self.by_value.get(&value) {
                None => return Err(self.phantom(calls, first)),
                Some(Writers { count: 2.., .. }) => self.ambiguous = true,
                Some(&Writers { one, .. }) => {
                    let writer = self.ops[one as usize];
                    if writer.version != NONE {
                        let other = self.versions[writer.version as usize].first;
                        return Err(self.violation(calls, &[other, first, one], |ops| {
                            format!(
                                "{} and {} name two revisions of one write, {}",
                                ops[0], ops[1], ops[2]
                            )
                        }));
                    }
                    self.ops[one as usize].version = version;
                    self.versions[version as usize].made_by(one, &writer);
                }
            }
        }
        Ok(())
    }

    /// Adds each read to a version by its value, for stores without revisions. That is certain if the value was written
    /// once.
    fn match_by_value(&mut self, calls: Calls<'_>) -> KeyResult {
        for index in 0..self.ops.len() as u32 {
            let op = self.ops[index as usize];
            if op.kind != Kind::Read {
                self.loose.push(index);
                self.ops[index as usize].version = self.versions.len() as u32;
                self.versions.push(Version::of(index, &op));
            }
        }
        self.by_value.insert(
            None,
            Writers {
                one: INITIAL,
                count: 1,
            },
        );
        self.count_writers();
        for index in 0..self.ops.len() as u32 {
            let op = self.ops[index as usize];
            if op.kind != Kind::Read {
                continue;
            }
            match self.by_value.get(&op.value) {
                None => return Err(self.phantom(calls, index)),
                Some(Writers { count: 2.., .. }) => self.ambiguous = true,
                Some(&Writers { one, .. }) => {
                    let version = match one {
                        INITIAL => 0,
                        writer => self.ops[writer as usize].version,
                    };
                    self.ops[index as usize].version = version;
                    self.versions[version as usize].seen_by(index, &op);
                }
            }
        }
        Ok(())
    }

    /// Returns true if the zones alone decide: the write that each read observed is certain, and no write depends on
    /// the value that it finds.
    pub(super) fn zones_suffice(&self) -> bool {
        !self.swaps && !self.ambiguous
    }

    /// The probable order among versions: by revision, or by the time at which the version was certainly in place.
    pub(super) fn rank(&self, version: &Version) -> u64 {
        if self.has_revisions {
            version.revision
        } else {
            version.first_returned
        }
    }

    fn count_writers(&mut self) {
        self.by_value.reserve(self.loose.len());
        for &index in &self.loose {
            let value = self.ops[index as usize].value;
            let writers = self.by_value.entry(value).or_insert(Writers {
                one: index,
                count: 0,
            });
            writers.count += 1;
        }
    }

    /// Checks that no read returned before its write was invoked.
    fn check_causality(&self, calls: Calls<'_>) -> KeyResult {
        for version in &self.versions {
            if version.writer != NONE && version.first_returned < version.written {
                let ops = [version.first, version.writer];
                return Err(self.violation(calls, &ops, |ops| {
                    // Deletes all have one value, so one without a response is only a candidate.
                    let write = match ops[1].is_delete() && ops[1].response.is_none() {
                        true => "the only delete that could explain it",
                        false => "its write",
                    };
                    format!(
                        "{} had returned before {write} was invoked: {}",
                        ops[0], ops[1]
                    )
                }));
            }
        }
        Ok(())
    }

    fn wrong_value(&self, calls: Calls<'_>, read: u32, seen: u32, other: u32) -> KeyEvidence {
        if self.versions[seen as usize].is_initial() {
            return self.violation(calls, &[read], |ops| {
                format!(
                    "{}, but revision 0 means that the key was never written",
                    ops[0]
                )
            });
        }
        let writer = self.versions[seen as usize].writer;
        let other = if writer == NONE { other } else { writer };
        self.violation(calls, &[read, other], |ops| {
            format!("{} although {}", ops[0], ops[1])
        })
    }

    /// The evidence for a read of a value that no operation wrote, or that was written at another revision.
    fn phantom(&self, calls: Calls<'_>, read: u32) -> KeyEvidence {
        let Op { value, .. } = self.ops[read as usize];
        let elsewhere = self
            .ops
            .iter()
            .position(|op| op.kind != Kind::Read && op.value == value);
        match elsewhere {
            Some(_) if value.is_none() => self.violation(calls, &[read], |ops| {
                format!("{} although no delete has that revision, except perhaps one that was reported as failed", ops[0])
            }),
            Some(writer) => self.violation(calls, &[read, writer as u32], |ops| {
                format!(
                    "{} although the write of that value has another revision: {}",
                    ops[0], ops[1]
                )
            }),
            None => self.violation(calls, &[read], |ops| match value {
                Some(_) => format!("{} although no operation wrote that value, except perhaps one that was reported as failed", ops[0]),
                None => format!("{} although no operation deleted the key, except perhaps one that was reported as failed", ops[0]),
            }),
        }
    }

    /// Builds the evidence from the calls of these operations.
    pub(super) fn violation(
        &self,
        calls: Calls<'_>,
        ops: &[u32],
        describe: impl FnOnce(&[&Call]) -> String,
    ) -> KeyEvidence {
        let calls = ops.iter().map(|&op| calls.get(self.ops[op as usize].call));
        let calls: Vec<Call> = calls.collect();
        let text = describe(&calls.iter().collect::<Vec<_>>());
        Box::new(Counterexample::new(ViolationKind::WrongAnswer, text).about(&calls[..]))
    }

    /// The same if the first of the operations has observed a version that was already replaced.
    pub(super) fn stale_read(
        &self,
        calls: Calls<'_>,
        ops: &[u32],
        describe: impl FnOnce(&[&Call]) -> String,
    ) -> KeyEvidence {
        let mut evidence = self.violation(calls, ops, describe);
        evidence.kind = ViolationKind::StaleRead;
        evidence
    }
}

/// The effect of a call, the value that it observed or set, and its revision; none if the response does not fit the
/// request.
///
/// A compare-and-swap that did not find the expected value is a read of what it found, and a delete of an absent key is
/// a read of nothing.
fn interpret(call: &Call) -> Option<(Kind, Option<Value>, u64)> {
    let (kind, value) = match (call.request, call.response) {
        (Request::Get(_), Some(Response::Found(value, _))) => (Kind::Read, value),
        (Request::Delete(_), Some(Response::Found(None, _))) => (Kind::Read, None),
        (Request::Cas(_, expected, _), Some(Response::Found(value, _))) if value != expected => {
            (Kind::Read, value)
        }
        (Request::Put(_, value), None | Some(Response::Written(_))) => (Kind::Write, Some(value)),
        (Request::Delete(_), None | Some(Response::Written(_))) => (Kind::Write, None),
        (Request::Cas(_, _, value), None | Some(Response::Written(_))) => (Kind::Swap, Some(value)),
        _ => return None,
    };
    let revision = match call.response {
        None => 0,
        Some(Response::Found(_, revision) | Response::Written(revision)) => revision.0,
    };
    Some((kind, value, revision))
}
