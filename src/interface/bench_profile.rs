//! Benchmark profile of a mode: cluster sizes, workloads and lower bounds of latency.

/// Workload with which a mode is benchmarked, in the terms of scenario files.
///
/// All modes are measured on the same machines and links; this is where they differ.
#[derive(Clone, Copy, Debug)]
pub struct BenchProfile {
    /// Three cluster sizes, the smallest first.
    pub sizes: &'static [ClusterSize],
    /// Lines of `[options]` for all measurements.
    pub options: &'static str,
    /// Workload of writes, as behind `mix =`; if empty, all operations that write.
    pub writes: &'static str,
    /// Workload of one write to nine reads, as behind `mix =`; if empty, all operations.
    pub mixed: &'static str,
    /// Option that sets the batch size: its name, and lines of `[options]` with smaller and larger values.
    pub batch: Option<(&'static str, &'static [&'static str])>,
    /// Role whose crash interrupts the service.
    pub master: &'static str,
    /// Lower bound of the latency of a write.
    pub least: LowerBound,
    /// Seconds until the system is ready.
    pub warm_up: u64,
}

/// Size of a cluster.
#[derive(Clone, Copy, Debug)]
pub struct ClusterSize {
    /// Number of servers that do the work.
    pub servers: u32,
    /// Value behind `nodes =`; if empty, the number of servers.
    pub nodes: &'static str,
    /// Number of servers that clients are spread over.
    pub doors: u32,
}

impl ClusterSize {
    /// A cluster size.
    pub const fn of(servers: u32, nodes: &'static str, doors: u32) -> ClusterSize {
        ClusterSize {
            servers,
            nodes,
            doors,
        }
    }
}

/// Steps that an acknowledged write cannot do without, one after another.
#[derive(Clone, Copy, Debug)]
pub struct LowerBound {
    /// Messages between client and server.
    pub with_client: u32,
    /// Messages between servers.
    pub among_servers: u32,
    /// Flushes.
    pub flushes: u32,
    /// Messages that the first server receives and sends.
    pub at_the_door: u32,
}

impl BenchProfile {
    /// Equal servers that each answer on their own.
    pub const DEFAULT: BenchProfile = BenchProfile {
        sizes: &[
            ClusterSize::of(3, "", 3),
            ClusterSize::of(5, "", 5),
            ClusterSize::of(7, "", 7),
        ],
        options: "",
        writes: "",
        mixed: "",
        batch: None,
        master: "any",
        least: LowerBound {
            with_client: 2,
            among_servers: 0,
            flushes: 0,
            at_the_door: 2,
        },
        warm_up: 2,
    };
}
