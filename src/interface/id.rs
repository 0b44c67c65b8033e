//! Ids of nodes, operations, flushes, streams and incarnations.

mod name_table;

use std::fmt;
use std::hash::{Hash, Hasher};
use std::str::FromStr;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A node: a letter for its class and a number from 1, printed `n3` or `c1`.
///
/// Ordered by letter, then number. Four bytes, so that messages can carry it for free.
///
/// A container is printed by the [name](NodeId::named) of its service instead. The id itself has that name, so every text of every
/// thread has it, and none is rewritten.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct NodeId(u32);

/// The bit of an id that has a name. Below it are eight bits of the number, and then the index of the name.
const NAMED: u32 = 1 << 23;
const NAME_BITS: u32 = 15;

impl NodeId {
    /// Largest number of a node.
    pub const MAX_NUMBER: u32 = NAMED - 1;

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

    /// Node `number` of a class whose nodes all have names, and whose letter may be any ASCII character. It equals only an id with
    /// the same name. Its order, its hash and its code do not depend on the name.
    ///
    /// Returns `None` if the number is not from 1 to 255, or if this process has given 32,768 different names.
    #[doc(hidden)]
    pub fn named(letter: char, number: u32, name: &str) -> Option<NodeId> {
        if !letter.is_ascii() || !(1..NAMED >> NAME_BITS).contains(&number) {
            return None;
        }
        let index = name_table::index(name, 1 << NAME_BITS)?;
        Some(NodeId(
            (letter as u32) << 24 | NAMED | number << NAME_BITS | index,
        ))
    }

    /// Its name, if it is printed by one.
    #[doc(hidden)]
    pub fn name(self) -> Option<&'static str> {
        (self.0 & NAMED != 0).then(|| name_table::name(self.0 % (1 << NAME_BITS)))
    }

    /// Whether a text stands for this node: its name, or its letter and number.
    #[doc(hidden)]
    pub fn is_called(self, text: &str) -> bool {
        let has_code = |id: NodeId| id.code() == self.code();
        self.name() == Some(text) || text.parse().is_ok_and(has_code)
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
        let rest = self.0 & NodeId::MAX_NUMBER;
        match self.0 & NAMED {
            0 => rest,
            _ => rest >> NAME_BITS,
        }
    }

    /// Letter and number in one integer.
    #[inline]
    pub const fn code(self) -> u32 {
        self.0 & 0xff << 24 | self.number()
    }

    /// Node of that code; `None` if no node can have it.
    #[inline]
    pub fn from_code(code: u32) -> Option<NodeId> {
        let node = NodeId(code);
        (code & NAMED == 0 && node.letter().is_ascii_lowercase() && node.number() > 0)
            .then_some(node)
    }

    /// Whether it is a client.
    #[inline]
    pub const fn is_client(self) -> bool {
        self.letter() == 'c'
    }
}

/// The index of a name depends on what else the process has read, so no digest may see it.
impl Hash for NodeId {
    #[inline]
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u32(self.code());
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.name() {
            Some(name) => f.pad(name),
            None => f.pad(&format!("{}{}", self.letter(), self.number())),
        }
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
    fn name_changes_what_is_printed_and_neither_order_nor_hash() {
        struct Bytes(Vec<u8>);
        impl Hasher for Bytes {
            fn write(&mut self, bytes: &[u8]) {
                self.0.extend(bytes);
            }
            fn finish(&self) -> u64 {
                0
            }
        }
        let hashed = |id: NodeId| {
            let mut bytes = Bytes(Vec::new());
            id.hash(&mut bytes);
            bytes.0
        };
        let last = NodeId::named('s', 255, "api").unwrap();
        let first = NodeId::named('s', 1, "cache").unwrap();
        assert_eq!(format!("{first:<6}{last:?}"), "cache api");
        assert!(NodeId::client(9) < first && first < last && last < NodeId::new('t', 1));
        assert_eq!(hashed(last), hashed(NodeId::new('s', 255)));
        assert_eq!(NodeId::named('s', 1, "cache"), Some(first));
        assert!(first.is_called("s1") && first.is_called("cache") && !first.is_called("s2"));
        assert!(!first.is_client());
        assert_eq!(NodeId::named('s', 256, "api"), None);
    }

    #[test]
    fn what_is_printed_is_read_and_nothing_else() {
        for name in ["n1", "c12", "d8388607"] {
            assert_eq!(name.parse::<NodeId>().unwrap().to_string(), name);
        }
        for wrong in ["", "n", "n0", "n01", "n+1", "N1", "1", "n8388608", "n1 "] {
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
