//! The mappings of a process, as the kernel lists them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::fs::File;
use std::ops::Range;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use nix::libc;
use nix::sys::memfd::{MFdFlags, memfd_create};
use nix::unistd::Pid;

use super::Machine;
use super::failure::Result;
use super::process::Process;
use super::tracee::Tracee;
use super::x86_64::is_concealed;

#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct Mapping {
    pub(crate) addresses: Range<u64>,
    pub(crate) is_readable: bool,
    pub(crate) is_writable: bool,
    pub(crate) is_executable: bool,
    pub(crate) is_shared: bool,
    /// Where it begins in its file.
    pub(crate) offset: u64,
    pub(crate) real_inode: u64,
    pub(crate) path: PathBuf,
}

impl Mapping {
    fn parse(line: &str) -> Option<Self> {
        let [addresses, access, offset, _, inode, path] = Vec::from_iter(line.splitn(6, ' '))[..]
        else {
            return None;
        };
        let number = |text| u64::from_str_radix(text, 16).ok();
        let (start, end) = addresses.split_once('-')?;
        Some(Self {
            addresses: number(start)?..number(end)?,
            is_readable: access.contains('r'),
            is_writable: access.contains('w'),
            is_executable: access.contains('x'),
            is_shared: access.contains('s'),
            offset: number(offset)?,
            real_inode: inode.parse().ok()?,
            path: path.trim_start().into(),
        })
    }

    /// One of a whole file, which changes that.
    pub(crate) fn shared(addresses: Range<u64>) -> Self {
        Self {
            addresses,
            is_readable: true,
            is_writable: true,
            is_shared: true,
            ..Self::default()
        }
    }

    pub(crate) fn length(&self) -> u64 {
        self.addresses.end - self.addresses.start
    }

    pub(crate) fn protection(&self) -> u64 {
        let bits = [self.is_readable, self.is_writable, self.is_executable];
        bits.iter().rfold(0, |all, it| all << 1 | u64::from(*it))
    }

    /// Its line, without the device and the inode.
    fn line(&self, path: &Path) -> Vec<u8> {
        let (Range { start, end }, offset) = (&self.addresses, self.offset);
        let letter = |is_set, letter| if is_set { letter } else { '-' };
        let access = String::from_iter([
            letter(self.is_readable, 'r'),
            letter(self.is_writable, 'w'),
            letter(self.is_executable, 'x'),
            if self.is_shared { 's' } else { 'p' },
        ]);
        let place = format!("{start:08x}-{end:08x} {access} {offset:08x} 00:00 0 ");
        [place.as_bytes(), path.as_os_str().as_bytes(), b"\n"].concat()
    }
}

/// What a fork shares with its parent, by its real inode number.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Backing {
    /// A file of the node's own.
    File(u64),
    /// One that [`new_memory`] has made.
    Memory(u64),
}

/// What a guest has mapped. It may have closed and removed the file since.
#[derive(Clone, Default)]
pub(crate) struct Backings {
    pub(super) files: BTreeMap<Backing, Arc<File>>,
    /// How many of them were still mapped when that was last looked up.
    kept: usize,
}

/// How Linux shows shared memory.
const MEMORY: &str = "/dev/zero (deleted)";
const DELETED: &str = " (deleted)";

/// Memory that processes can share.
pub(crate) fn new_memory(size: u64) -> Result<Arc<File>> {
    let memory = memfd_create(MEMORY, MFdFlags::MFD_CLOEXEC).map_err(std::io::Error::from)?;
    let memory = File::from(memory);
    memory.set_len(size)?;
    Ok(Arc::new(memory))
}

/// The mappings of the process with this name in `/proc`.
pub(crate) fn of(process: impl Display) -> Result<Vec<Mapping>> {
    let maps = std::fs::read(format!("/proc/{process}/maps"))?;
    let maps = String::from_utf8_lossy(&maps);
    Ok(maps.lines().filter_map(Mapping::parse).collect())
}

/// Those that belong to a guest.
fn of_guest(pid: Pid) -> Result<Vec<Mapping>> {
    let mut all = of(pid)?;
    all.retain(|it| !is_concealed(it.addresses.start));
    Ok(all)
}

impl Tracee {
    pub(crate) fn mappings(&self) -> Result<Vec<Mapping>> {
        of_guest(self.pid())
    }

