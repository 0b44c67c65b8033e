//! The calls of a script on sockets. An address is `ip:port`, a path, or `@name` for an abstract one.

use std::io::{IoSlice, IoSliceMut};
use std::net::{SocketAddr, TcpListener, ToSocketAddrs};
use std::os::fd::{AsFd, AsRawFd, OwnedFd, RawFd};
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::UnixListener;

use nix::errno::Errno;
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::ifaddrs::{InterfaceAddress, getifaddrs};
use nix::libc;
use nix::poll::{PollFd, PollFlags, poll};
use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags};
use nix::sys::socket::{
    self, AddressFamily, Backlog, ControlMessage, ControlMessageOwned, MsgFlags, Shutdown,
    SockFlag, SockType, SockaddrLike, SockaddrStorage, UnixAddr, getsockopt, setsockopt, sockopt,
};
use nix::sys::time::{TimeVal, TimeValLike};

use super::{Result, Script, bytes, done, flags, show};

const EVENTS: [(&str, i32); 5] = [
    ("in", libc::EPOLLIN),
    ("out", libc::EPOLLOUT),
    ("err", libc::EPOLLERR),
    ("hup", libc::EPOLLHUP),
    ("rdhup", libc::EPOLLRDHUP),
];

fn message_flags(words: &[&str]) -> Result<MsgFlags> {
    let known = [
        ("peek", libc::MSG_PEEK),
        ("waitall", libc::MSG_WAITALL),
        ("trunc", libc::MSG_TRUNC),
        ("dontwait", libc::MSG_DONTWAIT),
    ];
    flags(words, &known).map(MsgFlags::from_bits_retain)
}

fn show_events(events: i32) -> String {
    let names = EVENTS.iter().filter(|it| events & it.1 != 0);
    format!("<{}>", Vec::from_iter(names.map(|it| it.0)).join(" "))
}

fn kind(word: &str) -> (AddressFamily, SockType) {
    match word {
        "tcp" => (AddressFamily::Inet, SockType::Stream),
        "tcp6" => (AddressFamily::Inet6, SockType::Stream),
        "udp" => (AddressFamily::Inet, SockType::Datagram),
        "udp6" => (AddressFamily::Inet6, SockType::Datagram),
        "dgram" => (AddressFamily::Unix, SockType::Datagram),
        "seqpacket" => (AddressFamily::Unix, SockType::SeqPacket),
        _ => (AddressFamily::Unix, SockType::Stream),
    }
}

fn address(word: &str) -> Result<Box<dyn SockaddrLike>> {
    Ok(match (word.parse::<SocketAddr>(), word.strip_prefix('@')) {
        (Ok(ip), _) => Box::new(SockaddrStorage::from(ip)),
        (_, Some(name)) => Box::new(UnixAddr::new_abstract(name.as_bytes())?),
        _ => Box::new(UnixAddr::new(word)?),
    })
}

fn is_unix(socket: RawFd) -> Result<bool> {
    Ok(socket::getsockname::<SockaddrStorage>(socket)?.family() == Some(AddressFamily::Unix))
}

/// Receives a message. Each socket that comes with it is sent `passed`, and closed.
fn receive<A: SockaddrLike>(
    socket: RawFd,
    most: usize,
    flags: MsgFlags,
    show_sender: impl Fn(A) -> Option<String>,
) -> Result {
    let (mut buffer, mut control) = (vec![0; most], nix::cmsg_space!([RawFd; 2]));
    let parts = &mut [IoSliceMut::new(&mut buffer)];
    let message = socket::recvmsg::<A>(socket, parts, Some(&mut control), flags)?;
    let (length, mut notes) = (message.bytes, String::new());
    if message.flags.contains(MsgFlags::MSG_TRUNC) {
        notes += " truncated";
    }
    for control in message.cmsgs()? {
        if let ControlMessageOwned::ScmRights(passed) = control {
            for descriptor in passed {
                let sent = socket::send(descriptor, b"passed", MsgFlags::empty());
                notes += &format!(" descriptor={sent:?}");
                nix::unistd::close(descriptor)?;
            }
        }
    }
    let sender = message.address.and_then(show_sender);
    notes.extend(sender.map(|it| format!(" from {it}")));
    let text = show(&buffer[..length.min(most)]);
    Ok(format!("{length} {text}{notes}"))
}

impl Script {
    fn raw(&self, name: &str) -> Result<RawFd> {
        Ok(self.get(name)?.as_raw_fd())
    }

