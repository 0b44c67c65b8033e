//! A key-value server on Raft: `raft-kv NAME PEER...`, in the directory of its files.
//!
//! One lock guards its state. It has a thread for each connection, one for the timers, and one that syncs the log for all writers.
#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "an ordinary server has real clocks, threads and entropy"
)]

mod bugs;
mod http;
mod message;
mod raft;
mod storage;

use std::collections::BTreeMap;
use std::fmt::{Arguments, Display};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash, RandomState};
use std::io::{self, BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream, ToSocketAddrs};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::{self, Scope};
use std::time::Duration;

use crate::bugs::Bug;
use crate::raft::Raft;

const PEER_PORT: u16 = 7000;
const HEARTBEAT: Duration = Duration::from_millis(50);
const CONNECT_TIMEOUT: Duration = Duration::from_millis(500);

fn log(line: Arguments<'_>) {
    let _ = io::stderr().write_all(format!("{line}\n").as_bytes());
}

/// An error of the disk ends the server, since nobody knows what a failed sync has left.
fn fail(error: &dyn Display) -> ! {
    log(format_args!("{error}"));
    std::process::exit(1)
}

fn digest(value: &impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::new().hash_one(value)
}

fn random(end: u32) -> u32 {
    RandomState::new().hash_one(0) as u32 % end
}

struct State {
    raft: Raft,
    /// The connection to each peer that has one. Without it, messages are dropped.
    links: BTreeMap<String, TcpStream>,
}

struct Server {
    state: Mutex<State>,
    has_unsynced: Condvar,
    has_lost_link: Condvar,
}

impl Server {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Does one step, and sends its messages.
    fn with(&self, step: impl FnOnce(&mut Raft) -> io::Result<()>) {
        let State { raft, links } = &mut *self.lock();
        let before = raft.storage.last();
        step(raft).unwrap_or_else(|error| fail(&error));
        for (to, envelope) in raft.outbox.drain(..) {
            let line = serde_json::to_string(&envelope).unwrap_or_default() + "\n";
            if links
                .get(&to)
                .is_some_and(|mut it| it.write_all(line.as_bytes()).is_err())
            {
                links.remove(&to);
                self.has_lost_link.notify_all();
            }
        }
        if raft.storage.last() != before {
            self.has_unsynced.notify_one();
        }
    }

    /// Group commit: one sync covers all that was written while the one before it ran.
    fn sync_log(&self) {
        loop {
            let is_synced = |it: &mut State| it.raft.storage.durable >= it.raft.storage.last().1;
            let mut state = self
                .has_unsynced
                .wait_while(self.lock(), is_synced)
                .unwrap_or_else(PoisonError::into_inner);
            state.raft.storage.syncing = state.raft.storage.last().1;
            let file = state.raft.storage.file.clone();
            drop(state);
            let synced = file.sync_data();
            self.with(|raft| synced.and_then(|()| raft.on_synced()));
            if Bug::SyncsOnTimer.is_on() {
                thread::sleep(Duration::from_millis(500));
            }
        }
    }

    fn keep_link(&self, name: &str, peer: &str) {
        let connect = || {
            let address = (peer, PEER_PORT)
                .to_socket_addrs()?
                .next()
                .ok_or(io::ErrorKind::NotFound)?;
            let mut stream = TcpStream::connect_timeout(&address, CONNECT_TIMEOUT)?;
            stream.write_all(format!("{name}\n").as_bytes())?;
            stream.set_nonblocking(true).and(Ok::<_, io::Error>(stream))
        };
        loop {
            if let Ok(stream) = connect() {
                let mut state = self.lock();
                state.links.insert(peer.to_owned(), stream);
                drop(
                    self.has_lost_link
                        .wait_while(state, |it| it.links.contains_key(peer)),
                );
            }
            thread::sleep(HEARTBEAT);
        }
    }

    /// Reads the name of a peer, and then its messages.
    fn listen_to(&self, stream: TcpStream) -> io::Result<()> {
        let mut lines = BufReader::new(stream).lines();
        let peer = lines.next().ok_or(io::ErrorKind::UnexpectedEof)??;
        for line in lines {
            let envelope = serde_json::from_str(&line?)?;
            self.with(|raft| raft.receive(&peer, envelope));
        }
        Ok(())
    }

    fn accept<'a>(
        &'a self,
        scope: &'a Scope<'a, '_>,
        port: u16,
        serve: fn(&Server, TcpStream) -> io::Result<()>,
    ) {
        let listener = TcpListener::bind(("0.0.0.0", port)).unwrap_or_else(|error| fail(&error));
        scope.spawn(move || {
            for stream in listener.incoming().flatten() {
                scope.spawn(move || serve(self, stream));
            }
        });
    }
}

fn main() {
    let arguments = Vec::from_iter(std::env::args().skip(1));
    let Some((name, peers)) = arguments.split_first() else {
        fail(&"usage: raft-kv NAME PEER...")
    };
    let raft = Raft::open(name, peers).unwrap_or_else(|error| fail(&error));
    let server = &Server {
        state: Mutex::new(State {
            raft,
            links: BTreeMap::new(),
        }),
        has_unsynced: Condvar::new(),
        has_lost_link: Condvar::new(),
    };
    thread::scope(|scope| {
        server.accept(scope, PEER_PORT, Server::listen_to);
        server.accept(scope, http::PORT, http::serve);
        scope.spawn(|| server.sync_log());
        for peer in peers {
            scope.spawn(move || server.keep_link(name, peer));
        }
        loop {
            thread::sleep(HEARTBEAT);
            server.with(Raft::tick);
        }
    });
}
