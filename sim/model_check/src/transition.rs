//! Transition of one server: a step, its effects, and all flushes that follow.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use netsplit::test_node::START;
use netsplit::{
    Bug, Config, Damage, Effect, Incarnation, InjectedBug, Input, InvariantViolation, Invariants,
    Mode, NodeId, Now, Outbox, Process, SmallWorld, StreamIds,
};
use netsplit_testbed::panics;
use netsplit_testbed::random::{Key, Purpose};

use super::flush_ids;
use super::state::{
    CachedWrite, Interners, Link, ModelEvent, ModelMessage, Node, State, Status, View,
};

/// Number of flushes in a row that a fast disk finishes within a transition. Further ones are actions, and count towards the limit
/// of the search.
const MAX_CHAINED_FLUSHES: usize = 100;

/// Constant time: states contain none.
const NOW: Now = Now {
    wall: START,
    mono: START,
};

/// Transition in progress: the server that acts, and the state around it.
pub(super) struct Transition<'a, W: SmallWorld> {
    pub(super) world: &'a W,
    pub(super) interners: &'a Interners<W>,
    pub(super) config: &'a Arc<Config<W::Mode>>,
    pub(super) bug: Option<&'static InjectedBug<<W::Mode as Mode>::Server>>,
    pub(super) state: &'a mut State<W::Mode, W::Memory>,
    pub(super) node: Node<W::Mode>,
    /// Index of the node in the state.
    pub(super) place: usize,
    pub(super) memory: W::Memory,
    pub(super) events: Vec<ModelEvent<W>>,
    /// Messages to clients that the model has not checked yet.
    pub(super) responses: Vec<(NodeId, ModelMessage<W>)>,
    /// Whether the transition had any effect.
    pub(super) changed: bool,
    pub(super) ordered: bool,
    pub(super) slow_disks: bool,
}

