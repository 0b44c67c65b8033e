//! Random histories: those of a correct store are valid, and on mutated ones the checker agrees with a pairwise
//! definition of the rules.

use netsplit::{OpId, SortedMap, Time};
use proptest::prelude::*;

use super::*;

/// One operation of a random history. Operations take effect in the order of the list, and are invoked and answered
/// around that.
#[derive(Clone, Debug)]
struct PlannedOp {
    client: u32,
    key: u32,
    kind: u8,
    /// The number of writes that a replica is behind.
    behind: usize,
    early: u64,
    late: u64,
    /// 0: takes effect without a response; 1: neither; more: both.
    fate: u8,
    /// Whether the client crashes before its request.
    crashes: bool,
}

/// A wrong response.
#[derive(Clone, Debug)]
struct Mutation {
    index: usize,
    what: u8,
    by: u64,
}

/// A history, the calls that are linearizable, and the clients' crashes.
#[derive(Debug)]
struct TestRun {
    calls: Vec<Call>,
    is_linearizable: Vec<bool>,
    crashes: Vec<(NodeId, u64)>,
}

fn planned_ops() -> impl Strategy<Value = Vec<PlannedOp>> {
    let what = (1..4u32, 1..3u32, 0..9u8, 0..4usize);
    let when = (0..50u64, 0..50u64, 0..8u8, 0..8u8);
    let op = (what, when).prop_map(
        |((client, key, kind, behind), (early, late, fate, crashes))| {
            let crashes = crashes == 0;
            PlannedOp {
                client,
                key,
                kind,
                behind,
                early,
                late,
                fate,
                crashes,
            }
        },
    );
    prop::collection::vec(op, 1..30)
}

fn mutations() -> impl Strategy<Value = Vec<Mutation>> {
    let mutation = (0..1_000usize, 0..4u8, 1..4u64);
    let mutation = mutation.prop_map(|(index, what, by)| Mutation { index, what, by });
    prop::collection::vec(mutation, 0..4)
}

/// A primary with its log of writes. Clients hold as a token how much of the log they have observed.
#[derive(Default)]
struct Store {
    writes: Vec<(Key, Option<Value>)>,
    tokens: SortedMap<NodeId, usize>,
}

impl Store {
    /// The state of a key after the first `known` writes of the log.
    fn found(&self, key: Key, known: usize) -> (Option<Value>, Revision) {
        let of_key = |(_, (other, _)): &(usize, &(Key, _))| *other == key;
        let last = self.writes[..known].iter().enumerate().rfind(of_key);
        last.map_or((None, Revision(0)), |(index, (_, value))| {
            (*value, Revision(index as u64 + 1))
        })
    }

    /// The response of the primary, or of a replica that is `behind`, and the length of the log that it knew.
    fn answer(
        &mut self,
        request: Request,
        token: usize,
        behind: Option<usize>,
    ) -> (Response, usize) {
        let head = self.writes.len();
        let known = behind.map_or(head, |behind| head.saturating_sub(behind).max(token));
        let (value, revision) = self.found(request.key(), known);
        let sets = match request {
            Request::Get(_) => None,
            Request::Put(_, new) => Some(Some(new)),
            Request::Delete(_) => Some(None),
            Request::Cas(_, expected, new) => (value == expected).then_some(Some(new)),
        };
        let Some(new) = sets else {
            return (Response::Found(value, revision), known);
        };
        self.writes.push((request.key(), new));
        (Response::Written(Revision(head as u64 + 1)), head + 1)
    }
}

/// Runs clients against a correct store.
fn run(ops: &[PlannedOp]) -> TestRun {
    let mut store = Store::default();
    let mut run = TestRun {
        calls: Vec::new(),
        is_linearizable: Vec::new(),
        crashes: Vec::new(),
    };
    let mut free: SortedMap<NodeId, u64> = SortedMap::new();
    for (index, op) in ops.iter().enumerate() {
        let (client, key) = (NodeId::client(op.client), Key(op.key));
        let point = 100 + 16 * index as u64;
        let free = free.entry(client).or_default();
        if *free + 2 > point {
            continue;
        }
        if op.crashes {
            run.crashes.push((client, *free + 1));
            store.tokens.remove(&client);
        }
        let from = (point - op.early).max(*free + 2);
        let name = Value {
            name: index as u64,
            bytes: 8,
        };
        let there = store.found(key, store.writes.len()).0;
        let (request, behind) = match op.kind {
            0..=2 => (Request::Get(key), Some(op.behind)),
            3 => (Request::Get(key), None),
            4 | 5 => (Request::Put(key, name), None),
            6 => (Request::Delete(key), None),
            7 => (Request::Cas(key, there, name), None),
            _ => (Request::Cas(key, None, name), None),
        };
        let token = store.tokens.get(&client).copied().unwrap_or(0);
        let answer = (op.fate != 1).then(|| store.answer(request, token, behind));
        let answer = answer.filter(|_| op.fate > 1);
        let until = answer.map(|_| point + op.late);
        // A client may give up at once, and its request takes effect later.
        *free = until.unwrap_or(from);
        if let Some((_, known)) = answer {
            store.tokens.insert(client, known.max(token));
        }
        run.is_linearizable.push(behind.is_none());
        run.calls.push(Call {
            client,
            op: OpId(index as u32),
            exchange: KvCall::new(request, answer.map(|(response, _)| response)),
            invoked: 2 * from,
            returned: until.map_or(u64::MAX, |until| 2 * until + 1),
            invoked_at: Time::from_nanos(from),
            returned_at: until.map(Time::from_nanos),
        });
    }
    run
}

