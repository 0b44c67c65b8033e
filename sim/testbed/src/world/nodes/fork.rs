//! Clones of the processes of a run, with their disks, timers and events.

use netsplit::{Bug, Cloning, Mode};

use super::Nodes;
use super::any_message::Boxes;
use super::node::Node;
use super::participant::Participant;
use super::probed::Probed;
use crate::world::scheduler::Scheduler;

impl<'a, M: Mode> Nodes<'a, M> {
    /// A clone between two steps. There is none of an external simulator, a meter, an inspector, or a bug that does not allow it.
    pub(crate) fn try_clone(&self, cloning: &Cloning<M>) -> Option<Nodes<'a, M>> {
        let (Scheduler::Queue(events), None, None) = (&self.events, &self.meter, &self.inspector)
        else {
            return None;
        };
        let mut all = Vec::with_capacity(self.all.len());
        for node in &self.all {
            all.push(self.clone_node(node, cloning)?);
        }
        Some(Nodes {
            events: Scheduler::Queue(events.clone()),
            all,
            history: self.history.clone(),
            invariants: (cloning.invariants)(&self.invariants),
            found_violations: self.found_violations.clone(),
            rewrites: self.rewrites.clone(),
            out: self.out.clone(),
            boxes: Boxes::default(),
            inspector: None,
            meter: None,
            probed: Probed::default(),
            follow_ups: self.follow_ups.clone(),
            ..*self
        })
    }

    fn clone_node(&self, node: &Node<M>, cloning: &Cloning<M>) -> Option<Node<M>> {
        let bug = match &node.bug {
            Some(bug) => Some(self.clone_bug(&**bug)?),
            None => None,
        };
        let process = node.process.as_ref().map(|process| match process {
            Participant::Server(server) => Participant::Server((cloning.server)(server)),
            Participant::Client(client) => Participant::Client((cloning.client)(client)),
        });
        Some(Node {
            process,
            bug,
            disk: node.disk.clone(),
            timers: node.timers.clone(),
            held: node.held.clone(),
            held_sources: node.held_sources.clone(),
            paused: node.paused.clone(),
            cpu_queue: node.cpu_queue.clone(),
        })
    }

    fn clone_bug(&self, bug: &dyn Bug<M::Server>) -> Option<Box<dyn Bug<M::Server>>> {
        match size_of_val(bug) {
            // It has no state, so a new one is equal to it.
            0 => Some((self.scenario.mistake?.plant)()),
            _ => bug.try_clone(),
        }
    }
}
