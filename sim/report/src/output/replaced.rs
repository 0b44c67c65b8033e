//! Files that an output replaces. Each is kept beside the new one, unless it is empty or has the same content.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read};
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use netsplit::SortedMap;
use netsplit_format::text::Text;

use super::{lock, stdout};

/// Bytes at the start of a file that show what it holds.
const HEAD_BYTES: u64 = 1024;

/// The placeholders that this command has written, by their file.
static PLACEHOLDERS: Mutex<SortedMap<PathBuf, Placeholder>> = Mutex::new(SortedMap::new());

/// Text that stands in a file until its report is ready. Only the report shows whether the former file has to be kept.
struct Placeholder {
    text: String,
    kept: Option<PathBuf>,
}

/// Keeps the file that `new` is about to replace as `FILE.1`, or under the next free number, and says so. The caller has to
/// replace the file by renaming, since the kept one can be a hard link.
pub fn keep(file: &Path, new: &Path) -> io::Result<()> {
    let mut is_ours = false;
    if let Some(Placeholder { text, kept }) = lock(&PLACEHOLDERS).remove(file) {
        is_ours = fs::read(file).is_ok_and(|it| it == text.as_bytes());
        match kept {
            Some(kept) if are_equal(&kept, new) => fs::remove_file(kept)?,
            kept => name(file, kept),
        }
    }
    if !is_ours {
        name(file, keep_unless_equal(file, new)?);
    }
    Ok(())
}

/// The same as [`keep`] for a placeholder, which `new` holds. The report that replaces it names the kept file.
pub fn keep_for_now(file: &Path, new: &Path) -> io::Result<()> {
    let (text, kept) = (fs::read_to_string(new)?, keep_unless_equal(file, new)?);
    lock(&PLACEHOLDERS).insert(file.to_owned(), Placeholder { text, kept });
    Ok(())
}

/// Names the kept files of the placeholders that are still there at the end of a command.
pub fn name_the_rest() {
    for (file, placeholder) in std::mem::take(&mut *lock(&PLACEHOLDERS)) {
        name(&file, placeholder.kept);
    }
}

fn name(file: &Path, kept: Option<PathBuf>) {
    if let Some(kept) = kept {
        let (file, kept) = (file.display(), kept.display());
        stdout::print_error(&format!("note: the former {file} is kept as {kept}"));
    }
}

fn keep_unless_equal(file: &Path, new: &Path) -> io::Result<Option<PathBuf>> {
    if is_empty(file) || are_equal(file, new) {
        return Ok(None);
    }
    under_free_name(file).map(Some).map_err(|error| {
        io::Error::new(
            error.kind(),
            format!("the former file cannot be kept: {error}"),
        )
    })
}

/// Whether a file has nothing to lose.
pub fn is_empty(file: &Path) -> bool {
    match file.metadata() {
        Ok(file) => file.len() == 0,
        Err(error) => error.kind() == io::ErrorKind::NotFound,
    }
}

/// Whether two files can be read, and have the same bytes. A trace can be larger than the memory.
fn are_equal(one: &Path, other: &Path) -> bool {
    let compare = || -> io::Result<bool> {
        if one.metadata()?.len() != other.metadata()?.len() {
            return Ok(false);
        }
        let (mut one, mut other) = (BufReader::new(File::open(one)?), File::open(other)?);
        let mut counterpart = Vec::new();
        while let chunk @ [_, ..] = one.fill_buf()? {
            counterpart.resize(chunk.len(), 0);
            other.read_exact(&mut counterpart)?;
            if chunk != counterpart {
                return Ok(false);
            }
            one.consume(counterpart.len());
        }
        Ok(true)
    };
    compare().unwrap_or(false)
}

/// Start of a file; empty if it cannot be read.
pub fn head(file: &Path) -> String {
    let mut head = Vec::new();
    let text = File::open(file).and_then(Text::of);
    let _ = text.and_then(|it| it.take(HEAD_BYTES).read_to_end(&mut head));
    String::from_utf8_lossy(&head).into_owned()
}

/// Gives a file a second name that nothing has, even if another process does the same.
fn under_free_name(file: &Path) -> io::Result<PathBuf> {
    let mut number = 0_u64;
    loop {
        number += 1;
        let kept = file.with_added_extension(number.to_string());
        // Not every file system has hard links.
        match fs::hard_link(file, &kept).or_else(|_| copy_to_new(file, &kept)) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            done => return done.map(|()| kept),
        }
    }
}

fn copy_to_new(file: &Path, new: &Path) -> io::Result<()> {
    File::create_new(new)?;
    fs::copy(file, new)
        .map(drop)
        .inspect_err(|_| drop(fs::remove_file(new)))
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::super::{create, write};
    use super::*;

    /// Contents of all files, by name, after these texts were written to one path.
    fn after(name: &str, texts: &[&str]) -> Vec<String> {
        let folder = tempfile::tempdir().unwrap();
        for text in texts {
            write(&folder.path().join(name), text).unwrap();
        }
        let files = walkdir::WalkDir::new(folder.path())
            .min_depth(1)
            .sort_by_file_name();
        let read = |file: walkdir::DirEntry| fs::read_to_string(file.path()).unwrap();
        files.into_iter().flatten().map(read).collect()
    }

    #[test]
    fn each_former_file_is_kept() {
        assert_eq!(after("a.toml", &["", "a", "b", "b", "c"]), ["c", "a", "b"]);
    }

    #[test]
    fn file_that_looks_like_a_report_is_kept() {
        for start in ["## netsplit\n", "## Sweeps\n", "# Results\n", "<svg "] {
            let (old, new) = (format!("{start}1"), format!("{start}2"));
            assert_eq!(after("a.md", &[&old, &new]), [new, old]);
        }
    }

    #[test]
    fn file_of_lines_keeps_the_former_one() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("a.jsonl");
        fs::write(&path, "old\n").unwrap();
        create(&path).unwrap().write_all(b"new\n").unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"new\n");
        assert_eq!(fs::read(path.with_added_extension("1")).unwrap(), b"old\n");
    }
}
