//! The command line in a folder of its own.

use std::process::Command;
use std::{env, fs};

use tempfile::TempDir;

use crate::AS_COMMAND_LINE;
use crate::scenario::{NODE, Scenario};

const SERVER: &str = env!("CARGO_BIN_EXE_rust-server");
pub(crate) const REPLICATED: &str = env!("CARGO_BIN_EXE_replicated-server");

/// A working directory, in which `./node`, `./server` and `./replicated` are the programs of this package, and further variables of its commands.
pub(crate) struct Folder(pub(crate) TempDir, pub(crate) Vec<(&'static str, String)>);

impl Folder {
    pub(crate) fn new() -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        #[cfg(unix)]
        for (program, name) in [
            (NODE, "node"),
            (SERVER, "server"),
            (REPLICATED, "replicated"),
        ] {
            std::os::unix::fs::symlink(program, folder.path().join(name)).expect("a link");
        }
        Self(folder, Vec::new())
    }

    /// A folder with the file `node.toml`.
    pub(crate) fn with(scenario: Scenario) -> Self {
        Self::with_file("node.toml", &scenario.text())
    }

    pub(crate) fn with_file(name: &str, text: &str) -> Self {
        let folder = Self::new();
        fs::write(folder.0.path().join(name), text).expect("the file is written");
        folder
    }

    /// Writes a file that may be executed, with the folders above it.
    pub(crate) fn put(&self, name: &str, text: &str) -> &Self {
        let path = self.0.path().join(name);
        fs::create_dir_all(path.parent().expect("it is in a folder"))
            .expect("the folders are made");
        fs::write(&path, text).expect("the file is written");
        #[cfg(unix)]
        fs::set_permissions(path, std::os::unix::fs::PermissionsExt::from_mode(0o755))
            .expect("it is ours");
        self
    }

    #[track_caller]
    pub(crate) fn read(&self, file: &str) -> String {
        fs::read_to_string(self.0.path().join(file))
            .unwrap_or_else(|error| panic!("{file}: {error}"))
    }

    /// Runs a command, and returns its exit code and all that it prints.
    pub(crate) fn printed(&self, line: &str) -> (Option<i32>, String) {
        let mut command = Command::new(env::current_exe().expect("this program has a path"));
        command
            .args(line.split_whitespace())
            .env(AS_COMMAND_LINE, "1")
            .env("XDG_CACHE_HOME", self.0.path().join("cache"))
            .envs(self.1.iter().cloned());
        let output = command.current_dir(&self.0).output().expect("it starts");
        let printed = [output.stdout, output.stderr].concat();
        (
            output.status.code(),
            String::from_utf8_lossy(&printed).into_owned(),
        )
    }

    /// The same, and checks the exit code and that it prints each of these texts.
    #[track_caller]
    pub(crate) fn expect(&self, line: &str, code: i32, texts: &[&str]) -> String {
        let (status, printed) = self.printed(line);
        assert_eq!(status, Some(code), "{line}\n{printed}");
        // Lines are wrapped at any space.
        let words = Vec::from_iter(printed.split_whitespace()).join(" ");
        for text in texts {
            assert!(
                words.contains(text),
                "{line}: expected `{text}` in\n{printed}"
            );
        }
        printed
    }
}
