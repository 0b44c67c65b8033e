//! Requests between servers and from clients: JSON behind its length, over TCP.

use std::io;

use netsplit_async::net::TcpStream;
use netsplit_async::spawn;
use netsplit_async::task::JoinHandle;
use netsplit_async::time::{Duration, timeout};
use openraft::raft::{AppendEntriesRequest, TransferLeaderRequest, VoteRequest};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::store::{Command, Reply, Store};
use crate::types::{SnapshotMeta, Types, Vote};

pub(crate) const PORT: u16 = 7000;
/// Timeout of an attempt to connect.
const CONNECT: Duration = Duration::from_millis(200);

/// A request to a server.
#[derive(Serialize, Deserialize)]
pub(crate) enum Request {
    Append(AppendEntriesRequest<Types>),
    Vote(VoteRequest<Types>),
    PreVote(VoteRequest<Types>),
    Snapshot(Vote, SnapshotMeta, Store),
    Transfer(TransferLeaderRequest<Types>),
    Client(Command),
}

/// Response to a client.
#[derive(Serialize, Deserialize)]
pub(crate) enum ClientResponse {
    Done(Reply),
    /// The server does not lead; it may know which one does.
    Redirect(Option<u64>),
}

pub(crate) async fn send(stream: &mut TcpStream, message: &impl Serialize) -> io::Result<()> {
    const HEADER: usize = size_of::<u32>();
    let mut frame = Vec::with_capacity(512);
    frame.extend([0; HEADER]);
    serde_json::to_writer(&mut frame, message)?;
    let length = u32::try_from(frame.len() - HEADER).map_err(io::Error::other)?;
    frame[..HEADER].copy_from_slice(&length.to_be_bytes());
    stream.write_all(&frame).await
}

pub(crate) async fn receive<M: DeserializeOwned>(stream: &mut TcpStream) -> io::Result<M> {
    let length = stream.read_u32().await?;
    let mut content = vec![0; length as usize];
    stream.read_exact(&mut content).await?;
    Ok(serde_json::from_slice(&content)?)
}

/// Connection to one server, which is opened when it is needed.
pub(crate) struct Connection {
    server: String,
    /// Goes on when a call is cancelled, so that the next call finds it done.
    connecting: Option<JoinHandle<io::Result<TcpStream>>>,
    stream: Option<TcpStream>,
}

impl Connection {
    pub(crate) fn new(server: String) -> Connection {
        Connection {
            server,
            connecting: None,
            stream: None,
        }
    }

    /// Begins to connect, unless that is under way.
    pub(crate) fn begin_connecting(&mut self) -> &mut JoinHandle<io::Result<TcpStream>> {
        self.connecting.get_or_insert_with(|| {
            let server = self.server.clone();
            spawn(async move { timeout(CONNECT, TcpStream::connect((server, PORT))).await? })
        })
    }

    async fn connect(&mut self) -> io::Result<TcpStream> {
        let result = self.begin_connecting().await;
        self.connecting = None;
        result?
    }

    /// Sends a request, and waits for its response. If it fails or is cancelled, the connection is closed: a late response would
    /// be taken for that of the next request.
    pub(crate) async fn call<R: DeserializeOwned>(&mut self, request: &Request) -> io::Result<R> {
        let mut stream = match self.stream.take() {
            Some(stream) => stream,
            None => self.connect().await?,
        };
        send(&mut stream, request).await?;
        let response = receive(&mut stream).await?;
        self.stream = Some(stream);
        Ok(response)
    }
}

/// Error of an answer that openraft refuses to give.
pub(crate) fn refused(error: impl std::fmt::Display) -> io::Error {
    io::Error::other(error.to_string())
}
