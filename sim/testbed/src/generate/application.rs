//! Fits generated faults to the services of a compose file.
//!
//! Motifs are made for a cluster, in which all servers are alike and each talks to all. In an application most pairs of services never
//! talk, and the faults that matter most cut one dependency while the others work: the API reaches its database, but not its cache.

use netsplit::NodeId;
use toml::Value;

use super::ScenarioGenerator;
use super::motifs::Draft;
use super::plan::{FaultEffect, Plan, PlannedFault};
use crate::faults::target::Target;
use crate::faults::{Facility, NO_SERVICE, WORDS, kinds};
use crate::random::rng::Rng;
use crate::scenario::ModeInfo;

/// Percentage of the faults between some servers and all others that cut only one of their links.
const ONE_LINK: usize = 40;
/// Percentage of the faults between random servers that stay so. Some links are used only after a failure, and are not known.
const RANDOM_SIDES: usize = 25;
/// Percentage of the sides that have all replicas of a service, and of the classes that stand for all their services.
const WHOLE: usize = 50;
/// Percentage of the faults that wait for an event which come at their time instead, in a system without a chief. Most services
/// rename no file, sync none and have no role, so such a fault would strike only the database, or never.
const WITHOUT_EVENT: usize = 50;

impl ScenarioGenerator {
    /// Aims faults of the network at these links, if the swept file has a compose file with unlike services. The first node of a link
    /// is the one that begins to talk.
    #[must_use]
    pub fn along_links(mut self, links: &[[NodeId; 2]]) -> ScenarioGenerator {
        if let Some(file) = &mut self.file {
            file.links = links.to_vec();
        }
        self
    }
}

/// Lets the faults and steps of a plan name services, and aims those of the network at `links`.
pub(super) fn fit(plan: &mut Plan, draft: &Draft<'_>, links: &[[NodeId; 2]]) {
    let (mode, servers) = (draft.mode, &draft.setup.servers);
    if mode.services.is_empty() {
        return;
    }
    // The links of clients, drivers and jobs get no faults.
    let is_struck = |link: &[NodeId; 2]| link.iter().all(|node| servers.contains(node));
    let mut application = Application {
        mode,
        servers,
        links: links.iter().copied().filter(is_struck).collect(),
        rng: draft.rng("application"),
    };
    for step in &mut plan.steps {
        if let Some(word) = application.hidden_word(&step.target) {
            step.target = word;
        }
    }
    let has_unlike_services = mode.servers.len() > 1;
    if has_unlike_services {
        application.spread(&mut plan.faults);
    }
    for fault in &mut plan.faults {
        for targets in targets_of(&mut fault.effect) {
            application.name_services(targets);
        }
        if has_unlike_services && !application.links.is_empty() {
            application.aim(&mut fault.effect);
        }
    }
}

/// The values of a fault that name targets: each side, or else its one group.
fn targets_of(effect: &mut FaultEffect) -> Vec<&mut Value> {
    match (effect.key, &mut effect.value) {
        ("partition", Value::Array(sides)) => sides.iter_mut().collect(),
        ("partition", _) => Vec::new(),
        (_, Value::Table(table)) => {
            let is_group = |key: &String| ["from", "to", "on"].contains(&key.as_str());
            let groups = table.iter_mut().filter(|(key, _)| is_group(key));
            groups.map(|(_, group)| group).collect()
        }
        (_, group) => vec![group],
    }
}

fn words_of(group: &Value) -> Vec<&str> {
    match group {
        Value::Array(list) => list.iter().filter_map(Value::as_str).collect(),
        word => word.as_str().into_iter().collect(),
    }
}

/// A side of a fault of the network.
enum Side {
    /// It has these nodes.
    Named(Vec<NodeId>),
    /// It has all servers that the other side lacks.
    Others,
    /// The run draws its nodes.
    Random,
    /// It follows an event or a role, or has all servers or the clients.
    Aimed,
}

struct Application<'a> {
    mode: &'a ModeInfo,
    /// The servers that faults strike.
    servers: &'a [NodeId],
    links: Vec<[NodeId; 2]>,
    rng: Rng,
}

