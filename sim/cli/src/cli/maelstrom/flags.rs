//! Maelstrom's command line: its commands, and the flags of `test` with their defaults.

use std::ops::Range;
use std::path::PathBuf;

use clap::builder::{PossibleValue, PossibleValuesParser};
use clap::{Args, Subcommand, ValueEnum, value_parser};
use netsplit_testbed::scenario::scenario_seeds;
use netsplit_workloads::{Workload, generated};

const TRANSACTIONS: &str = "Transactions and logs";
const NETWORK: &str = "Network and faults";
const SEEDS: &str = "Seeds (not in Maelstrom)";
const OUTPUT: &str = "Output";

#[derive(Subcommand)]
pub(in crate::cli) enum MaelstromCommand {
    /// Run a node against a workload, with the flags of `maelstrom test`.
    ///
    /// Exit code: 0 valid, 1 invalid, 2 unknown, 254 wrong usage, 255 a node cannot start or exits. Results go to
    /// `store/WORKLOAD/TIME/`, which is linked as `store/latest`.
    #[command(args_override_self = true)]
    Test(Box<TestArgs>),
    /// Not needed: the pages in `store/` are files.
    Serve(Ignored),
    /// Not available: netsplit ships none of Maelstrom's nodes.
    Demo(Ignored),
    /// Not available: `netsplit list program` describes the workloads.
    Doc(Ignored),
}

/// Arguments of a command that only says what to do instead.
#[derive(Args)]
pub(in crate::cli) struct Ignored {
    #[arg(hide = true, trailing_var_arg = true, allow_hyphen_values = true)]
    words: Vec<String>,
}

#[derive(Args)]
pub(in crate::cli) struct TestArgs {
    /// The program of a node: a binary, or a script with an interpreter line.
    #[arg(long, value_name = "FILE")]
    pub(super) bin: PathBuf,
    /// Arguments of the program, after `--`.
    #[arg(value_name = "ARGUMENT")]
    pub(super) arguments: Vec<String>,
    /// What clients ask, and how the responses are checked.
    #[arg(long, short, value_name = "NAME", default_value = "lin-kv", value_parser = workloads())]
    pub(super) workload: String,
    /// Number of nodes, named n0, n1 and so on. Default: 5.
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..))]
    pub(super) node_count: Option<u32>,
    /// Names of the nodes, with commas. Only their number counts, and --node-count overrides it.
    #[arg(long, value_name = "NAMES")]
    pub(super) nodes: Option<String>,
    /// Name of one node. Can be given several times.
    #[arg(long, short, value_name = "NAME")]
    pub(super) node: Vec<String>,
    /// File with the name of a node in each line.
    #[arg(long, value_name = "FILE")]
    pub(super) nodes_file: Option<PathBuf>,
    /// Number of clients; `2n` is two for each node.
    #[arg(long, value_name = "N", default_value = "1n", value_parser = concurrency)]
    pub(super) concurrency: Concurrency,
    /// Virtual seconds in which clients send requests.
    #[arg(long, value_name = "SECONDS", default_value_t = 60, value_parser = value_parser!(u64).range(1..=86_400))]
    pub(super) time_limit: u64,
    /// Requests a second, over all clients.
    #[arg(long, default_value = "5", value_parser = decimal)]
    pub(super) rate: Millionths,
    /// Least share of operations that must succeed: a number from 0 to 1, or `total`.
    #[arg(long, value_name = "SHARE", value_parser = availability)]
    pub(super) availability: Option<Millionths>,
    /// Neighbours that `broadcast` suggests to the nodes.
    #[arg(long, value_name = "NAME", default_value = "grid", value_parser = TOPOLOGIES)]
    pub(super) topology: String,
    /// Mean latency between nodes and to services, in milliseconds. Clients have none.
    #[arg(long, value_name = "MILLIS", default_value_t = 0, value_parser = value_parser!(u64).range(..=3_600_000), help_heading = NETWORK)]
    pub(super) latency: u64,
    /// Distribution of the latency.
    #[arg(long, value_name = "TYPE", default_value = "constant", help_heading = NETWORK)]
    pub(super) latency_dist: Distribution,
    /// Faults, with commas: `partition`, `kill`, `pause`.
    #[arg(long, value_name = "FAULTS", value_parser = nemeses, help_heading = NETWORK)]
    pub(super) nemesis: Option<Nemeses>,
    /// Mean time from the start of a fault to its end, and from there to the next.
    #[arg(long, value_name = "SECONDS", default_value = "10", value_parser = interval, help_heading = NETWORK)]
    pub(super) nemesis_interval: Millionths,
    /// Consistency models that must hold, under Elle's names and with commas. Default: strict-serializable.
    #[arg(long, value_name = "MODELS", help_heading = TRANSACTIONS)]
    pub(super) consistency_models: Option<String>,
    /// Number of keys in use at a time.
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..), help_heading = TRANSACTIONS)]
    pub(super) key_count: Option<u32>,
    /// Most reads and writes in a transaction. Default: 4.
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..), help_heading = TRANSACTIONS)]
    pub(super) max_txn_length: Option<u32>,
    /// Writes after which a key is replaced by a new one. Default: 16.
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..), help_heading = TRANSACTIONS)]
    pub(super) max_writes_per_key: Option<u32>,
    /// Least number of runs, each with another seed.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = value_parser!(u32).range(1..))]
    pub(super) test_count: u32,
    /// Run this seed. Default: seeds from 0 on, as many as a budget of steps allows.
    #[arg(long, value_parser = crate::cli::one_seed, help_heading = SEEDS)]
    pub(super) seed: Option<u64>,
    /// Run these seeds, from the first to before the second: 0..100.
    #[arg(long, value_name = "RANGE", value_parser = scenario_seeds, conflicts_with = "seed", help_heading = SEEDS)]
    pub(super) seeds: Option<Range<u64>>,
    /// Do not shrink a failure.
    #[arg(long, help_heading = SEEDS)]
    pub(super) no_shrink: bool,
    /// Number of threads, which changes no result. Default: all cores.
    #[arg(long, value_name = "N", value_parser = value_parser!(u16).range(1..), help_heading = SEEDS)]
    pub(super) jobs: Option<u16>,
    /// Print what the nodes write to standard error, for the run that is stored.
    #[arg(long, help_heading = OUTPUT)]
    pub(super) log_stderr: bool,
    /// Print each message as it is sent, for the run that is stored.
    #[arg(long, help_heading = OUTPUT)]
    pub(super) log_net_send: bool,
    /// Print each message as it is received, for the run that is stored.
    #[arg(long, help_heading = OUTPUT)]
    pub(super) log_net_recv: bool,
    #[command(flatten)]
    _jepsen: JepsenArgs,
}

