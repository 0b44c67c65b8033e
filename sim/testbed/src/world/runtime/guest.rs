//! Nodes for code that was written for madsim: the `main` of a server or client, on madsim's clock and network.
//!
//! Such a process is a *guest*. Its node is not the one on which madsim keeps the events of its host, so a crash or a pause
//! stops the guest and none of these events. A guest talks to other guests, and only its own process takes part in the
//! simulation: it starts the guest, and receives messages from its tasks through a [`Mailbox`].
//!
//! Faults act on guests as madsim can simulate them:
//!
//! * A cut link and a held one are the same: datagrams are lost, streams wait, and new connections are refused.
//! * Latency and loss are those of the whole network, so only a fault of all links changes them.
//!
//! madsim keeps the files of a node when it is killed. So a guest that has lost its disk gets another node, with another address
//! under the old name.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::marker::PhantomData;
use std::net::Ipv4Addr;
use std::rc::Rc;
use std::sync::{Arc, Weak};
use std::time::Duration;

use madsim::net::{Config, NetSim};
use madsim::runtime::Handle;
use netsplit::{NodeId, Protocol};
use tokio::sync::mpsc::UnboundedSender;

use super::task::{PendingEvent, task};
use crate::journal::MessageId;
use crate::random::Chance;
use crate::world::net::network::LinkFault;
use crate::world::scheduler::Event;

/// Address before that of the first guest.
const NETWORK: Ipv4Addr = Ipv4Addr::new(100, 64, 0, 0);

/// Time until the `main` of a restarted guest runs. madsim drops killed tasks at random places among those that are ready, so without
/// it their destructors could run after the new `main`.
const RESTART_DELAY: Duration = Duration::from_millis(1);

thread_local! {
    /// Guests of the run on this thread, if madsim executes it. Every run has a thread of its own.
    static GUESTS: RefCell<Option<Rc<Guests>>> = const { RefCell::new(None) };
}

/// Node of a guest: its name, and its id in madsim.
#[derive(Clone, Copy)]
struct GuestId {
    name: NodeId,
    node: madsim::task::NodeId,
    /// Whether it has lost its disk, so that the next start needs another node.
    is_wiped: bool,
}

/// Guests of a run.
pub(super) struct Guests {
    runtime: Handle,
    network: Arc<NetSim>,
    /// Latency and loss without faults.
    config: Config,
    inbox: UnboundedSender<PendingEvent>,
    /// Counts events that are on their way to the simulation.
    pending: Weak<()>,
    /// Nodes by slot.
    nodes: RefCell<BTreeMap<usize, GuestId>>,
    /// Number of nodes that were created, for their addresses.
    created: Cell<u32>,
    /// Links that are cut now.
    cuts: RefCell<BTreeSet<(usize, usize)>>,
    /// Active faults of all links.
    link_faults: RefCell<Vec<LinkFault>>,
}

impl Guests {
    /// Prepares a run whose network has this latency and loss, if it has guests.
    pub(super) fn new(
        config: Config,
        inbox: UnboundedSender<PendingEvent>,
        pending: &Arc<()>,
    ) -> Rc<Guests> {
        let guests = Rc::new(Guests {
            runtime: Handle::current(),
            network: NetSim::current(),
            config,
            inbox,
            pending: Arc::downgrade(pending),
            nodes: RefCell::default(),
            created: Cell::default(),
            cuts: RefCell::default(),
            link_faults: RefCell::default(),
        });
        GUESTS.set(Some(Rc::clone(&guests)));
        guests
    }

    /// Node for a start of a guest. Its name is an address for all others.
    fn node(&self, slot: usize, name: NodeId) -> madsim::task::NodeId {
        if let Some(guest) = self.nodes.borrow().get(&slot)
            && !guest.is_wiped
        {
            return guest.node;
        }
        if self.is_empty() {
            self.network.update_config(|now| *now = self.config.clone());
        }
        self.created.update(|created| created + 1);
        let ip = Ipv4Addr::from_bits(NETWORK.to_bits() + self.created.get()).into();
        self.network.add_dns_record(&name.to_string(), ip);
        let builder = self.runtime.create_node().name(name.to_string()).ip(ip);
        let node = builder.build().id();
        let guest = GuestId {
            name,
            node,
            is_wiped: false,
        };
        self.nodes.borrow_mut().insert(slot, guest);
        for (from, to) in &*self.cuts.borrow() {
            self.clog(*from, *to, true);
        }
        node
    }

    /// Cuts the link between two guests, or restores it. Messages of a guest to itself always pass.
    pub(super) fn cut(&self, from: usize, to: usize, on: bool) {
        if from == to {
            return;
        }
        if on {
            self.cuts.borrow_mut().insert((from, to));
        } else {
            self.cuts.borrow_mut().remove(&(from, to));
        }
        self.clog(from, to, on);
    }

    fn clog(&self, from: usize, to: usize, on: bool) {
        let nodes = self.nodes.borrow();
        match (nodes.get(&from), nodes.get(&to)) {
            (Some(from), Some(to)) if on => self.network.clog_link(from.node, to.node),
            (Some(from), Some(to)) => self.network.unclog_link(from.node, to.node),
            _ => {}
        }
    }

    pub(super) fn wipe(&self, slot: usize) {
        if let Some(guest) = self.nodes.borrow_mut().get_mut(&slot) {
            guest.is_wiped = true;
        }
    }

