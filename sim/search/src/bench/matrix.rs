//! The benchmark matrix: each mode at full and at steady load, with several sizes and links, and with a crash and a
//! partition.

use netsplit::bench_profile::ClusterSize;
use netsplit::{BenchProfile, OpKind, Span};
use netsplit_format::source::key;
use netsplit_testbed::modes::AnyMode;
use netsplit_testbed::scenario::Source;

/// Processor time for a message, and for each 1024 bytes of it: the machine class `gce_8_vcpu`.
pub const MESSAGE: Span = Span::micros(11);
/// See [`MESSAGE`].
pub const KIB: Span = Span::nanos(500);
/// Duration of a flush.
pub const FLUSH: Span = Span::millis(1);
/// One-way latency between clients and servers.
pub const CLIENT: Span = Span::micros(100);

/// Operations a second at steady load.
pub const STEADY: u64 = 1_000;
/// Number of clients that never pause, at full load.
pub const CLIENTS: u64 = 1_000;

/// Measured time, in seconds.
const SATURATED_FOR: u64 = 2;
/// Timeouts and long queues make throughput vary from second to second.
const UNEVEN_FOR: u64 = 12;
const STEADY_FOR: u64 = 12;
const LOST_FOR: u64 = 20;

/// Number of runs with a fault, since its effect depends on where in the timeouts it strikes.
pub const SEEDS: u64 = 12;

/// Links between servers, with their one-way latency.
pub const LINKS: [(&str, Span); 3] = [
    ("rack", Span::micros(100)),
    ("region", Span::millis(1)),
    ("continent", Span::millis(30)),
];

const VALUES: [&str; 4] = ["16B", "256B", "4KiB", "64KiB"];
const LOSSES: [&str; 3] = ["0", "0.001", "0.01"];

/// Load of a case.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LoadLevel {
    /// As many writes as the system can do.
    Saturated,
    /// A thousand writes a second.
    Steady,
    /// A thousand operations a second, one write to nine reads.
    Watched,
}

impl LoadLevel {
    /// Name.
    pub fn name(self) -> &'static str {
        match self {
            LoadLevel::Saturated => "saturated",
            LoadLevel::Steady => "steady",
            LoadLevel::Watched => "watched",
        }
    }

    /// Parameters that are varied at this load.
    fn axes(self) -> &'static [Parameter] {
        match self {
            LoadLevel::Saturated => &Parameter::ALL,
            LoadLevel::Steady => &[Parameter::Links, Parameter::Losses],
            LoadLevel::Watched => &[Parameter::Links, Parameter::Batches],
        }
    }
}

/// Parameters of a case.
#[derive(Clone, Copy, Debug)]
pub struct Variant {
    /// Cluster size.
    pub size: ClusterSize,
    /// Size of values.
    pub value: &'static str,
    /// Index in [`LINKS`].
    pub link: usize,
    /// Line of `[options]` that sets the batch size.
    pub batch: &'static str,
    /// Probability that a message is lost.
    pub loss: &'static str,
}

impl Variant {
    /// Base case. All others differ from it in one parameter.
    pub fn base(load: &BenchProfile) -> Variant {
        Variant {
            size: load.sizes[0],
            value: VALUES[1],
            link: 0,
            batch: "",
            loss: LOSSES[0],
        }
    }

    /// Seconds that are measured at full load.
    fn saturated_for(&self) -> u64 {
        let is_uneven =
            self.value == VALUES[3] || self.link == LINKS.len() - 1 || self.loss != LOSSES[0];
        if is_uneven { UNEVEN_FOR } else { SATURATED_FOR }
    }

    /// Differences from the base case.
    fn name(&self, load: &BenchProfile) -> String {
        let base = Variant::base(load);
        let parts = [
            (self.size.servers != base.size.servers)
                .then(|| format!("{} servers", self.size.servers)),
            (self.value != base.value).then(|| format!("values of {}", self.value)),
            (self.link != base.link).then(|| LINKS[self.link].0.to_owned()),
            (!self.batch.is_empty()).then(|| self.batch.to_owned()),
            (self.loss != base.loss).then(|| format!("{} lost", self.loss)),
        ];
        let parts: Vec<String> = parts.into_iter().flatten().collect();
        match &parts[..] {
            [] => "base".into(),
            parts => parts.join(", "),
        }
    }
}

/// A parameter that is varied.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Parameter {
    /// Number of servers.
    Servers,
    /// Size of values.
    Values,
    /// Latency between servers.
    Links,
    /// Batch size.
    Batches,
    /// Message loss.
    Losses,
}

