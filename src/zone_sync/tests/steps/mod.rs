//! Steps of one process, whose effects are compared as text. The process is `n1` or `c1` unless a test says otherwise, and
//! both clocks start at ten seconds.

use netsplit::outbox::Effect;
use netsplit::process::{CloseReason, Damage, Input};
use netsplit::test_node::TestNode;
use netsplit::{Incarnation, Now, Span, StreamId, Time};

use super::super::hybrid_clock::wall_micros;
use super::super::options::Discovery;
use super::super::range_digest::MAX_KEY;
use super::super::storage::SavedChange;
use super::*;

mod anti_entropy;
mod boot;
mod client;
mod discovery;
mod fair_share;
mod history_mapping;
mod hybrid_clock;
mod rate_limit;
mod relay;
mod replicate;
mod requests;
mod session_sync;
mod shutdown;
mod streams;

/// Credit of a stream that never fills up.
const WINDOW: u32 = 1 << 20;

type StepOutput = netsplit::test_node::StepOutput<ZoneSync>;

/// Inputs of a node, and state that tests read.
trait InspectNode {
    fn request(&mut self, request: Request) -> StepOutput;

    fn zone(&self, module: Module) -> &Zone;

    /// Records of a zone as text.
    fn records(&self, module: Module) -> Vec<String>;

    /// Number of pending changes of key-value pairs.
    fn pending(&self) -> usize;

    /// Sets the credit of the stream to a peer.
    fn set_credit(&mut self, peer: u32, bytes: u32);
}

impl InspectNode for TestNode<Node> {
    fn request(&mut self, request: Request) -> StepOutput {
        let incarnation = Incarnation(0);
        let message = Message::Request {
            incarnation,
            seq: 1,
            request: Box::new(request),
        };
        self.step(Input::Delivered(c(1), message))
    }

    fn zone(&self, module: Module) -> &Zone {
        self.process.zone(module).unwrap()
    }

    fn records(&self, module: Module) -> Vec<String> {
        to_strings(self.zone(module).iter())
    }

    fn pending(&self) -> usize {
        self.zone(Module::Keyval).pending(0)
    }

    fn set_credit(&mut self, peer: u32, bytes: u32) {
        let peer = self.process.peers.get_mut(&n(peer)).unwrap();
        peer.replication_mut().unwrap().stream.credit = bytes;
    }
}

/// Frames that a node has sent.
trait Frames {
    /// Compares the frames that were sent, one a line: stream, zone, kind and keys.
    #[track_caller]
    fn assert_frames(&self, expected: &str);
}

impl Frames for StepOutput {
    #[track_caller]
    fn assert_frames(&self, expected: &str) {
        let lines = expected
            .lines()
            .map(str::trim)
            .filter(|line| !line.is_empty());
        let frames: Vec<String> = self.pushed().map(frame_summary).collect();
        assert_eq!(frames, lines.collect::<Vec<_>>());
    }
}

/// Full content of a frame, such as `n1/1 kv: digest, ..k7, ..k15`.
fn frame_summary((stream, message): (StreamId, &Message)) -> String {
    let Message::Frame(encoded) = message else {
        panic!("only frames are pushed");
    };
    let (frame, kind) = (decode(encoded.bytes()).unwrap(), encoded.kind());
    assert_eq!(frame.header.kind, kind);
    let key = |key: Key| {
        if key == MAX_KEY {
            "end".into()
        } else {
            key.to_string()
        }
    };
    let start = |after: Option<Key>| after.map_or("".into(), key);
    let ranges = frame.ranges().map(|range| format!("..{}", key(range.upto)));
    let wanted = frame
        .wanted()
        .map(|(after, upto)| format!("{}..{}", start(after), key(upto)));
    let unreachable = frame.unreachable().map(|id| id.to_string());
    let records = frame.records().map(|record| record.key.to_string());
    let about = match frame.header.zone {
        "" => String::new(),
        zone => format!(" {zone}"),
    };
    let parts = [format!("{stream}{about}: {kind}")];
    let parts = parts.into_iter().chain(ranges).chain(wanted);
    parts
        .chain(unreachable)
        .chain(records)
        .collect::<Vec<_>>()
        .join(", ")
}

/// Effects when the stream to `n2` is abandoned.
const ABANDONED: &str = "
    close n1/1
    disarm ConnectTimeout(n2)
    disarm WriteTimeout(n2)
    arm Dial(n2) within 1s";

/// Effects of an interval that only flushes the state file.
const FLUSHES: &str = "arm Interval within 1s\nflush";

/// `n1` of `nodes` nodes, without connections.
fn isolated(nodes: u32, options: Options) -> TestNode<Node> {
    TestNode::boot(n(1), nodes, options, &[]).0
}

