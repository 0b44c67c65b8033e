//! Clocks of a node: a monotonic clock that drifts, and a wall clock that has an offset as well.

use netsplit::{Now, Span, Time};

use crate::faults::DRIFTS_PPM;
use crate::random::Stream;
pub use crate::setup::resources::ClockSetup;

/// Wall clock time at the start of a run, before offsets: large enough that no wall clock shows a time before zero.
pub const EPOCH: Span = Span::secs(1_000_000_000);

/// Clocks of one node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Clock {
    drift_ppm: i64,
    /// Its own drift, and what faults add to that.
    drifts_ppm: (i64, i64),
    /// The part of its offset that has kept the wall clock from jumping when those faults began.
    drift_offset_nanos: i64,
    /// Nanoseconds that the clock counts in a million simulated ones.
    rate: Divisor,
    offset_nanos: i64,
    /// Reading of the monotonic clock at time zero of the run, extrapolated: the clock counts from the start of its
    /// machine.
    base: i128,
    /// Number of faults that freeze the wall clock, and the time at which it is frozen.
    frozen: Option<(u16, Time)>,
}

const MILLION: i128 = 1_000_000;

/// Quotient by a million. The first hours of a run fit into 64 bits, where a division takes a fraction of the time.
#[inline]
fn millionth(dividend: i128) -> i128 {
    match i64::try_from(dividend) {
        Ok(dividend) => (dividend / MILLION as i64).into(),
        Err(_) => dividend / MILLION,
    }
}

/// Positive divisor with its reciprocal: each timer needs a quotient, and a division takes ten times as long as a multiplication.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Divisor {
    value: u64,
    reciprocal: u64,
}

impl Divisor {
    fn new(value: u64) -> Divisor {
        let reciprocal = u64::MAX / value;
        Divisor { value, reciprocal }
    }

    #[inline]
    fn divide(self, dividend: i128) -> i128 {
        let Ok(dividend) = u64::try_from(dividend) else {
            return dividend / i128::from(self.value);
        };
        // The reciprocal is rounded down, so this is the quotient or one less.
        let estimate = ((u128::from(dividend) * u128::from(self.reciprocal)) >> 64) as u64;
        (estimate + u64::from(dividend - estimate * self.value >= self.value)).into()
    }
}

impl Clock {
    fn new(drift_ppm: i64, offset_nanos: i64) -> Clock {
        Clock {
            drift_ppm,
            drifts_ppm: (drift_ppm, 0),
            drift_offset_nanos: 0,
            rate: Divisor::new((MILLION as i64 + drift_ppm) as u64),
            offset_nanos,
            base: 0,
            frozen: None,
        }
    }

    /// Draws the drift and offset of a node's clocks.
    #[inline]
    pub fn draw(setup: ClockSetup, draws: &mut Stream) -> Clock {
        let mut signed = |bound: u64| draws.next_draw().below(2 * bound + 1) as i64 - bound as i64;
        let drift_ppm = signed(u64::from(setup.drift_ppm));
        Clock::new(drift_ppm, signed(setup.offset.as_nanos()))
    }

    /// Restarts the monotonic clock of a machine that has been up for `up`. Earlier readings have no meaning afterwards.
    #[inline]
    pub fn start(&mut self, world: Time, up: Span) {
        self.base = i128::from(up.as_nanos()) - self.counted(world);
    }

    /// Nanoseconds that the clock has counted since the start of the run.
    #[inline]
    fn counted(&self, world: Time) -> i128 {
        let nanos = i128::from(world.as_nanos());
        nanos + millionth(nanos * i128::from(self.drift_ppm))
    }

    /// Steps the wall clock forward, or back if `nanos` is negative.
    #[inline]
    pub fn step(&mut self, nanos: i64) {
        self.offset_nanos = self.offset_nanos.saturating_add(nanos);
    }

    /// Makes both clocks faster from now on, or slower. When they have their own speed again, the wall clock is right again.
    pub fn add_drift(&mut self, world: Time, ppm: i64) {
        let before = self.counted(world);
        self.drifts_ppm.1 += ppm;
        let (own, added) = self.drifts_ppm;
        self.drift_ppm = (own + added).clamp(*DRIFTS_PPM.start(), *DRIFTS_PPM.end());
        self.rate = Divisor::new((MILLION as i64 + self.drift_ppm) as u64);
        let jump = before - self.counted(world);
        self.base += jump;
        let step = if added == 0 {
            -self.drift_offset_nanos
        } else {
            jump as i64
        };
        self.drift_offset_nanos += step;
        self.step(step);
    }

