//! `netsplit run --check-determinism` finds processes that use ambient randomness or the iteration order of a hash map.
//! This program has its own command line with three such modes, and with modes that print, stop or end a run.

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
use netsplit_sim::Source;
use netsplit_sim::modes::AnyMode;
use netsplit_sim::report::trace::{self, TraceFilter};

/// Nodes that send beats. `LEAK` selects the source of nondeterminism, or another mistake.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct Leaky<const LEAK: usize>;

const NOTHING: usize = 0;
const RANDOMNESS: usize = 1;
const MAP_ORDER: usize = 2;
const UNKNOWN_RECEIVER: usize = 3;
const ZERO_DELAY: usize = 4;
/// Ambient randomness in a mode that never recovers, so that every run fails.
const FAILING_RANDOMNESS: usize = 5;
/// Beats to all servers in the order of a hash map, which changes no arrival.
const SEND_ORDER: usize = 6;
const EXIT: usize = 7;
/// Prints and logs at each start.
const PRINTS: usize = 8;
const LARGE_STACK: usize = 9;
const STOPPING_CLIENT: usize = 10;

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Node<const LEAK: usize>(Vec<NodeId>);

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Beat;

impl fmt::Display for Beat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("beat")
    }
}

netsplit::kinds! { Beat { "beat" => Self } }

impl Size for Beat {}

impl<const LEAK: usize> Protocol for Leaky<LEAK> {
    type Message = Beat;
    type Timer = ();
    type Record = Never;
    type Request = u64;
    type Response = u64;
    type Note = Never;
    type Options = ();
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

impl<const LEAK: usize> Process for Node<LEAK> {
    type Protocol = Leaky<LEAK>;

    fn boot(
        config: &Arc<Config<Leaky<LEAK>>>,
        me: NodeId,
        incarnation: Incarnation,
        _: Now,
        _: &[Result<Never, Damage>],
        out: &mut Outbox<Leaky<LEAK>>,
    ) -> Self {
        if LEAK == PRINTS {
            print!("starting\nlistening");
            tracing::info!(port = 7000, "listening");
        }
        let has_timer = match LEAK {
            STOPPING_CLIENT => me.is_client() && incarnation.0 == 0,
            _ => !me.is_client(),
        };
        if has_timer {
            out.arm((), Span::millis(10));
        }
        Node(config.servers.clone())
    }

    fn step(&mut self, _: Now, input: Input<Leaky<LEAK>>, out: &mut Outbox<Leaky<LEAK>>) {
        match input {
            Input::Fired(()) if LEAK == UNKNOWN_RECEIVER => out.send(NodeId::server(6), Beat),
            Input::Fired(()) if LEAK == ZERO_DELAY => out.arm((), Span::ZERO),
            Input::Fired(()) if LEAK == EXIT => std::process::exit(0),
            Input::Fired(()) if LEAK == LARGE_STACK => use_stack(4096),
            Input::Fired(()) if LEAK == STOPPING_CLIENT => out.stop("it gives up"),
            Input::Fired(()) if LEAK == SEND_ORDER => {
                for peer in in_map_order(&self.0) {
                    out.send(peer, Beat);
                }
            }
            Input::Fired(()) => {
                let wait = if LEAK == RANDOMNESS || LEAK == FAILING_RANDOMNESS {
                    ambient_randomness() % 10_000_000
                } else {
                    5_000_000
                };
                let peer = if LEAK == MAP_ORDER {
                    in_map_order(&self.0)[0]
                } else {
                    self.0[0]
                };
                out.arm((), Span::millis(10) + Span::nanos(wait));
                out.send(peer, Beat);
            }
            Input::Requested(op, request) => out.respond(op, Outcome::Ok(request)),
            _ => {}
        }
    }
}

impl<const LEAK: usize> Mode for Leaky<LEAK> {
    const NAME: &'static str = [
        "tight",
        "leaks_randomness",
        "leaks_map_order",
        "unknown_receiver",
        "zero_delay",
        "fails_with_randomness",
        "leaks_send_order",
        "exits",
        "prints",
        "large_stack",
        "stopping_client",
    ][LEAK];
    const ABOUT: &'static str = "beats with nondeterministic times or receivers";
    const SERVERS: &'static [NodeClass] = &[NodeClass::alike(1..=9)];
    const OPERATIONS: &'static [Operation<Self>] = &[Operation {
        name: "echo",
        about: "get a response",
        does: OpKind::Write,
        request: |_, args| args.value.name,
    }];

    type Server = Node<LEAK>;
    type Client = Node<LEAK>;
    type Invariants = ();

    fn promises(_: &Config<Self>) -> Vec<Guarantee<Self>> {
        Vec::new()
    }

    fn calm_budget(_: &Config<Self>) -> Span {
        Span::secs(1)
    }

    fn settled(_: &impl Cluster<Self>) -> Result<(), String> {
        if LEAK == FAILING_RANDOMNESS {
            return Err("the beats go on".into());
        }
        Ok(())
    }
}

