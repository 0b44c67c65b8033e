//! Partitions that repeat throughout the fault phase, with sides that random faults seldom have.

use super::{Motif, Stage, noise, random};
use crate::faults::percent;
use crate::faults::target::Target::{All, Any, Clients, Others};
use crate::generate::plan::FaultEffect;

pub(super) const WITH_CLIENTS: Motif = Motif {
    name: "minority with clients",
    weight: |stage| 10 * usize::from(random::takes_company(stage)),
    play: minority_with_clients,
};

pub(super) const OF_LEADERS: Motif = Motif {
    name: "successive leaders",
    weight: |stage| 10 * usize::from(random::takes_company(stage)),
    play: successive_leaders,
};

pub(super) const WITH_LATE_COPIES: Motif = Motif {
    name: "isolation with late copies",
    weight: |stage| 6 * usize::from(random::takes_company(stage)),
    play: isolation_with_late_copies,
};

pub(super) const OF_CLIENTS: Motif = Motif {
    name: "clients lose a server",
    weight: |stage| 5 * usize::from(random::takes_company(stage)),
    play: clients_lose_a_server,
};

/// A server is cut off together with most clients, again and again. So it has requests that no other server gets: entries that never
/// commit, and versions that others overwrite.
fn minority_with_clients(stage: &mut Stage) {
    let (clients, length) = (stage.clients(), stage.setup.length);
    if clients.len() < 2 || !stage.has("partition") {
        return;
    }
    let minority = [&[stage.chief().unwrap_or(Any)], &clients[1..]].concat();
    let cut = FaultEffect::partition(minority, vec![&Others, &clients[0]]);
    let at = stage.rng.range(length / 16, length / 4);
    let every = stage.rng.range(length / 10, length / 3);
    let lasts = stage.rng.range(length / 40, length / 10);
    stage.plan.add(at, lasts, cut).every(every);
}

/// Each leader is cut off at the instant at which the one before it returns. So the next election compares logs that were never
/// repaired, as in figure 8 of the Raft paper. If the clients stay with the leader, the outdated log is the longer one.
fn successive_leaders(stage: &mut Stage) {
    if !stage.has("partition") {
        return;
    }
    let mut side = vec![stage.chief().unwrap_or(Any)];
    if stage.rng.one(&[false, true]) && stage.mode.has_clients {
        side.push(Clients);
    }
    let (length, cut) = (stage.setup.length, FaultEffect::partition(side, Others));
    let period = stage.rng.span(length / 16, length / 4);
    stage.plan.add(length / 8, period, cut).every(period);
}

/// A server is cut off from its peers, and still gets copies of their earlier messages, which can pass for new confirmations.
/// Its links lose every new message, since a partition would also drop those copies.
fn isolation_with_late_copies(stage: &mut Stage) {
    let is_flaky = stage.has_packet_fault("late_duplicate") && stage.has_packet_fault("loss");
    if !is_flaky || !stage.has("partition") {
        return;
    }
    let (server, length) = (
        stage.chief().unwrap_or_else(|| stage.server()),
        stage.setup.length,
    );
    let period = stage.rng.span(length / 16, length / 4);
    noise::late_duplicates(stage);
    for (own, other) in [("from", "to"), ("to", "from")] {
        let links = FaultEffect::of("flaky_link").with(own, &server);
        let loss = links.with(other, All).with("loss", percent(100));
        stage.plan.add(period, period / 2, loss).every(period);
    }
}

/// Some clients cannot reach a server for half of the fault phase. Its peers can, so it keeps its role and its state of these clients.
fn clients_lose_a_server(stage: &mut Stage) {
    if !stage.mode.has_clients || !stage.has("partition") {
        return;
    }
    let cut = FaultEffect::partition(stage.every_second_client(), stage.server());
    let length = stage.setup.length;
    let at = stage.rng.range(length / 8, length / 2);
    stage.plan.add(at, length / 2, cut);
}
