//! A mode without guarantees, whose servers exchange beats, write records, and report every input as an event.
//!
//! ```text
//! every 10ms   n1 -> n2 n3   beat N      sent without waiting for the flush
//!              n1            write N, flush
//! 500us later  n1 -> n2      kept N      sent after the flush
//! ```

use std::fmt;
use std::sync::Arc;

use netsplit::{
    Cluster, Config, Damage, DiskError, Extras, FaultModel, Guarantee, Incarnation, Input,
    LossyQueue, Mode, NodeClass, NodeId, Now, OpId, OpKind, Operation, Outbox, Outcome, Process,
    Protocol, Queue, Role, Size, Span, Time,
};
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Probe;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Options {
    /// Time between two beats.
    interval: Span,
    /// Number of beats at each tick.
    burst: u64,
    /// Size of a message, in bytes.
    size: usize,
    /// Capacity of the inbox, in beats.
    capacity: usize,
    /// Time between two removals of all beats from the inbox.
    empties: Span,
    /// Time that a client takes to respond, and so the length of the recovery phase.
    answers: Span,
    /// Whether a server continues when its disk fails.
    stubborn: bool,
    /// Whether it writes again at once after a disk error.
    retries: bool,
    /// Whether beats wait for earlier flushes.
    holds_beats: bool,
    /// Name of a function that panics.
    panics_in: String,
    /// Whether a record replaces all earlier ones.
    rewrites: bool,
    /// Number of servers that may lose their disks.
    lost_servers: u32,
    /// Number of messages in flight to n1 from which on all servers are needed for progress.
    critical_backlog: usize,
    /// Time that a server takes to stop when asked; zero if it never does.
    quits: Span,
    /// Time between two lookups of the servers; zero for none.
    resolves: Span,
}

impl Default for Options {
    fn default() -> Self {
        Options {
            interval: Span::millis(10),
            burst: 1,
            size: 100,
            capacity: 1000,
            empties: Span::millis(50),
            answers: Span::ZERO,
            stubborn: false,
            retries: false,
            holds_beats: false,
            panics_in: String::new(),
            rewrites: false,
            lost_servers: 9,
            critical_backlog: 1_000_000,
            quits: Span::ZERO,
            resolves: Span::ZERO,
        }
    }
}

/// A beat or a receipt, with its number and its size.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Message {
    /// To every other server.
    Beat(u64, usize),
    /// To the next server: this record is durable.
    Kept(u64, usize),
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Timer {
    Tick,
    Empty,
    Stop,
    Resolve,
    Answer(OpId),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Event {
    Boots(Vec<Result<u64, Damage>>, Time),
    Hears(NodeId, Message),
    Wrote(u64),
    Empties(Vec<u64>),
    Told(DiskError),
    Wall(Wall),
    Asked,
    Knows(Vec<NodeId>),
}

/// Deviation of the wall clock from the monotonic clock between two ticks.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Wall {
    StandsStill,
    Leaps(Span),
    FallsBack(Span),
}

/// A client that responds to itself after a delay.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Client(Span);

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Server {
    me: NodeId,
    others: Vec<NodeId>,
    next: NodeId,
    options: Options,
    beats: u64,
    record: u64,
    inbox: Queue<u64>,
    looked: (Time, Time),
}

impl Protocol for Probe {
    type Message = Message;
    type Timer = Timer;
    type Record = u64;
    type Request = u64;
    type Response = u64;
    type Note = Event;
    type Options = Options;
}

impl Server {
    fn tick(&mut self, now: Now, out: &mut Outbox<Probe>) {
        out.arm(Timer::Tick, self.options.interval);
        self.look_at_the_wall(now, out);
        for _ in 0..self.options.burst {
            self.beats += 1;
            for other in &self.others {
                let beat = Message::Beat(self.beats, self.options.size);
                if self.options.holds_beats {
                    out.send(*other, beat);
                } else {
                    // A beat depends on no record.
                    out.send_past_flush(*other, beat);
                }
            }
        }
        if self.options.rewrites {
            out.rewrite(vec![self.record]);
        } else {
            out.write(self.record);
        }
        out.note(Event::Wrote(self.record));
        out.flush();
        out.send(self.next, Message::Kept(self.record, self.options.size));
        self.record += 1;
    }

