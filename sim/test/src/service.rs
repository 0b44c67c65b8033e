//! The one service behind all tests. The session of a run says whose code it runs.

use std::ops::RangeInclusive;

use netsplit::{
    Cluster, Extras, FaultModel, GeneratorConfig, Guarantee, InvariantViolation, Membership,
    NodeId, Operation, Span, SpanRange, kv,
};
use netsplit_async::{Async, AsyncProcess, Class, Memory, Operations, Service, spawn};
use netsplit_checkers::claims;
use netsplit_report::testing::SERVER_ERROR;
use netsplit_testbed::run::{Run, Session};
use netsplit_testbed::scenario::Scenario;
use netsplit_testbed::world::current_step;
use netsplit_testbed::world::director::Orders;
use serde::{Deserialize, Serialize};

use crate::claims::Reports;
use crate::control::Control;
use crate::node::Node;
use crate::plan::TestMode;

pub(crate) struct Planned;

/// What the processes of a run share.
#[derive(Clone)]
pub(crate) struct TestRun {
    pub(crate) mode: TestMode,
    pub(crate) orders: Orders,
    pub(crate) reports: Reports,
}

impl Session<Async<Planned>> for TestRun {
    fn complete(&mut self, _: &Scenario<Async<Planned>>, run: &mut Run) {
        run.violations
            .iter_mut()
            .for_each(claims::name_disagreement);
    }
}

impl TestRun {
    /// The run of the process that runs now.
    pub(crate) fn current() -> TestRun {
        let shared = AsyncProcess::<Planned>::shared::<TestRun>();
        shared.expect("a test runs in a session").borrow().clone()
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
}

/// The class of the servers that have no host names.
pub(crate) const PLAIN: &str = "server";

impl Service for Planned {
    const NAME: &'static str = "test";
    const ABOUT: &'static str = "the servers of a test";
    const SERVERS: RangeInclusive<u32> = 1..=100;
    const OPERATIONS: &'static [Operation<Async<Planned>>] = &kv::operations();
    const INVARIANTS: &'static [&'static str] = claims::NAMES;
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
        ..Extras::DEFAULT
    };

    type Request = kv::Request;
    type Response = kv::Response;
    type Options = Options;

    async fn server(node: netsplit_async::Node<Options>) {
        let (plan, class) = (TestRun::current().mode.plan, node.class());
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
            dir: "/".into(),
        };
        if let Some((error, (at, node))) = main(node).await.zip(current_step::get()) {
            tracing::info!(target: "note", %at, %node, "{SERVER_ERROR} {error}");
        }
    }

    async fn client(node: netsplit_async::Node<Options>, mut operations: Operations<Planned>) {
        let (run, number) = (TestRun::current(), node.id().number());
        let plan = run.mode.plan.clone();
        if plan.body.is_some() && number == 1 {
            assert!(
                node.restarts == 0,
                "a fault has restarted c1, on which the test runs"
            );
            spawn(Control::new(run, node.servers.clone()).run_test());
        }
        if let Some(clients) = &plan.clients {
            let asked = match plan.binaries {
                Some(_) => node.servers.clone(),
                None => node.servers_of(&plan.classes[0].0),
            };
            return clients
                .serve((number, &asked), plan.patience(), operations)
                .await;
        }
        // The client of a test exists through a workload, which it need not do.
        while let Some(operation) = operations.next().await {
            operation.ok(kv::Response::Found(None, kv::Revision(0)));
        }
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
        Reports::disagreement(cluster).map_or(Ok(()), Err)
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
        let all = [
            Guarantee::Linearizable(kv::view),
            Guarantee::Durable(kv::view),
        ];
        all.into_iter().filter(|_| options.has_clients).collect()
    }

    fn observed_value(
        request: &kv::Request,
        response: &kv::Response,
    ) -> Option<(kv::Key, Option<kv::Value>)> {
        kv::observed_value(request, response)
    }

    fn fault_model(options: &Options, _: usize) -> FaultModel {
        FaultModel {
            lost_servers: if options.is_scripted { u32::MAX } else { 0 },
            lying_flushes: options.is_scripted,
            ..FaultModel::default()
        }
    }
}
