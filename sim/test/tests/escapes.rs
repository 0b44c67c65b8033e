//! Code that leaves the simulation fails its test, and code that only seems to does not.
#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "these are the escapes"
)]

use std::backtrace::Backtrace;
use std::collections::HashMap;
use std::hint::black_box;
use std::io::{ErrorKind, Write as _};
use std::net::{TcpListener, TcpStream};
use std::process::Command;
use std::sync::Arc;
use std::time::{Instant, SystemTime};
use std::{fs, panic, thread};

use netsplit_test::time::sleep;
use netsplit_test::{Sim, millis, random, secs};
use tempfile::TempDir;

use crate::failures::expect_panic;
use crate::store;
use crate::tutorial::with_clients;

/// A store whose second server does something at each start.
fn doing<T>(action: impl Fn() -> T + Send + Sync + 'static) -> Sim {
    Sim::new().seeds(0..4).servers(2, move |node| {
        if node.number == 2 {
            black_box(action());
        }
        store::run(node.peers(8080), node.dir(), true)
    })
}

fn test(sim: Sim) {
    sim.test(async |_| sleep(secs(1)).await);
}

#[test]
fn each_kind_fails_unless_it_is_allowed() {
    let kinds: [(_, _, fn()); 6] = [
        ("clock", "clock_gettime(CLOCK_MONOTONIC)", || {
            _ = black_box(Instant::now())
        }),
        ("date", "clock_gettime(CLOCK_REALTIME)", || {
            _ = black_box(SystemTime::now())
        }),
        ("sleep", "clock_nanosleep", || thread::sleep(millis(1))),
        ("file", "statx(\"Cargo.toml\")", || {
            _ = black_box(fs::exists("Cargo.toml"))
        }),
        ("thread", "clone", || {
            _ = black_box(thread::spawn(|| ()).join())
        }),
        ("process", "clone", || {
            _ = black_box(Command::new("true").status())
        }),
    ];
    for (kind, call, action) in kinds {
        let call = format!("n2 at 0.000000s: {call}");
        let allow = format!(".allow_escapes(&[\"{kind}\"])");
        let texts = ["seed 0 leaves the simulation", &call, &allow];
        expect_panic(|| test(doing(action).allow_escapes(&["network"])), &texts);
        test(doing(action).allow_escapes(&[kind]));
    }
}

#[test]
fn message_has_the_place_of_the_call() {
    #[inline(never)]
    fn lease_is_over() -> bool {
        Instant::now().elapsed() > secs(1)
    }
    let line = format!("escapes.rs:{}\n", line!() - 2);
    let message = expect_panic(|| test(doing(lease_is_over)), &[]);
    // Without debug information only functions have names.
    assert!(
        message.contains(&line) || message.contains("::lease_is_over\n"),
        "{message}"
    );
}

#[test]
fn real_files_stay_as_they_are() {
    let folder = TempDir::new().unwrap();
    let (old, new) = (folder.path().join("old"), folder.path().join("new"));
    fs::write(&old, "mine").unwrap();
    let open = fs::File::options().append(true).open(&old).unwrap();
    let paths = (old.clone(), new);
    let change = move || {
        let (old, new) = &paths;
        [
            fs::write(old, "x"),
            fs::write(new, "x"),
            (&open).write_all(b"x"),
            open.set_len(0),
            fs::create_dir(new),
            fs::hard_link(old, new),
            fs::rename(old, new),
            fs::remove_file(old),
        ]
    };
    expect_panic(|| test(doing(change)), &["old\"), 1 time (stopped)"]);
    assert_eq!(fs::read_to_string(old).unwrap(), "mine");
    assert_eq!(fs::read_dir(&folder).unwrap().count(), 1);
}

#[test]
fn real_connection_is_not_made() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let sim = doing(move || TcpStream::connect(address));
    expect_panic(|| test(sim), &[&format!("connect({address})")]);
    listener.set_nonblocking(true).unwrap();
    assert_eq!(listener.accept().unwrap_err().kind(), ErrorKind::WouldBlock);
}

#[test]
fn escape_of_a_later_seed_is_found_in_a_test_and_in_a_sweep() {
    let rarely = || doing(|| (random::below(16) == 0).then(Instant::now));
    let texts = ["leaves the simulation", "replay: NETSPLIT_SEED="];
    let message = expect_panic(|| test(rarely().seeds(0..200)), &texts);
    assert!(!message.contains("seed 0 "), "{message}");
    expect_panic(|| with_clients(rarely()).sweep(200), &texts);
}

#[test]
fn what_correct_tests_do_is_no_escape() {
    let log = Arc::new(tempfile::tempfile().unwrap());
    let logger = tracing_subscriber::fmt().with_writer(log.clone()).finish();
    let logger = tracing::Dispatch::new(logger);
    let harmless = move || {
        let _logged = tracing::dispatcher::set_default(&logger);
        println!("a line");
        tracing::info!("a line with a timestamp");
        black_box(HashMap::from([(1, 2)]));
        black_box(vec![vec![1_u8; 60_000]; 200]);
        black_box(Backtrace::force_capture().to_string());
        black_box(thread::available_parallelism().is_ok());
        panic::catch_unwind(|| panic!("this is caught"))
    };
    test(doing(harmless));
    assert!(log.metadata().unwrap().len() > 0);
}
