//! Validation: from the file as written to a scenario that can be run.

use std::cell::RefCell;
use std::ops::{Deref, Range};

use netsplit::plural::counted;
use netsplit::{FaultModel, NodeId, SortedSet, Span};
use netsplit_format::alternatives::{Names, NodesFile};
use netsplit_format::file::{self, ExpectFile, File};
use toml::Spanned;

use super::identities::IdentityKeys;
use super::mode_info::ModeInfo;
use super::{Contract, Expect, RecoveryScope, ScenarioError, Setup, Source};
use crate::faults::target::Zones;
use crate::faults::{FaultLimits, FaultSpec, FindsRemedy, Reader, kinds};
use crate::name::{Class, Name, texts};
use crate::setup::OptionalChecks;
use crate::setup::resources::{ClockSetup, NetworkSetup};
use crate::setup::{CONTROLS, SETTINGS, SETUP, TEST_PREFIX, WORKLOAD};
use crate::world::REWRITE_KEEPS_STATE;

/// Fault model that allows every fault.
const ANY_FAULT: FaultModel = FaultModel {
    lost_servers: u32::MAX,
    lying_flushes: true,
    drift_ppm: u32::MAX,
    clocks_apart: None,
    queue_missed: Span::ZERO,
};

/// Choices for `heal`.
pub(super) const HEAL: [(&str, RecoveryScope); 3] = [
    ("all", RecoveryScope::All),
    ("core", RecoveryScope::Core),
    ("core_one_way", RecoveryScope::CoreOneWay),
];

pub(super) fn mode_of<'a>(source: &Source, known: &[&'a str]) -> Result<&'a str, ScenarioError> {
    let mode = file::mode_name(source)?;
    let (place, name) = (mode.span(), mode.get_ref());
    let found = known.iter().find(|mode| *mode == name);
    found.copied().ok_or_else(|| {
        ScenarioError::unknown(source, Some(place), "mode", name, known.iter().copied())
    })
}

/// Longest fault phase: a day of virtual time.
const MOST_LENGTH: Span = Span::secs(24 * 3600);
/// Largest number of seeds in a file.
const MOST_SEEDS: u64 = 1_000_000;

/// Comment at the top of the file, without its marks. Lines that begin with `#:` are for editors.
fn story(text: &str) -> String {
    let is_before = |line: &&str| line.starts_with("#:") || line.trim().is_empty();
    let lines = text.lines().map(str::trim_start).skip_while(is_before);
    let lines = lines.take_while(|line| line.starts_with('#'));
    lines
        .map(|line| line.trim_start_matches('#').trim())
        .collect::<Vec<_>>()
        .join("\n")
}

/// [`uses_key`](super::steps::uses_key) for the mode and the configuration of a scenario.
pub(super) type UsesKey<'a> = &'a dyn Fn(usize, u32) -> bool;

/// Context for the validation of single values.
pub(super) struct Validator<'a> {
    reader: Reader<'a>,
    pub(super) mode: &'a ModeInfo,
    pub(super) keys: u32,
}

impl<'a> Deref for Validator<'a> {
    type Target = Reader<'a>;

    fn deref(&self) -> &Reader<'a> {
        &self.reader
    }
}

