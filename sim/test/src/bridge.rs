//! The async code of a test as a client of binaries: its sockets are translated into those of the supervisor.
//!
//! Both sides get room for more bytes as soon as these have passed, so such a connection has no back pressure.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::net::{Ipv4Addr, SocketAddr};
use std::rc::Rc;
use std::sync::Arc;

use netsplit::{
    CloseReason, Config, Effect, Incarnation, Input, NodeId, Now, Outbox, Process, Span, StreamId,
    StreamIds, Time,
};
use netsplit_async::{Async, AsyncProcess, Message, Wakeup};
use netsplit_program::driver::{
    Arrival, ConnectionId, Departure, Driver, DriverInput, DriverOutput, DriverStart,
    FIRST_CONNECTION, Header, Segment,
};

use crate::plan::TestMode;
use crate::service::{Planned, TestRun};

/// Time until a writer gets room again. With none, one that writes without end would stop the clock.
const ROOM_DELAY: Span = Span::micros(100);
const CREDIT: u32 = 1 << 20;

type Inner = Async<Planned>;

pub(crate) struct Bridge {
    process: AsyncProcess<Planned>,
    out: Outbox<Inner>,
    addresses: BTreeMap<NodeId, Ipv4Addr>,
    /// Each connection, in the order of their numbers.
    streams: Vec<StreamId>,
    /// The number of each connection that is not over, and whether its data has ended.
    open: BTreeMap<StreamId, (ConnectionId, bool)>,
    timers: Vec<(Wakeup, Time)>,
    /// The inputs for this step, and for the next one.
    inputs: VecDeque<Input<Inner>>,
    later: Vec<Input<Inner>>,
}

impl Bridge {
    pub(crate) fn start(start: DriverStart, mode: TestMode) -> Bridge {
        let (clients, servers): (Vec<_>, _) = start.addresses.keys().partition(|it| it.is_client());
        let (mut out, options) = (Outbox::new(), mode.service_options());
        let run = TestRun {
            orders: start.orders,
            ..TestRun::new(mode, start.seed, Default::default())
        };
        out.share(Some(Rc::new(RefCell::new(run))));
        (*out.boot_seed(), *out.client_count()) = (start.seed, clients.len() as u32);
        *out.stream_ids() = StreamIds::new(start.me);
        let (config, life) = (
            Arc::new(Config { servers, options }),
            Incarnation(start.restarts),
        );
        Bridge {
            process: AsyncProcess::boot(&config, start.me, life, start.now, &[], &mut out),
            out,
            addresses: start.addresses,
            streams: Vec::new(),
            open: BTreeMap::new(),
            timers: Vec::new(),
            inputs: VecDeque::new(),
            later: Vec::new(),
        }
    }

    fn arrive(&mut self, arrival: Arrival, output: &mut DriverOutput) {
        let (id, segment) = match arrival {
            Arrival::Connected(id) => return self.connect(id),
            Arrival::Refused(id) => return self.end(id, CloseReason::Refused),
            Arrival::Segment(id, segment) => (id, segment),
            Arrival::Datagram(Header { from, to, .. }, data) => {
                let node = self.addresses.iter().find(|it| *it.1 == from.ip());
                let message = Message::Datagram {
                    from: from.port(),
                    to: to.port(),
                    data,
                };
                return self
                    .inputs
                    .extend(node.map(|it| Input::Delivered(*it.0, message)));
            }
            _ => return,
        };
        let arrived =
            |message| Input::Arrived(self.streams[(id - FIRST_CONNECTION) as usize], message);
        match segment {
            Segment::Data(bytes) => {
                let room = Segment::Window(bytes.len() as u32);
                output.departures.push(Departure::Segment(id, room));
                self.inputs.push_back(arrived(Message::Data(bytes)));
            }
            Segment::Finish => self.inputs.push_back(arrived(Message::Finish)),
            Segment::Close => {
                self.inputs.push_back(arrived(Message::Finish));
                self.end(id, CloseReason::Finished);
            }
            Segment::Reset => self.end(id, CloseReason::Reset),
            _ => {}
        }
    }

