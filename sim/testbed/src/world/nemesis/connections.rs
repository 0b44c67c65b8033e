//! Faults of streams, which may be limited to one port or to one connection.

use netsplit::StreamId;

use super::watch::Watch;
use crate::faults::Connections;
use crate::world::environment::{Environment, Processes};
use crate::world::net::streams::StreamStall;

impl Environment<'_> {
    /// The streams between two groups that a fault strikes now.
    fn struck_streams(
        &mut self,
        fault: usize,
        groups: &[Vec<usize>],
        which: Connections,
    ) -> Vec<StreamId> {
        let all = self.streams_between(&groups[0], &groups[1], which.port);
        if !which.is_one || all.is_empty() {
            return all;
        }
        let this = &mut self.schedule.faults[fault];
        let own = this.reached.as_ref().and_then(|(_, stream)| *stream);
        let any = || all[this.draws.next_draw().below(all.len() as u64) as usize];
        vec![own.filter(|own| all.contains(own)).unwrap_or_else(any)]
    }

    pub(super) fn reset_streams(
        &mut self,
        nodes: &mut dyn Processes,
        fault: usize,
        groups: &[Vec<usize>],
        which: Connections,
    ) {
        let draw = self.schedule.faults[fault].draws.next_draw();
        for id in self.struck_streams(fault, groups, which) {
            self.reset_stream(nodes, id, draw);
        }
    }

    /// Chooses the stream that is reset when its next reply is sent.
    pub(super) fn lose_reply(&mut self, fault: usize, groups: &[Vec<usize>], which: Connections) {
        let draw = self.schedule.faults[fault].draws.next_draw();
        for id in self.struck_streams(fault, groups, which) {
            let watch = self
                .watch
                .get_or_insert_with(|| Box::new(Watch::idle(self.setup)));
            watch.lost_replies.push((id, draw));
        }
    }

    /// Resets a stream on which a reply is about to be sent, if a fault has chosen it. The reply then follows the end of the stream.
    pub(crate) fn before_reply(&mut self, nodes: &mut dyn Processes, id: StreamId) {
        let chosen = self
            .watch
            .iter_mut()
            .flat_map(|watch| watch.lost_replies.extract_if(.., |(own, _)| *own == id));
        if let Some((_, draw)) = chosen.last() {
            self.reset_stream(nodes, id, draw);
        }
    }

    pub(super) fn stall(
        &mut self,
        nodes: &mut dyn Processes,
        part: (usize, usize),
        groups: &[Vec<usize>],
        (directions, which): ([bool; 2], Connections),
    ) {
        let stall = StreamStall {
            from: groups[0].clone(),
            to: groups[1].clone(),
            directions,
            port: which.port,
            only: which
                .is_one
                .then(|| self.struck_streams(part.0, groups, which).pop())
                .flatten(),
        };
        // A fault that flaps may find its connection closed.
        if stall.only.is_some() == which.is_one {
            self.stall_streams(nodes, part, Some(stall));
        }
    }
}
