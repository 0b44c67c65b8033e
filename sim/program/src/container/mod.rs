//! A node whose root is an image.
//!
//! | module | holds |
//! |---|---|
//! | `service` | what a compose file or a class says of a container |
//! | `image` | from a name to an unpacked image with its configuration |
//! | `archive`, `layers`, `sparse` | the files of an image, and its layers |
//! | `cache` | the folder of unpacked images |
//! | `health` | the times of a health check |
//! | `users` | the image's users and groups |

mod archive;
mod cache;
pub(crate) mod health;
pub(crate) mod image;
mod layers;
pub(crate) mod service;
mod sparse;
mod users;

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Component, Path, PathBuf};
use std::{fs, io};

use netsplit::SortedMap;
use netsplit::sorted::SharedSort;
use netsplit_supervisor::{Directory, MountKind, Program, Root, RootedCommand, StartError};

use self::health::HealthTimes;
use self::image::Image;
use self::service::{Service, signal_number};
use crate::host::programs::Command;
use crate::identity::Identity;

const USUAL_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
/// As in Linux.
const MOST_LINKS: u32 = 40;
const LONGEST_PATH: usize = 4096;
const SHARED_MEMORY: &str = "/dev/shm";

/// The files of a container, as its node gets them.
#[derive(Clone, Hash)]
pub(crate) struct Files {
    pub(crate) root: Root,
    /// Volumes that begin empty. They are the node's own, so that it can change their modes.
    volumes: Vec<PathBuf>,
    /// Folders that a container engine makes if they are missing, with their modes.
    folders: Vec<(PathBuf, u32)>,
}

/// An image with the settings of a service.
pub(crate) struct Container {
    pub(crate) files: Files,
    /// How its entrypoint starts.
    pub(crate) start: RootedCommand,
    /// The command of its health check; empty without one.
    pub(crate) health: Vec<String>,
    /// Its `timeout`, `interval`, `retries` and `start_period`.
    pub(crate) health_times: HealthTimes,
    pub(crate) stop_signal: Option<u8>,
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

/// The command of the health check, which is empty without one, and its times.
fn health_check(image: &Image, service: &Service) -> (Vec<String>, HealthTimes) {
    let of_image = image.config.healthcheck.as_ref();
    let test = (service.health.as_ref()).or(of_image.and_then(|check| check.test.as_ref()));
    let words = match test.map_or(&[][..], Vec::as_slice) {
        [kind, words @ ..] if kind == "CMD" => words.to_vec(),
        [kind, words @ ..] if kind == "CMD-SHELL" => {
            vec!["/bin/sh".to_owned(), "-c".to_owned(), words.join(" ")]
        }
        _ => Vec::new(),
    };
    let settings = of_image.map(|check| check.settings).unwrap_or_default();
    (words, HealthTimes::of(service.health_settings, settings))
}

impl Container {
    /// `variables` come after those of the image and of the service. The error says what is wrong.
    pub(crate) fn new(
        image: &Image,
        service: &Service,
        hostname: &str,
        variables: &[(String, String)],
    ) -> Result<Container, String> {
        let (config, text) = (&image.config, |error: io::Error| error.to_string());
        let mut files = Files::of(image, service).map_err(text)?;
        let folder = service.working_dir.as_ref().or(config.working_dir.as_ref());
        let working_directory =
            resolve(&files.root, Path::new(folder.map_or("/", |folder| folder))).map_err(text)?;
        files.folders.push((working_directory.clone(), 0o755));
        let user = service.user.as_ref().or(config.user.as_ref());
        let (owner, home) = users::find(&files.root, user.map_or("", |user| user))?;
        let usual = [
            ("PATH", USUAL_PATH),
            ("HOSTNAME", hostname),
            ("HOME", &home),
        ];
        let of_image = config
            .env
            .iter()
            .flatten()
            .filter_map(|variable| variable.split_once('='));
        let own = service
            .environment
            .iter()
            .chain(variables.iter().map(|(name, value)| (name, value)));
        let all = usual
            .into_iter()
            .chain(of_image)
            .chain(own.map(|(name, value)| (&**name, &**value)));
        // Another entrypoint also drops the image's command.
        let command = service
            .command
            .as_ref()
            .or(config.cmd.as_ref().filter(|_| service.entrypoint.is_none()));
        let entrypoint = service.entrypoint.as_ref().or(config.entrypoint.as_ref());
        let (health, health_times) = health_check(image, service);
        let of_image = config.stop_signal.as_deref().and_then(signal_number);
        Ok(Container {
            start: RootedCommand {
                words: entrypoint
                    .into_iter()
                    .chain(command)
                    .flatten()
                    .cloned()
                    .collect(),
                variables: all
                    .map(|(name, value)| (name.to_owned(), value.to_owned()))
                    .collect(),
                working_directory,
                owner,
                digest: image.digest.clone(),
            },
            files,
            health,
            health_times,
            stop_signal: service.stop_signal.or(of_image),
        })
    }

    /// A command in it, as `docker exec` runs one.
    pub(crate) fn command(&self, words: Vec<String>) -> Result<Command, StartError> {
        let start = RootedCommand {
            words,
            ..self.start.clone()
        };
        let program = Program::rooted(&start)?;
        let identity = Identity {
            binary: start.digest,
            runtime: program.identity().runtime.clone(),
            processor: program.identity().processor.clone(),
            ..Identity::default()
        };
        Ok(Command {
            words: start.words,
            program,
            identity,
        })
    }
}
