//! Reader of Jepsen's events in EDN or JSON. `lines` reads them from text.

mod lines;

use std::ops::Range;

use netsplit::SortedMap;
use netsplit_format::source::{ScenarioError, Source};

pub(crate) use self::lines::from_lines;
pub use self::lines::is_lines;
use super::edn::{Entries, Reader};
use super::form::{Form, FormKind, bare};
use super::history::Stamp;
use super::timestamp::Timestamp;
use super::vocabulary::Vocabulary;

/// The expected form of an event, for error messages.
pub const EVENT_HELP: &str =
    "an event is written {:process 0, :type :invoke, :f :read, :value nil}, or the same in JSON";

/// The `error` of a `cas` that has failed because its key did not hold the old value. The name is Maelstrom's.
pub const MISMATCH: &str = "precondition-failed";

/// The types of events.
const TYPES: [&str; 4] = ["invoke", "ok", "fail", "info"];

/// The parts of an event that are read, and those that Jepsen adds.
const PARTS: [&str; 9] = [
    "process", "type", "f", "value", "key", "time", "index", "error", "final?",
];

/// Requests that prepare or inspect a system, and are no operations of its workload.
const SETUP: [&str; 3] = ["init", "topology", "debug-topic-partitions"];

/// The number of skipped operations that notes name.
const MAX_NOTES: usize = 10;

/// An event of the file.
#[derive(Clone)]
pub(crate) struct Event<'a> {
    pub(crate) process: &'a str,
    pub(crate) kind: &'static str,
    pub(crate) f: Form<'a>,
    pub(crate) key: Option<Form<'a>>,
    pub(crate) value: Option<Form<'a>>,
    pub(crate) time: Option<Form<'a>>,
    pub(crate) at: Range<usize>,
    /// Its number among all events of the file.
    pub(crate) number: u32,
    /// Its line, once that is counted.
    pub(crate) line: u32,
    /// Whether it has `:final? true`, as the last reads of Maelstrom do.
    pub(crate) is_final: bool,
    /// The names of its other parts.
    pub(crate) unread: Vec<&'a str>,
}

impl Event<'_> {
    pub(crate) fn stamp(&self) -> Stamp {
        Stamp::new(
            &self.at,
            self.line,
            self.time.as_ref().and_then(Timestamp::of),
        )
    }
}

/// The key and the value of the event that was read at this position.
pub fn key_and_value(source: &Source, at: Range<usize>) -> (Option<Form<'_>>, Option<Form<'_>>) {
    if source.text.get(at.clone()).is_none() {
        return (None, None);
    }
    let mut reader = Reader::of(source, at.clone());
    match reader.next().ok().flatten() {
        Some(
            map @ Form {
                kind: FormKind::Map(_),
                ..
            },
        ) => (map.get("key").cloned(), map.get("value").cloned()),
        // In a line of text the type and `f` follow the process.
        _ => {
            let mut forms = std::iter::from_fn(|| reader.next().ok().flatten());
            let echo = forms.nth(1).filter(|f| f.name() == Some("echo"));
            (
                None,
                echo.and_then(|f| lines::echo_column(source, f.at.end..at.end))
                    .or_else(|| forms.next()),
            )
        }
    }
}

/// A part of the event that was read at this position, which the reader has not kept.
pub(crate) fn part<'a>(source: &'a Source, at: Range<usize>, name: &str) -> Option<Form<'a>> {
    if !source.text[at.clone()].contains(name) {
        return None;
    }
    Reader::of(source, at).next().ok()??.get(name).cloned()
}

/// Events of named processes whose operations no model has.
#[derive(Default)]
pub(crate) struct Skipped<'a> {
    pub(crate) names: Vocabulary,
    pub(crate) notes: Vec<String>,
    /// The first such operation of each process that has not failed.
    pub(crate) invoked: SortedMap<&'a str, Form<'a>>,
    /// Number of those operations of each process.
    counts: SortedMap<&'a str, usize>,
}