const MODES: [&dyn AnyMode; 11] = [
    &Leaky::<NOTHING>,
    &Leaky::<RANDOMNESS>,
    &Leaky::<MAP_ORDER>,
    &Leaky::<UNKNOWN_RECEIVER>,
    &Leaky::<ZERO_DELAY>,
    &Leaky::<FAILING_RANDOMNESS>,
    &Leaky::<SEND_ORDER>,
    &Leaky::<EXIT>,
    &Leaky::<PRINTS>,
    &Leaky::<LARGE_STACK>,
    &Leaky::<STOPPING_CLIENT>,
];

/// Set for a program whose fresh processes end without a result.
const FAILING_REPLAY: &str = "FAILING_REPLAY";

fn failed_process_is_no_divergence() -> Result<(), Failed> {
    let folder = tempfile::tempdir()?;
    fs::write(folder.path().join("a.toml"), scenario("tight"))?;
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
    let output = output_of("exits", &["run", "--junit", &junit, "--summary", &summary])?;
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
        let output = output_of("prints", &["run", "--check-determinism", "--junit", target])?;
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
    fs::write(&file, scenario("tight"))?;
    let status = Command::new(env::current_exe()?)
        .args(["run", "--junit", "/dev/stdout", "--summary", "/dev/stderr"])
        .arg(file)
        .stdout(fs::File::create(&out)?)
        .stderr(fs::File::create(&errors)?)
        .status()?;
    assert!(status.success(), "{}", fs::read_to_string(errors)?);
    assert!(fs::read_to_string(out)?.starts_with("<?xml"));
    Ok(())
}

fn log_has_time_node_and_fields() -> Result<(), Failed> {
    let scenario = MODES[PRINTS].read(&Source::new("a.toml", scenario("prints")))?;
    // The mode has the name of this crate, or another one.
    for mode in ["leaks", "prints"] {
        let filter = TraceFilter::read("leaks=info", mode)?;
        let (_, text) = trace::text(filter, || scenario.run_inline(0));
        assert!(
            text.contains("0.000000s  n2   INFO listening port=7000\n"),
            "{text}"
        );
    }
    Ok(())
}

/// Set for a program that only calls `assert_scenario` with this mode.
const ASSERTED_MODE: &str = "ASSERTED_MODE";