    /// Freezes the wall clock, or releases it. After the release it shows the same time as if it had never been frozen.
    #[inline]
    pub fn freeze(&mut self, world: Time, begin: bool) {
        let wall = self.read(world).wall;
        self.frozen = match (self.frozen, begin) {
            (None, true) => Some((1, wall)),
            (Some((faults, wall)), true) => Some((faults + 1, wall)),
            (Some((faults, wall)), false) if faults > 1 => Some((faults - 1, wall)),
            (_, false) => None,
        };
    }

    /// Reads both clocks at a simulated time.
    #[inline]
    pub fn read(&self, world: Time) -> Now {
        let counted = match self.drift_ppm {
            0 => i128::from(world.as_nanos()),
            _ => self.counted(world),
        };
        let mono = Time::from_nanos((counted + self.base) as u64);
        let running = || {
            let nanos = (Time::from_nanos(counted as u64) + EPOCH).as_nanos();
            Time::from_nanos(nanos.saturating_add_signed(self.offset_nanos))
        };
        let wall = self.frozen.map_or_else(running, |(_, wall)| wall);
        Now { wall, mono }
    }

    /// Absolute difference between the wall clock and the simulated time.
    #[inline]
    pub fn is_off(&self, world: Time) -> Span {
        let (wall, right) = (self.read(world).wall, world + EPOCH);
        wall.since(right).max(right.since(wall))
    }

