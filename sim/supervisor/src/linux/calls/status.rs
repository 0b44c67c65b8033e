//! What a guest learns about files: their status, the targets of links, and the entries of directories.

use std::ffi::OsString;
use std::fs::{FileType, Metadata};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::rc::Rc;

use nix::errno::Errno;
use nix::libc;

use super::{Answer, DONE, has, value};
use crate::linux::Machine;
use crate::linux::clocks::SECOND;
use crate::linux::failure::{Result, fail};
use crate::linux::ledger::DISK_BYTES;
use crate::linux::lookup::{Entry, Found, Special};
use crate::linux::objects::{Device, Kind, ObjectId};
use crate::linux::overlay::modified_ns;
use crate::linux::random::Digest;

pub(super) const HERE: u64 = libc::AT_FDCWD as u64;
const BLOCK: u64 = 4096;
/// The inode numbers of pipes and the like begin here, and those of `/proc` and `/dev` at twice that.
const FIRST_OBJECT_INODE: u64 = 1 << 30;

#[derive(Clone, Copy, Default)]
pub(super) struct Status {
    pub(super) inode: u64,
    pub(super) mode: u32,
    links: u64,
    size: u64,
    modified_ns: u64,
    /// The major and minor number of a device.
    device: [u64; 2],
    /// Whether it is below `/dev/shm`. MariaDB never syncs a log that is on the same file system as that.
    is_in_memory: bool,
}

impl Status {
    fn plain(inode: u64, mode: u32) -> Self {
        Self {
            inode,
            mode,
            links: 1,
            ..Self::default()
        }
    }

    fn of_device(device: Device) -> Self {
        let minor = match device {
            Device::Null => 3,
            Device::Zero => 5,
            Device::Random => 9,
        };
        Self {
            device: [1, minor],
            ..Self::plain(FIRST_OBJECT_INODE - minor, libc::S_IFCHR | 0o666)
        }
    }

    fn at(self, path: &Path) -> Self {
        Self {
            is_in_memory: path.starts_with("/dev/shm"),
            ..self
        }
    }

    fn device_number(&self) -> u64 {
        1 + u64::from(self.is_in_memory)
    }

    #[rustfmt::skip]
    pub(super) fn tell_stat(&self, machine: &Machine, address: u64) -> Answer {
        let [user, group] = machine.owner.map(u64::from);
        let (seconds, fraction) = (self.modified_ns / SECOND, self.modified_ns % SECOND);
        machine.tell(address, &[
            self.device_number(), self.inode, self.links, u64::from(self.mode) | user << 32, group,
            self.device[0] << 8 | self.device[1], self.size, BLOCK, self.size.div_ceil(512),
            seconds, fraction, seconds, fraction, seconds, fraction, 0, 0, 0,
        ])
    }

    #[rustfmt::skip]
    pub(super) fn tell_statx(&self, machine: &Machine, address: u64) -> Answer {
        let [user, group] = machine.owner.map(u64::from);
        let (seconds, fraction) = (self.modified_ns / SECOND, self.modified_ns % SECOND);
        let mut words = vec![
            u64::from(libc::STATX_BASIC_STATS) | BLOCK << 32, 0, self.links | user << 32,
            group | u64::from(self.mode) << 32, self.inode, self.size, self.size.div_ceil(512), 0,
            seconds, fraction, seconds, fraction, seconds, fraction, seconds, fraction,
            self.device[0] | self.device[1] << 32, self.device_number() << 32,
        ];
        words.resize(32, 0);
        machine.tell(address, &words)
    }
}

impl Machine {
    pub(super) fn status_at(&mut self, base: u64, address: u64, flags: u64) -> Result<Status> {
        let may_be_empty = has(flags, libc::AT_EMPTY_PATH);
        let path = if may_be_empty && address == 0 {
            "".into()
        } else {
            self.tracee().read_path(address)?
        };
        let path = match path.as_os_str().is_empty() && may_be_empty {
            true if base as i32 != libc::AT_FDCWD => {
                return self.object_status(self.object_id(base)?);
            }
            true => Path::new("."),
            false => &path,
        };
        self.status_of(&self.resolve(base, path, !has(flags, libc::AT_SYMLINK_NOFOLLOW))?)
    }

