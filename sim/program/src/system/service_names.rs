//! The names that the services of a compose file have in scenarios and in all output.
//!
//! A node has the name of its service, and a replica also its number: `db`, `api-1`. Each such name must mean its node wherever a file
//! has it, since generated and shrunk files consist of printed names. So a service whose name has another meaning, such as `all` or a
//! role, is printed as its first replica.

use std::collections::{BTreeMap, BTreeSet};

use netsplit::NodeId;
use netsplit_format::words::TARGETS;
use netsplit_testbed::Source;
use netsplit_testbed::scenario::document::{Document, merge};
use netsplit_testbed::scenario::{self, ScenarioError, Services, Vocabulary};
use toml::Value;

use super::completion::Composed;
use super::description::Description;
use super::options::Options;
use super::vocabulary;
use crate::container::service::Service;

/// Linux allows so many bytes in the name of a machine.
const LONGEST_HOSTNAME: usize = 64;

/// The key and the value under `origin` in a file in which a service hides the letter and number of another node.
const MARK: (&str, &str) = ("names", "services");

/// What the nodes of a compose file are called.
#[derive(Default)]
pub(super) struct Naming {
    /// The nodes of each class, in the order of its services.
    nodes: BTreeMap<String, Vec<NodeId>>,
    services: Services,
    /// For each service that is a class of its own, the class of its image.
    image_classes: BTreeMap<String, String>,
    /// Whether files that are made from the scenario need the [`MARK`].
    needs_mark: bool,
}

/// A service as one node.
struct Replica {
    service: Service,
    /// From 1.
    number: u32,
    /// The letter of its class, and its number there.
    place: (char, u32),
}

impl Replica {
    /// Whether its class and its place there are written so.
    fn has_id(&self, text: &str) -> bool {
        let (letter, number) = self.place;
        text == format!("{letter}{number}")
    }

    /// Its name as a replica, or else the nearest that is not `taken`.
    fn numbered_name(&self, project: &str, taken: &BTreeSet<String>) -> String {
        let own = format!("{}-{}", self.service.name, self.number);
        let mut names = std::iter::successors(Some(own), |name| Some(format!("{project}-{name}")));
        names.find(|name| !taken.contains(name)).unwrap_or_default()
    }
}

/// The nodes of a class in order. A service that is named like a node of its class is that node.
fn replicas(letter: char, services: Vec<Service>) -> Vec<Replica> {
    let mut all = Vec::<Replica>::new();
    for service in services {
        let earlier = all.iter().filter(|it| it.service.name == service.name);
        all.push(Replica {
            number: earlier.count() as u32 + 1,
            service,
            place: (letter, 0),
        });
    }
    for place in 0..all.len() {
        let id = format!("{letter}{}", place + 1);
        if let Some(own) = all.iter().position(|it| it.service.name == id) {
            all.swap(place, own);
        }
    }
    for (replica, number) in all.iter_mut().zip(1..) {
        replica.place.1 = number;
    }
    all
}

pub(super) fn is_name_of_service(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    !name.is_empty() && name.bytes().all(is_allowed)
}

impl Composed {
    /// Makes each service that has a table under `[options.nodes]` a class of its own, with the keys of its image's class as defaults.
    /// `testing` are the classes that have test commands.
    pub(super) fn split_classes(&mut self, document: &mut Document, testing: &mut Vec<String>) {
        let table = |document: &Document, name: &str| {
            document
                .at(&["options", "nodes", name])?
                .as_table()
                .cloned()
        };
        let images = BTreeSet::from_iter(self.classes.keys().cloned());
        for Service { name, .. } in &self.project.services {
            // A table with a number of nodes or an image describes further servers.
            let own = table(document, name).filter(|own| !own.contains_key("image"));
            let is_free = !images.contains(name) && document.at(&["nodes", name]).is_none();
            let mut classes = self.classes.iter_mut();
            let class = classes.find(|(_, all)| all.iter().any(|it| it.name == *name));
            let (Some(own), true, Some((image, services))) = (own, is_free, class) else {
                continue;
            };
            let (image, replicas) = (
                image.clone(),
                services.extract_if(.., |it| it.name == *name),
            );
            let replicas = replicas.collect();
            let mut keys = table(document, &image).unwrap_or_default();
            merge(&mut keys, own);
            document.set(&["options", "nodes", name], Some(keys.into()));
            self.classes.insert(name.clone(), replicas);
            testing.extend(testing.contains(&image).then(|| name.clone()));
            self.naming.image_classes.insert(name.clone(), image);
        }
        for (empty, _) in self.classes.extract_if(.., |_, all| all.is_empty()) {
            document.set(&["options", "nodes", &empty], None);
            testing.retain(|class| *class != empty);
        }
    }

