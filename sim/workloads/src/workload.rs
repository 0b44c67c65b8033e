//! What a workload declares.

use std::fmt;
use std::hash::{Hash, Hasher};

use netsplit::NegativeControl;
use netsplit::{NodeId, OpKind};
use netsplit_histories::{Datum, Op};

use crate::check::{Check, Checked};
use crate::generator::Turn;

/// What clients ask of a system, and the rule for the responses. `netsplit check` calls it a model.
pub struct Workload {
    /// Its name, such as `list-append`. It is Jepsen's, if Jepsen has it.
    pub name: &'static str,
    /// Maelstrom's name, if that differs.
    pub other_name: Option<&'static str>,
    /// Its operations and its rule, in one line.
    pub about: &'static str,
    /// The operations that its histories may have.
    pub operations: &'static [Operation],
    /// Where its operations have their keys.
    pub keys: Keys,
    /// Picks the name of a client's next operation. Without it all are equally likely.
    pub(crate) choose: Option<fn(&mut Turn<'_>) -> &'static str>,
    /// The operations with which a run ends, at every server, once the replicas have had time to converge.
    pub(crate) final_reads: &'static [&'static str],
    /// The value of these operations, unless it is nil.
    pub(crate) final_value: Option<i64>,
    /// Chooses the reads with which a run of real servers or of a test ends, in place of those. They are repeated while they lag, and go
    /// to any server: one that only follows a leader need not answer.
    pub(crate) closing_reads: Option<ClosingReads>,
    /// Whether its clients hold leases. What a client holds then decides its next operation, and sweeps pause clients.
    pub has_leases: bool,
    /// The workload that real servers and tests get in its place, since its own clients are Maelstrom's.
    pub(crate) plain: Option<&'static Workload>,
    /// The flags of `netsplit check` that apply to it, besides `--budget`.
    pub flags: &'static [&'static str],
    /// Converts the operations of a history, and calls the checker.
    pub(crate) check: fn(&mut Check<'_, '_>) -> Checked,
    /// The controls that break its rule in any system, and that its checker must therefore convict.
    pub(crate) controls: &'static [NegativeControl],
}

/// From the operations that were done and from all clients, the closing reads with their clients.
type ClosingReads = fn(&[Done<'_>], &[NodeId]) -> Vec<(NodeId, Op)>;

/// An operation of a run that was done.
pub(crate) struct Done<'a> {
    pub(crate) client: NodeId,
    pub(crate) op: &'a Op,
    pub(crate) result: &'a Datum,
}

/// Where the operations of a workload have their keys.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Keys {
    /// There is one object, such as a set, or an independent one at each key that the mode chooses.
    Optional,
    /// Each operation has a key, as those of registers do.
    Required,
    /// An operation has no key beside its value, which may name any number of them.
    InValue,
}

