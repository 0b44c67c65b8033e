//! A store of texts in which the last write wins. A server syncs each write, queues it for its peers, and answers.
//!
//! Its arguments are the names of its peers, and any of these flags:
//!
//! - `cuts`, `extends`, `changes`: it damages each value of more than [`LARGE`] bytes that a client writes
//! - `cuts-copies`: it cuts such a value from a peer
//! - `numbers`: it keeps only the digits of a value
//! - `takes-parts`: it takes the beginning of a body for all of it, if the connection ends there
//! - `cancels`: if the client has gone during the sync, its write is not queued

#![expect(
    clippy::disallowed_methods,
    reason = "a guest gets its sleeps from the supervisor"
)]

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufReader, ErrorKind, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::Mutex;
use std::sync::mpsc::{self, Receiver, Sender};
use std::thread;
use std::time::{Duration, SystemTime};

use super::{receive, receive_part, send};

const LARGE: usize = 100;

/// A key, the time of a write, and its value.
type Record = (String, u128, String);

struct Replica<'a> {
    flags: &'a [&'a str],
    log: File,
    values: Mutex<BTreeMap<String, (u128, String)>>,
    queues: Vec<Sender<Record>>,
}

impl Replica<'_> {
    fn has(&self, flag: &str) -> bool {
        self.flags.contains(&flag)
    }

    fn get(&self, key: &str) -> String {
        let values = self.values.lock().expect("no thread panics");
        values.get(key).map(|it| it.1.clone()).unwrap_or_default()
    }

    /// Applies a write unless the key has a newer value, or another one than `old`. Returns whether it had that.
    fn apply(&self, (key, time, value): Record, old: Option<&str>) -> bool {
        let mut values = self.values.lock().expect("no thread panics");
        let held = values.entry(key).or_default();
        let matches = old.is_none_or(|old| old == held.1);
        if matches && (time, &value) > (held.0, &held.1) {
            *held = (time, value);
        }
        matches
    }

    /// Does the write of a client, whose body is a value, or `OLD>NEW`. Returns the status.
    fn write(&self, key: &str, body: &str, client: &TcpStream) -> io::Result<&'static str> {
        let (old, new) = body.split_once('>').unzip();
        let mut value = new.unwrap_or(body).to_owned();
        match value.len() > LARGE {
            _ if self.has("numbers") => value.retain(|it| it.is_ascii_digit()),
            true if self.has("cuts") => value.truncate(LARGE),
            true if self.has("extends") => value.push('x'),
            true if self.has("changes") => value.replace_range(LARGE..=LARGE, "y"),
            _ => {}
        }
        let time = SystemTime::UNIX_EPOCH.elapsed().map_err(io::Error::other)?;
        let record = (key.to_owned(), time.as_nanos(), value);
        if !self.apply(record.clone(), old) {
            return Ok("409 Conflict");
        }
        writeln!(&self.log, "{key}")?;
        self.log.sync_data()?;
        if self.has("cancels") && has_gone(client)? {
            return Err(ErrorKind::ConnectionAborted.into());
        }
        for queue in &self.queues {
            queue.send(record.clone()).map_err(io::Error::other)?;
        }
        Ok("200 OK")
    }

    fn converse(&self, stream: &TcpStream) -> io::Result<()> {
        let mut reader = BufReader::new(stream);
        loop {
            let (first, mut body) = match self.has("takes-parts") {
                true => receive_part(&mut reader).map(|(first, body, _)| (first, body))?,
                false => receive(&mut reader)?,
            };
            let (status, answer) = match Vec::from_iter(first.split(' '))[..] {
                ["GET", key, _] => ("200 OK", self.get(key)),
                ["COPY", key, time] => {
                    if self.has("cuts-copies") {
                        body.truncate(LARGE);
                    }
                    let time = time.parse().map_err(io::Error::other)?;
                    self.apply((key.to_owned(), time, body), None);
                    ("200 OK", String::new())
                }
                [_, key, _] => (self.write(key, &body, stream)?, String::new()),
                _ => return Err(ErrorKind::InvalidData.into()),
            };
            send(stream, &format!("HTTP/1.1 {status}"), &answer)?;
        }
    }
}

fn has_gone(client: &TcpStream) -> io::Result<bool> {
    client.set_nonblocking(true)?;
    let has_gone = match client.peek(&mut [0]) {
        Ok(bytes) => bytes == 0,
        Err(error) => error.kind() != ErrorKind::WouldBlock,
    };
    client.set_nonblocking(false)?;
    Ok(has_gone)
}

/// Sends each record until the peer has confirmed it.
fn replicate(peer: &str, queue: Receiver<Record>) {
    let mut connection = None;
    for (key, time, value) in queue {
        let mut copy = || {
            let connect = || TcpStream::connect((peer, 80));
            let stream = connection.take().map_or_else(connect, Ok)?;
            send(&stream, &format!("COPY {key} {time}"), &value)?;
            receive(&mut BufReader::new(&stream))?;
            connection = Some(stream);
            io::Result::Ok(())
        };
        while copy().is_err() {
            thread::sleep(Duration::from_millis(50));
        }
    }
}

pub(super) fn serve(arguments: &[&str]) -> io::Result<()> {
    let is_peer = |word: &&&str| word.ends_with(|it: char| it.is_ascii_digit());
    let peers = Vec::from_iter(arguments.iter().filter(is_peer));
    let (queues, ends): (_, Vec<_>) = peers.iter().map(|_| mpsc::channel()).unzip();
    let replica = &Replica {
        flags: arguments,
        log: File::create("log")?,
        values: Mutex::default(),
        queues,
    };
    let listener = TcpListener::bind(("0.0.0.0", 80))?;
    thread::scope(|scope| {
        for (peer, queue) in peers.into_iter().zip(ends) {
            scope.spawn(|| replicate(peer, queue));
        }
        for stream in listener.incoming().flatten() {
            scope.spawn(move || replica.converse(&stream));
        }
    });
    Ok(())
}
