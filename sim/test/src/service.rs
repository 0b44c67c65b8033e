//! The one service behind all tests. The session of a run says whose code it runs.

use std::cell::RefCell;
use std::ops::RangeInclusive;
use std::rc::Rc;

use netsplit::{
    Cluster, CustomGuarantee, Extras, FaultModel, GeneratorConfig, Guarantee, InvariantViolation,
    Membership, NodeId, Operation, SortedMap, Span, SpanRange, kv,
};
use netsplit_async::{Async, AsyncProcess, Class, Memory, Operations, Service, spawn};
use netsplit_checkers::statements;
use netsplit_report::testing::SERVER_ERROR;
use netsplit_testbed::journal::{Level, Observed};
use netsplit_testbed::performance::Performance;
use netsplit_testbed::random::{Key, Purpose, Stream};
use netsplit_testbed::run::Session;
use netsplit_testbed::run::export::Exported;
use netsplit_testbed::scenario::{Invocation, Scenario};
use netsplit_testbed::world::director::Orders;
use netsplit_testbed::world::{Abandonment, RunResult, current_step};
use netsplit_workloads::Limits;
use netsplit_workloads::calls::{self, Calls, Choice, Observers, Request, Response};
use serde::{Deserialize, Serialize};

use crate::control::Control;
use crate::node::Node;
use crate::plan::TestMode;
use crate::statements::Reports;

pub(crate) struct Planned;

/// What the processes of a run share.
pub(crate) struct TestRun {
    pub(crate) mode: TestMode,
    pub(crate) orders: Orders,
    pub(crate) reports: Reports,
    pub(crate) changes_of_roles: u64,
    pub(crate) calls: (Calls, Stream),
    /// How each client gives up its present operation, if a fault wants that.
    pub(crate) abandonments: SortedMap<NodeId, Abandonment>,
    /// If its performance is measured.
    pub(crate) observers: Option<Observers>,
}

impl Session<Async<Planned>> for TestRun {
    fn orders(&self) -> Option<Orders> {
        Some(self.orders.clone())
    }

    fn export(
        &mut self,
        scenario: &Scenario<Async<Planned>>,
        result: &RunResult<Async<Planned>>,
    ) -> Option<String> {
        Some(scenario.export(&result.history, |request, response| {
            let (name, key, value) = request.recorded(response)?;
            Some(Exported::named(name, key, serde_json::json!(value)))
        }))
    }

    fn measure(&mut self, performance: &mut Performance) {
        self.observers
            .iter()
            .for_each(|it| performance.add_sample(it.results()));
    }
}

impl TestRun {
    pub(crate) fn new(mode: TestMode, seed: u64, limits: Limits) -> TestRun {
        // The world has the purposes from 0 on, one for each client.
        let draws = Key::new(seed, Purpose::Workload(u32::MAX)).stream();
        TestRun {
            calls: (Calls::new(&mode.service_options(), limits), draws),
            mode,
            orders: Orders::default(),
            reports: Reports::default(),
            changes_of_roles: 0,
            abandonments: SortedMap::new(),
            observers: None,
        }
    }

    /// The run of the process that runs now, if one does.
    pub(crate) fn running() -> Option<Rc<RefCell<TestRun>>> {
        AsyncProcess::<Planned>::shared()
    }

    pub(crate) fn current() -> Rc<RefCell<TestRun>> {
        TestRun::running().expect("only the servers of a `Sim` and its test can call this")
    }

    /// Notes how a client gives up its next operation, if it does.
    pub(crate) fn plan_abandonment(client: &AsyncProcess<Planned>, how: Option<Abandonment>) {
        if let Some(run) = client.shared_with::<TestRun>() {
            let abandonments = &mut run.borrow_mut().abandonments;
            abandonments.remove(&client.id());
            abandonments.extend(how.map(|how| (client.id(), how)));
        }
    }

    /// The request for an operation of the workload.
    pub(crate) fn request(
        client: &mut AsyncProcess<Planned>,
        asked: Invocation<'_>,
    ) -> Option<Request> {
        TestRun::plan_abandonment(client, asked.abandonment);
        let run = client.shared_with::<TestRun>()?;
        let (calls, draws) = &mut run.borrow_mut().calls;
        let call = calls.next(
            asked.name,
            asked.args,
            client.id().number() as usize - 1,
            &mut || draws.next_draw().bits(),
        )?;
        Some(Request::Call(call, None))
    }
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Options {
    pub(crate) classes: Vec<(String, u32)>,
    /// The bound for views; 0 if there are none.
    pub(crate) membership_ms: u64,
    pub(crate) has_clients: bool,
    /// Whether code injects the faults, which may then be any.
    pub(crate) is_scripted: bool,
    pub(crate) workload: String,
    pub(crate) guarantees: Vec<String>,
    /// Whether a crash of its server may lose an acknowledged write.
    pub(crate) has_volatile_writes: bool,
    pub(crate) consistency_models: Vec<String>,
    /// Time from the recovery to the final reads, if reads may be stale.
    pub(crate) convergence_ms: u64,
}

impl Choice for Options {
    fn workload_name(&self) -> &str {
        &self.workload
    }

    fn guarantees(&self) -> Vec<&str> {
        self.guarantees.iter().map(String::as_str).collect()
    }

    fn durable_writes(&self) -> bool {
        !self.has_volatile_writes
    }

