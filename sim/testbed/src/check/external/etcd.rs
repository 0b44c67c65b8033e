//! Requests of etcd's robustness tests, as operations on single keys.
//!
//! A transaction takes effect at once on several keys. Here each of its parts is an operation of its own, so a violation
//! that only several keys together show is not found. Revisions and conditions are ignored for the same reason: a
//! history that etcd's own model rejects may pass. What is reported as a violation is one.

use netsplit::{SortedMap, SortedSet};
use netsplit_format::source::{ScenarioError, Source};

use super::edn::{Form, FormKind};
use super::history::{KeyEffect, Outcome, PorcupineEntry};

/// Notes for the user about the result.
pub(super) const NOTE: &str = "etcd: each key is checked by itself, and revisions, conditions and keys that a range omits are not";

/// The requests that change or read no key.
const WITHOUT_KEYS: [&str; 3] = ["leaseGrant", "defragment", "compact"];

/// The keys that were put under each lease.
#[derive(Default)]
pub(super) struct Leases<'a> {
    keys: SortedMap<&'a str, SortedMap<&'a str, Form<'a>>>,
}

/// Returns true if an input is a request to etcd.
pub(super) fn is_request(input: &Form<'_>) -> bool {
    ["range", "txn", "leaseGrant"]
        .iter()
        .all(|part| input.get(part).is_some())
}

impl<'a> Leases<'a> {
    /// Finds the puts under a lease in these operations.
    pub(super) fn of(forms: &[Form<'a>]) -> Leases<'a> {
        let mut leases = Leases::default();
        for txn in forms
            .iter()
            .filter_map(|form| form.get("input")?.get("txn"))
        {
            let parts = ["operationsOnSuccess", "operationsOnFailure"].map(|name| txn.get(name));
            for put in parts
                .into_iter()
                .flatten()
                .flat_map(Form::elements)
                .filter_map(|part| part.get("put"))
            {
                let lease = number(put.get("leaseId")).filter(|lease| *lease != "0");
                if let (Some(lease), Some(key)) = (lease, put.get("key")) {
                    let keys = leases.keys.entry(lease).or_default();
                    keys.insert(key.name().unwrap_or(""), key.clone());
                }
            }
        }
        leases
    }

    /// The effects of a request on single keys.
    pub(super) fn effects(
        &self,
        source: &Source,
        entry: &PorcupineEntry<'_, 'a>,
    ) -> Result<Vec<KeyEffect<'a>>, ScenarioError> {
        let (input, output) = (entry.input, entry.output);
        let text = |form: &Form<'a>, part| form.get(part).and_then(Form::name).unwrap_or("");
        let is_true = |part| {
            output
                .get(part)
                .is_some_and(|said| said.kind == FormKind::Plain("true"))
        };
        let is_answered = text(output, "error").is_empty()
            && !is_true("persisted")
            && !is_true("partialResponse");
        let kind = text(input, "type");
        if !text(output, "clientError").is_empty() || WITHOUT_KEYS.contains(&kind) {
            return Ok(Vec::new());
        }
        match (kind, input.get("range"), input.get("txn")) {
            ("range", Some(range), _) => Ok(match output.get("range").filter(|_| is_answered) {
                // A read of an old revision may return old values.
                Some(found) if !is_positive(range.get("revision")) => reads(range, found),
                _ => Vec::new(),
            }),
            ("txn", _, Some(txn)) => {
                Ok(transaction(txn, output.get("txn").filter(|_| is_answered)))
            }
            ("leaseRevoke", ..) => {
                let lease = input
                    .get("leaseRevoke")
                    .and_then(|revoke| number(revoke.get("leaseId")));
                let keys = lease.and_then(|lease| self.keys.get(lease));
                let keys = keys.into_iter().flat_map(SortedMap::values);
                // A key that was put again without the lease stays.
                Ok(keys.map(|key| delete(key, Outcome::Unknown)).collect())
            }
            _ => {
                let message = format!("`{kind}` is no known request to etcd");
                Err(ScenarioError::new(source, Some(entry.at.clone()), message))
            }
        }
    }
}

/// The effects of a transaction, whose answer is missing if its outcome is unknown.
fn transaction<'a>(txn: &Form<'a>, answer: Option<&Form<'a>>) -> Vec<KeyEffect<'a>> {
    let parts = |name| txn.get(name).map_or(&[][..], Form::elements);
    let (success, failure) = (parts("operationsOnSuccess"), parts("operationsOnFailure"));
    let Some(answer) = answer else {
        // Either half may have been done.
        let all = success.iter().chain(failure);
        return all.flat_map(|part| effects_of(part, None)).collect();
    };
    let has_failed = answer
        .get("failure")
        .is_some_and(|said| said.kind == FormKind::Plain("true"));
    let done = if has_failed { failure } else { success };
    let results = answer.get("results").map_or(&[][..], Form::elements);
    let done = done.iter().zip(results);
    done.flat_map(|(part, result)| effects_of(part, Some(result)))
        .collect()
}

/// The effects of a part of a transaction.
fn effects_of<'a>(part: &Form<'a>, result: Option<&Form<'a>>) -> Vec<KeyEffect<'a>> {
    let end = |value: &Form<'a>| match result {
        Some(_) => Outcome::Done(value.clone()),
        None => Outcome::Unknown,
    };
    let about = |name| Some((part.get(name)?, part.get(name)?.get("key")?));
    match part.get("type").and_then(Form::name) {
        Some("range-operation") => {
            let range = part.get("range").zip(result);
            range.map_or_else(Vec::new, |(range, found)| reads(range, found))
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
            let key = about("delete").map(|(_, key)| key);
            key.map(|key| delete(key, end(&Form::nil(key.at.clone()))))
                .into_iter()
                .collect()
        }
        _ => Vec::new(),
    }
}

fn delete<'a>(key: &Form<'a>, end: Outcome<'a>) -> KeyEffect<'a> {
    KeyEffect {
        f: "delete",
        at: key.at.clone(),
        key: Some(key.clone()),
        input: Form::nil(key.at.clone()),
        end,
    }
}

/// The reads of a range: of each key that it returned, or of its only key.
fn reads<'a>(range: &Form<'a>, found: &Form<'a>) -> Vec<KeyEffect<'a>> {
    let read = |key: &Form<'a>, value: Form<'a>| KeyEffect {
        f: "get",
        at: range.at.clone(),
        key: Some(key.clone()),
        input: Form::nil(range.at.clone()),
        end: Outcome::Done(value),
    };
    let pairs = found.get("kvs").map_or(&[][..], Form::elements);
    let is_one = range.get("end").is_none_or(|end| end.name() == Some(""));
    if let Some(key) = range.get("start").filter(|_| is_one && pairs.is_empty()) {
        return vec![read(key, Form::nil(range.at.clone()))];
    }
    let pairs = pairs
        .iter()
        .filter_map(|pair| Some((pair.get("key")?, pair)));
    let mut seen = SortedSet::new();
    let pairs = pairs.filter(|(key, _)| seen.insert(key.name()));
    pairs
        .map(|(key, pair)| read(key, value(pair.get("value"), pair)))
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
