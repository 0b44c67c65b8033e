//! Replicated state machine: a key-value store, client sessions that deduplicate retries, and the shards that the group serves.

use netsplit::SortedMap;
use netsplit::kv::{Key, Request, Response, Revision, Value};
use netsplit::process::Size;
use netsplit_common::key_map::KeyMap;

use super::log::{Command, Entry, Index, Session};
use super::shard_ownership::{
    Epoch, MigrationStep, Shard, ShardOwnership, ShardRecord, ShardSet, ShardState,
};

/// Key-value store with the last response of every session.
///
/// A session expires a fixed number of entries after its last request, which every replica counts alike. Each request carries a
/// commit index from before its first attempt. If its session is unknown, the request was either never executed, or so many
/// entries ago that its session may have expired since. Such a request is refused ([`may_have_expired`]).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct StateMachine {
    pairs: Pairs,
    sessions: SortedMap<Session, SessionEntry>,
    shards: ShardOwnership,
}

/// Value of each key, and the revision of its last write. A deleted key stays, without a value.
type Pairs = KeyMap<(Option<Value>, Revision)>;

/// Last request of a session.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct SessionEntry {
    /// Its sequence number.
    pub seq: u64,
    /// Index of its entry in the log.
    pub index: Index,
    /// Its response.
    pub response: Response,
}

/// One item of the state machine.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum SnapshotItem {
    /// A key, its value and the revision of its last write.
    Pair(Key, Option<Value>, Revision),
    /// The last request of a session.
    Session(Session, SessionEntry),
    /// The state of a shard in this group.
    Shard(Shard, ShardRecord),
}

/// Request of a client, with its result.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Applied {
    /// The client's session.
    pub session: Session,
    /// Sequence number of the request.
    pub seq: u64,
    /// The result.
    pub result: ApplyResult,
}

/// Result of a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ApplyResult {
    /// The response of the execution, now or at an earlier attempt.
    Ok(Response),
    /// Not executed now. The session may have expired, so the group cannot tell whether the request was executed before.
    SessionExpired,
    /// Not executed: another group serves the key.
    NotServedHere,
}

impl StateMachine {
    /// Applies an entry. A client's request is executed once per session and sequence number.
    ///
    /// Returns the result of a client's request, also if it was executed before; none if the session has sent a later request
    /// since, as its client has stopped waiting for this one.
    #[inline(always)]
    pub fn apply(&mut self, index: Index, entry: &Entry, session_ttl: u64) -> Option<Applied> {
        if index.0.is_multiple_of(session_ttl) {
            self.expire_sessions(index, session_ttl);
        }
        let (&session, &seq, &after, request) = match &entry.command {
            Command::Client {
                session,
                seq,
                after,
                request,
            } => (session, seq, after, request),
            Command::Migration(epoch, step) => {
                self.migrate(index, *epoch, *step);
                return None;
            }
            Command::Noop | Command::ConfChange(_) => return None,
        };
        let applied = |result| Applied {
            session,
            seq,
            result,
        };
        let known = self.sessions.get_mut(&session);
        match &known {
            Some(last) if last.seq > seq => return None,
            Some(last) if last.seq == seq => return Some(applied(ApplyResult::Ok(last.response))),
            None if may_have_expired(after, index, session_ttl) => {
                return Some(applied(ApplyResult::SessionExpired));
            }
            _ => {}
        }
        let Some(epoch) = self.shards.serves(request.key()) else {
            return Some(applied(ApplyResult::NotServedHere));
        };
        let response = execute(&mut self.pairs, revision(epoch, index), request);
        let last = SessionEntry {
            seq,
            index,
            response,
        };
        match known {
            Some(known) => *known = last,
            None => drop(self.sessions.insert(session, last)),
        }
        Some(applied(ApplyResult::Ok(response)))
    }

    #[cold]
    fn expire_sessions(&mut self, index: Index, session_ttl: u64) {
        self.sessions
            .retain(|_, last| last.index.0 + session_ttl > index.0);
    }

    /// Applies one step of a shard migration.
    #[cold]
    fn migrate(&mut self, index: Index, epoch: Epoch, step: MigrationStep) {
        match step {
            MigrationStep::Freeze(shards) => {
                self.shards.advance(epoch, ShardState::Frozen, &shards);
            }
            MigrationStep::Import(SnapshotItem::Pair(key, value, revision)) => {
                let shard = ShardSet::from_iter([Shard::of(key)]);
                self.shards.advance(epoch, ShardState::Importing, &shard);
                if !self.shards.has_reached(epoch, ShardState::Serving, &shard) {
                    self.pairs.insert(key, (value, revision));
                }
            }
            // The client may have sent a later request to this group already. Its entry stays.
            MigrationStep::Import(SnapshotItem::Session(session, last)) => {
                let known = self.sessions.get(&session);
                if known.is_none_or(|known| known.seq < last.seq) {
                    self.sessions
                        .insert(session, SessionEntry { index, ..last });
                }
            }
            MigrationStep::Import(SnapshotItem::Shard(..)) => {}
            MigrationStep::Activate(shards) => {
                self.shards.advance(epoch, ShardState::Serving, &shards);
            }
            MigrationStep::Drop(shards) => {
                let dropped = self.shards.advance(epoch, ShardState::Dropped, &shards);
                self.pairs.retain(|key| !dropped.contains(Shard::of(key)));
            }
        }
    }