    fn look_at_the_wall(&mut self, now: Now, out: &mut Outbox<Probe>) {
        let nanos = |to: Time, from: Time| to.as_nanos() as i64 - from.as_nanos() as i64;
        let (wall, mono) = std::mem::replace(&mut self.looked, (now.wall, now.mono));
        let (by_wall, by_mono) = (nanos(now.wall, wall), nanos(now.mono, mono));
        let off = Span::nanos(by_wall.abs_diff(by_mono));
        if by_wall == 0 {
            out.note(Event::Wall(Wall::StandsStill));
        } else if by_wall > by_mono {
            out.note(Event::Wall(Wall::Leaps(off)));
        } else if by_wall < by_mono {
            out.note(Event::Wall(Wall::FallsBack(off)));
        }
    }
}

impl Process for Server {
    type Protocol = Probe;

    /// Record 0 distinguishes a first start from a start after a wipe.
    fn format(config: &Config<Probe>, _: NodeId) -> Vec<u64> {
        assert_ne!(config.options.panics_in, "format");
        vec![0]
    }

    fn gauges(&self) -> Vec<(&'static str, u64)> {
        assert_ne!(self.options.panics_in, "gauges");
        Vec::new()
    }

    fn boot(
        config: &Arc<Config<Probe>>,
        me: NodeId,
        life: Incarnation,
        now: Now,
        disk: &[Result<u64, Damage>],
        out: &mut Outbox<Probe>,
    ) -> Server {
        let options = &config.options;
        out.note(Event::Boots(disk.to_vec(), now.wall));
        out.arm(Timer::Tick, options.interval);
        out.arm(Timer::Empty, options.empties);
        if options.resolves > Span::ZERO {
            out.arm(Timer::Resolve, options.resolves);
        }
        let last = disk.iter().flatten().copied().max();
        Server {
            me,
            others: config.others(me).collect(),
            next: NodeId::server(me.number() % config.servers.len() as u32 + 1),
            options: options.clone(),
            // Beats of different incarnations have different numbers.
            beats: u64::from(life.0) * 1000,
            record: last.map_or(0, |last| last + 1),
            inbox: Queue::new(options.capacity),
            looked: (now.wall, now.mono),
        }
    }

    fn step(&mut self, now: Now, input: Input<Probe>, out: &mut Outbox<Probe>) {
        match input {
            Input::Fired(Timer::Tick) => self.tick(now, out),
            Input::Fired(Timer::Empty) => {
                out.arm(Timer::Empty, self.options.empties);
                let all = std::iter::from_fn(|| self.inbox.pop()).collect();
                out.note(Event::Empties(all));
            }
            Input::Delivered(from, message) => {
                if let Message::Beat(number, _) = message {
                    // A full queue drops the beat.
                    let _ = self.inbox.push(number);
                }
                out.note(Event::Hears(from, message));
            }
            Input::Failed(error) => {
                out.note(Event::Told(error));
                if self.options.retries {
                    out.write(self.record);
                }
                if !self.options.stubborn {
                    out.stop("the disk failed");
                }
            }
            Input::Quit => {
                out.note(Event::Asked);
                if self.options.quits > Span::ZERO {
                    out.arm(Timer::Stop, self.options.quits);
                }
            }
            Input::Fired(Timer::Stop) => out.stop("was asked to quit"),
            Input::Fired(Timer::Resolve) => {
                out.arm(Timer::Resolve, self.options.resolves);
                out.resolve();
            }
            Input::Resolved(servers) => out.note(Event::Knows(servers)),
            Input::Fired(Timer::Answer(_)) | Input::Flushed(_) | Input::Requested(..) => {}
            Input::Opened { .. } | Input::Arrived(..) | Input::Credit(..) | Input::Closed(..) => {}
        }
    }

    /// The first server becomes the boss with its fifth beat. No server is ever a ghost.
    fn role(&self) -> Option<Role> {
        let is_boss = self.me.number() == 1 && self.beats % 1000 >= 5;
        is_boss.then_some(Role {
            name: "boss",
            rank: 1,
        })
    }

    fn queues(&mut self) -> Vec<(&'static str, &mut dyn LossyQueue)> {
        vec![("inbox", &mut self.inbox)]
    }
}

impl Process for Client {
    type Protocol = Probe;

    fn boot(
        config: &Arc<Config<Probe>>,
        _: NodeId,
        _: Incarnation,
        _: Now,
        _: &[Result<u64, Damage>],
        _: &mut Outbox<Probe>,
    ) -> Client {
        Client(config.options.answers)
    }

