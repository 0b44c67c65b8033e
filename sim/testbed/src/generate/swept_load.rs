//! The workload of a swept file, in one of the [shapes](super::load_shape).

use netsplit::{OpKind, Span};

use super::Pace;
use super::load_shape::{Load, LoadShape};
use super::plan::{Plan, PlannedLoad};
use crate::random::rng::Rng;
use crate::scenario::Setup;

/// Percentage of the scenarios with faults that have a crowd. Those without faults all have one.
const CROWDS: usize = 15;

/// A crowd asks in so many bursts, each of which is followed by a pause of three times its length.
const BURSTS: u64 = 4;
/// A burst has so many times the rate of the file.
const BURST_FACTOR: u32 = 8;

/// Chooses a shape that the file can have. Without `rng` the scenario has no faults.
pub(super) fn choose(setup: &Setup, pace: &Pace, rng: Option<&mut Rng>) -> LoadShape {
    let workload = &setup.workload;
    // A file has a single writer on purpose.
    let takes_crowd = workload.clients - workload.readers > 1;
    let mut mix = workload.kinds.iter().zip(&workload.mix);
    let has_reads = mix.any(|(kind, weight)| *kind == OpKind::Read && *weight > 0);
    match rng {
        None if takes_crowd => LoadShape::Crowd,
        None => LoadShape::Usual,
        Some(rng) => match takes_crowd && rng.often(CROWDS) {
            true => LoadShape::Crowd,
            false => LoadShape::choose(rng, has_reads, pace.takes_more_keys),
        },
    }
}

/// Gives the workload of a plan this shape. Bursts fall into a fault phase of this length.
pub(super) fn apply(shape: LoadShape, plan: &mut Plan, setup: &Setup, length: Span) {
    plan.shape = Some(shape);
    let workload = &setup.workload;
    let rate = |factor: u32| {
        let asked = Span::secs(60) * u64::from(workload.clients * factor);
        match asked.as_nanos() / workload.interval.as_nanos().max(1) {
            a_minute @ 600.. => format!("{}/s", a_minute / 60),
            a_minute => format!("{}/min", a_minute.max(1)),
        }
    };
    let usual = Load {
        clients: workload.clients,
        readers: workload.readers,
        keys: workload.keys,
        faster: 1,
    };
    let load = shape.apply(usual, setup.servers.len() as u32);
    if load != usual {
        load.set(&mut plan.settings, rate(load.faster));
    }
    let lasts = Span::millis(length.as_nanos() / (BURSTS * 4) / 1_000_000);
    if shape == LoadShape::Crowd && lasts > Span::ZERO {
        plan.loads.extend((0..BURSTS).map(|turn| PlannedLoad {
            at: lasts * (turn * 4),
            lasts,
            rate: rate(BURST_FACTOR),
            mix: None,
        }));
    }
}
