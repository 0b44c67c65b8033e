//! What every node must do, whatever its workload. The processes notice a failure, and leave it in the session.

use netsplit::{Cluster, InvariantViolation, Invariants, NodeId};

use super::mode::Maelstrom;

netsplit::invariants! {
    valid_message as VALID_MESSAGE: "each line on stdout is a message between known nodes, clients or services",
    valid_reply as VALID_REPLY: "each reply to a client has the type and the fields that the workload defines",
    answers_init as ANSWERS_INIT: "a node answers `init` within 10s, and then `topology` too",
    keeps_running as KEEPS_RUNNING: "a node does not exit or crash",
    no_endless_loop as NO_ENDLESS_LOOP: "a node waits now and then, for input or for time to pass",
    assertion: "no assertion that a node reports through an SDK of Antithesis is false",
    history: "the history that nodes write to `$NETSPLIT_HISTORY` keeps its model",
    bounded_messages as BOUNDED_MESSAGES: "the nodes make no storm of messages",
}

#[derive(Default)]
pub(crate) struct Failures {
    /// All nodes start in one event, so steps can follow the first failure.
    is_reported: bool,
}

impl Invariants<Maelstrom> for Failures {
    const NAMES: &'static [&'static str] = NAMES;
    const DOCS: &'static [&'static str] = DOCS;

    fn after_step(
        &mut self,
        cluster: &impl Cluster<Maelstrom>,
        server: NodeId,
        found: &mut Vec<InvariantViolation>,
    ) {
        let failure = cluster.server(server).and_then(|it| it.failure());
        found.extend(failure.filter(|_| !std::mem::replace(&mut self.is_reported, true)));
    }

    fn after_calm(
        &mut self,
        cluster: &impl Cluster<Maelstrom>,
        found: &mut Vec<InvariantViolation>,
    ) {
        found.extend(cluster.up().find_map(|(_, it)| it.failure()));
    }
}
