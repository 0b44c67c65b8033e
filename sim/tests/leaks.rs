//! `netsplit run --check-determinism` finds processes that use ambient randomness or the iteration order of a hash map.
//! This program has its own command line with three such modes, and with modes whose mistakes end a run.

use std::fmt;
use std::process::{Command, ExitCode, Output};
use std::sync::Arc;
use std::{env, fs};

use libtest_mimic::{Arguments, Failed, Trial};
use netsplit::{
    Cluster, Config, Damage, Guarantee, Incarnation, Input, Mode, Never, NodeClass, NodeId, Now,
    OpKind, Operation, Outbox, Outcome, Process, Protocol, Size, Span,
};
use netsplit_sim::modes::AnyMode;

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

impl<const LEAK: usize> Process for Node<LEAK> {
    type Protocol = Leaky<LEAK>;

    fn boot(
        config: &Arc<Config<Leaky<LEAK>>>,
        me: NodeId,
        _: Incarnation,
        _: Now,
        _: &[Result<Never, Damage>],
        out: &mut Outbox<Leaky<LEAK>>,
    ) -> Self {
        if !me.is_client() {
            out.arm((), Span::millis(10));
        }
        Node(config.servers.clone())
    }

    fn step(&mut self, _: Now, input: Input<Leaky<LEAK>>, out: &mut Outbox<Leaky<LEAK>>) {
        match input {
            Input::Fired(()) if LEAK == UNKNOWN_RECEIVER => out.send(NodeId::server(6), Beat),
            Input::Fired(()) if LEAK == ZERO_DELAY => out.arm((), Span::ZERO),
            Input::Fired(()) if LEAK == EXIT => std::process::exit(0),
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

const MODES: [&dyn AnyMode; 8] = [
    &Leaky::<NOTHING>,
    &Leaky::<RANDOMNESS>,
    &Leaky::<MAP_ORDER>,
    &Leaky::<UNKNOWN_RECEIVER>,
    &Leaky::<ZERO_DELAY>,
    &Leaky::<FAILING_RANDOMNESS>,
    &Leaky::<SEND_ORDER>,
    &Leaky::<EXIT>,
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
    let output = output_of("exits", &["run"])?;
    let printed = String::from_utf8_lossy(&output.stderr);
    let is_right = output.status.code() == Some(1)
        && printed.contains("leak.toml, seed 0: `std::process::exit`");
    is_right.then_some(()).ok_or(format!("{output:?}").into())
}

fn main() -> ExitCode {
    if env::var_os(FAILING_REPLAY).is_some() && env::args().any(|arg| arg == "replay") {
        return ExitCode::FAILURE;
    }
    if env::args()
        .nth(1)
        .is_some_and(|arg| arg == "run" || arg == "replay" || arg == "shrink")
    {
        return netsplit_sim::main(&MODES, &[]);
    }
    let trials = vec![
        Trial::test(
            "failed_process_is_no_divergence",
            failed_process_is_no_divergence,
        ),
        #[cfg(all(target_os = "linux", target_env = "gnu"))]
        Trial::test("exit_in_a_step_is_a_failure", exit_in_a_step_is_a_failure),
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
            expect_violation("zero_delay", "armed again with a delay of zero")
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
    ];
    libtest_mimic::run(&Arguments::from_args(), trials).exit_code()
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
