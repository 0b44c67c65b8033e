//! Recording of [`Steps`] from the fields of a run's `tracing` events.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::sync::{Arc, Mutex, PoisonError};

use netsplit::{SortedMap, Span, Time};
use netsplit_testbed::run::{Measures, Run, RunOptions, Runnable};
use netsplit_testbed::world::probe::{Probe, SOURCE, STATE, STEP};
use netsplit_testbed::world::runtime::Backend;
use tracing::{Event, Metadata, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::layer::Context;

use super::{Bytes, Line, LineKind, Operation, Step, Steps};
use crate::fields::Fields;
use crate::fresh_thread::on_fresh_thread;
use crate::trace::{self, BYTES, CLOG, NODE_STATE};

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
    mut probe: Probe,
    is_plain: bool,
) -> (Run, Steps) {
    probe.shows_steps = true;
    let shared = Arc::new(Mutex::new(Recorder::default()));
    let run = trace::with_layer(Shared(shared.clone()), || {
        on_fresh_thread(|| {
            let mut options = RunOptions::on(Backend::Inline).measuring(Measures::Service);
            (options.probe, options.is_plain) = (Some(probe.clone()), is_plain);
            scenario.start(seed, options).finish()
        })
    });
    let mut recorder = shared.lock().unwrap_or_else(PoisonError::into_inner);
    recorder.steps.is_of_programs =
        scenario.is_described_by_options() && scenario.program().is_some();
    (run, std::mem::take(&mut recorder.steps))
}

struct Shared(Arc<Mutex<Recorder>>);

impl<S: Subscriber> Layer<S> for Shared {
    fn enabled(&self, metadata: &Metadata<'_>, _: Context<'_, S>) -> bool {
        [
            "world", "note", STEP, SOURCE, STATE, CLOG, NODE_STATE, BYTES,
        ]
        .contains(&metadata.target())
    }

    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let mut fields = Fields::default();
        event.record(&mut fields);
        let mut recorder = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        recorder.take(event.metadata().target(), &fields);
    }
}

/// The step that has sent a message, and the kind of that.
type Sent = (usize, String);

/// A step, and the bytes that it has written.
type Change = (usize, Option<Range<u64>>);

/// Sender and receiver.
type Link = (String, String);

#[derive(Default)]
struct Recorder {
    steps: Steps,
    number: u64,
    now: Time,
    /// Place in the code of the next line.
    source: Option<String>,
    /// Whether the next line is that of a message which leaves a clog.
    is_release: bool,
    /// The last step of each node.
    latest: SortedMap<String, usize>,
    /// The last role of each node.
    roles: SortedMap<String, String>,
    /// Steps whose writes are not flushed yet, by node.
    writers: SortedMap<String, Vec<usize>>,
    /// By node and file: the steps that have changed it, each with its bytes unless it has changed the name.
    changes: BTreeMap<(String, String), Vec<Change>>,
    /// The last operation of each client.
    open: SortedMap<String, u64>,
    /// Steps that have sent the datagrams in flight, by the time of their arrival.
    in_flight: BTreeMap<(Link, String), VecDeque<Sent>>,
    /// The same for the messages in a clog, by their text, and for those on a stream, by its name.
    waiting: BTreeMap<(Link, String), VecDeque<Sent>>,
}

impl Recorder {
    fn take(&mut self, target: &str, fields: &Fields) {
        let node = fields.text("node");
        match target {
            STEP => {
                self.number = fields.number("number").unwrap_or_default();
                self.now = Time::ZERO + fields.text("at").parse().unwrap_or(Span::ZERO);
                self.source = None;
            }
            CLOG => self.is_release = true,
            SOURCE => {
                self.source = Some(fields.text("place").to_owned());
                if fields.is("flush") {
                    self.add(node, LineKind::Disk, "flushes");
                }
            }
            STATE => {
                let step = self.step(node);
                let step = &mut self.steps.all[step];
                let changes = step
                    .changes
                    .take()
                    .into_iter()
                    .chain(fields.owned("changes"));
                step.changes = changes.reduce(|all, more| all + "\n" + &more);
                step.state = fields.owned("state");
            }
            NODE_STATE => self.take_role(node, fields.text("role")),
            BYTES => self.take_bytes(node, fields),
            "note" if fields.is("log") => _ = self.add(node, LineKind::Log, fields.text("message")),
            "note" => _ = self.add(node, LineKind::Note, fields.text("message")),
            _ => self.take_world(node, fields),
        }
    }

