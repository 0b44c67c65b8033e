//! The kinds of arguments of system calls, and their text in a trace.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::time::Duration;

use nix::errno::Errno;
use nix::libc;
use nix::sys::signal::Signal;

use crate::linux::Machine;
use crate::linux::failure::Result;
use crate::linux::net::Address;
use crate::linux::objects::Kind;

/// How many bytes of a buffer, and how many entries of a list, a trace shows.
const SHOWN_BYTES: u64 = 48;
const SHOWN_ENTRIES: u64 = 6;

/// What an argument means. The length of a buffer or a list is the next argument. That of one which the call fills is its result.
#[derive(Clone, Copy)]
pub(super) enum Argument {
    Int,
    Size,
    /// An address, or anything else that reads best in hexadecimal.
    Ptr,
    Mode,
    Fd,
    Sig,
    /// A path, or another string.
    Path,
    Strings,
    Bytes,
    Filled,
    Iov,
    FilledIov,
    /// A `msghdr`.
    Message,
    FilledMessage,
    /// A `sockaddr`. If the call fills it, the next argument points to its length.
    Addr,
    FilledAddr,
    /// A `timespec`.
    Time,
    /// The two descriptors that the call makes.
    Pair,
    /// An `epoll_event`, and those that the call fills in.
    Event,
    Events,
    /// A list of `pollfd`.
    Polled,
    /// A mask, the names of the values under it, and those of the other bits.
    Named(i32, Names, Names),
}

type Names = &'static [(i32, &'static str)];

macro_rules! named {
    ($($kind:ident: $mask:expr, [$($value:ident)*] [$($bit:ident)*];)*) => {$(
        pub(super) const $kind: Argument =
            Argument::Named($mask, &[$((libc::$value as i32, stringify!($value))),*], &[$((libc::$bit, stringify!($bit))),*]);
    )*};
}

named! {
    OPEN: libc::O_ACCMODE, [O_RDONLY O_WRONLY O_RDWR]
        [O_CREAT O_EXCL O_NOCTTY O_TRUNC O_APPEND O_NONBLOCK O_SYNC O_DSYNC O_DIRECT O_TMPFILE O_DIRECTORY O_NOFOLLOW O_CLOEXEC O_PATH];
    FD_FLAGS: 0, [] [O_NONBLOCK O_CLOEXEC];
    AT: 0, [] [AT_SYMLINK_NOFOLLOW AT_REMOVEDIR AT_SYMLINK_FOLLOW AT_EMPTY_PATH];
    ACCESS: 0, [] [R_OK W_OK X_OK];
    WHENCE: !0, [SEEK_SET SEEK_CUR SEEK_END SEEK_DATA SEEK_HOLE] [];
    FLOCK: 0, [] [LOCK_SH LOCK_EX LOCK_UN LOCK_NB];
    FCNTL: !0, [F_DUPFD F_DUPFD_CLOEXEC F_GETFD F_SETFD F_GETFL F_SETFL F_GETLK F_SETLK F_SETLKW F_OFD_GETLK F_OFD_SETLK F_OFD_SETLKW] [];
    IOCTL: !0, [FIONBIO FIONREAD FIOCLEX TCGETS TIOCGWINSZ] [];
    EPOLL_CTL: !0, [EPOLL_CTL_ADD EPOLL_CTL_MOD EPOLL_CTL_DEL] [];
    EPOLL: 0, [] [EPOLLIN EPOLLOUT EPOLLERR EPOLLHUP EPOLLRDHUP EPOLLONESHOT EPOLLET];
    MSYNC: 0, [] [MS_ASYNC MS_INVALIDATE MS_SYNC];
    FAMILY: !0, [AF_UNIX AF_INET AF_INET6 AF_NETLINK] [];
    SOCK: 15, [SOCK_STREAM SOCK_DGRAM SOCK_RAW SOCK_SEQPACKET] [SOCK_NONBLOCK SOCK_CLOEXEC];
    SHUT: !0, [SHUT_RD SHUT_WR SHUT_RDWR] [];
    LEVEL: !0, [SOL_SOCKET IPPROTO_IP IPPROTO_IPV6 IPPROTO_TCP IPPROTO_UDP] [];
    MSG: 0, [] [MSG_PEEK MSG_TRUNC MSG_DONTWAIT MSG_WAITALL MSG_NOSIGNAL MSG_MORE MSG_CMSG_CLOEXEC];
    CLOCK: !0, [CLOCK_REALTIME CLOCK_MONOTONIC CLOCK_PROCESS_CPUTIME_ID CLOCK_THREAD_CPUTIME_ID CLOCK_BOOTTIME] [];
    TIMER: 0, [] [TIMER_ABSTIME];
    SIG_HOW: !0, [SIG_BLOCK SIG_UNBLOCK SIG_SETMASK] [];
    FUTEX: 127, [FUTEX_WAIT FUTEX_WAKE FUTEX_CMP_REQUEUE FUTEX_WAKE_OP FUTEX_LOCK_PI FUTEX_UNLOCK_PI FUTEX_WAIT_BITSET FUTEX_WAKE_BITSET]
        [FUTEX_PRIVATE_FLAG FUTEX_CLOCK_REALTIME];
    CLONE: 255, [SIGCHLD] [CLONE_VM CLONE_FILES CLONE_VFORK CLONE_THREAD];
    WAIT: 0, [] [WNOHANG WUNTRACED WEXITED WNOWAIT];
    PROT: 0, [] [PROT_READ PROT_WRITE PROT_EXEC];
    MAP: 0, [] [MAP_SHARED MAP_PRIVATE MAP_FIXED MAP_ANONYMOUS MAP_DENYWRITE MAP_NORESERVE MAP_POPULATE MAP_HUGETLB];
    RLIMIT: !0, [RLIMIT_STACK RLIMIT_CORE RLIMIT_NPROC RLIMIT_NOFILE RLIMIT_AS] [];
}

