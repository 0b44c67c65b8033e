//! The seccomp filter, which decides what stops a guest. It follows from the [table](ROWS), and all else goes to the supervisor.

use nix::libc;

use super::{CALL_GADGET, SCRATCH, VISITOR};
use crate::linux::calls::{ROWS, Treatment};
use crate::linux::failure::Result;
use crate::linux::tracee::{Tracee, bytes_of};

/// The flags of `mmap` that decide whether it needs the supervisor.
pub(crate) const MAPPING_KIND: i32 = libc::MAP_ANONYMOUS
    | libc::MAP_SHARED
    | libc::MAP_POPULATE
    | libc::MAP_LOCKED
    | libc::MAP_HUGETLB;

/// Whether the standard filter lets a `mmap` with these flags pass.
pub(crate) fn is_plain_memory(flags: u64) -> bool {
    flags as i32 & MAPPING_KIND == libc::MAP_ANONYMOUS
}

/// The offsets in `seccomp_data`.
const NUMBER: u32 = 0;
const ARCHITECTURE: u32 = 4;
const INSTRUCTION_POINTER: u32 = 8;
const ARGUMENTS: u32 = 16;

const AUDIT_ARCH_X86_64: u32 = 0xc000_003e;
/// The bit in the numbers of the calls of x32, which has the same architecture.
const X32: u32 = 1 << 30;
const ALLOW: u32 = libc::SECCOMP_RET_ALLOW;
const TRACE: u32 = libc::SECCOMP_RET_TRACE;
/// The kernel never runs the call, whatever the tracer does. The process stops for SIGSYS instead.
const TRAP: u32 = libc::SECCOMP_RET_TRAP;
const RETURN_ERRNO: u32 = libc::SECCOMP_RET_ERRNO;

/// That a word of `seccomp_data`, under a mask, has a value.
#[derive(Clone, Copy)]
pub(crate) struct Condition {
    offset: u32,
    mask: u32,
    value: u32,
}

pub(crate) const ALWAYS: Condition = bits(0, 0, 0);

/// That the argument with this index, under a mask, has a value. Only its lower 32 bits count.
pub(crate) const fn bits(index: u32, mask: i32, value: i32) -> Condition {
    Condition {
        offset: ARGUMENTS + 8 * index,
        mask: mask as u32,
        value: value as u32,
    }
}

pub(crate) const fn is(index: u32, value: i32) -> Condition {
    bits(index, !0, value)
}

impl Condition {
    /// The descriptor below 3 that it wants as the first argument, if it is of that kind.
    pub(crate) const fn standard_descriptor(&self) -> Option<u32> {
        match (self.offset, self.mask, self.value) {
            (ARGUMENTS, u32::MAX, descriptor @ ..3) => Some(descriptor),
            _ => None,
        }
    }
}

fn word(offset: u32, value: i64) -> Condition {
    Condition {
        offset,
        ..is(0, value as i32)
    }
}

/// A program of classic BPF, in which the first rule that matches decides.
#[derive(Default)]
pub(crate) struct Filter(Vec<u64>);

impl Filter {
    /// The filter of every guest. With `direct_stdin`, it reads descriptor 0 without a stop.
    pub(crate) fn standard(direct_stdin: bool) -> Self {
        let mut filter = Self::default();
        filter.emit(libc::BPF_LD | libc::BPF_ABS, 0, 0, ARCHITECTURE);
        filter.emit(libc::BPF_JMP | libc::BPF_JEQ, 1, 0, AUDIT_ARCH_X86_64);
        filter.rule(&[], RETURN_ERRNO | libc::ENOSYS as u32);
        let of_x32 = Condition {
            offset: NUMBER,
            mask: X32,
            value: X32,
        };
        filter.rule(&[of_x32], RETURN_ERRNO | libc::ENOSYS as u32);
        // These come before the supervisor's own calls, so not even a mistake of its own lets a guest reach a real socket.
        filter.emit(libc::BPF_LD | libc::BPF_ABS, 0, 0, NUMBER);
        for row in ROWS.iter().filter(|row| row.reaches_network()) {
            filter.emit(libc::BPF_JMP | libc::BPF_JEQ, 0, 1, row.number as u32);
            filter.rule(&[], TRAP);
        }
        let from_gadget = [
            word(INSTRUCTION_POINTER, CALL_GADGET as i64 + 2),
            word(INSTRUCTION_POINTER + 4, CALL_GADGET as i64 >> 32),
        ];
        filter.rule(&from_gadget, ALLOW);
        // No call of a visitor passes: it is meant for the supervisor's own process.
        let [first, end] = [VISITOR.start, VISITOR.end].map(|it| (it >> 32) as u32);
        filter.emit(libc::BPF_LD | libc::BPF_ABS, 0, 0, INSTRUCTION_POINTER + 4);
        filter.emit(libc::BPF_JMP | libc::BPF_JGE, 0, 2, first);
        filter.emit(libc::BPF_JMP | libc::BPF_JGE, 1, 0, end);
        filter.rule(&[], TRACE);
        let action = |treatment| match treatment {
            Treatment::Pass => ALLOW,
            Treatment::PassIfDirectStdin if direct_stdin => ALLOW,
            Treatment::Ignore => RETURN_ERRNO,
            Treatment::Absent(errno) => RETURN_ERRNO | errno as u32,
            _ => TRACE,
        };
        // The rules of a call always return, so the number stays loaded for the next call's jump.
        filter.emit(libc::BPF_LD | libc::BPF_ABS, 0, 0, NUMBER);
        for row in ROWS {
            let mut rules = Self::default();
            for (condition, exception) in row.exceptions {
                rules.rule(&[*condition], action(*exception));
            }
            if !rules.0.is_empty() || action(row.treatment) != TRACE {
                rules.rule(&[], action(row.treatment));
                let (jump, length) = (libc::BPF_JMP | libc::BPF_JEQ, rules.0.len());
                filter.emit(jump, 0, length, row.number as u32);
                filter.0.extend(rules.0);
            }
        }
        filter.rule(&[], TRACE);
        filter
    }

