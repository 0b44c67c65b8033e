//! A system whose options have been checked, with all that is the same in each of its runs.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};

use minijinja::Value;
use netsplit::NodeId;
use netsplit_supervisor::{Network, StartError};
use netsplit_testbed::Source;
use netsplit_testbed::scenario::{ScenarioError, Setup, Vocabulary};
use regex_lite::Regex;
use toml::Spanned;

use super::mode::{Event, IS_READY};
use super::options::{Class, Options};
use super::vocabulary::event_of;
use crate::clients::Start;
use crate::clients::table::{Chosen, Table};
use crate::file::{error_at, folder_of, invalid};
use crate::host::programs::{Command, DIRECTORY};
use crate::templates::{self, Node, Variables, fixed};
use crate::values::Words;

/// The second byte of the addresses of clients. That of servers is the number of their class.
const CLIENT_NETWORK: u8 = 100;

pub(crate) struct Description {
    pub(crate) options: Options,
    pub(crate) vocabulary: Vocabulary,
    /// The folder of the scenario.
    pub(crate) folder: PathBuf,
    /// Servers and clients.
    pub(crate) nodes: BTreeMap<NodeId, Node>,
    pub(crate) servers: BTreeMap<NodeId, Installation>,
    /// The servers that clients ask.
    pub(crate) asked: Vec<NodeId>,
    /// All commands that the scenario has, for one node each.
    pub(crate) commands: Vec<Command>,
    /// Why it cannot run on this machine.
    pub(crate) missing: Option<String>,
    pub(crate) client: Chosen,
    /// Whether its clients are those of a Rust test.
    pub(crate) is_driven: bool,
    /// The operations that its clients do.
    pub(crate) used: Vec<&'static str>,
}

/// What a server is given.
pub(crate) struct Installation {
    /// The commands of `init`, and last that of the server.
    pub(crate) commands: Vec<Command>,
    pub(crate) files: Vec<(PathBuf, String)>,
    pub(crate) patterns: Vec<Pattern>,
}

/// A line of a log that is an event.
pub(crate) struct Pattern {
    pub(crate) regex: Regex,
    pub(crate) event: Event,
    pub(crate) role: Option<usize>,
}

fn asked_servers(
    source: &Source,
    options: &Options,
    nodes: &BTreeMap<NodeId, Node>,
) -> Result<Vec<NodeId>, ScenarioError> {
    let (asks, classes) = (&options.client.asks, &options.nodes);
    if !classes.contains_key(asks) && (classes.len() > 1 || !asks.is_empty()) {
        let names = crate::text::joined(classes.keys(), ", ");
        let help = format!("set it to the class whose servers the clients ask: one of {names}");
        return Err(invalid(source, &["client", "asks"], help));
    }
    let servers = nodes.values().filter(|node| !node.id.is_client());
    let asked = servers.filter(|node| asks.is_empty() || node.class == *asks);
    Ok(asked.map(|node| node.id).collect())
}

