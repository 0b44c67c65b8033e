//! Requests that a scenario writes as templates, and the expressions that say what a response means.

use std::collections::BTreeMap;
use std::sync::Arc;

use minijinja::Value;
use minijinja::value::{Serde, ValueKind};
use netsplit::NodeId;
use netsplit_histories::Datum;
use netsplit_testbed::scenario::ScenarioError;
use serde_json::Map;

use super::table::{Key, Kind, Table};
use super::{Answer, Call, Io, PADDING};
use crate::file::place;
use crate::templates::{self, Variables, fixed};

/// The keys that the requests of all protocols have: one template, and the expressions.
pub(super) const KEYS: &[Key] = &[
    Key::new(
        "request",
        Kind::Text,
        "Method and path for HTTP; a command on each line for Redis.",
    ),
    Key::new(
        "value",
        Kind::Text,
        "Expression for the value that the operation returns.",
    ),
    Key::new(
        "ok",
        Kind::Text,
        "Expression for whether the server has done the request.",
    ),
    Key::new(
        "failed",
        Kind::Text,
        "Expression for whether it certainly has not.",
    ),
    Key::new(
        "swapped",
        Kind::Text,
        "Expression for whether a `cas` has written.",
    ),
];

/// The most bytes of `padding` in one request, and in the open requests of all clients.
const MOST_PADDING: u32 = 16 << 20;
const MOST_PADDING_OF_ALL: u32 = 256 << 20;

/// The end of an operation with its text, as [`Io::end`] takes them.
pub(super) type Ending = (Answer, String);

/// The requests of a scenario, by the names of their operations.
#[derive(Clone)]
pub(super) struct Requests(Arc<BTreeMap<&'static str, Request>>);

#[derive(Default)]
pub(super) struct Request {
    keys: Map<String, serde_json::Value>,
    is_padded: bool,
}

/// A request with the variables of an operation.
pub(super) struct Filling<'a> {
    pub(super) request: &'a Request,
    pub(super) variables: Variables,
}

/// A response as expressions see it, and what it means where the scenario has none.
#[derive(Default)]
pub(super) struct Reading {
    pub(super) variables: Variables,
    /// The response in a line.
    pub(super) text: String,
    pub(super) is_ok: bool,
    /// Whether the server has served a write without saying that it is done.
    pub(super) is_accepted: bool,
    pub(super) has_failed: bool,
    /// None if the response can mean both.
    pub(super) has_swapped: Option<bool>,
    pub(super) value: Value,
}

impl Requests {
    /// Checks the templates and expressions of all requests. `response` has the variables of any response.
    pub(super) fn read(table: &Table<'_>, response: &Variables) -> Result<Requests, ScenarioError> {
        let request = |call: &Call| (call.name, Request::new(table.request(call.name)));
        let requests = BTreeMap::from_iter(table.samples.iter().map(request));
        for (call, server) in table.all_samples() {
            let request = &requests[call.name];
            let wrong = |path: &[&str], help| table.invalid(&[&[call.name], path].concat(), help);
            let variables = request.variables(call, &table.io(call, server), server);
            for (path, template) in request.templates() {
                templates::render(template, &variables).map_err(|help| wrong(&path, help))?;
            }
            for key in &KEYS[1..] {
                let checked = match request.text(key.name) {
                    "" => Ok(()),
                    text if text.contains("{{") => {
                        Err("write an expression without braces, such as \"json.value\"".to_owned())
                    }
                    text => templates::check_expression(text, response),
                };
                checked.map_err(|help| wrong(&[key.name], help))?;
            }
        }
        let padded = table.used.iter().find(|name| requests[*name].is_padded);
        padded.map_or(Ok(()), |name| check_padding(table, name))?;
        Ok(Requests(Arc::new(requests)))
    }

    /// The request of the open operation, for this server.
    pub(super) fn filling(&self, server: NodeId, io: &Io<'_>) -> Result<Filling<'_>, Ending> {
        let name = io.call().map_or("", |call| call.name);
        let request = self.0.get(name).filter(|it| !it.text("request").is_empty());
        let (request, call) = request.zip(io.call()).ok_or_else(|| {
            let help = format!("write {name} = \"...\" under [options.client]");
            (Answer::Unsupported, help)
        })?;
        let variables = request.variables(call, io, server);
        Ok(Filling { request, variables })
    }

    /// Ends the open operation with the response of a server.
    pub(super) fn end(&self, reading: &Reading, server: NodeId, io: &mut Io<'_>) {
        let Some(call) = io.call() else { return };
        let text = format!("{server} answered `{}`", reading.text);
        match self.0[call.name].answer(reading, call) {
            Ok(answer) => io.end(answer, text),
            Err((mistake, why)) => io.end(mistake, format_args!("{why}, after {text}")),
        }
    }
}

/// Checks that the padded values of an operation fit into memory.
fn check_padding(table: &Table<'_>, operation: &str) -> Result<(), ScenarioError> {
    let (source, workload) = (table.source, &table.setup.workload);
    let most = MOST_PADDING.min(MOST_PADDING_OF_ALL / workload.clients.max(1));
    let key = match table.setup.largest_value() {
        largest if largest <= most => return Ok(()),
        _ if workload.value_bytes > most => "value",
        _ => "other_values",
    };
    let message = format!("values of this size are too large for the `padding` of `{operation}`");
    let error = ScenarioError::new(source, place(source, &["workload", key]), message);
    Err(error.help(format!("at most {}KiB with these clients", most >> 10)))
}

impl Request {
    pub(super) fn new(keys: Map<String, serde_json::Value>) -> Request {
        let mut request = Request {
            keys,
            is_padded: false,
        };
        let mut all = request.templates().into_iter();
        request.is_padded = all.any(|(_, template)| templates::uses(template, "padding"));
        request
    }

