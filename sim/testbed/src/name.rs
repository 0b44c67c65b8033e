//! Names that are constants of a mode, or that a scenario defines.

use std::borrow::Cow;
use std::ops::RangeInclusive;

use netsplit::{NodeClass, NodeId};

/// Name of a class, a role, an event or an operation. The copy of a constant costs nothing.
pub type Name = Cow<'static, str>;

/// Constants as names.
pub(crate) fn names(constants: &[&'static str]) -> Vec<Name> {
    constants.iter().copied().map(Name::Borrowed).collect()
}

/// Names as texts.
pub(crate) fn texts(names: &[Name]) -> Vec<&str> {
    names.iter().map(|name| &**name).collect()
}

/// A [`NodeClass`] that owns its name.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Class {
    /// Name in scenario files.
    pub name: Name,
    /// First letter of the names of its servers.
    pub letter: char,
    /// Numbers of servers that it can have.
    pub number: RangeInclusive<u32>,
    /// Its servers, if they have names of their own.
    pub named: Vec<NodeId>,
    /// What operators can do to its servers.
    pub operable: Operable,
}

/// What a class of real servers offers to operators.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Operable {
    /// Names of the signals that generated faults send.
    pub signals: Vec<String>,
    /// Names of the commands that can run on its machines.
    pub commands: Vec<String>,
    /// Its versions, the oldest first.
    pub versions: Vec<String>,
    /// Patterns of the files that generated faults damage; none for all.
    pub damaged_files: Vec<String>,
    /// What sweeps do to one of its servers, in this order: commands of clients, [`CYCLE_FAULTS`] and [`CYCLE_START`].
    pub cycle: Vec<String>,
}

/// The faults that a cycle can have.
pub const CYCLE_FAULTS: [&str; 3] = ["crash", "stop", "wipe"];
/// In a cycle, the server stays down from such a fault until this word.
pub const CYCLE_START: &str = "start";

/// The event with which a command of a cycle succeeds.
pub fn success_of(command: &str) -> String {
    format!("{command} succeeds")
}

impl Class {
    pub(crate) fn all(classes: &[NodeClass]) -> Vec<Class> {
        let owned = |class: &NodeClass| Class {
            name: class.name.into(),
            letter: class.letter,
            number: class.number.clone(),
            named: Vec::new(),
            operable: Operable::default(),
        };
        classes.iter().map(owned).collect()
    }

    /// Names of so many servers.
    pub(crate) fn names(&self, number: u32) -> impl Iterator<Item = NodeId> + use<> {
        let (letter, mut named) = (self.letter, self.named.clone().into_iter());
        (1..=number).map(move |number| named.next().unwrap_or_else(|| NodeId::new(letter, number)))
    }
}
