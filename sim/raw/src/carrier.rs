//! The part of a thread that stays at home: it carries the visitor to its hosts by ptrace, and fetches it back.
//!
//! A host has only the area and the constant parts of this program. So a visitor that uses anything else there faults, and the filter
//! stops it at any system call. It is then fetched home with all its registers, where the same instruction works. That is why any
//! code may visit, and why [`go_home`](crate::go_home) only saves time.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::{mem, ptr};

use libc::{c_int, c_uint, c_void, pid_t, user_regs_struct};

use crate::area::{Area, STACK_END};
use crate::go_home;
use crate::switch::{self, COPY_BYTES, HOME, Journey, NO_REGISTERS, VISITING, WAITING};
use crate::visit::{Host, VECTOR_BYTES};

const NT_X86_XSTATE: usize = 0x202;
const AT_CALL: c_int = libc::SIGTRAP | libc::PTRACE_EVENT_SECCOMP << 8;
const AT_EXIT: c_int = libc::SIGTRAP | libc::PTRACE_EVENT_EXIT << 8;
/// In place of a status, for a process that has ended.
pub(crate) const GONE: c_int = -1;

/// Runs `work` on the stack of this thread's area, if it has one. There it allocates from the area, and may visit a [`Host`].
///
/// While it visits, it must not use what it has borrowed from the stack of the main thread: a host may have memory at that address.
pub fn within<R>(work: impl FnOnce() -> R) -> R {
    let Some(area) = Area::current().is_none().then(Area::own).flatten() else {
        return work();
    };
    let (mut work, mut result) = (Some(work), None);
    travel(area, &mut || {
        let ended = work.take().map(|it| catch_unwind(AssertUnwindSafe(it)));
        go_home();
        result = ended;
    });
    let result = result.expect("the visitor has ended");
    result.unwrap_or_else(|panic| resume_unwind(panic))
}

/// The whole life of a visitor.
extern "C" fn live(work: &mut &mut dyn FnMut()) {
    work();
    if let Some(Area { journey, .. }) = Area::current() {
        // SAFETY: The carrier is suspended there. It takes a journey without a host for the end, and never resumes this.
        unsafe { switch::switch(journey.visitor_stack.as_ptr(), journey.home_stack.get()) };
    }
}

fn travel(area: &Area, mut work: &mut dyn FnMut()) {
    let (journey, work) = (&area.journey, &raw mut work as u64);
    let [live, begin] = [live as *const (), switch::begin as *const ()].map(|it| it as u64);
    // A suspended visitor: `r15` to `r12`, `rbx`, `rbp`, and where it returns to.
    let frame = [0, 0, 0, live, work, 0, begin];
    let stack = area.address() + STACK_END - size_of_val(&frame) as u64;
    // SAFETY: The thread has the lease of the area, and does not run on its stack.
    unsafe { ptr::write(stack as *mut _, frame) };
    journey.visitor_stack.set(stack);
    let mut is_suspended = true;
    loop {
        if is_suspended {
            // SAFETY: The visitor is suspended there, and switches back when it wants a host or has ended.
            unsafe { switch::switch(journey.home_stack.as_ptr(), journey.visitor_stack.get()) };
        } else {
            // SAFETY: The journey has all registers of the visitor, whose host is stopped and never goes on with them.
            unsafe { switch::continue_at_home(journey) };
        }
        // SAFETY: A host sends its visitor home before it is dropped.
        let Some(host) = (unsafe { journey.host.get().as_ref() }) else {
            return;
        };
        is_suspended = carry(journey, host);
        journey.place.set(HOME);
        journey.host.set(ptr::null());
    }
}

