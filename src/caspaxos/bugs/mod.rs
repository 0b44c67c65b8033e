//! Injected bugs.

mod acceptor;
mod acceptor_change;
mod proposer;
pub(super) mod real;
mod shared;

use std::sync::Arc;

use netsplit::injected_bug::{Bug, FavoriteClient, Found, InjectedBug};
use netsplit::kv::{Request, Response, Revision};
use netsplit::process::Damage;
use netsplit::{Effect, Incarnation, Input, NodeId, Now, Process, SortedSet};
use netsplit_common::register::proposer::Phase;
use netsplit_common::register::{self, Ballot, ChangeId, RegisterState};

use self::shared::{In, Out};
use super::CasPaxos;
use super::message::Message;
use super::server::Server;
use super::storage::{Content, Record};

/// The bugs that a scenario can inject.
pub(super) static ALL: &[InjectedBug<Server>] = netsplit::bugs! {
    loses_promise_flush: "an acceptor does not flush a promise before it replies",
    loses_acceptance_flush: "an acceptor does not flush an accepted state before it replies",
    forgets_its_promises: "a restarted server has lost its promises" => ForgetsItsPromises,
    accepts_below_its_promise: "an acceptor accepts a ballot lower than the one that it has promised",
    promises_to_anyone: "an acceptor promises any ballot, even one lower than it has promised before",
    ignores_highest_accepted: "a proposer builds on the state that it accepted itself, not on the one with the highest ballot of its majority",
    counts_too_few: "a proposer takes two members for a majority, however many there are",
    reuses_its_ballots: "a restarted proposer uses the ballots of its earlier incarnations again" => ReusesItsBallots,
    applies_change_twice: "a proposer does not check whether a change was made already",
    reads_locally: "a server answers a read from its own accepted state",
    answers_early: "a server answers a write before a majority has accepted it",
    treats_proposed_as_chosen: "a proposer answers a change when a single other member has accepted it",
    forgets_that_it_was_wiped: "a server with an empty disk starts again as if it were new" => ForgetsThatItWasWiped,
    ignores_failed_flushes: "a server continues after a failed flush, and relies on the next one",
    hides_mismatches: "a server does not tell a client that its cas has found another value" => HidesMismatches::default(),
    starves_clients: "a server ignores clients while one with a lower id is active" => StarvesClients::default(),
    acceptor::ignores_proposer_in_ballot: "an acceptor compares the counts of ballots only, and promises two proposers at once",
    acceptor::accepts_without_promising: "an acceptor that accepts a ballot which it never promised still accepts lower ones",
    acceptor::repeats_promise_past_flush: "an acceptor answers a repeated request for a promise before the promise is on disk",
    acceptor::compacts_without_promises: "a server keeps only its accepted states when it compacts its disk",
    proposer::counts_own_rejection: "a proposer counts itself for a proposal, although it has promised a higher ballot meanwhile",
    proposer::skips_own_promise: "a proposer does not write its own promise to disk",
    proposer::responds_past_flush: "a server responds to a client before its own disk has the accepted state",
    proposer::reads_without_agreement: "a read returns the newest state that a majority reports, although it may not be chosen",
    proposer::counts_late_promises: "a proposer counts late promises of its last ballot for the present one",
    proposer::counts_repeated_acceptances: "a proposer counts an acceptance twice if the network delivers it twice",
    proposer::forgets_failed_comparisons: "registers do not remember a cas whose comparison failed, so another server may still make the change",
    proposer::forgets_clients_of_deleted_keys: "deleting a key deletes the deduplication records of all other clients",
    ignores_client_restarts: "a server takes a request of a restarted client for an earlier one with the same number" => proposer::IgnoresClientRestarts::default(),
    acceptor_change::leaves_without_copying: "the old acceptors are left before the new ones have the states that were chosen",
    acceptor_change::skips_joint_acceptors: "new acceptors take over at once, without a time in which a majority of the old ones is needed too",
    acceptor_change::accepts_older_configurations: "a server handles the message of a proposer that does not know the present acceptors",
    forgets_its_configuration: "a restarted server takes the initial acceptors for the present ones" => acceptor_change::ForgetsItsConfiguration,
    proposer::reads_past_flush: "a server responds to a read before its own disk has the state that it shows",
    acceptor_change::reports_change_early: "an operator is told that the acceptors have changed while the old ones are still needed",
    acceptor_change::keeps_former_acceptors: "a server that adopts a configuration goes on with the former acceptors for the keys that it knows",
    skips_corrupt_records: "a server whose disk has a corrupt record starts without that record" => SkipsCorruptRecords,
};