/// Flags that Maelstrom inherits from Jepsen. They are about machines and its log, and have no effect.
#[derive(Args)]
struct JepsenArgs {
    #[arg(long, hide = true)]
    username: Option<String>,
    #[arg(long, hide = true)]
    password: Option<String>,
    #[arg(long, hide = true)]
    ssh_private_key: Option<String>,
    #[arg(long, hide = true)]
    strict_host_key_checking: bool,
    #[arg(long, hide = true)]
    no_ssh: bool,
    #[arg(long, hide = true)]
    leave_db_running: bool,
    #[arg(long, hide = true)]
    logging_json: bool,
}

/// The workloads that clients can run, under Maelstrom's names.
fn workloads() -> PossibleValuesParser {
    let value = |it: &Workload| PossibleValue::new(it.maelstrom_name()).alias(it.name);
    PossibleValuesParser::new(generated().map(value))
}

const TOPOLOGIES: [&str; 7] = ["grid", "line", "total", "tree", "tree2", "tree3", "tree4"];

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
pub(super) enum Distribution {
    Constant,
    /// From 0 to twice the mean.
    Uniform,
    Exponential,
}

/// Number of clients.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Concurrency {
    Total(u32),
    PerNode(u32),
}

/// The faults of `--nemesis`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Nemeses {
    pub(super) partition: bool,
    pub(super) kill: bool,
    pub(super) pause: bool,
}

/// A decimal number, in millionths.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Millionths(pub(super) u64);

impl Millionths {
    pub(super) const ONE: Millionths = Millionths(1_000_000);
}

/// A number that is not negative, such as `5`, `0.25` or `1e3`.
fn decimal(text: &str) -> Result<Millionths, String> {
    let number = text.trim().parse::<f64>().ok();
    let number = number.filter(|number| (0.0..=1e9).contains(number));
    let number = number.ok_or("write a number from 0 to 1000000000, as in 10 or 0.5")?;
    Ok(Millionths((number * 1e6).round() as u64))
}

fn interval(text: &str) -> Result<Millionths, String> {
    let seconds = decimal(text).ok().filter(|it| it.0 >= 1_000);
    seconds.ok_or_else(|| "write a number of seconds, at least 0.001".to_owned())
}

fn availability(text: &str) -> Result<Millionths, String> {
    let share = match text {
        "total" => Some(Millionths::ONE),
        _ => decimal(text).ok().filter(|it| *it <= Millionths::ONE),
    };
    share.ok_or_else(|| "write `total`, or a number from 0 to 1".to_owned())
}

fn concurrency(text: &str) -> Result<Concurrency, String> {
    let number = |digits: &str| digits.parse().ok().filter(|number| *number > 0);
    let clients = match text.strip_suffix('n') {
        Some(factor) => number(factor).map(Concurrency::PerNode),
        None => number(text).map(Concurrency::Total),
    };
    clients.ok_or_else(|| "write a number from 1, as in 10, or 2n for two at each node".to_owned())
}

fn nemeses(text: &str) -> Result<Nemeses, String> {
    let mut nemeses = Nemeses::default();
    for name in words(text) {
        match name {
            "partition" => nemeses.partition = true,
            "kill" => nemeses.kill = true,
            "pause" => nemeses.pause = true,
            _ => {
                return Err(crate::cli::suggestion(
                    name,
                    &["kill", "partition", "pause"],
                ));
            }
        }
    }
    Ok(nemeses)
}

/// The items of a list with commas.
pub(super) fn words(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|it| !it.is_empty())
}
