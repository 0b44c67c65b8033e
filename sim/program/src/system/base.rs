//! The key `extends`: a file that has the keys of another, and sets only what differs.
//!
//! The two become one text before anything reads them, so a shrunk or generated scenario needs no other file.

use std::ops::Range;
use std::path::Path;

use netsplit_histories::InputLimit;
use netsplit_testbed::Source;
use netsplit_testbed::scenario::ScenarioError;
use netsplit_testbed::scenario::document::{Document, merge};
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::options::Client;
use crate::file::{folder_of, place};

const KEY: &str = "extends";
/// A longer chain of files is taken for a circle.
const MOST_BASES: u32 = 8;

/// The tables that replace those of the base, where others are merged.
const REPLACED: [&[&str]; 3] = [&["nodes"], &["workload", "mix"], &["expect"]];

/// Lists the scenarios that are built into the program.
pub(crate) type BuiltIn = fn() -> Vec<Source>;

/// The file with the keys of its base; none if it has no base.
pub(super) fn resolve(source: &Source, built_in: BuiltIn) -> Result<Option<Source>, ScenarioError> {
    if place(source, &[KEY]).is_none() {
        return Ok(None);
    }
    let whole = document(source, built_in, MOST_BASES)?;
    let text = Document::rewrite(source, |it| *it = whole);
    Ok(Some(Source::new(source.path.clone(), text)))
}

fn document(
    source: &Source,
    built_in: BuiltIn,
    bases_left: u32,
) -> Result<Document, ScenarioError> {
    let mut own = Document::read(source)?;
    let Some(name) = own.0.remove(KEY) else {
        return Ok(own);
    };
    let error = |message| ScenarioError::new(source, place(source, &[KEY]), message);
    let name = name.as_str().ok_or_else(|| {
        error("`extends` is no text").help("write extends = \"postgres\", or a path")
    })?;
    let left = bases_left
        .checked_sub(1)
        .ok_or_else(|| error("these files extend each other").help("let one have all its keys"))?;
    let mut whole = document(&find(source, name, built_in)?, built_in, left)?;
    for path in REPLACED.iter().filter(|path| own.at(path).is_some()) {
        whole.set(path, None);
    }
    if has_other_workload(&own, &whole) {
        forget_workload(&mut whole);
    }
    merge(&mut whole.0, own.0);
    Ok(whole)
}

fn has_other_workload(own: &Document, base: &Document) -> bool {
    let [named, guarantees] = [["options", "workload"], ["options", "guarantees"]];
    (own.at(&named).is_some() && own.at(&named) != base.at(&named))
        || (own.at(&guarantees).is_some() && base.at(&guarantees).is_none())
}

/// Removes the keys that suit only the workload of a base.
fn forget_workload(base: &mut Document) {
    base.set(&["workload", "mix"], None);
    for key in ["workload", "guarantees", "consistency_models"] {
        base.set(&["options", key], None);
    }
    let of_any_workload = serde_json::json!(Client::default());
    let client = base
        .at(&["options", "client"])
        .and_then(toml::Value::as_table);
    let keys = client.into_iter().flat_map(|client| client.keys().cloned());
    for request in Vec::from_iter(keys.filter(|key| of_any_workload.get(key).is_none())) {
        base.set(&["options", "client", &request], None);
    }
}

/// A file beside this one, or else a shipped system. The ending `.toml` may be left out.
fn find(source: &Source, name: &str, built_in: BuiltIn) -> Result<Source, ScenarioError> {
    let (stem, at) = (name.trim_end_matches(".toml"), place(source, &[KEY]));
    let path = folder_of(source).join(format!("{stem}.toml"));
    let is_own = path.canonicalize().ok() == Path::new(&source.path).canonicalize().ok();
    if let Some(mut file) = std::fs::File::open(&path).ok().filter(|_| !is_own) {
        return InputLimit::SCENARIO.read(&path.to_string_lossy(), None, &mut file);
    }
    let all = built_in();
    let names = Vec::from_iter(
        all.iter()
            .filter_map(|it| Path::new(&it.path).file_stem()?.to_str()),
    );
    let found = names
        .iter()
        .position(|it| *it == stem)
        .map(|it| all[it].clone());
    found.ok_or_else(|| {
        ScenarioError::unknown(
            source,
            at,
            "file beside this one, or a shipped system",
            name,
            names,
        )
    })
}

/// An error in the text of [`resolve`], at its key in the user's file. If only the base has that key, it is at `extends`.
pub(super) fn locate(error: ScenarioError, resolved: &Source, written: &Source) -> ScenarioError {
    let file = DeTable::parse(&resolved.text)
        .map(|it| Spanned::new(0..0, DeValue::Table(it.into_inner())));
    let path = file
        .ok()
        .zip(error.place())
        .and_then(|(file, at)| path_to(&file, at));
    let path = Vec::from_iter(path.iter().flatten().map(String::as_str));
    match path.first().and_then(|_| place(written, &path)) {
        Some(at) => error.moved(written, Some(at)),
        None if place(written, &[KEY]).is_none() => {
            error.moved(written, place(written, &["options", "compose"]))
        }
        None if path.is_empty() => error.moved(written, None),
        None => (error.moved(written, place(written, &[KEY])))
            .within(format_args!("`{}` of the extended file", path.join("."))),
    }
}

/// The keys and indexes that lead to the innermost value at a place.
fn path_to(value: &Spanned<DeValue<'_>>, at: &Range<usize>) -> Option<Vec<String>> {
    let below = |name: String, key: Range<usize>, inner| {
        let rest = path_to(inner, at).or_else(|| key.contains(&at.start).then(Vec::new))?;
        Some([vec![name], rest].concat())
    };
    let inner = match value.get_ref() {
        DeValue::Table(table) => table
            .iter()
            .find_map(|(key, it)| below(key.get_ref().to_string(), key.span(), it)),
        DeValue::Array(all) => all
            .iter()
            .enumerate()
            .find_map(|(index, it)| below(index.to_string(), 0..0, it)),
        _ => None,
    };
    inner.or_else(|| value.span().contains(&at.start).then(Vec::new))
}
