//! A mode whose clients fail every operation at once until a time, and puts always. Its view panics at a delete. Its
//! processes may also stop.

use std::sync::Arc;

use netsplit::kv::{self, Request, Response, Revision};
use netsplit::{
    Cluster, Config, Damage, FaultModel, Guarantee, Incarnation, Input, Mode, Never, NodeClass,
    NodeId, Now, Operation, Outbox, Outcome, Process, Protocol, Span,
};
use netsplit_sim::{AnyMode, Source};
use netsplit_testbed::run::{Run, Runnable};
use netsplit_testbed::world::runtime::Backend;
use serde::{Deserialize, Serialize};

use crate::common::violated;

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct Breaker;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct Options {
    fails_for: Span,
    /// Whether a client stops in place of failing an operation. It fails none after its restart.
    client_stops: bool,
    /// Whether the server stops while it boots again.
    server_stops: bool,
    /// Whether the server stops when it has run for `fails_for`.
    server_expires: bool,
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
    stops: bool,
    expires: bool,
}

impl Process for Node {
    type Protocol = Breaker;

    fn boot(
        config: &Arc<Config<Breaker>>,
        me: NodeId,
        incarnation: Incarnation,
        _: Now,
        _: &[Result<Never, Damage>],
        out: &mut Outbox<Breaker>,
    ) -> Node {
        let (options, is_restart) = (&config.options, incarnation.0 > 0);
        out.arm((), options.fails_for);
        if options.server_stops && is_restart && !me.is_client() {
            out.stop("its lock file exists");
        }
        Node {
            fails: !is_restart,
            stops: options.client_stops,
            expires: options.server_expires && !me.is_client(),
        }
    }

    fn step(&mut self, _: Now, input: Input<Breaker>, out: &mut Outbox<Breaker>) {
        match input {
            Input::Requested(..) if self.fails && self.stops => out.stop("an operation failed"),
            Input::Requested(op, _) if self.fails => out.respond(op, Outcome::Failed),
            Input::Requested(op, Request::Put(..)) => out.respond(op, Outcome::Failed),
            Input::Requested(op, _) => {
                out.respond(op, Outcome::Ok(Response::Found(None, Revision(0))));
            }
            _ if self.expires => out.stop("it cannot join"),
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

    fn fault_model(_: &Config<Breaker>) -> FaultModel {
        FaultModel {
            lost_servers: 1,
            ..FaultModel::default()
        }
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
    read(text).run_and_measure_service(0, Backend::Default)
}

fn read(text: String) -> Box<dyn Runnable> {
    let scenario = Breaker.read(&Source::new("breaker.toml", text));
    scenario.expect("it is valid")
}

/// Scenario with further keys and one fault.
fn with_fault(keys: &str, fault: &str) -> Box<dyn Runnable> {
    read(format!(
        "mode = 'breaker'\nnodes = 1\nseeds = '0..1'\nduration = '1s'\n{keys}\n\
         workload = {{ clients = 1, rate = '50/s', mix = {{ get = 1 }} }}\nfault = [{{ {fault} }}]"
    ))
}

#[test]
fn client_that_fails_at_once_has_the_whole_recovery_timeout() {
    let recovered = run("2999ms", "get");
    assert_eq!(violated(&recovered), [""; 0]);
    assert!(recovered.converged >= Some(Span::millis(1999)));
    assert_eq!(violated(&run("3001ms", "get")), ["recovers"]);
}

#[test]
fn failed_recovery_says_that_all_operations_failed() {
    // Three clients, at each millisecond from 0 to 2000.
    let evidence = &run("3001ms", "get").violations[0].text();
    assert!(
        evidence.contains("no operation has succeeded, and 6003 failed"),
        "{evidence}"
    );
}

#[test]
fn failed_recovery_counts_failures_since_the_last_success() {
    let evidence = &run("1ms", "put").violations[0].text();
    assert!(
        evidence.contains("since 1.000000s no operation has succeeded, and 6003 failed"),
        "{evidence}"
    );
}

#[test]
fn client_that_restarts_in_the_recovery_goes_on_at_once() {
    // The pause keeps the first operation for the recovery.
    let options = "options = { fails_for = '5s', client_stops = true }";
    let run = with_fault(options, "at = '0s', for = '1s', pause = 'c1'").run(0, Backend::Default);
    assert_eq!(violated(&run), [""; 0]);
    assert_eq!(run.converged, Some(Span::millis(100)));
}

#[test]
fn server_that_stays_down_with_an_intact_disk_makes_the_run_unknown() {
    let run = |options, fault| {
        let fault = format!("at = '100ms', for = '100ms', {fault} = 'n1'");
        with_fault(options, &fault).run(0, Backend::Default)
    };
    let is_missed = |options, fault| {
        let named = "recovers: n1 never came back, though no fault wiped or corrupted its disk: its lock file exists";
        run(options, fault)
            .unknown
            .iter()
            .any(|why| why.starts_with(named))
    };
    assert!(!is_missed("options.server_stops = false", "crash"));
    assert!(is_missed("options.server_stops = true", "crash"));
    assert!(is_missed(
        "options.server_stops = true\nheal = 'core'",
        "crash"
    ));
    assert!(!is_missed(
        "options.server_stops = true\nexpect.untested = 'recovers'",
        "crash"
    ));
    assert!(!is_missed("options.server_stops = true", "wipe"));
    assert!(
        run("options.server_stops = true", "wipe")
            .tested
            .left_out
            .is_some()
    );
}

#[test]
fn test_fails_if_a_server_never_comes_back_unless_that_is_accepted() {
    let passes = |untested: &str| {
        let keys = format!("options.server_stops = true\nexpect.untested = {untested}");
        let scenario = with_fault(&keys, "at = '100ms', for = '100ms', crash = 'n1'");
        let source = scenario.source().clone();
        std::panic::catch_unwind(|| {
            netsplit_report::testing::Trial::test(&Breaker, &|_| Ok(source.clone())).assert(0..1)
        })
        .is_ok()
    };
    assert!(!passes("'workload'"));
    assert!(passes("['workload', 'recovers']"));
}

#[test]
fn server_in_a_restart_loop_is_named_once_it_starts_after_the_faults() {
    // The server runs from 0, 400 and 800 ms on, so it is up at the end.
    let warnings = |lasts| {
        let options = "options = { fails_for = '300ms', server_expires = true }";
        let fault = format!("at = '100ms', for = '{lasts}', fail_writes = 'n1'");
        with_fault(options, &fault)
            .run(0, Backend::Default)
            .stop_warnings()
    };
    let named =
        "n1 stopped at 0.700000s, with no [[fault]] or [[step]] since its start: it cannot join";
    assert_eq!(warnings("300ms"), [named]);
    assert_eq!(warnings("301ms"), [""; 0]);
}

#[test]
fn failed_recovery_names_the_reason_of_a_stop() {
    let scenario = with_fault(
        "options = { fails_for = '5s', server_stops = true }",
        "at = '100ms', for = '100ms', crash = 'n1'",
    );
    let evidence = &scenario.run(0, Backend::Default).violations[0].text();
    assert!(
        evidence.contains("; n1 stopped while it booted (its lock file exists)"),
        "{evidence}"
    );
}

#[test]
fn panic_of_a_view_is_a_violation() {
    let run = run("1ms", "delete");
    assert_eq!(violated(&run), ["no_panic"]);
    let evidence = &run.violations[0].text();
    assert!(evidence.starts_with("the check of a guarantee panicked: no deletes ("));
}
