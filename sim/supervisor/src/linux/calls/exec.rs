//! `execve`, and the first moments of a new program.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::libc;

use super::time::ALARM;
use super::{Answer, Outcome};
use crate::linux::Machine;
use crate::linux::elf::Elf;
use crate::linux::environment::{PROGRAMS, real_path};
use crate::linux::executable::is_runtime;
use crate::linux::failure::{Failure, Result, fail};
use crate::linux::launch::{self, Invocation};
use crate::linux::lookup::{OWN_PROGRAM, OWN_PROGRAM_DESCRIPTOR};
use crate::linux::process::{Exit, FIRST_PROCESS, Thread};
use crate::linux::templates::Shim;
use crate::linux::x86_64::{SCRATCH, SCRATCH_LIST, SCRATCH_LIST_WORDS, breakpoints_for};

/// The kernel's limit for an argument of `execve`.
const LONGEST_ARGUMENT: usize = 1 << 17;

impl Machine {
    pub(super) fn execute(&mut self, path: u64, mut arguments: u64, environment: u64) -> Answer {
        let given = self.tracee().read_path(path)?;
        let found = self.resolve(libc::AT_FDCWD as u64, &given, true)?;
        let is_own = found.real()?.is_own;
        if self.status_of(&found)?.mode & 0o111 == 0 || !found.real()?.metadata.is_file() {
            return fail(Errno::EACCES);
        }
        // A script learns its name from this path, so links in it stay unresolved where the kernel resolves them alike.
        let mut named = self.process().working_directory.join(&given);
        if let Ok(name) = named.strip_prefix(PROGRAMS)
            && let Some(program) = self.program_named(name.as_os_str())
        {
            arguments = self.with_path_as_name(arguments, &program)?;
            named = program;
        }
        let [named, resolved] = [&named, &found.path].map(|it| real_path(it).into_owned());
        let is_alike = std::fs::canonicalize(&named).is_ok_and(|real| real == resolved);
        let mut file = if is_alike { named } else { resolved };
        if matches!(self.shim, Shim::Sought)
            && self.process().id == FIRST_PROCESS
            && is_runtime(&file)
            && Elf::open(&file).is_some()
        {
            self.shim = Shim::Found(Invocation {
                file,
                arguments: self.read_strings(arguments)?,
                environment: self.read_strings(environment)?,
            });
            return self.end_process(Exit::Code(0));
        }
        self.stop_direct_stdin()?;
        if is_own {
            file = self.offer_own_program(&found.path)?;
        }
        launch::execute(self.tracee(), &file, arguments, environment)?;
        if !is_own {
            self.note_execution(&file);
        }
        self.enter_program(self.thread().mask)
            .map_err(|failure| Failure::Lost(failure.reason()))?;
        Ok(Outcome::Continue)
    }

    /// Returns a path for the kernel. If the file is a script, its interpreter opens that path as well.
    fn offer_own_program(&mut self, path: &Path) -> Result<PathBuf> {
        let file = std::fs::File::open(self.overlay.locate(path, true))?;
        let opened = self.tracee().share(&file, libc::O_RDONLY)?;
        self.tracee()
            .inject(libc::SYS_dup2, &[opened, OWN_PROGRAM_DESCRIPTOR])?;
        self.tracee().inject(libc::SYS_close, &[opened])?;
        self.has_shared_memory = true;
        self.process_mut().own_program = Some(path.to_owned());
        Ok(OWN_PROGRAM.into())
    }

    /// A list of arguments whose first is the path of the program, if it was its name. Interpreters find their libraries and their
    /// virtual environment by it, and would look for them in [`PROGRAMS`].
    fn with_path_as_name(&self, arguments: u64, program: &Path) -> Result<u64> {
        let mut list = self.read_list(arguments)?;
        let first = list.first().map(|it| self.tracee().read_path(*it));
        let is_named = first
            .transpose()?
            .is_some_and(|it| it.file_name() == program.file_name());
        if !is_named || list.len() >= SCRATCH_LIST_WORDS {
            return Ok(arguments);
        }
        list[0] = SCRATCH;
        list.push(0);
        self.tracee().write_path(SCRATCH, program)?;
        self.tracee().write_words(SCRATCH_LIST, &list)?;
        Ok(SCRATCH_LIST)
    }

    /// The addresses in a list that ends with a null pointer.
    fn read_list(&self, list: u64) -> Result<Vec<u64>> {
        let mut addresses = Vec::new();
        while list != 0
            && let [address @ 1..=u64::MAX] = self
                .tracee()
                .read_words(list + 8 * addresses.len() as u64)?
        {
            addresses.push(address);
        }
        Ok(addresses)
    }

    pub(super) fn read_strings(&self, list: u64) -> Result<Vec<OsString>> {
        let read = |address| self.tracee().read_string(address, LONGEST_ARGUMENT);
        self.read_list(list)?.into_iter().map(read).collect()
    }

    /// Prepares the current process, which has just executed a program.
    pub(in crate::linux) fn enter_program(&mut self, mask: u64) -> Result<()> {
        let mut registers = self.tracee().add_pages()?;
        registers.set_result(0);
        let entropy = self.entropy.bytes(16);
        let entry = self
            .tracee()
            .replace_auxiliary_values(&registers, &entropy, self.owner)?;
        let link = PathBuf::from(format!("/proc/{}/exe", self.tracee().pid()));
        let (binary, elf) = (std::fs::read_link(&link)?, Elf::open(&link));
        self.newest_binary = self.overlay.guest_path(&binary);
        if self.newest_binary == binary {
            self.note_code(&binary);
        }
        self.current.1 = 0;
        let process = &mut self.processes[self.current.0];
        process.binary.clone_from(&self.newest_binary);
        process.is_go = elf.as_ref().is_some_and(|elf| elf.go_version().is_some());
        process.threads = vec![Thread::new(process.id, registers, mask)];
        (process.loaded, process.published, process.mapped) = (Some(process.id), None, None);
        process
            .pending
            .iter_mut()
            .for_each(|pending| pending.thread = None);
        process.attachments.clear();
        process.timers.retain(|id, _| *id == ALARM);
        for (_, descriptor) in process
            .descriptors
            .extract_if(.., |_, descriptor| descriptor.close_on_exec)
        {
            self.objects.release(descriptor.object);
        }
        // Go then waits for input in its poller. A read that blocks would need its monitor thread to hand the processor on.
        if self.process().is_go
            && let Ok(stdin) = self.object_mut(0)
            && stdin.kind.is_stdin()
        {
            stdin.flags |= libc::O_NONBLOCK;
        }
        self.release_parent(self.process().id);
        // Go uses no `rdrand`, and is spared the trap of `cpuid`, which doubles the cost of a stop in a virtual machine.
        self.process_mut().breakpoints.clear();
        if let Some(elf) = elf.filter(|_| !self.process().is_go) {
            self.process_mut().breakpoints = breakpoints_for(&link, &elf, entry)?;
            self.tracee().set_breakpoints(&self.process().breakpoints);
            self.tracee().trap_cpuid()?;
        }
        Ok(())
    }
}
