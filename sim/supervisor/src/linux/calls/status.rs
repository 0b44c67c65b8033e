//! What a guest learns about files: their status, the targets of links, and the entries of directories.

use std::ffi::{OsStr, OsString};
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
use crate::linux::ledger::Times;
use crate::linux::lookup::{Entry, Found, Special};
use crate::linux::net::socket_inode;
use crate::linux::objects::{Device, Kind, ObjectId};
use crate::linux::overlay::modified_ns;
use crate::linux::peers::first_inode;
use crate::linux::random::Digest;
use crate::linux::sdk;
use crate::linux::terminal::End;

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
    /// The bytes that it takes, if it can have holes.
    space: Option<u64>,
    times: Times,
    /// The major and minor number of a device.
    device: [u64; 2],
    /// The number of its file system. MariaDB never syncs a log that is on the same one as `/dev/shm`.
    file_system: usize,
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
            Device::Report(index) => 20 + index as u64,
            Device::Multiplexer
            | Device::Terminal(End {
                is_master: true, ..
            }) => 2,
            Device::Terminal(end) => return Self::of_terminal(end.number.into()),
        };
        Self {
            device: [1, minor],
            ..Self::plain(FIRST_OBJECT_INODE - minor, libc::S_IFCHR | 0o666)
        }
    }

    fn of_terminal(number: u64) -> Self {
        Self {
            device: [136, number],
            ..Self::plain(FIRST_OBJECT_INODE / 2 + number, libc::S_IFCHR | 0o620)
        }
    }

    /// Its space in sectors.
    fn blocks(&self) -> u64 {
        self.space.unwrap_or(self.size).div_ceil(512)
    }

    /// The seconds and nanoseconds of the last access, modification and change.
    fn split_times(&self) -> [[u64; 2]; 3] {
        let Times {
            accessed_ns,
            modified_ns,
            changed_ns,
        } = self.times;
        [accessed_ns, modified_ns, changed_ns].map(|it| [it / SECOND, it % SECOND])
    }

    /// The minor number of its file system. The major one is 0.
    fn minor(&self) -> u32 {
        1 + self.file_system as u32
    }

    #[rustfmt::skip]
    pub(super) fn tell_statfs(&self, machine: &Machine, address: u64) -> Answer {
        const ST_VALID: u64 = 0x20;
        let file_system = machine.overlay.file_system(self.file_system);
        let magic = if file_system.is_in_memory { libc::TMPFS_MAGIC } else { libc::EXT4_SUPER_MAGIC };
        let [all, free] = [file_system.bytes, file_system.free_bytes].map(|bytes| bytes.div_ceil(BLOCK));
        let (flags, longest_name) = (ST_VALID | (libc::ST_RDONLY * u64::from(file_system.is_read_only)), 255);
        machine.tell(address, &[
            magic as u64, BLOCK, all, free, free, all, free, self.minor().into(), longest_name, BLOCK, flags, 0, 0, 0, 0,
        ])
    }

    #[rustfmt::skip]
    pub(super) fn tell_stat(&self, machine: &Machine, address: u64) -> Answer {
        let [user, group] = machine.owner().map(u64::from);
        let [[a, a_ns], [m, m_ns], [c, c_ns]] = self.split_times();
        machine.tell(address, &[
            libc::makedev(0, self.minor()), self.inode, self.links, u64::from(self.mode) | user << 32, group,
            self.device[0] << 8 | self.device[1], self.size, BLOCK, self.blocks(),
            a, a_ns, m, m_ns, c, c_ns, 0, 0, 0,
        ])
    }

    #[rustfmt::skip]
    pub(super) fn tell_statx(&self, machine: &Machine, address: u64) -> Answer {
        let [user, group] = machine.owner().map(u64::from);
        let [[a, a_ns], [m, m_ns], [c, c_ns]] = self.split_times();
        let mut words = vec![
            u64::from(libc::STATX_BASIC_STATS) | BLOCK << 32, 0, self.links | user << 32,
            group | u64::from(self.mode) << 32, self.inode, self.size, self.blocks(), 0,
            a, a_ns, 0, 0, c, c_ns, m, m_ns,
            self.device[0] | self.device[1] << 32, u64::from(self.minor()) << 32,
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
        let follows = !has(flags, libc::AT_SYMLINK_NOFOLLOW);
        let mut found = self.resolve(base, path, follows);
        if sdk::is_library(path, &found) {
            found = self.find_library();
        }
        let exists = (found.as_ref()).is_ok_and(|found| !matches!(found.entry, Entry::Free));
        self.on_lookup(path, exists);
        let found = found?;
        let status = self.status_of(&found)?;
        match found.entry {
            Entry::Special(Special::Object(_)) if !follows => {
                Ok(Status::plain(status.inode, libc::S_IFLNK | 0o700))
            }
            _ => Ok(status),
        }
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
            Entry::Real(real) => self.real_status(&found.path, &real.metadata, real.is_own),
            Entry::Special(Special::Folder | Special::Descriptors(_)) => {
                special(libc::S_IFDIR | 0o555)
            }
            Entry::Special(Special::Link(_)) => special(libc::S_IFLNK | 0o777),
            Entry::Special(Special::Proc(..)) => special(libc::S_IFREG | 0o444),
            Entry::Special(Special::Text(bytes)) => Status {
                size: bytes.len() as u64,
                ..special(libc::S_IFREG | 0o444)
            },
            Entry::Special(Special::Device(device)) => Status::of_device(*device),
            Entry::Special(Special::Object(id)) => self.object_status(*id)?,
        })
    }

    /// A file of the machine keeps its time of modification: Python and Java check their caches by it.
    pub(super) fn real_status(&mut self, path: &Path, metadata: &Metadata, is_own: bool) -> Status {
        let status = if is_own {
            let (note, space) = self.overlay.read_file(path, metadata.ino(), |ledger| {
                let note = *ledger.note(metadata.ino());
                (note, ledger.space.bytes_of(note.inode))
            });
            let mode = match note.mode & libc::S_IFMT {
                0 => metadata.mode() & libc::S_IFMT | note.mode,
                _ => note.mode,
            };
            Status {
                links: metadata.nlink(),
                times: note.times,
                space,
                ..Status::plain(note.inode, mode)
            }
        } else {
            let (place, next) = (self.overlay.place(path), self.inodes.len() as u64 + 2);
            let inode = match place.sharer {
                Some(_) => first_inode(&place.path),
                None => *self
                    .inodes
                    .entry((metadata.dev(), metadata.ino()))
                    .or_insert(next),
            };
            let of_folder =
                || place.with_peers(|peers, _| peers.folder_times.get(&*place.path).copied())?;
            let wall_ns = metadata
                .is_file()
                .then(|| modified_ns(metadata))
                .or_else(of_folder);
            let attributes = place.overlay.attributes(metadata);
            Status {
                times: Times::all(wall_ns.unwrap_or(0)),
                links: attributes.links,
                ..Status::plain(inode, attributes.mode)
            }
        };
        let status = Status {
            file_system: self.overlay.0.ledger().file_system_of(path),
            ..status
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
            _ if self.objects.console.contains(&id) => return Ok(Status::of_terminal(0)),
            Kind::File(open) => {
                let (metadata, is_own) = (open.file.metadata()?, open.own.is_some());
                let path = open.path.clone();
                return Ok(self.real_status(&path, &metadata, is_own));
            }
            Kind::Folder { path, .. } => {
                return self.status_of(&Found {
                    entry: self.entry(path)?,
                    path: path.clone(),
                });
            }
            Kind::Device(device) => return Ok(Status::of_device(*device)),
            Kind::Socket(socket) => {
                return Ok(Status::plain(socket_inode(*socket), libc::S_IFSOCK | 0o777));
            }
            Kind::Stream { incoming, outgoing } => {
                let pipe = incoming.or(*outgoing).unwrap_or(id);
                let file = self.objects.pipes.get(&pipe).and_then(|it| it.file);
                let (inode, mode) =
                    file.unwrap_or((FIRST_OBJECT_INODE + pipe, libc::S_IFIFO | 0o600));
                return Ok(Status::plain(inode, mode));
            }
            Kind::Output(_) => libc::S_IFIFO | 0o600,
            Kind::Text { bytes, .. } => {
                let status = Status::plain(FIRST_OBJECT_INODE + id, libc::S_IFREG | 0o444);
                let size = bytes.len() as u64;
                return Ok(Status { size, ..status });
            }
            Kind::Event { .. } | Kind::Timer | Kind::Epoll(_) | Kind::Signals(_) => 0o600,
        };
        Ok(Status::plain(FIRST_OBJECT_INODE + id, mode))
    }

    /// Everything may be read, and written unless its mount is read-only, since writes go to the node's directory.
    pub(super) fn access(&mut self, base: u64, address: u64, wanted: u64, flags: u64) -> Answer {
        let status = self.status_at(base, address, flags)?;
        let is_read_only = || self.overlay.file_system(status.file_system).is_read_only;
        let is_stored = matches!(
            status.mode & libc::S_IFMT,
            libc::S_IFREG | libc::S_IFDIR | libc::S_IFLNK
        );
        match () {
            () if has(wanted, libc::W_OK) && is_stored && is_read_only() => fail(Errno::EROFS),
            () if has(wanted, libc::X_OK) && status.mode & 0o111 == 0 => fail(Errno::EACCES),
            () => DONE,
        }
    }

    pub(super) fn read_link(&mut self, base: u64, path: u64, address: u64, size: u64) -> Answer {
        let found = self.look_up(base, path, false)?;
        let target = match found.entry {
            Entry::Free => return fail(Errno::ENOENT),
            Entry::Special(Special::Object(id)) => self.object_name(id)?.into(),
            _ => self.link_target(&found)?.ok_or(Errno::EINVAL)?,
        };
        let bytes = target.as_os_str().as_bytes();
        let bytes = &bytes[..bytes.len().min(size as u32 as usize)];
        self.tracee().write(address, bytes).and(value(bytes.len()))
    }

    /// What a link in `/proc/PID/fd` says of something without a path.
    fn object_name(&mut self, id: ObjectId) -> Result<String> {
        let inode = self.object_status(id)?.inode;
        Ok(match &self.objects.get(id)?.kind {
            Kind::Socket(_) => format!("socket:[{inode}]"),
            Kind::Stream { .. } | Kind::Output(_) => format!("pipe:[{inode}]"),
            Kind::File(open) => format!("{} (deleted)", open.path.display()),
            Kind::Device(Device::Null) => "/dev/null".to_owned(),
            Kind::Device(Device::Multiplexer | Device::Terminal(_)) => "/dev/ptmx".to_owned(),
            Kind::Device(Device::Zero) => "/dev/zero".to_owned(),
            Kind::Device(Device::Random) => "/dev/urandom".to_owned(),
            Kind::Device(Device::Report(index)) => {
                [crate::SDK_FILE, crate::HISTORY_FILE][*index].to_owned()
            }
            Kind::Event { .. } => "anon_inode:[eventfd]".to_owned(),
            Kind::Timer => "anon_inode:[timerfd]".to_owned(),
            Kind::Epoll(_) => "anon_inode:[eventpoll]".to_owned(),
            Kind::Signals(_) => "anon_inode:[signalfd]".to_owned(),
            Kind::Folder { .. } | Kind::Text { .. } => format!("anon_inode:[{inode}]"),
        })
    }

    /// The entries in the order of their names, since the kernel's order differs between file systems.
    fn list(&self, path: &Path) -> Result<Rc<[(OsString, u8)]>> {
        let mut entries = vec![(".".into(), libc::DT_DIR), ("..".into(), libc::DT_DIR)];
        let is_shown = |(name, kind): &(OsString, FileType)| {
            let path = path.join(name);
            !self.is_of_daemon(&path, *kind) || self.overlay.find(&path).is_some_and(|it| it.is_own)
        };
        match self.entry(path)? {
            Entry::Special(Special::Descriptors(index)) => entries.extend(
                self.processes[index]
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

    /// The status of an entry of a directory, unless it has gone since that was listed.
    fn entry_status(&mut self, folder: &Path, name: &OsStr) -> Result<Status> {
        let path = match name.as_bytes() {
            b"." => folder.to_owned(),
            b".." => folder.parent().unwrap_or(folder).to_owned(),
            _ => folder.join(name),
        };
        self.status_of(&Found {
            entry: self.entry(&path)?,
            path,
        })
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
            let status = self
                .entry_status(&path, name)
                .unwrap_or(Status::plain(1, 0));
            // The real file of a socket or a named pipe is a regular one.
            let kind = match status.mode & libc::S_IFMT {
                libc::S_IFSOCK if *kind == libc::DT_REG => libc::DT_SOCK,
                libc::S_IFIFO if *kind == libc::DT_REG => libc::DT_FIFO,
                _ => *kind,
            };
            bytes.extend(
                [
                    &status.inode.to_le_bytes()[..],
                    &position.to_le_bytes(),
                    &(length as u16).to_le_bytes(),
                    &[kind],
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
