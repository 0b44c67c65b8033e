//! Keeps the machine's `/tmp`, `/var/tmp`, `/run` and `/dev/shm` from a guest without a root. What lies there differs from day to day.
//!
//! But a user's own files may lie there too: a project in a folder of `mktemp -d`, a conda prefix, the target folder of cargo. So an
//! entry of these folders is *revealed*, with all that it holds, if the guest has been led to it:
//!
//! - It holds a program that has run, the folder from which that was found, its working directory, the user's home, a folder of the
//!   user's `PATH`, or the target of a link of the machine.
//! - An argument or a variable is a path in it.
//! - A longer text has a path in it: a script in an argument, a file that the caller has put there, or a file of the machine that the
//!   guest has run or read. Unless a script makes or removes that entry itself, as it does with a lock.
//!
//! Texts are searched only when a guest asks for an entry that the machine has, which is rare. A listing shows no entry of the machine.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs::{self, File, Metadata};
use std::io::Read;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use super::Machine;
use super::executable::Executable;

const FOLDERS: [&str; 5] = ["/tmp", "/var/tmp", "/run", "/var/run", "/dev/shm"];
/// So much of a file is searched. A binary names the folders of its libraries near its beginning.
const SEARCHED_BYTES: u64 = 1 << 20;
/// Commands that make or remove what they name.
const MAKERS: [&[u8]; 6] = [b"mkdir", b"mkfifo", b"rm", b"rmdir", b"tee", b"touch"];
/// The ends of the names of what a running server leaves behind.
const LEFTOVERS: [&str; 4] = ["lock", "log", "pid", "sock"];

/// The folders that installed packages have made in `/run` at each boot, such as `/run/postgresql`: see tmpfiles.d(5).
static MADE_AT_BOOT: LazyLock<BTreeSet<PathBuf>> = LazyLock::new(|| {
    let files = fs::read_dir("/usr/lib/tmpfiles.d").into_iter().flatten();
    let texts = files.filter_map(|file| fs::read_to_string(file.ok()?.path()).ok());
    let mut folders = BTreeSet::from([PathBuf::from("/run/lock")]);
    for text in texts {
        for line in text.lines().filter(|line| line.starts_with(['d', 'D'])) {
            let path = line.split_whitespace().nth(1).unwrap_or_default();
            let path = path.strip_prefix("/var").unwrap_or(path);
            folders.extend(path.starts_with("/run/").then(|| PathBuf::from(path)));
        }
    }
    folders
});

/// The entry of one of the [`FOLDERS`] that a path is, or is in.
fn entry_of(path: &Path) -> Option<&Path> {
    let folder = FOLDERS.iter().find(|folder| path.starts_with(folder))?;
    (path.ancestors()).find(|above| above.parent() == Some(Path::new(folder)))
}

/// The entries that a node has been led to. It outlives the node's guests and its files.
#[derive(Clone, Debug, Default)]
pub(crate) struct ScratchFolders {
    /// These folders are shown whole, since the user works in them.
    whole: BTreeSet<PathBuf>,
    /// The entries that the guest sees. None ever leaves.
    revealed: BTreeSet<PathBuf>,
    /// Those that hold a program, a folder of the user or the target of a link.
    located: BTreeSet<PathBuf>,
    /// Those that an argument or a variable names, and those that a longer text names.
    given: BTreeSet<PathBuf>,
    mentioned: BTreeSet<PathBuf>,
    /// Those that a script makes or removes.
    made: BTreeSet<PathBuf>,
    /// The files of the machine that have been searched.
    searched: BTreeSet<PathBuf>,
}

impl ScratchFolders {
    /// Whether the guest cannot see what the machine has at a path.
    pub(super) fn hides(&self, path: &Path) -> bool {
        entry_of(path).is_some_and(|entry| {
            !self.shows_whole(entry)
                && !self.revealed.contains(entry)
                && !MADE_AT_BOOT.contains(path)
        })
    }

    /// Whether a listing leaves it out.
    pub(super) fn is_unlisted(&self, path: &Path) -> bool {
        entry_of(path) == Some(path) && !self.shows_whole(path)
    }

    fn shows_whole(&self, entry: &Path) -> bool {
        entry
            .parent()
            .is_some_and(|folder| self.whole.contains(folder))
    }

    /// Whether a path is among the user's files, which are on the disk wherever they lie.
    pub(super) fn is_revealed(&self, path: &Path) -> bool {
        entry_of(path).is_some_and(|entry| self.revealed.contains(entry))
    }

    /// Notes a path that the guest needs, whatever is there.
    pub(super) fn locate(&mut self, path: &Path) {
        self.located.extend(entry_of(path).map(Path::to_owned));
    }

    /// Notes all that the start of a program names.
    pub(super) fn add_program(&mut self, executable: &Executable) {
        let folders = [&executable.origin, &executable.working_directory];
        for folder in folders {
            let is_whole = FOLDERS.iter().any(|known| folder == Path::new(known));
            self.whole.extend(is_whole.then(|| folder.clone()));
            self.locate(folder);
        }
        let of_user = ["PATH", "HOME"].into_iter().filter_map(std::env::var_os);
        for list in of_user {
            std::env::split_paths(&list).for_each(|folder| self.locate(&folder));
        }
        let invocation = &executable.invocation;
        self.locate(&invocation.file);
        for word in invocation.arguments.iter().chain(&invocation.environment) {
            let word = word.as_bytes();
            // Such as `--config=/tmp/a` and `CLASSPATH=/tmp/a:/tmp/b`.
            let parts = word.split(|byte| b"=:,".contains(byte));
            let is_script = word.iter().any(u8::is_ascii_whitespace) && !word.starts_with(b"/");
            let paths = parts.filter(|_| !is_script).map(OsStr::from_bytes);
            let entries = paths.filter_map(|path| entry_of(path.as_ref()));
            self.given.extend(entries.map(Path::to_owned));
            self.add_text(word);
        }
    }

