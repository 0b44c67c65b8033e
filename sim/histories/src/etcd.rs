//! Requests of etcd's robustness tests, as operations on single keys.
//!
//! A transaction takes effect at once on several keys. Here each of its parts is an operation of its own, so a violation
//! that only several keys together show is not found. Revisions and conditions are ignored for the same reason: a
//! history that etcd's own model rejects may pass. What is reported as a violation is one.
//!
//! A range reads each key that any request puts, and finds those absent that it omits. Reads of an old revision and reads of keys
//! without their values are skipped. A delete that reports `"Deleted": 0` is a read
//! of an absent key; any other count is ignored. For leases see `revocation`.

use std::borrow::Cow;

use netsplit::{SortedMap, SortedSet};
use netsplit_format::source::{ScenarioError, Source};

use super::form::{Form, FormKind};
use super::history::{KeyEffect, Operation, Outcome, PorcupineEntry, RecordedHistory};
use super::revocation;

/// What etcd's own model checks besides.
const UNCHECKED: &str =
    "etcd's revisions, conditions and `Deleted` above 0, and several keys together";

/// Note for a history in which a read returns a value that no request puts.
const PARTIAL_NOTE: &str = "a read returns a value that no request in this file puts. etcd writes a file for each client; \
    check them together: cat client-*/operations.json | netsplit check - --model kv";

/// The requests that change or read no key.
const WITHOUT_KEYS: [&str; 3] = ["leaseGrant", "defragment", "compact"];

/// The keys that were put: all of them, and those under each lease.
#[derive(Default)]
pub(crate) struct Leases<'a> {
    /// By their text without escapes, which orders them as etcd does.
    all_keys: SortedMap<Cow<'a, str>, Form<'a>>,
    keys: SortedMap<&'a str, SortedMap<&'a str, Form<'a>>>,
    /// The lease of each put and revocation, by its position in the file.
    by_position: SortedMap<usize, &'a str>,
}

