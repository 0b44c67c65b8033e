//! The connection from one peer: it takes entries, and answers offers and digests.

use std::collections::BTreeSet;
use std::io::{self, BufReader, Read};
use std::net::TcpStream;
use std::time::Instant;

use crate::outbox::Outbox;
use crate::store::Store;
use crate::wire::{self, HEARTBEAT, Reply, Request};

/// The server stops reading while more entries than this wait for the log.
const MAX_PENDING: u64 = 1024;

/// A stream that sends heartbeats for as long as its peer waits for an answer.
struct Connection {
    stream: TcpStream,
    waits_since: Option<Instant>,
}

impl Connection {
    fn keep_alive(&mut self) -> io::Result<()> {
        let now = Instant::now();
        if now >= *self.waits_since.get_or_insert(now) + HEARTBEAT {
            self.waits_since = Some(now);
            wire::send(&self.stream, &Reply::Heartbeat)?;
        }
        Ok(())
    }

    fn wait_for_commit(&mut self, store: &Store, ticket: u64) -> io::Result<()> {
        while !store.wait_for_commit(ticket, HEARTBEAT) {
            self.keep_alive()?;
        }
        Ok(())
    }

    fn answer(&mut self, positions: BTreeSet<usize>) -> io::Result<()> {
        self.waits_since = None;
        wire::send(&self.stream, &Reply::Done(positions))
    }
}

impl Read for Connection {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.stream.read(buffer)?;
        self.keep_alive()?;
        Ok(length)
    }
}

pub(crate) fn serve(store: &Store, stream: TcpStream) -> io::Result<()> {
    wire::configure(&stream)?;
    let mut reader = BufReader::new(Connection {
        stream,
        waits_since: None,
    });
    let Request::Hello(peer) = wire::receive(&mut reader)? else {
        return Err(io::Error::other("a peer must begin with its name"));
    };
    let number = {
        let mut state = store.lock();
        let peer = state.peers.get_mut(&peer).ok_or(io::ErrorKind::NotFound)?;
        peer.connections += 1;
        peer.connections
    };
    reader.get_mut().answer(BTreeSet::new())?;
    let result = answer_requests(store, &mut reader, &peer, number);
    drop(reader);
    if !store.has_disk {
        // The peer may have crashed, and lost writes that it had sent only to this server.
        let ticket = store.lock().submitted;
        while !store.wait_for_commit(ticket, HEARTBEAT) {}
        store.update_outboxes(&mut store.lock(), Outbox::request_full_sync);
    }
    result
}

fn answer_requests(
    store: &Store,
    reader: &mut BufReader<Connection>,
    peer: &str,
    number: u64,
) -> io::Result<()> {
    loop {
        let request = wire::receive(reader)?;
        let connection = reader.get_mut();
        let mut state = store.lock();
        if state.peer(peer).connections != number {
            return Ok(());
        }
        let ticket = state.submitted;
        match request {
            Request::Hello(_) => return Err(io::Error::other("a peer has named itself twice")),
            Request::Entries(source, entries) => {
                store.receive(&mut state, entries, source);
                drop(state);
                connection.wait_for_commit(store, ticket.saturating_sub(MAX_PENDING))?;
            }
            Request::Flush => {
                drop(state);
                connection.wait_for_commit(store, ticket)?;
                connection.answer(BTreeSet::new())?;
            }
            Request::Offer(source, heads) => {
                let is_lacking = |&at: &usize| state.table.accepts(&heads[at], source);
                let lacking = (0..heads.len()).filter(is_lacking).collect();
                drop(state);
                connection.answer(lacking)?;
            }
            // A digest follows a flush, so all that the peer has sent is in the table.
            Request::Compare(digest) => {
                let differing = state.table.compare(peer, &digest);
                drop(state);
                connection.answer(differing)?;
            }
        }
    }
}
