//! The settings of a container beside those of its image.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use netsplit::Span;

use super::health::HealthSettings;
use super::network::Networking;

/// A service of a compose file. What it leaves out is the image's.
#[derive(Clone, Debug, Default)]
pub(crate) struct Service {
    pub(crate) name: String,
    pub(crate) image: String,
    /// Whether Compose builds its image.
    pub(crate) is_built: bool,
    pub(crate) entrypoint: Option<Vec<String>>,
    pub(crate) command: Option<Vec<String>>,
    pub(crate) environment: BTreeMap<String, String>,
    /// The variables that it does not have, whatever its image says.
    pub(crate) unset: BTreeSet<String>,
    pub(crate) user: Option<String>,
    pub(crate) working_dir: Option<String>,
    pub(crate) hostname: Option<String>,
    /// The names that it has in each of its networks.
    pub(crate) names: Vec<String>,
    pub(crate) networking: Networking,
    pub(crate) mounts: Vec<Mount>,
    /// Its secrets and configs that are no files of the machine.
    pub(crate) text_files: Vec<TextFile>,
    /// The services whose mounts it has too, each with whether it only reads them.
    pub(crate) volumes_from: Vec<(String, bool)>,
    /// The sizes of its root file system and of its `/dev/shm`.
    pub(crate) root_bytes: Option<u64>,
    pub(crate) shm_bytes: Option<u64>,
    /// The services for which its first start waits.
    pub(crate) depends_on: Vec<(String, Condition)>,
    /// As an image has it: `CMD`, `CMD-SHELL` or `NONE`, and then the words.
    pub(crate) health: Option<Vec<String>>,
    pub(crate) health_settings: HealthSettings,
    pub(crate) post_start: Vec<Hook>,
    pub(crate) pre_stop: Vec<Hook>,
    /// Its keys that give it something which no node has, such as a device.
    pub(crate) unsimulated: Vec<String>,
    pub(crate) restart: Restart,
    pub(crate) stop_signal: Option<u8>,
    /// The time after that signal at which it is killed.
    pub(crate) stop_grace_period: Option<Span>,
    /// Whether an init has the id 1, and whether its stdio is a terminal.
    pub(crate) has_init: bool,
    pub(crate) has_terminal: bool,
    pub(crate) replicas: u32,
    /// Whether it is a container in which the test suite runs.
    pub(crate) is_suite: bool,
    /// It runs only if one of these is active, or if it has none.
    pub(crate) profiles: Vec<String>,
    /// The most bytes of memory that it may use.
    pub(crate) memory_limit: Option<u64>,
}

impl Service {
    /// Takes away what is mounted or written at a target.
    pub(crate) fn unmount(&mut self, target: &Path) {
        self.mounts.retain(|mount| mount.target != target);
        self.text_files.retain(|file| file.target != target);
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Mount {
    pub(crate) target: PathBuf,
    /// A file or folder of the machine; none for a volume.
    pub(crate) source: Option<PathBuf>,
    /// The name of a volume, if it has one.
    pub(crate) volume: Option<String>,
    /// The folder within the volume that is mounted.
    pub(crate) subpath: PathBuf,
    /// Whether the volume gets none of the image's files.
    pub(crate) begins_empty: bool,
    pub(crate) is_in_memory: bool,
    pub(crate) is_read_only: bool,
    pub(crate) size_bytes: Option<u64>,
    /// Where it lies, if another mount can show what is written to it, or the reverse.
    pub(crate) shared: Option<SharedPart>,
}

/// A place in a volume, or in a folder of the machine, that several mounts lead to.
#[derive(Clone, Debug)]
pub(crate) struct SharedPart {
    /// What tells that volume or folder from the others of the project.
    pub(crate) number: usize,
    /// The real path of the folder, which may be a single file. None for a volume.
    pub(crate) source: Option<PathBuf>,
    /// The path within it, which is empty for the whole.
    pub(crate) below: PathBuf,
}

/// A file that a container is given.
#[derive(Clone, Debug, Hash)]
pub(crate) struct TextFile {
    pub(crate) target: PathBuf,
    pub(crate) text: String,
    pub(crate) mode: u32,
}

/// A command that runs in a container after its start, or before its stop. What it leaves out is the container's.
#[derive(Clone, Debug)]
pub(crate) struct Hook {
    pub(crate) words: Vec<String>,
    pub(crate) user: Option<String>,
    pub(crate) working_dir: Option<String>,
    pub(crate) environment: Vec<(String, String)>,
}

/// What a service waits for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Condition {
    Started,
    Healthy,
    Completed,
}

/// After which exits a container starts again.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum Restart {
    #[default]
    Never,
    OnFailure,
    Always,
}

/// The signals of Linux on x86-64, from the number 1 on.
const SIGNAL_NAMES: &str = "HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM STKFLT CHLD CONT STOP TSTP TTIN TTOU \
    URG XCPU XFSZ VTALRM PROF WINCH IO PWR SYS";
/// The real-time signals that the C library leaves to programs.
const REAL_TIME: RangeInclusive<u8> = 34..=64;

/// The number of a signal that is written as `SIGINT`, `INT`, `2` or `SIGRTMIN+3`.
pub(crate) fn signal_number(written: &str) -> Option<u8> {
    let written = written.to_ascii_uppercase();
    let name = written.trim_start_matches("SIG");
    let real_time = |prefix: &str, base: &u8| {
        let offset = name.strip_prefix(prefix)?;
        let offset = if offset.is_empty() {
            0
        } else {
            offset.parse().ok()?
        };
        base.checked_add_signed(offset)
            .filter(|number| REAL_TIME.contains(number))
    };
    let known = (1..)
        .zip(SIGNAL_NAMES.split_whitespace())
        .find(|(_, known)| *known == name);
    (known.map(|(number, _)| number))
        .or_else(|| real_time("RTMIN", REAL_TIME.start()))
        .or_else(|| real_time("RTMAX", REAL_TIME.end()))
        .or(name.parse().ok().filter(|number| (1..=64).contains(number)))
}
