//! The order in which each process polls and sends: polls neither skip a message nor go back, and sends do not go back.

use std::collections::{BTreeMap, BTreeSet};

use super::logs::Logs;
use super::{History, Input, Options, Step, batches, polled, sends, steps};
use crate::util::Map;
use crate::{Findings, Names, Outcome};

/// An offset, and the index of the operation that reached it.
type Position = (i64, usize);

/// The last positions of a process, by key.
#[derive(Default)]
struct Client {
    polled: BTreeMap<u64, Position>,
    sent: BTreeMap<u64, Position>,
}

struct Checker<'a> {
    history: &'a History,
    logs: &'a Logs,
    options: &'a Options,
    names: &'a dyn Names,
    findings: &'a mut Findings,
    /// Whether the system moves keys between processes, so that positions hold only within an operation.
    is_rebalanced: bool,
}

pub(super) fn check(
    history: &History,
    logs: &Logs,
    options: &Options,
    names: &dyn Names,
    findings: &mut Findings,
) {
    let mut checker = Checker {
        history,
        logs,
        options,
        names,
        findings,
        is_rebalanced: (history.iter()).any(|it| matches!(it.input, Input::Subscribe(_))),
    };
    let mut clients = Map::<u32, Client>::default();
    for (index, operation) in history.iter().enumerate() {
        let client = clients.entry(operation.process).or_default();
        match &operation.input {
            Input::Steps(_) => {
                checker.check_polls(index, client);
                checker.check_sends(index, client);
            }
            _ if operation.has_failed() => {}
            Input::Assign { keys, .. } | Input::Subscribe(keys) => {
                let keys: BTreeSet<&u64> = keys.iter().collect();
                let rewinds = matches!(operation.input, Input::Assign { rewind: true, .. });
                client
                    .polled
                    .retain(|key, _| !rewinds && keys.contains(key));
                (client.sent).retain(|key, _| options.strict || keys.contains(key));
            }
            Input::Crash => *client = Client::default(),
            Input::Commit(_) | Input::ListCommitted(_) => {}
        }
    }
}

/// The operations in ascending order, each once.
pub(super) fn distinct<const N: usize>(operations: [usize; N]) -> Vec<usize> {
    BTreeSet::from(operations).into_iter().collect()
}

impl Checker<'_> {
    fn check_polls(&mut self, index: usize, client: &mut Client) {
        let operation = &self.history[index];
        let moved: BTreeSet<&u64> = (steps(operation).iter())
            .flat_map(|step| match step {
                Step::Rebalance(keys) => &keys[..],
                _ => &[],
            })
            .collect();
        let mut reached = BTreeMap::new();
        for (key, offset, _) in polled(operation) {
            let before = reached.insert(key, (offset, index));
            let earlier = client.polled.get(&key).filter(|_| !self.is_rebalanced);
            if let Some(before) = before.or(earlier.copied())
                && !moved.contains(&key)
            {
                self.check_poll(key, before, (offset, index));
            }
        }
        match operation.outcome {
            Outcome::Ok(_) => {
                // Jepsen forgets the position in a key for which a poll returns an empty list.
                for (key, _) in batches(operation).filter(|_| !self.options.strict) {
                    client.polled.remove(key);
                }
                client.polled.extend(reached);
            }
            Outcome::Unknown
                if (steps(operation).iter())
                    .any(|it| matches!(it, Step::Poll(_) | Step::UnrecordedPoll)) =>
            {
                client.polled.clear();
            }
            Outcome::Unknown | Outcome::Failed => {}
        }
    }

    fn check_poll(&mut self, key: u64, (from, earlier): Position, (to, index): Position) {
        let names = self.names;
        let name = |within, between| if earlier == index { within } else { between };
        let context = || {
            let (poll, key) = (names.operation(index), names.key(key));
            let whose = match earlier == index {
                true => "it".to_owned(),
                false => format!("{} of the same process", names.operation(earlier)),
            };
            format!("after {whose} polled offset {from} of key {key}, expected {poll} to go on")
        };
        if to <= from {
            let name = name("int-nonmonotonic-poll", "nonmonotonic-poll");
            self.findings.report(name, || {
                let text = format!("{} at a higher one, but it polled offset {to}", context());
                (text, distinct([earlier, index]))
            });
        } else if let Some((skipped, value, witness)) = self.logs.between(key, from, to) {
            self.findings
                .report(name("int-poll-skip", "poll-skip"), || {
                    let text = format!(
                        "{} at offset {skipped}, where {} has {}, but it skipped to offset {to}",
                        context(),
                        names.operation(witness),
                        names.value(value)
                    );
                    (text, distinct([witness, earlier, index]))
                });
        }
    }

    fn check_sends(&mut self, index: usize, client: &mut Client) {
        let (operation, names) = (&self.history[index], self.names);
        let mut reached = BTreeMap::new();
        for (key, told, value) in sends(operation) {
            let Some(to) = self.logs.sent_at(index, key, told, value) else {
                continue;
            };
            let before = reached.insert(key, (to, index));
            let before = before.or(client.sent.get(&key).copied());
            if let Some((from, earlier)) = before.filter(|it| to <= it.0) {
                let name = match earlier == index {
                    true => "int-nonmonotonic-send",
                    false => "nonmonotonic-send",
                };
                self.findings.report(name, || {
                    let text = format!(
                        "expected {} to send {} to an offset of key {} above {from}, which its process got before in {}, \
                         but it is at offset {to}",
                        names.operation(index),
                        names.value(value),
                        names.key(key),
                        names.operation(earlier)
                    );
                    (text, distinct([earlier, index]))
                });
            }
        }
        // A send of unknown outcome may take effect after later ones.
        if operation.output().is_some() {
            client.sent.extend(reached);
        }
    }
}
