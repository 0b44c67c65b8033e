//! A mode whose clients fail every operation at once until a time, and whose view panics at a delete.

use std::sync::Arc;

use netsplit::kv::{self, Request, Response, Revision};
use netsplit::{
    Cluster, Config, Damage, Guarantee, Incarnation, Input, Mode, Never, NodeClass, NodeId, Now,
    Operation, Outbox, Outcome, Process, Protocol, Span,
};
use netsplit_sim::run::Run;
use netsplit_sim::world::runtime::Backend;
use netsplit_sim::{AnyMode, Source};
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct Breaker;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
struct Options {
    fails_for: Span,
}

impl Protocol for Breaker {
    type Message = Never;
    type Timer = ();
    type Record = Never;
    type Request = Request;
    type Response = Response;
    type Note = Never;
    type Options = Options;
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Node {
    fails: bool,
}

impl Process for Node {
    type Protocol = Breaker;

    fn boot(
        config: &Arc<Config<Breaker>>,
        _: NodeId,
        _: Incarnation,
        _: Now,
        _: &[Result<Never, Damage>],
        out: &mut Outbox<Breaker>,
    ) -> Node {
        out.arm((), config.options.fails_for);
        Node { fails: true }
    }

    fn step(&mut self, _: Now, input: Input<Breaker>, out: &mut Outbox<Breaker>) {
        match input {
            Input::Requested(op, _) if self.fails => out.respond(op, Outcome::Failed),
            Input::Requested(op, _) => {
                out.respond(op, Outcome::Ok(Response::Found(None, Revision(0))));
            }
            _ => self.fails = false,
        }
    }
}

impl Mode for Breaker {
    const NAME: &'static str = "breaker";
    const ABOUT: &'static str = "";
    const SERVERS: &'static [NodeClass] = &[NodeClass::alike(1..=1)];
    const OPERATIONS: &'static [Operation<Breaker>] = &kv::operations();

    type Server = Node;
    type Client = Node;
    type Invariants = ();

    fn promises(_: &Config<Breaker>) -> Vec<Guarantee<Breaker>> {
        vec![Guarantee::Linearizable(|request, response| {
            assert!(!matches!(request, Request::Delete(_)), "no deletes");
            kv::view(request, response)
        })]
    }

    fn calm_budget(_: &Config<Breaker>) -> Span {
        Span::secs(2)
    }

    fn settled(_: &impl Cluster<Breaker>) -> Result<(), String> {
        Ok(())
    }
}

/// Run with a fault phase of one second.
fn run(fails_for: &str, operation: &str) -> Run {
    let text = format!(
        "mode = 'breaker'\nnodes = 1\nseeds = '0..1'\nduration = '1s'\noptions = {{ fails_for = '{fails_for}' }}\n\
         workload = {{ clients = 3, rate = '50/s', mix = {{ {operation} = 1 }} }}"
    );
    let scenario = Breaker
        .read(&Source::new("breaker.toml", text))
        .expect("it is valid");
    scenario.run_and_measure_service(0, Backend::Default)
}

fn violated(run: &Run) -> Vec<&str> {
    run.violations.iter().map(|it| it.broken).collect()
}

#[test]
fn client_that_fails_at_once_has_the_whole_recovery_timeout() {
    let recovered = run("2999ms", "get");
    assert_eq!(violated(&recovered), [""; 0]);
    assert!(recovered.converged >= Some(Span::millis(1999)));
    assert_eq!(violated(&run("3001ms", "get")), ["recovers"]);
}

#[test]
fn panic_of_a_view_is_a_violation() {
    let run = run("1ms", "delete");
    assert_eq!(violated(&run), ["no_panic"]);
    let evidence = &run.violations[0].evidence;
    assert!(evidence.starts_with("the check of a guarantee panicked: no deletes ("));
}