fn mutate(calls: &mut [Call], wrong: &Mutation) {
    let index = wrong.index % calls.len();
    let other = calls[(index + wrong.by as usize) % calls.len()].response;
    let response = &mut calls[index].exchange.response;
    match (wrong.what, response) {
        (0, Some(Response::Found(value, _))) => {
            *value = match value {
                Some(_) => None,
                None => Some(Value {
                    name: wrong.by,
                    bytes: 8,
                }),
            }
        }
        (1, Some(Response::Found(_, revision) | Response::Written(revision))) => {
            revision.0 = revision.0.saturating_sub(wrong.by);
        }
        (2, Some(Response::Found(_, revision) | Response::Written(revision))) => {
            revision.0 += wrong.by;
        }
        (_, response) if response.is_some() && other.is_some() => *response = other,
        _ => {}
    }
}

impl TestRun {
    fn linearizable(&self) -> Vec<Call> {
        let calls = self.calls.iter().zip(&self.is_linearizable);
        let linearizable = calls.filter(|(_, is_linearizable)| **is_linearizable);
        linearizable.map(|(call, _)| *call).collect()
    }

    fn faults(&self) -> FaultLog {
        let mut faults = FaultLog::new(Vec::new());
        for (client, at) in &self.crashes {
            faults.client_crashed(*client, Time::from_nanos(*at));
        }
        faults
    }

    /// Checks each rule by its definition, on every pair of calls.
    fn broken(&self) -> [bool; 3] {
        let mut broken = [false; 3];
        for one in &self.calls {
            for (other, is_linearizable) in self.calls.iter().zip(&self.is_linearizable) {
                let (Some((before, was)), Some((after, is))) =
                    (named_revision(one), named_revision(other))
                else {
                    continue;
                };
                if one.request.key() != other.request.key() {
                    continue;
                }
                let goes_back =
                    after < before || after == before && other.response == written(after);
                let goes_back = goes_back && one.returned < other.invoked;
                broken[0] |= goes_back && self.is_one_session(one, other);
                broken[1] |= before == after && was != is;
                broken[2] |= goes_back && *is_linearizable;
            }
        }
        broken
    }

    fn is_one_session(&self, one: &Call, other: &Call) -> bool {
        let (from, until) = (one.invoked_at, other.returned_at.unwrap_or(Time::NEVER));
        let span = from.as_nanos()..=until.as_nanos();
        let mut crashes = self.crashes.iter();
        let ends = |(client, at): &(NodeId, u64)| *client == one.client && span.contains(at);
        one.client == other.client && !crashes.any(ends)
    }
}

fn written(revision: Revision) -> Option<Response> {
    Some(Response::Written(revision))
}

proptest! {
    #![proptest_config(crate::test_util::seeded())]

    #[test]
    fn checker_agrees_with_the_pairwise_rules_and_accepts_a_correct_store(
        ops in planned_ops(), wrong in mutations()
    ) {
        let mut run = run(&ops);
        for mutation in &wrong {
            mutate(&mut run.calls, mutation);
        }
        let broken = run.broken();
        if wrong.is_empty() {
            prop_assert_eq!(broken, [false; 3]);
        }
        let found = violations(&run.calls, &run.linearizable(), &run.faults());
        prop_assert_eq!(found.map(|violations| !violations.is_empty()), broken);
    }

    #[test]
    fn result_does_not_depend_on_the_order_of_the_calls(
        ops in planned_ops(), wrong in mutations(), turn in 0..30usize
    ) {
        let mut run = run(&ops);
        for mutation in &wrong {
            mutate(&mut run.calls, mutation);
        }
        let linearizable = run.linearizable();
        let found = |calls: &[Call], linearizable: &[Call]| {
            violations(calls, linearizable, &run.faults()).map(|violations| violations.is_empty())
        };
        let (mut turned, mut turned_strong) = (run.calls.clone(), linearizable.clone());
        turned.rotate_left(turn % run.calls.len());
        turned_strong.reverse();
        prop_assert_eq!(found(&turned, &turned_strong), found(&run.calls, &linearizable));
    }
}
