//! A scenario whose system has been described. Its runs execute on the thread that asks for them, since a program obeys only one.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::hash::{BuildHasher, Hasher};
use std::ops::Range;
use std::rc::Rc;
use std::sync::Arc;

use netsplit::{NodeId, Span};
use netsplit_checkers::Call;
use netsplit_testbed::Source;
use netsplit_testbed::performance::Performance;
use netsplit_testbed::run::{Measured, Run, Runnable, in_progress};
use netsplit_testbed::scenario::{Scenario, ScenarioError, Setup};
use netsplit_testbed::world::RECOVERS;
use netsplit_testbed::world::fault::FaultSpec;
use netsplit_testbed::world::runtime::{Backend, Runtime};
use rustc_hash::FxBuildHasher;

use super::description::{Description, invalid};
use super::driver::Drivers;
use super::evidence::{Evidence, Examples};
use super::mode::{NAMES, System};
use super::options::{Options, TimesFrom};
use super::{client, operation, setup, shared, trial, vocabulary};
use crate::file;
use crate::identity::Identity;
use crate::supervised::{self, STOPS};
use crate::text::{joined, printable};

/// The most nodes whose complaints a violation shows.
const SHOWN_COMPLAINTS: usize = 3;

pub(super) struct SystemScenario {
    scenario: Scenario<System>,
    system: Arc<Description>,
    identity: Identity,
}

/// One identity for all programs of a system.
fn identity(system: &Description) -> Identity {
    let all = || system.commands.iter().map(|it| &it.identity);
    let binaries = BTreeSet::from_iter(all().map(|it| &it.binary));
    Identity {
        binary: format!("{:016x}", FxBuildHasher.hash_one(binaries)),
        runtime: joined(BTreeSet::from_iter(all().map(|it| &it.runtime)), ", "),
        processor: all()
            .next()
            .map(|it| it.processor.clone())
            .unwrap_or_default(),
    }
}

/// The operations that the clients of a scenario do. Every run ends with reads.
fn operations(scenario: &Scenario<System>, options: &Options) -> Vec<&'static str> {
    let workload = &scenario.workload;
    let mixes = workload.phases.iter().filter_map(|it| it.mix.as_ref());
    let mixes = mixes.chain([&workload.mix]);
    let is_used = |(index, name): &(usize, &str)| {
        *name == "get"
            || scenario.fault_keys.contains(name)
            || mixes.clone().any(|mix| mix.get(*index) > Some(&0))
    };
    let all = options.client.exchanges().map(|it| it.0).into_iter();
    all.enumerate().filter(is_used).map(|it| it.1).collect()
}

impl SystemScenario {
    pub(super) fn read(
        source: &Source,
        drivers: Option<Drivers>,
    ) -> Result<SystemScenario, ScenarioError> {
        let (file, mut table) = netsplit_format::file::read(source)?;
        let options = netsplit_format::options::read::<System>(table.as_mut())?;
        vocabulary::check(&options).map_err(|(path, help)| invalid(source, &path, help))?;
        let names = vocabulary::of(&options);
        let mut scenario = Scenario::<System>::read_with(source, &names)?;
        let system = Description::new(source, options, names, &scenario.setup.nodes(), drivers)?;
        let used = operations(&scenario, &system.options);
        for name in &used {
            client::check_operation(source, &system, name)?;
        }
        client::check_padding(source, &system, &scenario, &used)?;
        (file.step.iter()).try_for_each(|it| system.check_step(source, &it.get_ref().action))?;
        scenario.waits_for_setup = system.options.times_from == TimesFrom::Setup;
        if scenario.waits_for_setup && system.drivers.is_some() {
            let help = "leave it out: the clients of a Rust test wait for the servers themselves";
            return Err(invalid(source, &["times_from"], help));
        }
        let (identity, setup) = (identity(&system), &mut scenario.setup);
        supervised::give_latency(&mut setup.network);
        if system.missing.is_none() {
            setup.warnings.extend(file::difference(
                source,
                &system.options.identity,
                &identity,
            ));
            let pinned = file::with_texts(
                source,
                "origin",
                &[("folder", &system.folder.to_string_lossy())],
            );
            setup.source = file::with_texts(&pinned, "identity", &identity.parts());
        }
        let system = Arc::new(system);
        Ok(SystemScenario {
            scenario,
            system,
            identity,
        })
    }

