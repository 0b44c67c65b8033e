//! The calls of a script on files, names and locks.

use std::fs::{self, FileTimes, Metadata, Permissions};
use std::io::{Read, Write};
use std::os::unix::fs::{DirEntryExt, FileExt, FileTypeExt, MetadataExt, PermissionsExt, symlink};
use std::time::{Duration, UNIX_EPOCH};

use nix::fcntl::{FallocateFlags, FcntlArg, OFlag, fallocate, fcntl, open};
use nix::libc;
use nix::sys::inotify::{AddWatchFlags, InitFlags, Inotify};
use nix::sys::sendfile::sendfile;
use nix::sys::stat::{Mode, umask};
use nix::unistd::{self, Whence};

use super::{Result, Script, bytes, done, flags, show};

const OPEN_FLAGS: &[(&str, i32)] = &[
    ("r", libc::O_RDONLY),
    ("w", libc::O_WRONLY),
    ("rw", libc::O_RDWR),
    ("create", libc::O_CREAT),
    ("excl", libc::O_EXCL),
    ("trunc", libc::O_TRUNC),
    ("append", libc::O_APPEND),
    ("dsync", libc::O_DSYNC),
    ("direct", libc::O_DIRECT),
    ("nonblock", libc::O_NONBLOCK),
    ("directory", libc::O_DIRECTORY),
    ("nofollow", libc::O_NOFOLLOW),
];

const SPACE_FLAGS: &[(&str, i32)] = &[
    ("keep", libc::FALLOC_FL_KEEP_SIZE),
    ("punch", libc::FALLOC_FL_PUNCH_HOLE),
];

/// File systems differ in the size and the links of a directory.
fn status(metadata: &Metadata) -> String {
    let (mode, links, size) = (metadata.mode(), metadata.nlink(), metadata.len());
    match metadata.is_dir() {
        true => format!("{mode:o}"),
        false => format!("{mode:o} links={links} size={size}"),
    }
}

/// All below a folder, in the order of the names.
fn tree(folder: &str) -> Result {
    let mut entries = Vec::new();
    for entry in fs::read_dir(folder)? {
        let (entry, name) = entry.map(|it| (it.path(), it.file_name()))?;
        let contents = match fs::symlink_metadata(&entry)?.file_type() {
            kind if kind.is_dir() => tree(&entry.to_string_lossy())?,
            kind if kind.is_symlink() => format!("->{}", fs::read_link(entry)?.display()),
            kind if kind.is_fifo() => "pipe".to_owned(),
            _ => show(&fs::read(entry)?),
        };
        entries.push(format!("{}={contents}", name.display()));
    }
    entries.sort();
    Ok(format!("[{}]", entries.join(", ")))
}

fn name_call(words: &[&str]) -> Result {
    match *words {
        ["cd", path] => {
            umask(Mode::from_bits_truncate(0o022));
            done(std::env::set_current_dir(path))
        }
        ["mkdir", path] => done(fs::create_dir(path)),
        ["rmdir", path] => done(fs::remove_dir(path)),
        ["unlink", path] => done(fs::remove_file(path)),
        ["rename", from, to] => done(fs::rename(from, to)),
        ["link", from, to] => done(fs::hard_link(from, to)),
        ["symlink", target, path] => done(symlink(target, path)),
        ["chmod", path, mode] => {
            let mode = Permissions::from_mode(u32::from_str_radix(mode, 8)?);
            done(fs::set_permissions(path, mode))
        }
        ["truncate", path, length] => done(unistd::truncate(path, length.parse()?)),
        ["put", path, text] => done(fs::write(path, bytes(text)?)),
        ["cat", path] => Ok(show(&fs::read(path)?)),
        ["stat", path] => Ok(status(&fs::symlink_metadata(path)?)),
        ["tree", path] => tree(path),
        ["times", path] => {
            let shown = |time: i64| {
                if time < 1_000_000 {
                    time.to_string()
                } else {
                    "now".to_owned()
                }
            };
            Ok(fs::metadata(path)
                .map(|it| [it.atime(), it.mtime(), it.ctime()])?
                .map(shown)
                .join(" "))
        }
        ["times", path, accessed, modified] => {
            let time = |word: &str| word.parse().map(|it| UNIX_EPOCH + Duration::from_secs(it));
            let times = FileTimes::new()
                .set_accessed(time(accessed)?)
                .set_modified(time(modified)?);
            done(fs::File::open(path)?.set_times(times))
        }
        ["inodes", path] => {
            let is_same =
                |entry: fs::DirEntry| entry.metadata().is_ok_and(|it| it.ino() == entry.ino());
            Ok(format!(
                "{:?}",
                Vec::from_iter(fs::read_dir(path)?.flatten().map(is_same))
            ))
        }
        ["script", path, ref words @ ..] => {
            fs::write(path, format!("#!/bin/sh\n{}", words.join(" ")))?;
            done(fs::set_permissions(path, Permissions::from_mode(0o755)))
        }
        ["syncdir", path] => done(fs::File::open(path)?.sync_all()),
        ["sync"] => {
            unistd::sync();
            Ok("ok".to_owned())
        }
        _ => Err("unknown call".into()),
    }
}