fn assert_scenario_prints_warnings() -> Result<(), Failed> {
    for (mode, warns) in [("tight", false), ("stopping_client", true)] {
        let output = Command::new(env::current_exe()?)
            .env(ASSERTED_MODE, mode)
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
    for (mode, is_named) in [
        ("tight", false),
        ("of_another_program", false),
        ("zero_delay", true),
    ] {
        fs::write(folder.path().join("scenarios/b.toml"), scenario(mode))?;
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
    if let Some(mode) = env::var_os(ASSERTED_MODE) {
        netsplit_sim::assert_scenario(
            &MODES,
            &Source::new("a.toml", scenario(&mode.to_string_lossy())),
        );
        return ExitCode::SUCCESS;
    }
    if env::var_os(EMBEDS).is_some() {
        return netsplit_sim::main(&MODES, &[Source::new("a.toml", scenario("tight"))]);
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
            expect("large_stack", 0, "pass")
        }),
        Trial::test("deterministic_mode_passes", || {
            expect(
                "tight",
                0,
                "each of 3 runs gave the same digest in a fresh process",
            )
        }),
        Trial::test("ambient_randomness_is_found", || {
            expect("leaks_randomness", 1, "NOT DETERMINISTIC")
        }),
        Trial::test("nondeterministic_scenario_fails_in_the_table", || {
            expect("leaks_randomness", 1, "  FAIL  ")
        }),
        Trial::test("hash_map_order_is_found_with_first_differing_event", || {
            expect("leaks_map_order", 1, "  - ")
        }),
        Trial::test("order_of_sends_in_one_step_is_found", || {
            expect("leaks_send_order", 1, "NOT DETERMINISTIC")
        }),
        Trial::test("unknown_receiver_is_named_with_the_message", || {
            expect_violation("unknown_receiver", "sends `beat` to n6, but there is no n6")
        }),
        Trial::test("timer_with_zero_delay_is_a_livelock", || {
            expect_violation("zero_delay", "a delay of zero; the last is a timer of n")
        }),
        Trial::test("shrink_warns_only_of_a_nondeterministic_failure", || {
            let warning = "seed 0: NOT DETERMINISTIC";
            expect_warning("fails_with_randomness", "0", warning, true)?;
            expect_warning("unknown_receiver", "0", warning, false)
        }),
        Trial::test("shrink_warns_only_of_a_time_limit_that_it_reached", || {
            expect_warning("unknown_receiver", "0", "time is up", true)?;
            expect_warning("unknown_receiver", "3600", "time is up", false)
        }),
    ]
}

/// Scenario of a mode with five servers and no faults.
fn scenario(mode: &str) -> String {
    format!(
        "mode = '{mode}'\nnodes = 5\nseeds = '0..3'\nduration = '1s'\n\
         workload = {{ clients = 1, rate = '5/s', mix = {{ echo = 1 }} }}\n"
    )
}

/// Output of a command of this program for seed 0 of a mode's scenario.
fn output_of(mode: &str, args: &[&str]) -> Result<Output, Failed> {
    let folder = tempfile::tempdir()?;
    fs::write(folder.path().join("leak.toml"), scenario(mode))?;
    let output = Command::new(env::current_exe()?)
        .args(args)
        .args(["leak.toml", "--seed", "0", "--jobs", "1"])
        .current_dir(&folder)
        .output()?;
    Ok(output)
}

/// Checks that a run of a mode fails with this evidence.
fn expect_violation(mode: &str, evidence: &str) -> Result<(), Failed> {
    let output = output_of(mode, &["run"])?;
    let printed = String::from_utf8_lossy(&output.stdout);
    if output.status.code() == Some(1) && printed.contains(evidence) {
        return Ok(());
    }
    Err(format!("{output:?}").into())
}

/// Checks that `shrink` succeeds with a time limit, and whether it prints a warning.
fn expect_warning(mode: &str, seconds: &str, warning: &str, warns: bool) -> Result<(), Failed> {
    let output = output_of(mode, &["shrink", "--seconds", seconds])?;
    let printed = String::from_utf8_lossy(&output.stderr);
    if output.status.success() && printed.contains(warning) == warns {
        return Ok(());
    }
    Err(format!("{output:?}").into())
}

/// Runs a scenario of a mode with this program, and checks the exit code, the output and the JUnit file.
fn expect(mode: &str, code: i32, text: &str) -> Result<(), Failed> {
    let folder = tempfile::tempdir()?;
    let file = folder.path().join("leak.toml");
    fs::write(&file, scenario(mode))?;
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