    /// Its file, its options and its servers.
    pub(super) fn parts(&self) -> (&Source, &Options, &[NodeId]) {
        (self.source(), &self.system.options, &self.scenario.servers)
    }

    pub(super) fn duration(&self) -> Span {
        self.scenario.length
    }

    pub(super) fn setup(&self) -> &Setup {
        &self.scenario
    }

    /// Its operations whose effect a read can show. `delete` is last, since it needs one of the others.
    pub(super) fn writes(&self) -> Vec<&'static str> {
        let used = operations(&self.scenario, &self.system.options);
        let mut writes = Vec::from_iter(
            ["put", "add", "cas"]
                .into_iter()
                .filter(|it| used.contains(it)),
        );
        writes.extend((!writes.is_empty() && used.contains(&"delete")).then_some("delete"));
        writes
    }

    /// Runs it as a trial, and judges the evidence. The error says what has kept it from a result.
    pub(super) fn try_out<T>(&self, judge: impl FnOnce(&Evidence) -> T) -> Result<T, String> {
        let work = || {
            let examples = Examples::wanting(self.writes());
            shared::current().borrow_mut().evidence.examples = Some(examples);
            self.scenario.measure(0, Span::ZERO)
        };
        let (_, run) = self.within_run(0, work);
        let run = run.borrow();
        match run.failure.as_ref().filter(|_| !run.evidence.ends_trial()) {
            Some(failure) => Err(failure.evidence.clone()),
            None => Ok(judge(&run.evidence)),
        }
    }

    fn within_run<T>(&self, seed: u64, work: impl FnOnce() -> T) -> (T, shared::Shared) {
        let run = shared::Run::new(
            seed,
            self.system.clone(),
            self.scenario.workload.value_bytes,
        );
        let run = Rc::new(RefCell::new(run));
        let _listed = in_progress::begin(&self.scenario.source.path, seed);
        (shared::within(&run, work), run)
    }
}

/// Adds to a result what only the processes of its run know.
fn complete(scenario: &SystemScenario, mut run: Run, shared: &shared::Run) -> Run {
    run.digest = netsplit::hash::mix(run.digest ^ shared.digest.finish());
    let starts = |node| {
        (
            "starts",
            shared.starts.get(node).copied().unwrap_or(0).into(),
        )
    };
    let gauges = shared
        .stops
        .iter()
        .map(|(node, stops)| (*node, vec![(STOPS, *stops), starts(node)]));
    run.gauges = gauges.collect();
    let (servers, clients): (Vec<_>, Vec<_>) =
        shared.complaints.iter().partition(|it| !it.0.is_client());
    let complaints = servers
        .iter()
        .take(1)
        .chain(&clients)
        .take(SHOWN_COMPLAINTS);
    let complaints = String::from_iter(complaints.map(|it| format!("\n  {}", it.1)));
    let is_unreported = !run.violations.iter().any(|it| NAMES.contains(&it.broken));
    for violation in run.violations.iter_mut().filter(|it| it.broken == RECOVERS) {
        // Invariants run after the steps of servers, and none may follow the failure of a client.
        match shared.failure.as_ref().filter(|_| is_unreported) {
            Some(it) => {
                (violation.broken, violation.evidence) = (it.invariant, it.evidence.clone())
            }
            None => violation.evidence += &complaints,
        }
    }
    if run.violations.is_empty() && !run.tested.accepted.contains(&RECOVERS) {
        run.unknown.extend(shared.quitters.first().map(|server| format!(
            "{RECOVERS}: {server} exited with 0, though no step told it to, and never came back. \
             If that is intended, write under [expect]: untested = \"{RECOVERS}\""
        )));
    }
    setup::judge(scenario.setup(), &mut run, shared, &complaints);
    trial::judge(scenario, &mut run, shared);
    let (trouble, interruption) = (shared.trouble.as_deref(), &shared.interruption);
    (shared.reports).qualify(&mut run, trouble, interruption.is_none());
    run.unknown
        .extend(interruption.clone().filter(|_| trouble.is_none()));
    run
}

