//! Rules for the messages on links.

use crate::random::Chance;

/// Probabilities of random packet faults.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct PacketFaults {
    /// Loss.
    pub loss: Chance,
    /// Duplication: the copy arrives one more latency after the original.
    pub duplicate: Chance,
    /// Duplication by a copy that arrives long after: its latency is multiplied by up to [`LATE_FACTOR`].
    pub late_duplicate: Chance,
    /// Reordering: the message is delayed by up to [`REORDER_FACTOR`] times the greatest latency, and later ones overtake
    /// it.
    pub reorder: Chance,
    /// Corruption: the receiver's checksum does not match, and it drops the message.
    pub corrupt: Chance,
}

/// Greatest delay of a reordered message, in units of the link's greatest latency.
pub const REORDER_FACTOR: u64 = 8;

/// Greatest factor for the latency of a late duplicate.
pub const LATE_FACTOR: u64 = 1 << 10;

impl PacketFaults {
    /// Combines two causes: the greater probability of each fault applies.
    pub(crate) fn and(self, other: PacketFaults) -> PacketFaults {
        PacketFaults {
            loss: self.loss.max(other.loss),
            duplicate: self.duplicate.max(other.duplicate),
            late_duplicate: self.late_duplicate.max(other.late_duplicate),
            reorder: self.reorder.max(other.reorder),
            corrupt: self.corrupt.max(other.corrupt),
        }
    }
}

/// Effect of a fault on messages.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LinkFault {
    /// Messages are lost.
    Drop,
    /// Messages are held, and all sent when the fault ends.
    Clog,
    /// Latencies are multiplied by this factor.
    Slow(u32),
    /// Random packet faults.
    PacketFaults(PacketFaults),
}

impl LinkFault {
    /// Whether the fault can affect a stream, which delivers no copies.
    pub(crate) fn affects_streams(self) -> bool {
        match self {
            LinkFault::PacketFaults(it) => [it.loss, it.reorder, it.corrupt] != [Chance(0); 3],
            LinkFault::Drop | LinkFault::Clog | LinkFault::Slow(_) => true,
        }
    }

    /// Whether the fault delays messages. After it ends, new messages may overtake the delayed ones.
    pub(crate) fn delays(self) -> bool {
        match self {
            LinkFault::Slow(_) => true,
            LinkFault::Drop | LinkFault::Clog | LinkFault::PacketFaults(_) => false,
        }
    }
}

/// Effect of a fault, with the messages that it applies to.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LinkRule {
    /// Slots of the senders; none for all.
    pub from: Option<Vec<usize>>,
    /// Slots of the receivers; none for all.
    pub to: Option<Vec<usize>>,
    /// Kind of message; none for all.
    pub kind: Option<usize>,
    /// Port of the connections and datagrams; none for all.
    pub port: Option<u16>,
    /// Effect.
    pub effect: LinkFault,
}

/// What rules know of a message.
#[derive(Clone, Copy)]
pub struct Packet {
    /// Its kind.
    pub kind: usize,
    /// The port to which it or its stream goes; 0 if it has none.
    pub port: u16,
}

impl From<usize> for Packet {
    fn from(kind: usize) -> Packet {
        Packet { kind, port: 0 }
    }
}

impl LinkRule {
    /// Whether it leaves some messages of its links alone.
    pub(crate) fn is_narrow(&self) -> bool {
        self.kind.is_some() || self.port.is_some()
    }

    #[inline]
    pub(crate) fn is_for(&self, from: usize, to: usize, Packet { kind, port }: Packet) -> bool {
        self.kind.is_none_or(|only| only == kind)
            && self.port.is_none_or(|only| only == port)
            && self.covers(from, to)
    }

    /// Whether it applies to any message of a link.
    #[inline]
    pub(crate) fn covers(&self, from: usize, to: usize) -> bool {
        let among = |slots: &Option<Vec<usize>>, slot| {
            slots
                .as_ref()
                .is_none_or(|slots| slots.binary_search(&slot).is_ok())
        };
        among(&self.from, from) && among(&self.to, to)
    }
}
