//! What Maelstrom stores of a test.

use netsplit::NodeId;
use netsplit_checkers::Findings;
use netsplit_testbed::run::Run;
use netsplit_testbed::run::claims::Claims;

/// One run, with all that Maelstrom would store of it.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Record {
    /// The verdict, the violations and the figures that every mode has.
    pub run: Run,
    /// Its claims, as one of the scenarios of a test.
    pub claims: Claims,
    /// The text of `history.edn`.
    pub history: String,
    /// What each node has written to stderr, over all its lives.
    pub logs: Vec<(NodeId, Vec<u8>)>,
    /// What the checker of the workload has found in the whole history, such as `stable-latencies`.
    pub findings: Findings,
    /// Outcomes of each kind of operation, by its `:f` in the history.
    pub operations: Vec<(&'static str, Outcomes)>,
    /// Counts of messages.
    pub network: NetworkCounts,
    /// The command, with its binary, its runtime and the processor.
    pub program: String,
    /// False if a thread had to be interrupted by force, so that the same seed may take another course.
    pub is_repeatable: bool,
}

/// Numbers of operations by outcome.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Outcomes {
    /// Those that succeeded.
    pub ok: u64,
    /// Those that certainly had no effect.
    pub fail: u64,
    /// Those whose outcome is unknown.
    pub info: u64,
}

impl Outcomes {
    /// All of them.
    pub fn count(self) -> u64 {
        self.ok + self.fail + self.info
    }
}

/// Messages of a run, as Maelstrom counts them.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct NetworkCounts {
    /// Messages from or to a client.
    pub clients: MessageCounts,
    /// All others, those of services too.
    pub servers: MessageCounts,
    /// Operations of the clients. `msgs-per-op` is [`MessageCounts::sent`] over this number.
    pub operations: u64,
}

impl NetworkCounts {
    /// All messages.
    pub fn all(self) -> MessageCounts {
        MessageCounts {
            sent: self.clients.sent + self.servers.sent,
            received: self.clients.received + self.servers.received,
        }
    }
}

/// Numbers of messages.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct MessageCounts {
    /// Those that were sent, lost ones too.
    pub sent: u64,
    /// Those that have arrived.
    pub received: u64,
}
