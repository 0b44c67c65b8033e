//! The names of the operations that a reader knows.

use crate::form::bare;

/// The names of all operations of all workloads. They tell a client from another process, such as a nemesis with a name of its own.
#[derive(Clone, Copy, Debug, Default)]
pub struct Vocabulary(pub &'static [&'static str]);

impl Vocabulary {
    /// The known name that `f` is in any letter case.
    pub(crate) fn find(self, f: &str) -> Option<&'static str> {
        let f = bare(f);
        let mut known = self.0.iter().copied();
        known.find(|known| known.eq_ignore_ascii_case(f))
    }

    pub(crate) fn knows(self, f: &str) -> bool {
        self.find(f).is_some()
    }

    /// The name of an operation as the workloads write it, whatever its letter case in the file.
    pub(crate) fn spelling(self, f: &str) -> &str {
        if matches!(f, "read" | "write" | "cas" | "get" | "put" | "txn" | "") {
            return f;
        }
        self.find(f).unwrap_or(bare(f))
    }
}
