//! Sends numbered lines to a peer and receives those of the peer, for the tests of timers and of broken connections.
//!
//! `relay PEER BYTES [BUG]` sends a line every 100 ms, and each fifth has so many bytes. Both ends log the length of each line. The bugs:
//!
//! - `takes-end`, `takes-error`: the receiver takes the end of the connection, or an error, for the end of a line
//! - `reads-once`: it takes what one read returns for a line
//! - `goes-on`: the sender keeps its connection after a write has timed out

use std::io::{self, BufRead, BufReader, ErrorKind, Write};
use std::net::{TcpListener, TcpStream};
use std::time::Duration;
use std::{env, thread};

const PORT: u16 = 7000;
const TICK: Duration = Duration::from_millis(100);

fn log(line: &[u8]) {
    let line = String::from_utf8_lossy(line);
    if let Some((name, _)) = line.split_once(' ') {
        println!("line {name} has {}", line.len());
    }
}

fn receive(stream: TcpStream, bug: &str) {
    let mut reader = BufReader::with_capacity(1 << 20, stream);
    loop {
        let mut line = Vec::new();
        if bug == "reads-once" {
            line.extend(reader.fill_buf().unwrap_or_default());
            log(&line);
            reader.consume(line.len());
            if line.is_empty() {
                return;
            }
            continue;
        }
        let ending = match reader.read_until(b'\n', &mut line) {
            Ok(_) if line.ends_with(b"\n") => {
                log(&line);
                continue;
            }
            Ok(_) => "takes-end",
            Err(_) => "takes-error",
        };
        if bug == ending {
            log(&line);
        }
        return;
    }
}

fn connect(peer: &str) -> io::Result<TcpStream> {
    let stream = TcpStream::connect((peer, PORT))?;
    stream.set_write_timeout(Some(TICK))?;
    Ok(stream)
}

#[expect(
    clippy::disallowed_methods,
    reason = "a guest sleeps on the simulated clock"
)]
fn send(peer: &str, bytes: usize, bug: &str) {
    let mut connection = None;
    for number in 1..=u64::MAX {
        thread::sleep(TICK);
        let padding = "x".repeat(if number % 5 == 0 { bytes } else { 1 });
        let line = format!("{peer}-{number} {padding}\n");
        log(line.as_bytes());
        let stream = connection.take().or_else(|| connect(peer).ok());
        connection = stream.filter(|mut stream| match stream.write_all(line.as_bytes()) {
            Ok(()) => true,
            Err(error) => error.kind() == ErrorKind::WouldBlock && bug == "goes-on",
        });
    }
}

fn main() -> io::Result<()> {
    let arguments = Vec::from_iter(env::args().skip(1));
    let [peer, bytes, bug @ ..] = &arguments[..] else {
        return Err(io::Error::other("usage: relay PEER BYTES [BUG]"));
    };
    let bytes = bytes.parse().map_err(io::Error::other)?;
    let bug = bug.first().map_or("", String::as_str);
    let listener = TcpListener::bind(("0.0.0.0", PORT))?;
    thread::scope(|scope| {
        scope.spawn(|| send(peer, bytes, bug));
        for stream in listener.incoming().flatten() {
            scope.spawn(|| receive(stream, bug));
        }
    });
    Ok(())
}
