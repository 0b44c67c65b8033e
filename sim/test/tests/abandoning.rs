//! Clients that give up their requests.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::rc::Rc;

use netsplit_test::io::{AsyncWriteExt, BufReader};
use netsplit_test::net::{TcpListener, TcpStream};
use netsplit_test::sync::mpsc::{self, UnboundedSender};
use netsplit_test::time::{sleep, timeout};
use netsplit_test::{self as rt, Node, Sim, millis, secs};
use tempfile::TempDir;

use crate::failures::expect;
use crate::values::{ask, get, line, put};

/// A server of a store in which the greatest value wins. It stores a write, and then queues it for its peer.
struct Replica {
    values: RefCell<BTreeMap<String, String>>,
    outbox: UnboundedSender<String>,
}

impl Replica {
    fn apply(&self, key: &str, value: &str) {
        let mut values = self.values.borrow_mut();
        let held = values.entry(key.to_owned()).or_default();
        *held = value.max(held).to_owned();
    }

    async fn handle(self: Rc<Self>, request: String) -> String {
        match Vec::from_iter(request.split(' '))[..] {
            [key, value] => {
                self.apply(key, value);
                // The time of a sync.
                sleep(millis(5)).await;
                let _ = self.outbox.send(format!("{request} copy"));
            }
            [key, value, _] => self.apply(key, value),
            _ => {}
        }
        let values = self.values.borrow();
        values.get(&request).cloned().unwrap_or_default()
    }

    /// Drops the handler when the client closes the connection, as hyper does. A handler in a task of its own goes on.
    async fn converse(self: Rc<Self>, stream: TcpStream, is_spawned: bool) -> io::Result<()> {
        let mut stream = BufReader::new(stream);
        let handler = self.handle(line(&mut stream).await?);
        let handled = async {
            match is_spawned {
                true => rt::spawn(handler).await.unwrap_or_default(),
                false => handler.await,
            }
        };
        let response = rt::select! {
            biased;
            response = handled => response,
            _ = line(&mut stream) => return Ok(()),
        };
        stream.write_all(format!("{response}\n").as_bytes()).await
    }
}

async fn serve(node: Node, is_spawned: bool) -> io::Result<()> {
    let (outbox, mut queue) = mpsc::unbounded_channel::<String>();
    let peer = format!("n{}", 3 - node.number);
    rt::spawn(async move {
        while let Some(copy) = queue.recv().await {
            while !matches!(timeout(secs(2), ask(&peer, &copy)).await, Ok(Ok(_))) {
                sleep(millis(50)).await;
            }
        }
    });
    let values = RefCell::default();
    let replica = Rc::new(Replica { values, outbox });
    let listener = TcpListener::bind("0.0.0.0:80").await?;
    loop {
        let (stream, _) = listener.accept().await?;
        rt::spawn(replica.clone().converse(stream, is_spawned));
    }
}

/// Two such servers. No other fault ends a connection of a client.
pub(crate) fn replicas(is_spawned: bool) -> Sim {
    Sim::new()
        .servers(2, move |node| serve(node, is_spawned))
        .kv_clients(get, put)
        .client_timeout(secs(30))
        .converges_within(secs(10))
        .settings("workload.keys = 100")
        .without_crashes()
        .without_faults(&["reset_streams", "stall_streams"])
}

#[test]
fn sweep_finds_a_write_whose_replication_is_cancelled() {
    let texts = ["replicas_agree", "abandon"];
    expect(&TempDir::new().unwrap(), "handler_is_dropped", "", &texts);
}

#[test]
fn handler_in_a_task_of_its_own_survives_its_client() {
    replicas(true).sweep(30);
}

#[test]
fn sweep_can_leave_the_fault_out() {
    replicas(false).without_faults(&["abandon"]).sweep(30);
}

#[test]
fn no_workload_convicts_a_server_of_what_its_clients_abandon() {
    let fault = "fault = [{ at = '0s', for = '1s', abandon = { on = 'clients', share = 1.0 } }]";
    for workload in [
        "bank",
        "long-fork",
        "rw-register",
        "queue",
        "kafka",
        "watch",
    ] {
        let sim = crate::workloads::servers(1, workload).settings(fault);
        sim.seeds(0..4).test(async |_| sleep(secs(1)).await);
    }
}
