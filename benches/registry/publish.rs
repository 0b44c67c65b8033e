//! A data server that leads all slots, and batches of registrations as session servers send them.

use std::sync::Arc;

use netsplit::kv::Value;
use netsplit::{Config, Effect, Incarnation, Input, NodeId, Now, Outbox, Process, StreamId};
use netsplit_session_data::SessionData;
use netsplit_session_data::ids::{Epoch, META, ProcessId, SlotId, Stamp};
use netsplit_session_data::message::{BatchItem, CallId, Message, SlotAddress, SlotStatus, Timer};
use netsplit_session_data::options::Options;
use netsplit_session_data::server::Server;
use netsplit_session_data::slot_table::{ServerList, SlotAssignment, SlotTable};
use netsplit_session_data::store::Registration;
use rand::SeedableRng;
use rand::seq::SliceRandom;
use rand_xoshiro::SplitMix64;

use super::{DATA_SERVER, SESSIONS, SLOTS, owner, register, session, slot};

const META_SERVER: NodeId = NodeId::new(META, 1);
const EPOCH: Epoch = Epoch { term: 1, count: 1 };

/// Number of registrations in a batch.
pub(crate) const BATCH: usize = 100;

/// Number of batches between two notifications of the session servers: every half second, at a million registrations a
/// second.
const NOTIFY_AFTER: usize = 5_000;

/// A batch with its sender.
pub(crate) type SentBatch = (NodeId, Message);

/// A data server with its effects.
#[derive(Clone)]
pub(crate) struct DataServer {
    server: Server,
    out: Outbox<SessionData>,
    /// Number of batches since the last notification.
    batches_since_notify: usize,
}

impl DataServer {
    /// A data server that leads all slots. The session servers are connected and have no registrations.
    pub(crate) fn serving() -> DataServer {
        let sessions = || (0..SESSIONS).map(session);
        let servers = sessions().map(|process| process.node);
        let config = Arc::new(Config {
            servers: servers.chain([DATA_SERVER, META_SERVER]).collect(),
            options: Options::default(),
        });
        let mut out = Outbox::new();
        let (now, life) = (Now::default(), Incarnation(0));
        let server = Server::boot(&config, DATA_SERVER, life, now, &[], &mut out);
        out.drain();
        let mut data = DataServer {
            server,
            out,
            batches_since_notify: 0,
        };
        for process in sessions() {
            let stream = StreamId {
                opener: process.node,
                number: 1,
                to: DATA_SERVER,
            };
            let credit = 1 << 16;
            data.step(Input::Opened { stream, credit });
            data.step(Input::Arrived(stream, Message::Hello(process)));
        }
        data.receive_slot_table();
        data.answer_comparisons();
        assert_eq!(data.gauge("served"), u64::from(SLOTS));
        data
    }

    /// The meta leader sends the list of servers, and a table in which this server leads all slots.
    fn receive_slot_table(&mut self) {
        let assignment = SlotAssignment {
            leader: Some(DATA_SERVER),
            leader_epoch: EPOCH,
            followers: Vec::new(),
        };
        let table = SlotTable {
            epoch: EPOCH,
            server_list: EPOCH,
            slots: vec![assignment; SLOTS as usize],
        };
        let sessions = (0..SESSIONS).map(session);
        let server_list = ServerList {
            epoch: EPOCH,
            sessions: sessions.map(|one| (one.node, one.incarnation)).collect(),
            data: [(DATA_SERVER, Incarnation(0))].into(),
        };
        let ack = Message::HeartbeatAck {
            to: Incarnation(0),
            term: EPOCH.term,
            table: Some(Arc::new(table)),
            server_list: Some(Arc::new(server_list)),
        };
        self.server.step(
            Now::default(),
            Input::Delivered(META_SERVER, ack),
            &mut self.out,
        );
    }

