//! The connection to one peer: it carries the queued writes, full syncs and anti-entropy.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::io::{self, BufReader};
use std::net::{TcpStream, ToSocketAddrs};
use std::thread;
use std::time::{Duration, Instant};

use crate::bugs::Bug;
use crate::outbox::Work;
use crate::store::Store;
use crate::table::{Entry, Source};
use crate::wire::{self, CHUNK_BYTES, CHUNK_ENTRIES, HEARTBEAT, Reply, Request};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
const RECONNECT_DELAY: Duration = Duration::from_millis(200);
const ANTI_ENTROPY_INTERVAL: Duration = Duration::from_secs(10);

struct Connection(BufReader<TcpStream>);

impl Connection {
    fn open(name: &str, peer: &str) -> io::Result<Connection> {
        let address = (peer, wire::PORT).to_socket_addrs()?.next();
        let address = address.ok_or(io::ErrorKind::NotFound)?;
        let stream = TcpStream::connect_timeout(&address, CONNECT_TIMEOUT)?;
        wire::configure(&stream)?;
        if Bug::NoReadTimeout.is_on() {
            stream.set_read_timeout(None)?;
        }
        let mut connection = Connection(BufReader::new(stream));
        connection.ask(&Request::Hello(name.to_owned()))?;
        Ok(connection)
    }

    fn ask(&mut self, request: &Request) -> io::Result<BTreeSet<usize>> {
        wire::send(self.0.get_ref(), request)?;
        loop {
            if let Reply::Done(positions) = wire::receive(&mut self.0)? {
                return Ok(positions);
            }
        }
    }

    /// Sends entries in chunks, and returns when the peer has them on its disk.
    fn push(&mut self, source: Source, entries: Vec<Entry>) -> io::Result<()> {
        let mut entries = entries.into_iter().peekable();
        while entries.peek().is_some() {
            let mut chunk = Vec::new();
            let mut bytes = 0;
            while chunk.len() < CHUNK_ENTRIES
                && bytes < CHUNK_BYTES
                && let Some(entry) = entries.next()
            {
                bytes += entry.value.len();
                chunk.push(entry);
            }
            wire::send(self.0.get_ref(), &Request::Entries(source, chunk))?;
            if Bug::SyncSkipsEntry.is_on() && source == Source::FullSync {
                entries.next();
            }
        }
        self.ask(&Request::Flush).map(drop)
    }

    /// Pushes those of the entries that the peer lacks.
    fn offer(&mut self, source: Source, entries: Vec<Entry>) -> io::Result<()> {
        let heads = entries.iter().map(|entry| entry.head.clone()).collect();
        let lacking = self.ask(&Request::Offer(source, heads))?;
        let lacking = lacking
            .into_iter()
            .filter_map(|at| entries.get(at).cloned());
        self.push(source, lacking.collect())
    }
}

pub(crate) struct Sender<'a> {
    store: &'a Store,
    peer: &'a str,
    next_anti_entropy: Instant,
}

impl<'a> Sender<'a> {
    pub(crate) fn new(store: &'a Store, peer: &'a str) -> Self {
        Sender {
            store,
            peer,
            next_anti_entropy: Instant::now() + ANTI_ENTROPY_INTERVAL,
        }
    }

    /// Keeps a connection. Each begins with a full sync, since nobody knows what the one before it has delivered.
    pub(crate) fn run(mut self) -> ! {
        let peer = self.peer;
        let mut is_short_break = false;
        let mut lost_at = Instant::now();
        loop {
            let connection = Connection::open(&self.store.name, peer);
            let skips_sync = Bug::ShortBreakWithoutSync.is_on() && is_short_break;
            is_short_break = connection.is_ok();
            if let Ok(connection) = connection {
                crate::report(format_args!("is connected to {peer}"));
                if !skips_sync {
                    self.store.lock().peer(peer).outbox.request_full_sync();
                }
                let Err(error) = self.replicate(connection);
                crate::report(format_args!("has lost {peer}: {error}"));
                lost_at = Instant::now();
            } else if Bug::GivesUpOnPeer.is_on() && lost_at.elapsed() > Duration::from_secs(12) {
                self.wait_until_peer_connects();
                lost_at = Instant::now();
            }
            thread::sleep(RECONNECT_DELAY);
        }
    }

    fn wait_until_peer_connects(&self) {
        let connections = || self.store.lock().peer(self.peer).connections;
        let before = connections();
        while connections() == before {
            thread::sleep(HEARTBEAT);
        }
    }

    fn replicate(&mut self, mut connection: Connection) -> io::Result<Infallible> {
        loop {
            let mut state = self.store.wait_for_outgoing(self.peer, HEARTBEAT);
            // The digest is taken together with the queue, so that no older entry follows it.
            let digest = (Instant::now() >= self.next_anti_entropy).then(|| state.table.digest());
            match state.peer(self.peer).outbox.take() {
                Work::Push(entries) => {
                    drop(state);
                    connection.push(Source::Queue, entries)?;
                }
                Work::FullSync => {
                    let entries = state.table.entries();
                    drop(state);
                    self.full_sync(&mut connection, entries)?;
                }
            }
            if let Some(digest) = digest {
                let differing = connection.ask(&Request::Compare(Box::new(digest)))?;
                self.repair(&mut connection, &differing)?;
                self.next_anti_entropy = Instant::now() + ANTI_ENTROPY_INTERVAL;
            }
        }
    }

    fn full_sync(&self, connection: &mut Connection, mut entries: Vec<Entry>) -> io::Result<()> {
        crate::report(format_args!("begins a full sync to {}", self.peer));
        if Bug::SyncOmitsTombstones.is_on() {
            entries.retain(|entry| !entry.head.is_tombstone);
        }
        connection.offer(Source::FullSync, entries)?;
        if Bug::SyncClearsQueue.is_on() {
            self.store.lock().peer(self.peer).outbox.clear();
        }
        Ok(())
    }

    fn repair(&self, connection: &mut Connection, buckets: &BTreeSet<usize>) -> io::Result<()> {
        if buckets.is_empty() {
            return Ok(());
        }
        let mut entries = self.store.lock().table.entries();
        entries.retain(|entry| buckets.contains(&entry.head.bucket()));
        connection.offer(Source::AntiEntropy, entries)
    }
}
