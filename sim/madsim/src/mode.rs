//! A service as a mode of the command line, all of whose runs execute on madsim.

use std::fmt;
use std::marker::PhantomData;
use std::ops::Range;

use netsplit::{BenchProfile, Guarantee, Mode, NodeId, OpKind, RealBug, Span};
use netsplit_checkers::Call;
use netsplit_sim::{AnyMode, Source};
use netsplit_testbed::generate::{BlackBox, Overrides};
use netsplit_testbed::performance::Performance;
use netsplit_testbed::run::{Measured, measure};
use netsplit_testbed::run::{Run, Runnable};
use netsplit_testbed::scenario::{Scenario, ScenarioError};
use netsplit_testbed::world::World;
use netsplit_testbed::world::runtime::{self, Backend};
use serde_json::{Map, Value};

use crate::service::{Guest, Service};
use crate::unsupported;

/// The mode of a service: `Madsim::new(Store)`.
///
/// Its scenarios always run on madsim, with `--host madsim` or without it.
pub struct Madsim<S>(PhantomData<fn() -> S>);

impl<S: Service> Madsim<S> {
    /// The mode of a service.
    #[must_use]
    pub fn new(_: S) -> Madsim<S> {
        Madsim(PhantomData)
    }

    fn mode() -> Guest<S> {
        Guest::new()
    }
}

impl<S> fmt::Debug for Madsim<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Madsim")
    }
}

impl<S: Service> AnyMode for Madsim<S> {
    fn check_declaration(&self) -> Result<(), ScenarioError> {
        Self::mode().check_declaration()
    }

    fn read(&self, source: &Source) -> Result<Box<dyn Runnable>, ScenarioError> {
        unsupported::check(source)?;
        let scenario = Scenario::read(source)?;
        if let Some(refusal) = Backend::Madsim.refuses(&scenario.network) {
            return Err(unsupported::latency(source, &refusal));
        }
        Ok(Box::new(OnMadsim::<S>(scenario)))
    }

    fn draw(&self, seed: u64, bug: Option<&str>) -> Result<Source, ScenarioError> {
        self.draw_with(seed, Overrides::with_bug(bug))
    }

    fn draw_with(&self, seed: u64, overrides: Overrides) -> Result<Source, ScenarioError> {
        unsupported::leave_out(&Self::mode().draw_with(seed, overrides)?)
    }

    fn draw_black_box(
        &self,
        seed: u64,
        overrides: Overrides,
        checks: BlackBox,
    ) -> Result<Source, ScenarioError> {
        unsupported::leave_out(&Self::mode().draw_black_box(seed, overrides, checks)?)
    }

    fn name(&self) -> &'static str {
        S::NAME
    }

    fn about(&self) -> &'static str {
        S::ABOUT
    }

    fn refused_choices(&self) -> Vec<String> {
        Self::mode().refused_choices()
    }

    fn events(&self) -> &'static [&'static str] {
        Self::mode().events()
    }

    fn goals(&self) -> Vec<(&'static str, usize)> {
        Self::mode().goals()
    }

    fn refuses_bench(&self) -> Option<&'static str> {
        Some("madsim simulates no processor time, bandwidth or disk latency")
    }

    fn load(&self) -> &'static BenchProfile {
        Self::mode().load()
    }

    fn operations(&self) -> Vec<(&'static str, OpKind)> {
        Self::mode().operations()
    }

    fn mistakes(&self) -> Vec<&'static str> {
        Self::mode().bugs()
    }

    fn real_bugs(&self) -> &'static [RealBug] {
        Self::mode().real_bugs()
    }

    fn schema(&self) -> Map<String, Value> {
        Self::mode().schema()
    }

    fn describe(&self) -> Vec<(&'static str, Vec<String>)> {
        let mut sections = Self::mode().describe();
        // The only kind of message is internal.
        sections.retain(|(heading, _)| *heading != "messages");
        sections.push(("faults that are refused", unsupported::faults()));
        sections
    }
}

/// A scenario whose runs execute on madsim, whichever backend a command names.
struct OnMadsim<S: Service>(Scenario<Guest<S>>);

/// Clears the faults that seem to have affected no message: madsim transmits the messages, so the simulation cannot tell.
fn without_idle_faults(mut run: Run) -> Run {
    run.idle_faults.clear();
    for count in &mut run.tested.faults {
        count.is_idle = false;
        count.strikes.iter_mut().for_each(|it| it.is_idle = false);
    }
    run
}

impl<S: Service> Runnable for OnMadsim<S> {
    fn refuses(&self, _: Backend) -> Option<String> {
        self.0.refuses(Backend::Madsim)
    }

    fn run(&self, seed: u64, _: Backend) -> Run {
        without_idle_faults(self.0.run(seed, Backend::Madsim))
    }

    fn run_and_measure_service(&self, seed: u64, _: Backend) -> Run {
        without_idle_faults(self.0.run_and_measure_service(seed, Backend::Madsim))
    }

    fn run_and_measure_performance(&self, seed: u64, _: Backend) -> (Run, Option<Performance>) {
        let (run, performance) = self.0.run_and_measure_performance(seed, Backend::Madsim);
        (without_idle_faults(run), performance)
    }

    fn run_inline(&self, seed: u64) -> Run {
        self.run_and_measure_service(seed, Backend::Madsim)
    }

    fn measure(&self, seed: u64, from: Span) -> Measured {
        runtime::start(seed, Backend::Madsim, &self.0.network, |runtime| {
            measure(&self.0, seed, from, runtime)
        })
    }

    fn history(&self, seed: u64) -> Option<Vec<Call>> {
        let mut guarantees = Guest::<S>::promises(&self.0.config).into_iter();
        let view = guarantees.find_map(|guarantee| match guarantee {
            Guarantee::Linearizable(view) => Some(view),
            _ => None,
        })?;
        let calls = runtime::start(seed, Backend::Madsim, &self.0.network, |runtime| {
            let result = World::new(&self.0, seed, runtime).run();
            result.history.calls(view)
        });
        Some(calls)
    }

    fn history_text(&self, seed: u64) -> Option<String> {
        let export = |runtime| self.0.export_history(seed, runtime, |_, _| None);
        Some(runtime::start(
            seed,
            Backend::Madsim,
            &self.0.network,
            export,
        ))
    }

    fn source(&self) -> &Source {
        self.0.source()
    }

    fn story(&self) -> &str {
        self.0.story()
    }

    fn mode(&self) -> &'static str {
        S::NAME
    }

    fn seeds(&self) -> Range<u64> {
        self.0.seeds()
    }

    fn nodes(&self) -> Vec<NodeId> {
        Runnable::nodes(&self.0)
    }

    fn bug(&self) -> Option<&'static str> {
        self.0.bug()
    }

    fn violated(&self) -> &[&'static str] {
        self.0.violated()
    }

    fn sometimes(&self) -> &[usize] {
        self.0.sometimes()
    }

    fn never(&self) -> &[usize] {
        self.0.never()
    }

    fn notes(&self) -> &'static [&'static str] {
        self.0.notes()
    }

    fn fault_phase(&self) -> Span {
        self.0.fault_phase()
    }

    fn rate(&self) -> u64 {
        self.0.rate()
    }

    fn warnings(&self) -> &[ScenarioError] {
        self.0.warnings()
    }

    fn recovery_timeout(&self) -> Span {
        Runnable::recovery_timeout(&self.0)
    }
}
