//! `run --check-determinism` names the calls by which code leaves the simulation, and each repetition of a run has a fresh thread.
//! This program has its own command line, with a store whose second server makes the calls that an environment variable names.

use std::cell::Cell;
use std::hash::BuildHasher;
use std::hint::black_box;
use std::io::{Read, Write};
use std::process::{Command, ExitCode};
use std::sync::{LazyLock, OnceLock};
use std::time::{Duration, Instant, SystemTime};
use std::{env, fs, thread};

use libtest_mimic::{Arguments, Trial};
use netsplit::kv::{Response, Revision};
use netsplit::kv_protocol::{Context, Event};
use netsplit::{Guarantee, KvMode, KvProtocol, NodeId, Span, SpanRange};

const VARIABLE: &str = "ESCAPE";

static ESCAPE: LazyLock<String> = LazyLock::new(|| {
    let escape = env::var_os(VARIABLE).unwrap_or_default();
    escape.to_string_lossy().into_owned()
});

/// A file that is opened before any run.
static OPEN_FILE: OnceLock<fs::File> = OnceLock::new();

thread_local! {
    static TICKS: Cell<u64> = const { Cell::new(0) };
}

const SCENARIO: &str = "mode = 'kv'\nnodes = 3\nseeds = '0..3'\nduration = '1s'\n\
    workload = { clients = 1, rate = '5/s', mix = { get = 1 } }\nexpect.untested = 'workload'\n";

#[derive(Default, Hash, Debug)]
struct Store(u64);

impl KvProtocol for Store {
    const TICK: SpanRange = SpanRange::exactly(Span::millis(250));

    type Message = ();

    fn step(&mut self, event: Event<()>, node: &mut Context<'_, Store>) {
        match event {
            Event::Request(caller, _) => node.respond(caller, Response::Found(None, Revision(0))),
            Event::Tick if node.me() == NodeId::server(2) => self.escape(),
            _ => {}
        }
    }

    fn guarantees() -> Vec<Guarantee<KvMode<Store>>> {
        Vec::new()
    }
}

impl Store {
    #[expect(
        clippy::disallowed_methods,
        clippy::disallowed_types,
        reason = "these are the escapes"
    )]
    fn escape(&mut self) {
        match ESCAPE.as_str() {
            "instant" => _ = black_box(Instant::now()),
            "date" => _ = black_box(SystemTime::now()),
            "sleep" => thread::sleep(Duration::from_micros(1)),
            "park" => thread::park_timeout(Duration::from_micros(1)),
            "file" => _ = fs::write("state", "x"),
            "needed_file" => fs::write("state", "x").expect("the state is written"),
            "file_and_hash" => {
                self.0 = std::hash::RandomState::new().hash_one(fs::write("state", "x").is_ok())
            }
            "open_file" => _ = OPEN_FILE.get().map(|mut file| file.write(b"x")),
            "socket" => _ = std::net::UdpSocket::bind("127.0.0.1:0"),
            // Within a madsim runtime this panics. The fresh process has none.
            "thread" => _ = std::panic::catch_unwind(|| thread::spawn(|| ()).join().is_ok()),
            "process" => _ = Command::new("true").status(),
            "random" => _ = fs::File::open("/dev/urandom").and_then(|mut it| it.read(&mut [0; 8])),
            "used_hash" => self.0 = std::hash::RandomState::new().hash_one(0),
            "harmless" => {
                println!("a line");
                eprintln!("another line");
                black_box(std::hash::RandomState::new());
                // The heap grows and shrinks.
                black_box(vec![vec![1_u8; 60_000]; 2000]);
            }
            "thread_local" => {
                self.0 = TICKS.replace(TICKS.get() + 1);
                assert!(self.0 < 2, "tick {} of this thread", self.0);
            }
            "reactor" => panic!(
                "there is no reactor running, must be called from the context of a Tokio 1.x runtime"
            ),
            "stack" => use_stack(12 << 10),
            _ => {}
        }
    }
}

fn use_stack(kibibytes: u32) {
    let mut frame = [0_u8; 1024];
    black_box(&mut frame);
    if kibibytes > 0 {
        use_stack(kibibytes - 1);
    }
    black_box(&frame);
}

/// Runs a command on the scenario, asserts its exit code and these texts, and returns all that it has printed.
#[track_caller]
fn expect(escape: &str, command: &str, code: i32, texts: &[&str]) -> String {
    let folder = tempfile::tempdir().expect("a folder");
    fs::write(folder.path().join("a.toml"), SCENARIO).expect("the scenario is written");
    let output = Command::new(env::current_exe().expect("this program"))
        .args(command.split(' '))
        .env(VARIABLE, escape)
        .env("RUST_MIN_STACK", (32 << 20).to_string())
        .current_dir(&folder)
        .output()
        .expect("the program runs");
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert_eq!(output.status.code(), Some(code), "{printed}");
    let is_guarded = command.contains("--check-determinism") && !command.ends_with("escape file");
    let written =
        ["state", "log"].map(|name| fs::read(folder.path().join(name)).unwrap_or_default());
    assert!(
        !is_guarded || written.iter().all(Vec::is_empty),
        "a file was written\n{printed}"
    );
    for text in texts {
        assert!(printed.contains(text), "no `{text}` in\n{printed}");
    }
    printed
}

