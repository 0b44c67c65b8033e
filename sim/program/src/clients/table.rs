//! The keys under `[options.client]`: their checks and their schema. Each client brings its own.

use std::collections::BTreeMap;

use netsplit::{NodeId, Now, OpId, Time};
use netsplit_testbed::Source;
use netsplit_testbed::scenario::{ScenarioError, Setup};
use netsplit_testbed::world::director::Orders;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};

use super::driver::{self, DriverStart, Drivers};
use super::{ALL, Answer, Call, Effects, Entry, Io, Start, requests};
use crate::file::{error_at, invalid};
use crate::templates::Node;
use crate::text::joined;
use crate::values::Words;

/// A key of a client, or of a request.
pub(super) struct Key {
    pub(super) name: &'static str,
    kind: Kind,
    about: &'static str,
}

/// The type of a key.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// The port of the servers. One without `ready` is ready when it listens there.
    Port,
    /// A program, which is started for the first operation. The client talks to it over stdin and stdout.
    Program,
    Text,
    /// A table of texts.
    Texts,
    Flag,
}

impl Key {
    pub(super) const fn new(name: &'static str, kind: Kind, about: &'static str) -> Key {
        Key { name, kind, about }
    }

    fn default(&self) -> Value {
        match self.kind {
            Kind::Port => json!(0),
            Kind::Program => json!([]),
            Kind::Text => json!(""),
            Kind::Texts => json!({}),
            Kind::Flag => json!(false),
        }
    }

    /// Checks a value. The error says what would be right.
    fn check(&self, value: &Value) -> Result<(), &'static str> {
        fn fits<T: DeserializeOwned>(value: &Value) -> bool {
            T::deserialize(value).is_ok()
        }
        match self.kind {
            Kind::Port if !fits::<u16>(value) => Err("write a port, from 1 to 65535"),
            Kind::Program if !fits::<Words>(value) => Err("write a string, or a list of strings"),
            Kind::Text if !value.is_string() => Err("write a string"),
            Kind::Texts if !fits::<BTreeMap<String, String>>(value) => {
                Err("write a table of strings")
            }
            Kind::Flag if !value.is_boolean() => Err("write true or false"),
            _ => Ok(()),
        }
    }

    fn schema(&self) -> (String, Value) {
        let text = json!({ "type": "string" });
        let mut schema = match self.kind {
            Kind::Port => json!({ "type": "integer", "minimum": 0, "maximum": u16::MAX }),
            Kind::Program => json!({ "type": ["array", "string"], "items": text }),
            Kind::Text => text,
            Kind::Flag => json!({ "type": "boolean" }),
            Kind::Texts => json!({ "type": "object", "additionalProperties": text }),
        };
        (schema["description"], schema["default"]) = (self.about.into(), self.default());
        (self.name.to_owned(), schema)
    }
}

fn own_keys() -> impl Iterator<Item = &'static Key> {
    ALL.iter().flat_map(|client| client.keys)
}

fn request_keys() -> impl Iterator<Item = &'static Key> + Clone {
    let own = ALL.iter().filter_map(|client| client.request_keys);
    let (request, expressions) = requests::KEYS.split_at(1);
    request.iter().chain(own.flatten()).chain(expressions)
}

/// The items of a list, or else the value by itself.
fn listed(value: &Value) -> &[Value] {
    value
        .as_array()
        .map_or(std::slice::from_ref(value), Vec::as_slice)
}

/// The keys of all clients with their defaults.
pub(crate) fn defaults() -> BTreeMap<String, Value> {
    let default = |key: &Key| (key.name.to_owned(), key.default());
    own_keys().map(default).collect()
}

/// The schema of each key of the clients, and that of a request.
pub(crate) fn schema() -> (Map<String, Value>, Value) {
    let mut request = json!({
        "description": "The request for the operation of this name, such as `get`. A string stands for a table with only `request`, and a list for several in turn.",
        "additionalProperties": false,
        "properties": Map::from_iter(request_keys().map(Key::schema)),
    });
    request["items"] = json!({ "type": ["object", "string"] });
    request["type"] = json!(["object", "string", "array"]);
    (own_keys().map(Key::schema).collect(), request)
}

