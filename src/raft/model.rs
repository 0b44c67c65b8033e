//! Bounded model of Raft, for exhaustive model checking.

use netsplit::kv::{Key, Request, Response, Value};
use netsplit::small_world::{Bounds, Next, Often, Question, SmallWorld};
use netsplit::{Cluster, Config, Incarnation, InvariantViolation, NodeId, Span, SpanRange};

use super::Raft;
use super::invariants::RaftInvariants;
use super::log::{Command, Entry, Index, Term};
use super::message::{Message, Timer};
use super::options::Options;
use super::request::AdminRequest;
use super::server::{Role, Server};
use super::slow_disk::FlushMonitor;
use super::storage::{Record, recover};

/// A Raft group with a few puts and a few terms.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct RaftModel {
    /// Number of servers.
    pub servers: u32,
    /// Number of puts. Each is sent once, by a client of its own.
    pub puts: u32,
    /// The last term that is explored.
    pub terms: u64,
    /// How often heartbeat timers fire, over all servers.
    pub heartbeats: Often,
    /// Whether leaders check that a majority responds.
    pub check_quorum: bool,
    /// Whether the last server is no initial member, and an operator adds it as a voter.
    pub joins: bool,
    /// Whether it is added by joint consensus.
    pub joint: bool,
    /// Limits on messages, crashes and disks.
    pub bounds: Bounds,
}

impl SmallWorld for RaftModel {
    type Mode = Raft;
    type Memory = RaftInvariants;

    fn config(&self) -> Config<Raft> {
        let options = Options {
            check_quorum: self.check_quorum,
            initial_voters: self.servers - u32::from(self.joins),
            joint_consensus: self.joint,
            pre_vote: false,
            // The model has no time. With a timeout above 0, servers that have heard a leader would ignore all candidates.
            election: SpanRange::new(Span::ZERO, Span::ZERO),
            ..Options::default()
        };
        Config {
            servers: (1..=self.servers).map(NodeId::server).collect(),
            options,
        }
    }

    fn bounds(&self) -> Bounds {
        self.bounds
    }

    fn questions(&self) -> Vec<Question<Raft>> {
        let put = |number: u32| Question {
            from: NodeId::client(number),
            message: Message::Request {
                life: Incarnation(0),
                seq: 1,
                after: Index(0),
                request: Request::Put(Key(1), value(number)),
            },
            times: 1,
        };
        let all = (1..=self.servers).map(NodeId::server).collect();
        let join = Question {
            from: NodeId::client(self.puts + 1),
            message: Message::AdminRequest {
                life: Incarnation(0),
                seq: 1,
                request: AdminRequest::ChangeVoters(all),
            },
            times: 1,
        };
        (1..=self.puts)
            .map(put)
            .chain(self.joins.then_some(join))
            .collect()
    }

    fn often(&self, timer: &Timer) -> Often {
        match timer {
            Timer::Heartbeat => self.heartbeats,
            Timer::Election | Timer::CheckQuorum => Often::Always,
            Timer::Transfer | Timer::Retry | Timer::GiveUp => Often::Never,
        }
    }

    /// Lets n1 campaign first. The servers are symmetric, so this loses no behaviour.
    fn may(&self, cluster: &impl Cluster<Raft>, server: NodeId, next: Next<'_, Raft>) -> bool {
        match next {
            Next::Fires(Timer::Election) => {
                let has_campaigned = |(_, server): (_, &Server)| server.durable.term > Term(0);
                server == NodeId::server(1) || cluster.up().any(has_campaigned)
            }
            Next::Fires(_) | Next::Asked(_) | Next::Crashes => true,
        }
    }

    fn within(&self, server: &Server) -> bool {
        server.durable.term <= Term(self.terms)
    }

    /// Removes responses that their receiver ignores: those of an older term, and those of the current term at a server that
    /// is neither candidate nor leader, as it will not become either in this term. Requests of older terms stay, since the
    /// response brings the newer term.
    fn matters(&self, receiver: &Server, message: &Message) -> bool {
        let current = receiver.durable.term;
        let is_candidate = matches!(receiver.role, Role::Candidate(_));
        let is_leader = matches!(receiver.role, Role::Leader(_));
        match message {
            Message::Vote { term, .. } => *term > current || (*term == current && is_candidate),
            Message::AppendOk { term, .. } | Message::AppendRejected { term, .. } => {
                *term > current || (*term == current && (is_candidate || is_leader))
            }
            _ => true,
        }
    }

    /// Checks that an acknowledged put is committed at the revision that the response names.
    fn tells(
        &self,
        memory: &mut RaftInvariants,
        server: NodeId,
        to: NodeId,
        message: &Message,
        found: &mut Vec<InvariantViolation>,
    ) {
        let Message::Response {
            response: Response::Written(revision),
            ..
        } = message
        else {
            return;
        };
        let put = Request::Put(Key(1), value(to.number()));
        let is_put = |entry: &Entry| matches!(entry.command, Command::Client { request, .. } if request == put);
        let index = Index(revision.0);
        if !memory.committed(index).is_some_and(is_put) {
            let evidence = format!(
                "{server} acknowledged {put} of {to} as entry {index}, but no server has committed it there"
            );
            found.push(InvariantViolation::new(
                "acknowledged_is_committed",
                evidence,
            ));
        }
    }

    /// Resets the rounds, which only grow. They decide when reads are answered, of which the model has none, and whether a
    /// future voter has responded, which matters only if a server joins. Resets the monitor of flushes too: without time no disk is
    /// slow.
    fn tidy_server(&self, server: &mut Server) {
        server.flush_monitor = FlushMonitor::default();
        if !self.joins
            && let Role::Leader(leader) = &mut server.role
        {
            leader.reset_rounds(self.check_quorum);
        }
    }

    fn tidy_message(&self, message: &mut Message) {
        if let Message::Append { round, .. }
        | Message::AppendOk { round, .. }
        | Message::AppendRejected { round, .. } = message
            && !self.joins
        {
            *round = 0;
        }
    }

    /// Reduces the records to those that recovery needs: the last term and vote, and the log in one piece.
    fn tidy_disk(&self, server: NodeId, records: &mut Vec<Record>) {
        let disk: Vec<_> = records.drain(..).map(Ok).collect();
        let durable = recover(&disk).expect("the model has no disk faults");
        *records = durable.records(server);
    }
}

/// The value of a client's put.
fn value(client: u32) -> Value {
    Value {
        name: client.into(),
        bytes: 8,
    }
}
