//! Unpacks layers, with their whiteouts.
//!
//! The folder of each entry is resolved as a guest would, and what has its name is removed first. So no link that an earlier entry has
//! made can lead a write out of the root.

use std::cell::Cell;
use std::fs;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use netsplit::{SortedMap, SortedSet};
use netsplit_supervisor::Root;
use sha2::{Digest, Sha256};
use tar::{Entry, EntryType};

use super::archive::decompressed;
use super::attributes::{FILE, FOLDER, Modes, PIPE};
use super::files::LONGEST_PATH;
use super::sparse::Sparse;
use super::{cache, resolve};
use crate::text::printable;

/// The limits of all layers of an image together.
pub(super) const MOST_BYTES: u64 = 16 << 30;
const MOST_ENTRIES: u64 = 2_000_000;

/// The work for an entry grows with the square of its depth.
const DEEPEST_PATH: usize = 128;
/// The headers of one entry, with its long names and attributes. They are held in memory.
const LONGEST_HEADERS: u64 = 16 << 20;

const WHITEOUT: &str = ".wh.";
const OPAQUE: &str = ".wh..wh..opq";

pub(super) fn hex(digest: Sha256) -> String {
    digest
        .finalize()
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect::<Vec<_>>()
        .concat()
}

/// A stream with the digest of what has been read.
struct Hashed<R>(R, Sha256);

impl<R: Read> Read for Hashed<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.0.read(buffer)?;
        self.1.update(&buffer[..length]);
        Ok(length)
    }
}

/// A stream that fails when more is read than its owner has allowed.
struct Rationed<'a, R>(R, &'a Cell<u64>);

impl<R: Read> Read for Rationed<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.0.read(buffer)?;
        let rest = self.1.get().checked_sub(length as u64);
        let too_long = || {
            io::Error::other(format!(
                "the headers of a file have more than {} MiB",
                LONGEST_HEADERS >> 20
            ))
        };
        self.1.set(rest.ok_or_else(too_long)?);
        Ok(length)
    }
}

fn check_depth(path: &Path) -> io::Result<()> {
    let fits = path.as_os_str().len() <= LONGEST_PATH && path.iter().count() <= DEEPEST_PATH;
    fits.ok_or_else(|| {
        io::Error::other(format!(
            "this path has more than {DEEPEST_PATH} folders or {LONGEST_PATH} bytes"
        ))
    })
}

fn remove(real: &Path) -> io::Result<()> {
    match fs::symlink_metadata(real) {
        Ok(metadata) if metadata.is_dir() => fs::remove_dir_all(real),
        Ok(_) => fs::remove_file(real),
        Err(_) => Ok(()),
    }
}

/// Gives a file these permissions. They do not depend on the user's umask.
fn permit(real: &Path, mode: u32) -> io::Result<()> {
    cfg_select! {
        unix => fs::set_permissions(real, std::os::unix::fs::PermissionsExt::from_mode(mode)),
        _ => Err(io::Error::other(format!("{}: this system has no mode {mode:o}", real.display()))),
    }
}

pub(super) struct Unpacker {
    root: Root,
    bytes: u64,
    entries: u64,
    /// What the present layer has made, with the folders above. Its whiteouts hide only what lies below it.
    made: SortedSet<PathBuf>,
    /// The files whose real mode is another, and the hard links.
    modes: SortedMap<PathBuf, Option<u32>>,
}

impl Unpacker {
    pub(super) fn new(folder: PathBuf) -> io::Result<Unpacker> {
        permit(&folder, 0o755)?;
        Ok(Unpacker {
            root: Root::new(folder),
            bytes: 0,
            entries: 0,
            made: SortedSet::new(),
            modes: SortedMap::new(),
        })
    }

