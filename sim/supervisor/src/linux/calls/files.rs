//! Opening, making, moving and removing files. Every change goes to the node's directory.

use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::rc::Rc;

use nix::errno::Errno;
use nix::libc;

use super::status::HERE;
use super::{Answer, DONE, Request, UNSUPPORTED, has, value};
use crate::linux::Machine;
use crate::linux::failure::{Result, fail};
use crate::linux::ledger::Note;
use crate::linux::lookup::{Entry, Found, Special};
use crate::linux::objects::Kind;
use crate::linux::overlay::{Content, OpenFile, Real};

impl Machine {
    pub(super) fn file_call(&mut self, request: &Request) -> Answer {
        let [first, second, third, fourth, fifth, _] = request.arguments;
        self.free_orphans();
        match request.number {
            libc::SYS_open => self.open_path(HERE, first, second as i32, third),
            libc::SYS_openat => self.open_path(first, second, third as i32, fourth),
            libc::SYS_creat => self.open_path(
                HERE,
                first,
                libc::O_WRONLY | libc::O_CREAT | libc::O_TRUNC,
                second,
            ),
            libc::SYS_mkdir => self.make(HERE, first, &Content::Folder, second),
            libc::SYS_mkdirat => self.make(first, second, &Content::Folder, third),
            libc::SYS_symlink => self.make(
                HERE,
                second,
                &Content::Link(self.tracee().read_path(first)?),
                0o777,
            ),
            libc::SYS_symlinkat => self.make(
                second,
                third,
                &Content::Link(self.tracee().read_path(first)?),
                0o777,
            ),
            libc::SYS_unlink => self.remove(HERE, first, false),
            libc::SYS_rmdir => self.remove(HERE, first, true),
            libc::SYS_unlinkat => self.remove(first, second, has(third, libc::AT_REMOVEDIR)),
            libc::SYS_rename => self.rename([HERE, first, HERE, second], 0),
            libc::SYS_renameat => self.rename([first, second, third, fourth], 0),
            libc::SYS_renameat2 => self.rename([first, second, third, fourth], fifth as u32),
            libc::SYS_link => self.link([HERE, first, HERE, second], false),
            libc::SYS_linkat => self.link(
                [first, second, third, fourth],
                has(fifth, libc::AT_SYMLINK_FOLLOW),
            ),
            libc::SYS_chdir => self.change_directory(self.look_up(HERE, first, true)?),
            libc::SYS_fchdir => self.change_directory(self.resolve(first, Path::new("."), true)?),
            libc::SYS_getcwd => {
                let path = &self.process().working_directory;
                let length = path.as_os_str().len() + 1;
                if length as u64 > second {
                    fail(Errno::ERANGE)
                } else {
                    self.tracee().write_path(first, path).and(value(length))
                }
            }
            libc::SYS_umask => value(std::mem::replace(
                &mut self.process_mut().umask,
                first as u32 & 0o777,
            )),
            _ => self.attribute_call(request),
        }
    }

    /// Gives back the space of closed files without a name. It is called before anything that needs space.
    pub(super) fn free_orphans(&mut self) {
        let open = self.objects.open_files().filter_map(|it| it.own);
        self.overlay.0.ledger().free_orphans(open);
    }

