//! Errors of the TOML parser and of serde, in the terms of scenario files.

use std::ops::Range;

use super::schema;
use super::schema_docs::SchemaDocs;
use crate::source::{ScenarioError, Source};

impl ScenarioError {
    /// An error of the TOML parser.
    pub fn toml(source: &Source, error: &toml::de::Error) -> ScenarioError {
        let place = error.span();
        let rest = (place.as_ref()).and_then(|place| source.text.get(place.start..));
        let word = (place.as_ref()).and_then(|place| bare_value(&source.text, place.start));
        let first = rest.and_then(|rest| rest.chars().next());
        let mut suspects = first.into_iter().chain(word.unwrap_or_default().chars());
        if let Some((message, help)) = suspects.find_map(lookalike) {
            return ScenarioError::new(source, place, message).help(help);
        }
        match word.filter(|word| word.contains("..")) {
            Some(range) => {
                let help = match range.ends_with("..") {
                    true => "write a range such as \"0..16\"".to_owned(),
                    false => format!("write \"{range}\""),
                };
                ScenarioError::new(source, place, "a range without quotes").help(help)
            }
            None => ScenarioError::from_deserialiser(source, error.message(), place),
        }
    }

    /// Translates an error of a deserialiser into the terms of scenario files.
    pub(super) fn from_deserialiser(
        source: &Source,
        message: &str,
        place: Option<Range<usize>>,
    ) -> ScenarioError {
        let message = message.trim();
        if let Some((name, known)) = unknown_name(message) {
            let is_key = message.starts_with("unknown field");
            if let Some(help) = misplaced(&name, &known).filter(|_| is_key) {
                let message = format!("`{name}` is not a key here");
                return ScenarioError::new(source, place, message).help(help);
            }
            return ScenarioError::unknown(
                source,
                place,
                if is_key { "key here" } else { "choice here" },
                &name,
                known.iter().map(String::as_str),
            );
        }
        let brackets = |place: &Range<usize>| wrong_brackets(&source.text, place.start, message);
        if let Some((message, help)) = place.as_ref().and_then(brackets) {
            return ScenarioError::new(source, place, message).help(help);
        }
        if let Some(field) = message
            .strip_prefix("missing field `")
            .and_then(|rest| rest.strip_suffix('`'))
        {
            let place = place.filter(|place| place.len() < source.text.len());
            return ScenarioError::new(source, place, format!("the key `{field}` is missing"))
                .help(how_to_add(field));
        }
        // Rust's names for numbers are not the user's.
        let message = message.replace(
            "expected u32",
            "expected a whole number from 0 to 4294967295",
        );
        let message = message.replace("expected usize", "expected a whole number, 0 or more");
        let message = message.replace("expected f64", "expected a number");
        // These say nothing of the form that a text or a number is to have.
        let bare = ["expected a string", "expected a number"];
        let is_bare = bare.iter().any(|end| message.ends_with(end));
        let begins = place.as_ref().filter(|_| is_bare).map(|place| place.start);
        let key = begins.and_then(|begins| key_before(&source.text, begins));
        let problem = ScenarioError::new(source, place, message);
        match key.and_then(|key| Some((key, schema::about(key)?))) {
            Some((key, about)) => problem.help(format!("`{key}` is {about}")),
            None => problem,
        }
    }
}

/// Value without quotes or brackets around a position.
fn bare_value(text: &str, place: usize) -> Option<&str> {
    let ends = |c: char| c.is_ascii_whitespace() || "=,#[]{}\"'".contains(c);
    let before = text.get(..place)?.trim_end_matches(|c| !ends(c));
    let word = text[before.len()..].split(ends).next()?;
    before.trim_end().ends_with('=').then_some(word)
}

/// Message and correction for a type error at `[name]` in place of `[[name]]`, or the reverse.
fn wrong_brackets(text: &str, place: usize, error: &str) -> Option<(String, String)> {
    let (before, rest) = text.split_at_checked(place)?;
    let (header, _) = rest.strip_prefix('[')?.split_once(']')?;
    let name = header.trim_start_matches('[').trim();
    let is_header = before.trim_end_matches([' ', '\t']).ends_with('\n');
    match header.starts_with('[') {
        false if is_header && error == "invalid type: map, expected a sequence" => Some((
            format!("`{name}` is a list, and this is a single table"),
            format!("write [[{name}]]"),
        )),
        true if is_header && error.starts_with("invalid type: array") => Some((
            format!("`{name}` is a single table, and this is a list"),
            format!("write [{name}]"),
        )),
        _ => None,
    }
}

