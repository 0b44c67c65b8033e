//! A server that has lost its disk comes back under its own name, as a new member.
//!
//! It has forgotten its votes and what it acknowledged. So it takes no part until no quorum depends on them:
//!
//! | stage | the leader | the server |
//! |---|---|---|
//! | removal | commits a membership without it, and confirms after the request that it still leads | ignores everything else |
//! | addition | adds it as a learner, then as a voter, and ignores responses to older appends | votes and appends like any other |
//!
//! Every quorum of the present members contains a server that knows of the removal, and none counts on the former self of the new
//! member.
//!
//! A member that was removed earlier and has not heard of it can still campaign or lead. Together with a new member it could be a
//! majority of the old members. So the response to the removal names the last committed entry, which is of the leader's term. The new
//! member starts in that term, and votes only for servers whose log reaches that entry.
//!
//! A request for removal can arrive late, when the server is a voter again. So it names the newest round that the server has heard
//! of since it lost its disk, and the leader ignores one from before it added the server, or from before a round that the
//! server has confirmed.

use netsplit::process::{Config, Input, Process};
use netsplit::{Incarnation, NodeId, Outbox};

use super::Raft;
use super::conf_change::{Requester, VotersRequest};
use super::events::Event;
use super::log::{Position, Term};
use super::message::{Message, Timer};
use super::request::AdminRequest;
pub use super::request::{RejoinRequest, RejoinStage};
use super::server::{Role, Server};
use super::storage::{PersistentState, Record, recover};

/// State of a server that rejoins after losing its disk.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Rejoin {
    life: Incarnation,
    stage: RejoinStage,
    /// Number of servers that were asked in turn.
    asked: usize,
    /// The leader that another server has named, or that it has heard, until it is asked.
    leader: Option<NodeId>,
    /// The newest round that it has heard of.
    heard: Round,
}

/// Confirmation round of the leader of a term. Before the first it is 0, in term 0.
type Round = (Term, u64);

impl Rejoin {
    pub(super) fn new(life: Incarnation, stage: RejoinStage) -> Rejoin {
        Rejoin {
            life,
            stage,
            asked: 0,
            leader: None,
            heard: (Term(0), 0),
        }
    }
}

/// The state of a server that has never taken part.
pub(super) fn new_state(config: &Config<Raft>, me: NodeId) -> PersistentState {
    let records = Server::format(config, me);
    let disk: Vec<_> = records.into_iter().map(Ok).collect();
    recover(&disk).expect("a new disk is not damaged")
}

impl Server {
    /// Whether the server stays passive until its old membership is removed.
    pub(super) fn awaits_removal(&self) -> bool {
        let stage = self.rejoin.as_ref().map(|rejoin| rejoin.stage);
        stage == Some(RejoinStage::Removal)
    }

    /// Whether it has to be added as a voter still, after it has lost its disk.
    pub(super) fn is_rejoining(&self) -> bool {
        self.rejoin.is_some()
    }

    /// Asks the leader for the next stage, or another server who leads. A server that leads itself reads its own log.
    pub(super) fn ask_to_rejoin(&mut self, out: &mut Outbox<Raft>) {
        let me = self.me;
        if let Role::Leader(leader) = &self.role {
            let voters = self.durable.log.members_at(self.commit).all_voters();
            if self.commit >= leader.noop && voters.contains(me) {
                self.finish_return(out);
            } else {
                out.arm(Timer::Retry, self.config.options.retry);
            }
            return;
        }
        let Some(rejoin) = &mut self.rejoin else {
            return;
        };
        out.arm(Timer::Retry, self.config.options.retry);
        let others = self.config.servers.iter().filter(|id| **id != me);
        let next = others.cycle().nth(rejoin.asked);
        let Some(to) = rejoin.leader.take().or(next.copied()) else {
            return;
        };
        rejoin.asked = (rejoin.asked + 1) % self.config.servers.len();
        let (life, seq) = (rejoin.life, rejoin.stage.seq());
        let (term, round) = rejoin.heard;
        let request = AdminRequest::Rejoin(RejoinRequest {
            stage: rejoin.stage,
            term,
            round,
        });
        out.send(to, Message::AdminRequest { life, seq, request });
    }

