//! Random histories: the checker agrees with a pairwise definition of the rules.

use proptest::prelude::*;

use super::*;
use crate::fault_log::FaultWindow;
use crate::test_util::random_faults;

/// In milliseconds, as all instants here.
const SMALL: Bounds = Bounds {
    lag: Span::millis(3),
    gone: Span::millis(4),
    recovery: Span::millis(5),
};

/// The client, the delay before its request, the time until the response, the server, and the returned list.
type PlannedOp = (u32, u64, u64, u32, Option<Vec<(u32, u32)>>);

fn planned_ops() -> impl Strategy<Value = Vec<PlannedOp>> {
    let server = || prop_oneof![4 => Just(1u32), 1 => Just(2)];
    let shown = prop::collection::vec((1..4u32, server()), 0..4);
    let op = (1..4u32, 0..8u64, 0..4u64, server(), prop::option::of(shown));
    prop::collection::vec(op, 1..24)
}

/// The responses to planned requests. A client has one request open at a time.
fn responses(ops: &[PlannedOp]) -> Vec<PresenceResponse> {
    let mut free: SortedMap<u32, u64> = SortedMap::new();
    let response = |(number, (client, waits, takes, server, shown)): (u64, &PlannedOp)| {
        let free = free.entry(*client).or_insert(1);
        let (begins, ends) = (*free + waits, *free + waits + takes);
        *free = ends + 1;
        let moment = |at: u64, ends: bool| Moment {
            at: ms(at),
            order: (2 * at + u64::from(ends)) * 1_000 + number,
        };
        let shown = shown.as_ref().map(|shown| {
            let shown = shown
                .iter()
                .map(|(client, server)| (c(*client), n(*server)));
            shown.collect()
        });
        PresenceResponse {
            client: c(*client),
            op: OpId(number as u32),
            server: n(*server),
            listed: shown,
            invoked: moment(begins, false),
            returned: moment(ends, true),
        }
    };
    (0..).zip(ops).map(response).collect()
}

/// Returns true if a fault excuses two clients.
fn is_excused(faults: &FaultLog, since: Time, until: Time, clients: [NodeId; 2]) -> bool {
    let from = Time::ZERO + (since.since(Time::ZERO) - SMALL.recovery);
    let touches = |fault: &FaultWindow| fault.until >= from && fault.from <= until;
    let is_disturbed = |client: NodeId| {
        faults.has_fault(Scope::Node(client), from, until)
            || faults.has_restarted(client, from, until)
    };
    from == Time::ZERO
        || faults.fault_windows().iter().any(touches)
        || clients.into_iter().any(is_disturbed)
}

fn list(read: &PresenceResponse) -> &[(NodeId, NodeId)] {
    read.listed.as_deref().unwrap_or_default()
}

fn lists_duplicate(read: &PresenceResponse) -> bool {
    let times = |client: NodeId| list(read).iter().filter(|(it, _)| *it == client).count();
    list(read).iter().any(|(client, _)| times(*client) > 1)
}

fn lists_crashed_client(faults: &FaultLog, read: &PresenceResponse) -> bool {
    let begins = read.invoked.at;
    let since = Time::ZERO + (begins.since(Time::ZERO) - SMALL.gone);
    list(read).iter().any(|(client, _)| {
        let mut crashes = faults.crashes(*client).iter();
        let must_be_removed = |crashed: &Time| {
            *crashed + SMALL.gone <= begins
                && !faults.has_restarted(*client, *crashed, read.returned.at)
        };
        crashes.any(must_be_removed)
            && !is_excused(faults, since, read.returned.at, [read.client, *client])
    })
}

fn misses_client(
    responses: &[PresenceResponse],
    faults: &FaultLog,
    read: &PresenceResponse,
    client: NodeId,
) -> bool {
    let own = || {
        responses
            .iter()
            .filter(|response| response.client == client)
    };
    let is_settled = |response: &&PresenceResponse| {
        response.returned.order < read.invoked.order
            && response.returned.at + SMALL.lag <= read.invoked.at
    };
    let Some(last) = own()
        .filter(is_settled)
        .max_by_key(|response| response.returned.order)
    else {
        return false;
    };
    let moves = |response: &PresenceResponse| {
        response.returned.order > last.returned.order
            && response.invoked.order < read.returned.order
            && response.server != last.server
    };
    let (from, until) = (last.invoked.at, read.returned.at);
    client != read.client
        && !list(read).contains(&(client, last.server))
        && !own().any(moves)
        && !is_excused(faults, from, until, [client, read.client])
        && !faults.has_crashed(client, from, until)
}

proptest! {
    #![proptest_config(crate::test_util::seeded())]

    #[test]
    fn checker_agrees_with_the_pairwise_rules(
        ops in planned_ops(),
        planned in prop::collection::vec((0..SCOPES.len(), 0..40u64, 0..10u64), 0..3),
        crashes in prop::collection::vec((1..4u32, 1..30u64, 0..9u64), 0..4),
    ) {
        let (responses, faults) = (responses(&ops), random_faults(&planned, &crashes));
        let some = |rule: &dyn Fn(&PresenceResponse) -> bool| {
            responses.iter().filter(|response| response.listed.is_some()).any(rule)
        };
        let said = PresenceChecker::new(&responses, &faults, SMALL).violations();
        let expected = [
            some(&lists_duplicate),
            some(&|read| !list(read).contains(&(read.client, read.server))),
            some(&|read| lists_crashed_client(&faults, read)),
            some(&|read| (1..4).any(|client| misses_client(&responses, &faults, read, c(client)))),
        ];
        prop_assert_eq!(said.map(|violations| !violations.is_empty()), expected);
    }
}
