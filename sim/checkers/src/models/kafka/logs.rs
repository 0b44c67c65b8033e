//! What sends and polls show of each log, and the anomalies of its content.

use std::collections::BTreeMap;
use std::ops::Bound::Excluded;

use super::{History, Options, Step, polled, sends, steps};
use crate::util::{counted, done};
use crate::{Findings, Names};

/// All that is known of one value in one log. Operations are given by their index.
#[derive(Default)]
struct Message {
    /// The operations that send it, once for each step.
    senders: Vec<usize>,
    /// Whether all of them failed.
    is_aborted: bool,
    /// Its offsets, each with the first operation that shows it.
    offsets: BTreeMap<i64, usize>,
    /// The first successful operation that polled it.
    poller: Option<usize>,
}

#[derive(Default)]
struct Log {
    /// The first value that was seen at each offset, with the operation that shows it.
    offsets: BTreeMap<i64, (u64, usize)>,
    /// The first other value at an offset.
    conflicts: BTreeMap<i64, (u64, usize)>,
    messages: BTreeMap<u64, Message>,
    /// The highest offset that a successful operation polled, with that operation.
    highest_polled: Option<(i64, usize)>,
}

/// The logs, by key.
pub(super) struct Logs {
    logs: BTreeMap<u64, Log>,
    /// For each operation, whether its sends certainly happened: it succeeded, or its outcome is unknown and one of them was polled.
    committed: Vec<bool>,
}

impl Log {
    fn observe(&mut self, offset: i64, value: u64, index: usize) {
        if self.offsets.entry(offset).or_insert((value, index)).0 != value {
            self.conflicts.entry(offset).or_insert((value, index));
        }
        let message = self.messages.entry(value).or_default();
        message.offsets.entry(offset).or_insert(index);
    }
}

impl Logs {
    pub(super) fn new(history: &History) -> Logs {
        let mut logs = BTreeMap::<u64, Log>::new();
        for (index, operation) in history.iter().enumerate() {
            for (key, _, value) in sends(operation) {
                let log = logs.entry(key).or_default();
                let message = log.messages.entry(value).or_default();
                message.is_aborted =
                    operation.has_failed() && (message.is_aborted || message.senders.is_empty());
                message.senders.push(index);
            }
            // A poll must return true messages even if its transaction aborts.
            for (key, offset, value) in polled(operation) {
                let log = logs.entry(key).or_default();
                log.observe(offset, value, index);
                if operation.output().is_some() {
                    let message = log.messages.entry(value).or_default();
                    message.poller.get_or_insert(index);
                    log.highest_polled = log.highest_polled.max(Some((offset, index)));
                }
            }
        }
        let mut committed = Vec::new();
        for (index, operation) in history.iter().enumerate() {
            let was_polled = |(key, _, value)| {
                let message: &Message = &logs[&key].messages[&value];
                message.poller.is_some() && message.senders.len() == 1
            };
            let is_committed = operation.output().is_some()
                || (!operation.has_failed() && sends(operation).any(was_polled));
            committed.push(is_committed);
            for (key, offset, value) in sends(operation).filter(|_| is_committed) {
                if let Some(offset) = offset {
                    logs.entry(key).or_default().observe(offset, value, index);
                }
            }
        }
        Logs { logs, committed }
    }

    fn message(&self, key: u64, value: u64) -> Option<&Message> {
        self.logs.get(&key)?.messages.get(&value)
    }

    /// The operation that sent a message, if only one tried to.
    pub(super) fn sender(&self, key: u64, value: u64) -> Option<usize> {
        match self.message(key, value)?.senders[..] {
            [sender] => Some(sender),
            _ => None,
        }
    }

    /// The offset at which the send of a message by the operation `index` happened, if that is known. `told` is what the client learnt.
    pub(super) fn sent_at(
        &self,
        index: usize,
        key: u64,
        told: Option<i64>,
        value: u64,
    ) -> Option<i64> {
        let seen = || {
            self.sender(key, value)?;
            self.message(key, value)?.offsets.keys().next().copied()
        };
        told.or_else(seen).filter(|_| self.committed[index])
    }

    /// The first known offset between two others, with its value and an operation that shows it.
    pub(super) fn between(&self, key: u64, from: i64, to: i64) -> Option<(i64, u64, usize)> {
        let log = self.logs.get(&key).filter(|_| from < to)?;
        let (&offset, &(value, index)) =
            log.offsets.range((Excluded(from), Excluded(to))).next()?;
        Some((offset, value, index))
    }