impl Script {
    pub(super) fn file_call(&mut self, words: &[&str]) -> Result {
        match *words {
            ["open", name, path, ref words @ ..] => {
                let flags = OFlag::from_bits_retain(flags(words, OPEN_FLAGS)? | libc::O_CLOEXEC);
                self.keep(name, open(path, flags, Mode::from_bits_truncate(0o666))?)
            }
            ["write", name, text] => Ok(self.get(name)?.write(&bytes(text)?)?.to_string()),
            ["pwrite", name, text, at] => {
                Ok((self.get(name)?.write_at(&bytes(text)?, at.parse()?)?).to_string())
            }
            ["page", name, at] => {
                #[repr(align(4096))]
                struct Page([u8; 4096]);
                let mut page = Page([0; 4096]);
                let length = self.get(name)?.read_at(&mut page.0, at.parse()?)?;
                Ok(show(&page.0[..length]))
            }
            ["read", name, most, ref at @ ..] => {
                let mut buffer = vec![0; most.parse()?];
                let length = match at {
                    [at] => self.get(name)?.read_at(&mut buffer, at.parse()?)?,
                    _ => self.get(name)?.read(&mut buffer)?,
                };
                Ok(show(&buffer[..length]))
            }
            ["seek", name, whence, offset] => {
                let whence = match whence {
                    "set" => Whence::SeekSet,
                    "end" => Whence::SeekEnd,
                    "data" => Whence::SeekData,
                    "hole" => Whence::SeekHole,
                    _ => Whence::SeekCur,
                };
                Ok(unistd::lseek(self.get(name)?, offset.parse()?, whence)?.to_string())
            }
            ["resize", name, length] => done(unistd::ftruncate(self.get(name)?, length.parse()?)),
            ["allocate", name, at, length, ref words @ ..] => {
                let (file, mode) = (
                    self.get(name)?,
                    FallocateFlags::from_bits_retain(flags(words, SPACE_FLAGS)?),
                );
                done(fallocate(file, mode, at.parse()?, length.parse()?))
            }
            ["fstat", name] => Ok(status(&self.get(name)?.metadata()?)),
            ["blocks", name] => Ok(self.get(name)?.metadata()?.blocks().to_string()),
            ["fsync", name] => done(self.get(name)?.sync_all()),
            ["fdatasync", name] => done(self.get(name)?.sync_data()),
            ["sendfile", to, from, count, ref at @ ..] => {
                let mut at = at.first().map(|it| it.parse()).transpose()?;
                let sent = sendfile(self.get(to)?, self.get(from)?, at.as_mut(), count.parse()?)?;
                Ok(format!("{sent} {at:?}"))
            }
            _ => self.watch_call(words),
        }
    }

    fn watch_call(&mut self, words: &[&str]) -> Result {
        match *words {
            ["watch", name, path] => {
                let instance = Inotify::init(InitFlags::IN_NONBLOCK | InitFlags::IN_CLOEXEC)?;
                let changes =
                    libc::IN_CREATE | libc::IN_DELETE | libc::IN_MOVE | libc::IN_CLOSE_WRITE;
                instance.add_watch(path, AddWatchFlags::from_bits_retain(changes))?;
                self.watches.insert(name.to_owned(), instance);
                Ok("ok".to_owned())
            }
            ["events", name] => {
                let events = self.watches.get(name).ok_or("no watch")?.read_events()?;
                let shown = events.iter().map(|event| (event.mask.bits(), &event.name));
                Ok(format!("{:x?}", Vec::from_iter(shown)))
            }
            _ => self.lock_call(words),
        }
    }

    fn lock_call(&self, words: &[&str]) -> Result {
        match *words {
            ["flock", name, "r"] => Ok(self.get(name)?.try_lock_shared().is_ok().to_string()),
            ["flock", name, "w"] => Ok(self.get(name)?.try_lock().is_ok().to_string()),
            ["flock", name, "wait"] => done(self.get(name)?.lock()),
            ["flock", name, "none"] => done(self.get(name)?.unlock()),
            ["lock", name, command, kind, start, length] => {
                self.record_lock(name, command, kind, [start.parse()?, length.parse()?])
            }
            _ => name_call(words),
        }
    }

    fn record_lock(&self, name: &str, command: &str, kind: &str, bytes: [i64; 2]) -> Result {
        let kinds = [
            ("r", libc::F_RDLCK),
            ("w", libc::F_WRLCK),
            ("none", libc::F_UNLCK),
            ("invalid", 9),
        ];
        let mut lock = libc::flock {
            l_type: flags(&[kind], &kinds)? as i16,
            l_whence: libc::SEEK_SET as i16,
            l_start: bytes[0],
            l_len: bytes[1],
            l_pid: 0,
        };
        let command = match command {
            "set" => FcntlArg::F_SETLK(&lock),
            "wait" => FcntlArg::F_SETLKW(&lock),
            "ofd" => FcntlArg::F_OFD_SETLK(&lock),
            _ => FcntlArg::F_GETLK(&mut lock),
        };
        fcntl(self.get(name)?, command)?;
        let (kind, start, length) = (lock.l_type, lock.l_start, lock.l_len);
        Ok(format!("{kind} {start} {length} {}", lock.l_pid.signum()))
    }
}