impl Argument {
    /// Whether the call writes to it, so that it is shown as the call leaves it.
    pub(super) fn is_filled(self) -> bool {
        use Argument::*;
        matches!(
            self,
            Filled | FilledIov | FilledMessage | FilledAddr | Pair | Events
        )
    }
}

fn name_bits(value: i32, mask: i32, values: Names, bits: Names) -> String {
    let chosen = values.iter().find(|(named, _)| *named == value & mask);
    let mut rest = if chosen.is_some() {
        value & !mask
    } else {
        value
    };
    let mut words = Vec::from_iter(chosen.map(|(_, name)| name.to_string()));
    for (flag, name) in bits {
        if rest & flag == *flag {
            rest &= !flag;
            words.push(name.to_string());
        }
    }
    words.extend((rest != 0 || words.is_empty()).then(|| hexadecimal((rest as u32).into())));
    words.join("|")
}

fn hexadecimal(value: u64) -> String {
    match value {
        ..10 => value.to_string(),
        _ => format!("{value:#x}"),
    }
}

/// All that comes from a guest passes through here, so that no byte of it can act on a terminal or begin a line.
fn quoted(text: impl AsRef<OsStr>) -> String {
    format!("\"{}\"", text.as_ref().as_bytes().escape_ascii())
}

fn list(count: u64, mut entry: impl FnMut(u64) -> Result<String>) -> Result<String> {
    let shown = (0..count.min(SHOWN_ENTRIES)).map(&mut entry);
    let mut entries = shown.collect::<Result<Vec<_>>>()?;
    entries.extend((count > SHOWN_ENTRIES).then(|| "...".to_owned()));
    Ok(format!("[{}]", entries.join(", ")))
}

fn address_text(address: &Address) -> String {
    match address {
        Address::None => "none".to_owned(),
        Address::Ip(address) => address.to_string(),
        Address::Unix(name, _) => quoted(OsStr::from_bytes(name)),
    }
}

