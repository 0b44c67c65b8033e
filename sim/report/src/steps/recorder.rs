//! Recording of [`Steps`] from the journal of a run.

use std::ops::Range;

use netsplit::{NodeId, OpId, SortedMap, Time};
use netsplit_testbed::journal::{
    Detail, Fate, Message, MessageId, Observation, Observed, Observer,
};
use netsplit_testbed::run::{Measures, Run, RunOptions, Runnable};
use netsplit_testbed::world::probe::Probe;
use netsplit_testbed::world::runtime::{Backend, on_fresh_thread};

use super::{Bytes, Line, LineKind, Operation, Step, Steps};
use crate::trace;

/// The parts of an operation's bytes that are kept: the last ones.
const MOST_PARTS: usize = 16;

/// A probe for the places of effects in the code. Those of a supervised program come from its host, whose lines would tell nothing.
pub fn with_sources(scenario: &dyn Runnable) -> Probe {
    let mut probe = Probe::default();
    probe.shows_sources = scenario.program().is_none();
    probe
}

/// Repeats a run with a probe, and records its steps. No second run confirms it.
pub fn record(scenario: &dyn Runnable, seed: u64, probe: Probe) -> (Run, Steps) {
    record_as(scenario, seed, probe, false)
}

/// The same, under plain ptrace or not.
pub(super) fn record_as(
    scenario: &dyn Runnable,
    seed: u64,
    probe: Probe,
    is_plain: bool,
) -> (Run, Steps) {
    let recorder = Recorder {
        column: trace::Column::default().fitting(scenario.nodes()),
        ..Recorder::default()
    };
    let (run, mut recorder) = trace::observe_repetition(recorder, || {
        on_fresh_thread(|| {
            let mut options = RunOptions::on(Backend::Inline).measuring(Measures::Service);
            (options.probe, options.is_plain) = (Some(probe.clone()), is_plain);
            scenario.start(seed, options).finish()
        })
    });
    recorder.steps.is_of_programs =
        scenario.is_described_by_options() && scenario.program().is_some();
    (run, recorder.steps)
}

/// A step, and the bytes that it has written.
type Change = (usize, Option<Range<u64>>);

#[derive(Default)]
struct Recorder {
    steps: Steps,
    column: trace::Column,
    number: u64,
    now: Time,
    /// Place in the code of the next line.
    source: Option<String>,
    /// The last step of each node, and the last that affects no single node.
    latest: SortedMap<Option<NodeId>, usize>,
    /// Steps whose writes are not flushed yet, by node.
    writers: SortedMap<NodeId, Vec<usize>>,
    /// By node and file: the steps that have changed it, each with its bytes unless it has changed the name.
    changes: SortedMap<(NodeId, String), Vec<Change>>,
    /// The last operation of each client.
    open: SortedMap<NodeId, OpId>,
    /// The step that has sent each message under way, and the kind of the message.
    under_way: SortedMap<MessageId, (usize, String)>,
}

impl Observer for Recorder {
    fn observe(&mut self, observation: &Observation<'_>) {
        use Observed::*;
        let Observation { node, what, .. } = observation;
        let kind = match *what {
            Step(number) => {
                (self.number, self.now) = (number, trace::as_printed(observation.at));
                self.source = None;
                return;
            }
            Source(place) => return self.source = Some(place.to_owned()),
            State { changes, state } => return self.take_state(*node, changes, state),
            Bytes { peer, is_sent } => return self.take_bytes(observation, peer, is_sent),
            Send {
                message,
                kind,
                fate,
                ..
            } => return self.take_send(observation, message, kind, fate),
            Role { former, role } if former.and(role).is_none() => return,
            Status { .. } | FaultPart { .. } | Violation | Tracing | Timeout(_) | Point(_) => {
                return;
            }
            Start | Crash | Role { .. } | Fault | Recovery => LineKind::Upheaval,
            Other(_) | Completion(..) => LineKind::Other,
            Arrival { .. } | Timer | FlushEnd { .. } | Invocation(..) => LineKind::Input,
            Write | FileChange { .. } | Rename { .. } | Flush | Disk(_) => LineKind::Disk,
            FileLoss { .. } => LineKind::Loss,
            Event(_) | Note(_) => LineKind::Note,
            Log => LineKind::Log,
        };
        let step = self.add(observation, kind);
        if let Some(node) = *node {
            self.take_arrival(step, what);
            self.take_disk(node, step, what);
            self.take_file(node, step, what);
            self.take_operation(node, step, what);
        }
    }

    fn detail(&self) -> Detail {
        Detail::Programs
    }
}

impl Recorder {
    fn take_state(&mut self, node: Option<NodeId>, changes: Option<&str>, state: Option<&str>) {
        let step = self.step(node);
        let step = &mut self.steps.all[step];
        let changes = (step.changes.take().into_iter()).chain(changes.map(str::to_owned));
        step.changes = changes.reduce(|all, more| all + "\n" + &more);
        step.state = state.map(str::to_owned);
    }

    fn take_bytes(&mut self, observation: &Observation<'_>, peer: NodeId, is_sent: bool) {
        let open = observation.node.and_then(|client| self.open.get(&client));
        let open = open.and_then(|op| self.steps.operations.get_mut(&op.0.into()));
        if let Some(Operation {
            bytes, ended: None, ..
        }) = open
        {
            bytes.drain(..(bytes.len() + 1).saturating_sub(MOST_PARTS));
            bytes.push(Bytes {
                is_sent,
                peer: peer.to_string(),
                text: observation.text.to_string(),
            });
        }
    }

