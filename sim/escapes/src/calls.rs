//! Which system calls of Linux on x86-64 are escapes.
//!
//! Calls that touch only the process are none: memory, signals, locks, and writes to standard output and error.

use std::fs;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};

use nix::libc::{self, user_regs_struct};
use nix::unistd::Pid;

use super::Kind;
use super::memory::Memory;

/// The functions of the vDSO that leave the simulation, with the system calls that they stand for. A thread has four breakpoints.
pub(super) const IN_VDSO: [(&str, i64); 4] = [
    ("__vdso_clock_gettime", libc::SYS_clock_gettime),
    ("__vdso_gettimeofday", libc::SYS_gettimeofday),
    ("__vdso_time", libc::SYS_time),
    ("__vdso_getrandom", libc::SYS_getrandom),
];

/// Calls that change no file.
#[rustfmt::skip]
const READS: [i64; 14] = [
    libc::SYS_stat, libc::SYS_lstat, libc::SYS_statx, libc::SYS_newfstatat, libc::SYS_access, libc::SYS_faccessat, libc::SYS_faccessat2,
    libc::SYS_readlink, libc::SYS_readlinkat, libc::SYS_read, libc::SYS_readv, libc::SYS_pread64, libc::SYS_preadv, libc::SYS_getdents64,
];

/// Files that hold nothing, or are the standard streams.
const WITHOUT_CONTENT: [&str; 3] = ["/dev/null", "/dev/stdout", "/dev/stderr"];

/// Files that allocators read to size their heaps.
const OF_ALLOCATORS: [&str; 3] = [
    "/proc/sys/vm/overcommit_memory",
    "/sys/devices/system/cpu/",
    "/sys/kernel/mm/",
];

/// What the arguments of a call mean.
#[derive(Clone, Copy)]
enum Shape {
    /// It is always an escape of this kind.
    Always(Kind),
    /// The argument with this index is a path.
    Path(usize),
    /// The argument with this index is a descriptor.
    Descriptor(usize),
    /// The argument with this index is a socket address.
    Address(usize),
    Clock,
    Random,
    Futex,
    /// The first argument has the flags of `clone`, or points to them.
    Clone {
        is_indirect: bool,
    },
}

macro_rules! calls {
    ($($shape:expr => $($constant:ident)*,)*) => { &[$($((libc::$constant, stringify!($constant), $shape),)*)*] };
}

/// The number of each call, the name of its constant, and its shape.
const CALLS: &[(i64, &str, Shape)] = calls! {
    Shape::Clock => SYS_clock_gettime,
    Shape::Always(Kind::Date) => SYS_gettimeofday SYS_time,
    Shape::Always(Kind::Clock) => SYS_timerfd_create SYS_timer_create,
    Shape::Always(Kind::Sleep) => SYS_nanosleep SYS_clock_nanosleep SYS_poll SYS_ppoll SYS_select SYS_pselect6 SYS_epoll_wait
        SYS_epoll_pwait,
    Shape::Futex => SYS_futex,
    Shape::Random => SYS_getrandom,
    Shape::Clone { is_indirect: false } => SYS_clone,
    Shape::Clone { is_indirect: true } => SYS_clone3,
    Shape::Always(Kind::Process) => SYS_fork SYS_vfork SYS_execve,
    Shape::Always(Kind::Network) => SYS_socket SYS_accept SYS_accept4 SYS_sendmsg SYS_recvfrom SYS_recvmsg SYS_sendmmsg SYS_recvmmsg,
    Shape::Address(1) => SYS_bind SYS_connect,
    Shape::Address(4) => SYS_sendto,
    Shape::Always(Kind::File) => SYS_io_uring_setup,
    Shape::Path(0) => SYS_open SYS_creat SYS_stat SYS_lstat SYS_access SYS_mkdir SYS_rmdir SYS_rename SYS_unlink SYS_readlink SYS_truncate
        SYS_chmod SYS_chdir SYS_chown SYS_lchown SYS_mknod SYS_setxattr,
    Shape::Path(1) => SYS_link SYS_symlink SYS_openat SYS_openat2 SYS_statx SYS_newfstatat SYS_faccessat SYS_faccessat2 SYS_mkdirat
        SYS_renameat SYS_renameat2 SYS_unlinkat SYS_readlinkat SYS_fchmodat SYS_fchownat SYS_mknodat SYS_utimensat,
    Shape::Path(3) => SYS_linkat,
    Shape::Path(2) => SYS_symlinkat,
    Shape::Descriptor(0) => SYS_read SYS_readv SYS_pread64 SYS_write SYS_writev SYS_pwrite64 SYS_fsync SYS_fdatasync SYS_ftruncate
        SYS_preadv SYS_pwritev SYS_pwritev2 SYS_fallocate SYS_fchmod SYS_fchown SYS_flock SYS_getdents64 SYS_sendfile,
    Shape::Descriptor(2) => SYS_copy_file_range SYS_splice,
};

/// A system call that a stopped thread is about to make.
pub(super) struct Call<'a> {
    thread: Pid,
    memory: &'a Memory,
    number: i64,
    arguments: [u64; 6],
}

