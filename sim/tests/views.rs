//! Views that do not fit the operations of their mode. The system is a single client that keeps a log for each key.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use netsplit::kv::{Key, Value};
use netsplit::{
    Cluster, Config, Damage, GeneratedId, Guarantee, Incarnation, Input, LogCall, LogOp, LogView,
    Mode, Never, NodeClass, NodeId, Now, OpKind, Operation, Outbox, Outcome, Process, Protocol,
    ReadFrom, Span,
};
use netsplit_sim::{AnyMode, Source};
use netsplit_testbed::run::{Run, Verdict};
use netsplit_testbed::world::runtime::Backend;
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct Logs;

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum View {
    #[default]
    Complete,
    Blind,
    NeedsResponse,
    ReadsNeedResponse,
    ReadsCaches,
    Panics,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct Options {
    view: View,
    /// First key whose appends are lost.
    loses_from: Option<u32>,
    /// Whether values are appended twice.
    duplicates: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Request {
    Id,
    Read(Key),
    Append(Key, Value),
}

/// A new id, and the values of the log.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Response(u64, Arc<[Value]>);

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

impl fmt::Display for Response {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

impl Protocol for Logs {
    type Message = Never;
    type Timer = ();
    type Record = Never;
    type Request = Request;
    type Response = Response;
    type Note = Never;
    type Options = Options;
}

#[derive(Hash, Debug)]
struct Node {
    options: Options,
    logs: BTreeMap<Key, Vec<Value>>,
}

impl Process for Node {
    type Protocol = Logs;

    fn boot(
        config: &Arc<Config<Logs>>,
        _: NodeId,
        _: Incarnation,
        _: Now,
        _: &[Result<Never, Damage>],
        _: &mut Outbox<Logs>,
    ) -> Node {
        Node {
            options: config.options.clone(),
            logs: BTreeMap::new(),
        }
    }

    fn step(&mut self, _: Now, input: Input<Logs>, out: &mut Outbox<Logs>) {
        let Input::Requested(op, request) = input else {
            return;
        };
        let mut values = Vec::new();
        match request {
            Request::Id => {}
            Request::Read(key) => values.extend(self.logs.get(&key).into_iter().flatten()),
            Request::Append(key, value) => {
                let is_lost = self.options.loses_from.is_some_and(|from| key.0 >= from);
                let copies = usize::from(!is_lost) + usize::from(self.options.duplicates);
                self.logs
                    .entry(key)
                    .or_default()
                    .extend(vec![value; copies]);
                if op.0 % 5 == 0 {
                    return out.respond(op, Outcome::Unknown);
                }
            }
        }
        out.respond(op, Outcome::Ok(Response(op.0.into(), values.into())));
    }
}

#[expect(clippy::single_option_map, reason = "the signature of a view")]
fn id(_: &Request, response: Option<&Response>) -> Option<GeneratedId> {
    response.map(|Response(id, _)| GeneratedId { id: *id, maker: 0 })
}

fn log_call(request: &Request, response: Option<&Response>) -> Option<LogCall> {
    let (at, shown) = (ReadFrom::Source, response.map(|it| Arc::clone(&it.1)));
    let (key, deed) = match *request {
        Request::Id => return None,
        Request::Read(key) => (key, LogOp::Looks { at, shown }),
        Request::Append(key, value) => (key, LogOp::Appends(value)),
    };
    Some(LogCall {
        key,
        deed,
        era: None,
        lost: Arc::default(),
    })
}

impl Mode for Logs {
    const NAME: &'static str = "logs";
    const ABOUT: &'static str = "";
    const SERVERS: &'static [NodeClass] = &[NodeClass::alike(1..=1)];
    const OPERATIONS: &'static [Operation<Logs>] = &[
        Operation::new("id", "", OpKind::Read, |_, _| Request::Id),
        Operation::new("read", "", OpKind::Read, |_, it| Request::Read(it.key)),
        Operation::new("append", "", OpKind::Write, |_, it| {
            Request::Append(it.key, it.value)
        }),
    ];

    type Server = Node;
    type Client = Node;
    type Invariants = ();

    fn promises(config: &Config<Logs>) -> Vec<Guarantee<Logs>> {
        let view: LogView<Logs> = match config.options.view {
            View::Complete => log_call,
            View::Blind => |_, _| None,
            View::NeedsResponse => |request, response| log_call(request, Some(response?)),
            View::ReadsNeedResponse => |request, response| match request {
                Request::Read(_) => log_call(request, Some(response?)),
                _ => log_call(request, response),
            },
            View::ReadsCaches => |request, response| {
                let mut call = log_call(request, response)?;
                if let LogOp::Looks { at, .. } = &mut call.deed {
                    *at = ReadFrom::Cache;
                }
                Some(call)
            },
            View::Panics => |_, _| panic!("no view"),
        };
        let (window, recovery) = (Span::ZERO, Span::ZERO);
        vec![
            Guarantee::UniqueIds(id),
            Guarantee::ExactlyOnce(view),
            Guarantee::BoundedLoss {
                view,
                window,
                recovery,
            },
        ]
    }

    fn calm_budget(_: &Config<Logs>) -> Span {
        Span::secs(1)
    }

    fn settled(_: &impl Cluster<Logs>) -> Result<(), String> {
        Ok(())
    }
}

fn run(mix: &str, options: &str) -> Run {
    let text = format!(
        "mode = 'logs'\nnodes = 1\nseeds = '0..1'\nduration = '2s'\noptions = {{ {options} }}\n\
         workload = {{ clients = 1, keys = 10, rate = '100/s', mix = {{ {mix} }} }}"
    );
    let scenario = Logs.read(&Source::new("logs.toml", text));
    scenario.expect("it is valid").run(0, Backend::Default)
}

const MIXED: &str = "append = 1, read = 1";

#[test]
fn lost_appends_are_found_though_the_first_read_does_not_show_logs() {
    assert_eq!(run("append = 1", "").verdict(), Verdict::Holds);
    for view in ["complete", "reads_need_response"] {
        let run = run("append = 1", &format!("loses_from = 5, view = '{view}'"));
        assert_eq!(run.violations[0].broken, "bounded_loss");
    }
}

#[test]
fn bounded_loss_is_named_if_no_read_is_of_the_source() {
    let usage = run(MIXED, "view = 'reads_caches'").usage;
    let unused: String = usage.expect("nothing is violated").unused().collect();
    assert!(unused.starts_with("`bounded_loss` judged no"), "{unused}");
}

#[test]
fn guarantee_is_named_unless_some_run_has_an_operation_for_it() {
    let usage = |options| run(MIXED, options).usage.expect("nothing is violated");
    let mut sum = usage("view = 'blind'");
    sum.merge(&usage("view = 'blind'"));
    let unused: Vec<String> = sum.unused().collect();
    assert_eq!(unused.len(), 1, "{unused:?}");
    assert!(
        unused[0]
            .starts_with("`bounded_loss`, `exactly_once` judged no operation in 2 passing runs")
    );
    sum.merge(&usage(""));
    sum.merge(&usage("view = 'blind'"));
    assert_eq!(sum.unused().next(), None);
}

#[test]
fn evidence_names_a_view_that_leaves_out_writes_without_a_response() {
    let blames_view = |options| {
        let evidence = &run(MIXED, options).violations[0].text();
        evidence.contains("the view may be the cause")
    };
    assert!(blames_view("view = 'needs_response'"));
    assert!(!blames_view("duplicates = true"));
}

#[test]
fn view_that_panics_is_a_violation_of_the_run() {
    assert_eq!(
        run(MIXED, "view = 'panics'").violations[0].broken,
        "no_panic"
    );
}

#[test]
fn evidence_begins_with_the_violation_whose_time_it_has() {
    let violation = &run(MIXED, "duplicates = true").violations[0];
    let (first, later) = (&violation.evidence.text, &violation.notes[0]);
    assert!(first.contains(&violation.at.to_string()), "{violation}");
    assert!(later.starts_with("in the whole run: "), "{violation}");
}
