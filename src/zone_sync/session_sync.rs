//! First synchronisation of sessions, after a node has started.
//!
//! A node starts without sessions. If it created those that it does not know, its new records would be the newest ones, and
//! would move users in all nodes. So it answers for the sessions that it knows, and declines the others until every listed
//! peer has sent a whole snapshot, or a time limit has passed. The client then asks the next node. If no node answers for the
//! session, it is new, or lost, and the client has it created ([`Request::VisitAnyway`]).
//!
//! Peers connect to a restarted node at different times. The last one may have passed new sessions to the others after their
//! snapshots, and lost them in a restart of its own. So after the last snapshot the node asks all peers for a second one. If a peer
//! stays away, the node asks shortly before the time limit. A session that has not arrived by then can move.
//! Without `digests`, the end of an earlier scan can pass for that of the second snapshot.

use netsplit::{Incarnation, NodeId, Now, Outbox, SortedSet, Time};

use super::ZoneSync;
use super::encode::zone_frame;
use super::events::Event;
use super::frame::FrameKind;
use super::hybrid_clock::wall_micros;
use super::module::Module;
use super::node::Node;
use super::options::Discovery;
use super::request::Request;

/// Progress of the first synchronisation.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct SessionSync {
    /// Peers that have sent a whole snapshot.
    complete: SortedSet<NodeId>,
    /// Peers that have sent no digest since they were asked for a second snapshot. Until then an end is that of an earlier scan.
    pub(super) awaits_digest: SortedSet<NodeId>,
    /// Whether a second round of snapshots has to follow. At the start of a cluster all peers connect at once.
    pub(super) needs_rescan: bool,
    /// Whether a round has to precede the time limit.
    needs_last_rescan: bool,
    /// Time on the monotonic clock after which the missing peers count as dead.
    until: Time,
}

impl Node {
    /// State of a node that starts; `None` if it waits for nobody.
    pub(super) fn first_session_sync(&self, life: Incarnation, now: Now) -> Option<SessionSync> {
        let options = &self.config.options;
        let is_alone = options.discovery == Discovery::Static && self.config.servers == [self.me];
        (options.sticky.sync_first && !is_alone).then(|| SessionSync {
            complete: SortedSet::new(),
            awaits_digest: SortedSet::new(),
            needs_rescan: life > Incarnation(0),
            needs_last_rescan: life > Incarnation(0),
            until: now.mono + options.recovery(),
        })
    }

    /// Returns true if another node may know the session of a request, and this one does not.
    pub(super) fn declines(&self, request: &Request, now: Now) -> bool {
        let Request::Visit(session, ..) = *request else {
            return false;
        };
        let zone = self.zone(Module::Sticky);
        let is_unknown = zone.is_some_and(|zone| zone.get(session, wall_micros(now)).is_none());
        self.session_sync.is_some() && is_unknown
    }

    /// Records that a peer has sent all its records of a zone.
    pub(super) fn on_snapshot_end(
        &mut self,
        from: NodeId,
        module: Module,
        out: &mut Outbox<ZoneSync>,
    ) {
        let Some(sync) = self
            .session_sync
            .as_mut()
            .filter(|sync| module == Module::Sticky && !sync.awaits_digest.contains(&from))
        else {
            return;
        };
        sync.complete.insert(from);
        let listed = || self.peers.iter().filter(|(_, peer)| peer.is_listed);
        if !listed().all(|(id, _)| sync.complete.contains(id)) {
            return;
        }
        let listed: Vec<NodeId> = listed().map(|(id, _)| *id).collect();
        // The name service has not named the peers yet.
        if listed.is_empty() {
            return;
        }
        if std::mem::take(&mut sync.needs_rescan) && listed.len() > 1 {
            sync.complete = SortedSet::new();
            if self.config.options.digests {
                sync.awaits_digest.extend(listed.iter().copied());
            }
            self.request_rescans(&listed, out);
        } else {
            self.session_sync = None;
            out.note(Event::SessionsComplete);
        }
    }

    /// Asks peers for another snapshot of the sessions. A peer without a stream sends one when it connects.
    fn request_rescans(&mut self, peers: &[NodeId], out: &mut Outbox<ZoneSync>) {
        let Some(shared) = self.shared.iter().find(|it| it.module == Module::Sticky) else {
            return;
        };
        let frame = zone_frame(shared, self.config.options.buffer_size, FrameKind::Rescan).finish();
        for id in peers {
            self.reply(*id, frame.clone(), out);
        }
    }

    /// Ends the first synchronisation after a time in which every living peer has connected.
    pub(super) fn limit_session_sync(&mut self, now: Now, out: &mut Outbox<ZoneSync>) {
        self.session_sync.take_if(|sync| now.mono >= sync.until);
        let margin = self.config.options.timeout + self.config.options.interval;
        if let Some(sync) = &mut self.session_sync
            && now.mono + margin >= sync.until
            && std::mem::take(&mut sync.needs_last_rescan)
        {
            let peers: Vec<NodeId> = self.peers.keys().copied().collect();
            self.request_rescans(&peers, out);
        }
    }
}
