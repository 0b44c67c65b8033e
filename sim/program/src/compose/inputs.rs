//! What a run of a project depends on beyond its images, as hashes that are the same in any folder and on any machine.
//!
//! A variable, an env file or a mounted file may be a password, and its hash goes into results that people share. The hash must repeat,
//! so it can have no random salt and no key, and whoever guesses a password can always test the guess. Three things make that as
//! dear as they can: the hash is salted with the kind and the name, it takes [`ROUNDS`] rounds of SHA-256, and only 32 bits of it are
//! kept. A guess so costs about 10 ms in place of 100 ns, and among more than four billion guesses a match proves nothing. A change goes
//! unnoticed once in four billion.

use std::collections::BTreeMap;
use std::path::{Component, Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::{fmt, fs};

use netsplit::SortedMap;
use netsplit_testbed::run::executed::hash_of;
use sha2::{Digest, Sha256};
use walkdir::{DirEntry, WalkDir};

use super::Project;
use super::budget::Budget;
use super::secrets::Values;

const ROUNDS: u32 = 100_000;
/// A mounted folder with more files is read once by a process, as an image is. A sweep reads its scenario for each seed.
const MOST_FILES_TO_READ_AGAIN: usize = 1000;
/// Folders that change while the project does not.
const PASSED_OVER: [&str; 2] = [".git", "__pycache__"];
/// What netsplit writes, or a shell of its output. A mount of the project's own folder would change with each run, so such files do
/// not count in it. A result still lists each of them that a guest has read.
const OUTPUTS: [&str; 9] = [
    "html", "json", "jsonl", "log", "md", "svg", "toml", "txt", "xml",
];

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) enum InputKind {
    /// A compose file, also one that overrides, is included or is extended.
    ComposeFile,
    /// A variable that is set, in the shell or in `.env`, and that is interpolated or passed to a container.
    Variable,
    EnvFile,
    /// A file or a folder that is mounted, also as a secret or a config.
    Mount,
}

impl fmt::Display for InputKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            InputKind::ComposeFile => "compose file",
            InputKind::Variable => "variable",
            InputKind::EnvFile => "env file",
            InputKind::Mount => "mount",
        })
    }
}

/// Eight hexadecimal digits for each input, by its kind and its name. That of a file is its path from the project's folder. That of a
/// mount from elsewhere is `SERVICE:TARGET`.
pub(crate) type Inputs = BTreeMap<(InputKind, String), String>;

type Quick = [u8; 32];

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// What reading a project has used.
#[derive(Default)]
pub(super) struct Used {
    /// Each text by a plain hash, which never leaves this module.
    texts: Mutex<SortedMap<(InputKind, String), Quick>>,
    pub(super) values: Values,
    pub(super) budget: Budget,
}

impl Used {
    pub(super) fn add(&self, kind: InputKind, name: String, text: &str) {
        lock(&self.texts).insert((kind, name), Sha256::digest(text).into());
    }
}

/// The hash that may be shown.
fn slow_hash(kind: InputKind, name: &str, quick: Quick) -> String {
    static KNOWN: Mutex<SortedMap<Quick, String>> = Mutex::new(SortedMap::new());
    let salt = format!("netsplit\0{kind}\0{name}\0");
    let salted: Quick = Sha256::new_with_prefix(salt)
        .chain_update(quick)
        .finalize()
        .into();
    let stretched = || {
        let last = (0..ROUNDS).fold(salted, |hash, _| Sha256::digest(hash).into());
        format!(
            "{:08x}",
            u32::from_be_bytes([last[0], last[1], last[2], last[3]])
        )
    };
    lock(&KNOWN).entry(salted).or_insert_with(stretched).clone()
}

/// A path from the project's folder, if it was written as one or leads into that.
pub(super) fn relative(path: &Path, folder: &Path) -> Option<String> {
    let parts = path.strip_prefix(folder).ok()?.components();
    let path = PathBuf::from_iter(parts.filter(|part| *part != Component::CurDir));
    Some(
        Path::new(".")
            .join(path)
            .to_string_lossy()
            .trim_end_matches('/')
            .to_owned(),
    )
}

fn is_executable(metadata: &fs::Metadata) -> bool {
    cfg_select! {
        unix => std::os::unix::fs::MetadataExt::mode(metadata) & 0o111 != 0,
        _ => metadata.is_dir(),
    }
}

/// Adds a file or a link with its name, its contents and whether it may be executed. Times do not count: a checkout changes them.
fn add_entry(digest: &mut Sha256, source: &Path, entry: &DirEntry) {
    let name = entry.path().strip_prefix(source).unwrap_or(entry.path());
    digest.update(name.as_os_str().as_encoded_bytes());
    match fs::read_link(entry.path()) {
        Ok(target) => {
            digest.update([b"\0link ", target.as_os_str().as_encoded_bytes(), b"\0"].concat())
        }
        Err(_) => {
            let is_executable =
                fs::metadata(entry.path()).is_ok_and(|metadata| is_executable(&metadata));
            digest.update([0, u8::from(is_executable)]);
            digest.update(hash_of(entry.path()).unwrap_or(0).to_le_bytes());
        }
    }
}

/// The plain hash of a mounted file or folder. One that is missing is an empty folder, as under Docker.
fn mount_hash(source: &Path, project: &Path) -> Quick {
    static LARGE: Mutex<SortedMap<(PathBuf, bool), Quick>> = Mutex::new(SortedMap::new());
    let source = source.canonicalize().unwrap_or_else(|_| source.to_owned());
    let key = (source.clone(), project.starts_with(&source));
    if let Some(known) = lock(&LARGE).get(&key) {
        return *known;
    }
    let counts = |entry: &DirEntry| {
        let extension = entry.path().extension().and_then(|text| text.to_str());
        let is_output = key.1 && extension.is_some_and(|text| OUTPUTS.contains(&text));
        let is_passed_over = PASSED_OVER.iter().any(|name| entry.file_name() == *name);
        entry.depth() == 0 || !is_output && !is_passed_over
    };
    // A mount of `/` or of `/dev` must not lead into the files of the kernel.
    let is_of_kernel = ["/proc", "/sys", "/dev"]
        .iter()
        .any(|top| source.starts_with(top));
    let walk = WalkDir::new(&source)
        .same_file_system(true)
        .sort_by_file_name();
    let entries = walk
        .into_iter()
        .filter_entry(|entry| !is_of_kernel && counts(entry));
    let (mut digest, mut files) = (Sha256::new(), 0);
    for entry in entries
        .flatten()
        .filter(|entry| !entry.file_type().is_dir())
    {
        add_entry(&mut digest, &source, &entry);
        files += 1;
    }
    let hash = digest.finalize().into();
    if files > MOST_FILES_TO_READ_AGAIN {
        lock(&LARGE).insert(key, hash);
    }
    hash
}

impl Project {
    /// All that its runs depend on beyond its images. A variable that is not set has no entry. A process pays for each value once.
    pub(crate) fn inputs(&self) -> Inputs {
        let (mut all, folder) = (lock(&self.file.used.texts).clone(), &self.file.folder);
        for service in &self.services {
            for mount in &service.mounts {
                let Some(source) = &mount.source else {
                    continue;
                };
                let name = relative(source, folder)
                    .unwrap_or_else(|| format!("{}:{}", service.name, mount.target.display()));
                (all.entry((InputKind::Mount, name))).or_insert_with(|| mount_hash(source, folder));
            }
        }
        let hashed = all.into_iter().map(|((kind, name), quick)| {
            let hash = slow_hash(kind, &name, quick);
            ((kind, name), hash)
        });
        hashed.collect()
    }
}