/// Resumes the visitor in its host, until it leaves or must. Returns whether it is suspended; if not, the journey has its registers.
fn carry(journey: &Journey, host: &Host) -> bool {
    let pid = host.pid;
    if !host.is_parked.replace(false) {
        let mut registers = user_regs_struct {
            rip: switch::arrive as *const () as u64,
            rbx: ptr::from_ref(journey) as u64,
            ..NO_REGISTERS
        };
        // SAFETY: The request reads such a structure.
        unsafe { request(libc::PTRACE_SETREGS, pid, 0, (&raw mut registers).cast()) };
    }
    loop {
        let status = run_to_stop(pid);
        let has_ended = matches!(status, GONE | AT_EXIT);
        // All other stops are ticks of the watchdog, or come from outside.
        let is_own = matches!(
            status,
            AT_CALL | libc::SIGSYS | libc::SIGSEGV | libc::SIGBUS | libc::SIGILL | libc::SIGFPE
        );
        match journey.place.get() {
            VISITING if is_own || has_ended => return fetch(journey, pid, status),
            HOME if is_own || has_ended => host.is_parked.set(status == AT_CALL),
            WAITING if has_ended => journey.status.set(GONE),
            WAITING if is_own || !is_switching(pid) => journey.status.set(status),
            _ => continue,
        }
        return true;
    }
}

/// Whether a stopped process is in the machine code between its thread and the visitor.
fn is_switching(pid: pid_t) -> bool {
    // No code of the host is near that of this program.
    registers(pid).is_some_and(|it| it.rip.abs_diff(switch::entry as *const () as u64) < 1 << 28)
}

/// Puts the registers of a visitor that has stopped into its journey. Returns false, since it is not suspended.
fn fetch(journey: &Journey, pid: pid_t, status: c_int) -> bool {
    let mut vectors = libc::iovec {
        iov_base: journey.own_vectors.get().cast(),
        iov_len: VECTOR_BYTES,
    };
    let list = (&raw mut vectors).cast();
    // SAFETY: The request writes no more than the list says, to a buffer that only the carrier uses.
    let has_vectors = unsafe { request(libc::PTRACE_GETREGSET, pid, NT_X86_XSTATE, list) };
    let Some(mut registers) = registers(pid).filter(|_| has_vectors) else {
        // Linux stops a traced process before its end, unless it is killed twice.
        eprintln!("error: the process {pid} was killed from outside while it ran netsplit's code");
        std::process::exit(2);
    };
    let copy = switch::copy as *const () as u64;
    if (copy..copy + COPY_BYTES).contains(&registers.rip) {
        registers.rip = switch::copy_fails as *const () as u64;
    } else if matches!(status, AT_CALL | libc::SIGSYS) {
        (registers.rip, registers.rax) = (registers.rip - 2, registers.orig_rax);
    }
    journey.registers.set(registers);
    false
}

/// # Safety
/// `data` must be what the request reads or writes.
unsafe fn request(kind: c_uint, pid: pid_t, address: usize, data: *mut c_void) -> bool {
    let [kind, pid] = [i64::from(kind), i64::from(pid)];
    // SAFETY: By the caller's promise.
    unsafe { libc::syscall(libc::SYS_ptrace, kind, pid, address, data) == 0 }
}

fn registers(pid: pid_t) -> Option<user_regs_struct> {
    let mut registers = NO_REGISTERS;
    // SAFETY: The request writes such a structure.
    unsafe { request(libc::PTRACE_GETREGS, pid, 0, (&raw mut registers).cast()) }
        .then_some(registers)
}

/// Returns the status of the stop. A process that has ended is left for its owner to reap.
fn run_to_stop(pid: pid_t) -> c_int {
    // SAFETY: The request takes no pointer.
    unsafe { request(libc::PTRACE_CONT, pid, 0, ptr::null_mut()) };
    // SAFETY: The structure has only numbers.
    let mut info: libc::siginfo_t = unsafe { mem::zeroed() };
    let options = libc::WSTOPPED | libc::__WALL;
    // SAFETY: The kernel writes to a live local.
    while unsafe { libc::waitid(libc::P_PID, pid as _, &raw mut info, options) } != 0 {
        if std::io::Error::last_os_error().kind() != std::io::ErrorKind::Interrupted {
            return GONE;
        }
    }
    // SAFETY: `waitid` has set this field.
    unsafe { info.si_status() }
}
