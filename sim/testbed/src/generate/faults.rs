//! Faults of generated scenarios.

use netsplit::generator::Theme;
use netsplit::{Span, SpanRange};

use super::outline::Shape;
use super::plan::{FaultEffect, Plan, PlannedFault};
use super::scale::Scale;
use super::stage::Stage;
use super::theme::Themed;
use super::{combined, dense, fault_kinds, hot_key, motifs, quiet_end};
use crate::faults::{FaultKind, Sampler, Timing};
use crate::random::rng::Rng;
use crate::scenario::{ModeInfo, Setup, cut_to_phase};

/// Longest duration of a fault, as a part of the fault phase.
const LONGEST: u64 = 4;

/// Percentage of a theme's faults that wait for an event.
const TRIGGERED: usize = 70;

/// Percentage of dense scenarios that have the faults of their theme too.
const THEME_AMONG_DENSE: usize = 15;

/// Percentage of scenarios whose fault phase ends with a power loss of all servers.
const LAST_POWER_LOSS: usize = 25;

/// Adds the faults to a plan whose other parts are in `setup`. Every kind of system gets its faults here.
pub(super) fn add(
    plan: &mut Plan,
    mode: &ModeInfo,
    setup: &Setup,
    shape: Shape,
    themed: Option<Themed>,
    [rng, mut of_dense]: [Rng; 2],
) {
    let theme = themed
        .as_ref()
        .map_or(Theme::DEFAULT, |themed| themed.theme);
    let stage = &mut Stage::new(mode, setup, shape, theme, plan, rng);
    if let (Some(from), None) = (shape.motifs_from, shape.quiet_end) {
        stage.drawing_from(&mut of_dense, |stage| motifs::add(stage, from));
    }
    match (themed, shape.quiet_end) {
        _ if !stage.plan.motifs.is_empty() => {}
        (_, Some(quiet_end)) => {
            // These neither repeat nor wait for an event, so that all end soon after the usual duration.
            let kinds = some_kinds(stage, theme.faults);
            add_kinds(stage, &kinds, &[], false);
            quiet_end::dead_client(stage, quiet_end);
            quiet_end::dead_member(stage, quiet_end);
        }
        (themed, None) if shape.scale == Scale::Dense => {
            stage.drawing_from(&mut of_dense, dense::add);
            if let Some(themed) = themed.filter(|_| stage.rng.often(THEME_AMONG_DENSE)) {
                add_themed(stage, themed);
            }
        }
        (Some(themed), None) => add_themed(stage, themed),
        (None, None) => add_random(stage),
    }
    if shape.quiet_end.is_none() && stage.rng.often(LAST_POWER_LOSS) {
        combined::last_power_loss(stage);
    }
    if shape.has_hot_key {
        hot_key::lossy_clients(stage);
    }
    let phases = shape.load.phases(stage.beat, setup.length);
    plan.loads.extend(phases);
    // A random fault may find no target. The run then tests less, in a sweep and alone, and has passed all the same.
    plan.settings
        .set(&["expect", "all_faults"], Some(false.into()));
}

/// Faults for a scenario without a theme.
fn add_random(stage: &mut Stage) {
    let (mode, setup, rng) = (stage.mode, stage.setup, &mut stage.rng);
    // Checkers excuse servers that have a fault, so a second kind of fault can hide a violation that the first one causes.
    let is_alone = rng.often(50);
    let count = if is_alone { 1 } else { rng.between(0, 6) };
    let kinds = rng.some(fault_kinds::possible(mode, setup), count as usize);
    let kinds = fault_kinds::effective(rng, mode, setup, kinds);
    add_kinds(stage, &kinds, &[], true);
    if !is_alone && stage.rng.often(50) && !mode.excludes("slow_link") {
        server_delays(stage);
    }
}

/// Faults of a theme, most of which wait for an event.
fn add_themed(stage: &mut Stage, Themed { theme, mut rng }: Themed) {
    stage.drawing_from(&mut rng, |stage| {
        let (kinds, events) = (some_kinds(stage, theme.faults), stage.events.clone());
        add_kinds(stage, &kinds, &events, true);
        combined::add(stage);
    });
}

