//! Tells an endless loop from a long computation, where that is certain.
//!
//! A thread that comes back to the same registers and the same memory, with no system call between, goes round for ever unless
//! another thread or a signal changes something. A loop that counts its rounds looks like any computation.

use std::collections::BTreeSet;

use nix::sys::ptrace;
use nix::sys::signal::Signal;

use super::failure::Result;
use super::random::Digest;
use super::tracee::{Stop, Tracee, lost};
use super::x86_64::{PAGE_SIZE, PUSH_FLAGS, Registers, SYSCALL, Vectors};

/// The most instructions of a round that is sought at all, and of one that is so cheap to seek that it need not wait.
pub(crate) const LONG_ROUND: usize = 20_000;
pub(crate) const SHORT_ROUND: usize = 48;

/// Whether code begins with `int3`, or with `rdrand` or `rdseed` behind their prefixes. Their trap would pass for that of a single step.
fn may_trap(code: &[u8]) -> bool {
    let mut rest = code
        .iter()
        .skip_while(|byte| matches!(byte, 0x66 | 0x40..=0x4f));
    matches!(
        [rest.next(), rest.next(), rest.next()],
        [Some(0xcc), ..] | [Some(0x0f), Some(0xc7), Some(0xf0..)]
    )
}

impl Tracee {
    /// The length of a round after which the process is back in its state, if that has at most so many instructions. The process then
    /// stands at one certain place of that round, wherever it was.
    pub(crate) fn find_round(&self, most: usize) -> Result<Option<usize>> {
        // An interruption leaves marks in the registers, which one instruction removes.
        let round = self.run_instruction()?.then(|| self.round(most));
        let Some(round) = round.transpose()?.flatten() else {
            return Ok(None);
        };
        let pages = round.iter().map(|registers| self.pages_in_reach(registers));
        let Some(pages) = pages.collect::<Option<Vec<_>>>() else {
            return Ok(None);
        };
        let pages = BTreeSet::from_iter(pages.concat());
        let state = self.state(&pages)?;
        if self.round(most)?.as_ref() != Some(&round) || self.state(&pages)? != state {
            return Ok(None);
        }
        let place = (0..round.len()).min_by_key(|it| round[*it].as_text());
        for _ in 0..place.unwrap_or(0) {
            self.run_instruction()?;
        }
        Ok(Some(round.len()))
    }

    /// The registers before each instruction, until they are the present ones again.
    fn round(&self, most: usize) -> Result<Option<Vec<Registers>>> {
        let mut round = vec![self.registers()?];
        while round.len() < most && self.run_instruction()? {
            match self.registers()? {
                registers if registers == round[0] => return Ok(Some(round)),
                registers => round.push(registers),
            }
        }
        Ok(None)
    }

    /// Whether another process could change its memory.
    pub(crate) fn shares_memory(&self) -> Result<bool> {
        Ok(self
            .mappings()?
            .iter()
            .any(|it| it.is_shared && !it.path.starts_with("/usr")))
    }

    /// Returns false if the instruction is a system call, reads the flags, or has stopped for the supervisor. The process then stands before it.
    fn run_instruction(&self) -> Result<bool> {
        // A single step over one of these leaves its trap behind: as a pending SIGTRAP after a call that the filter has refused, or as
        // a flag on the stack. The guest would die of it later.
        let place = self.registers()?.instruction_pointer();
        let code = (self.read(place, 5)).or_else(|_| self.read(place, SYSCALL.len()));
        if code.is_ok_and(|code| {
            code.starts_with(&SYSCALL) || code[0] == PUSH_FLAGS || may_trap(&code)
        }) {
            return Ok(false);
        }
        loop {
            ptrace::step(self.pid(), None).map_err(lost)?;
            match self.wait()? {
                Stop::Tick => {}
                stop => return Ok(stop == Stop::Signal(Signal::SIGTRAP)),
            }
        }
    }

    /// A digest of the vector registers, and of those of these pages that exist.
    fn state(&self, pages: &BTreeSet<u64>) -> Result<u64> {
        let (registers, mut digest) = (self.registers()?, Digest::default());
        if let Vectors::Extended(bytes) = self.extended_vectors()? {
            digest = digest.bytes(&bytes);
        }
        self.set_registers(&registers)?;
        let pages = (pages.iter()).filter_map(|page| self.read(*page, PAGE_SIZE as usize).ok());
        Ok(pages
            .fold(digest, |digest, bytes| digest.bytes(&bytes))
            .value())
    }
}
