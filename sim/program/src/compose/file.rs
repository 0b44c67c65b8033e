//! A compose file as YAML, with its variables replaced and its `extends` resolved.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use netsplit_histories::InputLimit;
use netsplit_testbed::Source;
use netsplit_testbed::scenario::ScenarioError;
use serde_norway::{Mapping, Value};

use super::budget::size_of_value;
use super::inputs::{InputKind, Used, relative};
use super::service::is_passed_over;
use super::variables::{Lookup, interpolate, read_file, split_name};

/// A longer chain of `extends` is taken for a circle.
const MOST_BASES: u32 = 8;
/// What the reading of a file counts for, however short that is.
const LEAST_FILE_BYTES: usize = 4096;
/// The keys of a service that replace those of its base, where other lists are joined.
const REPLACED: [&str; 3] = ["command", "entrypoint", "test"];

pub(super) struct File {
    pub(super) source: Source,
    /// Where its relative paths begin.
    pub(super) folder: PathBuf,
    pub(super) top: Value,
    /// Those of `.env`.
    variables: Arc<BTreeMap<String, String>>,
    /// What it has taken from variables and other files. The files that it extends add to the same.
    pub(super) used: Arc<Used>,
}

/// Reads a file that another names. `missing` makes the error if there is none.
pub(super) fn read_text(
    path: &Path,
    missing: impl Fn(String) -> ScenarioError,
) -> Result<Source, ScenarioError> {
    let name = path.display().to_string();
    let mut file =
        std::fs::File::open(path).map_err(|error| missing(format!("{name}: {error}")))?;
    InputLimit::SCENARIO.read(&name, None, &mut file)
}

/// Adds the variables of a file. An error shows the number of its line and the name of its variable, but no value.
pub(super) fn read_variables(
    source: &Source,
    (lookup, used): (Lookup<'_>, &Used),
    variables: &mut BTreeMap<String, String>,
) -> Result<(), ScenarioError> {
    read_file(&source.text, (lookup, &used.budget), variables).map_err(|(at, help)| {
        let (before, rest) = source.text.split_at(at);
        let (name, rest) = split_name(rest.trim_start_matches("export "));
        let shown = match rest.trim_start_matches(' ').starts_with(['=', ':']) {
            true => format!("{name}=..."),
            false => "...".to_owned(),
        };
        let line_ends = before.matches('\n').count();
        let concealed = Source::new(&source.path, "\n".repeat(line_ends) + &shown);
        ScenarioError::new(
            &concealed,
            Some(line_ends..concealed.text.len()),
            "invalid variable",
        )
        .label("its value is not shown")
        .help(help)
    })
}

/// Compose takes its variables from the user's shell, before those of `.env`.
fn of_shell(name: &str) -> Option<String> {
    std::env::var_os(name)?.into_string().ok()
}

/// The text of a string, a number or a truth value.
pub(super) fn text_of(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Bool(flag) => Some(flag.to_string()),
        Value::Number(number) if number.is_f64() => Some(number.as_f64()?.to_string()),
        Value::Number(number) => Some(number.to_string()),
        _ => None,
    }
}

/// A list such as `[A=1, B]` as a mapping.
pub(super) fn as_mapping(value: Value) -> Value {
    let Value::Sequence(items) = value else {
        return value;
    };
    let entry = |text: String| match text.split_once('=') {
        Some((name, value)) => (name.into(), value.into()),
        None => (text.into(), Value::Null),
    };
    Value::Mapping(items.iter().filter_map(text_of).map(entry).collect())
}

fn merge(base: &mut Value, own: Value, key: &str) {
    match (base, own) {
        (base, own) if key == "environment" && (base.is_sequence() || own.is_sequence()) => {
            *base = as_mapping(std::mem::take(base));
            merge(base, as_mapping(own), key);
        }
        (Value::Mapping(base), Value::Mapping(own)) => {
            for (key, value) in own {
                merge(
                    base.entry(key.clone()).or_insert(Value::Null),
                    value,
                    key.as_str().unwrap_or_default(),
                );
            }
        }
        (Value::Sequence(base), Value::Sequence(own)) if !REPLACED.contains(&key) => {
            base.extend(own)
        }
        (base, own) => *base = own,
    }
}

