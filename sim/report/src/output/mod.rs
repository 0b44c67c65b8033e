//! Writes files so that nothing is lost; `-` is standard output.

pub mod replaced;
pub mod stdout;

use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use miette::Report;

/// Locks a mutex, also after a panic of its holder.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A lock that is held while a file is replaced. Whoever ends the process takes it first.
pub fn postpone_exit() -> MutexGuard<'static, ()> {
    static WRITING: Mutex<()> = Mutex::new(());
    lock(&WRITING)
}

/// Longest chain of links that is followed, as in Linux.
const MOST_LINKS: usize = 40;

/// Regular file that output to a path replaces or creates, behind any links. Standard output, pipes, devices and the summary of a
/// step of GitHub Actions have none: output is added to them.
fn replaced_file(path: &Path) -> Option<PathBuf> {
    // All commands of a step share that file, and GitHub would not show a kept one.
    let is_step_summary = std::env::var_os("GITHUB_STEP_SUMMARY").is_some_and(|it| it == path);
    if path == Path::new("-") || is_step_summary || path.exists() && !path.is_file() {
        return None;
    }
    if !path.is_symlink() {
        return Some(path.to_owned());
    }
    let mut file = std::path::absolute(path).ok()?;
    for _ in 0..MOST_LINKS {
        let folder = file.parent()?.canonicalize().ok()?;
        // `/dev/stdout` leads to an open descriptor, which would stay with the replaced file.
        if folder.starts_with("/proc") || folder == Path::new("/dev/fd") {
            return None;
        }
        let Ok(target) = file.read_link() else {
            // A link can lead to a writable file in a folder of another user, where nothing can be kept.
            let is_denied = probe(&part_of(&file))
                .is_err_and(|error| error.kind() == io::ErrorKind::PermissionDenied);
            return (!is_denied || !replaced::is_empty(&file)).then_some(file);
        };
        file = folder.join(target);
    }
    None
}

/// Name under which a file is written before it is whole. No file of the user has it.
fn part_of(file: &Path) -> PathBuf {
    file.with_added_extension(format!("{}.part", std::process::id()))
}

/// Writes a file, with its folders. A regular file is written whole or not at all, and keeps its permissions. Its former content
/// stays beside it: see [`replaced`].
pub fn write(path: &Path, text: &str) -> Result<(), Report> {
    let Some(target) = replaced_file(path) else {
        let mut file = open_in_place(path)?;
        let written = file.write_all(text.as_bytes()).and_then(|()| file.flush());
        return written.map_err(|error| wrong(path, &error));
    };
    replace(path, &target, &|part| fs::write(part, text), replaced::keep)
}

/// Writes a text that stands in for a report until [`write()`] replaces it. A stream gets none, since it could not take it back.
pub fn write_placeholder(path: &Path, text: &str) -> Result<(), Report> {
    let fill = |part: &Path| fs::write(part, text);
    replaced_file(path).map_or(Ok(()), |it| {
        replace(path, &it, &fill, replaced::keep_for_now)
    })
}

/// The same as [`write()`] with the content of a file, which is removed.
pub fn move_to(path: &Path, from: &Path) -> Result<(), Report> {
    let target = replaced_file(path);
    let target = target.ok_or_else(|| miette::miette!("{} is no regular file", path.display()))?;
    // A link can lead to another file system.
    let copy = |part: &Path| fs::copy(from, part).and_then(|_| fs::remove_file(from));
    let fill = |part: &Path| fs::rename(from, part).or_else(|_| copy(part));
    replace(path, &target, &fill, replaced::keep)
}

/// Replaces `target`, which `path` leads to, by a file that `fill` has written, and lets `keep` see both first.
fn replace(
    path: &Path,
    target: &Path,
    fill: &dyn Fn(&Path) -> io::Result<()>,
    keep: fn(&Path, &Path) -> io::Result<()>,
) -> Result<(), Report> {
    let (part, _whole) = (part_of(target), postpone_exit());
    let written = make_room(path).and_then(|()| fill(&part));
    let written = written.and_then(|()| keep(target, &part));
    if let Ok(before) = path.metadata() {
        // Not every file system has permissions.
        let _ = fs::set_permissions(&part, before.permissions());
    }
    let written = written.and_then(|()| fs::rename(&part, target));
    if written.is_err() {
        let _ = fs::remove_file(&part);
    }
    written.map_err(|error| wrong(path, &error))
}

