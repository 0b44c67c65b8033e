//! A broadcast library, whose operations are calls inside its servers. Peers exchange what they know with hubs, which they find by
//! host name.
//!
//! ```text
//! cargo run --example broadcast                        # its scenarios
//! cargo run --example broadcast -- sweep broadcast
//! ```

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::io;
use std::process::ExitCode;
use std::rc::Rc;

use netsplit::kv::Value;
use netsplit::{CustomGuarantee, GeneratorConfig, Operation, Site, Span};
use netsplit_async::net::{UdpSocket, lookup_host};
use netsplit_async::time::{Duration, interval};
use netsplit_async::{Async, Class, Node, Service, select, server_operations};
use netsplit_sim::Source;
use netsplit_sim::workloads::set::{self, Request, Response};

/// The library: messages by topic, which every server gets in the end.
#[derive(Clone, Default)]
struct Handle(Rc<RefCell<BTreeSet<(u32, u64)>>>);

impl Handle {
    fn broadcast(&self, topic: u32, message: u64) {
        self.0.borrow_mut().insert((topic, message));
    }

    fn received(&self, topic: u32) -> Vec<u64> {
        let all = self.0.borrow();
        let of_topic = all.range((topic, 0)..=(topic, u64::MAX));
        of_topic.map(|it| it.1).collect()
    }

    /// A peer sends all that it has to every hub each second, and a hub answers with all that it has.
    async fn run(&self, is_hub: bool) -> io::Result<()> {
        let socket = UdpSocket::bind("0.0.0.0:7000").await?;
        let (mut ticks, mut buffer) = (interval(Duration::from_secs(1)), vec![0; 1 << 16]);
        loop {
            select! {
                _ = ticks.tick(), if !is_hub => {
                    for hub in lookup_host("hubs:7000").await? {
                        socket.send_to(&self.encode(), hub).await?;
                    }
                }
                received = socket.recv_from(&mut buffer) => {
                    let (length, from) = received?;
                    self.merge(&buffer[..length]);
                    if is_hub {
                        socket.send_to(&self.encode(), from).await?;
                    }
                }
            }
        }
    }

    fn encode(&self) -> Vec<u8> {
        let all = self.0.borrow();
        let words = all.iter().map(|(topic, it)| format!("{topic}:{it} "));
        String::from_iter(words).into_bytes()
    }

    fn merge(&self, bytes: &[u8]) {
        let words = str::from_utf8(bytes).unwrap_or_default().split(' ');
        let pairs = words.filter_map(|it| it.split_once(':'));
        let pairs =
            pairs.filter_map(|(topic, it)| topic.parse::<u32>().ok().zip(it.parse::<u64>().ok()));
        self.0.borrow_mut().extend(pairs);
    }
}

struct Broadcast;

impl Service for Broadcast {
    const NAME: &'static str = "broadcast";
    const ABOUT: &'static str = "broadcast through hubs, in memory; eventually consistent";
    const EXCLUDED_FAULTS: &'static [&'static str] = netsplit::generator::CRASHES;
    const UNAFFECTED_BY: &'static [&'static str] = &[
        "slow_disk",
        "stall_disk",
        "fail_writes",
        "disk_full",
        "failed_fsync",
        "reset_streams",
        "stall_streams",
    ];
    const FINAL_READS_DELAY: Option<Span> = Some(Span::secs(5));
    // All messages have to fit into one datagram.
    const GENERATOR: GeneratorConfig = GeneratorConfig {
        rate: 5..=30,
        ..GeneratorConfig::DEFAULT
    };
    const OPERATIONS: &'static [Operation<Async<Self>>] = &set::operations();

    type Request = Request;
    type Response = Response;
    type Options = ();

    fn classes((): &()) -> Vec<Class> {
        vec![
            Class::new("hub", 1..=2).host("hub-{n}").host("hubs"),
            Class::new("peer", 1..=5),
        ]
    }

    fn site((): &(), request: &Request) -> Site {
        let any_peer = || Site::Class("peer".into());
        request.server().map_or_else(any_peer, Site::Server)
    }

    async fn server(node: Node) {
        let handle = Handle::default();
        select! {
            result = handle.run(node.class() == "hub") => result.expect("the socket works"),
            () = operate(&handle) => {}
        }
    }

    fn custom_guarantees((): &()) -> Vec<CustomGuarantee<Async<Self>>> {
        vec![set::guarantee()]
    }
}

async fn operate(handle: &Handle) {
    let mut operations = server_operations::<Broadcast>();
    while let Some(operation) = operations.next().await {
        let topic = operation.request.key().0;
        if let Request::Add(_, message) = operation.request {
            handle.broadcast(topic, message.name);
            operation.ok(Response::Added);
        } else {
            let names = handle.received(topic).into_iter();
            let messages = names.map(|name| Value { name, bytes: 0 });
            operation.ok(Response::Elements(messages.collect()));
        }
    }
}

fn scenarios() -> [Source; 2] {
    let with = |fault: &str| {
        format!(
            "mode = 'broadcast'\nnodes = {{ hub = 2, peer = 3 }}\nseeds = '0..8'\nduration = '4s'\n\
             workload = {{ clients = 3, rate = '50/s', keys = 2, mix = {{ read = 1, add = 2 }} }}\n{fault}\n"
        )
    };
    let partition = "fault = [{ at = '1s', for = '2s', partition = ['hub', 'peer'] }]";
    let crash = "fault = [{ at = '1500ms', for = '1s', crash = 'p1' }]\n\
        expect = { violated = 'eventual_set' }";
    [
        Source::new("partition.toml", with(partition)),
        Source::new("crash_loses_messages.toml", with(crash)),
    ]
}

fn main() -> ExitCode {
    netsplit_sim::main(&[&Async::new(Broadcast)], &scenarios())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scenarios_end_as_expected() {
        for scenario in scenarios() {
            netsplit_sim::assert_scenario(&[&Async::new(Broadcast)], &scenario);
        }
    }
}
