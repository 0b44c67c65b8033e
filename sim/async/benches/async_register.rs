//! The register of the guide as async code over UDP: a primary writes each entry, syncs it, and copies it to its backups. It answers
//! when the entry is on every disk. There are no faults here, so nothing is sent again.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;

use netsplit::kv::{Key, Request, Response, Revision, Value};
use netsplit_async::fs::File;
use netsplit_async::net::UdpSocket;
use netsplit_async::{KeyValue, Node, Operations};
use tokio::io::AsyncWriteExt;

pub(crate) struct AsyncRegister;

/// Message: its kind, the index of an entry or the number of an operation, a key, the name and the size of a value.
type Message = [u64; 5];

const GET: u64 = 0;
const PUT: u64 = 1;
const APPEND: u64 = 2;
const APPEND_OK: u64 = 3;
const FOUND: u64 = 4;
const NOTHING: u64 = 5;
const WRITTEN: u64 = 6;

async fn send(socket: &UdpSocket, message: Message, to: SocketAddr) -> io::Result<()> {
    let mut bytes = [0; 40];
    for (place, word) in bytes.as_chunks_mut().0.iter_mut().zip(message) {
        *place = word.to_le_bytes();
    }
    socket.send_to(&bytes, to).await.map(drop)
}

async fn receive(socket: &UdpSocket) -> io::Result<(Message, SocketAddr)> {
    let mut bytes = [0; 40];
    let (_, from) = socket.recv_from(&mut bytes).await?;
    let mut message = [0; 5];
    for (word, place) in message.iter_mut().zip(bytes.as_chunks::<8>().0) {
        *word = u64::from_le_bytes(*place);
    }
    Ok((message, from))
}

async fn address(name: &str) -> io::Result<SocketAddr> {
    let mut found = netsplit_async::net::lookup_host((name, 1)).await?;
    found.next().ok_or(io::ErrorKind::NotFound.into())
}

async fn serve(node: Node) -> io::Result<()> {
    let socket = UdpSocket::bind("0.0.0.0:1").await?;
    let mut file = File::options()
        .create(true)
        .append(true)
        .open("log")
        .await?;
    let mut backups = BTreeMap::new();
    for peer in node.peers().filter(|_| node.name == "n1") {
        backups.insert(address(peer).await?, 0);
    }
    let mut entries: Vec<(Message, SocketAddr)> = Vec::new();
    let mut committed = 0;
    let mut values: BTreeMap<u64, (u64, u64, u64)> = BTreeMap::new();
    loop {
        let (message, from) = receive(&socket).await?;
        let [kind, index, key, name, size] = message;
        if kind != APPEND_OK {
            let mut line = [0; 24];
            line[..8].copy_from_slice(&key.to_le_bytes());
            line[8..16].copy_from_slice(&name.to_le_bytes());
            file.write_all(&line).await?;
            file.flush().await?;
            file.sync_data().await?;
        }
        match kind {
            APPEND => send(&socket, [APPEND_OK, index, 0, 0, 0], from).await?,
            APPEND_OK => drop(backups.insert(from, index)),
            _ => {
                entries.push((message, from));
                for backup in backups.keys() {
                    let index = entries.len() as u64;
                    send(&socket, [APPEND, index, key, name, size], *backup).await?;
                }
            }
        }
        let on_all = backups.values().copied().min().unwrap_or(0);
        while committed < on_all {
            let ([kind, op, key, name, size], client) = entries[committed as usize];
            committed += 1;
            let response = if kind == PUT {
                values.insert(key, (committed, name, size));
                [WRITTEN, op, committed, 0, 0]
            } else {
                match values.get(&key) {
                    Some((revision, name, size)) => [FOUND, op, *revision, *name, *size],
                    None => [NOTHING, op, 0, 0, 0],
                }
            };
            send(&socket, response, client).await?;
        }
    }
}

async fn call(socket: &UdpSocket, primary: SocketAddr, request: Request) -> io::Result<Response> {
    let Key(key) = request.key();
    let message = match request {
        Request::Put(_, Value { name, bytes }) => [PUT, 0, key.into(), name, bytes.into()],
        _ => [GET, 0, key.into(), 0, 0],
    };
    send(socket, message, primary).await?;
    let ([kind, _, revision, name, size], _) = receive(socket).await?;
    let bytes = size as u32;
    let value = (kind == FOUND).then_some(Value { name, bytes });
    Ok(match kind {
        WRITTEN => Response::Written(Revision(revision)),
        _ => Response::Found(value, Revision(revision)),
    })
}

impl KeyValue for AsyncRegister {
    const NAME: &'static str = "async_register";

    async fn server(node: Node) {
        serve(node).await.expect("nothing fails without faults");
    }

    async fn client(node: Node, mut operations: Operations<AsyncRegister>) {
        let socket = UdpSocket::bind("0.0.0.0:1").await;
        let socket = socket.expect("the port is free");
        let primary = address(&node.servers[0]).await.expect("it is a server");
        while let Some(operation) = operations.next().await {
            let response = call(&socket, primary, operation.request).await;
            operation.ok(response.expect("nothing fails without faults"));
        }
    }
}
