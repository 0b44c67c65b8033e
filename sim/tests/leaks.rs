//! `netsplit run --check-determinism` finds processes that use ambient randomness or the iteration order of a hash map.
//! This program has its own command line with a mode that has such leaks, and can print, stop or end a run.

use std::fmt;
use std::hint::black_box;
use std::process::{Command, ExitCode, Output};
use std::sync::Arc;
use std::{env, fs};

use libtest_mimic::{Arguments, Failed, Trial};
use netsplit::{
    Cluster, Config, Damage, Guarantee, Incarnation, Input, Mode, Never, NodeClass, NodeId, Now,
    OpKind, Operation, Outbox, Outcome, Process, Protocol, Size, Span,
};
use netsplit_report::trace::{self, TraceFilter};
use netsplit_sim::AnyMode;
use netsplit_sim::Source;
use serde::{Deserialize, Serialize};

/// Nodes that send beats.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct Leaky;

#[derive(Clone, Default, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Options {
    leak: Leak,
}

/// The source of nondeterminism, or another mistake.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Leak {
    #[default]
    Nothing,
    Randomness,
    MapOrder,
    UnknownReceiver,
    ZeroDelay,
    /// Ambient randomness in a cluster that never recovers, so that every run fails.
    FailingRandomness,
    /// Beats to all servers in the order of a hash map, which changes no arrival.
    SendOrder,
    Exit,
    /// Prints and logs at each start.
    Prints,
    LargeStack,
    StoppingClient,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Node {
    servers: Vec<NodeId>,
    leak: Leak,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Beat;

impl fmt::Display for Beat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("beat")
    }
}

netsplit::kinds! { Beat { "beat" => Self } }

impl Size for Beat {}

impl Protocol for Leaky {
    type Message = Beat;
    type Timer = ();
    type Record = Never;
    type Request = u64;
    type Response = u64;
    type Note = Never;
    type Options = Options;
}

#[expect(clippy::disallowed_types, reason = "this is the leak")]
fn in_map_order(nodes: &[NodeId]) -> Vec<NodeId> {
    let map: std::collections::HashMap<NodeId, ()> = nodes.iter().map(|node| (*node, ())).collect();
    map.into_keys().collect()
}

#[expect(clippy::disallowed_types, reason = "this is the leak")]
fn ambient_randomness() -> u64 {
    use std::hash::{BuildHasher, RandomState};
    RandomState::new().hash_one(0)
}

fn use_stack(kibibytes: u32) {
    let mut frame = [0_u8; 1024];
    black_box(&mut frame);
    if kibibytes > 0 {
        use_stack(kibibytes - 1);
    }
    black_box(&frame);
}

impl Process for Node {
    type Protocol = Leaky;

    fn boot(
        config: &Arc<Config<Leaky>>,
        me: NodeId,
        incarnation: Incarnation,
        _: Now,
        _: &[Result<Never, Damage>],
        out: &mut Outbox<Leaky>,
    ) -> Self {
        let leak = config.options.leak;
        if leak == Leak::Prints {
            print!("starting\nlistening");
            tracing::info!(port = 7000, "listening");
        }
        let has_timer = match leak {
            Leak::StoppingClient => me.is_client() && incarnation.0 == 0,
            _ => !me.is_client(),
        };
        if has_timer {
            out.arm((), Span::millis(10));
        }
        let servers = config.servers.clone();
        Node { servers, leak }
    }

    fn step(&mut self, _: Now, input: Input<Leaky>, out: &mut Outbox<Leaky>) {
        let leak = self.leak;
        match input {
            Input::Fired(()) if leak == Leak::UnknownReceiver => out.send(NodeId::server(6), Beat),
            Input::Fired(()) if leak == Leak::ZeroDelay => out.arm((), Span::ZERO),
            Input::Fired(()) if leak == Leak::Exit => std::process::exit(0),
            Input::Fired(()) if leak == Leak::LargeStack => use_stack(4096),
            Input::Fired(()) if leak == Leak::StoppingClient => out.stop("it gives up"),
            Input::Fired(()) if leak == Leak::SendOrder => {
                for peer in in_map_order(&self.servers) {
                    out.send(peer, Beat);
                }
            }
            Input::Fired(()) => {
                let wait = if leak == Leak::Randomness || leak == Leak::FailingRandomness {
                    ambient_randomness() % 10_000_000
                } else {
                    5_000_000
                };
                let peer = if leak == Leak::MapOrder {
                    in_map_order(&self.servers)[0]
                } else {
                    self.servers[0]
                };
                out.arm((), Span::millis(10) + Span::nanos(wait));
                out.send(peer, Beat);
            }
            Input::Requested(op, request) => out.respond(op, Outcome::Ok(request)),
            _ => {}
        }
    }
}

