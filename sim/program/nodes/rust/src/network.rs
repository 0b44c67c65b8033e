//! A guest that looks at its network: `net STEP..` takes its steps, prints the result of each, and then sleeps.
//!
//! | step | effect |
//! |---|---|
//! | `listen=ADDRESS` | answers each connection and each datagram there with the name of its machine |
//! | `resolve=NAME`, `connect=HOST:PORT` | prints the addresses; prints the answer |
//! | `join=GROUP:PORT` | joins a group, and answers its datagrams |
//! | `ask=HOST:PORT` | sends a datagram, and prints all answers |
//! | `sleep=MILLISECONDS`, `repeat` | waits; takes the later steps again and again |
#![expect(
    clippy::disallowed_methods,
    reason = "a guest sleeps on the simulated clock"
)]

use std::collections::BTreeSet;
use std::io::{self, Write};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener, TcpStream, ToSocketAddrs, UdpSocket};
use std::time::Duration;
use std::{fs, thread};

const PATIENCE: Duration = Duration::from_millis(200);

fn own_name() -> io::Result<String> {
    Ok(fs::read_to_string("/etc/hostname")?.trim().to_owned())
}

fn first_address(target: &str) -> io::Result<SocketAddr> {
    Ok(target
        .to_socket_addrs()?
        .next()
        .ok_or(io::ErrorKind::NotFound)?)
}

/// Any address of the family of `like`.
fn any_address(like: SocketAddr, port: u16) -> SocketAddr {
    match like {
        SocketAddr::V4(_) => ([0; 4], port).into(),
        SocketAddr::V6(_) => ([0; 16], port).into(),
    }
}

fn answer_datagrams(socket: UdpSocket) {
    thread::spawn(move || -> io::Result<()> {
        loop {
            let (_, sender) = socket.recv_from(&mut [0; 9])?;
            socket.send_to(own_name()?.as_bytes(), sender)?;
        }
    });
}

fn listen(address: &str) -> io::Result<()> {
    let listener = TcpListener::bind(address)?;
    answer_datagrams(UdpSocket::bind(address)?);
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let _ = own_name().and_then(|name| stream.write_all(name.as_bytes()));
        }
    });
    Ok(())
}

fn join(group: SocketAddr) -> io::Result<()> {
    let socket = UdpSocket::bind(any_address(group, group.port()))?;
    match group.ip() {
        IpAddr::V4(ip) => socket.join_multicast_v4(&ip, &Ipv4Addr::UNSPECIFIED)?,
        IpAddr::V6(ip) => socket.join_multicast_v6(&ip, 0)?,
    }
    answer_datagrams(socket);
    Ok(())
}

fn ask(to: SocketAddr) -> io::Result<String> {
    let socket = UdpSocket::bind(any_address(to, 0))?;
    socket.set_broadcast(true)?;
    socket.set_read_timeout(Some(PATIENCE))?;
    socket.send_to(b"who", to)?;
    let (mut names, mut buffer) = (BTreeSet::new(), [0; 99]);
    while let Ok(length) = socket.recv(&mut buffer) {
        names.insert(String::from_utf8_lossy(&buffer[..length]).into_owned());
    }
    Ok(Vec::from_iter(names).join(" "))
}

fn connect(to: SocketAddr) -> io::Result<String> {
    let stream = TcpStream::connect_timeout(&to, PATIENCE)?;
    stream.set_read_timeout(Some(PATIENCE))?;
    io::read_to_string(stream)
}

fn take(step: &str) -> io::Result<String> {
    match step.split_once('=').ok_or(io::ErrorKind::InvalidInput)? {
        ("listen", address) => listen(address)?,
        ("join", group) => join(first_address(group)?)?,
        ("ask", target) => return ask(first_address(target)?),
        ("connect", target) => return connect(first_address(target)?),
        ("resolve", name) => {
            let all = (name, 0)
                .to_socket_addrs()
                .or(Err(io::ErrorKind::NotFound))?;
            return Ok(Vec::from_iter(all.map(|it| it.ip().to_string())).join(" "));
        }
        (_, time) => thread::sleep(Duration::from_millis(
            time.parse().map_err(io::Error::other)?,
        )),
    }
    Ok("ok".to_owned())
}

pub(crate) fn run(steps: &[&str]) -> io::Result<()> {
    let (name, mut parts) = (own_name()?, steps.split(|step| *step == "repeat"));
    let (once, repeated) = (
        parts.next().unwrap_or_default(),
        parts.next().unwrap_or_default(),
    );
    for step in once.iter().chain(repeated.iter().cycle()) {
        let result = take(step).unwrap_or_else(|error| format!("{:?}", error.kind()));
        println!("{name} {step} [{result}]");
    }
    loop {
        thread::park();
    }
}
