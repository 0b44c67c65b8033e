//! Faults that wait for a point. Only a run with such a fault, or with an observer of points, looks for them.

use std::fmt::Display;

use netsplit::{NodeId, SortedMap, StreamId, Time};

use super::ScheduledFault;
use super::message_kinds::{first_words, kind_of};
use crate::faults::{CrashKind, DiskFault, FaultAction};
use crate::journal::{Observed, REPLY, Reached, Verb};
use crate::world::environment::{Environment, Processes};

/// What a message is known by.
pub(crate) enum Content<'a> {
    /// The name of its kind.
    Kind(&'a str),
    /// Its bytes, and the port of a datagram.
    Bytes(&'a [u8], u16),
}

/// What the world remembers of messages, to tell their kinds.
#[derive(Clone, Default)]
pub(super) struct Points {
    /// Whether the journal gets each point.
    is_observed: bool,
    /// The kind of the request on each stream that has no reply yet.
    requests: SortedMap<StreamId, String>,
    /// When a node has last sent bytes on a stream. What it sends at the same time is the rest of that message.
    last: Option<(Time, NodeId, StreamId)>,
}

impl Points {
    pub(super) fn new(is_observed: bool) -> Points {
        Points {
            is_observed,
            ..Points::default()
        }
    }

    /// The kind of the bytes that a node sends on a stream; none if they continue a message.
    fn on_stream(
        &mut self,
        sent @ (_, node, stream): (Time, NodeId, StreamId),
        bytes: &[u8],
    ) -> Option<String> {
        if self.last.replace(sent) == Some(sent) {
            return None;
        }
        if node == stream.opener {
            let kind = kind_of(bytes);
            self.requests.entry(stream).or_insert_with(|| kind.clone());
            return Some(kind);
        }
        let request = self.requests.remove(&stream);
        Some(request.map_or_else(|| kind_of(bytes), |request| format!("{REPLY}{request}")))
    }
}

impl ScheduledFault {
    /// The sentence for a fault that has struck at a point, such as `worker crashed after it sent XACK to redis`.
    pub(super) fn sentence(&self, groups: &[String]) -> Option<String> {
        let (reached, _) = self.reached.as_ref()?;
        let (node, target) = (reached.node.to_string(), groups.first()?);
        let is_of_sender = *target == node && reached.opener == Some(reached.node);
        let subject = if *target == node { "it" } else { &node };
        let (effect, subject) = match self.action {
            FaultAction::Down(CrashKind::Crash) => (format!("{target} crashed"), subject),
            FaultAction::Down(CrashKind::PowerLoss) => (format!("{target} lost power"), subject),
            FaultAction::Pause => (format!("{target} was paused"), subject),
            FaultAction::Disk(DiskFault::FailedFsync) => {
                (format!("{target} could not sync"), subject)
            }
            FaultAction::Disk(DiskFault::FailingWrites) => {
                (format!("{target} could not write"), subject)
            }
            FaultAction::Disk(DiskFault::Full) => (format!("{target} had no space"), subject),
            FaultAction::LoseReply(_) if is_of_sender => ("the reply was lost".to_owned(), &*node),
            FaultAction::StallStreams([false, true], which) if which.is_one && is_of_sender => {
                ("the reply was late".to_owned(), &*node)
            }
            FaultAction::ResetStreams(which) if which.is_one => {
                ("the connection was reset".to_owned(), &*node)
            }
            _ => (self.kind.describe(groups) + ",", &*node),
        };
        Some(format!("{effect} after {subject} {}", reached.predicate()))
    }
}

impl Environment<'_> {
    fn points(&mut self) -> Option<&mut Points> {
        self.watch.as_mut()?.points.as_mut()
    }

    /// Whether the run looks for points.
    #[inline]
    pub(crate) fn watches_points(&self) -> bool {
        self.watch
            .as_ref()
            .is_some_and(|watch| watch.points.is_some())
    }

    /// Takes a message that leaves a process. The requests of clients are no points, but name their replies.
    pub(crate) fn saw_send(
        &mut self,
        nodes: &mut dyn Processes,
        slot: usize,
        (to, stream): (NodeId, Option<StreamId>),
        content: Content<'_>,
    ) -> Option<()> {
        let (at, node) = (self.now, self.ids[slot]);
        let (object, port) = match (content, stream) {
            (Content::Kind(kind), _) => (kind.to_owned(), 0),
            (Content::Bytes(bytes, port), None) => (kind_of(bytes), port),
            (Content::Bytes(bytes, _), Some(stream)) => (
                self.points()?.on_stream((at, node, stream), bytes)?,
                self.streams.port(stream),
            ),
        };
        let reached = Reached {
            at,
            node,
            verb: Verb::Sends,
            object,
            peer: Some(to),
            port,
            opener: stream.map(|stream| stream.opener),
        };
        self.reach(nodes, slot, &reached, stream);
        Some(())
    }

    /// Takes an operation on a file.
    pub(crate) fn saw_access(
        &mut self,
        nodes: &mut dyn Processes,
        slot: usize,
        verb: Verb,
        object: String,
    ) {
        let reached = Reached {
            at: self.now,
            node: self.ids[slot],
            verb,
            object,
            peer: None,
            port: 0,
            opener: None,
        };
        self.reach(nodes, slot, &reached, None);
    }

    /// Takes a record that a state machine writes. Its first word is its kind.
    #[cold]
    pub(crate) fn saw_record(
        &mut self,
        nodes: &mut dyn Processes,
        slot: usize,
        record: &dyn Display,
    ) {
        let words = first_words(record.to_string().as_bytes());
        let kind = words.as_ref().and_then(|words| words.split(' ').next());
        self.saw_access(
            nodes,
            slot,
            Verb::Writes,
            kind.unwrap_or("a record").to_owned(),
        );
    }

    /// Starts the faults that wait for a point which a node has reached.
    fn reach(
        &mut self,
        nodes: &mut dyn Processes,
        slot: usize,
        reached: &Reached,
        stream: Option<StreamId>,
    ) {
        if slot >= self.servers - self.setup.drivers {
            return;
        }
        if self.points().is_some_and(|points| points.is_observed) {
            self.record(slot, Observed::Point(reached), format_args!(""));
        }
        for fault in std::mem::take(&mut self.schedule.triggers) {
            let has_role = |node: NodeId, name: &str| {
                let role = (!node.is_client()).then(|| nodes.role(self.node_index.slot(node)));
                role.flatten()
                    .is_some_and(|role| self.setup.held(role).name == name)
            };
            let point = self.schedule.faults[fault]
                .after
                .as_ref()
                .and_then(|after| after.point());
            let is_reached = point.is_some_and(|point| point.is(reached, &has_role));
            let this = &mut self.schedule.faults[fault];
            if is_reached && this.passes == 0 {
                this.reached = Some((reached.clone(), stream));
                self.trigger(nodes, fault, slot);
            } else {
                this.passes -= u32::from(is_reached);
                self.schedule.triggers.push(fault);
            }
        }
    }
}
