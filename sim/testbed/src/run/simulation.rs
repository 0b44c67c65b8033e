//! A run as a value: it can be stopped, varied and continued.
//!
//! A run that is finished without a stop gets the thread and the runtime of its backend. One that is stopped lives on the thread of
//! its caller without a runtime, since a runtime cannot be left and entered again unnoticed. Both have the same digest.

use std::sync::Arc;

use netsplit::{Mode, Span, Time};

use super::judge::check_run;
use super::session::SharedSession;
use super::{Measures, Progress, Run, RunOptions, Stop, in_progress, measure};
use crate::panics;
use crate::performance::{self, Performance};
use crate::scenario::{Scenario, Setup};
use crate::world::World;
use crate::world::runtime::{self, Backend, Runtime};

/// A run that is under way.
pub trait Simulation {
    /// Takes steps until it has to stop, or the run is over. Stops do not change the run.
    fn advance(&mut self, until: Stop) -> Progress;
    /// Changes all later draws. Messages in flight and armed timers keep their times, and so do faults.
    fn vary(&mut self, salt: u64);
    /// Leaves out the faults that have not begun.
    fn drop_later_faults(&mut self);
    /// Takes the remaining steps, and checks the run.
    fn finish(self: Box<Self>) -> Run;
}

/// Makes the world of a run, on the thread that will execute it.
pub(super) type Begin<'a> =
    Box<dyn FnOnce(RunOptions, Runtime) -> Box<dyn Simulation + 'a> + Send + 'a>;

/// A call for a simulation that has no world yet.
type Deferred = Box<dyn FnOnce(&mut dyn Simulation) + Send>;

/// A simulation that chooses its thread when it is first used.
struct Started<'a> {
    setup: &'a Setup,
    seed: u64,
    /// What makes the world, until there is one.
    begin: Option<(Begin<'a>, RunOptions)>,
    world: Option<Box<dyn Simulation + 'a>>,
    /// Calls so far, on a backend that cannot be stopped.
    deferred: Vec<Deferred>,
    _listed: Option<Arc<in_progress::RunName>>,
}

pub(super) fn start<'a>(
    setup: &'a Setup,
    seed: u64,
    mut options: RunOptions,
    begin: Begin<'a>,
) -> Box<dyn Simulation + 'a> {
    // A replay may stand still in a debugger.
    let is_replay = options.backend == Backend::Inline && setup.backend.is_none();
    options.backend = setup.backend.unwrap_or(options.backend);
    Box::new(Started {
        setup,
        seed,
        begin: Some((begin, options)),
        world: None,
        deferred: Vec::new(),
        _listed: (!is_replay).then(|| in_progress::begin(&setup.source.path, seed)),
    })
}

impl Started<'_> {
    /// Calls the world on this thread, or keeps the call for `finish` if the backend cannot be stopped.
    fn call<R>(
        &mut self,
        call: impl FnOnce(&mut dyn Simulation) -> R + Send + 'static,
    ) -> Option<R> {
        if let Some((begin, options)) = self.begin.take_if(|begin| begin.1.backend.can_stop()) {
            self.world = Some(begin(options, Runtime::plain()));
        }
        if let Some(world) = &mut self.world {
            return Some(call(&mut **world));
        }
        self.deferred.push(Box::new(|world| drop(call(world))));
        None
    }
}

impl Simulation for Started<'_> {
    fn advance(&mut self, until: Stop) -> Progress {
        let progress = self.call(move |world| world.advance(until));
        progress.unwrap_or(Progress::Deferred)
    }

    fn vary(&mut self, salt: u64) {
        self.call(move |world| world.vary(salt));
    }

    fn drop_later_faults(&mut self) {
        self.call(|world| world.drop_later_faults());
    }

    fn finish(mut self: Box<Self>) -> Run {
        let Some((begin, options)) = self.begin.take() else {
            return self.world.take().expect("a run begins once").finish();
        };
        let deferred = std::mem::take(&mut self.deferred);
        runtime::start(self.seed, options.backend, &self.setup.network, |runtime| {
            let mut world = begin(options, runtime);
            deferred.into_iter().for_each(|call| call(&mut *world));
            world.finish()
        })
    }
}

/// As at the end of a run, a destructor of a process that panics violates nothing.
impl Drop for Started<'_> {
    fn drop(&mut self) {
        if self.world.is_some() {
            panics::ignore(None, &mut || self.world = None);
        }
    }
}

/// A world on this thread, and what its result needs.
pub(super) struct Running<'a, M: Mode> {
    scenario: &'a Scenario<M>,
    world: World<'a, M>,
    session: Option<SharedSession<M>>,
    seed: u64,
    backend: Backend,
    measures: Measures,
}

