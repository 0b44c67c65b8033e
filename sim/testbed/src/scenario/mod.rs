//! Scenario files: from TOML to a validated scenario, with errors that point at the line.

mod declaration;
mod effect;
mod faults;
mod load;
mod mode_info;
mod network_faults;
mod resources;
pub mod schema;
mod steps;
mod targets;
mod validator;

use std::ops::{Deref, DerefMut, Range};
use std::sync::Arc;

use netsplit::{Config, InjectedBug, Mode, NodeId, Span};
use netsplit_format::options;
pub use netsplit_format::source::{ScenarioError, Source};
pub use netsplit_format::{document, schema_docs};

pub use self::effect::cut_to_phase;
pub use self::mode_info::Contract;
pub(crate) use self::mode_info::{ModeInfo, USUAL_SERVERS, default_config, default_servers};
pub use self::resources::{CpuSetup, Machine};
use self::validator::Validator;
pub use self::validator::{scenario_seeds, seed_range};
use crate::check::fault_log::UsualDelays;
use crate::workload::WorkloadConfig;
use crate::world::clock::ClockSetup;
use crate::world::disk::DiskSetup;
use crate::world::fault::FaultSpec;
use crate::world::network::NetworkSetup;
use crate::world::target::Zones;

/// Names of release 0.1.0.
#[doc(hidden)]
pub use self::problem::Problem;

/// Path of release 0.1.0.
#[doc(hidden)]
pub mod problem {
    pub use netsplit_format::source::{ScenarioError as Problem, nearest};
}

/// A scenario of a mode.
pub struct Scenario<M: Mode> {
    /// Parts whose types are the same in all modes.
    pub setup: Setup,
    /// Servers, and options of the mode.
    pub config: Arc<Config<M>>,
    /// Bug injected into every server.
    #[doc(alias = "bug")]
    pub mistake: Option<&'static InjectedBug<M::Server>>,
}

/// A scenario without the types of its mode.
pub struct Setup {
    /// File.
    pub source: Source,
    /// Comment at the top of the file.
    pub story: String,
    /// Servers, grouped by class and ordered by number.
    pub servers: Vec<NodeId>,
    /// Guarantees of the mode with this configuration.
    pub contract: Contract,
    /// Seeds.
    pub seeds: Range<u64>,
    /// Duration of the fault phase.
    #[doc(alias = "duration")]
    pub length: Span,
    /// Placement of nodes.
    pub zones: Zones,
    /// Links.
    pub network: NetworkSetup,
    /// Disks.
    pub disk: DiskSetup,
    /// Processors.
    pub cpu: CpuSetup,
    /// Clocks.
    pub clock: ClockSetup,
    /// Clients.
    pub workload: WorkloadConfig,
    /// Faults.
    pub faults: Vec<FaultSpec>,
    /// Parts that heal after the fault phase.
    #[doc(alias = "heal")]
    pub calm: RecoveryScope,
    /// Expected result.
    pub expect: Expect,
    /// Parts of the file that test less than they say.
    pub warnings: Vec<ScenarioError>,
}

/// Part of a system that recovers after the fault phase.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum RecoveryScope {
    /// All nodes.
    #[default]
    All,
    /// All clients and a random set of servers that can make progress, the core. All other servers stay broken.
    Core,
    /// As [`RecoveryScope::Core`], but another server may still send and receive nothing, or receive and send nothing.
    CoreOneWay,
}

/// Result that a scenario expects over its seeds.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Expect {
    /// Guarantees and invariants that must be violated, each at least once. Empty: all hold.
    pub violated: Vec<&'static str>,
    /// Kinds of events, by index, that must occur at least once.
    #[doc(alias = "sometimes")]
    pub sees: Vec<usize>,
    /// Kinds of events, by index, that must not occur.
    pub never: Vec<usize>,
    /// Whether invariants of the servers' state are left out, so that only guarantees to clients are judged.
    pub ignores_invariants: bool,
    /// Longest outage.
    pub unavailable: Option<Span>,
    /// Recovery timeout, if it is shorter than the mode's.
    #[doc(alias = "recovers_within")]
    pub within: Option<Span>,
}

