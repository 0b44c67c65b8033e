//! Ids of nodes, operations, flushes, streams and incarnations.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A node: a letter for its class and a number from 1, printed `n3` or `c1`.
///
/// Ordered by letter, then number. Four bytes, so that messages can carry it for free.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeId(u32);

impl NodeId {
    /// Largest number of a node.
    pub const MAX_NUMBER: u32 = (1 << 24) - 1;

    /// Node `number` (from 1) of the class `letter` (a lower-case ASCII letter).
    ///
    /// # Panics
    /// If the letter is not in `a..=z` or the number is zero or over [`NodeId::MAX_NUMBER`].
    pub const fn new(letter: char, number: u32) -> NodeId {
        assert!(
            letter.is_ascii_lowercase(),
            "a class of nodes is named by a letter from a to z"
        );
        assert!(
            number > 0 && number <= NodeId::MAX_NUMBER,
            "nodes are numbered from 1"
        );
        NodeId((letter as u32) << 24 | number)
    }

    /// The node before this one in its class, for a mode that numbers its servers [from 0](crate::Extras::numbers_from_zero). `n0` stays.
    #[must_use]
    pub const fn previous(self) -> NodeId {
        NodeId(self.0 - (self.number() > 0) as u32)
    }

    /// Server `number`, printed `n3`.
    #[inline]
    pub const fn server(number: u32) -> NodeId {
        NodeId::new('n', number)
    }

    /// Client `number`, printed `c3`.
    #[inline]
    pub const fn client(number: u32) -> NodeId {
        NodeId::new('c', number)
    }

    /// Letter of its class.
    #[inline]
    pub const fn letter(self) -> char {
        (self.0 >> 24) as u8 as char
    }

    /// Number within its class, from 1.
    #[inline]
    pub const fn number(self) -> u32 {
        self.0 & NodeId::MAX_NUMBER
    }

    /// Letter and number in one integer.
    #[inline]
    pub const fn code(self) -> u32 {
        self.0
    }

    /// Node of that code; `None` if no node can have it.
    #[inline]
    pub fn from_code(code: u32) -> Option<NodeId> {
        let node = NodeId(code);
        (node.letter().is_ascii_lowercase() && node.number() > 0).then_some(node)
    }

    /// Whether it is a client.
    #[inline]
    pub const fn is_client(self) -> bool {
        self.letter() == 'c'
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&format!("{}{}", self.letter(), self.number()))
    }
}

impl fmt::Debug for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Error for a text that names no node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BadNodeId;

impl fmt::Display for BadNodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a node is named by a letter and a number from 1, such as n3")
    }
}

impl std::error::Error for BadNodeId {}

/// Parses the printed form: `n3`.
impl FromStr for NodeId {
    type Err = BadNodeId;

    fn from_str(text: &str) -> Result<NodeId, BadNodeId> {
        let mut rest = text.chars();
        let letter = rest.next().filter(char::is_ascii_lowercase);
        let digits = rest.as_str();
        let plain = digits.bytes().all(|digit| digit.is_ascii_digit()) && !digits.starts_with('0');
        let number = digits
            .parse()
            .ok()
            .filter(|number| plain && (1..=NodeId::MAX_NUMBER).contains(number));
        match (letter, number) {
            (Some(letter), Some(number)) => Ok(NodeId::new(letter, number)),
            _ => Err(BadNodeId),
        }
    }
}

impl Serialize for NodeId {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for NodeId {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}

/// An operation of a client, from invocation to response, printed `#7`. Unique in a run; those of one client grow.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct OpId(pub u32);

impl fmt::Display for OpId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{}", self.0)
    }
}

/// A flush, numbered upwards within one node: a later one covers all earlier ones.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct FlushId(pub u64);

/// A stream between two processes, printed by its opener and number: `n1/3`. Unique in a run. Ordered by opener, then by the
/// order in which it opened them.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct StreamId {
    /// Node that opened it.
    pub opener: NodeId,
    /// Number among the opener's streams, from 1; it goes on counting over restarts.
    pub number: u32,
    /// Node that it was opened to.
    pub to: NodeId,
}

impl StreamId {
    /// Node at the other end.
    ///
    /// # Panics
    /// If `me` is at neither.
    pub fn other(self, me: NodeId) -> NodeId {
        if me == self.opener {
            return self.to;
        }
        assert_eq!(
            me, self.to,
            "{self} leads from {} to {}",
            self.opener, self.to
        );
        self.opener
    }
}

/// Source of a node's stream ids.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct StreamIds {
    node: NodeId,
    opened: u32,
}

impl StreamIds {
    /// A source that has issued none.
    #[inline]
    pub const fn new(node: NodeId) -> StreamIds {
        StreamIds { node, opened: 0 }
    }

    /// Id of the next stream, to that node.
    pub fn open(&mut self, to: NodeId) -> StreamId {
        self.opened += 1;
        StreamId {
            opener: self.node,
            number: self.opened,
            to,
        }
    }
}

impl fmt::Display for StreamId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.opener, self.number)
    }
}

/// Number of times that a process has been restarted, from 0. A restarted client is a new session.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
pub struct Incarnation(pub u32);

/// One incarnation of a node, printed `s2.1`. A restarted node is another process: it has lost its memory.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct ProcessId {
    /// The node.
    pub node: NodeId,
    /// Its incarnation.
    pub incarnation: Incarnation,
}

impl fmt::Display for ProcessId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.node, self.incarnation.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_printed_by_class_and_number() {
        assert_eq!(NodeId::server(3).to_string(), "n3");
        assert_eq!(NodeId::client(12).to_string(), "c12");
        assert!(NodeId::client(1).is_client());
        assert!(!NodeId::server(1).is_client());
    }

    #[test]
    fn what_is_printed_is_read_and_nothing_else() {
        for name in ["n1", "c12", "d16777215"] {
            assert_eq!(name.parse::<NodeId>().unwrap().to_string(), name);
        }
        for wrong in ["", "n", "n0", "n01", "n+1", "N1", "1", "n16777216", "n1 "] {
            assert_eq!(wrong.parse::<NodeId>(), Err(BadNodeId), "{wrong}");
        }
    }

    #[test]
    fn a_stream_is_printed_by_who_opened_it_and_leads_from_each_end_to_the_other() {
        let [one, two, three] = [1, 2, 3].map(NodeId::server);
        let mut opener = StreamIds::new(one);
        let streams = [two, three].map(|to| opener.open(to));
        assert_eq!(streams.map(|stream| stream.to_string()), ["n1/1", "n1/2"]);
        assert_eq!(
            (streams[1].other(one), streams[1].other(three)),
            (three, one)
        );
        assert!(std::panic::catch_unwind(|| streams[1].other(two)).is_err());
    }

    #[test]
    fn the_last_number_fits_and_the_next_is_refused() {
        assert_eq!(
            NodeId::new('d', NodeId::MAX_NUMBER).number(),
            NodeId::MAX_NUMBER
        );
        assert!(std::panic::catch_unwind(|| NodeId::new('d', NodeId::MAX_NUMBER + 1)).is_err());
    }
}
