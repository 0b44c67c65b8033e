//! A registry with a million publishers, without the simulator.

pub(crate) mod anti_entropy;
pub(crate) mod publish;

use netsplit::kv::Key;
use netsplit::{Incarnation, NodeId};
use netsplit_session_data::ids::{DATA, ProcessId, RegisterId, SESSION, SlotId};

/// Number of slots.
pub(crate) const SLOTS: u32 = 256;
/// Number of services: 100 in each slot.
pub(crate) const SERVICES: u32 = 100 * SLOTS;
/// Number of session servers.
pub(crate) const SESSIONS: u32 = 10;

/// The only data server.
pub(crate) const DATA_SERVER: NodeId = NodeId::new(DATA, 1);

/// Process of a session server in its first incarnation.
pub(crate) fn session(number: u32) -> ProcessId {
    ProcessId {
        node: NodeId::new(SESSION, number + 1),
        incarnation: Incarnation(0),
    }
}

/// Registration of a client. Consecutive clients register under consecutive services.
pub(crate) fn register(client: u32) -> RegisterId {
    RegisterId {
        service: Key(client % SERVICES),
        client: NodeId::client(client + 1),
        incarnation: Incarnation(0),
    }
}

/// Session server of a client. The clients of a service are spread over all session servers.
pub(crate) fn owner(client: u32) -> u32 {
    client / SERVICES % SESSIONS
}

/// Slot of a registration.
pub(crate) fn slot(id: RegisterId) -> SlotId {
    SlotId::of(id.service, SLOTS)
}
