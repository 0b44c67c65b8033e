//! Client: publishes to services and subscribes to them through one session server at a time.

use std::ops::RangeInclusive;
use std::sync::Arc;

use netsplit::kv::{Key, Value};
use netsplit::process::{Config, Damage, Input, Outcome, Process};
use netsplit::{Incarnation, NodeId, Now, OpId, Outbox, SortedMap, StreamId};

use super::SessionData;
use super::connection::Connection;
use super::digest::Sum;
use super::events::Event;
use super::ids::{CallId, ProcessId, RegisterId, SESSION};
use super::lock::Record;
use super::marker::Marker;
use super::message::{ClientRequest, Datum, Message, Timer};
use super::options::Options;
use super::request::{Request, Response};
use super::self_preservation::Preserved;

/// Range of all services.
const ALL: RangeInclusive<Key> = Key(0)..=Key(u32::MAX);

/// Client of the registry. It requests its registrations and subscriptions again from every session server that it connects
/// to.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Client {
    pub(super) me: ProcessId,
    config: Arc<Config<SessionData>>,
    sessions: Arc<[NodeId]>,
    /// Position of the current session server.
    current: usize,
    pub(super) connection: Connection,
    /// Registrations, also withdrawn ones.
    pub(super) publications: SortedMap<Key, Publication>,
    /// Subscriptions.
    pub(super) subscriptions: SortedMap<Key, Subscription>,
    /// Current operation.
    operation: Option<(OpId, Request)>,
    /// Whether the timer is set to repeat requests from before the current operation. New requests must not put it off.
    has_backlog: bool,
    /// Connection that was given up last because of a timeout, in its last state. Invariants read it.
    pub(super) given_up: Option<Connection>,
    /// Connection of the last acknowledgement or push since the present one was established. Invariants read it.
    pub(super) heard: Option<StreamId>,
}

/// State of a service that the client publishes to.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Publication {
    /// Number of changes that the client made.
    pub version: u64,
    /// Registered value; `None` after a withdrawal. With `self_preservation`, a withdrawal registers a reserved value instead.
    pub value: Option<Value>,
    /// Whether the session server has acknowledged this state over the current connection.
    pub acknowledged: bool,
}

/// State of a service that the client subscribes to.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Subscription {
    /// Content that was pushed last.
    pub datum: Option<Arc<Datum>>,
    /// Whether the session server has acknowledged the subscription over the current connection.
    pub acknowledged: bool,
    /// Newest value that a read has returned of each registration, with its client's version.
    seen: SortedMap<RegisterId, (u64, Value)>,
    /// Registrations that `self_preservation` keeps listed.
    pub(super) preserved: Preserved,
}

impl Subscription {
    /// Returns the content that was pushed last, and what is preserved. If it has client versions, no registration is older than in an
    /// earlier read.
    fn read(&mut self, reader: RegisterId, options: &Options) -> Option<Response> {
        let datum = self.preserved.added_to(self.datum.as_ref()?);
        let mut registered = Arc::clone(&datum.registered);
        let pushed = datum.registered.iter().zip(&datum.client_versions);
        for (position, (&(id, value), &version)) in pushed.enumerate() {
            let seen = self.seen.entry(id).or_insert((version, value));
            if seen.0 > version {
                Arc::make_mut(&mut registered)[position].1 = seen.1;
            } else {
                *seen = (version, value);
            }
        }
        if options.preserves() || options.live_instances_stay_listed {
            let instances = registered.iter().filter(|it| Marker::of(it.1).is_none());
            let reader = (reader, Marker::Reader.value());
            let reader = options.live_instances_stay_listed.then_some(reader);
            registered = instances.copied().chain(reader).collect();
        }
        Some(Response::Shown(datum.version, registered))
    }
}

impl Process for Client {
    type Protocol = SessionData;