/// Correction for a missing key, with a valid value if the key belongs to the common format.
fn how_to_add(key: &str) -> String {
    let example = match key {
        "mode" => "\"raft\"",
        "nodes" | "clients" => "3",
        "seeds" => "\"0..32\"",
        "duration" => "\"20s\"",
        "workload" => "{ clients = 3, rate = \"50/s\", mix = { put = 1, get = 1 } }",
        "rate" => "\"50/s\"",
        "mix" => "{ put = 1, get = 1 }",
        "at" | "for" | "by" => "\"2s\"",
        "on" | "from" => "\"any\"",
        "to" => "\"others\"",
        "factor" => "10",
        "answer" => "\"nothing\"",
        "base" | "mean" | "normal" => "\"5ms\"",
        "slow" => "\"200ms\"",
        "slow_probability" => "0.01",
        "do" | "queue" => return format!("add `{key} = \"NAME\"`; `list MODE` shows the names"),
        _ => return format!("add `{key} = ...`"),
    };
    let remark = match key {
        "nodes" => ", or with a number for each kind of node that `list MODE` shows",
        "workload" | "mix" => ", with operations that `list MODE` shows",
        _ => "",
    };
    format!("add it, as in `{key} = {example}`{remark}")
}

/// Message and correction for a character that looks like another one, as word processors and web pages put it there.
fn lookalike(c: char) -> Option<(String, &'static str)> {
    let code = u32::from(c);
    let (what, help) = match c {
        '\u{201c}'..='\u{201f}' | '\u{ab}' | '\u{bb}' | '\u{2018}'..='\u{201b}' => {
            (format!("`{c}` is a typographic quotation mark"), "write \"")
        }
        '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}' | '\u{ad}' => (
            format!("here is an invisible character, U+{code:04X}"),
            "delete it",
        ),
        _ if c.is_whitespace() && !c.is_ascii() => (
            format!("here is a special space, U+{code:04X}"),
            "write an ordinary space",
        ),
        _ if c.is_control() && !c.is_whitespace() => (
            format!("here is a control character, U+{code:04X}"),
            "delete it",
        ),
        _ => return None,
    };
    Some((what, help))
}

/// Correction for a key that is known, but not in this table.
fn misplaced(name: &str, known_here: &[String]) -> Option<String> {
    let docs = SchemaDocs::common();
    let is_here = known_here.iter().any(|known| known == name);
    let is_of_file = docs.keys(docs.root()).iter().any(|key| key.name == name);
    let is_fault = known_here.iter().any(|known| known == "partition");
    match name {
        "restart" | "kill" | "reboot" if is_fault => Some(
            "a process that goes down and is restarted is `crash`, a machine `power_loss`, all in turn `rolling`".into(),
        ),
        _ if is_here || !is_of_file => None,
        "duration" if is_fault => Some("the duration of a fault is `for`".into()),
        "duration" if known_here.iter().any(|known| known == "for") => Some("write `for`".into()),
        _ if known_here.is_empty() => Some(format!("write `{name}` above the first [table]")),
        _ => Some(format!(
            "known here: {}. If `{name}` is for the whole file, write it above the first [table]",
            known_here.join(", ")
        )),
    }
}

/// Key whose value begins here.
fn key_before(text: &str, place: usize) -> Option<&str> {
    let before = text.get(..place)?.trim_end().strip_suffix('=')?.trim_end();
    let begins = before.rfind(|c: char| !c.is_alphanumeric() && c != '_' && c != '-');
    before.get(begins.map_or(0, |other| other + 1)..)
}

/// Parts of serde's message "unknown field `x`, expected one of `a`, `b`".
fn unknown_name(message: &str) -> Option<(String, Vec<String>)> {
    let prefixes = ["unknown field `", "unknown variant `"];
    let mut rest = prefixes
        .iter()
        .filter_map(|prefix| message.strip_prefix(prefix));
    let rest = rest.next()?;
    let (name, rest) = rest.split_once('`')?;
    let known = rest
        .split('`')
        .skip(1)
        .step_by(2)
        .map(str::to_owned)
        .collect();
    Some((name.to_owned(), known))
}
