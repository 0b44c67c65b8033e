//! The table `[options]`, which describes the system.

use std::collections::BTreeMap;
use std::fmt;

use netsplit::Span;
use serde::de::value::MapAccessDeserializer;
use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

use crate::identity::Identity;
use crate::values::Words;

/// The servers, how clients ask them, and what they guarantee.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Options {
    /// What the system guarantees; required. For keys with values: `linearizable`, `durable`, `no_phantom_reads`, `replicas_agree`.
    /// Or one of `eventual_set` and `eventual_counter`.
    pub(crate) guarantees: Words,
    /// Faults that sweeps generate, such as `partition`, `crash` or `power_loss`.
    pub(crate) survives: Words,
    /// Time after the faults within which all servers are ready, and every client is served.
    pub(crate) recovery: Span,
    /// Time from then to the final reads, for guarantees that allow stale reads.
    pub(crate) convergence: Span,
    /// What makes the name of a new file durable. With `posix` only a sync of its directory; with `ext4` also a sync of the file.
    pub(crate) file_system: FileSystem,
    /// The classes of servers, by name; required.
    pub(crate) nodes: BTreeMap<String, Class>,
    /// Commands that the first client runs when all servers are ready, before any operation. One that fails is repeated.
    pub(crate) setup: Vec<Words>,
    /// From when `duration` and the times of faults, steps and load count: the `start` of the servers, or the end of `setup`.
    pub(crate) times_from: TimesFrom,
    /// Commands that a `[[step]]` can run on a client, by name.
    pub(crate) commands: BTreeMap<String, Words>,
    /// How clients ask the servers; required.
    pub(crate) client: Client,
    /// Where the file was written. Shrunk and generated files have it, so that they run anywhere.
    pub(crate) origin: Origin,
    /// What the file was recorded with. Shrunk and generated files have it, and warn if it differs.
    pub(crate) identity: Identity,
}

/// Servers that run the same program.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Class {
    /// The program with its arguments. It must stay in the foreground.
    pub(crate) command: Words,
    /// What to install if the program is missing. The scenario is then skipped.
    pub(crate) package: String,
    /// Commands that run before the first start, and after a wipe.
    pub(crate) init: Vec<Words>,
    /// Variables of its environment.
    pub(crate) env: BTreeMap<String, String>,
    /// Files that it finds at its first start, by their paths.
    pub(crate) files: BTreeMap<String, String>,
    /// Pattern of the line in its log from which on it is ready. Default: when it listens.
    pub(crate) ready: String,
    /// For each role, the pattern of the line in its log with which it begins. A number in the first group is its term.
    pub(crate) roles: BTreeMap<String, String>,
    /// For each further event, the pattern of its line in the log.
    pub(crate) events: BTreeMap<String, String>,
    /// A name under `commands`: its servers start only when that command has succeeded, as new members do.
    pub(crate) starts_after: String,
    /// The signal that asks it to stop.
    pub(crate) stop_signal: Signal,
    /// Whether it may exit with an error although its disk is sound. It is then restarted.
    pub(crate) may_exit: bool,
}

/// The signals with which servers are stopped.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(crate) enum Signal {
    #[default]
    #[serde(rename = "TERM")]
    Term,
    #[serde(rename = "INT")]
    Int,
    #[serde(rename = "QUIT")]
    Quit,
    #[serde(rename = "HUP")]
    Hup,
    #[serde(rename = "USR1")]
    Usr1,
    #[serde(rename = "USR2")]
    Usr2,
}

impl Signal {
    /// Its number in Linux on x86-64.
    pub(crate) fn number(self) -> u8 {
        match self {
            Signal::Hup => 1,
            Signal::Int => 2,
            Signal::Quit => 3,
            Signal::Usr1 => 10,
            Signal::Usr2 => 12,
            Signal::Term => 15,
        }
    }
}

/// The rule for the names of new files.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum FileSystem {
    Posix,
    Ext4,
}

/// The beginning of the fault phase.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum TimesFrom {
    Start,
    Setup,
}

