//! Names of the interface in release 0.1.0, for crates that use them.

use crate::bench_profile::BenchProfile;
use crate::generator::GeneratorConfig;
use crate::mode::OpKind;
use crate::outbox::Outbox;
use crate::process::{CloseReason, Input, Process, Protocol};
use crate::test_node::{StepOutput, TestNode};
use crate::{FlushId, NodeId, Span, StreamId, StreamIds};

pub use crate::id::{Life, Opener, Ticket};
pub use crate::invariant::Broken;
pub use crate::mode::{
    Ask, Class, CopyOf, Does, Envelope, JournalCall, JournalDeed, JournalView, MadeId, Promise,
};
pub use crate::process::Closing;
pub use load::Load;
pub use mistake::{Mistake, Planted};
pub use queue::Losable;
pub use swarm::Swarm;

/// Today [`crate::injected_bug`].
#[doc(hidden)]
pub mod mistake {
    pub use crate::injected_bug::{Bug as Mistake, Found, InjectedBug as Planted};
}

/// Today [`crate::bench_profile`].
#[doc(hidden)]
pub mod load {
    pub use crate::bench_profile::{
        BenchProfile as Load, ClusterSize as Size, LowerBound as Least,
    };
}

/// Today [`crate::generator`].
#[doc(hidden)]
pub mod swarm {
    pub use crate::generator::GeneratorConfig as Swarm;
}

/// Today [`crate::lossy_queue`].
#[doc(hidden)]
pub mod queue {
    pub use crate::lossy_queue::{LossyQueue as Losable, Queue};
}

/// Today [`crate::test_node`].
#[doc(hidden)]
pub mod solo {
    pub use crate::test_node::{START, StepOutput as Deeds, TestNode as Solo};
}

impl BenchProfile {
    /// Today [`BenchProfile::DEFAULT`].
    pub const USUAL: BenchProfile = BenchProfile::DEFAULT;
}

impl GeneratorConfig {
    /// Today [`GeneratorConfig::DEFAULT`].
    pub const USUAL: GeneratorConfig = GeneratorConfig::DEFAULT;
}

#[expect(non_upper_case_globals, reason = "they were variants")]
impl OpKind {
    /// Today [`OpKind::Read`].
    pub const Looks: OpKind = OpKind::Read;
    /// Today [`OpKind::ReadWrite`].
    pub const Shows: OpKind = OpKind::ReadWrite;
    /// Today [`OpKind::Write`].
    pub const Changes: OpKind = OpKind::Write;
    /// Today [`OpKind::Admin`].
    pub const Governs: OpKind = OpKind::Admin;
}

impl<P: Protocol> Outbox<P> {
    /// Today [`Outbox::stream_ids`].
    pub fn opener(&mut self) -> &mut StreamIds {
        self.stream_ids()
    }

    /// Today [`Outbox::last_flush`].
    pub fn last_ticket(&mut self) -> &mut FlushId {
        self.last_flush()
    }
}

impl<P: Process> TestNode<P> {
    /// Today [`TestNode::advance`].
    pub fn passes(&mut self, span: Span) -> &mut Self {
        self.advance(span)
    }

    /// Today [`TestNode::set_time`].
    pub fn is_at(&mut self, since_start: Span) -> &mut Self {
        self.set_time(since_start)
    }

    /// Today [`TestNode::step`].
    pub fn takes(&mut self, input: Input<P::Protocol>) -> StepOutput<P::Protocol> {
        self.step(input)
    }

    /// Today [`TestNode::deliver`].
    pub fn hears(
        &mut self,
        from: NodeId,
        message: <P::Protocol as Protocol>::Message,
    ) -> StepOutput<P::Protocol> {
        self.deliver(from, message)
    }

    /// Today [`TestNode::fire`].
    pub fn fires(&mut self, timer: <P::Protocol as Protocol>::Timer) -> StepOutput<P::Protocol> {
        self.fire(timer)
    }

    /// Today [`TestNode::resolve`].
    pub fn resolves(&mut self, servers: &[u32]) -> StepOutput<P::Protocol> {
        self.resolve(servers)
    }

    /// Today [`TestNode::open_stream`].
    pub fn gets_stream(&mut self, stream: StreamId, credit: u32) -> StepOutput<P::Protocol> {
        self.open_stream(stream, credit)
    }

    /// Today [`TestNode::deliver_on`].
    pub fn arrives(
        &mut self,
        stream: StreamId,
        message: <P::Protocol as Protocol>::Message,
    ) -> StepOutput<P::Protocol> {
        self.deliver_on(stream, message)
    }

    /// Today [`TestNode::add_credit`].
    pub fn gets_credit(&mut self, stream: StreamId, bytes: u32) -> StepOutput<P::Protocol> {
        self.add_credit(stream, bytes)
    }

    /// Today [`TestNode::close_stream`].
    pub fn loses(&mut self, stream: StreamId, why: CloseReason) -> StepOutput<P::Protocol> {
        self.close_stream(stream, why)
    }
}

impl<P: Protocol> StepOutput<P> {
    /// Today [`StepOutput::assert_effects`].
    #[track_caller]
    pub fn shows(&self, expected: &str) {
        self.assert_effects(expected);
    }
}