    fn attribute_call(&mut self, request: &Request) -> Answer {
        let [first, second, third, fourth, ..] = request.arguments;
        let permit = |mode: u64| {
            move |note: &mut Note| note.mode = note.mode & libc::S_IFMT | mode as u32 & 0o7777
        };
        match request.number {
            libc::SYS_truncate => self.resize(
                &self.open_file(&self.look_up(HERE, first, true)?, true, true)?,
                |_| second,
            ),
            libc::SYS_ftruncate => self.resize(self.writable(first)?, |_| second),
            libc::SYS_fallocate if (third as i64) < 0 || fourth as i64 <= 0 => fail(Errno::EINVAL),
            libc::SYS_fallocate
                if self.object(first)?.flags & libc::O_ACCMODE == libc::O_RDONLY =>
            {
                fail(Errno::EBADF)
            }
            libc::SYS_fallocate if second as i32 == 0 => self
                .resize(self.writable(first)?, |size| {
                    size.max(third.saturating_add(fourth))
                }),
            libc::SYS_fallocate if second as i32 == libc::FALLOC_FL_KEEP_SIZE => {
                self.writable(first).and(DONE)
            }
            libc::SYS_fallocate => self.refuse(request, Errno::EOPNOTSUPP),
            libc::SYS_chmod => self.annotate(HERE, first, permit(second)),
            libc::SYS_fchmod => self.annotate(first, 0, permit(second)),
            libc::SYS_fchmodat => self.annotate(first, second, permit(third)),
            libc::SYS_utimensat => {
                let nanoseconds = if third == 0 {
                    libc::UTIME_NOW
                } else {
                    self.tracee().read_words::<4>(third)?[3] as i64
                };
                let modified_ns = match nanoseconds {
                    libc::UTIME_OMIT => None,
                    libc::UTIME_NOW => Some(self.clocks.wall()),
                    _ => Some(self.read_time(third + 16, 1)?),
                };
                self.annotate(first, second, |note| {
                    note.modified_ns = modified_ns.unwrap_or(note.modified_ns)
                })
            }
            // All files belong to the one user.
            libc::SYS_chown | libc::SYS_lchown => {
                self.look_up(HERE, first, false)?.real().and(DONE)
            }
            libc::SYS_fchownat => self.look_up(first, second, false)?.real().and(DONE),
            libc::SYS_fchown => self.object_id(first).and(DONE),
            _ => UNSUPPORTED,
        }
    }

