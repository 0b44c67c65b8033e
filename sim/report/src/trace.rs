//! The trace of a run as text: every event of the world and of the processes, one a line.
//!
//! The lines are those of the [`journal`], and are selected by directives as `tracing` writes them. The target of the world's
//! lines is `world`, that of the processes' lines `note`; in directives the name of the mode stands for the latter. Directives
//! can also select the `tracing` events of the code under test, by the name of its crate.

use std::fmt::{self, Write as _};
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::sync::{LazyLock, Mutex, PoisonError};

use netsplit::{NodeId, OpId, Time};
use netsplit_testbed::journal::{self, Detail, Fate, Loss, Observation, Observed, Observer};
use netsplit_testbed::world::current_step;
use tracing::field::Field;
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::Interest;
use tracing::{Dispatch, Event, Level, Metadata, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::{Context, SubscriberExt};
use tracing_subscriber::registry::Registry;

use super::TimeRange;
use super::key_filter::KeyFilter;

/// Environment variable that selects events.
pub const VARIABLE: &str = "NETSPLIT_LOG";

/// Target without events. The messages of real servers show all their bytes if it is enabled.
const PAYLOAD: &str = "payload";

/// Target of the system calls of supervised programs. They cost time to decode, so only directives select them.
const SYSCALL: &str = "syscall";

/// Width of a column with the names of nodes.
#[derive(Clone, Copy, Debug)]
pub struct Column(pub(super) usize);

impl Default for Column {
    fn default() -> Column {
        Column(4)
    }
}

impl Column {
    /// A longer name moves only its own lines.
    const WIDEST: usize = 24;

    /// A column with room for the names of these nodes too.
    #[must_use]
    pub fn fitting(self, nodes: impl IntoIterator<Item = NodeId>) -> Column {
        let names = nodes.into_iter().filter_map(NodeId::name);
        let widths = names.map(|name| name.len().min(Column::WIDEST));
        Column(widths.fold(self.0, usize::max))
    }
}

/// Selection of events.
#[derive(Clone, Debug)]
pub struct TraceFilter {
    /// Targets and levels.
    pub targets: Targets,
    /// Only events of this part of the run.
    pub range: TimeRange,
    /// Only events of these nodes, and those that affect all nodes.
    pub nodes: Option<Vec<NodeId>>,
    /// Width of the column of nodes. It grows with the longest name so far.
    pub column: Column,
    /// Only events about this key, and those that affect all nodes: requests for the key and all that their clients do until
    /// the response, messages that name it, and flushes of its writes. Crashes, restarts and changes of role stay too.
    pub key: Option<String>,
    /// Whether the first line of each step has the number of the step.
    pub shows_steps: bool,
}

impl TraceFilter {
    /// All events.
    pub fn everything() -> TraceFilter {
        TraceFilter::ours(LevelFilter::TRACE)
    }

    /// Events of the protocol, faults and operations, but not each message.
    pub fn story() -> TraceFilter {
        TraceFilter::ours(LevelFilter::DEBUG)
    }

    /// The same with all bytes of the messages of real servers, in place of their beginnings.
    #[must_use]
    pub fn with_payloads(mut self) -> TraceFilter {
        self.targets = self.targets.with_target(PAYLOAD, LevelFilter::TRACE);
        self
    }

    /// Events of the world and the processes at this level.
    fn ours(level: LevelFilter) -> TraceFilter {
        TraceFilter::of(Targets::new().with_targets([("world", level), ("note", level)]))
    }

    fn of(targets: Targets) -> TraceFilter {
        TraceFilter {
            targets,
            range: TimeRange::default(),
            nodes: None,
            column: Column::default(),
            key: None,
            shows_steps: false,
        }
    }

    /// Reads directives such as `raft=debug,world=trace` for a run of `mode`.
    ///
    /// # Errors
    /// If they cannot be read.
    pub fn read(directives: &str, mode: &str) -> Result<TraceFilter, String> {
        // The crate of a mode often has its name.
        let note = |directive: &str| match directive.trim().split_once('=') {
            Some((target, level)) if target.trim() == mode => {
                format!("note={level},{mode}={level}")
            }
            None if directive.trim() == mode => format!("note=trace,{mode}=trace"),
            _ => directive.trim().to_owned(),
        };
        // Faults are shown, unless the directives name the world or a level for all targets.
        let of_world = |directive: &str| {
            let target = directive.trim();
            target.starts_with("world") || target.parse::<LevelFilter>().is_ok()
        };
        let directives = directives.split(',').filter(|it| !it.trim().is_empty());
        let faults = (!directives.clone().any(of_world)).then(|| "world=info".to_owned());
        let directives: Vec<String> = directives.map(note).chain(faults).collect();
        let targets = directives.join(",").parse().map_err(|error| {
            format!(
                "{VARIABLE} is invalid: {error}; write `{mode}=debug` or `{mode}=debug,world=trace`"
            )
        })?;
        Ok(TraceFilter::of(targets))
    }
}

/// One subscriber at a time: `tracing` caches for the whole process whether an event has a subscriber, and with several that
/// come and go the cache can be wrong.
static SUBSCRIBER_LOCK: Mutex<()> = Mutex::new(());

/// Subscriber that stays registered. Otherwise an event that another thread reaches for the first time between two subscribers
/// would be cached as disabled for good.
static STANDBY: LazyLock<Dispatch> = LazyLock::new(|| Dispatch::new(Standby));

/// Subscriber that takes no event, and keeps `tracing` from caching that.
struct Standby;

impl Subscriber for Standby {
    fn register_callsite(&self, _: &'static Metadata<'static>) -> Interest {
        Interest::sometimes()
    }

    fn enabled(&self, _: &Metadata<'_>) -> bool {
        false
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(LevelFilter::OFF)
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn event(&self, _: &Event<'_>) {}

    fn enter(&self, _: &Id) {}

    fn exit(&self, _: &Id) {}
}

/// An event of a trace; printed as a line.
#[derive(Clone, Debug)]
pub struct Entry {
    /// Time as it is printed; none for an event that a guest logs without one.
    pub(super) at: Option<Time>,
    /// Node; none for events that affect all.
    pub node: Option<NodeId>,
    column: Column,
    /// Text.
    pub message: String,
    /// Operation that begins or ends.
    pub operation: Option<OpId>,
    /// Whether a fault begins or ends.
    pub is_fault: bool,
    /// Whether it is the violation that ends the run.
    pub is_violation: bool,
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (at, node) = (text_of(self.at), text_of(self.node));
        write!(f, "{at:>12}  {node:<0$} {1}", self.column.0, self.message)
    }
}

/// The text of a time or a node; empty if there is none.
pub(super) fn text_of(value: Option<impl ToString>) -> String {
    value.map_or_else(String::new, |value| value.to_string())
}

/// A time as it is printed, in whole microseconds. A time that the user copies from a line then selects that line.
pub(super) fn as_printed(at: Time) -> Time {
    Time::from_nanos(at.as_nanos() / 1000 * 1000)
}

/// Writes the trace of `work` on this thread.
pub fn of<R>(
    filter: TraceFilter,
    into: impl Write + Send + 'static,
    work: impl FnOnce() -> R,
) -> R {
    write(filter, into, work).0
}

/// Writes the trace of `work` on this thread, and also returns whether an event in it names the key of the filter.
pub fn write<R>(
    filter: TraceFilter,
    mut into: impl Write + Send + 'static,
    work: impl FnOnce() -> R,
) -> (R, bool) {
    let key = filter.key.clone();
    let write = move |names_key: &mut bool, entry: Entry| {
        let mut words = entry.message.split(|c: char| !c.is_alphanumeric());
        *names_key |= words.any(|word| Some(word) == key.as_deref());
        // The reader may have closed the pipe, as `head` does; the run goes on.
        let _ = writeln!(into, "{entry}");
    };
    fold(filter, false, write, work)
}

/// Writes the trace of `work` on this thread into a file, and returns the first error.
pub fn save(filter: TraceFilter, file: File, work: impl FnOnce()) -> io::Result<()> {
    let write = |file: &mut io::Result<BufWriter<File>>, entry: Entry| {
        if let Ok(writer) = file
            && let Err(error) = writeln!(writer, "{entry}")
        {
            *file = Err(error);
        }
    };
    let ((), file) = fold(filter, Ok(BufWriter::new(file)), write, work);
    file?.flush()
}

/// Returns the events of `work` on this thread.
pub fn entries<R>(filter: TraceFilter, work: impl FnOnce() -> R) -> (R, Vec<Entry>) {
    fold(filter, Vec::new(), Vec::push, work)
}

/// Returns the trace of `work` on this thread as text.
pub fn text<R>(filter: TraceFilter, work: impl FnOnce() -> R) -> (R, String) {
    let write = |text: &mut String, entry: Entry| _ = writeln!(text, "{entry}");
    fold(filter, String::new(), write, work)
}

/// Lets `add` add each event of `work` on this thread to an output.
fn fold<T: Send + 'static, R>(
    filter: TraceFilter,
    output: T,
    add: impl FnMut(&mut T, Entry) + Send + 'static,
    work: impl FnOnce() -> R,
) -> (R, T) {
    let _alone = SUBSCRIBER_LOCK
        .lock()
        .unwrap_or_else(PoisonError::into_inner);
    LazyLock::force(&STANDBY);
    let subscriber = Registry::default().with(filter.targets.clone()).with(Logs);
    let selection = Selection {
        of_key: filter.key.as_deref().map(KeyFilter::of),
        filter,
        step: None,
        source: None,
    };
    let tracer = Tracer {
        selection,
        output,
        add,
    };
    let work = || tracing::subscriber::with_default(subscriber, work);
    let (result, tracer) = journal::observe(tracer, work);
    (result, tracer.output)
}

/// Lets an observer read the journal of `work`, which repeats a run. The code under test does not write its logs a second time.
pub fn observe_repetition<O: Observer, R>(observer: O, work: impl FnOnce() -> R) -> (R, O) {
    tracing::dispatcher::with_default(&STANDBY, || journal::observe(observer, work))
}

/// Writes the `tracing` events of the code under test into the journal, each with its level and all its fields.
struct Logs;

impl<S: Subscriber> Layer<S> for Logs {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let mut message = event.metadata().level().to_string();
        event.record(&mut |field: &Field, value: &dyn fmt::Debug| {
            let _ = match field.name() {
                "message" => write!(message, " {value:?}"),
                name => write!(message, " {name}={value:?}"),
            };
        });
        if event.metadata().target() == SYSCALL {
            message.drain(.."TRACE ".len());
        }
        let (at, node) = current_step::get().unzip();
        journal::record(&Observation {
            at: at.unwrap_or_default(),
            node,
            what: Observed::Tracing,
            text: format_args!("{message}"),
        });
    }
}

