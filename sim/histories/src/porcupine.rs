//! Reader of operations as Porcupine's type `Operation` is written in JSON, which etcd's robustness tests do.
//!
//! ```text
//! {"ClientId": 1, "Input": {"Op": "put", "Key": "k", "Value": 3}, "Call": 10, "Output": {}, "Return": 20}
//! ```
//!
//! `Input` and `Output` have the types that a user gave his model. Most of these have the fields below, in any letter
//! case. Another field is ignored in an output, and rejected in an input that has no key, since it may be the key.
//!
//! | part | fields |
//! |---|---|
//! | operation | `Op`, `Type`, `Kind`: `get`, `read`, `put`, `write`, `set`, `append`, `delete`, `del`, `cas`; or 0, 1, 2 for get, put, append, as in MIT 6.5840 |
//! | key, written value | `Key`, `Value`; a `cas` has `Old` or `Expected`, and `New` or `Value` |
//! | read value | `Value`, or the output itself; absent if `Found` or `Exists` is false, or the error is one like `ErrNoKey` |
//! | outcome | unknown if `Unknown` is true, `Ok` is false, or `Err` or `Error` names an error, is true, or is a code other than 0 |
//! | refused `cas` | `Swapped`, `Ok` or the output itself is false |
//!
//! Go writes `false` for a field that is not set. So `Ok` counts only for a `cas` if it is true for no other kind of operation.
//!
//! Operations of the same time are concurrent, as in Porcupine. One without `Return` has an unknown outcome.

use std::ops::Range;

use netsplit::SortedMap;
use netsplit_format::source::{ScenarioError, Source};

use super::etcd;
use super::form::{Form, FormKind};
use super::history::{self, KeyEffect, Operation, Outcome, PorcupineEntry, RecordedHistory, Stamp};
use super::timestamp::Timestamp;

/// The expected form of an operation, for error messages.
const OPERATION_HELP: &str = r#"an operation is written {"ClientId": 0, "Input": {"Op": "put", "Key": "k", "Value": 1}, "Call": 10, "Output": {}, "Return": 20}"#;

/// Fields that name the operation.
const NAMES: [&str; 6] = ["op", "type", "kind", "f", "operation", "opType"];

/// Operations that MIT 6.5840 numbers.
const NUMBERED: [&str; 3] = ["get", "put", "append"];

/// Fields of an output that say whether the operation succeeded.
const SUCCESS: [&str; 2] = ["ok", "success"];

/// Errors that report an absent key, in lower case and without `err`, spaces and signs.
const NO_KEY: [&str; 4] = ["nokey", "nosuchkey", "notfound", "keynotfound"];

/// Fields of an input that identify the client or the request.
const IDENTITIES: [&str; 8] = [
    "clientId",
    "client",
    "requestId",
    "request",
    "id",
    "seq",
    "version",
    "arg",
];

/// Returns true if a value has the fields of an operation.
pub(crate) fn is_operation(form: &Form<'_>) -> bool {
    form.get("input").is_some() && form.get("call").is_some()
}

/// Reads the operations in these values.
pub(crate) fn read<'a>(
    source: &'a Source,
    forms: &[Form<'a>],
) -> Result<RecordedHistory<'a>, ScenarioError> {
    let unit = history::unit(source, forms, "operation");
    let lines = history::lines(source, forms.iter().map(|form| form.at.start));
    let number = |index: usize| match unit {
        "line" => lines[index],
        _ => index as u32 + 1,
    };
    check_numbering(source, forms)?;
    let nothing = Form::nil(0..0);
    let (mut operations, mut places, mut is_etcd) = (Vec::new(), Vec::new(), false);
    let mut times: Vec<(Timestamp, bool)> = Vec::new();
    let leases = etcd::Leases::of(forms);
    let is_ok_for_cas = is_ok_only_for_cas(forms);
    for (index, form) in forms.iter().enumerate() {
        let first = times.first().map(|(time, _)| *time);
        let (called, returned) = times_of(source, form, first)?;
        let entry = entry(source, form, &nothing, returned.is_some())?;
        let effects = match etcd::is_request(entry.input) {
            true => {
                is_etcd = true;
                leases.effects(source, &entry)?
            }
            false => vec![effect(source, &entry, is_ok_for_cas)?],
        };
        let stamp = |time| Stamp::new(&form.at, lines[index], time);
        for mut effect in effects {
            let returned = returned.filter(|_| effect.end != Outcome::Unknown);
            if returned.is_none() && effect.end != Outcome::Failed {
                effect.end = Outcome::Unknown;
            }
            let position = times.len() as u64;
            times.push((called, false));
            places.push(number(index));
            if let Some(returned) = returned {
                times.push((returned, true));
                places.push(number(index));
            }
            operations.push(Operation {
                is_mismatch: effect.f == "cas"
                    && effect.end == Outcome::Failed
                    && returned.is_some()
                    && shows_mismatch(entry.output, is_ok_for_cas),
                process: entry.process,
                f: effect.f,
                at: effect.at,
                key: effect.key.map(Box::new),
                input: effect.input,
                end: effect.end,
                invoked: position,
                returned: returned.map_or(u64::MAX, |_| position + 1),
                stamps: [stamp(Some(called)), stamp(returned)],
                is_final: false,
                in_run: None,
            });
        }
    }
    let mut recorded = RecordedHistory {
        notes: assumptions(forms, &operations),
        skipped: SortedMap::new(),
        operations,
        places,
        unit,
        unchecked: unchecked(forms),
        // All fields of an input are known, so it has no key.
        is_one_object: true,
        has_invocations: true,
    };
    recorded.reorder(&times);
    if is_etcd {
        leases.finish(&mut recorded);
    }
    Ok(recorded)
}

