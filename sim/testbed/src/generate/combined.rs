//! Combinations of faults that independent random choices rarely produce.

use netsplit::Span;
use netsplit_format::source::quoted;

use super::fault_kinds::is_possible;
use crate::random::rng::Rng;
use crate::scenario::{ModeInfo, Setup};

/// One combination of faults for a scenario with a theme, or none. Faults can wait for the `events`.
pub(super) fn generate(
    rng: &mut Rng,
    mode: &ModeInfo,
    scenario: &Setup,
    events: &[&str],
) -> String {
    // Most combinations repeat.
    if mode.generator.often == 1 {
        return String::new();
    }
    match rng.below(100) {
        0..10 => minority_with_clients(rng, mode, scenario),
        10..20 => messages_of_earlier_incarnation(rng, mode, scenario),
        20..30 => late_copies(rng, mode, scenario),
        30..40 => successive_leaders(rng, mode, scenario),
        40..50 => crashes_during_flushes(rng, mode, scenario),
        50..62 => instant_restarts(rng, mode, scenario, events),
        62..68 => isolation_with_late_copies(rng, mode, scenario),
        68..73 => clients_lose_a_server(rng, mode, scenario),
        _ => String::new(),
    }
}

pub(super) fn allows_flaky_link(mode: &ModeInfo, packet_fault: &str) -> bool {
    !mode.excludes("flaky_link") && !mode.excludes(packet_fault)
}

/// A `[[fault]]` that lasts for the whole fault phase.
pub(super) fn lasting(scenario: &Setup, fault: &str) -> String {
    let length = scenario.length;
    format!("\n[[fault]]\nat = \"0s\"\nfor = \"{length}\"\n{fault}\n")
}

/// Quoted names of half of the clients, for a list.
pub(super) fn every_second_client(scenario: &Setup) -> String {
    let clients = scenario.nodes().split_off(scenario.servers.len());
    let clients = clients.iter().step_by(2).map(|it| format!("\"{it}\""));
    clients.collect::<Vec<_>>().join(", ")
}

/// All flushes take longer than round trips.
fn slow_disks(rng: &mut Rng, scenario: &Setup) -> String {
    let flush = rng.span(Span::millis(40), Span::millis(150));
    let factor = (flush.as_nanos() / scenario.disk.flush.max.as_nanos().max(1)).clamp(2, 10_000);
    lasting(
        scenario,
        &format!("slow_disk = {{ on = \"all\", factor = {factor} }}"),
    )
}

/// Messages of all kinds have late copies.
fn late_duplicates(rng: &mut Rng, scenario: &Setup) -> String {
    let share = rng.between(10, 50);
    lasting(
        scenario,
        &format!("flaky_link = {{ late_duplicate = 0.{share} }}"),
    )
}

/// Servers restart within a round trip, some of them again soon after an event. No peer notices, and the new incarnation gets
/// the responses to the requests of the old one.
fn instant_restarts(rng: &mut Rng, mode: &ModeInfo, scenario: &Setup, events: &[&str]) -> String {
    let end = rng.one(&["crash", "power_loss"]);
    if !is_possible(mode, scenario, end) {
        return String::new();
    }
    let mut text = String::new();
    if rng.often(50) && allows_flaky_link(mode, "late_duplicate") {
        text += &late_duplicates(rng, scenario);
    }
    if rng.often(50) && is_possible(mode, scenario, "slow_disk") {
        text += &slow_disks(rng, scenario);
    }
    let target = rng.one(&["any", mode.chief().unwrap_or("any")]);
    let mut restarts = vec![format!("{end} = {}", quoted(target))];
    if !events.is_empty() {
        let event = quoted(rng.one(events));
        let delay = rng.span(Span::millis(10), Span::millis(200));
        restarts.push(format!(
            "after = {event}\ndelay = \"0s..{delay}\"\n{end} = \"that_node\""
        ));
    }
    let length = scenario.length;
    for restart in restarts {
        let (at, every) = (length / 8, rng.range(length / 64, length / 8));
        text +=
            &format!("\n[[fault]]\nat = \"{at}\"\nevery = \"{every}\"\nfor = \"1ms\"\n{restart}\n");
    }
    text
}

/// A server is cut off from its peers, and still gets copies of their earlier messages, which can pass for new confirmations.
/// Its links lose every new message, since a partition would also drop those copies.
fn isolation_with_late_copies(rng: &mut Rng, mode: &ModeInfo, scenario: &Setup) -> String {
    let allows = |key| allows_flaky_link(mode, key);
    if !allows("late_duplicate") || !allows("loss") || !is_possible(mode, scenario, "partition") {
        return String::new();
    }
    let server = rng.one(&scenario.servers).to_string();
    let server = quoted(mode.chief().unwrap_or(&server));
    let period = rng.span(scenario.length / 16, scenario.length / 4);
    let links = [("from", "to"), ("to", "from")].map(|(own, other)| {
        format!(
            "\n[[fault]]\nat = \"{period}\"\nevery = \"{period}\"\nfor = \"{}\"\n\
             flaky_link = {{ {own} = {server}, {other} = \"all\", loss = 1.0 }}\n",
            period / 2,
        )
    });
    late_duplicates(rng, scenario) + &links.concat()
}

/// Flushes take longer than round trips, and servers crash again and again. So most crashes lose writes, after clients and peers
/// have had the time to see them.
fn crashes_during_flushes(rng: &mut Rng, mode: &ModeInfo, scenario: &Setup) -> String {
    let allows = |kind| is_possible(mode, scenario, kind);
    if !allows("slow_disk") || !allows("crash") {
        return String::new();
    }
    let slow_disks = slow_disks(rng, scenario);
    // A protocol that keeps its data in memory excludes the loss of all servers.
    let target = if rng.often(60) && allows("power_loss") {
        "all"
    } else {
        mode.chief().unwrap_or("any")
    };
    let length = scenario.length;
    format!(
        "{slow_disks}\n[[fault]]\nat = \"{}\"\nevery = \"{}\"\nfor = \"10ms..100ms\"\ncrash = {}\n",
        length / 8,
        rng.range(length / 32, length / 8),
        quoted(target),
    )
}

