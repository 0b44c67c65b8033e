//! Links, streams and the name service: the effect of faults on a message is decided here.

pub(super) mod clog;
pub mod dns;
pub mod network;
mod stream_table;
pub mod streams;