    fn consistency_models(&self) -> Vec<String> {
        self.consistency_models.clone()
    }
}

/// The class of the servers that have no host names.
pub(crate) const PLAIN: &str = "server";

impl Service for Planned {
    const NAME: &'static str = "test";
    const ABOUT: &'static str = "the servers of a test";
    const SERVERS: RangeInclusive<u32> = 1..=100;
    const OPERATIONS: &'static [Operation<Async<Planned>>] = &calls::operations();
    const INVARIANTS: &'static [&'static str] = statements::NAMES;
    // Tests are built without optimisation, and short runs find more for their time.
    const GENERATOR: GeneratorConfig = GeneratorConfig {
        storm: SpanRange::new(Span::secs(2), Span::secs(8)),
        rate: 10..=80,
        keys: &[1, 2, 4, 10],
        values: &["16B", "16B", "16B", "200B", "2KiB"],
        ..GeneratorConfig::DEFAULT
    };
    const EXTRAS: Extras<Async<Self>> = Extras {
        has_clients: |options| {
            options.has_clients || options.is_scripted || options.classes.is_empty()
        },
        follow_up: Request::follow_up,
        ..Extras::DEFAULT
    };

    type Request = Request;
    type Response = Response;
    type Options = Options;

    async fn server(node: netsplit_async::Node<Options>) {
        let (plan, class) = (TestRun::current().borrow().mode.plan.clone(), node.class());
        let index = node.options.classes.iter().position(|it| it.0 == class);
        let Some(main) = index.and_then(|index| plan.servers.get(index)) else {
            return;
        };
        let node = Node {
            life: (node.id(), node.restarts),
            number: node.id().number(),
            peers: node.servers_of(&class),
            name: node.name,
            servers: node.servers,
            dir: netsplit_async::ROOT.into(),
        };
        if let Some(error) = main(node).await {
            let text = format_args!("{SERVER_ERROR} {error}");
            current_step::record(Observed::Note(Level::INFO), text);
        }
    }

    async fn client(node: netsplit_async::Node<Options>, mut operations: Operations<Planned>) {
        let (run, number) = (TestRun::current(), node.id().number());
        let (mode, orders) = (run.borrow().mode.clone(), run.borrow().orders.clone());
        let plan = mode.plan.clone();
        if plan.body.is_some() && number == 1 && !mode.is_trial {
            assert!(
                node.restarts == 0,
                "a fault has restarted c1, on which the test runs"
            );
            spawn(Control::new(mode, orders, node.servers.clone()).run_test());
        }
        if let Some(clients) = &plan.clients {
            let asked = match plan.binaries {
                Some(_) => node.servers.clone(),
                None => node.servers_of(&plan.classes[0].0),
            };
            // Only a comparison of replicas binds the functions of the user to the server that they are given.
            let names_servers = node
                .options
                .checked_guarantees()
                .contains(&calls::REPLICAS_AGREE);
            return clients
                .serve(
                    (node.id(), &asked),
                    (plan.patience(), names_servers),
                    operations,
                )
                .await;
        }
        // The client of a test exists through a workload, which it need not do.
        while let Some(operation) = operations.next().await {
            operation.ok(Response::found(None::<u64>.into(), 0));
        }
    }

    fn on_timeout(length: Span) {
        current_step::record(Observed::Timeout(length), format_args!(""));
    }

    fn after_step(
        cluster: &impl Cluster<Async<Self>>,
        server: NodeId,
        _: &mut Memory,
        found: &mut Vec<InvariantViolation>,
    ) {
        found.extend(Reports::violations(cluster, server));
    }

    fn settled(cluster: &impl Cluster<Async<Self>>) -> Result<(), String> {
        Reports::disagreement(cluster).map_or(Ok(()), |found| Err(found.evidence.text))
    }

    fn after_timeout(cluster: &impl Cluster<Async<Self>>, found: &mut Vec<InvariantViolation>) {
        found.extend(Reports::disagreement(cluster));
    }

    fn classes(options: &Options) -> Vec<Class> {
        let class = |(name, count): &(String, u32)| match Class::new(name, *count..=*count) {
            class if name == PLAIN => class.letter('n'),
            class => class.host(format!("{name}-{{n}}")).host(name),
        };
        options.classes.iter().map(class).collect()
    }

    fn membership(options: &Options) -> Option<Membership> {
        let bound = Some(options.membership_ms).filter(|it| *it > 0)?;
        Some(Membership::within(Span::millis(bound)))
    }

    fn guarantees(options: &Options) -> Vec<Guarantee<Async<Planned>>> {
        calls::built_in(options)
    }

    fn custom_guarantees(options: &Options) -> Vec<CustomGuarantee<Async<Planned>>> {
        let classes = Planned::classes(options);
        let asked = netsplit_async::first_letter(&classes);
        calls::custom(options, move |server| {
            asked.is_none_or(|letter| letter == server.letter())
        })
    }

    fn final_reads_delay(options: &Options) -> Option<Span> {
        (options.has_clients && options.allows_stale_reads())
            .then_some(Span::millis(options.convergence_ms))
    }

    fn observed_value(
        request: &Request,
        response: &Response,
    ) -> Option<(kv::Key, Option<kv::Value>)> {
        request.observed_value(response)
    }

    fn fault_model(options: &Options, _: usize) -> FaultModel {
        FaultModel {
            lost_servers: if options.is_scripted { u32::MAX } else { 0 },
            lying_flushes: options.is_scripted,
            ..FaultModel::default()
        }
    }
}
