//! A scenario file as it is written. The docs of the fields are the descriptions in the schema and in scenarios/README.md.

use std::collections::BTreeMap;

use netsplit::{Span, SpanRange};
use schemars::JsonSchema;
use serde::Deserialize;
use serde::de::IgnoredAny;
use toml::Spanned;

use super::alternatives::{
    After, AfterForm, Latency, LatencyFile, Names, NodesFile, ZonesFile, ZonesForm,
};
use super::fault_file::FaultFile;
use super::values::{
    Action, Bandwidth, BugName, Count, Drift, Group, Heal, Length, Lengths, Machines, Mix,
    ModeName, Nodes, Notes, Options, Probability, Promises, Rate, SeedRange, Size, Throughput,
    Untested,
};
use super::{ScenarioError, Source, deserializer, options};

/// Reads only the name of the mode.
///
/// # Errors
/// If the file is not TOML, or names no mode.
pub fn mode_name(source: &Source) -> Result<Spanned<String>, ScenarioError> {
    #[derive(Deserialize)]
    struct Head {
        mode: Spanned<String>,
    }
    // Reading the whole file reports a misspelt `mode` key.
    let head: Head =
        deserializer::read(source).map_err(|missing| read(source).err().unwrap_or(missing))?;
    Ok(head.mode)
}

/// Reads a file, and its table `[options]` if it has one.
///
/// # Errors
/// The first error, with its position.
pub fn read(source: &Source) -> Result<(File, Option<options::Table<'_>>), ScenarioError> {
    let parsed = deserializer::parse(source)?;
    let file = deserializer::read_parsed(source, &parsed)?;
    Ok((file, options::Table::of(source, parsed)))
}

/// Error for a file without `[workload]`, whose mode needs one.
pub fn missing_workload(source: &Source) -> ScenarioError {
    ScenarioError::from_deserialiser(source, "missing field `workload`", None)
}

/// A scenario: a system, its workload, the faults that strike it, and the expected result. The comment at the top says what
/// happens.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Scenario")]
pub struct File {
    /// The protocol.
    #[serde(rename = "mode")]
    #[schemars(with = "ModeName")]
    pub _mode: IgnoredAny,
    /// In the mode `system`, a file whose keys this one has unless it sets them: a path, or the name of a shipped system.
    #[schemars(with = "Option<String>")]
    extends: Option<Spanned<String>>,
    /// Number of servers, named `n1`, `n2` and so on; where a mode has several classes, the number of each.
    #[schemars(with = "Nodes")]
    pub nodes: Spanned<NodesFile>,
    /// Seeds that it is run with, from the first to before the second.
    #[schemars(with = "SeedRange")]
    pub seeds: Spanned<String>,
    /// Seed whose random choices every run has until its last `[[fault]]` begins. Sweeps write it, so that a run reaches the point
    /// that their survey has seen, and continues from a copy of real servers. Default: the seed of the run.
    pub prefix_seed: Option<u64>,
    /// Duration of the fault phase. The recovery phase follows by itself.
    #[schemars(with = "Length")]
    pub duration: Spanned<Span>,
    /// Parts that heal after the fault phase: `all`, or a random `core` that can make progress, while the other servers
    /// stay faulty for good: they crash, are paused or partitioned. With `core_one_way` some of them can still send, or still
    /// receive. Default all.
    #[schemars(with = "Option<Heal>")]
    pub heal: Option<Spanned<String>>,
    /// Class of machine whose costs are the defaults of `cpu`, `network` and `disk`. Default free: processing takes no time.
    #[schemars(with = "Option<Machines>")]
    pub machine: Option<Spanned<String>>,
    /// Placement of the nodes: a number of zones (`z1`, `z2` and so on) over which they are distributed, or the members of
    /// each. Default none.
    #[schemars(with = "Option<ZonesForm>")]
    pub zones: Option<Spanned<ZonesFile>>,
    /// Network links.
    #[serde(default)]
    pub network: NetworkFile,
    /// Disks.
    #[serde(default)]
    pub disk: DiskFile,
    /// Processor time.
    #[serde(default)]
    pub cpu: CpuFile,
    /// Clock errors.
    #[serde(default)]
    pub clock: ClockFile,
    /// Requests of the clients. A mode without operations has none, and a membership protocol needs none.
    #[serde(default = "WorkloadFile::absent")]
    pub workload: WorkloadFile,
    /// Constants of the mode, and mechanisms that can be switched off: see `netsplit list MODE`.
    #[serde(rename = "options")]
    #[schemars(with = "Option<Options>")]
    pub _options: Option<IgnoredAny>,
    /// Faults that strike in the fault phase.
    #[serde(default)]
    #[schemars(with = "Vec<FaultFile>")]
    pub fault: Vec<Spanned<FaultFile>>,
    /// Operations at a time, beside those of the workload.
    #[serde(default)]
    #[schemars(with = "Vec<StepFile>")]
    pub step: Vec<Spanned<StepFile>>,
    /// Phases with another load, in the order of time.
    #[serde(default)]
    #[schemars(with = "Vec<LoadFile>")]
    pub load: Vec<Spanned<LoadFile>>,
    /// Expected result. Default: everything holds.
    #[serde(default)]
    pub expect: ExpectFile,
    /// Bug injected into every server: see `netsplit list MODE`.
    #[schemars(with = "Option<BugName>")]
    pub bug: Option<Spanned<String>>,
}

