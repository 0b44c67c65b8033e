//! Conversion of a history into the terms of the checkers, through the view that a guarantee names.

use netsplit::kv::{KvCall, ValueList};
use netsplit::{LogCall, LogOp, Protocol, View};

use super::{AnyHistory, AnyView, Header, History};
use crate::Call;
use crate::append_log::{AppendOutcome, LogAppend, LogHistory, LogRead, LogResponse};

/// A history in the terms of the checkers. Calls on key-value stores are converted once for each view.
pub struct CheckerHistories<'a> {
    pub(crate) history: AnyHistory<'a>,
    /// Whether it goes up to the end of a run that has recovered, where every key is read once more.
    pub(crate) is_complete: bool,
    calls: Vec<(AnyView<KvCall>, Vec<Call>)>,
}

impl<'a> CheckerHistories<'a> {
    /// Wraps a history; converts nothing yet.
    pub fn new(history: AnyHistory<'a>, is_complete: bool) -> CheckerHistories<'a> {
        CheckerHistories {
            history,
            is_complete,
            calls: Vec::new(),
        }
    }

    /// The calls in a view.
    pub(crate) fn calls(&mut self, view: &AnyView<KvCall>) -> &[Call] {
        let index = self.convert(view);
        &self.calls[index].1
    }

    /// The calls in two views.
    pub(crate) fn both(
        &mut self,
        one: &AnyView<KvCall>,
        other: &AnyView<KvCall>,
    ) -> (&[Call], &[Call]) {
        let (one, other) = (self.convert(one), self.convert(other));
        (&self.calls[one].1, &self.calls[other].1)
    }

    /// The index of the calls in a view, which are converted at the first request.
    fn convert(&mut self, view: &AnyView<KvCall>) -> usize {
        let known = self.calls.iter().position(|(other, _)| other.is(view));
        known.unwrap_or_else(|| {
            self.calls.push((view.clone(), self.history.calls(view)));
            self.calls.len() - 1
        })
    }
}

impl<P: Protocol> History<P> {
    /// The calls on a key-value store, without those that certainly failed.
    pub fn calls(&self, view: View<P>) -> Vec<Call> {
        self.erased().calls(&AnyView::new(view))
    }
}

impl AnyHistory<'_> {
    /// The calls on a key-value store, without those that certainly failed.
    pub fn calls(self, view: &AnyView<KvCall>) -> Vec<Call> {
        let call = |(operation, exchange): (Header, KvCall)| {
            // A response that tells nothing, such as HTTP's 202, does not bound the time at which a write takes effect.
            let is_over = exchange.response.is_some()
                || matches!(exchange.request, netsplit::kv::Request::Get(_));
            let returned = operation.returned().filter(|_| is_over);
            Call {
                client: operation.client,
                op: operation.op,
                exchange,
                invoked: operation.invoked.order,
                returned: returned.map_or(u64::MAX, |moment| moment.order),
                invoked_at: operation.invoked.at,
                returned_at: returned.map(|moment| moment.at),
            }
        };
        self.viewed(view, Header::may_have_effect)
            .map(call)
            .collect()
    }

    /// The operations on append-only logs. Failed appends are part of it, since no read may return them.
    pub fn log_history(self, view: &AnyView<LogCall>) -> LogHistory {
        let mut history = LogHistory::default();
        for (operation, call) in self.viewed(view, |_| true) {
            let (op, returned) = (operation.op, operation.returned());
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
}
