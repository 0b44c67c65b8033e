//! State of a server that invariants and the convergence check read: openraft's metrics, its log, and what it has applied.

use std::cell::Ref;
use std::rc::Rc;

use netsplit::{Cluster, NodeId};
use netsplit_async::{Async, AsyncProcess, Service};
use openraft::RaftMetrics;
use openraft::alias::WatchReceiverOf;
use openraft::async_runtime::WatchReceiver;

use crate::log::Log;
use crate::state_machine::{Raft, StateMachine};
use crate::types::{LogId, Types};

pub(crate) struct Replica {
    metrics: WatchReceiverOf<Types, RaftMetrics<Types>>,
    pub(crate) log: Log,
    pub(crate) machine: StateMachine,
}

impl Replica {
    pub(crate) fn new(raft: &Raft, log: Log, machine: StateMachine) -> Replica {
        Replica {
            metrics: raft.metrics(),
            log,
            machine,
        }
    }

    /// The replica of a server that is up and has started openraft.
    pub(crate) fn of<S: Service>(
        cluster: &impl Cluster<Async<S>>,
        id: NodeId,
    ) -> Option<Rc<Replica>> {
        cluster.server(id).and_then(AsyncProcess::exposed)
    }

    /// Whether an entry is on disk, in the log or in the snapshot.
    pub(crate) fn is_durable(&self, id: LogId) -> bool {
        let snapshot = self.machine.in_snapshot();
        self.log.is_durable(id) || snapshot.is_some_and(|last| last.index >= id.index)
    }

    /// Metrics that openraft has last reported.
    pub(crate) fn metrics(&self) -> Ref<'_, RaftMetrics<Types>> {
        self.metrics.borrow_watched()
    }
}
