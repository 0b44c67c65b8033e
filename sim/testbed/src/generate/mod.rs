//! Generation of scenarios from seeds.
//!
//! Each scenario has a few kinds of faults, a few operations and options, and goes to extremes in them: a fault that is
//! always present hides the effects of others (swarm testing: Groce et al., ISSTA 2012). Most scenarios have a
//! `theme`: some choices are fixed, and faults start right after the protocol events that matter. Most are short (`scale`), and many of
//! these have `dense` faults. One in seven has inputs at their `edges`.
//!
//! One scenario in sixteen has no faults. There the slightest delay shows, for which a fault is an excuse elsewhere.
//! One in nine has limited `bandwidth`, if the mode declares limits. Up to one in 31 of the others has a `quiet_end`,
//! and one in five if `--option` lengthens the bounds in time. In a membership protocol one in three has it.
//! One in thirteen has `clocks` with the largest drift that the mode survives. Up to one in 17 has a `hot_key`.
//!
//! Packet faults under `[network]` never end, and suspend the checks of a membership protocol that does not tolerate them. Such a
//! mode gets them only in one scenario of four, and only if it has clients, whose guarantees they test.
//!
//! The result is the text of a scenario file. It can be printed, kept, shrunk and run again with the same digest.

mod bandwidth;
mod black_box;
mod clocks;
mod combined;
mod dense;
mod edges;
mod fault_kinds;
mod faults;
mod fitted;
mod hot_key;
mod option_lines;
mod outline;
mod overrides;
mod quiet_end;
mod refused;
mod scale;
mod theme;

use netsplit::{Mode, Span};

use self::bandwidth::Limited;
pub(crate) use self::bandwidth::describe_limits;
pub use self::black_box::BlackBox;
pub use self::dense::DenseFaults;
pub use self::fitted::Fitted;
use self::outline::{Outline, Shape};
pub use self::overrides::{Overrides, parse_options};
pub(crate) use self::refused::refused_choices;
use self::scale::Scale;
use crate::faults::link_rule::PacketFaults;
use crate::random::rng::Rng;
use crate::scenario::{ModeInfo, ScenarioError, Source};

/// Number of scenarios that a mode may refuse for a seed.
const ATTEMPTS: u32 = 50;

/// Every so many seeds one has a scenario without faults.
const FAULT_FREE: u64 = 16;

/// Generates the scenario of a seed, with `bug` injected into every server.
///
/// # Errors
/// If the mode refuses every scenario, since a line of its [`netsplit::GeneratorConfig`] is wrong, or if another of its constants
/// is.
pub fn generate<M: Mode>(seed: u64, bug: Option<&str>) -> Result<Source, ScenarioError> {
    accepted_text(&ModeInfo::of::<M>(), seed, Overrides::with_bug(bug))
}

/// Text of the first scenario for a seed that the mode accepts.
pub(crate) fn accepted_text(
    mode: &ModeInfo,
    seed: u64,
    overrides: Overrides,
) -> Result<Source, ScenarioError> {
    first_accepted(mode, seed, overrides, &|source| {
        (mode.read)(&source).map(|_| source)
    })
}

/// Generates scenarios for a seed until `read` accepts one.
pub(crate) fn first_accepted<T>(
    mode: &ModeInfo,
    seed: u64,
    overrides: Overrides,
    read: &dyn Fn(Source) -> Result<T, ScenarioError>,
) -> Result<T, ScenarioError> {
    check_constants(mode)?;
    let options =
        &netsplit_format::migrate::option_lines(mode.name, overrides.options, &mode.options);
    let overrides = Overrides {
        options,
        ..overrides
    };
    let attempt = |attempt| read(candidate(mode, seed, overrides, attempt)?);
    let accepted = (0..ATTEMPTS - 1).find_map(|number| attempt(number).ok());
    let last = accepted.map_or_else(|| attempt(ATTEMPTS - 1), Ok);
    let origin = match overrides.options {
        [] => "scenario generated from the constants of the mode",
        _ => "scenario generated with --option",
    };
    last.map_err(|error| error.within(origin))
}

fn check_constants(mode: &ModeInfo) -> Result<(), ScenarioError> {
    mode.check_declaration()?;
    mode.check_generator()?;
    fault_kinds::check_names(mode)
}

/// Scenario of one attempt. The mode may still refuse its faults.
fn candidate(
    mode: &ModeInfo,
    seed: u64,
    overrides: Overrides,
    attempt: u32,
) -> Result<Source, ScenarioError> {
    let outline_of = |shape| Outline::new(mode, seed, overrides, attempt, shape);
    let is_fault_free = seed % FAULT_FREE == FAULT_FREE - 1;
    let mut shape = Shape {
        has_hot_key: hot_key::is_chosen(mode, seed),
        has_edges: edges::is_chosen(seed) && Limited::choose(mode, seed).is_none(),
        scale: Scale::of(mode, seed, is_fault_free),
        ..Shape::default()
    };
    let mut outline = outline_of(shape);
    // The fault model and the targets depend on the configuration.
    let mut setup = (mode.read)(&outline.without_faults)?;
    let suspends_membership = setup.network.packet_faults != PacketFaults::default()
        && (setup.membership.as_ref()).is_some_and(|it| !it.tolerates_network);
    shape.has_hot_key &= setup.workload.clients > 0;
    if suspends_membership && (setup.workload.clients == 0 || !seed.is_multiple_of(4)) {
        shape.omits_packet_faults = true;
        outline = outline_of(shape);
        setup = (mode.read)(&outline.without_faults)?;
    }
    // Requests of operators that do not fit the options test nothing, and still loosen `available` and `prompt`. Values that the
    // mode warns of break its guarantees.
    for simplify in [Shape::without_admin, Shape::without_edges] {
        let plain = simplify(shape);
        if setup.warnings.is_empty() || plain == shape {
            continue;
        }
        let other = outline_of(plain);
        if let Ok(read) = (mode.read)(&other.without_faults)
            && read.warnings.len() < setup.warnings.len()
        {
            (shape, outline, setup) = (plain, other, read);
        }
    }
    let keeps_bounds = outline
        .themed
        .as_ref()
        .is_none_or(|it| it.theme.keeps_bounds);
    let quiet_end = quiet_end::choose(mode, seed, &setup, !overrides.options.is_empty())
        .filter(|_| keeps_bounds);
    if quiet_end.is_some() {
        outline = outline_of(Shape { quiet_end, ..shape });
    }
    setup.clock = clocks::fit(outline.clock, seed, &setup, quiet_end.unwrap_or(Span::ZERO));
    let mut source = outline.without_faults.clone();
    source.text += &clocks::table(setup.clock);
    if is_fault_free {
        return Ok(source);
    }
    let dense = Rng::of_dense(seed, attempt);
    source.text += &outline.faults(mode, &setup, Shape { quiet_end, ..shape }, dense);
    // A random fault may find no target. The run then tests less, in a sweep and alone, and has passed all the same.
    source.text += "\n[expect]\nall_faults = false\n";
    if mode.has_disks {
        source.text += "rewrites = true\n";
    }
    Ok(source)
}
