//! A scenario of any mode, and the usual ways to run it.

use std::ops::Range;

use netsplit::{Mode, NodeId, Span};

use super::simulation::{self, AnyWorld, Begin, Running};
use super::{Measures, Run, RunOptions, Simulation};
use crate::faults::FaultSpec;
use crate::performance::Performance;
use crate::scenario::{Name, Scenario, ScenarioError, Setup, Source};
use crate::world::probe::Probe;
use crate::world::runtime::{Backend, Runtime};

/// A scenario of any mode.
pub trait Runnable: Send + Sync {
    /// The scenario without the types of its mode.
    fn setup(&self) -> &Setup;
    /// Makes the run of a seed. No step happens before it is advanced or finished.
    fn start<'a>(&'a self, seed: u64, options: RunOptions) -> Box<dyn Simulation + 'a>;
}

impl<M: Mode> Runnable for Scenario<M> {
    fn setup(&self) -> &Setup {
        &self.setup
    }

    fn start<'a>(&'a self, seed: u64, options: RunOptions) -> Box<dyn Simulation + 'a> {
        simulation::start(self, seed, options)
    }
}

impl<M: Mode> Begin for Scenario<M> {
    fn begin<'a>(
        &'a self,
        seed: u64,
        options: RunOptions,
        runtime: Runtime,
    ) -> Box<dyn AnyWorld<'a> + 'a> {
        Running::boxed(self, seed, (options, runtime), None)
    }
}

impl dyn Runnable + '_ {
    /// Makes a whole run. A failure of supervised programs counts only if a second run confirms it.
    pub fn run_with(&self, seed: u64, options: RunOptions) -> Run {
        let confirms = self.setup().program.is_some();
        let again = RunOptions {
            probe: options.probe.clone().filter(|_| confirms),
            ..RunOptions::default().plain()
        };
        let mut run = self.start(seed, options).finish();
        if confirms {
            run.confirm(|| self.start(seed, again).finish());
        }
        run
    }

    /// Runs it with the default options.
    pub fn run(&self, seed: u64, backend: Backend) -> Run {
        self.run_with(seed, RunOptions::on(backend))
    }

    /// The same without a second run, for a search among many failures.
    pub fn run_unconfirmed(&self, seed: u64) -> Run {
        self.start(seed, RunOptions::default()).finish()
    }

    /// The same without any shortcut for programs, as the second run that confirms a failure.
    pub fn run_plainly(&self, seed: u64) -> Run {
        self.start(seed, RunOptions::default().plain()).finish()
    }

    /// Runs it, and measures the service.
    pub fn run_and_measure_service(&self, seed: u64, backend: Backend) -> Run {
        self.run_with(seed, RunOptions::on(backend).measuring(Measures::Service))
    }

    /// Runs it on this thread without a runtime, and measures the service.
    pub fn run_inline(&self, seed: u64) -> Run {
        self.run_and_measure_service(seed, Backend::Inline)
    }

    /// The same on a backend, as far as it can run on this thread.
    pub fn run_traced(&self, seed: u64, backend: Backend) -> Run {
        self.run_and_measure_service(seed, backend.inline())
    }

    /// The same with a probe.
    pub fn run_probed(&self, seed: u64, backend: Backend, probe: &Probe) -> Run {
        let mut options = RunOptions::on(backend.inline()).measuring(Measures::Service);
        options.probe = Some(probe.clone());
        self.run_with(seed, options)
    }

    fn run_unjudged(&self, seed: u64, measures: Measures) -> Run {
        self.run_with(seed, RunOptions::on(Backend::Inline).measuring(measures))
    }

    /// Measures the performance of a run on this thread, from an instant on; `None` if its processes run outside of the world's
    /// processors.
    pub fn performance(&self, seed: u64, from: Span) -> Option<Performance> {
        let run = || self.run_unjudged(seed, Measures::Load { from }).performance;
        Some(
            *self
                .setup()
                .backend
                .is_none_or(|it| it.can_stop())
                .then(run)??,
        )
    }

    /// History of the client operations of a run, as the text of a file: see [`export`](super::export).
    pub fn history_text(&self, seed: u64) -> Option<String> {
        self.run_unjudged(seed, Measures::History).history
    }

    /// Reason why it cannot run on a backend, if it cannot.
    pub fn refuses(&self, backend: Backend) -> Option<String> {
        self.setup()
            .missing
            .clone()
            .or_else(|| backend.refuses_scenario(self.setup()))
    }

    /// Scenario file.
    pub fn source(&self) -> &Source {
        &self.setup().source
    }

    /// Comment at the top of the file.
    pub fn story(&self) -> &str {
        &self.setup().story
    }

    /// The programs that its runs start, with what else a result depends on; `None` if they start none.
    pub fn program(&self) -> Option<String> {
        self.setup().program.clone()
    }

    /// Whether its options describe the system itself.
    pub fn is_described_by_options(&self) -> bool {
        self.setup().is_described_by_options
    }

    /// Its faults and steps.
    pub fn fault_specs(&self) -> &[FaultSpec] {
        &self.setup().faults
    }

    /// Name of the mode.
    pub fn mode(&self) -> &'static str {
        self.setup().mode
    }

    /// Seeds of the file.
    pub fn seeds(&self) -> Range<u64> {
        self.setup().seeds.clone()
    }

    /// Servers and clients.
    pub fn nodes(&self) -> Vec<NodeId> {
        self.setup().nodes()
    }

    /// The node with a name, or the replicas of the service with it.
    pub fn nodes_called(&self, name: &str) -> Option<Vec<NodeId>> {
        self.setup().services.nodes_called(name, &self.nodes())
    }

    /// Name of the injected bug.
    pub fn bug(&self) -> Option<&'static str> {
        self.setup().bug
    }

    /// Guarantees and invariants that must be violated, each at least once. Empty if all must hold.
    pub fn violated(&self) -> &[&'static str] {
        &self.setup().expect.violated
    }

    /// Kinds of events that must occur, by index.
    pub fn sometimes(&self) -> &[usize] {
        &self.setup().expect.sees
    }

    /// Kinds of events that must not occur, by index.
    pub fn never(&self) -> &[usize] {
        &self.setup().expect.never
    }

    /// Names of the kinds of events.
    pub fn notes(&self) -> &[Name] {
        &self.setup().events
    }

    /// Duration of the fault phase.
    pub fn fault_phase(&self) -> Span {
        self.setup().length
    }

    /// Operations a second that all clients together should begin in the fault phase; 0 if the load has phases.
    pub fn rate(&self) -> u64 {
        self.setup().rate()
    }

    /// Parts of the file that test less than they say.
    pub fn warnings(&self) -> &[ScenarioError] {
        &self.setup().warnings
    }

    /// Recovery timeout of the mode.
    pub fn recovery_timeout(&self) -> Span {
        self.setup().contract.recovery_timeout
    }
}