/// Returns true if a read returns a value that no operation puts.
fn is_partial(operations: &[Operation<'_>]) -> bool {
    let puts = operations.iter().filter(|operation| operation.f == "put");
    let written: SortedSet<_> = puts.map(|put| put.input.to_string()).collect();
    operations.iter().any(|operation| {
        matches!(&operation.end, Outcome::Done(value)
            if value.kind != FormKind::Nil && !written.contains(&value.to_string()))
    })
}

/// Returns true if an input is a request to etcd.
pub(crate) fn is_request(input: &Form<'_>) -> bool {
    ["range", "txn", "leaseGrant"]
        .iter()
        .all(|part| input.get(part).is_some())
}

impl<'a> Leases<'a> {
    /// Finds the revocations and the puts under a lease in these operations.
    pub(crate) fn of(forms: &[Form<'a>]) -> Leases<'a> {
        let mut leases = Leases::default();
        let requests = |kind| {
            forms
                .iter()
                .filter_map(move |form| form.get("input")?.get(kind))
        };
        for revoke in requests("leaseRevoke") {
            if let Some(lease) = number(revoke.get("leaseId")) {
                leases.by_position.insert(revoke.at.start, lease);
            }
        }
        for txn in requests("txn") {
            let parts = ["operationsOnSuccess", "operationsOnFailure"].map(|name| txn.get(name));
            for put in parts
                .into_iter()
                .flatten()
                .flat_map(Form::elements)
                .filter_map(|part| part.get("put"))
            {
                if let Some(key) = put.get("key") {
                    leases
                        .all_keys
                        .entry(unescaped(key))
                        .or_insert_with(|| key.clone());
                }
                let lease = number(put.get("leaseId")).filter(|lease| *lease != "0");
                if let (Some(lease), Some(key)) = (lease, put.get("key")) {
                    let keys = leases.keys.entry(lease).or_default();
                    keys.insert(key.name().unwrap_or(""), key.clone());
                    leases.by_position.insert(put.at.start, lease);
                }
            }
        }
        leases
    }

    /// Corrects the deletes of revocations and adds the notes, once the history is in the order of invocation.
    pub(crate) fn finish(&self, history: &mut RecordedHistory<'a>) {
        revocation::resolve(&mut history.operations, |operation| {
            self.by_position.get(&operation.at.start).copied()
        });
        history.unchecked.push(UNCHECKED.to_owned());
        if is_partial(&history.operations) {
            history.notes.push(PARTIAL_NOTE.to_owned());
        }
    }

    /// A delete of each key that was ever put under the revoked lease.
    fn deletes(&self, revoke: &Form<'a>, is_answered: bool) -> Vec<KeyEffect<'a>> {
        let keys = number(revoke.get("leaseId")).and_then(|lease| self.keys.get(lease));
        let keys = keys.into_iter().flat_map(SortedMap::values);
        keys.map(|key| KeyEffect {
            at: revoke.at.clone(),
            ..delete(key, is_answered)
        })
        .collect()
    }

    /// The reads of a range: of the keys that it returned, and of those within it that it omits.
    fn reads(&self, range: &Form<'a>, found: &Form<'a>) -> Vec<KeyEffect<'a>> {
        let mut reads = returned_reads(range, found);
        let end = range
            .get("end")
            .map(unescaped)
            .filter(|end| !end.is_empty());
        let (Some(start), Some(end)) = (range.get("start").map(unescaped), end) else {
            return reads;
        };
        let pairs = found.get("kvs").map_or(&[][..], Form::elements);
        let returned: SortedSet<Cow<'_, str>> = pairs
            .iter()
            .filter_map(|pair| pair.get("key").map(unescaped))
            .collect();
        let exceeds = |form, least| {
            number(form)
                .and_then(|it| it.parse().ok())
                .is_some_and(|it: usize| it >= least)
        };
        let is_cut = exceeds(found.get("count"), pairs.len() + 1)
            || is_positive(range.get("limit")) && !exceeds(range.get("limit"), pairs.len() + 1);
        let last = returned.iter().max();
        // A range that was cut at its limit says nothing about the keys after its last one. An end of `\0` means none.
        let is_covered = |key: &Cow<'_, str>| match is_cut {
            true => last.is_some_and(|last| key < last),
            false => end == "\0" || *key < end,
        };
        let covered = self
            .all_keys
            .iter()
            .skip_while(|(key, _)| **key < start)
            .take_while(|(key, _)| is_covered(key));
        let omitted = covered.filter(|(key, _)| !returned.contains(*key));
        reads.extend(omitted.map(|(_, key)| read(range, key, Form::nil(range.at.clone()))));
        reads
    }

    /// The effects of a request on single keys.
    pub(crate) fn effects(
        &self,
        source: &Source,
        entry: &PorcupineEntry<'_, 'a>,
    ) -> Result<Vec<KeyEffect<'a>>, ScenarioError> {
        let (input, output) = (entry.input, entry.output);
        let text = |form: &Form<'a>, part| form.get(part).and_then(Form::name).unwrap_or("");
        let is_answered = text(output, "error").is_empty()
            && !is_true(output.get("persisted"))
            && !is_true(output.get("partialResponse"));
        let kind = text(input, "type");
        if !text(output, "clientError").is_empty() || WITHOUT_KEYS.contains(&kind) {
            return Ok(Vec::new());
        }
        match (kind, input.get("range"), input.get("txn")) {
            ("range", Some(range), _) => Ok(match output.get("range").filter(|_| is_answered) {
                // A read of an old revision may return old values.
                Some(found) if !is_positive(range.get("revision")) => self.reads(range, found),
                _ => Vec::new(),
            }),
            ("txn", _, Some(txn)) => Ok(transaction(
                self,
                txn,
                output.get("txn").filter(|_| is_answered),
            )),
            ("leaseRevoke", ..) => {
                let revoke = input.get("leaseRevoke");
                Ok(revoke.map_or_else(Vec::new, |revoke| self.deletes(revoke, is_answered)))
            }
            _ => {
                let message = format!("`{kind}` is no known request to etcd");
                Err(ScenarioError::new(source, Some(entry.at.clone()), message))
            }
        }
    }
}

/// The effects of a transaction, whose answer is missing if its outcome is unknown.
fn transaction<'a>(
    leases: &Leases<'a>,
    txn: &Form<'a>,
    answer: Option<&Form<'a>>,
) -> Vec<KeyEffect<'a>> {
    let parts = |name| txn.get(name).map_or(&[][..], Form::elements);
    let (success, failure) = (parts("operationsOnSuccess"), parts("operationsOnFailure"));
    let Some(answer) = answer else {
        // Either half may have been done.
        let all = success.iter().chain(failure);
        return all
            .flat_map(|part| effects_of(leases, part, None))
            .collect();
    };
    let has_failed = is_true(answer.get("failure"));
    let done = if has_failed { failure } else { success };
    let results = answer.get("results").map_or(&[][..], Form::elements);
    let done = done.iter().zip(results);
    done.flat_map(|(part, result)| effects_of(leases, part, Some(result)))
        .collect()
}

