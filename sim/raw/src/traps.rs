//! Traps `rdtsc` and `cpuid` in the supervisor's thread, as its guests have them trapped.
//!
//! The kernel writes a control register whenever it switches between a thread that has such a trap and one that has not. In a virtual
//! machine that write leaves to the hypervisor, and those of each stop would take half of all time.
//!
//! Any library may read a clock or ask for the features of the processor. Its thread then faults, and a handler lifts the traps and
//! lets the instruction run again. The next guest that runs sets them anew.

use std::arch::x86_64::{__cpuid_count, CpuidResult};
use std::cell::Cell;
use std::sync::OnceLock;
use std::{mem, ptr};

const ARCH_SET_CPUID: libc::c_long = 0x1012;

/// The action for SIGSEGV that the handler has replaced. Without one, no trap is ever set.
static REPLACED: OnceLock<libc::sigaction> = OnceLock::new();

thread_local! {
    /// With the trap of `rdtsc` set, whether that of `cpuid` is too. It has no destructor, so a signal handler may use it.
    static TRAPS: Cell<Option<bool>> = const { Cell::new(None) };
}

fn trap_rdtsc(is_set: bool) {
    let mode = if is_set {
        libc::PR_TSC_SIGSEGV
    } else {
        libc::PR_TSC_ENABLE
    };
    // SAFETY: The call takes no pointer, and changes only which instructions of this thread fault.
    unsafe { libc::prctl(libc::PR_SET_TSC, mode as libc::c_ulong) };
}

/// It does nothing where the processor cannot trap the instruction. Then guests have no trap either.
fn trap_cpuid(is_set: bool) {
    // SAFETY: As for `rdtsc`.
    unsafe {
        libc::syscall(
            libc::SYS_arch_prctl,
            ARCH_SET_CPUID,
            libc::c_long::from(!is_set),
        )
    };
}

/// Asks the kernel, since a thread inherits the traps of the one that has started it.
fn is_trapped() -> bool {
    let mut mode: libc::c_int = 0;
    // SAFETY: The kernel writes one `int` to a live local.
    unsafe { libc::prctl(libc::PR_GET_TSC, &raw mut mode) };
    mode == libc::PR_TSC_SIGSEGV
}

fn lift() {
    TRAPS.set(None);
    trap_cpuid(false);
    trap_rdtsc(false);
}

/// A true fault comes again at once: first without traps, and then under the earlier action, such as Rust's report of a stack overflow.
extern "C" fn on_fault(_: libc::c_int) {
    if is_trapped() {
        return lift();
    }
    // SAFETY: The action is one that the kernel has returned, and `sigaction` may be called in a handler.
    REPLACED
        .get()
        .map(|action| unsafe { libc::sigaction(libc::SIGSEGV, action, ptr::null_mut()) });
}

/// Installs the handler, and so lets [`set_traps`] act.
pub fn keep_traps() {
    REPLACED.get_or_init(|| {
        // SAFETY: The structure has only numbers and an optional pointer, and zeros are an empty mask.
        let [mut action, mut replaced]: [libc::sigaction; 2] = unsafe { mem::zeroed() };
        (action.sa_sigaction, action.sa_flags) = (on_fault as *const () as usize, libc::SA_ONSTACK);
        // SAFETY: Both are live locals. The handler makes only system calls, and neither locks nor allocates.
        unsafe { libc::sigaction(libc::SIGSEGV, &raw const action, &raw mut replaced) };
        replaced
    });
}

/// Traps `rdtsc` in this thread, and `cpuid` or not. It costs nothing if that is so already.
#[inline]
pub fn set_traps(with_cpuid: bool) {
    if TRAPS.get() == Some(with_cpuid) || REPLACED.get().is_none() {
        return;
    }
    if TRAPS.replace(Some(with_cpuid)).is_none() {
        trap_rdtsc(true);
    }
    trap_cpuid(with_cpuid);
}

/// Lifts the traps of this thread.
pub fn lift_traps() {
    if TRAPS.get().is_some() {
        lift();
    }
}

/// The instruction, without a fault.
pub fn cpuid(leaf: u32, part: u32) -> CpuidResult {
    if TRAPS.get() == Some(true) {
        set_traps(false);
    }
    __cpuid_count(leaf, part)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn thread_that_uses_a_trapped_instruction_goes_on() {
        let vendor = __cpuid_count(0, 0).ebx;
        keep_traps();
        set_traps(true);
        assert!(is_trapped());
        assert_eq!(cpuid(0, 0).ebx, vendor);
        set_traps(true);
        assert_eq!(__cpuid_count(0, 0).ebx, vendor);
        set_traps(false);
        // SAFETY: Every processor of this architecture has the instruction.
        let read_counter = || unsafe { std::arch::x86_64::_rdtsc() };
        assert!(
            std::thread::spawn(read_counter)
                .join()
                .is_ok_and(|it| it > 0)
        );
        assert!(is_trapped() && read_counter() > 0);
        assert_eq!((is_trapped(), TRAPS.get()), (false, None));
    }
}