impl<W: SmallWorld> Transition<'_, W> {
    /// Hands the server an input, and finishes all flushes unless disks are slow.
    pub(super) fn handle(&mut self, input: Input<W::Mode>) {
        self.step(input);
        self.finish_fast_flushes();
    }

    /// Crashes the server if it is up, and boots it from its durable records and the first `kept_writes` unflushed writes.
    ///
    /// Downtime needs no state of its own: a server that is down does nothing, and no message needs to reach it.
    pub(super) fn start(&mut self, kept_writes: usize) {
        let node = &mut self.node;
        node.stop();
        node.make_durable(kept_writes);
        node.cache.clear();
        node.incarnation = Incarnation(node.incarnation.0 + 1);
        self.reuse_flush_ids();
        self.boot();
    }

    /// Boots the server from its durable records.
    pub(super) fn boot(&mut self) {
        self.changed = true;
        let mut disk = self.node.disk.clone();
        if let Some(bug) = &mut self.injected_bug() {
            bug.boot(&mut disk);
        }
        let mut out = self.outbox();
        let (id, incarnation, config) = (self.node.id, self.node.incarnation, self.config);
        let draws = Key::new(0, Purpose::Process(self.place as u32));
        *out.boot_seed() = draws.draw(incarnation.0.into()).bits();
        let boot =
            || <W::Mode as Mode>::Server::boot(config, id, incarnation, NOW, &disk, &mut out);
        let Some(server) = self.catch_panic(boot) else {
            return;
        };
        self.node.status = Status::Up(server);
        self.execute_effects(out);
        if matches!(self.node.status, Status::Stopped) {
            self.node.status = Status::Lost;
        }
        self.check_invariants();
        self.finish_fast_flushes();
    }

    /// Finishes the flushes of a step together, and those that their report causes, unless disks are slow.
    fn finish_fast_flushes(&mut self) {
        for _ in 0..MAX_CHAINED_FLUSHES {
            if self.slow_disks || self.node.flushes.is_empty() {
                return;
            }
            self.flush(self.node.flushes.len());
        }
    }

    /// Finishes the `count` oldest flushes: sends the messages that waited for them, and reports the last one to the server.
    pub(super) fn flush(&mut self, count: usize) {
        let node = &mut self.node;
        let Some((done, writes)) = node.flushes.drain(..count).next_back() else {
            return;
        };
        node.make_durable(writes);
        for (_, covered) in &mut node.flushes {
            *covered -= writes;
        }
        self.changed = true;
        let released = self.node.held.partition_point(|(flush, ..)| *flush <= done);
        let released: Vec<_> = self.node.held.drain(..released).collect();
        for (_, to, message) in released {
            self.send(to, message);
        }
        self.step(Input::Flushed(done));
    }

    fn step(&mut self, input: Input<W::Mode>) {
        let status = std::mem::replace(&mut self.node.status, Status::Stopped);
        let Status::Up(mut server) = status else {
            self.node.status = status;
            return;
        };
        let mut out = self.outbox();
        let mut bug = self.injected_bug();
        let step = || {
            match &mut bug {
                Some(bug) => bug.step(&mut server, NOW, input, &mut out),
                None => server.step(NOW, input, &mut out),
            }
            server
        };
        let Some(server) = self.catch_panic(step) else {
            return;
        };
        self.node.status = Status::Up(server);
        self.execute_effects(out);
        self.check_invariants();
    }

    /// Creates the injected bug for one step. State that the bug keeps between steps would have to be part of the model's
    /// state.
    fn injected_bug(&self) -> Option<Box<dyn Bug<<W::Mode as Mode>::Server>>> {
        self.bug.map(|injected| (injected.plant)())
    }

    fn outbox(&self) -> Outbox<W::Mode> {
        let mut out = Outbox::new();
        *out.stream_ids() = StreamIds::new(self.node.id);
        *out.last_flush() = self.node.last_flush;
        out
    }

    /// Runs a step, and reports a panic as a violation.
    fn catch_panic<T>(&mut self, work: impl FnOnce() -> T) -> Option<T> {
        let mut done = None;
        let panic =
            panics::capture(|| catch_unwind(AssertUnwindSafe(|| done = Some(work()))).is_err());
        if let Some(message) = panic {
            let evidence = format!("{} panics: {message}", self.node.id);
            let broken = InvariantViolation::new("no_panic", evidence);
            self.state.broken.push(broken);
            self.changed = true;
        }
        done
    }

    fn check_invariants(&mut self) {
        let view = View {
            config: self.config,
            nodes: &self.state.nodes,
            acting: Some(&self.node),
        };
        let found = &mut self.state.broken;
        self.memory.after_step(&view, self.node.id, found);
        for (to, message) in self.responses.drain(..) {
            let memory = &mut self.memory;
            self.world.tells(memory, self.node.id, to, &message, found);
        }
    }

    fn execute_effects(&mut self, mut out: Outbox<W::Mode>) {
        for effect in out.drain() {
            let node = &mut self.node;
            match effect {
                Effect::Write(record) => node.cache.push(CachedWrite::Append(record)),
                Effect::Rewrite(records) => node.cache.push(CachedWrite::Replace(records)),
                Effect::Flush(flush) => {
                    node.last_flush = flush;
                    node.flushes.push_back((flush, node.cache.len()));
                }
                Effect::Send { to, message, pass } => {
                    if pass || !W::Mode::HOLDS_EFFECTS || node.flushes.is_empty() {
                        self.send(to, message);
                    } else {
                        node.held.push((node.last_flush, to, message));
                    }
                }
                Effect::Arm(timer, _) => node.set_timer(timer),
                Effect::Disarm(timer) => node.cancel_timer(timer),
                Effect::Note(event) => self.events.push(event),
                Effect::Stop(_) => return node.stop(),
                // Servers have no client of their own.
                Effect::Respond(..) => {}
                Effect::Open(_) | Effect::Push { .. } | Effect::Close(_) | Effect::Resolve => {
                    panic!("a small world carries datagrams alone: it has no way for `{effect}`")
                }
            }
        }
    }

    fn send(&mut self, to: NodeId, mut message: ModelMessage<W>) {
        let place = |id: NodeId| self.config.servers.iter().position(|server| *server == id);
        let (Some(from), to_place) = (place(self.node.id), place(to)) else {
            return;
        };
        let Some(to_place) = to_place else {
            return self.responses.push((to, message));
        };
        self.world.tidy_message(&mut message);
        let link = Link {
            from: from as u8,
            to: to_place as u8,
        };
        let message = self.interners.messages.intern(message);
        self.state.send(link, message, self.ordered);
        self.changed = true;
    }

    /// Lets the ids of flushes start again, unless a node, a message in flight or the invariants keep one.
    fn reuse_flush_ids(&mut self) {
        let initial = flush_ids::initial(self.place);
        if !self.node.flushes.is_empty() || self.node.last_flush == initial {
            return;
        }
        let used = initial..=self.node.last_flush;
        let keeps = |it: &Node<W::Mode>| {
            let parts = (&it.status, &it.timers, &it.disk, &it.cache, &it.held);
            flush_ids::are_kept(&parts, &used)
        };
        let State { nodes, packets, .. } = &*self.state;
        // Other nodes can only know ids of earlier transitions.
        let has_earlier_ids = nodes[self.place].last_flush != initial;
        let mut others = nodes.iter().filter(|it| it.id != self.node.id);
        let mut messages = packets.iter().map(|packet| &*packet.message);
        let is_kept = keeps(&self.node)
            || (has_earlier_ids && others.any(|other| keeps(other)))
            || messages.any(|message| flush_ids::are_kept(message, &used))
            || flush_ids::are_kept(&self.memory, &used);
        if !is_kept {
            self.node.last_flush = initial;
        }
    }

    /// Puts the server back into the state, in canonical form. Returns its events, and whether the state has changed.
    pub(super) fn finish(mut self) -> (Vec<ModelEvent<W>>, bool) {
        if let Status::Up(server) = &mut self.node.status {
            self.world.tidy_server(server);
        }
        let whole: Option<Vec<_>> = self
            .node
            .disk
            .iter()
            .map(|record| record.clone().ok())
            .collect();
        if let Some(mut records) = whole {
            self.world.tidy_disk(self.node.id, &mut records);
            self.node.disk = records.into_iter().map(Ok::<_, Damage>).collect();
        }
        self.world.tidy_memory(&mut self.memory);
        self.reuse_flush_ids();
        let place = self.place;
        let node = self.interners.nodes.intern(self.node);
        let memory = self.interners.memories.intern(self.memory);
        let same = node == self.state.nodes[place] && memory == self.state.memory;
        let changed = self.changed || !same || !self.state.broken.is_empty();
        (self.state.nodes[place], self.state.memory) = (node, memory);
        (self.events, changed)
    }
}
