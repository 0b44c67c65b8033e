//! The crate `raft` (raft-rs, the core of TiKV), used as documented and as fast as possible: one thread, messages passed by
//! value, each `Ready` persisted in memory, and committed entries applied by counting them.

use raft::eraftpb::{ConfState, Entry, Message};
use raft::storage::MemStorage;
use raft::{Config, RawNode, StateRole};
use slog::{Discard, Logger, o};

/// Number of entries after which the log is compacted, to bound the memory. It is small because a short log stays in the
/// processor's cache: with 100,000 entries merged appends lose a fifth of their speed.
const COMPACT_AFTER: u64 = 1_000;

/// An idle cluster with an elected leader: no message is in flight, and every node has applied all committed entries.
pub(crate) struct Cluster {
    nodes: Vec<Node>,
    /// Messages for each node, in the order in which they were sent.
    inboxes: Vec<Vec<Message>>,
    compacted: u64,
    /// Size of a proposal in bytes.
    payload: usize,
}

impl Cluster {
    /// Elects the first of `nodes` nodes as the leader. A proposal is to have `payload` bytes; with 0 no data is allocated
    /// or shared for it.
    ///
    /// With `batch_append` the leader merges entries into an append that it has not handed over yet. Without it, as in TiKV,
    /// raft-rs sends one append for each proposal and follower.
    ///
    /// # Panics
    ///
    /// If there are no nodes, or if the first one does not win.
    pub(crate) fn new(nodes: usize, payload: usize, batch_append: bool) -> Self {
        let members: Vec<u64> = (1..=nodes as u64).collect();
        let mut cluster = Self {
            nodes: members
                .iter()
                .map(|&id| Node::new(id, &members, batch_append))
                .collect(),
            inboxes: members.iter().map(|_| Vec::new()).collect(),
            compacted: 0,
            payload,
        };
        cluster
            .leader()
            .raw
            .campaign()
            .expect("a member may campaign");
        cluster.settle();
        assert_eq!(
            cluster.leader().raw.raft.state,
            StateRole::Leader,
            "the first node is the leader"
        );
        cluster
    }

    /// Makes `batch` proposals on the leader before any message is handed over, then runs until all nodes have committed
    /// and applied all of them. Returns how many they are.
    ///
    /// # Panics
    ///
    /// If the leader refuses a proposal, or a node has not applied exactly `batch` more.
    pub(crate) fn round(&mut self, batch: usize) -> usize {
        let payload = self.payload;
        let before = self.leader().applied;
        for _ in 0..batch {
            self.leader()
                .raw
                .propose(Vec::new(), vec![7; payload])
                .expect("the leader accepts a proposal");
        }
        self.settle();
        // As in a round of our core, a heartbeat tells the followers of the last commit.
        self.leader().raw.ping();
        self.settle();
        for node in &self.nodes {
            assert_eq!(
                node.applied,
                before + batch,
                "every node has applied the whole batch"
            );
        }
        self.compact();
        batch
    }

    fn leader(&mut self) -> &mut Node {
        &mut self.nodes[0]
    }

    /// Runs the nodes until no message is left. A node processes all its messages before its next `Ready`, as in the
    /// documented main loop of raft-rs.
    fn settle(&mut self) {
        loop {
            let mut busy = false;
            for (index, node) in self.nodes.iter_mut().enumerate() {
                for message in self.inboxes[index].drain(..) {
                    node.raw.step(message).expect("a member takes a message");
                }
                if node.raw.has_ready() {
                    node.handle_ready(&mut self.inboxes);
                    busy = true;
                }
            }
            if !busy {
                return;
            }
        }
    }

    /// Compacts the applied entries. The last one stays, since the leader needs its term for the next append.
    fn compact(&mut self) {
        let applied = self.leader().raw.raft.raft_log.applied;
        if applied < self.compacted + COMPACT_AFTER {
            return;
        }
        for node in &mut self.nodes {
            node.raw
                .mut_store()
                .wl()
                .compact(applied)
                .expect("an applied entry may be compacted");
        }
        self.compacted = applied;
    }
}

struct Node {
    raw: RawNode<MemStorage>,
    /// Number of applied entries.
    applied: usize,
}

impl Node {
    fn new(id: u64, members: &[u64], batch_append: bool) -> Self {
        let config = Config {
            id,
            max_inflight_msgs: 256,
            max_size_per_msg: 1 << 20,
            batch_append,
            // As TiKV runs it: followers learn of a commit by the next message.
            skip_bcast_commit: true,
            ..Config::default()
        };
        let store =
            MemStorage::new_with_conf_state(ConfState::from((members.to_vec(), Vec::new())));
        let silent = Logger::root(Discard, o!());
        Self {
            raw: RawNode::new(&config, store, &silent).expect("the configuration is valid"),
            applied: 0,
        }
    }

    /// Processes a `Ready` in the documented order.
    fn handle_ready(&mut self, inboxes: &mut [Vec<Message>]) {
        let mut ready = self.raw.ready();
        assert!(
            ready.snapshot().is_empty(),
            "no node falls behind, so none needs a snapshot"
        );
        send(ready.take_messages(), inboxes);
        self.apply(&ready.take_committed_entries());
        {
            let mut store = self.raw.mut_store().wl();
            store.append(ready.entries()).expect("the log has no gap");
            if let Some(hard_state) = ready.hs() {
                store.set_hardstate(hard_state.clone());
            }
        }
        send(ready.take_persisted_messages(), inboxes);

        let mut light = self.raw.advance(ready);
        if let Some(commit) = light.commit_index() {
            self.raw.mut_store().wl().mut_hard_state().commit = commit;
        }
        send(light.take_messages(), inboxes);
        self.apply(&light.take_committed_entries());
        self.raw.advance_apply();
    }

    fn apply(&mut self, committed: &[Entry]) {
        self.applied += committed.len();
    }
}

fn send(messages: Vec<Message>, inboxes: &mut [Vec<Message>]) {
    for message in messages {
        inboxes[message.to as usize - 1].push(message);
    }
}
