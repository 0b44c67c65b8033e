//! The trace of a run as text: every event of the world and of the processes, one a line.
//!
//! They are `tracing` events with the virtual time and the node as fields, and cost nothing without a subscriber. The target
//! of the world's events is `world`, that of the processes' events `note`; in directives the name of the mode stands for the
//! latter. Directives can also select the events of the code under test, by the name of its crate.

use std::fmt::{self, Write as _};
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock, Mutex, PoisonError};

use netsplit::{Span, Time};
use netsplit_testbed::world::current_step;
use netsplit_testbed::world::probe::{SOURCE, STATE, STEP};
use tracing::field::{Field, Visit};
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::Interest;
use tracing::{Dispatch, Event, Level, Metadata, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::filter::{Targets, filter_fn};
use tracing_subscriber::layer::{Context, SubscriberExt};
use tracing_subscriber::registry::Registry;

use super::TimeRange;
use super::fields;
use super::key_filter::{KeyFilter, Kind, TraceEvent};

/// Environment variable that selects events.
pub const VARIABLE: &str = "NETSPLIT_LOG";

/// Target of the events that report the state of a process.
pub(super) const NODE_STATE: &str = "node_state";

/// Target of the events that announce a message which leaves a clog.
pub(super) const CLOG: &str = "clog";

/// Target without events. The messages of real servers show all their bytes if it is enabled.
pub(super) const PAYLOAD: &str = "payload";

/// Target of the bytes that the clients of real servers send and receive. Only a recording of steps wants them.
pub(super) const BYTES: &str = "bytes";

/// Target of the system calls of supervised programs. They cost time to decode, so only directives select them.
const SYSCALL: &str = "syscall";

/// Selection of events.
#[derive(Clone, Debug)]
pub struct TraceFilter {
    /// Targets and levels.
    pub targets: Targets,
    /// Only events of this part of the run.
    pub range: TimeRange,
    /// Only events of this node, and those that affect all nodes.
    pub node: Option<String>,
    /// Only events about this key, and those that affect all nodes: requests for the key and all that their clients do until
    /// the response, messages that name it, and flushes of its writes. Crashes, restarts and changes of role stay too.
    pub key: Option<String>,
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
            node: None,
            key: None,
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
#[derive(Clone, Default, Debug)]
pub struct Entry {
    at: String,
    /// Node; empty for events that affect all.
    pub node: String,
    /// Text.
    pub message: String,
    /// Operation that begins or ends.
    pub operation: Option<u64>,
    /// Whether a fault begins or ends.
    pub is_fault: bool,
    /// Whether it is the violation that ends the run.
    pub is_violation: bool,
}

impl Entry {
    /// Time as it is printed; none for an event that a guest logs without one.
    pub(super) fn time(&self) -> Option<Time> {
        self.at.parse().ok().map(|at: Span| Time::ZERO + at)
    }
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:>12}  {:<4} {}", self.at, self.node, self.message)
    }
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
    let names_key = Arc::new(AtomicBool::new(false));
    let (seen, key) = (Arc::clone(&names_key), filter.key.clone());
    let write = move |entry: Entry| {
        let mut words = entry.message.split(|c: char| !c.is_alphanumeric());
        seen.fetch_or(
            words.any(|it| Some(it) == key.as_deref()),
            Ordering::Relaxed,
        );
        // The reader may have closed the pipe, as `head` does; the run goes on.
        let _ = writeln!(into, "{entry}");
    };
    let result = each(filter, write, work);
    (result, names_key.load(Ordering::Relaxed))
}

/// Writes the trace of `work` on this thread into a file, and returns the first error.
pub fn save(filter: TraceFilter, file: File, work: impl FnOnce()) -> io::Result<()> {
    let state = Arc::new(Mutex::new((BufWriter::new(file), Ok(()))));
    let shared = Arc::clone(&state);
    let write = move |entry: Entry| {
        let (file, result) = &mut *shared.lock().unwrap_or_else(PoisonError::into_inner);
        if result.is_ok() {
            *result = writeln!(file, "{entry}");
        }
    };
    each(filter, write, work);
    let (file, result) = &mut *state.lock().unwrap_or_else(PoisonError::into_inner);
    std::mem::replace(result, Ok(())).and_then(|()| file.flush())
}

