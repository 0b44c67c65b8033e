//! Sparse files in the three PAX forms of GNU tar (its manual, "Storing Sparse Files"), which the crate `tar` takes for plain files.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use tar::Entry;

const BLOCK_BYTES: u64 = 512;
/// No map has more parts. It is held in memory.
const MOST_PARTS: u64 = 1 << 22;

#[derive(Default)]
pub(super) struct Sparse {
    /// Its true path, if the entry has a made-up one.
    pub(super) path: Option<PathBuf>,
    /// Its size with the holes.
    pub(super) size: u64,
    /// The offset and the length of each part that is stored, in turn. In the form 1.0 the map precedes the parts instead.
    map: Vec<u64>,
    has_map_in_data: bool,
}

fn malformed() -> io::Error {
    io::Error::other("the map of this sparse file is malformed")
}

fn number(text: &str) -> io::Result<u64> {
    text.trim_end().parse().map_err(|_| malformed())
}

impl Sparse {
    /// What the headers of an entry say, if it is such a file.
    pub(super) fn of(entry: &mut Entry<'_, impl Read>) -> io::Result<Option<Sparse>> {
        let mut found = None::<Sparse>;
        let is_file = entry.header().entry_type().is_file();
        let extensions = is_file
            .then(|| entry.pax_extensions())
            .transpose()?
            .flatten();
        // The crate cannot read a record with a line end in it, such as a binary attribute.
        for extension in extensions.into_iter().flatten().flatten() {
            let Some(key) = extension
                .key()
                .ok()
                .and_then(|key| key.strip_prefix("GNU.sparse."))
            else {
                continue;
            };
            let (sparse, value) = (
                found.get_or_insert_default(),
                extension.value().map_err(|_| malformed())?,
            );
            match (key, value) {
                ("name", path) => sparse.path = Some(path.into()),
                ("size" | "realsize", size) => sparse.size = number(size)?,
                ("offset" | "numbytes" | "map", numbers) => {
                    for text in numbers.split_terminator(',') {
                        sparse.map.push(number(text)?);
                    }
                }
                ("major", "1") => sparse.has_map_in_data = true,
                ("major", "0") | ("minor", "0" | "1") | ("numblocks", _) => {}
                _ => return Err(io::Error::other("this form of a sparse file is not known")),
            }
        }
        Ok(found)
    }

    /// Writes the file, with its holes.
    pub(super) fn unpack(
        mut self,
        entry: &mut Entry<'_, impl Read>,
        real: &Path,
    ) -> io::Result<()> {
        let modified = UNIX_EPOCH.checked_add(Duration::from_secs(entry.header().mtime()?));
        let (mut data, mut file) = (BufReader::new(entry), File::create_new(real)?);
        if self.has_map_in_data {
            self.map = read_map(&mut data)?;
        }
        let (parts, []) = self.map.as_chunks::<2>() else {
            return Err(malformed());
        };
        for &[offset, length] in parts {
            offset
                .checked_add(length)
                .filter(|end| *end <= self.size)
                .ok_or_else(malformed)?;
            file.seek(SeekFrom::Start(offset))?;
            if io::copy(&mut data.by_ref().take(length), &mut file)? < length {
                return Err(malformed());
            }
        }
        file.set_len(self.size)?;
        file.set_modified(modified.unwrap_or(UNIX_EPOCH))
    }
}

/// Reads the count of the parts and their numbers, each on a line, and the zeros up to the next block.
fn read_map(data: &mut impl BufRead) -> io::Result<Vec<u64>> {
    let mut read_bytes = 0_u64;
    let mut next = || {
        let mut line = String::new();
        read_bytes += data.by_ref().take(24).read_line(&mut line)? as u64;
        number(&line)
    };
    let count = Some(next()?)
        .filter(|count| *count <= MOST_PARTS)
        .ok_or_else(malformed)?;
    let map = (0..2 * count).map(|_| next()).collect::<io::Result<_>>()?;
    let padding = read_bytes.next_multiple_of(BLOCK_BYTES) - read_bytes;
    io::copy(&mut data.take(padding), &mut io::sink())?;
    Ok(map)
}
