//! Jepsen's checker of logs in the style of Kafka, which Maelstrom uses too.
//!
//! Each key is a log. A send appends a message and learns its offset; a poll returns the next messages of the keys that its process is
//! assigned. Offsets may have gaps, so an offset is known to exist only if a send or a poll shows it.

mod commits;
mod cycles;
mod logs;
mod order;

use crate::util::done;
use crate::{Findings, Names, Operation};

/// An operation of a client.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Input {
    /// A send, a poll, or a transaction of several. If it fails or its outcome is unknown, these steps hold what the client learnt.
    Steps(Vec<Step>),
    /// Chooses the keys that the process polls. It keeps its position in those that it polled before.
    Assign {
        /// The keys.
        keys: Vec<u64>,
        /// Whether it polls all of them from the beginning instead.
        rewind: bool,
    },
    /// Asks for a share of these keys. The system may then move keys and positions between processes.
    Subscribe(Vec<u64>),
    /// Replaces the client, which forgets its positions.
    Crash,
    /// Commits an offset for each key.
    Commit(Vec<(u64, i64)>),
    /// Asks for the committed offsets of these keys.
    ListCommitted(Vec<u64>),
}

/// A step of an operation.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Step {
    /// Appends a message.
    Send {
        /// The log.
        key: u64,
        /// The message.
        value: u64,
        /// Its offset, if the client learnt it.
        offset: Option<i64>,
    },
    /// Polls: for each key of the reply, its pairs of an offset and a message.
    Poll(Vec<(u64, Vec<(i64, u64)>)>),
    /// A poll whose result the history does not have. If one succeeded, the end of a log may have been seen, so nothing is `unseen`.
    UnrecordedPoll,
    /// The system moved these keys during the operation, so its polls of them may jump.
    Rebalance(Vec<u64>),
}

/// The result of an operation.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Output {
    /// All steps again, with their offsets and messages.
    Steps(Vec<Step>),
    /// The committed offset of each key that has one.
    Committed(Vec<(u64, i64)>),
    /// The result of any other operation.
    Done,
}

/// Options of [`check`]. The default is Maelstrom's rule.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Options {
    /// Whether to find what Maelstrom misses: committed offsets that go back or were never committed, a poll that jumps after an empty
    /// one, and a send that goes back after an assign.
    pub strict: bool,
    /// Whether acknowledged messages at the end of a log may stay unpolled, as in a history without final polls.
    pub allow_unseen: bool,
    /// Whether `G1c` and `G1c-realtime` are allowed, as in Jepsen's tests with `ww-deps`.
    pub allow_cycles: bool,
}

type History = [Operation<Input, Output>];

/// Finds `inconsistent-offsets`, `duplicate`, `lost-write`, `unseen`, `G1a`, `garbage-read`, `precommitted-read`, `poll-skip`,
/// `nonmonotonic-poll`, `nonmonotonic-send`, the `int-` forms of these three, `G1c` and `G1c-realtime`; with `strict` also
/// `uncommitted-offset` and `nonmonotonic-commit`.
pub fn check(
    history: &[Operation<Input, Output>],
    options: &Options,
    names: &dyn Names,
) -> Findings {
    let mut findings = Findings::default();
    let logs = logs::Logs::new(history);
    logs.check(history, options, names, &mut findings);
    order::check(history, &logs, options, names, &mut findings);
    if !options.allow_cycles {
        cycles::check(history, &logs, names, &mut findings);
    }
    if options.strict {
        commits::check(history, names, &mut findings);
    }
    let has_messages = done(history).any(|it| polled(it.1).next().is_some());
    findings.judged = match has_messages {
        true => findings.judged + done(history).filter(|it| !steps(it.1).is_empty()).count() as u64,
        false => 0,
    };
    findings.or_unknown("no poll returned a message")
}

/// The steps of an operation, with all that the client learnt.
fn steps(operation: &Operation<Input, Output>) -> &[Step] {
    match (operation.output(), &operation.input) {
        (Some(Output::Steps(steps)), _) | (_, Input::Steps(steps)) => steps,
        _ => &[],
    }
}

/// The key, the offset and the message of each send of an operation.
fn sends(operation: &Operation<Input, Output>) -> impl Iterator<Item = (u64, Option<i64>, u64)> {
    steps(operation).iter().filter_map(|step| match *step {
        Step::Send { key, value, offset } => Some((key, offset, value)),
        _ => None,
    })
}

/// Each key in the replies to the polls of an operation, with its messages.
fn batches(operation: &Operation<Input, Output>) -> impl Iterator<Item = &(u64, Vec<(i64, u64)>)> {
    steps(operation).iter().flat_map(|step| match step {
        Step::Poll(batches) => &batches[..],
        _ => &[],
    })
}

/// The key, the offset and the value of each message that an operation polled.
fn polled(operation: &Operation<Input, Output>) -> impl Iterator<Item = (u64, i64, u64)> {
    batches(operation).flat_map(|(key, messages)| messages.iter().map(|it| (*key, it.0, it.1)))
}
