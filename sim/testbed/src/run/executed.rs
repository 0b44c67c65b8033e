//! The files from which the programs of a run have taken their code. Results count together only if these are the same.

use std::collections::BTreeMap;
use std::fs::File;
use std::hash::Hasher;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::SystemTime;

use netsplit::SortedMap;
use rustc_hash::FxHasher;
use serde::{Deserialize, Serialize};

const BLOCK_BYTES: u64 = 1 << 20;
/// Of a longer file, which is data, the length and so many blocks count.
const MOST_BLOCKS: usize = 1024;

/// A file by its path, its length and the time of its last change.
type Version = (PathBuf, u64, SystemTime);

/// A hash of the contents of a file. A sweep asks after each run, so each version is read once.
pub fn hash_of(path: &Path) -> io::Result<u64> {
    static KNOWN: Mutex<SortedMap<Version, u64>> = Mutex::new(SortedMap::new());
    let metadata = path.metadata()?;
    if !metadata.is_file() {
        return Err(io::ErrorKind::InvalidInput.into());
    }
    let version = (path.canonicalize()?, metadata.len(), metadata.modified()?);
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(hash) = known.get(&version) {
        return Ok(*hash);
    }
    let (file, mut hasher, mut block) = (File::open(path)?, FxHasher::default(), Vec::new());
    hasher.write_u64(metadata.len());
    for _ in 0..MOST_BLOCKS {
        block.clear();
        match (&file).take(BLOCK_BYTES).read_to_end(&mut block)? {
            0 => break,
            _ => hasher.write(&block),
        }
    }
    Ok(*known.entry(version).or_insert(hasher.finish()))
}

fn hash_text(path: &Path) -> Option<String> {
    Some(format!("{:016x}", hash_of(path).ok()?))
}

/// Binaries, libraries and scripts by their paths, each with a hash. It is empty unless the run has started programs.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Executed(BTreeMap<String, String>);

impl Executed {
    /// These files as they are now.
    pub fn of<'a>(files: impl IntoIterator<Item = &'a PathBuf>) -> Executed {
        let entry = |path: &PathBuf| Some((path.to_str()?.to_owned(), hash_text(path)?));
        Executed(files.into_iter().filter_map(entry).collect())
    }

    /// Whether it has no file.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The files that have other contents by now. One that is missing may be at another place on this machine.
    pub fn changed(&self) -> impl Iterator<Item = &str> {
        let differs = |path: &str, hash| hash_text(Path::new(path)).is_some_and(|it| it != hash);
        let changed = self.0.iter().filter(move |it| differs(it.0, it.1.as_str()));
        changed.map(|it| it.0.as_str())
    }

    /// A file whose contents `other` has not executed, at any path.
    pub fn missing_in(&self, other: &Executed) -> Option<&str> {
        let is_missing = |hash: &String| !other.0.values().any(|it| it == hash);
        let missing = self.0.iter().find(|it| is_missing(it.1));
        missing.map(|it| it.0.as_str())
    }
}

/// What the runs of one sweep have executed, on any machine.
#[derive(Debug, Default)]
pub struct AllExecuted(BTreeMap<String, String>);

impl AllExecuted {
    /// Adds a run. Machines have their files at different places, so a name that a run has only once is compared by itself too.
    ///
    /// # Errors
    /// If an earlier run had another version of a file. The text names it.
    pub fn add(&mut self, run: &Executed) -> Result<(), String> {
        fn name(path: &str) -> &str {
            path.rsplit('/').next().unwrap_or(path)
        }
        let mut counts = SortedMap::<&str, u32>::new();
        (run.0.keys()).for_each(|path| *counts.entry(name(path)).or_default() += 1);
        for (path, hash) in &run.0 {
            let only_name = Some(name(path)).filter(|it| counts[it] == 1);
            for key in only_name.into_iter().chain([path.as_str()]) {
                if self.0.entry(key.to_owned()).or_insert_with(|| hash.clone()) != hash {
                    return Err(format!(
                        "this is a result of another version of {path} than the results before it"
                    ));
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_conflict_by_a_path_or_by_a_name_that_each_has_once() {
        let (mut all, first) = (AllExecuted::default(), "/a/kv=1 /a/x/m.py=2 /a/y/m.py=3");
        for (files, fits) in [
            (first, true),
            ("/b/kv=1 /b/x/m.py=2 /b/y/m.py=3 /bin/sh=4", true),
            ("", true),
            ("/c/kv=9", false),
            ("/a/x/m.py=9 /a/y/m.py=3", false),
        ] {
            let pairs = files.split(' ').filter_map(|it| it.split_once('='));
            let run = Executed(pairs.map(|it| (it.0.into(), it.1.into())).collect());
            assert_eq!(all.add(&run).is_ok(), fits, "{files}");
        }
    }
}
