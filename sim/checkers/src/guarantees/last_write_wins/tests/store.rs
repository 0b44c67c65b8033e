//! A correct last-write-wins store with one key, under wrong clocks, lost messages, partitions, crashes and wipes. A tick is a millisecond.

use netsplit::hash::mix;
use netsplit::kv::{Request, Response, Revision, Value};

use super::Case;
use crate::Call;
use crate::fault_log::FaultLog;
use crate::test_util::{KEY, call, ms, n, value};

#[derive(Clone, Copy, Debug)]
pub(super) struct Design {
    pub(super) servers: usize,
    pub(super) clients: usize,
    /// Whether timestamps follow the clocks. Otherwise they are Lamport's counters.
    pub(super) has_clocks: bool,
    /// Whether a server syncs before it acknowledges. In any case it shows what it has not synced.
    pub(super) durable_writes: bool,
    /// Whether a delete of an absent key does nothing.
    pub(super) skips_deletes: bool,
    /// One write in so many is a delete.
    pub(super) writes_per_delete: u64,
    pub(super) ticks_per_fault: u64,
    pub(super) ticks_per_comparison: u64,
}

/// A timestamp, the operation that breaks its ties, and the value.
type Version = (u64, u64, Option<Value>);

#[derive(Clone, Copy, Default)]
struct Server {
    memory: Version,
    disk: Version,
    clock_ahead: u64,
    side: u64,
}

/// An open operation: its server, its start, its request, and its response once the server has done it.
type Open = (usize, u64, Request, Option<Response>);

struct Store {
    design: Design,
    state: u64,
    now: u64,
    servers: Vec<Server>,
    clients: Vec<Option<Open>>,
    /// Versions on their way to servers, with the ticks of their arrival.
    messages: Vec<(u64, usize, Version)>,
    case: Case,
}

/// A history of about so many operations, which ends with a comparison.
pub(super) fn run(design: Design, seed: u64, operations: usize) -> Case {
    let mut store = Store {
        design,
        state: seed,
        now: 0,
        servers: vec![Server::default(); design.servers],
        clients: vec![None; design.clients],
        messages: Vec::new(),
        case: Case {
            faults: FaultLog::new(Vec::from_iter((1..=design.servers as u32).map(n))),
            durable_writes: design.durable_writes,
            ..Case::new(&[])
        },
    };
    while store.case.calls.len() < operations {
        store.tick();
    }
    store.compare();
    store.case.calls.sort_by_key(|call| call.invoked);
    store.case
}

impl Store {
    fn below(&mut self, bound: u64) -> u64 {
        self.state = self.state.wrapping_add(1);
        mix(mix(self.state)) % bound
    }

    fn any_server(&mut self) -> usize {
        self.below(self.servers.len() as u64) as usize
    }

    fn tick(&mut self) {
        self.now += 1;
        let now = self.now;
        for (_, server, version) in self.messages.extract_if(.., |message| message.0 <= now) {
            let memory = &mut self.servers[server].memory;
            *memory = version.max(*memory);
        }
        let server = self.any_server();
        match self.below(20) {
            0 => self.replicate(server),
            1 => self.servers[server].disk = self.servers[server].memory,
            _ => {}
        }
        if self.below(self.design.ticks_per_fault) == 0 {
            self.inject(server);
        } else if self.below(self.design.ticks_per_comparison) == 0 {
            self.compare();
        } else {
            let client = self.below(self.clients.len() as u64) as usize;
            self.advance(client);
        }
    }

    fn replicate(&mut self, from: usize) {
        for to in 0..self.servers.len() {
            if self.servers[to].side == self.servers[from].side && self.below(5) > 0 {
                let arrival = self.now + self.below(12);
                self.messages.push((arrival, to, self.servers[from].memory));
            }
        }
    }

    fn inject(&mut self, server: usize) {
        let (id, at) = (n(server as u32 + 1), ms(self.now));
        match self.below(10) {
            0..3 => self.servers[server].clock_ahead = self.below(500),
            3..5 => self.servers[server].side = self.below(3),
            5 => self.servers.iter_mut().for_each(|server| server.side = 0),
            6 => {
                let client = self.below(self.clients.len() as u64) as usize;
                self.give_up(client);
            }
            kind => {
                if kind == 9 {
                    self.servers[server].disk = Version::default();
                    self.case.faults.disk_damaged(id, at);
                }
                self.servers[server].memory = self.servers[server].disk;
                self.case.faults.crashed(id, at);
                self.case.faults.restarted(id, at);
                // Some responses are on their way, and some requests reach the next life.
                for client in 0..self.clients.len() {
                    if self.clients[client].is_some_and(|open| open.0 == server)
                        && self.below(3) > 0
                    {
                        self.give_up(client);
                    }
                }
            }
        }
    }

    /// Lets a client invoke an operation, its server do it, or the response arrive.
    fn advance(&mut self, client: usize) {
        self.clients[client] = match self.clients[client] {
            None => {
                let (server, new) = (self.any_server(), value(self.now));
                let request = match self.below(10) {
                    0..5 => Request::Get(KEY),
                    _ if self.below(self.design.writes_per_delete) == 0 => Request::Delete(KEY),
                    5 => Request::Cas(KEY, self.servers[server].memory.2, new),
                    _ => Request::Put(KEY, new),
                };
                Some((server, self.now, request, None))
            }
            Some((server, from, request, None)) => {
                Some((server, from, request, Some(self.serve(server, request))))
            }
            Some(open) => {
                self.case.calls.push(self.call(open));
                None
            }
        };
    }

    fn serve(&mut self, index: usize, request: Request) -> Response {
        let (design, server) = (self.design, &mut self.servers[index]);
        let (newest, _, held) = server.memory;
        let clock = u64::from(design.has_clocks) * (self.now + server.clock_ahead);
        let stamp = clock.max(newest + 1);
        server.memory = match request {
            Request::Put(_, new) => (stamp, self.now, Some(new)),
            Request::Cas(_, old, new) if old == held => (stamp, self.now, Some(new)),
            Request::Delete(_) if design.skips_deletes && held.is_none() => server.memory,
            Request::Delete(_) => (stamp, self.now, None),
            Request::Get(_) | Request::Cas(..) => return Response::Found(held, Revision(0)),
        };
        if design.durable_writes {
            server.disk = server.memory;
        }
        self.replicate(index);
        Response::Written(Revision(0))
    }

    fn call(&self, (server, from, request, response): Open) -> Call {
        let response = response.unwrap_or(Response::Written(Revision(0)));
        call(server as u32 + 1, (from, self.now), request, response)
    }

    fn give_up(&mut self, client: usize) {
        if let Some(open) = self.clients[client].take() {
            self.case.calls.push(self.call(open).unanswered());
        }
    }

    /// Ends the open operations, lets the servers converge, and reads the key at each.
    fn compare(&mut self) {
        for client in 0..self.clients.len() {
            while self.clients[client].is_some() {
                self.now += 1;
                self.advance(client);
            }
        }
        let held = self.servers.iter().map(|server| server.memory);
        let sent = self.messages.drain(..).map(|message| message.2);
        let newest = held.chain(sent).max().unwrap_or_default();
        for server in 0..self.servers.len() {
            self.now += 1;
            (self.servers[server].memory, self.servers[server].side) = (newest, 0);
            let found = Response::Found(newest.2, Revision(0));
            let read = self.call((server, self.now, Request::Get(KEY), Some(found)));
            self.case.compared.insert(read.op);
            self.case.calls.push(read);
        }
    }
}