fn too_large(source: &Source, why: &str) -> ScenarioError {
    ScenarioError::new(
        source,
        None,
        format!("this compose file is too large: {why}"),
    )
    .help("is this the right file?")
}

impl File {
    pub(super) fn read(source: Source) -> Result<File, ScenarioError> {
        let folder = crate::file::folder_of(&source);
        let (folder, mut variables) = (folder.canonicalize().unwrap_or(folder), BTreeMap::new());
        let used = Arc::<Used>::default();
        if folder.join(".env").is_file() {
            let file = read_text(&folder.join(".env"), |why| {
                ScenarioError::new(&source, None, why)
            })?;
            read_variables(&file, (&of_shell, &used), &mut variables)?;
        }
        File::parse(source, folder, Arc::new(variables), used)
    }

    fn parse(
        source: Source,
        folder: PathBuf,
        variables: Arc<BTreeMap<String, String>>,
        used: Arc<Used>,
    ) -> Result<File, ScenarioError> {
        let invalid = |error: serde_norway::Error| {
            let at = error.location().map(|place| place.index()..place.index());
            ScenarioError::new(&source, at, format!("invalid YAML: {error}"))
        };
        (used.budget.spend_on_yaml(&source.text)).map_err(|why| too_large(&source, why))?;
        let mut top: Value = serde_norway::from_str(&source.text).map_err(invalid)?;
        // What is merged may have a `<<` of its own.
        let mut before = Value::Null;
        while top != before {
            before.clone_from(&top);
            top.apply_merge().map_err(invalid)?;
        }
        let file = File {
            source,
            folder,
            top: Value::Null,
            variables,
            used,
        };
        file.note_file(InputKind::ComposeFile, &file.source);
        file.replace_variables(&mut top, &mut Vec::new())?;
        Ok(File { top, ..file })
    }

    /// Counts bytes that reading the project copies.
    pub(super) fn spend(&self, bytes: usize) -> Result<(), ScenarioError> {
        (self.used.budget.spend(bytes)).map_err(|why| too_large(&self.source, why))
    }

    /// A sentence that quotes this file, with `${NAME}` in place of the value of each variable.
    pub(super) fn conceal(&self, text: &str) -> String {
        self.used.values.conceal(text)
    }

    /// Reads a file that this one names, perhaps by a variable.
    pub(super) fn read_named(
        &self,
        path: &Path,
        missing: impl Fn(String) -> ScenarioError,
    ) -> Result<Source, ScenarioError> {
        let source = read_text(path, |why| missing(self.conceal(&why)))?;
        self.spend(source.text.len().max(LEAST_FILE_BYTES))
            .and(Ok(source))
    }

    /// Notes a file on which runs depend.
    pub(super) fn note_file(&self, kind: InputKind, source: &Source) {
        let path = Path::new(&source.path);
        let name = relative(path, &self.folder).filter(|_| kind == InputKind::EnvFile);
        let name =
            name.unwrap_or_else(|| format!("./{}", path.file_name().unwrap_or_default().display()));
        self.used.add(kind, name, &source.text);
    }

    fn value_of(&self, name: &str) -> Option<String> {
        of_shell(name).or_else(|| self.variables.get(name).cloned())
    }

    /// The value of a variable on which runs depend.
    pub(super) fn variable(&self, name: &str) -> Option<String> {
        let value = self.value_of(name)?;
        self.used.values.add(name, &value);
        // Many files mount `${PWD}/data`, and the project is the same in another folder.
        let portable = relative(Path::new(&value), &self.folder);
        (self.used).add(
            InputKind::Variable,
            name.to_owned(),
            portable.as_ref().unwrap_or(&value),
        );
        Some(value)
    }

