//! Opening, making, moving and removing files. Every change goes to the node's directory.

use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::rc::Rc;

use nix::errno::Errno;
use nix::fcntl::{FallocateFlags, fallocate};
use nix::libc;
use nix::unistd::Pid;

use super::status::HERE;
use super::watches::Change;
use super::{Answer, DONE, Request, has, value};
use crate::linux::Machine;
use crate::linux::clocks::SECOND;
use crate::linux::failure::{Result, fail};
use crate::linux::ledger::Note;
use crate::linux::lookup::{Entry, Found, Special};
use crate::linux::objects::{Device, Kind};
use crate::linux::overlay::{Content, OpenFile, Real};
use crate::linux::sdk;
use crate::root::moved;

/// The change of a note by `chmod`.
pub(super) fn permit(mode: u64) -> impl Fn(&mut Note) {
    move |note| note.mode = note.mode & libc::S_IFMT | mode as u32 & 0o7777
}

impl Machine {
    pub(super) fn tell_directory(&self, address: u64, size: u64) -> Answer {
        let path = &self.process().working_directory;
        let length = path.as_os_str().len() + 1;
        if length as u64 > size {
            return fail(Errno::ERANGE);
        }
        self.tracee().write_path(address, path).and(value(length))
    }

    /// Gives back the space of closed files without a name. It is called before anything that needs space.
    pub(super) fn free_orphans(&mut self) {
        for directory in self.overlay.0.with_storage() {
            let open = self.objects.open_files().filter_map(|it| it.own);
            directory.ledger().free_orphans(open);
        }
    }

    pub(super) fn truncate(&mut self, path: u64, size: u64) -> Answer {
        self.expect(Change::Named(HERE, path, libc::IN_MODIFY));
        let found = self.look_up(HERE, path, true)?;
        let file = self.open_file(&found, true, true)?;
        self.resize(&file, size)
    }

    pub(super) fn resize_open(&self, number: u64, size: u64) -> Answer {
        match self.object(number)?.kind {
            // An SDK may empty its file, and give up if it cannot.
            Kind::Device(Device::Report(_)) => DONE,
            _ => self.resize(self.writable(number)?, size),
        }
    }

    pub(super) fn allocate(&mut self, request: &Request) -> Answer {
        const PUNCH: i32 = libc::FALLOC_FL_PUNCH_HOLE | libc::FALLOC_FL_KEEP_SIZE;
        let [number, mode, offset, length, ..] = request.arguments;
        let (mode, keeps_size) = (mode as i32, has(mode, libc::FALLOC_FL_KEEP_SIZE));
        let zeroes = mode & !libc::FALLOC_FL_KEEP_SIZE == libc::FALLOC_FL_ZERO_RANGE;
        match mode {
            _ if (offset as i64) < 0 || length as i64 <= 0 => return fail(Errno::EINVAL),
            _ if self.object(number)?.flags & libc::O_ACCMODE == libc::O_RDONLY => {
                return fail(Errno::EBADF);
            }
            0 | libc::FALLOC_FL_KEEP_SIZE | PUNCH => {}
            libc::FALLOC_FL_PUNCH_HOLE => return fail(Errno::EOPNOTSUPP),
            _ if zeroes => {}
            _ => return self.refuse(request, Errno::EOPNOTSUPP),
        }
        let (open, bytes) = (self.writable(number)?, offset..offset + length);
        let file = (open.path.as_path(), open.own.ok_or(Errno::EINVAL)?);
        if mode == PUNCH || zeroes {
            self.overlay.change_file(file, |ledger, file| {
                ledger.punch(file, &bytes, self.clocks.wall())
            })?;
            fallocate(
                &*open.file,
                FallocateFlags::from_bits_retain(PUNCH),
                offset as i64,
                length as i64,
            )?;
        }
        if mode != PUNCH {
            self.overlay
                .change_file(file, |ledger, file| ledger.allocate(file, &bytes))?;
        }
        match keeps_size || bytes.end <= open.file.metadata()?.len() {
            true => DONE,
            false => self.resize(open, bytes.end),
        }
    }

