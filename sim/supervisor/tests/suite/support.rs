//! Starts guests and drives their clock.

#![expect(clippy::unwrap_used, reason = "a test fails by a panic")]

use std::path::PathBuf;
use std::process::Command;
use std::sync::LazyLock;

use netsplit_supervisor::{Clock, Guest, Program, Start};
use tempfile::TempDir;

pub(crate) const PROBE: &str = env!("CARGO_BIN_EXE_netsplit-supervisor-probe");
pub(crate) const SECOND: u64 = 1_000_000_000;

pub(crate) fn clock(monotonic_ns: u64) -> Clock {
    Clock {
        monotonic_ns,
        wall_ns: 1_700_000_000 * SECOND + monotonic_ns,
    }
}

pub(crate) fn start(seed: u64) -> Start {
    Start::new(seed, "n0", clock(0))
}

/// The probe and the shell. They are checked and hashed once, which takes longer than most tests.
static PROGRAMS: LazyLock<[Program; 2]> =
    LazyLock::new(|| [PROBE, "/bin/sh"].map(|file| Program::new(file, [""; 0], "/").unwrap()));

pub(crate) fn probe(arguments: &[&str]) -> Program {
    let arguments = Vec::from_iter(arguments.iter().map(|word| word.to_string()));
    PROGRAMS[0].with_command_line(&arguments, &[], "/".as_ref())
}

/// A shell script, in which `$0` is the probe.
pub(crate) fn shell(script: &str) -> Program {
    PROGRAMS[1].with_command_line(&["-c", script, PROBE].map(str::to_owned), &[], "/".as_ref())
}

pub(crate) struct Run {
    pub(crate) guest: Guest,
    pub(crate) now: u64,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

/// The first start of a program with the seed 0.
pub(crate) fn launch(program: Program) -> Run {
    Run::new(&program, &start(0))
}

impl Run {
    /// Starts a guest, and runs it until it has no deadline.
    pub(crate) fn new(program: &Program, start: &Start) -> Self {
        let mut run = Self {
            guest: Guest::start(program, start).unwrap(),
            now: 0,
            stdout: String::new(),
            stderr: String::new(),
        };
        run.settle();
        run
    }

    pub(crate) fn settle(&mut self) {
        while let Some(deadline) = self.guest.step(clock(self.now)).deadline_ns {
            assert!(deadline > self.now);
            self.now = deadline;
        }
        self.stdout += &String::from_utf8_lossy(&self.guest.take_stdout());
        self.stderr += &String::from_utf8_lossy(&self.guest.take_stderr());
    }

    pub(crate) fn feed(&mut self, text: &str) {
        self.guest.feed(text.as_bytes());
        self.settle();
    }

    /// All that must be the same when a run is repeated.
    pub(crate) fn fingerprint(&self) -> (String, String, u64, u64) {
        (
            self.stdout.clone(),
            self.stderr.clone(),
            self.now,
            self.guest.path_digest(),
        )
    }

    pub(crate) fn ending(&self) -> String {
        self.guest
            .ended()
            .map(ToString::to_string)
            .unwrap_or_default()
    }
}

/// A real folder that guests see. It lies beside the probe, since the machine's `/tmp` is hidden from them.
pub(crate) struct Folder(
    pub(crate) PathBuf,
    #[expect(dead_code, reason = "it removes the folder")] TempDir,
);

impl Folder {
    pub(crate) fn new() -> Self {
        let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
        Self(folder.path().canonicalize().unwrap(), folder)
    }

    pub(crate) fn text(&self) -> &str {
        self.0.to_str().unwrap()
    }

    /// Another process writes the file. A child of another test could inherit our descriptor, and make the file busy.
    pub(crate) fn executable(&self, name: &str, bytes: &[u8]) -> PathBuf {
        let (draft, path) = (self.0.join("draft"), self.0.join(name));
        std::fs::write(&draft, bytes).unwrap();
        let copy = Command::new("/bin/sh")
            .args(["-c", r#"cp "$0" "$1" && chmod +x "$1""#])
            .args([&draft, &path])
            .status();
        assert!(copy.unwrap().success());
        path
    }
}
