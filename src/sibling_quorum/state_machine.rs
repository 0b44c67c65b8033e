//! Replicated state machine of a group: its resources.

use std::sync::Arc;

use netsplit::kv::{self, Key, Revision, Value};
use netsplit::process::Size;
use netsplit::{NodeId, Time};
use netsplit_common::key_map::KeyMap;

use super::log::{Command, Entry, Seq, UpdateId};
use super::request::{Request, Response};

/// Resource, with everything that must be copied with it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Resource {
    /// The value.
    pub value: Option<Value>,
    /// Position of the last update that changed the value.
    pub changed: Seq,
    /// Position of the last update that was executed on the resource, whether it changed the value or not.
    pub executed: Seq,
    /// Number of touches.
    pub touches: u64,
    /// Time of the last touch, by the wall clock of the primary that logged it.
    pub touched: Time,
    /// Last update of each client with its response, ordered by client. An update is executed once, even if the client
    /// retries it at another primary.
    sessions: Vec<SessionEntry>,
}

/// Last update of one client on a resource.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct SessionEntry {
    id: UpdateId,
    response: Response,
}

impl SessionEntry {
    /// See [`Resource::answered`].
    fn answer(&self, id: UpdateId) -> Option<Option<Response>> {
        (self.id >= id).then(|| (self.id == id).then_some(self.response))
    }
}

/// Resources ordered by key, shared by the messages and records that carry them.
pub type Resources = Arc<[(Key, Resource)]>;

/// Size of resources on the wire and on disk, in bytes.
pub(super) fn size_of_resources(resources: &Resources) -> usize {
    let sizes = resources.iter().map(|(_, resource)| 4 + resource.size());
    sizes.sum()
}

/// Resources of a group as of one log position.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct StateMachine {
    resources: KeyMap<HashedResource>,
    /// Sum of the resources' hashes. Equal state machines have equal hashes; different ones almost certainly differ.
    hash: u64,
    /// First update that was executed out of order: the resource, the last position executed on it, and the position of the
    /// update. Only an invariant reads this.
    pub out_of_order: Option<(Key, Seq, Seq)>,
}

/// Resource with its hash.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
struct HashedResource {
    resource: Resource,
    /// [`Resource::hash`] after the last update. Stored, so that an update computes one hash and not two.
    hash: u64,
}

/// Odd multipliers of the fields in [`Resource::hash`].
const MULTIPLIERS: [u64; 7] = [
    0x9e37_79b9_7f4a_7c15,
    0xbf58_476d_1ce4_e5b9,
    0x94d0_49bb_1331_11eb,
    0xd6e8_feb8_6659_fd93,
    0xa076_1d64_78bd_642f,
    0xe703_7ed1_a0b4_28db,
    0x8ebc_6af0_9c88_c6e3,
];

