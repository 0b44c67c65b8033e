//! Bounds in time under clock drift.
//!
//! A mode derives its bounds from its timers, as an exact clock counts them. Checkers measure simulated time, in which a timer
//! on a slow clock takes longer, and one on a fast clock less.

use netsplit::{Guarantee, Protocol, Span};

use crate::world::clock::ClockSetup;

/// The guarantee with the bounds that hold for any clocks within `clock`.
pub(super) fn allow_for<P: Protocol>(
    mut guarantee: Guarantee<P>,
    clock: ClockSetup,
) -> Guarantee<P> {
    match &mut guarantee {
        Guarantee::NoNeedlessRefusals { resend, .. } => *resend = clock.on_fastest(*resend),
        // A server with a slow clock may need both spans, while a client with a fast one gives up after `within`.
        Guarantee::Available {
            within, recovery, ..
        } => {
            let shortfall = clock.on_slowest(*within) - clock.on_fastest(*within);
            *recovery = clock.on_slowest(*recovery) + shortfall;
        }
        _ => {}
    }
    for span in longest_times(&mut guarantee) {
        *span = clock.on_slowest(*span);
    }
    guarantee
}

/// The bounds that grow as a timer on a slow clock does.
fn longest_times<P: Protocol>(guarantee: &mut Guarantee<P>) -> Vec<&mut Span> {
    match guarantee {
        Guarantee::Linearizable(_)
        | Guarantee::Sequential(_)
        | Guarantee::Durable(_)
        | Guarantee::Genuine(_)
        | Guarantee::Monotonic(_)
        | Guarantee::SessionOrder { .. }
        | Guarantee::Expires(_)
        | Guarantee::ExactlyOnce(_)
        | Guarantee::UniqueIds(_) => vec![],
        Guarantee::NewestWins { settles, .. } => vec![settles],
        Guarantee::ReadYourWrites {
            direct,
            through,
            recovery,
            ..
        } => vec![direct, through, recovery],
        Guarantee::Limited { lag, recovery, .. } => vec![lag, recovery],
        Guarantee::NoNeedlessRefusals {
            lag,
            startup,
            recovery,
            ..
        }
        | Guarantee::SessionAffinity {
            lag,
            startup,
            recovery,
            ..
        } => vec![lag, startup, recovery],
        Guarantee::Registry {
            lag,
            gone,
            recovery,
            ..
        }
        | Guarantee::Presence {
            lag,
            gone,
            recovery,
            ..
        } => vec![lag, gone, recovery],
        Guarantee::BoundedLoss {
            window, recovery, ..
        } => vec![window, recovery],
        Guarantee::Fresh {
            cached,
            told,
            recovery,
            ..
        } => vec![cached, told, recovery],
        Guarantee::Available {
            within,
            per_operator_request,
            ..
        } => vec![within, per_operator_request],
        Guarantee::Prompt { recovery, .. } => vec![recovery],
    }
}

#[cfg(test)]
mod tests {
    use netsplit::View;

    use super::*;
    use crate::check::fault_free::time_needed;
    use crate::kv_mode::KvMode;

    const VIEW: View<KvMode> = |_, _| None;

    fn drifting(guarantee: Guarantee<KvMode>, drift_ppm: u32) -> Guarantee<KvMode> {
        let offset = Span::secs(1);
        allow_for(guarantee, ClockSetup { offset, drift_ppm })
    }

    #[test]
    fn client_with_a_fast_clock_outwaits_a_server_with_a_slow_one() {
        let available = || Guarantee::available(VIEW, Span::secs(30), Span::secs(90));
        for (drift_ppm, expected) in [(0, (30, 90)), (250_000, (40, 136)), (500_000, (60, 220))] {
            let Guarantee::Available {
                within, recovery, ..
            } = drifting(available(), drift_ppm)
            else {
                panic!("another guarantee");
            };
            assert_eq!(
                (within, recovery),
                (Span::secs(expected.0), Span::secs(expected.1))
            );
        }
    }

    #[test]
    fn longest_times_grow_and_the_shortest_shrinks() {
        let span = Span::secs(3);
        let limiter = Guarantee::NoNeedlessRefusals {
            view: |_, _| None,
            rate: 1,
            burst: 1,
            lag: span,
            resend: span,
            startup: span,
            recovery: span,
        };
        let limiter = drifting(limiter, 500_000);
        assert_eq!(time_needed(&limiter), Span::secs(12));
        assert!(
            matches!(limiter, Guarantee::NoNeedlessRefusals { resend, .. } if resend == Span::secs(2))
        );
    }
}