impl Description {
    pub(crate) fn new(
        source: &Source,
        options: Options,
        vocabulary: Vocabulary,
        (setup, used): (&Setup, Vec<&'static str>),
        drivers: Option<Start>,
    ) -> Result<Description, ScenarioError> {
        let node = |id: &NodeId| {
            let mut classes = (1..).zip(&vocabulary.servers);
            let class = classes.find(|it| it.1.letter == id.letter());
            let (network, class) = class.map_or((CLIENT_NETWORK, "client".into()), |it| {
                (it.0, it.1.name.clone())
            });
            let [_, more, high, low] = id.number().to_be_bytes();
            let address = Ipv4Addr::new(127, network.saturating_add(more), high, low);
            (
                *id,
                Node {
                    id: *id,
                    address,
                    class,
                },
            )
        };
        let origin = Some(PathBuf::from(&options.origin.folder)).filter(|it| it.is_dir());
        let folder = origin.unwrap_or_else(|| folder_of(source));
        let nodes = BTreeMap::from_iter(setup.nodes().iter().map(node));
        let (asked, is_driven) = (asked_servers(source, &options, &nodes)?, drivers.is_some());
        let table = Table {
            source,
            setup,
            keys: &options.client.keys,
            nodes: &nodes,
            asked: &asked,
            samples: &options.samples(),
            used: &used,
        };
        let mut system = Description {
            client: table.choose(drivers, &serde_json::json!(Options::default()))?,
            folder: folder.canonicalize().unwrap_or(folder),
            nodes,
            servers: BTreeMap::new(),
            asked,
            commands: Vec::new(),
            missing: None,
            is_driven,
            used,
            options: options.clone(),
            vocabulary,
        };
        for id in setup.nodes().iter().filter(|it| !it.is_client()) {
            let class = &options.nodes[&*system.nodes[id].class];
            let installation = system.install(source, *id, class)?;
            system.servers.insert(*id, installation);
        }
        system.check_commands(source, &options)?;
        Ok(system)
    }

    /// The network as a node sees it. The name of a class stands for all its servers.
    pub(crate) fn network(&self, me: NodeId) -> Network {
        let host = |node: &Node| {
            (
                node.address,
                vec![node.id.to_string(), node.class.to_string()],
            )
        };
        Network::new(
            self.nodes[&me].address,
            self.nodes.values().map(host).collect(),
        )
    }

    /// The class of a server.
    pub(crate) fn class(&self, server: NodeId) -> &Class {
        &self.options.nodes[&*self.nodes[&server].class]
    }

    pub(crate) fn node_at(&self, address: Ipv4Addr) -> Option<NodeId> {
        Some(self.nodes.values().find(|it| it.address == address)?.id)
    }

    fn list(&self, ids: impl IntoIterator<Item = NodeId>) -> Value {
        ids.into_iter().map(|id| self.nodes[&id].value()).collect()
    }

    /// The variables of the commands and files of a node.
    fn variables(&self, me: NodeId) -> Variables {
        let servers = Vec::from_iter(self.nodes.keys().copied().filter(|it| !it.is_client()));
        let of = |letter| {
            servers
                .iter()
                .copied()
                .filter(move |it| it.letter() == letter)
        };
        let classes = self.vocabulary.servers.iter();
        let mut variables =
            Variables::from_iter(classes.map(|it| (it.name.clone(), self.list(of(it.letter)))));
        let field = |name: &&'static str| Some((*name, self.nodes[&me].field(name)?));
        variables.extend(fixed(Node::FIELDS.iter().filter_map(field)));
        variables.extend(fixed([
            ("nodes", self.list(servers.iter().copied())),
            ("peers", self.list(of(me.letter()).filter(|it| *it != me))),
            ("dir", DIRECTORY.into()),
            ("folder", self.folder.to_string_lossy().into()),
        ]));
        variables
    }

    /// The variables of a command that a client runs, for the servers that a step names.
    fn client_variables(&self, me: NodeId, named: &[NodeId]) -> Variables {
        let mut variables = self.variables(me);
        variables.remove("peers");
        let first = named.first().or(self.asked.first());
        variables.extend(fixed(first.map(|id| ("node", self.nodes[id].value()))));
        variables.insert("named".into(), self.list(named.iter().copied()));
        variables
    }

    /// A command that a client runs.
    pub(crate) fn client_command(
        &self,
        command: &Words,
        me: NodeId,
        named: &[NodeId],
    ) -> Result<Command, String> {
        let words = templates::render_words(command, &self.client_variables(me, named))?;
        Command::find(words, &[], (&self.folder, &BTreeMap::new())).map_err(|it| it.to_string())
    }

    /// Checks that the command of a step, such as `remove n2`, can be filled in with the servers that it names.
    pub(crate) fn check_step(
        &self,
        source: &Source,
        step: &Spanned<String>,
    ) -> Result<(), ScenarioError> {
        let mut words = step.get_ref().split_whitespace();
        let name = words.next().unwrap_or_default();
        let named = Result::<Vec<NodeId>, _>::from_iter(words.map(str::parse));
        let (Some(command), Ok(named)) = (self.options.commands.get(name), named) else {
            return Ok(());
        };
        let variables = self.client_variables(NodeId::client(1), &named);
        templates::render_words(command, &variables)
            .map(drop)
            .map_err(|help| {
                let message =
                    format!("the command `{name}` does not fit the servers that this step names");
                ScenarioError::new(source, Some(step.span()), message).help(help)
            })
    }

    /// Keeps a command that was found. A program that is missing, and has a package, makes the scenario one to skip.
    fn keep(
        &mut self,
        source: &Source,
        (path, package): (&[&str], &str),
        found: Result<Command, StartError>,
    ) -> Result<Option<Command>, ScenarioError> {
        let missing = match found {
            Ok(command) => {
                self.commands.push(command.clone());
                return Ok(Some(command));
            }
            Err(StartError::OtherSystem) => "real servers run only on Linux on x86-64".to_owned(),
            Err(StartError::Missing(file)) => {
                let name = file.strip_prefix(&self.folder).unwrap_or(&file).display();
                if package.is_empty() {
                    let message =
                        format!("there is no program `{name}` beside this file or in PATH");
                    let help = "build or install it; with the key `package`, the scenario is skipped where it is missing";
                    return Err(error_at(source, path, message).help(help));
                }
                format!("`{name}` is missing: install {package}")
            }
            Err(error) => return Err(error_at(source, path, error.to_string())),
        };
        self.missing.get_or_insert(missing);
        Ok(None)
    }

    fn check_commands(&mut self, source: &Source, options: &Options) -> Result<(), ScenarioError> {
        let indexes = Vec::from_iter((0..options.setup.len()).map(|it| it.to_string()));
        let setup =
            (indexes.iter().zip(&options.setup)).map(|(index, it)| (vec!["setup", index], it));
        let steps = (options.commands.iter()).map(|(name, it)| (vec!["commands", name], it));
        let program = self.client.program.clone();
        let program = program.iter().map(|(key, it)| (vec!["client", key], it));
        let packages = options.nodes.values().map(|it| &it.package);
        let package = [&options.client.package]
            .into_iter()
            .chain(packages)
            .find(|it| !it.is_empty());
        for (path, command) in setup.chain(steps).chain(program) {
            // Only a step names servers, and may name all.
            let named = Vec::from_iter(
                self.servers
                    .keys()
                    .copied()
                    .filter(|_| path[0] == "commands"),
            );
            let variables = self.client_variables(NodeId::client(1), &named);
            let words = templates::render_words(command, &variables);
            let words = words.map_err(|help| invalid(source, &path, help))?;
            let found = Command::find(words, &[], (&self.folder, &BTreeMap::new()));
            self.keep(source, (&path, package.map_or("", |it| it)), found)?;
        }
        Ok(())
    }

    fn install(
        &mut self,
        source: &Source,
        id: NodeId,
        class: &Class,
    ) -> Result<Installation, ScenarioError> {
        let (name, variables) = (&*self.nodes[&id].class.clone(), self.variables(id));
        if class.command.is_empty() {
            let error = error_at(
                source,
                &["nodes", name],
                format!("the class `{name}` has no `command`"),
            );
            return Err(error.help("write command = \"program --argument {{ name }}\""));
        }
        let rendered = |table: &str, texts: &BTreeMap<String, String>| {
            let entry = |(key, text): (&String, &String)| match templates::render(text, &variables)
            {
                Ok(text) => Ok((key.clone(), text)),
                Err(help) => Err(invalid(source, &["nodes", name, table, key], help)),
            };
            texts.iter().map(entry).collect::<Result<Vec<_>, _>>()
        };
        let (env, files) = (
            rendered("env", &class.env)?,
            rendered("files", &class.files)?,
        );
        // The name of a variable is a template too, so that only some servers of a class can have it.
        let named = |(key, text): (String, String)| match templates::render(&key, &variables) {
            Ok(key) => Ok((key, text)),
            Err(help) => Err(invalid(source, &["nodes", name, "env", &key], help)),
        };
        let mut env = env.into_iter().map(named).collect::<Result<Vec<_>, _>>()?;
        env.retain(|(key, _)| !key.is_empty());
        let mut commands = Vec::new();
        let indexes = Vec::from_iter((0..class.init.len()).map(|it| it.to_string()));
        let init = (indexes.iter().zip(&class.init))
            .map(|(index, it)| (vec!["nodes", name, "init", index], it));
        for (path, command) in init.chain([(vec!["nodes", name, "command"], &class.command)]) {
            let words = templates::render_words(command, &variables);
            let words = words.map_err(|help| invalid(source, &path, help))?;
            let found = Command::find(words, &env, (&self.folder, &class.files));
            commands.extend(self.keep(source, (&path, &class.package), found)?);
        }
        let file = |(path, text): (String, String)| match path.split('/').any(|it| it == "..")
            || path.ends_with('/')
            || path.is_empty()
        {
            true => Err(invalid(
                source,
                &["nodes", name, "files", &path],
                "write the path of a file, without `..`",
            )),
            false => Ok((Path::new(DIRECTORY).join(path).components().collect(), text)),
        };
        Ok(Installation {
            commands,
            files: files.into_iter().map(file).collect::<Result<_, _>>()?,
            patterns: self.patterns(source, name, class)?,
        })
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
        let pattern = |(path, text, event): (Vec<&str>, &String, String)| {
            let regex = Regex::new(text).map_err(|error| {
                let help = format!("write a regular expression: {error}");
                invalid(source, &[&["nodes", name], &path[..]].concat(), help)
            })?;
            let kind = events
                .iter()
                .position(|it| *it == event)
                .unwrap_or_default();
            Ok(Pattern {
                regex,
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
            .map(pattern)
            .collect()
    }
}