impl Mode for Leaky {
    const NAME: &'static str = "leaky";
    const ABOUT: &'static str = "beats with nondeterministic times or receivers";
    const SERVERS: &'static [NodeClass] = &[NodeClass::alike(1..=9)];
    const OPERATIONS: &'static [Operation<Self>] = &[Operation {
        name: "echo",
        about: "get a response",
        does: OpKind::Write,
        request: |_, args| args.value.name,
    }];

    type Server = Node;
    type Client = Node;
    type Invariants = ();

    fn promises(_: &Config<Self>) -> Vec<Guarantee<Self>> {
        Vec::new()
    }

    fn calm_budget(_: &Config<Self>) -> Span {
        Span::secs(1)
    }

    fn settled(cluster: &impl Cluster<Self>) -> Result<(), String> {
        let first = cluster.server(cluster.servers()[0]);
        if first.is_some_and(|node| node.leak == Leak::FailingRandomness) {
            return Err("the beats go on".into());
        }
        Ok(())
    }
}

const MODES: [&dyn AnyMode; 1] = [&Leaky];

/// Set for a program whose fresh processes end without a result.
const FAILING_REPLAY: &str = "FAILING_REPLAY";

fn failed_process_is_no_divergence() -> Result<(), Failed> {
    let folder = tempfile::tempdir()?;
    fs::write(folder.path().join("a.toml"), scenario("Nothing"))?;
    let output = Command::new(env::current_exe()?)
        .args(["run", "a.toml", "--check-determinism"])
        .env(FAILING_REPLAY, "1")
        .current_dir(&folder)
        .output()?;
    let printed = String::from_utf8_lossy(&output.stdout);
    let is_right = output.status.code() == Some(2) && printed.contains("could not be repeated");
    is_right.then_some(()).ok_or(format!("{output:?}").into())
}

#[cfg(all(target_os = "linux", target_env = "gnu"))]
fn exit_in_a_step_is_a_failure() -> Result<(), Failed> {
    let folder = tempfile::tempdir()?;
    let [junit, summary] =
        ["junit.xml", "summary.md"].map(|name| folder.path().join(name).display().to_string());
    let output = output_of("Exit", &["run", "--junit", &junit, "--summary", &summary])?;
    let printed = String::from_utf8_lossy(&output.stderr);
    let is_right = output.status.code() == Some(1)
        && printed.contains("leak.toml, seed 0: `std::process::exit`")
        && fs::read_to_string(junit)?.contains("errors=\"1\"")
        && fs::read_to_string(summary)?.contains("have not finished");
    is_right.then_some(()).ok_or(format!("{output:?}").into())
}

#[cfg(unix)]
fn prints_go_to_standard_error() -> Result<(), Failed> {
    for target in ["-", "/dev/stdout"] {
        let output = output_of("Prints", &["run", "--check-determinism", "--junit", target])?;
        let [out, errors] = [&output.stdout, &output.stderr].map(|it| String::from_utf8_lossy(it));
        assert!(output.status.success(), "{output:?}");
        assert_eq!(out.matches("<?xml").count(), 1, "{out}");
        assert!(
            errors.contains("listening") && !out.contains("listening"),
            "{out}"
        );
    }
    Ok(())
}

#[cfg(target_os = "linux")]
fn standard_output_and_error_are_two_targets() -> Result<(), Failed> {
    let folder = tempfile::tempdir()?;
    let [file, out, errors] = ["a.toml", "out", "errors"].map(|it| folder.path().join(it));
    fs::write(&file, scenario("Nothing"))?;
    let status = Command::new(env::current_exe()?)
        .args(["run", "--junit", "/dev/stdout", "--summary", "/dev/stderr"])
        .arg(file)
        .stdout(fs::File::create(&out)?)
        .stderr(fs::File::create(&errors)?)
        .status()?;
    assert!(status.success(), "{}", fs::read_to_string(errors)?);
    assert!(fs::read_to_string(out)?.contains("\n<?xml"));
    Ok(())
}