    fn take_role(&mut self, node: &str, role: &str) {
        let before = self.roles.insert(node.to_owned(), role.to_owned());
        if !role.is_empty() && before.is_some_and(|it| !it.is_empty() && it != role) {
            self.add(node, LineKind::Upheaval, &format!("is {role}"));
        }
    }

    fn take_bytes(&mut self, client: &str, fields: &Fields) {
        let open = self
            .open
            .get(client)
            .and_then(|it| self.steps.operations.get_mut(it));
        if let Some(Operation {
            bytes, ended: None, ..
        }) = open
        {
            bytes.drain(..(bytes.len() + 1).saturating_sub(MOST_PARTS));
            bytes.push(Bytes {
                is_sent: fields.is("is_sent"),
                peer: fields.text("peer").to_owned(),
                text: fields.text("message").to_owned(),
            });
        }
    }

    fn take_world(&mut self, node: &str, fields: &Fields) {
        let text = fields.text("message");
        let is_release = std::mem::take(&mut self.is_release);
        if let Some(to) = fields.owned("to") {
            return self.take_send((node.to_owned(), to), fields, is_release);
        }
        let is_flush = fields.number("unflushed").is_some();
        let is_input = ["from", "request"]
            .iter()
            .any(|it| !fields.text(it).is_empty());
        let kind = match fields.text("part") {
            _ if fields.is("violation") => return,
            _ if fields.is("power_loss") => LineKind::Loss,
            _ if node.is_empty() || fields.is("crashed") || fields.is("started") => {
                LineKind::Upheaval
            }
            "disk" if !is_flush => LineKind::Disk,
            part if is_input || !part.is_empty() => LineKind::Input,
            _ => LineKind::Other,
        };
        let step = self.add(node, kind, text);
        if let Some(from) = fields.owned("from") {
            let link = (from, node.to_owned());
            let sender = match fields.owned("stream") {
                Some(stream) => pop(&mut self.waiting, &(link, stream)),
                None => pop(&mut self.in_flight, &(link, fields.text("at").to_owned())),
            };
            let (sender, kind) = sender.unzip();
            self.steps.all[step].causes.extend(sender);
            self.steps.all[step].message = kind;
            self.steps.all[step].is_busy |= sender.is_some_and(|it| self.steps.all[it].is_busy);
        }
        self.take_disk(node, step, fields);
        self.take_file(node, step, fields);
        self.take_operation(node, step, fields);
    }

    fn take_operation(&mut self, client: &str, step: usize, fields: &Fields) {
        let Steps {
            all, operations, ..
        } = &mut self.steps;
        if let Some(op) = fields.number("invokes") {
            let operation = Operation {
                request: fields.text("request").to_owned(),
                invoked: step,
                ended: None,
                server: None,
                bytes: Vec::new(),
            };
            operations.insert(op, operation);
            self.open.insert(client.to_owned(), op);
            all[step].is_busy = true;
        }
        if let Some(operation) = fields
            .number("completes")
            .and_then(|op| operations.get_mut(&op))
        {
            operation.ended = Some((step, fields.text("outcome").to_owned()));
            let received = operation.bytes.iter().rfind(|it| !it.is_sent);
            let sender = all[step].causes.first().map(|it| &all[*it].node);
            operation.server = sender.or(received.map(|it| &it.peer)).cloned();
            all[step].is_busy = true;
        }
    }

