//! The services of a compose file, as scenarios and the command line name them.

use std::sync::Arc;

use netsplit::NodeId;

/// A service with its replicas.
#[derive(PartialEq, Eq, Debug)]
pub struct Service {
    /// Its name in the compose file.
    pub name: String,
    /// Its nodes, by the number of the replica.
    pub nodes: Vec<NodeId>,
}

/// The services of a system; none if it has no compose file.
#[derive(Clone, Debug, Default)]
pub struct Services(Vec<Arc<Service>>);

impl FromIterator<Service> for Services {
    fn from_iter<T: IntoIterator<Item = Service>>(services: T) -> Services {
        Services(services.into_iter().map(Arc::new).collect())
    }
}

impl Services {
    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Arc<Service>> + Clone {
        self.0.iter()
    }

    pub(crate) fn get(&self, name: &str) -> Option<&Arc<Service>> {
        self.iter().find(|service| service.name == name)
    }

    /// The service of which a node is a replica.
    pub(crate) fn of(&self, node: NodeId) -> Option<&Arc<Service>> {
        self.iter().find(|service| service.nodes.contains(&node))
    }

    /// Those of the `nodes` that a name stands for. It is that of a service, that of a node, a service with the number of a replica,
    /// or a letter with a number. The first of these that fits counts.
    pub fn nodes_called(&self, name: &str, nodes: &[NodeId]) -> Option<Vec<NodeId>> {
        if let Some(service) = self.get(name) {
            return Some(service.nodes.clone());
        }
        let replica = || {
            let (service, number) = name.rsplit_once('-')?;
            let index = number.parse::<usize>().ok()?.checked_sub(1)?;
            self.get(service)?.nodes.get(index)
        };
        let node = (nodes.iter().find(|node| node.to_string() == name))
            .or_else(replica)
            .or_else(|| nodes.iter().find(|node| node.is_called(name)));
        node.map(|node| vec![*node])
    }
}
