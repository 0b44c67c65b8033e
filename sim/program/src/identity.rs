//! The table `[options.identity]`.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::text::joined;

/// What must be the same for a seed to take the same course.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Identity {
    /// Hash of the program.
    pub(crate) binary: String,
    /// Its runtime or interpreter.
    pub(crate) runtime: String,
    /// Model and features of the processor.
    pub(crate) processor: String,
    /// Hashes of the variables and the mounted files of a compose file.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) inputs: BTreeMap<String, String>,
}

impl Identity {
    /// Its keys and values.
    pub(crate) fn parts(&self) -> [(&'static str, &str); 3] {
        [
            ("binary", &self.binary),
            ("runtime", &self.runtime),
            ("processor", &self.processor),
        ]
    }
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = self.parts().map(|(key, value)| format!("{key} {value}"));
        f.write_str(&joined(parts, ", "))
    }
}