impl Parameter {
    /// All parameters.
    pub const ALL: [Parameter; 5] = [
        Parameter::Servers,
        Parameter::Values,
        Parameter::Links,
        Parameter::Batches,
        Parameter::Losses,
    ];

    /// Values of the parameter, with their names.
    pub fn points(self, load: &BenchProfile) -> Vec<(String, Variant)> {
        let base = Variant::base(load);
        match self {
            Parameter::Servers => {
                let point = |size: &ClusterSize| {
                    (
                        size.servers.to_string(),
                        Variant {
                            size: *size,
                            ..base
                        },
                    )
                };
                let mut points: Vec<_> = load.sizes.iter().map(point).collect();
                points.dedup_by(|(one, _), (other, _)| one == other);
                points
            }
            Parameter::Values => {
                let point = |value: &str| value.to_owned();
                VALUES
                    .iter()
                    .map(|value| (point(value), Variant { value, ..base }))
                    .collect()
            }
            Parameter::Links => (0..LINKS.len())
                .map(|link| (LINKS[link].0.to_owned(), Variant { link, ..base }))
                .collect(),
            Parameter::Batches => {
                let lines = load.batch.map_or(&[][..], |(_, lines)| lines);
                let named = |line: &str| {
                    let value = line.split_once(" = ").map_or(line, |(_, value)| value);
                    value.trim_matches('"').to_owned()
                };
                lines
                    .iter()
                    .map(|batch| (named(batch), Variant { batch, ..base }))
                    .collect()
            }
            Parameter::Losses => LOSSES
                .iter()
                .map(|loss| ((*loss).to_owned(), Variant { loss, ..base }))
                .collect(),
        }
    }
}

/// Metric of a case.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Metric {
    /// Throughput, latency and cost.
    Load {
        /// Start of the measurement.
        from: Span,
        /// Its length.
        window: Span,
    },
    /// Unavailability after a crash.
    Lost {
        /// Time of the crash.
        from: Span,
        /// Number of runs.
        seeds: u64,
    },
    /// Recovery time after a partition.
    Healed {
        /// Number of runs.
        seeds: u64,
    },
}

/// A case of the matrix.
pub struct Case<'a> {
    /// Unique name.
    pub name: String,
    /// Mode.
    pub mode: &'a dyn AnyMode,
    /// Scenario.
    pub source: Source,
    /// Metric.
    pub what: Metric,
    /// Whether `bench --check` measures it.
    pub is_watched: bool,
}

impl Case<'_> {
    /// Reason why the mode cannot do its job in this case. Its figures would then count work that is left undone.
    pub fn misconfiguration(&self) -> Option<String> {
        misconfiguration(self.mode, &self.source)
    }
}

pub(super) fn misconfiguration(mode: &dyn AnyMode, source: &Source) -> Option<String> {
    let scenario = mode.read(source).ok()?;
    let warning = scenario
        .warnings()
        .iter()
        .find(|it| it.is_misconfiguration())?;
    Some(warning.without_place())
}

/// Name of a case without faults.
pub fn name(mode: &dyn AnyMode, work: LoadLevel, setting: &Variant) -> String {
    format!(
        "{} {}: {}",
        mode.name(),
        work.name(),
        setting.name(mode.load())
    )
}

/// Name of the case with a crash.
pub fn lost(mode: &dyn AnyMode) -> String {
    format!("{} {} dies", mode.name(), mode.load().master)
}

/// Name of the case with a partition.
pub fn healed(mode: &dyn AnyMode) -> String {
    format!("{} {} was cut off", mode.name(), mode.load().master)
}

/// All cases of a mode.
pub fn of(mode: &dyn AnyMode) -> Vec<Case<'_>> {
    let load = mode.load();
    let mut cases: Vec<Case<'_>> = Vec::new();
    for work in [LoadLevel::Saturated, LoadLevel::Steady, LoadLevel::Watched] {
        for (_, setting) in work.axes().iter().flat_map(|axis| axis.points(load)) {
            let case = at_work(mode, work, &setting);
            if !cases.iter().any(|known| known.name == case.name) {
                cases.push(case);
            }
        }
    }
    cases.extend(in_trouble(mode));
    cases
}

