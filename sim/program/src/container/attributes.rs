//! What the unpacked files of an image do not show: the bit setuid, modes that would lock their owner out, pipes, and counts of links.
//! The cache lists them beside the root, and the supervisor shows them to guests.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::Path;
use std::{fs, io};

use netsplit_supervisor::{Attributes, Root};

/// The name of the list in the folder of a cached image.
pub(super) const LIST: &str = "attributes.json";

/// The kinds of files in a mode.
pub(super) const PIPE: u32 = 0o010_000;
pub(super) const FOLDER: u32 = 0o040_000;
pub(super) const FILE: u32 = 0o100_000;

/// Paths of a guest, each with its mode. None stands for that of the real file.
pub(super) type Modes = Vec<(OsString, Option<u32>)>;
pub(super) type ByInode = BTreeMap<(u64, u64), Attributes>;

/// The device and the inode of a real file, and what it has.
fn of_real(real: &Path) -> io::Result<((u64, u64), Attributes)> {
    let file = fs::symlink_metadata(real)?;
    cfg_select! {
        unix => {
            use std::os::unix::fs::MetadataExt;
            let (mode, links) = (file.mode(), file.nlink());
            Ok(((file.dev(), file.ino()), Attributes { mode, links }))
        }
        _ => Err(io::Error::other(format!("this system has no inode for {file:?}"))),
    }
}

/// Finds the listed files in a root.
pub(super) fn find(root: &Root, modes: Modes) -> io::Result<ByInode> {
    let find = |(path, mode): (OsString, Option<u32>)| {
        let (inode, real) = of_real(&root.real_path(path.as_ref()))?;
        let mode = mode.unwrap_or(real.mode);
        Ok((inode, Attributes { mode, ..real }))
    };
    modes.into_iter().map(find).collect()
}
