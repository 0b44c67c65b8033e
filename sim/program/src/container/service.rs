//! The settings of a container beside those of its image.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::PathBuf;

use netsplit::Span;
use netsplit_format::words::SIGNALS;

use super::health::HealthSettings;

/// A service of a compose file. What it leaves out is the image's.
#[derive(Clone, Debug, Default)]
pub(crate) struct Service {
    pub(crate) name: String,
    pub(crate) image: String,
    /// The folder from which its image is built, if it is.
    pub(crate) build: Option<String>,
    pub(crate) entrypoint: Option<Vec<String>>,
    pub(crate) command: Option<Vec<String>>,
    pub(crate) environment: BTreeMap<String, String>,
    pub(crate) user: Option<String>,
    pub(crate) working_dir: Option<String>,
    pub(crate) hostname: Option<String>,
    /// All names by which other nodes find it.
    pub(crate) names: Vec<String>,
    pub(crate) address: Option<Ipv4Addr>,
    /// Further names with their addresses.
    pub(crate) extra_hosts: Vec<(String, Ipv4Addr)>,
    pub(crate) mounts: Vec<Mount>,
    /// The targets of those that are a `tmpfs`, and of those that it may only read.
    pub(crate) tmpfs: Vec<PathBuf>,
    pub(crate) read_only: Vec<PathBuf>,
    /// The parts of its other bind mounts that another node has too.
    pub(crate) shared: Vec<Shared>,
    /// The services for which its first start waits.
    pub(crate) depends_on: Vec<(String, Condition)>,
    /// As an image has it: `CMD`, `CMD-SHELL` or `NONE`, and then the words.
    pub(crate) health: Option<Vec<String>>,
    pub(crate) health_settings: HealthSettings,
    pub(crate) restart: Restart,
    pub(crate) stop_signal: Option<u8>,
    /// The time after that signal at which it is killed.
    pub(crate) stop_grace_period: Option<Span>,
    /// Whether an init has the id 1, and whether its stdio is a terminal.
    pub(crate) has_init: bool,
    pub(crate) has_terminal: bool,
    pub(crate) replicas: u32,
    /// It runs only if one of these is active, or if it has none.
    pub(crate) profiles: Vec<String>,
    /// The most bytes of memory that it may use.
    pub(crate) memory_limit: Option<u64>,
}

#[derive(Clone, Debug)]
pub(crate) struct Mount {
    pub(crate) target: PathBuf,
    /// A file or folder of the machine; none for a volume.
    pub(crate) source: Option<PathBuf>,
    /// The name of a volume, if it has one.
    pub(crate) volume: Option<String>,
}

/// A part of a bind mount that two nodes have. Under Docker each would see what the other writes there.
#[derive(Clone, Debug)]
pub(crate) struct Shared {
    pub(crate) target: PathBuf,
    /// The path below that, which is empty for the whole mount.
    pub(crate) part: PathBuf,
    /// Its source and the other service, for a message.
    pub(crate) name: String,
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

/// The number of a signal that is written as `SIGINT`, `INT` or `2`.
pub(crate) fn signal_number(name: &str) -> Option<u8> {
    let known = SIGNALS
        .iter()
        .find(|signal| signal.0 == name.trim_start_matches("SIG"));
    known
        .map(|signal| signal.1)
        .or(name.parse().ok().filter(|number| (1..=64).contains(number)))
}
