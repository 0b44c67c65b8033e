//! Tests that fail, as their user sees them. They are ignored here, and run in a process and a folder of their own.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicU64, Ordering};
use std::{env, fs};

use netsplit_test::time::sleep;
use netsplit_test::{Sim, net, secs};
use tempfile::TempDir;

use crate::store;
use crate::tutorial::{cluster, with_clients};

mod failing {
    use super::*;

    #[test]
    #[ignore = "fails"]
    fn script() {
        cluster(false).test(async |sim| {
            store::put("n1:8080", "k", "v").await.unwrap();
            sim.power_loss("all").await;
            assert!(
                store::get("n1:8080", "k").await.unwrap().is_some(),
                "k is lost"
            );
        });
    }

    #[test]
    #[ignore = "fails"]
    fn sweep() {
        with_clients(cluster(false)).sweep(200);
    }

    #[test]
    #[ignore = "fails"]
    fn clients_beside_a_script() {
        with_clients(cluster(true)).test(async |sim| {
            sleep(secs(1)).await;
            sim.wipe("all").await;
        });
    }

    #[test]
    #[ignore = "fails"]
    fn term_is_forgotten() {
        crate::claims::reporting(|node, life| node.never_less("term", "", 9 - life));
    }

    #[test]
    #[ignore = "fails"]
    fn servers_end_apart() {
        let server = async |node: netsplit_test::Node| {
            node.agree("name", "", &node.name);
            std::future::pending::<()>().await;
        };
        let get = async |_, _| std::io::Result::Ok(None::<String>);
        let put = async |_, _, _| std::io::Result::Ok(());
        Sim::new().servers(2, server).kv_clients(get, put).sweep(1);
    }

    #[test]
    #[ignore = "fails"]
    fn lost_update() {
        let is_fixed = env::var_os("IS_FIXED").is_some();
        crate::convergence::converging(is_fixed).sweep(40);
    }

    #[test]
    #[ignore = "fails"]
    fn repair_comes_too_late() {
        // The last loss comes right after a repair, and the next repair two seconds after the bound.
        let sim = crate::convergence::converging(true).converges_within(secs(1));
        sim.settings("workload.keys = 64")
            .seeds(0..2)
            .test(async |sim| {
                sim.partition("n1", ["n2", "n3"]);
                sleep(secs(3)).await;
                sim.drop_queue("n1", "outbox");
                sleep(netsplit_test::millis(10)).await;
            });
    }

    #[test]
    #[ignore = "fails"]
    fn crash_loses_writes() {
        crate::last_write_wins::lose_writes_in_a_crash();
    }

    #[test]
    #[ignore = "fails"]
    fn deletes_are_ignored() {
        crate::last_write_wins::ignore_deletes();
    }

    #[test]
    #[ignore = "fails"]
    fn silence_shows_what_a_repair_hides() {
        crate::comparisons::lose_updates_before_a_silence("2500ms");
    }

    #[test]
    #[ignore = "fails"]
    fn only_reads_repair() {
        crate::comparisons::rely_on_reads();
    }

    #[test]
    #[ignore = "fails"]
    fn sets_stay_apart() {
        crate::reports::sets(2)
            .settings("workload.keys = 1")
            .without_crashes()
            .sweep(8);
    }

    #[test]
    #[ignore = "fails"]
    fn keys_fork() {
        crate::workloads::servers(2, "long-fork")
            .without_crashes()
            .sweep(16);
    }

    #[test]
    #[ignore = "fails"]
    fn logs_stay_apart() {
        crate::workloads::servers(2, "kafka")
            .without_crashes()
            .sweep(16);
    }

    #[test]
    #[ignore = "fails"]
    fn revisions_differ() {
        crate::workloads::servers(2, "watch")
            .without_crashes()
            .sweep(16);
    }

    #[test]
    #[ignore = "fails"]
    fn bank_is_in_memory() {
        crate::workloads::servers(1, "bank").sweep(16);
    }

    #[test]
    #[ignore = "fails"]
    fn queue_is_in_memory() {
        crate::workloads::servers(1, "queue").sweep(16);
    }

