//! The table `[options.test]`.

use serde::{Deserialize, Serialize};

use crate::values::Words;

/// The service of the compose file that runs a test suite, and which of its failures count.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Test {
    /// Its name, or an empty string for none. Default: the service that nothing depends on and that ends by itself.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) service: Option<String>,
    /// The command that runs the tests in a new container of that service, as `docker compose run` does. Default: the service's own.
    pub(crate) command: Words,
    /// The failures under faults that count: `wrong_answers`, `all` or `none`. A test that still fails after the faults always counts.
    pub(crate) counts: Counts,
    /// Patterns of failures that do not count under faults. They are tried on the name of the test and on its message.
    pub(crate) tolerated: Vec<String>,
    /// Patterns of failures that count under faults, whatever `counts` and `tolerated` say.
    pub(crate) convicting: Vec<String>,
    /// Whether faults also strike the connections of the tests.
    pub(crate) is_struck: bool,
}

/// The failures under faults that count.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Counts {
    #[default]
    WrongAnswers,
    All,
    None,
}
