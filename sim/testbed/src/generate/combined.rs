//! Combinations of faults that independent random choices rarely produce.

use netsplit::Span;

use super::plan::{FaultEffect, percent};
use super::stage::Stage;
use crate::faults::target::Target::{All, Any, Clients, Others, ThatNode};

/// Adds one combination of faults to a scenario with a theme, or none.
pub(super) fn add(stage: &mut Stage) {
    // Most combinations repeat.
    if stage.mode.generator.often == 1 {
        return;
    }
    match stage.rng.below(100) {
        0..10 => minority_with_clients(stage),
        10..20 => messages_of_earlier_incarnation(stage),
        20..30 => late_copies(stage),
        30..40 => successive_leaders(stage),
        40..50 => crashes_during_flushes(stage),
        50..62 => instant_restarts(stage),
        62..68 => isolation_with_late_copies(stage),
        68..73 => clients_lose_a_server(stage),
        _ => {}
    }
}

/// All flushes take longer than round trips.
fn slow_disks(stage: &mut Stage) {
    let flush = stage.rng.span(Span::millis(40), Span::millis(150));
    let factor = flush.as_nanos() / stage.setup.disk.flush.max.as_nanos().max(1);
    let factor = factor.clamp(2, 10_000) as u32;
    stage.add_lasting(FaultEffect::slowdown("slow_disk", All, factor));
}

/// Messages of all kinds have late copies.
fn late_duplicates(stage: &mut Stage) {
    let share = percent(stage.rng.between(10, 50));
    stage.add_lasting(FaultEffect::of("flaky_link").with("late_duplicate", share));
}

/// Servers restart within a round trip, some of them again soon after an event. No peer notices, and the new incarnation gets
/// the responses to the requests of the old one.
fn instant_restarts(stage: &mut Stage) {
    let end = stage.rng.one(&["crash", "power_loss"]);
    if !stage.has_repeated(end) {
        return;
    }
    if stage.rng.often(50) && stage.has_packet_fault("late_duplicate") {
        late_duplicates(stage);
    }
    if stage.rng.often(50) && stage.has_repeated("slow_disk") {
        slow_disks(stage);
    }
    let target = stage.rng.one(&[Any, stage.chief().unwrap_or(Any)]);
    let mut restarts = vec![(target, None, Span::ZERO)];
    if !stage.events.is_empty() {
        let event = stage.rng.one(&stage.events);
        let delay = stage.rng.span(Span::millis(10), Span::millis(200));
        restarts.push((ThatNode, Some(event), delay));
    }
    let length = stage.setup.length;
    for (target, event, delay) in restarts {
        let every = stage.rng.range(length / 64, length / 8);
        let restart = stage.hit(end, &target, length / 8, Span::millis(1));
        restart.every(every).after(event).within(delay);
    }
}

/// A server is cut off from its peers, and still gets copies of their earlier messages, which can pass for new confirmations.
/// Its links lose every new message, since a partition would also drop those copies.
fn isolation_with_late_copies(stage: &mut Stage) {
    let is_flaky = stage.has_packet_fault("late_duplicate") && stage.has_packet_fault("loss");
    if !is_flaky || !stage.has_repeated("partition") {
        return;
    }
    let (server, length) = (stage.chief().unwrap_or(stage.server()), stage.setup.length);
    let period = stage.rng.span(length / 16, length / 4);
    late_duplicates(stage);
    for (own, other) in [("from", "to"), ("to", "from")] {
        let links = FaultEffect::of("flaky_link").with(own, &server);
        let loss = links.with(other, All).with("loss", percent(100));
        stage.plan.add(period, period / 2, loss).every(period);
    }
}

/// Flushes take longer than round trips, and servers crash again and again. So most crashes lose writes, after clients and peers
/// have had the time to see them.
fn crashes_during_flushes(stage: &mut Stage) {
    if !stage.has_repeated("slow_disk") || !stage.has_repeated("crash") {
        return;
    }
    slow_disks(stage);
    // A protocol that keeps its data in memory excludes the loss of all servers.
    let target = match stage.rng.often(60) && stage.has_repeated("power_loss") {
        true => All,
        false => stage.chief().unwrap_or(Any),
    };
    let (length, crash) = (stage.setup.length, FaultEffect::on("crash", target));
    let every = stage.rng.range(length / 32, length / 8);
    let lasts = Span::millis(10)..=Span::millis(100);
    stage.plan.add(length / 8, lasts, crash).every(every);
}