    /// Stops at these calls too, if the condition holds. Filters stack, and the strictest answer counts.
    pub(crate) fn trap(numbers: &[i64], condition: Condition) -> Self {
        let mut filter = Self::default();
        for number in numbers {
            filter.rule(&[word(NUMBER, *number), condition], TRACE);
        }
        filter.rule(&[], ALLOW);
        filter
    }

    pub(crate) fn install(&self, tracee: &Tracee) -> Result<()> {
        let header = [self.0.len() as u64, SCRATCH + 16];
        tracee.write(SCRATCH, &[bytes_of(&header), bytes_of(&self.0)].concat())?;
        // Without this flag, some kernels slow the process down to guard it against speculation.
        let flags = libc::SECCOMP_FILTER_FLAG_SPEC_ALLOW;
        tracee
            .inject(
                libc::SYS_seccomp,
                &[libc::SECCOMP_SET_MODE_FILTER.into(), flags, SCRATCH],
            )
            .map(drop)
    }

    fn rule(&mut self, tests: &[Condition], action: u32) {
        for (index, test) in tests.iter().enumerate() {
            let rest_of_rule = 3 * (tests.len() - 1 - index) + 1;
            self.emit(libc::BPF_LD | libc::BPF_ABS, 0, 0, test.offset);
            self.emit(libc::BPF_ALU | libc::BPF_AND, 0, 0, test.mask);
            self.emit(libc::BPF_JMP | libc::BPF_JEQ, 0, rest_of_rule, test.value);
        }
        self.emit(libc::BPF_RET, 0, 0, action);
    }

    /// Appends a `sock_filter`, with how many instructions a jump skips in either case.
    fn emit(&mut self, code: u32, if_true: usize, if_false: usize, operand: u32) {
        self.0.push(
            u64::from(code)
                | (if_true as u64) << 16
                | (if_false as u64) << 24
                | u64::from(operand) << 32,
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::linux::launch;

    /// The process has a network namespace of its own with nothing in it, where the machine allows one. No call names a socket or
    /// an address, so that none could do harm elsewhere.
    #[test]
    fn socket_calls_never_reach_the_kernel_even_from_the_supervisor() {
        let (tracee, ..) = launch::seize_shell().expect("a shell");
        launch::confine(&tracee, false).expect("a filter");
        let _ = tracee.inject(
            libc::SYS_unshare,
            &[(libc::CLONE_NEWUSER | libc::CLONE_NEWNET) as u64],
        );
        let descriptors = || {
            std::fs::read_dir(format!("/proc/{}/fd", tracee.pid()))
                .expect("a process")
                .count()
        };
        let (before, rows) = (
            descriptors(),
            ROWS.iter().filter(|row| row.reaches_network()),
        );
        assert!(rows.clone().count() > 20);
        for row in rows {
            let first = if matches!(row.number, libc::SYS_socket | libc::SYS_socketpair) {
                libc::AF_UNIX as u64
            } else {
                u64::MAX
            };
            let failure = tracee
                .inject(row.number, &[first, libc::SOCK_STREAM as u64, 0, SCRATCH])
                .expect_err("it is trapped");
            assert!(failure.reason().contains("SIGSYS"), "call {}", row.number);
        }
        assert_eq!(descriptors(), before);
    }
}
