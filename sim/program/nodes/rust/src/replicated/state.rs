//! The state machine. Each key has a list of numbers, which serves as a register, a set, a counter, a log, a queue or an account.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::http::{CONFLICT, OK, Response};

/// The number of accounts in the workload `bank`.
const ACCOUNTS: u32 = 8;

/// A request. Its words are the name of the variant in small letters, and then the fields, as in `cas k0 null 7`.
pub(crate) enum Operation<'a> {
    /// Returns the last number of a key, or null.
    Get(&'a str),
    Put(&'a str, i64),
    Delete(&'a str),
    /// Writes the second value if the key has the first. Otherwise it is refused with the present value.
    Cas(&'a str, Option<i64>, i64),
    /// Appends a number, and returns its position. The first position is 1.
    Append(&'a str, i64),
    List(&'a str),
    Sum(&'a str),
    /// Returns the pairs of a position and a number that come after a position.
    After(&'a str, i64),
    /// Removes the first number and returns it, or null.
    Dequeue(&'a str),
    /// Moves an amount from the first account to the second.
    Transfer(&'a str, &'a str, i64),
    Balances,
    /// Takes a lock for so many milliseconds. It returns a fencing token, or null if the lock is taken.
    Acquire(&'a str, u64),
    /// Writes to the resource that a lock guards. It is refused unless its token is the newest.
    Fenced(&'a str, i64),
    Release(&'a str, i64),
    /// Returns the rest of the request.
    Echo(&'a str),
    /// Executes several operations at once, and returns the list of their results. Each of them follows a `;`.
    Txn(Vec<Operation<'a>>),
}

impl<'a> Operation<'a> {
    pub(crate) fn parse(request: &'a str) -> Option<Operation<'a>> {
        if let Some(steps) = request.strip_prefix("txn;") {
            let steps = steps.split(';').map(Operation::parse);
            return steps.collect::<Option<_>>().map(Operation::Txn);
        }
        Some(match Vec::from_iter(request.split_whitespace())[..] {
            ["get", key] => Operation::Get(key),
            ["put", key, value] => Operation::Put(key, value.parse().ok()?),
            ["delete", key] => Operation::Delete(key),
            ["cas", key, "null", new] => Operation::Cas(key, None, new.parse().ok()?),
            ["cas", key, old, new] => {
                Operation::Cas(key, Some(old.parse().ok()?), new.parse().ok()?)
            }
            ["append", key, value] => Operation::Append(key, value.parse().ok()?),
            ["list", key] => Operation::List(key),
            ["sum", key] => Operation::Sum(key),
            ["after", key, position] => Operation::After(key, position.parse().ok()?),
            ["dequeue", key] => Operation::Dequeue(key),
            ["transfer", from, to, amount] => Operation::Transfer(from, to, amount.parse().ok()?),
            ["balances"] => Operation::Balances,
            ["acquire", key, lease_ms] => Operation::Acquire(key, lease_ms.parse().ok()?),
            ["fenced", key, token] => Operation::Fenced(key, token.parse().ok()?),
            ["release", key, token] => Operation::Release(key, token.parse().ok()?),
            _ => Operation::Echo(request.strip_prefix("echo ")?),
        })
    }

    /// Whether it can change the state.
    pub(crate) fn is_write(&self) -> bool {
        use Operation::*;
        match self {
            Get(_) | List(_) | Sum(_) | After(..) | Balances | Fenced(..) | Echo(_) => false,
            Put(..) | Delete(_) | Cas(..) | Append(..) | Dequeue(_) | Transfer(..) => true,
            Acquire(..) | Release(..) => true,
            Txn(steps) => steps.iter().any(Operation::is_write),
        }
    }
}

#[derive(Clone, Default)]
struct Lock {
    /// The token of the last holder.
    token: i64,
    free_from: Duration,
}

#[derive(Clone, Default)]
pub(crate) struct State {
    lists: BTreeMap<String, Vec<i64>>,
    locks: BTreeMap<String, Lock>,
}

impl State {
    /// Executes an operation at a time of the wall clock.
    pub(crate) fn apply(&mut self, operation: &Operation<'_>, now: Duration) -> Response {
        let body = match *operation {
            Operation::Get(key) => nullable(self.last(key)),
            Operation::Cas(key, old, _) if self.last(key) != old => {
                return Response::new(CONFLICT, nullable(self.last(key)));
            }
            Operation::Put(key, value) | Operation::Cas(key, _, value) => {
                *self.list(key) = vec![value];
                nullable(None)
            }
            Operation::Delete(key) => {
                self.list(key).clear();
                nullable(None)
            }
            Operation::Append(key, value) => {
                self.list(key).push(value);
                self.list(key).len().to_string()
            }
            Operation::List(key) => array(self.list(key).iter()),
            Operation::Sum(key) => self.sum(key).to_string(),
            Operation::After(key, seen) => {
                let unseen = (1..)
                    .zip(self.list(key))
                    .filter(|(position, _)| *position > seen);
                array(unseen.map(|(position, value)| array([position, *value])))
            }
            Operation::Dequeue(key) => {
                let queue = self.list(key);
                nullable((!queue.is_empty()).then(|| queue.remove(0)))
            }
            Operation::Transfer(from, to, amount) => {
                self.list(from).push(-amount);
                self.list(to).push(amount);
                nullable(None)
            }
            Operation::Balances => {
                array((0..ACCOUNTS).map(|account| self.sum(&account.to_string())))
            }
            Operation::Acquire(key, lease_ms) => {
                let lease = Duration::from_millis(lease_ms);
                nullable(self.lock(key).acquire(now, lease))
            }
            Operation::Fenced(key, token) if self.lock(key).token != token => {
                return Response::new(CONFLICT, nullable(None));
            }
            Operation::Release(key, token) if self.lock(key).token == token => {
                self.lock(key).free_from = now;
                nullable(None)
            }
            Operation::Fenced(..) | Operation::Release(..) => nullable(None),
            Operation::Echo(payload) => format!("{payload:?}"),
            Operation::Txn(ref steps) => array(steps.iter().map(|step| self.apply(step, now).body)),
        };
        Response::new(OK, body)
    }

    fn list(&mut self, key: &str) -> &mut Vec<i64> {
        self.lists.entry(key.to_owned()).or_default()
    }

    fn last(&self, key: &str) -> Option<i64> {
        self.lists.get(key)?.last().copied()
    }

    fn sum(&self, key: &str) -> i64 {
        self.lists.get(key).into_iter().flatten().sum()
    }

    fn lock(&mut self, key: &str) -> &mut Lock {
        self.locks.entry(key.to_owned()).or_default()
    }
}

impl Lock {
    /// Returns the next token, unless a lease still lasts.
    fn acquire(&mut self, now: Duration, lease: Duration) -> Option<i64> {
        (self.free_from <= now).then(|| {
            (self.token, self.free_from) = (self.token + 1, now + lease);
            self.token
        })
    }
}

/// A number or null in JSON.
fn nullable(number: Option<i64>) -> String {
    number.map_or_else(|| "null".to_owned(), |number| number.to_string())
}

/// An array in JSON, of items that are JSON already.
fn array(items: impl IntoIterator<Item: ToString>) -> String {
    let items = Vec::from_iter(items.into_iter().map(|item| item.to_string()));
    format!("[{}]", items.join(","))
}
