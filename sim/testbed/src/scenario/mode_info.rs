//! Modes without their types, so that the code that reads, validates and generates scenarios is compiled once for all modes.

use std::ops::Deref;

use netsplit::generator::{BandwidthLimit, Theme};
use netsplit::{
    Action, BenchProfile, Config, Invariants, Kinds, Mode, NodeClass, NodeId, OpKind, RealBug,
};
use serde_json::{Map, Value};

use super::{Contract, Scenario, ScenarioError, Setup, Source, Vocabulary, disabled_guarantees};
use crate::faults::ModeFacts;
use crate::name::{Class, Name, names};
use crate::panics;
use crate::services::Services;
use crate::setup::bounds::PerformanceBounds;
use crate::setup::resources::ClockSetup;
use crate::world::guarantees::{REWRITE_KEEPS_STATE, WORLD_GUARANTEES};
use netsplit_checkers::final_reads::SAMPLE;
use netsplit_checkers::profile::Property;
use netsplit_checkers::{Checkers, final_reads, membership};

/// Number of servers of each class in descriptions of a mode, if it can have as many.
pub(crate) const USUAL_SERVERS: u32 = 3;

/// Lines of `netsplit list` for a mode, by heading.
pub type Sections = Vec<(&'static str, Vec<String>)>;

/// Classes of servers, and whether there are clients.
type ClusterShape = (&'static [NodeClass], bool);

/// Constants of a [`Mode`], and its answers to what depends on options.
#[derive(Clone)]
pub struct ModeInfo {
    /// Reason why its steps tell nothing about performance, if there is one.
    pub refuses_bench: Option<&'static str>,
    /// Whether its nodes are programs under the supervisor.
    pub is_supervised: bool,
    /// Whether it measures replication from outside. Under `Measures::Load` its last clients, one for
    /// each server, are then observers.
    pub has_observers: bool,
    /// Corrects the definitions of its schema, which follow from its default options.
    pub amend_schema: fn(&mut Map<String, Value>),
    /// Corrects its description.
    pub amend_description: fn(&mut Sections),
    pub(crate) bench: &'static BenchProfile,
    pub(crate) facts: ModeFacts,
    pub(crate) about: &'static str,
    pub(crate) numbers_from_zero: bool,
    /// Its operations.
    pub operations: Vec<OperationInfo>,
    /// Operations whose servers a scenario can name.
    pub(crate) actions: Vec<ActionInfo>,
    /// Kinds of events.
    pub(crate) events: Vec<Name>,
    pub(crate) invariants: &'static [&'static str],
    /// Names and descriptions of the injected bugs.
    pub(crate) bugs: Vec<(&'static str, &'static str)>,
    /// Bugs of real systems that some of them repeat.
    pub(crate) real_bugs: &'static [RealBug],
    /// Keys of the faults that cannot affect it.
    pub(crate) unaffected_by: &'static [&'static str],
    /// Whether its processes have records to write.
    pub(crate) has_disks: bool,
    pub(crate) themes: &'static [Theme],
    pub(crate) bandwidth_limits: &'static [BandwidthLimit],
    /// Whether it has a [`Mode::REPLICATION`].
    pub(crate) measures_replication: bool,
    /// Default options.
    pub(crate) options: fn() -> Value,
    /// All options under some lines of TOML; null if they are invalid.
    pub(crate) options_with: fn(&str) -> Value,
    pub(crate) accepts_equal_values: bool,
    pub(crate) smallest_value: u32,
    /// Whether the type of the options accepts lines of TOML.
    pub(crate) is_well_typed: fn(&str) -> bool,
    pub(crate) option_docs: &'static str,
    pub(crate) message_docs: &'static [&'static str],
    pub(crate) event_docs: &'static [&'static str],
    pub(crate) invariant_docs: &'static [&'static str],
    /// Contract in the [`default_config`] with this number of servers of each class.
    pub(crate) contract: fn(u32) -> Contract,
    /// Guarantees beyond that contract.
    pub(crate) optional_guarantees: fn() -> Vec<disabled_guarantees::OptionalGuarantee>,
    /// Whether it has guarantees about operations in the [`default_config`].
    pub(crate) judges_operations: fn() -> bool,
    /// [`Mode::CLIENT_STREAMS`], which holds only under options with clients.
    pub(crate) has_client_streams: bool,
    /// Its classes, and whether it has clients, under the options in these lines of TOML; `None` if they are invalid.
    pub(crate) cluster: fn(&str) -> Option<ClusterShape>,
    /// Reads a scenario of this mode for the generator, which needs no disabled guarantees.
    pub(crate) reader: fn(&Source, Option<&Vocabulary>) -> Result<Setup, ScenarioError>,
    /// The names that it has in place of its constants.
    pub(crate) vocabulary: Option<Vocabulary>,
}

