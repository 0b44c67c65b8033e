//! Answers `rdrand` and `rdseed` in a program that uses them without asking [`cpuid`](super::cpuid) first.
//!
//! No kernel can make them fault. So the code of the program's binary is searched for their bytes, and the processor's four
//! breakpoints are put there. Those change no code, and do nothing where the bytes are only a part of another instruction.

use std::collections::BTreeMap;
use std::mem::offset_of;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use nix::libc;
use nix::sys::ptrace::{self, AddressType};

use super::Registers;
use crate::linux::elf::Elf;
use crate::linux::failure::Result;
use crate::linux::tracee::Tracee;

const BREAKPOINTS: usize = 4;
/// The debug register that turns them on.
const CONTROL: usize = 7;

const OPERAND_SIZE: u8 = 0x66;
/// The arithmetic flags. Of them the carry says that there is a value, and the others are cleared.
const FLAGS: u64 = 0x8d5;
const CARRY: u64 = 1;
/// The flag that lets the next instruction pass its breakpoint.
const RESUME: u64 = 1 << 16;

/// A binary by its device, its inode and the time of its last change.
type Version = (u64, u64, i64, i64);

/// The places in each binary that has been searched, from its entry point.
static SEARCHED: Mutex<BTreeMap<Version, Vec<u64>>> = Mutex::new(BTreeMap::new());

/// `rdrand` or `rdseed`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Rdrand {
    length: u64,
    register: u8,
    bits: u32,
}

impl Rdrand {
    /// The instruction with which this code begins, if it is one.
    fn decode(code: &[u8]) -> Option<Self> {
        let is_short = code.first() == Some(&OPERAND_SIZE);
        let (rex, rest) = match &code[usize::from(is_short)..] {
            [rex @ (0x40 | 0x41 | 0x48 | 0x49), rest @ ..] => (*rex, rest),
            rest => (0, rest),
        };
        let [0x0f, 0xc7, operand @ 0xf0..=0xff, ..] = rest else {
            return None;
        };
        Some(Self {
            length: (code.len() - rest.len() + 3) as u64,
            register: operand & 7 | (rex & 1) << 3,
            bits: match (rex & 8 != 0, is_short) {
                (true, _) => 64,
                (false, true) => 16,
                (false, false) => 32,
            },
        })
    }

    pub(crate) fn complete(self, registers: &mut Registers, value: u64) {
        let all = &mut registers.0;
        #[rustfmt::skip]
        let numbered = [
            &mut all.rax, &mut all.rcx, &mut all.rdx, &mut all.rbx, &mut all.rsp, &mut all.rbp, &mut all.rsi, &mut all.rdi,
            &mut all.r8, &mut all.r9, &mut all.r10, &mut all.r11, &mut all.r12, &mut all.r13, &mut all.r14, &mut all.r15,
        ];
        let target = &mut *numbered[usize::from(self.register)];
        let kept = if self.bits == 16 {
            *target & !0xffff
        } else {
            0
        };
        *target = kept | value >> (64 - self.bits);
        all.eflags = all.eflags & !(FLAGS | RESUME) | CARRY;
        all.rip += self.length;
    }
}

/// Where such an instruction may begin, each with its rank. A prefix may be the end of the instruction before, so the places behind
/// it come too, with the rank 1.
fn places_in(code: &[u8]) -> Vec<(u8, usize)> {
    let mut places = Vec::new();
    for (place, _) in (code.windows(2).enumerate()).filter(|it| it.1 == [0x0f, 0xc7]) {
        let ends_here = |start: &usize| {
            Rdrand::decode(&code[*start..])
                .is_some_and(|it| start + it.length as usize == place + 3)
        };
        // With this prefix it is `rdpid`.
        if code[..place].last() != Some(&0xf3) {
            let starts = (place.saturating_sub(2)..=place).filter(ends_here);
            places.extend(starts.enumerate().map(|it| (u8::from(it.0 > 0), it.1)));
        }
    }
    places
}

/// The addresses for the breakpoints of a binary, whose entry point is at `entry`.
pub(crate) fn breakpoints_for(binary: &Path, elf: &Elf, entry: u64) -> Result<Vec<u64>> {
    let file = std::fs::metadata(binary)?;
    let version = (file.dev(), file.ino(), file.ctime(), file.ctime_nsec());
    let mut searched = SEARCHED.lock().unwrap_or_else(PoisonError::into_inner);
    let places = searched.entry(version).or_insert_with(|| {
        let mut places = Vec::new();
        for (start, code) in elf.code() {
            let placed = |(rank, place)| (rank, start.wrapping_add(place as u64));
            places.extend(places_in(&code).into_iter().map(placed));
        }
        places.sort_by_key(|it| it.0);
        places.iter().take(BREAKPOINTS).map(|it| it.1).collect()
    });
    Ok(places.iter().map(|it| it.wrapping_add(entry)).collect())
}

impl Tracee {
    /// Sets the breakpoints, if the machine has them. They survive neither a fork nor an exec.
    pub(crate) fn set_breakpoints(&self, addresses: &[u64]) {
        let write = |register: usize, value: u64| {
            let offset = offset_of!(libc::user, u_debugreg) + 8 * register;
            ptrace::write_user(self.pid(), offset as AddressType, value as i64)
        };
        let mut control = 0;
        for (index, address) in addresses.iter().enumerate() {
            control |= 1 << (2 * index);
            // Without them, the second run of a failure shows what the instruction has changed.
            let _ = write(index, *address).and_then(|()| write(CONTROL, control));
        }
    }

    /// The instruction at which a thread has stopped, if it is at one of these breakpoints.
    pub(crate) fn rdrand_at(&self, registers: &Registers, breakpoints: &[u64]) -> Option<Rdrand> {
        let address = breakpoints.iter().find(|it| **it == registers.0.rip)?;
        Rdrand::decode(&self.read(*address, 5).ok()?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefixes_give_the_register_and_the_width() {
        for (code, register, bits) in [
            (&b"\x0f\xc7\xf1"[..], 1, 32),
            (b"\x49\x0f\xc7\xfa", 10, 64),
            (b"\x66\x41\x0f\xc7\xf0", 8, 16),
        ] {
            let length = code.len() as u64;
            assert_eq!(
                Rdrand::decode(code),
                Some(Rdrand {
                    length,
                    register,
                    bits
                })
            );
        }
    }

    #[test]
    fn search_ranks_the_prefix_first_and_leaves_out_other_instructions() {
        let code = b"\x90\x48\x0f\xc7\xf0\x0f\xc7\x0f\xf3\x0f\xc7\xf8\x0f\xc7";
        assert_eq!(places_in(code), [(0, 1), (1, 2)]);
    }
}