/// The table `[options.client]` of a scenario, without the keys that all clients have.
pub(crate) struct Table<'a> {
    pub(crate) source: &'a Source,
    pub(crate) setup: &'a Setup,
    pub(crate) keys: &'a BTreeMap<String, Value>,
    /// All servers and clients, and the servers that clients ask.
    pub(crate) nodes: &'a BTreeMap<NodeId, Node>,
    pub(crate) asked: &'a [NodeId],
    /// Each form of each operation that can have a request.
    pub(crate) samples: &'a [Call],
    /// The operations that the scenario asks for.
    pub(crate) used: &'a [&'static str],
}

/// The client of a scenario.
pub(crate) struct Chosen {
    pub(crate) start: Start,
    /// Whether a driver does the operations. It chooses its servers and its times.
    pub(crate) is_driver: bool,
    pub(crate) port: Option<u16>,
    /// The key of its program, and the command.
    pub(crate) program: Option<(&'static str, Words)>,
    /// The operations whose requests have `padding`.
    pub(crate) padded: Vec<&'static str>,
}

impl Chosen {
    /// That of a system without clients.
    pub(crate) fn none() -> Chosen {
        struct Idle;
        impl super::Client for Idle {
            fn invoke(&mut self, _: &netsplit_histories::Op, io: &mut Io<'_>) {
                io.end(Answer::Unsupported, "the system has no clients");
            }

            fn on_input(&mut self, _: super::Input, _: &mut Io<'_>) {}
        }
        Chosen {
            start: std::sync::Arc::new(|_| Box::new(Idle)),
            is_driver: false,
            port: None,
            program: None,
            padded: Vec::new(),
        }
    }
}

impl Table<'_> {
    /// The value of a key of the client.
    pub(super) fn get<T: DeserializeOwned + Default>(&self, key: &str) -> T {
        let value = self.keys.get(key).and_then(|it| T::deserialize(it).ok());
        value.unwrap_or_default()
    }

    /// The error for a wrong value at this path of keys.
    pub(super) fn invalid(&self, path: &[&str], help: impl Into<String>) -> ScenarioError {
        invalid(self.source, &[&["client"], path].concat(), help)
    }

    /// The requests for an operation, without the keys that have their defaults.
    pub(super) fn requests(&self, operation: &str) -> Vec<Map<String, Value>> {
        let request = |written: &Value| {
            let mut request = match written {
                Value::Object(request) => request.clone(),
                text => Map::from_iter([("request".to_owned(), text.clone())]),
            };
            request.retain(|name, value| {
                !request_keys().any(|key| key.name == name && key.default() == *value)
            });
            request
        };
        self.keys
            .get(operation)
            .into_iter()
            .flat_map(listed)
            .map(request)
            .collect()
    }

    /// The surroundings in which a sample is asked of a server.
    pub(super) fn io<'a>(&'a self, call: &'a Call, server: NodeId) -> Io<'a> {
        let (wall, mono) = (Time::ZERO, Time::ZERO);
        Io {
            now: Now { wall, mono },
            me: NodeId::client(1),
            server,
            named_server: None,
            nodes: self.nodes,
            asked: self.asked,
            open: Some((OpId(0), call)),
            abandonment: None,
            effects: Effects::default(),
        }
    }

    /// Checks the table, and reads the client that it chooses. A driver stands in for that, or runs beside it. `options` are all defaults.
    pub(crate) fn choose(
        &self,
        drivers: Option<Drivers>,
        options: &Value,
    ) -> Result<Chosen, ScenarioError> {
        self.check_types(options)?;
        let mut chosen = ALL.iter().filter(|client| self.has(&client.keys[0]));
        let client = match (&drivers, chosen.next(), chosen.next()) {
            (_, Some(client), None) => client,
            (Some(drivers), None, _) => {
                let (port, program) = (None, None);
                return Ok(Chosen {
                    start: driver::start(drivers.clone(), None),
                    is_driver: true,
                    port,
                    program,
                    padded: Vec::new(),
                });
            }
            _ => {
                let way = |client: &Entry| match &client.keys[0] {
                    key if key.kind == Kind::Port => format!("`{} = PORT`", key.name),
                    key => format!("`{} = \"...\"`", key.name),
                };
                let ways = joined(ALL.iter().map(way), ", ");
                let message = "the clients need one way to ask the servers";
                let error = error_at(self.source, &["client"], message);
                return Err(error.help(format!("under [options.client], set one of {ways}")));
            }
        };
        self.refuse_foreign_keys(client)?;
        let start = (client.read)(self)?;
        self.try_samples(client, &start)?;
        let key = |kind| client.keys.iter().find(|key| key.kind == kind);
        Ok(Chosen {
            start: drivers
                .into_iter()
                .fold(start, |start, it| driver::start(it, Some(start))),
            is_driver: false,
            port: key(Kind::Port).map(|key| self.get(key.name)),
            program: key(Kind::Program).map(|key| (key.name, self.get(key.name))),
            padded: requests::padded(self),
        })
    }

