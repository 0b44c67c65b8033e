//! Anti-entropy: a slot's leader compares its registrations with session servers, and a follower with its leader.
//!
//! A leader sends each session server one digest of all its slots. If the digests differ, the two compare slot by slot: first
//! a digest of each service, then the registrations of the services that differ, in batches, until both sides hold the same.

mod follower_requests;
pub mod request;
pub mod respond;