    pub(super) fn socket_call(&mut self, words: &[&str]) -> Result {
        match *words {
            ["socket", name, word] => {
                let ((family, kind), flags) = (kind(word), SockFlag::SOCK_CLOEXEC);
                self.keep(name, socket::socket(family, kind, flags, None)?)
            }
            ["pair", one, other, word] => {
                let (family, kind) = kind(word);
                let ends = socket::socketpair(family, kind, None, SockFlag::SOCK_CLOEXEC)?;
                self.keep(one, ends.0).and(self.keep(other, ends.1))
            }
            ["bind", name, to] => done(socket::bind(self.raw(name)?, &*address(to)?)),
            ["listen", name] => done(socket::listen(self.get(name)?, Backlog::new(16)?)),
            ["connect", name, to] => done(socket::connect(self.raw(name)?, &*address(to)?)),
            ["accept", name, new] => {
                let listener = OwnedFd::from(self.get(name)?.try_clone()?);
                let accepted: OwnedFd = match is_unix(listener.as_raw_fd())? {
                    true => UnixListener::from(listener).accept()?.0.into(),
                    false => TcpListener::from(listener).accept()?.0.into(),
                };
                self.keep(new, accepted)
            }
            ["shutdown", name, how] => {
                let how = match how {
                    "r" => Shutdown::Read,
                    "w" => Shutdown::Write,
                    _ => Shutdown::Both,
                };
                done(socket::shutdown(self.raw(name)?, how))
            }
            ["name", name] => {
                Ok(socket::getsockname::<SockaddrStorage>(self.raw(name)?)?.to_string())
            }
            ["peer", name] => {
                Ok(socket::getpeername::<SockaddrStorage>(self.raw(name)?)?.to_string())
            }
            ["error", name] => {
                let errno = getsockopt(self.get(name)?, sockopt::SocketError)?;
                Ok(format!(
                    "{:?}",
                    (errno != 0).then(|| Errno::from_raw(errno))
                ))
            }
            ["set", name, ref option @ ..] => self.set_option(name, option),
            ["table", name] => self.table_row(name),
            ["interfaces"] => {
                let address = |it: InterfaceAddress| {
                    Some((it.interface_name, it.address?.as_sockaddr_in()?.ip()))
                };
                Ok(format!(
                    "{:?}",
                    Vec::from_iter(getifaddrs()?.filter_map(address))
                ))
            }
            ["state", name] => self.state(name),
            ["edges", name] => self.edges(name),
            ["resolve", host] => {
                let all = (host, 0).to_socket_addrs().or(Err("unknown host"))?;
                Ok(Vec::from_iter(all.map(|it| it.ip().to_string())).join(" "))
            }
            _ => self.message_call(words),
        }
    }

    fn message_call(&mut self, words: &[&str]) -> Result {
        let none = MsgFlags::empty();
        match *words {
            ["send", name, text, ref flags @ ..] => {
                let flags = message_flags(flags)?;
                Ok(socket::send(self.raw(name)?, &bytes(text)?, flags)?.to_string())
            }
            ["sendto", name, text, to] => {
                let sent = socket::sendto(self.raw(name)?, &bytes(text)?, &*address(to)?, none)?;
                Ok(sent.to_string())
            }
            ["pass", name, text, passed] => {
                let (socket, passed) = (self.raw(name)?, [self.raw(passed)?]);
                let control = [ControlMessage::ScmRights(&passed)];
                let parts = [IoSlice::new(text.as_bytes())];
                Ok(socket::sendmsg::<()>(socket, &parts, &control, none, None)?.to_string())
            }
            ["recv", name, most, ref flags @ ..] => {
                let (socket, most, flags) = (self.raw(name)?, most.parse()?, message_flags(flags)?);
                receive(socket, most, flags, |(): ()| None)
            }
            ["recvfrom", name, most] if is_unix(self.raw(name)?)? => {
                receive(self.raw(name)?, most.parse()?, none, |it: UnixAddr| {
                    Some(it.to_string())
                })
            }
            ["recvfrom", name, most] => receive(
                self.raw(name)?,
                most.parse()?,
                none,
                |it: SockaddrStorage| Some(it.to_string()),
            ),
            // Linux varies in how many bytes fit, so these two print only what stops them.
            ["fill", name] => loop {
                socket::send(self.raw(name)?, &[b'x'; 1 << 16], MsgFlags::MSG_DONTWAIT)?;
            },
            ["drain", name] => {
                let (socket, mut buffer) = (self.raw(name)?, vec![0; 1 << 16]);
                while socket::recv(socket, &mut buffer, none)? > 0 {}
                Ok("end".to_owned())
            }
            _ => self.ip_call(words),
        }
    }

