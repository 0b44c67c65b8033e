//! madsim as the backend of a run.
//!
//! Each server and client is a madsim node. A task of the node brings up its events, and messages go over madsim's
//! endpoints. madsim determines their time and order. Code that was written for madsim runs beside them, on nodes of its own
//! ([`guest`](super::guest)).

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use madsim::net::{Endpoint, NetSim};
use madsim::runtime::{NodeHandle, Runtime};
use madsim::time::TimeHandle;
use netsplit::{Span, Time};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use super::MADSIM_DELAY;
use super::guest::Guests;
use super::task::{PendingEvent, task};
use crate::setup::latency::Latency;
use crate::world::net::network::{LinkFault, LinkRule, NetworkSetup};
use crate::world::scheduler::{AnyEvent, ExternalSimulator};

const PORT: u16 = 700;

/// Number of tasks of a node that receive messages. madsim blocks each of them for a millisecond per message.
const RECEIVERS: u64 = 16;

/// madsim configuration for a simulated network.
///
/// # Errors
/// The setting that madsim cannot simulate.
pub(super) fn config(setup: &NetworkSetup) -> Result<madsim::Config, String> {
    config_with_delay(setup, MADSIM_DELAY)
}

/// The same for guests, whose messages take the latency of the scenario.
pub(super) fn guest_config(setup: &NetworkSetup) -> Result<madsim::net::Config, String> {
    Ok(config_with_delay(setup, Span::ZERO)?.net)
}

/// Configuration for messages whose latency madsim extends by `delay`.
fn config_with_delay(setup: &NetworkSetup, delay: Span) -> Result<madsim::Config, String> {
    let Latency::Uniform(range) = setup.latency else {
        return Err("madsim supports uniform latencies only".into());
    };
    if setup.client_latency != setup.latency || !setup.between.is_empty() {
        return Err("madsim has one latency for all links".into());
    }
    let rest = |span: Span| Duration::from_nanos(span.as_nanos().saturating_sub(delay.as_nanos()));
    let mut config = madsim::Config::default();
    config.net.send_latency = rest(range.min)..rest(range.max) + Duration::from_nanos(1);
    config.net.packet_loss_rate = setup.packet_faults.loss.0.into();
    config.net.packet_loss_rate /= 1_000_000.0;
    Ok(config)
}

/// Event that a node is to send to another.
struct OutgoingEvent {
    to: SocketAddr,
    sent_at: Time,
    event: PendingEvent,
}

struct Node {
    handle: NodeHandle,
    /// Events that the node is to send; none while its machine is off.
    outgoing: Option<UnboundedSender<OutgoingEvent>>,
}

pub(super) struct MadsimNodes {
    runtime: Rc<Runtime>,
    clock: TimeHandle,
    network: Arc<NetSim>,
    nodes: Vec<Node>,
    /// Node for events that belong to no host.
    shared_node: NodeHandle,
    inbox: UnboundedSender<PendingEvent>,
    arrived: UnboundedReceiver<PendingEvent>,
    pending: Arc<()>,
    /// Number of faults that cut each link; madsim only knows whether a link is cut.
    cuts: BTreeMap<(usize, usize), u16>,
    guests: Rc<Guests>,
}

impl MadsimNodes {
    /// Creates `count` nodes that are switched off, and a network for guests.
    pub(super) fn new(
        runtime: Rc<Runtime>,
        guest_network: madsim::net::Config,
        count: usize,
    ) -> MadsimNodes {
        let (inbox, arrived) = unbounded_channel();
        let pending = Arc::new(());
        let node = |slot| {
            let handle = runtime.create_node().ip(address(slot).ip()).build();
            let outgoing = None;
            Node { handle, outgoing }
        };
        MadsimNodes {
            clock: TimeHandle::current(),
            network: NetSim::current(),
            nodes: (0..count).map(node).collect(),
            shared_node: runtime.create_node().build(),
            guests: Guests::new(guest_network, inbox.clone(), &pending),
            inbox,
            arrived,
            pending,
            cuts: BTreeMap::new(),
            runtime,
        }
    }

    fn count(&self, event: AnyEvent) -> PendingEvent {
        PendingEvent::new(event, Arc::clone(&self.pending))
    }

    fn clog(&self, (from, to): (usize, usize), on: bool) {
        self.guests.cut(from, to, on);
        let (from, to) = (self.nodes[from].handle.id(), self.nodes[to].handle.id());
        if on {
            self.network.clog_link(from, to);
        } else {
            self.network.unclog_link(from, to);
        }
    }
}

impl ExternalSimulator for MadsimNodes {
    fn start(&mut self, slot: usize) {
        let node = &mut self.nodes[slot];
        if node.outgoing.is_some() {
            return;
        }
        let id = node.handle.id();
        self.runtime.handle().restart(id);
        let started = self.runtime.handle().get_node(id);
        node.handle = started.expect("the node was created in `new`");
        let (sender, outgoing) = unbounded_channel();
        node.outgoing = Some(sender);
        let inbox = self.inbox.clone();
        node.handle
            .spawn(task(run_node(address(slot), outgoing, inbox)));
    }

    fn kill(&mut self, slot: usize) {
        self.nodes[slot].outgoing = None;
        self.runtime.handle().kill(self.nodes[slot].handle.id());
    }

