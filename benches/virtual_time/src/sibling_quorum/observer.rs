//! Observer of the replicas: their events, and the replay of updates to a new backup.

use netsplit::{Effect, Input, NodeId, Span, Time};
use netsplit_sibling_quorum::{Payload, Request, Server, SiblingQuorum};
use netsplit_testbed::world::{Inspector, RunResult};

use crate::run::{EventRecorder, read, run};

/// Observer of the replicas.
pub(crate) struct ReplicaObserver {
    pub(crate) recorder: EventRecorder<SiblingQuorum>,
    /// Time at which the primary sent the last unacknowledged replay.
    replay_sent: Option<Time>,
    /// Time from the last replay to its acknowledgement.
    pub(crate) replay: Option<Span>,
}

impl Inspector<SiblingQuorum> for ReplicaObserver {
    fn on_input(&mut self, at: Time, _: NodeId, _: &Server, input: &Input<SiblingQuorum>) {
        if let Input::Delivered(_, message) = input
            && let Payload::Replayed { .. } = message.payload
            && let Some(sent) = self.replay_sent.take()
        {
            self.replay = Some(at.since(sent));
        }
    }

    fn on_effect(&mut self, at: Time, id: NodeId, effect: &Effect<SiblingQuorum>) {
        self.recorder.on_effect(at, id, effect);
        if let Effect::Send { message, .. } = effect
            && let Payload::Replay { .. } = message.payload
        {
            self.replay_sent = Some(at);
        }
    }
}

/// Runs a scenario and observes it.
pub(crate) fn observe(text: String, seed: u64) -> (ReplicaObserver, RunResult<SiblingQuorum>) {
    let mut observer = ReplicaObserver {
        recorder: EventRecorder::new(),
        replay_sent: None,
        replay: None,
    };
    let result = run(&read(text), seed, &mut observer);
    (observer, result)
}

pub(crate) fn is_update(request: &Request) -> bool {
    request.is_update()
}
