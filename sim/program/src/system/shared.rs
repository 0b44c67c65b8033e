//! What the processes of one run share, and what the nodes leave behind when they crash.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use netsplit::{InvariantViolation, NodeId, StreamId};
use netsplit_testbed::scenario::Setup;
use netsplit_testbed::world::director::Orders;
use netsplit_workloads::Limits;
use rustc_hash::FxHasher;
use tracing::{Level, enabled};

use super::description::Description;
use super::evidence::Evidence;
use super::operation::Calls;
use crate::host::message::Payload;
use crate::host::storage::Storage;
use crate::supervised::Reports;

pub(crate) type Shared = Rc<RefCell<Run>>;

/// The ports of a stream, and whether nobody listened at the second.
#[derive(Clone, Copy)]
pub(crate) struct Dial {
    pub(crate) from: u16,
    pub(crate) to: u16,
    pub(crate) is_refused: bool,
}

impl Dial {
    pub(crate) fn new(from: u16, to: u16) -> Dial {
        Dial {
            from,
            to,
            is_refused: false,
        }
    }
}

pub(crate) struct Run {
    pub(crate) seed: u64,
    pub(crate) system: Arc<Description>,
    pub(crate) calls: Calls,
    pub(crate) storages: BTreeMap<NodeId, Storage>,
    pub(crate) dials: BTreeMap<StreamId, Dial>,
    /// The servers whose first life is not ready, and not over.
    pub(crate) starting: BTreeSet<NodeId>,
    /// The servers that wait for the command under their `starts_after`.
    pub(crate) waiting: BTreeSet<NodeId>,
    /// Whether a server that clients ask has ever been ready.
    pub(crate) has_been_ready: bool,
    /// How many commands of the setup have succeeded.
    pub(crate) setup_done: usize,
    /// Whether the setup was still not over when the fault phase could wait no longer.
    pub(crate) is_setup_overdue: bool,
    /// What the clients ask of the world.
    pub(crate) orders: Orders,
    pub(crate) evidence: Evidence,
    /// Whether a step has begun a command, which may tell a server to leave.
    pub(crate) has_commanded: bool,
    /// The servers that have exited with 0 though nobody told them to, and have not started since.
    pub(crate) quitters: BTreeSet<NodeId>,
    /// How many guests each node has started.
    pub(crate) starts: BTreeMap<NodeId, u32>,
    /// What each node did not get done, as far as it is known: the likely causes if the run does not recover.
    pub(crate) complaints: BTreeMap<NodeId, String>,
    /// Digest of all output with its times, and of the paths of system calls.
    pub(crate) digest: FxHasher,
    /// What has gone wrong first.
    pub(crate) failure: Option<InvariantViolation>,
    /// What has gone wrong on this machine or in the scenario, through no fault of the system.
    pub(crate) trouble: Option<String>,
    pub(crate) reports: Reports,
    /// How often the guests of each node have stopped for their supervisor.
    pub(crate) stops: BTreeMap<NodeId, u64>,
    /// Where a thread was first interrupted in real time.
    pub(crate) interruption: Option<String>,
    shows_payloads: bool,
}

impl Run {
    pub(super) fn new(seed: u64, system: Arc<Description>, setup: &Setup, orders: Orders) -> Run {
        let limits = Limits {
            clients: setup.workload.clients as usize,
            nodes: system.asked.len(),
            key_count: setup.workload.keys.min(Limits::default().key_count),
            ..Limits::default()
        };
        let servers = system.servers.keys().copied();
        let (starting, waiting) = servers.partition(|it| system.class(*it).starts_after.is_empty());
        Run {
            seed,
            calls: Calls::new(&system.options, limits, seed),
            storages: BTreeMap::new(),
            dials: BTreeMap::new(),
            starting,
            waiting,
            has_been_ready: false,
            setup_done: 0,
            is_setup_overdue: false,
            orders,
            evidence: Evidence::new(system.options.names_workload()),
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

    pub(crate) fn payload(&self, bytes: Vec<u8>) -> Payload {
        Payload {
            bytes,
            is_shown_whole: self.shows_payloads,
        }
    }

    /// Whether clients may begin their operations.
    pub(crate) fn is_open(&self) -> bool {
        self.has_been_ready && self.setup_done == self.system.options.setup.len()
    }

    /// Lets the servers start that wait for a command: those that its step names, or all if it names none of them.
    pub(crate) fn release(&mut self, command: &str, named: &[NodeId]) {
        let waits = |id: &NodeId| self.system.class(*id).starts_after == command;
        let is_for_all = !named.iter().any(waits);
        (self.waiting).retain(|id| !(waits(id) && (is_for_all || named.contains(id))));
    }

    pub(crate) fn fail(&mut self, invariant: &'static str, evidence: String) {
        (self.failure).get_or_insert(InvariantViolation::new(invariant, evidence));
    }

    /// Ends the run for a reason that lies with this machine or with the scenario.
    pub(crate) fn give_up(&mut self, reason: String) {
        self.trouble.get_or_insert(reason.clone());
        self.fail(super::mode::KEEPS_RUNNING, reason);
    }
}