/// Returns the events of `work` on this thread.
pub fn entries<R>(filter: TraceFilter, work: impl FnOnce() -> R) -> (R, Vec<Entry>) {
    let all = Arc::new(Mutex::new(Vec::new()));
    let into = Arc::clone(&all);
    let keep = move |entry| {
        into.lock()
            .unwrap_or_else(PoisonError::into_inner)
            .push(entry)
    };
    let result = each(filter, keep, work);
    let mut all = all.lock().unwrap_or_else(PoisonError::into_inner);
    (result, std::mem::take(&mut all))
}

/// Hands the events of `work` on this thread to `take`.
fn each<R>(
    filter: TraceFilter,
    take: impl FnMut(Entry) + Send + 'static,
    work: impl FnOnce() -> R,
) -> R {
    // The filter for a key needs all events of the world, also those that are not shown.
    let for_key = filter.key.as_ref().map(|_| ("world", LevelFilter::TRACE));
    let targets = filter.targets.clone().with_targets(for_key);
    // These events are for the timeline only.
    let targets = targets.with_targets([NODE_STATE, CLOG].map(|target| (target, LevelFilter::OFF)));
    // A run has these only if a probe asks for them.
    let targets =
        targets.with_targets([STEP, SOURCE, STATE].map(|target| (target, LevelFilter::TRACE)));
    let roles = filter
        .key
        .as_ref()
        .map(|_| (NODE_STATE, LevelFilter::TRACE));
    let targets = targets.with_targets(roles);
    let of_key = filter.key.as_deref().map(KeyFilter::of);
    let layer = Entries {
        filter,
        into: Mutex::new((Box::new(take), of_key)),
        pending: Mutex::default(),
    };
    // `enabled!` does not ask the filter of a single layer.
    let is_off = |target: &&str| !targets.would_enable(target, &Level::TRACE);
    let off = Vec::from_iter([PAYLOAD, SYSCALL].into_iter().filter(is_off));
    let gate = filter_fn(move |it| it.target() != BYTES && !off.contains(&it.target()));
    subscribe(layer.with_filter(targets).and_then(gate), work)
}

/// Sends the events of `work` on this thread to a layer, but for system calls.
pub fn with_layer<R>(layer: impl Layer<Registry> + Send + Sync, work: impl FnOnce() -> R) -> R {
    subscribe(layer.and_then(filter_fn(|it| it.target() != SYSCALL)), work)
}

fn subscribe<R>(layer: impl Layer<Registry> + Send + Sync, work: impl FnOnce() -> R) -> R {
    let _alone = SUBSCRIBER_LOCK
        .lock()
        .unwrap_or_else(PoisonError::into_inner);
    LazyLock::force(&STANDBY);
    tracing::subscriber::with_default(Registry::default().with(layer), work)
}

/// Returns the trace of `work` on this thread as text.
pub fn text<R>(filter: TraceFilter, work: impl FnOnce() -> R) -> (R, String) {
    let (result, entries) = entries(filter, work);
    (
        result,
        entries.iter().map(|entry| format!("{entry}\n")).collect(),
    )
}

type Take = Box<dyn FnMut(Entry) + Send>;

/// Layer that selects events.
struct Entries {
    filter: TraceFilter,
    /// Receiver, and the filter for a key.
    into: Mutex<(Take, Option<KeyFilter>)>,
    pending: Mutex<Pending>,
}

/// What events of a probe have said about the next line.
#[derive(Default)]
struct Pending {
    /// The step that it begins.
    step: Option<u64>,
    /// Its place in the code.
    source: Option<String>,
}

