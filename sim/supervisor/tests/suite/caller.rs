//! Makes any system call on the kernel and in a guest, also those that the probe cannot make in safe Rust.
//!
//! The program reads the registers of a call from stdin, makes it, and writes its result to stdout. Its memory is filled and read by
//! calls of `read` and `write`.

#![expect(clippy::unwrap_used, reason = "a test fails by a panic")]

use std::fmt::Debug;
use std::io::{Read, Write};
use std::process::{Child, Command, Stdio};

use netsplit_supervisor::{Guest, Program, Start};
use nix::libc::{self, SYS_chdir, SYS_mmap, SYS_open, SYS_read, SYS_write};

use crate::mapping::executable;
use crate::support::{Folder, clock, start};

/// The memory that holds the arguments.
const MEMORY: i64 = 0x1000_0000;
const PAGE: i64 = 4096;

#[rustfmt::skip]
const CODE: &[&[u8]] = &[
    b"\x48\x83\xec\x38\x48\x89\xe6",         // sub rsp, 56; mov rsi, rsp
    b"\x31\xc0\x31\xff\xba\x38\0\0\0\x0f\x05", // read(0, rsp, 56)
    b"\x83\xf8\x38\x74\x07",                 // if that has not returned 56:
    b"\xb8\x3c\0\0\0\x0f\x05",               //   exit(0)
    b"\x58\x5f\x5e\x5a\x41\x5a\x41\x58\x41\x59", // pop rax, rdi, rsi, rdx, r10, r8 and r9
    b"\x0f\x05\x50\x48\x89\xe6",             // syscall; push rax; mov rsi, rsp
    b"\xb8\x01\0\0\0\x89\xc7\xba\x08\0\0\0\x0f\x05", // write(1, rsp, 8)
    b"\x58",                                 // pop rax
];

enum Side {
    Kernel(Child),
    Guest(Guest),
}

pub(crate) struct Caller {
    side: Side,
    /// The time of a guest.
    pub(crate) now: u64,
    free: i64,
    /// What must be the same on both sides.
    noted: Vec<String>,
}

fn program(folder: &Folder) -> std::path::PathBuf {
    let mut code = CODE.concat();
    // A jump to the beginning.
    code.extend([0xeb, (code.len() as u8 + 2).wrapping_neg()]);
    folder.executable("caller", &executable(code))
}

impl Caller {
    fn new(side: Side, folder: &Folder) -> Self {
        let mut caller = Self {
            side,
            now: 0,
            free: MEMORY,
            noted: Vec::new(),
        };
        let flags = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_FIXED;
        caller.call(SYS_mmap, &[MEMORY, 1 << 28, 3, flags.into(), -1, 0]);
        let path = caller.put(folder.text().as_bytes());
        caller.call(SYS_chdir, &[path]);
        caller
    }

    pub(crate) fn in_guest(folder: &Folder, start: &Start) -> Self {
        let program = Program::new(program(folder), [""; 0], "/").unwrap();
        Self::new(Side::Guest(Guest::start(&program, start).unwrap()), folder)
    }

    pub(crate) fn guest(&mut self) -> &mut Guest {
        match &mut self.side {
            Side::Guest(guest) => guest,
            Side::Kernel(_) => unreachable!("it runs on the kernel"),
        }
    }

    fn send(&mut self, bytes: &[u8]) {
        match &mut self.side {
            Side::Kernel(child) => child.stdin.as_mut().unwrap().write_all(bytes).unwrap(),
            Side::Guest(guest) => guest.feed(bytes),
        }
    }

    fn receive(&mut self, length: usize) -> Vec<u8> {
        let mut bytes = Vec::new();
        match &mut self.side {
            Side::Kernel(child) => {
                let stdout = child.stdout.as_mut().unwrap();
                stdout.take(length as u64).read_to_end(&mut bytes).unwrap();
            }
            Side::Guest(guest) => loop {
                let deadline = guest.step(clock(self.now)).deadline_ns;
                bytes.extend(guest.take_stdout());
                if bytes.len() >= length {
                    break;
                }
                self.now = deadline.expect("the call waits for ever");
            },
        }
        bytes
    }

    fn begin(&mut self, number: i64, arguments: &[i64]) {
        let words = [&[number], arguments, &[0; 6]].concat();
        self.send(&bytes_of(&words[..7]));
    }

    fn result(&mut self) -> i64 {
        i64::from_le_bytes(self.receive(8).try_into().unwrap())
    }

    /// Makes a call whose result may differ between the sides.
    pub(crate) fn call(&mut self, number: i64, arguments: &[i64]) -> i64 {
        self.begin(number, arguments);
        self.result()
    }