    fn schedule(&mut self, on: Option<usize>, until: Time, event: AnyEvent) {
        let node = on.map_or(&self.shared_node, |slot| &self.nodes[slot].handle);
        let (event, inbox) = (self.count(event), self.inbox.clone());
        node.spawn(task(async move {
            sleep(until).await;
            // The receiver is gone when the run is over.
            let _ = inbox.send(event);
        }));
    }

    fn send(&mut self, from: usize, to: usize, sent_at: Time, event: AnyEvent) {
        let (to, event) = (address(to), self.count(event));
        if let Some(outgoing) = &self.nodes[from].outgoing {
            // A machine that is off sends nothing.
            let _ = outgoing.send(OutgoingEvent { to, sent_at, event });
        }
    }

    fn cut(&mut self, from: &[usize], to: &[usize], begin: bool) {
        for link in from
            .iter()
            .flat_map(|one| to.iter().map(|other| (*one, *other)))
        {
            let cuts = self.cuts.entry(link).or_default();
            *cuts = if begin { *cuts + 1 } else { *cuts - 1 };
            let cuts = *cuts;
            self.clog(link, cuts > 0);
        }
    }

    fn heal_between(&mut self, healed: &[bool]) {
        let cuts = std::mem::take(&mut self.cuts);
        for link in cuts
            .into_keys()
            .filter(|(from, to)| healed[*from] && healed[*to])
        {
            self.clog(link, false);
        }
        self.guests.heal();
    }

    fn pause(&mut self, slot: usize, begin: bool) {
        self.guests.pause(slot, begin);
    }

    fn wipe(&mut self, slot: usize) {
        self.guests.wipe(slot);
    }

    fn set_link_fault(&mut self, rule: &LinkRule, begin: bool) {
        // The simulation itself applies the rule to the messages of its own processes.
        if self.guests.is_empty() {
            return;
        }
        match rule.effect {
            LinkFault::Drop | LinkFault::Clog => {
                let all = || (0..self.nodes.len()).collect();
                let [from, to] =
                    [&rule.from, &rule.to].map(|side| side.clone().unwrap_or_else(all));
                self.cut(&from, &to, begin);
            }
            effect => self.guests.set_link_fault(effect, begin),
        }
    }

    fn guest_messages(&self) -> u64 {
        // Without guests madsim carries the messages of processes, which the simulation counts itself.
        match self.guests.is_empty() {
            true => 0,
            false => self.network.stat().msg_count,
        }
    }

    fn now(&self) -> Time {
        now(&self.clock)
    }

    fn next(&mut self) -> (Time, AnyEvent) {
        let arrived = self.arrived.try_recv().ok();
        let event = arrived.or_else(|| self.runtime.block_on(self.arrived.recv()));
        let event = event.expect("`MadsimNodes` holds a sender of its own");
        (now(&self.clock), event.event)
    }

    fn pending(&self) -> usize {
        Arc::strong_count(&self.pending) - 1
    }
}

/// Kills all tasks: madsim never frees a task that still waits when its runtime ends.
impl Drop for MadsimNodes {
    fn drop(&mut self) {
        self.guests.end();
        let handles = self.nodes.iter().map(|node| &node.handle);
        for handle in handles.chain([&self.shared_node]) {
            self.runtime.handle().kill(handle.id());
        }
        let last = async { madsim::time::sleep(Duration::ZERO).await };
        self.runtime.block_on(last);
    }
}

fn address(slot: usize) -> SocketAddr {
    let [_, high, middle, low] = (slot as u32 + 1).to_be_bytes();
    SocketAddr::new(IpAddr::V4(Ipv4Addr::new(10, high, middle, low)), PORT)
}

fn now(clock: &TimeHandle) -> Time {
    let elapsed = clock.elapsed().as_nanos();
    Time::from_nanos(u64::try_from(elapsed).unwrap_or(u64::MAX))
}

/// Sleeps until a time, exact to the nanosecond: only `reset` lets madsim sleep for less than a millisecond.
async fn sleep(until: Time) {
    let clock = TimeHandle::current();
    let left = until.since(now(&clock));
    if left > Span::ZERO {
        let left = Duration::from_nanos(left.as_nanos());
        let mut sleep = pin!(clock.sleep(left));
        sleep.as_mut().reset(clock.now_instant() + left);
        sleep.await;
    }
}

/// First task of a node: binds its address, and spawns the tasks that receive messages, and one task for each message to
/// be sent.
async fn run_node(
    own: SocketAddr,
    mut outgoing: UnboundedReceiver<OutgoingEvent>,
    inbox: UnboundedSender<PendingEvent>,
) {
    let endpoint = Endpoint::bind(own).await;
    let endpoint = endpoint.expect("the address is the node's own");
    for receiver in 0..RECEIVERS {
        let receiving = receive(endpoint.clone(), receiver, inbox.clone());
        madsim::task::spawn(task(receiving));
    }
    for receiver in (0..RECEIVERS).cycle() {
        let Some(OutgoingEvent { to, sent_at, event }) = outgoing.recv().await else {
            break;
        };
        let endpoint = endpoint.clone();
        madsim::task::spawn(task(async move {
            sleep(sent_at).await;
            let sent = endpoint.send_to_raw(to, receiver, Box::new(event)).await;
            sent.expect("madsim's network takes every message");
        }));
    }
}

async fn receive(endpoint: Endpoint, receiver: u64, inbox: UnboundedSender<PendingEvent>) {
    while let Ok((payload, _)) = endpoint.recv_from_raw(receiver).await {
        let event: Box<PendingEvent> = payload.downcast().expect("nodes send each other events");
        let _ = inbox.send(*event);
    }
}
