//! Values of a history as they are written, with their positions.

use std::borrow::Cow;
use std::fmt;
use std::ops::Range;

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
    /// A keyword, without its colon.
    Keyword(&'a str),
    /// A keyword that has its namespace from the map around it, as in `#:a{:x 1}`: the namespace, and the name.
    Qualified(Box<(&'a str, &'a str)>),
    /// A string, without its quotes.
    Text(&'a str),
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

    /// The name in a keyword, or in a string, which JSON uses instead.
    #[inline]
    pub fn name(&self) -> Option<&'a str> {
        match &self.kind {
            FormKind::Keyword(name) | FormKind::Text(name) => Some(name),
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

/// The canonical form: equal values are written alike, whatever the order in a set or a map.
impl fmt::Display for Form<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let all = |forms: &[Form<'_>]| forms.iter().map(Form::to_string).collect::<Vec<_>>();
        match &self.kind {
            FormKind::Nil => f.write_str("nil"),
            FormKind::Plain(text) => f.write_str(text),
            FormKind::Keyword(name) => write!(f, ":{name}"),
            FormKind::Qualified(parts) => write!(f, ":{}/{}", parts.0, parts.1),
            FormKind::Text(text) => write!(f, "\"{}\"", with_canonical_escapes(text)),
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
