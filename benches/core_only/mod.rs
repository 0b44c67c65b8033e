//! Servers in memory without the simulator, to measure a protocol's own code on one core.

mod raft;
mod sibling_quorum;

use std::sync::Arc;

use netsplit::kv::{Key, Request, Value};
use netsplit::{
    Config, Effect, FlushId, Incarnation, Input, Mode, NodeId, Now, Outbox, Process, Protocol,
};

/// The only client.
pub(crate) const CLIENT: NodeId = NodeId::client(1);

/// A protocol in which one server takes all writes.
pub(crate) trait Core: Mode {
    /// Options of the servers.
    fn options() -> Self::Options;

    /// Names of the servers. The first one becomes the leader.
    fn servers(count: u32) -> Vec<NodeId>;

    /// Makes the first server the leader.
    fn elect(cluster: &mut CoreCluster<Self>);

    /// Message of a client with this request.
    fn request(seq: u64, request: Request) -> <Self as Protocol>::Message;

    /// Whether a message is a response to a client.
    fn is_response(message: &<Self as Protocol>::Message) -> bool;

    /// Timer after which the leader sends its commit index.
    fn heartbeat() -> <Self as Protocol>::Timer;

    /// Last applied index and last index of a server's log.
    fn applied_and_last(server: &Self::Server) -> (u64, u64);
}

/// Servers with disks in memory: a write is stored, and durable before the next effect is executed. A server is told of a flush
/// at the end of its turn, which corresponds to one flush for each iteration of a main loop.
pub(crate) struct CoreCluster<C: Core> {
    pub(crate) config: Arc<Config<C>>,
    servers: Vec<C::Server>,
    /// Effects of each server that are not executed yet.
    outboxes: Vec<Outbox<C>>,
    /// Records that each server has written. Nothing reads them, but other implementations pay for their storage too.
    disks: Vec<Vec<C::Record>>,
    /// Last flush that each server has requested and not been told of.
    flushes: Vec<Option<FlushId>>,
    responses: usize,
    seq: u64,
    /// Size of written values.
    bytes: u32,
}

impl<C: Core> CoreCluster<C> {
    /// Starts `count` servers, of which the first one leads. The size of values does not affect the speed, since a value is a
    /// name and a size.
    pub(crate) fn new(count: u32, bytes: u32) -> CoreCluster<C> {
        let config = Arc::new(Config {
            servers: C::servers(count),
            options: C::options(),
        });
        let boot = |name: &NodeId| {
            let disk: Vec<_> = C::Server::format(&config, *name)
                .into_iter()
                .map(Ok)
                .collect();
            let mut out = Outbox::new();
            let server = C::Server::boot(
                &config,
                *name,
                Incarnation(0),
                Now::default(),
                &disk,
                &mut out,
            );
            (server, out)
        };
        let (servers, outboxes) = config.servers.iter().map(boot).unzip();
        let mut cluster = CoreCluster {
            config,
            servers,
            outboxes,
            disks: (0..count).map(|_| Vec::new()).collect(),
            flushes: vec![None; count as usize],
            responses: 0,
            seq: 0,
            bytes,
        };
        C::elect(&mut cluster);
        cluster.run_until_idle();
        cluster
    }

    /// The leader.
    pub(crate) fn leader(&self) -> &C::Server {
        &self.servers[0]
    }

    #[inline(always)]
    pub(crate) fn step(&mut self, index: usize, input: Input<C>) {
        self.servers[index].step(Now::default(), input, &mut self.outboxes[index]);
    }

    /// Runs the servers until none has any effect left.
    pub(crate) fn run_until_idle(&mut self) {
        let mut busy = true;
        while std::mem::take(&mut busy) {
            for index in 0..self.servers.len() {
                busy |= self.execute_effects(index);
                if let Some(flush) = self.flushes[index].take() {
                    self.step(index, Input::Flushed(flush));
                    busy = true;
                }
            }
        }
    }

    /// Executes the effects of a server in order. Returns false if it has none.
    fn execute_effects(&mut self, index: usize) -> bool {
        if self.outboxes[index].effects().is_empty() {
            return false;
        }
        let from = self.config.servers[index];
        let (before, rest) = self.outboxes.split_at_mut(index);
        let (own, after) = rest.split_at_mut(1);
        for effect in own[0].drain() {
            match effect {
                Effect::Send { to, message, .. } if to == CLIENT => {
                    self.responses += usize::from(C::is_response(&message));
                }
                Effect::Send { to, message, .. } => {
                    let to = to.number() as usize - 1;
                    let out = before
                        .get_mut(to)
                        .unwrap_or_else(|| &mut after[to - index - 1]);
                    self.servers[to].step(Now::default(), Input::Delivered(from, message), out);
                }
                Effect::Write(record) => self.disks[index].push(record),
                Effect::Rewrite(records) => self.disks[index] = records,
                Effect::Flush(flush) => self.flushes[index] = Some(flush),
                _ => {}
            }
        }
        true
    }

    /// Sends `batch` requests at once, and runs until all have a response. Returns their number.
    pub(crate) fn run_requests(&mut self, batch: usize, request: impl Fn(u64) -> Request) -> usize {
        let responses = self.responses;
        for _ in 0..batch {
            self.seq += 1;
            let message = C::request(self.seq, request(self.seq));
            self.step(0, Input::Delivered(CLIENT, message));
            self.execute_effects(0);
        }
        self.run_until_idle();
        assert_eq!(
            self.responses - responses,
            batch,
            "every request has a response"
        );
        batch
    }

    /// Sends `batch` writes at once, and runs until every server has applied all of them. Returns their number.
    pub(crate) fn run_writes(&mut self, batch: usize) -> usize {
        let bytes = self.bytes;
        self.run_requests(batch, |name| Request::Put(key(name), Value { name, bytes }));
        // Followers learn of the last commit by the next message, here a heartbeat.
        self.step(0, Input::Fired(C::heartbeat()));
        self.run_until_idle();
        let (_, last) = C::applied_and_last(self.leader());
        let is_current = |server: &C::Server| C::applied_and_last(server).0 == last;
        assert!(
            self.servers.iter().all(is_current),
            "every server has applied all writes"
        );
        batch
    }
}

/// Key of a request: one of sixteen in turn.
pub(crate) fn key(seq: u64) -> Key {
    Key(seq as u32 % 16)
}
