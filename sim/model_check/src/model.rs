//! State graph of a model: initial state, possible actions, and successors.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use netsplit::small_world::{Bounds, Next, Often, Question, SmallWorld};
use netsplit::{Config, Incarnation, InjectedBug, Input, Kinds, Mode, NodeId, Process};

use super::flush_ids;
use super::interner::Interner;
use super::state::{
    Interners, ModelEvent, ModelMessage, ModelState, Node, Packet, State, Status, UsedBudget, View,
};
use super::transition::Transition;

/// Possible action, by indices into the state in which it happens.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Action {
    /// A message arrives.
    Receive {
        /// Index of the message.
        packet: u16,
        /// Whether it arrives once more later.
        twice: bool,
    },
    /// A message is lost, because its link holds too many.
    Lose {
        /// Index of the message.
        packet: u16,
    },
    /// A client request arrives.
    Request {
        /// Index of the request.
        request: u16,
        /// Index of the receiving server.
        server: u8,
    },
    /// A timer fires.
    Fire {
        /// Index of the server.
        server: u8,
        /// Index of the timer.
        timer: u16,
    },
    /// A flush finishes.
    Flush {
        /// Index of the server.
        server: u8,
    },
    /// A server crashes and restarts, or restarts after it stopped.
    Restart {
        /// Index of the server.
        server: u8,
        /// Number of unflushed writes that survive.
        kept_writes: u16,
    },
}

/// Edge of the state graph.
#[derive(Clone, Copy)]
pub(super) struct Edge {
    pub(super) action: Action,
    /// Number of flushes that an [`Action::Flush`] finishes together (group commit).
    pub(super) flushes: usize,
}

/// Model, with the events that have occurred so far.
pub struct Model<W: SmallWorld> {
    pub(super) world: W,
    pub(super) config: Arc<Config<W::Mode>>,
    bounds: Bounds,
    pub(super) requests: Vec<Question<W::Mode>>,
    bug: Option<&'static InjectedBug<<W::Mode as Mode>::Server>>,
    interners: Interners<W>,
    /// By kind, whether an event ever occurred.
    events: Vec<AtomicBool>,
}

impl<W: SmallWorld> Model<W> {
    pub(super) fn new(
        world: W,
        bug: Option<&'static InjectedBug<<W::Mode as Mode>::Server>>,
    ) -> Model<W> {
        let kinds = ModelEvent::<W>::KINDS.iter();
        let config = world.config();
        assert!(
            u8::try_from(config.servers.len()).is_ok(),
            "a world of more than 255 servers is not small"
        );
        Model {
            config: Arc::new(config),
            bounds: world.bounds(),
            requests: world.questions(),
            bug,
            interners: Interners {
                nodes: Interner::new(),
                memories: Interner::new(),
                messages: Interner::new(),
            },
            events: kinds.map(|_| AtomicBool::new(false)).collect(),
            world,
        }
    }

