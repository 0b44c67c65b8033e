//! Starts a process under ptrace.
//!
//! Safe Rust runs no code between `fork` and `exec`. So a shell waits for a line of input until it is seized, and then becomes the
//! program.

use std::ffi::OsString;
use std::io::{self, Read, Write};
use std::os::unix::process::ExitStatusExt;
use std::process::{Child, Command, ExitStatus, Output, Stdio};
use std::thread::{self, Builder};

use nix::sys::ptrace::Options;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::tracer::{self, Policy, Tracer};
use super::{Found, Guard};

/// A seized process. If it is dropped before it is released, it is killed.
pub(super) struct Seized(Option<Pid>);

impl Seized {
    /// Starts a shell that becomes this command when it has read a line.
    pub(super) fn shell(
        command: &[OsString],
        unset: &[&str],
        options: Options,
    ) -> io::Result<(Child, Seized)> {
        let mut shell = Command::new("/bin/sh");
        for name in unset {
            shell.env_remove(name);
        }
        let mut child = shell
            .args(["-c", "read -r _ && exec \"$0\" \"$@\""])
            .args(command)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .map_err(|error| io::Error::other(format!("/bin/sh does not start: {error}")))?;
        let id = id_of(&child);
        let options = options | Options::PTRACE_O_EXITKILL | Options::PTRACE_O_TRACEEXEC;
        if let Err(error) = tracer::seize(id, options) {
            // This closes its input, so the shell exits.
            child.wait()?;
            return Err(error);
        }
        Ok((child, Seized(Some(id))))
    }

    /// Leaves a process alone that is detached or reaped. The id of the latter may belong to a stranger.
    pub(super) fn release(&mut self) {
        self.0 = None;
    }
}

impl Drop for Seized {
    fn drop(&mut self) {
        if let Some(id) = self.0 {
            let _ = kill(id, Signal::SIGKILL);
            while tracer::wait().is_ok() {}
        }
    }
}

pub(super) fn id_of(child: &Child) -> Pid {
    Pid::from_raw(child.id() as i32)
}

/// Does work on a new thread. Without other children, that can wait for any of its own.
pub(super) fn on_tracing_thread<T: Send>(
    work: impl FnOnce() -> io::Result<T> + Send,
) -> io::Result<T> {
    thread::scope(|scope| joined(Builder::new().spawn_scoped(scope, work)?))
}

fn joined<T>(thread: thread::ScopedJoinHandle<'_, io::Result<T>>) -> io::Result<T> {
    let result = thread.join();
    result.unwrap_or_else(|_| Err(io::Error::other("a thread of the tracer has failed")))
}

fn all_of(pipe: Option<impl Read>) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    pipe.map(|mut it| it.read_to_end(&mut bytes)).transpose()?;
    Ok(bytes)
}

/// See [`super::trace`].
pub(super) fn trace(
    (command, unset): (&[OsString], &str),
    input: &[u8],
    guard: Guard<'_>,
) -> io::Result<(Output, Found)> {
    let (mut child, process) = Seized::shell(command, &[unset], tracer::OPTIONS)?;
    let (stdin, stdout, stderr) = (child.stdin.take(), child.stdout.take(), child.stderr.take());
    thread::scope(|scope| {
        // It is dropped before the scope waits for the threads, whose pipes then end.
        let mut process = process;
        // A process that ends without reading says why by itself.
        let feed = || stdin.map(|mut pipe| pipe.write_all(&[b"\n", input].concat()));
        Builder::new().spawn_scoped(scope, feed)?;
        let stdout = Builder::new().spawn_scoped(scope, || all_of(stdout))?;
        let stderr = Builder::new().spawn_scoped(scope, || all_of(stderr))?;
        let mut tracer = Tracer::new(Policy {
            allowed: guard.allowed().to_vec(),
            stops: matches!(guard, Guard::Stops(_)),
            alarm: None,
        });
        let status = ExitStatus::from_raw(tracer.follow(id_of(&child))?);
        process.release();
        if !tracer.has_seen_a_run {
            return Err(io::Error::other("the fresh process has announced no run"));
        }
        let output = Output {
            status,
            stdout: joined(stdout)?,
            stderr: joined(stderr)?,
        };
        Ok((output, tracer.found))
    })
}
