//! A `KvProtocol` is a mode: sweeps pass the tutorial's protocol and an eventually consistent one, and find their mistakes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError, RwLock};

use netsplit::kv::{self, Key, Request, Response, Revision, Value};
use netsplit::kv_protocol::{Caller, Context, Event, KvClient, KvMessage, KvServer};
use netsplit::test_node::TestNode;
use netsplit::{Guarantee, Incarnation, Input, KvMode, KvProtocol, NodeId, OpId};
use netsplit_sim::AnyMode;
use netsplit_testbed::world::runtime::Backend;

#[expect(dead_code, reason = "its `main` is not called")]
#[path = "../examples/abd/src/main.rs"]
mod abd;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Mistake {
    SkipsFlush,
    NeverGossips,
    BreaksInvariant,
}

/// The mistake of the present sweep. A `KvProtocol` has no options, and a type for each mistake would compile the world anew.
static MISTAKE: RwLock<Option<Mistake>> = RwLock::new(None);

/// Held for a whole sweep, since tests run side by side.
static SWEEP: Mutex<()> = Mutex::new(());

fn makes(mistake: Mistake) -> bool {
    *MISTAKE.read().expect("no writer panics") == Some(mistake)
}

type Entry = (Key, OpId, Value);

/// A store that responds at once and gossips at each tick. The latest operation wins.
#[derive(Default, Hash, Debug)]
struct Gossip(BTreeMap<Key, (OpId, Value)>);

impl Gossip {
    fn merge(&mut self, entries: &[Entry]) -> Vec<Entry> {
        let mut news = entries.to_vec();
        news.retain(|(key, op, value)| {
            let is_new = self.0.get(key).is_none_or(|(known, _)| known < op);
            is_new.then(|| self.0.insert(*key, (*op, *value))).is_some()
        });
        news
    }

    fn store(&mut self, entries: &[Entry], node: &mut Context<'_, Self>) {
        let news = self.merge(entries);
        if !news.is_empty() {
            node.write(news);
            if !makes(Mistake::SkipsFlush) {
                node.flush();
            }
        }
    }

    fn serve(&mut self, caller: Caller, request: Request, node: &mut Context<'_, Self>) {
        let revision = |op: OpId| Revision(u64::from(op.0) + 1);
        match request {
            Request::Put(key, value) => {
                self.store(&[(key, caller.op, value)], node);
                node.respond(caller, Response::Written(revision(caller.op)));
            }
            Request::Get(key) => {
                let found = self.0.get(&key);
                let at = found.map_or(Revision(0), |(op, _)| revision(*op));
                node.respond(caller, Response::Found(found.map(|it| it.1), at));
            }
            _ => node.refuse(caller),
        }
    }
}

impl KvProtocol for Gossip {
    const SERVERS: std::ops::RangeInclusive<u32> = 2..=3;

    type Message = Vec<Entry>;

    fn step(&mut self, event: Event<Vec<Entry>>, node: &mut Context<'_, Self>) {
        match event {
            Event::Start(records) => _ = self.merge(&records.concat()),
            Event::Request(caller, request) => self.serve(caller, request, node),
            Event::Message(_, entries) => self.store(&entries, node),
            Event::Tick if !makes(Mistake::NeverGossips) => {
                let entries = self.0.iter().map(|(key, (op, value))| (*key, *op, *value));
                node.broadcast(entries.collect());
            }
            _ => {}
        }
    }

    fn guarantees() -> Vec<Guarantee<KvMode<Self>>> {
        vec![Guarantee::Durable(kv::view), Guarantee::Genuine(kv::view)]
    }

    fn converged(servers: &[(NodeId, &Self)]) -> Result<(), String> {
        match servers.windows(2).find(|pair| pair[0].1.0 != pair[1].1.0) {
            Some(pair) => Err(format!("{} and {} differ", pair[0].0, pair[1].0)),
            None => Ok(()),
        }
    }

    fn invariant(servers: &[(NodeId, &Self)]) -> Result<(), String> {
        match servers.iter().find(|(_, it)| !it.0.is_empty()) {
            Some((id, _)) if makes(Mistake::BreaksInvariant) => Err(format!("{id} has a value")),
            _ => Ok(()),
        }
    }
}

/// What the first generated scenarios violate.
fn violated_in_sweep(mistake: Option<Mistake>, seeds: u64) -> BTreeSet<&'static str> {
    let _turn = SWEEP.lock().unwrap_or_else(PoisonError::into_inner);
    *MISTAKE.write().expect("no writer panics") = mistake;
    let mode: &dyn AnyMode = &KvMode::<Gossip>::new();
    let violations = |seed| {
        let scenario = mode.read(&mode.draw(seed, None).expect("it is generated"));
        let run = scenario.expect("it is valid").run(seed, Backend::Default);
        assert!(run.unknown.is_empty(), "seed {seed}: {:?}", run.unknown);
        run.violations
    };
    let violations = (0..seeds).flat_map(violations);
    violations.map(|violation| violation.broken).collect()
}

#[test]
fn eventually_consistent_store_passes_a_sweep() {
    assert_eq!(violated_in_sweep(None, 20), BTreeSet::new());
}

#[test]
fn missing_flush_violates_durability() {
    assert!(violated_in_sweep(Some(Mistake::SkipsFlush), 20).contains("durable"));
}

#[test]
fn replicas_that_differ_do_not_recover() {
    assert!(violated_in_sweep(Some(Mistake::NeverGossips), 3).contains("recovers"));
}

#[test]
fn invariant_is_checked() {
    assert!(violated_in_sweep(Some(Mistake::BreaksInvariant), 1).contains("invariant"));
}

#[test]
fn server_handles_a_request_at_most_once() {
    let (mut server, _) = TestNode::<KvServer<Gossip>>::boot(NodeId::server(1), 2, (), &[]);
    let mut get = |op, incarnation| {
        let request = KvMessage::Request(OpId(op), Incarnation(incarnation), Request::Get(Key(1)));
        server.deliver(NodeId::client(1), request)
    };
    get(5, 0).assert_effects("send c1: response #5: found nothing @0");
    get(5, 0).assert_effects("");
    get(4, 0).assert_effects("");
    get(6, 1).assert_effects("send c1: reset #6: the server has restarted");
}

#[test]
fn client_moves_on_after_a_timeout_or_a_refusal_and_stays_after_a_reset() {
    type Client = TestNode<KvClient<Gossip>>;
    let (mut client, _) = Client::boot(NodeId::client(1), 2, (), &[]);
    let ask = |client: &mut Client, op, server: &str| {
        let sent = client.step(Input::Requested(OpId(op), Request::Get(Key(1))));
        sent.assert_effects(&format!(
            "arm () within 1s\nsend {server}: request #{op}: get k1"
        ));
    };
    ask(&mut client, 1, "n1");
    client.fire(()).assert_effects("respond #1 unknown");
    ask(&mut client, 2, "n2");
    let (n2, reset) = (NodeId::server(2), KvMessage::Reset(OpId(2), Incarnation(1)));
    let ended = client.deliver(n2, reset);
    ended.assert_effects("disarm ()\nrespond #2 unknown");
    ask(&mut client, 3, "n2");
    let ended = client.deliver(n2, KvMessage::Refusal(OpId(3)));
    ended.assert_effects("disarm ()\nrespond #3 failed");
    ask(&mut client, 4, "n1");
}