    /// Maps parts of a file of the supervisor, in place of what is at their addresses.
    pub(crate) fn map_again<'a>(
        &self,
        file: &File,
        parts: impl IntoIterator<Item = &'a Mapping> + Clone,
    ) -> Result<()> {
        // A mapping that only reads may be made writable later.
        let is_shared = parts.clone().into_iter().any(|it| it.is_shared);
        let descriptor = self.share(
            file,
            if is_shared {
                libc::O_RDWR
            } else {
                libc::O_RDONLY
            },
        )?;
        let mapped = parts.into_iter().try_for_each(|part| {
            let sharing = if part.is_shared {
                libc::MAP_SHARED
            } else {
                libc::MAP_PRIVATE
            };
            let (flags, start) = ((sharing | libc::MAP_FIXED) as u64, part.addresses.start);
            let arguments = [
                start,
                part.length(),
                part.protection(),
                flags,
                descriptor,
                part.offset,
            ];
            self.inject(libc::SYS_mmap, &arguments).map(drop)
        });
        self.inject(libc::SYS_close, &[descriptor]).and(mapped)
    }
}

impl Machine {
    pub(super) fn has_shared_memory(&self) -> bool {
        !self.backings.files.is_empty()
    }

    /// Keeps a file that has been mapped. No call tells when its last mapping ends, so now and then the kernel is asked.
    pub(super) fn note_backing(&mut self, backing: Backing, file: Arc<File>) -> Result<()> {
        self.backings.files.insert(backing, file);
        if self.backings.files.len() > 2 * self.backings.kept + 16 {
            let mut mapped = BTreeSet::new();
            for process in &self.processes {
                mapped.extend(self.backed_mappings(process)?.iter().map(|it| it.0));
            }
            self.backings.files.retain(|it, _| mapped.contains(it));
            self.backings.kept = self.backings.files.len();
        }
        Ok(())
    }

    /// The mappings of a process that a fork would share, or whose files can change.
    pub(super) fn backed_mappings(&self, process: &Process) -> Result<Vec<(Backing, Mapping)>> {
        let folders = self.overlay.real_folders()?;
        let is_own = |path: &Path| folders.iter().any(|(folder, _)| path.starts_with(folder));
        let memory = format!("/memfd:{MEMORY}{DELETED}");
        let backed = |it: Mapping| match () {
            () if it.path.as_os_str() == &*memory => Some((Backing::Memory(it.real_inode), it)),
            () if is_own(&it.path) => Some((Backing::File(it.real_inode), it)),
            () => None,
        };
        Ok(process
            .tracee
            .mappings()?
            .into_iter()
            .filter_map(backed)
            .collect())
    }

    /// The file `maps` of a process, without what differs between runs: devices, inodes, real paths, and the joints that a fork leaves.
    pub(super) fn maps_text(&self, pid: Pid) -> Result<Vec<u8>> {
        let mut all = of_guest(pid)?;
        all.dedup_by(|next, last| {
            let is_alike = (
                next.protection(),
                next.is_shared,
                next.real_inode,
                &next.path,
            ) == (
                last.protection(),
                last.is_shared,
                last.real_inode,
                &last.path,
            );
            let goes_on = next.addresses.start == last.addresses.end
                && (next.real_inode == 0 || next.offset == last.offset + last.length());
            if is_alike && goes_on {
                last.addresses.end = next.addresses.end;
            }
            is_alike && goes_on
        });
        let line = |it: &Mapping| match self.overlay.guest_path(&it.path) {
            // A copy knows no former name.
            path if path.as_os_str().as_bytes().ends_with(DELETED.as_bytes()) => {
                it.line(MEMORY.as_ref())
            }
            path => it.line(&path),
        };
        Ok(all.iter().flat_map(line).collect())
    }

    /// The mappings of the node's own files that overlap so many bytes from an address on, with the guest's paths.
    pub(super) fn own_mappings(&self, address: u64, length: u64) -> Result<Vec<Mapping>> {
        let (folders, end) = (self.overlay.real_folders()?, address.saturating_add(length));
        if folders.is_empty() {
            return Ok(Vec::new());
        }
        let own = |mapping: Mapping| {
            let path = folders.iter().find_map(|(folder, is_shared)| {
                let path = Path::new("/").join(mapping.path.strip_prefix(folder).ok()?);
                match is_shared {
                    true => self.overlay.0.visible_path(&path),
                    false => Some(path),
                }
            })?;
            let overlaps = mapping.addresses.start < end && address < mapping.addresses.end;
            overlaps.then_some(Mapping { path, ..mapping })
        };
        let all = self.tracee().mappings()?;
        Ok(all.into_iter().filter_map(own).collect())
    }
}