/// The field of an input that names its operation.
fn name_in<'f, 'a>(input: &'f Form<'a>) -> Option<&'f Form<'a>> {
    NAMES.iter().find_map(|name| input.get(name))
}

/// The operation that an entry names or numbers.
fn operation_of(form: &Form<'_>) -> Option<&'static str> {
    operation(name_in(form.get("input")?)?)
}

/// Whether one of these fields of an output has this value.
fn says(output: &Form<'_>, fields: &[&str], value: &str) -> bool {
    let mut values = fields.iter().filter_map(|field| output.get(field));
    values.any(|said| said.kind == FormKind::Plain(value))
}

/// Whether `Ok` is true for some compare-and-set, and for no other operation.
fn is_ok_only_for_cas(forms: &[Form<'_>]) -> bool {
    let is_ok = |form: &&Form<'_>| {
        form.get("output")
            .is_some_and(|it| says(it, &SUCCESS, "true"))
    };
    let mut names = forms.iter().filter(is_ok).map(operation_of).peekable();
    names.peek().is_some() && names.all(|name| name == Some("cas"))
}

/// Refuses a history in which only the operations with the number of a get have a value: it numbers its puts so.
fn check_numbering(source: &Source, forms: &[Form<'_>]) -> Result<(), ScenarioError> {
    let with_value = |number| {
        let inputs = forms.iter().filter_map(|form| form.get("input"));
        inputs
            .filter(|input| input.get("value").is_some_and(is_set))
            .find_map(|input| name_in(input).filter(|name| name.kind == FormKind::Plain(number)))
    };
    match with_value("0") {
        Some(name) if with_value("1").is_none() => {
            let message =
                "operation 0 is read as a get, but it has a `Value`, and no operation 1 has one";
            Err(ScenarioError::new(source, Some(name.at.clone()), message).help(OPERATION_HELP))
        }
        _ => Ok(()),
    }
}

/// Whether a value differs from Go's zero value.
fn is_set(value: &Form<'_>) -> bool {
    !matches!(
        value.kind,
        FormKind::Nil | FormKind::Text("") | FormKind::Plain("0" | "false")
    )
}

/// Whether there are writes, and `Ok` is false for each.
fn is_every_write_refused(forms: &[Form<'_>]) -> bool {
    let is_write =
        |form: &&Form<'_>| matches!(operation_of(form), Some("put" | "append" | "delete"));
    let mut outputs = forms
        .iter()
        .filter(is_write)
        .filter_map(|form| form.get("output"))
        .peekable();
    outputs.peek().is_some() && outputs.all(|output| says(output, &SUCCESS, "false"))
}

/// What the file records and no model checks.
fn unchecked(forms: &[Form<'_>]) -> Vec<String> {
    let mut parts = Vec::new();
    let mut inputs = forms.iter().filter_map(|form| form.get("input"));
    if inputs.any(|input| input.get("version").is_some()) {
        parts.push("versions, so a put that succeeds with an old `Version` passes".to_owned());
    }
    if is_every_write_refused(forms) && !is_ok_only_for_cas(forms) {
        parts.push("stale reads, since `Ok` is false for every write, which makes its outcome unknown (if only reads set it, rename it to `Found`)".to_owned());
    }
    parts
}

/// Notes on fields that may mean something else in the user's model.
fn assumptions(forms: &[Form<'_>], operations: &[Operation<'_>]) -> Vec<String> {
    let mut notes = Vec::new();
    let mut names = forms.iter().filter_map(|form| name_in(form.get("input")?));
    if names.any(|name| matches!(name.kind, FormKind::Plain(_))) {
        notes.push("operations 0, 1 and 2 are read as get, put and append".to_owned());
    }
    let has_failed = |f| {
        operations
            .iter()
            .any(|one| one.f == f && one.end == Outcome::Failed && !one.is_mismatch)
    };
    if has_failed("get") {
        notes.push("a get with an error or `Ok` false is not checked; write `Found` false for an absent key".to_owned());
    }
    if has_failed("cas") {
        notes.push("a cas that has failed with an error or `Ok` false is not checked against the value of its key".to_owned());
    }
    notes
}

/// The fields of an operation. One without a return may have no output.
fn entry<'f, 'a>(
    source: &Source,
    form: &'f Form<'a>,
    nothing: &'f Form<'a>,
    has_returned: bool,
) -> Result<PorcupineEntry<'f, 'a>, ScenarioError> {
    let without = |name: &str| {
        let message = format!("this operation has no `{name}`");
        ScenarioError::new(source, Some(form.at.clone()), message).help(OPERATION_HELP)
    };
    let output = form.get("output");
    if output.is_none() && has_returned {
        return Err(without("Output"));
    }
    Ok(PorcupineEntry {
        process: process(form),
        input: form.get("input").ok_or_else(|| without("Input"))?,
        output: output.unwrap_or(nothing),
        at: form.at.clone(),
    })
}

/// The client of an operation. Porcupine's first versions had none.
fn process<'a>(form: &Form<'a>) -> &'a str {
    match form.get("clientId").map(|client| &client.kind) {
        Some(FormKind::Plain(name) | FormKind::Text(name)) => name,
        _ => "0",
    }
}

/// The times of an operation's call and return. They are of the same kind as the `first` time of the history.
fn times_of(
    source: &Source,
    form: &Form<'_>,
    first: Option<Timestamp>,
) -> Result<(Timestamp, Option<Timestamp>), ScenarioError> {
    let refuse = |at: &Range<usize>, message: &str| {
        Err(ScenarioError::new(source, Some(at.clone()), message).help(OPERATION_HELP))
    };
    let Some(call) = form.get("call") else {
        return refuse(&form.at, "this operation has no `Call`");
    };
    let Some(called) = Timestamp::of(call) else {
        return refuse(&call.at, "`Call` is a time");
    };
    if first.is_some_and(|first| !called.is_comparable(first)) {
        return refuse(&call.at, "the times of all operations are of one kind");
    }
    let time = form.get("return");
    let Some(time) = time.filter(|time| time.kind != FormKind::Nil) else {
        return Ok((called, None));
    };
    match Timestamp::of(time) {
        Some(returned) if returned.is_comparable(called) && returned >= called => {
            Ok((called, Some(returned)))
        }
        _ => refuse(&time.at, "`Return` is a time, and not before `Call`"),
    }
}

/// The effect of an operation of a user's own type.
fn effect<'a>(
    source: &Source,
    entry: &PorcupineEntry<'_, 'a>,
    is_ok_for_cas: bool,
) -> Result<KeyEffect<'a>, ScenarioError> {
    let (input, output) = (entry.input, entry.output);
    let refuse = |at: &Range<usize>, message: String| {
        Err(ScenarioError::new(source, Some(at.clone()), message).help(OPERATION_HELP))
    };
    let Some(name) = name_in(input) else {
        return refuse(&input.at, "this `Input` has no `Op`".into());
    };
    let Some(f) = operation(name) else {
        let message = format!("{name} is no known operation");
        return refuse(&name.at, message);
    };
    let key = input.get("key").cloned();
    if key.is_none()
        && let Some((at, name)) = unread_name(input)
    {
        let message = format!("this `Input` has no `Key`, and `{name}` is not read");
        return refuse(at, message);
    }
    let nothing = Form::nil(entry.at.clone());
    let written = written_value(f, input, &nothing);
    let Some(written) = written else {
        return refuse(&input.at, format!("this `Input` of a `{f}` has no `Value`"));
    };
    let Some(end) = outcome(f, output, &written, is_ok_for_cas) else {
        return refuse(
            &output.at,
            format!("this `Output` of a `{f}` has no `Value`"),
        );
    };
    Ok(KeyEffect {
        f,
        at: name.at.clone(),
        key,
        input: written,
        end,
    })
}