impl File {
    /// Refuses `extends`, which the mode `system` has replaced by now.
    ///
    /// # Errors
    /// If the file has that key.
    pub fn refuse_extends(&self, source: &Source) -> Result<(), ScenarioError> {
        self.extends.as_ref().map_or(Ok(()), |it| {
            let error = ScenarioError::new(
                source,
                Some(it.span()),
                "only the mode `system` has `extends`",
            );
            Err(error.help("copy the keys of that file into this one"))
        })
    }
}

/// Network links.
#[derive(Deserialize, JsonSchema, Default)]
#[serde(deny_unknown_fields, expecting = "a table")]
#[schemars(rename = "Network")]
pub struct NetworkFile {
    /// One-way latency. Default 1ms..5ms, or that of the machine. Timeouts under `[options]` have to be longer than a round
    /// trip.
    #[schemars(with = "Option<Latency>")]
    pub latency: Option<Spanned<LatencyFile>>,
    /// One-way latency between a client and a server. Default: `latency`.
    #[schemars(with = "Option<Latency>")]
    pub client_latency: Option<Spanned<LatencyFile>>,
    /// One-way latency between two zones, in either direction, by their names with a `-` between: `east-west`. A zone with
    /// itself is `east-east`. Other pairs have `latency` and `client_latency`.
    #[schemars(with = "Option<BTreeMap<String, Latency>>")]
    pub between: Option<BTreeMap<Spanned<String>, Spanned<LatencyFile>>>,
    /// Probability that a message is lost. Default 0, as for the next four. Any of the five counts as a fault, so bounds in time
    /// are checked in further runs without them.
    #[schemars(with = "Option<Probability>")]
    pub loss: Option<Spanned<f64>>,
    /// Probability that a message arrives twice. Streams deliver no copies, neither these nor late ones.
    #[schemars(with = "Option<Probability>")]
    pub duplicate: Option<Spanned<f64>>,
    /// Probability that a copy of a message arrives long after it: after up to 1024 times the latency.
    #[schemars(with = "Option<Probability>")]
    pub late_duplicate: Option<Spanned<f64>>,
    /// Probability that a message is delayed by up to 8 times the longest latency, so that later ones overtake it.
    #[schemars(with = "Option<Probability>")]
    pub reorder: Option<Spanned<f64>>,
    /// Probability that a message arrives damaged. Its receiver finds that by the checksum and drops it.
    #[schemars(with = "Option<Probability>")]
    pub corrupt: Option<Spanned<f64>>,
    /// Bandwidth of each link in each direction. Default: unlimited, or that of the machine.
    #[schemars(with = "Option<Bandwidth>")]
    pub bandwidth: Option<Spanned<String>>,
    /// Bytes that a stream accepts before its receiver has read any; for async code at most 64KiB. The socket of a real server
    /// accepts 256KiB in any case. Default 64KiB.
    #[schemars(with = "Option<Size>")]
    pub window: Option<Spanned<String>>,
    /// Size of a link's queue, which streams do not use; a message that does not fit is dropped, unless the link is idle. Default 4MiB where there is a bandwidth.
    #[schemars(with = "Option<Size>")]
    pub queue: Option<Spanned<String>>,
}

