//! Bugs in sticky sessions.

use netsplit::injected_bug::Bug;
use netsplit::{Effect, Input, NodeId, Now, Process};

use super::super::decode::decode;
use super::super::frame::FrameKind;
use super::super::message::Message;
use super::super::module::Module;
use super::super::node::Node;
use super::super::record::{Content, Record};
use super::super::request::{Request, Response};
use super::shared::{In, Out, request};

#[derive(Clone, Default)]
pub(super) struct ForgetsSessions {
    uses: u64,
}

impl Bug<Node> for ForgetsSessions {
    fn step(&mut self, node: &mut Node, now: Now, input: In, out: &mut Out) {
        if let Some(Request::Visit(session, ..)) = request(&input)
            && let Some(zone) = node.zone_mut(Module::Sticky)
        {
            self.uses += 1;
            let known = zone.stored(*session).copied();
            if let Some(known) = known.filter(|_| self.uses.is_multiple_of(20)) {
                // A record that has expired when it was written counts as unknown.
                zone.write(known.key, known.content, known.stamp, 0);
            }
        }
        node.step(now, input, out);
    }
}

pub(super) fn renews_no_sessions(node: &mut Node, now: Now, input: In, out: &mut Out) {
    let is_use = matches!(
        request(&input),
        Some(Request::Visit(..) | Request::VisitAnyway(..))
    );
    let before = (is_use && node.session_sync.is_none()).then(|| node.clone());
    node.step(now, input, out);
    let is_known = out.effects().iter().any(|effect| {
        matches!(
            effect,
            Effect::Send {
                message: Message::Response { response, .. },
                ..
            } if matches!(**response, Response::Found(..))
        )
    });
    if let Some(before) = before.filter(|_| is_known) {
        *node = before;
    }
}

pub(super) fn takes_any_snapshot_for_sessions(node: &mut Node, now: Now, input: In, out: &mut Out) {
    let peer = sender_of_snapshot(node, &input);
    // A second round would hide most early ends of the first.
    if let Some(sync) = &mut node.session_sync {
        sync.needs_rescan = false;
    }
    node.step(now, input, out);
    if let Some(peer) = peer {
        node.on_snapshot_end(peer, Module::Sticky, out);
    }
}

pub(super) fn waits_for_one_peer(node: &mut Node, now: Now, input: In, out: &mut Out) {
    let has_sessions =
        sender_of_snapshot(node, &input).is_some() && received_zone(&input, Module::Sticky);
    node.step(now, input, out);
    if has_sessions {
        node.session_sync = None;
    }
}

/// The peer whose snapshot of a zone this input completes.
fn sender_of_snapshot(node: &Node, input: &In) -> Option<NodeId> {
    match input {
        Input::Arrived(stream, Message::Frame(frame)) if frame.kind() == FrameKind::SnapshotEnd => {
            Some(stream.other(node.me))
        }
        _ => None,
    }
}

fn received_zone(input: &In, module: Module) -> bool {
    let Input::Arrived(_, Message::Frame(frame)) = input else {
        return false;
    };
    decode(frame.bytes()).is_ok_and(|frame| frame.header.zone == module.zone())
}

#[derive(Clone, Default)]
pub(super) struct MovesKnownSessions {
    uses: u64,
}

impl Bug<Node> for MovesKnownSessions {
    fn step(&mut self, node: &mut Node, now: Now, input: In, out: &mut Out) {
        let proposed = match request(&input) {
            Some(Request::Visit(session, value, _)) => Some((*session, *value)),
            _ => None,
        };
        node.step(now, input, out);
        self.uses += u64::from(proposed.is_some());
        if let Some((session, value)) = proposed.filter(|_| self.uses.is_multiple_of(20))
            && let Some(zone) = node.zone_mut(Module::Sticky)
            && let Some(Record { stamp, ttl, .. }) = zone.stored(session).copied()
        {
            zone.write(session, Content::Value(value), stamp, ttl);
        }
    }
}
