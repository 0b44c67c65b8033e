//! The crate `openraft` on one thread, as fast as possible: log and state machine are in memory, messages are function calls,
//! and there are no ticks, so that no heartbeat or election interferes.
//!
//! The result includes more than a protocol core. Each node consists of several tasks of an asynchronous runtime that
//! exchange messages; this project's Raft and raft-rs are state machines driven by their caller.

use std::collections::{BTreeMap, VecDeque};
use std::fmt::{self, Debug};
use std::io;
use std::ops::{Bound, Range, RangeBounds};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};

use futures_util::{Stream, StreamExt};
use openraft::alias::{EntryOf, LogIdOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf, VoteOf};
use openraft::error::{RPCError, ReplicationClosed, StreamingError};
use openraft::impls::ProgressResponder;
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, VoteRequest, VoteResponse,
};
use openraft::storage::{EntryResponder, IOFlushed, RaftLogStorage, RaftStateMachine};
use openraft::{
    BasicNode, Config, EntryPayload, LogState, OptionalSend, RaftLogReader, RaftNetworkFactory,
    RaftNetworkV2, RaftSnapshotBuilder, ReadPolicy,
};
use tokio::runtime::{Builder, Runtime};
use tokio::task::yield_now;

openraft::declare_raft_types!(
    /// A proposal is a byte string, with an empty response.
    pub(crate) Types: D = Proposal, R = ()
);

type Raft = openraft::Raft<Types, CountingStateMachine>;
type Entry = EntryOf<Types>;
type LogId = LogIdOf<Types>;
type Snapshot = SnapshotOf<Types, ()>;
type SnapshotMeta = SnapshotMetaOf<Types>;
type StoredMembership = StoredMembershipOf<Types>;
type Vote = VoteOf<Types>;

/// The bytes of a proposal. The guest `openraft` turns on the feature `serde` where the two are built together.
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub(crate) struct Proposal(Vec<u8>);

impl fmt::Display for Proposal {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} bytes", self.0.len())
    }
}

/// Number of entries that stay when the log is compacted, which happens every few thousand entries. No node is ever that far
/// behind, so none needs a snapshot.
const KEPT: u64 = 2_048;

/// An idle cluster with an elected leader.
pub(crate) struct Cluster {
    runtime: Runtime,
    /// The first node is the leader.
    nodes: Vec<Raft>,
    /// Number of proposals that each node has applied.
    applied: Vec<Arc<AtomicUsize>>,
    /// Size of a proposal in bytes.
    payload: usize,
}

impl Cluster {
    /// Elects the first of `nodes` nodes as the leader. A proposal is to have `payload` bytes.
    ///
    /// # Panics
    ///
    /// If there are no nodes.
    pub(crate) fn new(nodes: usize, payload: usize) -> Cluster {
        let runtime = Builder::new_current_thread()
            .enable_time()
            .build()
            .expect("a runtime without a network needs nothing that could fail");
        let applied: Vec<Arc<AtomicUsize>> = (0..nodes).map(|_| Arc::default()).collect();
        let nodes = runtime.block_on(start(&applied));
        Cluster {
            runtime,
            nodes,
            applied,
            payload,
        }
    }

    /// Makes `batch` proposals on the leader before any is answered, then runs until all nodes have committed and applied
    /// all of them. Returns how many they are.
    ///
    /// # Panics
    ///
    /// If the leader refuses a proposal, or a node has not applied exactly `batch` more.
    pub(crate) fn round(&mut self, batch: usize) -> usize {
        let expected = self.applied[0].load(Ordering::Relaxed) + batch;
        self.runtime.block_on(async {
            let mut responses = Vec::with_capacity(batch);
            for _ in 0..batch {
                let (responder, response) = ProgressResponder::complete_only();
                let proposal = Proposal(vec![7; self.payload]);
                let proposed = self.nodes[0].client_write_ff(proposal, Some(responder));
                proposed.await.expect("the leader runs");
                responses.push(response);
            }
            for response in responses {
                let response = response.await.expect("every proposal is answered");
                response.expect("the leader accepts a proposal");
            }
            // Followers learn of the last commit a little later.
            let behind = |applied: &Arc<AtomicUsize>| applied.load(Ordering::Relaxed) < expected;
            while self.applied.iter().any(behind) {
                yield_now().await;
            }
        });
        for applied in &self.applied {
            assert_eq!(
                applied.load(Ordering::Relaxed),
                expected,
                "every node has applied the whole batch"
            );
        }
        batch
    }
}

/// Starts a node for each counter, and elects the first one.
async fn start(applied: &[Arc<AtomicUsize>]) -> Vec<Raft> {
    let config = Arc::new(Config {
        enable_tick: false,
        max_in_snapshot_log_to_keep: KEPT,
        ..Config::default()
    });
    let network = Network::default();
    let mut nodes = Vec::new();
    for (id, applied) in (0..).zip(applied) {
        let machine = CountingStateMachine {
            applied: Arc::clone(applied),
            last_applied: SnapshotMeta::default(),
        };
        let (config, network) = (Arc::clone(&config), network.clone());
        let node = Raft::new(id, config, network, Store::default(), machine).await;
        nodes.push(node.expect("a node starts from nothing"));
    }
    let members: BTreeMap<u64, BasicNode> = (0..)
        .zip(&nodes)
        .map(|(id, _)| (id, BasicNode::default()))
        .collect();
    network.0.get_or_init(|| nodes.clone());
    nodes[0]
        .initialize(members)
        .await
        .expect("there is no leader yet");
    while nodes[0]
        .ensure_linearizable(ReadPolicy::ReadIndex)
        .await
        .is_err()
    {
        yield_now().await;
    }
    nodes
}