/// Copies of one kind of message arrive up to seconds later: in another term, epoch or incarnation, or when the response to a
/// later request is due.
fn late_copies(stage: &mut Stage) {
    if !stage.has_packet_fault("late_duplicate") || stage.mode.messages.is_empty() {
        return;
    }
    let copies = FaultEffect::of("flaky_link")
        .with("message", stage.rng.one(stage.mode.messages))
        .with("late_duplicate", percent(stage.rng.between(10, 60)));
    stage.add_lasting(copies);
}

/// A server is cut off together with most clients, again and again. So it has requests that no other server gets: entries that never
/// commit, and versions that others overwrite.
fn minority_with_clients(stage: &mut Stage) {
    let (clients, length) = (stage.clients(), stage.setup.length);
    if clients.len() < 2 || !stage.has_repeated("partition") {
        return;
    }
    let minority = [&[stage.chief().unwrap_or(Any)], &clients[1..]].concat();
    let cut = FaultEffect::partition(minority, vec![&Others, &clients[0]]);
    let at = stage.rng.range(length / 16, length / 4);
    let every = stage.rng.range(length / 10, length / 3);
    let lasts = stage.rng.range(length / 40, length / 10);
    stage.plan.add(at, lasts, cut).every(every);
}

/// Some clients cannot reach a server for half of the fault phase. Its peers can, so it keeps its role and its state of these clients.
fn clients_lose_a_server(stage: &mut Stage) {
    if !stage.mode.has_clients || !stage.has_repeated("partition") {
        return;
    }
    let cut = FaultEffect::partition(stage.every_second_client(), stage.server());
    let length = stage.setup.length;
    let at = stage.rng.range(length / 8, length / 2);
    stage.plan.add(at, length / 2, cut);
}

/// Each leader is cut off at the instant at which the one before it returns. So the next election compares logs that were never
/// repaired, as in figure 8 of the Raft paper. If the clients stay with the leader, the outdated log is the longer one.
fn successive_leaders(stage: &mut Stage) {
    if !stage.has_repeated("partition") {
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

/// Some of a server's messages are late, and it restarts or loses its disk meanwhile. So messages of its earlier incarnation
/// arrive when it may have lost the state that they report.
fn messages_of_earlier_incarnation(stage: &mut Stage) {
    let mut ends = vec!["crash", "power_loss", "wipe"];
    ends.retain(|kind| stage.has_repeated(kind));
    if ends.is_empty() || !stage.has_repeated("slow_link") {
        return;
    }
    let (server, length) = (stage.server(), stage.setup.length);
    let from_server = |key| FaultEffect::of(key).with("from", &server);
    let late = if stage.rng.often(50) && stage.has_packet_fault("reorder") {
        from_server("flaky_link").with("reorder", percent(stage.rng.between(10, 60)))
    } else if stage.mode.messages.is_empty() {
        from_server("slow_link").with("factor", 50)
    } else {
        from_server("slow_link")
            .with("message", stage.rng.one(stage.mode.messages))
            .with("factor", stage.rng.one(&[50, 200, 500]))
    };
    stage.plan.add(length / 16, length / 2, late);
    let end = FaultEffect::on(stage.rng.one(&ends), server);
    let at = stage.rng.range(length / 12, length / 6);
    let every = stage.rng.range(length / 20, length / 5);
    let lasts = stage.rng.range(Span::millis(10), Span::millis(200));
    stage.plan.add(at, lasts, end).every(every);
}

/// All servers lose power at the end of the fault phase. So the final reads see what is on the disks, whenever it went wrong.
pub(super) fn last_power_loss(stage: &mut Stage) {
    if stage.mode.has_disks && stage.has_repeated("power_loss") {
        let lasts = Span::millis(10).min(stage.setup.length / 2);
        stage.hit("power_loss", &All, stage.setup.length - lasts, lasts);
    }
}