    /// Sets the times of access and of modification from the pair at `times`, whose fractions have this unit. With 0 there are none.
    pub(super) fn touch(&mut self, base: u64, path: u64, times: u64, unit: u64) -> Answer {
        let (mut new, now) = ([None; 2], self.clocks.wall());
        for (index, time) in (0..).zip(&mut new) {
            *time = match unit {
                _ if times == 0 => Some(now),
                0 => Some(
                    self.tracee().read_words::<1>(times + 8 * index)?[0].saturating_mul(SECOND),
                ),
                _ => match self.tracee().read_words::<2>(times + 16 * index)?[1] as i64 {
                    libc::UTIME_OMIT if unit == 1 => None,
                    libc::UTIME_NOW if unit == 1 => Some(now),
                    _ => Some(self.read_time(times + 16 * index, unit)?),
                },
            };
        }
        self.annotate(base, path, |Note { times, .. }| {
            times.accessed_ns = new[0].unwrap_or(times.accessed_ns);
            times.modified_ns = new[1].unwrap_or(times.modified_ns);
        })
    }

    /// Makes a named pipe or an empty file. An ordinary user may make no device.
    pub(super) fn make_node(&mut self, base: u64, address: u64, mode: u64) -> Answer {
        let kind = match mode as u32 & libc::S_IFMT {
            0 | libc::S_IFREG => 0,
            kind @ (libc::S_IFIFO | libc::S_IFSOCK) => kind,
            libc::S_IFCHR | libc::S_IFBLK | libc::S_IFDIR => return fail(Errno::EPERM),
            _ => return fail(Errno::EINVAL),
        };
        self.expect(Change::Named(base, address, libc::IN_CREATE));
        let found = self.look_up(base, address, false)?;
        let (path, mode) = (
            self.free_for_file(&found, address)?,
            kind | mode as u32 & 0o7777 & !self.process().umask,
        );
        self.overlay
            .create(path, &Content::File(Vec::new()), mode, self.clocks.wall())
            .and(DONE)
    }

    pub(super) fn open_path(&mut self, base: u64, address: u64, flags: i32, mode: u64) -> Answer {
        self.expect(Change::Opened(base, address, flags));
        let is_set = |flag: i32| flags & flag == flag;
        if is_set(libc::O_TMPFILE) {
            return self.refuse_as("open with O_TMPFILE", Errno::EOPNOTSUPP);
        }
        let is_exclusive = is_set(libc::O_CREAT | libc::O_EXCL);
        let given = self.tracee().read_path(address)?;
        let found = self.resolve(base, &given, !is_exclusive && !is_set(libc::O_NOFOLLOW));
        let writes = flags & libc::O_ACCMODE != libc::O_RDONLY || is_set(libc::O_TRUNC);
        if !writes && !is_set(libc::O_DIRECTORY) && sdk::is_library(&given, &found) {
            self.on_opening(&given, true);
            return value(self.open(Kind::File(self.open_library()?), flags)?);
        }
        let found = found?;
        if !writes {
            // The path as it was given: a library is usually a link to a file with a longer name.
            let exists = !matches!(found.entry, Entry::Free);
            self.on_opening(&given, exists);
        }
        let kind = match &found.entry {
            Entry::Free if !is_set(libc::O_CREAT) => return fail(Errno::ENOENT),
            Entry::Free if self.path_ends_with(address, b"/")? => return fail(Errno::EISDIR),
            Entry::Free => {
                self.overlay.create(
                    &found.path,
                    &Content::File(Vec::new()),
                    mode as u32 & 0o7777 & !self.process().umask,
                    self.clocks.wall(),
                )?;
                Kind::File(self.overlay.open(&found.path, true)?)
            }
            _ if is_exclusive => return fail(Errno::EEXIST),
            entry if entry.is_folder() && (writes || is_set(libc::O_CREAT)) => {
                return fail(Errno::EISDIR);
            }
            entry if entry.is_folder() => Kind::Folder {
                path: found.path,
                entries: None,
                position: 0,
            },
            _ if is_set(libc::O_DIRECTORY) => return fail(Errno::ENOTDIR),
            Entry::Real(real) if let Some(file) = self.named_pipe(&found.path, real) => {
                self.overlay
                    .use_endpoint((&found.path, file.0), "named pipe", true);
                return self.open_named_pipe(file, flags);
            }
            Entry::Real(_) => {
                let file = self.open_file(&found, writes, !is_set(libc::O_TRUNC))?;
                if is_set(libc::O_TRUNC) {
                    self.resize(&file, 0)?;
                }
                Kind::File(file)
            }
            Entry::Special(Special::Device(device)) => self.open_device(*device)?,
            Entry::Special(Special::Object(id)) => {
                return value(self.install(*id, 0, is_set(libc::O_CLOEXEC))?);
            }
            Entry::Special(Special::Proc(pid, name)) => Kind::Text {
                bytes: self.read_proc(*pid, name)?,
                position: 0,
            },
            Entry::Special(Special::Text(bytes)) => Kind::Text {
                bytes: bytes.clone(),
                position: 0,
            },
            Entry::Special(_) => return fail(Errno::ELOOP),
        };
        value(self.open(kind, flags)?)
    }

