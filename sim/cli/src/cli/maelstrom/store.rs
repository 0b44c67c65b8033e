//! The folder of a test, `store/WORKLOAD/TIME/`, as Maelstrom names and links it.

use std::path::{Path, PathBuf};
use std::time::SystemTime;
use std::{fs, io};

use miette::Report;

use netsplit_report::output::{write, wrong};

/// The folder of all tests, below the working directory.
pub(super) const STORE: &str = "store";

/// A new folder for the results of one test.
pub(super) struct Folder(PathBuf);

impl Folder {
    /// Creates a folder that is named after the present time.
    #[expect(
        clippy::disallowed_methods,
        reason = "it names the folder, and nothing in a run depends on it"
    )]
    pub(super) fn create(store: &Path, workload: &str) -> Result<Folder, Report> {
        let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
        Folder::create_at(store, workload, now.map_or(0, |it| it.as_millis() as u64))
    }

    /// Creates the folder of this millisecond, or of the next one that has none. The links `latest` and `current` lead to it.
    fn create_at(store: &Path, workload: &str, mut millis: u64) -> Result<Folder, Report> {
        let above = store.join(workload);
        fs::create_dir_all(&above).map_err(|error| wrong(&above, &error))?;
        let name = loop {
            let name = timestamp(millis);
            match fs::create_dir(above.join(&name)) {
                Ok(()) => break name,
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => millis += 1,
                Err(error) => return Err(wrong(&above, &error)),
            }
        };
        let below_store = Path::new(workload).join(&name);
        for (link, target) in [
            (store.join("latest"), &*below_store),
            (store.join("current"), &*below_store),
            (above.join("latest"), Path::new(&name)),
        ] {
            if let Err(error) = relink(&link, target) {
                eprintln!("{} is not updated: {error}", link.display());
            }
        }
        Ok(Folder(above.join(name)))
    }

    pub(super) fn path(&self) -> &Path {
        &self.0
    }

    /// Writes a file, with its folders.
    pub(super) fn write(&self, name: impl AsRef<Path>, text: &str) -> Result<(), Report> {
        write(&self.0.join(name), text)
    }
}

/// Creates or replaces a link. A file or folder of that name stays: archives turn links into copies.
fn relink(link: &Path, target: &Path) -> io::Result<()> {
    if link.exists() && !link.is_symlink() {
        return Err(io::Error::other("it is not a link"));
    }
    let part = link.with_added_extension(format!("{}.part", std::process::id()));
    #[cfg(unix)]
    std::os::unix::fs::symlink(target, &part)?;
    fs::rename(part, link)
}

/// Milliseconds since 1970 in the basic format of ISO 8601, as in `20240229T235959.123Z`.
fn timestamp(millis: u64) -> String {
    let time = jiff::Timestamp::from_millisecond(millis as i64).unwrap_or_default();
    time.strftime("%Y%m%dT%H%M%S%.3fZ").to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timestamp_knows_leap_years() {
        assert_eq!(timestamp(0), "19700101T000000.000Z");
        assert_eq!(timestamp(1_709_251_199_123), "20240229T235959.123Z");
        assert_eq!(timestamp(4_107_542_400_000), "21000301T000000.000Z");
    }

    #[test]
    fn second_test_of_a_millisecond_gets_its_own_folder_and_the_links() {
        let store = tempfile::tempdir().unwrap();
        let folders = ["first", "second"].map(|text| {
            let folder = Folder::create_at(store.path(), "echo", 0).unwrap();
            folder.write("results.edn", text).unwrap();
            folder
        });
        let read = |folder: &Path| fs::read_to_string(folder.join("results.edn")).unwrap();
        assert_eq!(read(folders[0].path()), "first");
        for link in ["latest", "current", "echo/latest"] {
            assert_eq!(read(&store.path().join(link)), "second");
        }
    }

    #[test]
    fn file_named_latest_stays() {
        let store = tempfile::tempdir().unwrap();
        let latest = store.path().join("latest");
        fs::write(&latest, "mine").unwrap();
        Folder::create_at(store.path(), "echo", 0).unwrap();
        assert_eq!(fs::read_to_string(latest).unwrap(), "mine");
    }
}
