//! Interpolation and files of variables, as the Compose specification defines them.

use std::collections::BTreeMap;

use super::budget::{Budget, DEEPEST};
use crate::text::printable;

/// Finds the value of a variable.
pub(super) type Lookup<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Where the values come from, and what bounds their growth.
pub(super) type Context<'a> = (Lookup<'a>, &'a Budget);

/// What is wrong with a text that has variables.
#[derive(PartialEq, Debug)]
pub(super) enum Mistake {
    /// The variable with this name is needed, for this reason.
    Unset(String, String),
    /// This stands between the braces.
    Malformed(String),
    /// The remedy, which quotes nothing.
    Other(&'static str),
}

const FORMS: &str = "write `${NAME}`, `${NAME:-default}`, or `$$` for a dollar";

impl Mistake {
    /// What would be right, with the wrong part of the text.
    pub(super) fn explained(self) -> String {
        match self {
            Mistake::Unset(name, why) => format!(
                "set the variable {name}, here or in `.env`: {}",
                printable(why, 200)
            ),
            Mistake::Malformed(text) => {
                format!("`${{{}}}` is no variable: {FORMS}", printable(text, 80))
            }
            Mistake::Other(help) => help.to_owned(),
        }
    }

    /// The same for a text that may be a password, of which even the name of a variable would be a part.
    fn concealed(self) -> &'static str {
        match self {
            Mistake::Unset(..) => {
                "set the variable that its value needs, in your shell or on an earlier line"
            }
            Mistake::Malformed(_) => FORMS,
            Mistake::Other(help) => help,
        }
    }
}

fn value_of(name: &str, (lookup, budget): Context<'_>) -> Result<Option<String>, Mistake> {
    let value = lookup(name);
    let spent = budget.spend(value.as_ref().map_or(0, String::len));
    spent.map_err(Mistake::Other).and(Ok(value))
}

/// The name at the beginning of a text, and the rest.
pub(super) fn split_name(text: &str) -> (&str, &str) {
    let is_other = |letter: char| !letter.is_ascii_alphanumeric() && letter != '_';
    let is_name = !text.starts_with(|letter: char| letter.is_ascii_digit());
    text.split_at(if is_name {
        text.find(is_other).unwrap_or(text.len())
    } else {
        0
    })
}

/// The text up to the brace that closes an open one, or else up to the last brace, and what follows that.
fn split_braces(text: &str) -> Option<(&str, &str)> {
    let mut depth = 0;
    let end = text.find(|letter| {
        depth += i32::from(letter == '{') - i32::from(letter == '}');
        depth < 0
    });
    let end = end.or_else(|| text.rfind('}'))?;
    Some((&text[..end], &text[end + 1..]))
}

/// The value of what stands between `${` and `}`.
fn substitute(expression: &str, context: Context<'_>, depth: usize) -> Result<String, Mistake> {
    let (name, rest) = split_name(expression);
    let (rest, needs_text) = rest
        .strip_prefix(':')
        .map_or((rest, false), |rest| (rest, true));
    let value = value_of(name, context)?.filter(|value| !needs_text || !value.is_empty());
    match (rest.split_at_checked(1).filter(|_| !name.is_empty()), value) {
        (None, value) if expression == name && !name.is_empty() => Ok(value.unwrap_or_default()),
        (Some(("-" | "?", _)), Some(value)) => Ok(value),
        (Some(("-", other)), None) | (Some(("+", other)), Some(_)) => {
            replace(other, context, depth + 1)
        }
        (Some(("+", _)), None) => Ok(String::new()),
        (Some(("?", why)), None) => Err(Mistake::Unset(name.to_owned(), why.to_owned())),
        _ => Err(Mistake::Malformed(expression.to_owned())),
    }
}

/// Replaces the variables in a text.
pub(super) fn interpolate(text: &str, context: Context<'_>) -> Result<String, Mistake> {
    replace(text, context, 0)
}

/// The same within so many other variables.
fn replace(mut text: &str, context: Context<'_>, depth: usize) -> Result<String, Mistake> {
    (depth <= DEEPEST).ok_or(Mistake::Other("nest at most 64 variables in each other"))?;
    context.1.spend(text.len()).map_err(Mistake::Other)?;
    let mut result = String::new();
    while let Some((before, rest)) = text.split_once('$') {
        let (value, rest) = match (rest.strip_prefix('{'), split_name(rest)) {
            (Some(inner), _) => {
                let (expression, rest) = split_braces(inner).ok_or(Mistake::Other(
                    "close `${` with `}`, or write `$$` for a dollar",
                ))?;
                (substitute(expression, context, depth)?, rest)
            }
            (None, ("", _)) => ("$".to_owned(), rest.strip_prefix('$').unwrap_or(rest)),
            (None, (name, rest)) => (value_of(name, context)?.unwrap_or_default(), rest),
        };
        result.extend([before, &value]);
        text = rest;
    }
    Ok(result + text)
}