impl<'a> Skipped<'a> {
    pub(crate) fn new(names: Vocabulary) -> Skipped<'a> {
        Skipped {
            names,
            ..Skipped::default()
        }
    }

    fn add(&mut self, process: &Form<'a>, kind: &Form<'a>, f: &Form<'a>) {
        let note = format!("{f} of process {process} is skipped: no model has this operation");
        if self.notes.len() < MAX_NOTES && !self.notes.contains(&note) {
            self.notes.push(note);
        }
        let (FormKind::Keyword(name) | FormKind::Plain(name)) = process.kind else {
            return;
        };
        let is = |wanted| type_name(kind).is_some_and(|kind| kind.eq_ignore_ascii_case(wanted));
        let count = self.counts.entry(name).or_default();
        if is("invoke") {
            *count += 1;
            self.invoked.entry(name).or_insert_with(|| f.clone());
        } else if is("fail") {
            *count = count.saturating_sub(1);
            if *count == 0 {
                self.invoked.remove(name);
            }
        }
    }
}

/// Reads the events in these values.
pub(crate) fn from_values<'a>(
    source: &'a Source,
    forms: Vec<Form<'a>>,
    skipped: &mut Skipped<'a>,
) -> Result<Vec<Event<'a>>, ScenarioError> {
    let mut events = Vec::with_capacity(forms.len());
    for (form, number) in forms.into_iter().zip(1..) {
        events.extend(from_value(source, form, number, skipped)?);
    }
    Ok(events)
}

/// Reads an event, which has this number among all values of the file; none if its process is no client.
fn from_value<'a>(
    source: &'a Source,
    form: Form<'a>,
    number: u32,
    skipped: &mut Skipped<'a>,
) -> Result<Option<Event<'a>>, ScenarioError> {
    let FormKind::Map(entries) = form.kind else {
        let message = format!(
            "{} is no event of a history",
            crate::form::short(&form.to_string())
        );
        return Err(ScenarioError::new(source, Some(form.at), message).help(EVENT_HELP));
    };
    let mut parts = Parts::default();
    for (name, value) in entries {
        parts.add(name.name(), || value);
    }
    parts.take_event(source, form.at, number, skipped)
}

/// The entries of the map of an event.
#[derive(Default)]
pub(crate) struct Parts<'a> {
    /// In the order of [`PARTS`].
    known: [Option<Form<'a>>; PARTS.len()],
    /// Whether each was named in the usual letter case, which comes before another.
    is_usual: [bool; PARTS.len()],
    /// The names of all others.
    unread: Vec<&'a str>,
}

impl<'a> Entries<'a> for Parts<'a> {
    #[inline(always)]
    fn add(&mut self, name: Option<&'a str>, value: impl FnOnce() -> Form<'a>) {
        let Some(name) = name else { return };
        let usual = position_of(&PARTS, name);
        let in_any_case = |part: &&str| bare(name).eq_ignore_ascii_case(part);
        let Some(place) = usual.or_else(|| PARTS.iter().position(in_any_case)) else {
            return self.unread.push(name);
        };
        if self.known[place].is_none() || usual.is_some() && !self.is_usual[place] {
            self.known[place] = None;
            self.known[place].get_or_insert_with(value);
            self.is_usual[place] = usual.is_some();
        }
    }
}

impl<'a> Parts<'a> {
    /// Gives an event that lacks `process` or `f` an empty name for it.
    fn complete(&mut self, source: &Source, at: &Range<usize>) -> Result<(), ScenarioError> {
        let [process, kind, f, ..] = &mut self.known;
        // Under another name a process still tells the clients apart.
        let is_misnamed = process.is_none() && self.unread.iter().any(|it| is_like_process(it));
        if kind.is_none() || is_misnamed {
            let missing = if kind.is_none() { "type" } else { "process" };
            let message = format!("this event has no `{missing}`");
            return Err(ScenarioError::new(source, Some(at.clone()), message).help(EVENT_HELP));
        }
        for part in [process, f] {
            part.get_or_insert_with(|| Form {
                kind: FormKind::Text(""),
                at: at.clone(),
            });
        }
        Ok(())
    }

