//! Server: a managing node or a location controller, depending on its name.

use std::sync::Arc;

use netsplit::process::{Config, Damage, Input, Process, Role};
use netsplit::{Incarnation, NodeId, Now, Outbox};

use super::SiblingQuorum;
use super::controller::{self, Controller};
use super::group_config::{is_controller, location_count};
use super::node::{self, Node};
use super::storage::Record;

/// Server.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Server {
    /// Managing node.
    Node(Node),
    /// Location controller.
    Controller(Controller),
}

impl Process for Server {
    type Protocol = SiblingQuorum;

    fn format(config: &Config<SiblingQuorum>, me: NodeId) -> Vec<Record> {
        if is_controller(me) {
            controller::format(me)
        } else {
            node::format(config, me)
        }
    }

    fn boot(
        config: &Arc<Config<SiblingQuorum>>,
        me: NodeId,
        incarnation: Incarnation,
        now: Now,
        disk: &[Result<Record, Damage>],
        out: &mut Outbox<SiblingQuorum>,
    ) -> Server {
        if is_controller(me) {
            Server::Controller(Controller::boot(config, (me, incarnation), now, disk, out))
        } else {
            Server::Node(Node::boot(config, (me, incarnation), disk, out))
        }
    }

    fn step(&mut self, now: Now, input: Input<SiblingQuorum>, out: &mut Outbox<SiblingQuorum>) {
        match self {
            Server::Node(node) => node.step(now, input, out),
            Server::Controller(controller) => controller.step(now, input, out),
        }
    }

    fn role(&self) -> Option<Role> {
        match self {
            Server::Node(node) => Some(node.role()),
            Server::Controller(controller) => Some(controller.role()),
        }
    }
}

impl Server {
    /// Number of locations in the system's configuration.
    pub(super) fn locations(&self) -> u32 {
        let config = match self {
            Server::Node(node) => node.replicas.first().map(|one| &one.config),
            Server::Controller(controller) => controller.groups.first().map(|one| &one.config),
        };
        config.map_or(1, |config| location_count(config))
    }
}
