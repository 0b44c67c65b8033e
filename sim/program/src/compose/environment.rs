//! The variables of a container: those of `env_file`, and over them those of `environment`.

use netsplit_testbed::scenario::ScenarioError;
use serde_norway::Value;

use super::file::{Variables, read_variables, text_of};
use super::inputs::InputKind;
use super::service::{Reader, listed};
use super::variables::read_raw_file;
use crate::container::service::Service;

impl Reader<'_> {
    /// The variables of a mapping or of a list such as `[A=1, B]`. One without a value has that of the user, if that is set.
    pub(super) fn variables(
        &self,
        value: &Value,
    ) -> Result<Vec<(String, Option<String>)>, ScenarioError> {
        let invalid = || self.invalid("write a list of NAME=value, or a mapping");
        let at = |part| self.file.at_part(invalid(), &self.path, part);
        let of_item = |(index, item): (usize, &Value)| {
            let text = item.as_str().ok_or_else(|| at(index.to_string()))?;
            let (name, value) = text
                .split_once('=')
                .map_or((text, None), |(name, value)| (name, Some(value)));
            Ok((name.to_owned(), value.map(str::to_owned)))
        };
        let of_entry = |(name, value): (&Value, &Value)| {
            let (name, text) = (text_of(name).unwrap_or_default(), text_of(value));
            match text.is_some() || value.is_null() {
                true => Ok((name, text)),
                false => Err(at(name)),
            }
        };
        let mut variables: Vec<_> = match value {
            Value::Sequence(items) => items.iter().enumerate().map(of_item).collect(),
            Value::Mapping(entries) => entries.iter().map(of_entry).collect(),
            _ => Err(invalid()),
        }?;
        variables.retain(|(name, _)| !name.is_empty());
        for (name, value) in &mut variables {
            *value = value.take().or_else(|| self.file.variable(name));
            let text = value.as_deref().unwrap_or_default();
            self.file.spend(text.len())?;
            self.file.used.values.add_derived(name, text);
        }
        Ok(variables)
    }

    pub(super) fn read_environment(&self, service: &mut Service) -> Result<(), ScenarioError> {
        for (name, value) in self.variables(self.value)? {
            match value {
                Some(value) => drop(service.environment.insert(name, value)),
                None => drop(service.unset.insert(name)),
            }
        }
        Ok(())
    }

    /// Adds the variables that `environment` does not name. That has been read, since an env file can use its values.
    pub(super) fn read_env_files(&self, service: &mut Service) -> Result<(), ScenarioError> {
        let mut variables = Variables::new();
        for (index, item) in listed(self.value).iter().enumerate() {
            (self.read_env_file(item, service, &mut variables))
                .map_err(|error| self.file.at_part(error, &self.path, index))?;
        }
        for (name, value) in variables {
            self.file.used.values.add(&name, &value);
            if !service.unset.contains(&name) {
                service.environment.entry(name).or_insert(value);
            }
        }
        Ok(())
    }

    fn read_env_file(
        &self,
        item: &Value,
        service: &Service,
        variables: &mut Variables,
    ) -> Result<(), ScenarioError> {
        let path =
            super::scope::Scope::default().path(&self.text(item.get("path").unwrap_or(item))?);
        let real = self.file.folder.join(&path);
        if !real.exists() && item["required"] == false {
            return Ok(());
        }
        let source = self.file.read_named(&real, |why| self.invalid(why))?;
        self.file.note_file(InputKind::EnvFile, &path, &source.text);
        let lookup = |name: &str| {
            (self.file.variable(name)).or_else(|| service.environment.get(name).cloned())
        };
        match item["format"].as_str() {
            None | Some("") => {
                return read_variables(&source, (&lookup, &self.file.used), variables);
            }
            Some("raw") => variables.extend(read_raw_file(&source.text, &lookup)),
            Some(_) => return Err(self.invalid("write `raw` as its `format`, or leave that out")),
        }
        Ok(())
    }
}
