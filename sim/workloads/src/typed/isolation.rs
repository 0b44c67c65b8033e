//! Isolation levels, as code and options name them.

use std::fmt;
use std::str::FromStr;

use netsplit_checkers::transactions::Options;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A consistency model of transactions, under Elle's name. The default is strict serializability.
///
/// The usual ones are constants. [`FromStr`] takes all that `netsplit check --consistency-models` does, and so does an option of this
/// type:
///
/// ```
/// use netsplit_workloads::typed::transactions::Isolation;
///
/// assert_eq!("snapshot-isolation".parse(), Ok(Isolation::SNAPSHOT_ISOLATION));
/// assert!("snapshot".parse::<Isolation>().is_err_and(|it| it.contains("snapshot-isolation")));
/// ```
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Isolation(&'static str);

impl Isolation {
    /// Writes of transactions do not interleave.
    pub const READ_UNCOMMITTED: Isolation = Isolation("read-uncommitted");
    /// Also, reads show only the final writes of committed transactions.
    pub const READ_COMMITTED: Isolation = Isolation("read-committed");
    /// Adya's repeatable read. Without predicates it forbids all that serializability does among dependencies.
    pub const REPEATABLE_READ: Isolation = Isolation("repeatable-read");
    /// Each transaction reads from a snapshot, and no update is lost. Write skew is allowed.
    pub const SNAPSHOT_ISOLATION: Isolation = Isolation("snapshot-isolation");
    /// Transactions appear to run one at a time, in any order.
    pub const SERIALIZABLE: Isolation = Isolation("serializable");
    /// Also, that order agrees with real time.
    pub const STRICT_SERIALIZABLE: Isolation = Isolation("strict-serializable");

    /// Options of the checker.
    pub(super) fn options(self) -> Options {
        let options = Options::default().with_models([self.0]);
        options.expect("an `Isolation` is a constant, or has been parsed")
    }
}

impl Default for Isolation {
    fn default() -> Isolation {
        Isolation::STRICT_SERIALIZABLE
    }
}

impl FromStr for Isolation {
    type Err = String;

    fn from_str(name: &str) -> Result<Isolation, String> {
        let options = Options::default().with_models([name])?;
        Ok((options.models().first()).map_or_else(Isolation::default, |name| Isolation(name)))
    }
}

impl fmt::Display for Isolation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0)
    }
}

impl Serialize for Isolation {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.0)
    }
}

impl<'de> Deserialize<'de> for Isolation {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Isolation, D::Error> {
        let name = String::deserialize(deserializer)?;
        name.parse().map_err(serde::de::Error::custom)
    }
}
