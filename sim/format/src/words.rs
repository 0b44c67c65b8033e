//! Words that values of a scenario file can be in every mode.

/// Choices for `heal`.
pub const HEAL: [&str; 3] = ["all", "core", "core_one_way"];

/// Classes of machines.
pub const MACHINES: [&str; 3] = ["free", "gce_8_vcpu", "aws_m5_large"];

/// Points of disk access at which a process can crash.
pub const CRASH_POINTS: [&str; 2] = ["write", "flush"];

/// Directions of a stream.
pub const DIRECTIONS: [&str; 2] = ["to", "from"];

/// Answers of a faulty name service.
pub const DNS_ANSWERS: [&str; 3] = ["nothing", "stale", "never"];

/// Targets of faults.
pub const TARGETS: [&str; 7] = [
    "any",
    "minority",
    "majority",
    "others",
    "all",
    "clients",
    "that_node",
];

/// Shapes of partitions.
pub const PARTITION_SHAPES: [&str; 4] = ["one", "halves", "bridge", "majorities_ring"];
