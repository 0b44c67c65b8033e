//! Log histories for tests: operations on k1 in timeline 1, unless a test changes that.

use netsplit::kv::{Key, Value, ValueList};
use netsplit::{NodeId, OpId, ReadFrom, Span, Time};

use super::{AppendOutcome, LogAppend, LogHistory, LogRead, LogResponse};
use crate::history::Moment;
use crate::test_util::{KEY, c, ms, value};

/// One operation of a client on a log.
#[derive(Clone, Debug)]
pub(crate) struct TestOp {
    pub(crate) client: NodeId,
    pub(crate) key: Key,
    pub(crate) action: Action,
    pub(crate) invoked: Time,
    pub(crate) returned: Time,
    pub(crate) outcome: Outcome,
    /// The values that the response reports as lost.
    pub(crate) lost: Vec<Value>,
}

#[derive(Clone, Debug)]
pub(crate) enum Action {
    Append(Value),
    Read(ReadFrom, ValueList),
}

/// Outcome of an operation; of one that was answered, with its timeline.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Outcome {
    Answered(u32),
    Failed,
    Unknown,
}

/// An append, with its invocation and return in milliseconds.
pub(crate) fn append(client: u32, (from, until): (u64, u64), name: u64) -> TestOp {
    TestOp {
        client: c(client),
        key: KEY,
        action: Action::Append(value(name)),
        invoked: ms(from),
        returned: ms(until),
        outcome: Outcome::Answered(1),
        lost: Vec::new(),
    }
}

/// A read of the source that takes a millisecond.
pub(crate) fn read(client: u32, at: Time, values: &[u64]) -> TestOp {
    let values = values.iter().copied().map(value).collect();
    TestOp {
        client: c(client),
        key: KEY,
        action: Action::Read(ReadFrom::Source, values),
        invoked: at,
        returned: at + Span::millis(1),
        outcome: Outcome::Answered(1),
        lost: Vec::new(),
    }
}

impl TestOp {
    pub(crate) fn of_copy(self, source: ReadFrom) -> TestOp {
        let Action::Read(_, values) = self.action else {
            panic!("only reads have a source")
        };
        let action = Action::Read(source, values);
        TestOp { action, ..self }
    }

    pub(crate) fn by_client(self, client: u32) -> TestOp {
        let client = c(client);
        TestOp { client, ..self }
    }

    pub(crate) fn on_key(self, key: Key) -> TestOp {
        TestOp { key, ..self }
    }

    pub(crate) fn returning_at(self, returned: Time) -> TestOp {
        TestOp { returned, ..self }
    }

    pub(crate) fn in_timeline(self, timeline: u32) -> TestOp {
        self.with_outcome(Outcome::Answered(timeline))
    }

    pub(crate) fn with_outcome(self, outcome: Outcome) -> TestOp {
        TestOp { outcome, ..self }
    }

    pub(crate) fn reporting_loss_of(self, names: &[u64]) -> TestOp {
        let lost = names.iter().copied().map(value).collect();
        TestOp { lost, ..self }
    }
}

/// The history of some operations. One that returns at an instant is concurrent with one that is invoked then.
pub(crate) fn log_history(ops: impl IntoIterator<Item = TestOp>) -> LogHistory {
    let mut history = LogHistory::default();
    for (number, op) in (0..).zip(ops) {
        let moment = |at: Time, is_return: bool| Moment {
            at,
            order: (2 * at.as_nanos() + u64::from(is_return)) * 10_000 + number,
        };
        let (client, key, outcome) = (op.client, op.key, op.outcome);
        let (invoked, returned) = (moment(op.invoked, false), moment(op.returned, true));
        let id = OpId((op.invoked.as_nanos() / 1_000_000) as u32);
        if let Outcome::Answered(timeline) = outcome {
            history.responses.push(LogResponse {
                client,
                op: id,
                timeline,
                lost: op.lost.into(),
                invoked,
                returned,
            });
        }
        match (op.action, outcome) {
            (Action::Append(value), outcome) => history.appends.push(LogAppend {
                client,
                op: id,
                key,
                value,
                invoked,
                outcome: match outcome {
                    Outcome::Answered(timeline) => AppendOutcome::Acknowledged {
                        at: returned,
                        timeline,
                    },
                    Outcome::Failed => AppendOutcome::Failed,
                    Outcome::Unknown => AppendOutcome::Unknown,
                },
            }),
            (Action::Read(source, values), Outcome::Answered(timeline)) => {
                history.reads.push(LogRead {
                    client,
                    op: id,
                    key,
                    source,
                    timeline,
                    values,
                    invoked,
                    returned,
                });
            }
            (Action::Read(..), _) => {}
        }
    }
    history
}
