//! The files that hold images: an archive of `docker save`, or a layout of the OCI, as a folder or in an archive.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};
use std::ops::Range;
use std::path::{Component, Path, PathBuf};

use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::layers::MOST_BYTES;

/// No manifest or configuration is longer.
const LONGEST_JSON: u64 = 8 << 20;
/// An index may name further indexes, to this depth.
const DEEPEST_INDEX: u32 = 4;
const NAME_ANNOTATIONS: [&str; 2] = [
    "io.containerd.image.name",
    "org.opencontainers.image.ref.name",
];

pub(super) enum Archive {
    Folder(PathBuf),
    /// A file without compression, and where each of its entries is.
    Tar(File, BTreeMap<PathBuf, Range<u64>>),
}

/// One image of an archive, as `manifest.json` lists it: its names, and the paths of its parts.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Listed {
    pub(super) repo_tags: Option<Vec<String>>,
    pub(super) config: String,
    pub(super) layers: Vec<String>,
}

/// An index or a manifest of the OCI.
#[derive(Deserialize)]
struct Manifest {
    #[serde(default)]
    manifests: Vec<Descriptor>,
    config: Option<Descriptor>,
    #[serde(default)]
    layers: Vec<Descriptor>,
}

#[derive(Deserialize)]
struct Descriptor {
    digest: String,
    #[serde(default)]
    annotations: BTreeMap<String, String>,
    platform: Option<BTreeMap<String, serde_json::Value>>,
}

impl Descriptor {
    fn path(&self) -> String {
        format!("blobs/{}", self.digest.replace(':', "/"))
    }
}

/// The bytes of a stream that is compressed with gzip or zstd, or not at all. An archive does not say which, and whether it is.
pub(super) fn decompressed<'a>(stream: impl Read + 'a) -> io::Result<(Box<dyn Read + 'a>, bool)> {
    let mut stream = BufReader::with_capacity(1 << 16, stream);
    Ok(match stream.fill_buf()? {
        [0x1f, 0x8b, ..] => (Box::new(flate2::bufread::MultiGzDecoder::new(stream)), true),
        [0x28, 0xb5, 0x2f, 0xfd, ..] => {
            let decoder = ruzstd::decoding::StreamingDecoder::new(stream);
            (Box::new(decoder.map_err(io::Error::other)?), true)
        }
        _ => (Box::new(stream), false),
    })
}

/// A path within an archive, without `.` and `..`.
fn inside(path: &Path) -> PathBuf {
    path.components().fold(PathBuf::new(), |mut inside, part| {
        match part {
            Component::Normal(name) => inside.push(name),
            Component::ParentDir => drop(inside.pop()),
            _ => {}
        }
        inside
    })
}

impl Archive {
    /// Whether a folder has the parts of images, and is no root itself.
    pub(super) fn is_in(folder: &Path) -> bool {
        ["oci-layout", "manifest.json"]
            .iter()
            .any(|name| folder.join(name).is_file())
    }

    pub(super) fn open(path: &Path) -> io::Result<Archive> {
        if path.is_dir() {
            return Ok(Archive::Folder(path.to_owned()));
        }
        let mut file = File::open(path)?;
        if let (stream, true) = decompressed(File::open(path)?)? {
            file = tempfile::tempfile()?;
            io::copy(&mut stream.take(MOST_BYTES), &mut file)?;
            file.rewind()?;
        }
        let (mut places, mut links) = (BTreeMap::new(), Vec::new());
        for entry in tar::Archive::new(&file).entries_with_seek()? {
            let entry = entry?;
            let (path, start) = (inside(&entry.path()?), entry.raw_file_position());
            match entry.link_name()? {
                // Older releases of Docker store a layer once, and link to it.
                Some(target) => links.push((inside(&path.with_file_name(&*target)), path)),
                None => drop(places.insert(path, start..start.saturating_add(entry.size()))),
            }
        }
        for (target, path) in links {
            places.extend(places.get(&target).cloned().map(|place| (path, place)));
        }
        Ok(Archive::Tar(file, places))
    }

    /// One of its files. Read it to its end before you ask for another.
    pub(super) fn part(&self, name: &str) -> io::Result<Box<dyn Read + '_>> {
        let path = inside(Path::new(name));
        let missing = || io::Error::new(io::ErrorKind::NotFound, format!("it lacks `{name}`"));
        Ok(match self {
            Archive::Folder(folder) => {
                Box::new(File::open(folder.join(path)).map_err(|_| missing())?)
            }
            Archive::Tar(file, places) => {
                let (mut file, place) = (file, places.get(&path).ok_or_else(missing)?);
                file.seek(SeekFrom::Start(place.start))?;
                Box::new(file.take(place.end - place.start))
            }
        })
    }

    pub(super) fn small_part(&self, name: &str) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        self.part(name)?
            .take(LONGEST_JSON)
            .read_to_end(&mut bytes)?;
        Ok(bytes)
    }

    fn json<T: DeserializeOwned>(&self, name: &str) -> io::Result<T> {
        serde_json::from_slice(&self.small_part(name)?)
            .map_err(|error| io::Error::other(format!("`{name}`: {error}")))
    }

    /// Its images.
    pub(super) fn list(&self) -> io::Result<Vec<Listed>> {
        match self.json("manifest.json") {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                self.below("index.json", &[], DEEPEST_INDEX)
            }
            listed => listed,
        }
    }

    /// The images for x86-64 that an index or a manifest leads to.
    fn below(&self, name: &str, names: &[String], depth: u32) -> io::Result<Vec<Listed>> {
        let Manifest {
            manifests,
            config,
            layers,
        } = self.json(name)?;
        let mut all = Vec::from_iter(config.map(|config| Listed {
            repo_tags: Some(names.to_vec()),
            config: config.path(),
            layers: layers.iter().map(Descriptor::path).collect(),
        }));
        for inner in manifests.iter().filter(|_| depth > 0) {
            let architecture = inner
                .platform
                .as_ref()
                .and_then(|platform| platform.get("architecture"));
            if architecture.is_none_or(|name| name == "amd64") {
                let own = NAME_ANNOTATIONS
                    .iter()
                    .filter_map(|key| inner.annotations.get(*key));
                all.extend(self.below(
                    &inner.path(),
                    &Vec::from_iter(own.chain(names).cloned()),
                    depth - 1,
                )?);
            }
        }
        Ok(all)
    }
}
