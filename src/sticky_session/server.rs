//! A node that is no client: load balancer, application server, database, cache or backup store.

use std::sync::Arc;

use netsplit::process::{Config, Damage, Input, Process, Role};
use netsplit::{Incarnation, NodeId, Now, Outbox};

use super::StickySession;
use super::app_server::AppServer;
use super::backup::BackupStore;
use super::balancer::Balancer;
use super::cache::Cache;
use super::database::Database;
use super::ids::{BACKUP, BALANCER, CACHE, DATABASE, ProcessId};
use super::log::Record;

/// A node that is no client. The letter of its id tells its kind.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Server {
    /// Forwards packets of clients to application servers.
    Balancer(Balancer),
    /// Has connections to clients.
    AppServer(AppServer),
    /// Holds all data.
    Database(Box<Database>),
    /// Holds rooms that were read recently.
    Cache(Cache),
    /// Holds snapshots and the master's lease.
    BackupStore(Box<BackupStore>),
}

impl Process for Server {
    type Protocol = StickySession;

    fn format(_: &Config<StickySession>, me: NodeId) -> Vec<Record> {
        match me.letter() {
            DATABASE | BACKUP => vec![Record::Identity(me)],
            _ => Vec::new(),
        }
    }

    fn boot(
        config: &Arc<Config<StickySession>>,
        node: NodeId,
        incarnation: Incarnation,
        now: Now,
        disk: &[Result<Record, Damage>],
        out: &mut Outbox<StickySession>,
    ) -> Server {
        let me = ProcessId { node, incarnation };
        match node.letter() {
            BALANCER => Server::Balancer(Balancer::boot(config, now, out)),
            DATABASE => Server::Database(Box::new(Database::boot(config, me, disk, out))),
            CACHE => Server::Cache(Cache::boot(config, incarnation, out)),
            BACKUP => Server::BackupStore(Box::new(BackupStore::boot(config, me, disk, out))),
            _ => Server::AppServer(AppServer::boot(config, me, now, out)),
        }
    }

    fn step(&mut self, now: Now, input: Input<StickySession>, out: &mut Outbox<StickySession>) {
        match self {
            Server::Balancer(balancer) => balancer.step(now, input, out),
            Server::AppServer(server) => server.step(now, input, out),
            Server::Database(database) => database.step(now, input, out),
            Server::Cache(cache) => cache.step(now, input, out),
            Server::BackupStore(store) => store.step(input, out),
        }
    }

    fn role(&self) -> Option<Role> {
        let of = |name| Role { name, rank: 0 };
        Some(match self {
            Server::Balancer(_) => of("balancer"),
            Server::AppServer(_) => of("server"),
            Server::Database(database) => database.role(),
            Server::Cache(_) => of("cache"),
            Server::BackupStore(_) => of("backup"),
        })
    }
}