impl Deref for ModeInfo {
    type Target = ModeFacts;

    fn deref(&self) -> &ModeFacts {
        &self.facts
    }
}

/// An [`Operation`](netsplit::Operation) without the request that it makes.
#[derive(Clone, Debug)]
pub struct OperationInfo {
    /// Name in scenario files.
    pub name: Name,
    /// Description.
    pub about: &'static str,
    /// Whether it reads or writes.
    pub does: OpKind,
}

/// An [`Action`] without its request.
#[derive(Clone)]
pub(crate) struct ActionInfo {
    pub(crate) name: Name,
    /// With `None`, it takes servers of any class.
    pub(crate) class: Option<char>,
    pub(crate) takes_several: bool,
    pub(crate) takes_key: bool,
}

impl ActionInfo {
    fn of<M: Mode>(action: &Action<M>) -> ActionInfo {
        ActionInfo {
            name: action.operation.into(),
            class: Some(action.class),
            takes_several: action.takes_several,
            takes_key: M::EXTRAS.key_of_action.is_some(),
        }
    }
}

impl Contract {
    /// The contract of a configured mode.
    pub fn of<M: Mode>(config: &Config<M>) -> Contract {
        let disabled = disabled_guarantees::of(config);
        Contract {
            disabled_guarantees: disabled.iter().map(|it| it.guarantee).collect(),
            disabled,
            ..Contract::of_enabled(config)
        }
    }

    /// The same without the guarantees that the options turn off. The search for their remedies can take as long as a short run.
    pub(super) fn of_enabled<M: Mode>(config: &Config<M>) -> Contract {
        let checkers = Checkers::of(config);
        let bounds = M::membership(config).map(|it| it.detection.max(it.convergence));
        let guarantees = described(&checkers, bounds.is_some());
        let kinds = Vec::from_iter(M::OPERATIONS.iter().map(|it| it.does));
        let sample = |index: usize| Box::new((M::OPERATIONS[index].request)(config, SAMPLE)) as _;
        // A run that comes to a request or a view that panics reports it.
        let mut final_reads = final_reads::choose(&Checkers::default(), &kinds, &sample);
        panics::of(&mut || final_reads = final_reads::choose(&checkers, &kinds, &sample));
        let is_eventual = checkers.any_has(Property::IsEventual);
        // Linearizability judges the reads before the writes too.
        let needs_last_reads = |property| {
            is_eventual || checkers.any_has(property) && checkers.linearizable_view().is_none()
        };
        let options = serde_json::to_value(&config.options).unwrap_or_default();
        let final_reads_delay =
            M::final_reads_delay(config).or_else(|| is_eventual.then(|| M::calm_budget(config)));
        let compares_replicas =
            (M::custom_guarantees(config).iter()).any(|it| it.compares_replicas());
        Contract {
            named_guarantees: named(&guarantees, &checkers, &options),
            is_audited: needs_last_reads(Property::IsDurability),
            fault_model: M::fault_model(config),
            needed_disks: (M::EXTRAS.needed_disks)(config),
            guarantees,
            disabled_guarantees: Vec::new(),
            disabled: Vec::new(),
            fault_free_time: checkers.fault_free_time().max(bounds.unwrap_or_default()),
            recovery_timeout: M::calm_budget(config),
            removes_dead_clients: checkers.any_has(Property::NeedsDeadClient),
            final_reads,
            spares_keys: needs_last_reads(Property::JudgesFinalState),
            final_reads_delay,
            converges_within: final_reads_delay.filter(|_| compares_replicas),
            uses_dns: M::uses_dns(config),
            clients_choose: M::EXTRAS.choose_request.is_some(),
            hosts_programs: M::EXTRAS.hosts_programs,
            has_kernel: M::EXTRAS.has_kernel,
            notices_damage: M::EXTRAS.damage.is_some(),
            answer_timeouts: M::answer_timeouts(config),
        }
    }

    /// Lengthens the times that a run waits for the mode, which derives them from its timers. Drift outlasts the fault phase.
    pub(super) fn allow_for_drift(&mut self, clock: ClockSetup) {
        self.recovery_timeout = clock.on_slowest(self.recovery_timeout);
        self.final_reads_delay = self.final_reads_delay.map(|it| clock.on_slowest(it));
        self.converges_within = self.converges_within.map(|it| clock.on_slowest(it));
        self.fault_model.queue_missed = clock.on_slowest(self.fault_model.queue_missed);
    }
}