    /// Applies a layer, and returns its digest.
    pub(super) fn apply(&mut self, layer: impl Read) -> io::Result<String> {
        let stream = Hashed(decompressed(layer)?.0.take(MOST_BYTES), Sha256::new());
        // Some tools leave out the zeros behind the last file. A layer that lacks more has another digest.
        let ration = Cell::new(LONGEST_HEADERS);
        let mut archive = tar::Archive::new(Rationed(stream.chain(&[0; 3 * 512][..]), &ration));
        self.made.clear();
        for entry in archive.entries()? {
            let mut entry = entry?;
            ration.set(u64::MAX);
            let mut path = entry.path()?.into_owned();
            let result = Sparse::of(&mut entry).and_then(|mut sparse| {
                path = sparse
                    .as_mut()
                    .and_then(|sparse| sparse.path.take())
                    .unwrap_or(path.clone());
                self.count(
                    entry
                        .size()
                        .max(sparse.as_ref().map_or(0, |sparse| sparse.size)),
                )?;
                self.unpack(&path, &mut entry, sparse)
            });
            let shown = || format!("`{}`", printable(path.as_os_str().as_encoded_bytes(), 100));
            result.map_err(|error| cache::at(shown(), &error))?;
            io::copy(&mut entry, &mut io::sink())?;
            ration.set(LONGEST_HEADERS);
        }
        let (mut rest, _) = archive.into_inner().0.into_inner();
        io::copy(&mut rest, &mut io::sink())?;
        Ok(format!("sha256:{}", hex(rest.1)))
    }

    /// The modes that its files lack. Those of files that a later layer has removed are left out.
    pub(super) fn finish(self) -> Modes {
        let is_there = |path: &PathBuf| {
            self.place(path)
                .is_ok_and(|place| place.as_ref() == Some(path))
                && fs::symlink_metadata(self.root.real_path(path)).is_ok()
        };
        let listed = self.modes.iter().filter(|(path, _)| is_there(path));
        listed.map(|(path, mode)| (path.into(), *mode)).collect()
    }

    /// Gives a new file its mode, as far as that is safe: the user who unpacks it must be able to read and to remove all of it, and
    /// nobody may run it as that user.
    fn set_mode(&mut self, path: &Path, kind: u32, mode: u32) -> io::Result<()> {
        let real = mode & 0o1777 | if kind == FOLDER { 0o700 } else { 0o400 };
        if real != mode || kind == PIPE {
            self.modes.insert(path.to_owned(), Some(kind | mode));
        }
        permit(&self.root.real_path(path), real)
    }

    /// Counts an entry of this size.
    fn count(&mut self, bytes: u64) -> io::Result<()> {
        (self.bytes, self.entries) = (self.bytes.saturating_add(bytes), self.entries + 1);
        (self.bytes <= MOST_BYTES && self.entries <= MOST_ENTRIES).ok_or_else(|| {
            let limits = format!("{} GiB or {MOST_ENTRIES} files", MOST_BYTES >> 30);
            io::Error::other(format!("the layers have more than {limits}"))
        })
    }

    /// The path in the guest. A link at its end stays.
    fn place(&self, path: &Path) -> io::Result<Option<PathBuf>> {
        check_depth(path)?;
        let place = |(folder, name)| {
            let place = resolve(&self.root, folder)?.join(name);
            check_depth(&place).and(Ok(place))
        };
        path.parent().zip(path.file_name()).map(place).transpose()
    }

    fn unpack(
        &mut self,
        path: &Path,
        entry: &mut Entry<'_, impl Read>,
        sparse: Option<Sparse>,
    ) -> io::Result<()> {
        let Some(path) = self.place(path)? else {
            return Ok(());
        };
        let (folder, name) = (
            path.parent().unwrap_or(&path),
            path.file_name().unwrap_or_default(),
        );
        if name == OPAQUE {
            return self.hide_below(folder);
        }
        if let Some(hidden) = name.to_str().and_then(|name| name.strip_prefix(WHITEOUT)) {
            let path = folder.join(hidden);
            let real = self.root.real_path(&path);
            return match self.made.contains(&path) {
                _ if ["", ".", ".."].contains(&hidden) => Ok(()),
                false => remove(&real),
                true if fs::symlink_metadata(&real).is_ok_and(|own| own.is_dir()) => {
                    self.hide_below(&path)
                }
                true => Ok(()),
            };
        }
        self.make_folder(folder)?;
        let (real, kind) = (
            self.root.real_path(&path).into_owned(),
            entry.header().entry_type(),
        );
        if !kind.is_dir() || fs::symlink_metadata(&real).is_ok_and(|old| !old.is_dir()) {
            remove(&real)?;
        }
        self.modes.remove(&path);
        let mode = entry.header().mode()? & 0o7777;
        match kind {
            EntryType::Directory => {
                fs::create_dir_all(&real).and_then(|()| self.set_mode(&path, FOLDER, mode))?
            }
            EntryType::Link => {
                let target = self
                    .place(&entry.link_name()?.unwrap_or_default())?
                    .unwrap_or_default();
                fs::hard_link(self.root.real_path(&target), &real)?;
                let mode = self.modes.get(&target).copied().flatten();
                self.modes.insert(path.clone(), mode);
            }
            EntryType::Fifo => {
                fs::write(&real, "").and_then(|()| self.set_mode(&path, PIPE, mode))?
            }
            EntryType::Symlink => drop(entry.unpack(&real)?),
            EntryType::Regular | EntryType::Continuous | EntryType::GNUSparse => {
                match sparse {
                    Some(sparse) => sparse.unpack(entry, &real)?,
                    None => drop(entry.unpack(&real)?),
                }
                self.set_mode(&path, FILE, mode)?;
            }
            // A guest has the supervisor's devices.
            _ => {}
        }
        self.made.insert(path);
        Ok(())
    }