    /// First simulated time at which the monotonic clock shows that `span` has passed since `world`.
    ///
    /// One nanosecond earlier the process would find its timeout not yet reached, and would set a timer for the rest
    /// without end.
    #[inline]
    pub fn after(&self, world: Time, span: Span) -> Time {
        if self.drift_ppm == 0 || span == Span::ZERO {
            return world + span;
        }
        let shows = self.counted(world) + i128::from(span.as_nanos());
        let rate = self.rate;
        // Readings are rounded towards simulated time: down for a fast clock, up for a slow one.
        let nanos = if self.drift_ppm > 0 {
            rate.divide(shows * MILLION + i128::from(rate.value) - 1)
        } else {
            rate.divide((shows - 1) * MILLION) + 1
        };
        u64::try_from(nanos).map_or(Time::NEVER, Time::from_nanos)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::random::{Key, Purpose};
    use crate::setup::resources::MAX_DRIFT_PPM;

    fn drifting(drift_ppm: i64) -> Clock {
        Clock::new(drift_ppm, 0)
    }

    fn at(world: u64, clock: &Clock) -> (u64, u64) {
        let now = clock.read(Time::from_nanos(world));
        (now.wall.as_nanos() - EPOCH.as_nanos(), now.mono.as_nanos())
    }

    #[test]
    fn monotonic_clock_restarts_with_its_machine() {
        let mut clock = drifting(1000);
        clock.start(Time::from_nanos(5_000), Span::nanos(7));
        assert_eq!(at(5_000, &clock), (5_005, 7));
        assert_eq!(at(7_000, &clock), (7_007, 2_009));
        let after = clock.after(Time::from_nanos(5_000), Span::nanos(2_002));
        assert_eq!(after, Time::from_nanos(7_000));
    }

    #[test]
    fn wall_clock_is_frozen_until_the_last_fault_ends() {
        let mut clock = drifting(0);
        clock.freeze(Time::from_nanos(100), true);
        clock.freeze(Time::from_nanos(200), true);
        assert_eq!(at(300, &clock), (100, 300));
        clock.freeze(Time::from_nanos(400), false);
        assert_eq!(at(500, &clock), (100, 500));
        clock.freeze(Time::from_nanos(600), false);
        assert_eq!(at(700, &clock), (700, 700));
    }

    #[test]
    fn drift_of_a_fault_leaves_only_the_monotonic_clock_ahead() {
        let mut clock = drifting(0);
        clock.add_drift(Time::from_nanos(100), 1_000_000);
        assert_eq!([at(100, &clock), at(150, &clock)], [(100, 100), (200, 200)]);
        clock.add_drift(Time::from_nanos(200), -1_000_000);
        assert_eq!(at(210, &clock), (210, 310));
    }

    #[test]
    fn fast_clock_reaches_a_span_early() {
        assert_eq!(
            drifting(1_000).read(Time::from_nanos(1_000_000)).mono,
            Time::from_nanos(1_001_000)
        );
        let after = |drift_ppm, nanos| {
            let after = drifting(drift_ppm).after(Time::ZERO, Span::nanos(nanos));
            after.as_nanos()
        };
        assert_eq!(after(1_000, 1_001_000), 1_000_000);
        assert_eq!(after(-1_000, 999_001), 1_000_001);
    }

    #[test]
    fn slow_clock_saturates_at_the_end_of_time() {
        let forever = Span::nanos(u64::MAX - 1);
        assert_eq!(drifting(-1).after(Time::ZERO, forever), Time::NEVER);
    }

    proptest! {
        #[test]
        fn divisor_gives_the_exact_quotient(
            value in prop_oneof![1_u64..4, 1_u64..2_000_000],
            dividend in prop_oneof![0_i128..4_000_000, (-4_000_000_i128..9).prop_map(|by| (1 << 64) + by), 0_i128..1 << 66],
        ) {
            prop_assert_eq!(Divisor::new(value).divide(dividend), dividend / i128::from(value));
        }

        /// Reference: reads the clock at that time, and one nanosecond earlier.
        #[test]
        fn timeout_ends_at_first_instant_at_which_clock_shows_it(
            drift_ppm in prop_oneof![-20_i64..=20, -100_000_i64..=100_000],
            world in prop_oneof![0_u64..5_000, 0_u64..100_000_000_000_000],
            span in prop_oneof![0_u64..5, 0_u64..5_000_000, 0_u64..100_000_000_000_000],
        ) {
            let (clock, world, span) = (drifting(drift_ppm), Time::from_nanos(world), Span::nanos(span));
            let counted = |at| clock.read(at).mono.since(clock.read(world).mono);
            let after = clock.after(world, span);
            prop_assert!(after >= world && counted(after) >= span, "{after:?}");
            let before = Time::from_nanos(after.as_nanos().saturating_sub(1));
            prop_assert!(after == world || counted(before) < span, "{after:?}");
        }
    }

    #[test]
    fn slowest_clock_needs_longer_and_fastest_less() {
        let (offset, span) = (Span::secs(1), Span::secs(6));
        for (drift_ppm, slowest, fastest) in [
            (0, 6_000, 6_000),
            (200, 6_001, 5_999),
            (MAX_DRIFT_PPM, 12_000, 4_000),
        ] {
            let clock = ClockSetup { offset, drift_ppm };
            assert_eq!(clock.on_slowest(span), Span::millis(slowest));
            assert_eq!(clock.on_fastest(span), Span::millis(fastest));
        }
    }

    #[test]
    fn clock_error_includes_steps_drift_and_freezes() {
        let off = |clock: &Clock, world| clock.is_off(Time::from_nanos(world)).as_nanos();
        let mut clock = drifting(1_000);
        assert_eq!(off(&clock, 1_000_000), 1_000);
        clock.step(-5_000);
        assert_eq!(off(&clock, 1_000_000), 4_000);
        let mut clock = drifting(0);
        clock.freeze(Time::from_nanos(100), true);
        assert_eq!(off(&clock, 100), 0);
        assert_eq!(off(&clock, 400), 300);
    }

    #[test]
    fn drawn_clock_errors_stay_within_limits() {
        let setup = ClockSetup {
            offset: Span::millis(3),
            drift_ppm: 5,
        };
        let mut draws = Key::new(1, Purpose::Clock(0)).stream();
        for _ in 0..500 {
            let clock = Clock::draw(setup, &mut draws);
            assert!(
                clock.drift_ppm.abs() <= 5 && clock.offset_nanos.abs() <= 3_000_000,
                "{clock:?}"
            );
        }
        let still = Clock::draw(ClockSetup::default(), &mut draws);
        assert_eq!(still, drifting(0));
    }
}