impl<'a, M: Mode> Running<'a, M> {
    pub(super) fn boxed(
        scenario: &'a Scenario<M>,
        seed: u64,
        (options, runtime): (RunOptions, Runtime),
        session: Option<SharedSession<M>>,
    ) -> Box<dyn Simulation + 'a> {
        let mut world = World::new(scenario, seed, runtime);
        let shared = session.as_ref().map(|session| session.state.clone());
        world.attach(options.probe, options.director, shared);
        if options.is_noiseless {
            world.leave_out_packet_faults();
        }
        if let Some(control) = options.control {
            world.break_on_purpose(control);
        }
        if let Measures::Traffic { .. } | Measures::Load { .. } = options.measures {
            world = world.without_checks();
        }
        if let Measures::Traffic { from } = options.measures {
            world.count_from(Time::ZERO + from);
        }
        if let Some(from) = metered_from(scenario, options.measures) {
            world.meter(Time::ZERO + from..Time::ZERO + scenario.length);
        }
        Box::new(Running {
            scenario,
            world,
            session,
            seed,
            backend: options.backend,
            measures: options.measures,
        })
    }
}

/// Start of the window of the meter, if the run has one. Bounds on its performance need it, whatever else is measured.
fn metered_from(setup: &Setup, measures: Measures) -> Option<Span> {
    match measures {
        Measures::Load { from } => Some(from.min(setup.length)),
        Measures::Performance => Some(Span::ZERO),
        Measures::History | Measures::Traffic { .. } => None,
        _ => (!setup.expect.performance.is_empty()).then_some(Span::ZERO),
    }
}

impl<M: Mode> Simulation for Running<'_, M> {
    fn advance(&mut self, until: Stop) -> Progress {
        self.world.advance(until)
    }

    fn vary(&mut self, salt: u64) {
        self.world.vary(salt);
    }

    fn drop_later_faults(&mut self) {
        self.world.drop_later_faults();
    }

    fn finish(self: Box<Self>) -> Run {
        let (scenario, measures) = (self.scenario, self.measures);
        let (result, readings) = self.world.finish();
        let mut performance = readings.map(|readings| {
            let times = (result.origin, result.ended);
            let readings = (readings, M::REPLICATION.is_some());
            Box::new(Performance::new(
                scenario,
                result.history.headers(),
                readings,
                times,
            ))
        });
        let mut session = self
            .session
            .as_ref()
            .map(|session| session.hooks.borrow_mut());
        if let Some(session) = &mut session {
            session.end(scenario, &result);
            performance.iter_mut().for_each(|it| session.measure(it));
        }
        let mut run = unjudged(self.seed, result.digest, result.events);
        match measures {
            Measures::History => {
                let own = session.and_then(|mut session| session.export(scenario, &result));
                run.history = own.or_else(|| Some(scenario.export(&result.history, |_, _| None)));
            }
            Measures::Traffic { from } => run.measured = Some(measure::of(scenario, &result, from)),
            Measures::Load { .. } => run.performance = performance,
            Measures::Nothing | Measures::Service | Measures::Performance => {
                let delayed =
                    (scenario.waits_for_setup).then(|| scenario.beginning_at(result.origin));
                let (checked, has_service) = (delayed.as_ref(), measures != Measures::Nothing);
                let checked = checked.unwrap_or(scenario);
                let mistake = result.mistake.clone();
                run = check_run(checked, self.seed, self.backend, result, has_service);
                complete(scenario, &mut run, performance, measures);
                if let Some(session) = &mut session {
                    session.complete(scenario, &mut run);
                }
                if let Some(mistake) = mistake {
                    run.make_unknown(mistake);
                }
            }
        }
        run
    }
}

fn unjudged(seed: u64, digest: u64, events: u64) -> Run {
    Run {
        seed,
        digest,
        events,
        cost: events,
        unknown: vec!["the run was only measured".to_owned()],
        ..Run::default()
    }
}

/// Adds to a judged run what depends on its meter or its backend.
fn complete(
    setup: &Setup,
    run: &mut Run,
    performance: Option<Box<Performance>>,
    measures: Measures,
) {
    run.cost = run.events;
    let delay = run.origin.since(Time::ZERO);
    run.waits.first_success = run.waits.first_success.map(|wait| wait - wait.min(delay));
    // A workload may begin late on purpose.
    let (phase, start) = (
        setup.length,
        run.waits.first_success.unwrap_or(setup.length),
    );
    run.tested.is_starved =
        setup.rate() > 0 && (run.outages.share >= 950 || start >= phase - phase / 20);
    // A run that has ended early shows nothing about the rest of its fault phase.
    if let Some(measured) = performance
        .as_ref()
        .filter(|it| it.duration() == setup.length)
    {
        let bounds = &setup.expect.performance;
        performance::bounds::check(bounds, measured, &mut run.violations, &mut run.unknown);
    }
    run.performance = performance.filter(|_| measures == Measures::Performance);
    // The world cannot tell whether a fault has affected the messages of code that brings its own network.
    if setup.backend.is_some_and(|backend| !backend.can_stop()) {
        run.idle_faults.clear();
        for count in &mut run.tested.faults {
            count.is_idle = false;
            count
                .strikes
                .iter_mut()
                .for_each(|strike| strike.is_idle = false);
        }
    }
}