impl<'a> Call<'a> {
    /// The call with these registers. A function of the vDSO takes its first three arguments in the same ones.
    pub(super) fn new(
        thread: Pid,
        memory: &'a Memory,
        number: i64,
        registers: &user_regs_struct,
    ) -> Call<'a> {
        let user_regs_struct {
            rdi,
            rsi,
            rdx,
            r10,
            r8,
            r9,
            ..
        } = *registers;
        Call {
            thread,
            memory,
            number,
            arguments: [rdi, rsi, rdx, r10, r8, r9],
        }
    }

    fn row(&self) -> Option<&'static (i64, &'static str, Shape)> {
        CALLS.iter().find(|(number, ..)| *number == self.number)
    }

    /// The path that it names, if any.
    pub(super) fn path(&self) -> Option<String> {
        let (.., Shape::Path(index)) = self.row()? else {
            return None;
        };
        self.memory.text(self.arguments[*index])
    }

    /// Whether an escape of this kind changes something outside of the process, or takes real time, and can be made to fail.
    pub(super) fn has_effect(&self, kind: Kind) -> bool {
        let writes =
            |flags: u64| flags as i32 & (libc::O_ACCMODE | libc::O_CREAT | libc::O_TRUNC) != 0;
        match (kind, self.number) {
            (Kind::Clock | Kind::Date | Kind::Random | Kind::HashSeed, _) => false,
            // A wait for a futex is repeated after an error. A new socket does nothing, and the next call has its address.
            (_, libc::SYS_futex | libc::SYS_socket) => false,
            (_, libc::SYS_open) => writes(self.arguments[1]),
            (_, libc::SYS_openat) => writes(self.arguments[2]),
            (Kind::File, number) => !READS.contains(&number),
            _ => true,
        }
    }

    /// Its kind and its text, if it is an escape.
    pub(super) fn escape(&self) -> Option<(Kind, String)> {
        let &(_, constant, shape) = self.row()?;
        let name = constant.trim_start_matches("SYS_");
        let [first, second, third, fourth, ..] = self.arguments;
        let (kind, argument) = match shape {
            Shape::Always(kind) => (kind, None),
            Shape::Path(_) => of_file(self.path()?)?,
            Shape::Descriptor(index) if self.arguments[index] as i32 <= libc::STDERR_FILENO => {
                return None;
            }
            Shape::Descriptor(index) => {
                let link = format!("/proc/{}/fd/{}", self.thread, self.arguments[index] as i32);
                match fs::read_link(link).ok()?.to_string_lossy().into_owned() {
                    path if path.starts_with('/') => of_file(path)?,
                    other if other.starts_with("socket:") => (Kind::Network, None),
                    _ => return None,
                }
            }
            Shape::Address(index) => (Kind::Network, self.address(self.arguments[index])),
            Shape::Clock => of_clock(first as i32),
            // Libraries ask for no bytes to learn whether the call exists.
            Shape::Random if second == 0 => return None,
            Shape::Random if (second, third as u32) == (16, libc::GRND_INSECURE) => {
                (Kind::HashSeed, None)
            }
            Shape::Random => (Kind::Random, Some(format!("{second} bytes"))),
            Shape::Futex => {
                let operation = second as i32 & libc::FUTEX_CMD_MASK;
                let waits = [libc::FUTEX_WAIT, libc::FUTEX_WAIT_BITSET].contains(&operation);
                (waits && fourth != 0).then(|| (Kind::Sleep, Some("with a timeout".into())))?
            }
            Shape::Clone { is_indirect } => {
                let flags = match is_indirect {
                    true => u64::from_le_bytes(self.memory.read(first)?),
                    false => first,
                };
                match flags & libc::CLONE_THREAD as u64 {
                    0 => (Kind::Process, Some("a process".into())),
                    _ => (Kind::Thread, None),
                }
            }
        };
        let text = argument.map_or_else(|| name.to_owned(), |it| format!("{name}({it})"));
        Some((kind, text))
    }

    /// The internet address in a `sockaddr`.
    fn address(&self, pointer: u64) -> Option<String> {
        let [family, _, high, low, ip @ ..] = self.memory.read::<8>(pointer)?;
        let ip = match i32::from(family) {
            libc::AF_INET => Ipv4Addr::from(ip).into(),
            libc::AF_INET6 => Ipv6Addr::from(self.memory.read::<16>(pointer + 8)?).into(),
            _ => return None,
        };
        Some(SocketAddr::new(ip, u16::from_be_bytes([high, low])).to_string())
    }
}

fn of_file(path: String) -> Option<(Kind, Option<String>)> {
    let is_below = |starts: &[&str]| starts.iter().any(|start| path.starts_with(start));
    let kind = if is_below(&OF_ALLOCATORS) || WITHOUT_CONTENT.contains(&&*path) {
        return None;
    } else if is_below(&["/dev/urandom", "/dev/random"]) {
        Kind::Random
    } else if is_below(&["/etc/localtime", "/usr/share/zoneinfo/"]) {
        Kind::Date
    } else {
        Kind::File
    };
    Some((kind, Some(format!("{path:?}"))))
}

fn of_clock(clock: i32) -> (Kind, Option<String>) {
    let (kind, name) = match clock {
        libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE => (Kind::Date, "CLOCK_REALTIME".into()),
        libc::CLOCK_TAI => (Kind::Date, "CLOCK_TAI".into()),
        libc::CLOCK_MONOTONIC => (Kind::Clock, "CLOCK_MONOTONIC".into()),
        _ => (Kind::Clock, format!("clock {clock}")),
    };
    (kind, Some(name))
}
