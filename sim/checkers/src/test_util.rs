//! Histories and fault logs for the tests of checkers, in milliseconds. All calls are on the key k1.

use netsplit::kv::{Key, KvCall, Request, Response, Revision, Value};
use netsplit::{Guarantee, NodeId, OpId, Span, Time};
use proptest::test_runner::Config as ProptestConfig;

use crate::fault_log::{FaultLog, Scope};
use crate::history::{History, Moment};
use crate::kv_mode::KvMode;
use crate::profile::Drift;
use crate::{Call, CheckerHistories, Circumstances, Declared, Findings, Ruling};

pub(super) const KEY: Key = Key(1);

pub(super) fn n(number: u32) -> NodeId {
    NodeId::server(number)
}

pub(super) fn c(number: u32) -> NodeId {
    NodeId::client(number)
}

pub(super) fn ms(millis: u64) -> Time {
    Time::ZERO + Span::millis(millis)
}

/// The last instant before a bound, and the bound itself.
pub(super) fn boundary(at: Time) -> [Time; 2] {
    [Time::from_nanos(at.as_nanos() - 1), at]
}

/// The moment of an invocation or a return. A return at an instant is concurrent with an invocation then.
pub(super) fn moment(at: Time, is_return: bool) -> Moment {
    Moment {
        at,
        order: 2 * at.as_nanos() + u64::from(is_return),
    }
}

pub(super) fn value(name: u64) -> Value {
    Value { name, bytes: 16 }
}

/// A call of c1 to a server. A call that returns at an instant is concurrent with one that is invoked then.
pub(super) fn call(
    server: u32,
    (from, until): (u64, u64),
    request: Request,
    response: Response,
) -> Call {
    Call {
        client: c(1),
        op: OpId(from as u32),
        exchange: KvCall {
            server: Some(n(server)),
            ..KvCall::new(request, Some(response))
        },
        invoked: 2 * from,
        returned: 2 * until + 1,
        invoked_at: ms(from),
        returned_at: Some(ms(until)),
    }
}

pub(crate) fn put(server: u32, at: (u64, u64), name: u64, revision: u64) -> Call {
    let request = Request::Put(KEY, value(name));
    call(server, at, request, Response::Written(Revision(revision)))
}

pub(crate) fn delete(server: u32, at: (u64, u64), revision: u64) -> Call {
    let request = Request::Delete(KEY);
    call(server, at, request, Response::Written(Revision(revision)))
}

pub(crate) fn get(server: u32, at: (u64, u64), name: Option<u64>, revision: u64) -> Call {
    let found = Response::Found(name.map(value), Revision(revision));
    call(server, at, Request::Get(KEY), found)
}

/// A put-if-absent that found a value, which renews it.
pub(super) fn renew(server: u32, at: (u64, u64), name: u64, revision: u64) -> Call {
    let request = Request::Cas(KEY, None, value(1000 + at.0));
    let found = Response::Found(Some(value(name)), Revision(revision));
    call(server, at, request, found)
}

/// A put-if-absent that wrote.
pub(super) fn create(server: u32, at: (u64, u64), name: u64, revision: u64) -> Call {
    let request = Request::Cas(KEY, None, value(name));
    call(server, at, request, Response::Written(Revision(revision)))
}

impl Call {
    pub(super) fn by_client(self, client: u32) -> Call {
        Call {
            client: c(client),
            ..self
        }
    }

    pub(crate) fn unanswered(self) -> Call {
        Call {
            exchange: KvCall {
                response: None,
                server: None,
                ..self.exchange
            },
            returned: u64::MAX,
            returned_at: None,
            ..self
        }
    }

    /// The same call, which was sent to another server before.
    pub(super) fn retried(mut self) -> Call {
        self.exchange.server = None;
        self
    }

    pub(crate) fn with_ttl(self, millis: u64) -> Call {
        Call {
            exchange: KvCall {
                life: Some(Span::millis(millis)),
                ..self.exchange
            },
            ..self
        }
    }
}

/// A run of three servers and a hundred seconds without faults.
pub(super) fn no_faults() -> FaultLog {
    let mut faults = FaultLog::new(vec![n(1), n(2), n(3)]);
    faults.run_ended(ms(100_000));
    faults
}

/// The same run with one fault.
pub(super) fn with_fault(scope: Scope, from: u64, until: u64) -> FaultLog {
    let mut faults = no_faults();
    faults.fault_began(scope, ms(from));
    faults.fault_ended(scope, ms(until));
    faults
}

