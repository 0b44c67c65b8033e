//! Type aliases and accessors that the injected bugs share.

use std::sync::Arc;

use netsplit::process::Config;
use netsplit::{Input, Outbox};

use crate::StickySession;
use crate::app_server::AppServer;
use crate::database::Database;
use crate::options::Options;
use crate::server::Server;

pub(super) type In = Input<StickySession>;
pub(super) type Out = Outbox<StickySession>;

pub(super) fn database(server: &mut Server) -> Option<&mut Database> {
    match server {
        Server::Database(database) => Some(database),
        _ => None,
    }
}

pub(super) fn app_server(server: &mut Server) -> Option<&mut AppServer> {
    match server {
        Server::AppServer(server) => Some(server),
        _ => None,
    }
}

pub(super) fn options(config: &mut Arc<Config<StickySession>>) -> &mut Options {
    &mut Arc::make_mut(config).options
}
