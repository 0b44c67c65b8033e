//! Requests that a scenario writes as templates, and the expressions that say what a response means.

use std::collections::BTreeMap;
use std::sync::Arc;

use minijinja::Value;
use minijinja::value::{Serde, ValueKind};
use netsplit::{NodeId, SortedMap};
use netsplit_histories::Datum;
use netsplit_testbed::scenario::ScenarioError;
use serde_json::Map;

use super::table::{Key, Kind, Table};
use super::{Answer, Call, Io, padding};
use crate::file::place;
use crate::templates::{self, Variables, fixed};

/// The keys that the requests of all protocols have: one template, and the expressions.
pub(super) const KEYS: &[Key] = &[
    Key::new(
        "request",
        Kind::Text,
        "Method and path for HTTP; a command on each line for Redis; statements for SQL.",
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
    Key::new(
        "each",
        Kind::Text,
        "Expression for a list. The operation then returns a list, with the `value` of each `item`.",
    ),
    Key::new(
        "keep",
        Kind::Texts,
        "Expressions by name, whose values later requests of the client have under `kept`.",
    ),
];

/// The key of the protocols whose responses can go on.
pub(super) const STREAM: Key = Key::new(
    "stream",
    Kind::Flag,
    "Whether the response goes on, as that of a watch does. The operation then returns the values that have come since the last one.",
);

/// The most bytes of `padding` in one request, and in the open requests of all clients.
const MOST_PADDING: u32 = 16 << 20;
const MOST_PADDING_OF_ALL: u32 = 256 << 20;

/// The end of an operation with its text, as [`Io::end`] takes them.
pub(super) type Ending = (Answer, String);

/// The requests of a scenario, and how far a client is with them.
#[derive(Clone)]
pub(super) struct Requests {
    /// By the names of their operations.
    all: Arc<SortedMap<&'static str, Vec<Request>>>,
    /// The place of the present request among those of the open operation.
    place: usize,
    /// Whether an earlier one may have changed data.
    has_written: bool,
    kept: BTreeMap<String, Value>,
}

#[derive(Clone, Default)]
pub(super) struct Request {
    keys: Arc<Map<String, serde_json::Value>>,
    is_padded: bool,
}

/// A request with the variables of an operation.
pub(super) struct Filling {
    pub(super) request: Request,
    variables: Variables,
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
    /// Whether the request has certainly changed no data.
    pub(super) is_harmless: bool,
    /// None if the response can mean both.
    pub(super) has_swapped: Option<bool>,
    pub(super) value: Value,
}

impl Requests {
    /// Checks the templates and expressions of all requests. `response` has the variables of any response.
    pub(super) fn read(table: &Table<'_>, response: &Variables) -> Result<Requests, ScenarioError> {
        Requests::read_with(table, response, &|_| Map::new())
    }

    /// The same for a protocol with a `ready` request for an operation. The scenario can replace it, or add keys to it.
    pub(super) fn read_with(
        table: &Table<'_>,
        response: &Variables,
        ready: &dyn Fn(&Call) -> Map<String, serde_json::Value>,
    ) -> Result<Requests, ScenarioError> {
        let of_call = |call: &Call| {
            let mut all = table.requests(call.name);
            if all.iter().all(|it| !it.contains_key("request")) {
                all = vec![
                    ready(call)
                        .into_iter()
                        .chain(all.into_iter().flatten())
                        .collect(),
                ];
            }
            (call.name, Vec::from_iter(all.into_iter().map(Request::new)))
        };
        let all = SortedMap::from_iter(table.samples.iter().map(of_call));
        let kept = all.values().flatten().flat_map(|it| it.table("keep"));
        let requests = Requests {
            kept: kept.map(|(name, _)| (name.to_owned(), ().into())).collect(),
            all: Arc::new(all),
            place: 0,
            has_written: false,
        };
        let mut response = requests.with_kept(response.clone());
        response.extend(fixed([("item", Value::UNDEFINED)]));
        for (call, server) in table.all_samples() {
            for request in &requests.all[call.name] {
                let variables =
                    requests.with_kept(request.variables(call, &table.io(call, server), server));
                let checked = request.check(&variables, &response);
                checked.map_err(|(path, help)| {
                    table.invalid(&[&[call.name], &path[..]].concat(), help)
                })?;
            }
        }
        (padded(table).first()).map_or(Ok(()), |name| check_padding(table, name))?;
        Ok(requests)
    }

    /// These variables, and `kept`.
    pub(super) fn with_kept(&self, mut variables: Variables) -> Variables {
        variables.extend(fixed([("kept", Value::from_pairs(self.kept.clone()))]));
        variables
    }

    /// Turns to the first request of a new operation.
    pub(super) fn begin(&mut self) {
        (self.place, self.has_written) = (0, false);
    }

    /// The present request of the open operation, and those behind it.
    fn left(&self, io: &Io<'_>) -> &[Request] {
        let all = io.call().and_then(|call| self.all.get(call.name));
        all.and_then(|it| it.get(self.place..)).unwrap_or_default()
    }

    pub(super) fn is_last(&self, io: &Io<'_>) -> bool {
        self.left(io).len() <= 1
    }

    /// The present request of the open operation, for this server. One that comes out empty is left out, unless it is the last.
    pub(super) fn filling(&mut self, server: NodeId, io: &Io<'_>) -> Result<Filling, Ending> {
        let name = io.call().map_or("", |call| call.name);
        let request = self
            .left(io)
            .first()
            .filter(|it| !it.text("request").is_empty());
        let (request, call) = request.cloned().zip(io.call()).ok_or_else(|| {
            let help = format!("write {name} = \"...\" under [options.client]");
            (Answer::Unsupported, help)
        })?;
        let variables = self.with_kept(request.variables(call, io, server));
        let filling = Filling { request, variables };
        if self.is_last(io) || !filling.text("request")?.trim().is_empty() {
            return Ok(filling);
        }
        self.place += 1;
        self.filling(server, io)
    }

    /// Takes the response of a server. Returns whether the operation goes on with its next request; if not, it has ended.
    pub(super) fn end(&mut self, mut reading: Reading, server: NodeId, io: &mut Io<'_>) -> bool {
        let (Some(call), Some(request)) = (io.call(), self.left(io).first().cloned()) else {
            return false;
        };
        reading.variables = self.with_kept(reading.variables);
        reading.has_failed &= !self.has_written;
        let text = format!("{server} answered `{}`", reading.text);
        let answer = request.refusal(&reading, call).and_then(|refusal| {
            for (name, expression) in request.table("keep").filter(|_| refusal.is_none()) {
                let value = templates::evaluate(expression, &reading.variables);
                self.kept.insert(
                    name.to_owned(),
                    value.map_err(|why| (Answer::Mistake(Some("keep")), why))?,
                );
            }
            let is_over = refusal.is_some() || self.is_last(io);
            is_over.then(|| request.answer(&reading, call)).transpose()
        });
        match answer {
            Ok(Some(answer)) => io.end(answer, text),
            Err((mistake, why)) => io.end(mistake, format_args!("{why}, after {text}")),
            Ok(None) => {
                self.place += 1;
                self.has_written |= !reading.is_harmless;
                return true;
            }
        }
        false
    }
}

/// The operations of a scenario whose requests have `padding`.
pub(super) fn padded(table: &Table<'_>) -> Vec<&'static str> {
    let is_padded = |name: &&str| {
        let mut requests = table.requests(name).into_iter().map(Request::new);
        requests.any(|request| request.is_padded)
    };
    table.used.iter().copied().filter(is_padded).collect()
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
            keys: Arc::new(keys),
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

    pub(super) fn is_stream(&self) -> bool {
        self.keys.contains_key(STREAM.name)
    }

    /// Checks its templates with the variables of an operation, and its expressions with those of a response. The error has the path
    /// of the key.
    fn check(
        &self,
        variables: &Variables,
        response: &Variables,
    ) -> Result<(), (Vec<&str>, String)> {
        for (path, template) in self.templates() {
            templates::render(template, variables).map_err(|help| (path, help))?;
        }
        let own = KEYS[1..]
            .iter()
            .map(|key| (vec![key.name], self.text(key.name)));
        for (path, text) in own.chain(
            self.table("keep")
                .map(|(name, text)| (vec!["keep", name], text)),
        ) {
            let checked = match text {
                "" => Ok(()),
                _ if text.contains("{{") => {
                    Err("write an expression without braces, such as \"json.value\"".to_owned())
                }
                _ => templates::check_expression(text, response),
            };
            checked.map_err(|help| (path, help))?;
        }
        match self.is_stream() && self.text("each").is_empty() && self.text("value").is_empty() {
            true => Err((
                vec!["stream"],
                "say with `value` or `each` what a message of the stream holds".to_owned(),
            )),
            false => Ok(()),
        }
    }

    /// Its templates, each with the path of its key.
    fn templates(&self) -> Vec<(Vec<&str>, &str)> {
        let mut all = Vec::new();
        for (key, value) in &*self.keys {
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
            variables.extend(fixed([
                ("value", Serde(value).into()),
                ("padding", padding(bytes as usize).into()),
            ]));
        }
        variables
    }

    /// The value of one of its expressions, if it has that.
    fn evaluate(&self, key: &'static str, variables: &Variables) -> Result<Option<Value>, Ending> {
        let text = Some(self.text(key)).filter(|text| !text.is_empty());
        let value = text.map(|text| templates::evaluate(text, variables));
        value
            .transpose()
            .map_err(|why| (Answer::Mistake(Some(key)), why))
    }

    fn holds(&self, key: &'static str, variables: &Variables) -> Result<Option<bool>, Ending> {
        Ok(self.evaluate(key, variables)?.map(|it| it.is_true()))
    }

    /// The `value` of each item of `each`, if it has that key.
    fn each(&self, variables: &Variables) -> Result<Option<Vec<Datum>>, Ending> {
        let Some(list) = self.evaluate("each", variables)? else {
            return Ok(None);
        };
        let mut variables = variables.clone();
        let value = |item: Value| {
            variables.extend(fixed([("item", item.clone())]));
            Ok(datum(&self.evaluate("value", &variables)?.unwrap_or(item)))
        };
        let items = list.try_iter().into_iter().flatten();
        items.map(value).collect::<Result<_, _>>().map(Some)
    }

    /// The values in a message of a stream; none if it says that the stream has failed.
    pub(super) fn items(&self, message: &Variables) -> Result<Option<Vec<Datum>>, Ending> {
        if self.holds("failed", message)? == Some(true) {
            return Ok(None);
        }
        let one = || {
            Ok(Vec::from_iter(
                self.evaluate("value", message)?
                    .iter()
                    .map(datum)
                    .filter(|it| !it.is_nil()),
            ))
        };
        self.each(message)?.map_or_else(one, Ok).map(Some)
    }

    /// How the operation ends, unless the server has done the request. The error is that of an expression.
    fn refusal(&self, reading: &Reading, call: &Call) -> Result<Option<Answer>, Ending> {
        // An expression for `failed` can claim what counts as a success otherwise.
        if self
            .holds("failed", &reading.variables)?
            .unwrap_or(reading.has_failed)
        {
            return Ok(Some(Answer::Failed));
        }
        Ok(
            match self
                .holds("ok", &reading.variables)?
                .unwrap_or(reading.is_ok)
            {
                true => None,
                false if call.is_read() => Some(Answer::Failed),
                false if reading.is_accepted => Some(Answer::Accepted),
                false => Some(Answer::Unknown),
            },
        )
    }

    /// What a response means.
    pub(super) fn answer(&self, reading: &Reading, call: &Call) -> Result<Answer, Ending> {
        let variables = &reading.variables;
        let value = || self.evaluate("value", variables);
        Ok(match self.refusal(reading, call)? {
            Some(answer) => answer,
            None if call.is_cas() => {
                match self.holds("swapped", variables)?.or(reading.has_swapped) {
                    Some(true) => Answer::Done(Datum::Nil),
                    Some(false) => Answer::Mismatch(value()?.as_ref().map(datum)),
                    None => Answer::Accepted,
                }
            }
            None if call.returns_value() => Answer::Done(match self.each(variables)? {
                Some(items) => Datum::List(items),
                None => datum(value()?.as_ref().unwrap_or(&reading.value)),
            }),
            None => Answer::Done(Datum::Nil),
        })
    }
}

impl Filling {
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