/// Finalizer of SplitMix64.
fn mix(mut word: u64) -> u64 {
    word = (word ^ (word >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    word = (word ^ (word >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    word ^ (word >> 31)
}

impl Resource {
    /// Resource with a value and no history.
    pub(super) fn holding(value: Value) -> Resource {
        Resource {
            value: Some(value),
            ..Resource::default()
        }
    }

    /// Response to an update that was executed before; `Some(None)` if the client has sent a later update since.
    pub fn answered(&self, id: UpdateId) -> Option<Option<Response>> {
        self.sessions[self.session(id.client).ok()?].answer(id)
    }

    /// Number of clients whose last response is remembered.
    pub(super) fn clients(&self) -> usize {
        self.sessions.len()
    }

    fn session(&self, client: NodeId) -> Result<usize, usize> {
        self.sessions
            .binary_search_by_key(&client, |entry| entry.id.client)
    }

    /// Executes an update unless it is [`Resource::answered`], and remembers the response.
    fn execute_once(
        &mut self,
        id: UpdateId,
        request: Request,
        at: Time,
        seq: Seq,
    ) -> Option<Response> {
        let place = self.session(id.client);
        if let Some(answer) = place.ok().and_then(|place| self.sessions[place].answer(id)) {
            return answer;
        }
        let response = self.execute(request, at, seq);
        let entry = SessionEntry { id, response };
        match place {
            Ok(place) => self.sessions[place] = entry,
            Err(place) => self.sessions.insert(place, entry),
        }
        Some(response)
    }

    /// Response to a read.
    pub fn read(&self) -> Response {
        Response::found(self.value, self.changed)
    }

    fn execute(&mut self, request: Request, at: Time, seq: Seq) -> Response {
        let value = match request {
            Request::Store(kv::Request::Put(_, value)) => Some(value),
            Request::Store(kv::Request::Delete(_)) => None,
            Request::Store(kv::Request::Cas(_, expected, value)) if self.value == expected => {
                Some(value)
            }
            Request::Touch(_) => {
                self.touches += 1;
                self.touched = at;
                return Response::Touched(self.touches, seq);
            }
            _ => return self.read(),
        };
        (self.value, self.changed) = (value, seq);
        Response::Store(kv::Response::Written(Revision(seq.0)))
    }

    /// Hash of the key and all fields but the sessions.
    fn hash(&self, key: Key) -> u64 {
        let (name, bytes) = self.value.map_or((0, 0), |value| (value.name, value.bytes));
        let words = [
            u64::from(key.0),
            name,
            u64::from(bytes),
            self.changed.0,
            self.executed.0,
            self.touches,
            self.touched.as_nanos(),
        ];
        let products = words.iter().zip(MULTIPLIERS);
        mix(products.fold(0, |sum, (word, multiplier)| {
            sum.wrapping_add(word.wrapping_mul(multiplier))
        }))
    }
}

impl StateMachine {
    /// State machine with these resources.
    pub fn from_resources(resources: &[(Key, Resource)]) -> StateMachine {
        let mut machine = StateMachine::default();
        machine.insert(resources);
        machine
    }

    /// Inserts or replaces resources.
    pub fn insert(&mut self, resources: &[(Key, Resource)]) {
        for (key, resource) in resources {
            let hashed = HashedResource {
                resource: resource.clone(),
                hash: resource.hash(*key),
            };
            self.hash = self.hash.wrapping_add(hashed.hash);
            if let Some(before) = self.resources.insert(*key, hashed) {
                self.hash = self.hash.wrapping_sub(before.hash);
            }
        }
    }

    /// Executes an entry, and returns the response with the update that it belongs to.
    ///
    /// An update that was executed before gets its first response, if the state machine `remembers` responses. It gets none
    /// if the client has sent a later update since.
    pub fn execute(
        &mut self,
        seq: Seq,
        entry: &Entry,
        remembers: bool,
    ) -> Option<(UpdateId, Response)> {
        let Command::Update { id, request, at } = entry.command else {
            return None;
        };
        let key = request.key();
        let HashedResource { resource, hash } = self
            .resources
            .get_or_insert_with(key, HashedResource::default);
        if resource.executed >= seq && self.out_of_order.is_none() {
            self.out_of_order = Some((key, resource.executed, seq));
        }
        resource.executed = seq;
        let response = match remembers {
            true => resource.execute_once(id, request, at, seq),
            false => Some(resource.execute(request, at, seq)),
        };
        let before = std::mem::replace(hash, resource.hash(key));
        self.hash = self.hash.wrapping_sub(before).wrapping_add(*hash);
        response.map(|response| (id, response))
    }

    /// Removes the remembered response to a client, for injected bugs.
    pub(super) fn forget_response(&mut self, key: Key, client: NodeId) {
        if let Some(HashedResource { resource, .. }) = self.resources.get_mut(key) {
            resource.sessions.retain(|entry| entry.id.client != client);
        }
    }

    /// Removes all remembered responses, for injected bugs.
    pub(super) fn clear_sessions(&mut self) {
        let all = self.resources.values_mut();
        all.for_each(|hashed| hashed.resource.sessions.clear());
    }

    /// Resource with this key, if any update was ever executed on it.
    pub fn get(&self, key: Key) -> Option<&Resource> {
        self.resources.get(key).map(|hashed| &hashed.resource)
    }

    /// Response to a read of a resource.
    pub fn read(&self, key: Key) -> Response {
        self.get(key)
            .map_or(Response::found(None, Seq(0)), Resource::read)
    }

    /// Copies of the resources with keys greater than `after`, up to and including `upto`.
    pub fn resources(&self, after: Option<Key>, upto: Option<Key>) -> Resources {
        let later = self.resources.after(after);
        let part = later.take_while(|(key, _)| upto.is_none_or(|upto| *key <= upto));
        part.map(|(key, it)| (key, it.resource.clone())).collect()
    }

    /// Last key of a part with `limit` resources behind `after`; none if no more resources follow the part.
    pub(super) fn end_of_part(&self, after: Option<Key>, limit: usize) -> Option<Key> {
        let mut keys = self.resources.after(after);
        let (key, _) = keys.nth(limit - 1)?;
        keys.next().map(|_| key)
    }

    /// Number of resources.
    pub(super) fn count(&self) -> usize {
        self.resources.len()
    }

    /// Hash of all resources.
    pub fn hash(&self) -> u64 {
        self.hash
    }
}

impl Size for Resource {
    fn size(&self) -> usize {
        let value = self.value.map_or(0, |value| value.bytes as usize);
        let sessions = self.sessions.iter().map(|entry| 16 + entry.response.size());
        36 + value + sessions.sum::<usize>()
    }
}
