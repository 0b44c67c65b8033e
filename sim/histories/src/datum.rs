//! Values of operations that own their parts, as clients make and read them.

use std::collections::BTreeMap;
use std::fmt;

use serde::ser::{Error, Serialize, Serializer};
use serde_json::value::RawValue;

/// The depth below which a JSON value is kept as its text. The parsers are recursive.
const MAX_DEPTH: u32 = 32;

/// A value of an operation. It displays as EDN.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub enum Datum {
    /// No value: `nil`, or JSON's `null`.
    #[default]
    Nil,
    /// A whole number.
    Int(i64),
    /// A boolean or any other number, with all its digits.
    Plain(String),
    /// A name, such as that of a step. JSON has a string for it.
    Keyword(&'static str),
    /// A string.
    Text(String),
    /// A list, or the elements of a set.
    List(Vec<Datum>),
    /// A map.
    Map(Vec<(Datum, Datum)>),
}

impl Datum {
    /// Whether this is `nil`.
    pub fn is_nil(&self) -> bool {
        matches!(self, Datum::Nil)
    }

    /// The number, if this is a whole one.
    pub fn int(&self) -> Option<i64> {
        match self {
            Datum::Int(number) => Some(*number),
            _ => None,
        }
    }

    /// The number, if this is a whole one and not negative.
    pub fn natural(&self) -> Option<u64> {
        self.int()?.try_into().ok()
    }

    /// The name in a keyword or a string.
    pub fn name(&self) -> Option<&str> {
        match self {
            Datum::Keyword(name) => Some(name),
            Datum::Text(name) => Some(name),
            _ => None,
        }
    }

    /// The elements of a list; none of any other value.
    pub fn elements(&self) -> &[Datum] {
        match self {
            Datum::List(elements) => elements,
            _ => &[],
        }
    }

    /// The entries of a map; none of any other value.
    pub fn entries(&self) -> &[(Datum, Datum)] {
        match self {
            Datum::Map(entries) => entries,
            _ => &[],
        }
    }

    /// Its text in JSON.
    pub fn json(&self) -> String {
        serde_json::to_string(self).unwrap_or_else(|_| self.to_string())
    }

    /// Reads JSON. All ways to write one value give the same datum: escapes are resolved, and keys sorted.
    pub fn from_json(json: &str) -> Option<Datum> {
        // Long values are lists of numbers.
        if json.starts_with('[')
            && let Ok(numbers) = serde_json::from_str::<Vec<i64>>(json)
        {
            return Some(numbers.into_iter().collect());
        }
        Datum::from_raw(serde_json::from_str(json).ok()?, 0)
    }

    fn from_raw(raw: &RawValue, depth: u32) -> Option<Datum> {
        let (json, inner) = (raw.get(), |it| Datum::from_raw(it, depth + 1));
        Some(match json.as_bytes().first()? {
            b'[' | b'{' if depth > MAX_DEPTH => Datum::Text(json.to_owned()),
            // A string with half of a surrogate pair stays as it is written.
            b'"' => Datum::Text(serde_json::from_str(json).unwrap_or_else(|_| json.to_owned())),
            b'[' => {
                let elements: Vec<&RawValue> = serde_json::from_str(json).ok()?;
                Datum::List(elements.into_iter().map(inner).collect::<Option<_>>()?)
            }
            b'{' => {
                let entries: BTreeMap<String, &RawValue> = serde_json::from_str(json).ok()?;
                let entry = |(key, value)| Some((Datum::Text(key), inner(value)?));
                Datum::Map(entries.into_iter().map(entry).collect::<Option<_>>()?)
            }
            b'n' => Datum::Nil,
            _ => (json.parse()).map_or_else(|_| Datum::Plain(json.to_owned()), Datum::Int),
        })
    }
}

impl From<i64> for Datum {
    fn from(number: i64) -> Datum {
        Datum::Int(number)
    }
}

impl From<u64> for Datum {
    fn from(number: u64) -> Datum {
        (number.try_into()).map_or_else(|_| Datum::Plain(number.to_string()), Datum::Int)
    }
}

impl From<bool> for Datum {
    fn from(is_true: bool) -> Datum {
        Datum::Plain(is_true.to_string())
    }
}

impl<T: Into<Datum>> From<Option<T>> for Datum {
    fn from(value: Option<T>) -> Datum {
        value.map_or(Datum::Nil, Into::into)
    }
}

impl<T: Into<Datum>, const N: usize> From<[T; N]> for Datum {
    fn from(elements: [T; N]) -> Datum {
        elements.into_iter().collect()
    }
}

impl<T: Into<Datum>> From<Vec<T>> for Datum {
    fn from(elements: Vec<T>) -> Datum {
        elements.into_iter().collect()
    }
}

impl<T: Into<Datum>> FromIterator<T> for Datum {
    fn from_iter<I: IntoIterator<Item = T>>(elements: I) -> Datum {
        Datum::List(elements.into_iter().map(Into::into).collect())
    }
}

impl Serialize for Datum {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Datum::Nil => serializer.serialize_unit(),
            Datum::Int(number) => serializer.serialize_i64(*number),
            Datum::Plain(text) => {
                let raw: &RawValue = serde_json::from_str(text).map_err(S::Error::custom)?;
                raw.serialize(serializer)
            }
            Datum::Keyword(name) => serializer.serialize_str(name),
            Datum::Text(text) => serializer.serialize_str(text),
            Datum::List(elements) => serializer.collect_seq(elements),
            Datum::Map(entries) => {
                let name = |key: &Datum| key.name().map_or_else(|| key.to_string(), str::to_owned);
                serializer.collect_map(entries.iter().map(|(key, value)| (name(key), value)))
            }
        }
    }
}

impl fmt::Display for Datum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Datum::Nil => f.write_str("nil"),
            Datum::Int(number) => number.fmt(f),
            Datum::Plain(text) => f.write_str(text),
            Datum::Keyword(name) => write!(f, ":{name}"),
            // EDN and JSON write strings alike.
            Datum::Text(_) => f.write_str(&self.json()),
            Datum::List(elements) => {
                f.write_str("[")?;
                for (place, element) in elements.iter().enumerate() {
                    if place > 0 {
                        f.write_str(" ")?;
                    }
                    element.fmt(f)?;
                }
                f.write_str("]")
            }
            Datum::Map(entries) => {
                let entries = entries.iter().map(|(key, value)| format!("{key} {value}"));
                write!(f, "{{{}}}", Vec::from_iter(entries).join(", "))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_loses_its_spelling_and_keeps_all_digits() {
        let json = r#"{ "b:\"": [null, "\u0061"], "a": 340282366920938463463374607431768211455 }"#;
        let datum = Datum::from_json(json).unwrap();
        assert_eq!(
            datum.json(),
            r#"{"a":340282366920938463463374607431768211455,"b:\"":[null,"a"]}"#
        );
        assert_eq!(
            datum.to_string(),
            r#"{"a" 340282366920938463463374607431768211455, "b:\"" [nil "a"]}"#
        );
        assert_eq!(Datum::from_json("[1,"), None);
    }
}
