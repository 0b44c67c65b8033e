//! Settings that are the same in all scenarios of a sweep.

use std::fmt;

use netsplit_format::source::key;
use toml::{Table, Value};

/// Settings that take the place of the generator's choices.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Overrides<'a> {
    /// Bug that is injected into every server.
    pub bug: Option<&'a str>,
    /// Lines of `[options]`, as [`parse_options`] returns them.
    pub options: &'a [String],
}

impl<'a> Overrides<'a> {
    /// Overrides without options.
    pub fn with_bug(bug: Option<&'a str>) -> Overrides<'a> {
        Overrides { bug, options: &[] }
    }

    /// Whether these lines of `[options]` give another value to an overridden key.
    pub(super) fn contradict(self, lines: &[&str]) -> bool {
        let differs =
            |fixed: Setting| settings(lines).any(|other| other.overlaps(&fixed) && other != fixed);
        settings(self.options).any(differs)
    }

    /// Text of `[options]`: the generated lines without the overridden keys, and then the overrides.
    pub(super) fn apply(self, lines: &[&str]) -> String {
        let generated = lines.join("\n");
        if self.options.is_empty() {
            return generated;
        }
        // Invalid text stays, so that the reader of the scenario reports it.
        let Some(mut kept) = flatten(&generated) else {
            return generated;
        };
        for fixed in settings(self.options) {
            kept.retain(|other| !other.overlaps(&fixed));
        }
        let kept = kept.iter().map(Setting::to_string);
        let all: Vec<String> = kept.chain(self.options.iter().cloned()).collect();
        all.join("\n")
    }
}

/// Suffix for the name of a mode, as in ` with bug stale_reads, window = 1`. It is empty without overrides.
impl fmt::Display for Overrides<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let bug = self.bug.map(|bug| format!("bug {bug}"));
        for (index, setting) in bug.iter().chain(self.options).enumerate() {
            write!(f, "{} {setting}", if index == 0 { " with" } else { "," })?;
        }
        Ok(())
    }
}

/// Converts arguments of the form `KEY=VALUE` to lines of `[options]`, sorted by key. A string needs no quotes.
///
/// # Errors
/// If an argument has another form, or a key is set twice.
pub fn parse_options(arguments: &[String]) -> Result<Vec<String>, String> {
    let mut all = Vec::new();
    for argument in arguments {
        let as_string = || {
            let (name, text) = argument.split_once('=')?;
            let is_bare =
                !text.trim().is_empty() && !text.trim().starts_with(['"', '\'', '[', '{']);
            flatten(&format!("{name} = {}", Value::from(text.trim()))).filter(|_| is_bare)
        };
        let parsed = flatten(argument).filter(|it| !it.is_empty());
        let parsed = parsed.or_else(as_string).filter(|it| !it.is_empty());
        all.extend(parsed.ok_or_else(|| {
            format!("`{argument}` is not KEY=VALUE, such as `retry=50ms` or `store.sizes=[1, 2]`")
        })?);
    }
    all.sort_by(|one, other| one.path.cmp(&other.path));
    match all.windows(2).find(|pair| pair[0].overlaps(&pair[1])) {
        Some(pair) => Err(format!(
            "`{}` and `{}` set the same key; keep one",
            pair[0], pair[1]
        )),
        None => Ok(all.iter().map(Setting::to_string).collect()),
    }
}

/// A dotted key and its value. Unlike an inline table, it can stand beside other keys of its table.
#[derive(PartialEq)]
struct Setting {
    path: Vec<String>,
    value: Value,
}

impl Setting {
    fn overlaps(&self, other: &Setting) -> bool {
        self.path.starts_with(&other.path) || other.path.starts_with(&self.path)
    }
}

impl fmt::Display for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let path: Vec<String> = self.path.iter().map(|name| key(name)).collect();
        write!(f, "{} = {}", path.join("."), self.value)
    }
}

fn settings(lines: &[impl AsRef<str>]) -> impl Iterator<Item = Setting> {
    lines.iter().filter_map(|it| flatten(it.as_ref())).flatten()
}

/// The settings of a TOML text, if it is valid.
fn flatten(text: &str) -> Option<Vec<Setting>> {
    fn walk(table: Table, parent: &[String], all: &mut Vec<Setting>) {
        for (name, value) in table {
            let path = [parent, &[name]].concat();
            match value {
                Value::Table(inner) if !inner.is_empty() => walk(inner, &path, all),
                value => all.push(Setting { path, value }),
            }
        }
    }
    let mut all = Vec::new();
    walk(text.parse().ok()?, &[], &mut all);
    Some(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(arguments: &[&str]) -> Result<Vec<String>, String> {
        let arguments: Vec<String> = arguments.iter().map(ToString::to_string).collect();
        parse_options(&arguments)
    }

    #[test]
    fn arguments_give_the_same_lines_in_any_order_and_notation() {
        let lines = ["a.b = \"5ms\"", "a.c = [1, 2]", "on = true"];
        for arguments in [
            &lines[..],
            &["on=true", "a.c=[1,2]", "a.b=5ms"],
            &["a={ c = [1, 2], b = '5ms' }", " on = true"],
        ] {
            assert_eq!(parse(arguments).unwrap(), lines);
        }
    }

    #[test]
    fn malformed_and_repeated_arguments_are_refused() {
        for wrong in ["", "a", "a=", "=1", "a=[1", "a=\"b", "#a=1"] {
            assert!(parse(&[wrong]).unwrap_err().contains("KEY=VALUE"));
        }
        for second in ["a.b=2", "a=2"] {
            assert!(parse(&["a.b=1", second]).unwrap_err().contains("same key"));
        }
    }

    #[test]
    fn override_replaces_one_key_of_an_inline_table() {
        let options = &parse(&["a.b=9"]).unwrap();
        let overrides = Overrides { bug: None, options };
        let generated = ["a = { b = 1, c = 2 }", "b = 3"];
        assert_eq!(overrides.apply(&generated), "a.c = 2\nb = 3\na.b = 9");
        assert!(overrides.contradict(&generated));
        assert!(!overrides.contradict(&["a = { b = 9, c = 2 }", "b = 3"]));
    }
}
