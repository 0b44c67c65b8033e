//! Tells an endless loop from a long computation, where that is certain.
//!
//! A thread that comes back to the same registers and the same memory, with no system call between, goes round for ever unless
//! another thread or a signal changes something. A loop that counts its rounds looks like any computation.

use nix::sys::ptrace;
use nix::sys::signal::Signal;

use super::failure::Result;
use super::random::Digest;
use super::tracee::{Stop, Tracee, lost};

/// The most instructions of one round.
const LONGEST_ROUND: u32 = 20_000;
/// The most writable memory that is compared.
const MOST_BYTES: u64 = 1 << 30;
const BLOCK_BYTES: u64 = 1 << 20;

impl Tracee {
    /// Whether the process comes back to its state within a round. It cannot go on afterwards.
    pub(crate) fn goes_round(&self) -> Result<bool> {
        if !self.run_instruction()? {
            return Ok(false);
        }
        let (registers, Some(state)) = (self.registers()?, self.state()?) else {
            return Ok(false);
        };
        for _ in 0..LONGEST_ROUND {
            if !self.run_instruction()? {
                break;
            }
            if self.registers()? == registers {
                return Ok(self.state()? == Some(state));
            }
        }
        Ok(false)
    }

    /// Returns false if the instruction has stopped for the supervisor.
    fn run_instruction(&self) -> Result<bool> {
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
        for range in ranges {
            for start in range.clone().step_by(BLOCK_BYTES as usize) {
                match self.read(start, BLOCK_BYTES.min(range.end - start) as usize) {
                    Ok(bytes) => digest = digest.bytes(&bytes),
                    Err(_) => return Ok(None),
                }
            }
        }
        Ok(Some(digest.value()))
    }
}
