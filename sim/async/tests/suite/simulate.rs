//! Runs a piece of async code as the server of a scenario.
//!
//! All cases share one service, since a world is compiled for each.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use netsplit::{
    Cluster, FaultModel, Guarantee, InvariantViolation, NodeId, OpKind, Operation, Role,
};
use netsplit_async::{Async, AsyncProcess, Memory, Node, Operations, Service, TaskOrder};
use netsplit_sim::{AnyMode, Source};
use serde::{Deserialize, Serialize};

/// A number that servers of any run count up.
#[derive(Default)]
pub(crate) struct Count(AtomicUsize);

impl Count {
    pub(crate) const fn new() -> Count {
        Count(AtomicUsize::new(0))
    }

    pub(crate) fn add(&self) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn get(&self) -> usize {
        self.0.load(Ordering::Relaxed)
    }
}

/// Code of a server; returns whether the process stops then. Otherwise it stays up, so that it is not started again.
pub(crate) type Server = fn(Node) -> Pin<Box<dyn Future<Output = bool>>>;

/// Cases of this process, each with how often its servers have got to their end.
static CASES: Mutex<Vec<(Server, Arc<Count>)>> = Mutex::new(Vec::new());

fn cases() -> MutexGuard<'static, Vec<(Server, Arc<Count>)>> {
    CASES.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The number that a server exposes.
fn number<S: Service>(server: &AsyncProcess<S>) -> Option<u64> {
    let number: Rc<Rc<Cell<u64>>> = server.exposed()?;
    Some(number.get())
}

/// Service whose server is a case. `SPAWNED` selects the order of its tasks.
struct Case<const SPAWNED: bool>;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
struct Options {
    /// Index of the case.
    case: usize,
}

impl<const SPAWNED: bool> Service for Case<SPAWNED> {
    const NAME: &'static str = "case";
    const ABOUT: &'static str = "a piece of async code";
    const OPTION_DOCS: &'static str = include_str!("simulate.rs");
    const OPERATIONS: &'static [Operation<Async<Self>>] = &[Operation::new(
        "nothing",
        "ask no server",
        OpKind::Write,
        |_, arguments| arguments.value.name,
    )];
    const TASK_ORDER: TaskOrder = if SPAWNED {
        TaskOrder::Spawned
    } else {
        TaskOrder::Random
    };

    const EXCLUDED_FAULTS: &'static [&'static str] = if SPAWNED { &["crash"] } else { &[] };
    const ROLES: &'static [&'static str] = &["leader"];
    const INVARIANTS: &'static [&'static str] = &["numbers_never_decrease"];

    type Request = u64;
    type Response = u64;
    type Options = Options;

    async fn server(node: Node<Options>) {
        let (server, ended) = cases()[node.options.case].clone();
        let stops = server(Node {
            name: node.name,
            servers: node.servers,
            restarts: node.restarts,
            options: (),
        });
        let stops = stops.await;
        ended.add();
        if !stops {
            std::future::pending::<()>().await;
        }
    }

    async fn client(_: Node<Options>, mut operations: Operations<Self>) {
        while let Some(operation) = operations.next().await {
            let response = operation.request;
            operation.ok(response);
        }
    }

    fn guarantees(_: &Options) -> Vec<Guarantee<Async<Self>>> {
        Vec::new()
    }

    fn fault_model(_: &Options, _: usize) -> FaultModel {
        FaultModel {
            lost_servers: 1,
            ..FaultModel::default()
        }
    }

    fn role(server: &AsyncProcess<Self>) -> Option<Role> {
        let (name, rank) = ("leader", number(server)?);
        Some(Role { name, rank })
    }

    fn after_step(
        cluster: &impl Cluster<Async<Self>>,
        server: NodeId,
        memory: &mut Memory,
        found: &mut Vec<InvariantViolation>,
    ) {
        let numbers: &mut BTreeMap<NodeId, u64> = memory.get();
        let Some(number) = cluster.server(server).and_then(number) else {
            return;
        };
        let before = numbers.insert(server, number);
        if before > Some(number) {
            let evidence = format!("{server} had {before:?}, and has {number}");
            found.push(InvariantViolation::new(Self::INVARIANTS[0], evidence));
        }
    }

    fn settled(cluster: &impl Cluster<Async<Self>>) -> Result<(), String> {
        let numbers: Vec<_> = cluster
            .up()
            .filter_map(|(_, server)| number(server))
            .collect();
        match numbers.iter().all(|number| *number == numbers[0]) {
            true => Ok(()),
            false => Err(format!("the servers have {numbers:?}")),
        }
    }
}