fn at_work<'a>(mode: &'a dyn AnyMode, work: LoadLevel, setting: &Variant) -> Case<'a> {
    let load = mode.load();
    let (clients, rate, keys, window) = match work {
        LoadLevel::Saturated => (CLIENTS, 1_000_000, 1_000, setting.saturated_for()),
        LoadLevel::Steady | LoadLevel::Watched => (STEADY / 10, STEADY, 50, STEADY_FOR),
    };
    let mix = match work {
        LoadLevel::Saturated | LoadLevel::Steady => mix(mode, load.writes, false),
        LoadLevel::Watched => mix(mode, load.mixed, true),
    };
    let work_costs = match work {
        LoadLevel::Saturated => format!("[cpu]\nmessage = \"{MESSAGE}\"\nkib = \"{KIB}\"\n"),
        LoadLevel::Steady | LoadLevel::Watched => String::new(),
    };
    let text = format!(
        "{}{work_costs}{}",
        system(mode, setting, load.warm_up + window),
        workload((clients, rate, keys), &mix, setting.value)
    );
    let name = name(mode, work, setting);
    Case {
        mode,
        source: Source::new(format!("{name}.toml"), text),
        what: Metric::Load {
            from: Span::secs(load.warm_up),
            window: Span::secs(window),
        },
        is_watched: name.ends_with(": base"),
        name,
    }
}

/// Cases with a fault.
fn in_trouble(mode: &dyn AnyMode) -> [Case<'_>; 2] {
    let load = mode.load();
    let (master, at) = (load.master, load.warm_up);
    // The smallest cluster may not survive a crash.
    let base = Variant {
        size: *load.sizes.get(1).unwrap_or(&load.sizes[0]),
        ..Variant::base(load)
    };
    let work = workload((20, 200, 100), &mix(mode, load.writes, false), base.value);
    let case = |name: String, length, fault: &str, what| {
        let text = format!(
            "{}{work}\n[[fault]]\nat = \"{at}s\"\n{fault}\n",
            system(mode, &base, length)
        );
        Case {
            mode,
            source: Source::new(format!("{name}.toml"), text),
            what,
            is_watched: true,
            name,
        }
    };
    let dies = format!("for = \"1m\"\ncrash = \"{master}\"");
    let cut = format!("for = \"5s\"\npartition = [\"{master}\", \"others\"]");
    let from = Span::secs(at);
    [
        case(
            lost(mode),
            at + LOST_FOR,
            &dies,
            Metric::Lost { from, seeds: SEEDS },
        ),
        case(healed(mode), at + 5, &cut, Metric::Healed { seeds: SEEDS }),
    ]
}

/// Servers, network, disks and options of a scenario.
fn system(mode: &dyn AnyMode, setting: &Variant, length: u64) -> String {
    let load = mode.load();
    let nodes = match setting.size.nodes {
        "" => setting.size.servers.to_string(),
        nodes => nodes.to_owned(),
    };
    let (_, latency) = LINKS[setting.link];
    let loss = match setting.loss {
        "0" => String::new(),
        loss => format!("loss = {loss}\n"),
    };
    format!(
        "mode = \"{}\"\nnodes = {nodes}\nseeds = \"0..{SEEDS}\"\nduration = \"{length}s\"\n\
         [network]\nlatency = \"{latency}\"\nclient_latency = \"{CLIENT}\"\nbandwidth = \"8Gbit/s\"\nqueue = \"64MiB\"\n{loss}\
         [disk]\nflush = \"{FLUSH}\"\nbandwidth = \"240MiB/s\"\n\
         [options]\n{}\n{}\n",
        mode.name(),
        load.options,
        setting.batch,
    )
}

pub(super) fn workload((clients, rate, keys): (u64, u64, u64), mix: &str, value: &str) -> String {
    format!(
        "[workload]\nclients = {clients}\nrate = \"{rate}/s\"\nkeys = {keys}\nvalue = \"{value}\"\nmix = {{ {mix} }}\n"
    )
}

/// Workload of a mode: its own, or else each write once, and with `looks` each read nine times as often.
pub(super) fn mix(mode: &dyn AnyMode, said: &str, looks: bool) -> String {
    if !said.is_empty() {
        return said.to_owned();
    }
    let operations = mode.operations();
    let has_writes = operations.iter().any(|(_, does)| *does == OpKind::Write);
    let weights = operations.iter().filter_map(|(name, does)| match does {
        OpKind::Write => Some(format!("{} = 1", key(name))),
        OpKind::ReadWrite if !has_writes => Some(format!("{} = 1", key(name))),
        OpKind::Read if looks => Some(format!("{} = 9", key(name))),
        _ => None,
    });
    weights.collect::<Vec<_>>().join(", ")
}
