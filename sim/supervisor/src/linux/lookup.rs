//! Resolves a guest's path, name by name. Of `/proc`, `/sys` and `/dev` only the little exists that is the same in every run.

use std::ffi::{OsStr, OsString};
use std::fs::FileType;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use nix::errno::Errno;
use nix::libc;
use nix::unistd::Pid;

use super::Machine;
use super::environment::{HOME, PROGRAMS};
use super::executable::{is_shim, programs_named};
use super::failure::{Result, fail};
use super::objects::{Device, Kind, ObjectId};
use super::overlay::Real;
use super::process::INIT;

const MOST_LINKS: u32 = 40;
/// The path by which the kernel executes a file of the node's own, so that its real path stays unknown.
pub(crate) const OWN_PROGRAM: &str = "/proc/thread-self/fd/63";
pub(crate) const OWN_PROGRAM_DESCRIPTOR: u64 = 63;

/// A resolved path, and what is there. The directory above it exists.
pub(crate) struct Found {
    pub(crate) path: PathBuf,
    pub(crate) entry: Entry,
}

pub(crate) enum Entry {
    /// Nothing, and the guest may create something.
    Free,
    Real(Real),
    Special(Special),
}

pub(crate) enum Special {
    Folder,
    /// `/proc/PID/fd` of the process with this index.
    Descriptors(usize),
    Link(PathBuf),
    Device(Device),
    /// A descriptor that has no path, such as a pipe.
    Object(ObjectId),
    /// A file of a process in the real `/proc`.
    Proc(Pid, &'static str),
    /// A file that the supervisor has written.
    Text(Rc<[u8]>),
}

impl Entry {
    pub(crate) fn is_folder(&self) -> bool {
        match self {
            Self::Real(real) => real.metadata.is_dir(),
            Self::Special(special) => matches!(special, Special::Folder | Special::Descriptors(_)),
            Self::Free => false,
        }
    }
}

impl Found {
    /// The file, directory or link that is there, for a call that changes it.
    pub(crate) fn real(&self) -> Result<&Real> {
        match &self.entry {
            Entry::Real(real) => Ok(real),
            Entry::Free => fail(Errno::ENOENT),
            Entry::Special(_) => fail(Errno::EPERM),
        }
    }

    /// The path, for a call that creates something there.
    pub(crate) fn free(&self) -> Result<&Path> {
        if matches!(self.entry, Entry::Free) {
            Ok(&self.path)
        } else {
            fail(Errno::EEXIST)
        }
    }
}

/// The names of a path, the last one first.
fn names_reversed(path: &Path) -> impl Iterator<Item = OsString> {
    path.iter()
        .rev()
        .filter(|name| *name != "/" && *name != ".")
        .map(OsString::from)
}

impl Machine {
    /// Resolves the path at `address`. A relative one begins at the descriptor `base`, which may be `AT_FDCWD`.
    pub(super) fn look_up(&self, base: u64, address: u64, follow: bool) -> Result<Found> {
        self.resolve(base, &self.tracee().read_path(address)?, follow)
    }

    /// The directory in which the search for a path begins.
    fn beginning(&self, base: u64, path: &Path) -> Result<PathBuf> {
        Ok(match path.as_os_str().as_bytes().first() {
            None => return fail(Errno::ENOENT),
            Some(b'/') => PathBuf::from("/"),
            _ if base as i32 == libc::AT_FDCWD => self.process().working_directory.clone(),
            _ => match &self.object(base)?.kind {
                Kind::Folder { path, .. } => path.clone(),
                _ => return fail(Errno::ENOTDIR),
            },
        })
    }

