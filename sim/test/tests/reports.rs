//! Roles, events, queues and other workloads than keys with values.

use std::collections::BTreeSet;

use netsplit_test::io::{AsyncReadExt, AsyncWriteExt, Result};
use netsplit_test::net::{TcpListener, TcpStream};
use netsplit_test::time::sleep;
use netsplit_test::{Answer, Node, Sim, event, millis, queue, role, secs};

use crate::failures::expect_panic;

/// Answers each number with all that it was sent before, or with a new id. The last server leads.
async fn serve(node: Node) -> Result<()> {
    role(if node.number == 3 { "leader" } else { "backup" });
    let (listener, mut numbers) = (TcpListener::bind("0.0.0.0:80").await?, BTreeSet::new());
    loop {
        let mut stream = listener.accept().await?.0;
        if let Ok(Ok(number)) = netsplit_test::time::timeout(millis(200), stream.read_u64()).await {
            numbers.insert(number);
            event("is asked");
            let _ = stream
                .write_all(format!("{numbers:?}").trim_matches(['{', '}']).as_bytes())
                .await;
        }
    }
}

async fn ask(server: &str, number: u64) -> Result<Vec<u64>> {
    let (mut stream, mut text) = (TcpStream::connect((server, 80)).await?, String::new());
    stream.write_u64(number).await?;
    stream.read_to_string(&mut text).await?;
    let numbers = Vec::from_iter(text.split(", ").flat_map(str::parse));
    (!numbers.is_empty())
        .then_some(numbers)
        .ok_or(std::io::ErrorKind::UnexpectedEof.into())
}

/// Servers that do not replicate their sets.
pub(crate) fn sets(servers: u32) -> Sim {
    const READ: u64 = u64::MAX;
    Sim::new()
        .servers(servers, serve)
        .workload("g-set", async |server, op| {
            let mut all = ask(&server, if op.f == "add" { op.value() } else { READ }).await?;
            all.retain(|it| *it != READ);
            Result::Ok(Answer::done(all))
        })
}

#[test]
fn fault_hits_a_role() {
    Sim::new().servers(3, serve).seeds(0..4).test(async |sim| {
        sim.kill("leader");
        assert!(ask("n3", 1).await.is_err());
        assert!(ask("n1", 1).await.is_ok() && ask("n2", 1).await.is_ok());
    });
}

#[test]
fn fault_waits_for_an_event() {
    let fault = "fault = [{ at = '0s', after = 'is asked', for = '10s', crash = 'that_node' }]";
    let sim = Sim::new()
        .servers(3, serve)
        .events(&["is asked"])
        .settings(fault);
    sim.seeds(0..4).test(async |_| {
        sleep(secs(1)).await;
        let _ = ask("n2", 1).await;
        sleep(secs(1)).await;
        assert!(ask("n2", 1).await.is_err() && ask("n1", 1).await.is_ok());
    });
}

#[test]
fn sweep_judges_a_workload_of_the_list() {
    let one_set = "workload.keys = 1";
    let sound_streams = ["reset_streams"];
    sets(1)
        .settings(one_set)
        .without_crashes()
        .without_faults(&sound_streams)
        .sweep(8);
}

#[test]
fn choices_without_an_effect_are_refused() {
    let kv = || crate::convergence::converging(true);
    let other = |name| {
        Sim::new()
            .servers(1, serve)
            .workload(name, async |_, _| Result::Ok(Answer::failed()))
    };
    expect_panic(
        || kv().guarantees(&["eventual"]).sweep(1),
        &["no_phantom_reads"],
    );
    expect_panic(|| other("gset").sweep(1), &["did you mean `g-set`"]);
    expect_panic(
        || sets(1).guarantees(&["durable"]).sweep(1),
        &["has its own"],
    );
    expect_panic(
        || other("list-append").converges_within(secs(1)).sweep(1),
        &["no effect"],
    );
    expect_panic(
        || {
            Sim::new()
                .servers(1, serve)
                .converges_within(secs(1))
                .test(async |_| ())
        },
        &["need clients"],
    );
}

#[test]
fn share_of_a_queue_is_its_newest_items() {
    let server = async |_| {
        let (sender, mut receiver) = queue::channel("numbers", 4);
        (1..=4).for_each(|it| sender.try_send(it).unwrap());
        assert!(sender.try_send(5).is_err());
        let mut stream = TcpListener::bind("0.0.0.0:80").await?.accept().await?.0;
        let (waiting, mut items) = (receiver.len(), Vec::new());
        assert_eq!(receiver.recv_many(&mut items, 9).await, waiting);
        sender.send(6).await.unwrap();
        items.extend(receiver.recv().await);
        stream.write_all(&items).await?;
        drop(stream);
        std::future::pending::<Result<()>>().await
    };
    Sim::new().servers(1, server).seeds(0..2).test(async |sim| {
        sim.inject("drop_queue = { on = 'n1', queue = 'numbers', share = 0.5 }");
        sleep(millis(10)).await;
        let mut items = Vec::new();
        TcpStream::connect("n1:80")
            .await?
            .read_to_end(&mut items)
            .await?;
        assert_eq!(items, [1, 2, 6]);
        Result::Ok(())
    });
}

#[test]
fn directory_of_a_node_is_none_of_the_machine() {
    let (sender, receiver) = std::sync::mpsc::channel();
    let server = move |node: Node| {
        sender.send(node.dir()).unwrap();
        async move {
            netsplit_test::fs::write(node.dir().join("file"), "text")
                .await
                .unwrap();
            std::future::pending::<()>().await;
        }
    };
    Sim::new().servers(1, server).seeds(0..1).test(async |_| ());
    assert!(!receiver.recv().unwrap().exists());
}