/// Names and descriptions of the guarantees. A mode can give one guarantee to clients and another time to operators.
fn described(checkers: &Checkers, has_members: bool) -> Vec<(&'static str, &'static str)> {
    let mut guarantees = Vec::new();
    for described in checkers.iter().map(|one| (one.name, one.about)) {
        if !guarantees.contains(&described) {
            guarantees.push(described);
        }
    }
    guarantees.extend(membership::GUARANTEES.iter().filter(|_| has_members));
    guarantees
}

/// The guarantees that are essential, or that the options name.
fn named(
    guarantees: &[(&'static str, &str)],
    checkers: &Checkers,
    options: &Value,
) -> Vec<&'static str> {
    let is_essential = |name| {
        checkers
            .iter()
            .any(|one| one.name == name && one.profile.has(Property::IsEssential))
    };
    let names = guarantees.iter().map(|(name, _)| *name);
    names
        .filter(|name| mentions(options, name) || is_essential(*name))
        .collect()
}

/// Whether options name a guarantee: as a value, or as a switch that is on.
fn mentions(options: &serde_json::Value, guarantee: &str) -> bool {
    match options {
        serde_json::Value::String(text) => text.split_whitespace().any(|word| word == guarantee),
        serde_json::Value::Array(items) => items.iter().any(|item| mentions(item, guarantee)),
        serde_json::Value::Object(keys) => keys.iter().any(|(key, value)| {
            // A table below them describes something else, such as the command of a server.
            key == guarantee && *value == true || !value.is_object() && mentions(value, guarantee)
        }),
        _ => false,
    }
}

fn facts_of<M: Mode>() -> ModeFacts {
    let has_clients = (M::EXTRAS.has_clients)(&M::Options::default());
    ModeFacts {
        name: M::NAME,
        servers: Class::all(default_classes::<M>()),
        services: Services::default(),
        has_clients,
        has_drivers: false,
        roles: names(M::ROLES),
        queues: M::EXTRAS.queues.to_vec(),
        streams: M::STREAMS,
        client_streams: M::CLIENT_STREAMS && has_clients,
        clients_abandon: false,
        compares_flushes: M::EXTRAS.compares_flushes,
        messages: <M::Message as Kinds>::KINDS,
        excluded_faults: M::EXCLUDED_FAULTS.to_vec(),
        generator: &M::GENERATOR,
        runs_programs: false,
        chief: None,
        failover: None,
        only_without_power: None,
        loses_data: None,
        hosts_programs: M::EXTRAS.hosts_programs,
        has_kernel: M::EXTRAS.has_kernel,
    }
}

impl ModeInfo {
    /// The constants of a mode.
    pub fn of<M: Mode>() -> ModeInfo {
        let operations = M::OPERATIONS.iter().map(|operation| OperationInfo {
            name: operation.name.into(),
            about: operation.about,
            does: operation.does,
        });
        let bugs = M::BUGS.iter();
        ModeInfo {
            refuses_bench: None,
            is_supervised: false,
            has_observers: false,
            amend_schema: |_| {},
            amend_description: |_| {},
            bench: &M::EXTRAS.bench,
            facts: facts_of::<M>(),
            about: M::ABOUT,
            numbers_from_zero: M::EXTRAS.numbers_from_zero,
            operations: operations.collect(),
            actions: M::EXTRAS.actions.iter().map(ActionInfo::of).collect(),
            events: names(<M::Note as Kinds>::KINDS),
            invariants: <M::Invariants as Invariants<M>>::NAMES,
            invariant_docs: <M::Invariants as Invariants<M>>::DOCS,
            bugs: bugs
                .map(|injected| (injected.name, injected.about))
                .collect(),
            real_bugs: M::EXTRAS.real_bugs,
            unaffected_by: M::UNAFFECTED_BY,
            has_disks: std::any::type_name::<M::Record>()
                != std::any::type_name::<netsplit::Never>(),
            themes: M::EXTRAS.themes,
            bandwidth_limits: M::BANDWIDTH_LIMITS,
            options: || serde_json::to_value(M::Options::default()).unwrap_or_default(),
            options_with: |lines| {
                serde_json::to_value(netsplit_format::options::parse::<M>(lines))
                    .unwrap_or_default()
            },
            accepts_equal_values: M::ACCEPTS_EQUAL_VALUES,
            smallest_value: M::SMALLEST_VALUE,
            is_well_typed: netsplit_format::options::is_well_typed::<M>,
            option_docs: M::OPTION_DOCS,
            message_docs: M::MESSAGE_DOCS,
            event_docs: M::EVENT_DOCS,
            measures_replication: M::REPLICATION.is_some(),
            contract: |number| Contract::of(&default_config::<M>(number)),
            optional_guarantees: || {
                disabled_guarantees::optional(&default_config::<M>(USUAL_SERVERS))
            },
            judges_operations: || !Checkers::of(&default_config::<M>(USUAL_SERVERS)).is_empty(),
            has_client_streams: M::CLIENT_STREAMS,
            cluster: |lines| {
                let options = netsplit_format::options::parse::<M>(lines)?;
                Some((
                    M::classes(&options).ok()?,
                    (M::EXTRAS.has_clients)(&options),
                ))
            },
            reader: |source, names| {
                Ok(Scenario::<M>::read_as(source, names, Contract::of_enabled)?.setup)
            },
            vocabulary: None,
        }
    }

    /// Reads a scenario for the generator.
    pub(crate) fn read(&self, source: &Source) -> Result<Setup, ScenarioError> {
        (self.reader)(source, self.vocabulary.as_ref())
    }

    /// Takes the classes, and whether there are clients, from other options than the default ones.
    pub(crate) fn set_cluster(&mut self, classes: &[NodeClass], has_clients: bool) {
        (self.facts.servers, self.facts.has_clients) = (Class::all(classes), has_clients);
        self.facts.client_streams = self.has_client_streams && has_clients;
    }

    /// Indexes of the operations that only read.
    pub(crate) fn reads(&self) -> Vec<usize> {
        let indexes = 0..self.operations.len();
        indexes
            .filter(|index| self.operations[*index].does == OpKind::Read)
            .collect()
    }

    /// Names of the operations.
    pub(crate) fn operation_names(&self) -> Vec<&str> {
        self.operations
            .iter()
            .map(|operation| &*operation.name)
            .collect()
    }

    /// Names of everything that can be violated: guarantees, invariants, and the world's own guarantees.
    pub(crate) fn violable(&self, contract: &Contract) -> Vec<&'static str> {
        let guarantees: Vec<&str> = contract.guarantees.iter().map(|(name, _)| *name).collect();
        [
            &guarantees,
            self.invariants,
            &WORLD_GUARANTEES,
            &[REWRITE_KEEPS_STATE],
            &PerformanceBounds::NAMES,
        ]
        .concat()
    }
}

