//! What clients ask, and what they are told.

use std::fmt;

use netsplit::{NodeId, OpArgs, OpKind, Outcome, kv};
use netsplit_histories::{Datum, Op};

use super::call::{Answer, Call, PADDING, sized};
use super::choice::Choice;
use super::contents::{Contents, damage};
use crate::{Generator, Keys, Limits, Seen, Workload};

/// What a client is asked for.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Request {
    /// An operation of the workload. With a server, it is for that one and no other.
    Call(Call, Option<NodeId>),
    /// Runs the command of this name, for these servers.
    Command(String, Vec<NodeId>),
}

/// What it has been told.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Response {
    /// A write is done.
    Done {
        /// The server that has answered, if that is certain.
        server: Option<NodeId>,
    },
    /// What an operation has returned. To a `cas` it says that nothing was written.
    Found {
        /// The result.
        value: Datum,
        /// The size of the value of a register.
        bytes: u32,
        /// The server that has answered, if that is certain.
        server: Option<NodeId>,
    },
    /// The server has taken a write, and does not say whether it is done. The client is served, and the outcome is unknown.
    Accepted,
    /// A `cas` has not written, and the server has not said what the key holds.
    Mismatch,
    /// A command has failed, for this reason.
    Refused(String),
}

impl Response {
    /// That a write is done, from no server yet.
    pub const DONE: Response = Response::Done { server: None };

    /// What an operation has returned, from no server yet.
    pub fn found(value: Datum, bytes: u32) -> Response {
        Response::Found {
            value,
            bytes,
            server: None,
        }
    }

    /// The server that has answered, if the response has a result and names it.
    pub fn server(&self) -> Option<NodeId> {
        match self {
            Response::Done { server } | Response::Found { server, .. } => *server,
            _ => None,
        }
    }

    /// Names the server that has answered.
    pub fn name_server(&mut self, answerer: Option<NodeId>) {
        if let Response::Done { server } | Response::Found { server, .. } = self {
            *server = answerer;
        }
    }
}

/// The source of the operations of a workload.
pub struct Calls {
    workload: &'static Workload,
    /// The name of each operation in the scenario, and in the workload.
    names: Vec<(&'static str, &'static str)>,
    generator: Generator,
    /// The values that it has given to writes.
    pub contents: Contents,
}

impl Calls {
    /// The source for one run.
    pub fn new(options: &impl Choice, limits: Limits) -> Calls {
        let names = options.operations().map(|(name, it)| (name, it.name));
        Calls {
            workload: options.workload(),
            names: names.collect(),
            generator: Generator::new(options.workload(), limits),
            contents: Contents::default(),
        }
    }

    /// The next operation of this name; none if the workload has no such operation.
    pub fn next(
        &mut self,
        name: &str,
        args: OpArgs,
        client: usize,
        draws: &mut dyn FnMut() -> u64,
    ) -> Option<Call> {
        let op = self.generator.asked(self.f(name)?, args, client, draws)?;
        let mut call = self.call(op, args)?;
        self.contents.record(&mut call);
        Some(call)
    }

    /// An operation of this name, whatever a client would do now.
    pub fn sample(
        &mut self,
        name: &str,
        args: OpArgs,
        draws: &mut dyn FnMut() -> u64,
    ) -> Option<Call> {
        let op = self.generator.named(self.f(name)?, args, 0, draws)?;
        self.call(op, args)
    }

    /// Takes the end of an operation of the client at this place.
    pub fn learn(&mut self, client: usize, call: &Call, outcome: &Outcome<Response>) {
        let result = match outcome {
            Outcome::Ok(Response::Found { value, .. }) => Some(value),
            _ => None,
        };
        self.generator.learn(client, &call.op, result);
    }

    fn f(&self, name: &str) -> Option<&'static str> {
        Some(self.names.iter().find(|(own, _)| *own == name)?.1)
    }

    fn call(&self, op: Op, args: OpArgs) -> Option<Call> {
        let &(name, _) = self.names.iter().find(|(_, f)| *f == op.f)?;
        Some(Call {
            bytes: args.value.bytes,
            old_bytes: args.known.map_or(0, |value| value.bytes),
            ..Call::new(name, self.workload, op)
        })
    }
}

