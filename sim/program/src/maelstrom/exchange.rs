//! An operation as Maelstrom's request, and the strict reading of its reply. Each error says what was expected.
//!
//! The workload names the type and the fields of both: see [`Operation`].

use std::fmt;

use netsplit::{OpKind, Outcome};
use netsplit_histories::{Datum, Op};
use netsplit_workloads::{Operation, Seen};

use super::body::{Body, KEY_DOES_NOT_EXIST, PRECONDITION_FAILED, is_definite};
use super::consumer::Offsets;
use crate::text::{joined, printable};

/// The most characters of a result that a trace shows.
const MAX_TEXT: usize = 100_000;

/// An operation of a client at one node.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Request {
    pub(super) node: u32,
    pub(super) op: Op,
    /// The offsets from which a `poll` reads.
    pub(super) offsets: Offsets,
    /// Whether an `assign` has its client poll from the beginning.
    pub(super) rewinds: bool,
    pub(super) is_final: bool,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Response {
    Done,
    /// The result, as the history has it.
    Found(Datum),
    /// Error 20 or 22 about a key. It is a right answer, but Maelstrom counts the operation as failed.
    Refused(i64),
    /// The result of a `poll`, and the outcome of the commit that followed it.
    Committed(Datum, Outcome<()>),
}

impl Request {
    pub(super) fn new(node: u32, op: Op) -> Request {
        Request {
            node,
            op,
            offsets: Vec::new(),
            rewinds: false,
            is_final: false,
        }
    }

    /// The fields of its message but `type` and `msg_id`.
    pub(super) fn fields(&self, operation: &Operation) -> Vec<(&'static str, Datum)> {
        let mut fields = Vec::from_iter(self.op.key.map(|key| ("key", key.into())));
        fields.extend(operation.request_fields(&self.op));
        if !self.offsets.is_empty() {
            fields.push(offsets_field(&self.offsets));
        }
        fields
    }
}

/// The field `offsets` of a poll or a commit.
pub(super) fn offsets_field(offsets: &Offsets) -> (&'static str, Datum) {
    let entries = offsets.iter().map(|it| (it.0.into(), it.1.into()));
    ("offsets", Datum::Map(entries.collect()))
}

/// The outcome of an operation that got an error as its reply.
pub(super) fn outcome_of_error(op: &Op, kind: OpKind, code: i64) -> Outcome<Response> {
    let reads_key = kind == OpKind::Read && op.key.is_some();
    match (op.f, code) {
        (_, KEY_DOES_NOT_EXIST) if reads_key => Outcome::Ok(Response::Refused(code)),
        ("cas", KEY_DOES_NOT_EXIST | PRECONDITION_FAILED) => Outcome::Ok(Response::Refused(code)),
        _ if is_definite(code) => Outcome::Failed,
        _ => Outcome::Unknown,
    }
}

/// Checks that a body is the reply to a request of the type `kind`, and has no other field than this one.
pub(super) fn check_form(body: &Body<'_>, kind: &str, field: Option<&str>) -> Result<(), String> {
    if !body.is_ok_of(kind) {
        return Err(format!("the `type` \"{kind}_ok\" or \"error\""));
    }
    if body.text("msg_id").is_some() && body.get::<i128>("msg_id").is_none() {
        return Err("an integer as `msg_id`, or none".to_owned());
    }
    let is_known =
        |key: &&str| ["type", "in_reply_to", "msg_id"].contains(key) || field == Some(key);
    match body.keys().find(|key| !is_known(key)) {
        Some(extra) => Err(format!("no field `{}`", printable(extra, 40))),
        None => Ok(()),
    }
}

/// The result of an operation, from a reply that is no error.
pub(super) fn result(operation: &Operation, op: &Op, body: &Body<'_>) -> Result<Response, String> {
    check_form(
        body,
        operation.message_type(),
        operation.reply.map(|it| it.field),
    )?;
    let Some(reply) = operation.reply else {
        return Ok(Response::Done);
    };
    let result = body
        .datum(reply.field)
        .and_then(|found| (reply.read)(op, found))
        .map(Response::Found);
    result.ok_or_else(|| format!("`{}` with {}", reply.field, reply.expected))
}

/// An operation as its workload sees it, and as `history.edn` has it.
pub(super) fn view<'a>(request: &'a Request, response: Option<&'a Response>) -> Option<Seen<'a>> {
    static NIL: Datum = Datum::Nil;
    let op = &request.op;
    let outcome = match response {
        None => Outcome::Unknown,
        Some(Response::Refused(_)) if op.f == "cas" => Outcome::Failed,
        // A read that finds no key counts as a read of nil, where Maelstrom ignores it. So a node that forgets a key is found.
        Some(Response::Refused(_) | Response::Done) => Outcome::Ok(&NIL),
        Some(Response::Found(result) | Response::Committed(result, _)) => Outcome::Ok(result),
    };
    let offsets = match response {
        Some(Response::Found(all)) if op.f == "assign" => Some(("committed", all.clone())),
        Some(Response::Committed(_, Outcome::Ok(()))) => Some(("commit", Datum::Keyword("ok"))),
        Some(Response::Committed(_, Outcome::Failed)) => Some(("commit", Datum::Keyword("fail"))),
        Some(Response::Committed(..)) => Some(("commit", Datum::Keyword("info"))),
        _ => None,
    };
    let rewinds = request.rewinds.then(|| ("seek-to-beginning?", true.into()));
    let node = request
        .is_final
        .then(|| ("node", Datum::Text(format!("n{}", request.node))));
    let parts = rewinds.into_iter().chain(offsets).chain(node).collect();
    let seen = Seen { op, outcome, parts };
    Some(match response {
        Some(Response::Refused(PRECONDITION_FAILED)) => seen.mismatched(),
        _ => seen,
    })
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let offsets = self
            .offsets
            .iter()
            .map(|(key, offset)| format!(" k{key}@{offset}"));
        write!(f, "{}{} at n{}", self.op, joined(offsets, ""), self.node)
    }
}

impl fmt::Display for Response {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Response::Done => f.write_str("done"),
            Response::Found(result) | Response::Committed(result, _) => {
                f.write_str(&printable(result.in_words(), MAX_TEXT))
            }
            Response::Refused(KEY_DOES_NOT_EXIST) => f.write_str("no such key"),
            Response::Refused(_) => f.write_str("precondition failed"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reply_has_its_fields_and_no_others() {
        let workload = netsplit_workloads::find("broadcast").unwrap();
        let (operation, op) = (
            workload.operation("read").unwrap(),
            &workload.final_reads(None)[0],
        );
        let read = |fields| {
            let body = format!(r#"{{"type":"read_ok","in_reply_to":1{fields}}}"#);
            result(operation, op, &Body::of(&body)).map(|it| it.to_string())
        };
        assert_eq!(read(r#","messages":[2,1],"msg_id":9"#).unwrap(), "[2 1]");
        assert_eq!(read(r#","messages":null"#).unwrap(), "[]");
        assert_eq!(read(r#","messages":[],"x":1"#).unwrap_err(), "no field `x`");
        for wrong in ["", r#","messages":["1"]"#, r#","messages":[],"msg_id":"a""#] {
            assert!(read(wrong).is_err(), "{wrong}");
        }
    }
}
