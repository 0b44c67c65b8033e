//! Search for few changes of the options with which a mode gives a guarantee again, or survives a fault.
//!
//! It first finds the options that have to return to their defaults. But a user has chosen their values on purpose, so it then tries
//! to do with less: the least value of the option that is enough, or a longer timeout elsewhere that suits it.

use netsplit::{Span, SpanRange};
use serde_json::Value;

/// Whether the mode gives the guarantee with these options; given whether it also has to accept them.
pub(super) type Restores<'a> = &'a dyn Fn(&Value, bool) -> bool;

/// Factors by which an option is raised on trial. Small ones come first, since a mode can refuse large values.
const FACTORS: [u64; 4] = [2, 16, 1 << 10, 1 << 20];

/// Another value for an option.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct Change {
    /// Name of the option, behind those of its tables.
    path: Vec<String>,
    from: Value,
    to: Value,
    /// Whether `to` is the least value that is enough.
    is_least: bool,
}

impl Change {
    /// Name of the option, with a dot behind each table that it stands in.
    pub(super) fn name(&self) -> String {
        self.path.join(".")
    }

    /// The value that is in the way, as a clause.
    pub(super) fn cause(&self) -> String {
        let (name, from, to) = (self.name(), plain(&self.from), plain(&self.to));
        match (&self.from, self.is_least) {
            (Value::Null, _) => format!("`{name}` is not set"),
            (Value::String(_), true) => format!("`{name}` ({from}) is shorter than {to}"),
            (_, true) => format!("`{name}` ({from}) is less than {to}"),
            (_, false) => format!("`{name}` is {from}"),
        }
    }

    /// The line for `[options]`; `None` if the option has to be left out.
    pub(super) fn line(&self) -> Option<String> {
        (!self.to.is_null()).then(|| format!("{} = {}", self.name(), written(&self.to)))
    }
}

/// The values that are in the way, as a clause.
pub(super) fn causes(remedy: &[Change]) -> String {
    list(remedy.iter().map(Change::cause))
}

/// Sentences that say what to write under `[options]`, each behind a space.
pub(super) fn advice(remedy: &[Change]) -> String {
    let quoted = |it| format!("`{it}`");
    let set = list(remedy.iter().filter_map(Change::line).map(quoted));
    let removed = remedy.iter().filter(|it| it.line().is_none());
    let removed = list(removed.map(Change::name).map(quoted));
    let sentences = [("Set", set), ("Remove", removed)].into_iter();
    let needed = sentences.filter(|(_, items)| !items.is_empty());
    needed.fold(String::new(), |text, (verb, items)| {
        format!("{text} {verb} {items}.")
    })
}

/// Joins items as in "a, b and c".
pub(super) fn list(items: impl Iterator<Item = String>) -> String {
    let mut items: Vec<String> = items.collect();
    let last = items.pop().unwrap_or_default();
    if items.is_empty() {
        last
    } else {
        format!("{} and {last}", items.join(", "))
    }
}

/// A value as TOML, in one line.
fn written(value: &Value) -> String {
    let items: Vec<String> = match value {
        Value::Array(all) => all.iter().map(written).collect(),
        Value::Object(all) => {
            let set = all.iter().filter(|(_, it)| !it.is_null());
            set.map(|(key, it)| format!("{key:?} = {}", written(it)))
                .collect()
        }
        _ => return value.to_string(),
    };
    if value.is_array() {
        format!("[{}]", items.join(", "))
    } else {
        format!("{{ {} }}", items.join(", "))
    }
}

/// A value for a sentence, in which times have no quotes.
fn plain(value: &Value) -> String {
    match value.as_str() {
        Some(text) if text.parse::<SpanRange>().is_ok() => text.to_owned(),
        _ => written(value),
    }
}

/// Changes with which the mode accepts the options and gives the guarantee; empty if none are found.
pub(super) fn find(options: &Value, defaults: &Value, restores: Restores<'_>) -> Vec<Change> {
    let mut resets = Vec::new();
    add_resets(options, defaults, &mut Vec::new(), &mut resets);
    // Options that limit each other cannot change one at a time, so the first search may pass through invalid ones.
    let found = [false, true].into_iter().find_map(|must_be_valid| {
        let search = Search {
            options,
            resets: &resets,
            restores: &|it| restores(it, must_be_valid),
        };
        let changes = search.run();
        restores(&changed(options, &changes), true).then_some(changes)
    });
    found.unwrap_or_default()
}

/// Adds a change to the default for each option, also if it has that value already.
fn add_resets(options: &Value, defaults: &Value, path: &mut Vec<String>, all: &mut Vec<Change>) {
    match (options, defaults) {
        // Tables with other keys are maps, or variants of an enum, and change as a whole.
        (Value::Object(ours), Value::Object(theirs)) if ours.keys().eq(theirs.keys()) => {
            for ((key, ours), theirs) in ours.iter().zip(theirs.values()) {
                path.push(key.clone());
                add_resets(ours, theirs, path, all);
                path.pop();
            }
        }
        _ if path.is_empty() => {}
        _ => all.push(Change {
            path: path.clone(),
            from: options.clone(),
            to: defaults.clone(),
            is_least: false,
        }),
    }
}

