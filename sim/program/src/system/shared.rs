//! What the processes of one run share, and what the nodes leave behind when they crash.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use netsplit::{InvariantViolation, NodeId, StreamId};
use netsplit_testbed::world::director::Orders;
use rustc_hash::FxHasher;
use tracing::{Level, enabled};

use super::description::Description;
use super::evidence::Evidence;
use super::message::Payload;
use super::storage::Storage;
use crate::supervised::Reports;

pub(super) type Shared = Rc<RefCell<Run>>;

/// The ports of a stream, and whether nobody listened at the second.
#[derive(Clone, Copy)]
pub(super) struct Dial {
    pub(super) from: u16,
    pub(super) to: u16,
    pub(super) is_refused: bool,
}

impl Dial {
    pub(super) fn new(from: u16, to: u16) -> Dial {
        Dial {
            from,
            to,
            is_refused: false,
        }
    }
}

pub(super) struct Run {
    pub(super) seed: u64,
    pub(super) system: Arc<Description>,
    /// The size of the values of the workload.
    pub(super) value_bytes: u32,
    pub(super) storages: BTreeMap<NodeId, Storage>,
    pub(super) dials: BTreeMap<StreamId, Dial>,
    /// The servers whose first life is not ready, and not over.
    pub(super) starting: BTreeSet<NodeId>,
    /// The servers that wait for the command under their `starts_after`.
    pub(super) waiting: BTreeSet<NodeId>,
    /// Whether a server that clients ask has ever been ready.
    pub(super) has_been_ready: bool,
    /// How many commands of the setup have succeeded.
    pub(super) setup_done: usize,
    /// Whether the setup was still not over when the fault phase could wait no longer.
    pub(super) is_setup_overdue: bool,
    /// What the clients ask of the world.
    pub(super) orders: Orders,
    pub(super) evidence: Evidence,
    /// Whether a step has begun a command, which may tell a server to leave.
    pub(super) has_commanded: bool,
    /// The servers that have exited with 0 though nobody told them to, and have not started since.
    pub(super) quitters: BTreeSet<NodeId>,
    /// How many guests each node has started.
    pub(super) starts: BTreeMap<NodeId, u32>,
    /// What each node did not get done, as far as it is known: the likely causes if the run does not recover.
    pub(super) complaints: BTreeMap<NodeId, String>,
    /// Digest of all output with its times, and of the paths of system calls.
    pub(super) digest: FxHasher,
    /// What has gone wrong first.
    pub(super) failure: Option<InvariantViolation>,
    /// What has gone wrong on this machine or in the scenario, through no fault of the system.
    pub(super) trouble: Option<String>,
    pub(super) reports: Reports,
    /// How often the guests of each node have stopped for their supervisor.
    pub(super) stops: BTreeMap<NodeId, u64>,
    /// Where a thread was first interrupted in real time.
    pub(super) interruption: Option<String>,
    shows_payloads: bool,
}

impl Run {
    pub(super) fn new(
        seed: u64,
        system: Arc<Description>,
        value_bytes: u32,
        orders: Orders,
    ) -> Run {
        let servers = system.servers.keys().copied();
        let (starting, waiting) = servers.partition(|it| system.class(*it).starts_after.is_empty());
        Run {
            seed,
            value_bytes,
            storages: BTreeMap::new(),
            dials: BTreeMap::new(),
            starting,
            waiting,
            has_been_ready: false,
            setup_done: 0,
            is_setup_overdue: false,
            orders,
            evidence: Evidence::default(),
            has_commanded: false,
            quitters: BTreeSet::new(),
            starts: BTreeMap::new(),
            complaints: BTreeMap::new(),
            digest: FxHasher::default(),
            failure: None,
            trouble: system.missing.clone(),
            reports: Reports::default(),
            stops: BTreeMap::new(),
            interruption: None,
            shows_payloads: enabled!(target: "payload", Level::TRACE),
            system,
        }
    }

    pub(super) fn payload(&self, bytes: Vec<u8>) -> Payload {
        Payload {
            bytes,
            is_shown_whole: self.shows_payloads,
        }
    }

    /// Whether clients may begin their operations.
    pub(super) fn is_open(&self) -> bool {
        self.has_been_ready && self.setup_done == self.system.options.setup.len()
    }

    /// Lets the servers start that wait for a command: those that its step names, or all if it names none of them.
    pub(super) fn release(&mut self, command: &str, named: &[NodeId]) {
        let waits = |id: &NodeId| self.system.class(*id).starts_after == command;
        let is_for_all = !named.iter().any(waits);
        (self.waiting).retain(|id| !(waits(id) && (is_for_all || named.contains(id))));
    }

    pub(super) fn fail(&mut self, invariant: &'static str, evidence: String) {
        (self.failure).get_or_insert(InvariantViolation::new(invariant, evidence));
    }

    /// Ends the run for a reason that lies with this machine or with the scenario.
    pub(super) fn give_up(&mut self, reason: String) {
        self.trouble.get_or_insert(reason.clone());
        self.fail(super::mode::KEEPS_RUNNING, reason);
    }
}
