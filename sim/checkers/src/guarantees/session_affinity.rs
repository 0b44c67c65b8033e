//! Session affinity: a session that is in use is not created anew, so its user stays where he is served.
//!
//! A use of a session is a put-if-absent: it returns the value that the session has, or creates the session. A server that
//! creates one that others know moves its user, since the newest record wins everywhere.
//!
//! A use makes the session known to all servers within `lag`, if its server has its connections: neither it crashed before
//! that, nor any fault occurred. A planned stop is no crash here, since the server first sends what it has. From then on the
//! session is known until it expires, or until all servers that know it have crashed. A restarted server knows it again
//! after `recovery`; until then it must leave the session to others. So a crash excuses no creation, and every other fault
//! does, until `recovery` after it.
//!
//! Faults elsewhere do not keep a use from a server that is directly connected to its own. So that server must not create the session
//! while neither of the two has had a fault since `recovery` before the use, nor their link.

use netsplit::{NodeId, Span, Time};

use super::prelude::*;
use super::ttl::TICK;
use crate::history::kv_calls::by_key;

/// The most uses that a creation is checked against: the latest of those that had reached all servers.
const MAX_USES: usize = 64;

/// The times after which a session is known to all servers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Bounds {
    /// The replication delay between servers that are connected.
    pub(crate) lag: Span,
    /// The time from the start of the run until all servers are connected.
    pub(crate) startup: Span,
    /// The time after a fault until they are connected again.
    pub(crate) recovery: Span,
}

impl Checker for Bounded<AnyView<KvCall>, Bounds> {
    fn profile(&self) -> CheckerProfile {
        let time = self.bounds.startup.max(self.bounds.recovery) + self.bounds.lag;
        CheckerProfile::of_responses(&self.view, &[NeedsServers]).after(time)
    }

    fn allow_drift(&mut self, drift: &dyn Drift) {
        let it = &mut self.bounds;
        drift.lengthen([&mut it.lag, &mut it.startup, &mut it.recovery]);
    }

    fn check(&self, histories: &mut CheckerHistories<'_>, faults: &FaultLog) -> Findings {
        check(histories.calls(&self.view), faults, self.bounds)
    }

    fn judged(&self, histories: &mut CheckerHistories<'_>, run: FinishedRun<'_>) -> Judged {
        judged(histories.calls(&self.view), run, self.bounds)
    }

    fn controls(&self) -> &'static [NegativeControl] {
        &[]
    }
}

/// Checks a history. Sessions without a time to live never expire.
pub(crate) fn check(calls: &[Call], faults: &FaultLog, bounds: Bounds) -> Findings {
    let rule = Rule { faults, bounds };
    let mut violations = Vec::new();
    for key_calls in by_key(calls).values() {
        let (uses, replicated) = rule.uses(&key_calls.calls);
        for creation in uses.iter().filter(|call| is_creation(call)) {
            let before = replicated.partition_point(|(at, _)| *at < creation.invoked_at);
            let earlier_uses = replicated[..before].iter().rev().take(MAX_USES);
            let known = earlier_uses
                .map(|(_, known)| *known)
                .find(|known| rule.forbids(known, creation))
                .or_else(|| rule.told_directly(&uses, creation));
            violations.extend(known.map(|known| {
                let age = creation.invoked_at.since(known.invoked_at);
                let key = creation.request.key();
                counterexample!(
                    LostWrite,
                    [known, creation],
                    "{key} was created anew {age} after a use: {known}, then {creation}"
                )
            }));
        }
    }
    Findings::from_violations(violations)
}

/// A use is judged if the latest one of its session that had reached all servers would forbid it to create the session.
fn judged(calls: &[Call], run: FinishedRun<'_>, bounds: Bounds) -> Judged {
    let (
        faults,
        Bounds {
            lag,
            startup,
            recovery,
        },
    ) = (run.faults, bounds);
    let rule = Rule { faults, bounds };
    let (mut are_judged, mut has_expired, mut has_lived) = (Vec::new(), false, false);
    for key_calls in by_key(calls).values() {
        let (uses, replicated) = rule.uses(&key_calls.calls);
        for (at, known) in &replicated {
            *if rule.is_alive(known, *at) {
                &mut has_lived
            } else {
                &mut has_expired
            } = true;
        }
        are_judged.extend(uses.iter().skip(1).map(|call| {
            let before = replicated.partition_point(|(at, _)| *at < call.invoked_at);
            replicated[..before]
                .last()
                .is_some_and(|(_, known)| rule.forbids(known, call))
                || rule.told_directly(&uses, call).is_some()
        }));
    }
    Judged::count(are_judged, || {
        if !has_undisturbed_span(faults, startup, recovery, lag) {
            run.time_needed(startup.max(recovery), lag)
        } else if has_expired && !has_lived {
            Requirement::LongerTtl
        } else {
            Requirement::Operation
        }
    })
}

/// Returns true if the call found or created a session.
fn is_use(call: &Call) -> bool {
    call.server.is_some()
        && matches!(call.observed(), Some((value, _)) if value.is_some() || is_creation(call))
}

