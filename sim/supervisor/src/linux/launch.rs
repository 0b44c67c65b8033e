//! Starts a process under ptrace and the filter.
//!
//! Safe Rust runs no code between `fork` and `exec`, and the caller's `main` is not ours. So a shell is started that waits on a
//! pipe. It is seized, and made to call what a launcher would. If the supervisor dies before that, the pipe ends and the shell exits.

use std::ffi::OsString;
use std::io::{PipeReader, PipeWriter};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Once;

use nix::libc;
use nix::sys::ptrace::{self, Options};
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use nix::unistd::Pid;

use super::failure::{Failure, Result};
use super::shortage::IS_ADDRESS_SPACE_LIMITED;
use super::tracee::{Stop, Tracee, bytes_of, lost};
use super::x86_64::filter::{ALWAYS, Filter};
use super::x86_64::{Registers, SCRATCH};
use crate::StartError;

/// The limit of the first thread's stack. The kernel places libraries by it, so it is the same everywhere.
pub(crate) const STACK_BYTES: u64 = 8 << 20;

pub(crate) const TRACING: Options = Options::PTRACE_O_EXITKILL
    .union(Options::PTRACE_O_TRACESECCOMP)
    .union(Options::PTRACE_O_TRACEEXEC)
    .union(Options::PTRACE_O_TRACEFORK);

/// The arguments of an `execve`.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Invocation {
    pub(crate) file: PathBuf,
    pub(crate) arguments: Vec<OsString>,
    pub(crate) environment: Vec<OsString>,
}

/// Starts the shell and stops it. Returns it with both ends of the pipe that is its stdin.
pub(crate) fn seize_shell() -> Result<(Tracee, PipeReader, PipeWriter), StartError> {
    raise_descriptor_limit();
    // The shell would inherit them, and fault in its loader.
    netsplit_raw::lift_traps();
    let no_shell = |error| StartError::System(format!("/bin/sh does not start: {error}"));
    let (reader, writer) = std::io::pipe().map_err(no_shell)?;
    let mut command = Command::new("/bin/sh");
    command
        .args(["-c", "read line"])
        .env_clear()
        .stdin(reader.try_clone().map_err(no_shell)?)
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    let pid = Pid::from_raw(command.spawn().map_err(no_shell)?.id() as i32);
    let tracee = Tracee::adopt(pid, Default::default());
    ptrace::seize(tracee.pid(), TRACING)
        .map_err(|errno| StartError::PtraceForbidden(errno.desc().to_owned()))?;
    ptrace::interrupt(tracee.pid()).map_err(lost)?;
    tracee.wait()?;
    Ok((tracee, reader, writer))
}

/// Starts a shell that removes all paths with this beginning when this process has ended, even by `kill -9`.
pub(crate) fn remove_after_exit(beginning: &Path) {
    netsplit_raw::lift_traps();
    let shell = Command::new("/bin/sh")
        .args(["-c", r#"read line; exec rm -rf -- "$0"*"#])
        .arg(beginning)
        .env_clear()
        .process_group(0)
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn();
    // Its stdin ends with this process. Without a shell no guest starts either.
    std::mem::forget(shell);
}

/// The supervisor holds the open files of all guests, and a sweep has more than the usual soft limit of 1024.
fn raise_descriptor_limit() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        if let Ok((soft, hard)) = getrlimit(Resource::RLIMIT_NOFILE) {
            let _ = setrlimit(Resource::RLIMIT_NOFILE, soft.max(hard.min(65_536)), hard);
        }
    });
}

