//! Finds a program and checks that it can start, so that each mistake has its own message.

use std::ffi::{OsStr, OsString};
use std::fs::{self, File};
use std::hash::{Hash, Hasher};
use std::io::{ErrorKind, Read};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use nix::unistd::{AccessFlags, access};

use super::elf::Elf;
use super::launch::{self, Invocation};
use super::random::Digest;
use super::{environment, identity};
use crate::{Identity, RootedCommand, StartError};

/// Programs that run a file which is given as an argument. A version may follow the name.
const INTERPRETERS: &str = "python pypy node nodejs deno bun ruby java perl php lua luajit dotnet \
    escript elixir bb sh bash dash env";

/// Linux follows this many interpreter lines.
const DEEPEST_INTERPRETER: usize = 4;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Language {
    /// A binary of this release of Go.
    Go(String),
    Native,
    /// A script or its interpreter. It is slow to start, and so gets templates.
    Interpreted,
}

#[derive(Debug)]
pub(crate) struct Executable {
    pub(super) invocation: Invocation,
    pub(super) working_directory: PathBuf,
    /// The folder from which it was found, which has the files of its user.
    pub(super) origin: PathBuf,
    pub(super) language: Language,
    /// The user and the group of a program in a root.
    pub(super) owner: Option<[u32; 2]>,
    /// Whether the interpreter is found through a script of a version manager, such as pyenv.
    pub(super) has_shim: bool,
    /// What that script executes in the end.
    pub(super) behind_shim: OnceLock<Option<Invocation>>,
    pub(super) binary_hash: u64,
    /// The binary that was running when a guest first waited.
    pub(super) runtime: OnceLock<PathBuf>,
    pub(super) identity: OnceLock<Identity>,
}

/// All that a start depends on.
impl Hash for Executable {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (
            &self.invocation,
            &self.working_directory,
            &self.origin,
            self.binary_hash,
            self.owner,
        )
            .hash(state);
    }
}

impl Executable {
    pub(crate) fn new(
        command: &Path,
        arguments: Vec<OsString>,
        working_directory: &Path,
    ) -> Result<Self, StartError> {
        let given = if working_directory.as_os_str().is_empty() {
            Path::new(".")
        } else {
            working_directory
        };
        let working_directory = fs::canonicalize(given).map_err(|error| {
            StartError::System(format!(
                "its working directory {} cannot be used: {error}",
                given.display()
            ))
        })?;
        if arguments
            .iter()
            .any(|argument| argument.as_bytes().contains(&0))
        {
            return Err(StartError::System(
                "an argument contains a zero byte".to_owned(),
            ));
        }
        let local: PathBuf = working_directory.join(command).components().collect();
        let file = if local.is_file() {
            local
        } else {
            search_path(command, &working_directory).unwrap_or(local)
        };
        let chain = check(&file, &working_directory, 0)?;
        // A machine that is short of processes or descriptors is no mistake of the command. The start tells of it.
        if let Err(forbidden @ StartError::PtraceForbidden(_)) = launch::seize_shell() {
            return Err(forbidden);
        }
        let language = match Elf::open(&file).map(|elf| elf.go_version()) {
            Some(Some(version)) => Language::Go(version),
            Some(None) if !is_interpreter(&file) => Language::Native,
            _ => Language::Interpreted,
        };
        let binary_hash = identity::hash_program(&file, &arguments, &working_directory);
        let arguments = std::iter::once(file.clone().into())
            .chain(arguments)
            .collect();
        let mut invocation = Invocation {
            file,
            arguments,
            environment: environment::variables(&working_directory, &[]),
        };
        environment::pad(&mut invocation);
        Ok(Self {
            invocation,
            origin: working_directory.clone(),
            working_directory,
            language,
            owner: None,
            has_shim: chain.iter().any(|file| is_runtime(file) && is_shim(file)),
            behind_shim: OnceLock::new(),
            binary_hash,
            runtime: OnceLock::new(),
            identity: OnceLock::new(),
        })
    }