/// Opens a file that is written line by line, or standard output. An interrupted run leaves whole lines.
pub fn create(path: &Path) -> Result<Box<dyn Write + Send>, Report> {
    if stdout::undiverted(|| replaced_file(path).is_some() && !replaced::is_empty(path)) {
        write(path, "")?;
    }
    open_in_place(path)
}

/// Opens a file so that what it holds stays.
fn open_in_place(path: &Path) -> Result<Box<dyn Write + Send>, Report> {
    if let Some(stream) = stdout::named_by(path) {
        return Ok(stream);
    }
    let open = || fs::File::options().append(true).create(true).open(path);
    let file = make_room(path).and_then(|()| stdout::undiverted(open));
    let file = file.map_err(|error| wrong(path, &error))?;
    Ok(Box::new(io::LineWriter::new(file)))
}

/// Tries whether a file can be written, before the work whose result it is for.
pub fn try_target(path: &Path) -> Result<(), Report> {
    if path == Path::new("-") {
        stdout::reserve();
        return Ok(());
    }
    if path.is_dir() {
        return Err(miette::miette!("{} is a folder", path.display()));
    }
    let Some(target) = replaced_file(path) else {
        return Ok(());
    };
    probe(&part_of(&target)).map_err(|error| wrong(path, &error))
}

/// Creates a folder, and tries whether files can be written into it.
pub fn try_folder(folder: &Path) -> Result<(), Report> {
    probe(&part_of(&folder.join("try"))).map_err(|error| wrong(folder, &error))
}

/// Creates an empty file, and removes it.
fn probe(path: &Path) -> io::Result<()> {
    make_room(path)?;
    fs::write(path, "")?;
    match fs::remove_file(path) {
        // Another shard of the sweep has tried the same folder.
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

/// Creates the folder of a file.
fn make_room(path: &Path) -> io::Result<()> {
    if let Some(file) = path.ancestors().skip(1).find(|above| above.is_file()) {
        return Err(io::Error::other(format!(
            "{} is a file, not a folder",
            file.display()
        )));
    }
    path.parent().map_or(Ok(()), fs::create_dir_all)
}

/// The error of a file, with its path.
pub fn wrong(path: &Path, error: &io::Error) -> Report {
    miette::miette!("{}: {error}", path.display())
}

#[cfg(all(test, unix))]
mod tests {
    use std::os::unix::fs::{FileTypeExt, PermissionsExt, symlink};
    use std::os::unix::net::UnixListener;

    use super::*;

    #[test]
    fn output_goes_through_a_link() {
        let folder = tempfile::tempdir().unwrap();
        let (link, file) = (folder.path().join("link"), folder.path().join("file"));
        symlink(&file, &link).unwrap();
        for text in ["creates the file", "overwrites it"] {
            try_target(&link).unwrap();
            write(&link, text).unwrap();
            assert!(link.is_symlink());
            assert_eq!(fs::read_to_string(&file).unwrap(), text);
        }
    }

    #[test]
    fn overwritten_file_keeps_its_permissions() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("file");
        write(&path, "old").unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o660)).unwrap();
        write(&path, "new").unwrap();
        assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, 0o660);
    }

    #[test]
    fn shards_try_one_folder_at_the_same_time() {
        let folder = tempfile::tempdir().unwrap();
        std::thread::scope(|scope| {
            for _ in 0..4 {
                scope.spawn(|| (0..500).for_each(|_| try_folder(folder.path()).unwrap()));
            }
        });
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0);
    }

    #[test]
    fn output_does_not_replace_a_special_file() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("socket");
        let _socket = UnixListener::bind(&path).unwrap();
        assert!(write(&path, "text").is_err());
        assert!(path.metadata().unwrap().file_type().is_socket());
    }
}
