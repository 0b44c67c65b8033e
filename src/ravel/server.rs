//! A server: an admin or a replica, depending on its name.

use std::sync::Arc;

use netsplit::lossy_queue::LossyQueue;
use netsplit::process::{Config, Damage, Input, Process, Role};
use netsplit::{Incarnation, NodeId, Now, Outbox};

use super::Ravel;
use super::admin::Admin;
use super::replica::{self, Replica};
use super::roles::ADMIN;
use super::storage::Record;

/// A server.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Server {
    /// Keeps the directory and forwards requests.
    Admin(Box<Admin>),
    /// Stores keys.
    Replica(Box<Replica>),
}

impl Process for Server {
    type Protocol = Ravel;

    fn format(config: &Config<Ravel>, me: NodeId) -> Vec<Record> {
        match me.letter() {
            ADMIN => vec![Record::Identity(me)],
            _ => replica::format(config, me),
        }
    }

    fn boot(
        config: &Arc<Config<Ravel>>,
        me: NodeId,
        life: Incarnation,
        now: Now,
        disk: &[Result<Record, Damage>],
        out: &mut Outbox<Ravel>,
    ) -> Server {
        match me.letter() {
            ADMIN => Server::Admin(Box::new(Admin::boot(config, me, life, now, disk, out))),
            _ => Server::Replica(Box::new(Replica::boot(config, me, life, now, disk, out))),
        }
    }

    fn step(&mut self, now: Now, input: Input<Ravel>, out: &mut Outbox<Ravel>) {
        match self {
            Server::Admin(admin) => admin.step(now, input, out),
            Server::Replica(replica) => replica.step(now, input, out),
        }
    }

    fn role(&self) -> Option<Role> {
        match self {
            Server::Admin(admin) => Some(admin.role()),
            Server::Replica(replica) => replica.role(),
        }
    }

    fn gauges(&self) -> Vec<(&'static str, u64)> {
        match self {
            Server::Admin(_) => Vec::new(),
            Server::Replica(replica) => replica.gauges(),
        }
    }

    fn queues(&mut self) -> Vec<(&'static str, &mut dyn LossyQueue)> {
        match self {
            Server::Admin(_) => Vec::new(),
            Server::Replica(replica) => replica.queues(),
        }
    }
}