    fn connect(&mut self, id: ConnectionId) {
        let stream = self.streams[(id - FIRST_CONNECTION) as usize];
        if let Some((_, port)) = self.process.ports(stream) {
            self.inputs.extend([
                Input::Opened {
                    stream,
                    credit: CREDIT,
                },
                Input::Arrived(stream, Message::Listening(vec![port])),
            ]);
        }
    }

    fn end(&mut self, id: ConnectionId, why: CloseReason) {
        let stream = self.streams[(id - FIRST_CONNECTION) as usize];
        self.inputs.extend(
            self.open
                .remove(&stream)
                .map(|_| Input::Closed(stream, why)),
        );
    }

    fn push(&mut self, stream: StreamId, message: Message) -> Option<Departure> {
        let (id, is_finished) = self.open.get_mut(&stream)?;
        let segment = match message {
            Message::Data(bytes) => {
                let length = bytes.len() as u32;
                let room = Input::Arrived(stream, Message::Window(length));
                self.later.extend([Input::Credit(stream, length), room]);
                Segment::Data(bytes)
            }
            Message::Finish => {
                *is_finished = true;
                Segment::Finish
            }
            _ => return None,
        };
        Some(Departure::Segment(*id, segment))
    }

    fn execute(
        &mut self,
        effect: Effect<Inner>,
        now: Now,
        output: &mut DriverOutput,
    ) -> Option<Departure> {
        match effect {
            Effect::Open(stream) => {
                let ((from, port), id) = (
                    self.process.ports(stream)?,
                    FIRST_CONNECTION + self.streams.len() as ConnectionId,
                );
                self.streams.push(stream);
                self.open.insert(stream, (id, false));
                let to = SocketAddr::from((*self.addresses.get(&stream.to)?, port));
                return Some(Departure::Connect(id, ([0; 4], from).into(), to));
            }
            Effect::Push {
                stream, message, ..
            } => return self.push(stream, message),
            Effect::Close(stream) => {
                let (id, is_finished) = self.open.remove(&stream)?;
                let last = if is_finished {
                    Segment::Close
                } else {
                    Segment::Reset
                };
                return Some(Departure::Segment(id, last));
            }
            Effect::Send {
                to: node,
                message: Message::Datagram { from, to, data },
                ..
            } => {
                let to = SocketAddr::from((*self.addresses.get(&node)?, to));
                return Some(Departure::Datagram(
                    Header::new(([0; 4], from).into(), to),
                    data,
                ));
            }
            Effect::Respond(op, outcome) => output.outcomes.push((op, outcome)),
            Effect::Flush(flush) => self.later.push(Input::Flushed(flush)),
            Effect::Arm(timer, within) => {
                self.timers.retain(|it| it.0 != timer);
                self.timers.push((timer, now.mono + within.min));
            }
            Effect::Disarm(timer) => self.timers.retain(|it| it.0 != timer),
            _ => {}
        }
        None
    }
}

impl Driver for Bridge {
    fn step(&mut self, now: Now, input: DriverInput) -> DriverOutput {
        let mut output = DriverOutput::default();
        self.inputs.extend(self.later.drain(..));
        match input {
            DriverInput::Arrival(arrival) => self.arrive(arrival, &mut output),
            DriverInput::Request(op, request, abandonment) => {
                TestRun::plan_abandonment(&self.process, abandonment);
                self.inputs.push_back(Input::Requested(op, request))
            }
            _ => {
                let due = self.timers.extract_if(.., |it| it.1 <= now.mono);
                self.inputs.extend(due.map(|it| Input::Fired(it.0)));
            }
        }
        loop {
            for effect in Vec::from_iter(self.out.drain()) {
                let departure = self.execute(effect, now, &mut output);
                output.departures.extend(departure);
            }
            let Some(input) = self.inputs.pop_front() else {
                break;
            };
            self.process.step(now, input, &mut self.out);
        }
        let timers = self.timers.iter().map(|it| it.1.since(now.mono));
        output.wake_in = timers
            .chain((!self.later.is_empty()).then_some(ROOM_DELAY))
            .min();
        output
    }
}
