//! `netsplit sweep --event-pairs`: pairs of protocol events that never happened close together.

use netsplit_testbed::world::event_pairs::{EventPairs, MEETING};

/// Lists the pairs of events that never happened close together, for those that happened at all.
pub(super) fn report(events: &[netsplit_testbed::scenario::Name], pairs: &EventPairs) -> String {
    if events.is_empty() {
        return "no pairs of events: the mode reports none (`Outbox::note`)\n".into();
    }
    let all = 0..events.len();
    let happened = |kind: &usize| {
        let mut others = all.clone();
        others.any(|other| pairs.has(other, *kind) || pairs.has(*kind, other))
    };
    let (seen, alone): (Vec<usize>, Vec<usize>) = all.clone().partition(happened);
    let names = |kinds: &[usize]| {
        let names: Vec<&str> = kinds.iter().map(|kind| &*events[*kind]).collect();
        names.join(", ")
    };
    let mut met = 0;
    let mut lines = Vec::new();
    for first in &seen {
        let follows = |second: &usize| pairs.has(*first, *second);
        let (after, never): (Vec<usize>, Vec<usize>) = seen.iter().copied().partition(follows);
        met += after.len();
        if !never.is_empty() {
            lines.push(format!("  {}: {}", events[*first], names(&never)));
        }
    }
    let pairs = netsplit_report::counted(seen.len() * seen.len(), "pair");
    lines.insert(
        0,
        format!("{met} of {pairs} of events happened within {MEETING}. Each line has an event, and those that never followed it so soon"),
    );
    if !alone.is_empty() {
        lines.push(format!(
            "events that never occurred, or never near another: {}",
            names(&alone)
        ));
    }
    lines.join("\n") + "\n"
}