    fn boot(
        config: &Arc<Config<SessionData>>,
        node: NodeId,
        incarnation: Incarnation,
        _: Now,
        _: &[Result<Record, Damage>],
        out: &mut Outbox<SessionData>,
    ) -> Client {
        let sessions = config.servers.iter().filter(|id| id.letter() == SESSION);
        let sessions: Arc<[NodeId]> = sessions.copied().collect();
        let mut client = Client {
            me: ProcessId { node, incarnation },
            config: Arc::clone(config),
            current: node.number() as usize % sessions.len(),
            sessions,
            connection: Connection::Down,
            publications: SortedMap::new(),
            subscriptions: SortedMap::new(),
            operation: None,
            has_backlog: false,
            given_up: None,
            heard: None,
        };
        client.dial(out);
        client
    }

    fn step(&mut self, now: Now, input: Input<SessionData>, out: &mut Outbox<SessionData>) {
        self.age_preserved(now);
        match input {
            Input::Requested(op, request) => self.on_request(op, request, out),
            Input::Delivered(from, message) => self.on_message(now, from, message, out),
            Input::Fired(timer) => self.on_timer(timer, out),
            Input::Opened { stream, .. } => {
                if self
                    .connection
                    .on_opened((self.me, stream), &self.config.options.client, out)
                {
                    self.request_all(out);
                }
            }
            Input::Arrived(stream, Message::Pong) => self.connection.on_pong(stream),
            Input::Closed(stream, _) => {
                if self.connection.on_closed(stream, out) {
                    self.connect_to_next(out);
                }
            }
            Input::Quit => out.stop("was asked to quit"),
            // Keep-alives are few and small, so credit never runs out; and a client writes nothing to disk.
            Input::Arrived(..) | Input::Credit(..) | Input::Flushed(_) | Input::Failed(_) => {}
            Input::Resolved(_) => {}
        }
    }
}

impl Client {
    /// Removes the preserved registrations whose time is over. It passes only while the client is connected. This needs no timer:
    /// each read is a step, and so is each keep-alive.
    fn age_preserved(&mut self, now: Now) {
        let options = &self.config.options;
        if !options.preserves() {
            return;
        }
        for Subscription { preserved, .. } in self.subscriptions.values_mut() {
            match self.connection.up() {
                Some(_) => preserved.expire(now.mono, options.self_preservation),
                None => preserved.renew(now.mono),
            }
        }
    }

    fn on_request(&mut self, op: OpId, request: Request, out: &mut Outbox<SessionData>) {
        assert!(
            self.operation.is_none(),
            "a client performs one operation at a time"
        );
        self.operation = Some((op, request));
        out.arm(Timer::OperationTimeout, self.config.options.client.give_up);
        match request {
            Request::Publish(service, value) => self.record_change(service, Some(value)),
            Request::Withdraw(service) => self.record_change(service, None),
            Request::Look(service) => {
                self.subscriptions.entry(service).or_default();
                self.complete_operation(out);
            }
        }
        let service = request.service();
        self.request_pending(service..=service, out);
    }

    fn record_change(&mut self, service: Key, value: Option<Value>) {
        let publication = self.publications.entry(service).or_insert(Publication {
            version: 0,
            value: None,
            acknowledged: false,
        });
        let version = publication.version + 1;
        // Subscribers would preserve a registration that only disappears.
        let needs_marker = self.config.options.preserves() && publication.value.is_some();
        *publication = Publication {
            version,
            value: value.or(needs_marker.then(|| Marker::Withdrawn(version).value())),
            acknowledged: false,
        };
    }

    fn on_message(
        &mut self,
        now: Now,
        from: NodeId,
        message: Message,
        out: &mut Outbox<SessionData>,
    ) {
        match message {
            Message::Registered {
                connection,
                requests,
            } if self.is_current(connection) => {
                self.heard = Some(connection);
                requests
                    .iter()
                    .for_each(|request| self.on_acknowledged(request));
                self.complete_operation(out);
            }
            Message::RegisterAgain { connection, held } if self.is_current(connection) => {
                match held {
                    Some(held) => self.on_mismatch(&held, out),
                    None => {
                        self.connection.give_up(out);
                        self.connect_to_next(out);
                    }
                }
            }
            Message::Push {
                connection,
                call,
                datum,
            } if self.is_current(connection) => {
                self.heard = Some(connection);
                self.on_push(now, from, call, datum, out)
            }
            _ => {}
        }
    }