    fn open_path(&mut self, base: u64, address: u64, flags: i32, mode: u64) -> Answer {
        let is_set = |flag: i32| flags & flag == flag;
        if is_set(libc::O_TMPFILE) {
            return self.refuse_as("open with O_TMPFILE", Errno::EOPNOTSUPP);
        }
        let is_exclusive = is_set(libc::O_CREAT | libc::O_EXCL);
        let found = self.look_up(base, address, !is_exclusive && !is_set(libc::O_NOFOLLOW))?;
        let writes = flags & libc::O_ACCMODE != libc::O_RDONLY || is_set(libc::O_TRUNC);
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
            Entry::Real(_) => {
                let file = self.open_file(&found, writes, !is_set(libc::O_TRUNC))?;
                if is_set(libc::O_TRUNC) {
                    self.resize(&file, |_| 0)?;
                }
                Kind::File(file)
            }
            Entry::Special(Special::Device(device)) => Kind::Device(*device),
            Entry::Special(Special::Object(id)) => {
                return value(self.install(*id, 0, is_set(libc::O_CLOEXEC))?);
            }
            Entry::Special(Special::Proc(name)) => Kind::Text {
                bytes: self.read_proc(name)?,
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

    /// Opens a regular file. The machine's devices, sockets and named pipes lead out of the simulation, and stay shut.
    fn open_file(&self, found: &Found, writes: bool, keep_bytes: bool) -> Result<OpenFile> {
        let real = found.real()?;
        if !real.metadata.is_file() {
            return fail(match real.metadata.file_type() {
                kind if kind.is_symlink() => Errno::ELOOP,
                kind if kind.is_dir() => Errno::EISDIR,
                _ => Errno::EACCES,
            });
        }
        let mode = || self.overlay.0.ledger().note(real.metadata.ino()).mode;
        if real.is_own && mode() & libc::S_IFMT == libc::S_IFSOCK {
            return fail(Errno::ENXIO);
        }
        if writes {
            self.overlay.copy_up(&found.path, real, keep_bytes)?;
        } else if !real.is_own {
            self.note_read(&found.path);
        }
        self.overlay.open(&found.path, writes || real.is_own)
    }

    /// A file of the real `/proc`, without the devices, inode numbers and real paths of `maps`.
    fn read_proc(&self, name: &str) -> Result<Rc<[u8]>> {
        let bytes = std::fs::read(format!("/proc/{}/{name}", self.tracee().pid()))?;
        if name != "maps" {
            return Ok(bytes.into());
        }
        let mut clean = Vec::new();
        for line in String::from_utf8_lossy(&bytes).lines() {
            let fields: Vec<&str> = line.splitn(6, ' ').collect();
            let path = self.overlay.guest_path(Path::new(
                fields.get(5).map_or("", |path| path.trim_start()),
            ));
            let place = fields[..fields.len().min(3)].join(" ");
            clean.extend(
                [
                    place.as_bytes(),
                    b" 00:00 0 ",
                    path.as_os_str().as_bytes(),
                    b"\n",
                ]
                .concat(),
            );
        }
        Ok(clean.into())
    }

    fn writable(&self, number: u64) -> Result<&OpenFile> {
        let object = self.object(number)?;
        match &object.kind {
            Kind::File(open) if object.flags & libc::O_ACCMODE != libc::O_RDONLY => Ok(open),
            _ => fail(Errno::EINVAL),
        }
    }

    fn resize(&self, open: &OpenFile, size: impl Fn(u64) -> u64) -> Answer {
        let size = size(open.file.metadata()?.len());
        if (size as i64) < 0 {
            return fail(Errno::EINVAL);
        }
        let file = (open.path.as_path(), open.own.ok_or(Errno::EINVAL)?);
        (self.overlay.0.ledger()).change(file, size..size, self.clocks.wall())?;
        open.file.set_len(size)?;
        DONE
    }

    /// Changes the note on the file at a path, or with a null `address` on that of the descriptor `base`.
    fn annotate(&self, base: u64, address: u64, change: impl Fn(&mut Note)) -> Answer {
        let real_inode = if address == 0 {
            if let Kind::File(open) = &self.object(base)?.kind {
                open.own
            } else {
                None
            }
        } else {
            let found = self.look_up(base, address, true)?;
            if found.real()?.metadata.is_file() {
                self.overlay.copy_up(&found.path, found.real()?, true)?;
            }
            self.overlay
                .find(&found.path)
                .filter(|real| real.is_own)
                .map(|real| real.metadata.ino())
        };
        if let Some(real_inode) = real_inode {
            change(self.overlay.0.ledger().note(real_inode));
        }
        DONE
    }

    fn make(&self, base: u64, address: u64, content: &Content, mode: u64) -> Answer {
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

    fn remove(&self, base: u64, address: u64, as_folder: bool) -> Answer {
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

    fn rename(&mut self, [from_base, from, to_base, to]: [u64; 4], flags: u32) -> Answer {
        let wants_folder = self.path_ends_with(to, b"/")?;
        let (from, to) = (
            self.look_up(from_base, from, false)?,
            self.look_up(to_base, to, false)?,
        );
        let source = from.real()?;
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
        self.overlay.copy_up(&from.path, source, true)?;
        if to.free().is_err() {
            self.check_removable(&to, source.metadata.is_dir())?;
        }
        self.overlay.rename(&from.path, &to.path)?;
        let working = self
            .processes
            .iter_mut()
            .map(|it| &mut it.working_directory);
        for path in self.objects.paths().chain(working) {
            if let Ok(rest) = path.strip_prefix(&from.path) {
                *path = to.path.iter().chain(rest).collect();
            }
        }
        DONE
    }

    fn link(&self, [from_base, from, to_base, to]: [u64; 4], follow: bool) -> Answer {
        let from = self.look_up(from_base, from, follow)?;
        let source = from.real()?;
        let found = self.look_up(to_base, to, false)?;
        let path = self.free_for_file(&found, to)?;
        if source.metadata.is_dir() {
            return fail(Errno::EPERM);
        }
        self.overlay.copy_up(&from.path, source, true)?;
        self.overlay.link(&from.path, path).and(DONE)
    }

    fn change_directory(&mut self, found: Found) -> Answer {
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
