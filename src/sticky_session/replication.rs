//! Replication as a measured quantity: a post is replicated once it is in its room in both databases.
//!
//! Backups and caches are no replicas. A post that a failover has lost stays in the backlog.

use netsplit::NodeId;
use netsplit::kv::{Key, Value, ValueList};
use netsplit::replication::{Holding, Replicas, TrackedWrite};

use super::StickySession;
use super::ids::DATABASE;
use super::request::{Request, Response};
use super::server::Server;

pub(super) fn track(
    _: &Replicas<'_, StickySession>,
    request: &Request,
    _: &Response,
) -> Option<TrackedWrite<StickySession>> {
    let Request::Post(room, post) = *request else {
        return None;
    };
    let databases = [1, 2].map(|number| NodeId::new(DATABASE, number));
    let mut position = None;
    Some(TrackedWrite::new(move |replicas| {
        if position.is_none() {
            let up = databases.iter().filter_map(|id| replicas.server(*id));
            position = position_of(post, up.filter_map(|server| posts(server, room)));
        }
        let Some(position) = position else {
            return Holding::Lacks;
        };
        replicas.all(databases, |server| {
            posts(server, room).is_some_and(|posts| posts.iter_from(position).next() == Some(&post))
        })
    }))
}

fn posts(server: &Server, room: Key) -> Option<&ValueList> {
    match server {
        Server::Database(database) => Some(&database.log.state.rooms.get(&room)?.posts),
        _ => None,
    }
}

/// Position of a post in one of the copies of its room. It is near the end, so the search covers ever more of the ends of all copies.
fn position_of<'a>(
    post: Value,
    copies: impl Iterator<Item = &'a ValueList> + Clone,
) -> Option<usize> {
    let longest = copies.clone().map(ValueList::len).max()?;
    let mut tail = 8;
    loop {
        let found = copies.clone().find_map(|posts| {
            let from = posts.len().saturating_sub(tail);
            Some(from + posts.iter_from(from).position(|it| *it == post)?)
        });
        if found.is_some() || tail >= longest {
            return found;
        }
        tail *= 8;
    }
}
