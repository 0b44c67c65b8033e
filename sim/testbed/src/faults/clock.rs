//! Steps and freezes of wall clocks, and clocks that run fast or slow. Repetitions can overlap and then add up, so generated ones do not repeat under a limit.

use std::ops::{Range, RangeInclusive};

use netsplit_format::fault_file::{DriftFile, StepClockFile};

use super::prelude::*;
use super::reader::ON_PURPOSE;

kinds! {
    step_clock: Clock => read_step,
        is_possible = has_margin, generate = generate_step, may_repeat = |system| system.clock_margin.is_none();
    freeze_clock: Clock => |reader, on| Ok(Fault::Clock { on: reader.group(on)?, fault: ClockFault::Freeze }), warn = warn_of_freeze,
        is_possible = has_margin, duration = duration_of_freeze, may_repeat = |system| system.clock_margin.is_none();
    // A mode in Rust declares the drift that it survives, and sweeps give its clocks that for a whole run.
    drift: Clock => read_drift, is_possible = |system| system.mode.hosts_programs && has_margin(system),
        generate = generate_drift, duration = duration_of_freeze, may_repeat = |system| system.clock_margin.is_none();
}

/// The parts per million that can be added to the speed of a clock: from a tenth of that speed to ten times.
pub(crate) const DRIFTS_PPM: RangeInclusive<i64> = -900_000..=9_000_000;

/// Smallest step or freeze of a wall clock.
const SMALLEST_FAULT: Span = Span::micros(10);

/// Kind of clock fault.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ClockFault {
    /// The clock steps by this many nanoseconds, forward or back, and steps back when the fault ends.
    Step(i64),
    /// The clock is frozen, and correct again when the fault ends.
    Freeze,
    /// Both clocks are fast by so many parts per million, or slow.
    Drift(i64),
}

fn read_step(reader: &Reader, step: &StepClockFile) -> Read {
    let (on, by) = (reader.group(&step.on)?, signed(reader, &step.by)?);
    let promised = reader.within.fault_model.clocks_apart;
    let apart = reader.within.apart + Span::nanos(by.unsigned_abs());
    if let Some(most) = promised.filter(|most| apart > *most) {
        let what = format!("wall clocks with a difference of {apart}");
        let offsets = match reader.within.apart {
            Span::ZERO => String::new(),
            apart => format!(", and `offset` under [clock] takes {apart} of that"),
        };
        let limit = format!("It survives up to {most}{offsets}.");
        let permits = |it: &netsplit::FaultModel| it.clocks_apart.is_none_or(|it| it >= apart);
        return Err(reader.beyond_fault_model(step.by.span(), (&what, &limit), &permits));
    }
    let fault = ClockFault::Step(by);
    Ok(Fault::Clock { on, fault })
}

fn read_drift(reader: &Reader, DriftFile { on, by }: &DriftFile) -> Read {
    let number = by
        .get_ref()
        .strip_suffix("ppm")
        .and_then(|number| number.trim().parse().ok());
    let Some(ppm) = number.filter(|ppm| DRIFTS_PPM.contains(ppm)) else {
        let help = "write from \"-900000ppm\" to \"9000000ppm\"; \"1000000ppm\" doubles the speed";
        return Err(reader
            .at(by.span(), "this is no drift of a clock")
            .help(help));
    };
    let (most, size) = (reader.within.fault_model.drift_ppm, ppm.unsigned_abs());
    if size > u64::from(most) && !reader.mode.hosts_programs {
        let (what, limit) = (
            format!("a drift of {size}ppm"),
            format!("It survives up to {most}ppm."),
        );
        let permits = |model: &netsplit::FaultModel| u64::from(model.drift_ppm) >= size;
        return Err(reader.beyond_fault_model(by.span(), (&what, &limit), &permits));
    }
    let (on, fault) = (reader.group(on)?, ClockFault::Drift(ppm));
    Ok(Fault::Clock { on, fault })
}

