//! Replication as a measured quantity: a write is replicated once every node that shares its zone stores its record.
//!
//! Writes are all requests that change a zone: of pairs, each use of a session, and each admission under a limit. A record that expires
//! on its way counts as replaced, and so does a delete without a tombstone, of which nothing travels. A record that a node has no room
//! for stays in the backlog until it is replaced or expires.

use netsplit::kv::Key;
use netsplit::replication::{Holding, Replicas, TrackedWrite};

use super::ZoneSync;
use super::module::Module;
use super::node::Node;
use super::options::Options;
use super::rate_limit::counter_key;
use super::record::{Content, Record, newer};
use super::request::{Request, Response};

pub(super) fn track(
    replicas: &Replicas<'_, ZoneSync>,
    request: &Request,
    response: &Response,
) -> Option<TrackedWrite<ZoneSync>> {
    let (module, options) = (Module::of(request), &replicas.config().options);
    let record = written_record(replicas, request, response)?;
    let mut write = Write {
        module,
        record,
        is_local: record.content == Content::Tombstone && !options.keyval.tombstones,
        ends: record.deadline(),
    };
    let writer = record.stamp.writer;
    Some(TrackedWrite::new(
        move |replicas: &Replicas<'_, ZoneSync>| {
            let (servers, options) = (&replicas.config().servers, &replicas.config().options);
            if let Some(writer) = replicas.server(writer) {
                write.follow(writer);
            }
            let sharing = servers
                .iter()
                .filter(|id| module.is_shared(options, writer, **id));
            replicas.all(sharing.copied(), |node| write.at(node))
        },
    ))
}

/// The record that a request has written.
fn written_record(
    replicas: &Replicas<'_, ZoneSync>,
    request: &Request,
    response: &Response,
) -> Option<Record> {
    let options = &replicas.config().options;
    let (stamp, content, ttl) = match (*request, *response) {
        (
            Request::Put(_, value, ttl)
            | Request::Patch(_, value, ttl)
            | Request::Visit(_, value, ttl)
            | Request::VisitAnyway(_, value, ttl),
            Response::Written(stamp),
        )
        | (
            Request::Visit(_, _, ttl) | Request::VisitAnyway(_, _, ttl),
            Response::Found(_, Some(value), Some(stamp)),
        ) => (stamp, Content::Value(value), ttl),
        (Request::Delete(_), Response::Written(stamp)) => {
            (stamp, Content::Tombstone, options.keyval.tombstone_ttl())
        }
        // The response names no stamp, so the node's present record stands for the admission. If it has crashed since, there is none.
        (Request::Call(key), Response::Admitted(node)) => {
            let key = match options.limit.per_node_counters {
                true => counter_key(key, node),
                false => key,
            };
            return stored(replicas.server(node)?, Module::Limit, key).copied();
        }
        _ => return None,
    };
    Some(Record {
        key: request.key(),
        stamp,
        content,
        ttl: Options::in_micros(ttl),
    })
}

fn stored(node: &Node, module: Module, key: Key) -> Option<&Record> {
    node.zone(module)?.stored(key)
}

/// An acknowledged write.
struct Write {
    module: Module,
    record: Record,
    /// Whether it is a delete without a tombstone.
    is_local: bool,
    /// Time of the wall clock from which no node is going to get it: its deadline, or that of a record that has replaced it at its writer.
    ends: u64,
}

impl Write {
    fn follow(&mut self, writer: &Node) {
        if let Some(stored) = stored(writer, self.module, self.record.key)
            && newer(stored, &self.record, true)
        {
            self.ends = self.ends.min(stored.deadline());
        }
    }

    fn at(&self, node: &Node) -> Holding {
        let Record {
            key,
            stamp,
            content,
            ..
        } = self.record;
        match stored(node, self.module, key) {
            Some(stored) if (stored.stamp, stored.content) == (stamp, content) => Holding::Holds,
            Some(stored) if newer(stored, &self.record, true) => Holding::Newer,
            None if self.is_local => Holding::Newer,
            _ if node.expired_until >= self.ends => Holding::Newer,
            _ => Holding::Lacks,
        }
    }
}
