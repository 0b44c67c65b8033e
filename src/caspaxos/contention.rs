//! Contended keys: servers forward their requests to the last proposer, which decides all of them with one ballot.
//!
//! Backoff alone cannot serve many distant clients of one key. A change takes two round trips, so 20 clients at a latency of 50 ms
//! wait for 4 s even if no ballot is preempted. Meanwhile each client retries at other servers, which all become proposers.
//!
//! A key is *contended* at a server once a request has waited there for long and through several ballots, or another server has
//! forwarded one. It stays so until it is idle. For a contended key:
//!
//! - The server with the highest ballot is the *last proposer*. It batches its queue, and responds to the clients itself.
//! - The other servers give up their proposals, and forward the requests. They do not wait for the result, since clients retry.
//! - A server proposes by itself if the last proposer has fallen silent, or has left a forwarded request without response.
//!
//! Safety depends on none of this: to the receiver, a forwarded request is one more retry of its client.

use netsplit::kv::{Key, Request};
use netsplit::{NodeId, Outbox, SortedMap, SortedSet, Span, Time};
use netsplit_common::register::{self, Ballot, ChangeId};

use super::CasPaxos;
use super::message::Message;
use super::options::Options;
use super::server::Server;
use super::storage::Content;

/// Number of its own ballots after which a server takes a long wait for contention. A proposer without a quorum keeps its ballot.
const CONTENDED_BALLOTS: u32 = 3;

/// Number of clients that wait for a key at one server, below which backoff gets one more round. It nearly always suffices for them.
const MANY_CLIENTS: usize = 4;

/// Contention at one server.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Contention {
    /// Newest request of each client, until this server answers it.
    requests: SortedMap<NodeId, KnownRequest>,
    /// Keys that are contended, or were so at their last step.
    keys: SortedMap<Key, ContendedKey>,
}

/// A request that has reached this server, from its client or from another server.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct KnownRequest {
    id: ChangeId,
    request: Request,
    /// Time of its first arrival.
    arrived: Time,
    /// Number of ballots that this server has used for the key while the request was pending, and the last of them.
    ballots: (u32, Ballot),
    /// Time at which this server first forwarded it.
    forwarded: Option<Time>,
    /// True if its client still asks long after that. The last proposer may be unable to reach the client, or to hear this server.
    is_unserved: bool,
}

/// State of a contended key.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct ContendedKey {
    /// Highest ballot that this server knows of, and whether it has reached phase 2.
    highest: (Ballot, bool),
    /// Time at which that last changed. Resends do not count, since a proposer without a quorum repeats them for ever.
    progressed: Time,
    /// Time of the last step of the key's register.
    active: Time,
}

/// Wait after which a request is overdue: a round each for its proposer and two competitors.
fn long_wait(options: &Options) -> Span {
    options.contended_round() * 3
}

/// Time without a step after which a key is no longer contended. It outlasts the longest backoff.
fn idle_time(options: &Options) -> Span {
    options.contended_round() * 5
}

impl ContendedKey {
    fn new(highest: Ballot, now: Time) -> ContendedKey {
        ContendedKey {
            highest: (highest, false),
            progressed: now,
            active: now,
        }
    }

    fn observe(&mut self, progress: (Ballot, bool), now: Time) {
        if progress > self.highest {
            (self.highest, self.progressed) = (progress, now);
        }
    }
}

impl Contention {
    /// Records the arrival of a request.
    pub(super) fn on_request(
        &mut self,
        now: Time,
        id: ChangeId,
        request: Request,
        options: &Options,
    ) {
        match self.requests.get_mut(&id.by) {
            Some(known) if known.id > id => {}
            Some(known) if known.id == id => {
                let is_long_ago = |at| now.since(at) >= long_wait(options);
                known.is_unserved = known.forwarded.is_some_and(is_long_ago);
            }
            _ => {
                let known = KnownRequest {
                    id,
                    request,
                    arrived: now,
                    ballots: (0, Ballot::ZERO),
                    forwarded: None,
                    is_unserved: false,
                };
                self.requests.insert(id.by, known);
            }
        }
    }

    /// Learns of the last proposer from a message of a key's register. A server that is no acceptor has only the rejections.
    pub(super) fn on_message(&mut self, now: Time, key: Key, message: &register::Message<Content>) {
        let Some(contended) = self.keys.get_mut(&key) else {
            return;
        };
        let progress = match *message {
            register::Message::Prepare { ballot } => (ballot, false),
            register::Message::Accept { ballot, .. } => (ballot, true),
            register::Message::Refused { promised, .. } => (promised, false),
            register::Message::Promise { .. } | register::Message::Accepted { .. } => return,
        };
        contended.observe(progress, now);
    }

    /// Forgets an answered request. If its response is lost, the retry has not waited for other proposers.
    pub(super) fn on_answer(&mut self, id: ChangeId) {
        if self.request(id).is_some() {
            self.requests.remove(&id.by);
        }
    }

