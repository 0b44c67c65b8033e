//! Conversion of a history into the terms of the checkers, through the view that a guarantee names.

use std::sync::Arc;

use netsplit::kv::{Key, KvCall, Value, ValueList};
use netsplit::{
    GeneratedId, IdView, LimitCall, LimitView, LogCall, LogOp, LogView, NodeId, OpId, PresenceCall,
    PresenceView, Protocol, RecordedCall, RegistryCall, RegistryView, SortedMap, View,
};

use super::Call;
use super::append_log::{AppendOutcome, LogAppend, LogHistory, LogRead, LogResponse};
use super::availability::ServedRequest;
use super::needless_refusals::LimitedRequest;
use super::presence::PresenceResponse;
use super::rate_limit::AdmittedRequest;
use super::service_registry::{RegistryHistory, RegistryRead, RegistryUpdate};
use super::unique_ids::IssuedId;
use crate::history::{Header, Headers, History};

/// A history in the terms of the checkers. Calls on key-value stores are converted once for each view.
pub struct CheckerHistories<'a, P: Protocol> {
    pub(super) history: &'a History<P>,
    calls: Vec<(View<P>, Vec<Call>)>,
}

impl<'a, P: Protocol> CheckerHistories<'a, P> {
    /// Wraps a history; converts nothing yet.
    pub fn new(history: &'a History<P>) -> CheckerHistories<'a, P> {
        CheckerHistories {
            history,
            calls: Vec::new(),
        }
    }

    /// The calls in a view.
    pub(super) fn calls(&mut self, view: View<P>) -> &[Call] {
        let index = self.convert(view);
        &self.calls[index].1
    }

    /// The calls in two views.
    pub(super) fn both(&mut self, one: View<P>, other: View<P>) -> (&[Call], &[Call]) {
        let (one, other) = (self.convert(one), self.convert(other));
        (&self.calls[one].1, &self.calls[other].1)
    }

    /// The index of the calls in a view, which are converted at the first request.
    fn convert(&mut self, view: View<P>) -> usize {
        // The compiler may merge equal functions, which then do the same, or duplicate one, which is then converted
        // twice.
        let is_same = |(other, _): &(View<P>, _)| std::ptr::fn_addr_eq(*other, view);
        self.calls.iter().position(is_same).unwrap_or_else(|| {
            self.calls.push((view, self.history.calls(view)));
            self.calls.len() - 1
        })
    }
}

impl<P: Protocol> History<P> {
    /// Applies a view to an operation.
    fn view<T>(
        &self,
        op: OpId,
        view: impl Fn(&P::Request, Option<&P::Response>) -> Option<T>,
    ) -> Option<T> {
        let operation = self.get(op)?;
        view(&operation.request, operation.response())
    }

    /// The operations in the protocol's own terms, without those that certainly failed.
    pub fn recorded_calls(&self) -> Vec<RecordedCall<'_, P>> {
        let mut calls = Vec::new();
        for header in without_failed(self.headers()) {
            let operation = &self.operations()[header.op.0 as usize];
            calls.push(RecordedCall {
                client: header.client,
                op: header.op,
                request: &operation.request,
                response: operation.response(),
                invoked: header.invoked.order,
                returned: header.returned().map_or(u64::MAX, |moment| moment.order),
            });
        }
        calls
    }

    /// The chosen operations, each with the time of its response.
    pub fn served_requests(&self, is_chosen: impl Fn(&P::Request) -> bool) -> Vec<ServedRequest> {
        let is_chosen = |op: OpId| is_chosen(&self.operations()[op.0 as usize].request);
        served_requests(self.headers(), &is_chosen)
    }

    /// The calls on a key-value store, without those that certainly failed.
    pub fn calls(&self, view: View<P>) -> Vec<Call> {
        calls(self.headers(), &|op| self.view(op, view))
    }

    /// The requests that a rate limiter admitted, without those whose response was lost.
    pub fn admitted_requests(&self, view: LimitView<P>) -> Vec<AdmittedRequest> {
        admitted_requests(self.headers(), &|op| self.view(op, view))
    }

    /// The requests under a limit, admitted or refused, and those whose response was lost.
    pub fn limited_requests(&self, view: LimitView<P>) -> Vec<LimitedRequest> {
        limited_requests(self.headers(), &|op| self.view(op, view))
    }

    /// The operations on a service registry. Failed updates are part of it, since clients retry them.
    pub fn registry_history(&self, view: RegistryView<P>) -> RegistryHistory {
        registry_history(self.headers(), &|op| self.view(op, view))
    }

    /// The operations on append-only logs. Failed appends are part of it, since no read may return them.
    pub fn log_history(&self, view: LogView<P>) -> LogHistory {
        log_history(self.headers(), &|op| self.view(op, view))
    }

    /// The responses that name the connection of a client.
    pub fn presence_responses(&self, view: PresenceView<P>) -> Vec<PresenceResponse> {
        presence_responses(self.headers(), &|op| self.view(op, view))
    }

    /// The ids that clients received.
    pub fn issued_ids(&self, view: IdView<P>) -> Vec<IssuedId> {
        issued_ids(self.headers(), &|op| self.view(op, view))
    }
}

/// A view, applied to the operations of a history. It hides the protocol, so the conversions below are compiled once.
type Viewed<'a, T> = &'a dyn Fn(OpId) -> Option<T>;

fn without_failed(operations: Headers<'_>) -> impl Iterator<Item = Header> {
    operations.filter(|operation| !operation.has_failed())
}

