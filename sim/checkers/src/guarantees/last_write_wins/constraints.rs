//! What the rule demands of one key, as a graph. An edge says that one node is not newer than another.
//!
//! Each version is a node. A read that only one version can explain is that node too. Any other read is *open*, and has a node of its
//! own. Edges lead forward in time, so a cycle passes through two versions or an open read that neither can be: it is a violation.
//!
//! An operation gets edges only from those that directly precede it, so the graph grows with the history and its concurrency.

use netsplit::kv::{Request, Response, Value};
use netsplit::{SortedMap, Time};

use super::super::prelude::*;
use super::{Life, Rule};
use crate::util::Map;

/// The versions come first, and then the open reads. Both are in the order of their invocation.
pub(super) type Node = usize;

/// Two operations that the rule orders. A compare-and-swap is both, for its old value and its new one.
#[derive(Clone, Copy)]
pub(super) struct Fact<'a> {
    pub(super) earlier: &'a Call,
    pub(super) later: &'a Call,
    /// Whether a comparison orders them. Otherwise their server does.
    pub(super) is_comparison: bool,
}

pub(super) struct Edge<'a> {
    pub(super) from: Node,
    pub(super) to: Node,
    pub(super) fact: Fact<'a>,
}

#[derive(Default)]
pub(super) struct Constraints<'a> {
    /// The operation of each node.
    pub(super) calls: Vec<&'a Call>,
    /// The number of versions.
    pub(super) versions: usize,
    pub(super) edges: Vec<Edge<'a>>,
    /// The versions with each value, and under `None` the deletes.
    by_value: Map<Option<Value>, Vec<Node>>,
    /// The first read of a value that no version can explain.
    pub(super) phantom: Option<&'a Call>,
    /// The number of reads that must show more than the initial absence.
    pub(super) bounded_reads: u64,
    /// Whether a comparison must show a write.
    pub(super) has_compared_write: bool,
}

/// Operations that have returned and that no other follows yet, each with the node that it has left.
type Frontier<'a> = Vec<(&'a Call, Node)>;

impl Call {
    /// What it has found in its key, if it has looked.
    pub(super) fn shown(&self) -> Option<Option<Value>> {
        match (self.request, self.response?) {
            (_, Response::Found(Some(Value::OTHER), _)) => None,
            (_, Response::Found(value, _)) | (Request::Cas(_, value, _), _) => Some(value),
            (_, Response::Written(_)) => None,
        }
    }

    pub(super) fn has_written(&self) -> bool {
        self.written_revision().is_some()
    }
}

/// How often a call may have been done as a write.
fn most_versions(call: &Call, faults: &FaultLog) -> usize {
    // An earlier attempt of a compare-and-swap has succeeded if it finds its own value.
    let found_itself = call.read_value().is_some() && call.read_value() == call.value_to_write();
    if call.request.is_read() || call.read_revision().is_some() && !found_itself {
        return 0;
    }
    let until = call.returned_at.unwrap_or(Time::NEVER);
    let may_repeat = call.has_written() && call.server.is_none()
        || faults.has_duplicated(call.client, call.invoked_at, until);
    match may_repeat {
        true => faults.servers().len().max(2),
        false => 1,
    }
}

impl<'a> Constraints<'a> {
    pub(super) fn of(calls: &[&'a Call], rule: Rule<'_>) -> Constraints<'a> {
        let mut constraints = Constraints::default();
        // The node that each call leaves behind. So far those are the acknowledged writes.
        let mut nodes = Vec::from_iter(calls.iter().map(|call| constraints.add_write(call, rule)));
        let lives = Vec::from_iter(calls.iter().map(|call| rule.life(call)));
        let mut answered: SortedMap<Life, Frontier<'a>> = SortedMap::new();
        let mut written: SortedMap<Option<Life>, Frontier<'a>> = SortedMap::new();
        for (moment, index) in moments(calls) {
            let (call, life) = (calls[index], lives[index]);
            if moment == call.invoked {
                let of_server = life.and_then(|life| answered.get(&life));
                let mut before = Vec::from_iter(facts(of_server, call, false));
                if rule.compares(call) {
                    let all = facts(written.values(), call, true);
                    before.extend(all.filter(|(_, fact)| rule.is_due(fact.earlier, call)));
                    constraints.has_compared_write |=
                        before.iter().any(|(_, fact)| fact.is_comparison);
                    before.sort_by_number(|(_, fact)| fact.earlier.returned);
                }
                nodes[index] = constraints.add_call(call, nodes[index], &before);
            } else if let Some(node) = nodes[index] {
                if let Some(life) = life {
                    advance(answered.entry(life).or_default(), call, node);
                }
                // What excuses a write also excuses the earlier ones of its life, so the last writes stand for all.
                match life {
                    _ if !call.has_written() => {}
                    Some(_) => advance(written.entry(life).or_default(), call, node),
                    None => written.entry(None).or_default().push((call, node)),
                }
            }
        }
        constraints
    }

