//! An eventually consistent counter at each key, which clients raise and lower.
//!
//! Reads are free until the replicas have converged. Then each replica is read, and must show the sum of the acknowledged adds and of
//! some of those whose outcome is unknown. All must show the same sum.

use std::fmt;

use netsplit::hash::mix;
use netsplit::kv::Key;
use netsplit::{CustomGuarantee, Mode, NodeId, OpArgs, OpKind, Operation, Protocol};
use netsplit_checkers::eventual_counter::{self, Input, Output};
use netsplit_checkers::{self as checkers, Findings};
use serde::{Deserialize, Serialize};

use super::{RunNames, Translation, from_final_checker};

/// Largest amount of an add. With small amounts a lost add and a lost subtraction would often cancel.
const MAX_AMOUNT: u64 = 100;

/// Request of a client.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request {
    /// Adds an amount, which may be negative, to the counter at a key. A client that repeats it has to say so, as by the id of its
    /// operation: it must count once.
    Add(Key, i64),
    /// Reads the counter, at any server.
    Read(Key),
    /// Reads the counter at this server, and at no other.
    ReadAt(Key, NodeId),
}

/// Response to a client.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Response {
    /// The amount was added.
    Added,
    /// The value of the counter, which begins at 0.
    Sum(i64),
}

impl Request {
    /// Key of the counter.
    pub fn key(&self) -> Key {
        match self {
            Request::Add(key, _) | Request::Read(key) | Request::ReadAt(key, _) => *key,
        }
    }

    /// The server that the client has to ask; `None` if any will do.
    pub fn server(&self) -> Option<NodeId> {
        match self {
            Request::ReadAt(_, server) => Some(*server),
            Request::Add(..) | Request::Read(_) => None,
        }
    }
}

/// Operations `read`, `add` and `subtract`, for modes whose requests include these.
///
/// A counter that only grows takes the first two: `counter::operations().split_at(2).0`.
pub const fn operations<M: Mode<Request: From<Request>>>() -> [Operation<M>; 3] {
    [
        Operation::new("read", "read a counter", OpKind::Read, |_, args| {
            Request::Read(args.key).into()
        }),
        Operation::new("add", "raise a counter", OpKind::Write, |_, args| {
            Request::Add(args.key, amount(args)).into()
        }),
        Operation::new("subtract", "lower a counter", OpKind::Write, |_, args| {
            Request::Add(args.key, -amount(args)).into()
        }),
    ]
}

fn amount(args: OpArgs) -> i64 {
    (1 + mix(args.value.name) % MAX_AMOUNT) as i64
}

/// The guarantee `eventual_counter` for a mode with these requests and responses. The final reads are a [`Request::ReadAt`] for every
/// key and server.
pub fn guarantee<P: Protocol<Request = Request, Response = Response>>() -> CustomGuarantee<P> {
    guarantee_with_view(|request: &Request, response| Some((*request, response.copied())))
        .with_final_reads(|key, server| Some(Request::ReadAt(key, server)))
}

/// The same for other requests and responses, which `view` translates. Add [`CustomGuarantee::with_final_reads`], or only one replica
/// of each key is read at the end.
pub fn guarantee_with_view<P: Protocol>(
    view: impl Fn(&P::Request, Option<&P::Response>) -> Option<(Request, Option<Response>)>
    + Send
    + Sync
    + 'static,
) -> CustomGuarantee<P> {
    let view = move |request: &_, response: Option<&_>| {
        let (request, response) = view(request, response)?;
        Some(translate(request, response).of_object(request.key().0.into()))
    };
    let about = "every replica of a counter ends with the sum of the acknowledged adds";
    from_final_checker("eventual_counter", about, view, check)
}

fn translate(request: Request, response: Option<Response>) -> Translation<Input, Output> {
    let input = match request {
        Request::Add(_, amount) => Input::Add(amount),
        Request::Read(_) | Request::ReadAt(..) => Input::Read,
    };
    match (input, response) {
        (_, None) => Translation::new(input, None),
        (Input::Add(_), Some(Response::Added)) => Translation::new(input, Some(0)),
        (Input::Add(_), Some(_)) => Translation::malformed(input, "`Added`"),
        (_, Some(Response::Sum(sum))) => Translation::new(input, Some(sum)),
        (_, Some(_)) => Translation::malformed(input, "`Sum`"),
    }
}

fn check(mut history: Vec<checkers::Operation<Input, Output>>, names: &RunNames) -> Findings {
    names.mark_final_reads(&mut history, Input::Read, Input::FinalRead);
    let mut options = eventual_counter::Options::default();
    options.agree = true;
    eventual_counter::check(&history, &options, names)
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Request::Add(key, amount) => write!(f, "add {key} {amount:+}"),
            Request::Read(key) => write!(f, "read {key}"),
            Request::ReadAt(key, server) => write!(f, "read {key} at {server}"),
        }
    }
}

impl fmt::Display for Response {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Response::Added => f.write_str("added"),
            Response::Sum(sum) => write!(f, "{sum}"),
        }
    }
}
