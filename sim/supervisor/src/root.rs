//! A folder that takes the place of the machine's files.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// What the guests of a [`Directory`](crate::Directory) see in place of the machine's files, as in a container. They never change it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Root {
    /// The real folder, as an absolute path without links.
    pub folder: PathBuf,
    /// Further files and folders: each path in the guest, and the real one. Neither has links.
    pub mounts: Vec<(PathBuf, PathBuf)>,
    /// Its further file systems, also those that have no real path.
    pub points: Vec<MountPoint>,
    /// The size of the file system around them, if that has one.
    pub size_bytes: Option<u64>,
    /// What guests see of some of its files, by the device and the inode of each real file.
    pub attributes: Arc<BTreeMap<(u64, u64), Attributes>>,
}

/// What a file of an image has, and its copy on the machine cannot or must not have, such as the bit setuid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Attributes {
    /// Its kind and its permissions. The real file of a named pipe is an empty regular one.
    pub mode: u32,
    /// The number of its names.
    pub links: u64,
}

/// A file system with a device number of its own.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct MountPoint {
    /// Its path in the guest, without links.
    pub target: PathBuf,
    /// What becomes of the changes in it.
    pub kind: MountKind,
    /// Whether they fail with `EROFS`.
    pub is_read_only: bool,
    /// The bytes of its files beyond which they fail with `ENOSPC`.
    pub size_bytes: Option<u64>,
}

/// What becomes of the changes below a path.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum MountKind {
    /// They go to the node's disk.
    Disk,
    /// They stay in memory, as in a `tmpfs`, which hides what the root has there. See
    /// [`Directory::empty_memory`](crate::Directory::empty_memory).
    Memory,
    /// They go to this path of the storage that the node [shares](crate::Directory::share) with others.
    Shared(PathBuf),
}

impl MountPoint {
    /// One that can be written, and has no size.
    pub fn new(target: impl Into<PathBuf>, kind: MountKind) -> Self {
        Self {
            target: target.into(),
            kind,
            is_read_only: false,
            size_bytes: None,
        }
    }
}

/// The path that lies as far below `to` as `path` does below `from`.
pub(crate) fn moved(path: &Path, from: &Path, to: &Path) -> Option<PathBuf> {
    Some(to.iter().chain(path.strip_prefix(from).ok()?).collect())
}

impl Root {
    /// A folder without mounts.
    pub fn new(folder: PathBuf) -> Self {
        Self {
            folder,
            mounts: Vec::new(),
            points: Vec::new(),
            attributes: Arc::default(),
            size_bytes: None,
        }
    }

    /// The innermost of its [`points`](Self::points) that has a path. Of two at one place the later one counts.
    pub fn mount_of(&self, path: &Path) -> Option<&MountPoint> {
        let points = self.points.iter();
        let around = points.filter(|point| path.starts_with(&point.target));
        around.max_by_key(|point| point.target.as_os_str().len())
    }

    /// The paths at which something is mounted.
    pub fn targets(&self) -> impl Iterator<Item = &Path> {
        let real = self.mounts.iter().map(|(target, _)| &**target);
        real.chain(self.points.iter().map(|point| &*point.target))
    }

    /// Where the shared storage has what a guest knows by this path, if it does.
    pub(crate) fn shared_path(&self, path: &Path) -> Option<PathBuf> {
        let point = self.mount_of(path)?;
        match &point.kind {
            MountKind::Shared(place) => moved(path, &point.target, place),
            _ => None,
        }
    }

    /// The reverse. Several mounts can lead to one file.
    pub(crate) fn paths_of_shared(&self, shared: &Path) -> impl Iterator<Item = PathBuf> {
        self.points.iter().filter_map(move |point| {
            let MountKind::Shared(place) = &point.kind else {
                return None;
            };
            moved(shared, place, &point.target).filter(|path| self.mount_of(path) == Some(point))
        })
    }

    /// Where the machine has what a guest knows by this path, which has no links.
    pub fn real_path<'a>(&'a self, path: &Path) -> Cow<'a, Path> {
        let mounts = self.mounts.iter().map(|(target, real)| (&**target, real));
        let all = mounts.chain([(Path::new("/"), &self.folder)]);
        let inside = all.filter_map(|(target, real)| Some((path.strip_prefix(target).ok()?, real)));
        match inside.min_by_key(|(rest, _)| rest.as_os_str().len()) {
            Some((rest, real)) if rest.as_os_str().is_empty() => Cow::Borrowed(real),
            Some((rest, real)) => real.join(rest).into(),
            None => Cow::Borrowed(&self.folder),
        }
    }

    /// The reverse, for a real path that is in it.
    pub fn guest_path(&self, real: &Path) -> Option<PathBuf> {
        let mounts = self.mounts.iter().map(|(target, real)| (&**target, real));
        let mut all = [(Path::new("/"), &self.folder)].into_iter().chain(mounts);
        all.find_map(|(target, folder)| moved(real, folder, target))
    }
}

/// How a program in a [`Root`] starts. It gets nothing else from the machine.
#[derive(Clone, Debug, Hash)]
pub struct RootedCommand {
    /// The program, which is looked for in the `PATH` of `variables`, and its arguments.
    pub words: Vec<String>,
    /// Its whole environment.
    pub variables: Vec<(String, String)>,
    /// A folder that exists in the guest, without links.
    pub working_directory: PathBuf,
    /// The ids of its user and its group.
    pub owner: [u32; 2],
    /// What tells the files of the root from others.
    pub digest: String,
}
