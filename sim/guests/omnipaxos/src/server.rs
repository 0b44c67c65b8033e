//! Server: the crate's `OmniPaxos`, with storage, links and a key-value store.
//!
//! Every step hands one input to the crate. Then, in this order, the server writes and flushes what the crate has stored, sends its
//! messages, and executes decided entries. The world holds messages back until the flushes before them are done, so the crate's
//! storage may return before its changes are durable.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use netsplit::kv::Request;
use netsplit::{Config, Damage, Incarnation, Input, NodeId, Now, OpId, Outbox, Process, Role};
use omnipaxos::util::LogEntry;
use omnipaxos::{ClusterConfig, OmniPaxosConfig, ServerConfig};

use crate::links::Links;
use crate::message::{Message, PeerMessage};
use crate::protocol::{OmniPaxos, Timer};
use crate::state_machine::StateMachine;
use crate::storage::{Command, PersistentState, Record, Round, SharedStorage};

/// A server.
pub(crate) struct Server {
    pub(crate) me: NodeId,
    config: Arc<Config<OmniPaxos>>,
    pub(crate) paxos: omnipaxos::OmniPaxos<Command, SharedStorage>,
    pub(crate) storage: SharedStorage,
    links: Links,
    pub(crate) state_machine: StateMachine,
}

/// Converts a server's name to an id of the crate.
pub(crate) fn pid(server: NodeId) -> u64 {
    u64::from(server.number())
}

fn crate_config(config: &Config<OmniPaxos>, me: NodeId) -> OmniPaxosConfig {
    let options = &config.options;
    OmniPaxosConfig {
        cluster_config: ClusterConfig {
            configuration_id: 1,
            nodes: config.servers.iter().copied().map(pid).collect(),
            flexible_quorum: None,
        },
        server_config: ServerConfig {
            pid: pid(me),
            election_tick_timeout: options.election_tick_timeout,
            resend_message_tick_timeout: options.resend_message_tick_timeout,
            batch_size: options.batch_size,
            flush_batch_tick_timeout: options.flush_batch_tick_timeout,
            ..ServerConfig::default()
        },
    }
}

impl Process for Server {
    type Protocol = OmniPaxos;

    fn format(_: &Config<OmniPaxos>, me: NodeId) -> Vec<Record> {
        vec![Record::Identity(me)]
    }

    fn boot(
        config: &Arc<Config<OmniPaxos>>,
        me: NodeId,
        _: Incarnation,
        now: Now,
        disk: &[Result<Record, Damage>],
        out: &mut Outbox<OmniPaxos>,
    ) -> Server {
        let state = PersistentState::recover(disk);
        let is_readable = state.is_ok();
        let state = state.unwrap_or_default();
        // Without responses: clients repeat a request that has none.
        let mut state_machine = StateMachine::default();
        for command in state.log.iter().take(state.decided) {
            state_machine.execute(command);
        }
        let storage = SharedStorage::new(state);
        let paxos = crate_config(config, me).build(storage.clone());
        let mut server = Server {
            me,
            config: Arc::clone(config),
            paxos: paxos.expect("the options are validated"),
            storage,
            links: Links::new(me, config.others(me), config.options.link_timeout, now.mono),
            state_machine,
        };
        if !is_readable {
            // It could have promised or accepted anything.
            out.stop("the disk was wiped, or a record is corrupt");
            return server;
        }
        server.on_tick(now, out);
        server.emit(out);
        server
    }

    fn step(&mut self, now: Now, input: Input<OmniPaxos>, out: &mut Outbox<OmniPaxos>) {
        match input {
            Input::Delivered(client, Message::Request(op, request)) => {
                self.on_request(client, op, request);
            }
            Input::Arrived(stream, message) => {
                let is_current = self.links.on_message(stream, now.mono);
                if let Message::Peer(message) = message
                    && is_current
                {
                    self.paxos.handle_incoming(message.inner);
                }
            }
            // Only with the option `datagrams`.
            Input::Delivered(_, Message::Peer(message)) => {
                self.paxos.handle_incoming(message.inner);
            }
            Input::Opened { stream, credit } => {
                let server = self.links.on_opened(stream, credit, now.mono, out);
                if let Some(server) = server {
                    self.paxos.reconnected(pid(server));
                }
            }
            Input::Credit(stream, bytes) => self.links.on_credit(stream, bytes, out),
            Input::Closed(stream, _) => self.links.on_closed(stream),
            Input::Fired(Timer::Tick) => {
                self.paxos.tick();
                self.on_tick(now, out);
            }
            Input::Failed(_) => return out.stop("the disk failed"),
            // Everything that this server has promised is flushed.
            Input::Quit => return out.stop("graceful stop"),
            // Flushes hold back the messages behind them. Servers have no other messages, timers or requests.
            _ => return,
        }
        self.emit(out);
    }

    fn role(&self) -> Option<Role> {
        let (leader, is_accepting) = self.paxos.get_current_leader()?;
        let name = if leader == pid(self.me) && is_accepting {
            "leader"
        } else {
            "follower"
        };
        let rank = u64::from(self.paxos.get_promise().n);
        Some(Role { name, rank })
    }
}

impl Server {
    fn on_tick(&mut self, now: Now, out: &mut Outbox<OmniPaxos>) {
        out.arm(Timer::Tick, self.config.options.tick);
        if !self.config.options.datagrams {
            self.links.maintain(now.mono, out);
        }
    }

    /// Proposes a request. The crate forwards it to the leader.
    fn on_request(&mut self, client: NodeId, op: OpId, request: Request) {
        let proposal = self.paxos.append(Command {
            client,
            op,
            request,
            server: self.me,
        });
        proposal.expect("the configuration never ends");
    }

    /// Carries out what the crate has decided to do.
    fn emit(&mut self, out: &mut Outbox<OmniPaxos>) {
        let records = self.storage.take_unwritten();
        if !records.is_empty() {
            records.into_iter().for_each(|record| out.write(record));
            out.flush();
        }
        let mut messages = Vec::new();
        self.paxos.take_outgoing_messages(&mut messages);
        for message in messages.into_iter().map(PeerMessage::new) {
            if self.config.options.datagrams {
                out.send(message.to(), Message::Peer(message));
            } else {
                self.links.send(message.to(), message, out);
            }
        }
        let decided = self.paxos.read_decided_suffix(self.state_machine.executed);
        for entry in decided.unwrap_or_default() {
            let LogEntry::Decided(command) = entry else {
                panic!("{entry:?} is not decided");
            };
            if let Some(response) = self.state_machine.execute(&command)
                && command.server == self.me
            {
                out.send(command.client, Message::Response(command.op, response));
            }
        }
    }
}

impl Hash for Server {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.me, Round(self.paxos.get_promise())).hash(state);
        self.storage.read(|persistent| persistent.hash(state));
        self.state_machine.hash(state);
    }
}

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (promise, decided) = (self.paxos.get_promise(), self.paxos.get_decided_idx());
        write!(
            f,
            "{} promised {}, decided {decided}",
            self.me,
            Round(promise)
        )
    }
}