impl<'a> Validator<'a> {
    /// Determines the servers of a file: the contract of a mode depends on them.
    pub(super) fn begin(
        source: &'a Source,
        mode: &'a ModeInfo,
        file: &File,
    ) -> Result<Validator<'a>, ScenarioError> {
        mode.check_declaration()?;
        let reader = Reader {
            source,
            mode,
            servers: Vec::new(),
            clients: *file.workload.clients.get_ref(),
            zones: Zones::default(),
            within: FaultLimits::default(),
            remedy: &|_| None,
            warnings: RefCell::default(),
        };
        let keys = *file.workload.keys.get_ref();
        let mut checks = Validator { reader, mode, keys };
        checks.reader.servers = checks.servers(&file.nodes)?;
        if mode.numbers_from_zero {
            for server in &mut checks.reader.servers {
                *server = server.previous();
            }
        }
        Ok(checks)
    }

    /// Validates the rest of the file against the contract of the mode. Returns the setup, and the index of the injected bug
    /// if the file names one.
    pub(super) fn finish(
        mut self,
        mut file: File,
        mut contract: Contract,
        uses_key: UsesKey,
        remedy: FindsRemedy<'a>,
    ) -> Result<(Setup, Option<usize>), ScenarioError> {
        self.reader.remedy = remedy;
        let checks = optional_checks(&file.expect);
        let identity_keys = IdentityKeys::of(&file);
        let length = self.duration(&file.duration)?;
        let workload = self.workload(&file.workload, &file.load, length)?;
        self.reader.zones = self.zones(file.zones.take())?;
        let machine = self.machine(file.machine.as_ref())?;
        let (cpu, call_cpu) = self.processors(&machine, &file.cpu)?;
        self.reader.within = fault_limits(&file, &contract, cpu.counts(), length);
        let (fault_keys, faults) = self.faults_and_steps(&mut file, uses_key)?;
        let network = self.network(&file.network, &machine)?;
        let loads = (&file.workload, &file.load[..]);
        self.check_volume(loads, &workload, (network.client_latency, cpu))?;
        self.check_starts(&faults)?;
        let clock = self.check_times(&file, &network, &mut contract)?;
        let operations = self.mode.operations.iter();
        let mut setup = Setup {
            mode: self.mode.name,
            bug: None,
            backend: None,
            program: None,
            missing: None,
            obstacle: None,
            notes: Vec::new(),
            is_described_by_options: false,
            messages: self.mode.messages,
            roles: self.mode.roles.clone(),
            story: story(&self.source.text),
            fault_identities: self.identities(&identity_keys, &faults)?,
            faults,
            fault_keys,
            checkers: Default::default(),
            membership: None,
            events: self.mode.events.clone(),
            operations: operations.map(|it| it.name.clone()).collect(),
            seeds: self.seeds(&file.seeds)?,
            length,
            waits_for_setup: false,
            start_seed: None,
            prefix_seed: file.prefix_seed,
            ends_at_violation: false,
            survives: Vec::new(),
            inputs: std::collections::BTreeMap::new(),
            drivers: 0,
            has_suite: false,
            spares_drivers: false,
            shared_interfaces: Default::default(),
            calm: self.recovery_scope(file.heal.as_ref())?,
            network,
            disk: self.disk(&file.disk, &machine)?,
            cpu,
            call_cpu,
            clock,
            workload,
            value_edges: self.value_edges(&file.workload)?,
            checks,
            expect: self.expect(file.expect, &self.mode.violable(&contract))?,
            contract,
            source: self.source.clone(),
            servers: self.servers.clone(),
            classes: self.mode.servers.clone(),
            services: self.mode.services.clone(),
            zones: self.zones.clone(),
            warnings: self.warnings.take(),
        };
        let bug = file.bug.map(|name| self.bug(&name)).transpose()?;
        setup.bug = bug.map(|index| self.mode.bugs[index].0);
        Ok((setup, bug))
    }

    /// Warns of the times of a file that do not fit those of its contract. Returns its clocks, for whose drift the contract then allows.
    fn check_times(
        &self,
        file: &File,
        network: &NetworkSetup,
        contract: &mut Contract,
    ) -> Result<ClockSetup, ScenarioError> {
        if file.expect.violated.is_none() {
            self.check_round_trips(&file.network, network, &contract.answer_timeouts);
        }
        let clock = self.clock(&file.clock)?;
        contract.allow_for_drift(clock);
        let recovers_within = file.expect.recovers_within.as_ref();
        self.check_recovery_limit(recovers_within, contract.recovery_timeout);
        Ok(clock)
    }

    /// The faults of a file and then its steps, and the key of each.
    fn faults_and_steps(
        &self,
        file: &mut File,
        uses_key: UsesKey,
    ) -> Result<(Vec<Name>, Vec<FaultSpec>), ScenarioError> {
        let faults = file.fault.iter().map(|fault| self.fault(fault));
        let steps = file.step.drain(..).map(|step| self.step(step, uses_key));
        let (keys, faults): (_, Vec<FaultSpec>) = faults.chain(steps).collect::<Result<_, _>>()?;
        for (file, spec) in file.fault.iter().zip(&faults) {
            kinds().for_each(|kind| (kind.warn_among)(self, file.get_ref(), spec, &faults));
        }
        Ok((keys, faults))
    }

    /// Index of an injected bug.
    fn bug(&self, name: &Spanned<String>) -> Result<usize, ScenarioError> {
        let bugs: Vec<&str> = self.mode.bugs.iter().map(|(name, _)| *name).collect();
        self.find(name.get_ref(), name.span(), "injected bug", &bugs)
    }

    fn duration(&self, length: &Spanned<Span>) -> Result<Span, ScenarioError> {
        let (place, length) = (length.span(), *length.get_ref());
        if length == Span::ZERO {
            return Err(self
                .at(place, "a fault phase of no length")
                .help("20s is usual"));
        }
        if length > MOST_LENGTH {
            let message = format!("a fault phase of {length} is too long");
            return Err(self
                .at(place, message)
                .help(format!("at most {MOST_LENGTH}")));
        }
        Ok(length)
    }

    /// Number of the line in which a place begins.
    pub(super) fn line(&self, place: &Range<usize>) -> usize {
        1 + self.source.text[..place.start].matches('\n').count()
    }

    /// Names of the servers.
    fn servers(&self, nodes: &Spanned<NodesFile>) -> Result<Vec<NodeId>, ScenarioError> {
        let of = |class: &Class, number: u32, place: Range<usize>| {
            if class.number.contains(&number) {
                return Ok(class.names(number));
            }
            let (least, most) = (class.number.start(), class.number.end());
            let (mode, name) = (self.mode.name, &class.name);
            let message = match self.mode.servers[..] {
                [_] => format!("{} cannot run {mode}", counted(number, "node")),
                _ => format!("{mode} cannot run with `{name} = {number}`"),
            };
            let help = match least == most {
                true => format!("it runs with {least}"),
                false => format!("it runs with {least} to {most}"),
            };
            Err(self.at(place, message).help(help))
        };
        let numbers = match (nodes.get_ref(), &self.mode.servers[..]) {
            (NodesFile::Number(number), [class]) => {
                return Ok(of(class, *number, nodes.span())?.collect());
            }
            (NodesFile::ByClass(numbers), [class]) => {
                let message = format!("{} has one kind of node", self.mode.name);
                let number = numbers.values().next().map(|number| *number.get_ref());
                let number = number.filter(|number| class.number.contains(number));
                let help = format!("write nodes = {}", number.unwrap_or(*class.number.start()));
                return Err(self.at(nodes.span(), message).help(help));
            }
            (NodesFile::ByClass(numbers), _) => numbers,
            (NodesFile::Number(number), classes) => {
                let message = format!("{} has {} kinds of node", self.mode.name, classes.len());
                let all: Vec<String> = classes
                    .iter()
                    .map(|class| {
                        let number = (*number)
                            .min(*class.number.end())
                            .max(*class.number.start());
                        format!("{} = {number}", class.name)
                    })
                    .collect();
                let help = format!("write nodes = {{ {} }}", all.join(", "));
                return Err(self.at(nodes.span(), message).help(help));
            }
        };
        let known: Vec<&str> = self.mode.servers.iter().map(|class| &*class.name).collect();
        for name in numbers.keys() {
            self.find(name.get_ref(), name.span(), "kind of node", &known)?;
        }
        let mut servers = Vec::new();
        for class in &self.mode.servers {
            let Some((_, number)) = numbers
                .iter()
                .find(|(name, _)| *name.get_ref() == class.name)
            else {
                let message = format!("`{}` is missing", class.name);
                let help = format!("write {} = {}", class.name, class.number.start());
                return Err(self.at(nodes.span(), message).help(help));
            };
            servers.extend(of(class, *number.get_ref(), number.span())?);
        }
        Ok(servers)
    }

    fn recovery_scope(
        &self,
        heal: Option<&Spanned<String>>,
    ) -> Result<RecoveryScope, ScenarioError> {
        heal.map_or(Ok(RecoveryScope::All), |name| {
            self.one_of(name, "choice for `heal`", &HEAL)
        })
    }

    fn seeds(&self, seeds: &Spanned<String>) -> Result<Range<u64>, ScenarioError> {
        scenario_seeds(seeds.get_ref())
            .map_err(|wrong| self.at(seeds.span(), wrong).help("write \"0..16\""))
    }

    fn expect(&self, file: ExpectFile, names: &[&'static str]) -> Result<Expect, ScenarioError> {
        let performance = self.bounds(&file)?;
        let ignored = file.invariants.filter(|checked| !checked.get_ref());
        if let Some(empty) = file
            .violated
            .as_ref()
            .filter(|it| it.get_ref().0.is_empty())
        {
            let message =
                "`violated` names nothing, but permits faults that the mode does not survive";
            let warning = self
                .at(empty.span(), message)
                .help("leave it out; or, to test such faults, write beyond_fault_model = true");
            self.warn(warning.misconfiguration());
        }
        let place = file
            .violated
            .as_ref()
            .map(Spanned::span)
            .unwrap_or_default();
        let violated = self.among(file.violated, names, "guarantee or invariant")?;
        self.check_violated_bounds(&performance, (&violated, place), names)?;
        let unchecked = violated
            .iter()
            .map(|place| names[*place])
            .find(|name| self.mode.invariants.contains(name));
        let unchecked = unchecked.filter(|_| file.ready_made_invariants != Some(true));
        if let (Some(ignored), Some(name)) = (&ignored, unchecked) {
            let message = format!("`{name}` is an invariant, and none is checked here");
            return Err(self
                .at(ignored.span(), message)
                .help("leave this out, or name a guarantee under `violated`"));
        }
        let notes = &texts(&self.mode.events);
        let sometimes = self.among(file.sometimes, notes, "known event")?;
        let place = file.never.as_ref().map(Spanned::span).unwrap_or_default();
        let never = self.among(file.never, notes, "known event")?;
        if let Some(both) = never.iter().find(|kind| sometimes.contains(kind))
            && violated.is_empty()
        {
            let message = format!(
                "`{}` is under `sometimes` too, so the scenario cannot pass",
                notes[*both]
            );
            self.warn(
                self.at(place, message)
                    .help("name the event under one of the two"),
            );
        }
        Ok(Expect {
            violated: violated.into_iter().map(|place| names[place]).collect(),
            sees: sometimes,
            never,
            ignores_invariants: ignored.is_some(),
            unavailable: file.unavailable,
            unavailable_with_majority: file.unavailable_with_majority,
            within: file.recovers_within.map(Spanned::into_inner),
            performance,
            untested: self.untested(file.untested, names)?,
            has_optional_faults: file.all_faults == Some(false),
        })
    }

    /// Names under `untested`. A guarantee that the options turn off is known from the default ones.
    fn untested(
        &self,
        names: Option<Spanned<Names>>,
        violable: &[&'static str],
    ) -> Result<Vec<Name>, ScenarioError> {
        let Some(names) = names else {
            return Ok(Vec::new());
        };
        let usual = (self.mode.contract)(super::USUAL_SERVERS).guarantees;
        let guarantees = violable
            .iter()
            .copied()
            .filter(|it| !self.mode.invariants.contains(it));
        let guarantees = guarantees.chain(usual.into_iter().map(|(name, _)| name));
        // Modes that share scenarios need not all promise these bounds.
        let guarantees = guarantees.chain(["available", "prompt"]);
        let operations = self.mode.operation_names();
        let known = guarantees.chain(kinds().map(|it| it.key)).chain(operations);
        let mut known = SortedSet::from_iter(known.chain([WORKLOAD, SETTINGS, CONTROLS]));
        let has_guests = self.mode.hosts_programs;
        if has_guests {
            // Checks on logs are events.
            known.extend(self.mode.events.iter().map(|event| &**event));
            known.extend([
                SETUP,
                "assertion",
                "commands_succeed",
                "tests_pass",
                "history",
            ]);
        }
        let known = Vec::from_iter(known);
        let checked = |name: &String| {
            // Only a run shows the assertions and the test commands of guests. A wrong name accepts nothing.
            let is_of_guest = name.starts_with("assertion: ")
                || name.starts_with(TEST_PREFIX)
                || name.contains('/')
                || name.parse::<NodeId>().is_ok();
            if !(has_guests && is_of_guest) {
                self.find(name, names.span(), "guarantee, fault or operation", &known)?;
            }
            Ok(name.clone().into())
        };
        let mut untested = Vec::new();
        for name in &names.get_ref().0 {
            match self.containers(name) {
                Some(nodes) => {
                    untested.extend(nodes.iter().map(|node| Name::from(node.to_string())));
                    untested.extend(checked(name).ok().filter(|_| known.contains(&&**name)));
                }
                None => untested.push(checked(name)?),
            }
        }
        Ok(untested)
    }

    fn among(
        &self,
        names: Option<Spanned<Names>>,
        known: &[&str],
        what: &str,
    ) -> Result<Vec<usize>, ScenarioError> {
        let Some(names) = names else {
            return Ok(Vec::new());
        };
        let find = |name: &String| self.find(name, names.span(), what, known);
        names.get_ref().0.iter().map(find).collect()
    }
}

/// Limits of the faults of a file. `costs` says whether processing takes time.
fn fault_limits(file: &File, contract: &Contract, costs: bool, length: Span) -> FaultLimits {
    let offset = file.clock.offset.as_ref();
    FaultLimits {
        costs: costs || contract.hosts_programs,
        fault_model: match file.expect.violated {
            None if !optional_checks(&file.expect).beyond_fault_model => contract.fault_model,
            _ => ANY_FAULT,
        },
        length,
        uses_dns: contract.uses_dns,
        apart: offset.map_or(Span::ZERO, |offset| *offset.get_ref() * 2),
    }
}

fn optional_checks(file: &ExpectFile) -> OptionalChecks {
    let mut violated = file.violated.iter().flat_map(|it| &it.get_ref().0);
    OptionalChecks {
        beyond_fault_model: file.beyond_fault_model == Some(true),
        ready_made: file.ready_made_invariants == Some(true),
        rewrites: file.rewrites == Some(true) || violated.any(|it| it == REWRITE_KEEPS_STATE),
    }
}

/// Parses `0..16`: from the first seed to before the second.
pub fn seed_range(text: &str) -> Result<Range<u64>, String> {
    let ends = text
        .split_once("..")
        .map(|(first, end)| (first.trim().parse(), end.trim().parse()));
    let Some((Ok(first), Ok(end))) = ends else {
        return Err(format!("`{text}` is not a range of seeds, such as `0..16`"));
    };
    if first >= end {
        return Err(format!("`{text}` holds no seed"));
    }
    Ok(first..end)
}

/// Parses the seeds of a scenario, whose runs are all kept in memory.
pub fn scenario_seeds(text: &str) -> Result<Range<u64>, String> {
    let seeds = seed_range(text)?;
    if seeds.end - seeds.start > MOST_SEEDS {
        return Err(format!("`{text}` holds more than {MOST_SEEDS} seeds"));
    }
    Ok(seeds)
}
