//! The points for which a fault can wait: a kind of message that servers send, or an operation on a kind of file.

use std::ops::Range;

use netsplit::NodeId;
use netsplit_format::alternatives::Names;
use netsplit_format::fault_file::PointFile;
use toml::Spanned;
use wildmatch::WildMatch;

use super::target::{Group, Target};
use super::{Read, Reader};
use crate::journal::{Reached, Verb};

/// A point, as a scenario names it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Point {
    verb: Verb,
    pattern: String,
    on: Option<Group>,
    to: Option<Group>,
    port: Option<u16>,
}

impl Point {
    /// Whether it is a message, and so has a receiver.
    pub(crate) fn is_message(&self) -> bool {
        self.verb == Verb::Sends
    }

    /// Whether a server has reached it. `has_role` tells whether a node has a role now.
    pub(crate) fn is(&self, reached: &Reached, has_role: &dyn Fn(NodeId, &str) -> bool) -> bool {
        let names = |target: &Target, node: NodeId| match target {
            Target::Node(own) => *own == node,
            Target::Class(letter, _) => *letter == node.letter(),
            Target::Service(service) => service.nodes.contains(&node),
            Target::Role(role) => has_role(node, role),
            other => other.is_client() == node.is_client(),
        };
        let has = |group: &Option<Group>, node: Option<NodeId>| {
            let named = group.as_ref().zip(node);
            named.is_none_or(|(group, node)| group.iter().any(|target| names(target, node)))
        };
        let matches = |pattern: &str| WildMatch::new(pattern).matches(&reached.object);
        self.verb == reached.verb
            && self.port.is_none_or(|port| port == reached.port)
            && has(&self.on, Some(reached.node))
            && has(&self.to, reached.peer)
            && (matches(&self.pattern)
                || self.is_message() && matches(&format!("{} *", self.pattern)))
    }
}

impl Reader<'_> {
    pub(crate) fn point(&self, file: &PointFile, place: Range<usize>) -> Read<Point> {
        let verbs = [
            (Verb::Sends, &file.sends),
            (Verb::Writes, &file.writes),
            (Verb::Changes, &file.changes),
            (Verb::Renames, &file.renames),
            (Verb::Syncs, &file.syncs),
        ];
        let given = verbs
            .into_iter()
            .filter_map(|(verb, pattern)| Some((verb, pattern.clone()?)));
        let Ok([(verb, pattern)]) = <[_; 1]>::try_from(Vec::from_iter(given)) else {
            let help = "write one of `sends`, `writes`, `changes`, `renames` and `syncs`, as in { sends = \"XACK\" }";
            return Err(self.at(place, "a point has one verb").help(help));
        };
        if verb != Verb::Sends && (file.to.is_some() || file.port.is_some()) {
            let error = self.at(place, "only a message has a receiver and a port");
            return Err(error.help("leave out `to` and `port`"));
        }
        let group = |names: &Option<_>| names.as_ref().map(|names| self.members(names)).transpose();
        Ok(Point {
            verb,
            pattern,
            on: group(&file.on)?,
            to: group(&file.to)?,
            port: self.port(file.port.as_ref())?,
        })
    }

    /// A group that needs no random choice.
    fn members(&self, names: &Spanned<Names>) -> Read<Group> {
        use Target::{All, Any, Class, Clients, Node, Role, Service};
        let group = self.group(names)?;
        let is_fixed = |target: &&Target| {
            matches!(
                target,
                Node(_) | Class(..) | Service(_) | Role(_) | All | Any | Clients
            )
        };
        match group.iter().find(|target| !is_fixed(target)) {
            Some(target) => Err(self
                .at(names.span(), format!("a point cannot have `{target}`"))
                .help("name nodes, classes, services or roles")),
            None => Ok(group),
        }
    }

    /// The port to which a fault or a point is limited.
    pub(super) fn port(&self, port: Option<&Spanned<u16>>) -> Read<Option<u16>> {
        match port {
            Some(port) if !self.mode.has_kernel => Err(self
                .at(port.span(), format!("{} has no ports", self.mode.name))
                .help("leave out `port`: only real servers and async code have them")),
            Some(port) if *port.get_ref() == 0 => Err(self
                .at(port.span(), "there is no port 0")
                .help("from 1 to 65535")),
            port => Ok(port.map(|port| *port.get_ref())),
        }
    }
}
