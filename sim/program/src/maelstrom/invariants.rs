//! What every node must do, whatever its workload.

use netsplit::InvariantViolation;

use super::mode::Maelstrom;
use super::server::Server;
use crate::host::guests::Supervised;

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

impl Supervised for Maelstrom {
    const INVARIANTS: &'static [&'static str] = NAMES;
    const INVARIANT_DOCS: &'static [&'static str] = DOCS;

    fn failure(server: &Server) -> Option<InvariantViolation> {
        server.failure()
    }
}
