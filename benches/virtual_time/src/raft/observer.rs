//! Observer of the catch-up of a Raft follower.

use netsplit::{Effect, NodeId, Time};
use netsplit_raft::log::Index;
use netsplit_raft::{Message, Raft, Server};
use netsplit_testbed::world::{Inspector, Traffic};

use crate::run::{count, read, run};

/// The follower that catches up.
const LAGGING: NodeId = NodeId::server(3);

/// Observer of the follower's catch-up.
pub(crate) struct CatchUpObserver {
    /// Time at which the partition ends. Earlier messages do not reach the follower.
    from: Time,
    /// Appends with entries and snapshot chunks that the leader sent to the lagging follower.
    pub(crate) catch_up: Traffic,
    /// Time of the first of these messages.
    pub(crate) catch_up_start: Option<Time>,
    /// Last index of the leader's log at that time.
    pub(crate) goal: Index,
    /// Time at which the lagging follower had applied the log up to `goal`.
    pub(crate) caught_up: Option<Time>,
}

impl Inspector<Raft> for CatchUpObserver {
    fn on_effect(&mut self, at: Time, _: NodeId, effect: &Effect<Raft>) {
        if let Effect::Send { to, message, .. } = effect
            && *to == LAGGING
            && at >= self.from
            && self.caught_up.is_none()
            && carries_state(message)
        {
            count(&mut self.catch_up, message);
            self.catch_up_start.get_or_insert(at);
        }
    }

    fn on_step(&mut self, at: Time, _: NodeId, server: &Server) {
        if self.catch_up_start == Some(at) {
            self.goal = server.durable.log.last().index;
        } else if server.me == LAGGING
            && self.catch_up_start.is_some()
            && server.commit >= self.goal
        {
            self.caught_up.get_or_insert(at);
        }
    }
}

/// Whether a message carries entries or a part of a snapshot.
fn carries_state(message: &Message) -> bool {
    match message {
        Message::Append { entries, .. } => !entries.is_empty(),
        Message::InstallSnapshot { .. } => true,
        _ => false,
    }
}

/// Runs a scenario under seed 0 and observes the follower from an instant on.
pub(crate) fn observe(text: String, from: Time) -> CatchUpObserver {
    let mut observer = CatchUpObserver {
        from,
        catch_up: Traffic::default(),
        catch_up_start: None,
        goal: Index(0),
        caught_up: None,
    };
    run(&read(text), 0, &mut observer);
    observer
}