    /// Record of a change, unless its client has sent a newer request or it has no client.
    fn request(&mut self, id: ChangeId) -> Option<&mut KnownRequest> {
        self.requests.get_mut(&id.by).filter(|known| known.id == id)
    }
}

impl Server {
    /// Takes over the requests of a server that has given way to this ballot.
    pub(super) fn on_forward(
        &mut self,
        now: Time,
        (key, ballot): (Key, Ballot),
        requests: &[(ChangeId, Request)],
        out: &mut Outbox<CasPaxos>,
    ) {
        self.begin_contention(now, key);
        if let Some(contended) = self.contention.keys.get_mut(&key) {
            // The requests move on only to a higher ballot, so they cannot circle.
            contended.observe((ballot, false), now);
            contended.active = now;
        }
        self.on_requests(now, key, requests, out);
    }

    fn begin_contention(&mut self, now: Time, key: Key) {
        let register = self.register(key);
        register.set_batching(true);
        let contended = ContendedKey::new(register.promised(), now);
        self.contention.keys.entry(key).or_insert(contended);
    }

    /// Ends the contention of a key that has been idle.
    pub(super) fn expire_contention(&mut self, now: Time, key: Key) {
        let is_idle = |it: &ContendedKey| now.since(it.active) >= idle_time(&self.config.options);
        if self.contention.keys.get(&key).is_some_and(is_idle) {
            self.contention.keys.remove(&key);
            self.register(key).set_batching(false);
        }
    }

    /// Looks at a key after a step of its register: detects contention, and gives way to the last proposer.
    pub(super) fn resolve_contention(&mut self, now: Time, key: Key, out: &mut Outbox<CasPaxos>) {
        if !self.config.options.forwarding {
            return;
        }
        if !self.contention.keys.contains_key(&key) && self.detect_contention(now, key) {
            self.begin_contention(now, key);
        }
        let Some(contended) = self.contention.keys.get_mut(&key) else {
            return;
        };
        contended.active = now;
        if let Some(own) = self.registers.get(key).and_then(|it| it.own_ballot()) {
            contended.observe((own, false), now);
            self.forward(now, key, &[], out);
        }
    }

    /// Counts the present ballot for the pending requests of a key, and returns whether they show contention.
    fn detect_contention(&mut self, now: Time, key: Key) -> bool {
        let Some(register) = self.registers.get(key) else {
            return false;
        };
        let Some(ballot) = register.own_ballot() else {
            return false;
        };
        let (mut clients, mut longest) = (0, Span::ZERO);
        for pending in register.pending() {
            if let Some(known) = self.contention.request(pending.id) {
                let (count, last) = known.ballots;
                known.ballots = (count + u32::from(ballot != last), ballot);
                clients += 1;
                if known.ballots.0 >= CONTENDED_BALLOTS {
                    longest = longest.max(now.since(known.arrived));
                }
            }
        }
        let options = &self.config.options;
        let extra = options.contended_round() * u64::from(clients < MANY_CLIENTS);
        longest >= long_wait(options) + extra
    }

    /// Forwards the pending and the new requests of a contended key to its last proposer. Returns false if this server has to
    /// propose them.
    pub(super) fn forward(
        &mut self,
        now: Time,
        key: Key,
        new: &[(ChangeId, Request)],
        out: &mut Outbox<CasPaxos>,
    ) -> bool {
        let Some(contended) = self.contention.keys.get(&key) else {
            return false;
        };
        let (ballot, _) = contended.highest;
        let is_silent = now.since(contended.progressed) >= self.config.options.contended_round();
        if ballot.node == self.me || ballot == Ballot::ZERO || is_silent {
            return false;
        }
        let pending = self.register(key).pending().map(|pending| pending.id);
        let ids: SortedSet<ChangeId> = pending.chain(new.iter().map(|(id, _)| *id)).collect();
        // The reads that copy keys to new acceptors are this server's own.
        let mut must_stay = |id: &ChangeId| {
            id.by == self.me
                || self
                    .contention
                    .request(*id)
                    .is_some_and(|it| it.is_unserved)
        };
        if ids.iter().any(&mut must_stay) {
            return false;
        }
        let actions = self.register(key).withdraw_all();
        self.carry_out(key, actions, out);
        self.overdue.on_answer(key);
        let mut requests = Vec::new();
        for id in ids {
            if let Some(known) = self.contention.request(id) {
                known.forwarded.get_or_insert(now);
                requests.push((id, known.request));
            }
        }
        if !requests.is_empty() {
            let message = Message::Forward {
                key,
                ballot,
                requests,
            };
            // Past the flush: the requests are the clients', and the ballot is only a hint.
            out.send_past_flush(ballot.node, message);
        }
        true
    }
}
