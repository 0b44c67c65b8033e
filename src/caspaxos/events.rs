//! Events of servers and clients, for traces and coverage.

use std::fmt;
use std::sync::Arc;

use netsplit::kinds;
use netsplit::kv::Key;
use netsplit::process::{DiskError, Kinds};
use netsplit_common::register::{ProposerEvent, Version};

use super::configuration::Configuration;
use super::request::Request;

/// An event.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Event {
    /// Server: event of the proposer in a key's register.
    Proposer(Key, ProposerEvent),
    /// Server: at boot, the last record on disk is torn.
    TornTail,
    /// Server: at boot, a record on disk is corrupt.
    CorruptRecord,
    /// Server: at boot, the disk is empty.
    DiskEmpty,
    /// Server: a disk operation failed.
    DiskFailed(DiskError),
    /// Client: an operation took too long.
    ClientTimeout(Request),
    /// Server: event of the proposer in the configuration register.
    ConfigurationProposer(ProposerEvent),
    /// Server: it adopts a newer configuration.
    AdoptsConfiguration(Arc<Configuration>),
    /// Server: it rejects a message whose sender has an older configuration, of this epoch.
    RejectsConfiguration(Version),
    /// Coordinator: it reads this number of keys, so that the new acceptors have them.
    CopiesKeys(usize),
    /// Server: it completes the change of a coordinator that it no longer hears.
    CompletesChange,
    /// Server: it rewrites its disk with this number of records.
    Compacts(usize),
}

kinds! { Event {
    "resends request" => Self::Proposer(_, ProposerEvent::Resends(_))
        | Self::ConfigurationProposer(ProposerEvent::Resends(_)),
    "preempted" => Self::Proposer(_, ProposerEvent::Preempted(_))
        | Self::ConfigurationProposer(ProposerEvent::Preempted(_)),
    "completes another's proposal" => Self::Proposer(_, ProposerEvent::CompletesOther(..))
        | Self::ConfigurationProposer(ProposerEvent::CompletesOther(..)),
    "already decided" => Self::Proposer(_, ProposerEvent::AlreadyDecided(_))
        | Self::ConfigurationProposer(ProposerEvent::AlreadyDecided(_)),
    "finds a torn tail" => Self::TornTail,
    "corrupt record" => Self::CorruptRecord,
    "disk is empty" => Self::DiskEmpty,
    "disk failed" => Self::DiskFailed(_),
    "client timeout" => Self::ClientTimeout(_),
    "adopts configuration" => Self::AdoptsConfiguration(_),
    "rejects older configuration" => Self::RejectsConfiguration(_),
    "copies keys" => Self::CopiesKeys(_),
    "completes another's change" => Self::CompletesChange,
    "compacts" => Self::Compacts(_),
} }

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = Event::KINDS[self.kind()];
        let of_register =
            |f: &mut fmt::Formatter<'_>, register: &dyn fmt::Display, event| match event {
                &(ProposerEvent::Resends(ballot) | ProposerEvent::Preempted(ballot)) => {
                    write!(f, "{name}, {register} {ballot}")
                }
                ProposerEvent::CompletesOther(found, ballot) => {
                    write!(f, "{name}, {register} {found} with {ballot}")
                }
                ProposerEvent::AlreadyDecided(id) => write!(f, "{name}, {register} {id}"),
            };
        match self {
            Event::Proposer(key, event) => of_register(f, key, event),
            Event::ConfigurationProposer(event) => of_register(f, &"configuration", event),
            Event::TornTail | Event::CorruptRecord | Event::DiskEmpty | Event::CompletesChange => {
                f.write_str(name)
            }
            Event::DiskFailed(error) => write!(f, "{name}: {error}"),
            Event::ClientTimeout(request) => write!(f, "{name}: {request}"),
            Event::AdoptsConfiguration(configuration) => write!(f, "{name} {configuration}"),
            Event::RejectsConfiguration(epoch) => write!(f, "{name} {epoch}"),
            Event::CopiesKeys(count) | Event::Compacts(count) => write!(f, "{name}: {count}"),
        }
    }
}
