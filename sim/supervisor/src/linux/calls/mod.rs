//! Answers system calls. The [`table`] says what happens to each, and the other modules have its handlers, by subject.

mod aio;
mod arguments;
mod copies;
mod descriptors;
mod exec;
mod files;
mod futex;
mod interfaces;
mod locks;
mod memory;
mod pipes;
mod poll;
mod priority;
mod processes;
mod rooted;
mod row;
mod segments;
mod signals;
mod sockets;
mod status;
mod syncs;
mod system;
mod table;
mod terminals;
mod time;
mod trace;
mod transfer;
mod watches;

use nix::errno::Errno;
use nix::libc;

use super::Machine;
use super::clocks::Deadline;
use super::failure::{Failure, Result, fail};
use super::process::Reason;
use super::refusals::Caller;
use super::x86_64::{Call, SYS_CLOCK_POLLED};
use row::{Mark, Row, Subject, call_name};

pub(super) use aio::Contexts;
pub(super) use locks::{Lock, Owner};
pub(super) use row::Treatment;
pub(crate) use row::table_of_calls;
pub(super) use segments::Segments;
pub(super) use syncs::Flusher;
pub(super) use table::ROWS;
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
const FOR_EVER: Answer = Ok(Outcome::Block(Reason::Sleep, Deadline::NEVER));
const UNSUPPORTED: Answer = Err(Failure::Errno(Errno::ENOSYS));

/// The most bytes that one call moves. A call that asks for more gets a short count.
const LONGEST_TRANSFER: u64 = 1 << 26;

/// A call, and if it is being made again after a wait, the deadline of that wait.
#[derive(Clone, Copy)]
pub(crate) struct Request {
    number: i64,
    arguments: [u64; 6],
    again: Option<Deadline>,
}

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
    /// The call at which the current thread has stopped.
    fn request(&self, again: Option<Deadline>) -> Request {
        let Call { number, arguments } = self.thread().registers.call();
        Request {
            number: if number == SYS_CLOCK_POLLED {
                libc::SYS_sched_yield
            } else {
                number
            },
            arguments,
            again,
        }
    }

    /// Answers that call by its row.
    pub(super) fn answer(&mut self, again: Option<Deadline>) -> Answer {
        let (request, caller) = (self.request(again), self.caller());
        let row = Row::of(request.number);
        (self.objects.pending_signals).set(self.process().pending_set());
        if row.marks.contains(&Mark::Prepares) {
            self.refusals.on_preparation(caller);
        }
        if let Subject::Files | Subject::Status | Subject::Syncs | Subject::Aio | Subject::Memory =
            row.subject
        {
            netsplit_raw::go_home();
            self.free_orphans();
        }
        let answer = match row.treatment {
            Treatment::Handle(handler) => handler(self, &request),
            Treatment::Fail(errno) => fail(errno),
            Treatment::Refuse(errno) => self.refuse(&request, errno),
            // The filter answers the others.
            _ => UNSUPPORTED,
        };
        self.announce(answer.is_ok());
        let Err(Failure::Errno(errno)) = answer else {
            return answer;
        };
        if errno == Errno::ENOSYS {
            self.refusals.refuse(call_name(request.number), caller);
        } else if let Some(path) = self.missing_file.take() {
            self.refusals.refuse(path.display().to_string(), caller);
        }
        if errno == Errno::EFAULT {
            self.check_bad_address()?;
        }
        Ok(Outcome::Return(-(errno as i64) as u64))
    }

    /// Writes a C structure of 64-bit fields, as the answer of a call.
    fn tell(&self, address: u64, words: &[u64]) -> Answer {
        self.tracee().write_words(address, words).and(DONE)
    }

    fn tell_int(&self, address: u64, value: u32) -> Answer {
        self.tracee().write(address, &value.to_le_bytes()).and(DONE)
    }

    /// Writes an answer that the guest may decline with a null pointer.
    fn tell_optional(&self, address: u64, bytes: &[u8]) -> Answer {
        self.tracee().write_optional(address, bytes).and(DONE)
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