impl Runnable for SystemScenario {
    fn program(&self) -> Option<String> {
        let paths = self
            .system
            .commands
            .iter()
            .map(|it| it.program.path().as_os_str().as_encoded_bytes());
        let paths = joined(
            BTreeSet::from_iter(paths.map(|it| printable(it, 400))),
            ", ",
        );
        let identity = joined(
            self.identity.parts().map(|(key, it)| format!("{key} {it}")),
            ", ",
        );
        Some(format!("{paths} ({identity})"))
    }

    fn fault_specs(&self) -> &[FaultSpec] {
        self.scenario.fault_specs()
    }

    fn is_described_by_options(&self) -> bool {
        true
    }

    fn refuses(&self, backend: Backend) -> Option<String> {
        let madsim = || {
            (backend == Backend::Madsim)
                .then(|| "a real server runs under its supervisor, not on madsim".to_owned())
        };
        self.system.missing.clone().or_else(madsim)
    }

    fn run(&self, seed: u64, _: Backend) -> Run {
        self.run_inline(seed)
    }

    fn run_and_measure_service(&self, seed: u64, _: Backend) -> Run {
        self.run_inline(seed)
    }

    fn run_and_measure_performance(&self, seed: u64, _: Backend) -> (Run, Option<Performance>) {
        let ((run, performance), shared) =
            self.within_run(seed, || self.scenario.run_inline_with_performance(seed));
        let mut run = complete(self, run, &shared.borrow());
        supervised::confirm(&mut run, || self.run_unconfirmed(seed));
        (run, performance)
    }

    fn run_inline(&self, seed: u64) -> Run {
        let mut run = self.run_unconfirmed(seed);
        supervised::confirm(&mut run, || self.run_unconfirmed(seed));
        run
    }

    fn run_unconfirmed(&self, seed: u64) -> Run {
        let (run, shared) = self.within_run(seed, || self.scenario.run_inline(seed));
        complete(self, run, &shared.borrow())
    }

    fn measure(&self, seed: u64, from: Span) -> Measured {
        self.within_run(seed, || self.scenario.measure(seed, from))
            .0
    }

    fn history(&self, seed: u64) -> Option<Vec<Call>> {
        self.within_run(seed, || self.scenario.history(seed)).0
    }

    fn history_text(&self, seed: u64) -> Option<String> {
        let export = || (self.scenario).export_history(seed, Runtime::plain(), operation::exported);
        Some(self.within_run(seed, export).0)
    }

    fn weighted_events(&self, run: &Run) -> u64 {
        supervised::weighted_events(run, self.scenario.servers.len())
    }

    fn source(&self) -> &Source {
        self.scenario.source()
    }

    fn story(&self) -> &str {
        self.scenario.story()
    }

    fn mode(&self) -> &'static str {
        self.scenario.mode()
    }

    fn seeds(&self) -> Range<u64> {
        self.scenario.seeds()
    }

    fn nodes(&self) -> Vec<NodeId> {
        Runnable::nodes(&self.scenario)
    }

    fn bug(&self) -> Option<&'static str> {
        None
    }

    fn violated(&self) -> &[&'static str] {
        self.scenario.violated()
    }

    fn sometimes(&self) -> &[usize] {
        self.scenario.sometimes()
    }

    fn never(&self) -> &[usize] {
        self.scenario.never()
    }

    fn notes(&self) -> &'static [&'static str] {
        self.scenario.notes()
    }

    fn fault_phase(&self) -> Span {
        self.scenario.fault_phase()
    }

    fn rate(&self) -> u64 {
        self.scenario.rate()
    }

    fn warnings(&self) -> &[ScenarioError] {
        self.scenario.warnings()
    }

    fn recovery_timeout(&self) -> Span {
        Runnable::recovery_timeout(&self.scenario)
    }
}
