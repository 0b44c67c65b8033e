//! Faults of generated scenarios.

use netsplit::generator::Theme;
use netsplit::{Span, SpanRange};
use netsplit_format::source::quoted;

use super::dense::DenseFaults;
use super::motifs::Stage;
use super::outline::Shape;
use super::scale::Scale;
use super::theme::Themed;
use super::{combined, fault_kinds, hot_key, quiet_end};
use crate::faults::{FaultKind, Sampler, Timing};
use crate::random::rng::Rng;
use crate::scenario::{ModeInfo, Setup, cut_to_phase};

/// Longest duration of a fault, as a part of the fault phase.
const LONGEST: u64 = 4;

/// Generator of faults for one scenario.
struct FaultGenerator<'a> {
    sampler: Sampler<'a>,
    /// Duration of the fault phase.
    length: Span,
    /// Whether faults may repeat.
    repeats: bool,
}

/// Percentage of a theme's faults that wait for an event.
const TRIGGERED: usize = 70;

/// Percentage of dense scenarios that have the faults of their theme too.
const THEME_AMONG_DENSE: usize = 15;

/// Percentage of scenarios whose fault phase ends with a power loss of all servers.
const LAST_POWER_LOSS: usize = 25;

/// The `[[fault]]`s of a scenario whose other parts are in `setup`, and the names of their motifs. Every kind of system gets its faults here.
pub(super) fn of_scenario(
    mode: &ModeInfo,
    setup: &Setup,
    shape: Shape,
    themed: Option<Themed>,
    [mut rng, mut dense]: [Rng; 2],
) -> (String, Vec<&'static str>) {
    let theme = themed.as_ref().map_or(Theme::DEFAULT, |it| it.theme);
    let all = crate::name::texts(&mode.events);
    let events = match theme.after {
        [] => &all,
        events => events,
    };
    let from = shape.motifs_from.filter(|_| shape.quiet_end.is_none());
    let (of_motifs, motifs) = from
        .map(|from| Stage::new(mode, setup, shape.may_silence, &mut dense).draw(from))
        .unwrap_or_default();
    let mut text = match (themed, shape.quiet_end) {
        _ if !motifs.is_empty() => of_motifs,
        (_, Some(quiet_end)) => {
            generate_once(&mut rng, mode, setup, theme.faults)
                + &quiet_end::dead_client(mode, setup, quiet_end)
                + &quiet_end::dead_member(&mut rng, mode, setup, quiet_end)
        }
        (themed, None) if shape.scale == Scale::Dense => {
            let mut text = DenseFaults::new(mode, setup, events).draw(&mut dense);
            let themed = themed.filter(|_| rng.often(THEME_AMONG_DENSE));
            text.extend(themed.map(|themed| generate_themed(themed, mode, setup, events)));
            text
        }
        (Some(themed), None) => generate_themed(themed, mode, setup, events),
        (None, None) => generate(&mut rng, mode, setup),
    };
    if shape.quiet_end.is_none() && rng.often(LAST_POWER_LOSS) {
        text += &combined::last_power_loss(mode, setup);
    }
    if shape.has_hot_key {
        text += &hot_key::lossy_clients(mode, setup);
    }
    (
        text + &shape.load.phases(mode.beat(setup.length), setup.length),
        motifs,
    )
}

/// Faults for a scenario without a theme.
fn generate(rng: &mut Rng, mode: &ModeInfo, scenario: &Setup) -> String {
    let possible = fault_kinds::possible(mode, scenario);
    // Checkers excuse servers that have a fault, so a second kind of fault can hide a violation that the first one causes.
    let is_alone = rng.often(50);
    let count = if is_alone {
        1
    } else {
        rng.between(0, 6) as usize
    };
    let kinds = rng.some(possible, count);
    let kinds = fault_kinds::effective(rng, mode, scenario, kinds);
    let mut faults = FaultGenerator::new(rng, mode, scenario).faults(kinds, &[]);
    if !is_alone && rng.often(50) && !mode.excludes("slow_link") {
        faults.extend(server_delays(rng, scenario));
    }
    faults.concat()
}

/// Faults of a theme, most of which wait for one of these events.
fn generate_themed(themed: Themed, mode: &ModeInfo, scenario: &Setup, events: &[&str]) -> String {
    let Themed { theme, mut rng } = themed;
    let kinds = some_kinds(&mut rng, mode, scenario, theme.faults);
    let faults = FaultGenerator::new(&mut rng, mode, scenario).faults(kinds, events);
    faults.concat() + &combined::generate(&mut rng, mode, scenario, events)
}

/// Faults that neither repeat nor wait for an event, so that all end soon after the duration of `scenario`.
fn generate_once(rng: &mut Rng, mode: &ModeInfo, scenario: &Setup, keys: &[&str]) -> String {
    let kinds = some_kinds(rng, mode, scenario, keys);
    let mut generator = FaultGenerator::new(rng, mode, scenario);
    generator.repeats = false;
    generator.faults(kinds, &[]).concat()
}

