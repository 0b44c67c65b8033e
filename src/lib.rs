//! Replication protocols as pure state machines.
//!
//! This crate has the interface that a protocol implements, and the protocols that ship. No clock, randomness,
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
//! 4. [`time`], [`id`], [`lossy_queue`], [`kv`], [`recovery`], [`retrying_client`]: what protocols share; [`sorted`]: their ordered map, set and sorts;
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
//! Of a mode this crate has the marker type, its options, requests and responses. Its design and its other types are in a package of
//! its own, such as `netsplit-raft`, which can change with any release.

#[doc(inline)]
pub use netsplit_interface::*;

#[cfg(feature = "modes")]
#[doc(inline)]
pub use netsplit_common::{membership, register};

/// CASPaxos: a linearizable key-value store with one compare-and-set quorum register for each key, and no leader.
#[cfg(feature = "modes")]
pub mod caspaxos {
    #[doc(inline)]
    pub use netsplit_caspaxos::{CasPaxos, Options, Request, Response};
}

/// Raft: a replicated log with one leader per term, and a linearizable key-value store on top of it.
#[cfg(feature = "modes")]
pub mod raft {
    #[doc(inline)]
    pub use netsplit_raft::{Options, Raft, Request, Response};
}

/// Ravel: sharded multi-Raft.
#[cfg(feature = "modes")]
pub mod ravel {
    #[doc(inline)]
    pub use netsplit_ravel::{Options, Ravel, Request, Response};
}

/// SOFARegistry, a service registry, hardened: session servers and data servers stay consistent by anti-entropy.
#[cfg(feature = "modes")]
pub mod session_data {
    #[doc(inline)]
    pub use netsplit_session_data::{Options, Request, Response, SessionData};
}

/// Sibling quorum: primary-backup replication with a quorum of backups, and failover by location controllers.
#[cfg(feature = "modes")]
pub mod sibling_quorum {
    #[doc(inline)]
    pub use netsplit_sibling_quorum::{Options, Request, Response, SiblingQuorum};
}

/// Sticky load balancing in front of a master/replica database.
#[cfg(feature = "modes")]
pub mod sticky_session {
    #[doc(inline)]
    pub use netsplit_sticky_session::{Options, Request, Response, StickySession};
}

/// Zone synchronisation of NGINX Plus: a mesh of nodes that gossip last-writer-wins records.
#[cfg(feature = "modes")]
pub mod zone_sync {
    #[doc(inline)]
    pub use netsplit_zone_sync::{Options, Request, Response, ZoneSync};
}
