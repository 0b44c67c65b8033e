//! Linearizable registers by majorities (Attiya, Bar-Noy and Dolev), as an ordinary service on axum and reqwest.
//!
//! ```sh
//! quorum-store --listen 127.0.0.1:8001 --data one --replica 127.0.0.1:8001 --replica 127.0.0.1:8002 --replica 127.0.0.1:8003
//! curl -X PUT -d hello 127.0.0.1:8001/kv/greeting
//! ```
//!
//! `--bug missing_sync` and `--bug check_then_set` make the two mistakes that `scenarios/systems/` convicts.

mod quorum;
mod replica;

use std::error::Error;
use std::path::PathBuf;
use std::sync::Arc;

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::get;
use axum::{Json, Router};
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};

use crate::quorum::Quorum;
use crate::replica::{Bug, Replica, Version};

const USAGE: &str = "usage: quorum-store --listen ADDRESS --data FOLDER --replica ADDRESS... [--bug missing_sync|check_then_set]";

#[derive(Default)]
struct Arguments {
    listen: String,
    data: PathBuf,
    replicas: Vec<String>,
    bug: Option<Bug>,
}

fn arguments() -> Result<Arguments, &'static str> {
    let (mut arguments, mut words) = (Arguments::default(), std::env::args().skip(1));
    while let Some(flag) = words.next() {
        match (flag.as_str(), words.next().ok_or(USAGE)?) {
            ("--listen", address) => arguments.listen = address,
            ("--data", folder) => arguments.data = folder.into(),
            ("--replica", address) => arguments.replicas.push(address),
            ("--bug", name) if name == "missing_sync" => arguments.bug = Some(Bug::MissingSync),
            ("--bug", name) if name == "check_then_set" => arguments.bug = Some(Bug::CheckThenSet),
            _ => return Err(USAGE),
        }
    }
    match arguments.replicas.is_empty() {
        true => Err(USAGE),
        false => Ok(arguments),
    }
}

/// Keys are names of files.
fn checked(key: &str) -> Result<&str, StatusCode> {
    let is_plain = key.len() <= 200 && key.bytes().all(|it| it.is_ascii_alphanumeric());
    is_plain.then_some(key).ok_or(StatusCode::BAD_REQUEST)
}

async fn read(
    State(quorum): State<Arc<Quorum>>,
    Path(key): Path<String>,
) -> Result<String, StatusCode> {
    let version = quorum.read(checked(&key)?).await;
    (version.ok_or(StatusCode::SERVICE_UNAVAILABLE)?.value).ok_or(StatusCode::NOT_FOUND)
}

async fn write(
    State(quorum): State<Arc<Quorum>>,
    Path(key): Path<String>,
    value: String,
) -> Result<(), StatusCode> {
    (quorum.write(checked(&key)?, value).await).ok_or(StatusCode::SERVICE_UNAVAILABLE)
}

async fn load(State(replica): State<Arc<Replica>>, Path(key): Path<String>) -> Json<Version> {
    Json(replica.load(&key).await)
}

async fn store(
    State(replica): State<Arc<Replica>>,
    Path(key): Path<String>,
    Json(version): Json<Version>,
) -> Result<Json<Version>, StatusCode> {
    checked(&key)?;
    // axum drops a handler whose client has gone, and a write must not stop halfway.
    match tokio::spawn(async move { replica.store(&key, version).await }).await {
        Ok(Ok(version)) => Ok(Json(version)),
        failure => {
            // After a failed sync, memory and disk may differ. A restart reads the disk.
            eprintln!("cannot write: {failure:?}");
            std::process::exit(1)
        }
    }
}

#[tokio::main(worker_threads = 4)]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments = arguments()?;
    let replica = Arc::new(Replica::open(arguments.data, arguments.bug).await?);
    let quorum = Arc::new(Quorum::new(arguments.replicas)?);
    let router = Router::new()
        .route("/kv/{key}", get(read).put(write).with_state(quorum))
        .route("/replica/{key}", get(load).put(store).with_state(replica));
    let mut terminated = signal(SignalKind::terminate())?;
    let listener = TcpListener::bind(&arguments.listen).await?;
    eprintln!("listening on {}", listener.local_addr()?);
    axum::serve(listener, router)
        .with_graceful_shutdown(async move { terminated.recv().await.unwrap_or_default() })
        .await?;
    Ok(())
}