    pub(super) fn status_of(&mut self, found: &Found) -> Result<Status> {
        let special = |mode| {
            Status::plain(
                2 * FIRST_OBJECT_INODE
                    + (Digest::default()
                        .bytes(found.path.as_os_str().as_bytes())
                        .value()
                        >> 40),
                mode,
            )
        };
        Ok(match &found.entry {
            Entry::Free => return fail(Errno::ENOENT),
            Entry::Real(real) => self
                .real_status(&real.metadata, real.is_own)
                .at(&found.path),
            Entry::Special(Special::Folder | Special::Descriptors) => {
                special(libc::S_IFDIR | 0o555)
            }
            Entry::Special(Special::Link(_)) => special(libc::S_IFLNK | 0o777),
            Entry::Special(Special::Proc(_)) => special(libc::S_IFREG | 0o444),
            Entry::Special(Special::Text(bytes)) => Status {
                size: bytes.len() as u64,
                ..special(libc::S_IFREG | 0o444)
            },
            Entry::Special(Special::Device(device)) => Status::of_device(*device),
            Entry::Special(Special::Object(id)) => self.object_status(*id)?,
        })
    }

    /// A file of the machine keeps its time of modification: Python and Java check their caches by it.
    fn real_status(&mut self, metadata: &Metadata, is_own: bool) -> Status {
        let status = if is_own {
            let note = *self.overlay.0.ledger().note(metadata.ino());
            let mode = match note.mode & libc::S_IFMT {
                0 => metadata.mode() & libc::S_IFMT | note.mode,
                _ => note.mode,
            };
            Status {
                links: metadata.nlink(),
                modified_ns: note.modified_ns,
                ..Status::plain(note.inode, mode)
            }
        } else {
            let next = self.inodes.len() as u64 + 2;
            let inode = *self
                .inodes
                .entry((metadata.dev(), metadata.ino()))
                .or_insert(next);
            Status {
                modified_ns: if metadata.is_file() {
                    modified_ns(metadata)
                } else {
                    0
                },
                ..Status::plain(inode, metadata.mode())
            }
        };
        if metadata.is_dir() {
            Status {
                size: BLOCK,
                links: 1,
                ..status
            }
        } else {
            Status {
                size: metadata.len(),
                ..status
            }
        }
    }

    pub(super) fn object_status(&mut self, id: ObjectId) -> Result<Status> {
        let mode = match &self.objects.get(id)?.kind {
            Kind::File(open) => {
                let (metadata, is_own) = (open.file.metadata()?, open.own.is_some());
                let path = open.path.clone();
                return Ok(self.real_status(&metadata, is_own).at(&path));
            }
            Kind::Folder { path, .. } => {
                return self.status_of(&Found {
                    entry: self.entry(path)?,
                    path: path.clone(),
                });
            }
            Kind::Device(device) => return Ok(Status::of_device(*device)),
            Kind::Socket(_) => libc::S_IFSOCK | 0o777,
            Kind::Stream { .. } | Kind::Output(_) => libc::S_IFIFO | 0o600,
            Kind::Text { bytes, .. } => {
                let status = Status::plain(FIRST_OBJECT_INODE + id, libc::S_IFREG | 0o444);
                let size = bytes.len() as u64;
                return Ok(Status { size, ..status });
            }
            Kind::Event { .. } | Kind::Timer | Kind::Epoll(_) | Kind::Signals(_) => 0o600,
        };
        Ok(Status::plain(FIRST_OBJECT_INODE + id, mode))
    }

    /// A `statfs`.
    #[rustfmt::skip]
    pub(super) fn file_system(&self) -> [u64; 15] {
        let (all, free, longest_name) = (DISK_BYTES / BLOCK, self.overlay.0.ledger().free_bytes() / BLOCK, 255);
        [libc::EXT4_SUPER_MAGIC as u64, BLOCK, all, free, free, all, free, 0, longest_name, BLOCK, 0, 0, 0, 0, 0]
    }