/// A kind of operation of a workload, with its message in Maelstrom's protocol.
#[derive(Clone, Copy, Debug)]
pub struct Operation {
    /// Its `:f` in a history.
    pub name: &'static str,
    /// What it does, in a few words.
    pub about: &'static str,
    /// A [`OpKind::Write`] returns no value, and the other kinds do.
    pub kind: OpKind,
    /// The field of the reply that has its result.
    pub reply: Option<Reply>,
    /// Its weight in the mix of a scenario that has none.
    pub share: u32,
    /// Another name that a history may have for it.
    alias: Option<&'static str>,
    /// Draws its value; none for an operation that only recorded histories have.
    pub(crate) value: Option<fn(&mut Turn<'_>) -> Datum>,
    message_type: &'static str,
    request: fn(&Datum) -> Vec<(&'static str, Datum)>,
    /// Whether it returns a collection. One of two elements is then no pair of a key and a value.
    pub(crate) returns_elements: bool,
    pub(crate) remember: Option<Remember>,
    /// From the result of a final read, the value of a further one.
    follow_up: fn(&Datum) -> Option<Datum>,
}

/// What a client knows of a key after an operation, from the result if there is one, and from what it knew before.
type Remember = fn(Option<&Datum>, Option<i64>) -> Option<i64>;

/// The result of an operation, as a reply has it.
#[derive(Clone, Copy, Debug)]
pub struct Reply {
    /// The field of Maelstrom's reply.
    pub field: &'static str,
    /// The form of the result, such as `an integer`.
    pub expected: &'static str,
    /// Returns the value of the completion in a history; none if the result has another form.
    pub read: fn(&Op, Datum) -> Option<Datum>,
}

/// The controls of a workload whose rule says that what was written is kept.
pub(crate) const KEEPS_DATA: &[NegativeControl] = &[NegativeControl::Erase];
/// Those of one whose rule a system can keep without its data.
pub(crate) const NO_CONTROLS: &[NegativeControl] = &[];

impl Workload {
    /// A workload with what all must declare. The other fields have their usual values.
    pub(crate) const fn new(
        name: &'static str,
        about: &'static str,
        operations: &'static [Operation],
        check: fn(&mut Check<'_, '_>) -> Checked,
        controls: &'static [NegativeControl],
    ) -> Workload {
        Workload {
            name,
            other_name: None,
            about,
            operations,
            keys: Keys::Optional,
            choose: None,
            final_reads: &[],
            final_value: None,
            closing_reads: None,
            has_leases: false,
            plain: None,
            flags: &[],
            check,
            controls,
        }
    }

    /// Its name, and Maelstrom's if that differs.
    pub fn names(&self) -> impl Iterator<Item = &'static str> + use<> {
        [self.name].into_iter().chain(self.other_name)
    }

    /// The name that `maelstrom test` has for it.
    pub fn maelstrom_name(&self) -> &'static str {
        self.other_name.unwrap_or(self.name)
    }

    /// Its operation of this name.
    pub fn operation(&self, f: &str) -> Option<&'static Operation> {
        let mut all = self.operations.iter();
        all.find(|it| it.name == f || it.alias == Some(f))
    }

    /// The operations that clients invoke; none if only `netsplit check` has this workload.
    pub fn generated_operations(&self) -> impl Iterator<Item = &'static Operation> + Clone + use<> {
        self.operations.iter().filter(|it| it.value.is_some())
    }

    /// The reads of a key with which a run ends.
    pub fn final_reads(&self, key: Option<u64>) -> Vec<Op> {
        let key = key.filter(|_| self.keys != Keys::InValue);
        let value = Datum::from(self.final_value);
        let read = |&f| Op {
            f,
            key,
            value: value.clone(),
        };
        self.final_reads.iter().map(read).collect()
    }

    /// The final read that follows one with this result, until a queue is empty or a log is read to its end.
    pub fn follow_up(&self, read: &Op, result: &Datum) -> Option<Op> {
        let value = (self.operation(read.f)?.follow_up)(result)?;
        Some(Op { value, ..*read })
    }

    /// The workload that real servers and tests get for this name.
    pub fn outside_maelstrom(&'static self) -> &'static Workload {
        self.plain.unwrap_or(self)
    }

    /// Whether it takes consistency models.
    pub fn has_transactions(&self) -> bool {
        self.flags.contains(&"--consistency-models")
    }

    /// Whether a run of real servers or of a test waits for the replicas, and then reads at every server.
    pub fn has_final_reads(&self) -> bool {
        !self.final_reads.is_empty() && self.closing_reads.is_none()
    }

    pub(crate) fn has(&self, f: &str) -> bool {
        self.operation(f).is_some()
    }
}

impl Operation {
    /// An operation that only recorded histories have.
    pub(crate) const fn recorded(name: &'static str) -> Operation {
        Operation {
            name,
            about: "",
            kind: OpKind::Write,
            reply: None,
            share: 1,
            alias: None,
            value: None,
            message_type: name,
            request: |value| match value {
                Datum::Nil => Vec::new(),
                _ => vec![("value", value.clone())],
            },
            returns_elements: false,
            remember: None,
            follow_up: |_| None,
        }
    }