/// The text up to the closing quote, with its escapes replaced, and what follows that.
fn unquote(text: &str, quote: char) -> Option<(String, &str)> {
    let (mut value, mut letters) = (String::new(), text.chars());
    loop {
        match (letters.next()?, quote) {
            (letter, _) if letter == quote => return Some((value, letters.as_str())),
            ('\\', _) => match (letters.next()?, quote) {
                (letter, _) if letter == quote => value.push(quote),
                ('n', '"') => value.push('\n'),
                ('r', '"') => value.push('\r'),
                ('t', '"') => value.push('\t'),
                ('a', '"') => value.push('\x07'),
                ('b', '"') => value.push('\x08'),
                ('f', '"') => value.push('\x0c'),
                ('v', '"') => value.push('\x0b'),
                ('\\', '"') => value.push('\\'),
                ('$', '"') => value.push_str("$$"),
                (letter, _) => value.extend(['\\', letter]),
            },
            (letter, _) => value.push(letter),
        }
    }
}

/// Adds the variables of a file such as `.env`. The error has an offset, and what would be right, which quotes nothing of the file.
pub(super) fn read_file(
    text: &str,
    (lookup, budget): Context<'_>,
    variables: &mut BTreeMap<String, String>,
) -> Result<(), (usize, &'static str)> {
    let mut rest = text.trim_start();
    while !rest.is_empty() {
        let offset = text.len() - rest.len();
        let line = rest.lines().next().unwrap_or_default();
        // Many quoted values on one line make it be read again for each.
        budget.spend(line.len()).map_err(|help| (offset, help))?;
        let end = line.find(['=', ':']);
        let name = line[..end.unwrap_or(line.len())]
            .trim_start_matches("export ")
            .trim();
        let mut next = &rest[line.len()..];
        if !line.starts_with('#') {
            let known = |name: &str| lookup(name).or_else(|| variables.get(name).cloned());
            let value = match end.map(|end| (line[end + 1..].trim(), rest[end + 1..].trim_start()))
            {
                _ if name.is_empty() || name.contains(char::is_whitespace) => {
                    Err(Mistake::Other("write NAME=value"))
                }
                None => value_of(name, (lookup, budget)),
                Some((written, quoted))
                    if let Some(quote @ ('"' | '\'')) = written.chars().next() =>
                {
                    let (value, after) =
                        unquote(&quoted[1..], quote).ok_or((offset, "close the quote"))?;
                    next = after;
                    if quote == '"' {
                        interpolate(&value, (&known, budget)).map(Some)
                    } else {
                        Ok(Some(value))
                    }
                }
                Some((written, _)) => interpolate(
                    written.split(" #").next().unwrap_or_default().trim_end(),
                    (&known, budget),
                )
                .map(Some),
            };
            variables.extend(
                value
                    .map_err(|mistake| (offset, mistake.concealed()))?
                    .map(|value| (name.to_owned(), value)),
            );
        }
        rest = next.trim_start();
    }
    Ok(())
}

/// The variables of a file with `format: raw`, whose values are all that follows the `=`.
pub(super) fn read_raw_file(text: &str, lookup: Lookup<'_>) -> Vec<(String, String)> {
    let lines = text.lines().map(str::trim_start);
    let variable = |line: &str| match line.split_once('=') {
        Some((name, value)) => Some((name.to_owned(), value.to_owned())),
        None => Some((line.to_owned(), lookup(line)?)),
    };
    lines
        .filter(|line| !line.starts_with('#'))
        .filter_map(variable)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lookup(name: &str) -> Option<String> {
        [("A", "1"), ("EMPTY", "")]
            .iter()
            .find(|known| known.0 == name)
            .map(|known| known.1.to_owned())
    }

    #[test]
    fn each_form_of_a_variable_is_replaced() {
        for (text, expected) in [
            ("$A ${A}x $B.", "1 1x ."),
            ("$$A $ $1 5$", "$A $ $1 5$"),
            ("${EMPTY:-d} ${EMPTY-d} ${B-d}", "d  d"),
            ("${B:-${C:-{$A}}}", "{1}"),
            ("${A:+y}${EMPTY:+n}${EMPTY+y}${A:?no}", "yy1"),
        ] {
            assert_eq!(
                interpolate(text, (&lookup, &Budget::default())).as_deref(),
                Ok(expected)
            );
        }
        for text in ["${B:?why}", "${A", "${}", "${A:1}", "${Aé}"] {
            assert!(
                interpolate(text, (&lookup, &Budget::default())).is_err(),
                "{text}"
            );
        }
    }

    #[test]
    fn file_has_comments_quotes_and_earlier_variables() {
        let (text, mut found) = (
            "# c\r\nexport B = x y # c\r\nC='$B #'\nD=\"$B\\n\\$\n\" # c\nA\nE=\nF=a#b",
            BTreeMap::new(),
        );
        read_file(text, (&lookup, &Budget::default()), &mut found).unwrap();
        let values = Vec::from_iter(found.values().map(String::as_str));
        assert_eq!(values, ["1", "x y", "$B #", "x y\n$\n", "", "a#b"]);
        assert_eq!(
            read_file("A=1\nB='x", (&lookup, &Budget::default()), &mut found)
                .unwrap_err()
                .0,
            4
        );
    }
}