    /// Handles an input of a server that has lost its disk, if it concerns its return. Returns true if the input
    /// still needs normal handling.
    #[cold]
    pub(super) fn on_rejoin_input(&mut self, input: &Input<Raft>, out: &mut Outbox<Raft>) -> bool {
        let Some(rejoin) = &mut self.rejoin else {
            return true;
        };
        match input {
            Input::Fired(Timer::Retry) => self.ask_to_rejoin(out),
            Input::Delivered(_, Message::Redirect { life, leader, .. })
                if *life == rejoin.life && leader.is_some_and(|id| id != self.me) =>
            {
                rejoin.leader = *leader;
                out.arm(Timer::Retry, self.config.options.redirect);
            }
            Input::Delivered(
                _,
                Message::AdminResponse {
                    life,
                    seq,
                    committed,
                    error: None,
                },
            ) if (*life, *seq) == (rejoin.life, rejoin.stage.seq()) => match rejoin.stage {
                RejoinStage::Removal => self.become_new_member(*committed, out),
                RejoinStage::Addition => self.finish_return(out),
            },
            Input::Quit | Input::Failed(_) => return true,
            _ if rejoin.stage == RejoinStage::Addition => return true,
            Input::Delivered(
                from,
                Message::Append { term, round, .. } | Message::InstallSnapshot { term, round, .. },
            ) => {
                let (before, heard) = (rejoin.heard, (*term, *round));
                if heard >= before {
                    (rejoin.heard, rejoin.leader) = (heard, Some(*from));
                }
                if heard.0 > before.0 {
                    self.ask_to_rejoin(out);
                }
            }
            _ => {}
        }
        false
    }

    /// Takes part from now on, since its former self was removed before `since` was committed.
    fn become_new_member(&mut self, since: Position, out: &mut Outbox<Raft>) {
        if let Some(rejoin) = &mut self.rejoin {
            rejoin.stage = RejoinStage::Addition;
        }
        (self.member_since, self.durable.term) = (since, since.term);
        out.note(Event::RejoinsAsNewMember);
        self.rewrite_disk(out);
        out.flush();
        out.arm(Timer::Election, self.config.options.election);
        self.ask_to_rejoin(out);
    }

    /// Is a voter again.
    fn finish_return(&mut self, out: &mut Outbox<Raft>) {
        if self.rejoin.take().is_none() {
            return;
        }
        out.disarm(Timer::Retry);
        out.write(self.new_member_record());
        out.flush();
    }

    /// The position that the log of a candidate has to reach.
    pub(super) fn least_electable(&self) -> Position {
        self.durable.log.last().max(self.member_since)
    }

    fn new_member_record(&self) -> Record {
        Record::NewMember {
            since: self.member_since,
            is_voter: !self.is_rejoining(),
        }
    }

    /// Replaces the records on disk by the whole state.
    pub(super) fn rewrite_disk(&self, out: &mut Outbox<Raft>) {
        let mut records = self.durable.records(self.me);
        if self.member_since != Position::default() {
            records.push(self.new_member_record());
        }
        out.rewrite(records);
    }

    /// Handles the request of a server that has lost its disk.
    pub(super) fn on_rejoin(
        &mut self,
        request: RejoinRequest,
        requester: Requester,
        out: &mut Outbox<Raft>,
    ) {
        let (voters, (server, ..)) = (self.members().voters, requester);
        if request.stage == RejoinStage::Removal && !self.is_current_removal(request, server) {
            return;
        }
        let voters = match request.stage {
            RejoinStage::Removal => voters.without(server),
            RejoinStage::Addition => voters.with(server),
        };
        let request = VotersRequest {
            voters,
            of_lost_disk: true,
            requester,
        };
        self.request_voters(request, out);
    }

    /// Whether the server has lost its disk since this leader added it. If it is no member, there is nothing to remove.
    fn is_current_removal(&self, request: RejoinRequest, server: NodeId) -> bool {
        let Role::Leader(leader) = &self.role else {
            return false;
        };
        let mut followers = leader.followers.iter();
        followers
            .find(|follower| follower.id == server)
            .is_none_or(|follower| {
                request.term == self.durable.term
                    && request.round >= follower.first_round.max(follower.round)
            })
    }
}