/// The observer of a trace.
struct Tracer<T, F> {
    selection: Selection,
    output: T,
    add: F,
}

impl<T: Send + 'static, F: FnMut(&mut T, Entry) + Send + 'static> Observer for Tracer<T, F> {
    fn observe(&mut self, observation: &Observation<'_>) {
        if let Some(entry) = self.selection.entry(observation) {
            (self.add)(&mut self.output, entry);
        }
    }

    fn detail(&self) -> Detail {
        let targets = &self.selection.filter.targets;
        match targets.would_enable(PAYLOAD, &Level::TRACE) {
            true => Detail::Payloads,
            false => Detail::Programs,
        }
    }
}

/// Target and level by which directives select the line of an observation; none if they do not decide about it.
fn target_and_level(what: &Observed<'_>) -> Option<(&'static str, Level)> {
    use Observed::*;
    Some(match *what {
        Event(_) | Log => ("note", Level::DEBUG),
        Note(level) => ("note", level),
        Fault | Recovery | Violation => ("world", Level::INFO),
        Start | Crash | Invocation(..) | Completion(..) | FileLoss { .. } => {
            ("world", Level::DEBUG)
        }
        Send {
            fate: Fate::Lost(_),
            ..
        } => ("world", Level::DEBUG),
        Arrival {
            loss: Some(Loss::Cut),
            ..
        } => ("world", Level::DEBUG),
        Send { .. } | Arrival { .. } | Timer => ("world", Level::TRACE),
        Write | FileChange { .. } | Rename { .. } | Flush => ("world", Level::TRACE),
        FlushEnd { level, .. } | Disk(level) | Other(level) => ("world", level),
        Step(_) | Status { .. } | Role { .. } | Bytes { .. } | Tracing => return None,
        FaultPart { .. } | Source(_) | State { .. } | Timeout(_) | Point(_) => return None,
    })
}

