//! Values that stand for no instance.

use std::fmt;

use netsplit::kv::Value;

/// First name of a marker. The workload counts the names of its values up from zero.
const FIRST_NAME: u64 = 1 << 63;

/// Entry of a list of registrations that is no instance. There are none with the default options.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Marker {
    /// With `self_preservation`: the client has withdrawn, by the change with this version, which is at least 1. The version makes
    /// each withdrawal a new value, of which data servers notify subscribers.
    Withdrawn(u64),
    /// With `live_instances_stay_listed`: the last entry of a response, under the id of the client process that has read. A history
    /// does not show otherwise that a client has restarted, or that it has not.
    Reader,
}

impl Marker {
    /// The marker that a value stands for, if any.
    pub(crate) fn of(value: Value) -> Option<Marker> {
        Some(match value.name.checked_sub(FIRST_NAME)? {
            0 => Marker::Reader,
            version => Marker::Withdrawn(version),
        })
    }

    /// The value that stands for it.
    pub(crate) fn value(self) -> Value {
        let name = match self {
            Marker::Reader => FIRST_NAME,
            Marker::Withdrawn(version) => FIRST_NAME + version,
        };
        Value { name, bytes: 0 }
    }
}

/// Text of a value or a marker in traces.
pub(crate) struct ValueText(pub(crate) Value);

impl fmt::Display for ValueText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match Marker::of(self.0) {
            None => self.0.fmt(f),
            Some(Marker::Withdrawn(_)) => f.write_str("withdrawn"),
            Some(Marker::Reader) => f.write_str("reader"),
        }
    }
}