impl Application<'_> {
    /// Lets some faults strike a random server at their time, in place of the node of an event. At least one waits for nothing.
    fn spread(&mut self, faults: &mut [PlannedFault]) {
        let mut all_wait = faults.iter().all(|fault| fault.after.is_some());
        let share = self.mode.chief().map_or(WITHOUT_EVENT, |_| 0);
        let that_node = Value::from(Target::ThatNode);
        for fault in faults.iter_mut().filter(|fault| fault.after.is_some()) {
            if !std::mem::take(&mut all_wait) && !self.rng.often(share) {
                continue;
            }
            (fault.after, fault.delay) = (None, None);
            let server = Value::from(Target::Node(self.rng.one(self.servers)));
            for group in targets_of(&mut fault.effect) {
                let words = match group {
                    Value::Array(words) => &mut words[..],
                    word => std::slice::from_mut(word),
                };
                let named = words.iter_mut().filter(|word| **word == that_node);
                named.for_each(|word| word.clone_from(&server));
            }
        }
    }

    /// A role or a word such as `all` with its mark, if a service hides it. No node is printed by such a name.
    fn hidden_word(&self, word: &str) -> Option<String> {
        let is_word = WORDS.iter().any(|(known, _)| *known == word)
            || self.mode.roles.iter().any(|role| role == word);
        (is_word && self.mode.services.get(word).is_some()).then(|| format!("{NO_SERVICE}{word}"))
    }

    /// Marks hidden words, and replaces a class, which is named after an image, by one of its services or by all.
    fn name_services(&mut self, group: &mut Value) {
        let mut names = Vec::new();
        for word in words_of(group) {
            match self.hidden_word(word) {
                Some(marked) => names.push(marked),
                None => names.extend(self.of_class(word).unwrap_or(vec![word.to_owned()])),
            }
        }
        *group = match &names[..] {
            [name] if group.is_str() => name.as_str().into(),
            _ => names.into(),
        };
    }

    fn of_class(&mut self, name: &str) -> Option<Vec<String>> {
        let services = &self.mode.services;
        let class = (self.mode.servers.iter())
            .find(|class| class.name == name && services.get(name).is_none())?;
        let struck = class.named.iter().filter(|id| self.servers.contains(id));
        let mut names = Vec::from_iter(struck.map(|id| self.whole(*id).to_string()));
        names.dedup();
        let count = if self.rng.often(WHOLE) {
            names.len()
        } else {
            1
        };
        (!names.is_empty()).then(|| self.rng.some(names, count))
    }

    /// The service of a node.
    fn whole(&self, node: NodeId) -> Target {
        let service = self.mode.services.of(node);
        service.map_or(Target::Node(node), Target::of_service)
    }

    /// The end of a link as a side. It is the whole service only if that lacks the nodes of the other side.
    fn end(&mut self, node: NodeId, other_side: &[NodeId]) -> Value {
        let service = self.mode.services.of(node);
        let is_apart = service.is_some_and(|it| !it.nodes.iter().any(|id| other_side.contains(id)));
        match is_apart && self.rng.often(WHOLE) {
            true => self.whole(node).into(),
            false => Target::Node(node).into(),
        }
    }

    fn side(&self, group: &Value) -> Side {
        let (words, services) = (words_of(group), &self.mode.services);
        let nodes = |word: &&str| services.nodes_called(word, self.servers);
        if let Some(nodes) = words.iter().map(nodes).collect::<Option<Vec<_>>>() {
            return Side::Named(nodes.concat());
        }
        let plain = Vec::from_iter(words.iter().map(|it| it.trim_start_matches(NO_SERVICE)));
        let is_random = |word: &&str| ["any", "minority", "majority"].contains(word);
        match plain[..] {
            ["others"] => Side::Others,
            _ if plain.iter().all(is_random) => Side::Random,
            _ => Side::Aimed,
        }
    }

    /// The nodes outside a side with which it talks.
    fn peers(&self, side: &[NodeId]) -> Vec<NodeId> {
        let both_ways = self.links.iter().flat_map(|&[a, b]| [[a, b], [b, a]]);
        let leaving = both_ways.filter(|[own, peer]| side.contains(own) && !side.contains(peer));
        leaving.map(|[_, peer]| peer).collect()
    }

    /// Gives a fault of the network sides that talk to each other.
    fn aim(&mut self, effect: &mut FaultEffect) {
        let needs = kinds()
            .find(|kind| kind.key == effect.key)
            .map(|it| it.needs);
        if !matches!(needs, Some(Facility::Links | Facility::Streams)) {
            return;
        }
        if effect.key == "partition" && effect.value.is_str() {
            if !self.rng.often(RANDOM_SIDES) {
                effect.value = Vec::from(self.any_link()).into();
            }
            return;
        }
        let [one, other] = &mut targets_of(effect)[..] else {
            return;
        };
        match (self.side(one), self.side(other)) {
            (Side::Aimed, _) | (_, Side::Aimed) => return,
            (Side::Named(nodes), far) => self.aim_from(&nodes, &far, [one, other]),
            (far, Side::Named(nodes)) => self.aim_from(&nodes, &far, [other, one]),
            _ if self.rng.often(RANDOM_SIDES) => {}
            _ => [**one, **other] = self.any_link(),
        }
        // A fault of streams has the side first that has opened them.
        if let (Some(Facility::Streams), Side::Named(from), Side::Named(to)) =
            (needs, self.side(one), self.side(other))
            && !(self.links.iter()).any(|[a, b]| from.contains(a) && to.contains(b))
        {
            std::mem::swap(*one, *other);
        }
    }

    /// Keeps the side with these `nodes` if it talks at all, since a motif may aim further faults at it.
    fn aim_from(&mut self, nodes: &[NodeId], far: &Side, [own, other]: [&mut Value; 2]) {
        let peers = self.peers(nodes);
        let stays = match far {
            Side::Named(far) => peers.iter().any(|peer| far.contains(peer)),
            Side::Others => !self.rng.often(ONE_LINK),
            Side::Random | Side::Aimed => self.rng.often(RANDOM_SIDES),
        };
        if peers.is_empty() {
            if !self.rng.often(RANDOM_SIDES) {
                [*own, *other] = self.any_link();
            }
        } else if !stays {
            let peer = self.rng.one(&peers);
            *other = self.end(peer, nodes);
        }
    }

    fn any_link(&mut self) -> [Value; 2] {
        let [one, other] = self.rng.one(&self.links);
        [self.end(one, &[other]), self.end(other, &[one])]
    }
}
