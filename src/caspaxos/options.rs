//! Options of the protocol.

use netsplit::{Span, SpanRange};
use netsplit_common::register::Timeouts;
use serde::{Deserialize, Serialize};

/// Options that a scenario can set under `[options]`. The paper gives no numbers; the defaults fit messages that take a few
/// milliseconds.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Options {
    /// Time for a majority to reply to a proposer, before it sends the request again. It has to be longer than a link takes for the
    /// values of an eighth of the keys (8 to 128), which a change of the acceptors reads at once. After many preemptions the upper end
    /// grows, up to 8 times. It also grows while many keys or large values time out, by default up to 1.6s; service can resume so much
    /// later after an outage. Default 100ms..200ms.
    pub patience: SpanRange,
    /// Wait of a preempted proposer before its next attempt; the upper end doubles with each attempt, up to 16 times.
    /// Default 5ms..50ms.
    pub backoff: SpanRange,
    /// Time for a server to respond to a client, before the client tries the next server. Default 200ms..400ms.
    pub retry: SpanRange,
    /// Time after which a client gives up: a read has failed then, the outcome of a write is unknown. Competing proposers can need
    /// several times `retry`; a timeout without a fault violates `available`. Default 5s.
    pub operation_timeout: Span,
    /// Number of servers that are acceptors at first; the others only propose until an operator adds them. A change to fewer is
    /// refused. Default 0: all.
    pub initial_acceptors: u32,
    /// Number of new records after which a server compacts its disk, once no flush is in progress; at least two for each
    /// key. Default 10000.
    pub compact_after: u64,
    /// Whether servers forward the requests for a contended key to its last proposer, which decides them in batches. A key is
    /// contended once a request has waited through three ballots and for three rounds, or four if fewer than four clients wait. A
    /// round is the upper end of `retry`, and at least 8 times that of `backoff`. Without it proposers only back off, and at a
    /// latency of 50ms four clients of one key can violate `available`. Default true.
    pub forwarding: bool,
}

impl Default for Options {
    fn default() -> Self {
        Options {
            patience: SpanRange::new(Span::millis(100), Span::millis(200)),
            backoff: SpanRange::new(Span::millis(5), Span::millis(50)),
            retry: SpanRange::new(Span::millis(200), Span::millis(400)),
            operation_timeout: Span::secs(5),
            initial_acceptors: 0,
            compact_after: 10_000,
            forwarding: true,
        }
    }
}

impl Options {
    /// Timeouts of a register.
    pub fn timeouts(&self) -> Timeouts {
        Timeouts {
            patience: self.patience,
            backoff: self.backoff,
        }
    }

    /// Length of a round while proposers compete: the wait of a client for a response, or that of a preempted proposer.
    pub(super) fn contended_round(&self) -> Span {
        self.retry.max.max(self.backoff.max * 8)
    }

    /// Checks the options.
    ///
    /// # Errors
    /// The option that is wrong, and what would be right.
    pub fn validate(&self) -> Result<(), (&'static str, String)> {
        if self.patience.min == Span::ZERO {
            return Err((
                "patience",
                "it must be longer than 0s, or a proposer resends without end: 100ms..200ms is usual".into(),
            ));
        }
        if self.backoff.min == self.backoff.max {
            let Options { backoff, .. } = self;
            let help = format!(
                "it must be a range: two proposers that both wait {backoff} preempt each other again and again"
            );
            return Err(("backoff", help));
        }
        if self.retry.min == Span::ZERO {
            return Err((
                "retry",
                "it must be longer than 0s, or a client resends without end: 200ms..400ms is usual"
                    .into(),
            ));
        }
        Ok(())
    }
}
