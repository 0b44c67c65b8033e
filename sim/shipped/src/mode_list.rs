//! The list of shipped modes. The integration tests include this file too, since some need the types of the modes.

/// Calls a generic function with a reference to each shipped mode, and gives the results as an array.
macro_rules! map_modes {
    ($function:expr) => {
        [
            $function(&::netsplit::raft::Raft),
            $function(&::netsplit::ravel::Ravel),
            $function(&::netsplit::sibling_quorum::SiblingQuorum),
            $function(&::netsplit::session_data::SessionData),
            $function(&::netsplit::sticky_session::StickySession),
            $function(&::netsplit::zone_sync::ZoneSync),
            $function(&::netsplit::caspaxos::CasPaxos),
        ]
    };
}

pub(crate) use map_modes;
