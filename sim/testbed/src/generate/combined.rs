//! Combinations of faults that independent random choices rarely produce.

use netsplit::Span;
use netsplit_format::source::quoted;

use super::fault_kinds::{ZONE_POWER_LOSS, is_excluded, is_possible};
use super::rng::Rng;
use crate::scenario::{ModeInfo, Setup};

/// Percentage of scenarios with a theme that have combined faults.
const SHARE: usize = 40;

/// Percentage of the other scenarios with a theme that have [`crashes_during_flushes`].
const DISK_SHARE: usize = 20;

/// One combination of faults for a scenario with a theme, or none.
pub(super) fn generate(rng: &mut Rng, mode: &ModeInfo, scenario: &Setup) -> String {
    // Most combinations repeat.
    if mode.generator.often == 1 {
        return String::new();
    }
    if !rng.often(SHARE) {
        return if rng.often(DISK_SHARE) {
            crashes_during_flushes(rng, mode, scenario)
        } else {
            String::new()
        };
    }
    let all: [fn(&mut Rng, &ModeInfo, &Setup) -> String; 4] = [
        minority_with_clients,
        messages_of_earlier_incarnation,
        late_copies,
        successive_leaders,
    ];
    let combine = rng.one(&all);
    combine(rng, mode, scenario)
}

fn allows_flaky_link(mode: &ModeInfo, packet_fault: &str) -> bool {
    !is_excluded(mode, "flaky_link") && !is_excluded(mode, packet_fault)
}

/// Flushes take longer than round trips, and servers crash again and again. So most crashes lose writes, after clients and peers
/// have had the time to see them.
fn crashes_during_flushes(rng: &mut Rng, mode: &ModeInfo, scenario: &Setup) -> String {
    let allows = |kind| is_possible(mode, scenario, kind);
    if !allows("slow_disk") || !allows("crash") {
        return String::new();
    }
    let flush = rng.span(Span::millis(40), Span::millis(150));
    let factor = flush.as_nanos() / scenario.disk.flush.max.as_nanos();
    // A protocol that keeps its data in memory excludes the loss of all servers.
    let target = if rng.often(60) && allows(ZONE_POWER_LOSS) {
        "all"
    } else {
        mode.generator.target.unwrap_or("any")
    };
    let length = scenario.length;
    format!(
        "\n[[fault]]\nat = \"0s\"\nfor = \"{length}\"\nslow_disk = {{ on = \"all\", factor = {factor} }}\n\
         \n[[fault]]\nat = \"{}\"\nevery = \"{}\"\nfor = \"10ms..100ms\"\ncrash = {}\n",
        length / 8,
        rng.range(length / 32, length / 8),
        quoted(target),
    )
}

/// Copies of one kind of message arrive up to seconds later: in another term, epoch or incarnation, or when the response to a
/// later request is due.
fn late_copies(rng: &mut Rng, mode: &ModeInfo, scenario: &Setup) -> String {
    if !allows_flaky_link(mode, "late_duplicate") {
        return String::new();
    }
    let (message, share) = (quoted(rng.one(mode.messages)), rng.between(10, 60));
    format!(
        "\n[[fault]]\nat = \"0s\"\nfor = \"{}\"\nflaky_link = {{ message = {message}, late_duplicate = 0.{share} }}\n",
        scenario.length,
    )
}

/// A server is cut off together with most clients, again and again. So it has requests that no other server gets: entries that never
/// commit, and versions that others overwrite.
fn minority_with_clients(rng: &mut Rng, mode: &ModeInfo, scenario: &Setup) -> String {
    let clients = scenario.nodes().split_off(scenario.servers.len());
    if clients.len() < 2 || !is_possible(mode, scenario, "partition") {
        return String::new();
    }
    let role = quoted(mode.generator.target.unwrap_or("any"));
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

/// Each leader is cut off at the instant at which the one before it returns. So the next election compares logs that were never
/// repaired, as in figure 8 of the Raft paper. If the clients stay with the leader, the outdated log is the longer one.
fn successive_leaders(rng: &mut Rng, mode: &ModeInfo, scenario: &Setup) -> String {
    if !is_possible(mode, scenario, "partition") {
        return String::new();
    }
    let role = quoted(mode.generator.target.unwrap_or("any"));
    let clients = rng.one(&["", ", \"clients\""]);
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
