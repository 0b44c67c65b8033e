//! Values of a history as they are written, with their positions. Those of a run have no position.

use std::borrow::Cow;
use std::fmt;
use std::ops::Range;

use crate::Datum;

/// The length above which the middle of a value is left out.
const MAX_VALUE_LENGTH: usize = 40;

/// A value, with its position in the file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Form<'a> {
    /// What it is.
    pub kind: FormKind<'a>,
    /// Its bytes in the text.
    pub at: Range<usize>,
}

/// The kind of a value. Tags are dropped: `#jepsen.history.Op{..}` is a map.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum FormKind<'a> {
    /// `nil`, or JSON's `null`.
    Nil,
    /// A number, a symbol or a character.
    Plain(&'a str),
    /// A whole number of a run. That of a file is [`FormKind::Plain`], since it can have any size.
    Int(i64),
    /// A keyword, without its colon.
    Keyword(&'a str),
    /// A keyword that has its namespace from the map around it, as in `#:a{:x 1}`: the namespace, and the name.
    Qualified(Box<(&'a str, &'a str)>),
    /// A string, without its quotes.
    Text(&'a str),
    /// A string of a run with a character that a file would escape.
    Unescaped(&'a str),
    /// A vector or a list.
    List(Box<[Form<'a>]>),
    /// A set.
    Set(Box<[Form<'a>]>),
    /// A map, in the order of the file.
    Map(Box<[(Form<'a>, Form<'a>)]>),
}

impl<'a> Form<'a> {
    /// A `nil` at a position where a value is missing.
    pub fn nil(at: Range<usize>) -> Form<'a> {
        let kind = FormKind::Nil;
        Form { kind, at }
    }

    /// A whole number of a run.
    pub(crate) fn int(number: i64) -> Form<'a> {
        let kind = FormKind::Int(number);
        Form { kind, at: 0..0 }
    }

    /// The name in a keyword, or in a string, which JSON uses instead.
    #[inline]
    pub fn name(&self) -> Option<&'a str> {
        match &self.kind {
            FormKind::Keyword(name) | FormKind::Text(name) | FormKind::Unescaped(name) => {
                Some(name)
            }
            FormKind::Qualified(parts) => Some(parts.1),
            _ => None,
        }
    }

    /// The entries of a map.
    #[inline]
    pub fn entries(&self) -> &[(Form<'a>, Form<'a>)] {
        match &self.kind {
            FormKind::Map(entries) => entries,
            _ => &[],
        }
    }

    /// The value under a key of a map. The key may be written in other letter case, as Go writes it, or with a colon.
    pub fn get(&self, key: &str) -> Option<&Form<'a>> {
        let entry = |is_same: fn(&str, &str) -> bool| {
            let mut entries = self.entries().iter();
            entries.find(|(known, _)| known.name().is_some_and(|known| is_same(known, key)))
        };
        let any_case = |known: &str, key: &str| bare(known).eq_ignore_ascii_case(key);
        let entry = entry(|known, key| known == key).or_else(|| entry(any_case));
        entry.map(|(_, value)| value)
    }

    /// The elements of a vector or a list.
    #[inline]
    pub fn elements(&self) -> &[Form<'a>] {
        match &self.kind {
            FormKind::List(elements) => elements,
            _ => &[],
        }
    }

    /// The elements of a vector of two.
    #[inline]
    pub fn pair(&self) -> Option<(&Form<'a>, &Form<'a>)> {
        match self.elements() {
            [one, other] => Some((one, other)),
            _ => None,
        }
    }

    /// Whether this is a list of steps such as `[:r 1 nil]`, as far as its first element shows.
    #[inline]
    pub fn is_steps(&self) -> bool {
        let head = self
            .elements()
            .first()
            .and_then(|step| step.elements().first());
        head.is_some_and(|head| head.name().is_some())
    }

    /// Whether this is `nil`.
    #[inline]
    pub fn is_nil(&self) -> bool {
        matches!(self.kind, FormKind::Nil)
    }
}

impl<'a> From<&'a Datum> for Form<'a> {
    fn from(datum: &'a Datum) -> Form<'a> {
        let needs_escape = |character: char| matches!(character, '"' | '\\' | ..' ');
        let kind = match datum {
            Datum::Nil => FormKind::Nil,
            Datum::Int(number) => FormKind::Int(*number),
            Datum::Plain(text) => FormKind::Plain(text),
            Datum::Keyword(name) => FormKind::Keyword(name),
            Datum::Text(text) if text.contains(needs_escape) => FormKind::Unescaped(text),
            Datum::Text(text) => FormKind::Text(text),
            Datum::List(elements) => FormKind::List(elements.iter().map(Form::from).collect()),
            Datum::Map(entries) => {
                let entries = entries.iter();
                FormKind::Map(
                    entries
                        .map(|(key, value)| (key.into(), value.into()))
                        .collect(),
                )
            }
        };
        Form { kind, at: 0..0 }
    }
}

/// The canonical form: equal values are written alike, whatever the order in a set or a map.
impl fmt::Display for Form<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let all = |forms: &[Form<'_>]| forms.iter().map(Form::to_string).collect::<Vec<_>>();
        match &self.kind {
            FormKind::Nil => f.write_str("nil"),
            FormKind::Plain(text) => f.write_str(text),
            FormKind::Int(number) => write!(f, "{number}"),
            FormKind::Keyword(name) => write!(f, ":{name}"),
            FormKind::Qualified(parts) => write!(f, ":{}/{}", parts.0, parts.1),
            FormKind::Text(text) => write!(f, "\"{}\"", with_canonical_escapes(text)),
            FormKind::Unescaped(text) => Datum::Text((*text).to_owned()).fmt(f),
            FormKind::List(forms) => write!(f, "[{}]", all(forms).join(" ")),
            FormKind::Set(forms) => {
                let mut elements = all(forms);
                elements.sort_unstable();
                write!(f, "#{{{}}}", elements.join(" "))
            }
            FormKind::Map(entries) => {
                let entry = |(key, value): &(Form<'_>, Form<'_>)| format!("{key} {value}");
                let mut entries: Vec<String> = entries.iter().map(entry).collect();
                entries.sort_unstable();
                write!(f, "{{{}}}", entries.join(", "))
            }
        }
    }
}

/// A string with only the escapes that JSON requires. Libraries differ in others: Go escapes `<`, and Python all but ASCII.
pub fn with_canonical_escapes(text: &str) -> Cow<'_, str> {
    if text.contains('\\')
        && let Ok(value) = serde_json::from_str::<String>(&format!("\"{text}\""))
        && let Ok(quoted) = serde_json::to_string(&value)
    {
        return quoted[1..quoted.len() - 1].to_owned().into();
    }
    text.into()
}

/// A name without the colon that a keyword keeps where it became a string.
#[inline]
pub fn bare(name: &str) -> &str {
    name.strip_prefix(':').unwrap_or(name)
}

/// A value, without its middle if it is long.
pub fn short(value: &str) -> String {
    shortened(value, MAX_VALUE_LENGTH)
}

/// A value, without its middle if it has more than `limit` characters.
pub fn shortened(value: &str, limit: usize) -> String {
    let characters: Vec<char> = value.chars().collect();
    if characters.len() <= limit {
        return value.to_owned();
    }
    let (begin, end) = (
        &characters[..limit / 2],
        &characters[characters.len() - limit / 2..],
    );
    begin
        .iter()
        .chain([' ', '.', '.', '.', ' '].iter())
        .chain(end)
        .collect()
}

#[cfg(test)]
mod tests {
    use netsplit_format::source::Source;

    use super::*;

    #[test]
    fn value_of_a_run_has_the_canonical_form_of_its_text() {
        let json =
            r#"[0, {"b": [null, -3, 1.5, true, 18446744073709551616], "a\n": ["\\u0061", "é\""]}]"#;
        let datum = Datum::from_json(json).unwrap();
        let source = Source::new("history.edn", datum.to_string());
        let parsed = crate::parse(&source).unwrap();
        assert_eq!(Form::from(&datum).to_string(), parsed[0].to_string());
    }
}