/// All nodes, once they have started.
#[derive(Clone, Default)]
struct Network(Arc<OnceLock<Vec<Raft>>>);

impl RaftNetworkFactory<Types> for Network {
    type Network = Link;

    async fn new_client(&mut self, target: u64, _: &BasicNode) -> Link {
        let nodes = self
            .0
            .get()
            .expect("no node sends a message before all have started");
        Link(nodes[target as usize].clone())
    }
}

/// Connection to a node.
struct Link(Raft);

type Sent<T> = Result<T, RPCError<Types>>;

impl RaftNetworkV2<Types> for Link {
    type SnapshotData = ();

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Sent<AppendResult<Types>> {
        let response = self.0.append_entries(request).await;
        Ok(response.expect("a member takes a message"))
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        _: RPCOption,
    ) -> Sent<VoteResponse<Types>> {
        let response = self.0.vote(request).await;
        Ok(response.expect("a member takes a message"))
    }

    async fn full_snapshot(
        &mut self,
        _: Vote,
        _: Snapshot,
        _: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        unreachable!("no node falls behind, so none needs a snapshot")
    }
}

type Stored<T> = io::Result<T>;

/// Log that a writer shares with its readers.
#[derive(Clone, Default)]
struct Store(Arc<Mutex<Log>>);

#[derive(Default)]
struct Log {
    vote: Option<Vote>,
    /// The last compacted entry.
    purged: Option<LogId>,
    /// The entries after it.
    entries: VecDeque<Entry>,
}

impl Store {
    fn log(&self) -> MutexGuard<'_, Log> {
        self.0.lock().expect("no holder of the log panics")
    }
}

impl Log {
    /// Positions of the entries of a range, as far as the log has them.
    fn positions(&self, range: &impl RangeBounds<u64>) -> Range<usize> {
        let first = self.purged.map_or(0, |purged| purged.index + 1);
        let place = |index: u64| (index.saturating_sub(first) as usize).min(self.entries.len());
        let start = match range.start_bound() {
            Bound::Included(index) => place(*index),
            Bound::Excluded(index) => place(index + 1),
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(index) => place(index + 1),
            Bound::Excluded(index) => place(*index),
            Bound::Unbounded => self.entries.len(),
        };
        start..end
    }
}

impl RaftLogReader<Types> for Store {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> Stored<Vec<Entry>> {
        let log = self.log();
        let entries = log.entries.range(log.positions(&range));
        Ok(entries.cloned().collect())
    }

    async fn read_vote(&mut self) -> Stored<Option<Vote>> {
        Ok(self.log().vote)
    }
}

impl RaftLogStorage<Types> for Store {
    type LogReader = Store;

    async fn get_log_state(&mut self) -> Stored<LogState<Types>> {
        let log = self.log();
        let last = log.entries.back().map(|entry| entry.log_id);
        Ok(LogState {
            last_purged_log_id: log.purged,
            last_log_id: last.or(log.purged),
        })
    }

    async fn get_log_reader(&mut self) -> Store {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Stored<()> {
        self.log().vote = Some(*vote);
        Ok(())
    }

    async fn append<I>(&mut self, entries: I, flushed: IOFlushed<Types>) -> Stored<()>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
    {
        self.log().entries.extend(entries);
        flushed.io_completed(Ok(()));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> Stored<()> {
        let mut log = self.log();
        let positions = log.positions(&(last.map_or(0, |last| last.index + 1)..));
        log.entries.drain(positions);
        Ok(())
    }

    async fn purge(&mut self, until: LogId) -> Stored<()> {
        let mut log = self.log();
        let positions = log.positions(&(..=until.index));
        log.entries.drain(positions);
        log.purged = Some(until);
        Ok(())
    }
}

/// State machine that counts proposals.
struct CountingStateMachine {
    applied: Arc<AtomicUsize>,
    /// Last applied entry and membership, which are all that a snapshot contains.
    last_applied: SnapshotMeta,
}

impl RaftStateMachine<Types> for CountingStateMachine {
    type SnapshotData = ();
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> Stored<(Option<LogId>, StoredMembership)> {
        let last_applied = self.last_applied.clone();
        Ok((last_applied.last_log_id, last_applied.last_membership))
    }

    async fn apply<S>(&mut self, mut entries: S) -> Stored<()>
    where
        S: Stream<Item = Stored<EntryResponder<Types>>> + Unpin + OptionalSend,
    {
        while let Some(next) = entries.next().await {
            let (Entry { log_id, payload }, responder) = next?;
            self.last_applied.last_log_id = Some(log_id);
            match payload {
                EntryPayload::Blank => {}
                EntryPayload::Normal(_) => {
                    self.applied.fetch_add(1, Ordering::Relaxed);
                }
                EntryPayload::Membership(members) => {
                    self.last_applied.last_membership =
                        StoredMembership::new(Some(log_id), members);
                }
            }
            if let Some(responder) = responder {
                responder.send(());
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        SnapshotBuilder(self.last_applied.clone())
    }

    async fn install_snapshot(&mut self, _: &SnapshotMeta, (): ()) -> Stored<()> {
        unreachable!("no node falls behind, so none needs a snapshot")
    }

    async fn get_current_snapshot(&mut self) -> Stored<Option<Snapshot>> {
        Ok(None)
    }
}

/// Builder of a snapshot.
struct SnapshotBuilder(SnapshotMeta);

impl RaftSnapshotBuilder<Types> for SnapshotBuilder {
    type SnapshotData = ();

    async fn build_snapshot(&mut self) -> Stored<Snapshot> {
        Ok(Snapshot {
            meta: self.0.clone(),
            snapshot: (),
        })
    }
}
