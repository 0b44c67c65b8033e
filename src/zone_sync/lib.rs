//! Zone synchronisation of NGINX Plus: a mesh of nodes that gossip last-writer-wins records.
//!
//! A node handles each request in its own memory and responds at once. At each interval it sends the changes of its logs to
//! every other node, over a stream that it opened. When a stream opens, the two nodes compare all their records by digests:
//!
//! ```text
//!  c1               n1                  n2                  n3
//!  |--- put ------->|                   |                   |
//!  |<-- written ----| log               |                   |
//!  |                |   ... at the next interval ...        |
//!  |                |==== live frame ==>| merges if newer   |
//!  |                |==== live frame ===+==================>| merges if newer
//!  :                :                   :                   :
//!  |                |                   |    n3 restarts:   |
//!  |                |==== digests ======+==================>| compares
//!  |                |<=== want =========+===================|
//!  |                |==== snapshot =====+==================>| merges if newer
//! ```
//!
//! Three functional modules have a zone each: key-value pairs, with a state file; sticky sessions, whose TTL each use
//! renews; request limits. A module writes records into its zone, and replication is the same for all.
//!
//! # Guarantees
//!
//! - No node waits for another.
//! - Without a fault, a write reaches every node after one interval and one message.
//! - Nodes that are connected, directly or through others, converge after any loss, crash, restart or clock error. Some repairs
//!   need `anti_entropy_interval`, such as the last writes of a node that is no longer listed.
//! - Of the acknowledged writes of a key the newest wins. The hybrid clock of a node is never behind a stamp that the node
//!   has stored.
//! - A deleted key stays deleted, and an expired record is not returned, up to the difference between clocks.
//! - An acknowledged write survives lost messages and streams, or the graceful shutdown of a connected node.
//! - A request limit holds, except for the admissions that nodes cannot have received from each other yet, and those
//!   that a restarted node made before its snapshot ([`rate_limit`]).
//! - No request is refused while the level of one replication delay ago, with all admissions since, is at most `burst`, whichever
//!   nodes restart.
//! - Each node with lasting load admits at least half of its even share of a limit, however much the other nodes are asked for.
//! - A sticky session keeps its server while it is used. A planned restart of a connected node moves nobody, and a crash at
//!   most the sessions that the node had not sent yet ([`session_sync`]).
//!
//! # Not guaranteed
//!
//! - A read can miss the last write for as long as replication takes. A client can repeat it until the record arrives
//!   (`find`).
//! - A crash loses the writes that the node had neither sent nor flushed. A node that quits waits for no confirmation: if its
//!   last frames are lost, their writes survive only in its state file.
//! - A write waits behind up to one window of a scan. If a link needs more than 500 ms to carry the window of a stream, the write can
//!   miss the bound of `read_your_writes` (`weakness/zone_sync/write_waits_behind_a_scan`). If it needs about `timeout`, streams
//!   reconnect without end, and nodes do not converge. With the defaults that happens at 64 kbit/s; a smaller window prevents it.
//! - An older record can return after a newer one with a shorter lifetime has expired.
//! - While stamps are ahead of its clock, a restarted node can take an old level of a limit for the present one.
//! - There is no order between keys, and of two concurrent writes of a key only one survives.
//! - Two nodes that see a new session within one replication delay, or during a partition, can both create it. Then the
//!   newer one wins, and one user moves.
//! - A client that gets no response asks another node, so a request under a limit can count twice, and a user of a crashed
//!   node waits for a timeout. No response time is guaranteed during a fault.
//! - A limit is not divided among the clients of a key: one of them can use it up, and the others at its node are refused.
//!   Nor is it divided in proportion to the load: what the shares of the nodes leave over can go to one of them.
//! - Nothing is guaranteed for keys beyond a zone's capacity, for records that are larger than a buffer or than half a
//!   stream's window, and between nodes with different configurations.
//!
//! Each mechanism that the real system lacks is an option ([`options`]). With all of them off, this is the documented
//! behaviour of the real system, except for limits, whose merge is not documented ([`rate_limit`]). The scenarios under
//! `scenarios/weakness/zone_sync/` show the resulting errors. [`invariants`] lists the invariants.
//!
//! # Source
//!
//! The NGINX Plus admin guide, "zone_sync details", section "Data flow", and the references of
//! `ngx_stream_zone_sync_module`, `ngx_http_keyval_module` and `ngx_http_limit_req_module`. Choices where they say nothing
//! are documented in the code: equal times ([`record::newer`]), the unit of stamps ([`hybrid_clock`]), idle connections and
//! free buffers ([`options::Options::refill`]), the TTL of received records ([`options::Options::ttl_from_stamp`]), the
//! merge of limits ([`rate_limit`]).
//!
//! # Modules
//!
//! In reading order:
//!
//! 1. messages: [`message`], [`request`], [`record`], [`frame`] with [`encode`] and [`decode`](mod@decode), [`events`];
//! 2. a zone: [`zone`] with `record_table`, `key_index`, `sparse_index`, `change_log`, `expiry_queue` and `range_digest`;
//!    [`hybrid_clock`]; [`storage`];
//! 3. modules: [`module`], [`rate_limit`] with `fair_share`;
//! 4. a node: [`node`], [`peer`], `connections`, `replicate`, [`anti_entropy`], `liveness`, `discovery`,
//!    [`session_sync`], [`shutdown`];
//! 5. the rest: [`client`], [`options`], [`mode`], [`invariants`], `convergence`, `replication`, `bugs`, `generator`.
//!
//! # Design decisions
//!
//! - A zone has one log of changes with a cursor for each peer, and each key is in it at most once. So the log is bounded by
//!   the zone, and a slow peer delays no other. The real system has one queue for all peers (`per_peer_progress = false`).
//! - Anti-entropy compares digests of eight records each, in the order of keys, so that one frame covers some two thousand
//!   records. Its state is one key. Buckets by hash would need memory for each peer; version vectors (Scuttlebutt) cannot
//!   detect a loss in the middle of a log.
//! - Nodes do not relay updates: in a full mesh that would multiply the messages by the number of nodes. A node that does
//!   not hear a member asks the others to relay that member's writes to it.
//! - Each peer has to answer a keep-alive on the stream in question. A successful write proves nothing: the window accepts
//!   64 KiB, and a lost segment is retried after a time that doubles, so a stream can be dead for a minute after its link
//!   has healed.
#![doc = include_str!("conformance.md")]