    /// Adds the line of a message, unless it has got one when a clog took it.
    fn take_send(
        &mut self,
        observation: &Observation<'_>,
        message: Message<'_>,
        kind: &str,
        fate: Fate,
    ) {
        let step = match self.under_way.remove(&message.id) {
            Some((step, _)) => step,
            None => self.add(observation, LineKind::Send),
        };
        self.steps.all[step].is_busy |= message.peer.is_client();
        if fate.is_under_way() {
            self.under_way.insert(message.id, (step, kind.to_owned()));
        }
    }

    /// Makes the step that has sent a message a cause of the step in which it arrives.
    fn take_arrival(&mut self, step: usize, what: &Observed<'_>) {
        if let Observed::Arrival { message, .. } = what
            && let Some((sender, kind)) = self.under_way.remove(&message.id)
        {
            let all = &mut self.steps.all;
            all[step].causes.push(sender);
            all[step].message = Some(kind);
            all[step].is_busy |= all[sender].is_busy;
        }
    }

    fn take_operation(&mut self, client: NodeId, step: usize, what: &Observed<'_>) {
        let Steps {
            all, operations, ..
        } = &mut self.steps;
        if let Observed::Invocation(op, request) = what {
            let operation = Operation {
                request: request.to_string(),
                invoked: step,
                ended: None,
                server: None,
                bytes: Vec::new(),
            };
            operations.insert(op.0.into(), operation);
            self.open.insert(client, *op);
            all[step].is_busy = true;
        }
        if let Observed::Completion(op, outcome) = what
            && let Some(operation) = operations.get_mut(&op.0.into())
        {
            operation.ended = Some((step, outcome.to_string()));
            let received = operation.bytes.iter().rfind(|it| !it.is_sent);
            let sender = all[step].causes.first().map(|it| &all[*it].node);
            operation.server = sender.or(received.map(|it| &it.peer)).cloned();
            all[step].is_busy = true;
        }
    }

    /// Remembers who has changed a file, and finds the change that a power loss has undone.
    fn take_file(&mut self, node: NodeId, step: usize, what: &Observed<'_>) {
        match *what {
            Observed::FileChange { file, ref bytes } => {
                self.changes_of(node, file).push((step, bytes.clone()));
            }
            Observed::Rename { former, file } => {
                let moved = self.changes.remove(&(node, former.to_owned()));
                let changes = self.changes_of(node, file);
                if let Some(moved) = moved {
                    *changes = moved;
                }
                changes.push((step, None));
            }
            Observed::FileLoss { file, offset } => {
                let is_undone = |(_, bytes): &&Change| match (bytes, offset) {
                    (Some(bytes), Some(offset)) => bytes.contains(&offset),
                    (bytes, offset) => bytes.is_none() && offset.is_none(),
                };
                let undone = self.changes_of(node, file).iter().rfind(is_undone);
                self.steps.all[step].undoes = undone.map(|(writer, _)| *writer);
                self.steps.all[step].is_partial = offset > Some(0);
            }
            _ => {}
        }
    }

    fn changes_of(&mut self, node: NodeId, file: &str) -> &mut Vec<Change> {
        self.changes.entry((node, file.to_owned())).or_default()
    }

    /// Makes the writes that a flush covers its causes, and those that a crash finds in the cache the causes of that.
    fn take_disk(&mut self, node: NodeId, step: usize, what: &Observed<'_>) {
        let writers = self.writers.entry(node).or_default();
        let left = match *what {
            Observed::Write | Observed::FileChange { .. } | Observed::Rename { .. } => {
                return writers.push(step);
            }
            Observed::FlushEnd { unflushed, .. } => unflushed,
            Observed::Crash => 0,
            _ => return,
        };
        let covered = writers.len().saturating_sub(left);
        self.steps.all[step].causes.extend(writers.drain(..covered));
        self.steps.all[step].is_busy |= covered > 0;
    }

    /// Index of the present step of a node.
    fn step(&mut self, node: Option<NodeId>) -> usize {
        let previous = self.latest.get(&node).copied();
        if let Some(step) = previous.filter(|it| self.steps.all[*it].number == self.number) {
            return step;
        }
        self.new_step(node)
    }

    fn new_step(&mut self, node: Option<NodeId>) -> usize {
        let previous = self.latest.insert(node, self.steps.all.len());
        self.steps.all.push(Step {
            number: self.number,
            at: self.now,
            node: trace::text_of(node),
            class: node.map(NodeId::letter),
            column: self.column,
            previous,
            ..Step::default()
        });
        self.steps.all.len() - 1
    }

    /// Adds the line of an observation to the present step of its node, and returns the index of that step.
    fn add(&mut self, observation: &Observation<'_>, kind: LineKind) -> usize {
        let (mut step, source) = (self.step(observation.node), self.source.take());
        let present = &self.steps.all[step];
        if present.has(LineKind::Loss) || kind == LineKind::Loss && !present.lines.is_empty() {
            step = self.new_step(observation.node);
        }
        self.steps.all[step].is_busy |=
            !matches!(kind, LineKind::Input | LineKind::Send | LineKind::Other);
        let text = observation.text.to_string();
        self.steps.all[step].lines.push(Line { kind, text, source });
        step
    }
}