/// The outcome that an output reports; none if a get lacks its value. A get has `written` nil.
fn outcome<'a>(
    f: &str,
    output: &Form<'a>,
    written: &Form<'a>,
    is_ok_for_cas: bool,
) -> Option<Outcome<'a>> {
    let error = output.get("err").or_else(|| output.get("error"));
    let mut name = error.and_then(Form::name).unwrap_or("").to_lowercase();
    name.retain(char::is_alphanumeric);
    let has_no_key = NO_KEY.contains(&name.trim_start_matches("err"));
    // Go writes a value of its type `error` as a map.
    let is_error = !(name.is_empty() || name == "ok" || has_no_key)
        || error.is_some_and(|error| {
            matches!(error.kind, FormKind::Map(_) | FormKind::Plain(_)) && is_set(error)
        });
    let is_uncertain = is_error
        || says(
            output,
            &["unknown", "timeout", "timedOut", "failed"],
            "true",
        );
    let is_refused = says(output, &SUCCESS, "false") && (f == "cas" || !is_ok_for_cas);
    let is_false = output.kind == FormKind::Plain("false");
    let is_unswapped = is_refused || is_false || says(output, &["swapped"], "false");
    Some(match f {
        "get" if is_uncertain || is_refused && !has_no_key => Outcome::Failed,
        "get" if has_no_key || says(output, &["found", "exists"], "false") => {
            Outcome::Done(written.clone())
        }
        "get" if matches!(output.kind, FormKind::Map(_)) => {
            Outcome::Done(output.get("value")?.clone())
        }
        "get" => Outcome::Done(output.clone()),
        // A compare-and-set that found another value did nothing, and so did a put of an old version or of an absent key.
        "cas" if is_unswapped && !is_uncertain => Outcome::Failed,
        "cas" | "put" if has_no_key && !is_uncertain => Outcome::Failed,
        // Some stores create the key nevertheless.
        "append" if has_no_key => Outcome::Unknown,
        _ if name == "errversion" => Outcome::Failed,
        _ if is_uncertain || is_refused => Outcome::Unknown,
        _ => Outcome::Done(written.clone()),
    })
}

