//! Source of events: the simulation's own event queue, or an external simulator.

use std::any::Any;

use netsplit::{Incarnation, NodeId, Protocol, Time};

use super::environment::EnvEvent;
use super::event_queue::EventQueue;
use crate::journal::MessageId;
use crate::world::net::network::LinkRule;
use crate::world::net::streams::FirstSegment;

/// Simulation event. The variants are the most frequent events and those that depend on the protocol.
#[derive(Clone)]
pub(crate) enum Event<P: Protocol> {
    Deliver {
        from: u32,
        to: u32,
        id: MessageId,
        /// Size of the message, which can take long to add up.
        bytes: usize,
        message: P::Message,
    },
    /// A segment of a stream arrives.
    Segment(FirstSegment),
    Timer {
        host: u32,
        index: u32,
        incarnation: Incarnation,
    },
    Flushed {
        host: u32,
        flush: u64,
    },
    Env(EnvEvent),
}

/// Events of a run that are still to come.
#[expect(
    clippy::large_enum_variant,
    reason = "a run has one, and reads its queue for each event"
)]
pub(crate) enum Scheduler<P: Protocol> {
    /// The simulation's queue, in which every event has its time.
    Queue(EventQueue<Event<P>>),
    /// External simulator, with its own tasks, clocks and network.
    External(Box<dyn ExternalSimulator>),
}

/// Event of any protocol, for the external simulator.
pub(crate) type AnyEvent = Box<dyn Any + Send + Sync>;

/// External simulator with a node for each host, by slot.
pub(crate) trait ExternalSimulator {
    /// Switches the machine of a node on, unless it is on.
    fn start(&mut self, slot: usize);
    /// Switches the machine of a node off: its tasks die, and unsent messages are lost.
    fn kill(&mut self, slot: usize);
    /// Raises an event at a time, by a task of the given node; none if the event belongs to no node.
    fn schedule(&mut self, on: Option<usize>, until: Time, event: AnyEvent);
    /// Sends an event from one node to another. The event may be lost.
    fn send(&mut self, from: usize, to: usize, sent_at: Time, event: AnyEvent);
    /// Cuts all links from `from` to `to`, or undoes one such cut.
    fn cut(&mut self, from: &[usize], to: &[usize], begin: bool);
    /// Removes all cuts between the given nodes for good.
    fn heal_between(&mut self, healed: &[bool]);
    /// Pauses or resumes the external code of a node, if it runs any.
    fn pause(&mut self, slot: usize, begin: bool);
    /// Removes the files of a node's external code, if it runs any.
    fn wipe(&mut self, slot: usize);
    /// Begins or ends a link fault for external code.
    fn set_link_fault(&mut self, rule: &LinkRule, begin: bool);
    /// Current time, which goes on between events while external code runs.
    fn now(&self) -> Time;
    /// Next event, with its time.
    fn next(&mut self) -> (Time, AnyEvent);
    /// Number of pending events.
    fn pending(&self) -> usize;
    /// Number of messages that external code has sent.
    fn guest_messages(&self) -> u64;
}

impl<P: Protocol> Event<P> {
    /// The node of a livelock whose last event this is, and the end of its evidence.
    #[cold]
    pub(super) fn describe(self, ids: &[NodeId]) -> (Option<NodeId>, String) {
        let id = |slot: u32| ids[slot as usize];
        let (slot, what) = match self {
            Event::Timer { host, .. } => (host, "a timer of".to_owned()),
            Event::Flushed { host, .. } => (host, "a flush of".to_owned()),
            Event::Deliver { from, to, .. } => (to, format!("a message from {} to", id(from))),
            Event::Segment(_) | Event::Env(_) => return (None, String::new()),
        };
        (Some(id(slot)), format!("; the last is {what} {}", id(slot)))
    }

    /// Slot of the host at which the event happens, if it happens at one.
    fn host(&self) -> Option<usize> {
        match self {
            Event::Timer { host, .. }
            | Event::Flushed { host, .. }
            | Event::Env(EnvEvent::CpuFree { host }) => Some(*host as usize),
            _ => None,
        }
    }
}

impl<P: Protocol> Scheduler<P> {
    /// Creates the scheduler of a run: the external simulator if there is one, or else a queue.
    #[inline]
    pub(crate) fn new(external: Option<Box<dyn ExternalSimulator>>) -> Scheduler<P> {
        let queue = || Scheduler::Queue(EventQueue::default());
        external.map_or_else(queue, Scheduler::External)
    }

    /// Queues an event.
    #[inline(always)]
    pub(crate) fn push(&mut self, at: Time, event: Event<P>) {
        match self {
            Scheduler::Queue(events) => events.push(at, event),
            Scheduler::External(nodes) => nodes.schedule(event.host(), at, Box::new(event)),
        }
    }

    /// Queues an event that one host sends to another. For the event queue, `at` is the time of arrival. An external
    /// network takes it for the time of sending, and adds its own latency.
    #[inline(always)]
    pub(crate) fn transmit(
        &mut self,
        from: usize,
        to: usize,
        at: Time,
        event: impl FnOnce() -> Event<P>,
    ) {
        match self {
            Scheduler::Queue(events) => events.push_with(at, event),
            Scheduler::External(nodes) => nodes.send(from, to, at, Box::new(event())),
        }
    }

    /// Takes the next event, with its time.
    #[inline]
    pub(crate) fn pop(&mut self) -> Option<(Time, Event<P>)> {
        match self {
            Scheduler::Queue(events) => events.pop(),
            Scheduler::External(nodes) => {
                let (at, event) = nodes.next();
                let event = event.downcast().expect("a run has one protocol");
                Some((at, *event))
            }
        }
    }

    /// Time of the next event. An external simulator knows only the present time.
    pub(crate) fn next_time(&self) -> Time {
        match self {
            Scheduler::Queue(events) => events.next_time(),
            Scheduler::External(nodes) => nodes.now(),
        }
    }

    /// Messages whose arrival at a host is queued. An external simulator does not show its own.
    pub(crate) fn deliveries_to(&self, slot: usize) -> Vec<&P::Message> {
        let Scheduler::Queue(queue) = self else {
            return Vec::new();
        };
        let messages = queue.iter().filter_map(|event| match event {
            Event::Deliver { to, message, .. } if *to as usize == slot => Some(message),
            _ => None,
        });
        messages.collect()
    }

    /// Number of pending events.
    #[inline]
    pub(crate) fn len(&self) -> usize {
        match self {
            Scheduler::Queue(events) => events.len(),
            Scheduler::External(nodes) => nodes.pending(),
        }
    }

    /// The external simulator, if it executes this run.
    #[inline]
    pub(crate) fn external(&mut self) -> Option<&mut dyn ExternalSimulator> {
        match self {
            Scheduler::Queue(_) => None,
            Scheduler::External(nodes) => Some(&mut **nodes),
        }
    }
}