fn log_has_time_node_and_fields() -> Result<(), Failed> {
    let scenario = MODES[0].read(&Source::new("a.toml", scenario("Prints")))?;
    // The mode has the name of this crate, or another one.
    for mode in ["leaks", "leaky"] {
        let filter = TraceFilter::read("leaks=info", mode)?;
        let (_, text) = trace::text(filter, || scenario.run_inline(0));
        assert!(
            text.contains("0.000000s  n2   INFO listening port=7000\n"),
            "{text}"
        );
    }
    Ok(())
}

/// Set for a program that only calls `assert_scenario` with this leak.
const ASSERTED_LEAK: &str = "ASSERTED_LEAK";

fn assert_scenario_prints_warnings() -> Result<(), Failed> {
    for (leak, warns) in [("Nothing", false), ("StoppingClient", true)] {
        let output = Command::new(env::current_exe()?)
            .env(ASSERTED_LEAK, leak)
            .output()?;
        let printed = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{output:?}");
        assert_eq!(printed.contains("c1 stopped at"), warns, "{printed}");
    }
    Ok(())
}

/// Set for a program with one embedded scenario, and without arguments.
const EMBEDS: &str = "EMBEDS";

fn file_that_is_not_embedded_is_named() -> Result<(), Failed> {
    let folder = tempfile::tempdir()?;
    fs::create_dir(folder.path().join("scenarios"))?;
    let of_another_program = scenario("Nothing").replace("leaky", "other");
    for (text, is_named) in [
        (scenario("Nothing"), false),
        (of_another_program, false),
        (scenario("ZeroDelay"), true),
    ] {
        fs::write(folder.path().join("scenarios/b.toml"), text)?;
        let output = Command::new(env::current_exe()?)
            .env(EMBEDS, "1")
            .current_dir(&folder)
            .output()?;
        let printed = String::from_utf8_lossy(&output.stderr);
        assert_eq!(
            printed.contains("b.toml is not built into"),
            is_named,
            "{printed}"
        );
    }
    Ok(())
}

fn main() -> ExitCode {
    if let Some(leak) = env::var_os(ASSERTED_LEAK) {
        netsplit_sim::assert_scenario(
            &MODES,
            &Source::new("a.toml", scenario(&leak.to_string_lossy())),
        );
        return ExitCode::SUCCESS;
    }
    if env::var_os(EMBEDS).is_some() {
        return netsplit_sim::main(&MODES, &[Source::new("a.toml", scenario("Nothing"))]);
    }
    if env::var_os(FAILING_REPLAY).is_some() && env::args().any(|arg| arg == "replay") {
        return ExitCode::FAILURE;
    }
    if env::args()
        .nth(1)
        .is_some_and(|arg| arg == "run" || arg == "replay" || arg == "shrink")
    {
        return netsplit_sim::main(&MODES, &[]);
    }
    libtest_mimic::run(&Arguments::from_args(), trials()).exit_code()
}

