//! Services on madsim: the example, every fault that madsim has, refusals of all others, and repeatable runs.

#[path = "../examples/store/adapter.rs"]
mod adapter;
#[path = "../examples/store/service.rs"]
mod service;

use std::cell::Cell;
use std::time::Duration;

use netsplit::generator::Theme;
use netsplit::kv::{self, Request, Response, Revision};
use netsplit::{Guarantee, Operation, Span};
use netsplit_cli::cli;
use netsplit_madsim::{Guest, KeyValue, Madsim, Node, Operations, Service};
use netsplit_report::trace::{self, TraceFilter};
use netsplit_sim::run::Backend;
use netsplit_sim::run::{Run, Runnable, Verdict};
use netsplit_sim::{AnyMode, Source, assert_scenario, modes};

use adapter::Store;

/// A scenario of a mode, with more lines.
fn scenario(mode: &str, lines: &str) -> Source {
    let text = format!(
        "mode = \"{mode}\"\nnodes = 1\nseeds = \"0..1\"\nduration = \"5s\"\n{lines}\n[workload]\nclients = 4\nrate = \"100/s\"\nmix = {{ get = 1, put = 1 }}\n"
    );
    Source::new("mine.toml", text)
}

fn read(mode: &dyn AnyMode, source: &Source) -> Box<dyn Runnable> {
    modes::read(&[mode], source).unwrap_or_else(|error| panic!("{}", error.in_one_line()))
}

/// Runs the store, with more lines in its scenario.
fn run(lines: &str) -> Run {
    let mode = Madsim::new(Store);
    read(&mode, &scenario("store", lines)).run(0, Backend::Madsim)
}

#[test]
fn example_passes() {
    let text = include_str!("../examples/store/scenarios/crashes.toml");
    assert_scenario(&[&Madsim::new(Store)], &Source::new("crashes.toml", text));
}

#[test]
fn every_fault_of_madsim_interrupts_the_service_and_ends() {
    let undisturbed = run("").served;
    for fault in [
        "crash = \"all\"",
        "power_loss = \"all\"",
        "stop = \"all\"",
        "rolling = { on = \"all\" }",
        "pause = \"all\"",
        "partition = [\"all\", \"clients\"]",
        "partition_one_way = { from = \"all\", to = \"clients\" }",
        "drop = { to = \"all\" }",
        "clog = { from = \"clients\" }",
        "slow_link = { factor = 100 }",
        "flaky_link = { loss = 0.9 }",
    ] {
        let run = run(&format!("[[fault]]\nat = \"1s\"\nfor = \"3s\"\n{fault}"));
        assert_eq!(run.verdict(), Verdict::Holds, "{fault}: {run:?}");
        assert!(run.served < undisturbed * 3 / 4, "{fault}: {}", run.served);
        assert!(run.converged.is_some(), "{fault}");
    }
}

#[test]
fn wipe_loses_files() {
    let run = run(
        "expect = { violated = \"durable\" }\n[[fault]]\nat = \"1s\"\nevery = \"1s\"\nfor = \"100ms\"\nwipe = \"all\"",
    );
    let violated = run.violations.iter().map(|violation| violation.broken);
    assert!(violated.into_iter().any(|name| name == "durable"));
}

#[test]
fn restart_after_a_wipe_keeps_the_new_files() {
    // The expectation only permits the wipe, which comes before the first write.
    let run = run("expect = { violated = 'durable' }\n\
        fault = [{ at = '0s', for = '100ms', wipe = 'all' }, { at = '3s', for = '100ms', crash = 'all' }]");
    assert_eq!(run.violations, []);
}