impl<M: Mode> Scenario<M> {
    /// Reads a scenario of this mode.
    ///
    /// # Errors
    /// The first error, with its position in the file and what would be right.
    pub fn read(source: &Source) -> Result<Scenario<M>, ScenarioError> {
        let mode = ModeInfo::of::<M>();
        let (checks, file, mut options) = Validator::begin(source, &mode)?;
        let config = Config {
            servers: checks.servers.clone(),
            options: options::read::<M>(options.as_mut())?,
        };
        let uses_key = |operation, keys| steps::uses_key(&config, operation, keys);
        let (mut setup, bug) = checks.finish(file, Contract::of(&config), &uses_key)?;
        let warnings = M::option_warnings(&config, &effect::conditions(&setup, &mode));
        effect::warn_of_options(&mut setup, options.as_ref(), warnings);
        Ok(Scenario {
            setup,
            config: Arc::new(config),
            mistake: bug.map(|number| &M::BUGS[number]),
        })
    }
}

/// Injected bug of this present or former name.
pub(crate) fn injected_bug<M: Mode>(name: &str) -> Option<&'static InjectedBug<M::Server>> {
    let former = M::FORMER_NAMES.iter().filter(|(former, _)| *former == name);
    let mut names = former.map(|(_, today)| *today).chain([name]);
    names.find_map(|name| M::BUGS.iter().find(|bug| bug.name == name))
}

impl<M: Mode> Deref for Scenario<M> {
    type Target = Setup;

    fn deref(&self) -> &Setup {
        &self.setup
    }
}

impl<M: Mode> DerefMut for Scenario<M> {
    fn deref_mut(&mut self) -> &mut Setup {
        &mut self.setup
    }
}

impl Setup {
    /// Servers, then clients.
    pub fn nodes(&self) -> Vec<NodeId> {
        let clients = (1..=self.workload.clients).map(NodeId::client);
        self.servers.iter().copied().chain(clients).collect()
    }

    /// Longest usual delays without faults, if a message is sent in each `interval`; none if work costs time, since requests queue
    /// up then.
    pub(crate) fn usual_delays(&self, interval: Span, least_latency: Span) -> Option<UsualDelays> {
        let network = &self.network;
        if self.cpu.counts() || network.capacity.is_some() || self.disk.bandwidth.is_some() {
            return None;
        }
        let between = network.between.iter().map(|(.., latency)| latency);
        let latencies = between.chain([&network.latency, &network.client_latency]);
        let usual = latencies.map(|latency| latency.usual_max(interval));
        Some(UsualDelays {
            message: usual.fold(least_latency, Span::max),
            flush: self.disk.flush.max,
        })
    }

    /// Recovery timeout.
    pub(crate) fn recovery_timeout(&self) -> Span {
        let budget = self.contract.recovery_timeout;
        self.expect
            .within
            .map_or(budget, |within| within.min(budget))
    }
}

/// Name of the mode that a scenario file is for.
///
/// # Errors
/// If it names none, or one that is not among `known`.
pub fn mode_of<'a>(source: &Source, known: &[&'a str]) -> Result<&'a str, ScenarioError> {
    validator::mode_of(source, known)
}

#[cfg(test)]
mod tests {
    use netsplit_format::words;

    use super::{Machine, faults, targets, validator};
    use crate::world::target::PartitionShape;

    #[test]
    fn schema_lists_the_words_that_validation_accepts() {
        assert_eq!(validator::HEAL.map(|it| it.0), words::HEAL);
        assert_eq!(Machine::ALL.map(|it| it.0), words::MACHINES);
        assert_eq!(faults::POINTS.map(|it| it.0), words::CRASH_POINTS);
        assert_eq!(faults::DIRECTIONS.map(|it| it.0), words::DIRECTIONS);
        assert_eq!(faults::ANSWERS.map(|it| it.0), words::DNS_ANSWERS);
        assert_eq!(targets::WORDS.map(|it| it.0), words::TARGETS);
        assert_eq!(PartitionShape::ALL.map(|it| it.0), words::PARTITION_SHAPES);
    }
}