impl Request {
    /// The name, the key and the value under which `netsplit check` reads it.
    pub fn recorded<'a>(
        &'a self,
        response: Option<&'a Response>,
    ) -> Option<(&'static str, Option<kv::Key>, &'a Datum)> {
        let Op { f, key, value } = &self.call()?.op;
        let value = match response {
            Some(Response::Found { value, .. }) if *f != "cas" => value,
            _ => value,
        };
        Some((
            if *f == "get" { "read" } else { f },
            key.map(|it| kv::Key(it as u32)),
            value,
        ))
    }

    /// If it is a `cas` that has not written: whether that shows that its key did not hold the old value.
    pub fn refusal(&self, response: Option<&Response>) -> Option<bool> {
        let is_refused = matches!(response, Some(Response::Mismatch | Response::Found { .. }));
        let call = self.call().filter(|it| it.is_cas() && is_refused)?;
        Some(call.compares_exactly())
    }

    /// The value of a key that its response shows.
    pub fn observed_value(&self, response: &Response) -> Option<(kv::Key, Option<kv::Value>)> {
        let call = self
            .call()
            .filter(|it| it.workload.keys == Keys::Required)?;
        let value = match response {
            Response::Found { value, bytes, .. } => sized(value, *bytes),
            Response::Done { .. } => sized(call.values().1, call.bytes),
            _ => return None,
        };
        Some((kv::Key(call.op.key? as u32), value))
    }

    /// The final read that follows it after this response.
    pub fn follow_up(&self, response: &Response) -> Option<Request> {
        let (Request::Call(call, server), Response::Found { value, .. }) = (self, response) else {
            return None;
        };
        let op = call.workload.follow_up(&call.op, value)?;
        Some(Request::Call(Call { op, ..*call }, *server))
    }

    /// Its operation, unless it is a command.
    pub fn call(&self) -> Option<&Call> {
        match self {
            Request::Call(call, _) => Some(call),
            Request::Command(..) => None,
        }
    }
}

/// The outcome of an operation that a client has ended so. The error says what the workload cannot understand.
pub fn outcome(call: &Call, answer: Answer) -> Result<Outcome<Response>, String> {
    let found = |value| {
        let value = understood(call, with_steps(&call.op.value, value))?;
        Ok::<_, String>(Response::found(value, 0))
    };
    Ok(Outcome::Ok(match answer {
        Answer::Done(value) if call.returns_value() => found(value)?,
        Answer::Done(_) => Response::DONE,
        Answer::Accepted => Response::Accepted,
        Answer::Mismatch(Some(value)) => found(value)?,
        Answer::Mismatch(None) => Response::Mismatch,
        Answer::Failed => return Ok(Outcome::Failed),
        _ => return Ok(Outcome::Unknown),
    }))
}

/// The steps of a transaction in Jepsen's shape, such as `[[:append 3 1] [:r 4 nil]]`; none for any other value.
pub fn steps(value: &Datum) -> Option<&[Datum]> {
    let is_step = |step: &Datum| matches!(step.elements(), [f, _, _] if f.name().is_some());
    Some(value.elements()).filter(|steps| !steps.is_empty() && steps.iter().all(is_step))
}

/// Puts the results of a transaction, one for each step, into the steps that have no value. Any other result stays as it is.
fn with_steps(asked: &Datum, result: Datum) -> Datum {
    let is_done = |(step, result): (&Datum, &Datum)| match (step.elements(), result.elements()) {
        ([f, ..], [other, _, _]) => f.name() == other.name(),
        _ => false,
    };
    let Some(steps) = steps(asked).filter(|steps| steps.len() == result.elements().len()) else {
        return result;
    };
    let pairs = steps.iter().zip(result.elements());
    if pairs.clone().all(is_done) {
        return result;
    }
    let done = pairs.map(|(step, result)| match step.elements() {
        [f, key, Datum::Nil] => [f, key, result].map(Datum::clone).into(),
        _ => step.clone(),
    });
    done.collect()
}

/// A result in the form that the workload expects. Servers write numbers as digits, sets as texts, and nothing for a counter at 0.
fn understood(call: &Call, found: Datum) -> Result<Datum, String> {
    if damage(&found).is_some() {
        return Ok(found);
    }
    let numbers = with_numbers(&found);
    // A `cas` that has not written says what a read would.
    let mut all = call.workload.operations.iter();
    let read = all.find(|it| call.is_cas() && it.kind == OpKind::Read);
    let Some(reply) = read.or(call.operation()).and_then(|it| it.reply) else {
        return Ok(numbers);
    };
    let read = |form| (reply.read)(&call.op, form);
    let list = || match (&found, &numbers) {
        (_, Datum::Nil) => Datum::List(Vec::new()),
        (Datum::Text(text), _) => {
            let words = text
                .split([',', ' ', '\n', '\r'])
                .filter(|it| !it.is_empty());
            words.map(number_in).collect()
        }
        (Datum::Map(entries), _) => entries.iter().map(|(key, _)| with_numbers(key)).collect(),
        _ => [numbers.clone()].into(),
    };
    (read(found.clone()).or_else(|| read(numbers.clone())))
        .or_else(|| read(list()))
        .or_else(|| read(Datum::Int(0)).filter(|_| numbers.is_nil()))
        .ok_or_else(|| {
            let (found, expected) = (
                String::from_iter(found.json().chars().take(100)),
                reply.expected,
            );
            format!("`{found}` is not a value of the workload, which expects {expected}")
        })
}

