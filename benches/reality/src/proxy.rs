//! A link: it delays bytes, and limits their rate in each direction of each connection.

use std::io::{self, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

/// Between servers, as in the scenario files beside this package. The links of clients have only the bandwidth.
pub(crate) const LATENCY: Duration = Duration::from_millis(10);
const BITS_A_SECOND: u32 = 2_000_000;
/// The payload of a packet, and the bytes of its headers.
const PACKET: (usize, u32) = (1448, 66);
/// Packets on their way: about a window of 64 KiB.
const WINDOW: usize = 45;

/// Forwards connections to a port of this machine. Returns the port at which it listens.
pub(crate) fn start(target: u16, latency: Duration) -> io::Result<u16> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let port = listener.local_addr()?.port();
    thread::spawn(move || {
        for one in listener.incoming().flatten() {
            if let Ok(other) = TcpStream::connect(SocketAddr::from(([127, 0, 0, 1], target))) {
                let _ = carry(&one, &other, latency).and_then(|()| carry(&other, &one, latency));
            }
        }
    });
    Ok(port)
}

fn carry(from: &TcpStream, to: &TcpStream, latency: Duration) -> io::Result<()> {
    to.set_nodelay(true)?;
    let (mut from, mut to) = (from.try_clone()?, to.try_clone()?);
    let (sender, receiver) = mpsc::sync_channel::<(Instant, Vec<u8>)>(WINDOW);
    thread::spawn(move || {
        let (mut free_at, mut packet) = (Instant::now(), [0; PACKET.0]);
        while let Ok(length @ 1..) = from.read(&mut packet) {
            free_at = free_at.max(Instant::now())
                + Duration::from_secs(8) * (length as u32 + PACKET.1) / BITS_A_SECOND;
            if sender
                .send((free_at + latency, packet[..length].to_vec()))
                .is_err()
            {
                break;
            }
        }
    });
    thread::spawn(move || {
        let _ = receiver.iter().try_for_each(|(due, bytes)| {
            thread::sleep(due.saturating_duration_since(Instant::now()));
            to.write_all(&bytes)
        });
        to.shutdown(Shutdown::Both)
    });
    Ok(())
}