#[test]
fn unsupported_part_is_refused_with_its_line() {
    for (lines, expected) in [
        (
            "[[fault]]\nat = \"1s\"\nfor = \"1s\"\nslow_disk = { on = \"all\", factor = 2 }",
            "line 8: `slow_disk` cannot be simulated: madsim's files are in memory: they have no faults, and a crash loses nothing; leave it out; madsim simulates crash,",
        ),
        (
            "[[fault]]\nat = \"1s\"\nfor = \"1s\"\nslow_link = { from = \"all\", factor = 2 }",
            "line 8: `from` of `slow_link` cannot be simulated: madsim has one latency and one loss for all links; leave it out",
        ),
        (
            "[[fault]]\nat = \"1s\"\nfor = \"1s\"\nfill_disk = \"all\"",
            "line 8: `disk_full` cannot be simulated",
        ),
        (
            "[clock]\ndrift = \"50ppm\"",
            "line 5: `clock` cannot be simulated: madsim has one clock for all nodes; leave it out",
        ),
        (
            "[network]\nlatency = \"1ms..2ms\"\nduplicate = 0.1",
            "line 7: `duplicate` of `network` cannot be simulated: madsim only loses and delays packets; leave it out; madsim simulates `latency` and `loss`",
        ),
        (
            "[network]\nlatency = { bimodal = { usual = \"1ms..5ms\", slow = \"30ms..60ms\", share = 0.05 } }",
            "line 6: madsim supports uniform latencies only; write latency = \"1ms..5ms\"",
        ),
    ] {
        let error = modes::read(&[&Madsim::new(Store)], &scenario("store", lines)).err();
        let error = error.map(|error| error.in_one_line()).unwrap_or_default();
        assert!(error.starts_with(expected), "{error}");
    }
}

#[test]
fn command_exits_with_3_if_a_part_is_unsupported() {
    let source = scenario("store", "machine = \"gce_8_vcpu\"");
    let run = |sources: &[Source]| {
        let words = ["store", "run", "mine.toml", "--host", "madsim"];
        cli::run(&[&Madsim::new(Store)], sources, words.map(Into::into))
    };
    assert_eq!(run(&[source]), 3);
    assert_eq!(run(&[scenario("store", "")]), 0);
}

#[test]
fn generated_scenarios_have_supported_parts_only() {
    let mode = Madsim::new(Store);
    let mut faults = 0;
    for seed in 0..300 {
        let source = mode.draw(seed, None).unwrap();
        faults += source.text.matches("[[fault]]").count();
        read(&mode, &source);
    }
    assert!(faults > 300, "{faults}");
}

#[test]
fn generated_scenarios_leave_out_what_the_service_excludes() {
    let has = |mode: &dyn AnyMode, key: &str| {
        (0..100).any(|seed| mode.draw(seed, None).unwrap().text.contains(key))
    };
    assert!(has(&Madsim::new(Ends::<false>), "\ncrash ="));
    assert!(has(&Madsim::new(Ends::<false>), "\nslow_link ="));
    assert!(!has(&Madsim::new(Ends::<true>), "\ncrash ="));
    assert!(!has(&Madsim::new(Ends::<true>), "\ndisk_full ="));
}

#[test]
fn generated_scenarios_have_the_themes_of_the_service() {
    let mode = Madsim::new(Ends::<false>);
    let mut texts = (0..100).map(|seed| mode.draw(seed, None).unwrap().text);
    assert!(texts.any(|text| text.contains("theme: long pauses")));
}

#[test]
fn seed_decides_the_run() {
    let mode = Madsim::new(Store);
    let fault = "[[fault]]\nat = \"1s..2s\"\nfor = \"100ms\"\ncrash = \"all\"";
    let scenario = read(&mode, &scenario("store", fault));
    let digests = [1, 1, 2].map(|seed| scenario.run(seed, Backend::Madsim).digest);
    assert_eq!(digests[0], digests[1]);
    assert_ne!(digests[0], digests[2]);
}

/// A server that ends after a second: its `main` returns, or a task panics.
struct Ends<const PANICS: bool>;

impl<const PANICS: bool> KeyValue for Ends<PANICS> {
    const NAME: &'static str = "ends";
    const EXCLUDED_FAULTS: &'static [&'static str] = if PANICS { &["crash"] } else { &[] };
    const THEMES: &'static [Theme] = &[Theme {
        name: "long pauses",
        faults: &["pause"],
        ..Theme::DEFAULT
    }];

    async fn server(_: Node) {
        let task = tokio::spawn(async {
            tokio::time::sleep(Duration::from_secs(1)).await;
            assert!(!PANICS, "a task fails");
        });
        let _ = task.await;
    }

    async fn client(_: Node, mut operations: Operations<Self>) {
        while let Some(operation) = operations.next().await {
            tokio::time::sleep(Duration::from_millis(100)).await;
            operation.failed();
        }
    }
}

