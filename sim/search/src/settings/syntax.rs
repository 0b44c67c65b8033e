//! Keys and values on the command line: TOML, in which strings need no quotes.

use toml::{Table, Value};

/// Deepest nesting of lists and tables.
const MOST_DEPTH: usize = 16;

/// Parts of a text between the separators that are outside of brackets, braces and quotes.
pub(super) fn split(text: &str, separator: char) -> Result<Vec<&str>, String> {
    let (mut parts, mut start, mut open) = (Vec::new(), 0, Vec::new());
    let mut chars = text.char_indices();
    while let Some((at, c)) = chars.next() {
        match (open.last(), c) {
            (Some(end), _) if *end == c => drop(open.pop()),
            (Some('"'), '\\') => drop(chars.next()),
            (Some('"' | '\''), _) => {}
            (_, '"' | '\'') => open.push(c),
            (_, '[') => open.push(']'),
            (_, '{') => open.push('}'),
            (_, ']' | '}') => return Err(format!("`{c}` closes nothing")),
            (None, _) if c == separator => {
                parts.push(text[start..at].trim());
                start = at + 1;
            }
            _ => {}
        }
        if open.len() > MOST_DEPTH {
            return Err(format!("more than {MOST_DEPTH} brackets are open"));
        }
    }
    parts.push(text[start..].trim());
    match open.last() {
        Some(end) => Err(format!("a closing `{end}` is missing")),
        None => Ok(parts),
    }
}

/// Names in a dotted key. There is at least one.
pub(super) fn path(key: &str) -> Result<Vec<String>, String> {
    let is_bare = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '-';
    let name = |text: &str| match text.parse() {
        _ if !text.is_empty() && text.chars().all(is_bare) => Some(text.to_owned()),
        Ok(Value::String(name)) => Some(name),
        _ => None,
    };
    let names = split(key, '.')?.into_iter().map(name);
    let names: Option<Vec<String>> = names.collect();
    let names = names.filter(|names| names.len() <= MOST_DEPTH);
    names.ok_or_else(|| format!("`{key}` is not a key"))
}

/// A value. What is no number, boolean, list or table is a string.
pub(super) fn value(text: &str) -> Result<Value, String> {
    match text.parse() {
        Ok(Value::Datetime(_)) | Err(_) => {}
        Ok(value) => return Ok(value),
    }
    let between = |open, close| text.strip_prefix(open)?.strip_suffix(close);
    if let Some(items) = between('[', ']') {
        let items = split(items, ',')?.into_iter().map(value);
        return items.collect::<Result<_, _>>().map(Value::Array);
    }
    if let Some(members) = between('{', '}') {
        let mut table = Table::new();
        for member in split(members, ',')? {
            let pair = member.split_once('=');
            let (key, text) = pair.ok_or_else(|| format!("`{member}` is not KEY=VALUE"))?;
            let Ok([name]) = <[String; 1]>::try_from(path(key)?) else {
                return Err(format!("within braces, write `{key}` as nested tables"));
            };
            if table.insert(name, value(text.trim())?).is_some() {
                return Err(format!("`{key}` is there twice"));
            }
        }
        return Ok(Value::Table(table));
    }
    split(text, ',')?;
    match text.chars().next() {
        None => Err("a value is empty; `default` leaves a key out".into()),
        Some('"' | '\'' | '[' | '{') => Err(format!("`{text}` is not one value")),
        Some(_) => Ok(text.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commas_within_brackets_braces_and_quotes_separate_nothing() {
        let parts = split(r#"1, [a,b],{c=1,d=[2,3]},"e,\",]",'f,"'"#, ',').unwrap();
        assert_eq!(
            parts,
            ["1", "[a,b]", "{c=1,d=[2,3]}", r#""e,\",]""#, r#"'f,"'"#]
        );
    }

    #[test]
    fn strings_need_no_quotes() {
        for (short, toml) in [
            ("150ms..300ms", "'150ms..300ms'"),
            ("0..4", "'0..4'"),
            ("0.5", "0.5"),
            ("'3'", "'3'"),
            ("[[n1,n2], others]", "[['n1', 'n2'], 'others']"),
            ("{wan={base=40ms}, n=1}", "{ wan.base = '40ms', n = 1 }"),
        ] {
            assert_eq!(value(short).unwrap(), toml.parse().unwrap(), "{short}");
        }
    }

    #[test]
    fn broken_values_are_refused() {
        let deep = "[".repeat(100_000) + &"]".repeat(100_000);
        for text in ["", "[a", "a]", "'a", "{a}", "[a][b]", "{a=b,a=c}", &deep] {
            assert!(value(text).is_err(), "{text}");
        }
    }
}
