//! Names of the guarantees that every run has, whatever its mode.

/// Guarantees of the simulation itself, which hold for every protocol.
pub const WORLD_GUARANTEES: [&str; 6] = [
    "no_panic",
    "no_livelock",
    "no_message_storm",
    RECOVERS,
    FORBIDDEN_EVENT,
    SHORT_OUTAGES,
];

/// Guarantee that is violated if the system does not work again in time after the faults.
pub const RECOVERS: &str = "recovers";

/// Guarantee that is violated if a rewrite of a disk loses what a restart would have restored. A scenario has to ask for it.
pub const REWRITE_KEEPS_STATE: &str = "rewrite_keeps_state";

/// Guarantee that is violated if an event occurs that the scenario excludes.
pub const FORBIDDEN_EVENT: &str = "forbidden_event";

/// Guarantee that is violated if an outage is longer than the scenario allows.
pub const SHORT_OUTAGES: &str = "short_outages";
