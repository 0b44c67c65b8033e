//! Bugs in reads: rounds, leases and read indexes.

use netsplit::injected_bug::{Bug, Found};
use netsplit::{Input, Now, Process};

use super::super::message::Message;
use super::super::server::{Role, Server};
use super::shared::{In, Out};

/// Has a new read wait for the round that is in progress already.
pub(super) fn read_joins_sent_round(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    if let Role::Leader(leader) = &mut server.role
        && let Some(newest) = leader.reads.back()
        && newest.round > leader.rounds.last
    {
        let mut reads: Vec<_> = std::iter::from_fn(|| leader.reads.pop()).collect();
        for read in &mut reads {
            read.round = read.round.min(leader.rounds.last);
        }
        let fits = reads
            .into_iter()
            .all(|read| leader.reads.push(read).is_ok());
        assert!(fits, "they were in the queue before");
    }
}

/// Confirms a round after its first response, not after those of a majority.
pub(super) fn one_response_confirms_round(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let response = match input {
        Input::Delivered(_, Message::AppendOk { term, round, .. }) => Some((term, round)),
        _ => None,
    };
    server.step(now, input, out);
    if let Some((term, round)) = response
        && term == server.durable.term
        && let Role::Leader(leader) = &mut server.role
    {
        leader.rounds.confirm(round);
        server.answer_reads(out);
    }
}

/// Answers by lease also while it transfers leadership.
pub(super) fn lease_during_transfer(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    if let Role::Leader(leader) = &mut server.role {
        leader.rounds.lease_enabled = true;
    }
}

/// Answers by lease again when a transfer has timed out, although its target may still take over.
pub(super) fn lease_after_failed_transfer(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    if let Role::Leader(leader) = &mut server.role {
        leader.rounds.lease_enabled |= leader.transfer_target.is_none();
    }
}

/// Votes right after a restart, although the leader that it heard before may hold a lease.
#[derive(Clone, Default)]
pub(super) struct VotesRightAfterRestart {
    has_started: bool,
}

impl Bug<Server> for VotesRightAfterRestart {
    fn boot(&mut self, _: &mut Found<Server>) {
        self.has_started = false;
    }

    fn step(&mut self, server: &mut Server, now: Now, input: In, out: &mut Out) {
        if !std::mem::replace(&mut self.has_started, true) {
            server.leader_heard_at = None;
        }
        server.step(now, input, out);
    }
}

/// Uses a read index for all pending reads, also for those that arrived after it was requested.
pub(super) fn read_index_for_later_reads(
    server: &mut Server,
    now: Now,
    mut input: In,
    out: &mut Out,
) {
    if let Input::Delivered(_, Message::ReadIndexResponse { read, .. }) = &mut input {
        *read = server.forwarded_reads.count;
    }
    server.step(now, input, out);
}

/// Takes the last round for one in progress while it handles a read.
pub(super) fn reads_wait_for_heartbeats(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let is_read = matches!(&input, Input::Delivered(_, Message::Request { request, .. }) if request.is_read());
    let hides_last = |server: &mut Server, by: i64| {
        if let Role::Leader(leader) = &mut server.role {
            let confirmed = &mut leader.rounds.confirmed;
            *confirmed = confirmed.saturating_add_signed(by);
        }
    };
    let is_idle = matches!(&server.role, Role::Leader(leader) if leader.rounds.confirmed == leader.rounds.last);
    if !is_read || !is_idle {
        return server.step(now, input, out);
    }
    hides_last(server, -1);
    server.step(now, input, out);
    hides_last(server, 1);
}
