//! The tests of docs/tutorial/convergence.md.

#[path = "replica.rs"]
#[expect(clippy::unwrap_used, reason = "it is the code of a tutorial")]
pub(crate) mod replica;

use netsplit_test::time::sleep;
use netsplit_test::{self as rt, Sim, millis, secs};

use self::replica::{Replica, ask};

pub(crate) async fn get(server: String, key: String) -> std::io::Result<Option<String>> {
    let value = ask(&format!("{server}:8080"), &format!("get {key}")).await?;
    Ok(Some(value).filter(|it| !it.is_empty()))
}

pub(crate) async fn put(server: String, key: String, value: String) -> std::io::Result<String> {
    ask(&format!("{server}:8080"), &format!("put {key} {value}")).await
}

pub(crate) fn cluster(repairs: bool) -> Sim {
    Sim::new().servers(3, move |node| async move {
        let replica = Replica::start(node.number, node.peers(8080));
        if repairs {
            rt::spawn(replica.clone().repair());
        }
        replica.serve().await
    })
}

pub(crate) fn converging(repairs: bool) -> Sim {
    cluster(repairs)
        .kv_clients(get, put)
        .converges_within(secs(10))
        .without_crashes()
}

#[test]
fn store_that_repairs_converges() {
    converging(true).sweep(40);
}

#[test]
fn store_converges_while_its_queues_lose_nothing() {
    converging(false).without_faults(&["drop_queue"]).sweep(40);
}

#[test]
fn queue_that_is_always_empty_is_no_test_of_its_loss() {
    let test = || {
        cluster(false).seeds(0..4).test(async |sim| {
            sim.drop_queue("n1", "outbox");
            sleep(secs(1)).await;
        })
    };
    crate::failures::expect_panic(test, &["the `drop_queue` that the test orders"]);
}

#[test]
fn dropped_queue_loses_what_waits_and_goes_on() {
    cluster(false).seeds(0..4).test(async |sim| {
        let write = async |key: &str| put("n1".into(), key.into(), "v".into()).await.unwrap();
        sim.partition("n1", ["n2", "n3"]);
        write("taken").await;
        write("waits").await;
        sim.drop_queue("n1", "outbox");
        sleep(millis(10)).await;
        write("later").await;
        sim.heal();
        sleep(secs(10)).await;
        for (key, has_arrived) in [("taken", true), ("waits", false), ("later", true)] {
            let found = get("n3".into(), key.into()).await.unwrap();
            assert_eq!(found.is_some(), has_arrived, "{key}");
        }
    });
}

#[test]
fn tutorial_has_the_code_that_is_tested() {
    let page = include_str!("../../../docs/tutorial/convergence.md");
    let words = |code: &str| {
        code.replace("pub(crate)", "pub")
            .replace(|it: char| it.is_whitespace() || it == ',', "")
    };
    let (store, repair) = include_str!("replica.rs")
        .rsplit_once("impl Replica")
        .unwrap();
    assert!(
        words(page).contains(&words(&store.replace("super::", "crate::")))
            && words(page).contains(&words(repair))
    );
}
