//! Follows the threads that a seized thread starts, and notes the escapes of their runs.
//!
//! A simulation makes few system calls, so these threads stop at each, and no seccomp filter is needed. The clock is usually read in the
//! vDSO, without a call. So each thread has hardware breakpoints there while it makes a run, which leave all other threads alone.
//!
//! Before an escape takes effect, its thread makes a [`Detour`] to report its stack. That tells a logger from a lease, and gives the place.

use std::mem::offset_of;
use std::{array, io, ptr};

use netsplit::SortedMap;
use nix::errno::Errno;
use nix::libc::{self, user_regs_struct};
use nix::sys::ptrace::{self, Options};
use nix::sys::signal::Signal;
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::Pid;
use serde::{Deserialize, Serialize};

use super::callers::Callers;
use super::calls::{Call, IN_VDSO};
use super::detour::{Detour, NO_CALL};
use super::memory::{Memory, Vdso};
use super::tracee::{Message, STACK_WORDS, Stack};
use super::{Escape, Found, Kind};

/// The options with which the first thread is seized.
pub(super) const OPTIONS: Options =
    Options::PTRACE_O_TRACESYSGOOD.union(Options::PTRACE_O_TRACECLONE);
/// Length of the instruction `syscall`.
const SYSCALL_BYTES: u64 = 2;
/// The debug register that turns the others on.
const DEBUG_CONTROL: usize = 7;

/// What the tracer does about escapes.
#[derive(Serialize, Deserialize)]
pub(super) struct Policy {
    /// Kinds that it leaves alone.
    pub(super) allowed: Vec<Kind>,
    /// Whether the other calls fail with `EPERM` if they would change something.
    pub(super) stops: bool,
    /// In a test, the address of an `AtomicBool` to set at an escape.
    pub(super) alarm: Option<u64>,
}

/// Attaches this thread to another one as its tracer.
pub(super) fn seize(thread: Pid, options: Options) -> io::Result<()> {
    ptrace::seize(thread, options).map_err(|errno| {
        io::Error::other(format!(
            "ptrace is forbidden here ({}). Start a container with `--cap-add SYS_PTRACE`, set `kernel.yama.ptrace_scope` to 0 or 1, \
             and do not run this under a debugger or `strace -f`",
            errno.desc()
        ))
    })
}

/// The next change of any thread that this thread traces.
pub(super) fn wait() -> nix::Result<WaitStatus> {
    loop {
        match waitpid(None, Some(WaitPidFlag::__WALL | WaitPidFlag::__WNOTHREAD)) {
            Err(Errno::EINTR) => {}
            status => return status,
        }
    }
}

/// The registers of a thread that has stopped at a system call, if that is before the call.
pub(super) fn before_call(thread: Pid) -> nix::Result<Option<user_regs_struct>> {
    let registers = ptrace::getregs(thread)?;
    // Before a call, this stands in place of the result.
    Ok((registers.rax as i64 == -i64::from(libc::ENOSYS)).then_some(registers))
}

fn set_debug_register(thread: Pid, index: usize, value: u64) -> nix::Result<()> {
    let offset = offset_of!(libc::user, u_debugreg) + 8 * index;
    ptrace::write_user(thread, ptr::without_provenance_mut(offset), value as _)
}

/// An escape that waits for the stack of its thread.
struct Suspect {
    detour: Detour,
    kind: Kind,
    call: String,
    has_effect: bool,
}

/// A run in progress.
struct Run {
    seed: u64,
    report_stack: u64,
    suspect: Option<Suspect>,
}

pub(super) struct Tracer {
    policy: Policy,
    /// Known from the first call on. A fresh process has become its program by then.
    process: Option<(Memory, Vdso)>,
    runs: SortedMap<Pid, Run>,
    pub(super) has_seen_a_run: bool,
    pub(super) found: Found,
}

impl Tracer {
    pub(super) fn new(policy: Policy) -> Tracer {
        Tracer {
            policy,
            process: None,
            runs: SortedMap::new(),
            has_seen_a_run: false,
            found: Found::default(),
        }
    }

    /// Lets a seized thread run to its end, and returns that as a wait status. It must make no run itself.
    pub(super) fn follow(&mut self, first: Pid) -> io::Result<i32> {
        loop {
            let (thread, signal) = match wait()? {
                WaitStatus::Exited(id, code) if id == first => return Ok(code << 8),
                WaitStatus::Signaled(id, signal, _) if id == first => return Ok(signal as i32),
                WaitStatus::PtraceSyscall(thread) => {
                    let result = self.on_call(thread);
                    self.keep_error(result);
                    (thread, None)
                }
                WaitStatus::PtraceEvent(thread, ..) => (thread, None),
                WaitStatus::Stopped(thread, Signal::SIGTRAP) if self.on_breakpoint(thread) => {
                    (thread, None)
                }
                WaitStatus::Stopped(thread, signal) => (thread, Some(signal)),
                _ => continue,
            };
            let resumed = match thread == first {
                true => ptrace::cont(thread, signal),
                false => ptrace::syscall(thread, signal),
            };
            // The exit of another thread kills a stopped one.
            if resumed != Err(Errno::ESRCH) {
                resumed?;
            }
        }
    }