    pub(super) fn check(
        &self,
        history: &History,
        options: &Options,
        names: &dyn Names,
        findings: &mut Findings,
    ) {
        let (mut acknowledged, mut unseen) = (0, 0);
        let is_blind = done(history).any(|it| steps(it.1).contains(&Step::UnrecordedPoll));
        let is_due = !options.allow_unseen && !is_blind;
        let is_poll = |step: &Step| matches!(step, Step::Poll(_));
        let polls = done(history).filter(|it| steps(it.1).iter().any(is_poll));
        let last_poll = polls.map(|it| it.1.invoked).max();
        for (&key, log) in &self.logs {
            for (&offset, &(second, b)) in &log.conflicts {
                findings.report("inconsistent-offsets", || {
                    let (first, a) = log.offsets[&offset];
                    let text = format!(
                        "expected one message at offset {offset} of key {}, but {} has {} there and {} has {}",
                        names.key(key),
                        names.operation(a),
                        names.value(first),
                        names.operation(b),
                        names.value(second)
                    );
                    (text, super::order::distinct([a, b]))
                });
            }
            for (&value, message) in &log.messages {
                let subject =
                    || format!("message {} of key {}", names.value(value), names.key(key));
                message.check_origin(&subject, names, findings);
                let mut senders = message.senders.iter().copied();
                let sender = senders.clone().find(|&it| history[it].output().is_some());
                acknowledged += usize::from(sender.is_some());
                if message.poller.is_some() {
                    continue;
                }
                if let Some(sender) = senders.find(|&it| self.committed[it]) {
                    message.check_loss(sender, log, &subject, names, findings);
                }
                unseen += usize::from(sender.is_some());
                if let Some(sender) =
                    sender.filter(|it| is_due && last_poll > Some(history[*it].returned))
                {
                    findings.report("unseen", || {
                        let text = format!(
                            "expected a poll to return {}, which {} sent, but none did",
                            subject(),
                            names.operation(sender)
                        );
                        (text, vec![sender])
                    });
                }
            }
        }
        self.check_own_sends(history, names, findings);
        report_counts(acknowledged, unseen, is_blind, options, findings);
    }

    fn check_own_sends(&self, history: &History, names: &dyn Names, findings: &mut Findings) {
        for (index, operation) in history.iter().enumerate() {
            let own = polled(operation).find(|it| self.sender(it.0, it.2) == Some(index));
            if let Some((key, _, value)) = own {
                findings.report("precommitted-read", || {
                    let text = format!(
                        "expected message {} of key {} to be hidden until {} committed, but that operation itself polled it",
                        names.value(value),
                        names.key(key),
                        names.operation(index)
                    );
                    (text, vec![index])
                });
            }
        }
    }
}

fn report_counts(
    acknowledged: usize,
    unseen: usize,
    is_blind: bool,
    options: &Options,
    findings: &mut Findings,
) {
    findings.count("acknowledged-count", acknowledged);
    findings.count("unseen-count", unseen);
    let is_reported = findings.anomalies.iter().any(|it| it.name == "unseen");
    if unseen == 0 || is_reported || options.allow_unseen {
        return;
    }
    let messages = counted(unseen, "acknowledged message");
    match is_blind {
        true => (findings.unchecked).push(format!(
            "{messages} that no poll returned, since the history lacks the results of some polls"
        )),
        false => {
            findings.unknown = Some(format!(
                "no poll completed after the sends of {messages}: end the history with polls of every key"
            ));
        }
    }
}

impl Message {
    /// Checks that a send stands behind each appearance of the message.
    fn check_origin(
        &self,
        subject: &dyn Fn() -> String,
        names: &dyn Names,
        findings: &mut Findings,
    ) {
        let mut places = self.offsets.iter();
        let Some((first, &a)) = places.next() else {
            return;
        };
        if self.offsets.len() > self.senders.len().max(1)
            && let Some((second, &b)) = places.next()
        {
            findings.report("duplicate", || {
                let text = format!(
                    "expected {} at {}, but it is at {}: {} has it at {first} and {} at {second}",
                    subject(),
                    counted(self.senders.len().max(1), "offset"),
                    self.offsets.len(),
                    names.operation(a),
                    names.operation(b)
                );
                (text, super::order::distinct([a, b]))
            });
        }
        match (self.senders.first(), self.poller) {
            (None, _) => findings.report("garbage-read", || {
                let text = format!(
                    "expected only messages that were sent, but {} polled {} at offset {first}, which nobody sent",
                    names.operation(a),
                    subject()
                );
                (text, vec![a])
            }),
            (Some(&sender), Some(poller)) if self.is_aborted => findings.report("G1a", || {
                let text = format!(
                    "expected no poll to return {}, since its send {} failed, but {} did",
                    subject(),
                    names.operation(sender),
                    names.operation(poller)
                );
                (text, vec![sender, poller])
            }),
            _ => {}
        }
    }

    /// Reports a message that was sent and never polled, if polls went past it.
    fn check_loss(
        &self,
        sender: usize,
        log: &Log,
        subject: &dyn Fn() -> String,
        names: &dyn Names,
        findings: &mut Findings,
    ) {
        if let Some(&offset) = self.offsets.keys().next_back()
            && let Some((highest, poller)) = log.highest_polled.filter(|it| it.0 >= offset)
        {
            findings.report_loss("lost-write", sender, || {
                let text = format!(
                    "expected a poll to return {}, which {} sent to offset {offset}, but none did, although {} polled offset {highest}",
                    subject(),
                    names.operation(sender),
                    names.operation(poller)
                );
                (text, super::order::distinct([sender, poller]))
            });
        }
    }
}
