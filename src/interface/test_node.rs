//! A harness for unit tests of one process.
//!
//! The process gets one input at a time, and its effects are compared with a text. Other nodes are only names in messages,
//! and time passes when the test says so.
//!
//! ```
//! use netsplit::{NodeId, test_node::TestNode};
//! use netsplit_raft::{Options, Server, Timer};
//!
//! let (mut server, _) = TestNode::<Server>::boot(NodeId::server(1), 3, Options::default(), &[]);
//! server.fire(Timer::Election).assert_effects(
//!     "arm Election within 150ms..300ms
//!      send n2: request_pre_vote term 1, log ends 0@0
//!      send n3: request_pre_vote term 1, log ends 0@0",
//! );
//! ```

use std::fmt;
use std::sync::Arc;

use crate::outbox::{Effect, Outbox};
use crate::process::{CloseReason, Config, Damage, Input, Process, Protocol};
use crate::{FlushId, Incarnation, NodeId, Now, Span, StreamId, StreamIds, Time};

/// Time of the first start on both clocks: ten seconds, so that earlier instants exist.
pub const START: Time = Time::from_nanos(10_000_000_000);

/// One process without a world.
#[derive(Clone, Debug)]
pub struct TestNode<P: Process> {
    /// The process.
    pub process: P,
    /// Its clocks.
    pub now: Now,
    /// Its outbox; empty between two steps, while flush and stream ids go on counting.
    pub out: Outbox<P::Protocol>,
}

/// Effects of one step; printed one a line.
#[derive(Clone, Debug)]
pub struct StepOutput<P: Protocol>(Outbox<P>);

impl<P: Protocol<Message: PartialEq>> PartialEq for StepOutput<P> {
    fn eq(&self, other: &Self) -> bool {
        self.0 == other.0
    }
}

impl<P: Protocol<Message: Eq>> Eq for StepOutput<P> {}

/// A record on disk, or its damage.
type Kept<P> = Result<<<P as Process>::Protocol as Protocol>::Record, Damage>;

impl<P: Process> TestNode<P> {
    /// Starts a server of a cluster of one class. `disk` holds records behind those that the disk was formatted with.
    pub fn boot(
        me: NodeId,
        servers: u32,
        options: <P::Protocol as Protocol>::Options,
        disk: &[Kept<P>],
    ) -> (TestNode<P>, StepOutput<P::Protocol>) {
        let servers = (1..=servers).map(NodeId::server).collect();
        TestNode::boot_among(Config { servers, options }, me, disk)
    }

    /// Starts a node of any cluster.
    pub fn boot_among(
        config: Config<P::Protocol>,
        me: NodeId,
        disk: &[Kept<P>],
    ) -> (TestNode<P>, StepOutput<P::Protocol>) {
        let formatted = P::format(&config, me).into_iter().map(Ok);
        let disk: Vec<_> = formatted.chain(disk.iter().cloned()).collect();
        TestNode::boot_from(config, me, &disk)
    }

    /// Starts a server of a cluster of one class whose disk was wiped.
    pub fn boot_wiped(
        me: NodeId,
        servers: u32,
        options: <P::Protocol as Protocol>::Options,
    ) -> (TestNode<P>, StepOutput<P::Protocol>) {
        let servers = (1..=servers).map(NodeId::server).collect();
        TestNode::boot_from(Config { servers, options }, me, &[])
    }

    fn boot_from(
        config: Config<P::Protocol>,
        me: NodeId,
        disk: &[Kept<P>],
    ) -> (TestNode<P>, StepOutput<P::Protocol>) {
        let now = Now {
            wall: START,
            mono: START,
        };
        let mut out = Outbox::new();
        *out.stream_ids() = StreamIds::new(me);
        let process = P::boot(&Arc::new(config), me, Incarnation(0), now, disk, &mut out);
        let mut node = TestNode { process, now, out };
        let output = node.take_output();
        (node, output)
    }

    /// Takes the effects out; flush and stream ids go on counting.
    fn take_output(&mut self) -> StepOutput<P::Protocol> {
        let output = StepOutput(self.out.clone());
        self.out.drain();
        output
    }

