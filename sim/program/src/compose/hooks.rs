//! The commands that Compose runs around the start and the stop of a container.

use std::collections::BTreeMap;

use netsplit_testbed::scenario::ScenarioError;
use serde_norway::Value;

use super::file::File;
use super::service::{Reader, listed};
use super::yaml::{Content, Node};
use crate::container::service::Hook;

const HOOK_KEYS: [&str; 5] = [
    "command",
    "user",
    "privileged",
    "working_dir",
    "environment",
];
/// What stands between the service and the index in the name of a container of `pre_start`.
const INIT_INFIX: &str = "-pre_start-";
/// What the container of `pre_start` has of its service, beside its networks.
const INHERITED: [&str; 9] = [
    "build",
    "depends_on",
    "env_file",
    "environment",
    "network_mode",
    "profiles",
    "volumes",
    "volumes_from",
    "image",
];

impl Reader<'_> {
    /// The items of `post_start` or `pre_stop`.
    pub(super) fn hooks(&self) -> Result<Vec<Hook>, ScenarioError> {
        let read = |(index, item)| {
            (self.hook(item)).map_err(|error| self.file.at_part(error, &self.path, index))
        };
        listed(self.value).iter().enumerate().map(read).collect()
    }

    fn hook(&self, item: &Value) -> Result<Hook, ScenarioError> {
        let help = "write a list of mappings, each with a `command`";
        let keys: BTreeMap<String, Value> = self.typed(item, help)?;
        let is_unknown =
            |key: &&String| !key.starts_with("x-") && !HOOK_KEYS.contains(&key.as_str());
        if let Some(key) = keys.keys().find(is_unknown) {
            let known = HOOK_KEYS.join(", ");
            return Err(self.invalid(format!("remove `{key}`: a hook has the keys {known}")));
        }
        let given = |key| item.get(key).filter(|value| !value.is_null());
        let text = |key| given(key).map(|value| self.text(value)).transpose();
        let words = given("command")
            .map(|value| self.words(value))
            .transpose()?;
        let variables = given("environment")
            .map(|value| self.variables(value))
            .transpose()?;
        let variables = variables.into_iter().flatten();
        Ok(Hook {
            words: (words.filter(|words| !words.is_empty())).ok_or_else(|| self.invalid(help))?,
            user: text("user")?,
            working_dir: text("working_dir")?,
            environment: (variables.filter_map(|(name, value)| Some((name, value?)))).collect(),
        })
    }
}

/// The service of the file that a service stands in: itself, unless it is made of an item of `pre_start`.
pub(super) fn declaring(service: &str) -> &str {
    service.split(INIT_INFIX).next().unwrap_or(service)
}

/// The service that an item of `pre_start` stands for.
fn init_service(service: &Node, hook: &Node, default_image: &str) -> Node {
    let inherited = INHERITED
        .iter()
        .filter_map(|key| Some(((*key).to_owned(), service.get(key)?.clone())));
    let mut keys = BTreeMap::from_iter(inherited);
    (keys.entry("image".to_owned()))
        .or_insert_with(|| hook.with(Content::Scalar(default_image.into())));
    if hook.get("image").is_some() {
        keys.remove("build");
    }
    // Addresses and aliases are the service's own.
    if let Some(mut networks) = service.get("networks").cloned() {
        for settings in networks
            .entries()
            .into_iter()
            .flat_map(BTreeMap::values_mut)
        {
            settings.content = Content::Scalar(Value::Null);
        }
        keys.insert("networks".to_owned(), networks);
    }
    let (mut init, mut own) = (hook.with(Content::Map(keys)), hook.clone());
    own.remove("per_replica");
    init.merge(own, &["services", ""]);
    init
}

/// Lets a service wait until another has completed. `cause` is the key that says so.
fn wait_for(service: &mut Node, name: &str, cause: &Node) {
    let condition = cause.with(Content::Scalar("service_completed_successfully".into()));
    let within = |inner, key: &str| cause.with(Content::Map([(key.to_owned(), inner)].into()));
    let keys = ["condition", name, "depends_on"]
        .into_iter()
        .fold(condition, within);
    service.merge(keys, &["services", ""]);
}

/// Makes a service of each item of `pre_start`, since that is a container of its own. They run in turn, and their service after them.
pub(super) fn add_init_services(file: &File, project: &mut Node) -> Result<(), ScenarioError> {
    let Some(services) = project.get_mut("services").and_then(Node::entries) else {
        return Ok(());
    };
    let mut added = BTreeMap::new();
    for (name, service) in services.iter_mut() {
        let hooks = service.remove("pre_start").unwrap_or_default();
        for (index, hook) in hooks.items().iter().enumerate() {
            if !matches!(hook.content, Content::Map(_)) {
                let help = "write a list of mappings, each with a `command` or an `image`";
                return Err(file.invalid_at(
                    hooks.place.as_ref(),
                    &["services", name, "pre_start"],
                    help,
                ));
            }
            let own = format!("{name}{INIT_INFIX}{index}");
            let init = init_service(service, hook, &format!("{}-{name}", file.project));
            file.spend(init.size())?;
            wait_for(service, &own, hook);
            added.insert(own, init);
        }
    }
    services.extend(added);
    Ok(())
}
