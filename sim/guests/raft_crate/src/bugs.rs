//! Injected bugs in what the crate leaves to its application.

use ::raft::StateRole;
use netsplit::kv::Request;
use netsplit::{Effect, InjectedBug, Input, Now, Outbox, Process};
use netsplit_raft::log::Session;
use netsplit_raft::state_machine::{Applied, ApplyResult};

use crate::message::Message;
use crate::protocol::{RaftCrate, Timer};
use crate::server::Server;

pub(crate) const ALL: &[InjectedBug<Server>] = &[
    InjectedBug::new(
        "sends_before_it_persists",
        "sends messages of a `Ready` before it is persisted",
        || Box::new(sends_before_it_persists),
    ),
    InjectedBug::new(
        "persists_in_memory",
        "reports a `Ready` as persisted before its flush",
        || Box::new(persists_in_memory),
    ),
    InjectedBug::new(
        "reads_without_an_index",
        "leader answers reads from its own state, without a read index",
        || Box::new(reads_without_an_index),
    ),
    InjectedBug::new(
        "ticks_while_it_installs",
        "ticks go on while a received snapshot is not flushed",
        || Box::new(ticks_while_it_installs),
    ),
    InjectedBug::new(
        "passes_duplicate_reads",
        "the crate gets each copy of a forwarded request for a read index",
        || Box::new(passes_duplicate_reads),
    ),
    InjectedBug::new(
        "only_voter_leads_at_once",
        "an only voter appends and sends entries before its term is flushed, as `Ready::messages` permits",
        || Box::new(only_voter_leads_at_once),
    ),
    InjectedBug::new(
        "only_voter_ticks_while_it_flushes",
        "ticks go on while an only voter that does not lead has unflushed entries",
        || Box::new(only_voter_ticks_while_it_flushes),
    ),
    InjectedBug::new(
        "ignores_stale_candidates",
        "a request for a vote in an earlier term gets no response, as from the crate",
        || Box::new(ignores_stale_candidates),
    ),
];

fn sends_before_it_persists(
    server: &mut Server,
    now: Now,
    input: Input<RaftCrate>,
    out: &mut Outbox<RaftCrate>,
) {
    server.step(now, input, out);
    for effect in out.effects_mut() {
        if let Effect::Send { pass, .. } = effect {
            *pass = true;
        }
    }
}

fn persists_in_memory(
    server: &mut Server,
    now: Now,
    input: Input<RaftCrate>,
    out: &mut Outbox<RaftCrate>,
) {
    server.step(now, input, out);
    let mut done = None;
    loop {
        let requested = out.effects().iter().rev().find_map(|effect| match effect {
            Effect::Flush(flush) => Some(*flush),
            _ => None,
        });
        if requested == done {
            return;
        }
        done = requested;
        if let Some(flush) = requested {
            server.step(now, Input::Flushed(flush), out);
        }
    }
}

fn ticks_while_it_installs(
    server: &mut Server,
    now: Now,
    input: Input<RaftCrate>,
    out: &mut Outbox<RaftCrate>,
) {
    if matches!(input, Input::Fired(Timer::Tick)) && server.is_installing_snapshot() {
        server.node.tick();
    }
    server.step(now, input, out);
}

fn reads_without_an_index(
    server: &mut Server,
    now: Now,
    input: Input<RaftCrate>,
    out: &mut Outbox<RaftCrate>,
) {
    if let Input::Delivered(
        client,
        Message::Client(netsplit_raft::Message::Request {
            life,
            seq,
            request: Request::Get(key),
            ..
        }),
    ) = input
        && server.node.raft.state == StateRole::Leader
        && let Some(response) = server.state_machine.get(key)
    {
        let (session, result) = (Session { client, life }, ApplyResult::Ok(response));
        return server.answer(
            Applied {
                session,
                seq,
                result,
            },
            out,
        );
    }
    server.step(now, input, out);
}

fn passes_duplicate_reads(
    server: &mut Server,
    now: Now,
    input: Input<RaftCrate>,
    out: &mut Outbox<RaftCrate>,
) {
    server.reads.forwarded.clear();
    server.step(now, input, out);
}

fn only_voter_leads_at_once(
    server: &mut Server,
    now: Now,
    input: Input<RaftCrate>,
    out: &mut Outbox<RaftCrate>,
) {
    server.step(now, input, out);
    if server.term_flush.take().is_some() {
        server.step(now, Input::Fired(Timer::Tick), out);
    }
}

fn only_voter_ticks_while_it_flushes(
    server: &mut Server,
    now: Now,
    input: Input<RaftCrate>,
    out: &mut Outbox<RaftCrate>,
) {
    if matches!(input, Input::Fired(Timer::Tick))
        && server.would_lead_with_unflushed_log()
        && !server.is_installing_snapshot()
    {
        server.node.tick();
    }
    server.step(now, input, out);
}

fn ignores_stale_candidates(
    server: &mut Server,
    now: Now,
    input: Input<RaftCrate>,
    out: &mut Outbox<RaftCrate>,
) {
    match &input {
        Input::Delivered(_, Message::Peer(peer)) if server.is_stale_vote_request(&peer.inner) => {}
        _ => server.step(now, input, out),
    }
}
