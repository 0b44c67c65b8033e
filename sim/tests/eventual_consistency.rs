//! Durability of a store whose reads can be stale: servers keep the newest write of each key on disk, and gossip once a second.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use netsplit::kv::{self, Key, Request, Response, Revision, Value};
use netsplit::{
    Cluster, Config, Damage, Effect, Guarantee, Incarnation, InjectedBug, Input, Mode, Never,
    NodeClass, NodeId, Now, OpId, Operation, Outbox, Process, Protocol, RetryingClient,
    RetryingProtocol, Size, Span, SpanRange,
};
use netsplit_sim::{AnyMode, Source};
use netsplit_testbed::run::Run;
use netsplit_testbed::world::runtime::Backend;
use serde::{Deserialize, Serialize};

const GOSSIP_INTERVAL: Span = Span::secs(1);

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct Gossip;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct Options {
    delay: Option<Span>,
    /// Whether `settled` accepts any state, as that of a service whose state is hidden.
    is_opaque: bool,
    /// Whether the checker gets revision 0 in all responses.
    hides_revisions: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct Write(Key, Revision, Value);

#[derive(Clone, Debug)]
enum Message {
    Request(OpId, Request),
    Response(OpId, Response),
    Write(Write),
}

netsplit::kinds! { Message {
    "request" => Self::Request(..),
    "response" => Self::Response(..),
    "write" => Self::Write(..),
} }

impl Size for Message {}
impl Size for Write {}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

impl fmt::Display for Write {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

impl Protocol for Gossip {
    type Message = Message;
    type Timer = ();
    type Record = Write;
    type Request = Request;
    type Response = Response;
    type Note = Never;
    type Options = Options;
}

impl RetryingProtocol for Gossip {
    const RETRY: () = ();

    fn retry_after(_: &Options) -> SpanRange {
        SpanRange::exactly(Span::millis(200))
    }

    fn request(op: OpId, request: Request) -> Message {
        Message::Request(op, request)
    }

    fn response(message: Message) -> Option<(OpId, Response)> {
        match message {
            Message::Response(op, response) => Some((op, response)),
            _ => None,
        }
    }
}

#[derive(Hash, Debug)]
struct Server {
    peers: Vec<NodeId>,
    newest: BTreeMap<Key, Write>,
    is_opaque: bool,
}

impl Server {
    fn store(&mut self, write: Write, out: &mut Outbox<Gossip>) {
        if self.newest.get(&write.0).is_none_or(|it| it.1 < write.1) {
            self.newest.insert(write.0, write);
            out.write(write);
            out.flush();
        }
    }
}

impl Process for Server {
    type Protocol = Gossip;

    fn boot(
        config: &Arc<Config<Gossip>>,
        me: NodeId,
        _: Incarnation,
        _: Now,
        disk: &[Result<Write, Damage>],
        out: &mut Outbox<Gossip>,
    ) -> Server {
        out.arm((), GOSSIP_INTERVAL);
        Server {
            peers: config.others(me).collect(),
            newest: disk.iter().flatten().map(|it| (it.0, *it)).collect(),
            is_opaque: config.options.is_opaque,
        }
    }

    fn step(&mut self, now: Now, input: Input<Gossip>, out: &mut Outbox<Gossip>) {
        match input {
            Input::Delivered(client, Message::Request(op, Request::Put(key, value))) => {
                let revision = Revision(now.wall.as_nanos());
                self.store(Write(key, revision, value), out);
                out.send(client, Message::Response(op, Response::Written(revision)));
            }
            Input::Delivered(client, Message::Request(op, read)) => {
                let write = self.newest.get(&read.key());
                let revision = write.map_or(Revision(0), |it| it.1);
                let found = Response::Found(write.map(|it| it.2), revision);
                out.send(client, Message::Response(op, found));
            }
            Input::Delivered(_, Message::Write(write)) => self.store(write, out),
            Input::Fired(()) => {
                out.arm((), GOSSIP_INTERVAL);
                for write in self.newest.values() {
                    for peer in &self.peers {
                        out.send(*peer, Message::Write(*write));
                    }
                }
            }
            _ => {}
        }
    }
}

fn skips_writes(server: &mut Server, now: Now, input: Input<Gossip>, out: &mut Outbox<Gossip>) {
    server.step(now, input, out);
    out.effects_mut()
        .retain(|effect| !matches!(effect, Effect::Write(_)));
}

fn never_gossips(server: &mut Server, now: Now, input: Input<Gossip>, out: &mut Outbox<Gossip>) {
    if !matches!(input, Input::Fired(())) {
        server.step(now, input, out);
    }
}

impl Mode for Gossip {
    const NAME: &'static str = "gossip";
    const ABOUT: &'static str = "";
    const SERVERS: &'static [NodeClass] = &[NodeClass::alike(3..=3)];
    const OPERATIONS: &'static [Operation<Gossip>] = kv::operations().split_at(2).0;
    const BUGS: &'static [InjectedBug<Server>] = &[
        InjectedBug::new("skips_writes", "", || Box::new(skips_writes)),
        InjectedBug::new("never_gossips", "", || Box::new(never_gossips)),
    ];

    type Server = Server;
    type Client = RetryingClient<Gossip>;
    type Invariants = ();

    fn promises(config: &Config<Gossip>) -> Vec<Guarantee<Gossip>> {
        if config.options.hides_revisions {
            return vec![Guarantee::Durable(|request, response| {
                let hidden = response.map(|response| match *response {
                    Response::Found(value, _) => Response::Found(value, Revision(0)),
                    _ => Response::Written(Revision(0)),
                });
                kv::view(request, hidden.as_ref())
            })];
        }
        vec![Guarantee::Durable(kv::view)]
    }

    fn calm_budget(_: &Config<Gossip>) -> Span {
        Span::secs(3)
    }

    fn final_reads_delay(config: &Config<Gossip>) -> Option<Span> {
        config.options.delay
    }

    fn settled(cluster: &impl Cluster<Gossip>) -> Result<(), String> {
        let state = |id: &NodeId| {
            let server = cluster.server(*id).filter(|server| !server.is_opaque);
            server.map(|server| &server.newest)
        };
        let mut pairs = cluster.servers().windows(2);
        let agree = pairs.all(|pair| state(&pair[0]) == state(&pair[1]));
        agree.then_some(()).ok_or("replicas differ".into())
    }
}

/// Runs in which all servers crash after the last write of the fault phase.
fn runs(keys: &str) -> Vec<Run> {
    runs_with_clients(3, keys)
}

fn runs_with_clients(clients: u32, keys: &str) -> Vec<Run> {
    runs_with_crash((clients, 8, "1.5s"), keys)
}

/// Runs with so many clients and keys, in which all servers are down for half a second from this time on.
fn runs_with_crash((clients, key_count, at): (u32, u32, &str), keys: &str) -> Vec<Run> {
    let text = format!(
        "mode = 'gossip'\nnodes = 3\nseeds = '0..8'\nduration = '2s'\n{keys}\n\
         workload = {{ clients = {clients}, keys = {key_count}, rate = '100/s', mix = {{ put = 1 }} }}\n\
         fault = [{{ at = '{at}', for = '500ms', crash = 'all' }}]"
    );
    let scenario = Gossip.read(&Source::new("gossip.toml", text));
    let scenario = scenario.expect("it is valid");
    let run = |seed| scenario.run(seed, Backend::Default);
    scenario.seeds().map(run).collect()
}

/// Violated guarantees, one for each run that has any.
fn violated(keys: &str) -> Vec<&'static str> {
    let first = |run: Run| Some(run.violations.first()?.broken);
    runs(keys).into_iter().filter_map(first).collect()
}