#[test]
fn server_whose_main_returns_is_started_again() {
    let scenario = read(&Madsim::new(Ends::<false>), &scenario("ends", ""));
    let (_, text) = trace::text(TraceFilter::everything(), || {
        scenario.run_traced(0, Backend::Madsim)
    });
    assert!(
        text.contains("n1   stops: its `main` has returned"),
        "{text}"
    );
    assert!(text.contains("n1   starts, incarnation 4"), "{text}");
}

#[test]
fn server_that_stops_without_a_fault_since_its_start_gets_a_warning() {
    for (at, expected) in [
        ("900ms", "n1 stopped at 2.1"),
        ("1200ms", "n1 stopped at 1.0"),
    ] {
        let fault = format!("fault = [{{ at = '{at}', for = '10ms', pause = 'clients' }}]");
        let scenario = read(&Madsim::new(Ends::<false>), &scenario("ends", &fault));
        let warnings = scenario.run(0, Backend::Madsim).stop_warnings().concat();
        assert!(warnings.starts_with(expected), "{warnings}");
        assert!(warnings.ends_with("since its start: its `main` has returned"));
    }
}

#[test]
fn panic_of_a_task_is_a_violation_of_its_node() {
    // With the clients paused, the simulation has no event shortly before the panic.
    let source = scenario(
        "ends",
        "fault = [{ at = '0s', for = '3s', pause = 'clients' }]",
    );
    let scenario = read(&Madsim::new(Ends::<true>), &source);
    let run = scenario.run(0, Backend::Madsim);
    let violation = run.violations.first().expect("the task panics");
    assert_eq!(violation.broken, "no_panic");
    assert_eq!(violation.at.as_nanos() / 10_000_000, 100);
    let expected = "n1 panicked: a task fails (";
    assert!(violation.text().starts_with(expected), "{violation}");
}

/// A service whose clients each send one datagram, and panic later.
struct SendsOnce;

impl KeyValue for SendsOnce {
    const NAME: &'static str = "sends_once";

    async fn server(_: Node) {
        std::future::pending().await
    }

    async fn client(_: Node, _: Operations<Self>) {
        let endpoint = madsim::net::Endpoint::bind("0.0.0.0:1")
            .await
            .expect("the port is free");
        endpoint.send_to("n1:1", 0, b"").await.expect("n1 is known");
        tokio::time::sleep(Duration::from_secs(2)).await;
        panic!("the run ends here");
    }
}

#[test]
fn messages_are_counted_if_the_run_ends_with_all_servers_down() {
    let source = scenario(
        "sends_once",
        "fault = [{ at = '1s', for = '3s', crash = 'all' }]",
    );
    let run = read(&Madsim::new(SendsOnce), &source).run(0, Backend::Madsim);
    assert_eq!(run.messages, 4);
}

/// A service whose server spawns a task when it is dropped, as a connection pool does.
struct SpawnsOnDrop;

struct Pool;

impl Drop for Pool {
    fn drop(&mut self) {
        tokio::spawn(async { panic!("a task outlives its process") });
    }
}

impl KeyValue for SpawnsOnDrop {
    const NAME: &'static str = "spawns";