/// Whether the output of a refused `cas` says that the comparison has failed, and not the request.
fn shows_mismatch(output: &Form<'_>, is_ok_for_cas: bool) -> bool {
    match says(output, &SUCCESS, "false") {
        true => is_ok_for_cas,
        false => output.kind == FormKind::Plain("false") || says(output, &["swapped"], "false"),
    }
}

/// A field of an input that says nothing of a known operation, so that it may be the key.
fn unread_name<'f>(input: &'f Form<'_>) -> Option<(&'f Range<usize>, &'f str)> {
    let mut names = input
        .entries()
        .iter()
        .filter_map(|(name, _)| Some((&name.at, name.name()?)));
    let is_known = |name: &str| {
        let values = ["value", "old", "expected", "new"];
        let mut known = NAMES.iter().chain(&IDENTITIES).chain(&values);
        known.any(|known| known.eq_ignore_ascii_case(name))
    };
    names.find(|(_, name)| !is_known(name))
}

/// The value that an operation writes, `nothing` if it writes none. A compare-and-set has a pair of the old and the new one.
fn written_value<'a>(f: &str, input: &Form<'a>, nothing: &Form<'a>) -> Option<Form<'a>> {
    let any = |names: &[&str]| names.iter().find_map(|name| input.get(name)).cloned();
    let value = input.get("value");
    match f {
        "get" | "delete" => Some(nothing.clone()),
        "cas" => match (any(&["old", "expected"]), any(&["new", "value"])) {
            (Some(old), Some(new)) => {
                let at = input.at.clone();
                let kind = FormKind::List([old, new].into());
                Some(Form { kind, at })
            }
            _ => value.filter(|value| value.pair().is_some()).cloned(),
        },
        _ => value.cloned(),
    }
}

/// The name of an operation in the models.
fn operation(name: &Form<'_>) -> Option<&'static str> {
    if let FormKind::Plain(number) = name.kind {
        return NUMBERED.get(number.parse::<usize>().ok()?).copied();
    }
    Some(match name.name()?.to_ascii_lowercase().as_str() {
        "get" | "read" => "get",
        "put" | "write" | "set" => "put",
        "append" => "append",
        "delete" | "del" | "remove" => "delete",
        "cas" | "compareandset" | "compareandswap" => "cas",
        _ => return None,
    })
}
