//! An eventually consistent set at each key, to which clients add unique elements.
//!
//! Reads may be stale until the replicas have converged. Then each replica is read, and must have every element that was acknowledged
//! or that any read has shown. No read may show an element twice, or one that nobody added, or whose add has failed.

use std::fmt;

use netsplit::kv::{Key, Value};
use netsplit::{CustomGuarantee, Mode, NodeId, OpKind, Operation, Protocol};
use netsplit_checkers::set_full::{self, Input, Output};
use netsplit_checkers::{self as checkers, Findings};
use serde::{Deserialize, Serialize};

use super::{RunNames, Translation, from_checker};

/// Request of a client.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request {
    /// Adds an element to the set at a key.
    Add(Key, Value),
    /// Reads the set, at any server.
    Read(Key),
    /// Reads the set at this server, and at no other.
    ReadAt(Key, NodeId),
}

/// Response to a client.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Response {
    /// The element was added.
    Added,
    /// The elements of the set, in any order.
    Elements(Vec<Value>),
}

impl Request {
    /// Key of the set.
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

/// Operations `read` and `add`, for modes whose requests include these.
pub const fn operations<M: Mode<Request: From<Request>>>() -> [Operation<M>; 2] {
    [
        Operation::new("read", "read a set", OpKind::Read, |_, args| {
            Request::Read(args.key).into()
        }),
        Operation::new(
            "add",
            "add a new element to a set",
            OpKind::Write,
            |_, args| Request::Add(args.key, args.value).into(),
        ),
    ]
}

/// The guarantee `eventual_set` for a mode with these requests and responses. The final reads are a [`Request::ReadAt`] for every
/// key and server.
pub fn guarantee<P: Protocol<Request = Request, Response = Response>>() -> CustomGuarantee<P> {
    guarantee_with_view(|request: &Request, response| Some((*request, response.cloned())))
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
    let about = "every replica of a set ends with all acknowledged elements, and none shows one that was not added";
    from_checker("eventual_set", about, view, check).eventual()
}

fn translate(request: Request, response: Option<Response>) -> Translation<Input, Output> {
    let input = match request {
        Request::Add(_, element) => Input::Add(element.name),
        Request::Read(_) | Request::ReadAt(..) => Input::Read,
    };
    match (input, response) {
        (_, None) => Translation::new(input, None),
        (Input::Add(_), Some(Response::Added)) => Translation::new(input, Some(Vec::new())),
        (Input::Add(_), Some(_)) => Translation::malformed(input, "`Added`"),
        (_, Some(Response::Elements(elements))) => {
            Translation::new(input, Some(elements.iter().map(|it| it.name).collect()))
        }
        (_, Some(_)) => Translation::malformed(input, "`Elements`"),
    }
}

fn check(mut history: Vec<checkers::Operation<Input, Output>>, names: &RunNames) -> Findings {
    names.mark_final_reads(&mut history, Input::Read, Input::FinalRead);
    let mut options = set_full::Options::default();
    (options.strict, options.replicas_agree) = (true, true);
    options.is_prefix = !names.is_complete();
    set_full::check(&history, &options, names)
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Request::Add(key, element) => write!(f, "add {key} {element}"),
            Request::Read(key) => write!(f, "read {key}"),
            Request::ReadAt(key, server) => write!(f, "read {key} at {server}"),
        }
    }
}

impl fmt::Display for Response {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Response::Added => f.write_str("added"),
            Response::Elements(elements) => write!(f, "{{{}}}", super::joined(elements, " ")),
        }
    }
}

#[cfg(test)]
mod tests {
    use netsplit::custom_guarantee::{Position, Verdict};
    use netsplit::{ClientHistory, ClientOperation, Never, OpId, Outcome, Time};

    use super::*;

    #[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
    struct Sets;

    impl Protocol for Sets {
        type Message = Never;
        type Timer = ();
        type Record = Never;
        type Request = Request;
        type Response = Response;
        type Note = Never;
        type Options = ();
    }

    const ELEMENT: Value = Value { name: 1, bytes: 8 };

    /// Verdict on an add, and then reads that are final or not, and have the element or not.
    fn verdict(added: Outcome<&Response>, reads: &[(bool, bool)], is_complete: bool) -> Verdict {
        let (add, read) = (Request::Add(Key(0), ELEMENT), Request::Read(Key(0)));
        let responses = [vec![], vec![ELEMENT]].map(Response::Elements);
        let reads = reads.iter();
        let reads = reads.map(|it| (&read, Outcome::Ok(&responses[usize::from(it.1)]), it.0));
        let all = [(&add, added, false)].into_iter().chain(reads).zip(0..);
        let operations = all.map(|((request, outcome, is_final), id)| {
            let at = |order: u32| Position::new(order.into(), Time::ZERO);
            let mut it = ClientOperation::new(OpId(id), NodeId::client(1), request, at(2 * id));
            (it.outcome, it.ended, it.is_final_read) = (outcome, Some(at(2 * id + 1)), is_final);
            it
        });
        let history = ClientHistory::new(operations.collect(), is_complete);
        guarantee::<Sets>().check(&history).verdict
    }

    #[test]
    fn stale_last_read_convicts_only_if_it_is_final() {
        let added = || Outcome::Ok(&Response::Added);
        assert_eq!(verdict(added(), &[(false, false)], false), Verdict::Holds);
        let unread = verdict(added(), &[(false, false)], true);
        assert!(matches!(unread, Verdict::Unknown(_)), "{unread:?}");
        let lost = verdict(added(), &[(true, false), (true, true)], true);
        assert!(matches!(lost, Verdict::Violated { .. }), "{lost:?}");
    }

    #[test]
    fn unknown_add_reaches_all_replicas_or_none() {
        for (first, second) in [(false, false), (false, true), (true, false), (true, true)] {
            let verdict = verdict(Outcome::Unknown, &[(true, first), (true, second)], true);
            assert_eq!(verdict == Verdict::Holds, first == second, "{verdict:?}");
        }
    }
}