/// Selects the lines of a trace.
struct Selection {
    filter: TraceFilter,
    of_key: Option<KeyFilter>,
    /// Number of the step that the next line begins, if it is shown.
    step: Option<u64>,
    /// Place in the code of the next line.
    source: Option<String>,
}

impl Selection {
    /// Takes in an observation, and returns its line if the trace has one.
    fn entry(&mut self, observation: &Observation<'_>) -> Option<Entry> {
        let (node, what) = (observation.node, &observation.what);
        self.filter.column = self.filter.column.fitting(node);
        let targets = &self.filter.targets;
        let is_selected = target_and_level(what)
            .is_none_or(|(target, level)| targets.would_enable(target, &level));
        // The filter for a key needs all lines, also those that are not shown.
        if !is_selected && self.of_key.is_none() {
            return None;
        }
        let mut message = self.text(observation)?;
        let source = self.source.take();
        if let Some(node) = node {
            let is_other_key = |key: &mut KeyFilter| !key.accepts(node, what, &message);
            let is_elsewhere = |nodes: &Vec<NodeId>| !nodes.contains(&node);
            if self.of_key.as_mut().is_some_and(is_other_key)
                || self.filter.nodes.as_ref().is_some_and(is_elsewhere)
            {
                return None;
            }
        }
        let has_time = node.is_some() || !matches!(what, Observed::Tracing);
        let at = has_time.then(|| as_printed(observation.at));
        if !is_selected || at.is_some_and(|at| !self.filter.range.contains(at)) {
            return None;
        }
        message.extend(source.map(|place| format!("  [{place}]")));
        message.extend(self.step.take().map(|number| format!("  (step {number})")));
        Some(Entry {
            at,
            node,
            column: self.filter.column,
            message,
            operation: match what {
                Observed::Invocation(op, _) | Observed::Completion(op, _) => Some(*op),
                _ => None,
            },
            is_fault: matches!(what, Observed::Fault),
            is_violation: matches!(what, Observed::Violation),
        })
    }

    /// The text of an observation, if it can have a line. A step and a source are kept for the next line.
    fn text(&mut self, observation: &Observation<'_>) -> Option<String> {
        match observation.what {
            Observed::Step(number) => {
                (self.step, self.source) = (self.filter.shows_steps.then_some(number), None);
                None
            }
            Observed::Source(place) => {
                self.source = Some(place.to_owned());
                None
            }
            Observed::State { changes, .. } => {
                let changes = changes.filter(|changes| !changes.is_empty())?;
                let next_line = format!("\n{:19}= ", "");
                Some(format!("= {}", changes.replace('\n', &next_line)))
            }
            // The events that tell of a new role name no key.
            Observed::Role { former, role } => {
                let is_shown = self.of_key.is_some() && former.and(role).is_some();
                is_shown.then(|| observation.text.to_string())
            }
            Observed::Status { .. } | Observed::FaultPart { .. } | Observed::Bytes { .. } => None,
            Observed::Timeout(_) => None,
            _ => Some(observation.text.to_string()),
        }
    }
}