    pub(super) fn resolve(&self, base: u64, path: &Path, follow: bool) -> Result<Found> {
        let own_program = self.process().own_program.as_deref();
        let path = own_program
            .filter(|_| path == Path::new(OWN_PROGRAM))
            .unwrap_or(path);
        let bytes = path.as_os_str().as_bytes();
        let wants_folder = bytes.ends_with(b"/") || bytes.ends_with(b"/.");
        let (mut current, mut links) = (self.beginning(base, path)?, 0);
        let mut names = Vec::from_iter(names_reversed(path));
        while let Some(name) = names.pop() {
            if name == ".." {
                current.pop();
                continue;
            }
            if name.len() > 255 {
                return fail(Errno::ENAMETOOLONG);
            }
            current.push(name);
            if !names.is_empty() && self.overlay.is_resolved(&current) {
                continue;
            }
            let found = Found {
                entry: self.entry(&current)?,
                path: current,
            };
            let target = if !names.is_empty() || follow || wants_folder {
                self.link_target(&found)?
            } else {
                None
            };
            let is_free = matches!(found.entry, Entry::Free);
            match target {
                Some(_) if links == MOST_LINKS => return fail(Errno::ELOOP),
                Some(target) => {
                    links += 1;
                    self.follow_machine(&found, &target);
                    current = if target.has_root() {
                        "/".into()
                    } else {
                        found.path
                    };
                    current.pop();
                    names.extend(names_reversed(&target));
                }
                None if names.is_empty()
                    && (!wants_folder || is_free || found.entry.is_folder()) =>
                {
                    return Ok(found);
                }
                None if found.entry.is_folder() => {
                    if let Entry::Real(_) = found.entry {
                        self.overlay.note_resolved(&found.path);
                    }
                    current = found.path;
                }
                None if is_free => return fail(Errno::ENOENT),
                None => return fail(Errno::ENOTDIR),
            }
        }
        Ok(Found {
            entry: self.entry(&current)?,
            path: current,
        })
    }

    /// Lets a link of the machine lead into its `/tmp`, as that of a program or of a virtual environment may.
    fn follow_machine(&self, link: &Found, target: &Path) {
        let is_of_machine = match &link.entry {
            Entry::Real(real) => !real.is_own,
            _ => link.path.starts_with(PROGRAMS),
        };
        if is_of_machine && !self.is_rooted {
            let mut path = link.path.parent().unwrap_or(&link.path).to_owned();
            for name in target {
                match name == ".." {
                    true => drop(path.pop()),
                    false => path.push(name),
                }
            }
            self.overlay.0.ledger().mounts.scratch.locate(&path);
        }
    }

    pub(super) fn link_target(&self, found: &Found) -> Result<Option<PathBuf>> {
        Ok(match &found.entry {
            Entry::Special(Special::Link(target)) => Some(target.clone()),
            Entry::Real(real) if real.metadata.is_symlink() => Some(std::fs::read_link(
                self.overlay.locate(&found.path, real.is_own),
            )?),
            _ => None,
        })
    }

    /// What is at a path whose directories are resolved.
    pub(super) fn entry(&self, path: &Path) -> Result<Entry> {
        if ["/proc", "/sys", "/dev"]
            .iter()
            .any(|root| path.starts_with(root))
            && !path.starts_with("/dev/shm")
        {
            return self.special(path).map(Entry::Special).ok_or_else(|| {
                self.missing_file.replace(Some(path.to_owned()));
                Errno::ENOENT.into()
            });
        }
        if let Ok(name) = path.strip_prefix(PROGRAMS)
            && !self.is_rooted
        {
            let found = match name.as_os_str() {
                name if name.is_empty() => Some(Special::Folder),
                name => self.program_named(name).map(Special::Link),
            };
            return found.map(Entry::Special).ok_or(Errno::ENOENT.into());
        }
        let revealed = || self.reveal(path).then(|| self.overlay.find(path))?;
        let real = self.overlay.find(path).or_else(revealed);
        if real.is_none() && path == Path::new(HOME) && !self.is_rooted {
            return Ok(Entry::Special(Special::Folder));
        }
        let real = real.filter(|it| it.is_own || !self.is_of_daemon(path, it.metadata.file_type()));
        Ok(match self.system_files.get(path) {
            Some(text) if real.as_ref().is_none_or(|it| !it.is_own) => {
                Entry::Special(Special::Text(text.clone()))
            }
            None if real.is_none() && self.is_rooted && path == Path::new("/.dockerenv") => {
                Entry::Special(Special::Text(Rc::default()))
            }
            _ => real.map_or(Entry::Free, Entry::Real),
        })
    }