fn is_creation(call: &Call) -> bool {
    call.written_revision().is_some()
}

struct Rule<'a> {
    faults: &'a FaultLog,
    bounds: Bounds,
}

impl Rule<'_> {
    /// The uses of one session in the order of their return, and those that reached all servers, each with the time of that.
    fn uses<'c>(&self, calls: &[&'c Call]) -> (Vec<&'c Call>, Vec<(Time, &'c Call)>) {
        let mut uses: Vec<&Call> = calls.iter().copied().filter(|call| is_use(call)).collect();
        uses.sort_by_number(|call| call.returned);
        let replicated = uses.iter().filter_map(|it| Some((self.known_at(it)?, *it)));
        let replicated = replicated.collect();
        (uses, replicated)
    }

    /// The time at which all servers know of a use; none if a fault may have prevented that.
    fn known_at(&self, call: &Call) -> Option<Time> {
        let at = call.returned_at? + self.bounds.lag;
        self.is_replicated(call.server?, call.invoked_at, at)
            .then_some(at)
    }

    /// Returns true if a session whose use had reached all servers must still be known to the server that creates it.
    fn forbids(&self, known: &Call, creation: &Call) -> bool {
        let Some(created_at) = creation.returned_at else {
            return false;
        };
        self.is_alive(known, created_at)
            && self.is_undisturbed(creation.invoked_at, created_at)
            // The server may stop while its response is on the way.
            && self.survives(known.invoked_at, created_at)
    }

    /// The latest use that the server of a creation must have heard of from the server of that use, and whose session still lives.
    fn told_directly<'c>(&self, uses: &[&'c Call], creation: &Call) -> Option<&'c Call> {
        let Bounds {
            lag,
            startup,
            recovery,
        } = self.bounds;
        let (creator, created_at) = (creation.server?, creation.returned_at?);
        let is_due = |it: &&Call| {
            it.returned_at
                .is_some_and(|at| at + lag < creation.invoked_at)
        };
        let latest = uses[..uses.partition_point(is_due)].iter().rev();
        latest.take(MAX_USES).copied().find(|known| {
            let since = earlier(known.invoked_at, recovery);
            let is_connected = |it| {
                self.faults
                    .is_directly_connected((it, creator), since, created_at)
            };
            known.invoked_at > Time::ZERO + startup
                && known.server.is_some_and(is_connected)
                && self.is_alive(known, created_at)
        })
    }

    /// Returns true if a use keeps its session alive until an instant, by every clock.
    fn is_alive(&self, call: &Call, at: Time) -> bool {
        let skew = self.faults.clock_skew_in(call.invoked_at, at) * 2 + TICK;
        call.life
            .is_none_or(|ttl| at + skew < call.invoked_at + ttl)
    }

    /// Returns true if there was no fault but crashes in a span and before it, and the servers were connected at the start.
    fn is_undisturbed(&self, from: Time, until: Time) -> bool {
        let recovered = earlier(from, self.bounds.recovery);
        from > Time::ZERO + self.bounds.startup && !self.faults.was_disturbed(recovered, until)
    }

    /// Returns true if a server has sent all others what it held in a span.
    fn is_replicated(&self, server: NodeId, from: Time, until: Time) -> bool {
        let connected = earlier(from, self.bounds.recovery);
        let mut crashes = self.faults.crashes_in(server, connected, until).iter();
        self.is_undisturbed(from, until)
            && !self.faults.has_broken(server, from, until)
            && crashes.all(|at| *at > from && self.faults.graceful_stop(server, from) == Some(*at))
    }

    /// Returns true if, whenever a server crashed or broke for good in a span, another one was up for long enough to know all
    /// sessions.
    fn survives(&self, from: Time, until: Time) -> bool {
        let servers = self.faults.servers();
        let crashes = servers
            .iter()
            .flat_map(|server| self.faults.crashes_in(*server, from, until));
        let losses = crashes.copied().chain(self.faults.breaks());
        let mut losses = losses.filter(|at| (from..=until).contains(at));
        losses.all(|at| {
            // A server that restarted behind a partition has not got the session back.
            let recently = earlier(at, self.bounds.recovery);
            let since = match self.faults.was_disturbed(recently, at) {
                true => earlier(from, self.bounds.recovery),
                false => recently,
            };
            let mut servers = servers.iter();
            servers.any(|server| !self.faults.has_fault(Scope::Node(*server), since, at))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_util::{
        create, evidence, ms, n, no_faults, renew, with_clock_skew, with_crash, with_fault,
    };

    const BOUNDS: Bounds = Bounds {
        lag: Span::millis(50),
        startup: Span::millis(500),
        recovery: Span::secs(1),
    };

    /// A session of n1 that n2 creates anew.
    fn moved(used: u64, created: u64) -> [Call; 2] {
        [
            renew(1, (used, used + 10), 7, 1).with_ttl(5_000),
            create(2, (created, created + 10), 8, 2).with_ttl(5_000),
        ]
    }

    fn holds(calls: &[Call], faults: &FaultLog) -> bool {
        evidence(check(calls, faults, BOUNDS)).is_none()
    }

    #[test]
    fn session_in_use_is_not_created_anew() {
        assert!(holds(&moved(2_000, 2_060), &no_faults()));
        let found = evidence(check(&moved(2_000, 2_061), &no_faults(), BOUNDS)).unwrap();
        assert_eq!(
            found,
            "k1 was created anew 61ms after a use: c1 cas k1 nothing->v3000 -> found v7 @1 from n1 (#2000), then c1 cas k1 nothing->v8 -> written @2 from n2 (#2061)"
        );
    }

    #[test]
    fn uses_that_may_be_unknown_do_not_hide_a_known_one() {
        for (at, faults) in [(2_980, no_faults()), (2_500, with_crash(3, 2_520, 2_900))] {
            let mut calls = vec![renew(3, (at, at + 1), 7, 1); MAX_USES];
            calls.extend(moved(2_000, 3_000));
            assert!(!holds(&calls, &faults), "{at}");
        }
    }

    #[test]
    fn found_session_is_no_creation() {
        let calls = [moved(2_000, 3_000)[0], renew(2, (3_000, 3_010), 7, 1)];
        assert!(holds(&calls, &no_faults()));
    }

    #[test]
    fn expired_session_is_created_anew() {
        assert!(!holds(&moved(2_000, 6_988), &no_faults()));
        assert!(holds(&moved(2_000, 6_989), &no_faults()));
        assert!(holds(&moved(2_000, 6_988), &with_clock_skew(1)));
    }

    #[test]
    fn crash_excuses_what_its_server_alone_knew() {
        let moved = moved(2_000, 3_000);
        for (crashes, excused) in [(2_060, true), (2_061, false)] {
            assert_eq!(holds(&moved, &with_crash(1, crashes, 2_900)), excused);
        }
        assert!(!holds(&moved, &with_crash(2, 2_005, 2_900)));
        assert!(holds(&moved, &with_crash(1, 1_500, 1_600)));
    }

    #[test]
    fn end_of_the_fault_phase_excuses_what_a_broken_server_alone_knew() {
        for (recovery, excused) in [(2_060, true), (2_061, false)] {
            let mut faults = no_faults();
            faults.recovery_began([n(1)], ms(recovery));
            assert_eq!(holds(&moved(2_000, 4_000), &faults), excused);
        }
    }

    #[test]
    fn server_that_restarts_when_all_others_break_has_nobody_to_ask() {
        for (crashed, excused) in [(2_900, true), (2_600, false)] {
            let mut faults = no_faults();
            faults.crashed(n(2), ms(2_500));
            faults.restarted(n(2), ms(crashed));
            faults.recovery_began([n(1), n(3)], ms(3_700));
            assert_eq!(holds(&moved(2_000, 5_000), &faults), excused, "{crashed}");
        }
    }

    #[test]
    fn planned_stop_excuses_nothing() {
        let mut faults = no_faults();
        faults.stopped_gracefully(n(1), ms(2_020));
        faults.crashed(n(1), ms(2_020));
        faults.restarted(n(1), ms(2_500));
        assert!(!holds(&moved(2_000, 3_000), &faults));
    }

    #[test]
    fn last_server_takes_its_sessions_along_before_its_response_arrives() {
        let mut faults = no_faults();
        faults.stopped_gracefully(n(1), ms(2_005));
        for (server, at) in [(2, 1_900), (3, 1_900), (1, 2_005)] {
            faults.crashed(n(server), ms(at));
            faults.restarted(n(server), ms(2_500));
        }
        assert!(holds(&moved(2_000, 4_000), &faults));
    }

    #[test]
    fn crashes_of_all_servers_lose_sessions_unless_one_was_up_for_long() {
        for (third, excused) in [(3_000, true), (3_601, false)] {
            let mut faults = no_faults();
            for (server, at) in [(1, 2_500), (2, 2_550), (3, third)] {
                faults.crashed(n(server), ms(at));
                faults.restarted(n(server), ms(at + 10));
            }
            assert_eq!(holds(&moved(2_000, 4_000), &faults), excused, "{third}");
        }
    }

    #[test]
    fn uses_at_the_start_of_the_run_are_not_replicated_yet() {
        assert!(holds(&moved(500, 2_000), &no_faults()));
        assert!(!holds(&moved(501, 2_000), &no_faults()));
    }

    #[test]
    fn fault_elsewhere_is_no_excuse_between_connected_servers() {
        for scope in [Scope::Node(n(3)), Scope::link(n(1), n(3))] {
            assert!(!holds(&moved(2_000, 4_000), &with_fault(scope, 0, 9_000)));
        }
    }

    #[test]
    fn faults_between_the_two_servers_excuse_for_a_while() {
        let moved = moved(2_000, 4_000);
        for (ends, excused) in [(2_999, false), (3_000, true)] {
            let faults = with_fault(Scope::link(n(1), n(2)), 2_500, ends);
            assert_eq!(holds(&moved, &faults), excused, "{ends}");
        }
        assert!(holds(&moved, &with_fault(Scope::Node(n(2)), 1_000, 1_000)));
    }
}
