//! What an observer of a run is told. It sees no type of a mode, and cannot change the run.

use netsplit::{NodeId, Time};

use super::environment::Environment;

/// Gets the observations of a run, after each step.
pub type Observer<'a> = &'a mut (dyn FnMut(Observation) + Send);

/// Something that has happened in a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Observation {
    /// Number of the step; 0 for the first boots.
    pub step: u64,
    /// Its time.
    pub at: Time,
    /// What it is.
    pub what: Observed,
}

/// What has happened. Kinds, roles and faults are indexes into the lists of the [`Setup`](crate::scenario::Setup).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Observed {
    /// A message has left a process.
    Sent {
        /// Sender.
        from: NodeId,
        /// Receiver.
        to: NodeId,
        /// Index into `messages`.
        kind: usize,
    },
    /// A process takes a message.
    Received {
        /// Sender.
        from: NodeId,
        /// Receiver.
        to: NodeId,
        /// Index into `messages`.
        kind: usize,
    },
    /// A process has reported a protocol event.
    Event {
        /// The process.
        node: NodeId,
        /// Index into `events`.
        kind: usize,
    },
    /// The role of a process has changed.
    Role {
        /// The process.
        node: NodeId,
        /// Index into `roles`; `None` if it has none now, or is down.
        role: Option<usize>,
    },
    /// A part of a fault or a step begins or ends. The end of the fault phase ends all of them.
    Fault {
        /// Index into `faults`. Those of a director follow behind them.
        fault: usize,
        /// Whether it begins.
        is_on: bool,
    },
}

/// What a run with an observer remembers for it.
#[derive(Clone, Default)]
pub(crate) struct Observations {
    /// Those that the observer has yet to get.
    pub(super) new: Vec<Observation>,
    /// The last role of each node, by slot.
    roles: Vec<Option<usize>>,
}

impl Environment<'_> {
    /// Notes something for the observer, if there is one.
    #[cold]
    pub(crate) fn observe(&mut self, what: Observed) {
        if let Some(observations) = &mut self.observations {
            let (step, at) = (self.steps, self.now);
            observations.new.push(Observation { step, at, what });
        }
    }

    /// Notes the present role of a node if it is another one.
    pub(crate) fn observe_role(&mut self, slot: usize, role: &dyn Fn() -> Option<usize>) {
        let Some(Observations { roles, .. }) = &mut self.observations else {
            return;
        };
        roles.resize(self.ids.len(), None);
        let (node, role) = (self.ids[slot], role());
        if std::mem::replace(&mut roles[slot], role) != role {
            self.observe(Observed::Role { node, role });
        }
    }
}
