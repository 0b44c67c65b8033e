//! What the checkers of lists and of registers have in common: the anomalies of single reads, and the way from anomalies to findings.

use netsplit::sorted::SharedSort;

use super::anomalies::{Class, Kind, Kinds, Order};
use super::cycles::Cycle;
use super::explain::Words;
use super::graph::{Builder, Link};
use super::models::{self, Assumptions, Options};
use super::store::{NONE, Stored, Transactions};
use super::writes::{Write, Writes};
use crate::{AcknowledgedWrites, Anomaly, Findings, Names};

pub(super) struct Report<'a> {
    pub(super) words: Words<'a>,
    pub(super) forbidden: Kinds,
    pub(super) findings: Findings,
    /// Whether each transaction committed: it says so, or its outcome is unknown and its write was read.
    pub(super) committed: Vec<bool>,
    /// The anomalies from which the models that are ruled out follow.
    proven: Kinds,
    /// For each version, the first read of it by a transaction that then wrote its key.
    updates: Vec<u32>,
}

impl<'a> Report<'a> {
    pub(super) fn new(
        history: &'a Transactions,
        writes: &Writes,
        options: &Options,
        names: &'a dyn Names,
    ) -> Report<'a> {
        Report {
            words: Words { history, names },
            forbidden: options.forbidden(),
            findings: Findings::default(),
            committed: history.all.iter().map(|it| it.is_ok()).collect(),
            proven: Kinds::default(),
            updates: vec![NONE; writes.versions()],
        }
    }

    /// Counts an anomaly that these steps show, if it is forbidden.
    pub(super) fn add(&mut self, kind: Kind, steps: &[u32], text: impl FnOnce(Words) -> String) {
        if self.forbidden.has(kind) {
            self.proven.add(kind);
            let words = self.words;
            self.findings
                .report(kind.name(), || (text(words), words.indices(steps)));
        }
    }

    /// Adds an anomaly that rules out the models which forbid `proves`.
    pub(super) fn add_anomaly(&mut self, anomaly: Anomaly, proves: Kind) {
        self.proven.add(proves);
        self.findings.anomalies.push(anomaly);
    }

    pub(super) fn add_cycle(
        &mut self,
        cycle: &Cycle,
        proves: Kind,
        overwrite: &dyn Fn(Link) -> String,
    ) {
        let kind = Kind::cycle(cycle.class, cycle.order);
        self.add_anomaly(self.words.cycle(kind, &cycle.links, overwrite), proves);
    }

    /// Records a part of the model that is not judged.
    pub(super) fn leave_unchecked(&mut self, part: &str) {
        self.findings.unchecked.push(part.to_owned());
    }

    pub(super) fn is_convicted(&self) -> bool {
        !self.findings.anomalies.is_empty()
    }

    /// Records that a committed transaction has read this write. Returns whether the writer committed.
    pub(super) fn observe(&mut self, write: Write) -> bool {
        let has_committed = !self.words.history.get(write.transaction).is_failed();
        self.committed[write.transaction as usize] = has_committed;
        has_committed
    }

    pub(super) fn garbage_read(&mut self, read: u32, value: u64) {
        self.add(Kind::GARBAGE_READ, &[read], |words| {
            format!(
                "{}, but no transaction wrote {} to that key",
                words.step(read),
                words.names.value(value)
            )
        });
    }

    pub(super) fn aborted_read(&mut self, read: u32, write: Write) {
        self.add(Kind::G1A, &[write.step, read], |words| {
            format!(
                "{}, but {}, which {}, failed",
                words.step(read),
                words.who(write.step),
                words.deed(write.step)
            )
        });
    }

    pub(super) fn intermediate_read(&mut self, read: u32, write: Write) {
        self.add(Kind::G1B, &[write.step, read], |words| {
            let (value, last) = (words.value(write.step), words.deed(write.last));
            format!(
                "{}, a state in the middle of {}, which after {value} {last}",
                words.step(read),
                words.who(write.step)
            )
        });
    }

    pub(super) fn future_read(&mut self, read: u32, write: Write) {
        self.add(Kind::FUTURE_READ, &[read], |words| {
            format!(
                "{}, and only afterwards {}",
                words.step(read),
                words.deed(write.step)
            )
        });
    }

    /// Records that a transaction read this version and then wrote its key. Only one may.
    pub(super) fn update(&mut self, version: u32, read: u32) {
        match self.updates[version as usize] {
            NONE => self.updates[version as usize] = read,
            first => self.add(Kind::LOST_UPDATE, &[first, read], |words| {
                format!(
                    "{} and {} both {} and then wrote it, so one missed the other",
                    words.who(first),
                    words.who(read),
                    words.deed(read)
                )
            }),
        }
    }

    /// The cycles to search for. Real time includes the order of each process, which is used only where real time is not.
    pub(super) fn wanted(&self) -> Kinds {
        let history = self.words.history;
        let mut wanted = Kinds::default();
        for class in Class::ALL {
            let forbids = |order| self.forbidden.has_cycle(class, order);
            let is_wanted = [
                forbids(Order::None),
                forbids(Order::Process) && !(forbids(Order::Realtime) && history.has_real_time()),
                forbids(Order::Realtime) && !history.lacks_real_time(),
            ];
            for order in Order::ALL.into_iter().filter(|it| is_wanted[*it as usize]) {
                wanted.add(Kind::cycle(class, order));
            }
        }
        wanted
    }

    /// Adds the edges of the orders that the wanted cycles may use.
    pub(super) fn add_orders(&self, graph: &mut Builder, wanted: Kinds) {
        for order in Order::ALL {
            if Class::ALL
                .iter()
                .any(|class| wanted.has_cycle(*class, order))
            {
                graph.add_order(self.words.history, &self.committed, order);
            }
        }
    }

    /// Counts the committed transactions with a read that has a write to answer for.
    fn count_judged(&self, writes: &Writes) -> u64 {
        let history = self.words.history;
        let span = |transaction| history.get(transaction).span.unwrap_or((0, u64::MAX));
        let mut acknowledged = AcknowledgedWrites::default();
        for write in (0..writes.len() as u32).map(|it| writes.get(it)) {
            let (writer, key) = (write.transaction, history.step(write.step).key());
            if self.committed[writer as usize] {
                acknowledged.add(key.into(), writer as usize, span(writer).0);
            }
        }
        let is_judged = |&reader: &u32| {
            history.steps_of(reader).any(|it| match history.step(it) {
                Stored::ReadNil { key } => {
                    acknowledged.could_show(key.into(), reader as usize, span(reader).1)
                }
                other => other.written().is_none(),
            })
        };
        history.numbers().filter(is_judged).count() as u64
    }

    /// Records the orders that the options name and the history does not have.
    fn note_missing_orders(&mut self, assumptions: Assumptions) {
        let history = self.words.history;
        let lacks_processes = history.all.iter().all(|it| it.process.is_none());
        for (order, is_missing, part) in [
            (
                Order::Realtime,
                history.lacks_real_time(),
                "the order in real time, since the history has no invocations",
            ),
            (
                Order::Process,
                lacks_processes && !self.wanted().has_cycle(Class::G0, Order::Realtime),
                "the order of sessions, since the history has no processes",
            ),
        ] {
            if is_missing && assumptions.orders().any(|it| it == order) {
                self.findings.unknown = Some(format!("keys cannot be checked against {part}"));
            } else if is_missing && self.forbidden.has_cycle(Class::G0, order) {
                self.leave_unchecked(part);
            }
        }
    }

    pub(super) fn finish(mut self, writes: &Writes, options: &Options) -> Findings {
        let (words, history) = (self.words, self.words.history);
        self.findings.judged = self.count_judged(writes);
        if let Some((first, second)) = writes.first_repeat() {
            self.findings.unknown = Some(format!(
                "{}, and {} did so again; that key is not checked, since each value must be written to a key only once",
                words.step(first),
                words.who(second)
            ));
        }
        if !history.is_empty() {
            self.note_missing_orders(options.assumptions);
        }
        self.findings.anomalies.shared_sort_by_key(|it| it.name);
        (self.findings.ruled_out, self.findings.also_ruled_out) = models::ruled_out(self.proven);
        let has_reads = history.steps.iter().any(|it| it.written().is_none());
        self.findings.or_unread(has_reads)
    }
}

/// The result for a history with a step of the other workload, if it has one.
pub(super) fn misfit(
    words: Words,
    is_foreign: fn(&Stored) -> bool,
    model: &str,
) -> Option<Findings> {
    let step = words.history.steps.iter().position(is_foreign)?;
    let unknown = Some(format!(
        "{}, which is a step of the model {model}",
        words.step(step as u32)
    ));
    Some(Findings {
        unknown,
        ..Findings::default()
    })
}
