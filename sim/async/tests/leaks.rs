//! `--check-determinism` finds async code that uses randomness of the operating system, even if only the content of a message
//! differs. This program has its own command line with such services.

use std::process::{Command, ExitCode};
use std::sync::atomic::{AtomicU64, Ordering};
use std::{env, fs};

use libtest_mimic::{Arguments, Failed, Trial};
use netsplit::{Guarantee, OpKind, Operation};
use netsplit_async::net::UdpSocket;
use netsplit_async::time::{Duration, interval};
use netsplit_async::{Async, Node, Operations, Service};
use netsplit_sim::AnyMode;

/// Servers that send each other a text. `LEAK` selects what it depends on.
struct Leaky<const LEAK: usize>;

const SEEDED: usize = 0;
const MAP_ORDER: usize = 1;
const SELECT: usize = 2;
const STATIC: usize = 3;

static TEXTS: AtomicU64 = AtomicU64::new(0);

/// The names of all servers in the order of a map: the text is always as long.
#[expect(clippy::disallowed_types, reason = "this is the leak")]
fn map_order(servers: &[String]) -> String {
    let map: std::collections::HashSet<&str> = servers.iter().map(String::as_str).collect();
    map.into_iter().collect()
}

fn seeded_order(servers: &[String]) -> String {
    let set: netsplit_async::collections::HashSet<&str> =
        servers.iter().map(String::as_str).collect();
    set.into_iter().collect()
}

async fn text<const LEAK: usize>(servers: &[String]) -> String {
    match LEAK {
        MAP_ORDER => map_order(servers),
        STATIC => TEXTS.fetch_add(1, Ordering::Relaxed).to_string(),
        SELECT => tokio::select! {
            text = async { "one" } => text.into(),
            text = async { "two" } => text.into(),
        },
        _ => netsplit_async::select! {
            text = async { seeded_order(servers) } => text,
            text = async { String::from("another text") } => text,
        },
    }
}

impl<const LEAK: usize> Service for Leaky<LEAK> {
    const NAME: &'static str = ["seeded", "leaks_map_order", "leaks_select", "leaks_static"][LEAK];
    const ABOUT: &'static str = "servers that send texts";
    const OPERATIONS: &'static [Operation<Async<Self>>] = &[Operation::new(
        "echo",
        "get a response",
        OpKind::Write,
        |_, arguments| arguments.value.name,
    )];

    type Request = u64;
    type Response = u64;
    type Options = ();

    async fn server(node: Node) {
        let Ok(socket) = UdpSocket::bind("0.0.0.0:7").await else {
            return;
        };
        let mut ticks = interval(Duration::from_millis(100));
        loop {
            ticks.tick().await;
            let text = text::<LEAK>(&node.servers).await;
            for peer in node.peers() {
                // A lost datagram does not matter.
                let _ = socket.send_to(text.as_bytes(), (peer, 7)).await;
            }
        }
    }

    async fn client(_: Node, mut operations: Operations<Self>) {
        while let Some(operation) = operations.next().await {
            let response = operation.request;
            operation.ok(response);
        }
    }

    fn guarantees(_: &()) -> Vec<Guarantee<Async<Self>>> {
        Vec::new()
    }
}

fn main() -> ExitCode {
    let (seeded, map_order, select) = (
        Async::new(Leaky::<SEEDED>),
        Async::new(Leaky::<MAP_ORDER>),
        Async::new(Leaky::<SELECT>),
    );
    let modes: [&dyn AnyMode; 4] = [&seeded, &map_order, &select, &Async::new(Leaky::<STATIC>)];
    if env::args()
        .nth(1)
        .is_some_and(|arg| arg == "run" || arg == "replay")
    {
        return netsplit_sim::main(&modes, &[]);
    }
    let trials = vec![
        Trial::test("seeded_maps_and_branches_pass", || {
            let text = "each of 3 runs gave the same digest in a fresh process";
            expect("seeded", "0..3", 0, text)
        }),
        Trial::test("hash_map_order_in_a_message_is_found", || {
            expect("leaks_map_order", "0..3", 1, "  - ")
        }),
        Trial::test("branch_order_of_tokio_select_is_found", || {
            expect("leaks_select", "0..3", 1, "  - ")
        }),
        Trial::test("static_counter_is_found_in_a_single_run", || {
            expect("leaks_static", "0..1", 1, "NOT DETERMINISTIC")
        }),
    ];
    libtest_mimic::run(&Arguments::from_args(), trials).exit_code()
}

/// Runs a scenario of a service with this program, and checks the exit code and the output.
fn expect(mode: &str, seeds: &str, code: i32, text: &str) -> Result<(), Failed> {
    let folder = tempfile::tempdir()?;
    let file = folder.path().join("leak.toml");
    let scenario = format!(
        "mode = '{mode}'\nnodes = 5\nseeds = '{seeds}'\nduration = '1s'\n\
         workload = {{ clients = 1, rate = '5/s', mix = {{ echo = 1 }} }}\n"
    );
    fs::write(&file, scenario)?;
    let mut command = Command::new(env::current_exe()?);
    let output = command
        .arg("run")
        .arg(&file)
        .arg("--check-determinism")
        .output()?;
    let printed = String::from_utf8_lossy(&output.stdout).into_owned();
    if output.status.code() == Some(code) && printed.contains(text) {
        return Ok(());
    }
    let errors = String::from_utf8_lossy(&output.stderr);
    Err(format!("exit {:?}\n{printed}\n{errors}", output.status.code()).into())
}
