//! No setting is dropped, and a pass has tested something.

use netsplit_test::time::sleep;
use netsplit_test::{Sim, millis, secs};

use crate::failures::expect_panic;
use crate::store;
use crate::tutorial::{cluster, with_clients};

fn test(sim: Sim) {
    sim.seeds(0..2).test(async |_| sleep(secs(1)).await);
}

fn sweep(sim: Sim) {
    with_clients(sim).sweep(2);
}

#[test]
fn key_that_is_unknown_or_has_no_effect_is_refused() {
    for (keys, text) in [
        ("netwrok.loss = 0.1", "netwrok"),
        ("network.latnecy = '1ms'", "latnecy"),
        ("options.window = 1", "only `binaries` have options"),
        ("seeds = '5..9'", "call `seeds`"),
        ("mode = 'raft'", "cannot set `mode`"),
        ("expect.violated = 'durable'", "should_panic"),
    ] {
        expect_panic(|| test(cluster(true).settings(keys)), &[text]);
        expect_panic(|| sweep(cluster(true).settings(keys)), &[text]);
    }
    for (keys, text) in [
        ("duration = '10ms'", "`time_limit`"),
        ("workload.keys = 1", "needs `kv_clients`"),
        ("expect.rate = '9/s'", "needs a `sweep`"),
        (
            "fault = [{ at = '9s', for = '1s', pause = 'n1' }]",
            "struck 0 of 1 time: the fault phase ended before it was due",
        ),
    ] {
        expect_panic(|| test(cluster(true).settings(keys)), &[text]);
    }
}

#[test]
fn call_that_is_wrong_or_has_no_effect_is_refused() {
    let sim = || cluster(true);
    expect_panic(|| sweep(sim().time_limit(secs(1))), &["`time_limit`"]);
    expect_panic(|| test(sim().client_timeout(secs(1))), &["`kv_clients`"]);
    expect_panic(|| test(sim().without_faults(&["ful"])), &["no fault `ful`"]);
    expect_panic(|| test(sim().allow_escapes(&["fs"])), &["no kind `fs`"]);
    expect_panic(|| sweep(sim().seeds(7..7)), &["nothing is tested"]);
    expect_panic(|| with_clients(sim()).sweep(0), &["nothing is tested"]);
}

#[test]
fn generated_faults_fit_into_a_short_duration() {
    with_clients(cluster(true).settings("duration = '1s'")).sweep(32);
}

#[test]
fn sweep_runs_its_seeds_and_needs_evidence() {
    // The servers listen only when the fault phase is over.
    let slow = || {
        Sim::new().servers(1, async |node| {
            sleep(secs(9)).await;
            store::run(node.peers(8080), node.dir(), true).await
        })
    };
    let short = || slow().settings("duration = '8900ms'");
    let nothing = "no operation succeeds in the fault phase";
    expect_panic(
        || sweep(short().seeds(70..73)),
        &["seeds 70..73 prove nothing", nothing],
    );
    expect_panic(
        || sweep(short().seeds(70..71)),
        &["seeds 70..72 prove nothing"],
    );
    expect_panic(|| test(with_clients(slow())), &[nothing]);
}

#[test]
fn sweep_of_members_that_keep_exiting_proves_nothing() {
    let sim = Sim::new().servers(2, async |_| {}).membership(secs(2));
    expect_panic(|| sim.sweep(2), &["`views_converge` judged no view"]);
}

#[test]
fn servers_that_a_fault_has_ended_fail_no_test() {
    cluster(true).seeds(0..2).test(async |sim| {
        sim.kill("all");
        sleep(millis(1)).await;
        assert!(store::get("n1:8080", "k").await.is_err());
    });
}

#[cfg(all(feature = "binaries", target_os = "linux", target_arch = "x86_64"))]
#[test]
fn binaries_get_their_own_arguments_and_variables() {
    use std::io;

    use netsplit_test::io::AsyncReadExt;
    use netsplit_test::net::TcpStream;

    const WORD: &str = "it's \"{{ one }}\" $word\\";
    // Each server is this test once more.
    if let Some(word) = std::env::args().find(|it| it.starts_with("it's")) {
        let answer = format!("{word} {:?}", std::env::var_os("JOIN"));
        for stream in std::net::TcpListener::bind("0.0.0.0:80")
            .unwrap()
            .incoming()
        {
            let _ = stream.and_then(|mut it| io::Write::write_all(&mut it, answer.as_bytes()));
        }
    }
    let sim = Sim::new().binaries(3, |node| {
        let mut command = std::process::Command::new(std::env::current_exe().unwrap());
        command.args(["binaries_get_their_own", WORD]);
        command.envs([None, Some(("JOIN", "")), Some(("JOIN", "n1"))][node.number as usize - 1]);
        command
    });
    sim.seeds(0..1).test(async |_| {
        for (server, value) in [("n1", None), ("n2", Some("")), ("n3", Some("n1"))] {
            let (mut stream, mut answer) = (TcpStream::connect((server, 80)).await?, String::new());
            stream.read_to_string(&mut answer).await?;
            assert_eq!(answer, format!("{WORD} {value:?}"));
        }
        io::Result::Ok(())
    });
}
