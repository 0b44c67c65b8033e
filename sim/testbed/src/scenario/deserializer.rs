//! A small deserialiser of TOML values.
//!
//! Deserialisers are compiled for each type that they make, so this one does little: it remembers its position in the file
//! instead of wrapping errors, and knows only the forms that scenario files have. The one of the crate `toml`, which parses
//! the text, needs four times as much code.

use std::cell::Cell;
use std::ops::Range;

use serde::de::value::{Error, MapAccessDeserializer, MapDeserializer, SeqDeserializer};
use serde::de::{
    DeserializeOwned, Deserializer, Error as _, Expected, IntoDeserializer, Unexpected, Visitor,
};
use serde::forward_to_deserialize_any;
use serde_spanned::de::{SpannedDeserializer, is_spanned};
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::{ScenarioError, Source, former_keys};

/// A value in the file.
#[derive(Clone, Copy)]
pub(super) struct Written<'a> {
    value: &'a Spanned<DeValue<'a>>,
    place: &'a Cell<Range<usize>>,
}

/// A key in the file.
#[derive(Clone, Copy)]
struct Key<'a> {
    name: &'a str,
    place: (usize, usize),
}

/// Reads a whole file.
///
/// # Errors
/// The first error, with its position.
pub(super) fn read<T: DeserializeOwned>(source: &Source) -> Result<T, ScenarioError> {
    read_parsed(source, &parse(source)?)
}

/// Parses a file, and gives keys of earlier releases their present names.
pub(super) fn parse(source: &Source) -> Result<Spanned<DeValue<'_>>, ScenarioError> {
    let table =
        DeTable::parse(&source.text).map_err(|error| ScenarioError::toml(source, &error))?;
    let mut table = table.into_inner();
    former_keys::update(&mut table);
    Ok(Spanned::new(0..source.text.len(), DeValue::Table(table)))
}

/// Reads a file from the result of [`parse`].
pub(super) fn read_parsed<T: DeserializeOwned>(
    source: &Source,
    parsed: &Spanned<DeValue<'_>>,
) -> Result<T, ScenarioError> {
    let place = Cell::default();
    T::deserialize(Written::new(parsed, &place)).map_err(|error| {
        ScenarioError::from_deserialiser(source, &error.to_string(), Some(place.take()))
    })
}

impl<'a> Written<'a> {
    /// A value; `place` follows the deserialiser, so that an error has its position.
    pub(super) fn new(
        value: &'a Spanned<DeValue<'a>>,
        place: &'a Cell<Range<usize>>,
    ) -> Written<'a> {
        Written { value, place }
    }

    fn mistyped(self, expected: &dyn Expected) -> Error {
        let found = match self.value.get_ref() {
            DeValue::String(text) => Unexpected::Str(text),
            value => Unexpected::Other(value.type_str()),
        };
        Error::invalid_type(found, expected)
    }

    /// Entries of a table.
    fn entries(
        self,
        expected: &dyn Expected,
    ) -> Result<
        MapDeserializer<'a, impl Iterator<Item = (Key<'a>, Written<'a>)> + use<'a>, Error>,
        Error,
    > {
        let Written { value, place } = self;
        place.set(value.span());
        let table = value.get_ref().as_table();
        let table = table.ok_or_else(|| self.mistyped(expected))?;
        let mut entries = table.iter();
        Ok(MapDeserializer::new(std::iter::from_fn(move || {
            let entry = entries.next();
            // After the last key, the only possible error is a missing key.
            place.set(entry.map_or(value.span(), |(key, _)| key.span()));
            entry.map(|(key, value)| {
                let (name, span) = (key.get_ref().as_ref(), key.span());
                let key = Key {
                    name,
                    place: (span.start, span.end),
                };
                (key, Written { value, place })
            })
        })))
    }
}

impl<'de> Deserializer<'de> for Written<'de> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let Written { value, place } = self;
        place.set(value.span());
        match value.get_ref() {
            DeValue::Boolean(value) => visitor.visit_bool(*value),
            DeValue::String(value) => visitor.visit_str(value),
            DeValue::Datetime(value) => visitor.visit_str(&value.to_string()),
            DeValue::Float(value) => {
                visitor.visit_f64(value.as_str().parse().map_err(Error::custom)?)
            }
            DeValue::Integer(value) => {
                let (digits, radix) = (value.as_str(), value.radix());
                match i64::from_str_radix(digits, radix) {
                    Ok(value) => visitor.visit_i64(value),
                    Err(_) => visitor
                        .visit_u64(u64::from_str_radix(digits, radix).map_err(Error::custom)?),
                }
            }
            DeValue::Array(values) => {
                let values = values.iter().map(|value| Written { value, place });
                visitor.visit_seq(SeqDeserializer::new(values))
            }
            DeValue::Table(_) => visitor.visit_map(self.entries(&"a table")?),
        }
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        if is_spanned(name) {
            return visitor.visit_map(SpannedDeserializer::new(self, self.value.span()));
        }
        let entries = self.entries(&visitor)?;
        visitor.visit_map(entries)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.place.set(self.value.span());
        match self.value.get_ref() {
            DeValue::String(name) => visitor.visit_enum(name.as_ref().into_deserializer()),
            DeValue::Table(_) => {
                visitor.visit_enum(MapAccessDeserializer::new(self.entries(&"a table")?))
            }
            _ => Err(self.mistyped(&"a name in quotes")),
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_some(self)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf unit unit_struct seq tuple
        tuple_struct map identifier ignored_any
    }
}

impl<'a> IntoDeserializer<'a, Error> for Written<'a> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

impl<'de> Deserializer<'de> for Key<'de> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_borrowed_str(self.name)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        if is_spanned(name) {
            let (start, end) = self.place;
            return visitor.visit_map(SpannedDeserializer::new(self.name, start..end));
        }
        visitor.visit_borrowed_str(self.name)
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf unit unit_struct seq tuple
        tuple_struct map identifier ignored_any option newtype_struct enum
    }
}

impl<'a> IntoDeserializer<'a, Error> for Key<'a> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}