    fn set_option(&self, name: &str, option: &[&str]) -> Result {
        let socket = self.get(name)?;
        match *option {
            ["nonblocking"] => done(fcntl(socket, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))),
            ["reuseaddr"] => done(setsockopt(socket, sockopt::ReuseAddr, &true)),
            ["reuseport"] => done(setsockopt(socket, sockopt::ReusePort, &true)),
            ["nodelay"] => done(setsockopt(socket, sockopt::TcpNoDelay, &true)),
            ["v6only"] => done(setsockopt(socket, sockopt::Ipv6V6Only, &true)),
            ["user_timeout", ms] => done(setsockopt(socket, sockopt::TcpUserTimeout, &ms.parse()?)),
            ["linger"] => {
                let (l_onoff, l_linger) = (1, 0);
                let linger = libc::linger { l_onoff, l_linger };
                done(setsockopt(socket, sockopt::Linger, &linger))
            }
            ["timeout", ms] => {
                let time = TimeVal::milliseconds(ms.parse()?);
                setsockopt(socket, sockopt::SendTimeout, &time)?;
                done(setsockopt(socket, sockopt::ReceiveTimeout, &time))
            }
            ["keepalive", idle, interval, count] => {
                setsockopt(socket, sockopt::KeepAlive, &true)?;
                setsockopt(socket, sockopt::TcpKeepIdle, &idle.parse()?)?;
                setsockopt(socket, sockopt::TcpKeepInterval, &interval.parse()?)?;
                done(setsockopt(socket, sockopt::TcpKeepCount, &count.parse()?))
            }
            _ => Err("unknown option".into()),
        }
    }

    /// The state of a socket in the tables of `/proc/net`, and whether its port is there.
    fn table_row(&self, name: &str) -> Result {
        let inode = self.get(name)?.metadata()?.ino().to_string();
        let port = socket::getsockname::<socket::SockaddrIn>(self.raw(name)?)?.port();
        for table in ["tcp", "udp"] {
            let text = std::fs::read_to_string(format!("/proc/net/{table}"))?;
            let mut rows = text.lines().map(|it| Vec::from_iter(it.split_whitespace()));
            if let Some(row) = rows.find(|it| it[9] == inode) {
                return Ok(format!(
                    "{table} {} {}",
                    row[3],
                    row[1].ends_with(&format!(":{port:04X}"))
                ));
            }
        }
        Ok("none".to_owned())
    }

    /// The events of a socket, and how many of the first 64 bytes have come. It changes nothing, so a caller can wait with it.
    fn state(&self, name: &str) -> Result {
        let socket = self.get(name)?;
        let mut events = 0;
        // `nix` cannot return `POLLRDHUP`, so each event is polled for by itself.
        for (_, event) in [("", 0), EVENTS[0], EVENTS[1], EVENTS[4]] {
            let wanted = PollFlags::from_bits_retain(event as i16);
            let mut list = [PollFd::new(socket.as_fd(), wanted)];
            poll(&mut list, 0_u8)?;
            events |= list[0].revents().map_or(event, |it| it.bits().into());
        }
        // A peek would take the error.
        let may_peek = events & (libc::EPOLLIN | libc::EPOLLERR) == libc::EPOLLIN;
        let flags = MsgFlags::MSG_PEEK | MsgFlags::MSG_DONTWAIT;
        let unread = may_peek.then(|| socket::recv(socket.as_raw_fd(), &mut [0; 64], flags));
        let unread = unread.and_then(|it| it.ok()).unwrap_or(0);
        Ok(format!("{} {unread}", show_events(events)))
    }

    /// What an edge-triggered `epoll` reports since the last such call.
    fn edges(&mut self, name: &str) -> Result {
        if !self.epolls.contains_key(name) {
            let epoll = Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?;
            let all = EVENTS.iter().fold(libc::EPOLLET, |sum, it| sum | it.1);
            let event = EpollEvent::new(EpollFlags::from_bits_retain(all), 0);
            epoll.add(self.get(name)?, event)?;
            self.epolls.insert(name.to_owned(), epoll);
        }
        let mut events = [EpollEvent::empty()];
        self.epolls[name].wait(&mut events, 0_u8)?;
        Ok(show_events(events[0].events().bits()))
    }
}