/// Disks.
#[derive(Deserialize, JsonSchema, Default)]
#[serde(deny_unknown_fields, expecting = "a table")]
#[schemars(rename = "Disk")]
pub struct DiskFile {
    /// Duration of a flush. Default 500us..1500us, or that of the machine.
    #[schemars(with = "Option<Lengths>")]
    pub flush: Option<SpanRange>,
    /// Bytes that a flush writes a second, in addition to its duration. Default: unlimited, or that of the machine.
    #[schemars(with = "Option<Throughput>")]
    pub bandwidth: Option<Spanned<String>>,
}

/// Processor time.
#[derive(Deserialize, JsonSchema, Default)]
#[serde(deny_unknown_fields, expecting = "a table")]
#[schemars(rename = "Cpu")]
pub struct CpuFile {
    /// Time for each message sent or received. Default: that of the machine.
    #[schemars(with = "Option<Length>")]
    pub message: Option<Span>,
    /// Additional time for each 1024 bytes of it. Default: that of the machine.
    #[schemars(with = "Option<Length>")]
    pub kib: Option<Span>,
    /// Time for each system call of a real server, which a machine charges in place of `message`. Default: that of the machine, or under
    /// `bench` that of `gce_8_vcpu`.
    #[schemars(with = "Option<Length>")]
    pub call: Option<Spanned<Span>>,
}

/// Clock errors.
#[derive(Deserialize, JsonSchema, Default)]
#[serde(deny_unknown_fields, expecting = "a table")]
#[schemars(rename = "Clock")]
pub struct ClockFile {
    /// Largest offset of each wall clock, in either direction. Default 0s.
    #[schemars(with = "Option<Length>")]
    pub offset: Option<Spanned<Span>>,
    /// Largest drift of each monotonic clock, in either direction. The mode's bounds in time grow with it. Default 0ppm.
    #[schemars(with = "Option<Drift>")]
    pub drift: Option<Spanned<String>>,
}

/// Requests of the clients.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "a table")]
#[schemars(rename = "Workload")]
pub struct WorkloadFile {
    /// Number of clients, named `c1`, `c2` and so on; each has one operation at a time.
    #[schemars(with = "Count")]
    pub clients: Spanned<u32>,
    /// How many of them, the last ones, only read. So they stay at a server that can no longer write. The first client is never one. Default 0.
    #[serde(default)]
    pub readers: u32,
    /// Operations a second over all clients. A client that is late does not catch up. Each also waits before its first operation,
    /// which costs a third of an operation.
    #[schemars(with = "Rate")]
    pub rate: Spanned<String>,
    /// Number of keys, named `k0`, `k1` and so on. Default 10.
    #[serde(default = "ten_keys")]
    #[schemars(with = "Option<Count>")]
    pub keys: Spanned<u32>,
    /// Each key gets at most so many writes of a value, and one `delete`, so that no later write hides what has become of them. Keys come
    /// into use one after the other, and are used again when none is left. Default: each operation takes a random key.
    #[schemars(with = "Option<Count>")]
    pub puts_per_key: Option<Spanned<u32>>,
    /// Weight of each operation: see `netsplit list MODE`.
    #[schemars(with = "Mix")]
    pub mix: Spanned<BTreeMap<Spanned<String>, u32>>,
    /// Size of a value. Default 16B.
    #[schemars(with = "Option<Size>")]
    pub value: Option<Spanned<String>>,
    /// Sizes that half of the values have in place of `value`, such as `["0B", "511B", "513B"]`. Default none.
    #[serde(default)]
    #[schemars(with = "Vec<Size>")]
    pub other_values: Vec<Spanned<String>>,
    /// Share of the writes that write the value again that was last seen at their key. Only for modes that accept equal values.
    /// Default 0: each value is written once.
    #[schemars(with = "Option<Probability>")]
    pub equal_values: Option<Spanned<f64>>,
}