/// The effects of a part of a transaction.
fn effects_of<'a>(
    leases: &Leases<'a>,
    part: &Form<'a>,
    result: Option<&Form<'a>>,
) -> Vec<KeyEffect<'a>> {
    let end = |value: &Form<'a>| match result {
        Some(_) => Outcome::Done(value.clone()),
        None => Outcome::Unknown,
    };
    let about = |name| Some((part.get(name)?, part.get(name)?.get("key")?));
    match part.get("type").and_then(Form::name) {
        Some("range-operation") => {
            let range = part.get("range").zip(result);
            range.map_or_else(Vec::new, |(range, found)| leases.reads(range, found))
        }
        Some("put-operation") => {
            let Some((put, key)) = about("put") else {
                return Vec::new();
            };
            let value = value(put.get("value"), put);
            vec![KeyEffect {
                f: "put",
                at: put.at.clone(),
                key: Some(key.clone()),
                end: end(&value),
                input: value,
            }]
        }
        Some("delete-operation") => {
            let Some((_, key)) = about("delete") else {
                return Vec::new();
            };
            let mut effect = delete(key, result.is_some());
            if result.is_some_and(|result| number(result.get("deleted")) == Some("0")) {
                effect.f = "get";
            }
            vec![effect]
        }
        _ => Vec::new(),
    }
}

fn delete<'a>(key: &Form<'a>, is_answered: bool) -> KeyEffect<'a> {
    KeyEffect {
        f: "delete",
        at: key.at.clone(),
        key: Some(key.clone()),
        input: Form::nil(key.at.clone()),
        end: match is_answered {
            true => Outcome::Done(Form::nil(key.at.clone())),
            false => Outcome::Unknown,
        },
    }
}

/// The text of a key, as etcd compares it.
fn unescaped<'a>(key: &Form<'a>) -> Cow<'a, str> {
    let text = key.name().unwrap_or("");
    let decoded = text
        .contains('\\')
        .then(|| serde_json::from_str::<String>(&format!("\"{text}\"")).ok());
    decoded.flatten().map_or(text.into(), Cow::Owned)
}

fn read<'a>(range: &Form<'a>, key: &Form<'a>, value: Form<'a>) -> KeyEffect<'a> {
    KeyEffect {
        f: "get",
        at: range.at.clone(),
        key: Some(key.clone()),
        input: Form::nil(range.at.clone()),
        end: Outcome::Done(value),
    }
}

/// The reads of a range: of each key that it returned, or of its only key.
fn returned_reads<'a>(range: &Form<'a>, found: &Form<'a>) -> Vec<KeyEffect<'a>> {
    let pairs = found.get("kvs").map_or(&[][..], Form::elements);
    let is_one = range.get("end").is_none_or(|end| end.name() == Some(""));
    if let Some(key) = range.get("start").filter(|_| is_one && pairs.is_empty()) {
        return vec![read(range, key, Form::nil(range.at.clone()))];
    }
    if is_true(range.get("keysOnly")) {
        return Vec::new();
    }
    let pairs = pairs
        .iter()
        .filter_map(|pair| Some((pair.get("key")?, pair)));
    let mut seen = SortedSet::new();
    let pairs = pairs.filter(|(key, _)| seen.insert(key.name()));
    pairs
        .map(|(key, pair)| read(range, key, value(pair.get("value"), pair)))
        .collect()
}

/// A value, or the hash that stands for a long one.
fn value<'a>(form: Option<&Form<'a>>, around: &Form<'a>) -> Form<'a> {
    let at = around.at.clone();
    let empty = || Form {
        kind: FormKind::Text(""),
        at,
    };
    let Some(form) = form else {
        return empty();
    };
    let text = form.get("value").filter(|value| value.name() != Some(""));
    let hash = form.get("hash").filter(|_| is_positive(form.get("hash")));
    text.or(hash).cloned().unwrap_or_else(empty)
}

fn number<'a>(form: Option<&Form<'a>>) -> Option<&'a str> {
    match form?.kind {
        FormKind::Plain(number) => Some(number),
        _ => None,
    }
}

fn is_positive(form: Option<&Form<'_>>) -> bool {
    number(form).is_some_and(|number| number != "0" && !number.starts_with('-'))
}

fn is_true(form: Option<&Form<'_>>) -> bool {
    form.is_some_and(|form| form.kind == FormKind::Plain("true"))
}
