//! What a file means by its variables and its relative paths. An included or extended file has its own.

use std::path::{Component, Path, PathBuf};

use netsplit_testbed::scenario::ScenarioError;
use serde_norway::Value;

use super::file::{File, Variables};
use super::scalars::truth;
use super::service::is_passed_over;
use super::variables::interpolate;
use super::yaml::{Content, Node, Place};

#[derive(Clone, Default)]
pub(super) struct Scope {
    /// Where relative paths begin, from the folder of the project.
    pub(super) folder: PathBuf,
    /// Those of the env files of `include`.
    pub(super) variables: Variables,
}

/// A path without `.`, and with `..` only at its beginning. Compose follows no link for that.
pub(super) fn cleaned(path: &Path) -> PathBuf {
    let mut clean = PathBuf::new();
    for part in path.components() {
        match part {
            Component::CurDir => {}
            Component::ParentDir if clean.file_name().is_some() => drop(clean.pop()),
            part => clean.push(part),
        }
    }
    clean
}

/// Whether the value at these keys is true or false, though a variable makes it a string.
fn is_boolean(path: &[&str]) -> bool {
    match path {
        ["services", _, "use_api_socket" | "read_only"]
        | ["services", _, "healthcheck", "disable"]
        | ["services", _, "depends_on", _, "required" | "restart"]
        | ["services", _, "env_file", "required"]
        | ["services", _, "pre_start", "per_replica"] => true,
        ["services", _, "volumes", .., key] => {
            ["read_only", "nocopy", "create_host_path"].contains(key)
        }
        ["networks" | "volumes" | "secrets" | "configs", _, key] => {
            ["external", "internal", "enable_ipv4", "enable_ipv6"].contains(key)
        }
        _ => false,
    }
}

impl Scope {
    /// A path of its file, from the folder of the project.
    pub(super) fn path(&self, written: &str) -> PathBuf {
        match written.strip_prefix("~/").zip(std::env::home_dir()) {
            Some((rest, home)) => home.join(rest),
            None => cleaned(&self.folder.join(written)),
        }
    }

    /// Replaces the variables below a node. It is at these keys, and `outer` is the place of what holds it.
    pub(super) fn interpolate(
        &self,
        file: &File,
        node: &mut Node,
        (path, outer): (&[&str], Option<&Place>),
    ) -> Result<(), ScenarioError> {
        let place = node.place.as_ref().or(outer);
        match &mut node.content {
            Content::Scalar(value) => {
                let Value::String(text) = value else {
                    return Ok(());
                };
                // An anchor counts where it is used.
                let has_effect = match path {
                    ["services", _, key, ..] => !is_passed_over(key) && *key != "build",
                    [top, ..] => !top.starts_with("x-"),
                    [] => true,
                };
                let lookup = |name: &str| match has_effect {
                    true => file.variable_among(name, &self.variables),
                    false => file.value_of(name, &self.variables),
                };
                let invalid = |help| file.invalid_at(place, path, help);
                let text = interpolate(text, (&lookup, &file.used.budget))
                    .map_err(|mistake| invalid(mistake.explained()))?;
                *value = match is_boolean(path) {
                    true => truth(&text)
                        .ok_or_else(|| invalid("write true or false".into()))?
                        .into(),
                    false => text.into(),
                };
            }
            Content::List(items) => {
                for item in items {
                    self.interpolate(file, item, (path, place))?;
                }
            }
            Content::Map(entries) => {
                for (key, inner) in entries {
                    self.interpolate(file, inner, (&[path, &[key]].concat(), place))?;
                }
            }
        }
        Ok(())
    }

    /// Lets the path in a string begin in the folder of the project. What follows a `:` stays, if that separates.
    fn move_path(&self, node: Option<&mut Node>, separator: Option<char>) {
        let Some(Content::Scalar(Value::String(text))) = node.map(|node| &mut node.content) else {
            return;
        };
        let end = separator
            .and_then(|letter| text.find(letter))
            .unwrap_or(text.len());
        if end > 0 && !text.starts_with(['/', '~']) {
            let moved = Path::new(".").join(self.path(&text[..end]));
            text.replace_range(..end, &moved.to_string_lossy());
        }
    }

    fn move_paths_of_service(&self, service: &mut Node) {
        fn items<'a>(service: &'a mut Node, key: &str) -> &'a mut [Node] {
            match service.get_mut(key) {
                Some(Node {
                    content: Content::List(items),
                    ..
                }) => items,
                other => other.map(std::slice::from_mut).unwrap_or_default(),
            }
        }
        self.move_path(
            service
                .get_mut("extends")
                .and_then(|base| base.get_mut("file")),
            None,
        );
        for item in items(service, "env_file") {
            self.move_path(item.get_mut("path"), None);
            self.move_path(Some(item), None);
        }
        for item in items(service, "volumes") {
            if item
                .get("type")
                .and_then(Node::text)
                .is_some_and(|kind| kind == "bind")
            {
                self.move_path(item.get_mut("source"), None);
            } else if item
                .text()
                .is_some_and(|text| text.starts_with('.') && text.contains(':'))
            {
                self.move_path(Some(item), Some(':'));
            }
        }
        for hook in items(service, "pre_start") {
            self.move_paths_of_service(hook);
        }
    }

    /// Lets all relative paths of a document begin in the folder of the project.
    pub(super) fn move_paths(&self, document: &mut Node) {
        for service in document.below("services") {
            self.move_paths_of_service(service);
        }
        for kind in ["secrets", "configs"] {
            for item in document.below(kind) {
                self.move_path(item.get_mut("file"), None);
            }
        }
        for options in document
            .below("volumes")
            .filter_map(|volume| volume.get_mut("driver_opts"))
        {
            let flags = options.get("o").and_then(Node::text).unwrap_or_default();
            if flags.split(',').any(|flag| flag == "bind") {
                self.move_path(options.get_mut("device"), None);
            }
        }
    }

    /// Gives the variables that an included project passes on, as in `environment: [NAME]`, the values that only its env files have.
    pub(super) fn pass_variables(&self, file: &File, project: &mut Node) {
        let own = |name: &str| {
            let value = self
                .variables
                .get(name)
                .and_then(|_| file.variable_among(name, &self.variables));
            value.map(|value| Content::Scalar(value.into()))
        };
        for environment in project
            .below("services")
            .filter_map(|service| service.get_mut("environment"))
        {
            environment.make_map("environment");
            for (name, node) in environment.entries().into_iter().flatten() {
                if let Some(content) = node.is_null().then(|| own(name)).flatten() {
                    node.content = content;
                }
            }
        }
        for kind in ["secrets", "configs"] {
            for entries in project.below(kind).filter_map(Node::entries) {
                let name = entries.get("environment").and_then(Node::text);
                if let Some(content) = name.and_then(|name| own(&name)) {
                    let node = entries.remove("environment").unwrap_or_default();
                    entries.insert("content".to_owned(), node.with(content));
                }
            }
        }
    }
}
