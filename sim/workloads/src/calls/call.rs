//! An operation of a workload as a client gets it, and how it ends.

use std::fmt::{self, Display};

use netsplit::{OpKind, kv};
use netsplit_histories::{Datum, Op};

use super::contents::damage;
use crate::{Operation, Workload};

/// The letter with which a request can fill a value up to its size.
pub(super) const PADDING: char = 'x';

/// How an operation has ended.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Answer {
    /// It is done, and has returned this: `Nil` for a write or an absent key. A number may come as its digits.
    Done(Datum),
    /// The server has served a write without saying that it is done. It may take effect at any later time, or never.
    Accepted,
    /// A `cas` has not written. The server may have said what the key holds.
    Mismatch(Option<Datum>),
    /// It was certainly not done, and never will be.
    Failed,
    /// It may have been done.
    Unknown,
    /// The response is not in the protocol.
    Invalid,
    /// The protocol has no such operation. A scenario that asks for it is refused.
    Unsupported,
    /// The scenario is at fault, and the run ends. The key is that of a template or an expression of the request.
    Mistake(Option<&'static str>),
}

/// An operation of a workload, as a scenario has asked for it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Call {
    /// The name of the operation in the scenario.
    pub name: &'static str,
    /// The workload that it is of.
    pub workload: &'static Workload,
    /// The operation in the terms of the workload.
    pub op: Op,
    /// The size of the value that it writes.
    pub bytes: u32,
    /// That of the one that a `cas` expects.
    pub old_bytes: u32,
}

impl Call {
    /// An operation whose values have no size.
    pub fn new(name: &'static str, workload: &'static Workload, op: Op) -> Call {
        Call {
            name,
            workload,
            op,
            bytes: 0,
            old_bytes: 0,
        }
    }

    /// What the workload declares of it.
    pub fn operation(&self) -> Option<&'static Operation> {
        self.workload.operation(self.op.f)
    }

    /// Whether it changes nothing.
    pub fn is_read(&self) -> bool {
        self.operation().is_some_and(|it| it.kind == OpKind::Read)
    }

    /// Whether it compares and sets.
    pub fn is_cas(&self) -> bool {
        self.op.f == "cas"
    }

    /// Whether the refusal of this `cas` shows that its key did not hold the old value. A request need not be able to create a key, and
    /// it has only the `padding` of the new value to compare.
    pub(super) fn compares_exactly(&self) -> bool {
        self.values().0.is_some_and(|old| !old.is_nil()) && self.old_bytes == self.bytes
    }

    /// Whether a success has a value.
    pub fn returns_value(&self) -> bool {
        !self.is_cas() && self.operation().is_some_and(|it| it.kind != OpKind::Write)
    }

    /// The value that a `cas` expects, and the one that the operation writes.
    pub fn values(&self) -> (Option<&Datum>, &Datum) {
        match self.op.value.elements() {
            [old, new] if self.is_cas() => (Some(old), new),
            _ => (None, &self.op.value),
        }
    }

    /// The operation as one of a key-value store.
    pub fn stored(&self) -> Option<kv::Request> {
        let (key, (old, new)) = (kv::Key(self.op.key? as u32), self.values());
        let old = old.and_then(|old| sized(old, self.old_bytes));
        Some(match self.op.f {
            "get" => kv::Request::Get(key),
            "put" => kv::Request::Put(key, sized(new, self.bytes)?),
            "delete" => kv::Request::Delete(key),
            "cas" => kv::Request::Cas(key, old, sized(new, self.bytes)?),
            _ => return None,
        })
    }
}

impl Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.stored() {
            Some(request) => request.fmt(f),
            None => Op {
                f: self.name,
                ..self.op.clone()
            }
            .fmt(f),
        }
    }
}

/// A number as a value of a key-value store. A damaged one gets a size that no write has.
pub fn sized(number: &Datum, bytes: u32) -> Option<kv::Value> {
    if let Some((name, _)) = damage(number) {
        return sized(name, kv::Value::OTHER.bytes);
    }
    let name = number.int()?.cast_unsigned();
    Some(kv::Value { name, bytes })
}

impl Call {
    /// An operation of a workload on the key 0, without a value, for tests.
    pub fn sample(workload: &str, name: &'static str) -> Call {
        let (key, value) = (Some(0), Datum::Nil);
        let workload = crate::find(workload).expect("the list has it");
        Call::new(
            name,
            workload,
            Op {
                f: name,
                key,
                value,
            },
        )
    }
}
