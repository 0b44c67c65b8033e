//! A call that the tracer inserts into a stopped thread, as a debugger does.

use std::io;

use nix::libc::user_regs_struct;
use nix::sys::ptrace;
use nix::unistd::Pid;

use super::memory::Memory;

/// Bytes below the stack pointer that a function may use without moving it.
const RED_ZONE: usize = 128;
/// In place of the number of a system call, it makes the kernel skip the call.
pub(super) const NO_CALL: u64 = u64::MAX;

/// The state of a thread before the inserted call.
pub(super) struct Detour {
    pub(super) registers: user_regs_struct,
    /// Inline assembly may keep values in them across a system call. With musl, `nix` cannot read them.
    #[cfg(target_env = "gnu")]
    vectors: nix::libc::user_fpregs_struct,
    red_zone: [u8; RED_ZONE],
}

impl Detour {
    /// Lets a thread call a function that does not return. To an unwinder it looks as if the call came from before `caller`.
    pub(super) fn begin(
        (thread, memory): (Pid, &Memory),
        registers: user_regs_struct,
        function: u64,
        caller: u64,
    ) -> io::Result<Detour> {
        let red_zone = memory.read(registers.rsp.wrapping_sub(RED_ZONE as u64));
        let detour = Detour {
            registers,
            #[cfg(target_env = "gnu")]
            vectors: ptrace::getregset::<ptrace::regset::NT_PRFPREG>(thread)?,
            red_zone: red_zone.ok_or(io::ErrorKind::InvalidData)?,
        };
        // A call needs an aligned stack. The padding is a frame too: at the start of any function, that is only its return address.
        let frames = match registers.rsp.is_multiple_of(16) {
            true => &[caller][..],
            false => &[function + 1, caller],
        };
        let bytes = Vec::from_iter(frames.iter().flat_map(|it| it.to_le_bytes()));
        let entry = user_regs_struct {
            rip: function,
            rsp: registers.rsp - bytes.len() as u64,
            orig_rax: NO_CALL,
            ..registers
        };
        memory.write(entry.rsp, &bytes)?;
        ptrace::setregs(thread, entry)?;
        Ok(detour)
    }

    /// Restores a thread that is about to make a system call. If it was before the detour too, it now makes that one.
    pub(super) fn end(self, thread: Pid, memory: &Memory) -> io::Result<()> {
        memory.write(self.registers.rsp - RED_ZONE as u64, &self.red_zone)?;
        #[cfg(target_env = "gnu")]
        ptrace::setregset::<ptrace::regset::NT_PRFPREG>(thread, self.vectors)?;
        Ok(ptrace::setregs(thread, self.registers)?)
    }
}