/// The protocol of the clients, and their requests.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Client {
    /// Port at which the servers speak HTTP.
    pub(crate) http: u16,
    /// Port at which they speak the protocol of Redis.
    pub(crate) redis: u16,
    /// A program that takes the operations as JSON lines, in place of a port and requests.
    pub(crate) command: Words,
    /// What to install if that program, or that of a command, is missing.
    pub(crate) package: String,
    /// The class whose servers are asked, if there are several.
    pub(crate) asks: String,
    /// Time after which the outcome of an operation is unknown.
    pub(crate) timeout: Span,
    /// Request that reads a key.
    #[serde(deserialize_with = "request")]
    pub(crate) get: Exchange,
    /// Request that writes a key.
    #[serde(deserialize_with = "request")]
    pub(crate) put: Exchange,
    /// Request that deletes a key.
    #[serde(deserialize_with = "request")]
    pub(crate) delete: Exchange,
    /// Request that writes a key if it holds `old`.
    #[serde(deserialize_with = "request")]
    pub(crate) cas: Exchange,
    /// Request that adds an element to a set, or an amount to a counter.
    #[serde(deserialize_with = "request")]
    pub(crate) add: Exchange,
}

/// A request, and how its response is read. A string stands for a table with only `request`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Exchange {
    /// Method and path for HTTP; a command on each line for Redis.
    pub(crate) request: String,
    /// Headers for HTTP.
    pub(crate) headers: BTreeMap<String, String>,
    /// Body for HTTP.
    pub(crate) body: String,
    /// Expression for the value that the key holds.
    pub(crate) value: String,
    /// Expression for whether the server has done the request.
    pub(crate) ok: String,
    /// Expression for whether it certainly has not.
    pub(crate) failed: String,
    /// Expression for whether a `cas` has written.
    pub(crate) swapped: String,
}

/// The place of the original file.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Origin {
    /// The folder in which relative paths begin.
    pub(crate) folder: String,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            guarantees: Words::default(),
            survives: Words::List(vec!["partition".to_owned(), "crash".to_owned()]),
            recovery: Span::secs(60),
            convergence: Span::secs(10),
            file_system: FileSystem::Posix,
            nodes: BTreeMap::new(),
            setup: Vec::new(),
            times_from: TimesFrom::Start,
            commands: BTreeMap::new(),
            client: Client::default(),
            origin: Origin::default(),
            identity: Identity::default(),
        }
    }
}

impl Default for Client {
    fn default() -> Client {
        Client {
            http: 0,
            redis: 0,
            command: Words::default(),
            package: String::new(),
            asks: String::new(),
            timeout: Span::secs(1),
            get: Exchange::default(),
            put: Exchange::default(),
            delete: Exchange::default(),
            cas: Exchange::default(),
            add: Exchange::default(),
        }
    }
}

impl Client {
    /// Its requests by name, in the order of the mode's operations.
    pub(crate) fn exchanges(&self) -> [(&'static str, &Exchange); 5] {
        [
            ("get", &self.get),
            ("put", &self.put),
            ("delete", &self.delete),
            ("cas", &self.cas),
            ("add", &self.add),
        ]
    }

    /// The port at which it asks; 0 for a program.
    pub(crate) fn port(&self) -> u16 {
        self.http.max(self.redis)
    }
}

impl Exchange {
    /// Its templates, each with the path of its key.
    pub(crate) fn templates(&self) -> impl Iterator<Item = (Vec<&str>, &str)> {
        let headers = self
            .headers
            .iter()
            .map(|(name, it)| (vec!["headers", name], &**it));
        [
            (vec!["request"], &*self.request),
            (vec!["body"], &*self.body),
        ]
        .into_iter()
        .chain(headers)
    }
}

/// Reads a table or a string. Unlike an untagged enum, it keeps the errors of the table.
fn request<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Exchange, D::Error> {
    struct Either;

    impl<'de> Visitor<'de> for Either {
        type Value = Exchange;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a request as a string, or a table with the key `request`")
        }

        fn visit_str<E>(self, text: &str) -> Result<Exchange, E> {
            Ok(Exchange {
                request: text.to_owned(),
                ..Exchange::default()
            })
        }

        fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Exchange, A::Error> {
            Exchange::deserialize(MapAccessDeserializer::new(map))
        }
    }

    deserializer.deserialize_any(Either)
}