    /// Whether this migration has imported a pair. An equal pair of an earlier one may still be dropped.
    pub fn has_imported(&self, epoch: Epoch, item: &SnapshotItem) -> bool {
        let SnapshotItem::Pair(key, value, revision) = *item else {
            return false;
        };
        let shard = ShardSet::from_iter([Shard::of(key)]);
        self.shards
            .has_reached(epoch, ShardState::Importing, &shard)
            && self.pairs.get(key) == Some(&(value, revision))
    }

    /// Value of a key; none if another group serves it.
    pub fn get(&self, key: Key) -> Option<Response> {
        self.shards.serves(key)?;
        Some(read(&self.pairs, key))
    }

    /// The shards that the group serves.
    pub fn shards(&self) -> &ShardOwnership {
        &self.shards
    }

    /// The pairs in these shards.
    pub fn pairs_of(&self, shards: &ShardSet) -> impl Iterator<Item = SnapshotItem> {
        let pairs = self.pairs.iter();
        let pairs = pairs.filter(|(key, _)| shards.contains(Shard::of(*key)));
        pairs.map(|(key, (value, revision))| SnapshotItem::Pair(key, *value, *revision))
    }

    /// The last request of every session.
    pub fn sessions(&self) -> impl Iterator<Item = SnapshotItem> {
        let sessions = self.sessions.iter();
        sessions.map(|(session, last)| SnapshotItem::Session(*session, *last))
    }

    /// The last request of a session.
    pub fn session(&self, session: Session) -> Option<&SessionEntry> {
        self.sessions.get(&session)
    }

    /// Whether a session is known.
    pub fn has_session(&self, session: Session) -> bool {
        self.sessions.contains_key(&session)
    }

    /// Response to a session's request, if that was its last one.
    pub fn last_response(&self, session: Session, seq: u64) -> Option<Response> {
        let last = self.sessions.get(&session);
        last.filter(|last| last.seq == seq)
            .map(|last| last.response)
    }

    /// All items of a snapshot, in order.
    pub fn items(&self) -> impl Iterator<Item = SnapshotItem> {
        let pairs = self.pairs.iter();
        let pairs =
            pairs.map(|(key, (value, revision))| SnapshotItem::Pair(key, *value, *revision));
        let shards = self.shards.iter();
        let shards = shards.map(|(shard, record)| SnapshotItem::Shard(shard, record));
        pairs.chain(self.sessions()).chain(shards)
    }

    /// The same as a vector. `for_each` goes through the parts of a chain several times as fast as `collect` does.
    pub(super) fn to_items(&self) -> Vec<SnapshotItem> {
        let items = self.items();
        let mut all = Vec::with_capacity(items.size_hint().1.unwrap_or_default());
        items.for_each(|item| all.push(item));
        all
    }

    /// Removes all sessions, for an injected bug.
    pub(super) fn clear_sessions(&mut self) {
        self.sessions.clear();
    }
}

/// Revision of a write: the epoch of the shard's migration, then the index. So writes after a migration are newer than all
/// before it, whatever the indexes in the logs of the two groups.
fn revision(epoch: Epoch, index: Index) -> Revision {
    Revision(u64::from(epoch.0) << 32 | index.0)
}

fn read(pairs: &Pairs, key: Key) -> Response {
    let (value, revision) = pairs.get(key).copied().unwrap_or_default();
    Response::Found(value, revision)
}

#[inline(always)]
fn execute(pairs: &mut Pairs, revision: Revision, request: &Request) -> Response {
    let (key, value) = match *request {
        Request::Get(key) => return read(pairs, key),
        Request::Put(key, value) => (key, Some(value)),
        Request::Delete(key) => (key, None),
        Request::Cas(key, expect, value) => match read(pairs, key) {
            Response::Found(found, _) if found == expect => (key, Some(value)),
            found => return found,
        },
    };
    *pairs.get_or_insert_with(key, Default::default) = (value, revision);
    Response::Written(revision)
}

/// Whether a request of an unknown session may have been executed before its session expired. `after` is a commit index from
/// before its first attempt, `index` the index of its present entry.
pub fn may_have_expired(after: Index, index: Index, session_ttl: u64) -> bool {
    index.0 > after.0.saturating_add(session_ttl)
}

impl Size for SnapshotItem {
    fn size(&self) -> usize {
        match self {
            SnapshotItem::Pair(_, value, _) => 13 + value.map_or(0, |value| value.bytes as usize),
            SnapshotItem::Session(_, last) => 24 + last.response.size(),
            SnapshotItem::Shard(..) => 8,
        }
    }
}

impl<'a> FromIterator<&'a SnapshotItem> for StateMachine {
    fn from_iter<I: IntoIterator<Item = &'a SnapshotItem>>(items: I) -> StateMachine {
        let mut state_machine = StateMachine::default();
        for item in items {
            match *item {
                SnapshotItem::Pair(key, value, revision) => {
                    state_machine.pairs.insert(key, (value, revision));
                }
                SnapshotItem::Session(session, last) => {
                    state_machine.sessions.insert(session, last);
                }
                SnapshotItem::Shard(shard, record) => state_machine.shards.insert(shard, record),
            }
        }
        state_machine
    }
}
