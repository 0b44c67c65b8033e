//! A folder that takes the place of the machine's files.

use std::borrow::Cow;
use std::path::{Path, PathBuf};

/// What the guests of a [`Directory`](crate::Directory) see in place of the machine's files, as in a container. They never change it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Root {
    /// The real folder, as an absolute path without links.
    pub folder: PathBuf,
    /// Further files and folders: each path in the guest, and the real one. Neither has links.
    pub mounts: Vec<(PathBuf, PathBuf)>,
    /// The kind of each mount, also of those that have no real path, by its path in the guest. The innermost counts.
    pub kinds: Vec<(PathBuf, MountKind)>,
}

/// What becomes of the changes below a path.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum MountKind {
    /// They go to the node's disk.
    Disk,
    /// They stay in memory, as in a `tmpfs`, which hides what the root has there. See
    /// [`Directory::empty_memory`](crate::Directory::empty_memory).
    Memory,
    /// They go to the node's disk, though other nodes should see them. The [`Report`](crate::Report) has them under this name.
    Shared(String),
}

impl Root {
    /// A folder without mounts.
    pub fn new(folder: PathBuf) -> Self {
        Self {
            folder,
            mounts: Vec::new(),
            kinds: Vec::new(),
        }
    }

    /// The innermost of its [`kinds`](Self::kinds) that has a path. Of two at one place the later one counts.
    pub fn mount_of(&self, path: &Path) -> Option<(&Path, &MountKind)> {
        let around = self
            .kinds
            .iter()
            .filter(|(target, _)| path.starts_with(target));
        let innermost = around.max_by_key(|(target, _)| target.as_os_str().len());
        innermost.map(|(target, kind)| (&**target, kind))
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
        all.find_map(|(target, folder)| {
            Some(
                target
                    .iter()
                    .chain(real.strip_prefix(folder).ok()?)
                    .collect(),
            )
        })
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
