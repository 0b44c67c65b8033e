//! Test harnesses in the form that Antithesis defines: `assertions` in any guest, and the test `commands` that a `composer` runs.

pub(crate) mod assertions;
pub(crate) mod commands;
pub(crate) mod composer;
pub(crate) mod selection;
