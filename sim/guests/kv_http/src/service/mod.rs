//! A replicated key-value service over HTTP.
//!
//! ```text
//!  client          primary                  backup
//!  |--- PUT key --->| write, sync            |
//!  |                |--- POST /log/INDEX --->| write, sync
//!  |                |<-- number of entries --|
//!  |<-- revision ---| on every disk: apply   |
//! ```
//!
//! Nothing in this folder knows whether it runs on tokio or in the simulation: `crate::rt` decides.

pub(crate) mod client;
mod command;
mod http;
mod log;
mod primary;
mod server;

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;

pub(crate) use self::command::{Command, Reply};

use self::log::Log;
use self::primary::Primary;
use crate::rt;
use crate::rt::net::TcpListener;

/// Settings of a server.
pub(crate) struct Settings {
    /// Address on which it listens.
    pub(crate) address: String,
    /// Folder of its log.
    pub(crate) folder: PathBuf,
    /// Addresses of the backups; `None` at a backup.
    pub(crate) backups: Option<Vec<String>>,
}

/// Serves until it is asked to stop, or the disk fails.
pub(crate) async fn run(settings: Settings, listens: impl FnOnce(SocketAddr)) -> io::Result<()> {
    rt::fs::create_dir_all(&settings.folder).await?;
    let log = Log::open(settings.folder.join("log")).await?;
    let listener = TcpListener::bind(settings.address.as_str()).await?;
    listens(listener.local_addr()?);
    let disk_failure = log.failure();
    let is_backup = settings.backups.is_none();
    let primary = Primary::start(log, settings.backups.unwrap_or_default());
    rt::select! {
        result = server::serve(listener, primary, is_backup) => result,
        result = rt::signal::ctrl_c() => result,
        () = disk_failure => Err(io::Error::other("the log cannot be written")),
    }
}
