//! Answers system calls inside the guest's process, where a call is a jump and not a stop.
//!
//! No call is written twice: the supervisor's own code goes on in that process, with its stack and heap in shared memory. It goes home
//! for files, for ptrace and at the end of a step, which costs one stop. A guest cannot tell, so when to begin is only a matter of speed.

use std::cell::{Cell, Ref, RefCell};
use std::fs::File;
use std::io::Write;
use std::os::unix::fs::FileExt;
use std::sync::LazyLock;

use netsplit_raw::{Calls, Host, NEVER, Ran};
use nix::errno::Errno;
use nix::libc;
use nix::sys::memfd::{MFdFlags, memfd_create};
use nix::sys::ptrace::{self, Options};
use nix::unistd::Pid;

use super::Machine;
use super::calls::{ROWS, Treatment};
use super::failure::{Failure, Result};
use super::launch::TRACING;
use super::mappings::{self, Mapping};
use super::tracee::{Stop, Tracee, lost};
use super::x86_64::{SYS_CLOCK_POLLED, Sites, VISITOR};

/// The stops after which a program is worth the preparation, which costs about as much as fifty.
const PATIENCE: u32 = 100;

/// The calls that the filter would stop at, for a guest without and with a direct stdin.
static CALLS: [Calls; 2] = [calls(false), calls(true)];

const fn calls(direct_stdin: bool) -> Calls {
    let (mut all, mut rest) = ([NEVER; 1024], ROWS);
    all[SYS_CLOCK_POLLED as usize] = 0;
    while let [row, later @ ..] = rest {
        let (mut least, mut exceptions) = (0, row.exceptions);
        while let [(condition, treatment), others @ ..] = exceptions {
            least = match (condition.standard_descriptor(), treatment) {
                (_, Treatment::PassIfDirectStdin) if !direct_stdin => least,
                (Some(_), _) if least < NEVER => 3,
                _ => NEVER,
            };
            exceptions = others;
        }
        if let Treatment::Handle(_) = row.treatment {
            all[row.number as usize] = least;
        }
        rest = later;
    }
    all
}

/// What a process has for visits. An `execve` ends it.
#[derive(Default)]
pub(crate) struct Hosting {
    host: RefCell<Option<Box<Host>>>,
    /// The stops until it becomes a host. With 0 it never does.
    patience: Cell<u32>,
    pub(super) sites: RefCell<Sites>,
}

impl Hosting {
    /// That of a copy. One that shares the memory changes nothing in it.
    pub(super) fn forked(&self, pid: Pid, shares_memory: bool) -> Self {
        let host = self.host.borrow();
        Self {
            host: (host.as_ref().and_then(|it| it.forked(pid.as_raw()))).into(),
            patience: Cell::new(self.patience.get() * u32::from(!shares_memory)),
            sites: self.sites.borrow().forked(shares_memory).into(),
        }
    }

    /// Begins anew with another program.
    pub(super) fn reset(&self, is_allowed: bool) {
        self.host.take();
        self.sites.take();
        self.patience.set(PATIENCE * u32::from(is_allowed));
    }

    #[inline]
    pub(super) fn host(&self) -> Option<Ref<'_, Host>> {
        Ref::filter_map(self.host.borrow(), |it| it.as_deref()).ok()
    }
}

/// The constant parts of this program and of its C library: files, each with the mappings of it.
type Image = [(File, Vec<Mapping>); 2];

static IMAGE: LazyLock<Option<Image>> = LazyLock::new(|| image().ok()?);

/// What the loader has written, and all of the library, is copied. Variables of the program stay out, so that a use of them faults.
fn image() -> Result<Option<Image>> {
    let all = mappings::of("self")?;
    let object_at = |address: u64| {
        let file = all.iter().find(|it| it.addresses.contains(&address));
        let is_same = move |it: &&Mapping| file.is_some_and(|file| file.path == it.path);
        Vec::from_iter(all.iter().filter(is_same).cloned())
    };
    let [mut program, library] =
        [image as *const (), libc::memcpy as *const ()].map(|it| object_at(it as u64));
    let mut copied = Vec::from_iter(library.into_iter().filter(|it| !program.contains(it)));
    // `memcpy` has its thresholds among the variables that begin as zeros, which follow the file.
    let end = copied.last().map(|it| it.addresses.end);
    let zeros = all
        .iter()
        .find(|it| Some(it.addresses.start) == end && it.real_inode == 0);
    copied.extend(zeros.map(|it| Mapping {
        addresses: it.addresses.start..it.addresses.end.min(it.addresses.start + (1 << 20)),
        ..it.clone()
    }));
    let variables = program.iter().position(|it| it.is_writable);
    program.truncate(variables.unwrap_or(0));
    copied.extend(program.pop());
    copied.retain(|it| it.is_readable);
    let is_apart = |it: &Mapping| VISITOR.contains(&it.addresses.start);
    if program.is_empty() || !program.iter().chain(&copied).all(is_apart) {
        return Ok(None);
    }
    let memory = File::open("/proc/self/mem")?;
    let mut copy = File::from(memfd_create("visitor", MFdFlags::MFD_CLOEXEC)?);
    for mapping in &mut copied {
        let mut bytes = vec![0; mapping.length() as usize];
        memory.read_exact_at(&mut bytes, mapping.addresses.start)?;
        mapping.offset = copy.metadata()?.len();
        copy.write_all(&bytes)?;
    }
    Ok(Some([
        (File::open("/proc/self/exe")?, program),
        (copy, copied),
    ]))
}

