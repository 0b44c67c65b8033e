//! The mappings that the filter does not let pass: of files, shared ones, and those that take their pages at once.

use std::path::Path;

use nix::errno::Errno;
use nix::libc;

use super::{Answer, Outcome, Request, has, value};
use crate::linux::Machine;
use crate::linux::elf::Elf;
use crate::linux::failure::{Result, fail};
use crate::linux::objects::{Device, Kind};
use crate::linux::overlay::{Content, OpenFile};
use crate::linux::x86_64::Call;
use crate::linux::x86_64::filter::{ALWAYS, Filter};

impl Machine {
    /// A file of the node's own that has lost its name, as the C library made one before this call existed.
    pub(super) fn memory_file(&mut self, flags: u64) -> Answer {
        let (path, empty) = (Path::new("/dev/shm/memfd:"), Content::File(Vec::new()));
        self.overlay
            .create(path, &empty, 0o777, self.clocks.wall())?;
        let file = self.overlay.open(path, true)?;
        self.overlay.remove(path)?;
        let on_exec = libc::O_CLOEXEC * i32::from(has(flags, libc::MFD_CLOEXEC as i32));
        value(self.open(Kind::File(file), libc::O_RDWR | on_exec)?)
    }

    pub(super) fn map(&mut self, request: &Request) -> Answer {
        let [address, length, protection, flags, number, offset] = request.arguments;
        // Whether huge pages are free depends on the machine. Programs fall back to plain ones.
        if has(flags, libc::MAP_HUGETLB) {
            return fail(Errno::ENOMEM);
        }
        // No file is in persistent memory, whatever the machine's are in.
        if has(flags, libc::MAP_SYNC) {
            return fail(Errno::EOPNOTSUPP);
        }
        // Pages that come one by one are seen by the watchdog before they are too many.
        let mut flags = flags & !((libc::MAP_POPULATE | libc::MAP_LOCKED) as u64);
        let (descriptor, is_changeable) = if has(flags, libc::MAP_ANONYMOUS) {
            (u64::MAX, true)
        } else if matches!(self.object(number)?.kind, Kind::Device(Device::Zero)) {
            flags |= libc::MAP_ANONYMOUS as u64;
            (u64::MAX, true)
        } else {
            self.note_mapping(number, protection, flags)?;
            self.kernel_descriptor(number)?
        };
        // Even a private mapping of the node's own file would tie a template to this directory.
        self.has_shared_memory |=
            is_changeable && (has(flags, libc::MAP_SHARED) || descriptor != u64::MAX);
        let call = Call {
            number: libc::SYS_mmap,
            arguments: [address, length, protection, flags, descriptor, offset],
        };
        let mapped = self.tracee().map_memory(call, length)?;
        let is_code = has(protection, libc::PROT_EXEC) && !has(flags, libc::MAP_SHARED);
        if is_code
            && descriptor != u64::MAX
            && let Kind::File(open) = &self.object(number)?.kind
            && let Some(library) = Elf::of(open.file.try_clone()?)
        {
            let part = offset..offset.saturating_add(length);
            self.tracee().trap_mapped_rdrand(&library, part, mapped)?;
        }
        Ok(Outcome::Return(mapped))
    }

    /// Notes a mapping of the file behind a descriptor: it may be code, or change the file without a call.
    fn note_mapping(&mut self, number: u64, protection: u64, flags: u64) -> Result<()> {
        let object = self.object(number)?;
        let Kind::File(OpenFile { own, path, .. }) = &object.kind else {
            return Ok(());
        };
        let may_write =
            has(flags, libc::MAP_SHARED) && object.flags & libc::O_ACCMODE == libc::O_RDWR;
        match *own {
            None if has(protection, libc::PROT_EXEC) => self.note_code(path),
            Some(real_inode) if may_write && has(protection, libc::PROT_WRITE) => {
                self.overlay.0.ledger().mark_mapped(real_inode);
            }
            // Many stores map a file only to read it, and a sync of a writable mapping reads all of the file.
            Some(_) if may_write && !self.process().traps_protection => {
                self.process_mut().traps_protection = true;
                Filter::trap(&[libc::SYS_mprotect], ALWAYS).install(self.tracee())?;
            }
            _ => {}
        }
        Ok(())
    }

    /// Only a process with a mapping that it could make writable stops here.
    pub(super) fn protect(&mut self, request: &Request) -> Answer {
        let [address, length, protection, ..] = request.arguments;
        if has(protection, libc::PROT_WRITE) {
            for mapping in (self.own_mappings(address, length)?.iter()).filter(|it| it.is_shared) {
                self.overlay.0.ledger().mark_mapped(mapping.real_inode);
            }
        }
        let result = self.tracee().inject(libc::SYS_mprotect, &request.arguments);
        result.map(Outcome::Return)
    }

    /// Opens a file of the guest in the kernel. Returns the descriptor there, and whether the file is the node's own.
    fn kernel_descriptor(&mut self, number: u64) -> Result<(u64, bool)> {
        let (id, object) = (self.object_id(number)?, self.object(number)?);
        let Kind::File(open) = &object.kind else {
            return fail(Errno::ENODEV);
        };
        let is_own = open.own.is_some();
        match self.process().mapped {
            Some((mapped, descriptor)) if mapped == id => return Ok((descriptor, is_own)),
            Some((_, descriptor)) => drop(self.tracee().inject(libc::SYS_close, &[descriptor])?),
            None => {}
        }
        let access = if is_own {
            object.flags & libc::O_ACCMODE
        } else {
            libc::O_RDONLY
        };
        let descriptor = self.tracee().share(&open.file, access | libc::O_CLOEXEC)?;
        self.process_mut().mapped = Some((id, descriptor));
        Ok((descriptor, is_own))
    }
}