/// Puts the shell into the state that every guest begins with. Returns its descriptor of a pipe without a reader.
pub(crate) fn confine(tracee: &Tracee, direct_stdin: bool) -> Result<u64> {
    let refused = |what: &str, failure: Failure| {
        Failure::Lost(format!("the kernel refused {what}: {}", failure.reason()))
    };
    let must = |what: &str, number: i64, arguments: &[u64]| {
        tracee
            .inject(number, arguments)
            .map_err(|failure| refused(what, failure))
    };
    tracee.add_pages()?;
    // Out of the terminal's reach, so that Ctrl-C goes to the supervisor alone.
    must("a new session", libc::SYS_setsid, &[])?;
    must(
        "to turn address randomisation off (in Docker, add `--security-opt seccomp=unconfined`)",
        libc::SYS_personality,
        &[libc::ADDR_NO_RANDOMIZE as u64],
    )?;
    for (resource, limit) in [(libc::RLIMIT_STACK, STACK_BYTES), (libc::RLIMIT_CORE, 0)] {
        tracee.write_words(SCRATCH, &[limit, limit])?;
        must(
            "a stack of 8 MiB (see `ulimit -Hs`)",
            libc::SYS_setrlimit,
            &[resource.into(), SCRATCH],
        )?;
    }
    // Blocked and ignored signals are inherited, from `nohup` or a shell's `&` for example.
    tracee.write_words(SCRATCH, &[0; 4])?;
    must(
        "a signal mask",
        libc::SYS_rt_sigprocmask,
        &[libc::SIG_SETMASK as u64, SCRATCH, 0, 8],
    )?;
    for signal in ignored_signals(tracee) {
        must(
            "a signal action",
            libc::SYS_rt_sigaction,
            &[signal, SCRATCH, 0, 8],
        )?;
    }
    must("a pipe", libc::SYS_pipe, &[SCRATCH])?;
    let (reader, writer) = (tracee.read_u32(SCRATCH)?, tracee.read_u32(SCRATCH + 4)?);
    must("to close a pipe", libc::SYS_close, &[reader.into()])?;
    tracee.arm_watchdog()?;
    must(
        "to trap rdtsc",
        libc::SYS_prctl,
        &[libc::PR_SET_TSC as u64, libc::PR_TSC_SIGSEGV as u64],
    )?;
    must(
        "no_new_privs",
        libc::SYS_prctl,
        &[libc::PR_SET_NO_NEW_PRIVS as u64, 1],
    )?;
    Filter::standard(direct_stdin)
        .install(tracee)
        .map_err(|failure| refused("a seccomp filter", failure))?;
    if *IS_ADDRESS_SPACE_LIMITED {
        Filter::trap(&[libc::SYS_mmap, libc::SYS_mremap], ALWAYS).install(tracee)?;
    }
    Ok(writer.into())
}

fn ignored_signals(tracee: &Tracee) -> impl Iterator<Item = u64> {
    let status =
        std::fs::read_to_string(format!("/proc/{}/status", tracee.pid())).unwrap_or_default();
    let set = status
        .lines()
        .find_map(|line| u64::from_str_radix(line.strip_prefix("SigIgn:")?.trim(), 16).ok())
        .unwrap_or(0);
    (1..=64).filter(move |signal| set >> (signal - 1) & 1 == 1)
}

impl Invocation {
    /// Lets the shell execute the program.
    pub(crate) fn execute(&self, tracee: &Tracee) -> Result<()> {
        let [_, arguments, environment] = self.place(tracee, &self.file)?;
        execute(tracee, &self.file, arguments, environment)
    }

    /// Writes the path of a file, the arguments and the environment into the shell's memory, and returns their addresses.
    pub(crate) fn place(&self, tracee: &Tracee, file: &Path) -> Result<[u64; 3]> {
        let strings = || self.arguments.iter().chain(&self.environment);
        let table_size = 8 * (strings().count() as u64 + 2);
        let mut text = [file.as_os_str().as_bytes(), &[0]].concat();
        let size = table_size
            + text.len() as u64
            + strings().map(|string| string.len() as u64 + 1).sum::<u64>();
        let (protection, flags) = (
            libc::PROT_READ | libc::PROT_WRITE,
            libc::MAP_PRIVATE | libc::MAP_ANONYMOUS,
        );
        let base = tracee.inject(
            libc::SYS_mmap,
            &[0, size, protection as u64, flags as u64, u64::MAX, 0],
        )?;
        let mut table = Vec::new();
        for list in [&self.arguments, &self.environment] {
            for string in list {
                table.push(base + table_size + text.len() as u64);
                text.extend(string.as_bytes().iter().chain(&[0]));
            }
            table.push(0);
        }
        tracee.write(base, &[bytes_of(&table), text].concat())?;
        Ok([
            base + table_size,
            base,
            base + 8 * (self.arguments.len() as u64 + 1),
        ])
    }
}

/// Lets a process call `execve`, with lists that are in its memory.
pub(crate) fn execute(
    tracee: &Tracee,
    file: &Path,
    arguments: u64,
    environment: u64,
) -> Result<()> {
    tracee.write_path(SCRATCH, file)?;
    match tracee.run_from(
        &Registers::for_injection(libc::SYS_execve, &[SCRATCH, arguments, environment]),
        None,
    )? {
        Stop::Executed => Ok(()),
        _ => tracee.result().map(drop).map_err(|failure| match failure {
            Failure::Errno(errno) => std::io::Error::from(errno).into(),
            lost => lost,
        }),
    }
}
