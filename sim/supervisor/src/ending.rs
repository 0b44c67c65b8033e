//! How a guest ended.

use std::fmt;

/// Why a guest runs no more. Its text completes a sentence that begins with the node's name.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Ending {
    /// Its first process exited with this code.
    Exit(i32),
    /// This signal killed its first process.
    Signal(i32),
    /// Its only thread came back to the same registers and memory without a system call, and so would never have waited.
    EndlessLoop,
    /// It ran for as long as it may without waiting. It may have come to an end later.
    BusyLimit,
    /// It used more resident memory than this many bytes.
    MemoryLimit(u64),
    /// It wrote more than this many bytes at once.
    OutputLimit(u64),
    /// The supervisor lost control of it, for this reason.
    Lost(String),
}

impl Ending {
    /// Whether the cause lies with the supervisor's limits or with this machine. The guest may then be correct.
    pub fn is_imposed(&self) -> bool {
        !matches!(self, Self::Exit(_) | Self::Signal(_) | Self::EndlessLoop)
    }
}

impl fmt::Display for Ending {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Exit(code) => write!(f, "exited with code {code}"),
            Self::Signal(number) => match signal_name(*number) {
                Some(name) => write!(f, "was killed by signal {number} ({name})"),
                None => write!(f, "was killed by signal {number}"),
            },
            Self::EndlessLoop => write!(
                f,
                "is in an endless loop: it keeps running, and never waits for input or for time to pass"
            ),
            Self::BusyLimit => write!(
                f,
                "ran for longer than the supervisor's limit without waiting, in an endless loop or a long computation"
            ),
            Self::MemoryLimit(bytes) => {
                write!(
                    f,
                    "used more than the supervisor's limit of {} of memory",
                    Size(*bytes)
                )
            }
            Self::OutputLimit(bytes) => write!(
                f,
                "wrote more than the supervisor's limit of {} of output without waiting",
                Size(*bytes)
            ),
            Self::Lost(reason) => write!(f, "could not be supervised any further: {reason}"),
        }
    }
}

struct Size(u64);

impl fmt::Display for Size {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            bytes if bytes.is_multiple_of(1 << 20) => write!(f, "{} MiB", bytes >> 20),
            bytes => write!(f, "{bytes} bytes"),
        }
    }
}

/// The numbers are those of Linux, whichever system shows them.
fn signal_name(number: i32) -> Option<&'static str> {
    Some(match number {
        1 => "SIGHUP",
        2 => "SIGINT",
        3 => "SIGQUIT",
        4 => "SIGILL, an illegal instruction",
        5 => "SIGTRAP",
        6 => "SIGABRT, it aborted",
        7 => "SIGBUS, a bad memory access",
        8 => "SIGFPE, an arithmetic error",
        9 => "SIGKILL",
        11 => "SIGSEGV, a bad memory access",
        13 => "SIGPIPE, a write to a closed pipe",
        14 => "SIGALRM",
        15 => "SIGTERM",
        _ => return None,
    })
}
