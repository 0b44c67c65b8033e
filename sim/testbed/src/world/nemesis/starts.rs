//! Planned starts of a fault, each with its own random draws.
//!
//! The draws are keyed by the identity of the fault and the number of the repetition. Nothing else in a run depends on the
//! position of a fault but the order of those that are due at one instant, which a removal keeps. So removing a fault or a
//! repetition that affects nothing leaves the course of the run as it is.

use netsplit::{Span, Time};

use crate::random::{Key, Purpose, Stream};
use crate::setup::Setup;

/// One repetition of a fault.
pub(super) struct Start {
    /// Its number, from 1.
    pub(super) repetition: u32,
    pub(super) at: Time,
    pub(super) draws: Stream,
}

/// Starts of the fault or step with this index.
pub(super) fn of(seed: u64, setup: &Setup, index: usize) -> Vec<Start> {
    let (spec, identity) = (&setup.faults[index], setup.fault_identities.get(index));
    let number = identity.map_or(index, |it| it.number);
    let only = identity.and_then(|it| it.only.as_ref());
    let end = Time::ZERO + setup.length;
    let draws_of =
        |time: usize| Key::new(seed, Purpose::Fault((number << 16 | time) as u32)).stream();
    if let Some(only) = only.filter(|_| spec.counts_points()) {
        // All begin to count at once, and each has the draws that it would have alone.
        let at = Time::ZERO + draws_of(0).next_draw().within(spec.at);
        let start = |repetition: &u32| {
            let mut draws = draws_of(*repetition as usize - 1);
            draws.next_draw();
            Start {
                repetition: *repetition,
                at,
                draws,
            }
        };
        return only.iter().map(start).collect();
    }
    let (mut starts, mut at) = (Vec::new(), Time::ZERO);
    for time in 0_usize.. {
        let mut draws = draws_of(time);
        let wait = if time == 0 { Some(spec.at) } else { spec.every };
        let Some(wait) = wait else { break };
        at += draws.next_draw().within(wait);
        let repetition = time as u32 + 1;
        let start = |at| Start {
            repetition,
            at,
            draws,
        };
        if at >= end {
            // With random intervals, all of `only` can come too late. The run must report that the fault never struck.
            if only.is_some() && starts.is_empty() {
                starts.push(start(end + Span::nanos(1)));
            }
            break;
        }
        if only.is_none_or(|only| only.contains(&repetition)) {
            starts.push(start(at));
        }
    }
    starts
}
