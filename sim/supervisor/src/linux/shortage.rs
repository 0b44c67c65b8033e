//! Shortages of this machine that reach a guest past the supervisor. The guest would fail of them, and take the blame.

use std::sync::LazyLock;

use nix::errno::Errno;
use nix::libc;
use nix::sys::resource::{Resource, getrlimit};
use nix::sys::statvfs::statvfs;

use super::Machine;
use super::failure::{Failure, Result};
use super::tracee::Tracee;
use super::x86_64::Call;
use super::x86_64::filter::is_plain_memory;

/// No machine grants so long a mapping, so its failure is the guest's own.
pub(crate) const ABSURD_BYTES: u64 = 1 << 46;

/// Whether guests inherit a limit of their address space. Their calls for memory then stop, so that a refusal is seen.
pub(crate) static IS_ADDRESS_SPACE_LIMITED: LazyLock<bool> = LazyLock::new(|| {
    let is_limited = |it| getrlimit(it).is_ok_and(|(soft, _)| soft != libc::RLIM_INFINITY);
    is_limited(Resource::RLIMIT_AS) || is_limited(Resource::RLIMIT_DATA)
});

/// The memory of the machine, or that of the container if that is less.
pub(crate) fn memory_bytes() -> u64 {
    let of_container = std::fs::read_to_string("/sys/fs/cgroup/memory.max").unwrap_or_default();
    let of_machine = nix::sys::sysinfo::sysinfo().map_or(0, |it| it.ram_total());
    of_machine.min(of_container.trim().parse().unwrap_or(u64::MAX))
}

fn no_space() -> Failure {
    Failure::Lost(format!(
        "the temporary directory {} has no space for a file that it has mapped",
        tempfile::env::temp_dir().display()
    ))
}

impl Tracee {
    /// Makes a call that maps so many bytes.
    pub(crate) fn map_memory(&self, call: Call, length: u64) -> Result<u64> {
        match self.inject(call.number, &call.arguments) {
            Err(Failure::Errno(Errno::ENOMEM))
                if *IS_ADDRESS_SPACE_LIMITED && length < ABSURD_BYTES =>
            {
                let limit =
                    "the machine limits its address space (see `ulimit -v` and `ulimit -d`)";
                Err(Failure::Lost(format!(
                    "{limit}, and refused it {length} bytes"
                )))
            }
            result => result,
        }
    }

    /// Completes the call at which the process has stopped, if only the limit of its address space has stopped it. Returns whether
    /// it has. That counts as no stop, so a run that fits is the same as without the limit.
    pub(crate) fn answer_memory_call(&self) -> Result<bool> {
        if !*IS_ADDRESS_SPACE_LIMITED {
            return Ok(false);
        }
        let mut registers = self.registers()?;
        let call = registers.call();
        let [_, length, new_length, flags, ..] = call.arguments;
        let result = match call.number {
            libc::SYS_mmap if is_plain_memory(flags) => self.map_memory(call, length),
            libc::SYS_mremap if flags & libc::MREMAP_MAYMOVE as u64 != 0 => {
                self.map_memory(call, new_length)
            }
            // Without leave to move, it also fails for a neighbour.
            libc::SYS_mremap => self.inject(call.number, &call.arguments),
            _ => return Ok(false),
        };
        registers.set_result(match result {
            Err(Failure::Errno(errno)) => -(errno as i64) as u64,
            result => result?,
        });
        self.set_registers(&registers).map(|()| true)
    }
}

impl Machine {
    /// Fails if a SIGBUS at this address lies within a file of the node. The kernel has then found no space for the page.
    pub(super) fn check_bus_error(&self, address: u64) -> Result<()> {
        for mapping in self.own_mappings(address, 1)? {
            let size = self.overlay.note(&mapping.path, mapping.real_inode).size;
            if mapping.offset + (address - mapping.addresses.start) < size {
                return Err(no_space());
            }
        }
        Ok(())
    }

    /// Fails if a bad address in a call can be a page of a mapped file for which there is no space.
    pub(super) fn check_bad_address(&self) -> Result<()> {
        let is_full = |root| statvfs(root).is_ok_and(|it| it.blocks_available() == 0);
        match self.has_shared_memory() && self.overlay.0.existing().is_some_and(is_full) {
            true => Err(no_space()),
            false => Ok(()),
        }
    }
}