    /// Makes a call whose result must not differ.
    #[track_caller]
    pub(crate) fn check(&mut self, number: i64, arguments: &[i64]) -> i64 {
        let result = self.call(number, arguments);
        self.note(result);
        result
    }

    #[track_caller]
    pub(crate) fn note(&mut self, value: impl Debug) {
        let place = std::panic::Location::caller();
        self.noted.push(format!("{place}: {value:?}"));
    }

    /// The address of so many zeros, which begin with a page and are followed by a further zero.
    pub(crate) fn room(&mut self, length: i64) -> i64 {
        let next = self.free + (length / PAGE + 1) * PAGE;
        std::mem::replace(&mut self.free, next)
    }

    /// The address of a copy of these bytes.
    pub(crate) fn put(&mut self, bytes: &[u8]) -> i64 {
        let (address, length) = (self.room(bytes.len() as i64), bytes.len() as i64);
        self.begin(SYS_read, &[0, address, length]);
        self.send(bytes);
        assert_eq!(self.result(), length);
        address
    }

    pub(crate) fn put_words(&mut self, words: &[i64]) -> i64 {
        self.put(&bytes_of(words))
    }

    pub(crate) fn get(&mut self, address: i64, length: i64) -> Vec<u8> {
        self.begin(SYS_write, &[1, address, length]);
        self.receive(length as usize + 8)[..length as usize].to_vec()
    }

    pub(crate) fn words(&mut self, address: i64, count: i64) -> Vec<i64> {
        let bytes = self.get(address, 8 * count);
        bytes
            .as_chunks()
            .0
            .iter()
            .map(|word| i64::from_le_bytes(*word))
            .collect()
    }

    pub(crate) fn open(&mut self, path: &str, flags: i32) -> i64 {
        let path = self.put(path.as_bytes());
        self.call(SYS_open, &[path, flags.into(), 0o666])
    }

    /// The reading and the writing end of a new pipe.
    pub(crate) fn pipe(&mut self, flags: i32) -> [i64; 2] {
        let ends = self.room(8);
        self.check(libc::SYS_pipe2, &[ends, flags.into()]);
        let ends = self.words(ends, 1)[0];
        [ends & 0xffff, ends >> 32]
    }

    #[track_caller]
    pub(crate) fn write(&mut self, descriptor: i64, bytes: &[u8]) -> i64 {
        let address = self.put(bytes);
        self.check(SYS_write, &[descriptor, address, bytes.len() as i64])
    }

    #[track_caller]
    pub(crate) fn read(&mut self, descriptor: i64, most: i64) -> Vec<u8> {
        let address = self.room(most);
        let length = self.check(SYS_read, &[descriptor, address, most]);
        let bytes = self.get(address, length.max(0));
        self.note(bytes.escape_ascii().to_string());
        bytes
    }

    /// Notes the events that a descriptor has.
    #[track_caller]
    pub(crate) fn poll(&mut self, descriptor: i64) {
        let entry = self.put_words(&[descriptor | i64::from(libc::POLLIN | libc::POLLOUT) << 32]);
        self.call(libc::SYS_poll, &[entry, 1, 0]);
        let events = self.words(entry, 1)[0] >> 48;
        self.note(events);
    }
}

impl Drop for Caller {
    fn drop(&mut self) {
        if let Side::Kernel(child) = &mut self.side {
            let _ = child.kill().and_then(|()| child.wait());
        }
    }
}

fn bytes_of(words: &[i64]) -> Vec<u8> {
    words.iter().flat_map(|word| word.to_le_bytes()).collect()
}

/// Requires that `calls` note the same in a guest and on the kernel.
pub(crate) fn compare(calls: impl Fn(&mut Caller)) {
    // The guest sees the real folder, so it finishes before the kernel changes that.
    let folder = Folder::new();
    let mut simulated = Caller::in_guest(&folder, &start(0));
    calls(&mut simulated);
    assert_eq!(simulated.guest().report().unsupported_calls, [].into());
    let mut command = Command::new(folder.0.join("caller"));
    let child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
    let mut real = Caller::new(Side::Kernel(child.unwrap()), &folder);
    calls(&mut real);
    let pairs = real.noted.iter().zip(&simulated.noted);
    let differences = Vec::from_iter(pairs.filter(|(real, simulated)| real != simulated));
    assert!(
        differences.is_empty(),
        "the kernel, then the guest: {differences:#?}"
    );
    assert_eq!(real.noted.len(), simulated.noted.len());
}
