//! The service on tokio, and its client.
//!
//! ```text
//! kv_http backup 127.0.0.1:8081 data/b
//! kv_http serve 127.0.0.1:8080 data/a 127.0.0.1:8081        # the primary, with its backups
//! kv_http call 127.0.0.1:8080 put greeting hello
//! kv_http call 127.0.0.1:8080 get greeting
//! ```

mod service;

/// Runtime of the service: tokio.
mod rt {
    pub(crate) use tokio::{fs, net, select, signal, spawn, time};
}

use std::io::{self, ErrorKind};
use std::process::ExitCode;

use service::{Command, Reply, Settings, client};

const USAGE: &str = "usage: kv_http serve ADDRESS FOLDER [BACKUP]...
       kv_http backup ADDRESS FOLDER
       kv_http call ADDRESS get KEY
       kv_http call ADDRESS put KEY VALUE
       kv_http call ADDRESS delete KEY
       kv_http call ADDRESS cas KEY =EXPECTED VALUE";

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let result = match arguments[..] {
        ["serve", address, folder, ref backups @ ..] => serve(address, folder, Some(backups)).await,
        ["backup", address, folder] => serve(address, folder, None).await,
        ["call", address, ref words @ ..] => call(address, words).await,
        _ => Err(io::Error::new(ErrorKind::InvalidInput, USAGE)),
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}

async fn serve(address: &str, folder: &str, backups: Option<&[&str]>) -> io::Result<()> {
    let settings = Settings {
        address: address.into(),
        folder: folder.into(),
        backups: backups.map(|all| all.iter().map(ToString::to_string).collect()),
    };
    service::run(settings, |address| println!("listens on {address}")).await
}

async fn call(address: &str, words: &[&str]) -> io::Result<()> {
    let (key, command) = match words {
        ["get", key] => (*key, None),
        [_, key, ..] => {
            let command: Result<Command, _> = words.join(" ").parse();
            let command = command.map_err(|error| io::Error::new(ErrorKind::InvalidInput, error));
            (*key, Some(command?))
        }
        _ => return Err(io::Error::new(ErrorKind::InvalidInput, USAGE)),
    };
    match client::call(address, key, command).await? {
        Reply::Written(revision) => println!("written at revision {revision}"),
        Reply::Found(revision, Some(value)) => println!("{value}, from revision {revision}"),
        Reply::Found(revision, None) => println!("no value since revision {revision}"),
    }
    Ok(())
}
