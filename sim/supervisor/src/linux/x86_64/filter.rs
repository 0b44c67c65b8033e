//! The seccomp filter, which decides what stops a guest. All that it does not name goes to the supervisor.

use nix::libc;

use super::{CALL_GADGET, SCRATCH};
use crate::linux::failure::Result;
use crate::linux::tracee::{Tracee, bytes_of};

/// Calls that touch only the process itself, and answer alike in every run. The kernel only stores signal actions for us.
const HARMLESS: &[i64] = &[
    libc::SYS_munmap,
    libc::SYS_mprotect,
    libc::SYS_mremap,
    libc::SYS_brk,
    libc::SYS_rt_sigaction,
    libc::SYS_arch_prctl,
];

/// Calls that succeed without any effect, since they only tune what is not simulated.
const IGNORED: &[i64] = &[
    libc::SYS_set_robust_list,
    libc::SYS_membarrier,
    libc::SYS_sched_setaffinity,
    libc::SYS_sched_setscheduler,
    libc::SYS_sched_setparam,
    libc::SYS_setpriority,
    libc::SYS_fadvise64,
    libc::SYS_readahead,
    libc::SYS_getgroups,
    libc::SYS_ioprio_set,
    libc::SYS_ioprio_get,
    libc::SYS_mlock,
    libc::SYS_mlock2,
    libc::SYS_munlock,
    libc::SYS_mlockall,
    libc::SYS_munlockall,
];

/// Calls that some kernels lack. Runtimes try them at each start and always fall back, so they are not worth a report.
const ABSENT: &[i64] = &[
    libc::SYS_clone3,
    libc::SYS_rseq,
    libc::SYS_pkey_alloc,
    libc::SYS_get_mempolicy,
    libc::SYS_set_mempolicy,
    libc::SYS_mbind,
];

/// The flags of `mmap` that decide whether it needs the supervisor.
const MAPPING_KIND: i32 = libc::MAP_ANONYMOUS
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
const fn argument(index: u32) -> u32 {
    16 + 8 * index
}

const AUDIT_ARCH_X86_64: u32 = 0xc000_003e;
const ALLOW: u32 = libc::SECCOMP_RET_ALLOW;
const TRACE: u32 = libc::SECCOMP_RET_TRACE;
const SUCCEED: u32 = libc::SECCOMP_RET_ERRNO;
const fn refuse(errno: i32) -> u32 {
    libc::SECCOMP_RET_ERRNO | errno as u32
}

/// The condition that a word of `seccomp_data`, under a mask, has a value.
#[derive(Clone, Copy)]
struct Test {
    offset: u32,
    mask: u32,
    value: u32,
}

fn is(offset: u32, value: i64) -> Test {
    Test {
        offset,
        mask: u32::MAX,
        value: value as u32,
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
        filter.emit(libc::BPF_RET, 0, 0, refuse(libc::ENOSYS));
        filter.each(HARMLESS, ALLOW);
        filter.rule(
            &[
                is(INSTRUCTION_POINTER, CALL_GADGET as i64 + 2),
                is(INSTRUCTION_POINTER + 4, CALL_GADGET as i64 >> 32),
            ],
            ALLOW,
        );
        for number in [libc::SYS_write, libc::SYS_writev] {
            filter.rule(&[is(NUMBER, number), is(argument(0), 1)], ALLOW);
            filter.rule(&[is(NUMBER, number), is(argument(0), 2)], ALLOW);
        }
        if direct_stdin {
            filter.rule(&[is(NUMBER, libc::SYS_read), is(argument(0), 0)], ALLOW);
        }
        let plain_memory = Test {
            offset: argument(3),
            mask: MAPPING_KIND as u32,
            value: libc::MAP_ANONYMOUS as u32,
        };
        filter.rule(&[is(NUMBER, libc::SYS_mmap), plain_memory], ALLOW);
        let advice = |advice: i32| {
            [
                is(NUMBER, libc::SYS_madvise),
                is(argument(2), advice.into()),
            ]
        };
        filter.rule(&advice(libc::MADV_DONTNEED), ALLOW);
        filter.rule(&advice(libc::MADV_FREE), ALLOW);
        // This one would empty pages in the copy of a template. Other advice, MADV_DONTFORK too, can be left unheeded.
        filter.rule(&advice(libc::MADV_WIPEONFORK), refuse(libc::EINVAL));
        filter.rule(
            &[
                is(NUMBER, libc::SYS_madvise),
                Test {
                    offset: argument(2),
                    mask: !31,
                    value: 0,
                },
            ],
            SUCCEED,
        );
        filter.rule(&[is(NUMBER, libc::SYS_madvise)], refuse(libc::EINVAL));
        filter.rule(
            &[
                is(NUMBER, libc::SYS_prctl),
                is(argument(0), libc::PR_SET_NAME.into()),
            ],
            SUCCEED,
        );
        filter.each(IGNORED, SUCCEED);
        filter.each(ABSENT, refuse(libc::ENOSYS));
        filter.rule(&[], TRACE);
        filter
    }

    /// Takes back `direct_stdin`. Filters stack, and the strictest answer counts.
    pub(crate) fn trap_stdin() -> Self {
        let mut filter = Self::default();
        filter.rule(&[is(NUMBER, libc::SYS_read), is(argument(0), 0)], TRACE);
        filter.rule(&[], ALLOW);
        filter
    }

    /// Stops at these calls too.
    pub(crate) fn trap(numbers: &[i64]) -> Self {
        let mut filter = Self::default();
        filter.each(numbers, TRACE);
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

    fn rule(&mut self, tests: &[Test], action: u32) {
        for (index, test) in tests.iter().enumerate() {
            let rest_of_rule = 3 * (tests.len() - 1 - index) + 1;
            self.emit(libc::BPF_LD | libc::BPF_ABS, 0, 0, test.offset);
            self.emit(libc::BPF_ALU | libc::BPF_AND, 0, 0, test.mask);
            self.emit(libc::BPF_JMP | libc::BPF_JEQ, 0, rest_of_rule, test.value);
        }
        self.emit(libc::BPF_RET, 0, 0, action);
    }

    fn each(&mut self, numbers: &[i64], action: u32) {
        self.emit(libc::BPF_LD | libc::BPF_ABS, 0, 0, NUMBER);
        for (index, number) in numbers.iter().enumerate() {
            let later = numbers.len() - 1 - index;
            self.emit(
                libc::BPF_JMP | libc::BPF_JEQ,
                later,
                usize::from(later == 0),
                *number as u32,
            );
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
