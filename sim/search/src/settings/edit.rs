//! Change of one key in the text of a scenario. Comments stay, and as far as possible each line keeps its number, since errors and
//! warnings name lines of the user's file.

use netsplit_format::source::key;
use netsplit_testbed::scenario::document::Document;
use netsplit_testbed::scenario::{ScenarioError, Source};
use toml::Value;
use toml::de::{DeTable, DeValue};

/// Text of a scenario with a value at a path, or without that key. A number in the path is a position in a list.
pub(super) fn with(
    source: &Source,
    path: &[String],
    value: Option<&Value>,
) -> Result<String, ScenarioError> {
    // As in a sweep, a table of options changes only the keys that it names.
    if let Some(Value::Table(table)) = value.filter(|_| path[0] == "options") {
        let mut source = source.clone();
        for (name, value) in table {
            let path = [path, std::slice::from_ref(name)].concat();
            source.text = with(&source, &path, Some(value))?;
        }
        return Ok(source.text);
    }
    let mut wanted = Document::read(source)?;
    let names = Vec::from_iter(path.iter().map(String::as_str));
    wanted
        .try_set(&names, value.cloned())
        .map_err(|(why, help)| ScenarioError::new(source, None, why).help(help))?;
    let is_right = |text: &String| {
        Document::read(&Source::new("", text.clone())).is_ok_and(|read| read == wanted)
    };
    let edited = [
        Some(source.text.clone()),
        in_place(&source.text, path, value),
    ];
    let edited = edited.into_iter().flatten().find(is_right);
    Ok(edited.unwrap_or_else(|| wanted.write("")))
}

/// The smallest edit that is right for the usual layouts of a file. The caller checks it.
fn in_place(text: &str, path: &[String], value: Option<&Value>) -> Option<String> {
    let root = DeValue::Table(DeTable::parse(text).ok()?.into_inner());
    let (mut found, mut place, mut depth) = (&root, 0..0, 0);
    while let Some(child) = path.get(depth).and_then(|name| match found {
        DeValue::Table(table) => table.get(name.as_str()),
        DeValue::Array(items) => items.get(name.parse::<usize>().ok()?),
        _ => None,
    }) {
        (found, place, depth) = (child.get_ref(), child.span(), depth + 1);
    }
    let (before, after) = (&text[..place.start], &text[place.end..]);
    let Some(value) = value else {
        let line = before.rfind('\n').map_or(0, |end| end + 1);
        return Some(format!("{}{after}", &text[..line]));
    };
    let names: Vec<String> = path[depth..].iter().map(|name| key(name)).collect();
    let (head, rest) = match &names[..] {
        [] => return Some(format!("{before}{value}{after}")),
        [table, below @ ..] if depth == 0 && !below.is_empty() => {
            return Some(format!(
                "{text}\n[{table}]\n{} = {value}\n",
                below.join(".")
            ));
        }
        _ if text[place.start..].starts_with('{') => {
            let (line, members) = (names.join("."), &text[place.start + 1..]);
            return Some(format!("{before}{{ {line} = {value},{members}"));
        }
        // A key of the top goes before the first table, and any other behind the header of its own.
        _ if depth == 0 => text.split_at(text.find("\n[").map_or(text.len(), |end| end + 1)),
        _ => text.split_at(place.end + after.find('\n')? + 1),
    };
    let line = format!("{} = {value}\n", names.join("."));
    // The new line takes the place of an empty one, if one is near.
    Some(match head.strip_suffix("\n\n") {
        Some(head) => format!("{head}\n{line}{rest}"),
        None => format!("{head}{line}{}", rest.replacen("\n\n", "\n", 1)),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str =
        "# Story.\nnodes = { a = 1 }\n\n[network]\nloss = 0.1\n\n[[fault]] # Here.\nfor = '1s'\n";

    fn edited(path: &str, value: Option<i64>) -> Result<String, ScenarioError> {
        let path: Vec<String> = path.split('.').map(str::to_owned).collect();
        let value = value.map(Value::from);
        with(&Source::new("a.toml", FILE), &path, value.as_ref())
    }

    #[test]
    fn edit_keeps_comments_and_the_line_of_a_fault() {
        for (path, value, expected) in [
            ("nodes", Some(3), "nodes = 3\n"),
            ("nodes.a", Some(3), "{ a = 3 }"),
            ("nodes.b", Some(3), "{ b = 3, a = 1 }"),
            ("zones", Some(3), "zones = 3\n[network]"),
            ("network.queue", Some(3), "[network]\nqueue = 3\n"),
            ("network.loss", None, "[network]\n\n"),
            ("options.a.b", Some(3), "[options]\na.b = 3\n"),
            ("options.a.b", None, FILE),
            ("fault.0.for", Some(3), "for = 3\n"),
        ] {
            let text = edited(path, value).unwrap();
            assert!(text.contains(expected), "{path}: {text}");
            assert_eq!(text.lines().nth(6), Some("[[fault]] # Here."), "{text}");
        }
    }

    #[test]
    fn path_through_a_value_or_beyond_a_list_is_refused() {
        for path in ["network.loss.a", "fault.1.for", "fault.for", "step.0.at"] {
            assert!(edited(path, Some(3)).is_err(), "{path}");
        }
    }
}