impl Tracee {
    /// Makes the process a host, if this program and the machine allow it.
    fn prepare_visits(&self) -> Result<()> {
        let (Some(host), Some((area, addresses))) = (
            Host::new(self.pid().as_raw()),
            netsplit_raw::shared_memory(),
        ) else {
            return Ok(());
        };
        let Some(image) = &*IMAGE else {
            return Ok(());
        };
        let shared = Mapping::shared(addresses);
        self.map_again(area, [&shared])?;
        for (file, parts) in image {
            let constant = |it: &Mapping| Mapping {
                is_writable: false,
                ..it.clone()
            };
            self.map_again(file, &Vec::from_iter(parts.iter().map(constant)))?;
        }
        ptrace::setoptions(self.pid(), TRACING | Options::PTRACE_O_TRACEEXIT).map_err(lost)?;
        self.hosting().host.replace(Some(host));
        Ok(())
    }
}

impl Machine {
    /// Moves the supervisor into the current process, if that is a host.
    #[inline]
    pub(super) fn visit(&self) {
        let host = self.tracee().hosting().host();
        if host.as_ref().is_some_and(|it| it.is_visited()) {
            return;
        }
        netsplit_raw::go_home();
        // The pin lifts them when the last guest of this thread has gone.
        if self.pin.is_some() {
            netsplit_raw::set_traps(!self.process().is_go);
        }
        host.inspect(|it| it.visit());
    }

    /// Runs the current thread. Without a stop it has made a call, whose registers it has.
    #[inline]
    pub(super) fn run_thread(&mut self) -> Result<Option<Stop>> {
        let calls = &CALLS[usize::from(self.direct_stdin.is_some())];
        let process = &mut self.processes[self.current.0];
        let (tracee, thread) = (&process.tracee, &mut process.threads[self.current.1]);
        let Some(host) = tracee.hosting().host() else {
            tracee.set_registers(&thread.registers)?;
            return tracee.resume(None).map(Some);
        };
        match thread.registers.run_in(&host, calls) {
            Ran::Called => Ok(None),
            Ran::Stopped(status) => Ok(Some(Stop::of(status))),
            Ran::Gone => Err(lost(Errno::ESRCH)),
        }
    }

    /// Counts a real stop of the current thread at a call, and spares it further ones where that pays.
    pub(super) fn learn_from_stop(&self) -> Result<()> {
        let (tracee, registers) = (self.tracee(), &self.thread().registers);
        let Hosting { patience, .. } = tracee.hosting();
        let answers = CALLS[0].get(registers.call().number as usize);
        let result = match patience.replace(patience.get().saturating_sub(1)) {
            1 => tracee.prepare_visits(),
            0 if tracee.hosting().host().is_some() && answers.is_some_and(|it| *it < NEVER) => {
                tracee.count_site(registers.instruction_pointer(), self.process().is_go)
            }
            _ => Ok(()),
        };
        match result {
            Err(Failure::Errno(_)) => Ok(()),
            result => result,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn visitor_answers_no_call_that_the_filter_decides() {
        let least = |direct: usize, number: i64| CALLS[direct][number as usize];
        assert_eq!([0, 1].map(|it| least(it, libc::SYS_read)), [0, 3]);
        assert_eq!(least(0, libc::SYS_write), 3);
        assert_eq!(least(0, libc::SYS_futex), 0);
        for number in [
            libc::SYS_mmap,
            libc::SYS_munmap,
            libc::SYS_prctl,
            libc::SYS_rseq,
        ] {
            assert_eq!(least(0, number), NEVER);
        }
    }
}
