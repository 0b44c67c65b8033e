//! What the processes of one run share: Maelstrom's side of the test, and what the nodes leave behind when they crash.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use netsplit::{NodeId, OpId, Size, Span, counterexample};
use netsplit_checkers::Findings;
use netsplit_histories::Datum;
use netsplit_supervisor::Program;
use netsplit_testbed::world::latency::Latency;
use netsplit_workloads::{Generator, Limits};

use super::invariants::BOUNDED_MESSAGES;
use super::message::{Address, Message};
use super::options::Options;
use super::record::{NetworkCounts, Outcomes};
use super::services::Services;
use crate::host::guests::Guests;
use crate::host::node::Node;

/// Messages that every run may send, and how many more for each simulated second. See [`Session::allowance`].
const FREE_MESSAGES: u64 = 100_000;
const MESSAGES_PER_SECOND: u64 = 5000;
/// A message counts once more for each so many bytes.
const BYTES_PER_MESSAGE: usize = 4096;

pub(crate) type Shared = Rc<RefCell<Session>>;

/// The constants of a run.
#[derive(Clone)]
pub(crate) struct Setting {
    pub(crate) nodes: usize,
    pub(crate) clients: usize,
    /// Latency between a node and a service.
    pub(crate) latency: Latency,
    /// Whether the network loses messages even after the fault phase.
    pub(crate) is_lossy: bool,
    /// None only in tests of clients.
    pub(crate) program: Option<Program>,
}

/// What only a [`crate::Record`] needs.
#[derive(Default)]
pub(crate) struct Recording {
    pub(crate) logs: BTreeMap<NodeId, Vec<u8>>,
    /// Why operations did not succeed.
    pub(crate) errors: BTreeMap<OpId, Datum>,
    /// The text of the history.
    pub(crate) history: String,
    pub(crate) outcomes: Vec<(&'static str, Outcomes)>,
    /// `None` if the run is not to be judged.
    pub(crate) findings: Option<Findings>,
}

pub(crate) struct Session {
    pub(crate) setting: Setting,
    pub(crate) generator: Generator,
    pub(crate) services: Services,
    pub(crate) guests: Guests,
    /// The directory of each node, which outlives its guest.
    pub(crate) directories: BTreeMap<NodeId, Node>,
    /// Number of nodes whose first life is still being set up. The clients wait for them.
    pub(crate) starting: usize,
    /// By the number in a client's name: its place among the clients of the world, unless it only sets up a node.
    client_places: Vec<Option<usize>>,
    /// The highest acknowledged offset of each key of `kafka`.
    pub(crate) offsets: BTreeMap<u64, i64>,
    pub(crate) network: NetworkCounts,
    /// Requests of clients that have not arrived. A client sends each once, as over TCP, so a copy is dropped.
    pub(crate) requests_in_flight: BTreeSet<u64>,
    /// Messages that nodes have sent to nodes and services, with long ones counted several times.
    load: u64,
    /// For each type of request that has never succeeded, what happened to the last one; none once one has.
    pub(crate) last_errors: BTreeMap<&'static str, Option<String>>,
    pub(crate) recording: Option<Recording>,
}

impl Session {
    pub(crate) fn new(setting: Setting, options: &Options) -> Session {
        let limits = Limits {
            clients: setting.clients,
            nodes: setting.nodes,
            key_count: options.key_count,
            max_txn_length: options.max_txn_length,
            max_writes_per_key: options.max_writes_per_key,
            ..Limits::default()
        };
        Session {
            generator: Generator::new(options.workload.0, limits),
            services: Services::default(),
            guests: Guests::default(),
            directories: BTreeMap::new(),
            starting: setting.nodes,
            // The first lives of the clients have the names that the world has for them, from `c1`.
            client_places: [None]
                .into_iter()
                .chain((0..setting.clients).map(Some))
                .collect(),
            offsets: BTreeMap::new(),
            network: NetworkCounts::default(),
            requests_in_flight: BTreeSet::new(),
            load: 0,
            last_errors: BTreeMap::new(),
            recording: None,
            setting,
        }
    }

    /// A name that no client has had.
    pub(crate) fn new_client(&mut self, place: Option<usize>) -> Address {
        self.client_places.push(place);
        Address::Client(self.client_places.len() as u32 - 1)
    }

    /// The place of the client with this number in its name.
    pub(crate) fn client_place(&self, number: u32) -> Option<usize> {
        *self.client_places.get(number as usize)?
    }

    pub(crate) fn exists(&self, address: Address) -> bool {
        match address {
            Address::Node(number) => (number as usize) < self.setting.nodes,
            Address::Client(number) => (number as usize) < self.client_places.len(),
            Address::Service(_) => true,
        }
    }

    /// The id of the next message.
    pub(crate) fn next_id(&self) -> u64 {
        self.network.all().sent
    }

    /// Makes a message, and counts it as sent.
    pub(crate) fn message(&mut self, src: Address, dest: Address, body: &str) -> Message {
        let message = Message::new(self.next_id(), src, dest, body);
        self.count_sent(&message);
        message
    }

    pub(crate) fn count_sent(&mut self, message: &Message) {
        match message.involves_client() {
            true => self.network.clients.sent += 1,
            false => self.network.servers.sent += 1,
        }
    }

    pub(crate) fn count_received(&mut self, message: &Message) {
        match message.involves_client() {
            true => self.network.clients.received += 1,
            false => self.network.servers.received += 1,
        }
    }

    /// Most messages of the nodes until a time. For each operation every node may tell every other, and get an acknowledgement.
    fn allowance(&self, elapsed: Span) -> u64 {
        let per_operation = 2 * (self.setting.nodes as u64).pow(2) + 50;
        let seconds = elapsed.as_nanos() / Span::secs(1).as_nanos();
        FREE_MESSAGES + MESSAGES_PER_SECOND * seconds + per_operation * self.network.operations
    }

    /// Counts a message that a node has written `elapsed` after its start, and fails if that makes a storm.
    pub(crate) fn count_load(&mut self, node: NodeId, message: &Message, elapsed: Span) {
        self.load += 1 + (message.size() / BYTES_PER_MESSAGE) as u64;
        let allowed = self.allowance(elapsed);
        if self.load > allowed {
            let (operations, dest) = (self.network.operations, message.dest);
            self.guests.fail(BOUNDED_MESSAGES, counterexample!(
                Livelock,
                [node],
                "a storm of messages: the nodes have sent more than {allowed} for {}, where each {BYTES_PER_MESSAGE} bytes count as one \
                 more. Do they answer answers, or pass on what they know already?\n  the last, from {node} to {dest}: {message}",
                netsplit::plural::counted(operations, "operation")
            ));
        }
    }
}