    fn text(&self, key: &str) -> &str {
        (self.keys.get(key).and_then(|it| it.as_str())).unwrap_or_default()
    }

    /// The entries of a key that is a table of texts.
    pub(super) fn table(&self, key: &str) -> impl Iterator<Item = (&str, &str)> {
        let entries = self.keys.get(key).and_then(|it| it.as_object());
        let entries = entries.into_iter().flatten();
        entries.filter_map(|(name, text)| Some((name.as_str(), text.as_str()?)))
    }

    /// Its templates, each with the path of its key.
    fn templates(&self) -> Vec<(Vec<&str>, &str)> {
        let mut all = Vec::new();
        for (key, value) in &self.keys {
            if KEYS[1..].iter().all(|expression| expression.name != key) {
                all.extend(value.as_str().map(|text| (vec![key.as_str()], text)));
                all.extend(
                    self.table(key)
                        .map(|(name, text)| (vec![key.as_str(), name], text)),
                );
            }
        }
        all
    }

    fn variables(&self, call: &Call, io: &Io<'_>, server: NodeId) -> Variables {
        let (old, value) = call.values();
        let mut variables = fixed([("node", io.nodes[&server].value())]);
        variables.extend(fixed(
            call.op.key.map(|key| ("key", format!("k{key}").into())),
        ));
        variables.extend(fixed(old.map(|old| ("old", Serde(old).into()))));
        if !value.is_nil() {
            let bytes = if self.is_padded { call.bytes } else { 0 };
            let padding = PADDING.to_string().repeat(bytes as usize);
            variables.extend(fixed([
                ("value", Serde(value).into()),
                ("padding", padding.into()),
            ]));
        }
        variables
    }

    /// What a response means. The error is that of an expression.
    pub(super) fn answer(&self, reading: &Reading, call: &Call) -> Result<Answer, Ending> {
        let written = |key: &'static str| {
            let text = Some(self.text(key)).filter(|text| !text.is_empty());
            let value = text.map(|text| templates::evaluate(text, &reading.variables));
            value
                .transpose()
                .map_err(|why| (Answer::Mistake(Some(key)), why))
        };
        let holds = |key| written(key).map(|value| value.map(|it| it.is_true()));
        // An expression for `failed` can claim what counts as a success otherwise.
        if holds("failed")?.unwrap_or(reading.has_failed) {
            return Ok(Answer::Failed);
        }
        Ok(match holds("ok")?.unwrap_or(reading.is_ok) {
            false if call.is_read() => Answer::Failed,
            false if reading.is_accepted => Answer::Accepted,
            false => Answer::Unknown,
            true if call.is_cas() => match holds("swapped")?.or(reading.has_swapped) {
                Some(true) => Answer::Done(Datum::Nil),
                Some(false) => Answer::Mismatch(written("value")?.as_ref().map(datum)),
                None => Answer::Accepted,
            },
            true if call.returns_value() => {
                let value = datum(written("value")?.as_ref().unwrap_or(&reading.value));
                Answer::Done(with_steps(&call.op.value, value))
            }
            true => Answer::Done(Datum::Nil),
        })
    }
}

impl Filling<'_> {
    /// The template under a key, filled in.
    pub(super) fn text(&self, key: &'static str) -> Result<String, Ending> {
        self.fill(key, self.request.text(key))
    }

    pub(super) fn fill(&self, key: &'static str, template: &str) -> Result<String, Ending> {
        templates::fill(template, &self.variables).map_err(|why| (Answer::Mistake(Some(key)), why))
    }
}

fn datum(value: &Value) -> Datum {
    let items = || value.try_iter().into_iter().flatten();
    match value.kind() {
        ValueKind::None | ValueKind::Undefined => Datum::Nil,
        ValueKind::Seq | ValueKind::Iterable => items().map(|item| datum(&item)).collect(),
        ValueKind::Map => {
            let entry = |key| {
                (
                    datum(&key),
                    datum(&value.get_item(&key).unwrap_or_default()),
                )
            };
            Datum::Map(items().map(entry).collect())
        }
        ValueKind::String => Datum::Text(value.to_string()),
        ValueKind::Number if value.as_i64().is_some() => value.as_i64().into(),
        _ => Datum::Plain(value.to_string().to_lowercase()),
    }
}

/// The steps of a transaction in Jepsen's shape, such as `[[:append 3 1] [:r 4 nil]]`; none for any other value.
pub(crate) fn steps(value: &Datum) -> Option<&[Datum]> {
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
