use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use super::rt::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Error, Result};
use super::rt::net::{TcpListener, TcpStream};
use super::rt::{self, queue, time};

/// A value wins over one with a lower version: a counter, and the number of its first server.
type Versioned = (u64, u32, String);

pub(crate) struct Replica {
    number: u32,
    values: Mutex<BTreeMap<String, Versioned>>,
    outboxes: Vec<queue::UnboundedSender<String>>,
}

/// Sends a line to a server, and returns its answer.
pub(crate) async fn ask(address: &str, line: &str) -> Result<String> {
    let mut stream = BufReader::new(TcpStream::connect(address).await?);
    stream.write_all(format!("{line}\n").as_bytes()).await?;
    let mut answer = String::new();
    stream.read_line(&mut answer).await?;
    let whole = answer.strip_suffix('\n').ok_or(Error::other("cut off"));
    Ok(whole?.to_owned())
}

/// Sends each update to a peer, again and again until it has arrived.
async fn forward(peer: String, mut outbox: queue::UnboundedReceiver<String>) {
    while let Some(line) = outbox.recv().await {
        let limit = Duration::from_millis(900);
        while !matches!(time::timeout(limit, ask(&peer, &line)).await, Ok(Ok(_))) {
            time::sleep(Duration::from_millis(90)).await;
        }
    }
}

impl Replica {
    pub(crate) fn start(number: u32, peers: Vec<String>) -> Arc<Replica> {
        let outbox = |peer| {
            let (sender, receiver) = queue::unbounded_channel("outbox");
            rt::spawn(forward(peer, receiver));
            sender
        };
        let (values, outboxes) = (Mutex::default(), peers.into_iter().map(outbox).collect());
        let replica = Arc::new(Replica {
            number,
            values,
            outboxes,
        });
        let shown = replica.clone();
        rt::show("values", move || shown.values.lock().unwrap().clone());
        replica
    }

    fn publish(&self, key: &str, (count, origin, value): &Versioned) {
        for outbox in &self.outboxes {
            let _ = outbox.send(format!("sync {key} {value} {count} {origin}"));
        }
    }

    fn answer(&self, line: &str) -> Option<String> {
        let (words, mut values) = (Vec::from_iter(line.split(' ')), self.values.lock().ok()?);
        let held = values.entry(words.get(1)?.to_string()).or_default();
        match words[..] {
            ["put", key, value] => {
                *held = (held.0 + 1, self.number, value.to_owned());
                self.publish(key, held);
            }
            ["sync", _, value, count, origin] => {
                let sent = (count.parse().ok()?, origin.parse().ok()?, value.to_owned());
                *held = sent.max(held.clone());
            }
            _ => {}
        }
        Some(format!("{}\n", held.2))
    }

    pub(crate) async fn serve(self: Arc<Self>) -> Result<()> {
        let listener = TcpListener::bind("0.0.0.0:8080").await?;
        loop {
            let (replica, (stream, _)) = (self.clone(), listener.accept().await?);
            rt::spawn(async move {
                let (mut stream, mut line) = (BufReader::new(stream), String::new());
                stream.read_line(&mut line).await.ok()?;
                let answer = replica.answer(line.strip_suffix('\n')?)?;
                stream.write_all(answer.as_bytes()).await.ok()
            });
        }
    }
}

impl Replica {
    /// Sends all values again, now and then. So an update that was lost arrives in the end.
    pub(crate) async fn repair(self: Arc<Self>) {
        loop {
            time::sleep(Duration::from_secs(3)).await;
            for (key, held) in self.values.lock().unwrap().iter() {
                self.publish(key, held);
            }
        }
    }
}