    #[test]
    #[ignore = "fails"]
    fn lock_is_given_to_all() {
        crate::workloads::servers(1, "lock")
            .without_crashes()
            .sweep(16);
    }

    #[test]
    #[ignore = "fails"]
    fn handler_is_dropped() {
        crate::abandoning::replicas(false).sweep(30);
    }

    #[test]
    #[ignore = "fails"]
    fn value_is_cut() {
        crate::values::run(crate::values::store(|value| value.truncate(100)));
    }

    #[test]
    #[ignore = "fails"]
    fn value_is_changed() {
        let store = crate::values::store(|value| value.replace_range(100..101, "y"));
        crate::values::run(store.guarantees(&["durable"]));
    }

    #[test]
    #[ignore = "fails"]
    fn unknown_node() {
        cluster(true).test(async |sim| drop(sim.kill("n4")));
    }

    #[test]
    #[ignore = "fails"]
    fn members_never_die() {
        crate::clusters::members(secs(1000)).sweep(40);
    }

    #[test]
    #[ignore = "fails"]
    fn endless() {
        cluster(true).test(async |_| std::future::pending::<()>().await);
    }

    #[test]
    #[ignore = "fails"]
    fn server_that_cannot_start() {
        let sim = Sim::new().servers(1, |_| net::TcpListener::bind("10.0.0.9:80"));
        sim.test(async |sim| {
            sim.eventually(secs(1), || store::put("n1:80", "k", "v"))
                .await
        });
    }

    #[test]
    #[ignore = "fails"]
    fn servers_have_exited() {
        let sim = Sim::new().servers(3, |_| net::TcpListener::bind("10.0.0.9:80"));
        sim.test(async |sim| {
            sim.partition("n1", ["n2", "n3"]);
            assert!(store::put("n1:80", "k", "v").await.is_err());
        });
    }

    #[test]
    #[ignore = "fails"]
    fn state_outside_the_run() {
        static RUNS: AtomicU64 = AtomicU64::new(1);
        cluster(true).test(async |_| sleep(secs(RUNS.fetch_add(1, Ordering::Relaxed))).await);
    }
}

/// Runs a failing test in a folder, checks that it prints these texts, and returns all that it prints.
#[track_caller]
pub(crate) fn expect(folder: &TempDir, name: &str, seed: &str, texts: &[&str]) -> String {
    let mut command = Command::new(env::current_exe().expect("this program has a path"));
    command.args([
        "--ignored",
        "--exact",
        &format!("failures::failing::{name}"),
    ]);
    command
        .env("NETSPLIT_SEED", seed)
        .env("RUST_BACKTRACE", "0");
    let output = command.current_dir(folder).output().expect("it starts");
    let printed = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(printed.contains("1 failed"), "{printed}");
    for text in texts {
        assert!(printed.contains(text), "expected `{text}` in\n{printed}");
    }
    printed
}

/// Checks that a test which saves no failure panics with these texts, and returns its message.
#[track_caller]
pub(crate) fn expect_panic(test: impl FnOnce(), texts: &[&str]) -> String {
    let panic = catch_unwind(AssertUnwindSafe(test)).expect_err("the test fails");
    let message = *panic.downcast::<String>().expect("it has a message");
    for text in texts {
        assert!(message.contains(text), "expected `{text}` in\n{message}");
    }
    message
}

/// The word behind a label.
fn after<'a>(printed: &'a str, label: &str) -> &'a str {
    let rest = printed.split_once(label).expect("the label is printed").1;
    rest.split_whitespace().next().expect("a word follows")
}

#[test]
fn reports_that_break_their_rules_fail() {
    let folder = TempDir::new().unwrap();
    expect(
        &folder,
        "term_is_forgotten",
        "",
        &[
            "never_less at",
            "reports 7 for `term`, and it had reported 8",
        ],
    );
    expect(
        &folder,
        "servers_end_apart",
        "",
        &["agree at", "`name` ends as n1 at n1, n2 at n2"],
    );
}