    fn replace_variables(
        &self,
        value: &mut Value,
        path: &mut Vec<String>,
    ) -> Result<(), ScenarioError> {
        match value {
            Value::String(text) => {
                // An anchor counts where it is used.
                let has_effect = match &path[..] {
                    [top, _, key, ..] if top == "services" => !is_passed_over(key),
                    [top, ..] => !top.starts_with("x-"),
                    [] => true,
                };
                let lookup = |name: &str| match has_effect {
                    true => self.variable(name),
                    false => self.value_of(name),
                };
                let replaced = interpolate(text, (&lookup, &self.used.budget));
                let replaced = replaced.map_err(|mistake| mistake.explained());
                *text = replaced.map_err(|help| {
                    self.invalid(&Vec::from_iter(path.iter().map(String::as_str)), help)
                })?;
            }
            Value::Sequence(items) => items
                .iter_mut()
                .try_for_each(|item| self.replace_variables(item, path))?,
            Value::Mapping(entries) => {
                for (key, inner) in entries {
                    path.push(text_of(key).unwrap_or_default());
                    self.replace_variables(inner, path)?;
                    path.pop();
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// The place of the last of these keys that the text has, each within the block of the one before. The parser tells no places.
    fn place(&self, path: &[&str]) -> Option<Range<usize>> {
        let (mut keys, mut found, mut offset) =
            (path.iter().peekable(), None::<(usize, Range<usize>)>, 0);
        let mut level = None;
        for line in self.source.text.split_inclusive('\n') {
            let (text, start) = (line.trim_start(), offset);
            let indent = line.len() - text.len();
            offset += line.len();
            if text.is_empty() || text.starts_with('#') || text.starts_with("---") {
                continue;
            }
            if found.as_ref().is_some_and(|(outer, _)| indent <= *outer) {
                break;
            }
            let name = text.split(':').next().unwrap_or_default();
            if *level.get_or_insert(indent) == indent
                && keys
                    .next_if(|key| **key == name.trim_matches(['"', '\'']))
                    .is_some()
            {
                (found, level) = (
                    Some((indent, start + indent..start + indent + name.len())),
                    None,
                );
            }
        }
        found.map(|(_, place)| place)
    }

    pub(super) fn error(&self, path: &[&str], message: impl Into<String>) -> ScenarioError {
        ScenarioError::new(&self.source, self.place(path), message)
    }

    pub(super) fn invalid(&self, path: &[&str], help: impl Into<String>) -> ScenarioError {
        self.error(path, format!("invalid value of `{}`", path.join(".")))
            .help(help)
    }

    pub(super) fn refuse(&self, path: &[&str], help: impl Into<String>) -> ScenarioError {
        self.error(path, format!("`{}` cannot be simulated", path.join(".")))
            .help(help)
    }

    /// The keys of a service, with those of the services that it extends.
    pub(super) fn service(&self, name: &str) -> Result<Mapping, ScenarioError> {
        self.extended(name, MOST_BASES)
    }

    fn extended(&self, name: &str, bases_left: u32) -> Result<Mapping, ScenarioError> {
        self.spend(size_of_value(&self.top["services"][name]))?;
        let own = self.top["services"][name].as_mapping().cloned();
        let mut own = own.ok_or_else(|| {
            // `extends` may have the name from a variable.
            let message = self.conceal(&format!("`services.{name}`"));
            let error = self.error(&["services", name], format!("invalid value of {message}"));
            error.help("write a service with its `image`")
        })?;
        let Some(base) = own.remove("extends") else {
            return Ok(own);
        };
        let invalid = |help: String| self.invalid(&["services", name, "extends"], help);
        let left = bases_left
            .checked_sub(1)
            .ok_or_else(|| invalid("these services extend each other".into()))?;
        let service = base
            .as_str()
            .or(base["service"].as_str())
            .ok_or_else(|| invalid("name a `service`".into()))?;
        let mut whole = Value::Mapping(
            match base["file"].as_str().map(|file| self.folder.join(file)) {
                Some(path) if path.parent() != Some(&self.folder) => {
                    return Err(self.refuse(
                        &["services", name, "extends"],
                        "the other file must be in the same folder",
                    ));
                }
                Some(path) => File::parse(
                    self.read_named(&path, invalid)?,
                    self.folder.clone(),
                    self.variables.clone(),
                    self.used.clone(),
                )?
                .extended(service, left)?,
                None => self.extended(service, left)?,
            },
        );
        merge(&mut whole, Value::Mapping(own), "");
        Ok(whole.as_mapping().cloned().unwrap_or_default())
    }
}