fn changed<'a>(options: &Value, changes: impl IntoIterator<Item = &'a Change>) -> Value {
    let mut options = options.clone();
    for change in changes {
        let place = change
            .path
            .iter()
            .fold(&mut options, |it, key| &mut it[key]);
        *place = change.to.clone();
    }
    options
}

struct Search<'a> {
    options: &'a Value,
    resets: &'a [Change],
    restores: &'a dyn Fn(&Value) -> bool,
}

impl Search<'_> {
    fn is_enough(&self, changes: &[Change], another: Option<&Change>) -> bool {
        (self.restores)(&changed(self.options, changes.iter().chain(another)))
    }

    fn run(&self) -> Vec<Change> {
        let differing = self.resets.iter().filter(|it| it.from != it.to);
        let mut changes = self.without_needless(differing.cloned().collect());
        for index in 0..changes.len() {
            let reset = changes.remove(index);
            let is_time = |it: &Change| it.from.is_string() && plain(&it.from) != written(&it.from);
            let is_free = |it: &&Change| changes.iter().all(|other| other.path != it.path);
            let timeouts = self.resets.iter().filter(is_free);
            let timeouts = timeouts.filter(|it| is_time(&reset) && is_time(it));
            let mut candidates = std::iter::once(&reset).chain(timeouts);
            let raised = candidates.find_map(|it| self.raise(&changes, it));
            changes.insert(index, raised.unwrap_or(reset));
        }
        self.without_needless(changes)
    }

    fn without_needless(&self, mut changes: Vec<Change>) -> Vec<Change> {
        for index in (0..changes.len()).rev() {
            let change = changes.remove(index);
            if !self.is_enough(&changes, None) {
                changes.insert(index, change);
            }
        }
        changes
    }

    /// The least value of a number or a time that is enough together with the other changes. Times are whole milliseconds.
    fn raise(&self, others: &[Change], option: &Change) -> Option<Change> {
        // A range such as `1s..2s` is not raised.
        let span = option.from.as_str().and_then(|it| it.parse::<Span>().ok());
        let millis = span.map(|it| it.as_nanos() / 1_000_000);
        let mut low = millis.or(option.from.as_u64())?;
        let time = |millis: u64| Span::nanos(millis.saturating_mul(1_000_000)).to_string();
        let with = |number: u64| Change {
            to: span.map_or(number.into(), |_| time(number).into()),
            is_least: true,
            ..option.clone()
        };
        let is_enough = |number: &u64| self.is_enough(others, Some(&with(*number)));
        let trials = FACTORS.map(|factor| low.max(1).saturating_mul(factor));
        let mut high = trials.into_iter().find(is_enough)?;
        while high - low > 1 {
            let middle = low.midpoint(high);
            *(if is_enough(&middle) {
                &mut high
            } else {
                &mut low
            }) = middle;
        }
        Some(with(high))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn lines(options: &Value, defaults: &Value, restores: Restores<'_>) -> Vec<String> {
        let line = |it: &Change| it.line().unwrap_or(format!("no {}", it.name()));
        find(options, defaults, restores).iter().map(line).collect()
    }

    #[test]
    fn only_needed_options_change_and_numbers_no_more_than_needed() {
        let defaults = json!({ "a": { "size": 64, "on": true }, "b": 1, "c": null });
        let options = json!({ "a": { "size": 2, "on": false }, "b": 7, "c": 3 });
        let restores = |it: &Value, _| {
            it["a"]["size"].as_u64() >= Some(10) && it["a"]["on"] == true && it["c"].is_null()
        };
        let mut found = lines(&options, &defaults, &restores);
        found.sort();
        assert_eq!(found, ["a.on = true", "a.size = 10", "no c"]);
    }

    #[test]
    fn remedy_is_valid() {
        let number = |it: &Value, key: &str| it[key].as_u64().unwrap();
        let restores = |it: &Value, must_be_valid: bool| {
            number(it, "high") <= 5 && (!must_be_valid || number(it, "low") < number(it, "high"))
        };
        let (options, defaults) = (
            json!({ "high": 9, "low": 8 }),
            json!({ "high": 5, "low": 1 }),
        );
        assert_eq!(
            lines(&options, &defaults, &restores),
            ["high = 5", "low = 1"]
        );
    }

    #[test]
    fn variant_of_an_enum_changes_as_a_whole() {
        let defaults = json!({ "reads": { "quorum": { "of": [1, 2] } } });
        let options = json!({ "reads": { "local": {} } });
        assert_eq!(
            lines(&options, &defaults, &|it, _| *it == defaults),
            [r#"reads = { "quorum" = { "of" = [1, 2] } }"#]
        );
    }
}
