//! Answers system calls. Each module has one family, and refuses the calls of others with `ENOSYS`.

mod descriptors;
mod exec;
mod files;
mod futex;
mod interfaces;
mod locks;
mod memory;
mod poll;
mod processes;
mod segments;
mod signals;
mod sockets;
mod status;
mod syncs;
mod system;
mod time;
mod transfer;
mod watches;

use nix::errno::Errno;

use super::Machine;
use super::clocks::Deadline;
use super::failure::{Failure, Result, fail};
use super::process::Reason;
use super::refusals::Caller;
use super::x86_64::{Call, call_name};

pub(super) use locks::{Lock, Owner};
pub(super) use segments::Segments;
pub(super) use watches::Watches;

/// How the current thread goes on after a stop.
pub(crate) enum Outcome {
    /// Its call returns this value.
    Return(u64),
    Block(Reason, Deadline),
    /// It goes on with its registers as they are.
    Continue,
    /// It exists no more.
    Gone,
}

type Answer = Result<Outcome>;

const DONE: Answer = Ok(Outcome::Return(0));
const UNSUPPORTED: Answer = Err(Failure::Errno(Errno::ENOSYS));

/// The most bytes that one call moves. A call that asks for more gets a short count.
const LONGEST_TRANSFER: u64 = 1 << 26;

/// A call, and if it is being made again after a wait, the deadline of that wait.
#[derive(Clone, Copy)]
struct Request {
    number: i64,
    arguments: [u64; 6],
    again: Option<Deadline>,
}

/// The most frequent come first. Watches go before transfers, since they take some reads.
const FAMILIES: [fn(&mut Machine, &Request) -> Answer; 15] = [
    Machine::futex_call,
    Machine::poll_call,
    Machine::watch_call,
    Machine::transfer_call,
    Machine::socket_call,
    Machine::sync_call,
    Machine::time_call,
    Machine::signal_call,
    Machine::descriptor_call,
    Machine::status_call,
    Machine::file_call,
    Machine::memory_call,
    Machine::process_call,
    Machine::system_call,
    Machine::segment_call,
];

fn value(value: impl TryInto<i64>) -> Answer {
    value.try_into().map_or(fail(Errno::EOVERFLOW), |value| {
        Ok(Outcome::Return(value as u64))
    })
}

/// Whether an argument has one of the bits of `flag`.
fn has(argument: u64, flag: i32) -> bool {
    argument & u64::from(flag as u32) != 0
}

impl Machine {
    /// Answers the call at which the current thread has stopped.
    pub(super) fn answer(&mut self, again: Option<Deadline>) -> Result<Outcome> {
        let Call { number, arguments } = self.thread().registers.call();
        let request = Request {
            number,
            arguments,
            again,
        };
        (self.objects.pending_signals).set(self.process().pending_set());
        let caller = self.caller();
        self.refusals.on_call(number, caller);
        let changes = self.watched_changes(&request);
        for family in FAMILIES {
            match family(self, &request) {
                Err(Failure::Errno(Errno::ENOSYS)) => {}
                Err(Failure::Errno(errno)) => {
                    if let Some(path) = self.missing_file.take() {
                        self.refusals.refuse(path.display().to_string(), caller);
                    }
                    if errno == Errno::EFAULT {
                        self.check_bad_address()?;
                    }
                    return Ok(Outcome::Return(-(errno as i64) as u64));
                }
                answer => return answer.inspect(|_| self.announce(changes)),
            }
        }
        self.refusals.refuse(call_name(number), caller);
        Ok(Outcome::Return(-(Errno::ENOSYS as i64) as u64))
    }

    /// Fails a call that is not simulated with an error that programs expect of it, and reports it.
    fn refuse(&mut self, request: &Request, errno: Errno) -> Answer {
        self.refuse_as(call_name(request.number), errno)
    }

    /// The same for a form of a call whose other forms are simulated.
    fn refuse_as(&mut self, name: impl Into<String>, errno: Errno) -> Answer {
        self.refusals.refuse(name.into(), self.caller());
        fail(errno)
    }

    /// Fails a call at a limit that Linux does not have, and reports it.
    fn exceed(&mut self, limit: String, errno: Errno) -> Answer {
        self.refusals.exceed(limit);
        fail(errno)
    }

    fn caller(&self) -> Caller {
        Caller {
            process: self.process().id,
            thread: self.thread().id,
        }
    }
}