impl WorkloadFile {
    /// Stands for a `[workload]` that the file leaves out.
    fn absent() -> WorkloadFile {
        WorkloadFile {
            clients: Spanned::new(0..0, 0),
            readers: 0,
            rate: Spanned::new(0..0, String::new()),
            keys: Spanned::new(0..0, 0),
            puts_per_key: None,
            mix: Spanned::new(0..0, BTreeMap::new()),
            value: None,
            other_values: Vec::new(),
            equal_values: None,
        }
    }

    /// Whether the file has the table.
    pub fn is_written(&self) -> bool {
        !self.clients.span().is_empty()
    }
}

fn ten_keys() -> Spanned<u32> {
    Spanned::new(0..0, 10)
}

/// Expected result over all seeds.
#[derive(Deserialize, JsonSchema, Default)]
#[serde(deny_unknown_fields, expecting = "a table")]
#[schemars(rename = "Expect")]
pub struct ExpectFile {
    /// Guarantees and invariants that must be violated, each for at least one seed. Others may be violated only as their consequences, and are named in the result.
    #[schemars(with = "Option<Promises>")]
    pub violated: Option<Spanned<Names>>,
    /// Events that must occur after the first fault or step, each for at least one seed. If one does not, the scenario does not test
    /// what it should, and its result is unknown. With `--seed` or `--seeds` this is not checked.
    #[schemars(with = "Option<Notes>")]
    pub sometimes: Option<Spanned<Names>>,
    /// Events that must not occur for any seed, from the start of the run: the first election counts too.
    #[schemars(with = "Option<Notes>")]
    pub never: Option<Spanned<Names>>,
    /// Whether invariants of the servers' state are checked. With `false` a run goes on to what clients see, and only guarantees are
    /// judged. Default true.
    #[schemars(with = "Option<bool>")]
    pub invariants: Option<Spanned<bool>>,
    /// Whether the ready-made invariants that the mode uses, those of a replicated log, are checked in spite of `invariants = false`.
    /// Default false.
    #[schemars(with = "Option<bool>")]
    pub ready_made_invariants: Option<bool>,
    /// Whether `rewrite_keeps_state` is checked: a server that boots after a rewrite of its disk knows what it would have known
    /// before. Generated scenarios turn it on. Default: only if `violated` names it.
    #[schemars(with = "Option<bool>")]
    pub rewrites: Option<bool>,
    /// Whether the scenario has faults that the mode does not claim to survive, such as too many lost disks, on purpose. All
    /// guarantees are checked as usual. `violated` permits such faults too. Default false.
    #[schemars(with = "Option<bool>")]
    pub beyond_fault_model: Option<bool>,
    /// Guarantees, keys of faults and operations that the scenario is known not to test; `"workload"` if nothing succeeds or
    /// writes, `"recovers"` for a server that never comes back, `"settings"` for warnings about the file. They then get no note, and make
    /// no result unknown. They are checked all the same.
    #[schemars(with = "Option<Untested>")]
    pub untested: Option<Spanned<Names>>,
    /// Whether each fault and step must take effect in each run, or the result is unknown. Generated scenarios turn it off. Default true.
    #[schemars(with = "Option<bool>")]
    pub all_faults: Option<bool>,
    /// Longest outage: time in which clients ask, and no operation of some kind succeeds. The start of the cluster counts only while a fault is
    /// active, and the wait of some clients does not while others are served. Operators do not count. Nor does the time in which
    /// clients are paused, down, or idle since their restart; the waits before and after it add up. An answer from a client's
    /// cache, such as that of `look`, is a success of that kind. Default: any.
    #[schemars(with = "Option<Length>")]
    pub unavailable: Option<Span>,
    /// Longest time without a successful write, or read, while a majority of the servers is healthy and connected. It begins anew whenever a
    /// fault begins or ends, so generated scenarios can keep it. Default: any.
    #[schemars(with = "Option<Length>")]
    pub unavailable_with_majority: Option<Span>,
    /// Recovery timeout, if it is to be shorter than the mode's.
    #[schemars(with = "Option<Length>")]
    pub recovers_within: Option<Spanned<Span>>,
    /// Least rate of successful operations in the fault phase of each seed. The start of the cluster counts too. Default: any.
    #[schemars(with = "Option<Rate>")]
    pub rate: Option<Spanned<String>>,
    /// Least rate of writes that reach every replica in the fault phase of each seed. Default: any.
    #[schemars(with = "Option<Rate>")]
    pub replicated_rate: Option<Spanned<String>>,
    /// Longest latency of the successful operations that begin in the fault phase, for each seed. Default: any.
    #[schemars(with = "Option<PercentilesFile>")]
    pub latency: Option<Spanned<PercentilesFile>>,
    /// Longest time from the acknowledgement of a write in the fault phase until every replica has it, for each seed. Default: any.
    #[schemars(with = "Option<PercentilesFile>")]
    pub lag: Option<Spanned<PercentilesFile>>,
}

