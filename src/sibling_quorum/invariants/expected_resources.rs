//! Expected resources: the accepted updates, executed by a second, simple state machine. The invariants compare every replica
//! with it, so that a defect that all replicas share is noticed too.

use std::fmt;

use netsplit::kv::{self, Key, Revision, Value};
use netsplit::{NodeId, SortedMap, Time};
use netsplit_common::key_map::KeyMap;

use crate::log::{Command, Entry, Seq, UpdateId};
use crate::request::{Request, Response};
use crate::state_machine::StateMachine;

/// Resources of a group after the last accepted entry.
#[derive(Clone, Default)]
pub(super) struct ExpectedResources {
    resources: KeyMap<(ExpectedResource, Executed)>,
}

/// Last update of each client, with its response.
type Executed = SortedMap<NodeId, (UpdateId, Response)>;

/// Expected state of one resource.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct ExpectedResource {
    value: Option<Value>,
    changed: Seq,
    touches: u64,
    touched: Time,
    /// Number of clients whose last response is remembered.
    clients: usize,
    /// Last update of the client that sent this one, with the response that a retry gets.
    answered: Option<(UpdateId, Response)>,
}

impl ExpectedResources {
    /// Executes the next accepted entry. Returns the state of the resource that it updates.
    pub(super) fn execute(&mut self, seq: Seq, entry: &Entry) -> Option<ExpectedResource> {
        let Command::Update { id, request, at } = entry.command else {
            return None;
        };
        let (resource, executed) = self
            .resources
            .get_or_insert_with(request.key(), Default::default);
        let last = executed.get(&id.client).copied();
        let answered = last.filter(|(last, _)| *last >= id);
        let answered = answered.unwrap_or_else(|| (id, resource.execute(request, at, seq)));
        executed.insert(id.client, answered);
        (resource.clients, resource.answered) = (executed.len(), Some(answered));
        Some(*resource)
    }
}

impl ExpectedResource {
    fn execute(&mut self, request: Request, at: Time, seq: Seq) -> Response {
        let value = match request {
            Request::Store(kv::Request::Put(_, value)) => Some(value),
            Request::Store(kv::Request::Delete(_)) => None,
            Request::Store(kv::Request::Cas(_, known, value)) if known == self.value => Some(value),
            Request::Touch(_) => {
                (self.touches, self.touched) = (self.touches + 1, at);
                return Response::Touched(self.touches, seq);
            }
            _ => return Response::found(self.value, self.changed),
        };
        (self.value, self.changed) = (value, seq);
        Response::Store(kv::Response::Written(Revision(seq.0)))
    }

    /// State of the resource at a replica that has executed the entry at `seq`, if it is another one.
    pub(super) fn other_state(
        &self,
        machine: &StateMachine,
        (key, seq): (Key, Seq),
    ) -> Option<ExpectedResource> {
        // A later update in the same step has changed the resource again.
        let found = machine.get(key).filter(|found| found.executed == seq)?;
        let state = ExpectedResource {
            value: found.value,
            changed: found.changed,
            touches: found.touches,
            touched: found.touched,
            clients: found.clients(),
            answered: self
                .answered
                .and_then(|(id, _)| Some((id, found.answered(id)??))),
        };
        (state != *self).then_some(state)
    }
}

/// `v12 @7, touch count 3, last at 1.500000s, response "written @7" to c1/4 and those of 2 clients`.
impl fmt::Display for ExpectedResource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.value {
            Some(value) => write!(f, "v{}", value.name)?,
            None => f.write_str("no value")?,
        }
        let (changed, touches, touched) = (self.changed, self.touches, self.touched);
        write!(f, " @{changed}, touch count {touches}, last at {touched}")?;
        match self.answered {
            Some((id, response)) => write!(f, ", response \"{response}\" to {id}")?,
            None => f.write_str(", no response")?,
        }
        let clients = if self.clients == 1 {
            "client"
        } else {
            "clients"
        };
        write!(f, " and those of {} {clients}", self.clients)
    }
}