    pub(crate) fn rooted(command: &RootedCommand) -> Result<Self, StartError> {
        let problem = |text: &str| StartError::System(text.to_owned());
        let environment = environment::in_root(&command.variables);
        let arguments = Vec::from_iter(command.words.iter().map(OsString::from));
        if arguments
            .iter()
            .chain(&environment)
            .any(|text| text.as_bytes().contains(&0))
        {
            return Err(problem("an argument or a variable contains a zero byte"));
        }
        let file = arguments
            .first()
            .ok_or_else(|| problem("it has neither an entrypoint nor a command"))?
            .into();
        Ok(Self {
            invocation: Invocation {
                file,
                arguments,
                environment,
            },
            working_directory: command.working_directory.clone(),
            origin: PathBuf::new(),
            language: Language::Native,
            owner: Some(command.owner),
            has_shim: false,
            behind_shim: OnceLock::new(),
            binary_hash: Digest::default().bytes(command.digest.as_bytes()).value(),
            runtime: OnceLock::new(),
            identity: OnceLock::new(),
        })
    }

    pub(crate) fn with_command_line(
        &self,
        arguments: &[String],
        variables: &[(String, String)],
        working_directory: &Path,
    ) -> Self {
        let file = self.invocation.file.clone();
        let arguments = arguments.iter().map(OsString::from);
        let mut invocation = Invocation {
            arguments: [file.clone().into()].into_iter().chain(arguments).collect(),
            environment: environment::variables(working_directory, variables),
            file,
        };
        environment::pad(&mut invocation);
        Self {
            invocation,
            working_directory: working_directory.to_owned(),
            origin: self.origin.clone(),
            language: self.language.clone(),
            behind_shim: OnceLock::new(),
            runtime: self.runtime.clone(),
            identity: self.identity.clone(),
            ..*self
        }
    }

    pub(crate) fn path(&self) -> &Path {
        &self.invocation.file
    }
}

/// The name of a program without its version: `python` for `/usr/bin/python3.11`.
fn bare_name(file: &Path) -> &str {
    let name = file.file_name().and_then(OsStr::to_str).unwrap_or_default();
    name.trim_end_matches(|letter: char| letter.is_ascii_digit() || letter == '.')
}

fn is_interpreter(file: &Path) -> bool {
    INTERPRETERS.split(' ').any(|name| name == bare_name(file))
}

/// Whether it is an interpreter, and not one of those in which wrappers are written.
pub(super) fn is_runtime(file: &Path) -> bool {
    is_interpreter(file) && !matches!(bare_name(file), "sh" | "bash" | "dash" | "env")
}

/// Whether it is a script of a version manager, which chooses the program of its name.
pub(super) fn is_shim(file: &Path) -> bool {
    file.parent().is_some_and(|it| it.ends_with("shims"))
}

/// The programs of a name in `PATH`. Their folders are resolved, since `/bin` and `/usr/bin` may be the same one.
pub(super) fn programs_named(
    name: &Path,
    working_directory: &Path,
) -> impl Iterator<Item = PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_else(|| "/usr/local/bin:/usr/bin:/bin".into());
    let found = which::which_in_all(name, Some(path), working_directory);
    let resolved =
        |file: PathBuf| Some(file.parent()?.canonicalize().ok()?.join(file.file_name()?));
    found.into_iter().flatten().filter_map(resolved)
}

pub(crate) fn search_path(command: &Path, working_directory: &Path) -> Option<PathBuf> {
    let is_name = !command.as_os_str().as_bytes().contains(&b'/');
    programs_named(command, working_directory).find(|_| is_name)
}