pub mod anti_entropy;
mod bugs;
mod change_log;
pub mod client;
mod connections;
mod convergence;
pub mod decode;
mod discovery;
pub mod encode;
pub mod events;
mod expiry_queue;
mod fair_share;
pub mod frame;
mod generator;
pub mod hybrid_clock;
pub mod invariants;
mod key_index;
mod liveness;
pub mod message;
pub mod mode;
pub mod module;
pub mod node;
pub mod options;
pub mod peer;
pub mod peers;
mod protocol;
mod range_digest;
pub mod rate_limit;
pub mod record;
mod record_table;
mod replicate;
mod replication;
pub mod request;
pub mod session_sync;
pub mod shutdown;
mod sparse_index;
pub mod storage;
#[cfg(test)]
mod tests;
mod warnings;
pub mod zone;

pub use change_log::Origin;
pub use client::Client;
pub use decode::{DecodeError, decode};
pub use encode::{EncodeError, FrameWriter};
pub use events::Event;
pub use frame::{EncodedFrame, Frame, FrameKind, Header};
pub use invariants::ZoneSyncInvariants;
pub use message::{Message, Timer};
pub use module::{Module, SharedZone};
pub use node::Node;
pub use options::Options;
pub use peer::TrafficCounters;
pub use protocol::ZoneSync;
pub use range_digest::RangeDigest;
pub use record::{Content, Record, Stamp, Usage, newer};
pub use request::{Request, Response};
pub use zone::{MergeResult, WriteResult, Zone, ZoneConfig};
