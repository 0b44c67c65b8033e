//! The protocols in which real servers are asked. A client knows one protocol, and no workload or checker.
//!
//! A client is a state machine without IO. Its file has all that is known of it: its keys under `[options.client]`, its codec, and
//! which errors are definite. `host/client.rs` runs it on a node, chooses the server, and keeps the time.
//!
//! | module | holds |
//! |---|---|
//! | `io` | what a client is told, and what it can do |
//! | `table` | the keys under `[options.client]`, their checks and their schema |
//! | `tcp` | the connections of a client |
//! | `requests` | requests as templates, and responses as expressions |
//! | `streams` | responses that go on, such as a watch |
//! | `sql` | what the clients of SQL databases share |
//! | `driver` | Rust code of the present program as a client |

pub mod driver;
#[cfg(test)]
mod example;
mod io;
mod requests;
mod sql;
mod streams;
pub(crate) mod table;
mod tcp;

use std::collections::BTreeMap;
use std::sync::Arc;

use netsplit_histories::Op;
use netsplit_testbed::scenario::ScenarioError;

pub use netsplit_workloads::calls::Answer;
pub(crate) use netsplit_workloads::calls::{Call, padding, steps};

pub(crate) use self::io::Effects;
pub use self::io::{Input, Io};
use self::table::{Key, Table};
pub use self::tcp::{Received, Tcp};

/// Declares the module of each client, and lists it.
macro_rules! clients {
    ($($module:ident::$client:ident,)+) => {
        $(pub(crate) mod $module;)+
        const ALL: &[Entry] = &[$(Entry::of::<$module::$client>()),+];
    };
}

clients! {
    http::Http,
    redis::Redis,
    postgres::Postgres,
    mysql::MySql,
    maelstrom::Maelstrom,
}

/// The module for clients in Python.
pub(crate) const PYTHON_MODULE: (&str, &str) = ("netsplit.py", include_str!("netsplit.py"));

/// The consistency model that a database promises at its isolation level, if these keys of `[options.client]` choose one.
pub(crate) fn promised_model(keys: &BTreeMap<String, serde_json::Value>) -> Option<&'static str> {
    sql::promised::<postgres::Wire>(keys).or_else(|| sql::promised::<mysql::Wire>(keys))
}

/// One life of a client. It has at most one operation open, which may take any number of exchanges.
pub trait Client {
    /// Begins an operation. This or a later call ends it with [`Io::end`].
    fn invoke(&mut self, op: &Op, io: &mut Io<'_>);

    /// Takes an input, which can also come between operations.
    fn on_input(&mut self, input: Input, io: &mut Io<'_>);
}

/// A client that a scenario can choose. It is read once, and each life of each client begins as a clone of it.
trait Protocol: Client + Clone + Send + Sync + 'static {
    /// Its keys under `[options.client]`. A scenario chooses it by setting the first one.
    const KEYS: &'static [Key];
    /// The templates that a request has beside `request`; `None` if it makes its requests itself.
    const REQUEST_KEYS: Option<&'static [Key]> = None;

    /// Reads its keys. Their names and types have been checked.
    fn read(table: &Table<'_>) -> Result<Self, ScenarioError>;

    /// Begins a life, whose random choices come from this seed.
    fn begin(&self, _seed: u64) -> Self {
        self.clone()
    }
}

/// Starts a life of a client.
pub(crate) type Start = Arc<dyn Fn(driver::DriverStart) -> Box<dyn Client> + Send + Sync>;

/// A [`Protocol`] in the list.
struct Entry {
    keys: &'static [Key],
    request_keys: Option<&'static [Key]>,
    read: fn(&Table<'_>) -> Result<Start, ScenarioError>,
}

impl Entry {
    const fn of<P: Protocol>() -> Entry {
        Entry {
            keys: P::KEYS,
            request_keys: P::REQUEST_KEYS,
            read: |table| {
                let client = P::read(table)?;
                Ok(Arc::new(move |start| Box::new(client.begin(start.seed))))
            },
        }
    }
}
