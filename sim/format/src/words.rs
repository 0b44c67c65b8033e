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

/// Signals to real servers, with their numbers in Linux on x86-64.
pub const SIGNALS: [(&str, u8); 10] = [
    ("HUP", 1),
    ("INT", 2),
    ("QUIT", 3),
    ("KILL", 9),
    ("USR1", 10),
    ("USR2", 12),
    ("TERM", 15),
    ("TTIN", 21),
    ("TTOU", 22),
    ("WINCH", 28),
];

/// Kinds of damage to a file.
pub const HARMS: [&str; 2] = ["bit_flip", "truncation"];

/// Targets of faults.
pub const TARGETS: [&str; 8] = [
    "any",
    "minority",
    "majority",
    "others",
    "all",
    "clients",
    "that_node",
    "that_peer",
];

/// Shapes of partitions.
pub const PARTITION_SHAPES: [&str; 4] = ["one", "halves", "bridge", "majorities_ring"];