    /// Prepares what is at a path for a change.
    fn copy_up(&mut self, found: &Found, keep_bytes: bool) -> Result<()> {
        self.overlay.check_writable(&found.path)?;
        self.overlay
            .copy_up(&found.path, found.real()?, keep_bytes)?;
        match self.neighbours.exist && !found.real()?.is_own {
            true => self.renew_open_files(),
            false => Ok(()),
        }
    }

    /// Opens a regular file. The machine's devices, sockets and named pipes lead out of the simulation, and stay shut.
    fn open_file(&mut self, found: &Found, writes: bool, keep_bytes: bool) -> Result<OpenFile> {
        let real = found.real()?;
        if !real.metadata.is_file() {
            return fail(match real.metadata.file_type() {
                kind if kind.is_symlink() => Errno::ELOOP,
                kind if kind.is_dir() => Errno::EISDIR,
                _ => Errno::EACCES,
            });
        }
        let mode = || self.overlay.note(&found.path, real.metadata.ino()).mode;
        if real.is_own && mode() & libc::S_IFMT == libc::S_IFSOCK {
            return fail(Errno::ENXIO);
        }
        if writes {
            self.copy_up(found, keep_bytes)?;
        } else if !real.is_own {
            self.note_read(&found.path);
        }
        self.overlay.open(&found.path, writes || real.is_own)
    }

    /// A file of the real `/proc`.
    fn read_proc(&self, pid: Pid, name: &str) -> Result<Rc<[u8]>> {
        Ok(match name {
            "maps" => self.maps_text(pid)?.into(),
            _ => std::fs::read(format!("/proc/{pid}/{name}"))?.into(),
        })
    }

    pub(super) fn writable(&self, number: u64) -> Result<&OpenFile> {
        let object = self.object(number)?;
        match &object.kind {
            Kind::File(open) if object.flags & libc::O_ACCMODE != libc::O_RDONLY => Ok(open),
            _ => fail(Errno::EINVAL),
        }
    }

    fn resize(&self, open: &OpenFile, size: u64) -> Answer {
        if (size as i64) < 0 {
            return fail(Errno::EINVAL);
        }
        let file = (open.path.as_path(), open.own.ok_or(Errno::EINVAL)?);
        self.overlay.change_file(file, |ledger, file| {
            ledger.resize(file, size, self.clocks.wall())
        })?;
        open.file.set_len(size)?;
        DONE
    }

    /// Changes the note on the file at a path, or with a null `address` on that of the descriptor `base`.
    pub(super) fn annotate(
        &mut self,
        base: u64,
        address: u64,
        change: impl Fn(&mut Note),
    ) -> Answer {
        let (path, real_inode) = if address == 0 {
            match &self.object(base)?.kind {
                Kind::File(open) => (open.path.clone(), open.own),
                _ => return DONE,
            }
        } else {
            let found = self.look_up(base, address, true)?;
            if found.real()?.metadata.is_file() {
                self.copy_up(&found, true)?;
            }
            let own = self.overlay.find(&found.path).filter(|real| real.is_own);
            (found.path, own.map(|real| real.metadata.ino()))
        };
        self.overlay.check_writable(&path)?;
        if let Some(real_inode) = real_inode {
            // A power loss keeps modes and times.
            self.overlay.read_file(&path, real_inode, |ledger| {
                let note = ledger.note(real_inode);
                change(note);
                note.times.changed_ns = self.clocks.wall();
            });
        }
        DONE
    }

    pub(super) fn make(&mut self, base: u64, address: u64, content: &Content, mode: u64) -> Answer {
        let kind = libc::IN_ISDIR * u32::from(matches!(content, Content::Folder));
        self.expect(Change::Named(base, address, libc::IN_CREATE | kind));
        let found = self.look_up(base, address, false)?;
        let (path, mode) = match content {
            Content::Link(_) => (self.free_for_file(&found, address)?, mode as u32),
            _ => (found.free()?, mode as u32 & 0o7777 & !self.process().umask),
        };
        (self.overlay.create(path, content, mode, self.clocks.wall())).and(DONE)
    }