/// The mode whose tasks run in a random order.
pub(crate) fn mode() -> impl AnyMode {
    Async::new(Case::<false>)
}

/// The scenario of a case, and the count of how often the case has ended.
pub(crate) fn scenario(
    servers: usize,
    seeds: usize,
    faults: &str,
    server: Server,
) -> (Source, Arc<Count>) {
    let ended = Arc::new(Count::new());
    let case = {
        let mut cases = cases();
        cases.push((server, Arc::clone(&ended)));
        cases.len() - 1
    };
    let duration = if faults.starts_with("duration") {
        ""
    } else {
        "duration = '5s'"
    };
    let text = format!(
        "mode = 'case'\nnodes = {servers}\nseeds = '0..{seeds}'\n{duration}\n\
         workload = {{ clients = 1, rate = '1/s', mix = {{ nothing = 1 }} }}\n\
         options = {{ case = {case} }}\n{faults}"
    );
    (Source::new("case.toml", text), ended)
}

/// Runs a case for five seconds on each server and seed, with faults; returns how often it has ended.
///
/// # Panics
/// If a server panics.
pub(crate) fn run(
    servers: usize,
    seeds: usize,
    faults: &str,
    order: TaskOrder,
    server: Server,
) -> usize {
    let (scenario, ended) = scenario(servers, seeds, faults, server);
    match order {
        TaskOrder::Random => {
            netsplit_sim::assert_scenario(&[&mode()], &scenario);
        }
        TaskOrder::Spawned => {
            netsplit_sim::assert_scenario(&[&Async::new(Case::<true>)], &scenario);
        }
    }
    ended.get()
}

#[test]
fn generated_scenarios_leave_out_what_the_service_excludes() {
    let has_crashes = |mode: &dyn AnyMode| {
        (0..100).any(|seed| mode.draw(seed, None).unwrap().text.contains("\ncrash ="))
    };
    assert!(has_crashes(&Async::new(Case::<false>)));
    assert!(!has_crashes(&Async::new(Case::<true>)));
}

#[test]
fn options_are_described_by_their_doc_comments() {
    let description = format!("{:?}", <dyn AnyMode>::describe(&Async::new(Case::<false>)));
    assert!(description.contains("ndex of the case"), "{description}");
}

/// Return value of a case: `()`, or whether its process stops.
pub(crate) trait End {
    fn stops(self) -> bool;
}

impl End for () {
    fn stops(self) -> bool {
        false
    }
}

impl End for bool {
    fn stops(self) -> bool {
        self
    }
}

/// [`run`] with an async closure.
#[macro_export]
macro_rules! simulate {
    ($servers:expr, $seeds:expr, $faults:expr, $server:expr) => {
        $crate::simulate!($servers, $seeds, $faults, Random, $server)
    };
    ($servers:expr, $seeds:expr, $faults:expr, $order:ident, $server:expr) => {
        $crate::simulate::run(
            $servers,
            $seeds,
            $faults,
            netsplit_async::TaskOrder::$order,
            |node| Box::pin(async move { $crate::simulate::End::stops(($server)(node).await) }),
        )
    };
}

/// Runs a case, and asserts that it ends once on each server with each seed.
#[macro_export]
macro_rules! assert_ends {
    ($servers:expr, $seeds:expr, $faults:expr, $server:expr) => {{
        let (servers, seeds): (usize, usize) = ($servers, $seeds);
        let ended = $crate::simulate!(servers, seeds, $faults, $server);
        assert_eq!(ended, servers * seeds, "servers that got to their end");
    }};
}