    /// An operation that changes an object, and returns nothing.
    pub(crate) const fn write(
        name: &'static str,
        about: &'static str,
        value: fn(&mut Turn<'_>) -> Datum,
    ) -> Operation {
        Operation {
            about,
            value: Some(value),
            ..Operation::recorded(name)
        }
    }

    /// An operation that has no argument, and changes nothing.
    pub(crate) const fn read(name: &'static str, about: &'static str, reply: Reply) -> Operation {
        Operation {
            kind: OpKind::Read,
            ..Operation::write(name, about, |_| Datum::Nil).returning(reply)
        }
    }

    /// The same write with a result.
    pub(crate) const fn returning(mut self, reply: Reply) -> Operation {
        (self.kind, self.reply) = (OpKind::ReadWrite, Some(reply));
        self
    }

    /// Gives it a kind that does not follow from its argument and its result.
    pub(crate) const fn of_kind(mut self, kind: OpKind) -> Operation {
        self.kind = kind;
        self
    }

    /// Makes it more frequent than the others.
    pub(crate) const fn with_share(mut self, share: u32) -> Operation {
        self.share = share;
        self
    }

    /// Says that its result is a collection.
    pub(crate) const fn of_elements(mut self) -> Operation {
        self.returns_elements = true;
        self
    }

    /// Lets its client remember a number for its key, such as a token or an offset.
    pub(crate) const fn remembering(mut self, remember: Remember) -> Operation {
        self.remember = Some(remember);
        self
    }

    /// Makes it a final read that is repeated for as long as its result gives the value of another.
    pub(crate) const fn followed_by(mut self, value: fn(&Datum) -> Option<Datum>) -> Operation {
        self.follow_up = value;
        self
    }

    /// Gives it another name in recorded histories.
    pub(crate) const fn also_called(mut self, alias: &'static str) -> Operation {
        self.alias = Some(alias);
        self
    }

    /// Gives its request another `type` than its name.
    pub(crate) const fn sent_as(mut self, message_type: &'static str) -> Operation {
        self.message_type = message_type;
        self
    }

    /// Gives its request other fields than `value`.
    pub(crate) const fn with_fields(
        mut self,
        request: fn(&Datum) -> Vec<(&'static str, Datum)>,
    ) -> Operation {
        self.request = request;
        self
    }

    /// The `type` of its request. That of the reply ends in `_ok`.
    pub fn message_type(&self) -> &'static str {
        self.message_type
    }

    /// The fields of the request for an operation, but for `type`, `msg_id` and [`Op::key`].
    pub fn request_fields(&self, op: &Op) -> Vec<(&'static str, Datum)> {
        (self.request)(&op.value)
    }
}

impl Reply {
    /// Any value, in the field `value`.
    pub const ANY: Reply = Reply {
        field: "value",
        expected: "any value",
        read: |_, result| Some(result),
    };

    /// A whole number, in the field `value`.
    pub const INTEGER: Reply = Reply {
        expected: "an integer",
        read: |_, result| result.int().map(Datum::Int),
        ..Reply::ANY
    };

    /// A list of elements, in the field `value`. An empty one may be `null`, as Go writes it.
    pub const ELEMENTS: Reply = Reply {
        expected: "a list of the integers that clients sent",
        read: |_, result| match &result {
            Datum::Nil => Some(Datum::List(Vec::new())),
            Datum::List(all) if all.iter().all(|it| it.natural().is_some()) => Some(result),
            _ => None,
        },
        ..Reply::ANY
    };

    /// A part of a log, in the field `value`: each value behind its offset or revision.
    pub const ENTRIES: Reply = Reply {
        expected: "a list of pairs of integers: a position and a value",
        read: |_, result| {
            let is_entry = |it: &Datum| matches!(it.elements(), [Datum::Int(_), Datum::Int(0..)]);
            match &result {
                Datum::Nil => Some(Datum::List(Vec::new())),
                Datum::List(all) if all.iter().all(is_entry) => Some(result),
                _ => None,
            }
        },
        ..Reply::ANY
    };

    /// The position of the last of such [`Reply::ENTRIES`].
    pub(crate) fn last_position(entries: &Datum) -> Option<i64> {
        entries.elements().last()?.elements().first()?.int()
    }

    /// The same result in another field.
    pub(crate) const fn in_field(self, field: &'static str) -> Reply {
        Reply { field, ..self }
    }
}

impl PartialEq for Workload {
    fn eq(&self, other: &Workload) -> bool {
        self.name == other.name
    }
}

impl Eq for Workload {}

impl Hash for Workload {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.name.hash(state);
    }
}

impl fmt::Display for Workload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name)
    }
}

impl fmt::Debug for Workload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name)
    }
}
