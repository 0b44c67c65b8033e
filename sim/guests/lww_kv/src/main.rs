//! A leaderless key-value store in which the last write wins: `lww-kv NAME PEER...`, in the directory of its files.
//!
//! Any server takes a write, syncs it to its log, answers, and queues it for each peer. A full sync makes up for a lost
//! connection or a full queue, and anti-entropy compares digests every 10 s. With `MEMORY=1` the server uses no disk.
//!
//! One lock guards the state. There is a thread for each connection, one for the log, and one that collects tombstones.
#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "an ordinary server has real clocks, threads and entropy"
)]

mod bugs;
mod clock;
mod disk;
mod http;
mod log;
mod outbox;
mod receiver;
mod sender;
mod snapshot;
mod store;
mod table;
mod wire;

use std::fmt::{Arguments, Display};
use std::io::{self, Write};
use std::net::{TcpListener, TcpStream};
use std::thread::{self, Scope};
use std::time::Duration;

use crate::disk::Disk;
use crate::sender::Sender;
use crate::store::Store;

const COLLECTION_INTERVAL: Duration = Duration::from_secs(2);

fn report(line: Arguments<'_>) {
    let _ = io::stderr().write_all(format!("{line}\n").as_bytes());
}

/// An error of the disk ends the server, since nobody knows what a failed sync has left.
fn fail(error: &dyn Display) -> ! {
    report(format_args!("{error}"));
    std::process::exit(1)
}

fn listen<'a>(
    scope: &'a Scope<'a, '_>,
    store: &'a Store,
    port: u16,
    serve: fn(&Store, TcpStream) -> io::Result<()>,
) {
    let listener = TcpListener::bind(("0.0.0.0", port)).unwrap_or_else(|error| fail(&error));
    scope.spawn(move || {
        for stream in listener.incoming().flatten() {
            scope.spawn(move || serve(store, stream));
        }
    });
}

fn main() {
    let arguments = Vec::from_iter(std::env::args().skip(1));
    let Some((name, peers)) = arguments.split_first() else {
        fail(&"usage: lww-kv NAME PEER...")
    };
    let has_disk = !std::env::var("MEMORY").is_ok_and(|value| value == "1");
    let recovered = has_disk.then(|| Disk::recover().unwrap_or_else(|error| fail(&error)));
    let (disk, snapshot) = recovered.unzip();
    let store = &Store::new(name, peers, snapshot);
    thread::scope(|scope| {
        listen(scope, store, wire::PORT, receiver::serve);
        listen(scope, store, http::PORT, http::serve);
        for peer in peers {
            scope.spawn(move || Sender::new(store, peer).run());
        }
        // Without a disk tombstones stay, since a peer that restarts forgets those that it has confirmed.
        if has_disk {
            scope.spawn(|| {
                loop {
                    thread::sleep(COLLECTION_INTERVAL);
                    store.lock().table.collect_tombstones(peers.len());
                }
            });
        }
        let Err(error) = store.commit_forever(disk);
        fail(&error)
    });
}