/// None of these puts a clock further off than a freeze would.
fn generate_drift(sampler: &mut Sampler) -> Value {
    let by = sampler
        .rng
        .one(&["1000000ppm", "-500000ppm", "100000ppm", "-100000ppm"]);
    table!(on = sampler.target(), by = by).into()
}

/// Nanoseconds, negative if the text begins with `-`.
fn signed(reader: &Reader, text: &Spanned<String>) -> Read<i64> {
    let back = text.get_ref().strip_prefix('-');
    let span: Result<Span, _> = back.unwrap_or(text.get_ref()).parse();
    let span = span.map_err(|wrong| {
        reader
            .at(text.span(), wrong.to_string())
            .help("write \"2s\" or \"-2s\"")
    })?;
    if span > Span::secs(24 * 3600 * 365) {
        return Err(reader
            .at(text.span(), format!("a step of {span}"))
            .help("at most a year"));
    }
    let nanos = span.as_nanos() as i64;
    Ok(if back.is_some() { -nanos } else { nanos })
}

impl Reader<'_> {
    /// Warns of wall clocks that get further apart than the mode survives.
    pub(crate) fn check_clocks_apart(&self, place: Range<usize>, apart: Span) {
        if let Some(most) = self
            .within
            .fault_model
            .clocks_apart
            .filter(|most| apart > *most)
        {
            let message = format!(
                "wall clocks can be {apart} apart, and {} survives up to {most}",
                self.mode.name
            );
            let help = format!("A violation is then no bug: stay within that. {ON_PURPOSE}");
            self.warn(self.at(place, message).help(help).misconfiguration());
        }
    }
}

/// Warns of a server's clock that stands still for too long, unless the offsets alone get that warning. The shorter of `flap`
/// and `for` ends a freeze.
fn warn_of_freeze(reader: &Reader, file: &FaultFile, spec: &FaultSpec) {
    let (within, limits) = (&reader.within, file.flap.iter().chain(&file.lasts));
    if within.fault_model.clocks_apart >= Some(within.apart)
        && !has_only_clients(spec.kind.groups()[0])
        && let Some(limit) = limits.min_by_key(|it| it.get_ref().max)
    {
        let lasts = limit.get_ref().max.min(within.length - spec.at.min);
        reader.check_clocks_apart(limit.span(), within.apart + lasts);
    }
}

fn has_margin(system: &System) -> bool {
    system.clock_margin.is_none_or(|it| it >= SMALLEST_FAULT)
}

fn generate_step(sampler: &mut Sampler) -> Value {
    let margin = &mut sampler.system.clock_margin;
    let most = margin.unwrap_or(Span::secs(3600));
    let by = sampler.rng.span(Span::millis(10), most);
    *margin = margin.map(|margin| margin - by);
    let sign = sampler.rng.one(&["", "-"]);
    table!(on = sampler.target(), by = format!("{sign}{by}")).into()
}

/// A frozen clock falls behind by the duration.
fn duration_of_freeze(sampler: &mut Sampler, least: Span, most: Span) -> SpanRange {
    let margin = &mut sampler.system.clock_margin;
    let most = margin.map_or(most, |margin| margin.min(most));
    let lasts = sampler.rng.range(least, most);
    *margin = margin.map(|margin| margin - lasts.max);
    lasts
}

impl Behavior for ClockFault {
    fn describe(&self, on: Labels) -> String {
        let nanos = match *self {
            ClockFault::Step(nanos) => nanos,
            ClockFault::Freeze => return format!("wall clock of {} is frozen", &on[0]),
            ClockFault::Drift(ppm @ ..0) => {
                return format!("clocks of {} are slow by {}ppm", &on[0], -ppm);
            }
            ClockFault::Drift(ppm) => return format!("clocks of {} are fast by {ppm}ppm", &on[0]),
        };
        let way = if nanos < 0 { "back" } else { "forward" };
        let by = Span::nanos(nanos.unsigned_abs());
        format!("wall clock of {} steps {way} by {by}", &on[0])
    }

    fn action(&self) -> FaultAction {
        FaultAction::Clock(*self)
    }
}