fn with_numbers(datum: &Datum) -> Datum {
    match datum {
        Datum::Text(text) if text.is_empty() => Datum::Nil,
        Datum::Text(text) => number_in(text),
        Datum::List(items) => items.iter().map(with_numbers).collect(),
        Datum::Map(entries) => {
            let entry = |(key, value): &(_, _)| (with_numbers(key), with_numbers(value));
            Datum::Map(entries.iter().map(entry).collect())
        }
        other => other.clone(),
    }
}

fn number_in(text: &str) -> Datum {
    let number = text.trim().trim_end_matches(PADDING).parse();
    number.map_or_else(|_| Datum::Text(text.to_owned()), Datum::Int)
}

/// An operation as the checker of its workload sees it.
pub(super) fn seen<'a>(request: &'a Request, response: Option<&'a Response>) -> Option<Seen<'a>> {
    let call = request.call()?;
    let outcome = match response {
        Some(Response::Done { .. }) => Outcome::Ok(&Datum::Nil),
        Some(Response::Found { value, .. }) if !call.is_cas() => Outcome::Ok(value),
        Some(Response::Found { .. } | Response::Mismatch) => Outcome::Failed,
        _ => Outcome::Unknown,
    };
    let is_mismatch = request.refusal(response) == Some(true);
    let seen = Seen::new(&call.op, outcome);
    Some(if is_mismatch { seen.mismatched() } else { seen })
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Request::Call(call, None) => write!(f, "{call}"),
            Request::Call(call, Some(server)) => write!(f, "{call} at {server}"),
            Request::Command(name, servers) => {
                f.write_str(name)?;
                servers.iter().try_for_each(|server| write!(f, " {server}"))
            }
        }
    }
}

impl fmt::Display for Response {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Response::Found { value, .. } if let Some((_, description)) = damage(value) => {
                write!(f, "found {description}")
            }
            Response::Found { value, .. } if value.is_nil() => f.write_str("found nothing"),
            Response::Found { value, .. } => write!(f, "found {}", value.in_words()),
            Response::Done { .. } => f.write_str("done"),
            Response::Accepted => f.write_str("accepted"),
            Response::Mismatch => f.write_str("no match"),
            Response::Refused(why) => write!(f, "refused: {why}"),
        }?;
        self.server()
            .map_or(Ok(()), |server| write!(f, " from {server}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_fill_the_reads_of_a_transaction() {
        let json = |text| Datum::from_json(text).unwrap();
        let asked = json(r#"[["append", 1, 5], ["r", 2, null]]"#);
        let done = json(r#"[["append", 1, 5], ["r", 2, [6, 7, 8]]]"#);
        assert_eq!(with_steps(&asked, json("[1, [6, 7, 8]]")), done);
        assert_eq!(with_steps(&asked, done.clone()), done);
    }

    #[test]
    fn result_gets_the_form_of_its_workload() {
        for (workload, found, expected) in [
            ("register", r#""7xx""#, Some("7")),
            ("register", r#""""#, Some("null")),
            ("register", "-1", None),
            ("g-set", r#""1, 2""#, Some("[1,2]")),
            ("g-set", r#"{"3": true}"#, Some("[3]")),
            ("g-set", "4", Some("[4]")),
            ("g-counter", "null", Some("0")),
            ("g-counter", r#""many""#, None),
            (
                "bank",
                r#"[["7", "-3"], [1, 3]]"#,
                Some(r#"{"0":0,"1":3,"2":0,"3":0,"4":0,"5":0,"6":0,"7":-3}"#),
            ),
            (
                "bank",
                r#"[null, "2"]"#,
                Some(r#"{"0":0,"1":2,"2":0,"3":0,"4":0,"5":0,"6":0,"7":0}"#),
            ),
        ] {
            let call = Call::sample(workload, "read");
            let result = understood(&call, Datum::from_json(found).unwrap());
            assert_eq!(
                result.ok().map(|it| it.json()).as_deref(),
                expected,
                "{found}"
            );
        }
    }
}