/// Checks a file and its interpreters, and returns them all.
fn check(file: &Path, working_directory: &Path, depth: usize) -> Result<Vec<PathBuf>, StartError> {
    let head = read_head(file)?;
    let wrong = |problem: &str| StartError::Interpreter {
        file: file.to_owned(),
        problem: problem.to_owned(),
    };
    let foreign = |built_for: &str| StartError::OtherArchitecture {
        file: file.to_owned(),
        built_for: built_for.to_owned(),
    };
    if let Some(elf) = Elf::open(file) {
        if let Some(architecture) = elf.foreign_architecture() {
            return Err(foreign(&architecture));
        }
        return match elf.loader().filter(|loader| !loader.exists()) {
            Some(loader) => Err(wrong(&format!(
                "it needs the loader {}, which does not exist. Build it on this system, or link it statically",
                loader.display()
            ))),
            None => Ok(vec![file.to_owned()]),
        };
    }
    match &head[..] {
        [b'#', b'!', ..] if depth >= DEEPEST_INTERPRETER => Err(wrong(
            "its interpreter lines form a loop. Name a binary after `#!`",
        )),
        [b'#', b'!', rest @ ..] => {
            let line = String::from_utf8_lossy(
                rest.split(|byte| *byte == b'\n').next().unwrap_or_default(),
            );
            let mut chain = vec![file.to_owned()];
            for interpreter in
                interpreters(&line, working_directory).map_err(|problem| wrong(&problem))?
            {
                chain.extend(check(&interpreter, working_directory, depth + 1)?);
            }
            Ok(chain)
        }
        [0xcf, 0xfa, 0xed, 0xfe, ..] | [0xca, 0xfe, 0xba, 0xbe, 0, 0, 0, 1..=9, ..] => {
            Err(foreign("macOS"))
        }
        [b'M', b'Z', ..] => Err(foreign("Windows")),
        [0, b'a', b's', b'm', ..] => Err(foreign("WebAssembly")),
        [b'P', b'K', 3, 4, ..] => Err(wrong(
            "it is an archive. Start it with a script that runs `exec java -jar FILE`",
        )),
        [0xef, 0xbb, 0xbf, b'#', b'!', ..] => Err(wrong(
            "line 1 has a byte order mark before `#!`. Save the file as UTF-8 without one",
        )),
        _ => Err(wrong(
            "it is no binary, and line 1 names no interpreter. Begin it with a line such as `#!/usr/bin/env python3`",
        )),
    }
}

/// The first bytes of a file that may be executed.
fn read_head(file: &Path) -> Result<Vec<u8>, StartError> {
    let unreadable = |error: std::io::Error| match error.kind() {
        ErrorKind::NotFound | ErrorKind::NotADirectory => StartError::Missing(file.to_owned()),
        _ => StartError::System(format!("{} cannot be read: {error}", file.display())),
    };
    let metadata = fs::metadata(file).map_err(unreadable)?;
    if metadata.is_dir() {
        return Err(StartError::IsDirectory(file.to_owned()));
    }
    if !metadata.is_file() || access(file, AccessFlags::X_OK).is_err() {
        return Err(StartError::NotExecutable(file.to_owned()));
    }
    let mut head = Vec::new();
    File::open(file)
        .and_then(|opened| opened.take(256).read_to_end(&mut head))
        .map_err(unreadable)?;
    Ok(head)
}

/// The programs that an interpreter line names, or what is wrong with it.
fn interpreters(line: &str, working_directory: &Path) -> Result<Vec<PathBuf>, String> {
    if line.ends_with('\r') {
        let problem = "line 1 ends with a carriage return (CRLF, as on Windows), which Linux takes \
                       as part of the interpreter's name. Save the file with LF line endings";
        return Err(problem.to_owned());
    }
    let words: Vec<&str> = line.split_whitespace().collect();
    let Some((first, rest)) = words.split_first() else {
        return Err(
            "line 1 names no interpreter after `#!`. Write for example `#!/usr/bin/env python3`"
                .to_owned(),
        );
    };
    let interpreter = working_directory.join(first);
    if !interpreter.is_file() {
        let own_name = interpreter
            .file_name()
            .and_then(OsStr::to_str)
            .filter(|name| *name != "env");
        let name = own_name.map_or_else(|| rest.join(" "), str::to_owned);
        return Err(format!(
            "line 1 names the interpreter {first}, which does not exist. Install it, or write `#!/usr/bin/env {name}`"
        ));
    }
    let is_plain = |word: &&&str| !word.contains(['$', '"', '\'']) && !word.starts_with('-');
    let name = match rest {
        _ if bare_name(&interpreter) != "env" => None,
        ["-S", rest @ ..] => rest
            .iter()
            .find(|word| !word.contains('='))
            .filter(is_plain),
        [name] if !name.starts_with('-') => Some(name),
        [name, _, ..] if !name.starts_with('-') => {
            return Err(format!(
                "line 1 gives `env` several words, which Linux passes as one. Write `#!{first} -S {}`",
                rest.join(" ")
            ));
        }
        _ => None,
    };
    let Some(name) = name else {
        return Ok(vec![interpreter]);
    };
    let found = if name.contains('/') {
        Some(working_directory.join(name))
    } else {
        search_path(Path::new(name), working_directory)
    };
    let found = found.ok_or_else(|| format!("line 1 names the interpreter `{name}`, which is not in PATH. Install it, or correct the name"))?;
    Ok(vec![interpreter, found])
}
