//! Conversion of a history into the terms of the checkers, through the view that a guarantee names.

use netsplit::kv::{KvCall, ValueList};
use netsplit::{LogCall, LogOp, LogView, OpId, Protocol, RecordedCall, View};

use crate::Call;
use crate::append_log::{AppendOutcome, LogAppend, LogHistory, LogRead, LogResponse};
use crate::history::{Header, Headers, History};

/// A history in the terms of the checkers. Calls on key-value stores are converted once for each view.
pub struct CheckerHistories<'a, P: Protocol> {
    pub(crate) history: &'a History<P>,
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
    pub fn calls(&mut self, view: View<P>) -> &[Call] {
        let index = self.convert(view);
        &self.calls[index].1
    }

    /// The calls in two views.
    pub fn both(&mut self, one: View<P>, other: View<P>) -> (&[Call], &[Call]) {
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
    pub fn view<T>(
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

    /// The calls on a key-value store, without those that certainly failed.
    pub fn calls(&self, view: View<P>) -> Vec<Call> {
        calls(self.headers(), &|op| self.view(op, view))
    }

    /// The operations on append-only logs. Failed appends are part of it, since no read may return them.
    pub fn log_history(&self, view: LogView<P>) -> LogHistory {
        log_history(self.headers(), &|op| self.view(op, view))
    }
}

/// A view, applied to the operations of a history. It hides the protocol, so conversions are compiled once.
pub(crate) type Viewed<'a, T> = &'a dyn Fn(OpId) -> Option<T>;

pub(crate) fn without_failed(operations: Headers<'_>) -> impl Iterator<Item = Header> {
    operations.filter(|operation| !operation.has_failed())
}

fn calls(operations: Headers<'_>, view: Viewed<'_, KvCall>) -> Vec<Call> {
    let call = |operation: Header| {
        let (op, exchange) = (operation.op, view(operation.op)?);
        // A response that tells nothing, such as HTTP's 202, does not bound the time at which a write takes effect.
        let is_over = exchange.response.is_some()
            || matches!(exchange.request, netsplit::kv::Request::Get(_));
        let returned = operation.returned().filter(|_| is_over);
        Some(Call {
            client: operation.client,
            op,
            exchange,
            invoked: operation.invoked.order,
            returned: returned.map_or(u64::MAX, |moment| moment.order),
            invoked_at: operation.invoked.at,
            returned_at: returned.map(|moment| moment.at),
        })
    };
    without_failed(operations).filter_map(call).collect()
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
