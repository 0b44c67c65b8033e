//! When replicas are compared, and what cannot hide that they differ.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use netsplit_test::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use netsplit_test::net::TcpListener;
use netsplit_test::time::sleep;
use netsplit_test::{self as rt, Node, Sim, millis, secs};

use crate::convergence::replica::{Replica, ask};
use crate::convergence::{converging, get, put};

/// Updates are lost at 3.1 s, and the repair at 6 s brings them back.
pub(crate) fn lose_updates_before_a_silence(lasts: &str) {
    let settings = &format!("load = [{{ at = '3s', for = '{lasts}', rate = '0/s' }}]");
    let sim = converging(true).converges_within(secs(1)).seeds(0..2);
    let sim = sim.settings("workload.keys = 64").settings(settings);
    sim.test(async |sim| {
        sleep(millis(2500)).await;
        sim.partition("n1", ["n2", "n3"]);
        sleep(millis(600)).await;
        sim.drop_queue("n1", "outbox");
        sim.heal();
        sleep(secs(7)).await;
    });
}

#[test]
fn silence_that_is_shorter_than_the_bound_judges_nothing() {
    lose_updates_before_a_silence("1s");
}

/// A store that replicates a value only when a client reads it. The largest value wins.
async fn repair_on_read(node: Node) -> std::io::Result<()> {
    let values = Arc::new(Mutex::new(BTreeMap::<String, String>::new()));
    let listener = TcpListener::bind("0.0.0.0:8080").await?;
    loop {
        let (mut stream, mut line) = (BufReader::new(listener.accept().await?.0), String::new());
        stream.read_line(&mut line).await?;
        let words = Vec::from_iter(line.split_whitespace());
        let held = {
            let mut values = values.lock().expect("no holder panics");
            let held = values.entry(words[1].to_owned()).or_default();
            *held = held.as_str().max(words.get(2).unwrap_or(&"")).to_owned();
            held.clone()
        };
        for peer in node.peers(8080).into_iter().filter(|_| words[0] == "get") {
            let line = format!("put {} {held}", words[1]);
            rt::spawn(async move { ask(&peer, &line).await });
        }
        stream.write_all(format!("{held}\n").as_bytes()).await?;
    }
}

/// Clients only write, so only the reads that measure the time could repair a key before the comparison.
pub(crate) fn rely_on_reads() {
    let sim = Sim::new().servers(3, repair_on_read).kv_clients(get, put);
    let writes = "load = [{ at = '0s', for = '1s', mix = { put = 1 } }]";
    let sim = sim.converges_within(secs(2)).settings(writes).seeds(0..1);
    sim.test(async |_| sleep(millis(900)).await);
}

#[test]
fn bound_begins_when_every_server_answers() {
    let slow_start = async |node: Node| {
        sleep(secs(6)).await;
        let replica = Replica::start(node.number, node.peers(8080));
        rt::spawn(replica.clone().repair());
        replica.serve().await
    };
    let sim = Sim::new().servers(3, slow_start).kv_clients(get, put);
    sim.converges_within(secs(4)).seeds(0..4).test(async |sim| {
        sleep(secs(8)).await;
        sim.crash("n1").await;
    });
}

#[test]
fn packet_loss_pauses_while_the_bound_runs() {
    let sim = converging(true).converges_within(secs(4)).seeds(0..4);
    let sim = sim.settings("network.loss = 0.2");
    sim.test(async |_| sleep(secs(2)).await);
}
