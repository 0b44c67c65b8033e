//! A grow-only set whose servers gossip over UDP, under the ready workload for sets and a checker of its own.
//!
//! ```text
//! cargo run --example gossip_set                       # its scenarios
//! cargo run --example gossip_set -- sweep gossip_set
//! ```

use std::collections::BTreeSet;
use std::io;
use std::process::ExitCode;
use std::time::Duration;

use netsplit::kv::Value;
use netsplit::{ClientHistory, CustomGuarantee, Guarantee, Judgement, Operation, Span};
use netsplit_async::net::UdpSocket;
use netsplit_async::time::{interval, timeout};
use netsplit_async::{Async, Node, Operations, Service, select};
use netsplit_sim::Source;
use netsplit_sim::workloads::set::{self, Request, Response};
use serde::{Deserialize, Serialize};

const PORT: u16 = 7000;

struct GossipSet;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Options {
    /// Injected bug: a server sends each element to its peers only once.
    sends_once: bool,
}

impl Service for GossipSet {
    const NAME: &'static str = "gossip_set";
    const ABOUT: &'static str = "a grow-only set in memory; eventually consistent";
    const EXCLUDED_FAULTS: &'static [&'static str] = netsplit::generator::CRASHES;
    const FINAL_READS_DELAY: Option<Span> = Some(Span::secs(10));

    const OPERATIONS: &'static [Operation<Async<Self>>] = &set::operations();
    type Request = set::Request;
    type Response = set::Response;

    fn custom_guarantees(_: &Options) -> Vec<CustomGuarantee<Async<Self>>> {
        vec![set::guarantee(), sorted_reads()]
    }

    type Options = Options;

    fn guarantees(_: &Options) -> Vec<Guarantee<Async<Self>>> {
        Vec::new()
    }

    async fn server(node: Node<Options>) {
        // A process that fails is started again.
        let _ = serve(node).await;
    }

    async fn client(node: Node<Options>, mut operations: Operations<Self>) {
        while let Some(operation) = operations.next().await {
            let any = &node.servers[operation.id() as usize % node.servers.len()];
            let only = operation.request.server();
            let server = only.map_or_else(|| any.clone(), |it| it.to_string());
            let response = ask(&server, operation.id(), operation.request);
            match timeout(Duration::from_secs(1), response).await {
                Ok(Ok(response)) => operation.ok(response),
                _ => operation.unknown(),
            }
        }
    }
}

fn sorted_reads() -> CustomGuarantee<Async<GossipSet>> {
    let check = |history: &ClientHistory<'_, Async<GossipSet>>| {
        let mut judged = 0;
        for operation in &history.operations {
            if let Some(Response::Elements(elements)) = operation.response() {
                judged += 1;
                if !elements.is_sorted() {
                    return Judgement::violated(judged, "a read is not sorted", [operation.id]);
                }
            }
        }
        Judgement::holds(judged)
    };
    CustomGuarantee::new("sorted_reads", "a read lists the elements in order", check)
}

/// A datagram is a word, and numbers: `add ID KEY ELEMENT`, `read ID KEY`, `ok ID ELEMENT..`, `gossip KEY ELEMENT KEY ELEMENT..`.
fn encode(word: &str, numbers: impl IntoIterator<Item = u64>) -> Vec<u8> {
    let numbers = numbers.into_iter();
    let text = numbers.fold(word.to_owned(), |text, it| text + " " + &it.to_string());
    text.into_bytes()
}

fn decode(bytes: &[u8]) -> (&str, Vec<u64>) {
    let mut words = str::from_utf8(bytes).unwrap_or_default().split(' ');
    let word = words.next().unwrap_or_default();
    (word, words.filter_map(|it| it.parse().ok()).collect())
}

async fn serve(node: Node<Options>) -> io::Result<()> {
    let socket = UdpSocket::bind(("0.0.0.0", PORT)).await?;
    let (mut elements, mut sent) = (BTreeSet::<[u64; 2]>::new(), BTreeSet::new());
    let (mut ticks, mut buffer) = (interval(Duration::from_millis(500)), vec![0; 1 << 16]);
    loop {
        select! {
            _ = ticks.tick() => {
                let news = Vec::from_iter(elements.difference(&sent).copied());
                for (chunk, peer) in news.chunks(500).flat_map(|it| node.peers().map(move |peer| (it, peer))) {
                    socket.send_to(&encode("gossip", chunk.concat()), (peer, PORT)).await?;
                }
                if node.options.sends_once {
                    sent.extend(news);
                }
            }
            received = socket.recv_from(&mut buffer) => {
                let (length, from) = received?;
                let (word, numbers) = decode(&buffer[..length]);
                match (word, &numbers[..]) {
                    ("add", &[id, key, element]) => {
                        elements.insert([key, element]);
                        socket.send_to(&encode("ok", [id]), from).await?;
                    }
                    ("read", &[id, key]) => {
                        let found = elements.range([key, 0]..=[key, u64::MAX]).map(|it| it[1]);
                        socket.send_to(&encode("ok", [id].into_iter().chain(found)), from).await?;
                    }
                    _ => elements.extend(numbers.as_chunks::<2>().0),
                }
            }
        }
    }
}

async fn ask(server: &str, id: u32, request: Request) -> io::Result<Response> {
    let socket = UdpSocket::bind(("0.0.0.0", 0)).await?;
    let (id, key) = (u64::from(id), u64::from(request.key().0));
    let datagram = match request {
        Request::Add(_, element) => encode("add", [id, key, element.name]),
        Request::Read(_) | Request::ReadAt(..) => encode("read", [id, key]),
    };
    socket.send_to(&datagram, (server, PORT)).await?;
    let mut buffer = vec![0; 1 << 16];
    loop {
        let (length, _) = socket.recv_from(&mut buffer).await?;
        let (_, numbers) = decode(&buffer[..length]);
        if let Some(names) = numbers.strip_prefix(&[id]) {
            let elements = names.iter().map(|&name| Value { name, bytes: 0 });
            return Ok(match request {
                Request::Add(..) => Response::Added,
                _ => Response::Elements(elements.collect()),
            });
        }
    }
}

fn scenarios() -> [Source; 2] {
    let partition = "mode = 'gossip_set'\nnodes = 3\nseeds = '0..8'\nduration = '4s'\n\
        workload = { clients = 3, rate = '50/s', keys = 2, mix = { read = 1, add = 2 } }\n\
        fault = [{ at = '1s', for = '2s', partition = ['n1', 'others'] }]\n";
    let bug = "options = { sends_once = true }\nexpect = { violated = 'eventual_set' }\n";
    [
        Source::new("partition.toml", partition),
        Source::new("sends_once.toml", [partition, bug].concat()),
    ]
}

fn main() -> ExitCode {
    netsplit_sim::main(&[&Async::new(GossipSet)], &scenarios())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scenarios_end_as_expected() {
        for scenario in scenarios() {
            netsplit_sim::assert_scenario(&[&Async::new(GossipSet)], &scenario);
        }
    }
}
