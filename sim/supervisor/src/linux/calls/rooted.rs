//! Executes the programs of a [`Root`](crate::Root), which the kernel knows nothing of.
//!
//! The kernel would take a binary's loader from the machine. So it gets a copy of the binary that names a descriptor in its place, and
//! that leads to the loader in the root. The name is put back before the first instruction, and the program cannot tell.

use std::collections::BTreeMap;
use std::fs::File;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use nix::errno::Errno;
use nix::libc;

use super::exec::memory_copy;
use super::status::HERE;
use crate::StartError;
use crate::linux::Machine;
use crate::linux::elf::Elf;
use crate::linux::failure::{Failure, Result, fail};
use crate::linux::launch::Invocation;
use crate::linux::lookup::Found;
use crate::linux::process::Thread;

const LOADER: &[u8] = b"/proc/self/fd/62\0";
const LOADER_DESCRIPTOR: u64 = 62;

/// A binary by its path in the guest, its device, its inode and the time of its last change.
type Version = (PathBuf, [i64; 4]);

/// The copies of the binaries that no node has written. They last as long as this process.
static COPIES: Mutex<BTreeMap<Version, Arc<File>>> = Mutex::new(BTreeMap::new());

/// The name of a loader, and how far behind the entry point of its binary that is in memory.
pub(super) struct LoaderName {
    bytes: Vec<u8>,
    from_entry: u64,
}

impl Machine {
    /// Lets the current process, which is still the shell that started it, execute a program of the root.
    pub(in crate::linux) fn execute_first(
        &mut self,
        invocation: &Invocation,
    ) -> Result<(), StartError> {
        let (id, registers) = (self.process().id, self.tracee().registers()?);
        self.process_mut().threads = vec![Thread::new(id, registers, 0)];
        let name = invocation.file.display();
        let missing = || StartError::System(format!("the image has no program `{name}`"));
        let file = self.search_root(invocation).ok_or_else(missing)?;
        let [path, arguments, environment] = invocation.place(self.tracee(), &file)?;
        let why = match self.execute(path, arguments, environment) {
            Ok(_) => return Ok(()),
            Err(Failure::Errno(Errno::ENOENT)) => {
                "the image lacks its loader, or the interpreter that its first line names"
                    .to_owned()
            }
            Err(Failure::Errno(Errno::EACCES)) => "it is not executable".to_owned(),
            Err(Failure::Errno(Errno::ENOEXEC)) => {
                "it is neither a binary for x86-64 nor a script with `#!`".to_owned()
            }
            Err(failure) => failure.reason(),
        };
        Err(StartError::System(format!("{}: {why}", file.display())))
    }

    /// The file of a program, as execvp(3) finds it.
    fn search_root(&mut self, invocation: &Invocation) -> Option<PathBuf> {
        let file = &invocation.file;
        if file.as_os_str().as_bytes().contains(&b'/') {
            return self
                .resolve(HERE, file, true)
                .ok()?
                .real()
                .ok()
                .map(|_| file.clone());
        }
        let path = invocation
            .environment
            .iter()
            .find_map(|variable| variable.to_str()?.strip_prefix("PATH="))?;
        std::env::split_paths(path)
            .map(|folder| folder.join(file))
            .find(|candidate| {
                let status = self
                    .resolve(HERE, candidate, true)
                    .and_then(|found| self.status_of(&found));
                status.is_ok_and(|status| {
                    status.mode & libc::S_IFMT == libc::S_IFREG && status.mode & 0o111 != 0
                })
            })
    }

    /// Opens a file that the kernel is to execute. One of the node's own is copied, since the supervisor holds it open for writing.
    fn executable(&self, found: &Found, needs_copy: bool) -> Result<Arc<File>> {
        let real = found.real()?;
        let path = self.overlay.locate(&found.path, real.is_own);
        if !real.metadata.is_file() {
            return fail(Errno::EACCES);
        }
        let copy =
            || Ok::<_, Failure>(Arc::new(memory_copy(&found.path, &mut File::open(&path)?)?));
        if real.is_own {
            return copy();
        }
        if !needs_copy && real.metadata.mode() & 0o111 != 0 {
            return Ok(Arc::new(File::open(&path)?));
        }
        let metadata = &real.metadata;
        let version = [
            metadata.dev() as i64,
            metadata.ino() as i64,
            metadata.ctime(),
            metadata.ctime_nsec(),
        ];
        let key = (found.path.clone(), version);
        let copies = &mut *COPIES.lock().unwrap_or_else(PoisonError::into_inner);
        if !copies.contains_key(&key) {
            copies.insert(key.clone(), copy()?);
        }
        Ok(copies[&key].clone())
    }

    /// Prepares the descriptors of a binary and of its loader. Returns the binary, and the name that it had.
    pub(super) fn prepare_rooted(&self, found: &Found) -> Result<(Arc<File>, Option<LoaderName>)> {
        let elf = Elf::open(&self.overlay.locate(&found.path, found.real()?.is_own));
        let elf = elf
            .filter(|elf| elf.foreign_architecture().is_none())
            .ok_or(Errno::ENOEXEC)?;
        let Some((loader, [offset, address, size])) = elf.loader().zip(elf.place_of_loader())
        else {
            return Ok((self.executable(found, false)?, None));
        };
        if size < LOADER.len() as u64 {
            return fail(Errno::ENOEXEC);
        }
        let loader = self.executable(&self.resolve(HERE, &loader, true)?, false)?;
        self.lend(&loader, LOADER_DESCRIPTOR)?;
        let (copy, mut bytes) = (self.executable(found, true)?, vec![0; LOADER.len()]);
        elf.file().read_exact_at(&mut bytes, offset)?;
        let mut present = bytes.clone();
        // Another thread may be executing the copy.
        copy.read_exact_at(&mut present, offset)?;
        if present != LOADER {
            copy.write_all_at(LOADER, offset)?;
        }
        let from_entry = address.wrapping_sub(elf.entry());
        Ok((copy, Some(LoaderName { bytes, from_entry })))
    }

    /// Puts the name of the loader back, in a process whose binary has this entry point. Only ptrace writes to such memory.
    pub(super) fn restore_loader(&self, name: &LoaderName, entry: u64) -> Result<()> {
        let memory = self.tracee().memory()?;
        Ok(memory.write_all_at(&name.bytes, entry.wrapping_add(name.from_entry))?)
    }

    /// The first bytes of a file.
    pub(in crate::linux) fn head_of(&self, path: &Path, is_own: bool) -> Result<Vec<u8>> {
        let mut head = vec![0; 256];
        let length = File::open(self.overlay.locate(path, is_own))?.read_at(&mut head, 0)?;
        head.truncate(length);
        Ok(head)
    }
}
