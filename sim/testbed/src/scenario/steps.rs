//! Steps: operations that a scenario asks for at a time, or behind an event.

use netsplit::kv::Key;
use netsplit::{Config, Mode, NodeId, OpArgs, Span};
use netsplit_format::file::{File, StepFile};
use toml::Spanned;

use super::validator::{UsesKey, Validator};
use super::{Name, ScenarioError};
use crate::faults::target::{Target, has_only_clients};
use crate::faults::{Fault, FaultSpec};
use crate::load::StepAction;
use crate::panics;
use netsplit_checkers::final_reads::SAMPLE;

/// Whether the requests of an operation differ among that many keys.
pub(super) fn uses_key<M: Mode>(config: &Config<M>, operation: usize, keys: u32) -> bool {
    let request = |key| (M::OPERATIONS[operation].request)(config, OpArgs { key, ..SAMPLE });
    let mut differ = true;
    // The run reports a panic of the mode.
    panics::of(&mut || differ = (1..keys.max(2)).any(|key| request(Key(key)) != request(Key(0))));
    differ
}

fn words(action: &str) -> impl Iterator<Item = &str> {
    action.split([' ', ',']).filter(|word| !word.is_empty())
}

/// Those of the servers that any step names.
pub(super) fn named_servers(file: &File, servers: &[NodeId]) -> Vec<NodeId> {
    let actions = file.step.iter().map(|it| it.get_ref().action.get_ref());
    let named = Vec::from_iter(actions.flat_map(|it| words(it).skip(1)));
    let is_named = |server: &NodeId| named.contains(&server.to_string().as_str());
    match named.is_empty() {
        true => Vec::new(),
        false => servers.iter().copied().filter(is_named).collect(),
    }
}

impl Validator<'_> {
    /// A step, with the name of its operation.
    pub(super) fn step(
        &self,
        step: Spanned<StepFile>,
        uses_key: UsesKey,
    ) -> Result<(Name, FaultSpec), ScenarioError> {
        let place = step.span();
        if self.clients == 0 {
            return Err(self.no_clients(place));
        }
        let file = step.into_inner();
        let line = self.line(&place);
        let (at, after) = self.start(place, &file.at, &file.after, &file.delay)?;
        self.check_start(&at, file.every.as_ref())?;
        let (mut action, mut on) = self.action(&file.action)?;
        if after.is_none() && on.contains(&Target::ThatNode) {
            let error = self.at(
                file.action.span(),
                "`that_node` is the node of an event, and this step waits for none",
            );
            return Err(error.help("name one, as in after = \"becomes leader\""));
        }
        self.check_peer(on.iter(), after.as_ref(), file.action.span())?;
        let name_of = |target: &Target| match target {
            Target::Node(id) => Some(*id),
            _ => None,
        };
        if let Some(named) = on.iter().map(name_of).collect() {
            (action.servers, on) = (named, Vec::new());
        }
        let (operation, name) = action.operation.clone();
        let has_effect = || match self.mode.actions.iter().find(|it| it.name == name) {
            Some(named) if !action.servers.is_empty() => named.takes_key,
            _ => uses_key(operation, self.keys),
        };
        if let Some(key) = action.key.filter(|_| !has_effect()) {
            let message = format!("`{name}` is not for a key, so `{key}` has no effect");
            self.warn(
                self.at(file.action.span(), message)
                    .help(format!("leave `{key}` out")),
            );
        }
        let by = match &file.client {
            None => vec![Target::Clients],
            Some(names) => {
                let by = self.group(names)?;
                if !has_only_clients(&by) {
                    return Err(self
                        .at(names.span(), "only clients ask for operations")
                        .help("write client = \"c1\""));
                }
                by
            }
        };
        let spec = FaultSpec {
            line,
            at: at.into_inner(),
            after,
            every: file.every.map(Spanned::into_inner),
            duration: Span::ZERO.into(),
            flap: None,
            kind: Fault::step(by, on, action),
        };
        Ok((name, spec))
    }

    /// An operation with its key or its servers.
    fn action(&self, text: &Spanned<String>) -> Result<(StepAction, Vec<Target>), ScenarioError> {
        let place = || text.span();
        let mut words = words(text.get_ref());
        let known = self.mode.operation_names();
        let name = words.next().unwrap_or_default();
        let operation = self.find(name, place(), "kind of operation", &known)?;
        let name = known[operation];
        let mut action = StepAction {
            operation: (operation, self.mode.operations[operation].name.clone()),
            key: None,
            servers: Vec::new(),
        };
        let refuse = |message: String, help: String| Err(self.at(place(), message).help(help));
        let for_servers = self.mode.actions.iter().find(|action| action.name == name);
        let mut on = Vec::new();
        for word in words {
            let key = word.strip_prefix('k').and_then(|key| key.parse().ok());
            let is_server = || {
                self.mode
                    .services
                    .nodes_called(word, &self.servers)
                    .is_some()
            };
            if let Some(takes) = for_servers.filter(|_| key.is_none() || is_server()) {
                let example = takes.class.map_or(self.servers[0], |it| NodeId::new(it, 1));
                let help = format!("write \"{name} {example}\"");
                // A mode in Rust is told beforehand which servers are named, so only the commands of a scenario take roles.
                let target = match takes.class {
                    Some(class) if word.starts_with(class) => {
                        Some(Target::Node(self.node(word, place())?))
                    }
                    Some(_) => None,
                    None => Some(self.target(word, place())?).filter(|it| !it.is_client()),
                };
                let Some(target) = target else {
                    return refuse(
                        format!("`{word}` is not one of the servers that `{name}` is for"),
                        help,
                    );
                };
                if !takes.takes_several && !on.is_empty() {
                    return refuse(format!("`{name}` is for one server"), help);
                }
                on.push(target);
            } else if key.is_none() {
                return refuse(
                    format!("`{word}` is no key, and servers cannot be named for `{name}`"),
                    format!(
                        "write \"{name}\", or \"{name} k0\" if it is for a key: {}",
                        self.mode.operations[operation].about
                    ),
                );
            } else if action.key.is_some() {
                return refuse(
                    format!("`{name}` is for one key"),
                    "write a step for each key".into(),
                );
            } else if key >= Some(self.keys) {
                return refuse(
                    format!("`{name}` cannot use the key `{word}`"),
                    format!("one of k0 to k{}", self.keys - 1),
                );
            } else {
                action.key = key.map(Key);
            }
        }
        Ok((action, on))
    }
}
