//! Replication protocols as pure state machines.
//!
//! This crate re-exports the protocols, each a package of its own, and the interface that they implement. No clock, randomness,
//! task, socket or file is reachable from here: `netsplit-sim` runs the protocols against a simulated network, clock and disk.
//!
//! A first key-value protocol needs only [`kv_protocol`]. The rest, in reading order:
//!
//! 1. [`process`]: the state machine of one node, with a complete small protocol as the example, and its [`outbox`];
//! 2. [`mode`]: a protocol as a system under test, with its workload, guarantees and fault model; [`sequential`]: a data type of
//!    one's own as a guarantee; [`custom_guarantee`]: a checker of one's own; [`generator`] and
//!    [`bench_profile`]: how scenarios are generated for it, and how it is benchmarked; [`replication`]: how its lag is measured;
//! 3. [`invariant`]: properties of the processes' state, ready-made for a [`replicated_log`]; [`injected_bug`]: deliberate defects
//!    that test the checkers, some of which repeat a [`real_bug`];
//! 4. [`time`], [`id`], [`lossy_queue`], [`kv`], [`recovery`], [`retrying_client`]: what protocols share; [`sorted`]: their ordered map and set;
//! 5. [`test_node`]: a harness for unit tests of one process;
//! 6. [`small_world`]: systems small enough for a model checker to visit every state;
#![cfg_attr(
    feature = "modes",
    doc = "7. [`register`]: a compare-and-set register over a quorum, for modes that need a little consensus;",
    doc = "   [`membership`]: sets of servers, and quorums while they change;",
    doc = "8. the modes, which the feature `modes` brings: [`raft`], [`ravel`], [`zone_sync`], [`sibling_quorum`],",
    doc = "   [`session_data`], [`sticky_session`], [`caspaxos`]."
)]
//!
//! 1 to 6 are the package `netsplit-interface`.

#[doc(inline)]
pub use netsplit_interface::*;

#[cfg(feature = "modes")]
#[doc(inline)]
pub use netsplit_caspaxos as caspaxos;
#[cfg(feature = "modes")]
#[doc(inline)]
pub use netsplit_common::{entry_log, membership, register};
#[cfg(feature = "modes")]
#[doc(inline)]
pub use netsplit_raft as raft;
#[cfg(feature = "modes")]
#[doc(inline)]
pub use netsplit_ravel as ravel;
#[cfg(feature = "modes")]
#[doc(inline)]
pub use netsplit_session_data as session_data;
#[cfg(feature = "modes")]
#[doc(inline)]
pub use netsplit_sibling_quorum as sibling_quorum;
#[cfg(feature = "modes")]
#[doc(inline)]
pub use netsplit_sticky_session as sticky_session;
#[cfg(feature = "modes")]
#[doc(inline)]
pub use netsplit_zone_sync as zone_sync;
