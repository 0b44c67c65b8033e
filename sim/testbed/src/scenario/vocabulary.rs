//! Names that a scenario defines itself, where a mode has constants.

use netsplit::OpKind;

use super::mode_info::ActionInfo;
use super::{Class, ModeInfo, Name, OperationInfo, Services};

/// The classes, roles, events and operations of a system that a scenario describes. It has at most 256 operations and commands.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Vocabulary {
    /// In place of [`Mode::SERVERS`](netsplit::Mode::SERVERS), unless it is empty.
    pub servers: Vec<Class>,
    /// The services of its compose file.
    pub services: Services,
    /// In place of [`Mode::ROLES`](netsplit::Mode::ROLES). [`Scenario::role`](super::Scenario::role) says which one a server has.
    pub roles: Vec<Name>,
    /// In place of [`Extras::queues`](netsplit::Extras::queues).
    pub queues: Vec<&'static str>,
    /// In place of the kinds of its events.
    pub events: Vec<Name>,
    /// In place of [`Mode::OPERATIONS`](netsplit::Mode::OPERATIONS), unless it is empty. Those that only read are the final reads.
    /// [`Scenario::request`](super::Scenario::request) makes their requests.
    pub operations: Vec<OperationInfo>,
    /// Operations of an operator, for servers of any class. They follow the others, and get their requests in the same way.
    pub commands: Vec<Name>,
    /// Whether some servers only drive the others. The target `clients` has them.
    pub has_drivers: bool,
    /// Whether the clients obey the [`abandonment`](super::Invocation::abandonment) of an operation.
    pub clients_abandon: bool,
}

impl Vocabulary {
    /// A mode with these names.
    pub fn apply(&self, mut mode: ModeInfo) -> ModeInfo {
        if !self.servers.is_empty() {
            mode.facts.servers.clone_from(&self.servers);
        }
        mode.vocabulary = Some(self.clone());
        mode.facts.services.clone_from(&self.services);
        mode.facts.has_drivers = self.has_drivers;
        mode.facts.clients_abandon = self.clients_abandon;
        mode.facts.queues.clone_from(&self.queues);
        mode.facts.roles.clone_from(&self.roles);
        mode.events.clone_from(&self.events);
        if !self.operations.is_empty() {
            mode.operations.clone_from(&self.operations);
        }
        for name in &self.commands {
            mode.operations.push(OperationInfo {
                name: name.clone(),
                about: "a command of the scenario",
                does: OpKind::Admin,
            });
            mode.actions.push(ActionInfo {
                name: name.clone(),
                class: None,
                takes_several: true,
                takes_key: false,
            });
        }
        mode
    }
}