    fn make_folder(&mut self, path: &Path) -> io::Result<()> {
        if let (Some(parent), true) = (path.parent(), self.made.insert(path.to_owned())) {
            self.make_folder(parent)?;
        }
        let real = self.root.real_path(path);
        match real.is_dir() {
            true => Ok(()),
            false => {
                self.modes.remove(path);
                fs::create_dir(&real).and_then(|()| permit(&real, 0o755))
            }
        }
    }

    /// Removes all that lower layers have in a folder.
    fn hide_below(&self, folder: &Path) -> io::Result<()> {
        for entry in fs::read_dir(self.root.real_path(folder))
            .into_iter()
            .flatten()
        {
            let entry = entry?;
            let path = folder.join(entry.file_name());
            match self.made.contains(&path) {
                true if entry.file_type()?.is_dir() => self.hide_below(&path)?,
                true => {}
                false => remove(&entry.path())?,
            }
        }
        Ok(())
    }
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use super::*;

    /// A layer of entries such as `a/b=text`, `link->target` and `hard=>target`. No path is checked.
    fn layer(entries: &[&str]) -> Vec<u8> {
        let mut builder = tar::Builder::new(Vec::new());
        for entry in entries {
            let kinds = [
                ("->", EntryType::Symlink),
                ("=>", EntryType::Link),
                ("=", EntryType::Regular),
            ];
            let ((path, rest), kind) = kinds
                .iter()
                .find_map(|(mark, kind)| Some((entry.split_once(mark)?, *kind)))
                .unwrap();
            let (mut header, text) = (
                tar::Header::new_gnu(),
                if kind.is_file() { rest } else { "" },
            );
            header.as_old_mut().name[..path.len()].copy_from_slice(path.as_bytes());
            header
                .set_link_name_literal(if kind.is_file() { "" } else { rest })
                .unwrap();
            header.set_entry_type(kind);
            header.set_mode(0);
            header.set_size(text.len() as u64);
            header.set_cksum();
            builder.append(&header, text.as_bytes()).unwrap();
        }
        builder.into_inner().unwrap()
    }

    /// The files of a folder after these layers went into its `root`, and whether all were taken.
    fn unpacked(layers: &[&[&str]]) -> (String, bool) {
        let outer = tempfile::tempdir().unwrap();
        fs::write(outer.path().join("outside"), "kept").unwrap();
        fs::create_dir(outer.path().join("root")).unwrap();
        let mut unpacker = Unpacker::new(outer.path().join("root")).unwrap();
        let is_taken = layers
            .iter()
            .all(|entries| unpacker.apply(&layer(entries)[..]).is_ok());
        let files = walkdir::WalkDir::new(outer.path())
            .sort_by_file_name()
            .into_iter()
            .flatten();
        let shown = files.filter(|file| file.file_type().is_file()).map(|file| {
            let name = file.path().strip_prefix(outer.path()).unwrap().display();
            format!("{name}={}", fs::read_to_string(file.path()).unwrap())
        });
        (Vec::from_iter(shown).join(" "), is_taken)
    }

    #[test]
    fn whiteouts_hide_only_lower_layers() {
        let lower = ["a=1", "b=1", "d/old=1", "d/e/old=1"];
        let upper = [
            ".wh.a=",
            "b=2",
            ".wh.b=",
            "d/e/new=2",
            "d/.wh..wh..opq=",
            "d/later=2",
        ];
        assert_eq!(
            unpacked(&[&lower, &upper]),
            (
                "outside=kept root/b=2 root/d/e/new=2 root/d/later=2".into(),
                true
            )
        );
    }

    #[test]
    fn whiteout_behind_a_new_folder_removes_its_old_content() {
        let layers: [&[&str]; 2] = [&["d/old=1", "d/e/old=1"], &["d/e/new=2", ".wh.d="]];
        assert_eq!(
            unpacked(&layers),
            ("outside=kept root/d/e/new=2".into(), true)
        );
    }