    fn is_current(&self, connection: StreamId) -> bool {
        self.connection.up() == Some(connection)
    }

    fn on_acknowledged(&mut self, request: &ClientRequest) {
        match *request {
            ClientRequest::Publish(service, version, _)
            | ClientRequest::Withdraw(service, version) => {
                if let Some(publication) = self.publications.get_mut(&service)
                    && publication.version == version
                {
                    publication.acknowledged = true;
                }
            }
            ClientRequest::Subscribe(service, _) => {
                if let Some(subscription) = self.subscriptions.get_mut(&service) {
                    subscription.acknowledged = true;
                }
            }
        }
    }

    /// Handles a mismatch: the session server holds these registrations, and not the ones that the client expects.
    fn on_mismatch(&mut self, held: &[(Key, u64)], out: &mut Outbox<SessionData>) {
        let held: SortedMap<Key, u64> = held.iter().copied().collect();
        for (service, publication) in &mut self.publications {
            let has = held.get(service).copied();
            let is_held = match publication.value {
                Some(_) => has == Some(publication.version),
                None => has.is_none(),
            };
            publication.acknowledged &= is_held;
        }
        self.request_pending(ALL, out);
    }

    /// Handles a push. A delayed one can be older than the known content.
    fn on_push(
        &mut self,
        now: Now,
        from: NodeId,
        call: CallId,
        datum: Arc<Datum>,
        out: &mut Outbox<SessionData>,
    ) {
        out.send(from, Message::PushAck(call));
        if let Some(subscription) = self.subscriptions.get_mut(&datum.service)
            && subscription
                .datum
                .as_ref()
                .is_none_or(|known| known.version < datum.version)
        {
            if self.config.options.preserves()
                && let Some(old) = &subscription.datum
            {
                subscription.preserved.on_push(now.mono, old, &datum);
            }
            subscription.datum = Some(datum);
            self.complete_operation(out);
        }
    }

    fn on_timer(&mut self, timer: Timer, out: &mut Outbox<SessionData>) {
        let options = &self.config.options;
        match timer {
            Timer::RegisterAgain => self.request_pending(ALL, out),
            Timer::OperationTimeout => self.on_operation_timeout(out),
            Timer::Reconnect(_) => self.dial(out),
            Timer::ConnectTimeout(_) => {
                self.given_up = Some(self.connection);
                self.connection.give_up(out);
                self.connect_to_next(out);
            }
            Timer::Ping(_) => {
                let sum = options.rules.compare_clients.then(|| self.sum()).flatten();
                let options = &self.config.options.client;
                let before = self.connection;
                if self.connection.ping(sum, options, out) {
                    self.given_up = Some(before);
                    self.connect_to_next(out);
                }
            }
            _ => {}
        }
    }

    /// Digest of all registrations; `None` while one is not acknowledged.
    fn sum(&self) -> Option<Sum> {
        let digest = self.config.options.rules.digest;
        let mut sum = Sum::default();
        for (service, publication) in &self.publications {
            if !publication.acknowledged {
                return None;
            }
            if publication.value.is_some() {
                sum.add(Sum::of_version(
                    digest,
                    self.id(*service),
                    publication.version,
                ));
            }
        }
        Some(sum)
    }

    pub(super) fn id(&self, service: Key) -> RegisterId {
        RegisterId {
            service,
            client: self.me.node,
            incarnation: self.me.incarnation,
        }
    }

    fn dial(&mut self, out: &mut Outbox<SessionData>) {
        let session = self.sessions[self.current];
        self.connection
            .dial(session, &self.config.options.client, out);
    }