/// One to four possible kinds of faults: those with these keys, or any if none of them is possible.
fn some_kinds(stage: &mut Stage, keys: &[&str]) -> Vec<&'static FaultKind> {
    let (mode, setup, rng) = (stage.mode, stage.setup, &mut stage.rng);
    let possible = fault_kinds::possible(mode, setup).into_iter();
    let (named, others): (Vec<_>, Vec<_>) = possible.partition(|kind| keys.contains(&kind.key));
    let count = rng.between(1, 4) as usize;
    let kinds = rng.some(if named.is_empty() { others } else { named }, count);
    fault_kinds::effective(rng, mode, setup, kinds)
}

/// Adds a few faults of each kind. If there are events, most faults wait for one.
fn add_kinds(stage: &mut Stage, kinds: &[&FaultKind], events: &[&str], may_repeat: bool) {
    let (mode, length) = (stage.mode, stage.setup.length);
    let repeats = may_repeat && mode.generator.often > 1;
    let (mut sampler, mut faults) = (stage.sampler(), Vec::new());
    for kind in kinds {
        let count = match mode.runs_programs {
            // A run is costly, so it has several faults also if the system survives one kind only.
            true => sampler.rng.between(2, 4).div_ceil(kinds.len() as u32),
            false => sampler.rng.between(1, 2),
        };
        for _ in 0..count {
            // Earlier faults can have used up what the fault model allows.
            if !(kind.is_possible)(&sampler.system) {
                break;
            }
            let is_triggered = !events.is_empty() && sampler.rng.often(TRIGGERED);
            sampler.after = is_triggered.then(|| sampler.rng.one(events));
            faults.extend(draw(&mut sampler, kind, length, repeats));
        }
    }
    stage.plan.faults.extend(faults);
}

/// One fault for a fault phase of this duration, and its companion if it has one.
fn draw(
    sampler: &mut Sampler,
    kind: &FaultKind,
    duration: Span,
    repeats: bool,
) -> Vec<PlannedFault> {
    let mode = sampler.system.mode;
    let effect = FaultEffect::sampled(kind.key, &(kind.generate)(sampler));
    // Each fault draws its own times, so two that belong together get exact ones.
    let companion = sampler.companion.take();
    let shared = |range: SpanRange| companion.map_or(range, |_| SpanRange::exactly(range.max));
    let again = repeats && sampler.rng.often(60) && (kind.may_repeat)(&sampler.system);
    // A fault starts early if it repeats, or if it waits for an event that a short run may have only once.
    let upto = if again || sampler.after.is_some() {
        duration / 4
    } else {
        duration - duration / 8
    };
    let at = shared(sampler.rng.range(upto / 16, upto));
    let mut fault = PlannedFault::new(at, effect);
    fault.after(sampler.after);
    if sampler.after.is_some() && sampler.rng.often(60) {
        fault.delay = Some(shared(sampler.rng.range(Span::micros(100), Span::secs(1))));
    }
    if again {
        let least = duration / mode.generator.often;
        fault.every(shared(sampler.rng.range(least, duration / 2)));
    }
    if kind.timing != Timing::Instant {
        // The timeouts of programs are made for production, and a fault has to outlast them.
        let (least, most) = match mode.runs_programs {
            true => (Span::millis(100), duration / 2),
            false => (Span::millis(10), duration / LONGEST),
        };
        let lasts = (kind.duration)(sampler, least, most);
        fault.lasts = Some(cut_to_phase(lasts, at, duration));
    }
    if kind.timing == Timing::Flapping && sampler.rng.often(10) {
        fault.flap = Some(sampler.rng.range(Span::millis(10), Span::secs(1)));
    }
    let companion = companion.filter(|(key, _)| !mode.excludes(key));
    let companion = companion.map(|(key, value)| PlannedFault {
        effect: FaultEffect::sampled(key, value),
        ..fault.clone()
    });
    [fault].into_iter().chain(companion).collect()
}

/// Random delays for each server, changed up to twice: they cause orders of events that chance alone hardly ever
/// produces (PCT: Burckhardt et al., ASPLOS 2010).
fn server_delays(stage: &mut Stage) {
    let periods = u64::from(stage.rng.between(1, 3));
    let lasts = stage.setup.length / periods;
    for period in 0..periods {
        for server in stage.servers() {
            let factor = stage.rng.one(&[1, 1, 3, 10, 30]);
            if factor > 1 {
                let links = FaultEffect::of("slow_link").with("from", server);
                let delay = links.with("factor", factor);
                stage.plan.add(lasts * period, lasts, delay);
            }
        }
    }
}