/// With this bound no audit waits for the replicas, so only the delay keeps the final reads from being stale.
const NO_AUDIT: &str = "expect.recovers_within = '3s'";

#[test]
fn audit_waits_for_a_stale_replica() {
    assert_eq!(violated(""), [""; 0]);
}

#[test]
fn final_reads_are_stale_unless_they_wait_for_convergence() {
    assert_eq!(violated(NO_AUDIT), ["durable"; 8]);
    assert_eq!(
        violated(&format!("{NO_AUDIT}\noptions.delay = '0s'")),
        [""; 0]
    );
}

#[test]
fn evidence_names_the_delay_only_if_the_mode_has_none() {
    let names_delay = |keys| {
        let evidence = &runs(keys)[0].violations[0].text();
        evidence.contains("set `final_reads_delay`")
    };
    assert!(names_delay(NO_AUDIT));
    assert!(!names_delay("options.delay = '0s'\nbug = 'skips_writes'"));
}

#[test]
fn evidence_asks_for_revisions_only_if_the_store_has_none() {
    for hides in [false, true] {
        let keys = format!(
            "bug = 'skips_writes'\noptions = {{ delay = '0s', hides_revisions = {hides} }}"
        );
        let evidence = &runs(&keys)[0].violations[0].text();
        assert_eq!(evidence.contains("without revisions"), hides, "{evidence}");
    }
}

#[test]
fn delay_stands_in_for_a_state_that_is_hidden() {
    let delayed = |delay| {
        violated(&format!(
            "{NO_AUDIT}\noptions = {{ is_opaque = true, delay = '{delay}' }}"
        ))
    };
    assert_eq!(delayed("0s"), ["durable"; 8]);
    assert_eq!(delayed("1.5s"), [""; 0]);
}

#[test]
fn delay_is_no_part_of_the_recovery() {
    for run in runs("options.delay = '10s'\nexpect.recovers_within = '1.5s'") {
        assert_eq!(run.violations, []);
        let took = run.converged.expect("it has recovered");
        assert!(
            (GOSSIP_INTERVAL..Span::millis(1100)).contains(&took),
            "{took}"
        );
    }
}

#[test]
fn lost_writes_are_found_after_convergence() {
    let keys = "options.delay = '0s'\nbug = 'skips_writes'";
    assert_eq!(violated(keys), ["durable"; 8]);
}

#[test]
fn recovery_does_not_overwrite_all_losses_with_a_client_for_each_key() {
    for run in runs_with_clients(8, "options.delay = '0s'\nbug = 'skips_writes'") {
        assert_eq!(run.violations[0].broken, "durable");
    }
}

#[test]
fn loss_is_found_before_the_recovery_or_the_workload_overwrites_it() {
    for (keys, crash, quiet) in [(1, "1.5s", "1.4s"), (2, "500ms", "400ms")] {
        // A put that is open at the crash is sent again, and would overwrite the loss before any client could see it.
        let correct = format!(
            "options.delay = '0s'\nload = [{{ at = '{quiet}', for = '100ms', rate = '0/s' }}]"
        );
        for run in runs_with_crash(
            (3, keys, crash),
            &format!("{correct}\nbug = 'skips_writes'"),
        ) {
            assert_eq!(
                run.violations.first().map(|it| it.broken),
                Some("durable"),
                "{keys}"
            );
        }
        for run in runs_with_crash((3, keys, crash), &correct) {
            assert_eq!(run.violations, [], "{keys}");
        }
    }
}

#[test]
fn replicas_that_never_agree_do_not_recover() {
    for run in runs("options.delay = '0s'\nbug = 'never_gossips'") {
        let evidence = &run.violations[0].text();
        assert_eq!(
            evidence,
            "not recovered 3s after the fault phase: replicas differ"
        );
    }
}