fn served_requests(
    operations: Headers<'_>,
    is_chosen: &dyn Fn(OpId) -> bool,
) -> Vec<ServedRequest> {
    let requests = operations.filter(|it| is_chosen(it.op)).map(|operation| {
        let answered = operation.returned();
        let ended_at = operation.ended.map(|(moment, _)| moment.at);
        ServedRequest {
            client: operation.client,
            op: operation.op,
            invoked_at: operation.invoked.at,
            answered_at: answered.map(|moment| moment.at),
            given_up_at: ended_at.filter(|_| answered.is_none()),
        }
    });
    requests.collect()
}

fn calls(operations: Headers<'_>, view: Viewed<'_, KvCall>) -> Vec<Call> {
    let call = |operation: Header| {
        let (op, returned) = (operation.op, operation.returned());
        Some(Call {
            client: operation.client,
            op,
            exchange: view(op)?,
            invoked: operation.invoked.order,
            returned: returned.map_or(u64::MAX, |moment| moment.order),
            invoked_at: operation.invoked.at,
            returned_at: returned.map(|moment| moment.at),
        })
    };
    without_failed(operations).filter_map(call).collect()
}

fn admitted_requests(operations: Headers<'_>, view: Viewed<'_, LimitCall>) -> Vec<AdmittedRequest> {
    let admitted = |operation: Header| {
        let (op, returned) = (operation.op, operation.returned());
        let call = view(op).filter(|call| call.admitted)?;
        Some(AdmittedRequest {
            op,
            key: call.key,
            invoked_at: operation.invoked.at,
            returned_at: returned?.at,
        })
    };
    without_failed(operations).filter_map(admitted).collect()
}

fn limited_requests(operations: Headers<'_>, view: Viewed<'_, LimitCall>) -> Vec<LimitedRequest> {
    let limited = |operation: Header| {
        let (op, returned) = (operation.op, operation.returned());
        let call = view(op)?;
        Some(LimitedRequest {
            client: operation.client,
            op,
            key: call.key,
            invoked_at: operation.invoked.at,
            returned: returned.map(|moment| (moment.at, call.admitted)),
        })
    };
    without_failed(operations).filter_map(limited).collect()
}

fn registry_history(operations: Headers<'_>, view: Viewed<'_, RegistryCall>) -> RegistryHistory {
    let mut history = RegistryHistory::default();
    // Most reads of a key return the same list as the one before, even by other clients.
    let mut last: SortedMap<Key, Arc<[(NodeId, Value)]>> = SortedMap::new();
    for operation in operations {
        let (client, invoked) = (operation.client, operation.invoked);
        let (op, returned) = (operation.op, operation.returned());
        let update = |key, value| RegistryUpdate {
            client,
            op,
            key,
            value,
            invoked,
            acknowledged: returned,
        };
        match view(op) {
            Some(RegistryCall::Publishes { key, value }) => {
                history.updates.push(update(key, Some(value)));
            }
            Some(RegistryCall::Withdraws { key }) => history.updates.push(update(key, None)),
            Some(RegistryCall::Sees { key, shown }) => {
                let Some((found, returned)) = shown.zip(returned) else {
                    continue;
                };
                let known = last.entry(key).or_default();
                if **known != *found {
                    *known = found.into();
                }
                history.reads.push(RegistryRead {
                    client,
                    op,
                    key,
                    found: Arc::clone(known),
                    invoked,
                    returned,
                });
            }
            None => {}
        }
    }
    history
}

fn log_history(operations: Headers<'_>, view: Viewed<'_, LogCall>) -> LogHistory {
    let mut history = LogHistory::default();
    for operation in operations {
        let (op, returned) = (operation.op, operation.returned());
        let Some(call) = view(op) else {
            continue;
        };
        let (client, key, invoked) = (operation.client, call.key, operation.invoked);
        let answered = returned.map(|moment| (moment, call.era.unwrap_or(0)));
        let response = answered.map(|(returned, timeline)| LogResponse {
            client,
            op,
            timeline,
            lost: call.lost,
            invoked,
            returned,
        });
        history.responses.extend(response);
        let deed = match call.deed {
            LogOp::Looks { at, shown } => LogOp::Reads {
                from: at,
                values: shown.as_deref().map(ValueList::from),
            },
            deed => deed,
        };
        match (deed, answered) {
            (LogOp::Appends(value), answered) => {
                let outcome = match answered {
                    Some((at, timeline)) => AppendOutcome::Acknowledged { at, timeline },
                    None if operation.has_failed() => AppendOutcome::Failed,
                    None => AppendOutcome::Unknown,
                };
                history.appends.push(LogAppend {
                    client,
                    op,
                    key,
                    value,
                    invoked,
                    outcome,
                });
            }
            (LogOp::Reads { from, values }, Some((returned, timeline))) => {
                let read = values.map(|values| LogRead {
                    client,
                    op,
                    key,
                    source: from,
                    timeline,
                    values,
                    invoked,
                    returned,
                });
                history.reads.extend(read);
            }
            (LogOp::Reads { .. } | LogOp::Looks { .. }, _) => {}
        }
    }
    history
}

fn presence_responses(
    operations: Headers<'_>,
    view: Viewed<'_, PresenceCall>,
) -> Vec<PresenceResponse> {
    let response = |operation: Header| {
        let (op, returned) = (operation.op, operation.returned()?);
        let call = view(op)?;
        Some(PresenceResponse {
            client: operation.client,
            op,
            server: call.at,
            listed: call.shown,
            invoked: operation.invoked,
            returned,
        })
    };
    operations.filter_map(response).collect()
}

fn issued_ids(operations: Headers<'_>, view: Viewed<'_, GeneratedId>) -> Vec<IssuedId> {
    let issued = |operation: Header| {
        let (op, returned) = (operation.op, operation.returned()?);
        Some(IssuedId {
            client: operation.client,
            op,
            generated: view(op)?,
            invoked: operation.invoked,
            returned,
        })
    };
    operations.filter_map(issued).collect()
}
