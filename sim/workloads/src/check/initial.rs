//! Initial values of registers: those that the user gives, and those that a history suggests.

use std::convert::Infallible;
use std::str::FromStr;

use netsplit::plural::counted;
use netsplit_checkers::Findings;
use netsplit_format::source::{ScenarioError, Source, shell_word};
use netsplit_histories::short;

/// The number of keys that a suggestion names.
const MAX_SUGGESTED: usize = 3;

/// A value that registers held before the history, as in `0`, or in `KEY=0` for one key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct InitialValue {
    key: Option<String>,
    value: String,
}

impl InitialValue {
    /// Says that all keys were absent.
    pub(crate) fn nil() -> InitialValue {
        InitialValue {
            key: None,
            value: "nil".to_owned(),
        }
    }

    /// The key, unless the value is that of all keys, and the value.
    pub(crate) fn parts(&self) -> (Option<&str>, &str) {
        (self.key.as_deref(), &self.value)
    }
}

impl FromStr for InitialValue {
    type Err = Infallible;

    /// A value in quotes has no key, whatever it contains.
    fn from_str(text: &str) -> Result<InitialValue, Infallible> {
        let key = text.split_once('=').filter(|_| !text.starts_with('"'));
        Ok(match key {
            Some((key, value)) => InitialValue {
                key: Some(key.to_owned()),
                value: value.to_owned(),
            },
            None => InitialValue {
                key: None,
                value: text.to_owned(),
            },
        })
    }
}

/// The given value of each key. A value for one key takes precedence.
pub(crate) fn by_key<'i>(
    source: &Source,
    initial: &'i [InitialValue],
    keys: &[(String, Vec<usize>)],
) -> Result<Vec<Option<&'i str>>, ScenarioError> {
    let is_about = |given: &str, key: &str| given == key || given == unquoted(key);
    for given in initial.iter().filter_map(|one| one.key.as_deref()) {
        if !keys.iter().any(|(key, _)| is_about(given, key)) {
            let known = keys
                .iter()
                .map(|(key, _)| unquoted(key))
                .filter(|key| !key.is_empty());
            let what = "key of this history";
            return Err(ScenarioError::unknown(
                source,
                None,
                what,
                given,
                known.take(20),
            ));
        }
    }
    let value = |(key, _): &(String, Vec<usize>)| {
        let own =
            |one: &&InitialValue| one.key.as_deref().is_some_and(|given| is_about(given, key));
        let common = || initial.iter().rfind(|one| one.key.is_none());
        let one = initial.iter().rfind(own).or_else(common);
        one.map(|one| &*one.value)
    };
    Ok(keys.iter().map(value).collect())
}

/// Withdraws the anomalies of a history that holds if these keys began with these values. An empty key stands for all.
pub(crate) fn withdraw(findings: &mut Findings, suggested: &[(&str, &str)]) {
    findings.anomalies.clear();
    findings.lacks_evidence = false;
    findings.unknown = Some(doubt(suggested, false));
}

/// The hint for a key whose first violation this initial value would explain, and a later one not.
pub(crate) fn partial_hint(key: &str, value: &str) -> String {
    format!(
        "If the key held {} at first, this violation is none, but a later one remains: check it with {}",
        short(value),
        option(key, value)
    )
}

/// Why the result is unknown for a history that holds only if these keys began with these values. There is at least one. `is_common` tells
/// that the first value suits all keys.
pub(crate) fn doubt(suggested: &[(&str, &str)], is_common: bool) -> String {
    let options = match is_common {
        true => vec![option("", suggested[0].1)],
        false => {
            Vec::from_iter((suggested.iter().take(MAX_SUGGESTED)).map(|it| option(it.0, it.1)))
        }
    };
    let more = match suggested.len() - options.len() {
        more if more > 0 && !is_common => format!(", and so for {}", counted(more, "more key")),
        _ => String::new(),
    };
    format!(
        "only the initial value decides: check it with {}{more}, which explains it, or with --initial nil if nothing was there at first",
        options.join(" ")
    )
}

/// The option as it is written in a shell. An empty key stands for all keys.
fn option(key: &str, value: &str) -> String {
    let word = match key {
        "" => unquoted(value).to_owned(),
        _ => format!("{}={}", unquoted(key), unquoted(value)),
    };
    format!("--initial {}", shell_word(&word))
}

fn unquoted(text: &str) -> &str {
    let inner = text
        .strip_prefix('"')
        .and_then(|text| text.strip_suffix('"'));
    inner.unwrap_or(text)
}