    #[test]
    fn layer_can_have_several_frames_of_zstd() {
        use ruzstd::encoding::{CompressionLevel, compress_to_vec};
        let (plain, skipped) = (
            layer(&["a=1", "b=2"]),
            vec![0x50, 0x2a, 0x4d, 0x18, 2, 0, 0, 0, 7, 7],
        );
        let frames = plain.chunks(700).flat_map(|part| {
            [
                skipped.clone(),
                compress_to_vec(part, CompressionLevel::Fastest),
            ]
        });
        let packed = Vec::from_iter(frames.flatten());
        let digest = |bytes: &[u8]| {
            let root = tempfile::tempdir().unwrap();
            Unpacker::new(root.path().into()).unwrap().apply(bytes).ok()
        };
        assert_eq!(digest(&packed), Some(digest(&plain).unwrap()));
        assert_eq!(digest(&packed[..packed.len() - 3]), None);
    }

    #[test]
    fn links_are_followed_within_the_root() {
        let layers: [&[&str]; 2] = [&["usr/bin/a=1", "bin->/usr/bin"], &["bin/b=2", "c=>bin/a"]];
        assert_eq!(
            unpacked(&layers),
            (
                "outside=kept root/c=1 root/usr/bin/a=1 root/usr/bin/b=2".into(),
                true
            )
        );
    }

    #[test]
    fn sparse_file_of_each_pax_form_has_its_name_and_its_holes() {
        let in_data = format!("{:\0<512}abc", "2\n1\n2\n5\n1\n");
        for (keys, data, expected) in [
            (
                "size=7 offset=1 numbytes=2 offset=5 numbytes=1",
                "abc",
                Some("made_up"),
            ),
            ("size=7 name=hole map=1,2,5,1", "abc", Some("hole")),
            (
                "major=1 minor=0 name=hole realsize=7",
                &in_data,
                Some("hole"),
            ),
            ("size=7 map=1,2,5,3", "abcde", None),
            ("size=7 map=1,2,5,1", "ab", None),
            ("major=2 realsize=7", "abc", None),
        ] {
            let keys = keys.split(' ').map(|pair| pair.split_once('=').unwrap());
            let keys =
                Vec::from_iter(keys.map(|(key, value)| (format!("GNU.sparse.{key}"), value)));
            let mut builder = tar::Builder::new(Vec::new());
            builder
                .append_pax_extensions(keys.iter().map(|(key, value)| (&**key, value.as_bytes())))
                .unwrap();
            let mut header = tar::Header::new_ustar();
            header.set_size(data.len() as u64);
            header.set_mode(0o644);
            header.set_mtime(1);
            builder
                .append_data(&mut header, "made_up", data.as_bytes())
                .unwrap();
            let root = tempfile::tempdir().unwrap();
            let applied = Unpacker::new(root.path().into())
                .unwrap()
                .apply(&builder.into_inner().unwrap()[..]);
            assert_eq!(applied.is_ok(), expected.is_some(), "{keys:?}");
            if let Some(name) = expected {
                assert_eq!(fs::read(root.path().join(name)).unwrap(), b"\0ab\0\0c\0");
            }
        }
    }

    #[test]
    fn path_that_is_too_deep_is_refused_also_through_links() {
        let deep = "d/".repeat(45);
        let links = [
            format!("a->{deep}"),
            format!("a/b->{deep}"),
            format!("a/b/c->{deep}"),
        ];
        let entries = [&*links[0], &links[1], &links[2], "a/b/c/file=1"];
        assert_eq!(
            [3, 4].map(|count| unpacked(&[&entries[..count]]).1),
            [true, false]
        );
    }

    #[test]
    fn no_entry_changes_what_is_outside() {
        for entries in [
            &["../outside=new"][..],
            &["up->..", "up/outside=new"],
            &["outside->../outside", "outside=new"],
            &[
                "up->..",
                "up/.wh.outside=",
                ".wh...=",
                "up/.wh..wh..opq=",
                "outside=new",
            ],
        ] {
            assert_eq!(
                unpacked(&[entries]),
                ("outside=kept root/outside=new".into(), true),
                "{entries:?}"
            );
        }
        assert_eq!(
            unpacked(&[&["copy=>../outside"]]),
            ("outside=kept".into(), false)
        );
        assert_eq!(
            unpacked(&[&["a->a", "a/b=1"]]),
            ("outside=kept".into(), false)
        );
    }
}