    /// Notes the paths in a script or in a file of settings.
    pub(super) fn add_text(&mut self, text: &[u8]) {
        let ends_path = |byte: &u8| *byte <= b' ' || b"\"'`;&|<>(){}[]=:,$*?\\".contains(byte);
        let is_of_name = |byte: &u8| byte.is_ascii_alphanumeric() || b"._-".contains(byte);
        for folder in FOLDERS {
            for start in memchr::memmem::find_iter(text, folder) {
                let (before, rest) = text.split_at(start);
                let word = rest.split(ends_path).next().unwrap_or_default();
                let path = Path::new(OsStr::from_bytes(word));
                // Behind an option such as `-I`, a path begins without a gap.
                let is_start =
                    !before.last().is_some_and(is_of_name) || matches!(before, [.., b' ', b'-', _]);
                let Some(entry) = entry_of(path).filter(|_| is_start) else {
                    continue;
                };
                match entry == path && is_made_by(before) {
                    true => self.made.insert(entry.to_owned()),
                    false => self.mentioned.insert(entry.to_owned()),
                };
            }
        }
    }

    /// The same for a file of the machine that the guest has run or read.
    fn add_file(&mut self, path: &Path) {
        self.locate(path);
        if self.searched.insert(path.to_owned())
            && let Ok(file) = File::open(path)
        {
            let mut text = Vec::new();
            let _ = file.take(SEARCHED_BYTES).read_to_end(&mut text);
            self.add_text(&text);
        }
    }

    /// Whether the guest has been led to an entry that the machine has.
    fn leads_to(&self, entry: &Path, metadata: &Metadata) -> bool {
        let extension = entry.extension().and_then(OsStr::to_str);
        let is_leftover = extension.is_some_and(|extension| LEFTOVERS.contains(&extension));
        // Scripts leave marks such as `/tmp/ready`.
        let is_mark = metadata.is_file()
            && (metadata.len() == 0 || extension.is_none() && metadata.mode() & 0o111 == 0);
        let is_mentioned = self.mentioned.contains(entry) && !self.made.contains(entry) && !is_mark;
        let is_named = self.given.contains(entry) || is_mentioned;
        self.located.contains(entry) || is_named && !is_leftover && !MADE_AT_BOOT.contains(entry)
    }
}

/// Whether the command of a shell that ends with this text makes or removes the path that follows.
fn is_made_by(before: &[u8]) -> bool {
    let line = &before[before.len().saturating_sub(200)..];
    let command = line.rsplit(|byte| b"\n;&|(`".contains(byte)).next();
    let words = command
        .unwrap_or_default()
        .split(|byte| b" \t\"'".contains(byte));
    let words = Vec::from_iter(words.filter(|word| !word.is_empty()));
    words.last().is_some_and(|word| word.ends_with(b">"))
        || words.iter().any(|word| MAKERS.contains(word))
}

impl Machine {
    /// Reveals what the machine has at a path where the guest has nothing, if it has been led there. Returns whether it has.
    pub(super) fn reveal(&self, path: &Path) -> bool {
        if self.is_rooted || entry_of(path) != Some(path) {
            return false;
        }
        let Ok(metadata) = fs::symlink_metadata(path) else {
            return false;
        };
        let folders = &mut self.overlay.0.ledger().mounts.scratch;
        if !folders.hides(path) {
            return false;
        }
        if !folders.leads_to(path, &metadata) {
            (self.code_files.borrow().iter()).for_each(|file| folders.add_file(file));
        }
        folders.leads_to(path, &metadata) && folders.revealed.insert(path.to_owned())
    }

    /// Notes what the start of a program names. Its working directory is never looked up, so that is revealed at once.
    pub(super) fn lead_to(&self, executable: &Executable) {
        if self.is_rooted {
            return;
        }
        self.overlay
            .0
            .ledger()
            .mounts
            .scratch
            .add_program(executable);
        if let Some(entry) = entry_of(&executable.working_directory)
            && self.overlay.find(entry).is_none()
        {
            self.reveal(entry);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_mentions_entries_unless_it_makes_them() {
        let mut folders = ScratchFolders::default();
        folders.add_text(
            b"#!/tmp/env/bin/sh\nmkdir -p /tmp/a/b /run/c; cat /var/tmp/d >> /tmp/e; cc -I/tmp/f x/tmp/g /tmpfs/h '/dev/shm/i' /tmp",
        );
        let shown = |entries: &BTreeSet<PathBuf>| {
            Vec::from_iter(entries.iter().map(|entry| entry.display().to_string())).join(" ")
        };
        assert_eq!(
            shown(&folders.mentioned),
            "/dev/shm/i /tmp/a /tmp/env /tmp/f /var/tmp/d"
        );
        assert_eq!(shown(&folders.made), "/run/c /tmp/e");
    }
}
