//! What the supervisor needs to know of a binary: its architecture, its loader, its code, and whether it is Go.

use std::ffi::OsStr;
use std::fs::File;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use nix::libc;

/// No table that is read here is longer in a sound file.
const LONGEST_TABLE: u64 = 1 << 20;

pub(crate) struct Elf {
    file: File,
    header: Vec<u8>,
}

/// A little-endian number of `size` bytes, or 0 beyond the end.
fn number(bytes: &[u8], offset: usize, size: usize) -> u64 {
    bytes
        .get(offset..offset + size)
        .unwrap_or_default()
        .iter()
        .rev()
        .fold(0, |value, byte| value << 8 | u64::from(*byte))
}

fn until_zero(bytes: &[u8]) -> &[u8] {
    bytes.split(|byte| *byte == 0).next().unwrap_or_default()
}

impl Elf {
    pub(crate) fn open(path: &Path) -> Option<Self> {
        let mut elf = Self {
            file: File::open(path).ok()?,
            header: Vec::new(),
        };
        elf.header = elf
            .read(0, 64)
            .filter(|header| header.starts_with(b"\x7fELF"))?;
        Some(elf)
    }

    fn read(&self, offset: u64, length: u64) -> Option<Vec<u8>> {
        let mut bytes = vec![0; length.min(LONGEST_TABLE) as usize];
        self.file.read_exact_at(&mut bytes, offset).ok()?;
        Some(bytes)
    }

    /// What the binary is built for, unless that is Linux on x86-64.
    pub(crate) fn foreign_architecture(&self) -> Option<String> {
        let name = match (
            number(&self.header, 18, 2) as u16,
            self.header[libc::EI_CLASS],
            self.header[libc::EI_OSABI],
        ) {
            (_, _, libc::ELFOSABI_FREEBSD) => "FreeBSD",
            (libc::EM_X86_64, libc::ELFCLASS64, _) => return None,
            (libc::EM_X86_64 | libc::EM_386, ..) => "32-bit x86",
            (libc::EM_AARCH64, ..) => "64-bit Arm",
            (libc::EM_ARM, ..) => "32-bit Arm",
            (libc::EM_RISCV, ..) => "RISC-V",
            (machine, ..) => return Some(format!("another processor (ELF machine {machine})")),
        };
        Some(name.to_owned())
    }

    fn segments(&self) -> Option<Vec<u8>> {
        self.read(
            number(&self.header, 32, 8),
            56 * number(&self.header, 56, 2),
        )
    }

    /// The executable segments, each with its address counted from the entry point.
    pub(crate) fn code(&self) -> Vec<(u64, Vec<u8>)> {
        let file_size = self.file.metadata().map_or(0, |it| it.len());
        let is_code = |segment: &&[u8]| {
            number(segment, 0, 4) == u64::from(libc::PT_LOAD)
                && number(segment, 4, 4) & u64::from(libc::PF_X) != 0
        };
        let load = |segment: &[u8]| {
            let mut bytes = vec![0; number(segment, 32, 8).min(file_size) as usize];
            (self.file.read_exact_at(&mut bytes, number(segment, 8, 8))).ok()?;
            let entry = number(&self.header, 24, 8);
            Some((number(segment, 16, 8).wrapping_sub(entry), bytes))
        };
        let segments = self.segments().unwrap_or_default();
        segments
            .chunks(56)
            .filter(is_code)
            .filter_map(load)
            .collect()
    }

    /// The dynamic loader that the binary asks for.
    pub(crate) fn loader(&self) -> Option<PathBuf> {
        let segments = self.segments()?;
        let segment = segments
            .chunks(56)
            .find(|segment| number(segment, 0, 4) == u64::from(libc::PT_INTERP))?;
        let name = self.read(number(segment, 8, 8), number(segment, 32, 8))?;
        Some(OsStr::from_bytes(until_zero(&name)).into())
    }

    /// The release of Go that built the binary, if Go did.
    pub(crate) fn go_version(&self) -> Option<String> {
        let sections = self.read(
            number(&self.header, 40, 8),
            64 * number(&self.header, 60, 2),
        )?;
        let contents = |section: &[u8]| self.read(number(section, 24, 8), number(section, 32, 8));
        let names = contents(
            sections
                .chunks(64)
                .nth(number(&self.header, 62, 2) as usize)?,
        )?;
        let name = |section: &[u8]| names.get(number(section, 0, 4) as usize..).map(until_zero);
        let info = contents(
            sections
                .chunks(64)
                .find(|section| name(section) == Some(b".go.buildinfo"))?,
        )?;
        // Since Go 1.18 the version follows a header of 32 bytes, with its length in front.
        let version = info
            .get(33..33 + number(&info, 32, 1) as usize)
            .filter(|version| version.starts_with(b"go"));
        Some(version.map_or("go".into(), |version| {
            String::from_utf8_lossy(version).into_owned()
        }))
    }
}
