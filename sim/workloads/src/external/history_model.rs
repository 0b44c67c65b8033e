//! All models of recorded histories, under the names of Jepsen, elle-cli and Maelstrom.

use std::fmt;
use std::str::FromStr;

use netsplit_format::source::nearest;

use super::Model;

/// The workload that a history belongs to, which determines its operations and its guarantee.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[non_exhaustive]
pub enum HistoryModel {
    /// Reads and writes.
    Register,
    /// Reads, writes and compare-and-sets.
    CasRegister,
    /// Keys with get, put, append, delete and cas.
    Kv,
    /// A set without stale reads.
    Set,
    /// A generator of unique ids.
    Ids,
    /// Transactions on lists.
    ListAppend,
    /// Transactions on registers.
    RwRegister,
    /// A set that loses no element.
    SetFull,
    /// Messages that reach every node.
    Broadcast,
    /// Maelstrom's set that only grows.
    GSet,
    /// A counter whose reads lie within bounds.
    Counter,
    /// An eventually consistent counter that only grows.
    GCounter,
    /// An eventually consistent counter.
    PnCounter,
    /// Transfers between accounts.
    Bank,
    /// A lock.
    Mutex,
    /// A queue that loses nothing.
    TotalQueue,
    /// Logs with offsets.
    Kafka,
    /// Single writes, and reads of groups of keys.
    LongFork,
    /// Linearizable transactions on registers whose values may repeat.
    MultiRegister,
    /// Requests that get their payload back.
    Echo,
}

/// A name that no [`HistoryModel`] has. It displays as an error that names the nearest one.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct UnknownModel(String);

/// The words for a model.
struct Words {
    name: &'static str,
    operations: &'static [&'static str],
    description: &'static str,
}

impl HistoryModel {
    /// All models.
    pub const ALL: &'static [HistoryModel] = &[
        Self::Register,
        Self::CasRegister,
        Self::Kv,
        Self::Set,
        Self::Ids,
        Self::ListAppend,
        Self::RwRegister,
        Self::SetFull,
        Self::Broadcast,
        Self::GSet,
        Self::Counter,
        Self::GCounter,
        Self::PnCounter,
        Self::Bank,
        Self::Mutex,
        Self::TotalQueue,
        Self::Kafka,
        Self::LongFork,
        Self::MultiRegister,
        Self::Echo,
    ];

    /// Its name, such as `list-append`.
    pub fn name(self) -> &'static str {
        self.words().name
    }

    /// The names that Maelstrom has for it, if they differ.
    pub fn other_names(self) -> &'static [&'static str] {
        match self {
            Self::CasRegister => &["lin-kv"],
            Self::Ids => &["unique-ids"],
            Self::ListAppend => &["txn-list-append"],
            Self::RwRegister => &["txn-rw-register"],
            _ => &[],
        }
    }

    /// Its operations and its rule, in one line.
    pub fn description(self) -> &'static str {
        self.words().description
    }

    /// The names of its operations.
    pub(super) fn operations(self) -> &'static [&'static str] {
        self.words().operations
    }

    /// Returns true for an operation of this model.
    pub(super) fn has(self, f: &str) -> bool {
        self.basic()
            .map_or_else(|| self.operations().contains(&f), |model| model.has(f))
    }

    /// The same model in the type of [`check`](super::check), if that has it.
    pub(super) fn basic(self) -> Option<Model> {
        match self {
            Self::Register => Some(Model::Register),
            Self::CasRegister => Some(Model::CasRegister),
            Self::Kv => Some(Model::Kv),
            Self::Set => Some(Model::Set),
            Self::Ids => Some(Model::Ids),
            _ => None,
        }
    }

    #[rustfmt::skip]
    fn words(self) -> Words {
        let (name, operations, description): (_, &[&str], _) = match self {
            Self::Register => ("register", Model::Register.operations(), "Reads and writes are linearizable"),
            Self::CasRegister => ("cas-register", Model::CasRegister.operations(), "Reads, writes and compare-and-sets are linearizable"),
            Self::Kv => ("kv", Model::Kv.operations(), "Keys with get, put, append, delete and cas are linearizable"),
            Self::Set => ("set", Model::Set.operations(), "Every read returns all elements that were added before it"),
            Self::Ids => ("ids", Model::Ids.operations(), "Ids are generated, each once"),
            Self::ListAppend => ("list-append", &["txn"], "Transactions that append to lists and read them are isolated"),
            Self::RwRegister => ("rw-register", &["txn"], "Transactions that write unique values and read them are isolated"),
            Self::SetFull => ("set-full", &["add", "read"], "No added element is lost; stale reads are counted"),
            Self::Broadcast => ("broadcast", &["broadcast", "read"], "No broadcast message is lost; stale reads are counted"),
            Self::GSet => ("g-set", &["add", "read"], "Maelstrom's grow-only set, with the rule of set-full"),
            Self::Counter => ("counter", &["add", "read"], "Every read lies between the acknowledged and the attempted adds"),
            Self::GCounter => ("g-counter", &["add", "read"], "Final reads return the sum of the adds"),
            Self::PnCounter => ("pn-counter", &["add", "read"], "Final reads return the sum of the adds, which may be negative"),
            Self::Bank => ("bank", &["transfer", "read"], "Transfers keep the total of all accounts"),
            Self::Mutex => ("mutex", &["acquire", "release"], "A lock has one holder at a time"),
            Self::TotalQueue => ("total-queue", &["enqueue", "dequeue", "drain"], "What is enqueued is dequeued, in any order"),
            Self::Kafka => ("kafka", &["send", "poll", "txn", "assign", "subscribe", "crash"], "Logs lose, repeat and reorder no message"),
            Self::LongFork => ("long-fork", &["write", "read"], "All reads of a group of keys agree on the order of its writes"),
            Self::MultiRegister => ("multi-register", &["txn", "read", "write"], "Transactions on registers are linearizable; values may repeat"),
            Self::Echo => ("echo", &["echo"], "Every request gets its payload back"),
        };
        Words { name, operations, description }
    }

    fn names(self) -> impl Iterator<Item = &'static str> {
        std::iter::once(self.name()).chain(self.other_names().iter().copied())
    }
}

impl From<Model> for HistoryModel {
    fn from(model: Model) -> HistoryModel {
        match model {
            Model::Register => Self::Register,
            Model::CasRegister => Self::CasRegister,
            Model::Kv => Self::Kv,
            Model::Set => Self::Set,
            Model::Ids => Self::Ids,
        }
    }
}

impl fmt::Display for HistoryModel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl FromStr for HistoryModel {
    type Err = UnknownModel;

    fn from_str(name: &str) -> Result<HistoryModel, UnknownModel> {
        let mut all = Self::ALL.iter().copied();
        all.find(|model| model.names().any(|known| known == name))
            .ok_or_else(|| UnknownModel(name.to_owned()))
    }
}

impl fmt::Display for UnknownModel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let all = HistoryModel::ALL.iter();
        let names: Vec<&str> = all.clone().flat_map(|model| model.names()).collect();
        write!(f, "`{}` is no model", self.0.escape_debug())?;
        if let Some(name) = nearest(&self.0, &names) {
            write!(f, "; did you mean `{name}`?")?;
        } else {
            f.write_str(".")?;
        }
        let names: Vec<&str> = all.map(|model| model.name()).collect();
        write!(f, " The models are {}", names.join(", "))
    }
}

impl std::error::Error for UnknownModel {}