fn without_flush(out: &mut Out) {
    let flush = |effect: &Effect<CasPaxos>| matches!(effect, Effect::Flush(_));
    out.effects_mut().retain(|effect| !flush(effect));
}

fn loses_promise_flush(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let is_prepare = matches!(
        input,
        Input::Delivered(_, Message::Register(.., register::Message::Prepare { .. }))
    );
    server.step(now, input, out);
    if is_prepare {
        without_flush(out);
    }
}

fn loses_acceptance_flush(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let is_accept = matches!(
        input,
        Input::Delivered(_, Message::Register(.., register::Message::Accept { .. }))
    );
    server.step(now, input, out);
    if is_accept {
        without_flush(out);
    }
}

fn without_promises(disk: &mut Found<Server>) {
    let promise =
        |record: &Record| matches!(record, Record::Register(_, register::Record::Promised(_)));
    disk.retain(|record| !record.as_ref().is_ok_and(promise));
}

struct ForgetsItsPromises;

impl Bug<Server> for ForgetsItsPromises {
    fn boot(&mut self, disk: &mut Found<Server>) {
        without_promises(disk);
    }
}

/// Lowers the promise while the server handles an `accept`, and restores it afterwards.
fn accepts_below_its_promise(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let accept = match &input {
        Input::Delivered(
            _,
            Message::Register(.., key, register::Message::Accept { ballot, .. }),
        ) => Some((*key, *ballot)),
        _ => None,
    };
    let Some((key, ballot)) = accept else {
        return server.step(now, input, out);
    };
    let acceptor = &mut server.register(key).acceptor;
    let promised = acceptor.promised;
    if ballot > acceptor.accepted {
        acceptor.promised = promised.min(ballot);
    }
    server.step(now, input, out);
    let acceptor = &mut server.register(key).acceptor;
    acceptor.promised = acceptor.promised.max(promised);
}

fn promises_to_anyone(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Input::Delivered(_, Message::Register(.., key, register::Message::Prepare { ballot })) =
        &input
    {
        let acceptor = &mut server.register(*key).acceptor;
        if *ballot < acceptor.promised {
            acceptor.promised = Ballot::ZERO;
        }
    }
    server.step(now, input, out);
}

fn ignores_highest_accepted(server: &mut Server, now: Now, mut input: In, out: &mut Out) {
    if let Input::Delivered(_, Message::Register(.., register::Message::Promise { accepted, .. })) =
        &mut input
    {
        *accepted = Ballot::ZERO;
    }
    server.step(now, input, out);
}

fn counts_too_few(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Input::Delivered(_, Message::Register(.., key, _)) = &input {
        server.register(*key).quorum = 2;
    }
    server.step(now, input, out);
}

/// Ballots are unique because of the durable promises and the incarnation; this bug drops both.
struct ReusesItsBallots;

impl Bug<Server> for ReusesItsBallots {
    fn boot(&mut self, disk: &mut Found<Server>) {
        without_promises(disk);
    }

    fn step(&mut self, server: &mut Server, now: Now, input: In, out: &mut Out) {
        server.life = Incarnation(0);
        server
            .registers
            .values_mut()
            .for_each(|register| register.life = Incarnation(0));
        server.step(now, input, out);
    }
}

