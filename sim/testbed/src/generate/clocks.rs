//! Clocks of generated scenarios, within the fault model of the mode.
//!
//! Offsets, drift and faults all move wall clocks apart. If the mode has a limit for that, offsets take at most two thirds of it,
//! drift takes at most a sixth, and the faults share the rest.

use std::ops::Range;

use netsplit::Span;
use netsplit_format::document::Document;

use super::plan::{FaultEffect, text};
use super::stage::Stage;
use crate::faults::target::Target;
use crate::random::rng::Rng;
use crate::scenario::Setup;
use crate::setup::resources::{ClockSetup, MAX_DRIFT_PPM};

/// Every so many seeds one has the largest drift that the mode survives. The others have the drift of real oscillators.
const LARGEST_DRIFT: u64 = 13;

/// Clocks for a mode without limits.
pub(super) fn draw(rng: &mut Rng) -> ClockSetup {
    ClockSetup {
        offset: rng.span(Span::millis(1), Span::secs(20)),
        drift_ppm: rng.one(&[0, 50, 200, 500]),
    }
}

fn has_largest_drift(seed: u64) -> bool {
    seed % LARGEST_DRIFT == LARGEST_DRIFT - 1
}

/// How long a timer of `span` can take in the scenario of a seed, leaving aside the drift of real oscillators.
pub(super) fn stretch(span: Span, seed: u64, setup: &Setup) -> Span {
    if !has_largest_drift(seed) {
        return span;
    }
    let largest = ClockSetup {
        offset: Span::ZERO,
        drift_ppm: setup.contract.fault_model.drift_ppm.min(MAX_DRIFT_PPM),
    };
    largest.on_slowest(span)
}

/// Fits drawn clocks to the fault model. `quiet_end` is the time that the scenario lasts longer than `setup`.
pub(super) fn fit(drawn: ClockSetup, seed: u64, setup: &Setup, quiet_end: Span) -> ClockSetup {
    let fault_model = setup.contract.fault_model;
    let mut clock = drawn;
    if has_largest_drift(seed) {
        clock.drift_ppm = MAX_DRIFT_PPM;
    }
    clock.drift_ppm = clock.drift_ppm.min(fault_model.drift_ppm);
    if let Some(limit) = fault_model.clocks_apart {
        // Two clocks can be wrong in opposite directions.
        clock.offset = clock
            .offset
            .min(Span::micros((limit / 3).as_nanos() / 1_000));
        let run = setup.length + quiet_end + setup.contract.recovery_timeout;
        let ppm = (limit / 12).as_nanos() / run.as_nanos().div_ceil(1_000_000);
        clock.drift_ppm = ppm.min(clock.drift_ppm.into()) as u32;
    }
    clock
}

/// Sum of all steps and freezes that the fault model allows, if it has a limit.
pub(super) fn margin(setup: &Setup) -> Option<Span> {
    let limit = setup.contract.fault_model.clocks_apart?;
    Some(limit - limit / 6 - setup.clock.offset * 2)
}

/// A step of a server's clock, forward or back, that no other step overlaps.
pub(super) fn step(stage: &mut Stage, server: &Target) -> FaultEffect {
    let by = size_of_step(stage);
    let by = format!("{}{by}", stage.rng.one(&["", "-"]));
    FaultEffect::of("step_clock")
        .with("on", server)
        .with("by", by)
}

/// Lets the clock of a server go back at an instant within a time: it is ahead before that instant, or behind after it.
pub(super) fn step_back_at(stage: &mut Stage, server: &Target, within: Range<Span>, at: Span) {
    let by = size_of_step(stage).max(size_of_step(stage));
    let (time, by) = match stage.rng.often(50) {
        true => (within.start..at, by.to_string()),
        false => (at..within.end, format!("-{by}")),
    };
    let step = FaultEffect::of("step_clock")
        .with("on", server)
        .with("by", by);
    stage.plan.add(time.start, time.end - time.start, step);
}

fn size_of_step(stage: &mut Stage) -> Span {
    let most = margin(stage.setup).unwrap_or(Span::secs(60));
    stage.rng.span(Span::millis(300), most)
}

/// Sets the table `[clock]`.
pub(super) fn set(settings: &mut Document, ClockSetup { offset, drift_ppm }: ClockSetup) {
    settings.set(&["clock", "offset"], text(offset));
    settings.set(&["clock", "drift"], text(format!("{drift_ppm}ppm")));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::{ClockFault, Fault};
    use crate::generate::tests::candidate;
    use crate::kv_mode::KvMode;
    use crate::scenario::ModeInfo;

    /// The largest difference between wall clocks that 500 scenarios allow, for a mode with a limit in microseconds.
    fn furthest_apart<const LIMIT: u64>() -> Span {
        let mode = ModeInfo {
            reader: |source, _| {
                let mut setup = ModeInfo::of::<KvMode>().read(source)?;
                setup.contract.fault_model.clocks_apart = Some(Span::micros(LIMIT));
                Ok(setup)
            },
            ..ModeInfo::of_test(&[])
        };
        let sources = (0..500).filter_map(|seed| candidate(&mode, seed).ok());
        let apart = sources
            .filter_map(|source| mode.read(&source).ok())
            .map(|setup| {
                let of_faults = setup.faults.iter().map(|spec| match spec.kind {
                    Fault::Clock { fault, .. } => {
                        assert!(spec.every.is_none());
                        match fault {
                            ClockFault::Step(nanos) => Span::nanos(nanos.unsigned_abs()),
                            ClockFault::Freeze | ClockFault::Drift(_) => spec.duration.max,
                        }
                    }
                    _ => Span::ZERO,
                });
                of_faults.fold(setup.clock.offset * 2, |sum, span| sum + span)
            });
        apart.max().expect("some are valid")
    }

    #[test]
    fn offsets_and_faults_together_stay_within_the_limit() {
        assert_eq!(furthest_apart::<0>(), Span::ZERO);
        assert!(furthest_apart::<600>() <= Span::micros(500));
        let apart = furthest_apart::<600_000>();
        assert!(
            Span::millis(400) < apart && apart <= Span::millis(500),
            "{apart}"
        );
    }
}
