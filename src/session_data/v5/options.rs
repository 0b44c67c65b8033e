//! Constants of version 5, with defaults and units, and a switch for each mechanism.

use netsplit::Span;
use serde::{Deserialize, Serialize};

/// Constants of version 5; version 6 ignores them. Version 5 also uses some of `meta`, `session`, `data` and `client`; five
/// of those have other defaults in it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Ring {
    /// Number of data servers that own a service: the first accepts writes and serves reads, the others hold copies.
    /// Default 3.
    pub store_nodes: u32,
    /// Number of positions of each data server on the hash ring. Default 1000.
    pub virtual_nodes: u32,
    /// Interval at which a session server compares a client connection's registrations with their owners. Default 180s.
    pub renew: Span,
    /// Earliest time of the first comparison of a connection. Default 30s.
    pub first_renew_from: Span,
    /// Latest time of the first comparison of a connection. Default 60s.
    pub first_renew_to: Span,
    /// Time after a write to a data server during which the connection is not compared with it. Default 20s.
    pub silence: Span,
    /// Capacity of the queue of a connection's writes during a snapshot. Default 10000.
    pub acceptor_queue: usize,
    /// Delays before a registration or withdrawal is sent again, each since the last attempt failed. Default 3s and 8s: if
    /// the owner is silent, it is sent after 0s, 6s and 17s, since an attempt times out after 3s.
    pub publish_retries: Vec<Span>,
    /// Delays before the end of a client connection is sent again, each since the last attempt failed. Default 500ms and 1s.
    pub client_off_retries: Vec<Span>,
    /// Delays before a snapshot is sent again, each since the last attempt failed. Default 5s.
    pub snapshot_retries: Vec<Span>,
    /// Delays before a renewal is sent again, each since the last attempt failed. The source names no figure. Default 5s.
    pub renew_retries: Vec<Span>,
    /// Time without a renewal after which a data server evicts a client connection. Default 15m.
    pub ttl: Span,
    /// Time after it started to accept writes during which a data server refuses renewals and evicts nothing. Default 30s.
    pub renew_enable: Span,
    /// Time after which a data server removes the registrations of a disconnected session process. Default 30s.
    pub session_disconnect: Span,
    /// Time after which a data server removes the registrations of a closed client connection. Default 1s.
    pub client_off_delay: Span,
    /// Interval at which a data server evicts client connections without a lease. Default 15m.
    pub sweep: Span,
    /// Time after the last change of the list of servers at which a data server drops services that it does not own.
    /// Default 30m.
    pub clean_delay: Span,
    /// Time for which acknowledged changes are collected before they are applied. Default 500ms.
    pub merge: Span,
    /// Capacity of the queue of acknowledged changes; 0 for no limit. Default 40960.
    pub events: usize,
    /// Delay between a change and the notification of other owners. Default 1s.
    pub copy_delay: Span,
    /// Number of times that other owners are notified again. Default 3.
    pub copy_retries: u32,
    /// Most changes of a service that are kept for owners that lag behind. Default 30.
    pub log_operations: usize,
    /// Time for which these changes are kept. Default 30s.
    pub log_keeps: Span,
    /// Interval at which an unanswered report is sent again. Default 1s.
    pub report_again: Span,
    /// Session servers compare their registrations with the owners. Default true.
    pub renews: bool,
    /// After a difference the owner is sent all registrations of the connection. Default true.
    pub snapshots: bool,
    /// Client connections without renewals are evicted. Default true.
    pub expires: bool,
    /// Client connections without a lease are evicted periodically. Default true.
    pub sweeps: bool,
    /// Every change of the data servers postpones the sweep. Without: the sweep keeps its schedule. Default true.
    pub sweep_restarts: bool,
}

impl Default for Ring {
    fn default() -> Ring {
        Ring {
            store_nodes: 3,
            virtual_nodes: 1_000,
            renew: Span::secs(180),
            first_renew_from: Span::secs(30),
            first_renew_to: Span::secs(60),
            silence: Span::secs(20),
            acceptor_queue: 10_000,
            publish_retries: vec![Span::secs(3), Span::secs(8)],
            client_off_retries: vec![Span::millis(500), Span::secs(1)],
            snapshot_retries: vec![Span::secs(5)],
            renew_retries: vec![Span::secs(5)],
            ttl: Span::secs(900),
            renew_enable: Span::secs(30),
            session_disconnect: Span::secs(30),
            client_off_delay: Span::secs(1),
            sweep: Span::secs(900),
            clean_delay: Span::secs(30 * 60),
            merge: Span::millis(500),
            events: 4 * 10_240,
            copy_delay: Span::secs(1),
            copy_retries: 3,
            log_operations: 30,
            log_keeps: Span::secs(30),
            report_again: Span::secs(1),
            renews: true,
            snapshots: true,
            expires: true,
            sweeps: true,
            sweep_restarts: true,
        }
    }
}

impl Ring {
    /// Checks the bounds that the types do not express.
    ///
    /// # Errors
    /// The key and its valid values, if a bound is zero where the protocol needs one, or durations do not fit each other.
    pub fn check(&self) -> Result<(), (&'static str, String)> {
        if self.store_nodes == 0 {
            return Err((
                "ring.store_nodes",
                "ring.store_nodes must be at least 1".into(),
            ));
        }
        if !(1..=10_000).contains(&self.virtual_nodes) {
            let right = "ring.virtual_nodes must be from 1 to 10000";
            return Err(("ring.virtual_nodes", right.into()));
        }
        let spans = [
            ("ring.renew", self.renew),
            ("ring.ttl", self.ttl),
            ("ring.sweep", self.sweep),
            ("ring.clean_delay", self.clean_delay),
            ("ring.merge", self.merge),
            ("ring.report_again", self.report_again),
        ];
        for (key, span) in spans {
            if span == Span::ZERO {
                return Err((key, format!("{key} must be longer than 0s")));
            }
        }
        if self.first_renew_from > self.first_renew_to {
            let right = "ring.first_renew_to must not be before ring.first_renew_from";
            return Err(("ring.first_renew_to", right.into()));
        }
        Ok(())
    }
}