    /// Whether the guest's path ends in this way. `Path` ignores a last slash or dot, but Linux does not.
    fn path_ends_with(&self, address: u64, end: &[u8]) -> Result<bool> {
        let path = self.tracee().read_path(address)?;
        Ok([b"/", path.as_os_str().as_bytes()].concat().ends_with(end))
    }

    /// The path for a new name of something that is no directory.
    fn free_for_file<'a>(&self, found: &'a Found, address: u64) -> Result<&'a Path> {
        let path = found.free()?;
        match self.path_ends_with(address, b"/")? {
            true => fail(Errno::ENOENT),
            false => Ok(path),
        }
    }

    pub(super) fn remove(&mut self, base: u64, address: u64, as_folder: bool) -> Answer {
        self.expect(Change::Named(base, address, libc::IN_DELETE));
        let found = &self.look_up(base, address, false)?;
        if as_folder && found.entry.is_folder() && self.path_ends_with(address, b"/.")? {
            return fail(Errno::EINVAL);
        }
        self.check_removable(found, as_folder)?;
        self.overlay.remove(&found.path).and(DONE)
    }

    fn check_removable(&self, found: &Found, as_folder: bool) -> Result<()> {
        match (found.real()?.metadata.is_dir(), as_folder) {
            (true, false) => fail(Errno::EISDIR),
            (false, true) => fail(Errno::ENOTDIR),
            (true, true) if !self.overlay.list(&found.path)?.is_empty() => fail(Errno::ENOTEMPTY),
            _ => Ok(()),
        }
    }

    pub(super) fn rename(
        &mut self,
        [from_base, from, to_base, to]: [u64; 4],
        flags: u32,
    ) -> Answer {
        self.expect(Change::Moved([from_base, from, to_base, to]));
        let wants_folder = self.path_ends_with(to, b"/")?;
        let (from, to) = (
            self.look_up(from_base, from, false)?,
            self.look_up(to_base, to, false)?,
        );
        let source = from.real()?;
        // After `EXDEV`, `mv` would copy all that is in it, and remove that.
        self.overlay.0.ledger().check_unmounted(&from.path)?;
        self.overlay
            .0
            .ledger()
            .check_same_file_system(&from.path, &to.path)?;
        match flags {
            0 if from.path == to.path => return DONE,
            0 => {}
            libc::RENAME_NOREPLACE => drop(to.free()?),
            _ => return fail(Errno::EINVAL),
        }
        let identity = |it: &Real| (it.is_own, it.metadata.dev(), it.metadata.ino());
        match &to.entry {
            _ if wants_folder && !source.metadata.is_dir() => return fail(Errno::ENOTDIR),
            _ if to.path.starts_with(&from.path) => return fail(Errno::EINVAL),
            _ if from.path.starts_with(&to.path) => return fail(Errno::ENOTEMPTY),
            // Two links of one file both stay: see rename(2).
            Entry::Real(it) if it.is_own && identity(it) == identity(source) => return DONE,
            _ => {}
        }
        self.copy_up(&from, true)?;
        if to.free().is_err() {
            self.check_removable(&to, source.metadata.is_dir())?;
        }
        self.overlay.rename(&from.path, &to.path)?;
        self.follow_rename(&from.path, &to.path);
        DONE
    }

    /// Lets open files and working directories follow what has been moved.
    pub(in crate::linux) fn follow_rename(&mut self, from: &Path, to: &Path) {
        let processes = self.processes.iter_mut();
        let working = processes.map(|process| &mut process.working_directory);
        for path in self.objects.paths().chain(working) {
            if let Some(new) = moved(path, from, to) {
                *path = new;
            }
        }
    }

    pub(super) fn link(
        &mut self,
        [from_base, from, to_base, to]: [u64; 4],
        follow: bool,
    ) -> Answer {
        self.expect(Change::Named(to_base, to, libc::IN_CREATE));
        let from = self.look_up(from_base, from, follow)?;
        let source = from.real()?;
        let found = self.look_up(to_base, to, false)?;
        let path = self.free_for_file(&found, to)?;
        if source.metadata.is_dir() {
            return fail(Errno::EPERM);
        }
        self.overlay
            .0
            .ledger()
            .check_same_file_system(&from.path, path)?;
        self.copy_up(&from, true)?;
        self.overlay.link(&from.path, path).and(DONE)
    }

    pub(super) fn change_directory(&mut self, found: Found) -> Answer {
        if !found.entry.is_folder() {
            return fail(if found.free().is_ok() {
                Errno::ENOENT
            } else {
                Errno::ENOTDIR
            });
        }
        self.process_mut().working_directory = found.path;
        DONE
    }
}
