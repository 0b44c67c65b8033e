//! Bugs in elections, and in the persistence of term and vote.

use std::sync::Arc;

use netsplit::injected_bug::{Bug, Found};
use netsplit::kv::Request;
use netsplit::{Input, Now, Process};

use super::super::log::{Command, Entries, Entry, Index, Position, Session, Term};
use super::super::message::{Message, Timer};
use super::super::server::{Role, Server};
use super::super::storage::Record;
use super::shared::{In, Out, drop_flushes, is_leader};

pub(super) fn loses_vote_flush(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let is_request = matches!(input, Input::Delivered(_, Message::RequestVote { .. }));
    server.step(now, input, out);
    if is_request {
        drop_flushes(out);
    }
}

pub(super) struct ForgetsVote;

impl Bug<Server> for ForgetsVote {
    fn boot(&mut self, disk: &mut Found<Server>) {
        for record in disk.iter_mut().flatten() {
            if let Record::HardState { vote, .. } = record {
                *vote = None;
            }
        }
    }
}

pub(super) fn reuses_a_term(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if input == Input::Fired(Timer::Election) {
        server.durable.term = Term(server.durable.term.0.max(2) - 1);
    }
    server.step(now, input, out);
}

pub(super) fn votes_for_anyone(server: &mut Server, now: Now, mut input: In, out: &mut Out) {
    if let Input::Delivered(
        _,
        Message::RequestVote { last, .. } | Message::RequestPreVote { last, .. },
    ) = &mut input
    {
        *last = Position {
            term: Term(u64::MAX),
            index: Index(u64::MAX),
        };
    }
    server.step(now, input, out);
}

pub(super) fn takes_refusals_for_votes(
    server: &mut Server,
    now: Now,
    mut input: In,
    out: &mut Out,
) {
    if let Input::Delivered(_, Message::Vote { granted, .. }) = &mut input {
        *granted = true;
    }
    server.step(now, input, out);
}

pub(super) fn never_campaigns(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let had_leaders = server.durable.term > Term(3);
    if had_leaders && input == Input::Fired(Timer::Election) {
        return;
    }
    server.step(now, input, out);
}

/// Formats a wiped disk again, with the records of its first start.
#[derive(Clone, Default)]
pub(super) struct ForgetsThatItWasWiped(Option<Found<Server>>);

impl Bug<Server> for ForgetsThatItWasWiped {
    fn boot(&mut self, disk: &mut Found<Server>) {
        let formatted = self.0.get_or_insert_with(|| disk.clone());
        if !matches!(disk.first(), Some(Ok(Record::Identity(_)))) {
            disk.splice(..0, formatted.iter().cloned());
        }
    }
}

#[derive(Clone)]
pub(super) struct StaleTransferTarget(
    pub(super) Option<super::super::leader_transfer::TransferTarget>,
);

impl Bug<Server> for StaleTransferTarget {
    fn step(&mut self, server: &mut Server, now: Now, input: In, out: &mut Out) {
        let was_leader = is_leader(server);
        server.step(now, input, out);
        if let Role::Leader(leader) = &mut server.role {
            if was_leader {
                self.0 = leader.transfer_target.clone();
            } else {
                leader.transfer_target = self.0.clone();
            }
        }
    }
}

pub(super) struct ForgetsItsTerm;

impl Bug<Server> for ForgetsItsTerm {
    fn boot(&mut self, disk: &mut Found<Server>) {
        disk.retain(|record| !matches!(record, Ok(Record::HardState { .. })));
    }
}

pub(super) fn prefers_the_longer_log(server: &mut Server, now: Now, mut input: In, out: &mut Out) {
    let mine = server.durable.log.last();
    if let Input::Delivered(
        _,
        Message::RequestVote { last, .. } | Message::RequestPreVote { last, .. },
    ) = &mut input
        && last.index > mine.index
    {
        last.term = mine.term;
    }
    server.step(now, input, out);
}

/// Takes an append or a snapshot for the start of a new term, also if it is of the present one.
pub(super) fn forgets_vote_at_step_down(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let is_of_leader = matches!(
        input,
        Input::Delivered(_, Message::Append { .. } | Message::InstallSnapshot { .. })
    );
    server.step(now, input, out);
    if is_of_leader && !is_leader(server) {
        server.durable.vote = None;
    }
}

/// Appends one more write after the heartbeat of a newer leader has deposed it, as an entry of the newer term.
#[derive(Clone, Default)]
pub(super) struct AppendsInNewerTerm {
    /// The term of the heartbeat.
    deposed_by: Option<Term>,
}

impl Bug<Server> for AppendsInNewerTerm {
    fn boot(&mut self, _: &mut Found<Server>) {
        self.deposed_by = None;
    }

    fn step(&mut self, server: &mut Server, now: Now, input: In, out: &mut Out) {
        let term = server.durable.term;
        if let Input::Delivered(
            client,
            Message::Request {
                life,
                seq,
                after,
                request,
            },
        ) = &input
            && !matches!(request, Request::Get(_))
            && self.deposed_by.take() == Some(term)
        {
            let command = Command::Client {
                session: Session {
                    client: *client,
                    life: *life,
                },
                seq: *seq,
                after: *after,
                request: *request,
            };
            let entry = Entry { term, command };
            let first = server.durable.log.push(entry);
            let entries = Entries::from([entry]);
            out.write(Record::Entries { first, entries });
            out.flush();
        }
        let is_append = matches!(input, Input::Delivered(_, Message::Append { .. }));
        let was_leader = is_leader(server);
        server.step(now, input, out);
        if is_append && was_leader && !is_leader(server) {
            self.deposed_by = Some(server.durable.term);
        }
    }
}

/// Counts every follower as active that has ever responded, so it never steps down for want of a quorum.
pub(super) fn leads_without_quorum(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Role::Leader(leader) = &mut server.role {
        for follower in &mut leader.followers {
            follower.recently_active |= follower.heard_at.0.is_some();
        }
    }
    server.step(now, input, out);
}

pub(super) fn campaigns_without_pre_vote(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let config = Arc::clone(&server.config);
    if input == Input::Fired(Timer::Election) {
        Arc::make_mut(&mut server.config).options.pre_vote = false;
    }
    server.step(now, input, out);
    server.config = config;
}
