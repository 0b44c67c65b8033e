//! Bugs in replication, anti-entropy, connections and shutdown.

use netsplit::{Effect, Input, Now, Process};

use super::super::change_log::Origin;
use super::super::decode::decode;
use super::super::encode::FrameWriter;
use super::super::frame::{EncodedFrame, FrameKind};
use super::super::message::{Message, Timer};
use super::super::node::Node;
use super::super::peer::{Peer, ScanPhase};
use super::super::peers::Peers;
use super::super::range_digest::MAX_KEY;
use super::super::shutdown::ShutdownPhase;
use super::shared::{In, Out, request};

fn is_snapshot(input: &In) -> bool {
    matches!(input, Input::Arrived(_, Message::Frame(frame)) if frame.kind() == FrameKind::Snapshot)
}

pub(super) fn skips_the_snapshot(node: &mut Node, now: Now, input: In, out: &mut Out) {
    if !is_snapshot(&input) {
        node.step(now, input, out);
    }
}

pub(super) fn relays_no_snapshots(node: &mut Node, now: Now, input: In, out: &mut Out) {
    let is_hidden = is_snapshot(&input) && std::mem::take(&mut node.has_reports.0);
    node.step(now, input, out);
    node.has_reports.0 |= is_hidden;
}

pub(super) fn never_replicates(message: &mut Message) -> bool {
    !matches!(message, Message::Frame(frame) if frame.kind() == FrameKind::Live)
}

pub(super) fn quits_without_telling(node: &mut Node, now: Now, input: In, out: &mut Out) {
    if input == Input::Quit {
        out.stop("was asked to quit");
    } else {
        node.step(now, input, out);
    }
}

pub(super) fn counts_twice(node: &mut Node, now: Now, input: In, out: &mut Out) {
    let is_frame = matches!(input, Input::Arrived(..));
    node.step(now, input, out);
    if is_frame {
        node.traffic.msgs_in += 1;
    }
}

/// Changes the frames of a kind that are sent.
fn change_frames(kind: FrameKind, out: &mut Out, change: impl Fn(&EncodedFrame) -> EncodedFrame) {
    for effect in out.effects_mut() {
        if let Effect::Push {
            message: Message::Frame(frame),
            ..
        } = effect
            && frame.kind() == kind
        {
            *frame = change(frame);
        }
    }
}

pub(super) fn skips_what_does_not_fit(node: &mut Node, now: Now, input: In, out: &mut Out) {
    node.step(now, input, out);
    let size = node.config.options.buffer_size;
    change_frames(FrameKind::Live, out, |frame| {
        without_last_record(frame, size)
    });
}

/// The frame without its last record, if it is nearly full.
fn without_last_record(frame: &EncodedFrame, size: usize) -> EncodedFrame {
    let Ok(decoded) = decode(frame.bytes()) else {
        return frame.clone();
    };
    let records: Vec<_> = decoded.records().collect();
    let Some((last, rest)) = records.split_last() else {
        return frame.clone();
    };
    if frame.size() + last.size_on_wire() <= size {
        return frame.clone();
    }
    let mut shorter = FrameWriter::new(size, &decoded.header);
    for record in rest {
        shorter
            .push(record)
            .expect("the frame held one record more");
    }
    shorter.finish()
}

pub(super) fn trims_for_the_fastest_peer(node: &mut Node, now: Now, input: In, out: &mut Out) {
    node.step(now, input, out);
    for (position, shared) in node.shared.iter_mut().enumerate() {
        let peers = node.peers.values().filter_map(Peer::replication);
        if let Some(sent) = peers.map(|peer| peer.cursors[position].sent).max() {
            shared.zone.trim_log(sent);
        }
    }
}

pub(super) fn keeps_sent_changes(node: &mut Node, now: Now, input: In, out: &mut Out) {
    let is_interval = input == Input::Fired(Timer::Interval);
    node.step(now, input, out);
    if !is_interval {
        return;
    }
    for (position, shared) in node.shared.iter_mut().enumerate() {
        let first = shared.zone.iter().next().map(|record| record.key);
        if let Some(key) = first {
            shared.zone.relay(key, Origin::Local);
        }
        let peers = node.peers.values_mut().filter_map(Peer::replication_mut);
        peers.for_each(|peer| peer.cursors[position].sent = shared.zone.last_version());
    }
}

pub(super) fn compares_with_one_peer(node: &mut Node, now: Now, input: In, out: &mut Out) {
    node.last_compared = node.me;
    node.step(now, input, out);
}

pub(super) fn wants_one_range(node: &mut Node, now: Now, input: In, out: &mut Out) {
    node.step(now, input, out);
    let size = node.config.options.buffer_size;
    change_frames(FrameKind::Want, out, |frame| with_first_range(frame, size));
}

