//! What a server is given: its commands and files, for one version and one address, and the patterns of its log.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use netsplit::NodeId;
use netsplit_checkers::claims::Rule;
use netsplit_testbed::Source;
use netsplit_testbed::scenario::{ScenarioError, Vocabulary};
use regex_lite::Regex;

use super::description::{Description, Nodes};
use super::mode::{Event, IS_READY};
use super::options::Class;
use super::vocabulary::event_of;
use crate::file::{error_at, invalid};
use crate::host::programs::{Command, DIRECTORY};
use crate::templates::{self, Variables};

#[derive(Default)]
pub(crate) struct Installation {
    /// Its name among the `versions` of its class, if that has any.
    pub(crate) version: Option<String>,
    /// The commands of `init`, and last that of the server.
    pub(crate) commands: Vec<Command>,
    /// Those of operators, by name.
    pub(crate) operations: BTreeMap<String, Command>,
    pub(crate) files: Vec<(PathBuf, String)>,
    pub(crate) patterns: Vec<Pattern>,
    /// Why it cannot run on this machine.
    pub(crate) missing: Option<String>,
}

/// A line of a log that is an event.
pub(crate) struct Pattern {
    pub(crate) regex: Regex,
    pub(crate) event: Event,
    pub(crate) role: Option<usize>,
    /// The rule of a check.
    pub(crate) rule: Option<Rule>,
}

type Texts = Vec<(String, String)>;

/// The variables of the environment and the files of a class.
fn render_texts(
    source: &Source,
    (name, class): (&str, &Class),
    variables: &Variables,
) -> Result<(Texts, Vec<(PathBuf, String)>), ScenarioError> {
    let render = |table: &str, key: &str, text: &str| {
        templates::render(text, variables)
            .map_err(|help| invalid(source, &["nodes", name, table, key], help))
    };
    let (mut env, mut files) = (Vec::new(), Vec::new());
    for (key, text) in &class.env {
        // The name of a variable is a template too, so that only some servers of a class can have it.
        let (text, key) = (render("env", key, text)?, render("env", key, key)?);
        env.extend((!key.is_empty()).then_some((key, text)));
    }
    for (path, text) in &class.files {
        if path.split('/').any(|it| it == "..") || path.ends_with('/') || path.is_empty() {
            return Err(invalid(
                source,
                &["nodes", name, "files", path],
                "write the path of a file, without `..`",
            ));
        }
        files.push((
            Path::new(DIRECTORY).join(path).components().collect(),
            render("files", path, text)?,
        ));
    }
    Ok((env, files))
}

impl Description {
    /// The installation of a server among `nodes`, with this index among the versions of its class.
    pub(crate) fn install(
        &self,
        nodes: &Nodes,
        id: NodeId,
        version: usize,
    ) -> Result<Installation, ScenarioError> {
        let (source, name, class) = (&self.source, &*nodes[&id].class, self.class(id));
        if class.command.is_empty() {
            let error = error_at(
                source,
                &["nodes", name],
                format!("the class `{name}` has no `command`"),
            );
            return Err(error.help("write command = \"program --argument {{ name }}\""));
        }
        let (mut variables, version) = (
            self.variables(nodes, id),
            class
                .versions
                .names()
                .get(version)
                .map(|it| (*it).to_owned()),
        );
        variables.extend(version.clone().map(|it| ("version".into(), it.into())));
        let (env, files) = render_texts(source, (name, class), &variables)?;
        let mut installation = Installation {
            version,
            files,
            patterns: self.patterns(source, name, class)?,
            ..Installation::default()
        };
        let mut find = |keys: &[&str], command| {
            let path = [&["nodes", name], keys].concat();
            let words = templates::render_words(command, &variables)
                .map_err(|help| invalid(source, &path, help))?;
            let found = Command::find(words, &env, (&self.folder, &class.files));
            self.unless_missing((&path, &class.package), found, &mut installation.missing)
        };
        for (index, command) in class.init.iter().enumerate() {
            installation
                .commands
                .extend(find(&["init", &index.to_string()], command)?);
        }
        installation
            .commands
            .extend(find(&["command"], &class.command)?);
        for (key, command) in &class.commands {
            installation
                .operations
                .extend(find(&["commands", key], command)?.map(|it| (key.clone(), it)));
        }
        Ok(installation)
    }

    fn patterns(
        &self,
        source: &Source,
        name: &str,
        class: &Class,
    ) -> Result<Vec<Pattern>, ScenarioError> {
        let Vocabulary { events, roles, .. } = &self.vocabulary;
        let ready = Some(&class.ready).filter(|it| !it.is_empty());
        let ready = ready.map(|it| (vec!["ready"], it, IS_READY.to_string()));
        let of_roles =
            (class.roles.iter()).map(|(role, it)| (vec!["roles", role], it, event_of(role)));
        let others =
            (class.events.iter()).map(|(event, it)| (vec!["events", event], it, event.clone()));
        let checks = class
            .checks()
            .map(|(key, _, name, it)| (vec![key, name], it, name.clone()));
        let pattern = |(path, text, event): (Vec<&str>, &String, String)| {
            let regex = Regex::new(text).map_err(|error| {
                let help = format!("write a regular expression: {error}");
                invalid(source, &[&["nodes", name], &path[..]].concat(), help)
            })?;
            let rule = class
                .checks()
                .find(|it| path == [it.0, it.2])
                .map(|it| it.1);
            let needed =
                1 + usize::from(rule.is_some()) + usize::from(rule == Some(Rule::OneOwnValue));
            if regex.captures_len() < needed {
                let help = r"put the key and then the value in groups, as in 'applied (\d+): (.*)'";
                return Err(invalid(
                    source,
                    &[&["nodes", name], &path[..]].concat(),
                    help,
                ));
            }
            let kind = events
                .iter()
                .position(|it| *it == event)
                .unwrap_or_default();
            Ok(Pattern {
                regex,
                rule,
                event: Event {
                    kind,
                    name: events[kind].clone(),
                },
                role: roles.iter().position(|role| path == ["roles", role]),
            })
        };
        ready
            .into_iter()
            .chain(of_roles)
            .chain(others)
            .chain(checks)
            .map(pattern)
            .collect()
    }
}