    /// Remembers who has changed a file, and finds the change that a power loss has undone.
    fn take_file(&mut self, node: &str, step: usize, fields: &Fields) {
        let Some(file) = fields.owned("file") else {
            return;
        };
        let former = fields
            .owned("former")
            .and_then(|it| self.changes.remove(&(node.to_owned(), it)));
        let changes = self.changes.entry((node.to_owned(), file)).or_default();
        let offset = fields.number("offset");
        if fields.is("power_loss") {
            let is_undone = |(_, bytes): &&Change| match (bytes, offset) {
                (Some(bytes), Some(offset)) => bytes.contains(&offset),
                (bytes, offset) => bytes.is_none() && offset.is_none(),
            };
            self.steps.all[step].undoes = changes.iter().rfind(is_undone).map(|it| it.0);
            self.steps.all[step].is_partial = offset > Some(0);
            return;
        }
        if let Some(former) = former {
            *changes = former;
        }
        changes.push((
            step,
            offset
                .zip(fields.number("end"))
                .map(|(offset, end)| offset..end),
        ));
    }

    /// Makes the writes that a flush covers its causes, and those that a crash finds in the cache the causes of that.
    fn take_disk(&mut self, node: &str, step: usize, fields: &Fields) {
        if fields.is("wrote") {
            self.writers.entry(node.to_owned()).or_default().push(step);
        }
        let left = fields
            .number("unflushed")
            .or(fields.is("crashed").then_some(0));
        if let (Some(left), Some(writers)) = (left, self.writers.get_mut(node)) {
            let covered = writers.len().saturating_sub(left as usize);
            self.steps.all[step].causes.extend(writers.drain(..covered));
            self.steps.all[step].is_busy |= covered > 0;
        }
    }

    fn take_send(&mut self, link: Link, fields: &Fields, is_release: bool) {
        let clogged = (link.clone(), fields.text("says").to_owned());
        let held = is_release
            .then(|| pop(&mut self.waiting, &clogged))
            .flatten();
        let step = held.map_or_else(
            || self.add(&link.0, LineKind::Send, fields.text("message")),
            |it| it.0,
        );
        self.steps.all[step].is_busy |= link.1.starts_with('c');
        let queue = match (
            fields.owned("stream"),
            fields.owned("arrives"),
            fields.text("lost"),
        ) {
            (Some(stream), ..) => self.waiting.entry((link, stream)),
            (None, Some(arrives), "") => self.in_flight.entry((link, arrives)),
            (None, _, "clogged") => self.waiting.entry(clogged),
            _ => return,
        };
        queue
            .or_default()
            .push_back((step, fields.text("kind").to_owned()));
    }

    /// Index of the present step of a node.
    fn step(&mut self, node: &str) -> usize {
        let previous = self.latest.get(node).copied();
        if let Some(step) = previous.filter(|it| self.steps.all[*it].number == self.number) {
            return step;
        }
        self.new_step(node)
    }

    fn new_step(&mut self, node: &str) -> usize {
        let previous = self.latest.get(node).copied();
        self.latest.insert(node.to_owned(), self.steps.all.len());
        self.steps.all.push(Step {
            number: self.number,
            at: self.now,
            node: node.to_owned(),
            previous,
            ..Step::default()
        });
        self.steps.all.len() - 1
    }

    fn add(&mut self, node: &str, kind: LineKind, text: &str) -> usize {
        let (mut step, source) = (self.step(node), self.source.take());
        let present = &self.steps.all[step];
        if present.has(LineKind::Loss) || kind == LineKind::Loss && !present.lines.is_empty() {
            step = self.new_step(node);
        }
        self.steps.all[step].is_busy |=
            !matches!(kind, LineKind::Input | LineKind::Send | LineKind::Other);
        let text = text.to_owned();
        self.steps.all[step].lines.push(Line { kind, text, source });
        step
    }
}

/// Takes the first message out of a queue, and forgets the queue once it is empty.
fn pop<K: Ord>(queues: &mut BTreeMap<K, VecDeque<Sent>>, key: &K) -> Option<Sent> {
    let queue = queues.get_mut(key)?;
    let first = queue.pop_front();
    if queue.is_empty() {
        queues.remove(key);
    }
    first
}