/// The frame with the first of its ranges only.
fn with_first_range(frame: &EncodedFrame, size: usize) -> EncodedFrame {
    let Ok(decoded) = decode(frame.bytes()) else {
        return frame.clone();
    };
    let mut shorter = FrameWriter::new(size, &decoded.header);
    for (after, upto) in decoded.wanted().take(1) {
        shorter
            .push_wanted(after, upto)
            .expect("the frame held this range");
    }
    shorter.finish()
}

pub(super) fn serves_while_quitting(node: &mut Node, now: Now, input: In, out: &mut Out) {
    let phase = node.shutdown.take_if(|_| request(&input).is_some());
    node.step(now, input, out);
    if phase.is_some() {
        node.shutdown = phase;
    }
}

pub(super) fn stays_with_removed_peers(node: &mut Node, now: Now, input: In, out: &mut Out) {
    let before = matches!(input, Input::Resolved(_)).then(|| node.peers.clone());
    node.step(now, input, out);
    for (id, peer) in before.iter().flat_map(Peers::iter) {
        let is_removed = !node.peers.get(id).is_some_and(|peer| peer.is_listed);
        if let Some(stream) = peer.outgoing_stream().filter(|_| is_removed) {
            out.effects_mut()
                .retain(|effect| *effect != Effect::Close(stream));
            let mut peer = peer.clone();
            peer.is_listed = false;
            node.peers.remove(id);
            node.peers.get_or_add(*id, || peer);
        }
    }
}

pub(super) fn loses_credit_for_replies(node: &mut Node, now: Now, input: In, out: &mut Out) {
    let is_for_replies = matches!(&input, Input::Credit(stream, _) if stream.opener != node.me);
    if !is_for_replies {
        node.step(now, input, out);
    }
}

pub(super) fn connect_timeout_stays_armed(node: &mut Node, now: Now, input: In, out: &mut Out) {
    let is_opened = matches!(input, Input::Opened { .. });
    node.step(now, input, out);
    if is_opened {
        out.effects_mut()
            .retain(|effect| !matches!(effect, Effect::Disarm(Timer::ConnectTimeout(_))));
    }
}

pub(super) fn ends_comparisons_early(node: &mut Node, now: Now, input: In, out: &mut Out) {
    if let Input::Arrived(stream, Message::Frame(frame)) = &input
        && frame.kind() == FrameKind::Want
        && decode(frame.bytes()).is_ok_and(|frame| frame.wanted().next().is_none())
        && let Some(peer) = node.peers.get_mut(&stream.to)
        && let Some(replication) = peer.replication_mut()
    {
        let scans = replication.cursors.iter_mut();
        for scan in scans.filter_map(|cursor| cursor.scan.as_mut()) {
            if let ScanPhase::AwaitWant(upto) = &mut scan.phase {
                *upto = MAX_KEY;
            }
        }
    }
    node.step(now, input, out);
}

pub(super) fn starts_no_comparison_for_relays(node: &mut Node, now: Now, input: In, out: &mut Out) {
    if let Input::Arrived(stream, Message::Frame(frame)) = &input
        && frame.kind() == FrameKind::Unreachable
        && let Ok(frame) = decode(frame.bytes())
        && let Some(peer) = node.peers.get_mut(&stream.opener)
    {
        peer.unreachable = frame.unreachable().collect();
    }
    node.step(now, input, out);
}

pub(super) fn begins_with_the_first_zone(node: &mut Node, now: Now, input: In, out: &mut Out) {
    let peers = node.peers.values_mut().filter_map(Peer::replication_mut);
    peers.for_each(|peer| peer.next_zone = 0);
    node.step(now, input, out);
}

pub(super) fn quits_during_comparisons(node: &mut Node, now: Now, input: In, out: &mut Out) {
    node.step(now, input, out);
    if node.shutdown != Some(ShutdownPhase::Draining) {
        return;
    }
    let before = node.peers.clone();
    for peer in node.peers.values_mut().filter_map(Peer::replication_mut) {
        peer.cursors
            .iter_mut()
            .for_each(|cursor| cursor.scan = None);
    }
    node.stop_if_drained(out);
    if node.shutdown == Some(ShutdownPhase::Draining) {
        node.peers = before;
    } else {
        node.closed_peers.0 = before;
    }
}

pub(super) fn stops_comparing_when_alone(node: &mut Node, now: Now, input: In, out: &mut Out) {
    let is_connected = node.peers.values().any(|peer| peer.replication().is_some());
    if is_connected || input != Input::Fired(Timer::AntiEntropy) {
        node.step(now, input, out);
    }
}
