//! A server that flushes at each timer, and whose messages do not wait for that.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use netsplit::small_world::{Bounds, Often, Question, SmallWorld};
use netsplit::{
    Cluster, Config, Damage, Guarantee, Incarnation, Input, Mode, Never, NodeClass, NodeId, Now,
    Operation, Outbox, Process, Protocol, Span,
};
use netsplit_sim::small_world::{SearchLimits, explore};
use serde::{Deserialize, Serialize};

use super::sender::{Message, numbers};
use super::{LIMITS, violation};

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
enum Flusher {
    #[default]
    ForgetsIds,
    KeepsHighestId,
    AcknowledgesEarly,
    CountsInStatic,
    ExpectsEachReport {
        slow_disks: bool,
    },
    FlushesForEver,
    WritesIds,
    WritesSeeds,
    /// n1 sends its ids to n2, which keeps the highest.
    SendsIds,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Server {
    behaviour: Flusher,
    highest: u64,
}

impl Protocol for Flusher {
    type Message = Message;
    type Timer = ();
    type Record = u64;
    type Request = u64;
    type Response = u64;
    type Note = Never;
    type Options = Flusher;
}

impl Process for Server {
    type Protocol = Flusher;

    fn boot(
        config: &Arc<Config<Flusher>>,
        me: NodeId,
        _: Incarnation,
        _: Now,
        disk: &[Result<u64, Damage>],
        out: &mut Outbox<Flusher>,
    ) -> Server {
        assert!(disk.len() < 2 || disk[0] != disk[1], "a number is reused");
        if config.options == Flusher::WritesSeeds {
            let seed = *out.boot_seed();
            out.write(seed);
        }
        if me == NodeId::server(1) {
            out.arm((), Span::millis(1));
        }
        Server {
            behaviour: config.options,
            highest: 0,
        }
    }

    fn step(&mut self, _: Now, input: Input<Flusher>, out: &mut Outbox<Flusher>) {
        static COUNT: AtomicU64 = AtomicU64::new(1);
        match input {
            Input::Fired(()) => {
                let id = out.flush();
                match self.behaviour {
                    Flusher::AcknowledgesEarly => out.send(NodeId::server(1), Message::Number(0)),
                    Flusher::ExpectsEachReport { .. } => self.highest = out.flush().0 - 2,
                    Flusher::WritesIds => out.write(id.0),
                    Flusher::SendsIds => out.send(NodeId::server(2), Message::Number(id.0)),
                    _ => {}
                }
            }
            Input::Flushed(id) if matches!(self.behaviour, Flusher::ExpectsEachReport { .. }) => {
                self.highest += 1;
                assert_eq!(id.0, self.highest, "a report is missing");
            }
            Input::Flushed(_) if self.behaviour == Flusher::FlushesForEver => {
                out.flush();
            }
            Input::Flushed(id) => {
                out.arm((), Span::millis(1));
                assert!(id.0 > self.highest, "an id is reused");
                self.highest = match self.behaviour {
                    Flusher::ForgetsIds | Flusher::WritesIds | Flusher::SendsIds => 0,
                    Flusher::CountsInStatic => u64::MAX - COUNT.fetch_add(1, Ordering::Relaxed),
                    _ => id.0,
                };
            }
            Input::Delivered(_, Message::Number(id @ 1..)) => {
                assert_ne!(id, self.highest, "an id is reused");
                self.highest = self.highest.max(id);
            }
            _ => assert!(self.highest > 0, "nothing is flushed"),
        }
    }
}

impl Mode for Flusher {
    const NAME: &'static str = "flusher";
    const ABOUT: &'static str = "flushes";
    const SERVERS: &'static [NodeClass] = &[NodeClass::alike(1..=2)];
    const OPERATIONS: &'static [Operation<Flusher>] = &[];
    const HOLDS_EFFECTS: bool = false;

    type Server = Server;
    type Client = Server;
    type Invariants = ();

    fn promises(_: &Config<Flusher>) -> Vec<Guarantee<Flusher>> {
        Vec::new()
    }

    fn calm_budget(_: &Config<Flusher>) -> Span {
        Span::ZERO
    }

    fn settled(_: &impl Cluster<Flusher>) -> Result<(), String> {
        Ok(())
    }
}

impl SmallWorld for Flusher {
    type Mode = Flusher;
    type Memory = ();

    fn config(&self) -> Config<Flusher> {
        let count = if *self == Flusher::SendsIds { 2 } else { 1 };
        Config {
            servers: (1..=count).map(NodeId::server).collect(),
            options: *self,
        }
    }

    fn bounds(&self) -> Bounds {
        Bounds {
            slow_disks: match self {
                Flusher::ExpectsEachReport { slow_disks } => *slow_disks,
                other => *other != Flusher::FlushesForEver,
            },
            crashes: match self {
                Flusher::WritesIds | Flusher::WritesSeeds => 2,
                _ => 0,
            },
            room: usize::MAX,
            ..numbers(&[]).bounds
        }
    }

    fn questions(&self) -> Vec<Question<Flusher>> {
        Vec::new()
    }

    fn often(&self, (): &()) -> Often {
        match self {
            Flusher::ForgetsIds => Often::Always,
            _ => Often::Times(3),
        }
    }
}

#[test]
fn flush_ids_are_reused_only_if_the_server_keeps_none() {
    for (model, states) in [
        (Flusher::ForgetsIds, 2),
        (Flusher::KeepsHighestId, 1 + 3 * 2),
    ] {
        let result = explore(model, LIMITS);
        assert!(result.complete && result.states == states, "{result}");
    }
}

#[test]
fn message_overtakes_flush_if_the_mode_holds_no_effects() {
    let trace = violation(&explore(Flusher::AcknowledgesEarly, LIMITS));
    assert!(trace.contains("nothing is flushed"), "{trace}");
}

#[test]
fn trace_that_cannot_be_repeated_is_reported_as_nondeterminism() {
    let trace = violation(&explore(Flusher::CountsInStatic, LIMITS));
    assert!(
        trace.contains("=> no_panic") && trace.contains("=> deterministic"),
        "{trace}"
    );
}

#[test]
fn group_commit_reports_only_the_last_flush() {
    for slow_disks in [false, true] {
        let trace = violation(&explore(Flusher::ExpectsEachReport { slow_disks }, LIMITS));
        assert!(trace.contains("a report is missing"), "{trace}");
        assert_eq!(trace.contains("2 flushes finish together"), slow_disks);
    }
}

#[test]
fn endless_flushes_reach_the_limit() {
    let result = explore(
        Flusher::FlushesForEver,
        SearchLimits {
            states: 50,
            ..LIMITS
        },
    );
    assert!(!result.complete && result.violation.is_none(), "{result}");
}

#[test]
fn flush_ids_and_boot_seeds_on_disk_are_unique_over_restarts() {
    for model in [Flusher::WritesIds, Flusher::WritesSeeds] {
        let result = explore(model, LIMITS);
        assert!(result.complete, "{model:?}: {result}");
    }
}

#[test]
fn flush_id_that_a_message_or_peer_keeps_is_not_reused() {
    let result = explore(Flusher::SendsIds, LIMITS);
    assert!(result.complete, "{result}");
}
