//! The files of a container: its image, with the mounts of its service.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Component, Path, PathBuf};
use std::{fs, io};

use netsplit::SortedMap;
use netsplit::sorted::SharedSort;
use netsplit_supervisor::{Directory, MountKind, Root};

use super::image::Image;
use super::service::Service;

/// As in Linux.
const MOST_LINKS: u32 = 40;
pub(super) const LONGEST_PATH: usize = 4096;
const SHARED_MEMORY: &str = "/dev/shm";

/// The files of a container, as its node gets them.
#[derive(Clone, Hash)]
pub(crate) struct Files {
    pub(crate) root: Root,
    /// Volumes that begin empty. They are the node's own, so that it can change their modes.
    volumes: Vec<PathBuf>,
    /// Folders that a container engine makes if they are missing, with their modes.
    pub(super) folders: Vec<(PathBuf, u32)>,
}

/// A path of a guest without links, `.` and `..`. Links count from the root, so the result never leads out of it.
pub(crate) fn resolve(root: &Root, path: &Path) -> io::Result<PathBuf> {
    let names = |path: &Path| {
        let names = path.components().rev().filter_map(|part| match part {
            Component::Normal(_) | Component::ParentDir => Some(part.as_os_str().to_owned()),
            _ => None,
        });
        Vec::<OsString>::from_iter(names)
    };
    let (mut resolved, mut rest, mut links) = (PathBuf::from("/"), names(path), 0);
    while let Some(name) = rest.pop() {
        if name == ".." {
            resolved.pop();
            continue;
        }
        resolved.push(name);
        if resolved.as_os_str().len() > LONGEST_PATH {
            return Err(io::Error::other(format!(
                "a path has more than {LONGEST_PATH} bytes"
            )));
        }
        if let Ok(target) = fs::read_link(root.real_path(&resolved)) {
            links += 1;
            if links > MOST_LINKS {
                return Err(io::Error::other(format!(
                    "the links at {} form a loop",
                    path.display()
                )));
            }
            resolved.pop();
            if target.has_root() {
                resolved = "/".into();
            }
            rest.extend(names(&target));
        }
    }
    Ok(resolved)
}

/// Whether nothing is at a path, or a folder without entries.
fn is_empty(path: &Path) -> bool {
    fs::read_dir(path).map_or(!path.exists(), |mut entries| entries.next().is_none())
}

impl Files {
    /// The files of an image with the mounts of a service.
    pub(crate) fn of(image: &Image, service: &Service) -> io::Result<Files> {
        let (mut root, mut volumes) = (Root::new(image.folder.clone()), Vec::new());
        root.kinds.push((SHARED_MEMORY.into(), MountKind::Memory));
        let mut folders = vec![
            ("/tmp".into(), 0o1777),
            (SHARED_MEMORY.into(), 0o1777),
            ("/etc".into(), 0o755),
        ];
        let declared = image
            .config
            .volumes
            .iter()
            .flat_map(BTreeMap::keys)
            .map(|target| (Path::new(target), None));
        let mounted = service
            .mounts
            .iter()
            .map(|mount| (&*mount.target, mount.source.as_ref()));
        // An outer mount comes before those within it, and one of the service replaces that of the image.
        for (target, source) in SortedMap::from_iter(declared.chain(mounted)) {
            let is_tmpfs = service.tmpfs.iter().any(|tmpfs| tmpfs == target);
            let shared = service
                .shared
                .iter()
                .filter(|shared| shared.target == target);
            let target = resolve(&root, target)?;
            // The machine's memory is no folder of the user, and a volume there only changes its size.
            if target == Path::new(SHARED_MEMORY) {
                continue;
            }
            if is_tmpfs && target.parent().is_some() {
                folders.push((target.clone(), 0o1777));
                root.kinds.push((target, MountKind::Memory));
                continue;
            }
            root.kinds.push((target.clone(), MountKind::Disk));
            root.kinds.extend(shared.map(|shared| {
                let place = target.iter().chain(&shared.part).collect();
                (place, MountKind::Shared(shared.name.clone()))
            }));
            match source.filter(|source| !is_empty(source)) {
                Some(source) => root.mounts.push((target, source.canonicalize()?)),
                None if source.is_some() || is_empty(&root.real_path(&target)) => {
                    volumes.push(target)
                }
                None => {}
            }
        }
        folders.extend(
            root.kinds
                .iter()
                .filter_map(|(target, _)| Some((target.parent()?.to_owned(), 0o755))),
        );
        volumes.retain(|volume| {
            volume.parent().is_some()
                && root
                    .mounts
                    .iter()
                    .all(|(target, _)| !target.starts_with(volume))
        });
        // An outer folder comes first, so that it gets its own mode.
        folders.shared_sort_by(|one, other| one.0.cmp(&other.0));
        Ok(Files {
            root,
            volumes,
            folders,
        })
    }

    /// Makes its folders on a new disk.
    pub(crate) fn put(&self, directory: &Directory) -> io::Result<()> {
        self.volumes
            .iter()
            .try_for_each(|path| directory.put_folder(path))?;
        self.folders
            .iter()
            .try_for_each(|(path, mode)| directory.ensure_folder(path, *mode))
    }
}