const CHECK: &str = "run a.toml --check-determinism";
const SAME: &str = "each of 3 runs gave the same digest";

fn trial(name: &str, test: impl FnOnce() + Send + 'static) -> Trial {
    Trial::test(name, || {
        test();
        Ok(())
    })
}

fn trials_of_the_tracer() -> Vec<Trial> {
    let failing = [
        ("instant", "clock_gettime(CLOCK_MONOTONIC)", "clock"),
        ("sleep", "clock_nanosleep", "sleep"),
        ("park", "futex(with a timeout)", "clock,sleep"),
        ("file", "openat(\"state\")", "file"),
        ("open_file", "write(\"/", "file"),
        ("socket", "bind(127.0.0.1:0)", "network"),
        ("thread", "clone", "thread"),
        ("process", "clone", "process"),
    ];
    let failing = failing.map(|(escape, call, kinds)| {
        trial(&format!("{escape}_fails_unless_allowed"), move || {
            let call = format!("n2 at 0.250000s: {call}");
            let printed = expect(escape, CHECK, 1, &[&call, "  FAIL  ", SAME]);
            assert!(!printed.contains("seed 1: LEAVES"), "{printed}");
            let allowed = format!("{CHECK} --allow-escape {kinds}");
            assert!(!expect(escape, &allowed, 0, &[SAME]).contains("code under test"));
        })
    });
    let others = [
        trial("unused_date_and_randomness_are_noted", || {
            expect("date", CHECK, 0, &["note: ", "(CLOCK_REALTIME)", SAME]);
            expect("random", CHECK, 0, &["note: ", "real randomness", SAME]);
        }),
        trial("divergence_names_the_hash_seed", || {
            let texts = ["NOT DETERMINISTIC", "n2 at 0.250000s: getrandom"];
            expect("used_hash", CHECK, 1, &texts);
        }),
        trial("prints_allocations_and_hash_maps_are_no_escapes", || {
            let printed = expect("harmless", CHECK, 0, &[SAME]);
            assert!(!printed.contains("code under test"), "{printed}");
        }),
        trial("no_repetition_of_a_run_writes_a_file", || {
            let command = format!("{CHECK} --artifacts failures");
            expect(
                "needed_file",
                &command,
                1,
                &["n2 panicked", "(stopped)", SAME],
            );
            expect(
                "file_and_hash",
                &command,
                1,
                &["NOT DETERMINISTIC", "(stopped)"],
            );
        }),
        trial("other_kinds_stay_forbidden", || {
            let allowed = format!("{CHECK} --allow-escape clock");
            expect("file", &allowed, 1, &["LEAVES THE SIMULATION"]);
        }),
        trial("run_that_cannot_be_traced_is_said_to_be", || {
            expect("own_replay", CHECK, 0, &["not checked: whether", SAME]);
        }),
    ];
    failing.into_iter().chain(others).collect()
}

fn trials() -> Vec<Trial> {
    let mut trials = vec![
        trial("missing_reactor_points_to_the_modes_for_binaries", || {
            let texts = ["n2 panicked", "mode = \"system\"", "mode = \"program\""];
            expect("reactor", "run a.toml", 1, &texts);
        }),
        trial("shrink_repeats_runs_on_fresh_threads", || {
            let printed = expect("thread_local", "shrink a.toml --seed 0", 0, &["tick 2 of"]);
            assert!(!printed.contains("NOT DETERMINISTIC"), "{printed}");
        }),
        trial("replay_has_the_stack_of_a_run", || {
            for flags in ["--trace", "--html page.html"] {
                let command = format!("replay a.toml {flags}");
                expect("stack", &command, 0, &["no violation"]);
            }
        }),
    ];
    if cfg!(all(target_os = "linux", target_arch = "x86_64")) {
        trials.extend(trials_of_the_tracer());
    } else {
        trials.push(trial("other_system_is_said_to_be_unchecked", || {
            expect("instant", CHECK, 0, &["that needs Linux on x86-64"]);
        }));
    }
    trials
}

fn main() -> ExitCode {
    const MODE: KvMode<Store> = KvMode::new();
    match ESCAPE.as_str() {
        "" => return libtest_mimic::run(&Arguments::from_args(), trials()).exit_code(),
        "open_file" => _ = fs::File::create("log").map(|file| OPEN_FILE.set(file)),
        // A program that passes on only the flags that it knows.
        "own_replay" => {
            let args = env::args_os().filter(|arg| arg != "--announce-steps");
            return netsplit_cli::cli::run(&[&MODE], &[], args).into();
        }
        _ => {}
    }
    netsplit_sim::main(&[&MODE], &[])
}
