//! Identifiers of processes, calls, registrations and slots, and the orders that decide which of two states is newer.

use std::fmt;

use netsplit::kv::Key;
use netsplit::{Incarnation, NodeId, Time};

pub use netsplit::id::ProcessId;

/// Letter in the names of session servers.
pub const SESSION: char = 's';
/// Letter in the names of data servers.
pub const DATA: char = 'd';
/// Letter in the names of meta servers.
pub const META: char = 'm';

/// Id of a call, chosen by its caller. It is unique over all incarnations of a server.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct CallId(pub u64);

/// Id of a client's registration under a service. Ordered by service first, so that a service's registrations are adjacent.
///
/// The real system generates a UUID for each. Here a client has at most one registration under a service, and a restarted
/// client is a new one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct RegisterId {
    /// The service (SOFARegistry's `dataInfoId`).
    pub service: Key,
    /// The client.
    pub client: NodeId,
    /// Incarnation of the client.
    pub incarnation: Incarnation,
}

impl RegisterId {
    /// Lower bound of all ids under a service.
    pub fn first(service: Key) -> RegisterId {
        RegisterId {
            service,
            client: NodeId::new('a', 1),
            incarnation: Incarnation(0),
        }
    }
}

impl fmt::Display for RegisterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} of {}.{}",
            self.service, self.client, self.incarnation.0
        )
    }
}

/// Logical timestamp of a registration's state (SOFARegistry's `RegisterVersion`), compared field by field.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Stamp {
    /// Number of changes that the client made. A repetition after a reconnect does not count.
    pub version: u64,
    /// Number of the client's connection that the state came over. A later connection wins over any clock. 0 where only the
    /// session servers' clocks decide, as in the real system.
    pub connection: u32,
    /// Wall clock of the session server when it accepted the state, in nanoseconds.
    pub time: u64,
}

impl Stamp {
    /// Stamp of a tombstone for this state: newer than the state, older than any later registration.
    pub fn tombstone(self) -> Stamp {
        Stamp {
            time: self.time.saturating_add(1),
            ..self
        }
    }
}

impl fmt::Display for Stamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let time = Time::from_nanos(self.time);
        write!(f, "v{}/{} at {time}", self.version, self.connection)
    }
}

/// Unique number that a meta leader gives to slot tables, lists of servers and slot leaders.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Epoch {
    /// Term of the meta leader.
    pub term: u32,
    /// Sequence number within the term.
    pub count: u32,
}

impl fmt::Display for Epoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.term, self.count)
    }
}

/// Version of a service's content at a data server. It grows whenever the content visible to subscribers changes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Version {
    /// Epoch of the slot's leader. Zero where only clocks decide, as in the real system.
    pub leader_epoch: Epoch,
    /// Incarnation of the leader.
    pub incarnation: Incarnation,
    /// Sequence number within the incarnation; or the leader's wall clock combined with a counter.
    pub count: u64,
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}/{}/{}",
            self.leader_epoch, self.incarnation.0, self.count
        )
    }
}

/// Partition of the services, led by one data server at a time.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct SlotId(pub u32);

impl SlotId {
    /// Slot of a service: CRC-32C of its name modulo the number of slots, as in the real system.
    pub fn of(service: Key, slots: u32) -> SlotId {
        SlotId(crc32c(service.0) % slots)
    }
}

impl fmt::Display for SlotId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "slot {}", self.0)
    }
}

/// CRC-32C (Castagnoli) of each byte.
const BYTES: [u32; 256] = {
    let mut bytes = [0; 256];
    let mut byte = 0;
    while byte < 256 {
        let mut rest = byte as u32;
        let mut bit = 0;
        while bit < 8 {
            let low = rest & 1;
            rest = (rest >> 1) ^ (0x82F6_3B78 * low);
            bit += 1;
        }
        bytes[byte] = rest;
        byte += 1;
    }
    bytes
};

/// CRC-32C of the four bytes of a number, least significant first.
fn crc32c(number: u32) -> u32 {
    let next = |rest: u32, byte: u8| BYTES[usize::from(rest as u8 ^ byte)] ^ (rest >> 8);
    !number.to_le_bytes().into_iter().fold(!0, next)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slot_is_crc32c_of_service_modulo_slots() {
        // RFC 3720, B.4: 32 bytes of zeros are 0x8A9136AA; of four zeros it is 0x48674BC7.
        assert_eq!(crc32c(0), 0x4867_4BC7);
        assert_eq!(SlotId::of(Key(0), 256), SlotId(0xC7));
    }

    #[test]
    fn stamp_orders_by_version_then_connection_then_clock() {
        let stamp = |version, connection, time| Stamp {
            version,
            connection,
            time,
        };
        assert!(stamp(2, 0, 0) > stamp(1, 9, 9));
        assert!(stamp(1, 2, 0) > stamp(1, 1, 9));
        assert!(stamp(1, 1, 5).tombstone() > stamp(1, 1, 5));
        assert!(stamp(1, 2, 0) > stamp(1, 1, 9).tombstone());
    }
}