    /// Adds the versions of a call. Returns the one that was acknowledged.
    fn add_write(&mut self, call: &'a Call, rule: Rule<'_>) -> Option<Node> {
        let first = self.versions;
        for _ in 0..most_versions(call, rule.faults) {
            let same = self.by_value.entry(call.value_to_write()).or_default();
            same.push(self.versions);
            self.calls.push(call);
            self.versions += 1;
        }
        (self.versions > first && call.has_written()).then_some(first)
    }

    /// Adds the edges into an answered call, whose version is `written`. Returns the node that it leaves behind.
    fn add_call(
        &mut self,
        call: &'a Call,
        written: Option<Node>,
        before: &[(Node, Fact<'a>)],
    ) -> Option<Node> {
        let read = match call.shown() {
            // The initial absence is the best choice for such a read, and binds no other.
            Some(None) if before.is_empty() => None,
            Some(value) => {
                self.bounded_reads += u64::from(!before.is_empty());
                self.add_read(call, value, written)
            }
            None => None,
        };
        let to = read.or(written)?;
        let others = before.iter().filter(|(from, _)| *from != to);
        self.edges
            .extend(others.map(|&(from, fact)| Edge { from, to, fact }));
        if let Some((from, to)) = read.zip(written) {
            let fact = Fact {
                earlier: call,
                later: call,
                is_comparison: false,
            };
            self.edges.push(Edge { from, to, fact });
        }
        written.or(read)
    }

    fn add_read(
        &mut self,
        call: &'a Call,
        value: Option<Value>,
        own: Option<Node>,
    ) -> Option<Node> {
        if value.is_some() {
            let candidates = self.candidates(call);
            if candidates.iter().all(|version| Some(*version) == own) {
                self.phantom.get_or_insert(call);
                return None;
            }
            if let [only] = self.by_value[&value][..] {
                return Some(only);
            }
        }
        self.calls.push(call);
        Some(self.calls.len() - 1)
    }

    /// The versions that a read may have shown, in the order of their invocation.
    pub(super) fn candidates(&self, read: &Call) -> &[Node] {
        let same = read.shown().and_then(|value| self.by_value.get(&value));
        let same = same.map_or(&[][..], Vec::as_slice);
        &same[..same.partition_point(|version| self.calls[*version].invoked < read.returned)]
    }
}

/// The invocations and returns of the answered calls in their order, each with the index of its call.
fn moments(calls: &[&Call]) -> Vec<(u64, usize)> {
    let answered = (0..calls.len()).filter(|index| calls[*index].response.is_some());
    let both = |index: usize| {
        [
            (calls[index].invoked, index),
            (calls[index].returned, index),
        ]
    };
    let mut moments = Vec::from_iter(answered.flat_map(both));
    moments.sort_unstable();
    moments
}

fn facts<'a: 'b, 'b>(
    frontiers: impl IntoIterator<Item = &'b Frontier<'a>>,
    later: &'a Call,
    is_comparison: bool,
) -> impl Iterator<Item = (Node, Fact<'a>)> {
    let all = frontiers.into_iter().flatten();
    all.map(move |&(earlier, node)| {
        let fact = Fact {
            earlier,
            later,
            is_comparison,
        };
        (node, fact)
    })
}

/// Adds a call that has just returned.
fn advance<'a>(frontier: &mut Frontier<'a>, call: &'a Call, node: Node) {
    frontier.retain(|(other, _)| other.returned > call.invoked);
    frontier.push((call, node));
}