/// Hides the record that the proposed change has been decided.
fn applies_change_twice(server: &mut Server, now: Now, mut input: In, out: &mut Out) {
    if let Input::Delivered(_, Message::Register(.., key, register::Message::Promise { held, .. })) =
        &mut input
        && let Some(proposal) = &mut server.register(*key).proposer.proposal
        && let Phase::Preparing { held: own, .. } = &mut proposal.phase
    {
        forget(held, proposal.pending.id);
        forget(own, proposal.pending.id);
    }
    server.step(now, input, out);
}

fn forget(held: &mut Arc<RegisterState<Content>>, id: ChangeId) {
    let last = held.latest.get(&id.by);
    if last.is_some_and(|last| (last.life, last.seq) == id.sequence()) {
        Arc::make_mut(held).latest.remove(&id.by);
    }
}

fn reads_locally(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Input::Delivered(
        from,
        Message::Request {
            life,
            seq,
            request: Request::Get(key),
        },
    ) = input
    {
        let held = server.register(key).accepted();
        let response = Response::Found(held.value.0, Revision(held.version.0));
        return out.send_past_flush(
            from,
            Message::Response {
                life,
                seq,
                response,
            },
        );
    }
    server.step(now, input, out);
}

fn answers_early(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Input::Delivered(from, Message::Request { life, seq, request }) = &input
        && let Request::Put(key, _) | Request::Delete(key) = request
    {
        let version = server.register(*key).accepted().version.next();
        let (life, seq, response) = (*life, *seq, Response::Written(Revision(version.0)));
        out.send_past_flush(
            *from,
            Message::Response {
                life,
                seq,
                response,
            },
        );
    }
    server.step(now, input, out);
}

/// Counts the first acceptance for all other members.
fn treats_proposed_as_chosen(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Input::Delivered(from, Message::Register(.., key, register::Message::Accepted { .. })) =
        &input
    {
        let register = server.register(*key);
        if let Some(proposal) = &mut register.proposer.proposal
            && let Phase::Accepting { accepted, .. } = &mut proposal.phase
        {
            let others = register.members.iter().filter(|id| *id != from);
            *accepted = others.copied().collect();
        }
    }
    server.step(now, input, out);
}

struct SkipsCorruptRecords;

impl Bug<Server> for SkipsCorruptRecords {
    fn boot(&mut self, disk: &mut Found<Server>) {
        disk.retain(|record| !matches!(record, Err(Damage::Rotten)));
    }
}

struct ForgetsThatItWasWiped;

impl Bug<Server> for ForgetsThatItWasWiped {
    fn boot(&mut self, disk: &mut Found<Server>) {
        if !matches!(disk.first(), Some(Ok(Record::Identity(_)))) {
            disk.insert(0, Ok(Record::Identity(NodeId::server(1))));
        }
    }
}

fn ignores_failed_flushes(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if !matches!(input, Input::Failed(_)) {
        server.step(now, input, out);
    }
}

#[derive(Default)]
struct StarvesClients(FavoriteClient);

impl Bug<Server> for StarvesClients {
    fn step(&mut self, server: &mut Server, now: Now, input: In, out: &mut Out) {
        let is_ignored = match &input {
            Input::Delivered(from, Message::Request { .. }) => self.0.ignores(*from, now),
            _ => false,
        };
        if !is_ignored {
            server.step(now, input, out);
        }
    }
}

/// Clients whose latest request was a cas.
#[derive(Default)]
struct HidesMismatches(SortedSet<NodeId>);

impl Bug<Server> for HidesMismatches {
    fn step(&mut self, server: &mut Server, now: Now, input: In, out: &mut Out) {
        if let Input::Delivered(from, Message::Request { request, .. }) = &input {
            if matches!(request, Request::Cas(..)) {
                self.0.insert(*from);
            } else {
                self.0.remove(from);
            }
        }
        server.step(now, input, out);
        out.effects_mut().retain(|effect| match effect {
            Effect::Send {
                to,
                message:
                    Message::Response {
                        response: Response::Found(..),
                        ..
                    },
                ..
            } => !self.0.contains(to),
            _ => true,
        });
    }
}