    async fn server(_: Node) {
        let _pool = Pool;
        loop {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    async fn client(_: Node, mut operations: Operations<Self>) {
        while let Some(operation) = operations.next().await {
            operation.failed();
        }
    }
}

#[test]
fn no_task_outlives_the_crash_of_a_paused_node() {
    let lines = "expect.recovers_within = '100ms'\n\
        fault = [{ at = '1s', for = '2s', pause = 'n1' }, { at = '2s', for = '2s', crash = 'n1' }]";
    let run = read(&Madsim::new(SpawnsOnDrop), &scenario("spawns", lines)).run(0, Backend::Madsim);
    // The clients never succeed, so this is the verdict of a run that reaches its end.
    assert_eq!(run.violations[0].broken, "recovers", "{:?}", run.violations);
}

/// A service whose server holds a lock, and ignores Ctrl+C.
struct HoldsLock;

thread_local! {
    static IS_LOCKED: Cell<bool> = const { Cell::new(false) };
}

struct Lock;

impl Drop for Lock {
    fn drop(&mut self) {
        IS_LOCKED.set(false);
    }
}

impl KeyValue for HoldsLock {
    const NAME: &'static str = "locks";

    async fn server(_: Node) {
        assert!(!IS_LOCKED.replace(true), "the last process has the lock");
        let _lock = Lock;
        while madsim::signal::ctrl_c().await.is_ok() {}
    }

    async fn client(_: Node, _operations: Operations<Self>) {
        std::future::pending().await
    }
}

#[test]
fn destructors_of_a_killed_node_run_before_its_next_main() {
    let lines = "expect.recovers_within = '100ms'\n\
        fault = [{ at = '1s', every = '50ms', for = '10ms', stop = 'n1' }]";
    let run = read(&Madsim::new(HoldsLock), &scenario("locks", lines)).run(0, Backend::Madsim);
    assert_eq!(run.violations[0].broken, "recovers", "{:?}", run.violations);
}

/// A service whose client fails each operation without waiting.
struct FailsAtOnce;

impl KeyValue for FailsAtOnce {
    const NAME: &'static str = "fails";

    async fn server(_: Node) {
        std::future::pending().await
    }

    async fn client(_: Node, mut operations: Operations<Self>) {
        while let Some(operation) = operations.next().await {
            operation.failed();
        }
    }
}

#[test]
fn operation_that_fails_at_once_is_repeated_after_a_millisecond() {
    let source = scenario("fails", "expect.recovers_within = '1s'");
    let run = read(&Madsim::new(FailsAtOnce), &source).run(0, Backend::Madsim);
    assert_eq!(run.violations[0].broken, "recovers");
    // Four clients in a second of recovery, and the 500 operations of the fault phase.
    assert!((4000..5000).contains(&run.failed), "{}", run.failed);
}

/// A store inside its one client, which shows a value only a second after its write.
struct Lagging<const DELAY_MILLIS: u64>;

impl<const DELAY_MILLIS: u64> Service for Lagging<DELAY_MILLIS> {
    const NAME: &'static str = "lagging";
    const ABOUT: &'static str = "";
    const OPERATIONS: &'static [Operation<Guest<Self>>] = &kv::operations();
    const FINAL_READS_DELAY: Option<Span> = Some(Span::millis(DELAY_MILLIS));

    type Request = Request;
    type Response = Response;
    type Options = ();

    async fn server(_: Node) {
        std::future::pending().await
    }

    async fn client(_: Node, mut operations: Operations<Self>) {
        let lag = || madsim::time::sleep(Duration::from_secs(1));
        let (mut newest, mut hidden) = (None, lag());
        while let Some(operation) = operations.next().await {
            if let Request::Put(_, value) = operation.request {
                (newest, hidden) = (Some(value), lag());
                operation.ok(Response::Written(Revision(0)));
            } else {
                let shown = newest.filter(|_| hidden.is_elapsed());
                operation.ok(Response::Found(shown, Revision(0)));
            }
        }
    }

    fn guarantees((): &()) -> Vec<Guarantee<Guest<Self>>> {
        vec![Guarantee::Durable(kv::view)]
    }
}

#[test]
fn final_reads_wait_for_their_delay() {
    let text = "mode = 'lagging'\nnodes = 1\nseeds = '0..1'\nduration = '1s'\n\
                workload = { clients = 1, keys = 1, rate = '10/s', mix = { put = 1 } }";
    let source = Source::new("lagging.toml", text);
    let run = |mode: &dyn AnyMode| read(mode, &source).run(0, Backend::Madsim);
    let early = run(&Madsim::new(Lagging::<900>));
    assert_eq!(early.violations[0].broken, "durable");
    assert_eq!(run(&Madsim::new(Lagging::<1100>)).verdict(), Verdict::Holds);
}

#[test]
fn bench_is_refused_with_exit_code_3() {
    let mode = Madsim::new(Store);
    assert!(
        <dyn AnyMode>::refuses_bench(&mode)
            .is_some_and(|reason| reason.contains("no processor time"))
    );
    for words in [&["store", "bench"][..], &["store", "bench", "store"]] {
        assert_eq!(cli::run(&[&mode], &[], words.iter().map(Into::into)), 3);
    }
}