#[test]
fn failure_names_a_command_that_repeats_it_and_runs_first_next_time() {
    let folder = TempDir::new().unwrap();
    let texts = [
        "k is lost",
        "power loss",
        "cargo test failures::failing::script",
    ];
    let printed = expect(&folder, "script", "", &texts);
    let seed = after(&printed, "replay: NETSPLIT_SEED=");
    let page = fs::read_to_string(after(&printed, "page:")).unwrap();
    assert!(page.contains("k is lost") && page.contains("cargo test failures::failing::script"));
    assert!(!page.contains("netsplit-test replay"));
    assert!(
        fs::read_to_string(after(&printed, "trace:"))
            .unwrap()
            .contains("FAULT")
    );
    expect(
        &folder,
        "script",
        seed,
        &[&format!("seed {seed} fails"), "k is lost"],
    );
    expect(
        &folder,
        "script",
        "",
        &[&format!("seed_{seed}.toml still fails")],
    );
    expect(&folder, "script", "seven", &["write a seed such as 7"]);
}

#[test]
fn failure_of_a_sweep_is_shrunk_and_kept() {
    let folder = TempDir::new().unwrap();
    let printed = expect(&folder, "sweep", "", &["shrunk from", "linearizable"]);
    let file = Path::new(after(&printed, "saved:"));
    let saved = fs::read_to_string(file).unwrap();
    assert!(
        saved.contains("clients = 1\n") && saved.contains("keys = 1\n"),
        "{saved}"
    );
    assert!(!saved.contains("plan ="), "{saved}");
    expect(&folder, "sweep", "", &["still fails", "linearizable"]);
    fs::write(file, saved.replace("duration", "duratoin")).unwrap();
    expect(
        &folder,
        "sweep",
        "",
        &["duratoin", "correct it, or delete it"],
    );
}

#[test]
fn other_failures_are_explained() {
    for (name, texts) in [
        ("clients_beside_a_script", &["wipe", "linearizable"][..]),
        ("members_never_die", &["dead_detected", "shrunk from"]),
        ("crash_loses_writes", &["lost write: ", "`durable_writes`"]),
        (
            "deletes_are_ignored",
            &["last_write_wins at ", "acknowledged a delete"],
        ),
        ("repair_comes_too_late", &["replicas_agree at "]),
        (
            "silence_shows_what_a_repair_hides",
            &["replicas_agree at 4."],
        ),
        (
            "only_reads_repair",
            &["replicas_agree at 3.0", "the replicas differ"],
        ),
        ("sets_stay_apart", &["g-set at", "final read"]),
        ("keys_fork", &["long-fork: expected", "shrunk from"]),
        ("logs_stay_apart", &["kafka at "]),
        ("revisions_differ", &["watch at "]),
        ("bank_is_in_memory", &["incomplete-final-read: expected"]),
        ("queue_is_in_memory", &["lost: expected"]),
        ("lock_is_given_to_all", &["two-holders"]),
        ("unknown_node", &["n4", "failures.rs"]),
        ("endless", &["has not ended within 600s"]),
        (
            "server_that_cannot_start",
            &["ends with the error", "no attempt of `eventually`"],
        ),
        (
            "servers_have_exited",
            &["no server runs", "ends with the error"],
        ),
        (
            "state_outside_the_run",
            &["two runs of seed 0 differ", "`static`"],
        ),
    ] {
        expect(&TempDir::new().unwrap(), name, "", texts);
    }
}

#[test]
fn lost_queue_breaks_convergence_and_the_twin_guards_against_it() {
    let folder = TempDir::new().unwrap();
    let texts = [
        "replicas_agree",
        "of the queue `outbox`",
        "NETSPLIT=\"replay --why\" cargo test",
    ];
    let printed = expect(&folder, "lost_update", "", &texts);
    let twin = fs::read_to_string(after(&printed, "twin:")).unwrap();
    assert!(
        twin.contains("seeds violated `replicas_agree`") && !twin.contains("options"),
        "{twin}"
    );
    fs::remove_file(after(&printed, "saved:")).unwrap();
    expect(&folder, "lost_update", "", &[".wide.toml still fails"]);
}
