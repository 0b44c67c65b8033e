//! What the supervisor needs to know of a binary: its architecture, its loader, its code, and whether it is Go.

use std::ffi::OsStr;
use std::fs::File;
use std::ops::Range;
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

/// An executable segment.
pub(crate) struct Code {
    pub(crate) address: u64,
    /// Where it begins in the file.
    pub(crate) offset: u64,
    pub(crate) bytes: Vec<u8>,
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
        Self::of(File::open(path).ok()?)
    }

    pub(crate) fn of(file: File) -> Option<Self> {
        let mut elf = Self {
            file,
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

    pub(crate) fn file(&self) -> &File {
        &self.file
    }

    pub(crate) fn entry(&self) -> u64 {
        number(&self.header, 24, 8)
    }

    /// The headers of the segments of this type.
    fn segments_of(&self, kind: u32) -> Vec<[u8; 56]> {
        let all = self.segments().unwrap_or_default();
        let all = all.as_chunks::<56>().0.iter().copied();
        all.filter(|segment| number(segment, 0, 4) == u64::from(kind))
            .collect()
    }

    pub(crate) fn code(&self) -> Vec<Code> {
        let file_size = self.file.metadata().map_or(0, |it| it.len());
        let is_code = |segment: &[u8; 56]| number(segment, 4, 4) & u64::from(libc::PF_X) != 0;
        let load = |segment: [u8; 56]| {
            let (address, offset) = (number(&segment, 16, 8), number(&segment, 8, 8));
            let mut bytes = vec![0; number(&segment, 32, 8).min(file_size) as usize];
            self.file.read_exact_at(&mut bytes, offset).ok()?;
            Some(Code {
                address,
                offset,
                bytes,
            })
        };
        let all = self.segments_of(libc::PT_LOAD).into_iter();
        all.filter(is_code).filter_map(load).collect()
    }

    /// The addresses of the function around an address, by the tables for unwinding in the encoding that linkers write.
    pub(crate) fn function_at(&self, address: u64) -> Option<Range<u64>> {
        let loaded = self.segments_of(libc::PT_LOAD);
        // The number of four bytes with a sign at an address.
        let word = |address: u64| {
            let inside = |segment| address.wrapping_sub(number(segment, 16, 8));
            let segment = loaded
                .iter()
                .find(|it| inside(&it[..]) < number(*it, 32, 8))?;
            let bytes = self.read(number(segment, 8, 8).wrapping_add(inside(segment)), 4)?;
            Some(i64::from(number(&bytes, 0, 4) as i32))
        };
        let index = number(self.segments_of(libc::PT_GNU_EH_FRAME).first()?, 16, 8);
        word(index).filter(|encodings| *encodings == 0x3b03_1b01)?;
        // Each row has the start of a function and the place of its description, both counted from the index.
        let cell = |row: u64, column: u64| {
            Some(index.wrapping_add_signed(word(index.wrapping_add(12 + 8 * row + 4 * column))?))
        };
        let (mut low, mut high) = (0, u64::try_from(word(index.wrapping_add(8))?).ok()?);
        while high - low > 1 {
            let middle = low.midpoint(high);
            (low, high) = if cell(middle, 0)? <= address {
                (middle, high)
            } else {
                (low, middle)
            };
        }
        let (start, range) = (cell(low, 0)?, cell(low, 1)?.wrapping_add(8));
        let function = start..start.wrapping_add_signed(word(range.wrapping_add(4))?);
        (range.wrapping_add_signed(word(range)?) == start && function.contains(&address))
            .then_some(function)
    }

    /// The dynamic loader that the binary asks for.
    pub(crate) fn loader(&self) -> Option<PathBuf> {
        let segment = *self.segments_of(libc::PT_INTERP).first()?;
        let name = self.read(number(&segment, 8, 8), number(&segment, 32, 8))?;
        Some(OsStr::from_bytes(until_zero(&name)).into())
    }

    /// The offset, the address and the size of that name.
    pub(crate) fn place_of_loader(&self) -> Option<[u64; 3]> {
        let segment = *self.segments_of(libc::PT_INTERP).first()?;
        Some([8, 16, 32].map(|field| number(&segment, field, 8)))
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
