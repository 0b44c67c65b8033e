//! Gives every guest our `libvoidstar.so`. The SDKs of Antithesis prefer that library to their file, and images often ship a stub of
//! it, which would swallow all assertions.
//!
//! Only reading and `stat` lead to ours. So a script can still copy a stub there, link it or remove it, without an effect.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::SystemTime;

use nix::sys::memfd::{MFdFlags, memfd_create};

use super::Machine;
use super::elf::Elf;
use super::failure::{Result, fail};
use super::lookup::{Entry, Found};
use super::overlay::{OpenFile, Real};
use super::x86_64::voidstar;

const PATH: &str = "/usr/lib/libvoidstar.so";

/// The library as a file in memory, whose name is its path in the guest.
fn library() -> Result<Arc<File>> {
    static FILE: OnceLock<Arc<File>> = OnceLock::new();
    if let Some(file) = FILE.get() {
        return Ok(file.clone());
    }
    let mut file = File::from(memfd_create(PATH, MFdFlags::MFD_CLOEXEC).map_err(io::Error::from)?);
    file.write_all(&voidstar::library())?;
    file.set_modified(SystemTime::UNIX_EPOCH)?;
    Ok(FILE.get_or_init(|| Arc::new(file)).clone())
}

/// Whether a path that a guest reads stands for the library. A binary that is linked to it may find a stub in any folder.
pub(super) fn is_library(given: &Path, found: &Result<Found>) -> bool {
    let exists = (found.as_ref()).is_ok_and(|found| matches!(found.entry, Entry::Real(_)));
    given.file_name() == Path::new(PATH).file_name() && (exists || given == Path::new(PATH))
}

impl Machine {
    /// Opens the library. A static binary with an SDK finds none: it could not load it, and writes to the SDK's file instead.
    pub(super) fn open_library(&self) -> Result<OpenFile> {
        let binary = format!("/proc/{}/exe", self.tracee().pid());
        let is_static = Elf::open(binary.as_ref()).is_some_and(|elf| elf.loader().is_none());
        if is_static && memchr::memmem::find(&fs::read(binary)?, b"fuzz_json_data").is_some() {
            return fail(nix::errno::Errno::ENOENT);
        }
        Ok(OpenFile {
            file: library()?,
            path: PATH.into(),
            own: None,
            shared_inode: None,
            position: 0,
            seen_errors: 0,
        })
    }

    pub(super) fn find_library(&self) -> Result<Found> {
        let (metadata, is_own) = (self.open_library()?.file.metadata()?, false);
        Ok(Found {
            path: PATH.into(),
            entry: Entry::Real(Real { metadata, is_own }),
        })
    }

    /// Takes a message from the library, as a line of its own.
    pub(super) fn write_message(&mut self, mut message: Vec<u8>) {
        // JSON has line ends only between its tokens. Some callers count the zero at the end of their string.
        for byte in message.iter_mut().filter(|byte| b"\n\r\0".contains(byte)) {
            *byte = b' ';
        }
        let start: &[u8] = if self.is_within_sdk_line { b"\n" } else { b"" };
        self.write_report(0, &[start, message.trim_ascii(), b"\n"].concat());
    }
}