/// One to four possible kinds of faults: those with these keys, or any if none of them is possible.
fn some_kinds(
    rng: &mut Rng,
    mode: &ModeInfo,
    scenario: &Setup,
    keys: &[&str],
) -> Vec<&'static FaultKind> {
    let possible = fault_kinds::possible(mode, scenario).into_iter();
    let (named, others): (Vec<_>, Vec<_>) = possible.partition(|kind| keys.contains(&kind.key));
    let count = rng.between(1, 4) as usize;
    let kinds = rng.some(if named.is_empty() { others } else { named }, count);
    fault_kinds::effective(rng, mode, scenario, kinds)
}

impl<'a> FaultGenerator<'a> {
    fn new(rng: &'a mut Rng, mode: &'a ModeInfo, scenario: &'a Setup) -> FaultGenerator<'a> {
        let sampler = Sampler {
            rng,
            system: fault_kinds::system(mode, scenario),
            after: None,
            companion: None,
        };
        FaultGenerator {
            sampler,
            length: scenario.length,
            repeats: mode.generator.often > 1,
        }
    }

    /// A few `[[fault]]`s of each kind. If there are events, most faults wait for one.
    fn faults(&mut self, kinds: Vec<&FaultKind>, events: &[&'a str]) -> Vec<String> {
        let mut faults = Vec::new();
        for kind in &kinds {
            let count = match self.sampler.system.mode.runs_programs {
                // A run is costly, so it has several faults also if the system survives one kind only.
                true => self.sampler.rng.between(2, 4).div_ceil(kinds.len() as u32),
                false => self.sampler.rng.between(1, 2),
            };
            for _ in 0..count {
                // Earlier faults can have used up what the fault model allows.
                if !(kind.is_possible)(&self.sampler.system) {
                    break;
                }
                let is_triggered = !events.is_empty() && self.sampler.rng.often(TRIGGERED);
                self.sampler.after = is_triggered.then(|| self.sampler.rng.one(events));
                faults.push(self.fault(kind));
            }
        }
        faults
    }

    /// One `[[fault]]`, and its companion if it has one.
    fn fault(&mut self, kind: &FaultKind) -> String {
        let (sampler, duration) = (&mut self.sampler, self.length);
        let (mode, effect) = (sampler.system.mode, (kind.generate)(sampler));
        // Each fault draws its own times, so two that belong together get exact ones.
        let companion = sampler.companion.take();
        let shared = |range: SpanRange| companion.map_or(range, |_| SpanRange::exactly(range.max));
        let again = self.repeats && sampler.rng.often(60) && (kind.may_repeat)(&sampler.system);
        // A fault starts early if it repeats, or if it waits for an event that a short run may have only once.
        let upto = if again || sampler.after.is_some() {
            duration / 4
        } else {
            duration - duration / 8
        };
        let at = shared(sampler.rng.range(upto / 16, upto));
        let mut when = format!("\n[[fault]]\nat = \"{at}\"\n");
        if let Some(after) = sampler.after {
            when += &format!("after = {}\n", quoted(after));
            if sampler.rng.often(60) {
                let delay = shared(sampler.rng.range(Span::micros(100), Span::secs(1)));
                when += &format!("delay = \"{delay}\"\n");
            }
        }
        if again {
            let least = duration / mode.generator.often;
            let every = shared(sampler.rng.range(least, duration / 2));
            when += &format!("every = \"{every}\"\n");
        }
        if kind.timing != Timing::Instant {
            // The timeouts of programs are made for production, and a fault has to outlast them.
            let (least, most) = match mode.runs_programs {
                true => (Span::millis(100), duration / 2),
                false => (Span::millis(10), duration / LONGEST),
            };
            let lasts = (kind.duration)(sampler, least, most);
            when += &format!("for = \"{}\"\n", cut_to_phase(lasts, at, duration));
        }
        if kind.timing == Timing::Flapping && sampler.rng.often(10) {
            let flap = sampler.rng.range(Span::millis(10), Span::secs(1));
            when += &format!("flap = \"{flap}\"\n");
        }
        let companion = companion.filter(|(key, _)| !mode.excludes(key));
        let companion = companion.map(|(key, value)| format!("{when}{key} = {value}\n"));
        format!("{when}{} = {effect}\n", kind.key) + &companion.unwrap_or_default()
    }
}

/// Random delays for each server, changed up to twice: they cause orders of events that chance alone hardly ever
/// produces (PCT: Burckhardt et al., ASPLOS 2010).
fn server_delays(rng: &mut Rng, scenario: &Setup) -> Vec<String> {
    let periods = u64::from(rng.between(1, 3));
    let lasts = scenario.length / periods;
    let mut faults = Vec::new();
    for period in 0..periods {
        for id in &scenario.servers {
            let factor = rng.one(&[1, 1, 3, 10, 30]);
            if factor > 1 {
                let at = lasts * period;
                faults.push(format!(
                        "\n[[fault]]\nat = \"{at}\"\nfor = \"{lasts}\"\nslow_link = {{ from = \"{id}\", factor = {factor} }}\n"
                    ));
            }
        }
    }
    faults
}
