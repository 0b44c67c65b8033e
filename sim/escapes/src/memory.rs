//! The memory of a traced process.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;

use nix::unistd::Pid;
use object::read::elf::ElfFile64;
use object::{Endianness, Object as _, ObjectSymbol as _};

pub(super) struct Memory(File);

impl Memory {
    pub(super) fn of(thread: Pid) -> io::Result<Memory> {
        let path = format!("/proc/{thread}/mem");
        let file = OpenOptions::new().read(true).write(true).open(&path);
        let file = file.map_err(|error| io::Error::other(format!("{path}: {error}")))?;
        Ok(Memory(file))
    }

    /// The bytes at an address, if they are mapped.
    pub(super) fn read<const N: usize>(&self, address: u64) -> Option<[u8; N]> {
        let mut bytes = [0; N];
        self.0.read_exact_at(&mut bytes, address).ok()?;
        Some(bytes)
    }

    /// The start of the C string at an address, unless it is empty.
    pub(super) fn text(&self, address: u64) -> Option<String> {
        // A read stops short at the end of a mapping.
        let mut bytes = [0; 512];
        let length = self.0.read_at(&mut bytes, address).ok()?;
        let text = bytes[..length].split(|byte| *byte == 0).next()?;
        (!text.is_empty()).then(|| String::from_utf8_lossy(text).into_owned())
    }

    pub(super) fn write(&self, address: u64, bytes: &[u8]) -> io::Result<()> {
        self.0.write_all_at(bytes, address)
    }
}

/// A line of `/proc/PID/maps`.
pub(super) struct Mapping {
    pub(super) addresses: Range<u64>,
    /// Permissions, offset, device, inode and name: equal in two processes that map the same part of one file.
    pub(super) source: String,
}

impl Mapping {
    /// The first mapping of a process that is wanted.
    pub(super) fn find(thread: Pid, is_wanted: impl Fn(&Mapping) -> bool) -> Option<Mapping> {
        let parse = |line: &str| {
            let (addresses, source) = line.split_once(' ')?;
            let (start, end) = addresses.split_once('-')?;
            let number = |text| u64::from_str_radix(text, 16).ok();
            Some(Mapping {
                addresses: number(start)?..number(end)?,
                source: Vec::from_iter(source.split_whitespace()).join(" "),
            })
        };
        let maps = fs::read(format!("/proc/{thread}/maps")).ok()?;
        let maps = String::from_utf8_lossy(&maps);
        maps.lines().filter_map(parse).find(is_wanted)
    }

    /// The mapping of this process that has an address.
    pub(super) fn own(address: u64) -> Option<Mapping> {
        Mapping::find(Pid::this(), |it| it.addresses.contains(&address))
    }
}

/// The vDSO: functions of the kernel that answer without a system call.
#[derive(Default)]
pub(super) struct Vdso {
    pub(super) addresses: Range<u64>,
    /// The start of each function, with the number of the system call that it stands for.
    pub(super) functions: Vec<(u64, i64)>,
}

impl Vdso {
    /// Finds those of the functions, given by name and system call, that the process has.
    pub(super) fn of(thread: Pid, memory: &Memory, wanted: &[(&str, i64)]) -> io::Result<Vdso> {
        let Some(Mapping { addresses, .. }) =
            Mapping::find(thread, |it| it.source.ends_with(" [vdso]"))
        else {
            return Ok(Vdso::default());
        };
        let mut image = vec![0; (addresses.end - addresses.start) as usize];
        memory.0.read_exact_at(&mut image, addresses.start)?;
        let file = ElfFile64::<Endianness>::parse(&image[..]);
        let file = file.map_err(|error| io::Error::other(format!("the vDSO: {error}")))?;
        let function = |&(name, number): &(&str, i64)| {
            let symbol = file.dynamic_symbols().find(|it| it.name() == Ok(name))?;
            Some((addresses.start + symbol.address(), number))
        };
        let functions = wanted.iter().filter_map(function).collect();
        Ok(Vdso {
            addresses,
            functions,
        })
    }
}
