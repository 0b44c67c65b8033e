//! The history of a run as JSON lines, for `replay --history`.
//!
//! A linearizable store writes the calls of that guarantee, for `netsplit check --model kv`. Any other mode writes every operation under
//! its own name. The key and the value come from the view of a guarantee, and `text` has the request or the response as a trace shows it.

use netsplit::kv::{self, Key, KvCall};
use netsplit::mode::{LogCall, LogOp, RegistryCall};
use netsplit::sorted::SharedSort;
use netsplit::{Mode, NodeId, Outcome, SortedMap};
use serde_json::{Value, json};

use crate::scenario::Scenario;
use netsplit_checkers::Checkers;
use netsplit_checkers::history::{Exchange, History, Moment};
use netsplit_checkers::profile::CheckedOperations;
use netsplit_histories::json_lines;

/// What an event of a history says of its operation.
#[derive(Clone, PartialEq, Debug)]
#[non_exhaustive]
pub struct Exported {
    /// Name in place of that of the mode's operation.
    pub name: Option<&'static str>,
    /// The object, unless the value names several.
    pub key: Option<Key>,
    /// What is written or read.
    pub value: Value,
    /// Whether the response leaves open if the operation was done.
    is_unknown: bool,
    /// Whether it is a `cas` that has not written, and if so whether that shows a mismatch.
    refusal: Option<bool>,
}

impl Exported {
    /// An operation on a key, under the name that a model of `netsplit check` has for it.
    pub fn named(name: &'static str, key: Option<Key>, value: Value) -> Exported {
        Exported {
            name: Some(name),
            key,
            ..Exported::of(Key(0), value)
        }
    }

    /// Says whether the response leaves open if the operation was done.
    #[must_use]
    pub fn with_unknown_outcome(self, is_unknown: bool) -> Exported {
        Exported { is_unknown, ..self }
    }

    /// Says that it is a `cas` that has not written, and whether that shows a mismatch.
    #[must_use]
    pub fn with_refusal(self, refusal: Option<bool>) -> Exported {
        Exported { refusal, ..self }
    }

    fn of(key: Key, value: Value) -> Exported {
        Exported {
            name: None,
            key: Some(key),
            value,
            is_unknown: false,
            refusal: None,
        }
    }
}

/// View of the operations that no [`Guarantee`](netsplit::Guarantee) of a mode translates.
pub type ExportView<M> = fn(
    &<M as netsplit::Protocol>::Request,
    Option<&<M as netsplit::Protocol>::Response>,
) -> Option<Exported>;

/// An invocation or a completion, of any mode.
struct Event {
    moment: Moment,
    kind: &'static str,
    text: Option<String>,
    exported: Option<Exported>,
}

impl<M: Mode> Scenario<M> {
    /// The history of a run as JSON lines.
    pub fn export(&self, history: &History<M>, own: ExportView<M>) -> String {
        if let Some(view) = self.checkers.linearizable_view() {
            return json_lines::write(&history.erased().calls(view));
        }
        let mut lines = Lines::of(self.workload.clients);
        for operation in history.operations() {
            let (request, response) = (&operation.request, operation.response());
            let event = |moment, kind, text, response| Event {
                moment,
                kind,
                text,
                exported: own(request, response).or_else(|| {
                    view(
                        &self.checkers,
                        Exchange {
                            request,
                            response: response.map(|it: &M::Response| it as _),
                        },
                    )
                }),
            };
            let invoked = event(operation.invoked, "invoke", Some(request.to_string()), None);
            let ended = operation.ended.as_ref().map(|(moment, outcome)| {
                let kind = match outcome {
                    _ if own(request, response).is_some_and(|it| it.is_unknown) => "info",
                    _ if own(request, response).is_some_and(|it| it.refusal.is_some()) => "fail",
                    Outcome::Ok(_) => "ok",
                    Outcome::Failed => "fail",
                    Outcome::Unknown => "info",
                };
                event(*moment, kind, response.map(ToString::to_string), response)
            });
            let name = &self.operations[usize::from(operation.operation)];
            lines.add(operation.client, name, invoked, ended);
        }
        lines.finish()
    }
}