/// `n1` of `nodes` nodes, without connections, with a pair under each of these keys.
fn isolated_with(
    nodes: u32,
    options: Options,
    keys: std::ops::RangeInclusive<u32>,
) -> TestNode<Node> {
    let disk: Vec<_> = keys
        .map(|key| Ok(SavedChange::Set(pair(key, 70))))
        .collect();
    TestNode::boot(n(1), nodes, options, &disk).0
}

/// `n1` of `nodes` nodes, connected to all others in both directions, with nothing to send or to wait for.
fn connected(nodes: u32) -> TestNode<Node> {
    connected_with(nodes, Options::default())
}

fn connected_with(nodes: u32, options: Options) -> TestNode<Node> {
    let mut node = isolated(nodes, options);
    for peer in 2..=nodes {
        connect(&mut node, peer);
        node.open_stream(from(peer), WINDOW);
    }
    node.process.session_sync = None;
    node
}

/// Connects to a peer that wants nothing. `n2` is connected on `n1/1`, and so on.
fn connect(node: &mut TestNode<Node>, peer: u32) {
    node.fire(Timer::Dial(n(peer)));
    node.open_stream(to(peer), WINDOW);
    for module in Module::ALL {
        node.deliver_on(to(peer), want(module, &[]));
    }
    if !node.process.config.options.refill {
        node.fire(Timer::Interval);
    }
}

fn c(number: u32) -> NodeId {
    NodeId::client(number)
}

/// The stream from `n1` to a peer, if it dialed the peers in order.
fn to(peer: u32) -> StreamId {
    stream((1, peer), peer - 1)
}

/// The first stream of a peer to `n1`.
fn from(peer: u32) -> StreamId {
    stream((peer, 1), 1)
}

fn stream((opener, to): (u32, u32), number: u32) -> StreamId {
    let (opener, to) = (n(opener), n(to));
    StreamId { opener, number, to }
}

/// A pair that `n2` wrote one second before the start.
fn pair(key: u32, name: u64) -> Record {
    Record {
        ttl: 600_000_000,
        ..value(key, name, at(9_000_000, 2))
    }
}

fn put(key: u32, name: u64) -> Request {
    Request::Put(Key(key), v(name), Span::secs(600))
}

fn get(key: u32) -> Request {
    Request::Get(Key(key))
}

fn frame_writer(module: Module, version: u16, kind: FrameKind) -> FrameWriter {
    let header = Header {
        zone: module.zone(),
        tag: module.tag(),
        version,
        kind,
    };
    FrameWriter::new(4096, &header)
}

fn live(records: &[Record]) -> Message {
    live_of(Module::Keyval, records)
}

fn live_of(module: Module, records: &[Record]) -> Message {
    let mut frame = frame_writer(module, Module::VERSION, FrameKind::Live);
    records
        .iter()
        .for_each(|record| frame.push(record).unwrap());
    Message::Frame(frame.finish())
}

fn want(module: Module, ranges: &[(Option<u32>, u32)]) -> Message {
    let mut frame = frame_writer(module, Module::VERSION, FrameKind::Want);
    for (after, upto) in ranges {
        frame.push_wanted(after.map(Key), Key(*upto)).unwrap();
    }
    Message::Frame(frame.finish())
}

/// Digests of these records.
fn digest(records: &[Record]) -> Message {
    let mut zone = Zone::new(ZoneConfig {
        capacity: 1000,
        ..nginx_config()
    });
    let kind = FrameKind::Digest { after: None };
    let mut frame = frame_writer(Module::Keyval, Module::VERSION, kind);
    for record in records {
        zone.merge(*record, 0);
    }
    for range in zone.range_digests(None, super::super::anti_entropy::RECORDS_PER_DIGEST, 0) {
        frame.push_range(&range).unwrap();
    }
    Message::Frame(frame.finish())
}

fn keepalive() -> Message {
    let header = Header::without_zone(FrameKind::Keepalive);
    Message::Frame(FrameWriter::new(4096, &header).finish())
}

fn unreachable(nodes: &[u32]) -> Message {
    let mut frame = FrameWriter::new(4096, &Header::without_zone(FrameKind::Unreachable));
    nodes
        .iter()
        .for_each(|number| frame.push_unreachable(n(*number)).unwrap());
    Message::Frame(frame.finish())
}

fn visit(session: u32, name: u64) -> Request {
    Request::Visit(Key(session), v(name), Span::secs(600))
}

fn by_name() -> Options {
    Options {
        discovery: Discovery::Names,
        ..Options::default()
    }
}

/// Options with which `n1` has no zone of key-value pairs.
fn without_keyval() -> Options {
    let mut options = Options::default();
    options.keyval.overrides.on = vec![n(1)];
    options.keyval.overrides.absent = true;
    options
}
