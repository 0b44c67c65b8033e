//! A key-value store without servers that do anything: histories of checkers' tests are made of its operations.

use std::sync::Arc;

use netsplit::{
    Cluster, Config, Damage, Guarantee, Incarnation, Input, Mode, Never, NodeClass, NodeId, Now,
    Operation, Outbox, Process, Protocol, Span, kv,
};

/// The mode.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct KvMode;

/// A node that does nothing.
#[derive(Hash, Debug)]
pub(crate) struct IdleNode;

impl Protocol for KvMode {
    type Message = Never;
    type Timer = ();
    type Record = Never;
    type Request = kv::Request;
    type Response = kv::Response;
    type Note = Never;
    type Options = ();
}

impl Process for IdleNode {
    type Protocol = KvMode;

    fn boot(
        _: &Arc<Config<KvMode>>,
        _: NodeId,
        _: Incarnation,
        _: Now,
        _: &[Result<Never, Damage>],
        _: &mut Outbox<KvMode>,
    ) -> IdleNode {
        IdleNode
    }

    fn step(&mut self, _: Now, _: Input<KvMode>, _: &mut Outbox<KvMode>) {}
}

impl Mode for KvMode {
    const NAME: &'static str = "kv";
    const ABOUT: &'static str = "Key-value store for tests of checkers";
    const SERVERS: &'static [NodeClass] = &[NodeClass::alike(1..=3)];
    const OPERATIONS: &'static [Operation<KvMode>] = &kv::operations();

    type Server = IdleNode;
    type Client = IdleNode;
    type Invariants = ();

    fn promises(_: &Config<KvMode>) -> Vec<Guarantee<KvMode>> {
        vec![Guarantee::Linearizable(kv::view)]
    }

    fn calm_budget(_: &Config<KvMode>) -> Span {
        Span::secs(1)
    }

    fn settled(_: &impl Cluster<KvMode>) -> Result<(), String> {
        Ok(())
    }
}
