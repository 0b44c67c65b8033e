//! Files that commands read and write; `-` is standard input or output.

use std::fs;
use std::io::{self, Read, Write};
use std::path::Path;

use miette::Report;
use netsplit_testbed::check::external;
use netsplit_testbed::scenario::Source;

/// Text of a file, or of standard input. Its content shows how it is encoded.
pub(super) fn file(path: &Path) -> Result<Source, Report> {
    let mut bytes = Vec::new();
    let read = match path == Path::new("-") {
        true => io::stdin().read_to_end(&mut bytes),
        false => fs::File::open(path).and_then(|mut file| file.read_to_end(&mut bytes)),
    };
    read.map_err(|error| wrong(path, &error))?;
    Ok(external::decode(&path.display().to_string(), bytes)?)
}

/// Whether a path is standard output, a link, a pipe or a device. Renaming a file to it would replace it.
fn is_written_in_place(path: &Path) -> bool {
    path == Path::new("-") || path.symlink_metadata().is_ok_and(|there| !there.is_file())
}

/// Writes a file, with its folders. A regular file is written whole or not at all.
pub(super) fn write(path: &Path, text: &str) -> Result<(), Report> {
    if is_written_in_place(path) {
        let mut file = create(path)?;
        let written = file.write_all(text.as_bytes()).and_then(|()| file.flush());
        return written.map_err(|error| wrong(path, &error));
    }
    let part = path.with_added_extension("part");
    let written = make_room(path).and_then(|()| fs::write(&part, text));
    let written = written.and_then(|()| fs::rename(&part, path));
    written.map_err(|error| wrong(path, &error))
}

/// Opens a file that is written line by line, or standard output. An interrupted run leaves whole lines.
pub(super) fn create(path: &Path) -> Result<Box<dyn Write + Send>, Report> {
    if path == Path::new("-") {
        return Ok(Box::new(io::stdout()));
    }
    let file = make_room(path).and_then(|()| fs::File::create(path));
    let file = file.map_err(|error| wrong(path, &error))?;
    Ok(Box::new(io::LineWriter::new(file)))
}

/// Tries whether a file can be written, before the work whose result it is for.
pub(super) fn try_target(path: &Path) -> Result<(), Report> {
    if path == Path::new("-") || is_written_in_place(path) && !path.is_dir() {
        return Ok(());
    }
    if path.is_dir() {
        return Err(miette::miette!("{} is a folder", path.display()));
    }
    let part = path.with_added_extension("part");
    let tried = make_room(path).and_then(|()| fs::write(&part, ""));
    let tried = tried.and_then(|()| fs::remove_file(&part));
    tried.map_err(|error| wrong(path, &error))
}

/// Creates the folder of a file.
fn make_room(path: &Path) -> io::Result<()> {
    path.parent().map_or(Ok(()), fs::create_dir_all)
}

pub(super) fn wrong(path: &Path, error: &io::Error) -> Report {
    miette::miette!("{}: {error}", path.display())
}

#[cfg(all(test, unix))]
mod tests {
    use std::os::unix::fs::{FileTypeExt, symlink};
    use std::os::unix::net::UnixListener;

    use super::*;

    #[test]
    fn output_goes_through_a_link() {
        let folder = tempfile::tempdir().unwrap();
        let (link, file) = (folder.path().join("link"), folder.path().join("file"));
        symlink(&file, &link).unwrap();
        for text in ["creates the file", "overwrites it"] {
            try_target(&link).unwrap();
            write(&link, text).unwrap();
            assert!(link.is_symlink());
            assert_eq!(fs::read_to_string(&file).unwrap(), text);
        }
    }

    #[test]
    fn output_does_not_replace_a_special_file() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("socket");
        let _socket = UnixListener::bind(&path).unwrap();
        assert!(write(&path, "text").is_err());
        assert!(path.metadata().unwrap().file_type().is_socket());
    }
}