    /// Notes why something may have been missed. The tracer goes on, since a breakpoint without it would kill the process.
    fn keep_error(&mut self, result: io::Result<()>) {
        if let Some(error) = (result.err()).filter(|it| it.raw_os_error() != Some(libc::ESRCH)) {
            self.found.unwatched.get_or_insert(error.to_string());
        }
    }

    fn on_call(&mut self, thread: Pid) -> io::Result<()> {
        let Some(registers) = before_call(thread)? else {
            return Ok(());
        };
        let (memory, vdso) = match &mut self.process {
            Some(process) => process,
            None => {
                let memory = Memory::of(thread)?;
                let vdso = Vdso::of(thread, &memory, &IN_VDSO)?;
                self.process.insert((memory, vdso))
            }
        };
        let call = Call::new(thread, memory, registers.orig_rax as i64, &registers);
        match call.path().as_deref().and_then(Message::parse) {
            Some(Message::Begin { seed, report_stack }) => {
                let run = Run {
                    seed,
                    report_stack,
                    suspect: None,
                };
                self.runs.insert(thread, run);
                self.has_seen_a_run = true;
                set_breakpoints(thread, vdso)
            }
            Some(Message::End) => {
                self.runs.remove(&thread);
                Ok(set_debug_register(thread, DEBUG_CONTROL, 0)?)
            }
            Some(Message::Stack(address)) => self.on_stack(thread, address),
            // The breakpoint has seen what the vDSO passes on to the kernel.
            None if vdso.addresses.contains(&registers.rip) => Ok(()),
            // The unwind table of glibc's `clone` ends before its `syscall`.
            None => {
                let caller = registers.rip - SYSCALL_BYTES;
                self.examine(thread, registers, registers.orig_rax as i64, caller)
            }
        }
    }

    /// Handles a `SIGTRAP`, and returns whether it came from a breakpoint of the tracer.
    fn on_breakpoint(&mut self, thread: Pid) -> bool {
        let (Some((_, vdso)), Ok(registers)) = (&self.process, ptrace::getregs(thread)) else {
            return false;
        };
        let Some(&(start, number)) = vdso.functions.iter().find(|it| it.0 == registers.rip) else {
            return false;
        };
        let result = self.examine(thread, registers, number, start + 1);
        self.keep_error(result);
        true
    }

    /// Asks a thread for its stack if it is about to leave a run.
    fn examine(
        &mut self,
        thread: Pid,
        registers: user_regs_struct,
        number: i64,
        caller: u64,
    ) -> io::Result<()> {
        let run = self.runs.get_mut(&thread).filter(|it| it.suspect.is_none());
        let (Some((memory, _)), Some(run)) = (&self.process, run) else {
            return Ok(());
        };
        let call = Call::new(thread, memory, number, &registers);
        let escape = call.escape();
        if let Some((kind, text)) = escape.filter(|it| !self.policy.allowed.contains(&it.0)) {
            run.suspect = Some(Suspect {
                detour: Detour::begin((thread, memory), registers, run.report_stack, caller)?,
                kind,
                call: text,
                has_effect: call.has_effect(kind),
            });
        }
        Ok(())
    }

    /// Judges the escape of a thread by its stack, and lets the thread go on.
    fn on_stack(&mut self, thread: Pid, address: u64) -> io::Result<()> {
        let (Some((memory, _)), Some(run)) = (&self.process, self.runs.get_mut(&thread)) else {
            return Ok(());
        };
        let bytes = memory.read::<{ 8 * STACK_WORDS }>(address);
        let (Some(mut suspect), Some(bytes)) = (run.suspect.take(), bytes) else {
            return Ok(());
        };
        let words = bytes.as_chunks().0;
        let Stack { step, frames } =
            Stack::decode(array::from_fn(|it| u64::from_le_bytes(words[it])));
        // Reading the symbols takes longer than a run, which a note is not worth.
        let fails = self.policy.alarm.is_some() || suspect.kind.fails();
        let callers = Callers::of(if fails { &frames } else { &[] }, run.report_stack);
        if !callers.are_harmless(suspect.kind) {
            let is_stopped = self.policy.stops && suspect.has_effect;
            if is_stopped {
                suspect.detour.registers.orig_rax = NO_CALL;
                suspect.detour.registers.rax = -i64::from(libc::EPERM) as u64;
            }
            let escape = Escape {
                place: callers.place(),
                is_stopped,
                ..Escape::new(suspect.kind, suspect.call, step)
            };
            self.found.add(run.seed, escape);
            if let Some(alarm) = self.policy.alarm {
                memory.write(alarm, &[true.into()])?;
            }
        }
        suspect.detour.end(thread, memory)
    }
}

/// Makes a thread stop at the start of each function of the vDSO.
fn set_breakpoints(thread: Pid, vdso: &Vdso) -> io::Result<()> {
    let mut control = 0;
    let set = (vdso.functions.iter().enumerate()).try_for_each(|(index, (start, _))| {
        control |= 1 << (2 * index);
        set_debug_register(thread, index, *start)
    });
    let set = set.and_then(|()| set_debug_register(thread, DEBUG_CONTROL, control));
    set.map_err(|errno| {
        let cause = errno.desc();
        io::Error::other(format!(
            "reads of the clock are not seen, since this machine has no hardware breakpoints ({cause})"
        ))
    })
}
