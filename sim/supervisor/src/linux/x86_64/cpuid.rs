//! What a guest learns from `cpuid`: the real processor, without its own entropy and without the number of the core.
//!
//! No kernel can trap `rdrand` and `rdseed`, but libraries ask for them first, as `std::random_device` of C++ does. Not every
//! processor can trap `cpuid`. So an answer counts as no stop, and a program that needs neither runs alike on both kinds.

use nix::libc;

use crate::linux::failure::{Failure, Result};
use crate::linux::tracee::Tracee;

const ARCH_SET_CPUID: u64 = 0x1012;
const INSTRUCTION: [u8; 2] = [0x0f, 0xa2];
const RDRAND: u32 = 1 << 30;
const RDSEED: u32 = 1 << 18;

impl Tracee {
    /// Makes `cpuid` fault if the processor can. That survives a fork, but not an exec.
    pub(crate) fn trap_cpuid(&self) -> Result<()> {
        match self.inject(libc::SYS_arch_prctl, &[ARCH_SET_CPUID, 0]) {
            Ok(_) | Err(Failure::Errno(_)) => Ok(()),
            Err(lost) => Err(lost),
        }
    }

    /// Completes the instruction at which the process has faulted, if it is `cpuid`. Returns whether it is.
    pub(crate) fn answer_cpuid(&self) -> Result<bool> {
        let mut registers = self.registers()?;
        let all = &mut registers.0;
        if !self.read(all.rip, 2).is_ok_and(|it| it == INSTRUCTION) {
            return Ok(false);
        }
        let (leaf, part) = (all.rax as u32, all.rcx as u32);
        let mut answer = netsplit_raw::cpuid(leaf, part);
        match (leaf, part) {
            (1, _) => (answer.ebx, answer.ecx) = (answer.ebx & 0x00ff_ffff, answer.ecx & !RDRAND),
            (7, 0) => answer.ebx &= !RDSEED,
            (0xb | 0x1f | 0x8000_0026, _) => answer.edx = 0,
            (0x8000_001e, _) => (answer.eax, answer.ebx, answer.ecx) = (0, answer.ebx & !0xff, 0),
            _ => {}
        }
        [all.rax, all.rbx, all.rcx, all.rdx] =
            [answer.eax, answer.ebx, answer.ecx, answer.edx].map(u64::from);
        all.rip += INSTRUCTION.len() as u64;
        self.set_registers(&registers).map(|()| true)
    }
}