/// An operation as a guarantee about its data sees it.
fn view(checkers: &Checkers, exchange: Exchange<'_>) -> Option<Exported> {
    checkers.iter().find_map(|it| match &it.profile.operations {
        CheckedOperations::Store(view, _) => view.apply(exchange).map(of_store),
        CheckedOperations::Log(view, _) => view.apply(exchange).map(of_log),
        CheckedOperations::Registry(view) => view.apply(exchange).map(of_registry),
        CheckedOperations::Admissions(view) => view
            .apply(exchange)
            .map(|it| Exported::of(it.key, it.admitted.into())),
        _ => None,
    })
}

fn of_store(call: KvCall) -> Exported {
    let name = |value: Option<kv::Value>| json!(value.map(|it| it.name));
    let value = match (call.request, call.response) {
        (_, Some(kv::Response::Found(found, _))) => name(found),
        (kv::Request::Get(_) | kv::Request::Delete(_), _) => Value::Null,
        (kv::Request::Put(_, value), _) => value.name.into(),
        (kv::Request::Cas(_, old, new), _) => json!([name(old), new.name]),
    };
    Exported::of(call.request.key(), value)
}

fn of_log(call: LogCall) -> Exported {
    let value = match call.deed {
        LogOp::Appends(value) => Some(value.name.into()),
        LogOp::Reads { values, .. } => values.map(|it| it.iter().map(|it| it.name).collect()),
        LogOp::Looks { shown, .. } => shown.map(|it| it.iter().map(|it| it.name).collect()),
    };
    Exported::of(call.key, value.unwrap_or_default())
}

fn of_registry(call: RegistryCall) -> Exported {
    match call {
        RegistryCall::Publishes { key, value } => Exported::of(key, value.name.into()),
        RegistryCall::Withdraws { key } => Exported::of(key, Value::Null),
        RegistryCall::Sees { key, shown } => {
            let entry = |(client, value): (NodeId, kv::Value)| (client.to_string(), value.name);
            let shown = shown.map(|it| Value::from_iter(it.into_iter().map(entry)));
            Exported::of(key, shown.unwrap_or_default())
        }
    }
}

/// Lines of a history, each with its place in the order of events.
struct Lines {
    clients: u32,
    /// Operations of unknown outcome so far. After each, a client goes on under a new process number, as in Jepsen.
    unknown: SortedMap<NodeId, u32>,
    all: Vec<(u64, String)>,
}

impl Lines {
    fn of(clients: u32) -> Lines {
        Lines {
            clients,
            unknown: SortedMap::new(),
            all: Vec::new(),
        }
    }

    fn add(&mut self, client: NodeId, name: &str, invoked: Event, ended: Option<Event>) {
        let unknown = self.unknown.entry(client).or_default();
        let process = client.number() + *unknown * self.clients;
        *unknown += u32::from(ended.as_ref().is_none_or(|it| it.kind == "info"));
        // Some views translate only an operation with a response.
        let object = (invoked.exported.clone()).or_else(|| ended.as_ref()?.exported.clone());
        for event in [invoked].into_iter().chain(ended) {
            let name = object.as_ref().and_then(|it| it.name).unwrap_or(name);
            let mut line = json!({ "process": process, "type": event.kind, "f": name });
            if let Some(key) = object.as_ref().and_then(|it| it.key) {
                line["key"] = key.0.into();
            }
            if event.exported.as_ref().and_then(|it| it.refusal) == Some(true) {
                line["error"] = netsplit_histories::MISMATCH.into();
            }
            line["value"] = event.exported.map(|it| it.value).unwrap_or_default();
            line["time"] = event.moment.at.as_nanos().into();
            if let Some(text) = event.text {
                line["text"] = text.into();
            }
            self.all.push((event.moment.order, format!("{line}\n")));
        }
    }

    fn finish(mut self) -> String {
        self.all.sort_by_number(|(order, _)| *order);
        self.all.into_iter().map(|(_, line)| line).collect()
    }
}
