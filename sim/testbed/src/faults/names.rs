//! Targets of faults: from names in a file to groups of nodes.

use std::ops::Range;

use netsplit::{NodeId, SortedSet};
use netsplit_format::{alternatives::Names, source::ScenarioError};
use toml::Spanned;

use super::Reader;
use super::target::{ANY_OF, Group, Target, has_only_clients};
use crate::name::{Class, texts};

/// Stands before a role or a word such as `all` if a service has the same name.
pub(crate) const NO_SERVICE: char = '@';

/// Targets that every scenario has.
pub(crate) const WORDS: [(&str, Target); 8] = [
    ("any", Target::Any),
    ("minority", Target::Minority),
    ("majority", Target::Majority),
    ("others", Target::Others),
    ("all", Target::All),
    ("clients", Target::Clients),
    ("that_node", Target::ThatNode),
    ("that_peer", Target::ThatPeer),
];

impl Reader<'_> {
    /// Classes of servers, where there are several.
    fn classes(&self) -> impl Iterator<Item = &Class> {
        let several = self.mode.servers.len() > 1;
        self.mode.servers.iter().filter(move |_| several)
    }

    /// A target of this mode, for examples.
    pub(crate) fn some_role(&self) -> &str {
        self.mode.roles.first().map_or("any", |role| role)
    }

    /// Warns of links between clients, which send each other nothing.
    pub(crate) fn check_links<'t>(
        &self,
        place: Range<usize>,
        sides: impl IntoIterator<Item = &'t Group>,
    ) {
        if sides.into_iter().all(has_only_clients) {
            let message = "clients have no links to each other, so the fault has no effect";
            self.warn(self.at(place, message).help("name a server on one side"));
        }
    }

    /// Both ends of a link; a node has none to itself.
    pub(crate) fn ends(
        &self,
        from: &Spanned<Names>,
        to: &Spanned<Names>,
    ) -> Result<(Group, Group), ScenarioError> {
        let (senders, receivers) = (self.group(from)?, self.group(to)?);
        if let [Target::Node(one)] = senders[..]
            && senders == receivers
        {
            let help = "name two, or a word such as \"others\"";
            return Err(self
                .at(to.span(), format!("{one} has no link to itself"))
                .help(help));
        }
        self.check_links(to.span(), [&senders, &receivers]);
        Ok((senders, receivers))
    }

    pub(crate) fn group(&self, names: &Spanned<Names>) -> Result<Group, ScenarioError> {
        let place = names.span();
        if names.get_ref().0.is_empty() {
            return Err(self.at(place, "no node is named").help(format!(
                "name a node or a role, as in \"{}\"",
                self.some_role()
            )));
        }
        names
            .get_ref()
            .0
            .iter()
            .map(|name| self.target(name, place.clone()))
            .collect()
    }

    /// A target by name. The name of a service hides every other meaning.
    pub(crate) fn target(&self, name: &str, place: Range<usize>) -> Result<Target, ScenarioError> {
        let services = &self.mode.services;
        if let Some(service) = services.get(name) {
            return Ok(Target::of_service(service));
        }
        if let Some(target) = self.word(name.strip_prefix(NO_SERVICE).unwrap_or(name), &place) {
            return target;
        }
        if let Some(service) = name.strip_prefix(ANY_OF).and_then(|of| services.get(of)) {
            return Ok(Target::AnyReplica(service.clone()));
        }
        if name == "any_zone" {
            let help = "write zones = 3 above the first [table]";
            return Err(self.at(place, "this scenario has no zones").help(help));
        }
        if let Some(node) = self.named(name, &place) {
            return node.map(Target::Node);
        }
        let known = self.known_targets();
        Err(ScenarioError::unknown(
            self.source,
            Some(place),
            "target",
            name,
            known.iter().map(String::as_str),
        ))
    }

    /// A role, a class, a zone, or a word that every scenario has.
    fn word(&self, name: &str, place: &Range<usize>) -> Option<Result<Target, ScenarioError>> {
        if let Some(role) = self.position(name, &texts(&self.mode.roles)) {
            return Some(Ok(Target::Role(self.mode.roles[role].clone())));
        }
        if let Some((_, target)) = WORDS.iter().find(|(word, _)| *word == name) {
            if matches!(target, Target::Minority) && self.servers.len() < 3 {
                let message = format!("too few nodes for `minority`: {}", self.servers.len());
                let error = self.at(place.clone(), message);
                return Some(Err(error.help("it takes 3 nodes or more")));
            }
            if target.is_client() && self.clients == 0 && !self.mode.has_drivers {
                return Some(Err(self.no_clients(place.clone())));
            }
            return Some(Ok(target.clone()));
        }
        if let Some(class) = self.classes().find(|class| class.name == name) {
            return Some(Ok(Target::Class(class.letter, class.name.clone())));
        }
        let zones = &self.zones.names;
        match zones.iter().position(|zone| zone == name) {
            Some(zone) => Some(Ok(Target::Zone(zone as u16, name.to_owned()))),
            None => (name == "any_zone" && !zones.is_empty())
                .then_some(Ok(Target::AnyZone(zones.len() as u16))),
        }
    }

    /// The names that an error offers.
    fn known_targets(&self) -> Vec<String> {
        let services = &self.mode.services;
        let replicated = services.iter().filter(|service| service.nodes.len() > 1);
        // The class of a single service says nothing that the name of the service does not.
        let classes = self.classes().filter(|class| {
            let mut own = class.named.iter().map(|node| services.of(*node));
            own.next()
                .is_none_or(|first| own.any(|other| other != first))
        });
        let any_zone = (!self.zones.names.is_empty()).then_some("any_zone");
        let words = (texts(&self.mode.roles).into_iter())
            .chain(classes.map(|class| &*class.name))
            .chain(WORDS.iter().map(|(word, _)| *word))
            .chain(self.zones.names.iter().map(String::as_str))
            .chain(any_zone);
        let all = (services.iter().map(|service| service.name.clone()))
            .chain(replicated.map(|service| format!("{ANY_OF}{}", service.name)))
            .chain(words.map(str::to_owned))
            .chain(self.first_nodes());
        let mut seen = SortedSet::new();
        all.filter(|name| seen.insert(name.clone())).collect()
    }

    /// Error for something that needs clients, in a scenario without any.
    pub(crate) fn no_clients(&self, place: Range<usize>) -> ScenarioError {
        let help = match self.mode.has_clients {
            true => "add a [workload], or leave this out".to_owned(),
            false => format!("{} has no operations: leave this out", self.mode.name),
        };
        self.at(place, "this scenario has no clients").help(help)
    }

    /// Names of the containers, of the first server of each other class, and of the first client.
    fn first_nodes(&self) -> Vec<String> {
        let classes = self.servers.chunk_by(|a, b| a.letter() == b.letter());
        let servers = classes.flat_map(|class| match class[0].name() {
            Some(_) => class,
            None => &class[..1],
        });
        servers
            .copied()
            .chain((self.clients > 0).then_some(NodeId::client(1)))
            .map(|id| id.to_string())
            .collect()
    }

    /// The containers that a name stands for: the replicas of a service, or one of them.
    pub(crate) fn containers(&self, name: &str) -> Option<Vec<NodeId>> {
        let has_names = self.mode.servers.iter().any(|it| !it.named.is_empty());
        let called = || self.mode.services.nodes_called(name, &self.servers);
        (has_names.then(called)?).filter(|nodes| nodes[0].name().is_some())
    }

    /// A node by name, or the replicas of a service.
    pub(crate) fn nodes(
        &self,
        name: &str,
        place: Range<usize>,
    ) -> Result<Vec<NodeId>, ScenarioError> {
        self.containers(name)
            .map_or_else(|| Ok(vec![self.node(name, place)?]), Ok)
    }

    /// A node by name.
    pub(crate) fn node(&self, name: &str, place: Range<usize>) -> Result<NodeId, ScenarioError> {
        let unknown = || {
            let nodes = self.first_nodes();
            let known = nodes.iter().map(String::as_str);
            ScenarioError::unknown(self.source, Some(place.clone()), "node", name, known)
        };
        self.named(name, &place).unwrap_or_else(|| Err(unknown()))
    }

    /// A name in the form of a node's; an error if there is no such node.
    fn named(&self, name: &str, place: &Range<usize>) -> Option<Result<NodeId, ScenarioError>> {
        if let Some([node]) = self.containers(name).as_deref() {
            return Some(Ok(*node));
        }
        let mut rest = name.chars();
        let letter = rest.next()?;
        let is_word = rest.as_str().is_empty() || rest.any(char::is_alphabetic);
        let clients = NodeId::client(self.clients.max(1));
        let mut all = self.servers.iter().chain([&clients]);
        // The last of those that are named by the letter.
        let last = all.rfind(|id| id.letter() == letter);
        let last = last.filter(|last| !is_word && last.name().is_none())?;
        if last.is_client() && self.clients == 0 {
            return Some(Err(self.no_clients(place.clone())));
        }
        let first = self.servers.iter().find(|id| id.letter() == letter);
        let first = first.copied().unwrap_or(NodeId::client(1));
        let id = name
            .parse()
            .ok()
            .filter(|id: &NodeId| id.number() <= last.number())
            .or_else(|| (first.to_string() == name).then_some(first));
        Some(id.ok_or_else(|| {
            let message = format!("there is no `{name}` in this scenario");
            let help = match first == *last {
                true => format!("there is only {last}"),
                false => format!("they are {first} to {last}"),
            };
            self.at(place.clone(), message).help(help)
        }))
    }
}