    /// Connects to the next session server after a delay.
    fn connect_to_next(&mut self, out: &mut Outbox<SessionData>) {
        out.disarm(Timer::RegisterAgain);
        self.current = (self.current + 1) % self.sessions.len();
        let session = self.sessions[self.current];
        out.arm(Timer::Reconnect(session), self.config.options.client.retry);
    }

    /// Requests all registrations and subscriptions, after a new connection is established.
    fn request_all(&mut self, out: &mut Outbox<SessionData>) {
        self.heard = None;
        self.publications
            .values_mut()
            .for_each(|publication| publication.acknowledged = false);
        self.subscriptions
            .values_mut()
            .for_each(|subscription| subscription.acknowledged = false);
        self.request_pending(ALL, out);
    }

    /// Requests whatever is not acknowledged for these services, and sets the timer to repeat it.
    fn request_pending(&mut self, services: RangeInclusive<Key>, out: &mut Outbox<SessionData>) {
        let Some(connection) = self.connection.up() else {
            return;
        };
        let is_all = services == ALL;
        let publications = self.publications.range(services.clone());
        let publications = publications.filter(|(_, one)| !one.acknowledged);
        let changes = publications.map(|(service, one)| match one.value {
            Some(value) => ClientRequest::Publish(*service, one.version, value),
            None => ClientRequest::Withdraw(*service, one.version),
        });
        let subscriptions = self.subscriptions.range(services);
        let subscriptions = subscriptions.filter(|(_, one)| !one.acknowledged);
        let subscriptions = subscriptions.map(|(service, one)| {
            let version = one.datum.as_ref().map(|datum| datum.version);
            ClientRequest::Subscribe(*service, version)
        });
        let requests: Vec<ClientRequest> = changes.chain(subscriptions).collect();
        if is_all {
            let is_of_operation = |one: &ClientRequest| {
                let subscribes = matches!(one, ClientRequest::Subscribe(..));
                self.operation.is_some_and(|(_, request)| {
                    request.service() == one.service()
                        && subscribes == matches!(request, Request::Look(_))
                })
            };
            self.has_backlog = !requests.iter().all(is_of_operation);
        }
        if requests.is_empty() {
            return;
        }
        let options = &self.config.options.client;
        if is_all || !self.has_backlog {
            out.arm(Timer::RegisterAgain, options.invoke);
        }
        for requests in requests.chunks(options.batch) {
            out.send(
                connection.to,
                Message::Register {
                    connection,
                    incarnation: self.me.incarnation,
                    requests: requests.into(),
                },
            );
        }
    }

    /// Completes the current operation, if its result is known.
    fn complete_operation(&mut self, out: &mut Outbox<SessionData>) {
        let Some((op, request)) = self.operation else {
            return;
        };
        let response = match request {
            Request::Publish(service, _) | Request::Withdraw(service) => {
                let acknowledged = self
                    .publications
                    .get(&service)
                    .is_some_and(|publication| publication.acknowledged);
                acknowledged.then_some(Response::Acknowledged)
            }
            Request::Look(service) => {
                let reader = self.id(service);
                let subscription = self.subscriptions.get_mut(&service);
                subscription.and_then(|it| it.read(reader, &self.config.options))
            }
        };
        if let Some(response) = response {
            self.operation = None;
            out.disarm(Timer::OperationTimeout);
            out.respond(op, Outcome::Ok(response));
        }
    }

    /// Ends the current operation after its timeout. The client continues to request what it wanted.
    fn on_operation_timeout(&mut self, out: &mut Outbox<SessionData>) {
        let Some((op, request)) = self.operation.take() else {
            return;
        };
        out.note(Event::ClientTimeout(request));
        self.request_pending(ALL, out);
        let outcome = match request {
            Request::Look(_) => Outcome::Failed,
            Request::Publish(..) | Request::Withdraw(_) => Outcome::Unknown,
        };
        out.respond(op, outcome);
    }
}

impl Request {
    /// Returns the service that the operation is about.
    pub fn service(&self) -> Key {
        match self {
            Request::Publish(service, _) | Request::Withdraw(service) | Request::Look(service) => {
                *service
            }
        }
    }
}
