//! Assumptions of checkers about the view of a mode. Without them a checker would pass any history, or fail a correct one.
//!
//! Each function returns the reason why a history cannot be checked, and stops at the first call that meets its assumption.

use netsplit::kv::Revision;
use netsplit::{LogOp, RegistryCall};

use crate::history::{AnyHistory, Exchange, Selection};
use crate::profile::{CheckedOperations, CheckerProfile, Property};
use crate::{Call, CheckerHistories};

/// The number of responses of which at least one must name its server. Fewer may all be responses to retries, which name none.
pub(crate) const MANY_RESPONSES: usize = 20;

/// The number of operations, the first of a history, on which a view is tried. A correct view may select no operation of a run.
const SAMPLE: usize = 100;

/// The reason why the checker of a guarantee cannot judge the calls of its view.
pub(crate) fn unmet(
    profile: &CheckerProfile,
    histories: &mut CheckerHistories<'_>,
) -> Option<&'static str> {
    match &profile.operations {
        CheckedOperations::Store(view, _) => {
            let mut unmet = |property, missing: fn(&[Call]) -> _| {
                profile
                    .has(property)
                    .then(|| missing(histories.calls(view)))?
            };
            unmet(Property::NeedsRevisions, missing_revisions)
                .or_else(|| unmet(Property::NeedsServers, missing_servers))
        }
        CheckedOperations::ResponseTimes(view) => missing_requests(histories.history, view),
        _ => None,
    }
}

/// A sentence about a view that translates writes only with their response, if a write has none. The checker then takes its value
/// for one that no operation wrote.
pub(crate) fn ignored_writes(profile: &CheckerProfile, history: AnyHistory<'_>) -> Option<String> {
    if !profile.has(Property::NeedsUnansweredWrites) {
        return None;
    }
    let is_write = |exchange: Exchange<'_>| match &profile.operations {
        CheckedOperations::Store(view, _) => view
            .apply(exchange)
            .is_some_and(|call| !call.request.is_read()),
        CheckedOperations::Registry(view) => view
            .apply(exchange)
            .is_some_and(|call| !matches!(call, RegistryCall::Sees { .. })),
        CheckedOperations::Log(view, _) => view
            .apply(exchange)
            .is_some_and(|call| matches!(call.deed, LogOp::Appends(_))),
        _ => false,
    };
    let exchanges = || history.entries().map(|(_, exchange)| exchange);
    let needs_responses =
        exchanges().any(is_write) && !exchanges().map(Exchange::unanswered).any(is_write);
    (needs_responses && exchanges().any(|exchange| exchange.response.is_none())).then(|| {
        "the view may be the cause: it translates no write without a response, though such a write can take effect".into()
    })
}

fn missing_servers(calls: &[Call]) -> Option<&'static str> {
    let mut answered = calls.iter().filter(|call| call.response.is_some());
    let unnamed = answered.try_fold(0, |count, call| call.server.is_none().then_some(count + 1))?;
    (unnamed >= MANY_RESPONSES).then_some(
        "no response names its server, so nothing was checked: set `KvCall::server` in the view, which `kv::view` does not. \
         A client program must send each operation to one server only",
    )
}

fn missing_revisions(calls: &[Call]) -> Option<&'static str> {
    let mut written = calls.iter().filter_map(Call::written_revision);
    let is_zero = |revision| revision == Revision(0);
    (is_zero(written.next()?) && written.all(is_zero)).then_some(
        "the checker needs revisions, and every write has revision 0: number the writes of a key from 1, or leave this guarantee out",
    )
}

fn missing_requests(history: AnyHistory<'_>, view: &Selection) -> Option<&'static str> {
    let exchanges = || history.entries().map(|(_, exchange)| exchange);
    let needs_responses = exchanges()
        .take(SAMPLE)
        .any(|exchange| view.selects(exchange))
        && !exchanges().any(|exchange| view.selects(exchange.unanswered()));
    needs_responses.then_some(
        "the view selects no request, so nothing was checked: it must translate a request without a response too",
    )
}
