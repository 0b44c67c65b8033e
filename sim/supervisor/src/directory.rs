//! The temporary directory that takes all writes of one node.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, OnceLock, PoisonError};

use tempfile::TempDir;

use crate::system::{self, Ledger};
use crate::{DiskAccess, DiskFault, FileEvent, FileState, Harm, Root, SyncId};

/// How the names of these directories begin. Guests do not see such names.
pub(crate) const PREFIX: &str = "netsplit-node-";

/// The directories that exist.
static MADE: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());

fn made() -> MutexGuard<'static, BTreeSet<PathBuf>> {
    MADE.lock().unwrap_or_else(PoisonError::into_inner)
}

/// How the names of this process's directories begin.
static OWN_PREFIX: LazyLock<OsString> = LazyLock::new(|| {
    let Ok(unique) = tempfile::Builder::new()
        .prefix(PREFIX)
        .rand_bytes(10)
        .tempdir()
    else {
        return PREFIX.into();
    };
    system::remove_after_exit(unique.path());
    unique.path().file_name().unwrap_or_default().to_owned()
});

/// Removes the directories of all nodes, for a process that is about to exit in the middle of its runs.
///
/// From then on a thread that makes or drops a directory waits for ever. So no run ends, whose files have gone from under it.
pub fn remove_directories_before_exit() {
    let made = made();
    for path in &*made {
        // A guest that still runs can add a file meanwhile.
        let _ = (0..100).find(|_| fs::remove_dir_all(path).is_ok());
    }
    std::mem::forget(made);
}

/// A node's own files. Clones share them, and the last one to be dropped removes them.
///
/// What a guest writes to `/var/log/node` is at `var/log/node` below [`path`](Self::path).
#[derive(Clone, Debug, Default)]
pub struct Directory(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    /// Most nodes never write. They cost no directory.
    root: OnceLock<TempDir>,
    ledger: Mutex<Ledger>,
}

impl Directory {
    /// An empty directory below the system's temporary one. It is made when it is first needed.
    pub fn new() -> Self {
        Self::default()
    }

    /// An empty directory on a disk: its guests wait in each sync, and [`lose_power`](Self::lose_power) loses what none has covered.
    pub fn with_disk() -> Self {
        let directory = Self::new();
        directory.ledger().add_disk();
        directory
    }

    /// Makes the disk keep what ext4 keeps, which is more than POSIX asks for.
    pub fn follow_ext4(&self) {
        self.ledger().follow_ext4();
    }

    /// Lets its guests see this root in place of the machine's files. Call it while no guest runs.
    pub fn set_root(&self, root: Root) {
        self.ledger().set_root(root);
    }

    /// Makes a durable folder with this mode at an absolute path of the guest, unless something is there.
    pub fn ensure_folder(&self, path: &Path, mode: u32) -> io::Result<()> {
        system::ensure_folder(self, path, mode)
    }

    /// Makes a durable folder at an absolute path of the guest, which hides what the machine has there.
    pub fn put_folder(&self, path: &Path) -> io::Result<()> {
        system::put_folder(self, path)
    }

    /// Makes a durable file at an absolute path of the guest, with the folders above it. It may be executed if it begins with `#!`.
    pub fn put_file(&self, path: &Path, bytes: &[u8]) -> io::Result<()> {
        system::put_file(self, path, bytes)
    }

    /// Makes all files durable at once, as an operator does who has installed a node. Those in memory come back whenever that is emptied.
    pub fn persist_all(&self) -> io::Result<()> {
        system::persist_all(self)
    }

    /// Empties its file systems in memory, as the start of a container does. Call it between two lives of the node.
    ///
    /// They are `/dev/shm` and those that its [`Root`] names, or on a disk without a root `/dev/shm`, `/run` and `/tmp`. What the caller has
    /// put there comes back, and what was there at [`persist_all`](Self::persist_all).
    pub fn empty_memory(&self) -> io::Result<()> {
        system::empty_memory(self)
    }

    /// Takes what guests have asked of the disk.
    pub fn take_accesses(&self) -> Vec<DiskAccess> {
        self.ledger().take_accesses()
    }

    /// Lets its disk note all that happens to its files, also in a power loss. That changes no run.
    pub fn keep_story(&self) {
        self.ledger().keep_story();
    }

    /// Takes what it has noted, in order.
    pub fn take_story(&self) -> Vec<FileEvent> {
        self.ledger().take_story()
    }

    /// The files on its disk, and those that are not yet.
    pub fn files(&self) -> io::Result<Vec<FileState>> {
        self.ledger().file_states()
    }

    /// Begins or ends a fault that refuses writes.
    pub fn set_fault(&self, fault: Option<DiskFault>) {
        self.ledger().set_fault(fault);
    }

    /// Makes durable what this sync and all earlier ones cover.
    pub fn persist(&self, last: SyncId) {
        self.ledger().persist(last, None);
    }

    /// Makes only a random part of that durable. As in Linux, no later sync writes the rest, though the guest still reads it.
    pub fn persist_partly(&self, last: SyncId, seed: u64) {
        self.ledger().persist(last, Some(seed));
    }

    /// Leaves what was synced, and for half of the seeds a random part of the rest. It also
    /// [empties the memory](Self::empty_memory). Call it between two lives of the node.
    pub fn lose_power(&self, seed: u64) -> io::Result<()> {
        system::lose_power(self, seed)
    }

    /// Damages what is durable of a file that `may_hit` allows, and returns the file and the offset, if there is any.
    pub fn damage(
        &self,
        harm: Harm,
        seed: u64,
        may_hit: impl Fn(&Path) -> bool,
    ) -> io::Result<Option<(PathBuf, u64)>> {
        system::damage(self, harm, seed, &may_hit)
    }

    /// Where the files really are. A guest never sees this path. The directory is made unless it exists.
    pub fn path(&self) -> io::Result<&Path> {
        self.ledger().expect_names();
        if let Some(path) = self.existing() {
            return Ok(path);
        }
        let (mut made, mut builder) = (made(), tempfile::Builder::new());
        #[cfg(unix)]
        builder.permissions(std::os::unix::fs::PermissionsExt::from_mode(0o700));
        let root = builder.prefix(&*OWN_PREFIX).tempdir()?;
        let path = self.0.root.get_or_init(|| root).path();
        made.insert(path.to_owned());
        Ok(path)
    }

    /// Removes all files, as the loss of a disk does. Call it between two lives of the node.
    pub fn wipe(&self) -> io::Result<()> {
        self.ledger().clear();
        let Some(root) = self.existing() else {
            return Ok(());
        };
        for entry in fs::read_dir(root)? {
            match entry? {
                entry if entry.file_type()?.is_dir() => fs::remove_dir_all(entry.path())?,
                entry => fs::remove_file(entry.path())?,
            }
        }
        Ok(())
    }

    /// The path, if the directory has been made.
    pub(crate) fn existing(&self) -> Option<&Path> {
        system::go_home();
        self.0.root.get().map(TempDir::path)
    }

    pub(crate) fn ledger(&self) -> MutexGuard<'_, Ledger> {
        system::go_home();
        self.0.ledger.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Shared {
    fn drop(&mut self) {
        if let Some(root) = self.root.take() {
            let path = root.path().to_owned();
            drop(root);
            made().remove(&path);
        }
    }
}