    /// Advances both clocks.
    pub fn advance(&mut self, span: Span) -> &mut Self {
        self.now.wall += span;
        self.now.mono += span;
        self
    }

    /// Sets both clocks to this long after [`START`].
    pub fn set_time(&mut self, since_start: Span) -> &mut Self {
        self.now.wall = START + since_start;
        self.now.mono = START + since_start;
        self
    }

    /// Hands the process an input.
    pub fn step(&mut self, input: Input<P::Protocol>) -> StepOutput<P::Protocol> {
        self.process.step(self.now, input, &mut self.out);
        self.take_output()
    }

    /// Delivers a datagram.
    pub fn deliver(
        &mut self,
        from: NodeId,
        message: <P::Protocol as Protocol>::Message,
    ) -> StepOutput<P::Protocol> {
        self.step(Input::Delivered(from, message))
    }

    /// Fires a timer.
    pub fn fire(&mut self, timer: <P::Protocol as Protocol>::Timer) -> StepOutput<P::Protocol> {
        self.step(Input::Fired(timer))
    }

    /// Confirms all flushes up to this id.
    pub fn flushed(&mut self, id: u64) -> StepOutput<P::Protocol> {
        self.step(Input::Flushed(FlushId(id)))
    }

    /// Delivers an answer of the name service: servers by number.
    pub fn resolve(&mut self, servers: &[u32]) -> StepOutput<P::Protocol> {
        let servers = servers.iter().copied().map(NodeId::server);
        self.step(Input::Resolved(servers.collect()))
    }

    /// Reports a stream as open.
    pub fn open_stream(&mut self, stream: StreamId, credit: u32) -> StepOutput<P::Protocol> {
        self.step(Input::Opened { stream, credit })
    }

    /// Delivers the next message of a stream.
    pub fn deliver_on(
        &mut self,
        stream: StreamId,
        message: <P::Protocol as Protocol>::Message,
    ) -> StepOutput<P::Protocol> {
        self.step(Input::Arrived(stream, message))
    }

    /// Adds credit to a stream.
    pub fn add_credit(&mut self, stream: StreamId, bytes: u32) -> StepOutput<P::Protocol> {
        self.step(Input::Credit(stream, bytes))
    }

    /// Ends a stream.
    pub fn close_stream(&mut self, stream: StreamId, why: CloseReason) -> StepOutput<P::Protocol> {
        self.step(Input::Closed(stream, why))
    }
}

impl<P: Protocol> StepOutput<P> {
    /// Asserts that the effects are those of a text, one a line; indentation and empty lines do not matter.
    ///
    /// # Panics
    /// If they differ, with both.
    #[track_caller]
    pub fn assert_effects(&self, expected: &str) {
        let lines = expected.lines().map(str::trim);
        let lines = lines.filter(|line| !line.is_empty());
        let expected: String = lines.flat_map(|line| [line, "\n"]).collect();
        let done = self.to_string();
        assert!(done == expected, "it did\n\n{done}\nand not\n\n{expected}");
    }

    /// Effects, in order.
    pub fn effects(&self) -> &[Effect<P>] {
        self.0.effects()
    }

    /// Datagrams, with their receivers.
    pub fn messages(&self) -> impl Iterator<Item = (NodeId, &P::Message)> {
        self.effects().iter().filter_map(|effect| match effect {
            Effect::Send { to, message, .. } => Some((*to, message)),
            _ => None,
        })
    }

    /// The only datagram.
    ///
    /// # Panics
    /// If there is none, or more than one.
    #[track_caller]
    pub fn answer(&self) -> P::Message {
        let mut messages = self.messages();
        let (_, message) = messages.next().expect("something is sent");
        let second = messages.next();
        assert!(
            second.is_none(),
            "only one message is sent, not also {second:?}"
        );
        message.clone()
    }

    /// Messages pushed into streams.
    pub fn pushed(&self) -> impl Iterator<Item = (StreamId, &P::Message)> {
        self.effects().iter().filter_map(|effect| match effect {
            Effect::Push {
                stream, message, ..
            } => Some((*stream, message)),
            _ => None,
        })
    }
}

impl<P: Protocol> fmt::Display for StepOutput<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
