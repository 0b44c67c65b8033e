//! The files of a container: its image, with the mounts of its service.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Component, Path, PathBuf};
use std::{fs, io};

use netsplit::SortedMap;
use netsplit::sorted::SharedSort;
use netsplit_supervisor::{Directory, MountKind, MountPoint, Root};

use super::image::Image;
use super::service::{Mount, Service, SharedPart, TextFile};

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
    text_files: Vec<TextFile>,
    pub(crate) shared: Vec<SharedMount>,
}

/// What a mount needs of the storage that its node shares with others.
#[derive(Clone, Hash)]
pub(crate) struct SharedMount {
    /// The path of its volume or its outermost source in that storage.
    pub(crate) top: PathBuf,
    /// The real files that it would begin with, if there are any.
    pub(crate) origin: Option<PathBuf>,
    /// The path in the storage of a source that is missing or empty.
    pub(crate) empty_folder: Option<PathBuf>,
    pub(crate) is_in_memory: bool,
    pub(crate) size_bytes: Option<u64>,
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

/// The files of the image that a volume begins with, if there are any.
fn filling(image: &Root, mount: &Mount) -> io::Result<Option<PathBuf>> {
    let is_whole = mount.subpath.as_os_str().is_empty();
    if mount.source.is_some() || mount.is_in_memory || mount.begins_empty || !is_whole {
        return Ok(None);
    }
    let real = image.real_path(&resolve(image, &mount.target)?);
    Ok((!is_empty(&real)).then(|| real.into_owned()))
}

impl Image {
    /// The paths at which it asks for a volume.
    pub(crate) fn volumes(&self) -> impl Iterator<Item = &String> {
        self.config.volumes.iter().flat_map(BTreeMap::keys)
    }
}

impl Files {
    /// The files of an image with the mounts of a service.
    pub(crate) fn of(image: &Image, service: &Service) -> io::Result<Files> {
        let mut files = Files {
            root: Root {
                attributes: image.attributes.clone(),
                ..Root::new(image.folder.clone())
            },
            volumes: Vec::new(),
            folders: vec![
                ("/tmp".into(), 0o1777),
                (SHARED_MEMORY.into(), 0o1777),
                ("/etc".into(), 0o755),
            ],
            text_files: service.text_files.clone(),
            shared: Vec::new(),
        };
        files.root.size_bytes = service.root_bytes;
        files.root.points.push(MountPoint {
            size_bytes: service.shm_bytes,
            ..MountPoint::new(SHARED_MEMORY, MountKind::Memory)
        });
        let declared = Vec::from_iter(image.volumes().map(|target| Mount {
            target: target.into(),
            ..Mount::default()
        }));
        let all = declared.iter().chain(&service.mounts);
        // An outer mount comes before those within it, and one of the service replaces that of the image.
        for mount in SortedMap::from_iter(all.map(|mount| (&mount.target, mount))).values() {
            files.add(mount)?;
        }
        let root = &files.root;
        let parents = root.points.iter().filter_map(|point| point.target.parent());
        (files.folders).extend(parents.map(|parent| (parent.to_owned(), 0o755)));
        // An empty folder would hide what is mounted within it.
        let holds_mount = |volume: &PathBuf| {
            root.mounts
                .iter()
                .any(|(target, _)| target.starts_with(volume))
        };
        files.volumes.retain(|volume| !holds_mount(volume));
        // An outer folder comes first, so that it gets its own mode.
        files
            .folders
            .shared_sort_by(|one, other| one.0.cmp(&other.0));
        for file in &mut files.text_files {
            file.target = resolve(root, &file.target)?;
        }
        Ok(files)
    }

    fn add(&mut self, mount: &Mount) -> io::Result<()> {
        let target = resolve(&self.root, &mount.target)?;
        // Docker refuses a mount at the root.
        if target.parent().is_none() {
            return Ok(());
        }
        let filling = filling(&Root::new(self.root.folder.clone()), mount)?;
        let source = mount.source.as_ref().filter(|source| !is_empty(source));
        let source = source.map(|source| source.canonicalize()).transpose()?;
        // The machine's memory is no folder of the user.
        let is_shared_memory = target == Path::new(SHARED_MEMORY);
        let kind = match &mount.shared {
            Some(part) if !is_shared_memory || mount.source.is_none() => {
                self.folders.push((target.clone(), 0o755));
                self.root
                    .mounts
                    .extend(source.map(|source| (target.clone(), source)));
                MountKind::Shared(self.share(mount, part, filling))
            }
            _ if mount.is_in_memory || is_shared_memory => {
                self.folders.push((target.clone(), 0o1777));
                MountKind::Memory
            }
            _ => {
                match source.or(filling) {
                    Some(real) => self.root.mounts.push((target.clone(), real)),
                    None => self.volumes.push(target.clone()),
                }
                MountKind::Disk
            }
        };
        self.root.points.push(MountPoint {
            target,
            kind,
            is_read_only: mount.is_read_only,
            size_bytes: mount.size_bytes,
        });
        Ok(())
    }

    /// Notes a shared mount, and returns its path in the storage.
    fn share(&mut self, mount: &Mount, part: &SharedPart, filling: Option<PathBuf>) -> PathBuf {
        let top = PathBuf::from(format!("/shared-{}", part.number));
        let place = PathBuf::from_iter(top.iter().chain(&part.below));
        let source = part.source.clone().filter(|source| !is_empty(source));
        self.shared.push(SharedMount {
            top,
            origin: source.or(filling),
            empty_folder: mount
                .source
                .as_deref()
                .is_some_and(is_empty)
                .then(|| place.clone()),
            is_in_memory: mount.is_in_memory,
            size_bytes: mount.size_bytes,
        });
        place
    }

    /// The sizes of all its file systems that have one, together.
    pub(crate) fn declared_bytes(&self) -> u64 {
        let sizes = self.root.points.iter().map(|point| point.size_bytes);
        let sizes = sizes.chain([self.root.size_bytes]).flatten();
        sizes.fold(0, u64::saturating_add)
    }

    /// Makes its folders, secrets and configs on a new disk.
    pub(crate) fn put(&self, directory: &Directory) -> io::Result<()> {
        for volume in &self.volumes {
            directory.put_folder(volume)?;
        }
        for (folder, mode) in &self.folders {
            directory.ensure_folder(folder, *mode)?;
        }
        self.text_files.iter().try_for_each(|file| {
            directory.put_file_with_mode(&file.target, file.text.as_bytes(), file.mode)
        })
    }
}