    /// The program that the user's `PATH` finds. A shim takes itself out of its `PATH` to find the system's, so it is passed over then.
    pub(super) fn program_named(&self, name: &OsStr) -> Option<PathBuf> {
        let process = self.process();
        let is_behind_shim = process.shim.as_deref() == Some(name);
        programs_named(Path::new(name), &process.working_directory)
            .find(|file| !(is_behind_shim && is_shim(file)))
    }

    /// Whether a file of the machine is one that comes and goes with a running daemon. A server must not see those of its real twin.
    pub(super) fn is_of_daemon(&self, path: &Path, kind: FileType) -> bool {
        if self.objects.sockets.network.is_none()
            || self.is_rooted
            || kind.is_dir()
            || kind.is_symlink()
        {
            return false;
        }
        let is_in = |folder: &str| path.parent() == Some(Path::new(folder));
        let is_lock = path
            .extension()
            .is_some_and(|it| it == "pid" || it == "lock");
        !kind.is_file()
            || is_in("/dev/shm")
            || is_lock && (path.starts_with("/run") || is_in("/tmp"))
    }

    fn special(&self, path: &Path) -> Option<Special> {
        let names: Vec<&str> = path.to_str()?.split('/').skip(1).collect();
        Some(match names[..] {
            [_] => Special::Folder,
            ["dev", "null"] => Special::Device(Device::Null),
            ["dev", "zero"] => Special::Device(Device::Zero),
            ["dev", "random" | "urandom"] => Special::Device(Device::Random),
            ["dev", "ptmx"] => Special::Device(Device::Multiplexer),
            ["dev", "pts"] => Special::Folder,
            ["dev", "pts", name] => {
                Special::Device(Device::Terminal(self.objects.slave_named(name)?))
            }
            ["dev", "netsplit"] => Special::Folder,
            ["dev", "netsplit", "sdk.jsonl"] => Special::Device(Device::Report(0)),
            ["dev", "netsplit", "history.jsonl"] => Special::Device(Device::Report(1)),
            ["dev", "stdin"] => Special::Link("fd/0".into()),
            ["dev", "stdout"] => Special::Link("fd/1".into()),
            ["dev", "stderr"] => Special::Link("fd/2".into()),
            ["dev", "fd", ref rest @ ..] => {
                return self.process_entry(self.current.0, &[&["fd"], rest].concat());
            }
            ["proc", "self" | "thread-self"] => Special::Link(self.process().id.to_string().into()),
            ["proc", name, ref rest @ ..] if let Some(index) = self.process_index(name) => {
                return self.process_entry(index, rest);
            }
            _ => return self.kernel_file(&names),
        })
    }

    /// The index of the process that has this name in `/proc`.
    pub(super) fn process_index(&self, name: &str) -> Option<usize> {
        // The init of a container is no process here. It has the descriptors of the program that it starts.
        let id = name.parse().ok()?;
        let id = if id == INIT && self.is_rooted {
            self.first_id
        } else {
            id
        };
        self.processes.iter().position(|it| it.id == id)
    }

    /// What is below the directory of a process in `/proc`.
    fn process_entry(&self, index: usize, names: &[&str]) -> Option<Special> {
        let process = &self.processes[index];
        Some(match *names {
            [] => Special::Folder,
            ["fd"] => Special::Descriptors(index),
            ["fd", number] => {
                let id = process.descriptors.get(&number.parse().ok()?)?.object;
                match &self.objects.get(id).ok()?.kind {
                    Kind::Folder { path, .. } => Special::Link(path.clone()),
                    Kind::File(file) if self.overlay.can_reopen(file) => {
                        Special::Link(file.path.clone())
                    }
                    Kind::Device(Device::Terminal(end)) if !end.is_master => {
                        Special::Link(end.path().into())
                    }
                    _ => Special::Object(id),
                }
            }
            ["exe"] => Special::Link(process.binary.clone()),
            ["cwd"] => Special::Link(process.working_directory.clone()),
            ["root"] => Special::Link("/".into()),
            ["maps"] => Special::Proc(process.tracee.pid(), "maps"),
            ["cmdline"] => Special::Proc(process.tracee.pid(), "cmdline"),
            _ => return self.process_file(process, names),
        })
    }
}
