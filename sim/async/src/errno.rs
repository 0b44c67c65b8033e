//! Errors of system calls, with the numbers of Linux.
//!
//! `std` derives the kind of an error from its number by the table of the host. So other hosts get the kind alone.

use std::io::{self, ErrorKind};

use netsplit::DiskError;

const EIO: i32 = 5;
const EBADF: i32 = 9;
const EDESTADDRREQ: i32 = 89;
const EMSGSIZE: i32 = 90;

fn number_of(kind: ErrorKind) -> Option<i32> {
    Some(match kind {
        ErrorKind::NotFound => 2,
        ErrorKind::AlreadyExists => 17,
        ErrorKind::NotADirectory => 20,
        ErrorKind::IsADirectory => 21,
        ErrorKind::InvalidInput => 22,
        ErrorKind::StorageFull => 28,
        ErrorKind::BrokenPipe => 32,
        ErrorKind::InvalidFilename => 36,
        ErrorKind::DirectoryNotEmpty => 39,
        ErrorKind::AddrInUse => 98,
        ErrorKind::ConnectionReset => 104,
        ErrorKind::NotConnected => 107,
        ErrorKind::TimedOut => 110,
        ErrorKind::ConnectionRefused => 111,
        _ => return None,
    })
}

/// The error of a system call that has this kind.
#[cold]
pub(crate) fn os_error(kind: ErrorKind) -> io::Error {
    let number = number_of(kind).filter(|_| cfg!(target_os = "linux"));
    number.map_or_else(|| kind.into(), io::Error::from_raw_os_error)
}

/// An error for which `std` has no kind that a program can name.
#[cold]
fn uncategorized(number: i32, text: &str) -> io::Error {
    if cfg!(target_os = "linux") {
        return io::Error::from_raw_os_error(number);
    }
    io::Error::other(text)
}

pub(crate) fn input_output() -> io::Error {
    uncategorized(EIO, "Input/output error")
}

pub(crate) fn bad_descriptor() -> io::Error {
    uncategorized(EBADF, "Bad file descriptor")
}

pub(crate) fn no_destination() -> io::Error {
    uncategorized(EDESTADDRREQ, "Destination address required")
}

pub(crate) fn message_too_long() -> io::Error {
    uncategorized(EMSGSIZE, "Message too long")
}

/// The error that a call gets for a failure of the disk.
pub(crate) fn io_error(error: DiskError) -> io::Error {
    match error {
        DiskError::Full => os_error(ErrorKind::StorageFull),
        DiskError::Write | DiskError::Flush(_) => input_output(),
    }
}
