//! A client with code: a program that takes operations as JSON lines, in the envelope and with the errors of Maelstrom.

use minijinja::value::Serde;
use netsplit::{NodeId, Outcome};
use serde_json::{Value, json};

use super::Answer;
use super::meaning::Values;
use crate::output::{Lines, each_line};
use crate::system::description::Description;
use crate::system::operation::{Request, Response};
use crate::text::printable;

/// The sender of all operations.
const DRIVER: &str = "c0";
const INIT_ID: u64 = 1;

/// Maelstrom's codes for a key that does not exist, and for a `cas` that does not match.
const KEY_DOES_NOT_EXIST: u64 = 20;
const PRECONDITION_FAILED: u64 = 22;
/// Those of its other codes after which an operation is certainly not done.
const DEFINITE_ERRORS: [u64; 7] = [1, 10, 11, 12, 14, 21, 30];

/// The conversation with one life of the program.
pub(super) struct Conversation {
    me: NodeId,
    stdout: Lines,
    pub(super) is_initialised: bool,
    last_id: u64,
    /// The operation that has no answer, and its line until the program is initialised.
    open: Option<(Request, Option<String>)>,
    /// What the program has yet to be given.
    pub(super) input: String,
    /// The last operation, in a line.
    pub(super) sent: String,
}

impl Conversation {
    pub(super) fn new(system: &Description, me: NodeId) -> Conversation {
        let mut conversation = Conversation {
            me,
            stdout: Lines::default(),
            is_initialised: false,
            last_id: INIT_ID,
            open: None,
            input: String::new(),
            sent: String::new(),
        };
        let body =
            json!({ "type": "init", "msg_id": INIT_ID, "node_id": me, "node_ids": system.asked });
        conversation.input = conversation.line(&body);
        conversation
    }

    fn line(&self, body: &Value) -> String {
        format!(
            "{}\n",
            json!({ "src": DRIVER, "dest": self.me, "body": body })
        )
    }

    pub(super) fn begin(&mut self, request: Request, server: NodeId) {
        self.last_id += 1;
        let (number, old) = (request.number(), request.old());
        let mut body = match (request.operation().unwrap_or_default(), &request) {
            ("get", _) => json!({ "type": "read" }),
            ("put", _) => json!({ "type": "write", "value": number }),
            ("cas", _) => json!({ "type": "cas", "from": old, "to": number }),
            ("add", Request::Increase(..)) => json!({ "type": "add", "delta": number }),
            ("add", _) => json!({ "type": "add", "element": number }),
            (other, _) => json!({ "type": other }),
        };
        body["key"] = json!(request.key().map(|it| it.to_string()));
        (body["node"], body["msg_id"]) = (json!(server), json!(self.last_id));
        self.sent = body.to_string();
        self.open = Some((request, Some(self.line(&body))));
        self.hand_over();
    }

    fn hand_over(&mut self) {
        if let (Some((_, line)), true) = (&mut self.open, self.is_initialised) {
            self.input.extend(line.take());
        }
    }

    /// Ends the operation without an answer. It has certainly failed if the program never got it.
    pub(super) fn give_up(&mut self, why: String) -> Option<Answer> {
        let (_, unsent) = self.open.take()?;
        Some(Answer::Missing(
            unsent.map_or(Outcome::Unknown, |_| Outcome::Failed),
            why,
        ))
    }

    pub(super) fn read(&mut self, stdout: Vec<u8>, values: Values) -> Option<Answer> {
        let mut answer = None;
        for line in each_line(&self.stdout.complete(stdout)).filter(|it| !it.is_empty()) {
            let text = format!("its program wrote `{}`", printable(line, 200));
            let message = serde_json::from_slice::<Value>(line).unwrap_or_default();
            let body = &message["body"];
            match body["in_reply_to"].as_u64() {
                None => {
                    return Some(Answer::Invalid(format!(
                        "{text}, which is no JSON with `body.in_reply_to`. A log belongs on stderr"
                    )));
                }
                Some(INIT_ID) => self.is_initialised = true,
                Some(id) if id == self.last_id => {
                    answer = answer.or(self.open.take().map(|(request, _)| {
                        match outcome(&request, body, values) {
                            Ok(outcome) => Answer::Ended(outcome, text),
                            Err(why) => Answer::Invalid(format!("{text}, and {why}")),
                        }
                    }));
                }
                Some(_) => {}
            }
        }
        self.hand_over();
        answer
    }
}

fn outcome(request: &Request, body: &Value, values: Values) -> Result<Outcome<Response>, String> {
    let (operation, kind) = (
        request.operation().unwrap_or_default(),
        body["type"].as_str().unwrap_or_default(),
    );
    let expected = match operation {
        "get" => "read",
        "put" => "write",
        other => other,
    };
    let found = |value: &Value| values.read(&Serde(value).into());
    Ok(Outcome::Ok(
        match (operation, body["code"].as_u64().filter(|_| kind == "error")) {
            ("get", Some(KEY_DOES_NOT_EXIST)) => found(&Value::Null)?,
            ("delete", Some(KEY_DOES_NOT_EXIST)) => Response::Done,
            ("cas", Some(KEY_DOES_NOT_EXIST | PRECONDITION_FAILED)) => Response::Mismatch,
            (_, Some(code)) if DEFINITE_ERRORS.contains(&code) => return Ok(Outcome::Failed),
            (_, Some(_)) => return Ok(Outcome::Unknown),
            _ if kind.strip_suffix("_ok") != Some(expected) => {
                return Err(format!(
                    "its type is neither `{expected}_ok`, nor `error` with a `code`"
                ));
            }
            ("get", None) => found(body.get("value").ok_or("it has no `value`")?)?,
            _ => Response::Done,
        },
    ))
}