    /// Responds to the comparisons of the data server: no session server has any registration.
    fn answer_comparisons(&mut self) {
        let requests: Vec<Effect<SessionData>> = self.out.drain().collect();
        for effect in requests {
            if let Effect::Send { to, message, .. } = effect
                && let Message::Digests { call, .. } = message
            {
                let process = ProcessId {
                    node: to,
                    incarnation: Incarnation(0),
                };
                let answer = Message::Differing {
                    call,
                    process,
                    last: CallId(0),
                    services: Arc::default(),
                    tombstones: Arc::default(),
                };
                self.step(Input::Delivered(to, answer));
            }
        }
    }

    fn step(&mut self, input: Input<SessionData>) {
        self.server.step(Now::default(), input, &mut self.out);
        self.out.drain();
    }

    /// Processes batches. Returns the number of accepted registrations.
    pub(crate) fn take(&mut self, batches: &[SentBatch]) -> usize {
        let mut taken = 0;
        for (from, message) in batches {
            let input = Input::Delivered(*from, message.clone());
            self.server.step(Now::default(), input, &mut self.out);
            let is_taken = |effect: &Effect<SessionData>| {
                matches!(
                    effect,
                    Effect::Send {
                        message: Message::BatchAck(_, SlotStatus::Accept),
                        ..
                    }
                )
            };
            taken += self.out.drain().filter(is_taken).count() * BATCH;
            self.batches_since_notify += 1;
            if self.batches_since_notify == NOTIFY_AFTER {
                self.batches_since_notify = 0;
                self.notify();
            }
        }
        taken
    }

    /// Notifies the session servers of changes, and returns their acknowledgements.
    fn notify(&mut self) {
        let now = Now::default();
        self.server
            .step(now, Input::Fired(Timer::Notify), &mut self.out);
        let notifications: Vec<Effect<SessionData>> = self.out.drain().collect();
        for effect in notifications {
            if let Effect::Send { to, message, .. } = effect
                && let Message::Changed(call, _) = message
            {
                self.step(Input::Delivered(to, Message::ChangedAck(call)));
            }
        }
    }

    /// Number of stored registrations.
    pub(crate) fn registrations(&self) -> u64 {
        self.gauge("registrations")
    }

    fn gauge(&self, name: &str) -> u64 {
        let gauges = self.server.gauges();
        let found = gauges.iter().find(|(known, _)| *known == name);
        found.expect("the server has this metric").1
    }
}

/// A registration of each client in full batches. Those of a later round, version or content replace earlier ones.
pub(crate) fn batches(clients: u32, round: u64, version: u64, content: u64) -> Vec<SentBatch> {
    let mut random = SplitMix64::seed_from_u64(7);
    let mut clients: Vec<u32> = (0..clients).collect();
    clients.shuffle(&mut random);
    let parts = (SESSIONS * SLOTS) as usize;
    let mut items: Vec<Vec<BatchItem>> = vec![Vec::new(); parts];
    for client in clients {
        let id = register(client);
        let number = owner(client);
        let registration = Registration {
            id,
            content: Some(Value {
                name: content,
                bytes: 64,
            }),
            stamp: Stamp {
                version,
                connection: 1,
                time: version,
            },
            owner: session(number),
        };
        let part = number * SLOTS + slot(id).0;
        items[part as usize].push(BatchItem::Put(registration));
    }
    let mut batches: Vec<(u32, Arc<[BatchItem]>)> = Vec::new();
    for (part, items) in (0..).zip(&items) {
        batches.extend(
            items
                .as_chunks::<BATCH>()
                .0
                .iter()
                .map(|items| (part, items[..].into())),
        );
    }
    batches.shuffle(&mut random);
    let message = |(call, (part, items)): (u64, (u32, Arc<[BatchItem]>))| {
        let process = session(part / SLOTS);
        let address = SlotAddress {
            table: EPOCH,
            slot: SlotId(part % SLOTS),
            leader_epoch: EPOCH,
        };
        let call = CallId((round << 32) + call);
        let batch = Message::Batch {
            call,
            process,
            address,
            items,
        };
        (process.node, batch)
    };
    (1..).zip(batches).map(message).collect()
}