/// Upper bounds on a distribution of times.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "a table such as { p99 = \"50ms\" }")]
#[schemars(rename = "Percentiles", extend("examples" = [{ "p50": "5ms", "p99": "50ms" }]))]
#[non_exhaustive]
pub struct PercentilesFile {
    /// Bound on the median. Default: any.
    #[schemars(with = "Option<Length>")]
    pub p50: Option<Span>,
    /// Bound on the 99th percentile. Default: any.
    #[schemars(with = "Option<Length>")]
    pub p99: Option<Span>,
    /// Bound on the maximum. Default: any.
    #[schemars(with = "Option<Length>")]
    pub max: Option<Span>,
}

/// Weights of operations as written.
pub type MixFile = Spanned<BTreeMap<Spanned<String>, u32>>;

/// A phase in which clients ask more, less or for other operations than `workload` says.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "a table, written [[load]]")]
#[schemars(rename = "Load")]
pub struct LoadFile {
    /// Beginning, from the beginning of the run.
    #[schemars(with = "Length")]
    pub at: Spanned<Span>,
    /// Duration.
    #[serde(rename = "for")]
    #[schemars(with = "Length")]
    pub duration: Span,
    /// Operations a second over all clients; `0/s` for silence. Default: that of `workload`.
    #[schemars(with = "Option<Rate>")]
    pub rate: Option<Spanned<String>>,
    /// Weight of each operation. Default: that of `workload`.
    #[schemars(with = "Option<Mix>")]
    pub mix: Option<MixFile>,
}

/// An operation at a time, or behind an event.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "a table, written [[step]]")]
#[schemars(
    rename = "Step",
    extend("if" = { "required": ["after"] }),
    extend("else" = { "required": ["at"] })
)]
pub struct StepFile {
    /// Time of the operation, from the beginning of the run. With `after`, the step waits for its event from then on. Default
    /// 0s there.
    #[schemars(with = "Option<Lengths>")]
    pub at: Option<Spanned<SpanRange>>,
    /// Event or point that the operation waits for, as for a fault.
    #[schemars(with = "Option<AfterForm>")]
    pub after: Option<Spanned<After>>,
    /// Time from the event of `after` to the operation. Default 0s.
    #[schemars(with = "Option<Lengths>")]
    pub delay: Option<Spanned<SpanRange>>,
    /// Time from one step to the next. Without it there is one. While a step waits for its event or a client, the next is skipped.
    #[schemars(with = "Option<Lengths>")]
    pub every: Option<Spanned<SpanRange>>,
    /// Operation of the mode, and the key or the servers that it is for. What is not named is random.
    #[serde(rename = "do")]
    #[schemars(with = "Action", extend("examples" = ["put k3", "lead n2"]))]
    pub action: Spanned<String>,
    /// Client that asks. Default: the first that is up and has no other operation open. The step waits for one.
    #[schemars(with = "Option<Group>", extend("examples" = ["c1"]))]
    pub client: Option<Spanned<Names>>,
    /// Repetitions of `every` that happen, counted from 1. They keep their times. Default: all.
    #[schemars(with = "Option<Vec<Count>>", length(min = 1))]
    pub only: Option<Spanned<Vec<Spanned<u32>>>>,
    /// Number on which its random choices depend, as for a fault. Default: one more than the step before it has; the first
    /// step follows the last fault.
    #[schemars(with = "Option<Count>")]
    pub id: Option<Spanned<u32>>,
}
