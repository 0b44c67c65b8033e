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
}

impl Class {
    pub(crate) fn all(classes: &[NodeClass]) -> Vec<Class> {
        let owned = |class: &NodeClass| Class {
            name: class.name.into(),
            letter: class.letter,
            number: class.number.clone(),
        };
        classes.iter().map(owned).collect()
    }

    /// Names of so many servers.
    pub(crate) fn names(&self, number: u32) -> impl Iterator<Item = NodeId> + use<> {
        let letter = self.letter;
        (1..=number).map(move |number| NodeId::new(letter, number))
    }
}
