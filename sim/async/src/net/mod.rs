//! Sockets, with the names of `tokio::net`.
//!
//! Nodes are addressed by name: `"n2:8080"`, or by the address that the name stands for ([`lookup_host`]). `localhost` is the
//! node itself. Errors have the kinds that Linux would give. If the simulation runs on Linux they have its `raw_os_error` too,
//! except those that explain a wrong address.
//!
//! A socket receives only what is sent to the address that it is bound to. With `127.0.0.1`, connections of other nodes are refused
//! and their datagrams are lost: bind `0.0.0.0` or the name of the node.
//!
//! A stream has a boundary every 1,459 bytes, from a random offset. A write that crosses one travels in two pieces, each with its own
//! latency, so a `read_exact` that `timeout` or `select!` cancels can lose the first piece. Consecutive writes can arrive together.
//!
//! A stream that is dropped with unread input is reset. Of what was written just before, the peer gets the first 14,590 bytes and a
//! part of the rest.
//!
//! A reset or a power loss can end a stream after any byte that is in flight. After a reset, a server that has got half a message from
//! another server reads an error or an orderly end.
//!
//! # Limits
//!
//! A port has at most one listener and one UDP socket, even on different addresses or with `set_reuseport`.
//!
//! These parts of tokio are missing: Unix sockets, `from_std` and `into_std`, raw descriptors, `try_io` and `async_io`, `linger`,
//! multicast and broadcast, and the `poll_` methods of `UdpSocket`. [`Interest`] and [`Ready`] are here, and not in `tokio::io`.
//!
//! A stream holds at most 64 KiB of unread data, even with a larger `window` under `[network]`. Linux lets its buffers grow to
//! megabytes, so two peers that both write before they read block each other sooner here.
//!
//! These mistakes pass here, and can fail with tokio on Linux:
//!
//! | mistake | why it passes |
//! |---|---|
//! | `write` in place of `write_all` | a write is short only if the window of at most 64 KiB is full |
//! | no handling of an error of the first write to a peer that has shut down, and then closed with unread data | only the second write fails |
//! | dropping a stream with unread input after a short or an earlier write | it arrives, where Linux does not repeat a lost segment after the reset |
//! | no handling of `WouldBlock` after `readable` or `writable`, or from `try_send_to` | readiness is never spurious, and a datagram can always be sent |
//! | no handling of `ConnectionRefused` on a connected UDP socket | there is no ICMP |
//! | taking a successful `connect` for a sign of health | a paused process does not answer the handshake, where the kernel of Linux does |
//! | leaked sockets, no handling of errors of `accept` | descriptors never run out, and ports only after 16,384 sockets |
//! | relying on queues in a burst | a listener holds 4,096 connections (tokio asks for 128), a UDP socket 1,024 datagrams or 208 KiB of content; a paused process loses none |
//! | no `set_nodelay` or `set_reuseaddr` | there is no Nagle's algorithm and no `TIME_WAIT` |
//! | resolving a name only once, or without a timeout | lookups take no time, and addresses never change |
//! | mixing IPv4 and IPv6 | any socket sends to both, and IPv4 peers never appear as `::ffff:a.b.c.d` |

pub(crate) mod address;
pub(crate) mod connection;
mod interest;
pub(crate) mod network;
mod readiness;
mod reset;
mod socket;
mod split;
pub mod tcp;
mod udp;

pub use self::address::{ToSocketAddrs, lookup_host};
pub use self::interest::{Interest, Ready};
pub use self::socket::TcpSocket;
pub use self::tcp::{TcpListener, TcpStream};
pub use self::udp::UdpSocket;