    pub(super) fn pause(&self, slot: usize, begin: bool) {
        match self.nodes.borrow().get(&slot) {
            Some(guest) if begin => self.runtime.pause(guest.node),
            Some(guest) => self.runtime.resume(guest.node),
            None => {}
        }
    }

    /// Starts or ends a fault that changes latency or loss of all links.
    pub(super) fn set_link_fault(&self, fault: LinkFault, begin: bool) {
        let mut active = self.link_faults.borrow_mut();
        if begin {
            active.push(fault);
        } else if let Some(place) = active.iter().position(|other| *other == fault) {
            active.remove(place);
        }
        let (mut slow, mut loss) = (1, Chance::default());
        for fault in &*active {
            match fault {
                LinkFault::Slow(factor) => slow = slow.max(*factor),
                LinkFault::PacketFaults(faults) => loss = loss.max(faults.loss),
                LinkFault::Drop | LinkFault::Clog => {}
            }
        }
        self.network.update_config(|now| {
            let latency = &self.config.send_latency;
            now.send_latency = latency.start * slow..latency.end * slow;
            now.packet_loss_rate = loss.0.into();
            now.packet_loss_rate /= 1_000_000.0;
            now.packet_loss_rate = now.packet_loss_rate.max(self.config.packet_loss_rate);
        });
    }

    /// Ends all faults that change latency or loss.
    pub(super) fn heal(&self) {
        let faults = self.link_faults.take();
        if !faults.is_empty() {
            self.network.update_config(|now| *now = self.config.clone());
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.nodes.borrow().is_empty()
    }

    /// Kills all guests, at the end of the run.
    pub(super) fn end(&self) {
        for guest in self.nodes.borrow().values() {
            kill(&self.runtime, guest.node);
        }
        GUESTS.set(None);
    }
}

/// Kills a node. madsim would drop the tasks of a paused one on the caller's node, where what their destructors spawn lives on.
fn kill(runtime: &Handle, node: madsim::task::NodeId) {
    runtime.resume(node);
    runtime.kill(node);
}

/// Guest of which a task runs now, if any does: for the report of a panic.
pub(super) fn running() -> Option<NodeId> {
    let guests = GUESTS.try_with(|guests| guests.try_borrow().ok()?.clone());
    let guests = guests.ok()??;
    let node = madsim::plugin::node();
    let nodes = guests.nodes.try_borrow().ok()?;
    let guest = nodes.values().find(|guest| guest.node == node);
    guest.map(|guest| guest.name)
}

/// Running guest. It is killed when this value is dropped.
pub struct GuestNode {
    runtime: Handle,
    id: madsim::task::NodeId,
}

impl GuestNode {
    /// Starts the `main` of a process. `slot` is the place of its host among all servers and then all clients.
    ///
    /// # Panics
    /// If the run has another backend than [`Backend::Madsim`](super::Backend::Madsim).
    pub fn start<P: Protocol, F: Future<Output = ()> + 'static>(
        name: NodeId,
        slot: usize,
        main: impl FnOnce(Mailbox<P>) -> F + Send + 'static,
    ) -> GuestNode {
        let guests = GUESTS.with_borrow(Option::clone);
        let guests = guests.expect("code written for madsim runs on `Backend::Madsim`");
        let is_restart = guests.nodes.borrow().contains_key(&slot);
        let id = guests.node(slot, name);
        let runtime = guests.runtime.clone();
        runtime.restart(id);
        let mailbox = Mailbox {
            slot: slot as u32,
            inbox: guests.inbox.clone(),
            pending: Weak::clone(&guests.pending),
            protocol: PhantomData,
        };
        let node = runtime.get_node(id).expect("`Guests::node` created it");
        // The future of a `main` need not be `Send`, so it is made on its node.
        node.spawn(task(async move {
            if is_restart {
                madsim::time::sleep(RESTART_DELAY).await;
            }
            madsim::task::spawn_local(main(mailbox));
        }));
        GuestNode { runtime, id }
    }

    /// Sends the signal of Ctrl+C. A guest without a handler for it is killed. Returns whether it still runs.
    pub fn interrupt(&self) -> bool {
        self.runtime.send_ctrl_c(self.id);
        !self.runtime.is_exit(self.id)
    }
}

impl Drop for GuestNode {
    fn drop(&mut self) {
        kill(&self.runtime, self.id);
    }
}

/// Sender of messages from the tasks of a guest to its process.
pub struct Mailbox<P> {
    slot: u32,
    inbox: UnboundedSender<PendingEvent>,
    pending: Weak<()>,
    protocol: PhantomData<fn() -> P>,
}

impl<P: Protocol> Mailbox<P> {
    /// Sends a message. The process receives it at once, as one from its own node.
    pub fn send(&self, message: P::Message) {
        // Otherwise the run is over.
        if let Some(counted) = self.pending.upgrade() {
            let (from, to) = (self.slot, self.slot);
            let event: Event<P> = Event::Deliver {
                from,
                to,
                id: MessageId::default(),
                bytes: netsplit::Size::size(&message),
                message,
            };
            let _ = self.inbox.send(PendingEvent::new(Box::new(event), counted));
        }
    }
}

impl<P> Clone for Mailbox<P> {
    fn clone(&self) -> Mailbox<P> {
        Mailbox {
            slot: self.slot,
            inbox: self.inbox.clone(),
            pending: Weak::clone(&self.pending),
            protocol: PhantomData,
        }
    }
}
