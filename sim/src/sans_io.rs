//! Crates that are state machines already (sans IO), such as `raft` and `omnipaxos`.
//!
//! Such a crate takes messages, ticks and proposals, and returns messages to send, changes to store and committed entries. It runs here
//! as published, behind an adapter: a [`Process`](netsplit::Process) that contains the crate's node. Each step hands one input to the
//! crate, and puts the results into the [`Outbox`](netsplit::Outbox): writes and a flush first, then messages, then responses.
//!
//! The guide is `docs/how-to/crate-without-io.md` in the repository, and `sim/guests/omnipaxos/` is a whole adapter. Its dependencies,
//! its [`Mode`](netsplit::Mode) and its `main` are those of [your own protocol](crate#your-own-protocol).