    /// Everything may be read and written, since writes go to the node's directory.
    pub(super) fn access(&mut self, base: u64, address: u64, wanted: u64, flags: u64) -> Answer {
        let mode = self.status_at(base, address, flags)?.mode;
        if has(wanted, libc::X_OK) && mode & 0o111 == 0 {
            fail(Errno::EACCES)
        } else {
            DONE
        }
    }

    pub(super) fn read_link(&self, base: u64, path: u64, address: u64, size: u64) -> Answer {
        let found = self.look_up(base, path, false)?;
        let target = self
            .link_target(&found)?
            .ok_or(if matches!(found.entry, Entry::Free) {
                Errno::ENOENT
            } else {
                Errno::EINVAL
            })?;
        let bytes = target.as_os_str().as_bytes();
        let bytes = &bytes[..bytes.len().min(size as u32 as usize)];
        self.tracee().write(address, bytes).and(value(bytes.len()))
    }

    /// The entries in the order of their names, since the kernel's order differs between file systems.
    fn list(&self, path: &Path) -> Result<Rc<[(OsString, u8)]>> {
        let mut entries = vec![(".".into(), libc::DT_DIR), ("..".into(), libc::DT_DIR)];
        let is_shown = |(name, kind): &(OsString, FileType)| {
            let path = path.join(name);
            !self.is_of_daemon(&path, *kind) || self.overlay.find(&path).is_some_and(|it| it.is_own)
        };
        match self.entry(path)? {
            Entry::Special(Special::Descriptors) => entries.extend(
                self.process()
                    .descriptors
                    .keys()
                    .map(|number| (number.to_string().into(), libc::DT_LNK)),
            ),
            Entry::Special(Special::Folder) => {
                let names = self.kernel_files_in(&path.to_string_lossy()[1..]);
                entries.extend(names.into_iter().map(|it| (it.into(), libc::DT_UNKNOWN)));
            }
            Entry::Real(_) => {
                entries.extend(self.overlay.list(path)?.into_iter().filter(is_shown).map(
                    |(name, kind)| match kind {
                        _ if kind.is_dir() => (name, libc::DT_DIR),
                        _ if kind.is_file() => (name, libc::DT_REG),
                        _ if kind.is_symlink() => (name, libc::DT_LNK),
                        _ => (name, libc::DT_UNKNOWN),
                    },
                ))
            }
            _ => {}
        }
        Ok(entries.into())
    }

    pub(super) fn read_folder(&mut self, number: u64, address: u64, size: usize) -> Answer {
        let Kind::Folder {
            path,
            entries,
            mut position,
        } = self.object(number)?.kind.clone()
        else {
            return fail(Errno::ENOTDIR);
        };
        let entries = entries.map_or_else(|| self.list(&path), Ok)?;
        let mut bytes = Vec::new();
        for (name, kind) in entries.iter().skip(position) {
            // An inode number, the next position, the record's length, the type, and the name with a zero.
            let length = (19 + name.len() + 1).next_multiple_of(8);
            let end = bytes.len() + length;
            if end > size {
                break;
            }
            position += 1;
            // To find each true inode number would cost a call for each entry. It only must not be 0.
            let inode = Digest::default().bytes(name.as_bytes()).value() >> 32 | 1;
            bytes.extend(
                [
                    &inode.to_le_bytes()[..],
                    &position.to_le_bytes(),
                    &(length as u16).to_le_bytes(),
                    &[*kind],
                    name.as_bytes(),
                ]
                .concat(),
            );
            bytes.resize(end, 0);
        }
        if bytes.is_empty() && position < entries.len() {
            return fail(Errno::EINVAL);
        }
        self.tracee().write(address, &bytes)?;
        self.object_mut(number)?.kind = Kind::Folder {
            path,
            entries: Some(entries),
            position,
        };
        value(bytes.len())
    }
}
