//! The process that traces the tests of this one. A process cannot trace its own threads.
//!
//! The watcher is this program once more. The `main` of a test belongs to its harness, and would run code of the user a second time. So the
//! watcher starts under ptrace, is sent to [`serve`] before `main` begins, and is then detached. It ends with its standard input.

use std::io::{self, BufRead, BufReader, Write};
use std::process::{Child, ChildStdin, ChildStdout};
use std::sync::atomic::AtomicBool;
use std::sync::{LazyLock, Mutex, PoisonError, mpsc};
use std::thread::{Builder, JoinHandle};
use std::{env, ptr};

use netsplit::SortedMap;
use netsplit_testbed::world::runtime::on_fresh_thread;
use nix::libc;
use nix::sys::ptrace::{self, Options};
use nix::sys::wait::WaitStatus;
use nix::unistd::{Pid, gettid};
use rustix::process::{self, PTracer};
use serde::{Deserialize, Serialize};

use super::detour::Detour;
use super::fresh_process::{Seized, id_of, on_tracing_thread};
use super::memory::{Mapping, Memory};
use super::tracee::{address_of, announce_runs};
use super::tracer::{self, Policy, Tracer};
use super::{Found, Kind};

/// A line to the watcher. It answers each with a line that holds a [`Found`].
#[derive(Serialize, Deserialize)]
enum Request {
    /// Follow this thread, and those that it starts.
    Watch(i32, Policy),
    /// That thread has ended.
    Collect(i32),
}

/// See [`super::watch`].
pub(super) fn watch<R: Send>(
    allowed: &[Kind],
    work: impl Fn(&AtomicBool) -> R + Sync,
) -> (R, Found) {
    announce_runs();
    let alarm = AtomicBool::new(false);
    let (thread, begun, result) = on_fresh_thread(|| {
        let policy = Policy {
            allowed: allowed.to_vec(),
            stops: true,
            alarm: Some(ptr::from_ref(&alarm).expose_provenance() as u64),
        };
        let thread = gettid().as_raw();
        let begun = ask(&Request::Watch(thread, policy));
        (thread, begun, on_fresh_thread(|| work(&alarm)))
    });
    match begun.unwatched {
        Some(_) => (result, begun),
        None => (result, ask(&Request::Collect(thread))),
    }
}

/// Asks the watcher of this process, which the first request starts.
fn ask(request: &Request) -> Found {
    static WATCHER: LazyLock<io::Result<Mutex<Watcher>>> =
        LazyLock::new(|| on_tracing_thread(Watcher::start).map(Mutex::new));
    let watcher = match &*WATCHER {
        Ok(watcher) => watcher,
        Err(error) => return Found::nothing(error),
    };
    let mut watcher = watcher.lock().unwrap_or_else(PoisonError::into_inner);
    let found = watcher.ask(request);
    found.unwrap_or_else(|error| Found::nothing(format!("the tracer has ended ({error})")))
}

struct Watcher {
    requests: ChildStdin,
    answers: BufReader<ChildStdout>,
}

impl Watcher {
    fn start() -> io::Result<Watcher> {
        // If the program should reach its `main` after all, it runs no test.
        let command = [env::current_exe()?.into(), "--help".into()];
        let (mut child, mut seized) = Seized::shell(&command, &[], Options::PTRACE_O_TRACESYSGOOD)?;
        let pipes = child.stdin.take().zip(child.stdout.take());
        let (mut requests, answers) = pipes.ok_or(io::ErrorKind::BrokenPipe)?;
        requests.write_all(b"\n")?;
        send_to_serve(&child, &mut seized)?;
        // Yama lets a process trace only its descendants. A kernel without it does not know this call.
        let id = process::Pid::from_child(&child);
        let _ = process::set_ptracer(PTracer::ProcessID(id));
        let answers = BufReader::new(answers);
        Ok(Watcher { requests, answers })
    }

    fn ask(&mut self, request: &Request) -> io::Result<Found> {
        send(&mut self.requests, request)?;
        let mut line = String::new();
        self.answers.read_line(&mut line)?;
        Ok(serde_json::from_str(&line)?)
    }
}

fn send(to: &mut impl Write, message: &impl Serialize) -> io::Result<()> {
    to.write_all((serde_json::to_string(message)? + "\n").as_bytes())?;
    to.flush()
}

/// Lets a seized shell become this program, and makes that call [`serve`] in place of `main`.
fn send_to_serve(child: &Child, seized: &mut Seized) -> io::Result<()> {
    let (id, mut is_program) = (id_of(child), false);
    let registers = loop {
        let mut signal = None;
        match tracer::wait()? {
            WaitStatus::PtraceEvent(.., event) => is_program |= event == libc::PTRACE_EVENT_EXEC,
            WaitStatus::Stopped(_, received) => signal = Some(received),
            WaitStatus::PtraceSyscall(_) => {
                // Rust's runtime ignores SIGPIPE right before `main`, when the C library is ready.
                let call = (libc::SYS_rt_sigaction as u64, libc::SIGPIPE as u64);
                let registers = tracer::before_call(id)?;
                if let Some(registers) = registers.filter(|it| (it.orig_rax, it.rdi) == call) {
                    break registers;
                }
            }
            _ => {
                seized.release();
                return Err(io::Error::other("this program does not start once more"));
            }
        }
        match is_program {
            true => ptrace::syscall(id, signal)?,
            false => ptrace::cont(id, signal)?,
        }
    };
    let address = Mapping::own(address_of(serve)).and_then(|here| {
        let there = Mapping::find(id, |it| it.source == here.source)?;
        Some(address_of(serve) - here.addresses.start + there.addresses.start)
    });
    let address = address.ok_or_else(|| io::Error::other("this program has been replaced"))?;
    Detour::begin((id, &Memory::of(id)?), registers, address, 0)?;
    ptrace::detach(id, None)?;
    seized.release();
    Ok(())
}

/// The `main` of the watcher.
extern "C" fn serve() {
    let mut tracers = SortedMap::new();
    let lines = io::stdin().lines().map_while(Result::ok);
    for request in lines.map_while(|line| serde_json::from_str(&line).ok()) {
        let found = match request {
            Request::Watch(thread, policy) => begin(Pid::from_raw(thread), policy).map(|tracer| {
                tracers.insert(thread, tracer);
                Found::default()
            }),
            Request::Collect(thread) => {
                let found = tracers.remove(&thread).and_then(|it| it.join().ok());
                found.ok_or_else(|| io::Error::other("the tracer has failed"))
            }
        };
        let _ = send(&mut io::stdout(), &found.unwrap_or_else(Found::nothing));
    }
    // The handlers of `exit` belong to a program that has not run.
    signal_hook::low_level::exit(0);
}

/// Starts the tracer of a thread, and waits until it has seized that.
fn begin(thread: Pid, policy: Policy) -> io::Result<JoinHandle<Found>> {
    let (tell, seized) = mpsc::channel();
    let tracer = Builder::new().spawn(move || {
        let mut tracer = Tracer::new(policy);
        let _ = tell.send(tracer::seize(thread, tracer::OPTIONS));
        if let Err(error) = tracer.follow(thread) {
            tracer.found.unwatched = Some(format!("the tracer has failed ({error})"));
        }
        tracer.found
    })?;
    seized.recv().map_err(io::Error::other)??;
    Ok(tracer)
}
