//! The clocks of a scenario, as checkers allow for them.

use netsplit::Span;

use crate::setup::resources::ClockSetup;
use netsplit_checkers::profile::Drift;

impl Drift for ClockSetup {
    fn on_slowest(&self, span: Span) -> Span {
        ClockSetup::on_slowest(*self, span)
    }

    fn on_fastest(&self, span: Span) -> Span {
        ClockSetup::on_fastest(*self, span)
    }
}

#[cfg(test)]
mod tests {
    use netsplit::LimitView;

    use super::*;
    use crate::kv_mode::KvMode;
    use netsplit_checkers::availability::{Bounds, Requests};
    use netsplit_checkers::needless_refusals::Limit;
    use netsplit_checkers::{Bounded, Checker};

    fn drifting<C: Checker<KvMode>>(mut checker: C, drift_ppm: u32) -> C {
        let offset = Span::secs(1);
        checker.allow_drift(&ClockSetup { offset, drift_ppm });
        checker
    }

    #[test]
    fn client_with_a_fast_clock_outwaits_a_server_with_a_slow_one() {
        let bounds = Bounds {
            within: Span::secs(30),
            per_operator_request: Span::ZERO,
            recovery: Span::secs(90),
        };
        for (drift_ppm, expected) in [(0, [30, 90]), (250_000, [40, 136]), (500_000, [60, 220])] {
            let view = Requests {
                view: |_, _| None,
                is_operator_request: |_| false,
            };
            let bounds = drifting(Bounded { view, bounds }, drift_ppm).bounds;
            assert_eq!([bounds.within, bounds.recovery], expected.map(Span::secs));
        }
    }

    #[test]
    fn longest_times_grow_and_the_shortest_shrinks() {
        let span = Span::secs(3);
        let view: LimitView<KvMode> = |_, _| None;
        let bounds = Limit {
            rate: 1,
            burst: 1,
            lag: span,
            resend: span,
            startup: span,
            recovery: span,
        };
        let limiter = drifting(Bounded { view, bounds }, 500_000);
        assert_eq!(
            Checker::<KvMode>::profile(&limiter).fault_free_time,
            Span::secs(12)
        );
        assert_eq!(limiter.bounds.resend, Span::secs(2));
    }
}
