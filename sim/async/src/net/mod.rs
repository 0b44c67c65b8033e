//! Sockets, with the names of `tokio::net`.
//!
//! Nodes are addressed by name: `"n2:8080"`, or by the address that the name stands for ([`lookup_host`]). `localhost` is the
//! node itself. Errors have the kinds that the operating system would give.

pub(crate) mod address;
pub(crate) mod connection;
pub(crate) mod network;
mod readiness;
mod socket;
mod split;
pub mod tcp;
mod udp;

pub use self::address::{ToSocketAddrs, lookup_host};
pub use self::socket::TcpSocket;
pub use self::tcp::{TcpListener, TcpStream};
pub use self::udp::UdpSocket;
