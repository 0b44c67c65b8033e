//! A command line that has been checked, and what tells its binary from others.

use std::ffi::OsStr;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::{RootedCommand, StartError, system};

/// A program that can be started any number of times, on any thread. Clones are cheap.
#[derive(Clone, Debug, Hash)]
pub struct Program(pub(crate) Arc<system::Executable>);

impl Program {
    /// Finds and checks the program.
    ///
    /// A relative `command` is looked for in `working_directory`, and then, if it has no slash, in `PATH`.
    pub fn new(
        command: impl AsRef<Path>,
        arguments: impl IntoIterator<Item = impl AsRef<OsStr>>,
        working_directory: impl AsRef<Path>,
    ) -> Result<Self, StartError> {
        let arguments = arguments
            .into_iter()
            .map(|argument| argument.as_ref().to_owned())
            .collect();
        system::Executable::new(command.as_ref(), arguments, working_directory.as_ref())
            .map(|found| Self(Arc::new(found)))
    }

    /// A program for a directory that has a [`Root`](crate::Root). Only its start shows whether that has it.
    pub fn rooted(command: &RootedCommand) -> Result<Self, StartError> {
        system::Executable::rooted(command).map(|found| Self(Arc::new(found)))
    }

    /// The file that a name without a slash stands for in `PATH`.
    pub fn search_path(name: &str, working_directory: &Path) -> Option<PathBuf> {
        system::search_path(Path::new(name), working_directory)
    }

    /// The same program with other arguments, more variables, and a working directory that only its guests need to have.
    #[cfg_attr(
        not(supervised),
        expect(unreachable_code, unused_variables, reason = "no program exists there")
    )]
    pub fn with_command_line(
        &self,
        arguments: &[String],
        variables: &[(String, String)],
        working_directory: &Path,
    ) -> Self {
        let executable = (self.0).with_command_line(arguments, variables, working_directory);
        Self(Arc::new(executable))
    }

    /// The absolute path of the program's file.
    pub fn path(&self) -> &Path {
        self.0.path()
    }

    /// What must be the same for a run to repeat.
    pub fn identity(&self) -> &Identity {
        self.0.identity()
    }
}

/// The binary, the runtime and the processor of a run. With others, the same seed may take another course.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Identity {
    /// A hash of the program's file, as 16 hexadecimal digits.
    pub binary: String,
    /// The runtime or interpreter, such as `go1.22.1`, `python3 5f0c1a2b` (with a hash of its file) or `native`.
    pub runtime: String,
    /// The processor's model, with a hash of its features.
    pub processor: String,
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "binary {}, runtime {}, processor {}",
            self.binary, self.runtime, self.processor
        )
    }
}
