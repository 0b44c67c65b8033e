//! Tells an endless loop from a long computation, where that is certain.
//!
//! A thread that comes back to the same registers and the same memory, with no system call between, goes round for ever unless
//! another thread or a signal changes something. A loop that counts its rounds looks like any computation.

use std::fs::File;
use std::os::unix::fs::FileExt;

use nix::sys::ptrace;
use nix::sys::signal::Signal;

use super::failure::Result;
use super::random::Digest;
use super::tracee::{Stop, Tracee, lost};
use super::x86_64::{PAGE_SIZE, PUSH_FLAGS, Registers, SYSCALL};

/// The most instructions of one round.
const LONGEST_ROUND: usize = 20_000;
/// The most writable address space that is searched for pages in use.
const MOST_BYTES: u64 = 1 << 36;
/// The bits of an entry in `pagemap` for a page in memory, and for one that is swapped out.
const IS_IN_USE: u8 = 0b1100_0000;

impl Tracee {
    /// Whether the process comes back to its state within a round. It then stands at one certain place of that round, wherever it was.
    pub(crate) fn goes_round(&self) -> Result<bool> {
        // An interruption leaves marks in the registers, which one instruction removes.
        let Some(round) = self
            .run_instruction()?
            .then(|| self.round())
            .transpose()?
            .flatten()
        else {
            return Ok(false);
        };
        let state = self.state()?;
        if state.is_none() || self.round()?.as_ref() != Some(&round) || self.state()? != state {
            return Ok(false);
        }
        let place = (0..round.len()).min_by_key(|it| round[*it].as_text());
        for _ in 0..place.unwrap_or(0) {
            self.run_instruction()?;
        }
        Ok(true)
    }

    /// The registers before each instruction, until they are the present ones again.
    fn round(&self) -> Result<Option<Vec<Registers>>> {
        let mut round = vec![self.registers()?];
        while round.len() < LONGEST_ROUND && self.run_instruction()? {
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
        let code = self.read(self.registers()?.instruction_pointer(), SYSCALL.len());
        if code.is_ok_and(|code| code == SYSCALL || code[0] == PUSH_FLAGS) {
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

    /// A digest of the writable memory and the vector registers, unless that is too much or cannot be read.
    fn state(&self) -> Result<Option<u64>> {
        let registers = self.registers()?;
        // This leaves them in the supervisor's pages, which are writable.
        self.extended_vectors()?;
        self.set_registers(&registers)?;
        let writable = self.mappings()?.into_iter().filter(|it| it.is_writable);
        let ranges = Vec::from_iter(writable.map(|it| it.addresses));
        if ranges.iter().map(|it| it.end - it.start).sum::<u64>() > MOST_BYTES {
            return Ok(None);
        }
        let mut digest = Digest::default();
        let pages = File::open(format!("/proc/{}/pagemap", self.pid()));
        for range in ranges {
            let mut entries = vec![0; ((range.end - range.start) / PAGE_SIZE * 8) as usize];
            if !pages.as_ref().is_ok_and(|it| {
                it.read_exact_at(&mut entries, range.start / PAGE_SIZE * 8)
                    .is_ok()
            }) {
                return Ok(None);
            }
            let all = range.step_by(PAGE_SIZE as usize).zip(entries.chunks(8));
            for (page, _) in all.filter(|it| it.1[7] & IS_IN_USE != 0) {
                match self.read(page, PAGE_SIZE as usize) {
                    Ok(bytes) => digest = digest.bytes(&bytes),
                    Err(_) => return Ok(None),
                }
            }
        }
        Ok(Some(digest.value()))
    }
}