impl Machine {
    /// The text of an argument. `length` is the next argument, and `result` what the call has returned, if it has succeeded.
    pub(super) fn show(
        &self,
        kind: Argument,
        value: u64,
        length: u64,
        result: Option<u64>,
    ) -> String {
        let text = match kind {
            Argument::Int => Ok((value as i32).to_string()),
            Argument::Size => Ok((value as i64).to_string()),
            Argument::Mode => Ok(format!("{:04o}", value as u16)),
            Argument::Fd => Ok(self.show_descriptor(value)),
            Argument::Sig => Ok(Signal::try_from(value as i32)
                .map_or(value.to_string(), |signal| signal.to_string())),
            Argument::Named(mask, values, bits) => Ok(name_bits(value as i32, mask, values, bits)),
            _ if kind.is_filled() && result.is_none() => Ok("_".to_owned()),
            _ => self.show_memory(kind, value, length, result.unwrap_or(0)),
        };
        text.unwrap_or_else(|_| hexadecimal(value))
    }

    fn show_memory(&self, kind: Argument, at: u64, length: u64, result: u64) -> Result<String> {
        let (tracee, count) = (self.tracee(), u64::from(length as u32));
        let word = |offset: u64| tracee.read_u32(at.wrapping_add(offset));
        let event = |index: u64| {
            let (events, data) = (word(12 * index)?.into(), word(12 * index + 4)?.into());
            Ok(format!(
                "{} {}",
                self.show(EPOLL, events, 0, None),
                hexadecimal(data)
            ))
        };
        match kind {
            Argument::Path => tracee.read_path(at).map(quoted),
            Argument::Strings => {
                let strings = self.read_strings(at)?;
                list(strings.len() as u64, |index| {
                    Ok(quoted(&strings[index as usize]))
                })
            }
            Argument::Bytes => self.show_buffers(&[[at, length]], length),
            Argument::Filled => self.show_buffers(&[[at, length]], result),
            Argument::Iov => self.show_buffers(&self.buffers(at, count)?, u64::MAX),
            Argument::FilledIov => self.show_buffers(&self.buffers(at, count)?, result),
            Argument::Message | Argument::FilledMessage => {
                let [_, _, buffers, count] = tracee.read_words(at)?;
                let most = if kind.is_filled() { result } else { u64::MAX };
                self.show_buffers(&self.buffers(buffers, count)?, most)
            }
            Argument::FilledAddr => {
                self.show_memory(Argument::Addr, at, tracee.read_u32(length)?.into(), 0)
            }
            Argument::Addr => {
                let bytes = tracee.read(
                    at,
                    count.min(size_of::<libc::sockaddr_un>() as u64) as usize,
                )?;
                let family = bytes.first().ok_or(Errno::EINVAL)?;
                Ok(address_text(&Address::read(&bytes, (*family).into())?))
            }
            Argument::Time => Ok(format!(
                "{:?}",
                Duration::from_nanos(self.read_time(at, 1)?)
            )),
            Argument::Pair => list(2, |index| Ok(word(4 * index)?.to_string())),
            Argument::Event => event(0),
            Argument::Events => list(result, event),
            Argument::Polled => list(count, |index| {
                Ok(self.show_descriptor(word(8 * index)?.into()))
            }),
            _ => Ok(hexadecimal(at)),
        }
    }

    /// The beginning of the first `most` bytes in some buffers, as one string.
    fn show_buffers(&self, buffers: &[[u64; 2]], most: u64) -> Result<String> {
        let (mut bytes, most) = (Vec::new(), most.min(super::transfer::total(buffers) as u64));
        for [address, length] in buffers {
            let room = most.min(SHOWN_BYTES) - bytes.len() as u64;
            bytes.extend(self.tracee().read(*address, room.min(*length) as usize)?);
        }
        Ok(quoted(OsStr::from_bytes(&bytes)) + if most > SHOWN_BYTES { "..." } else { "" })
    }

    /// The number, and for a file or a socket what it leads to.
    fn show_descriptor(&self, number: u64) -> String {
        let object = match (
            self.object(number).map(|object| &object.kind),
            self.socket(number),
        ) {
            _ if number as i32 == libc::AT_FDCWD => return "AT_FDCWD".to_owned(),
            (Ok(Kind::File(open)), _) => quoted(&open.path),
            (Ok(Kind::Folder { path, .. }), _) => quoted(path),
            (_, Ok(socket)) if socket.is_connected() => address_text(&socket.remote),
            (_, Ok(socket)) if socket.local != Address::None => address_text(&socket.local),
            _ => return (number as i32).to_string(),
        };
        format!("{}<{}>", number as i32, object.trim_matches('"'))
    }
}