    /// Makes the event at this position, with this number among all values of the file; none if its process is no client. No parts
    /// are left.
    #[inline]
    pub(crate) fn take_event(
        &mut self,
        source: &'a Source,
        at: Range<usize>,
        number: u32,
        skipped: &mut Skipped<'a>,
    ) -> Result<Option<Event<'a>>, ScenarioError> {
        if self.known[..3].iter().any(Option::is_none) {
            self.complete(source, &at)?;
        }
        let [process, kind, f, value, key, time, index, error, last] = &mut self.known;
        let is_final = last
            .take()
            .is_some_and(|it| it.kind == FormKind::Plain("true"));
        (*index, *error) = (None, None);
        for part in [&mut *process, &mut *f].into_iter().flatten() {
            if part.is_nil() {
                part.kind = FormKind::Text("");
            }
        }
        let (value, key, time) = (value.take(), key.take(), time.take());
        let unread = std::mem::take(&mut self.unread);
        let (Some(process), Some(kind), Some(f)) = (process.take(), kind.take(), f.take()) else {
            return Ok(None);
        };
        let Some((process, kind)) = client_and_type(source, &process, &kind, &f, skipped)? else {
            return Ok(None);
        };
        let is_k = |name: &&str| bare(name).eq_ignore_ascii_case("k");
        if key.is_none() && unread.iter().any(is_k) {
            let message = "the key of an operation is written `key`, and this event has `k`";
            return Err(ScenarioError::new(source, Some(at), message).label("rename `k` to `key`"));
        }
        Ok(Some(Event {
            process,
            kind,
            f,
            key,
            value,
            time,
            at,
            number,
            line: 0,
            is_final,
            unread,
        }))
    }
}

fn is_like_process(name: &str) -> bool {
    let name = bare(name).to_ascii_lowercase();
    ["proc", "client", "thread", "worker", "session", "pid"]
        .iter()
        .any(|word| name.starts_with(word))
}

/// The place of a name among some constant ones. Inlined, it compares words and calls nothing.
#[inline(always)]
fn position_of<const N: usize>(names: &[&str; N], name: &str) -> Option<usize> {
    (0..N).find(|place| names[*place] == name)
}

fn is_number(process: &str) -> bool {
    process.bytes().all(|byte| byte.is_ascii_digit())
}

/// The name of the type of an event.
#[inline]
fn type_name<'a>(kind: &Form<'a>) -> Option<&'a str> {
    match kind.kind {
        FormKind::Plain(symbol) => Some(symbol),
        _ => kind.name().map(bare),
    }
}

fn is_nemesis(process: &str) -> bool {
    process.to_ascii_lowercase().contains("nemesis")
}

/// The process and the type of an event; none if the process is no client.
#[inline]
fn client_and_type<'a>(
    source: &Source,
    process: &Form<'a>,
    kind: &Form<'a>,
    f: &Form<'a>,
    skipped: &mut Skipped<'a>,
) -> Result<Option<(&'a str, &'static str)>, ScenarioError> {
    if f.name().is_some_and(|f| position_of(&SETUP, f).is_some()) {
        return Ok(None);
    }
    let process = match process.kind {
        FormKind::Text("nemesis" | ":nemesis") => return Ok(None),
        FormKind::Keyword(name) if is_nemesis(name) => return Ok(None),
        FormKind::Keyword(_)
            if !f
                .name()
                .is_some_and(|f| f.is_empty() || skipped.names.knows(f)) =>
        {
            skipped.add(process, kind, f);
            return Ok(None);
        }
        FormKind::Plain(name) | FormKind::Text(name) | FormKind::Keyword(name) => name,
        _ => {
            let message = format!("{process} is no process");
            return Err(
                ScenarioError::new(source, Some(process.at.clone()), message)
                    .help("a process is a number or a name, as in :process 0"),
            );
        }
    };
    let name = type_name(kind);
    let place = name.and_then(|name| {
        let in_any_case = |known: &&str| known.eq_ignore_ascii_case(name);
        position_of(&TYPES, name).or_else(|| TYPES.iter().position(in_any_case))
    });
    let Some(place) = place else {
        let name = name.map_or_else(|| kind.to_string(), str::to_owned);
        let at = Some(kind.at.clone());
        return Err(ScenarioError::unknown(
            source,
            at,
            "type of event",
            &name,
            TYPES,
        ));
    };
    Ok(Some((process, TYPES[place])))
}
