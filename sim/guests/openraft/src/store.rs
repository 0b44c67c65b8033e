//! The replicated key-value store: commands, replies, and what they do. It has no clock, disk or network.

use std::collections::BTreeMap;
use std::fmt;

use netsplit::NodeId;
use netsplit::kv::{Key, Request, Response, Revision, Value};
use serde::{Deserialize, Serialize};

/// A request with its session, so that the log may contain it several times and it is executed once.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Command {
    /// Name of the client, which has one operation at a time.
    pub(crate) client: NodeId,
    /// Number of the operation, which grows.
    pub(crate) operation: u32,
    pub(crate) request: Request,
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{} {}", self.client, self.operation, self.request)
    }
}

/// Reply to a command.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) enum Reply {
    /// The key holds this value, written at this revision.
    Found(Option<Value>, u64),
    /// The write was done at this revision.
    Written(u64),
    /// No command: an entry of the protocol, or an operation that its client has given up.
    Nothing,
}

impl Reply {
    pub(crate) fn response(self) -> Option<Response> {
        match self {
            Reply::Found(value, revision) => Some(Response::Found(value, Revision(revision))),
            Reply::Written(revision) => Some(Response::Written(Revision(revision))),
            Reply::Nothing => None,
        }
    }
}

/// Keys and sessions.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Store {
    /// Number of writes of the whole store.
    revision: u64,
    /// Value of each key with the revision of its last write; `None` for a deleted one.
    keys: BTreeMap<Key, (Option<Value>, u64)>,
    /// Last operation of each client, and its reply.
    sessions: BTreeMap<NodeId, (u32, Reply)>,
}

impl Store {
    pub(crate) fn read(&self, key: Key) -> Reply {
        let (value, revision) = self.keys.get(&key).copied().unwrap_or_default();
        Reply::Found(value, revision)
    }

    pub(crate) fn apply(&mut self, command: &Command) -> Reply {
        match self.sessions.get(&command.client) {
            Some((last, reply)) if *last == command.operation => return *reply,
            Some((last, _)) if *last > command.operation => return Reply::Nothing,
            _ => {}
        }
        let reply = self.execute(&command.request);
        let session = (command.operation, reply);
        self.sessions.insert(command.client, session);
        reply
    }

    fn execute(&mut self, request: &Request) -> Reply {
        let (key, value) = match *request {
            Request::Get(key) => return self.read(key),
            Request::Put(key, value) => (key, Some(value)),
            Request::Delete(key) => (key, None),
            Request::Cas(key, expected, value) => match self.read(key) {
                Reply::Found(found, _) if found == expected => (key, Some(value)),
                found => return found,
            },
        };
        self.revision += 1;
        self.keys.insert(key, (value, self.revision));
        Reply::Written(self.revision)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn put(operation: u32, name: u64) -> Command {
        let value = Value { name, bytes: 1 };
        Command {
            client: NodeId::client(1),
            operation,
            request: Request::Put(Key(1), value),
        }
    }

    #[test]
    fn store_executes_repeated_command_once_and_an_older_one_never() {
        let mut store = Store::default();
        assert_eq!(store.apply(&put(1, 1)), Reply::Written(1));
        assert_eq!(store.apply(&put(1, 1)), Reply::Written(1));
        assert_eq!(store.apply(&put(2, 2)), Reply::Written(2));
        assert_eq!(store.apply(&put(1, 1)), Reply::Nothing);
        let newest = Value { name: 2, bytes: 1 };
        assert_eq!(store.read(Key(1)), Reply::Found(Some(newest), 2));
    }
}
