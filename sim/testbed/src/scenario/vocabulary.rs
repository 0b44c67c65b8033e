//! Names that a scenario defines itself, where a mode has constants.

use netsplit::NodeClass;

use super::ModeInfo;

/// The classes, roles, events and commands of a system that a scenario describes.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Vocabulary {
    /// In place of [`Mode::SERVERS`](netsplit::Mode::SERVERS).
    pub servers: &'static [NodeClass],
    /// In place of [`Mode::ROLES`](netsplit::Mode::ROLES).
    pub roles: &'static [&'static str],
    /// In place of the kinds of its events.
    pub events: &'static [&'static str],
    /// In place of the names of its [`Mode::ACTIONS`](netsplit::Mode::ACTIONS), which are its last operations. They take servers of
    /// any class. Those that get no name are left out.
    pub commands: &'static [&'static str],
}

impl Vocabulary {
    /// The mode with these names.
    #[must_use]
    pub fn rename(&self, mut mode: ModeInfo) -> ModeInfo {
        (mode.facts.servers, mode.facts.roles) = (self.servers, self.roles);
        mode.events = self.events;
        let first = mode.operations.len().saturating_sub(mode.actions.len());
        mode.operations.truncate(first + self.commands.len());
        mode.actions.truncate(self.commands.len());
        let places = mode.operations[first..].iter_mut().zip(&mut mode.actions);
        for ((operation, action), name) in places.zip(self.commands) {
            (operation.name, action.name, action.class) = (name, name, None);
        }
        mode
    }
}
