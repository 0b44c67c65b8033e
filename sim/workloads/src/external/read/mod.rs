//! From a file to its operations.
//!
//! `input` and `file` decode a file, and `edn` parses it into the values of `form`. `events` reads events, and `pairing` pairs each
//! invocation with its completion, in the order of `timestamp` if need be. `porcupine` and `etcd` read operations, and `revocation`
//! resolves the leases of etcd. `reader` chooses among them, and returns a `history`; `stream` hands over one operation at a time.

pub(super) mod edn;
mod etcd;
pub(super) mod events;
pub(super) mod file;
mod form;
pub(super) mod history;
pub(super) mod input;
pub(super) mod pairing;
mod porcupine;
pub(super) mod reader;
mod revocation;
pub(super) mod stream;
mod timestamp;