/// The same run with a crash and a restart of a server.
pub(super) fn with_crash(server: u32, from: u64, until: u64) -> FaultLog {
    let mut faults = no_faults();
    faults.crashed(n(server), ms(from));
    faults.restarted(n(server), ms(until));
    faults
}

/// The same run with a crash and a restart of a client.
pub(super) fn with_client_crash(client: u32, from: u64, until: u64) -> FaultLog {
    let mut faults = no_faults();
    faults.client_crashed(c(client), ms(from));
    faults.client_restarted(c(client), ms(until));
    faults
}

/// The same run with skewed clocks.
pub(super) fn with_clock_skew(millis: u64) -> FaultLog {
    let mut faults = no_faults();
    faults.clocks_measured(ms(0), Span::millis(millis));
    faults
}

/// Scopes of each kind: all nodes, a server, a link, and both clients.
pub(super) const SCOPES: [Scope; 5] = [
    Scope::All,
    Scope::Node(NodeId::server(3)),
    Scope::Link(NodeId::server(1), NodeId::server(2)),
    Scope::Node(NodeId::client(1)),
    Scope::Node(NodeId::client(2)),
];

/// A run with random faults and crashes of clients: each fault is an index into [`SCOPES`], its start and its length,
/// and each crash a client, the time since its last restart, and the time until the next.
pub(super) fn random_faults(faults: &[(usize, u64, u64)], crashes: &[(u32, u64, u64)]) -> FaultLog {
    let mut log = no_faults();
    let mut edges: Vec<(u64, bool, usize)> = Vec::new();
    for (scope, from, lasts) in faults {
        edges.extend([(*from, false, *scope), (from + lasts, true, *scope)]);
    }
    edges.sort_unstable();
    for (at, ends, scope) in edges {
        match ends {
            true => log.fault_ended(SCOPES[scope], ms(at)),
            false => log.fault_began(SCOPES[scope], ms(at)),
        }
    }
    let mut restarts = std::collections::BTreeMap::new();
    for (client, up, down) in crashes {
        let since: &mut u64 = restarts.entry(*client).or_default();
        log.client_crashed(c(*client), ms(*since + up));
        log.client_restarted(c(*client), ms(*since + up + down));
        *since += up + down;
    }
    log
}

/// Settings of a property: the same few cases each time. `PROPTEST_CASES` raises their number.
pub(crate) fn seeded() -> ProptestConfig {
    ProptestConfig {
        cases: 64,
        ..ProptestConfig::default()
    }
}

/// The size of a long history: a twentieth of `full`, unless `PROPTEST_CASES` asks for thorough tests.
pub(crate) fn scaled(full: u64) -> u64 {
    match std::env::var_os("PROPTEST_CASES") {
        Some(_) => full,
        None => full / 20,
    }
}

/// The evidence of a violation; none if the guarantee holds.
#[track_caller]
pub(super) fn evidence(result: Findings) -> Option<String> {
    assert_eq!(result.unknown, None);
    result.evidence()
}

/// Asserts that exactly one rule is violated, with this evidence.
#[track_caller]
pub(super) fn assert_evidence(found: Option<String>, expected: &str) {
    let evidence = found.unwrap_or_else(|| panic!("no violation was found"));
    assert!(evidence.contains(expected), "{evidence}");
    assert!(!evidence.contains('\n'), "of one rule: {evidence}");
}

/// Clocks that drift by so many parts per million.
pub(super) struct Ppm(pub(super) u64);

impl Drift for Ppm {
    fn on_slowest(&self, span: Span) -> Span {
        span * 1_000_000 / (1_000_000 - self.0)
    }

    fn on_fastest(&self, span: Span) -> Span {
        span * 1_000_000 / (1_000_000 + self.0)
    }
}

/// The result of a checker for a run that has recovered.
pub(super) fn ruling(declared: &Declared, history: &History<KvMode>, faults: &FaultLog) -> Ruling {
    let run = Circumstances {
        faults,
        phase_end: faults.run_end(),
        may_read_stale: false,
        reads_waited: false,
    };
    declared.judge(&mut CheckerHistories::new(history.erased(), true), run)
}

/// The findings of a guarantee's checker.
pub(super) fn findings(
    guarantee: &Guarantee<KvMode>,
    history: &History<KvMode>,
    faults: &FaultLog,
) -> Findings {
    Declared::of(guarantee).check(&mut CheckerHistories::new(history.erased(), true), faults)
}

/// Whether a history has an operation that a guarantee is about.
pub(super) fn is_used(guarantee: &Guarantee<KvMode>, history: &History<KvMode>) -> bool {
    ruling(&Declared::of(guarantee), history, &no_faults()).is_used
}
