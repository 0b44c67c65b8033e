//! The part of the tracer that runs in a watched thread. It tells the tracer where runs begin and end, and what its stack holds.
//!
//! A message is the lookup of a path that does not exist, so it has no effect without a tracer.

use std::io::{Cursor, Write as _};
use std::{fmt, fs, str};

use netsplit::{NodeId, Time};
use netsplit_testbed::world::current_step;

/// Start of the path of each message.
const MARKER: &str = "/netsplit-tracer/";

/// Number of words in a [`Stack`].
pub(super) const STACK_WORDS: usize = 128;

/// What a thread tells its tracer.
pub(super) enum Message {
    /// A run begins. The address of [`report_stack`] shows where the program is loaded.
    Begin { seed: u64, report_stack: u64 },
    /// The run ends.
    End,
    /// The words of a [`Stack`] are at this address.
    Stack(u64),
}

impl Message {
    /// The message that a path stands for, if any.
    pub(super) fn parse(path: &str) -> Option<Message> {
        let mut words = path.strip_prefix(MARKER)?.split('/');
        let name = words.next()?;
        let mut number = || words.next()?.parse().ok();
        match name {
            "begin" => Some(Message::Begin {
                seed: number()?,
                report_stack: number()?,
            }),
            "end" => Some(Message::End),
            "stack" => Some(Message::Stack(number()?)),
            _ => None,
        }
    }
}

/// Sends a message. It does not allocate, since the thread may have been stopped inside the allocator.
fn send(message: fmt::Arguments<'_>) {
    let mut path = Cursor::new([0; 96]);
    let _ = write!(path, "{MARKER}{message}");
    let written = &path.get_ref()[..path.position() as usize];
    let _ = str::from_utf8(written).map(fs::metadata);
}

/// Makes each run of this process known to the tracer of its thread.
pub(super) fn announce_runs() {
    current_step::announce_to(|seed| match seed {
        Some(seed) => send(format_args!("begin/{seed}/{}", address_of(report_stack))),
        None => send(format_args!("end")),
    });
}

/// The address of a function that the tracer lets a thread jump to.
pub(super) fn address_of(function: extern "C" fn()) -> u64 {
    function as usize as u64
}

/// Where a thread is: in the simulation, and in its code.
pub(super) struct Stack {
    /// Time of the latest step, and its node unless it has ended.
    pub(super) step: (Time, Option<NodeId>),
    /// Return addresses, from the innermost on.
    pub(super) frames: Vec<u64>,
}

impl Stack {
    pub(super) fn decode([at, node, frames @ ..]: [u64; STACK_WORDS]) -> Stack {
        let node = u32::try_from(node).ok().and_then(NodeId::from_code);
        Stack {
            step: (Time::from_nanos(at), node),
            frames: frames.into_iter().take_while(|it| *it != 0).collect(),
        }
    }
}

/// Sends the [`Stack`] of this thread. The tracer calls it in place of a system call, and restores the registers at its message.
pub(super) extern "C" fn report_stack() {
    let mut words = [0; STACK_WORDS];
    let (at, node) = current_step::latest();
    words[0] = at.as_nanos();
    words[1] = node.map_or(u64::MAX, |node| node.code().into());
    let (mut free, mut is_caller) = (words[2..].iter_mut(), false);
    backtrace::trace(|frame| {
        if !is_caller {
            is_caller = frame.symbol_address().addr() as u64 == address_of(report_stack);
            return true;
        }
        let word = free.next();
        word.map(|word| *word = frame.ip().addr() as u64).is_some()
    });
    send(format_args!("stack/{}", words.as_ptr().expose_provenance()));
    // Only a tracer that has died gets here, and nobody else knows the way back.
    std::process::abort();
}
