//! SOFARegistry 5: consistent hashing assigns services to data servers, and session servers renew their clients'
//! registrations.
//!
//! Every session and data server computes the owners of a service from *its own* list of data servers. A session server
//! sends each change to the first owner, retries it twice, and then drops it. The owner acknowledges a change when it is
//! queued, applies the queued changes every half second, and notifies two more owners, which copy. Every three minutes a
//! session server renews each client connection: it sends a digest of the connection's registrations, and all of them if
//! the owner's digest differs. This repairs dropped writes. Connections without renewals expire.
//!
//! ```text
//! c1            s1                  d2 (first owner)        d3 (copies)
//!  | register    |                        |                     |
//!  |------------>| stored                 |                     |
//!  |<------------| publish                |                     |
//!  | registered  |----------------------->| queued              |
//!  |             |<-----------------------| 500 ms              |
//!  |             | answer         changed | applied  1 s        |
//!  |             |<-----------------------|-------------------->|
//!  |             | fetch                  | newer          pull |
//!  |             |----------------------->|<--------------------|
//!  |     push    |<-----------------------|-------------------->|
//!  |<------------| fetched                |              pulled |
//!  |             |                        |                     |
//!  |             | renew, every 180 s     |                     |
//!  |             |----------------------->| compares digests    |
//!  |             |<-----------------------| differs             |
//!  |             | snapshot               |                     |
//!  |             |----------------------->|                     |
//! ```
//!
//! *Guarantees:* after the last fault, a registration that is missing at its first owner is restored within
//! [`options::Ring::missing`] (seven minutes), and a stale one is removed within [`options::Ring::dirt`] (three quarters of
//! an hour). Both bounds count from the connection's last write to that owner, if that is later: a connection that writes every
//! `ring.silence` is never compared (`busy_connection_is_never_renewed`). Copies elsewhere are dropped after the next list of servers.
//! `service_registry` allows a withdrawn registration only the shorter bound, and reports one that stays until a sweep
//! (`lost_withdrawal_stays_until_the_sweep`). Likewise it reports that of a dead client, if a late message has renewed its lease and
//! `ring.ttl` is long (`late_publish_outlives_its_client`).
//!
//! *Not guaranteed:* the properties of version 6. The known weaknesses:
//!
//! - There are no tombstones, so a delayed registration undoes a withdrawal.
//! - The clocks of two servers decide whether a withdrawal is newer than a registration.
//! - A repetition by a former session server replaces the same state, and is then removed with the former connection.
//! - The checksum does not detect two registrations that swapped their versions.
//! - Every change of the list of data servers postpones the sweep.
//!
//! Two more were found here. A change can be shown to subscribers and then be lost with its owner, in the second before the
//! other owners copy it. And if two data servers own a service by different lists, the later version replaces all changes
//! that only the other one received. Either way a subscriber goes back to an older value, unless `rules.keep_newest_seen` is set,
//! as in generated scenarios. The lost change itself returns only with the next renewal.
//!
//! A third one is mended here, unless `rules.monotonic_versions` is off. Versions come from the clock of the owner, and session
//! servers fetch only higher ones, so subscribers miss the changes of a new owner whose clock is behind that of the former one.
//! Here a change gets a higher version than the last one of its service, from any owner; and where a scan shows that a
//! subscriber has a higher version than the owner, the owner goes beyond it.
//!
//! `rules.repeat_newest_only` mends the undone withdrawal and the removal with a former connection, where repetitions cause them:
//! a session server then repeats a registration or withdrawal only while it has nothing newer. Generated scenarios set it.
//!
//! Not modelled: the programming errors of the real code (a renewal's delay in the wrong unit, a counter that is never decremented).
//! As in the real system, a data server that does not accept writes yet forwards reads to another owner, but here only
//! once.
//!
//! *Source:* sofastack/sofa-registry, `dev-5.5.0`, with the constants that it ships: five options that version 6 has too
//! have other defaults here, unless the scenario sets them ([`Options::of`](super::options::Options::of)). The schedule of lease checks (every `data.lease_check`, for all
//! connections) and of repeated renewals is this model's own.

pub mod apply;
pub mod consistent_hash;
pub(super) mod convergence;
pub mod data;
pub mod leases;
pub mod message;
pub mod options;
pub mod replication;
pub mod session;
pub mod store;
#[cfg(test)]
mod tests;
mod time_bounds;
pub mod write_path;