impl Pending {
    /// Takes in an event of a probe, or one about a role. Returns its line, if it has one.
    fn take(&mut self, event: &Event<'_>, of_key: Option<&mut KeyFilter>) -> Option<Fields> {
        let mut said = fields::Fields::default();
        event.record(&mut said);
        let (message, kind) = match event.metadata().target() {
            STEP => {
                (self.step, self.source) = (said.number("number"), None);
                return None;
            }
            SOURCE => {
                self.source = said.owned("place");
                (said.is("flush").then(|| "flushes".to_owned())?, Kind::Other)
            }
            STATE => {
                let changes = said.owned("changes").filter(|it| !it.is_empty())?;
                (
                    format!("= {}", changes.replace('\n', &format!("\n{:19}= ", ""))),
                    Kind::Other,
                )
            }
            _ => {
                let role = said.text("role");
                let is_new = of_key?.has_new_role(said.text("node"), role);
                (is_new.then(|| format!("is {role}"))?, Kind::Upheaval)
            }
        };
        let (at, node) = (said.text("at").to_owned(), said.text("node").to_owned());
        let entry = Entry {
            at,
            node,
            message,
            ..Entry::default()
        };
        Some(Fields {
            entry,
            kind,
            ..Fields::default()
        })
    }
}

#[derive(Default)]
struct Fields {
    entry: Entry,
    peer: String,
    kind: Kind,
}

impl Visit for Fields {
    fn record_u64(&mut self, field: &Field, value: u64) {
        match field.name() {
            "invokes" => (self.kind, self.entry.operation) = (Kind::Invoke, Some(value)),
            "completes" => (self.kind, self.entry.operation) = (Kind::Response, Some(value)),
            "unflushed" => self.kind = Kind::Flush(value),
            _ => {}
        }
    }

    fn record_bool(&mut self, field: &Field, _: bool) {
        match field.name() {
            "wrote" => self.kind = Kind::Write,
            "crashed" => self.kind = Kind::Crash,
            "started" => self.kind = Kind::Upheaval,
            "fault" => self.entry.is_fault = true,
            "violation" => self.entry.is_violation = true,
            _ => {}
        }
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let into = match field.name() {
            "at" => &mut self.entry.at,
            "node" => &mut self.entry.node,
            "to" | "from" => &mut self.peer,
            "message" => &mut self.entry.message,
            _ => return,
        };
        let _ = write!(into, "{value:?}");
    }
}

/// Entry for an event of the code under test, with its level and all its fields.
fn log_entry(event: &Event<'_>) -> Entry {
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
    let step = current_step::get().map(|(at, node)| (at.to_string(), node.to_string()));
    let (at, node) = step.unwrap_or_default();
    Entry {
        at,
        node,
        message,
        ..Entry::default()
    }
}

impl<S: Subscriber> Layer<S> for Entries {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let mut fields = Fields::default();
        let (target, level) = (event.metadata().target(), event.metadata().level());
        let is_added = [STEP, SOURCE, STATE, NODE_STATE].contains(&target);
        match target {
            "world" | "note" => event.record(&mut fields),
            _ if is_added => {}
            _ => fields.entry = log_entry(event),
        }
        let mut into = self.into.lock().unwrap_or_else(PoisonError::into_inner);
        let (take, of_key) = &mut *into;
        let mut pending = self.pending.lock().unwrap_or_else(PoisonError::into_inner);
        if is_added {
            let Some(line) = pending.take(event, of_key.as_mut()) else {
                return;
            };
            fields = line;
        }
        let Fields {
            mut entry,
            peer,
            kind,
        } = fields;
        let source = pending.source.take();
        if !entry.node.is_empty() {
            let event = TraceEvent {
                node: &entry.node,
                peer: &peer,
                text: &entry.message,
                kind,
            };
            let is_other_key = of_key.as_mut().is_some_and(|key| !key.accepts(&event));
            let is_elsewhere = |node: &String| *node != entry.node;
            if is_other_key || self.filter.node.as_ref().is_some_and(is_elsewhere) {
                return;
            }
        }
        if of_key.is_some() && !is_added && !self.filter.targets.would_enable(target, level) {
            return;
        }
        let range = self.filter.range;
        if range != TimeRange::default() && entry.time().is_some_and(|at| !range.contains(at)) {
            return;
        }
        entry.message.extend(source.map(|it| format!("  [{it}]")));
        entry
            .message
            .extend(pending.step.take().map(|it| format!("  (step {it})")));
        take(entry);
    }
}