/// Copies of one kind of message arrive up to seconds later: in another term, epoch or incarnation, or when the response to a
/// later request is due.
fn late_copies(rng: &mut Rng, mode: &ModeInfo, scenario: &Setup) -> String {
    if !allows_flaky_link(mode, "late_duplicate") || mode.messages.is_empty() {
        return String::new();
    }
    let (message, share) = (quoted(rng.one(mode.messages)), rng.between(10, 60));
    lasting(
        scenario,
        &format!("flaky_link = {{ message = {message}, late_duplicate = 0.{share} }}"),
    )
}

/// A server is cut off together with most clients, again and again. So it has requests that no other server gets: entries that never
/// commit, and versions that others overwrite.
fn minority_with_clients(rng: &mut Rng, mode: &ModeInfo, scenario: &Setup) -> String {
    let clients = scenario.nodes().split_off(scenario.servers.len());
    if clients.len() < 2 || !is_possible(mode, scenario, "partition") {
        return String::new();
    }
    let role = quoted(mode.chief().unwrap_or("any"));
    let with_it = clients[1..].iter().map(|client| format!(", \"{client}\""));
    let with_it = with_it.collect::<String>();
    let length = scenario.length;
    format!(
        "\n[[fault]]\nat = \"{}\"\nevery = \"{}\"\nfor = \"{}\"\npartition = [[{role}{with_it}], [\"others\", \"{}\"]]\n",
        rng.range(length / 16, length / 4),
        rng.range(length / 10, length / 3),
        rng.range(length / 40, length / 10),
        clients[0],
    )
}

/// Some clients cannot reach a server for half of the fault phase. Its peers can, so it keeps its role and its state of these clients.
fn clients_lose_a_server(rng: &mut Rng, mode: &ModeInfo, scenario: &Setup) -> String {
    if !mode.has_clients || !is_possible(mode, scenario, "partition") {
        return String::new();
    }
    let clients = every_second_client(scenario);
    let (server, length) = (rng.one(&scenario.servers), scenario.length);
    format!(
        "\n[[fault]]\nat = \"{}\"\nfor = \"{}\"\npartition = [[{clients}], \"{server}\"]\n",
        rng.range(length / 8, length / 2),
        length / 2,
    )
}

/// Each leader is cut off at the instant at which the one before it returns. So the next election compares logs that were never
/// repaired, as in figure 8 of the Raft paper. If the clients stay with the leader, the outdated log is the longer one.
fn successive_leaders(rng: &mut Rng, mode: &ModeInfo, scenario: &Setup) -> String {
    if !is_possible(mode, scenario, "partition") {
        return String::new();
    }
    let role = quoted(mode.chief().unwrap_or("any"));
    let clients = rng.one(&["", ", \"clients\""]);
    let clients = if mode.has_clients { clients } else { "" };
    let length = scenario.length;
    let period = rng.span(length / 16, length / 4);
    format!(
        "\n[[fault]]\nat = \"{}\"\nevery = \"{period}\"\nfor = \"{period}\"\npartition = [[{role}{clients}], \"others\"]\n",
        length / 8,
    )
}

/// Some of a server's messages are late, and it restarts or loses its disk meanwhile. So messages of its earlier incarnation
/// arrive when it may have lost the state that they report.
fn messages_of_earlier_incarnation(rng: &mut Rng, mode: &ModeInfo, scenario: &Setup) -> String {
    let ends = ["crash", "power_loss", "wipe"];
    let ends: Vec<&str> = ends
        .into_iter()
        .filter(|kind| is_possible(mode, scenario, kind))
        .collect();
    if ends.is_empty() || !is_possible(mode, scenario, "slow_link") {
        return String::new();
    }
    let server = rng.one(&scenario.servers);
    let late = if rng.often(50) && allows_flaky_link(mode, "reorder") {
        let share = rng.between(10, 60);
        format!("flaky_link = {{ from = \"{server}\", reorder = 0.{share} }}")
    } else if mode.messages.is_empty() {
        format!("slow_link = {{ from = \"{server}\", factor = 50 }}")
    } else {
        let message = quoted(rng.one(mode.messages));
        let factor = rng.one(&[50, 200, 500]);
        format!("slow_link = {{ from = \"{server}\", message = {message}, factor = {factor} }}")
    };
    let end = rng.one(&ends);
    let length = scenario.length;
    format!(
        "\n[[fault]]\nat = \"{}\"\nfor = \"{}\"\n{late}\n\
         \n[[fault]]\nat = \"{}\"\nevery = \"{}\"\nfor = \"{}\"\n{end} = \"{server}\"\n",
        length / 16,
        length / 2,
        rng.range(length / 12, length / 6),
        rng.range(length / 20, length / 5),
        rng.range(Span::millis(10), Span::millis(200)),
    )
}

/// All servers lose power at the end of the fault phase. So the final reads see what is on the disks, whenever it went wrong.
pub(super) fn last_power_loss(mode: &ModeInfo, scenario: &Setup) -> String {
    if !mode.has_disks || !is_possible(mode, scenario, "power_loss") {
        return String::new();
    }
    let lasts = Span::millis(10).min(scenario.length / 2);
    let at = scenario.length - lasts;
    format!("\n[[fault]]\nat = \"{at}\"\nfor = \"{lasts}\"\npower_loss = \"all\"\n")
}