    /// Names of all events that occurred.
    pub(super) fn events(&self) -> Vec<&'static str> {
        let names = ModelEvent::<W>::KINDS.iter().zip(&self.events);
        let made = names.filter(|(_, made)| made.load(Ordering::Relaxed));
        made.map(|(name, _)| *name).collect()
    }

    /// Initial state: all servers have booted in turn from formatted disks.
    pub(super) fn initial_state(&self) -> ModelState<W> {
        let node = |(place, id): (usize, &NodeId)| {
            let disk = <W::Mode as Mode>::Server::format(&self.config, *id);
            self.interners.nodes.intern(Node {
                id: *id,
                incarnation: Incarnation(0),
                status: Status::Stopped,
                disk: disk.into_iter().map(Ok).collect(),
                cache: Vec::new(),
                flushes: Default::default(),
                last_flush: flush_ids::initial(place),
                held: Vec::new(),
                timers: Vec::new(),
            })
        };
        let mut state = State {
            nodes: self.config.servers.iter().enumerate().map(node).collect(),
            packets: Vec::new(),
            used: UsedBudget {
                crashes: 0,
                doubles: 0,
                requests: std::iter::repeat_n(0, self.requests.len()).collect(),
                fired: Vec::new(),
            },
            memory: self.interners.memories.intern(W::Memory::default()),
            broken: Vec::new(),
        };
        for place in 0..state.nodes.len() {
            self.transition(&mut state, place, |acting| acting.boot());
        }
        state
    }

    /// Has one server act; returns its events, and whether the state has changed.
    fn transition(
        &self,
        state: &mut ModelState<W>,
        place: usize,
        act: impl FnOnce(&mut Transition<'_, W>),
    ) -> (Vec<ModelEvent<W>>, bool) {
        let mut acting = Transition {
            place,
            world: &self.world,
            interners: &self.interners,
            config: &self.config,
            bug: self.bug,
            node: Node::clone(&state.nodes[place]),
            memory: W::Memory::clone(&state.memory),
            state,
            events: Vec::new(),
            responses: Vec::new(),
            changed: false,
            ordered: self.bounds.ordered,
            slow_disks: self.bounds.slow_disks,
        };
        act(&mut acting);
        let (events, changed) = acting.finish();
        if changed {
            self.drop_irrelevant(state);
        }
        (events, changed)
    }

    /// Removes messages that can no longer change anything.
    fn drop_irrelevant(&self, state: &mut ModelState<W>) {
        let State { nodes, packets, .. } = state;
        let view = View {
            config: &self.config,
            nodes,
            acting: None,
        };
        packets.retain(|Packet { link, message }| {
            let [from, to] = [link.from, link.to].map(|place| &nodes[usize::from(place)]);
            let matters = |server| self.world.matters(server, message);
            to.server().is_none_or(matters)
                && self.world.matters_among(&view, from.id, to.id, message)
        });
    }

    /// Successor by an action, with the events of the action. There is no successor if a message or request changes
    /// nothing: everything that can happen after it can also happen while it is still to come.
    pub(super) fn apply(
        &self,
        before: &ModelState<W>,
        Edge { action, flushes }: Edge,
    ) -> (Option<ModelState<W>>, Vec<ModelEvent<W>>) {
        let mut state = before.clone();
        let (events, changed) = match action {
            Action::Receive { packet, twice } => self.receive(&mut state, packet.into(), twice),
            Action::Lose { packet } => {
                state.packets.remove(packet.into());
                (Vec::new(), true)
            }
            Action::Request { request, server } => {
                state.used.requests[usize::from(request)] += 1;
                let Question { from, message, .. } = &self.requests[usize::from(request)];
                let input = Input::Delivered(*from, message.clone());
                self.transition(&mut state, server.into(), |acting| acting.handle(input))
            }
            Action::Fire { server, timer } => {
                let timer = state.nodes[usize::from(server)].timers[usize::from(timer)];
                if matches!(self.world.often(&timer), Often::Times(_)) {
                    state.used.fire(timer);
                }
                self.transition(&mut state, server.into(), |acting| {
                    acting.node.cancel_timer(timer);
                    acting.handle(Input::Fired(timer));
                })
            }
            Action::Flush { server } => self.transition(&mut state, server.into(), |acting| {
                acting.flush(flushes);
            }),
            Action::Restart {
                server,
                kept_writes,
            } => {
                let up = state.nodes[usize::from(server)].server().is_some();
                state.used.crashes += u8::from(up);
                self.transition(&mut state, server.into(), |acting| {
                    acting.start(kept_writes.into())
                })
            }
        };
        (changed.then_some(state), events)
    }

    fn receive(
        &self,
        state: &mut ModelState<W>,
        packet: usize,
        twice: bool,
    ) -> (Vec<ModelEvent<W>>, bool) {
        let Packet { link, message } = state.packets[packet].clone();
        // If links are ordered, the messages sent before this one are lost now.
        let first = match self.bounds.ordered {
            true => state.packets.partition_point(|other| other.link < link),
            false => packet,
        };
        if twice {
            state.used.doubles += 1;
            state.packets.drain(first..packet);
        } else {
            state.packets.drain(first..=packet);
        }
        let from = self.config.servers[usize::from(link.from)];
        let input = Input::Delivered(from, ModelMessage::<W>::clone(&message));
        self.transition(state, link.to.into(), |acting| acting.handle(input))
    }

    fn packet_actions(&self, state: &ModelState<W>, actions: &mut Vec<Action>) {
        let overfull = state.overfull_link(self.bounds.room);
        for (place, sent) in state.packets.iter().enumerate() {
            let same = |before: usize| state.packets.get(before) == Some(sent);
            let repeated = !self.bounds.ordered && place.checked_sub(1).is_some_and(same);
            let up = state.nodes[usize::from(sent.link.to)].server().is_some();
            let packet = place as u16;
            match overfull {
                Some(link) if sent.link == link && !repeated => {
                    actions.push(Action::Lose { packet });
                }
                None if up && !repeated => {
                    actions.push(Action::Receive {
                        packet,
                        twice: false,
                    });
                    if state.used.doubles < self.bounds.doubles {
                        actions.push(Action::Receive {
                            packet,
                            twice: true,
                        });
                    }
                }
                _ => {}
            }
        }
    }

    fn server_actions(&self, state: &ModelState<W>, place: usize, actions: &mut Vec<Action>) {
        let (node, server) = (&state.nodes[place], place as u8);
        let view = View {
            config: &self.config,
            nodes: &state.nodes,
            acting: None,
        };
        let up = matches!(node.status, Status::Up(_));
        for (index, request) in self.requests.iter().enumerate() {
            let remaining = state.used.requests[index] < request.times;
            if up && remaining && self.world.may(&view, node.id, Next::Asked(request)) {
                let request = index as u16;
                actions.push(Action::Request { request, server });
            }
        }
        for (index, timer) in node.timers.iter().enumerate() {
            let remaining = match self.world.often(timer) {
                Often::Never => false,
                Often::Times(times) => state.used.fired(timer) < times,
                Often::Always => true,
            };
            if up && remaining && self.world.may(&view, node.id, Next::Fires(timer)) {
                let timer = index as u16;
                actions.push(Action::Fire { server, timer });
            }
        }
        if up && !node.flushes.is_empty() {
            actions.push(Action::Flush { server });
        }
        let remaining = state.used.crashes < self.bounds.crashes;
        let crashes = up && remaining && self.world.may(&view, node.id, Next::Crashes);
        if crashes || matches!(node.status, Status::Stopped) {
            let kept_writes = 0..=node.cache.len() as u16;
            actions.extend(kept_writes.map(|kept_writes| Action::Restart {
                server,
                kept_writes,
            }));
        }
    }

    /// Actions that are possible in a state; none if an invariant is violated.
    fn actions(&self, state: &ModelState<W>) -> Vec<Action> {
        let mut actions = Vec::new();
        if !state.broken.is_empty() {
            return actions;
        }
        self.packet_actions(state, &mut actions);
        if state.overfull_link(self.bounds.room).is_none() {
            (0..state.nodes.len())
                .for_each(|place| self.server_actions(state, place, &mut actions));
        }
        actions
    }

    /// Edges that leave a state: one for each action, and for each number of flushes that can finish.
    pub(super) fn edges(&self, state: &ModelState<W>) -> impl Iterator<Item = Edge> {
        self.actions(state).into_iter().flat_map(|action| {
            let most = match action {
                Action::Flush { server } => state.nodes[usize::from(server)].flushes.len(),
                _ => 1,
            };
            (1..=most).map(move |flushes| Edge { action, flushes })
        })
    }

    /// Successor by an action. None if the state does not change, or is out of bounds.
    pub(super) fn successor(&self, before: &ModelState<W>, edge: Edge) -> Option<ModelState<W>> {
        let (state, events) = self.apply(before, edge);
        for event in events {
            self.events[event.kind()].store(true, Ordering::Relaxed);
        }
        state.filter(|state| self.is_within(state))
    }

    /// Whether a state is visited. A state with a violated invariant always is, so that the violation is found.
    fn is_within(&self, state: &ModelState<W>) -> bool {
        let within = |server: &<W::Mode as Mode>::Server| self.world.within(server);
        let mut servers = state.nodes.iter().filter_map(|node| node.server());
        !state.broken.is_empty() || servers.all(within)
    }
}