fn trials() -> Vec<Trial> {
    vec![
        Trial::test(
            "failed_process_is_no_divergence",
            failed_process_is_no_divergence,
        ),
        #[cfg(all(target_os = "linux", target_env = "gnu"))]
        Trial::test("exit_in_a_step_is_a_failure", exit_in_a_step_is_a_failure),
        #[cfg(unix)]
        Trial::test("prints_go_to_standard_error", prints_go_to_standard_error),
        #[cfg(target_os = "linux")]
        Trial::test(
            "standard_output_and_error_are_two_targets",
            standard_output_and_error_are_two_targets,
        ),
        Trial::test("log_has_time_node_and_fields", log_has_time_node_and_fields),
        Trial::test(
            "assert_scenario_prints_warnings",
            assert_scenario_prints_warnings,
        ),
        Trial::test(
            "file_that_is_not_embedded_is_named",
            file_that_is_not_embedded_is_named,
        ),
        Trial::test("run_has_the_stack_of_a_main_thread", || {
            expect("LargeStack", 0, "pass")
        }),
        Trial::test("deterministic_mode_passes", || {
            expect(
                "Nothing",
                0,
                "each of 3 runs gave the same digest in a fresh process",
            )
        }),
        Trial::test("ambient_randomness_is_found", || {
            expect("Randomness", 1, "NOT DETERMINISTIC")
        }),
        Trial::test("nondeterministic_scenario_fails_in_the_table", || {
            expect("Randomness", 1, "  FAIL  ")
        }),
        Trial::test("hash_map_order_is_found_with_first_differing_event", || {
            expect("MapOrder", 1, "  - ")
        }),
        Trial::test("order_of_sends_in_one_step_is_found", || {
            expect("SendOrder", 1, "NOT DETERMINISTIC")
        }),
        Trial::test("unknown_receiver_is_named_with_the_message", || {
            expect_violation("UnknownReceiver", "sends `beat` to n6, but there is no n6")
        }),
        Trial::test("timer_with_zero_delay_is_a_livelock", || {
            expect_violation("ZeroDelay", "a delay of zero; the last is a timer of n")
        }),
        Trial::test("shrink_warns_only_of_a_nondeterministic_failure", || {
            let warning = "seed 0: NOT DETERMINISTIC";
            expect_warning("FailingRandomness", "0", warning, true)?;
            expect_warning("UnknownReceiver", "0", warning, false)
        }),
        Trial::test("shrink_warns_only_of_a_time_limit_that_it_reached", || {
            expect_warning("UnknownReceiver", "0", "time is up", true)?;
            expect_warning("UnknownReceiver", "3600", "time is up", false)
        }),
    ]
}

/// Scenario with a [`Leak`], five servers and no faults.
fn scenario(leak: &str) -> String {
    format!(
        "mode = 'leaky'\noptions.leak = '{leak}'\nnodes = 5\nseeds = '0..3'\nduration = '1s'\n\
         workload = {{ clients = 1, rate = '5/s', mix = {{ echo = 1 }} }}\n"
    )
}

/// Output of a command of this program for seed 0 of the scenario with a leak.
fn output_of(leak: &str, args: &[&str]) -> Result<Output, Failed> {
    let folder = tempfile::tempdir()?;
    fs::write(folder.path().join("leak.toml"), scenario(leak))?;
    let output = Command::new(env::current_exe()?)
        .args(args)
        .args(["leak.toml", "--seed", "0", "--jobs", "1"])
        .current_dir(&folder)
        .output()?;
    Ok(output)
}

/// Checks that a run with a leak fails with this evidence.
fn expect_violation(leak: &str, evidence: &str) -> Result<(), Failed> {
    let output = output_of(leak, &["run"])?;
    let printed = String::from_utf8_lossy(&output.stdout);
    if output.status.code() == Some(1) && printed.contains(evidence) {
        return Ok(());
    }
    Err(format!("{output:?}").into())
}

/// Checks that `shrink` succeeds with a time limit, and whether it prints a warning.
fn expect_warning(leak: &str, seconds: &str, warning: &str, warns: bool) -> Result<(), Failed> {
    let output = output_of(leak, &["shrink", "--seconds", seconds])?;
    let printed = String::from_utf8_lossy(&output.stderr);
    if output.status.success() && printed.contains(warning) == warns {
        return Ok(());
    }
    Err(format!("{output:?}").into())
}

/// Runs a scenario with a leak in this program, and checks the exit code, the output and the JUnit file.
fn expect(leak: &str, code: i32, text: &str) -> Result<(), Failed> {
    let folder = tempfile::tempdir()?;
    let file = folder.path().join("leak.toml");
    fs::write(&file, scenario(leak))?;
    let output = Command::new(env::current_exe()?)
        .arg("run")
        .arg(&file)
        .args(["--check-determinism", "--junit", "junit.xml"])
        .current_dir(&folder)
        .output()?;
    let printed = String::from_utf8_lossy(&output.stdout).into_owned();
    let junit = fs::read_to_string(folder.path().join("junit.xml"))?;
    let is_reported = junit.contains("<failure") == (code == 1);
    if output.status.code() == Some(code) && printed.contains(text) && is_reported {
        return Ok(());
    }
    Err(format!(
        "exit {:?}\n{printed}\n{junit}\n{}",
        output.status.code(),
        String::from_utf8_lossy(&output.stderr)
    )
    .into())
}