    fn step(&mut self, _: Now, input: Input<Probe>, out: &mut Outbox<Probe>) {
        match input {
            Input::Requested(op, request) if self.0 == Span::ZERO => {
                out.respond(op, Outcome::Ok(request));
            }
            Input::Requested(op, _) => out.arm(Timer::Answer(op), self.0),
            Input::Fired(Timer::Answer(op)) => out.respond(op, Outcome::Ok(0)),
            _ => {}
        }
    }
}

impl Mode for Probe {
    const NAME: &'static str = "probe";
    const ABOUT: &'static str = "beats and receipts, with an event for every input; no guarantees";
    const SERVERS: &'static [NodeClass] = &[NodeClass::alike(1..=9)];
    const OPERATIONS: &'static [Operation<Probe>] = &[Operation {
        name: "ask",
        about: "get a response",
        does: OpKind::Write,
        request: |_, args| args.value.name,
    }];
    const ROLES: &'static [&'static str] = &["boss", "ghost"];
    const EXTRAS: Extras<Self> = Extras {
        queues: &["inbox"],
        ..Extras::DEFAULT
    };

    type Server = Server;
    type Client = Client;
    type Invariants = ();

    fn uses_dns(_: &Config<Probe>) -> bool {
        true
    }

    fn promises(_: &Config<Probe>) -> Vec<Guarantee<Probe>> {
        Vec::new()
    }

    fn fault_model(config: &Config<Probe>) -> FaultModel {
        FaultModel {
            lost_servers: config.options.lost_servers,
            lying_flushes: true,
            drift_ppm: 500_000,
            clocks_apart: None,
            queue_missed: Span::ZERO,
        }
    }

    fn can_make_progress(
        config: &Config<Probe>,
        cluster: &impl Cluster<Probe>,
        core: &[NodeId],
    ) -> bool {
        let backlog = cluster.messages_in_flight(config.servers[0]).len();
        core.len() > config.servers.len() / 2 && backlog < config.options.critical_backlog
    }

    fn calm_budget(_: &Config<Probe>) -> Span {
        Span::secs(1)
    }

    fn settled(cluster: &impl Cluster<Probe>) -> Result<(), String> {
        let sound = cluster.servers().iter().filter(|id| cluster.is_sound(**id));
        let mut down = sound.filter(|id| cluster.server(**id).is_none());
        down.next()
            .map_or(Ok(()), |id| Err(format!("{id} is down")))
    }
}

impl Size for Message {
    fn size(&self) -> usize {
        match self {
            Message::Beat(_, size) | Message::Kept(_, size) => *size,
        }
    }
}

netsplit::kinds! { Message {
    "beat" => Self::Beat(..),
    "kept" => Self::Kept(..),
} }

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Beat(number, _) => write!(f, "beat {number}"),
            Message::Kept(record, _) => write!(f, "kept {record}"),
        }
    }
}

netsplit::kinds! { Event {
    "boots" => Self::Boots(..),
    "hears" => Self::Hears(..),
    "wrote" => Self::Wrote(_),
    "empties" => Self::Empties(_),
    "told" => Self::Told(_),
    "wall" => Self::Wall(_),
    "asked" => Self::Asked,
    "knows" => Self::Knows(_),
} }

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Event::Boots(found, wall) => {
                write!(f, "boots at {wall} with")?;
                for record in found {
                    match record {
                        Ok(record) => write!(f, " {record}")?,
                        Err(Damage::Torn) => f.write_str(" torn")?,
                        Err(Damage::Rotten) => f.write_str(" rotten")?,
                    }
                }
                f.write_str(if found.is_empty() { " nothing" } else { "" })
            }
            Event::Hears(from, message) => write!(f, "hears {from}: {message}"),
            Event::Wrote(record) => write!(f, "wrote {record}"),
            Event::Empties(beats) => {
                f.write_str("empties")?;
                beats.iter().try_for_each(|beat| write!(f, " {beat}"))
            }
            Event::Told(error) => write!(f, "told: {error}"),
            Event::Asked => f.write_str("asked to quit"),
            Event::Knows(servers) => {
                f.write_str("knows")?;
                servers.iter().try_for_each(|server| write!(f, " {server}"))
            }
            Event::Wall(Wall::StandsStill) => f.write_str("wall stands still"),
            Event::Wall(Wall::Leaps(by)) => write!(f, "wall leaps by {by}"),
            Event::Wall(Wall::FallsBack(by)) => write!(f, "wall falls back by {by}"),
        }
    }
}
