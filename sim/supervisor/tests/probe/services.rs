//! What servers ask of the kernel beyond files and sockets.

#![expect(
    clippy::disallowed_methods,
    reason = "a guest uses the clock that the supervisor simulates"
)]

use std::fs::{self, File};
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::fd::AsFd;
use std::os::unix::fs::FileExt;
use std::thread;
use std::time::Duration;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::inotify::{AddWatchFlags, InitFlags, Inotify};
use nix::sys::memfd::{MFdFlags, memfd_create};
use nix::sys::prctl::set_pdeathsig;
use nix::sys::signal::Signal;
use rustix::time::{ClockId, clock_gettime};

type Result = std::result::Result<(), Box<dyn std::error::Error>>;

pub(crate) fn run(behaviour: &str) -> Result {
    match behaviour {
        "watch" => watch()?,
        "memory_file" => {
            let create = || memfd_create("a", MFdFlags::empty()).map(File::from);
            let (mut one, other) = (create()?, create()?);
            one.write_all(b"xyz")?;
            let mut bytes = [0; 2];
            one.read_exact_at(&mut bytes, 1)?;
            println!("{} {}", str::from_utf8(&bytes)?, other.metadata()?.len());
        }
        "processor_time" => {
            let used = || clock_gettime(ClockId::ThreadCPUTime).tv_nsec;
            let begun = used();
            while used() < begun + 3_000_000 {}
            println!("{}", clock_gettime(ClockId::ProcessCPUTime).tv_sec == 0);
        }
        "entropy" => println!(
            "{} {}",
            is_x86_feature_detected!("rdrand"),
            is_x86_feature_detected!("rdseed")
        ),
        "orphan" => {
            set_pdeathsig(Signal::SIGKILL)?;
            thread::sleep(Duration::from_secs(10));
            println!("outlived its parent");
        }
        _ => return Err("unknown behaviour".into()),
    }
    Ok(())
}

fn watch() -> Result {
    fs::create_dir("/watched")?;
    let inotify = Inotify::init(InitFlags::IN_NONBLOCK)?;
    inotify.add_watch("/watched", AddWatchFlags::IN_ALL_EVENTS)?;
    fs::write("/watched/a", "text")?;
    fs::write("/elsewhere", "text")?;
    fs::rename("/watched/a", "/watched/b")?;
    fs::remove_file("/watched/b")?;
    fs::remove_dir("/watched")?;
    // These are more than one read takes.
    let other = Inotify::init(InitFlags::IN_NONBLOCK)?;
    other.add_watch("/", AddWatchFlags::IN_CREATE)?;
    (0..100).try_for_each(|number| fs::write(format!("/{number:020}"), ""))?;
    for event in inotify.read_events()? {
        let name = event.name.unwrap_or_default();
        print!("{:x}{} ", event.mask.bits(), name.display());
    }
    println!(
        "{}",
        other.read_events()?.len() + other.read_events()?.len()
    );
    Ok(())
}

/// Lets each of its threads wait for ever, in another way.
pub(crate) fn hang() -> Result {
    let [_served, accepting, polled] =
        [80, 81, 82].map(|port| TcpListener::bind(("0.0.0.0", port)));
    let (accepting, polled, (pipe, _writer)) = (accepting?, polled?, std::io::pipe()?);
    for _ in 0..3 {
        thread::spawn(thread::park);
    }
    thread::spawn(move || accepting.accept());
    thread::spawn(|| TcpStream::connect("10.1.0.2:80"));
    thread::spawn(move || {
        let watched = [pipe.as_fd(), polled.as_fd()];
        let mut watched = watched.map(|descriptor| PollFd::new(descriptor, PollFlags::POLLIN));
        poll(&mut watched, PollTimeout::NONE)
    });
    Ok(TcpStream::connect("127.0.0.1:80")?.read_exact(&mut [0])?)
}