/// Classes under the default options. If the mode refuses them, the scenario that has these options says why.
fn default_classes<M: Mode>() -> &'static [NodeClass] {
    M::classes(&M::Options::default()).unwrap_or(M::SERVERS)
}

/// Configuration with default options.
pub(crate) fn default_config<M: Mode>(number: u32) -> Config<M> {
    Config {
        servers: default_servers(&Class::all(default_classes::<M>()), number),
        options: M::Options::default(),
    }
}

/// This number of servers of each class, or the nearest that the class allows.
pub(crate) fn default_servers(classes: &[Class], number: u32) -> Vec<NodeId> {
    let names =
        |class: &Class| class.names(number.clamp(*class.number.start(), *class.number.end()));
    classes.iter().flat_map(names).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kv_mode::KvMode;
    use crate::modes::usual;
    use netsplit::Span;

    impl ModeInfo {
        /// [`KvMode`] with a kind of message, and without these faults.
        pub(crate) fn of_test(excluded: &[&'static str]) -> ModeInfo {
            let mut mode = ModeInfo::of::<KvMode>();
            (mode.facts.messages, mode.facts.excluded_faults) = (&["ping"], excluded.to_vec());
            mode.has_disks = true;
            mode
        }
    }

    #[test]
    fn waits_grow_with_drift() {
        let with_waits = |secs| {
            let mut contract = Contract::of(&usual::<KvMode>());
            contract.recovery_timeout = Span::secs(secs);
            contract.final_reads_delay = Some(Span::secs(secs));
            contract.fault_model.queue_missed = Span::secs(secs);
            contract
        };
        let mut contract = with_waits(3);
        contract.allow_for_drift(ClockSetup {
            offset: Span::ZERO,
            drift_ppm: 250_000,
        });
        assert_eq!(contract, with_waits(4));
    }
}
