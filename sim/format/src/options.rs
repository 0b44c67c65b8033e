//! The table `[options]`: the only part of a scenario file whose type depends on the mode.

use std::cell::Cell;
use std::ops::Range;

use netsplit::Mode;
use serde::Deserialize;
use serde::de::value::Error;
use serde_json::{Map, Value};
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::deserializer::Written;
use super::{ScenarioError, Source, migrate};

/// Reads the options of a mode; those that the file leaves out have their defaults.
///
/// # Errors
/// If an option is unknown, or the mode refuses its value.
pub fn read<M: Mode>(table: Option<&mut Table<'_>>) -> Result<M::Options, ScenarioError> {
    let Some(table) = table else {
        return Ok(M::Options::default());
    };
    let defaults = || serde_json::to_value(M::Options::default()).unwrap_or_default();
    migrate::options(M::NAME, table.written.get_mut(), &defaults);
    // `()`, the type of a mode without options, cannot be read from a table.
    if size_of::<M::Options>() == 0 && defaults().is_null() && table.written.get_ref().is_table() {
        return table
            .check_is_empty(M::NAME)
            .map(|()| M::Options::default());
    }
    let options = M::Options::deserialize(table.value());
    let options = options.map_err(|error| table.misread(&error, &defaults()))?;
    table.check_keys(&serde_json::to_value(&options).unwrap_or_default())?;
    (M::EXTRAS.validate)(&options).map_err(|(key, help)| table.refused(key, help))?;
    Ok(options)
}

/// Returns whether the type of a mode's options accepts these lines of TOML. The mode does not validate them.
pub fn is_well_typed<M: Mode>(lines: &str) -> bool {
    parse::<M>(lines).is_some()
}

/// The options in these lines of TOML, if their type accepts them. The mode does not validate them.
pub fn parse<M: Mode>(lines: &str) -> Option<M::Options> {
    let table = DeTable::parse(lines).ok()?;
    let table = Spanned::new(table.span(), DeValue::Table(table.into_inner()));
    M::Options::deserialize(Written::new(&table, &Cell::default())).ok()
}

/// The table as written.
pub struct Table<'a> {
    source: &'a Source,
    written: Spanned<DeValue<'a>>,
    /// Position of the deserialiser: when it fails, the invalid key or value is there.
    place: Cell<Range<usize>>,
}

impl<'a> Table<'a> {
    /// The table of a file, if it has one.
    pub(super) fn of(source: &'a Source, file: Spanned<DeValue<'a>>) -> Option<Table<'a>> {
        let DeValue::Table(mut file) = file.into_inner() else {
            return None;
        };
        Some(Table {
            source,
            written: file.remove("options")?,
            place: Cell::default(),
        })
    }

    fn value(&self) -> Written<'_> {
        Written::new(&self.written, &self.place)
    }

    /// An error of the deserialiser. If a key is in the wrong table of the options, it names the right ones.
    fn misread(&self, error: &Error, known: &Value) -> ScenarioError {
        let place = self.place.take();
        if let Some((written, options)) = self.written.get_ref().as_table().zip(known.as_object())
            && let Some((name, at, _)) = unknown_key(written, options)
            && at == place
            && let tables = tables_with(name, "options", known)
            && !tables.is_empty()
        {
            let message = format!("`{name}` is not a key here");
            let help = format!("write it under {}", tables.join(" or "));
            return ScenarioError::new(self.source, Some(place), message).help(help);
        }
        ScenarioError::from_deserialiser(self.source, &error.to_string(), Some(place))
    }

    /// Refuses any key, for a mode without options.
    fn check_is_empty(&self, mode: &str) -> Result<(), ScenarioError> {
        let table = self.written.get_ref().as_table();
        let Some(key) = table.and_then(|table| table.keys().next()) else {
            return Ok(());
        };
        let message = format!("{mode} has no options");
        let help = format!("remove `{}`", key.get_ref());
        Err(ScenarioError::new(self.source, Some(key.span()), message).help(help))
    }

    /// Refuses unknown keys, which a type without `deny_unknown_fields` ignores.
    fn check_keys(&self, known: &Value) -> Result<(), ScenarioError> {
        let written = self.written.get_ref().as_table();
        let both = written.zip(known.as_object());
        let Some((name, place, known)) = both.and_then(|(table, known)| unknown_key(table, known))
        else {
            return Ok(());
        };
        let (what, known) = ("key of the options", known.keys().map(String::as_str));
        Err(ScenarioError::unknown(
            self.source,
            Some(place),
            what,
            name,
            known,
        ))
    }

    /// An error of the mode for an option. If the file leaves the option out, its default conflicts with another one.
    fn refused(&self, option: &str, help: String) -> ScenarioError {
        let message = format!("invalid value of the option `{option}`");
        ScenarioError::new(self.source, Some(self.place_of(option)), message).help(help)
    }

    /// Position of an option, named with a dot behind each table that it stands in; that of the whole table if it is left out.
    pub fn place_of(&self, option: &str) -> Range<usize> {
        let (tables, last) = option.rsplit_once('.').unwrap_or(("", option));
        let mut tables = tables.split('.').filter(|name| !name.is_empty());
        let table = tables.try_fold(self.written.get_ref(), |table, name| {
            Some(table.get(name)?.get_ref())
        });
        let entry = table.and_then(|table| table.as_table()?.get_key_value(last));
        entry.map_or(self.written.span(), |(key, value)| {
            key.span().start..value.span().end
        })
    }
}

/// Headers of the tables that have a key, among the table at `path` and those below it.
fn tables_with(key: &str, path: &str, table: &Value) -> Vec<String> {
    let own = table.get(key).map(|_| format!("[{path}]"));
    let below = table.as_object().into_iter().flatten();
    let below = below.flat_map(|(name, it)| tables_with(key, &format!("{path}.{name}"), it));
    own.into_iter().chain(below).collect()
}

/// First unknown key in a table or below it: its name, its position, and the known keys there.
fn unknown_key<'a>(
    written: &'a DeTable<'_>,
    known: &'a Map<String, Value>,
) -> Option<(&'a str, Range<usize>, &'a Map<String, Value>)> {
    written.iter().find_map(|(key, value)| {
        let name = key.get_ref().as_ref();
        let Some(there) = known.get(name) else {
            return Some((name, key.span(), known));
        };
        unknown_key(value.get_ref().as_table()?, there.as_object()?)
    })
}