    /// Gives the nodes their names, also in the network.
    pub(super) fn name_nodes(&mut self, options: &Options) -> Result<(), ScenarioError> {
        let plain = vocabulary::of(options);
        let (mut all, mut other_letters) = (Vec::new(), Vec::new());
        for class in &plain.servers {
            match self.classes.remove(&*class.name) {
                Some(services) => {
                    let replicas = replicas(class.letter, services).into_iter();
                    all.extend(replicas.map(|replica| (&*class.name, replica)));
                }
                None => other_letters.push(class.letter),
            }
        }
        other_letters.extend((!options.is_autonomous()).then_some('c'));
        let mut taken = BTreeSet::from_iter(self.project.services.iter().map(|it| it.name.clone()));
        let mut like_others = taken.clone();
        like_others.retain(|name| {
            let mut nodes = all.iter().map(|(_, replica)| replica);
            nodes.any(|other| other.has_id(name) && other.service.name != *name)
        });
        // A shrunk or generated file without the mark has letters and numbers.
        let has_ids = !options.origin.folder.is_empty() && options.origin.names != MARK.1;
        self.naming.needs_mark = !has_ids && !like_others.is_empty();
        let is_hidden = |name: &str| has_ids && like_others.contains(name);
        let is_ambiguous = |name: &str| {
            let as_id = name.parse::<NodeId>();
            TARGETS.contains(&name)
                || plain.roles.iter().any(|role| role == name)
                || as_id.is_ok_and(|id| other_letters.contains(&id.letter()))
                || is_hidden(name)
        };
        let mut of_services = BTreeMap::<String, BTreeMap<u32, NodeId>>::new();
        for (class, replica) in all {
            let numbered = replica.numbered_name(&self.project.name, &taken);
            let Replica {
                mut service,
                number,
                place,
            } = replica;
            let is_single = service.replicas == 1;
            let hostname = if is_single { &service.name } else { &numbered };
            let is_plain = is_single && !is_ambiguous(&service.name);
            let name = if is_plain { &service.name } else { &numbered };
            let id = self.id(&service, place, name)?;
            let hostname = String::from_iter(hostname.chars().take(LONGEST_HOSTNAME));
            service.hostname.get_or_insert(hostname);
            if !service.names.contains(name) {
                service.names.push(name.clone());
            }
            taken.insert(name.clone());
            let replicas = of_services.entry(service.name.clone()).or_default();
            replicas.insert(number, id);
            self.naming.nodes.entry(class.into()).or_default().push(id);
            self.classes.entry(class.into()).or_default().push(service);
        }
        of_services.retain(|name, _| !is_hidden(name));
        let service = |(name, replicas): (String, BTreeMap<u32, NodeId>)| scenario::Service {
            name,
            nodes: replicas.into_values().collect(),
        };
        self.naming.services = of_services.into_iter().map(service).collect();
        Ok(())
    }

    fn id(
        &self,
        service: &Service,
        (letter, number): (char, u32),
        name: &str,
    ) -> Result<NodeId, ScenarioError> {
        let refuse = |message, help| self.project.error(service, "image", message).help(help);
        if !is_name_of_service(&service.name) {
            let help = "use letters, digits, `.`, `_` and `-`";
            return Err(refuse("no service can have this name", help));
        }
        NodeId::named(letter, number, name).ok_or_else(|| {
            let help =
                "an image can have 250 containers, and the files of one command 32,768 names";
            refuse("there are too many containers", help)
        })
    }

    /// Adds the names of its nodes and services to a vocabulary.
    pub(super) fn add_names(&self, names: &mut Vocabulary) {
        for class in &mut names.servers {
            let nodes = self.naming.nodes.get(&*class.name);
            class.named = nodes.cloned().unwrap_or_default();
        }
        names.services = self.naming.services.clone();
    }

    /// The service of each node.
    pub(crate) fn services(&self) -> BTreeMap<NodeId, Service> {
        let classes = self.naming.nodes.iter();
        let nodes = classes.flat_map(|(class, nodes)| nodes.iter().zip(&self.classes[class]));
        nodes.map(|(id, service)| (*id, service.clone())).collect()
    }

    /// The scenario with only classes and nodes under `client.asks`.
    pub(super) fn with_asked_nodes(&self, source: Source, options: &Options) -> Source {
        let Naming {
            nodes,
            services,
            image_classes,
            ..
        } = &self.naming;
        let all = Vec::from_iter(nodes.values().flatten().copied());
        let resolve = |name: &&str| {
            let split = image_classes.iter().filter(|(_, image)| image == name);
            let mut names = Vec::from_iter(split.map(|(class, _)| class.clone()));
            let is_class = options.nodes.contains_key(*name);
            let called = services.nodes_called(name, &all);
            match called.filter(|_| !is_class && names.is_empty()) {
                Some(nodes) => names.extend(nodes.iter().map(NodeId::to_string)),
                None => names.extend((is_class || names.is_empty()).then(|| name.to_string())),
            }
            names
        };
        let written = options.client.asks.names();
        let asked = Vec::from_iter(written.iter().flat_map(resolve));
        if asked == written {
            return source;
        }
        let text = Document::rewrite(&source, |document| {
            document.set(&["options", "client", "asks"], Some(Value::from(asked)));
        });
        Source::new(source.path, text)
    }
}

/// Whether `client.asks` names a server of this class. A class hides a node with the same name.
pub(super) fn is_asked(options: &Options, server: NodeId, class: &str) -> bool {
    let is_own = |name: &&str| match options.nodes.contains_key(*name) {
        true => *name == class,
        false => server.name() == Some(name),
    };
    options.client.asks.names().iter().any(is_own)
}

impl Description {
    /// The class of a server, or that of its image if it is a service with a class of its own.
    pub(crate) fn cluster(&self, server: NodeId) -> &str {
        let class = &*self.nodes[&server].class;
        let composed = self.composed.as_ref();
        let image = composed.and_then(|composed| composed.naming.image_classes.get(class));
        image.map_or(class, String::as_str)
    }

    /// What a file that is made from the scenario needs under `origin`, so that its names keep their meaning.
    pub(super) fn mark_of_names(&self) -> Option<(&'static str, &'static str)> {
        let composed = self.composed.as_ref()?;
        composed.naming.needs_mark.then_some(MARK)
    }
}