    fn has(&self, key: &Key) -> bool {
        (self.keys.get(key.name)).is_some_and(|value| *value != key.default())
    }

    fn check_types(&self, options: &Value) -> Result<(), ScenarioError> {
        let unknown = |path: &[&str], known: Vec<&str>| {
            let file = netsplit_format::file::read(self.source).ok();
            let at = file.and_then(|(_, options)| Some(options?.place_of(&path.join("."))));
            ScenarioError::unknown(self.source, at, "key here", path[path.len() - 1], known)
        };
        let mut operations = Vec::from_iter(self.samples.iter().map(|call| call.name));
        operations.dedup();
        for (name, value) in self.keys {
            if let Some(key) = own_keys().find(|key| key.name == name) {
                (key.check(value)).map_err(|help| self.invalid(&[name], help))?;
            } else if !operations.contains(&name.as_str()) {
                let keys = options["client"]
                    .as_object()
                    .into_iter()
                    .flat_map(Map::keys);
                let known = keys.map(String::as_str).chain(operations).collect();
                let error = unknown(&["client", name], known);
                return Err(match options.get(name) {
                    Some(_) => error.help("write it under [options]"),
                    None => error,
                });
            } else if !listed(value)
                .iter()
                .all(|it| it.is_string() || it.is_object())
            {
                let help = "write a request as a string, or a table with the key `request`, or a list of these";
                return Err(self.invalid(&[name], help));
            }
        }
        for operation in operations {
            for (name, value) in self.requests(operation).iter().flatten() {
                let Some(key) = request_keys().find(|key| key.name == name) else {
                    let known = request_keys().map(|key| key.name).collect();
                    return Err(unknown(&["client", operation, name], known));
                };
                (key.check(value)).map_err(|help| self.invalid(&[operation, name], help))?;
            }
        }
        Ok(())
    }

    /// Refuses what only other clients read.
    fn refuse_foreign_keys(&self, client: &Entry) -> Result<(), ScenarioError> {
        let (chooser, is_among) = (client.keys[0].name, |keys: &[Key], name: &str| {
            keys.iter().any(|key| key.name == name)
        });
        let foreign = format!("a client with `{chooser}` has no such key: remove it");
        if let Some(key) = own_keys().find(|it| self.has(it) && !is_among(client.keys, it.name)) {
            return Err(self.invalid(&[key.name], foreign));
        }
        for call in self.samples {
            for name in self.requests(call.name).iter().flat_map(Map::keys) {
                let Some(own) = client.request_keys else {
                    let help = format!(
                        "a client with `{chooser}` makes its own requests: remove this one"
                    );
                    return Err(self.invalid(&[call.name], help));
                };
                if !is_among(own, name) && !is_among(requests::KEYS, name) {
                    return Err(self.invalid(&[call.name, name], foreign));
                }
            }
        }
        Ok(())
    }

    /// Invokes each sample, so that a request that cannot be made is an error of the file. Nothing is sent.
    fn try_samples(&self, client: &Entry, start: &Start) -> Result<(), ScenarioError> {
        for (call, server) in self.all_samples() {
            let (mut io, name) = (self.io(call, server), call.name);
            start(DriverStart::of(&io, 0, 0, Orders::default())).invoke(&call.op, &mut io);
            match io.effects.answer {
                Some((Answer::Mistake(key), help)) => {
                    return Err(self.invalid(&Vec::from_iter([name].into_iter().chain(key)), help));
                }
                Some((Answer::Unsupported, why)) if self.used.contains(&name) => {
                    let message = format!("the clients have no request for `{name}`");
                    let help = match (client.request_keys, call.is_read()) {
                        (None, _) => why,
                        (_, true) => format!("every run ends with reads: {why}"),
                        (_, false) => format!("the workload has this operation: {why}"),
                    };
                    return Err(error_at(self.source, &["client", name], message).help(help));
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Each sample with each server.
    pub(super) fn all_samples(&self) -> impl Iterator<Item = (&Call, NodeId)> {
        let at_each = |call| self.asked.iter().map(move |server| (call, *server));
        self.samples.iter().flat_map(at_each)
    }
}
